"""Goal: a new history begins with all the znodes of the old one, above its zxids, without its sessions and strange to its members;
and a directory is never half of one and half of the other.

Method: directories on a real disk, judged by what a start makes of them; the power goes at every rename."""

import os
import signal
import sys
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.tree.reads import answer
from fastzk.addresses import Address
from fastzk.defs import OpCode
from fastzk.node.main import main
from fastzk.node.process.recover import main as recover_command
from fastzk.state.founding import SoundState
from fastzk.state.members import NOWHERE, Member, Members
from fastzk.storage.data_directory import DataDirectory, IdentityError, claimed
from fastzk.storage.disk import RealDisk
from fastzk.storage.new_history import (
    EPOCHS_SKIPPED,
    FIRST_S,
    begin_history,
    epoch_above,
    finish,
    is_made_of,
    restore_into,
    write_directory,
)
from fastzk.storage.recovery import Recovered, recover
from fastzk.storage.snapshots import SnapshotStore
from fastzk.storage.stored_state import StateDamaged, StoredState, read_directory, read_state
from fastzk.zookeeper.first_state import check_empty
from support.stored import ENTRIES, MEMBERS, NODE_ID, SESSION, make_directory

LAST = sum(map(len, ENTRIES))
NOW_S = FIRST_S + 30_000_000
OTHERS = Members.from_peers({number: Address("127.0.0.1", 2990 + number) for number in (1, 2, 3)})
ALONE = Members((Member(NODE_ID, "voter", NOWHERE),), version=1)


class Killed(BaseException):
    """No handler of the program sees the power go."""


@pytest.fixture
def old(tmp_path: Path) -> Path:
    return make_directory(tmp_path / "old")


def started(path: Path, node_id: int, members: Members) -> tuple[Recovered, DataDirectory]:
    """What a node begins with."""
    ids = members.ids("voter")
    directory = DataDirectory.claim(str(path), node_id, ids, members.encode())
    assert Members.decode(directory.members) == members
    store = SnapshotStore(RealDisk(), f"{path}/snapshots")
    found = recover(
        RealDisk(), str(path), node_id=node_id, uid=directory.uid, nonce=9, has_others=ids != (node_id,), snapshots=store
    )
    found.log.close()
    directory.close()
    return found, directory


def there(state: StoredState, path: str) -> bool:
    return answer(state.arena, OpCode.EXISTS, path.encode())[0] == 0


def test_znodes_stay_and_sessions_go_with_what_is_theirs(old: Path) -> None:
    state = read_state(str(old))
    assert there(state, "/app/lock")
    begin_history(state, OTHERS)
    assert state.machine.counts["sessions"] == state.machine.counts["ephemerals"] == 0
    assert [there(state, path) for path in ("/app", "/app/db", "/last", "/app/lock")] == [True, True, True, False]
    assert state.members == OTHERS
    assert b"server.3=127.0.0.1:2993:0:participant\nversion=0" in answer(state.arena, OpCode.GET_DATA, b"/zookeeper/config")[2]


def test_nodes_that_are_restored_alike_share_a_history_and_no_others_do(old: Path) -> None:
    def history(members: Members) -> int:
        state = read_state(str(old))
        begin_history(state, members)
        return state.history

    assert history(OTHERS) == history(OTHERS)
    assert len({read_state(str(old)).history, history(OTHERS), history(MEMBERS), history(ALONE), history(ALONE)}) == 5


def test_a_restored_member_founds_an_ensemble_and_lacks_nothing(old: Path, tmp_path: Path) -> None:
    histories = set()
    for node_id in (1, 2, 3):
        path = tmp_path / str(node_id)
        restore_into(str(path), node_id, read_state(str(old)), OTHERS, NOW_S)
        for _ in range(2):
            found, directory = started(path, node_id, OTHERS)
            assert (found.notes, directory.notes) == ([], [])
            assert (found.soundness.state, found.soundness.base_index) == (SoundState.NEW, found.log.last_index)
            assert (found.snapshot, found.vote) == (found.log.last_index, 0)
            assert found.epoch == NOW_S - FIRST_S
        assert (path / "identity").read_text().startswith("fastzk 3 "), "an older version would take it for damaged"
        histories.add((found.history, found.log.end.as_tuple()))
        assert {entry.stat().st_mode & 0o077 for entry in path.rglob("*")} == {0}
        directory = DataDirectory.claim(str(path), node_id, (1, 2), MEMBERS.encode())
        assert (Members.decode(directory.members), len(directory.notes)) == (OTHERS, 1), "what was restored counts, not --peers"
        directory.close()
    assert len(histories) == 1


