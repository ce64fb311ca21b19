"""Goal: a follower's log takes what follows on it and nothing else, whatever comes late, twice or before the disk was asked.

Method: the consensus and the log's writer as an engine has them, with blocks of two leaders in orders that a network can make."""

from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from fastzk._core.apply.blocks import check
from fastzk.node.engine.log_matching import LogMatching
from fastzk.raft.messages import Append, ProtocolError, Range
from fastzk.raft.peer import HistoriesDiffer, Membership, Peer
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.segments import End
from support.blocks import next_range, same


class Follower:
    """Node 2 of three."""

    def __init__(self, directory: Path, applied_index: int = 0) -> None:
        self.log = SegmentLog.open(RealDisk(), str(directory))
        self.peer = Peer(2, Membership((1, 2, 3)), log=self.log, epoch=1, vote=None, random=Random(1), applied_index=applied_index)
        self.writer = LogWriter(self.log)
        self.log_matching = LogMatching(self.peer, self.writer)

    def on_message(self, leader: int, epoch: int, previous: tuple[int, int], *ranges: Range) -> bool:
        """Whether the consensus was asked."""
        return self.hear(Append(leader, epoch, *previous, ranges, 0, 1))

    def hear(self, message: Append) -> bool:
        if not self.log_matching.check(message):
            return False
        self.peer.step(message)
        self.log_matching.heard(message)
        return True

    def hand_out(self) -> None:
        """Gives the log's writer what the consensus has for it."""
        while (ready := self.peer.ready()) is not None:
            if ready.append or ready.truncate_after is not None:
                self.log_matching.hand_over(ready)


@pytest.fixture
def follower(tmp_path: Path) -> Follower:
    return Follower(tmp_path)


def test_an_old_leaders_block_that_comes_late_is_not_gone_on_from(follower: Follower) -> None:
    """It ends where the log does, and is refused; what followed on the right one was once refused with it, for good."""
    old, new = End(), End()
    late = next_range(old, b"old", epoch=1)
    right = [next_range(new, b"new", epoch=2), next_range(new, b"next")]
    assert follower.on_message(1, 1, (0, 0), late)
    follower.hand_out()
    assert follower.on_message(3, 2, (0, 0), right[0])
    follower.hand_out()
    assert follower.on_message(1, 1, (0, 0), late)
    assert follower.on_message(3, 2, (1, 2), right[1])
    follower.hand_out()
    follower.writer.close()
    assert same(follower.log.ranges(1), right)


def test_what_comes_twice_does_not_keep_a_newer_leader_out(follower: Follower) -> None:
    old, new = End(), End()
    first = next_range(old, b"both", epoch=1)
    assert same([next_range(new, b"both", epoch=1)], [first])
    lost, right = next_range(old, b"old"), next_range(new, b"new", epoch=2)
    assert follower.on_message(1, 1, (0, 0), first, lost)
    follower.hand_out()
    assert follower.on_message(1, 1, (0, 0), first, lost)
    assert follower.on_message(3, 2, (1, 1), right)
    follower.hand_out()
    follower.writer.close()
    assert same(follower.log.ranges(1), [first, right])


def test_blocks_that_come_before_the_log_has_the_last_ones_are_followed(follower: Follower) -> None:
    """The log's writer gets some of them while others have been taken already: a vote was being saved."""
    end = End()
    ranges = [next_range(end, bytes([number]), epoch=1) for number in range(4)]
    assert follower.on_message(1, 1, (0, 0), ranges[0])
    held = follower.peer.ready()
    assert held is not None
    assert follower.on_message(1, 1, (1, 1), ranges[1])
    follower.writer.append(held.append)
    follower.log_matching.handed()
    assert follower.on_message(1, 1, (2, 1), ranges[2])
    follower.hand_out()
    assert follower.on_message(1, 1, (3, 1), ranges[3])
    follower.hand_out()
    follower.writer.close()
    assert same(follower.log.ranges(1), ranges)


def test_a_foreign_block_is_refused_by_name(follower: Follower) -> None:
    """Another first block is another ensemble's, which ends nobody here."""
    here, there = End(), End()
    assert follower.on_message(1, 1, (0, 0), next_range(here, b"here", epoch=1))
    follower.hand_out()
    next_range(there, b"there", epoch=1)
    with pytest.raises(ProtocolError, match=r"has another entry 1 .*: it is of another ensemble"):
        follower.on_message(1, 1, (1, 1), next_range(there, b"more"))
    follower.writer.close()
    assert follower.log.last_index == 1


def forked(follower: Follower, own_count: int, is_handed: bool = True) -> list[Range]:
    """Node 1 has led epoch 1 twice, the second time with older copies; this follower has blocks of the first.  Gives the others."""
    here = End()
    shared = next_range(here, b"shared", epoch=1)
    there = replace(here)
    assert follower.on_message(1, 1, (0, 0), shared, *(next_range(here, b"here") for _ in range(own_count)))
    if is_handed:
        follower.hand_out()
    return [next_range(there, b"there") for _ in range(3)]


@pytest.mark.parametrize(
    ("own_count", "place", "is_handed"),
    [(1, 1, True), (1, 0, True), (1, 0, False), (3, 0, True)],
    ids=["behind its end", "its last", "its last, not handed out yet", "inside its log"],
)
def test_a_leader_with_other_entries_of_the_same_index_and_epoch_ends_its_follower(
    follower: Follower, own_count: int, place: int, is_handed: bool
) -> None:
    others = forked(follower, own_count, is_handed)
    with pytest.raises(HistoriesDiffer, match=r"node 1, which leads epoch 0x1, has another entry 2 .*Nothing was cut"):
        follower.on_message(1, 1, (1 + place, 1), others[place])
    follower.writer.close()


