"""Goal: a snapshot gets to a follower though its disk or its leader's fails meanwhile; nobody ends of it or leaves a file open.

Method: the two sides of a transfer over simulated disks, moved by hand, one offer after the other."""

import errno
from collections import deque

import pytest

from fastzk._core.tree.namespace import format_tree
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.snapshots import BEGIN_MS, Fetching, Sharing
from fastzk.storage.disk_thread import DiskThread
from fastzk.storage.snapshots import PARTIAL, SnapshotStore
from fastzk.wire.maintenance_messages import Ask, CareMessage, Offer
from support import _tree as tree
from support.disk import SimulatedDisk
from support.snapshots import new_arena, write

LEADER, FOLLOWER, EPOCH = 1, 2, 1
OLDER, NEWER = 1, 2
MESSAGES_MAX = 20  # behind one offer
OPERATIONS = 5  # of the follower's disk in a transfer of one piece


class Two:
    """A leader with two snapshots, and a follower with none."""

    def __init__(self) -> None:
        self.source, self.disk = SimulatedDisk(), SimulatedDisk()
        self.offered, self.store = SnapshotStore(self.source, "/data/snapshots"), SnapshotStore(self.disk, "/data/snapshots")
        arena = new_arena()
        format_tree(arena)
        for index in (OLDER, NEWER):
            tree.write_begin(arena)
            tree.write_end(arena, index, index, index)
            write(self.offered, arena)
        self.on_way: deque[CareMessage] = deque()
        self.thread = DiskThread()
        self.tasks = DiskTasks(self.thread)
        self.sharing, self.fetching = Sharing(self.offered, self.send), Fetching(self.store, self.send, self.tasks)
        self.now_ms = 0

    def send(self, node_id: int, message: CareMessage) -> bool:
        self.on_way.append(message)
        return True

    def offer(self, messages: int = MESSAGES_MAX) -> bool:
        """The leader offers one, and so many messages go to and fro; gives whether one has arrived."""
        self.now_ms += BEGIN_MS
        self.sharing.tick(self.now_ms, [FOLLOWER])
        return self.go_on(messages)

    def go_on(self, messages: int = MESSAGES_MAX) -> bool:
        while self.on_way and messages:
            message, messages = self.on_way.popleft(), messages - 1
            if isinstance(message, Offer):
                self.fetching.offered(LEADER, EPOCH, message, 0, self.now_ms)
            elif isinstance(message, Ask):
                self.sharing.on_message(FOLLOWER, message)
            else:
                self.fetching.on_message(LEADER, message, self.now_ms)
            while self.tasks.is_busy:
                self.thread.close()
                self.tasks.take_done()
        return self.fetching.has_arrived


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EIO])
@pytest.mark.parametrize("operation", range(1, OPERATIONS + 1))
def test_a_follower_whose_disk_refuses_keeps_no_file_open_and_takes_the_next_offer(operation: int, code: int) -> None:
    """A full disk once cost a descriptor a second."""
    two = Two()
    two.disk.fail_at(operation, code)
    assert not two.offer()
    assert two.disk.open_count == 0
    assert two.offer()
    assert two.store.verify(NEWER)


def test_what_was_fetched_and_cannot_be_read_is_fetched_anew() -> None:
    two = Two()
    part = two.store.path(NEWER, PARTIAL)
    two.disk.spoil(part)
    assert not two.offer(messages=3)
    two.fetching.close()
    two.on_way.clear()
    assert two.disk.open_count == 0
    assert two.disk.open(part).size() == 0
    two.disk.mend(part)
    assert two.offer()


@pytest.mark.parametrize("is_offered", [False, True])
def test_a_leader_that_cannot_read_its_newest_snapshot_offers_the_one_before(is_offered: bool) -> None:
    two = Two()
    if is_offered:
        two.offer(messages=1)
    two.source.spoil(two.offered.path(NEWER))
    assert not (two.go_on() if is_offered else two.offer())
    assert two.offer()
    assert two.store.list() == [OLDER]
    two.sharing.close()
    assert two.source.open_count == 0