def test_a_node_that_is_restored_alone_decides_at_once(old: Path, tmp_path: Path) -> None:
    restore_into(str(tmp_path / "new"), NODE_ID, read_state(str(old)), ALONE, NOW_S)
    found, _ = started(tmp_path / "new", NODE_ID, ALONE)
    assert found.soundness.is_sound
    assert b"server." not in answer(read_state(str(tmp_path / "new")).arena, OpCode.GET_DATA, b"/zookeeper/config")[2]


def test_who_reads_a_snapshot_without_its_log_is_warned(old: Path, tmp_path: Path) -> None:
    restore_into(str(path := tmp_path / "new"), NODE_ID, read_state(str(old)), ALONE, NOW_S)
    started(path, NODE_ID, ALONE)
    assert not read_state(str(path)).warnings()
    (segment,) = (path / "log").iterdir()
    segment.unlink()
    (warning,) = read_state(str(path)).warnings()
    assert "log: is empty" in warning


def test_epochs_go_on_above_all_that_came_of_the_old_history() -> None:
    assert epoch_above(7, NOW_S) == 30_000_000
    assert epoch_above(epoch_above(7, NOW_S), NOW_S) > epoch_above(7, NOW_S)
    assert epoch_above(7, 0) == 7 + EPOCHS_SKIPPED, "a clock that is wrong"
    assert epoch_above(7, 1 << 40) < (1 << 31) - 1


def test_a_backup_is_restored_into_an_empty_directory_only(old: Path, tmp_path: Path) -> None:
    state = read_state(str(old))
    with pytest.raises(IdentityError, match="is not empty, it holds 'history'"):
        restore_into(str(old), NODE_ID, state, OTHERS, NOW_S)
    assert state.end.last_index == LAST, "nothing was done"
    with claimed(str(tmp_path / "new")), pytest.raises(IdentityError, match="in use by another process"):
        restore_into(str(tmp_path / "new"), NODE_ID, state, OTHERS, NOW_S)


def test_what_root_restores_is_its_node_s(old: Path) -> None:
    """A service runs as a user of its own, and its operator is root."""
    user, state = (65534 if os.geteuid() == 0 else os.geteuid()), read_state(str(old))
    with tempfile.TemporaryDirectory() as home:
        Path(home).chmod(0o755)
        path = Path(home) / "data"
        path.mkdir(0o700)
        os.chown(path, user, -1)
        restore_into(str(path), NODE_ID, state, ALONE, NOW_S)
        assert {entry.stat().st_uid for entry in path.rglob("*")} == {user}
    assert os.geteuid() == old.stat().st_uid


def kill_at(patch: pytest.MonkeyPatch, operation: int) -> Callable[[], int]:
    """Has the power go before this rename from now on; gives a function that tells how many there were."""
    rename, count = os.rename, 0

    def counted(source: str, target: str) -> None:
        nonlocal count
        count += 1
        if count == operation:
            raise Killed
        rename(source, target)

    patch.setattr(os, "rename", counted)
    return lambda: count


@pytest.mark.parametrize("members", [ALONE, OTHERS], ids=["alone", "one of three"])
def test_a_restore_that_was_cut_short_is_done_by_the_same_again(old: Path, tmp_path: Path, members: Members) -> None:
    for operation in range(1, 100):
        path = tmp_path / str(operation)
        with pytest.MonkeyPatch.context() as patch, suppress(Killed):
            kill_at(patch, operation)
            restore_into(str(path), NODE_ID, read_state(str(old)), members, NOW_S)
        if (path / "identity").exists():
            break
        if (path / "next").exists():
            with pytest.raises(StateDamaged, match="was cut short here"):
                read_state(str(path))
        check_empty(str(path))  # as an import asks, before it reads anything
        assert restore_into(str(path), NODE_ID, read_state(str(old)), members, NOW_S + 60), operation
        started(path, NODE_ID, members)
    assert operation > 8


