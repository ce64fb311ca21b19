"""Goal: `fastzk export-zookeeper` makes a directory that holds all of a node's tree and nothing that ZooKeeper would add to it, and
says what its servers need; when something fails nothing is there.

Method: directories on a real disk, read back by the rules of ZooKeeper's format (support.zookeeper_snapshot).  Random trees:
tests/property/test_zookeeper_snapshot.py.  ZooKeeper's own servers: tests/systems/test_way_back.py."""

import errno
import json
import os
import re
from io import FileIO
from pathlib import Path

import pytest

from fastzk._core.tree.namespace import format_tree
from fastzk.cli.connection import Connection
from fastzk.cli.export_zookeeper import _hints
from fastzk.cli.places import Place
from fastzk.cli.program import run_line
from fastzk.storage import stored_state
from fastzk.storage.data_directory import DataDirectory
from fastzk.storage.steady_file import SteadyFile
from fastzk.storage.stored_state import read_state, write_state
from fastzk.zookeeper._snapshot_writer import SnapshotWriter
from fastzk.zookeeper.new_directory import write_directory
from support import _tree
from support.snapshots import new_arena
from support.stored import ENTRIES, MEMBERS, NODE_ID, SESSION, TIME_MS, make_directory, note_committed
from support.zookeeper_snapshot import Snapshot, read_snapshot, shown_by

LAST_ZXID = 0x100000005  # of support.stored
LAST_INDEX = sum(map(len, ENTRIES))
# A session of ZooKeeper 3.9.5, as its client was told.
THEIRS, THEIR_PASSWORD = 0x100016246390000, bytes.fromhex("4d90fc1456d0bf7273c4217c8f3f869a")
OPEN = b"\0\0\0\1\0\0\0\x1f\0\0\0\5world\0\0\0\6anyone"


def export(*words: str, is_json: bool = False) -> int | None:
    """The command's exit code."""
    return run_line(Connection(Place(""), 10.0, is_json), " ".join(("export-zookeeper", *words)))


def exported(target: Path) -> Snapshot:
    """What the target holds, when it has the files that it should and no others."""
    (snapshot,) = target.glob("version-2/snapshot.*")
    epoch = int(snapshot.suffix[1:], 16) >> 32
    assert {file.name for file in (target / "version-2").iterdir()} == {snapshot.name, "currentEpoch", "acceptedEpoch"}
    assert [(target / "version-2" / name).read_text() for name in ("currentEpoch", "acceptedEpoch")] == [str(epoch)] * 2
    found = read_snapshot(snapshot)
    assert found.digest == (found.last_zxid, found.computed_digest())
    assert found.last_zxid == int(snapshot.suffix[1:], 16)
    return found


