"""Goal: the log says what the least of the members can bear, as soon as it is known, and never more than one that is away had.

Method: the word of one node over a real machine, whose entries are applied as they come; the others are numbers."""

import mmap

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.defs import OpCode
from fastzk.node.engine.agreed_room import HEARD_MS, IS_FULL, TREE_BYTES, AgreedRoom
from fastzk.raft.membership import Membership
from fastzk.storage.log import LogWriter, SegmentLog
from support.appender import SimulatedAppender
from support.disk import SIZE, SimulatedDisk

THREE = Membership((1, 2, 3))


class Leader:
    """Node 1, which leads."""

    def __init__(self, tree_bytes: int, rules: int = 3) -> None:
        self.arena = Arena.create(mmap.mmap(-1, 1 << 20))
        format_tree(self.arena)
        self.machine = Machine(self.arena, 1)
        self.disk = SimulatedDisk()
        self.disk.make_dir("/log")
        log = SegmentLog.open(self.disk, "/log")
        self.appender = SimulatedAppender.after(log)
        self.room = AgreedRoom(1, self.machine, self.arena, tree_bytes, self.disk, LogWriter(log, appender=self.appender))
        self.now_ms = 10_000
        self.apply(make_entry(OpCode.RULES, rules.to_bytes(4, "little")))

    def apply(self, entry: bytes) -> None:
        index = self.machine.applied_index + 1
        self.machine.apply(seal([entry], 1, index, (1 << 32) + index, 1000 + index, 0))

    def hear(self, node_id: int, tree_bytes: int, *, is_full: bool = False) -> None:
        self.room.on_message(node_id, {TREE_BYTES: tree_bytes, IS_FULL: int(is_full)}, self.now_ms)

    def agreed(self) -> tuple[int, bool]:
        """After what is proposed now."""
        self.now_ms += 1000
        for entry in self.room.due(self.now_ms, THREE):
            self.apply(entry)
        assert self.room.due(self.now_ms + 1000, THREE) == [], "once is enough"
        return self.arena.agreed_room


def test_the_least_memory_of_all_members_counts() -> None:
    leader = Leader(500_000)
    assert leader.agreed() == (500_000, False)
    leader.hear(2, 300_000)
    leader.hear(3, 0)
    assert leader.agreed() == (300_000, False)
    leader.hear(2, 600_000)
    leader.hear(3, 400_000)
    assert leader.agreed() == (400_000, False)


def test_who_is_away_comes_back_with_the_memory_that_it_had() -> None:
    leader = Leader(500_000)
    leader.hear(2, 300_000)
    leader.hear(3, 900_000)
    assert leader.agreed() == (300_000, False)
    leader.now_ms += HEARD_MS
    leader.hear(3, 900_000)
    assert leader.agreed() == (300_000, False)
    leader.hear(3, 200_000)
    assert leader.agreed() == (200_000, False)


def test_the_tree_is_closed_while_a_majority_has_no_room_on_its_disks() -> None:
    leader = Leader(0)
    for full, is_closed in [((2,), False), ((2, 3), True), ((3,), False), ((2, 3), True), ((), False)]:
        for node_id in (2, 3):
            leader.hear(node_id, 0, is_full=node_id in full)
        assert leader.agreed() == (0, is_closed), full


def test_what_is_proposed_again_is_said_once(caplog: pytest.LogCaptureFixture) -> None:
    leader = Leader(0)
    for _ in range(3):
        leader.now_ms += 1000
        leader.hear(2, 0, is_full=True)
        assert leader.room.due(leader.now_ms, THREE)
    assert caplog.text.count("nothing may grow") == 1


def test_a_full_disk_counts_more_when_another_voter_is_away() -> None:
    leader = Leader(0)
    leader.hear(2, 0, is_full=True)
    assert leader.agreed() == (0, True)
    leader.now_ms += HEARD_MS
    assert leader.agreed() == (0, True), "who is not heard has not said that there is room"


def test_a_disk_is_full_before_the_last_byte_and_until_there_is_more_room() -> None:
    leader = Leader(0)
    reserve = 256 << 20
    found = []
    for free in [SIZE // 2, reserve * 2 - 1, reserve - 1, reserve // 2 - 1, reserve + 1, reserve * 5 // 4 + 1000]:
        leader.disk.free_bytes = free
        room = leader.room.look()
        assert leader.room.facts()[IS_FULL] == leader.room.is_full
        found.append((room.log_bytes > 0, leader.room.is_full, room.is_urgent))
    assert found == [
        (False,) * 3,
        (True, False, False),
        (True, True, False),
        (True,) * 3,
        (True, True, False),
        (True, False, False),
    ]


def test_what_goes_with_the_next_snapshot_is_room() -> None:
    """Else a disk is full whenever one is written, and has room again after it."""
    leader = Leader(0)
    leader.disk.free_bytes = 200 << 20
    leader.room.look()
    assert leader.room.is_full
    leader.disk.open("/log/log.1", create=True).write(0, bytes(150 << 20))
    leader.room.look()
    assert not leader.room.is_full


def test_a_log_that_waits_for_room_is_a_full_disk() -> None:
    """A quota, or no more files: what is free says nothing of it."""
    leader = Leader(0)
    leader.appender.lacks_room = True
    leader.room.look()
    assert leader.room.is_full
    assert leader.room.facts()[IS_FULL] == 1


@pytest.mark.parametrize("rules", [1, 2])
def test_older_versions_hear_nothing_of_it(rules: int) -> None:
    leader = Leader(500_000, rules)
    assert leader.room.facts() == {}
    assert leader.agreed() == (0, False)
