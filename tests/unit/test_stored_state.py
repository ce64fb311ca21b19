"""Goal: what a data directory holds can be read and backed up whether its node runs or not: exactly what was committed, and what
is damaged is told.

Method: directories on a real disk.  A node that runs is one whose lock is held; what it writes meanwhile, a thread writes."""

import io
import os
import re
import shutil
import struct
import threading
import time
from pathlib import Path

import pytest

from fastzk._core.apply.blocks import check
from fastzk._core.tree.reads import answer
from fastzk.cli.connection import Connection
from fastzk.cli.files import replacing
from fastzk.cli.places import Place
from fastzk.cli.program import run_line
from fastzk.cli.stored import StoredConnection
from fastzk.defs import OpCode
from fastzk.node.process.recover import main as recover_command
from fastzk.storage import stored_state
from fastzk.storage.data_directory import DataDirectory
from fastzk.storage.disk import RealDisk
from fastzk.storage.rebuild import restart_behind
from fastzk.storage.segments import End
from fastzk.storage.snapshot_file import HEADER_SIZE
from fastzk.storage.stored_state import StateDamaged, read_state, write_state
from support.snapshots import contents
from support.stored import ENTRIES, MEMBERS, NODE_ID, blocks, make_directory, note_committed, take_snapshot

LAST = sum(map(len, ENTRIES))


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that notes nothing is waited for as long as one that does, which is eleven seconds."""
    monkeypatch.setattr(stored_state, "FLOOR_WAIT_S", 0.2)


def backup_of(path: Path) -> bytes:
    stream = io.BytesIO()
    write_state(read_state(str(path)), stream)
    return stream.getvalue()


@pytest.mark.parametrize("snapshots", [(), (1,), (1, 2), (3,)])
def test_a_backup_is_the_snapshot_that_a_node_would_take(tmp_path: Path, snapshots: tuple[int, ...]) -> None:
    path = make_directory(tmp_path / "data", committed_index=3, snapshots=snapshots)
    before = {file: file.read_bytes() for file in path.rglob("*") if file.is_file()}
    written = backup_of(path)
    assert written == take_snapshot(tmp_path, blocks()).read_bytes()
    assert {file: file.read_bytes() for file in path.rglob("*") if file.is_file()} == before
    (tmp_path / "backup").write_bytes(written)
    read, again = read_state(str(tmp_path / "backup")), io.BytesIO()
    assert contents(read.arena) == contents(read_state(str(path)).arena)
    assert (read.end.last_index, read.members) == (LAST, MEMBERS)
    write_state(read, again)
    assert again.getvalue() == written


@pytest.mark.parametrize("left", [None, b"fastzk nonsense"], ids=["missing", "damaged"])
def test_the_log_is_read_without_the_file_of_members(tmp_path: Path, left: bytes | None) -> None:
    """Else a node that stands alone, and does not start for that, could be neither backed up nor recovered."""
    path = make_directory(tmp_path / "data", committed_index=LAST)
    whole = read_state(str(path))
    (path / "members").unlink()
    if left:
        (path / "members").write_bytes(left)
    assert contents(read_state(str(path)).arena) == contents(whole.arena)


def test_of_a_node_that_runs_only_what_is_committed_counts(tmp_path: Path, impatient: None) -> None:
    path = make_directory(tmp_path / "data", committed_index=5)
    claim = DataDirectory.claim(str(path), NODE_ID, (1, 2, 3), MEMBERS.encode())
    assert read_state(str(path)).end.last_index == 5
    take_snapshot(path, blocks())
    assert read_state(str(path)).end.last_index == LAST, "what is in a snapshot was committed"
    claim.close()


def test_a_node_that_serves_more_than_its_log_holds_is_told(tmp_path: Path, impatient: None) -> None:
    path = make_directory(tmp_path / "data", committed_index=LAST)
    logged = read_state(str(path)).end.last_zxid
    claim = DataDirectory.claim(str(path), NODE_ID, (1, 2, 3), MEMBERS.encode())
    assert [read_state(str(path), served_zxid=zxid).is_cut_off for zxid in (logged, logged + 1)] == [False, True]
    claim.close()


def test_a_node_that_runs_is_waited_for_until_it_has_noted_what_it_holds(tmp_path: Path) -> None:
    path = make_directory(tmp_path / "data", committed_index=3)
    claim = DataDirectory.claim(str(path), NODE_ID, (1, 2, 3), MEMBERS.encode())
    noting = threading.Timer(0.3, note_committed, (path, claim.uid, LAST))
    noting.start()
    begin_s = time.monotonic()
    assert read_state(str(path)).end.last_index == LAST
    assert time.monotonic() - begin_s < stored_state.FLOOR_WAIT_S / 2
    noting.join()
    claim.close()


def test_what_a_running_node_is_writing_is_no_damage_and_what_it_had_committed_is(tmp_path: Path, impatient: None) -> None:
    path = make_directory(tmp_path / "data", committed_index=5)
    segment = path / "log" / "log.0000000000000001"
    content = bytearray(segment.read_bytes())
    content[content.rindex(b"/last")] ^= 1
    segment.write_bytes(content)
    with pytest.raises(StateDamaged, match=rf"{segment}: offset \d+"):
        read_state(str(path))
    assert read_state(str(path), is_salvage=True).end.last_index == 5
    claim = DataDirectory.claim(str(path), NODE_ID, (1, 2, 3), MEMBERS.encode())
    assert read_state(str(path)).end.last_index == 5
    note_committed(path, claim.uid, LAST)
    with pytest.raises(StateDamaged, match=rf"{segment}: offset \d+"):
        read_state(str(path))
    claim.close()


def test_a_directory_without_data_is_told_from_one_with_it(tmp_path: Path) -> None:
    for reason in ("no data directory of fastzk", "nothing was ever written"):
        with pytest.raises(StateDamaged, match=reason):
            read_state(str(tmp_path))
        DataDirectory.claim(str(tmp_path), NODE_ID, (1, 2, 3), MEMBERS.encode()).close()


def test_a_directory_that_has_lost_all_is_not_called_new(tmp_path: Path) -> None:
    path = make_directory(tmp_path / "data", committed_index=LAST, snapshots=(2,))
    (snapshot,) = (path / "snapshots").iterdir()
    snapshot.write_bytes(b"")
    (path / "log" / "log.0000000000000001").unlink()
    with pytest.raises(StateDamaged, match=f"was committed and stored here; {snapshot}: .*nothing here can be used: restore"):
        read_state(str(path), is_salvage=True)


@pytest.mark.parametrize(
    ("names", "status", "told"),
    [
        (["vote"], 1, "vote: missing, though this node has been in use; only that file tells how far the log went"),
        (["vote", "log/log.0000000000000001"], 1, "the newest writes may be missing"),
        (["snapshots/snapshot.0000000000000005"], 0, "snapshot.0000000000000005: offset 0: .*; it was passed over"),
    ],
)
def test_what_is_wrong_with_a_copy_is_told_though_it_can_be_read(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], names: list[str], status: int, told: str
) -> None:
    path = make_directory(tmp_path / "data", committed_index=LAST, snapshots=(1, 2))
    for file in (path / name for name in names):
        file.write_bytes(b"") if status == 0 else file.unlink()
    servers = Connection(Place(""), 10.0, is_json=False)
    for connection, line, wanted in (
        (servers, f"backup {path} {tmp_path}/backup", status),
        (StoredConnection(str(path), servers), "ls /app", 0),
    ):
        assert run_line(connection, line) == wanted
        assert re.search(told, capsys.readouterr().err)
    assert recover_command(["--data-dir", str(path), "--yes"]) == 0
    assert re.search(f"WARNING .*{told}", capsys.readouterr().out)


@pytest.mark.parametrize("log", ["gone", "begins later"])
def test_a_snapshot_is_kept_when_no_log_goes_on_from_it(tmp_path: Path, capsys: pytest.CaptureFixture[str], log: str) -> None:
    path = make_directory(tmp_path / "data", committed_index=LAST, snapshots=(1,))
    shutil.rmtree(path / "log")
    if log == "begins later":
        (path / "log").mkdir()
        restart_behind(RealDisk(), str(path / "log"), End.after(check(blocks()[1])))
    with pytest.raises(StateDamaged, match=r"missing, though this node has been in use|the log begins behind entry 5"):
        read_state(str(path))
    assert recover_command(["--data-dir", str(path), "--yes"]) == 0
    assert re.search("at least 3 committed entries are lost.*DAMAGED", capsys.readouterr().out, re.DOTALL)
    assert answer(read_state(str(path)).arena, OpCode.EXISTS, b"/app")[0] == 0


def test_each_region_of_a_backup_is_checked(tmp_path: Path) -> None:
    """Every byte of a snapshot, and nonsense under right checksums: test_snapshot_damage.py."""
    backup = tmp_path / "today.backup"
    whole = backup_of(make_directory(tmp_path / "data"))
    members = HEADER_SIZE + 10
    assert whole[members : members + 7] == MEMBERS.encode()[10:17]
    regions = {
        "magic": 0, "version": 8, "checksum": 16, "zxid": 32, "history": 56, "members": members,
        "chunk": len(whole) - 900, "data": whole.index(b"first"), "end": len(whole) - 1,
    }  # fmt: skip
    for region, offset in regions.items():
        backup.write_bytes(whole[:offset] + bytes([whole[offset] ^ 1]) + whole[offset + 1 :])
        with pytest.raises(StateDamaged, match=rf"^{backup}: offset \d+: ") as told:
            read_state(str(backup))
        assert "\n" not in str(told.value), region
    for size in (0, 1, HEADER_SIZE, len(whole) // 2, len(whole) - 1):
        backup.write_bytes(whole[:size])
        with pytest.raises(StateDamaged, match=f"^{backup}: offset") as told:
            read_state(str(backup))
    assert str(told.value).endswith("copy it again, or take another backup")
    backup.write_bytes(whole[:8] + struct.pack("<I", 9) + whole[12:])
    with pytest.raises(StateDamaged, match=r"it has version 9; this program reads versions 2 and 3$"):
        read_state(str(backup))


def test_commands_look_into_a_directory_tell_its_damage_and_change_nothing(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    path = make_directory(tmp_path / "data")
    segment = path / "log" / "log.0000000000000001"
    segment.write_bytes(segment.read_bytes().replace(b"/last", b"/lost"))
    connection = StoredConnection(str(path), Connection(Place(""), 10.0, is_json=False))
    assert [run_line(connection, line) for line in ("ls -R /app", "get /app", "exists /last")] == [0, 0, 1]
    said = capfd.readouterr()
    assert said.out == "/app\n/app/db\n/app/lock\nfirst"
    assert re.fullmatch(rf"fastzk: {segment}: offset \d+: .*; you see what stands before it\n", said.err)
    for line in ("set /app changed", "ls -w /", "delete /app/db", "create /new"):
        assert run_line(connection, line) == 1
        assert "can only be looked at" in capfd.readouterr().err
    assert run_line(connection, "mirror /app /copy --once") == 2
    assert "--to HOST:PORT,... says where TARGET is" in capfd.readouterr().err
    assert run_line(connection, f"backup {path} {tmp_path}/backups/") == 2
    assert "names a directory" in capfd.readouterr().err


def test_a_backup_that_finds_no_room_names_its_file_and_leaves_the_one_before(tmp_path: Path) -> None:
    path, file = make_directory(tmp_path / "data"), tmp_path / "today"
    file.write_text("yesterday's")
    with pytest.raises(OSError, match=f"No space left on device: '{file}'"), replacing(file), open("/dev/full", "wb", 0) as full:
        write_state(read_state(str(path)), full)
    assert file.read_text() == "yesterday's"


def test_a_signal_just_as_the_file_of_a_backup_is_made_leaves_none(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    opened = os.open

    def open_and_end(*arguments: object) -> int:
        os.close(opened(*arguments))
        raise SystemExit

    with monkeypatch.context() as patch:
        patch.setattr(os, "open", open_and_end)
        with pytest.raises(SystemExit), replacing(tmp_path / "today"):
            pytest.fail("there is a file to write")
    assert list(tmp_path.iterdir()) == []


def test_a_backup_into_a_directory_that_is_not_there_names_its_own_file(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match=f"'{tmp_path}/gone/today'"), replacing(tmp_path / "gone" / "today"):
        pytest.fail("there is a file to write")