def test_another_historys_block_of_an_epoch_that_is_over_is_not_taken_for_ours(follower: Follower) -> None:
    """It ends where this log does; the next right block then seemed not to follow."""
    others = forked(follower, 1)
    follower.peer.step(Append(3, 2, 2, 1, (), 0, 1))
    assert follower.on_message(1, 1, (1, 1), others[0])
    assert follower.on_message(3, 2, (2, 1), next_range(follower.writer.queued_end.copy(), b"opening", epoch=2))
    follower.hand_out()
    follower.writer.close()
    assert follower.log.last_index == 3


def test_who_does_not_follow_that_leader_is_not_ended_by_it(follower: Follower) -> None:
    with pytest.raises(ProtocolError, match="both lead epoch 1"):
        follower.on_message(3, 1, (2, 1), forked(follower, 1)[1])
    follower.writer.close()


@pytest.mark.parametrize("is_stored", [False, True])
def test_a_block_that_is_being_cut_off_says_nothing_of_those_in_its_place(follower: Follower, is_stored: bool) -> None:
    """It is longer than they are, and one of them comes twice."""
    old = End()
    first = next_range(old, b"both", epoch=1)
    new = replace(old)
    assert follower.on_message(1, 1, (0, 0), first, next_range(old, b"long", count=3))
    follower.hand_out()
    while is_stored and follower.writer.in_flight_count:
        follower.writer.take_done()
    right = [next_range(new, b"new", epoch=2), next_range(new, b"next")]
    assert follower.on_message(3, 2, (1, 1), *right)
    follower.hand_out()
    assert follower.on_message(3, 2, (1, 1), right[0])
    follower.writer.close()
    assert same(follower.log.ranges(1), [first, *right])


def test_blocks_that_a_snapshot_has_replaced_are_here(tmp_path: Path) -> None:
    """A leader that does not know how far this log goes begins with the first block, which is gone for long."""
    end = End()
    ranges = [next_range(end, bytes(1000), epoch=1) for _ in range(12)]
    writer = LogWriter(SegmentLog.open(RealDisk(), str(tmp_path)), segment_bytes_max=4096)
    for each in ranges:
        writer.append([each])
        while writer.in_flight_count:
            writer.take_done()
    writer.remove_before(9)
    writer.close()
    follower = Follower(tmp_path, applied_index=12)
    assert follower.peer.epoch_at(1) is None
    assert follower.on_message(1, 1, (0, 0), *ranges[:2])
    assert follower.on_message(1, 1, (0, 0), *ranges)
    assert follower.on_message(1, 1, (12, 1), next_range(end, b"next"))
    follower.writer.close()


@pytest.fixture
def led(follower: Follower) -> tuple[Follower, End, Range]:
    """A follower whose log thread has the first block of node 1, where that ends, and the block."""
    end = End()
    first = next_range(end, b"first", epoch=1)
    follower.on_message(1, 1, (0, 0), first)
    follower.hand_out()
    return follower, end, first


def test_a_block_that_the_log_has_ahead_is_there_once(led: tuple[Follower, End, Range]) -> None:
    follower, end, first = led
    second, third = next_range(end, b"second"), next_range(end, b"third")
    message = Append(1, 1, 1, 1, (second,), 0, 2)
    follower.log_matching.append_ahead(message)
    assert follower.writer.queued_index == 2 > follower.peer.last_index
    assert follower.hear(message)
    assert follower.on_message(1, 1, (2, 1), third)
    follower.hand_out()
    follower.log_matching.take_back()
    follower.writer.close()
    assert same(follower.log.ranges(1), [first, second, third])


def test_a_block_that_the_consensus_does_not_want_is_taken_back(led: tuple[Follower, End, Range]) -> None:
    follower, end, first = led
    other_end = End.after(check(first.payload))
    follower.log_matching.append_ahead(Append(1, 1, 1, 1, (next_range(end, b"ahead"),), 0, 2))
    follower.hand_out()
    follower.log_matching.take_back()
    assert follower.writer.queued_index == 1
    follower.log_matching.append_ahead(Append(1, 1, 1, 1, (next_range(replace(other_end), b"again"),), 0, 3))
    right = next_range(other_end, b"right", epoch=2)
    assert follower.on_message(3, 2, (1, 1), right)
    follower.hand_out()
    follower.writer.close()
    assert same(follower.log.ranges(1), [first, right])


def test_only_what_can_be_the_next_block_goes_ahead(led: tuple[Follower, End, Range]) -> None:
    follower, end, _ = led
    before = replace(end)
    second = next_range(end, b"second")
    third = next_range(end, b"third")
    for message in (
        Append(3, 1, 1, 1, (second,), 0, 2),  # of another node than the leader
        Append(1, 2, 1, 1, (second,), 0, 2),  # of another epoch
        Append(1, 1, 2, 1, (third,), 0, 2),  # behind a hole
        Append(1, 1, 1, 1, (second, third), 0, 2),
        Append(1, 1, 1, 1, (next_range(replace(before, last_checksum=5), b"foreign"),), 0, 2),
        Append(1, 1, 1, 1, (next_range(replace(before, last_zxid=before.last_zxid + 1), b"later"),), 0, 2),
        Append(1, 1, 1, 1, (), 1, 2),
    ):
        follower.log_matching.append_ahead(message)
        assert follower.writer.queued_index == 1
    follower.peer.tick()
    follower.log_matching.append_ahead(Append(1, 1, 1, 1, (second,), 0, 2))
    assert follower.writer.queued_index == 1, "something has happened since"
    follower.writer.close()
