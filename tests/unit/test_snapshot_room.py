"""Goal: on a disk that is nearly full the log leaves room for the snapshot under way and for the next one, and deletes give the
disk its room back.  One that was given up is tried again without a write, once there is room for it.

Method: one node's machine, snapshots and word on the room, over the simulated disk, whose free bytes the test says."""

from collections.abc import Iterator

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.tree.namespace import format_tree
from fastzk.defs import OpCode
from fastzk.limits import SNAPSHOT_RETRY_MS
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.snapshots import SnapshotPace, Snapshots
from fastzk.raft.messages import Range
from fastzk.storage.disk_thread import DiskThread
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.snapshot_thread import SnapshotThread
from fastzk.storage.snapshots import SnapshotJob, SnapshotStore
from fastzk.wire.blocks import range_of
from support.appender import SimulatedAppender
from support.disk import SimulatedDisk
from support.serving import make_create, make_delete
from support.snapshots import new_arena
from support.stored import MEMBERS, SESSION

MB = 1_000_000


class Node:
    """Its snapshots begin, and get on, when the test says so."""

    def __init__(self) -> None:
        self.disk, arena = SimulatedDisk(), new_arena(128 << 20)
        format_tree(arena)
        self.machine, self.files = Machine(arena, 1), DiskTasks(DiskThread())
        log = SegmentLog.open(self.disk, "/log")
        writer = LogWriter(log, appender=SimulatedAppender.after(log))
        self.room = AgreedRoom(1, self.machine, arena, 0, self.disk, writer)
        store = SnapshotStore(self.disk, "/snapshots")
        self.snapshots = Snapshots(store, arena, self.machine, writer, SnapshotPace(), self._thread_for, self.files)
        self._begun: list[SnapshotThread] = []
        self._serial = 0
        self.apply(make_entry(OpCode.CREATE_SESSION, (4000).to_bytes(4, "big") + b"p" * 16, SESSION, serial=7))
        self.apply(make_entry(OpCode.RULES, (3).to_bytes(4, "little")))

    def _thread_for(self, job: SnapshotJob) -> SnapshotThread:
        self._begun.append(SnapshotThread(job))
        return self._begun[-1]

    def tend(self, now_ms: int) -> int:
        """As an engine does; gives how many have ended since the last time, written or not."""
        self.snapshots.tend((), now_ms)
        self.snapshots.begin_if_due(1, MEMBERS)
        begun, self._begun = self._begun, []
        for thread in begun:
            thread.start()
            assert thread.wait(10)
            self.snapshots.tend((), now_ms)
            thread.join()
        return len(begun)

    def apply(self, entry: bytes) -> Range:
        index = self.machine.applied_index + 1
        block = seal([entry], 1, index, (1 << 32) + index, 1000 + index, 0)
        self.machine.apply(block)
        return range_of(block)

    def write(self, op: OpCode, body: bytes) -> Range:
        self._serial += 1
        return self.apply(make_entry(op, body, SESSION, (1 << 32) + 1, self._serial))

    def create(self, numbers: range) -> Range:
        """A megabyte each."""
        return [self.write(OpCode.CREATE, make_create(b"/%d" % number, bytes(MB))) for number in numbers][-1]

    def look(self, free_mb: int) -> None:
        self.disk.free_bytes = free_mb * MB
        self.snapshots.save_room(self.room.look(self.snapshots.needed()))


@pytest.fixture
def node() -> Iterator[Node]:
    made = Node()
    yield made
    made.files.close()


def test_parts_of_a_write_that_is_under_way_count_for_the_next_one(node: Node) -> None:
    node.write(OpCode.PART, bytes(MB))
    assert node.room.look().snapshot_bytes // MB == 1


def test_the_one_under_way_needs_what_the_tree_was_and_twice_what_it_has_grown_by(node: Node) -> None:
    assert node.snapshots.needed() is None
    node.snapshots.begin(node.create(range(5)), 1, MEMBERS)
    needed = [node.snapshots.needed()]
    node.create(range(5, 8))
    needed.append(node.snapshots.needed())
    for number in range(8):
        node.write(OpCode.DELETE, make_delete(b"/%d" % number))
    needed.append(node.snapshots.needed())
    assert [each // MB for each in needed] == [5, 11, 5]


@pytest.mark.parametrize(("free_mb", "is_due"), [(400, True), (4000, False)])
def test_one_is_due_after_deletes_where_the_disk_is_short_of_room(node: Node, free_mb: int, is_due: bool) -> None:
    """Else it would come only after more log, for which there may be no room."""
    node.create(range(20))
    node.look(free_mb)
    assert not any(node.snapshots.is_due_after(node.write(OpCode.DELETE, make_delete(b"/%d" % each))) for each in range(19))
    node.look(free_mb)
    assert node.snapshots.is_due_after(node.write(OpCode.DELETE, make_delete(b"/19"))) == is_due


def give_one_up(node: Node, now_ms: int) -> None:
    node.snapshots.begin(node.create(range(5)), 1, MEMBERS)
    node.disk.fail_at(1)
    assert node.tend(now_ms) == 1
    assert node.snapshots.has_failed


def test_one_that_was_given_up_is_tried_again_each_minute_until_it_is_written(node: Node) -> None:
    give_one_up(node, SNAPSHOT_RETRY_MS)
    node.disk.fail_at(1)
    tries = [node.tend(minute * SNAPSHOT_RETRY_MS + off_ms) for minute in (2, 3, 4) for off_ms in (-1, 0)]
    assert tries == [0, 1, 0, 1, 0, 0]
    assert not node.snapshots.has_failed
    assert node.snapshots.store.list() == [node.machine.applied_index]


def test_it_is_not_tried_again_before_there_is_room_for_it(node: Node) -> None:
    give_one_up(node, 0)
    node.look(free_mb=4)
    assert node.tend(SNAPSHOT_RETRY_MS) == 0
    node.look(free_mb=4000)
    assert node.tend(SNAPSHOT_RETRY_MS + 1) == 1
    assert not node.snapshots.has_failed