@pytest.mark.parametrize("other", ["node", "members", "tree"])
def test_another_restore_does_not_pass_it_off_as_its_own(old: Path, tmp_path: Path, other: str) -> None:
    path = tmp_path / "new"
    restore_into(str(path), 1, read_state(str(old)), OTHERS, NOW_S)
    (path / "next").mkdir()
    (path / "identity").rename(path / "next" / "identity")
    state = read_state(str(old))
    if other == "tree":
        begin_history(state, OTHERS)
    assert not restore_into(str(path), 2 if other == "node" else 1, state, ALONE if other == "members" else OTHERS, NOW_S)
    started(path, 1, OTHERS)


def test_a_directory_is_not_made_of_the_same_tree_with_other_sessions(old: Path, tmp_path: Path) -> None:
    """An import keeps them."""

    def with_session(timeout_ms: int) -> StoredState:
        state = read_state(str(old))
        end = state.end
        entry = make_entry(OpCode.CREATE_SESSION, timeout_ms.to_bytes(4, "big") + b"q" * 16, SESSION + 1, serial=9)
        assert state.apply(seal([entry], 1, end.last_index + 1, end.last_zxid + 1, end.last_time_ms, end.last_checksum))
        return state

    (tmp_path / "new").mkdir()
    write_directory(str(tmp_path / "new"), NODE_ID, with_session(4000), NOW_S)
    assert is_made_of(str(tmp_path / "new"), NODE_ID, with_session(4000))
    assert not is_made_of(str(tmp_path / "new"), NODE_ID, with_session(5000))


@pytest.mark.parametrize("is_log_apart", [False, True])
def test_a_directory_is_the_old_one_or_the_new_one_wherever_the_power_goes(tmp_path: Path, is_log_apart: bool) -> None:
    outcomes = []
    for operation in range(1, 100):
        path = make_directory(tmp_path / str(operation))
        before = {file.relative_to(path): file.read_bytes() for file in path.rglob("*") if file.is_file()}
        if is_log_apart:
            (path / "log").symlink_to((path / "log").rename(tmp_path / f"volume{operation}"))
        with pytest.MonkeyPatch.context() as patch, suppress(Killed), claimed(str(path)):
            renames = kill_at(patch, operation)
            state = read_directory(RealDisk(), str(path), is_running=False)
            begin_history(state, ALONE)
            write_directory(str(path), NODE_ID, state, NOW_S)
        identity = path / "identity"
        is_startable = identity.exists()
        if is_startable:  # before anybody looks after it
            started(path, NODE_ID, MEMBERS if identity.read_bytes() == before[Path("identity")] else ALONE)
        else:
            with pytest.raises(IdentityError, match="was cut short here"):
                DataDirectory.claim(str(path), NODE_ID)
        with claimed(str(path)):
            assert finish(str(path)) is not is_startable
        is_new = identity.read_bytes() != before[Path("identity")]
        found, _ = started(path, NODE_ID, ALONE if is_new else MEMBERS)
        assert found.soundness.is_sound
        outcomes.append((is_startable, is_new))
        kept = path / "former.1" if is_new else path
        assert (path / "log").is_symlink() == is_log_apart
        for name in ("identity", "members", "history", "soundness", "log/log.0000000000000001"):
            assert (kept / name).read_bytes() == before[Path(name)], f"{name}, when the power went at {operation}"
        if renames() < operation:
            break
    assert outcomes == sorted(outcomes, key=lambda outcome: outcome[1]), "once it is the new one it stays so"
    assert {(True, False), (False, True), (True, True)} == set(outcomes)