def test_a_directory_and_its_backup_give_the_same(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    data, backup = make_directory(tmp_path / "data"), tmp_path / "today"
    with backup.open("wb") as stream:
        write_state(read_state(str(data)), stream)
    before = {file: file.read_bytes() for file in data.rglob("*") if file.is_file()}
    assert export(str(data), f"{tmp_path}/zk1") == 0
    said = capfd.readouterr()
    assert said.out == f"{tmp_path}/zk1: 8 znodes, 1 sessions, zxid {LAST_ZXID:#x}, last written to 2023-11-14 22:13:20+00:00\n"
    assert "their 1 ephemeral znodes go within 4 s" in said.err
    assert export(str(backup), f"{tmp_path}/zk2", is_json=True) == 0
    told = json.loads(capfd.readouterr().out)
    assert (told["zxid"], told["time_ms"] // 1000, told["znodes"]) == (LAST_ZXID, TIME_MS // 1000, 8)
    found = exported(tmp_path / "zk1")
    assert told["digest"] == found.computed_digest()
    assert found == exported(tmp_path / "zk2")
    assert found.shown() == shown_by(read_state(str(data)).arena)
    assert found.sessions == {SESSION: 4000}
    assert {file: file.read_bytes() for file in data.rglob("*") if file.is_file()} == before


def test_what_clients_have_gone_on_from_has_no_sessions_and_zxids_above_theirs(tmp_path: Path) -> None:
    data = make_directory(tmp_path / "data")
    assert export("--restore", str(data), f"{tmp_path}/zk") == 0
    found = exported(tmp_path / "zk")
    assert found.sessions == {}
    assert found.znodes.keys() == {"", "/app", "/app/db", "/last", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"}
    assert found.last_zxid >> 32 > (LAST_ZXID >> 32) + 10_000, "an old ensemble may have elected many leaders since"


def test_a_node_that_still_runs_is_told(tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    data = make_directory(tmp_path / "data", committed_index=5)
    claim = DataDirectory.claim(str(data), NODE_ID, (1, 2, 3), MEMBERS.encode())
    monkeypatch.setattr(stored_state, "FLOOR_WAIT_S", 0.2)
    assert export(str(data), f"{tmp_path}/zk1") == 1
    said = capfd.readouterr().err
    assert "the node runs, and what clients write from now on is not in it" in said
    assert "the node does not hear or store what is committed" in said
    note_committed(data, claim.uid, LAST_INDEX)
    assert export("--restore", str(data), f"{tmp_path}/zk2") == 0
    assert capfd.readouterr().err == ""
    claim.close()
    assert "/last" not in exported(tmp_path / "zk1").znodes
    assert "/last" in exported(tmp_path / "zk2").znodes


def test_a_directory_that_is_in_use_is_left_as_it_is(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    data, target = make_directory(tmp_path / "data"), tmp_path / "zk"
    target.mkdir()
    (target / "myid").write_text("1\n")
    assert export(str(data), str(target)) == 0, "a server's number may be there"
    exported(target)
    for name in ("version-2", "log.1"):
        assert export(str(data), str(target)) == 1
        assert f"is not empty, it holds '{name}'; ZooKeeper would replay" in capfd.readouterr().err
        (target / "version-2").rename(target / "log.1") if name == "version-2" else None
    assert {file.name for file in target.iterdir()} == {"myid", "log.1"}


def test_when_something_fails_nothing_is_there(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    data, filled = make_directory(tmp_path / "data"), tmp_path / "filled"
    filled.mkdir()
    (filled / "myid").write_text("1\n")

    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as disk:
        disk.setattr(os, "fsync", full)
        for target in ("new", "filled"):
            assert export(str(data), f"{tmp_path}/{target}") == 1
            assert "No space left on device" in capfd.readouterr().err
    segment = data / "log" / "log.0000000000000001"
    segment.write_bytes(segment.read_bytes().replace(b"/last", b"/lost"))
    assert export(str(data), f"{tmp_path}/new") == 1
    assert f"{segment}: offset" in capfd.readouterr().err
    assert {file.name for file in tmp_path.iterdir()} == {"data", "filled"}
    assert [file.name for file in filled.iterdir()] == ["myid"]


def test_a_large_file_is_synced_as_it_grows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Else the log of the node beside it waits for all of it."""
    synced: list[int] = []
    monkeypatch.setattr(os, "fdatasync", lambda fd: synced.append(os.fstat(fd).st_size))
    with SteadyFile(FileIO(tmp_path / "large", "w")) as file:
        for _ in range(100):
            file.write(bytes(100_000))
    assert synced == [4_200_000, 8_400_000]


def test_a_target_that_cannot_be_meant_is_not_made(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    make_directory(tmp_path / "data")
    before = set(tmp_path.rglob("*"))
    for source, target, says in (
        ("data", "-", "give it a name"),
        ("data", "''", "give it a name"),
        ("data", "zk/version-2/", "name the directory above it"),
        (".", "data", "SOURCE comes first"),
        ("data", "data/zk", "name one beside it"),
    ):
        assert export(source, target) == 2
        assert says in capfd.readouterr().err
    assert set(tmp_path.rglob("*")) == before


def test_what_becomes_of_quotas_is_told(tmp_path: Path) -> None:
    arena = new_arena(8 << 20)
    format_tree(arena)
    for path, data in (
        (b"zookeeper_limits", b"count=5,bytes=-1"),
        *((name, None) for name in (b"soft", b"hard", b"rate")),
        (b"soft/zookeeper_limits", b"count=2,bytes=-1=;byteHardLimit=-1;countHardLimit=-1"),
        (b"hard/zookeeper_limits", b"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=5"),
        (b"rate/zookeeper_limits", b"count=-1,bytes=-1=;requestsPerSecond=10"),
    ):
        assert _tree.create(arena, b"/zookeeper/quota/" + path, data, OPEN, 1, 0, 2, TIME_MS)[0] == 0
    writer = SnapshotWriter(arena, 1)
    hard, rate, root = _hints(writer.contents)
    assert re.fullmatch(r"quotas have hard limits \(1 of them\).*enforceQuota=true", hard)
    assert rate.startswith("quotas limit requests (1 of them)")
    write_directory(str(tmp_path / "zk"), writer, 2)
    znodes = exported(tmp_path / "zk").znodes
    assert root.split()[0] not in znodes
    assert len(znodes) == writer.contents.znodes == len(("/", "/zookeeper", "config", "quota")) + 6


def test_what_servers_need_is_told() -> None:
    arena = new_arena(8 << 20)
    format_tree(arena)
    assert list(_hints(SnapshotWriter(arena, 1).contents)) == []
    _tree.create_session(arena, THEIRS, 30_000, THEIR_PASSWORD, 1, 1)
    _tree.create_session(arena, THEIRS + 1, 40_000, THEIR_PASSWORD, 1, 1)
    _tree.create_session(arena, THEIRS + 2, 20_000, bytes(16), 1, 1)
    made = [
        _tree.create(arena, path, data, OPEN, 1, owner, 2, TIME_MS)
        for path, data, owner in (
            (b"/theirs", b"", THEIRS),
            (b"/ours", b"", THEIRS + 1),
            (b"/also-ours", b"", THEIRS + 1),
            (b"/ttl", b"", 0xFF << 56 | 5000),
            (b"/container", None, 1 << 63),
            (b"/large", b"x" * 1_048_576, THEIRS),
        )
    ]
    assert {code for code, _ in made} == {0}
    sessions, ttl, large = _hints(SnapshotWriter(arena, 1).contents)
    assert "2 sessions began with fastzk" in sessions
    assert "their 2 ephemeral znodes go within 40 s" in sessions
    assert ttl.startswith("1 znodes have a time to live")
    assert large.startswith("/large has 1048576 bytes")
    assert large.endswith("-Djute.maxbuffer=2097152")
