"""Goal: a server of ZooKeeper's shows of an exported tree what fastzk showed, in every field, and accepts its digest.

Method: hypothesis draws commands of several sessions, as for the state machine's own test; the tree that they leave is written as
a snapshot of ZooKeeper's, and read by a reader that knows only the format's rules, and by fastzk's own import.  Servers judge it in
tests/systems."""

from pathlib import Path
from tempfile import TemporaryDirectory

from hypothesis import given, settings
from hypothesis import strategies as st
from machine_commands import COMMANDS, Command
from test_snapshots import BEGINNING, history, new_machine

from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.zookeeper._replay import Replay
from fastzk.zookeeper._snapshot_writer import SnapshotWriter
from fastzk.zookeeper.new_directory import PIECE_BYTES, write_directory
from support import _arena_fields as inside
from support.snapshots import new_arena
from support.zookeeper_files import FILE_HEADER
from support.zookeeper_snapshot import read_snapshot, shown_by

CONFIG, QUOTAS, ROOT_QUOTA = "/zookeeper/config", "/zookeeper/quota", "/zookeeper/quota/zookeeper_limits"


def stored(arena: Arena) -> list[tuple[object, ...]]:
    """Each znode as it stands in the arena, but for data and ACL."""
    return sorted(znode[:10] for znode in inside.znodes(arena))


@settings(max_examples=25, deadline=None)
@given(commands=COMMANDS, piece_bytes=st.sampled_from([1, 500]))
def test_a_snapshot_shows_what_the_tree_did(commands: list[Command], piece_bytes: int) -> None:
    arena = new_arena()
    format_tree(arena)
    machine = new_machine(arena)
    for block in history([*BEGINNING, *commands], 10):
        machine.apply(block)
    with TemporaryDirectory() as directory:
        write_directory(directory, SnapshotWriter(arena, PIECE_BYTES), arena.applied_zxid)
        (file,) = Path(directory).glob("*/snapshot.*")
        found, records = read_snapshot(file), file.read_bytes()[FILE_HEADER:]
    assert records.startswith(b"".join(iter(SnapshotWriter(arena, piece_bytes).next_piece, None)))
    back = new_arena()
    Replay(back, arena.applied_zxid).feed(records)
    shown, expected = found.shown(), shown_by(arena)
    members = expected[CONFIG]
    expected[CONFIG] = members._replace(data=b"", stat=members.stat._replace(dataLength=0))  # servers write it themselves
    kept = stored(arena)
    if ROOT_QUOTA in expected and not expected[ROOT_QUOTA].stat.numChildren:  # no server would start with it
        del expected[ROOT_QUOTA]
        stat = expected[QUOTAS].stat
        expected[QUOTAS] = expected[QUOTAS]._replace(
            stat=stat._replace(numChildren=stat.numChildren - 1, cversion=stat.cversion + 1)
        )
        kept = [znode for znode in kept if znode[0] != ROOT_QUOTA.encode()]
    assert shown == expected
    assert shown_by(back) == expected
    assert stored(back) == kept, "the owners of containers and times to live, which clients do not see"
    assert found.sessions == {session: timeout_ms for session, _, timeout_ms in machine.sessions()}
    assert found.digest == (arena.applied_zxid, found.computed_digest())
    assert file.name == f"snapshot.{found.last_zxid:x}"
    assert found.last_zxid == arena.applied_zxid
