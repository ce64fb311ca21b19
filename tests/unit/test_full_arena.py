"""Goal: an arena that is filled refuses and never ends its node, and one that is emptied takes as much again, in other sizes.

Method: entries applied to a machine with a small arena until they are refused.  A broken allocator ends this process, as it would
end all nodes of an ensemble at the same time, and again at each start."""

import mmap
import random
import struct

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.load import SnapshotLoader
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk._core.tree.namespace import format_tree
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from support.items import parse_items
from support.model import REMEMBER, packed
from support.serving import make_create, make_delete, make_set

REGION_BYTES = 8 << 20
ROOM_BYTES = REGION_BYTES // 4  # so much data fits at least: a half, less what znodes take


class Log:
    """A machine, its arena, and the entries that it is given."""

    def __init__(self) -> None:
        self.arena = Arena.create(mmap.mmap(-1, REGION_BYTES))
        format_tree(self.arena)
        self.machine = Machine(self.arena, 1)
        self.machine.add_worker(5)
        self.zxid = 1 << 32
        self.sessions: dict[int, tuple[int, int]] = {}  # id -> its create's zxid, its last serial
        self.apply(make_entry(OpCode.RULES, (2).to_bytes(4, "little")))

    @classmethod
    def with_parts(cls) -> Log:
        """One that takes large writes in parts, with session 1."""
        made = cls()
        made.agree()
        assert made.open(1) == 0
        return made

    def agree(self, tree_bytes: int = 0, *, is_closed: bool = False) -> None:
        """The leader has said how much the tree may count."""
        self.apply(make_entry(OpCode.RULES, (3).to_bytes(4, "little")))
        self.apply(make_entry(OpCode.ROOM, struct.pack("<QQ", tree_bytes, is_closed)))

    def begin_with(self, arena: Arena) -> None:
        """Goes on from a snapshot."""
        self.arena = arena
        self.machine = Machine(arena, 1)
        self.machine.add_worker(5)

    def kept_bytes(self) -> int:
        """What is kept of large writes."""
        return self.arena.counters()["gathered_bytes"]

    def apply(self, entry: bytes) -> int:
        """The error that it ends with."""
        index = self.machine.applied_index + 1
        self.machine.apply(seal([entry], 1, index, self.zxid, 1000 + index, 0))
        self.zxid += 1
        return next((item.err for item in parse_items(self.machine.take_items(5)) if item.err is not None), 0)

    def open(self, session_id: int, cxid: int = 0) -> int:
        self.sessions[session_id] = self.zxid, 0
        body = struct.pack(">i", 4000) + bytes(16)
        return self.apply(make_entry(OpCode.CREATE_SESSION, body, cxid=cxid, session_id=session_id, serial=77, node_id=1, worker=5))

    def write(self, op: int, body: bytes, session_id: int = 1) -> int:
        zxid, serial = self.sessions[session_id]
        self.sessions[session_id] = zxid, serial + 1
        words = {"cxid": serial + 1, "session_id": session_id, "attach_zxid": zxid, "serial": serial + 1}
        return self.apply(make_entry(op, body, node_id=1, worker=5, **words))

    def load(self) -> Arena:
        """What a start makes of its snapshot."""
        self.arena.pin()
        encoder = SnapshotEncoder(self.arena, 1 << 16)
        loaded = Arena.create(mmap.mmap(-1, REGION_BYTES))
        loader = SnapshotLoader(loaded, encoder.state)
        while (chunk := encoder.next_chunk()) is not None:
            loader.add_chunk(chunk)
        loader.finish()
        encoder.close()
        self.arena.unpin()
        return loaded


@pytest.fixture
def log() -> Log:
    made = Log()
    assert made.open(1) == 0
    return made


def fill(log: Log, name: str, size: int) -> int:
    """Creates znodes until one is refused; how many there are."""
    count = 0
    while (err := log.write(OpCode.CREATE, make_create(b"/%s%d" % (name.encode(), count), bytes(size)))) == 0:
        count += 1
    assert err == ErrorCode.SYSTEM_ERROR
    return count


def test_an_emptied_arena_takes_as_much_in_other_sizes(log: Log) -> None:
    for turn, size in enumerate([3000, 700, 9000, 1200, 5000, 600, 2000, 1000]):
        count = fill(log, "a", size)
        assert count * size >= ROOM_BYTES, f"{count} znodes of {size} bytes, after {turn} other sizes"
        assert log.write(OpCode.SET_DATA, make_set(b"/a0", bytes(size + 60_000))) == ErrorCode.SYSTEM_ERROR
        assert log.write(OpCode.SET_DATA, make_set(b"/a0", b"less")) == 0
        for number in random.Random(turn).sample(range(count), count):
            assert log.write(OpCode.DELETE, make_delete(b"/a%d" % number)) == 0
    log.load()