def test_recover_keeps_what_stands_before_the_damage_of_a_node_that_is_alone(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = make_directory(tmp_path / "data", committed_index=LAST)
    segment = path / "log" / "log.0000000000000001"
    content = bytearray(segment.read_bytes())
    content[content.rindex(b"/last")] ^= 1
    segment.write_bytes(content)
    with pytest.raises(IdentityError, match="nobody is there to say yes, so nothing was changed"):
        recover_command(["--data-dir", str(path)])
    assert f"DAMAGED       {segment}: offset" in capsys.readouterr().out
    assert recover_command(["--data-dir", str(path), "--yes"]) == 0
    assert f"kept in {path}/former.1" in capsys.readouterr().out
    assert (path / "former.1" / "log" / segment.name).read_bytes() == content
    state = read_state(str(path))
    assert [there(state, name) for name in ("/app/db", "/last")] == [True, False]
    assert [(each.node_id, each.role) for each in state.members.members] == [(NODE_ID, "voter")]


@pytest.mark.parametrize("names", [("identity",), ("members",), ("identity", "members")], ids="+".join)
@pytest.mark.parametrize("content", [None, b"", b"\0" * 60], ids=["missing", "empty", "zeros"])
def test_recover_keeps_all_of_a_node_that_has_lost_who_it_is(
    old: Path, capsys: pytest.CaptureFixture[str], names: tuple[str, ...], content: bytes | None
) -> None:
    (old / "former.1").mkdir()
    for name in names:
        (old / name).unlink() if content is None else (old / name).write_bytes(content)
    with pytest.raises(IdentityError, match=f"{names[0]}: .*`fastzk-node recover`"):
        DataDirectory.claim(str(old), NODE_ID)
    assert recover_command(["--data-dir", str(old), "--yes"]) == 0
    assert f"LOST          {' and '.join(names)}: " in capsys.readouterr().out
    state = read_state(str(old))
    assert (state.node_id, state.lost, there(state, "/last")) == (NODE_ID, (), True)
    started(old, NODE_ID, state.members)


@pytest.mark.parametrize("how", ["removed", "saved with CRLF"])
@pytest.mark.parametrize(
    "names", [("identity", "history"), ("identity", "members", "history", "soundness", "rules", "vote")], ids=["two", "all"]
)
def test_a_log_is_recovered_whatever_has_become_of_the_files_beside_it(old: Path, names: tuple[str, ...], how: str) -> None:
    for file in (old / name for name in names):
        file.unlink() if how == "removed" else file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n") + b"\r\n")
    assert there(read_state(str(old)), "/last")
    assert recover_command(["--data-dir", str(old), "--id", str(NODE_ID), "--yes"]) == 0
    state = read_state(str(old))
    assert there(state, "/last")
    started(old, NODE_ID, state.members)


def test_without_its_identity_a_directory_is_recovered_wherever_the_power_goes(tmp_path: Path) -> None:
    for operation in range(1, 100):
        path = make_directory(tmp_path / str(operation))
        (path / "identity").unlink()
        log = (path / "log" / "log.0000000000000001").read_bytes()
        with pytest.MonkeyPatch.context() as patch, suppress(Killed):
            renames = kill_at(patch, operation)
            recover_command(["--data-dir", str(path), "--yes"])
        assert recover_command(["--data-dir", str(path), "--yes"]) == 0
        assert there(read_state(str(path)), "/last")
        assert (path / "former.1" / "log" / "log.0000000000000001").read_bytes() == log, operation
        if renames() < operation:
            break
    assert operation > 8


def test_files_of_two_directories_or_of_a_later_version_do_not_stand_in_for_an_identity(old: Path, tmp_path: Path) -> None:
    (old / "identity").write_bytes(b"fastzk 9 and more\n")
    with pytest.raises(IdentityError, match="this version is too old"):
        recover_command(["--data-dir", str(old), "--yes"])
    (old / "identity").unlink()
    (make_directory(tmp_path / "other") / "rules").replace(old / "rules")
    with pytest.raises(IdentityError, match="files of two data directories"):
        recover_command(["--data-dir", str(old), "--yes"])


def test_a_recover_that_is_interrupted_does_not_say_that_it_is_done(
    old: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["fastzk-node", "recover", "--data-dir", str(old), "--yes"])
    with monkeypatch.context() as patch:
        patch.setattr(os, "rename", lambda *_: signal.default_int_handler(signal.SIGINT, None))
        assert main() == 130
    assert "run it again before the node is started" in capsys.readouterr().err
    assert main() == 0