def test_a_full_arena_that_is_changed_all_the_time_goes_on(log: Log) -> None:
    chance = random.Random(2)
    count = fill(log, "a", 1000)
    for _ in range(30_000):
        path = b"/a%d" % chance.randrange(count)
        size = int(chance.lognormvariate(6.5, 1))
        assert log.write(OpCode.SET_DATA, make_set(path, bytes(min(size, 60_000)))) in (0, ErrorCode.SYSTEM_ERROR)
    log.load()


def test_large_acls_count(log: Log) -> None:
    count, err = 0, 0
    while err == 0:
        ids = [packed(b"digest") + packed(b"%d:%d" % (count, number) + b"x" * 490) for number in range(100)]
        acl = struct.pack(">i", 100) + b"".join(struct.pack(">i", 31) + each for each in ids)
        err = log.write(OpCode.CREATE, packed(b"/a%d" % count) + packed(b"") + acl + bytes(4))
        count += err == 0
    assert err == ErrorCode.SYSTEM_ERROR
    assert count * 50_000 >= ROOM_BYTES
    log.load()


def test_remembered_results_leave_room(log: Log) -> None:
    """Sessions that each have had 128 long answers: new ones are refused at some time, and writes go on."""
    session_id = 1
    while log.open(session_id := session_id + 1, cxid=REMEMBER) == 0:
        for number in range(128):
            path = b"/%d" % session_id + b"x" * 700 + b"%d" % number
            assert log.write(OpCode.CREATE, make_create(path), session_id) in (0, ErrorCode.SYSTEM_ERROR)
            log.write(OpCode.DELETE, make_delete(path), session_id)
    assert session_id > 200
    assert fill(log, "a", 1000) * 1000 >= ROOM_BYTES
    log.load()


def test_the_log_says_how_much_the_tree_may_count(log: Log) -> None:
    """What would grow it is refused, all else goes on, room made is used at once, and a snapshot has it."""
    log.agree(1_000_000)
    count = fill(log, "a", 10_000)
    assert 90 <= count <= 100
    log.begin_with(log.load())
    assert log.arena.agreed_room == (1_000_000, False)
    assert log.write(OpCode.CREATE, make_create(b"/more", bytes(10_000))) == ErrorCode.SYSTEM_ERROR
    assert log.write(OpCode.SET_DATA, make_set(b"/a0", bytes(20_000))) == ErrorCode.SYSTEM_ERROR
    assert log.write(OpCode.SET_DATA, make_set(b"/a0", b"x" * 10_000)) == 0
    assert log.open(2) == 0
    assert log.write(OpCode.DELETE, make_delete(b"/a1"), session_id=2) == 0
    assert log.write(OpCode.CREATE, make_create(b"/more", bytes(10_000))) == 0
    log.agree(2_000_000)
    assert log.write(OpCode.CREATE, make_create(b"/again", bytes(10_000))) == 0


def test_while_the_disks_are_full_nothing_grows(log: Log) -> None:
    assert log.write(OpCode.CREATE, make_create(b"/a", b"12345")) == 0
    log.agree(is_closed=True)
    assert log.write(OpCode.CREATE, make_create(b"/b")) == ErrorCode.SYSTEM_ERROR
    assert log.write(OpCode.SET_DATA, make_set(b"/a", b"123456")) == ErrorCode.SYSTEM_ERROR
    assert log.write(OpCode.SET_DATA, make_set(b"/a", b"54321")) == 0
    assert log.open(2) == 0
    assert log.write(OpCode.DELETE, make_delete(b"/a")) == 0
    log.begin_with(log.load())
    assert log.write(OpCode.CREATE, make_create(b"/b")) == ErrorCode.SYSTEM_ERROR
    log.agree()
    assert log.write(OpCode.CREATE, make_create(b"/b")) == 0


def test_before_all_nodes_know_of_it_the_log_says_nothing_of_room(log: Log) -> None:
    log.apply(make_entry(OpCode.ROOM, struct.pack("<QQ", 1, 1)))
    assert log.arena.agreed_room == (0, False)
    assert log.write(OpCode.CREATE, make_create(b"/a")) == 0
