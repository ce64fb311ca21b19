"""Goal: the rules of the peer that a story or a seed meets too rarely: limits, stale replies, nonsense, compaction.

Method: peers driven by hand, message by message; RaftScript brings them where the test begins.
"""

import sys
from random import Random

import pytest

from fastzk.raft.messages import EPOCH_MAX
from fastzk.raft.peer import (
    COUNTER_BITS,
    COUNTER_MAX,
    Append,
    AppendReply,
    Busy,
    EpochFull,
    HistoriesDiffer,
    Limits,
    Membership,
    Message,
    NotLeader,
    Peer,
    ProtocolError,
    Range,
    Role,
    Vote,
    VoteReply,
)
from support.raft_by_hand import candidate, messages, new_leader, new_peer
from support.raft_script import RaftScript
from support.range_disk import RangeDisk


def script(*commands: str) -> RaftScript:
    story = RaftScript()
    for command in commands:
        story.run(command)
    return story


def test_nothing_is_proposed_before_the_caller_knows_that_it_leads() -> None:
    """A seed found it: a batch could get in before the entry that opens the epoch."""
    peer = new_peer()
    candidate(peer)
    peer.step(VoteReply(2, peer.epoch, True, False))
    assert peer.role is Role.LEADER
    with pytest.raises(NotLeader):
        peer.propose(1, b"too early")
    peer.ready()
    assert peer.next_zxid == 1 << 32
    assert peer.propose(1, b"epoch").first_zxid == 1 << 32
    assert peer.propose(4, b"batch").first_zxid == 1 << 32 | 1
    assert (peer.next_index, peer.next_zxid) == (6, 1 << 32 | 5)


def test_who_is_linked_anew_hears_of_the_leader_without_a_tick() -> None:
    leader, follower = new_leader(Limits()), new_peer()
    leader.peer_lost(2)
    leader.ready()
    for peer in (leader, follower):
        peer.peer_found(2)
        peer.peer_found(9)
    ready = leader.ready()
    assert [(to, type(message)) for to, message in ready.messages] == [(2, Append)]
    assert follower.ready() is None


@pytest.mark.parametrize("is_sent", [False, True])
def test_who_acknowledges_half_a_range_is_sent_all_of_it(is_sent: bool) -> None:
    """An old copy that has gone on alone does so.  It must not end the leader, nor the next one."""
    peer = new_leader()
    if is_sent:
        messages(peer)
        peer.step(AppendReply(2, peer.epoch, False, 1, 0, 0, 1))
    whole = peer.propose(4, b"batch")
    if is_sent:
        messages(peer)
    peer.step(AppendReply(2, peer.epoch, False, 3, 0, 0, 0))
    peer.peer_lost(2)
    (append,) = [message for to, message in messages(peer) if to == 2]
    assert (append.previous_index, append.ranges, peer.counted()[2]) == (1, (whole,), 0)


def test_only_a_leader_proposes() -> None:
    peer = new_peer()
    with pytest.raises(NotLeader, match="follower"):
        peer.propose(1, b"")
    with pytest.raises(NotLeader):
        _ = peer.next_zxid


def test_an_uncommitted_tail_is_bounded_by_busy_and_freed_by_commit() -> None:
    peer = new_leader(Limits(uncommitted_bytes_max=10))
    peer.propose(1, b"0123456789")
    assert peer.is_busy
    with pytest.raises(Busy):
        peer.propose(1, b"x")
    peer.ready()
    peer.synced(2, 1, 0)
    peer.step(AppendReply(2, 1, False, 2, 0, 0, 1))
    assert not peer.is_busy
    peer.propose(1, b"x")


def test_a_leader_waits_for_its_own_disk_once_another_one_has_spoken() -> None:
    peer = new_leader()
    assert not peer.is_sync_awaited()
    peer.step(AppendReply(2, peer.epoch, False, 1, 0, 0, 0, True))
    assert peer.is_sync_awaited()
    assert peer.committed_index == 0
    messages(peer)
    peer.synced(1, peer.epoch, 0)
    assert peer.committed_index == 1
    assert not peer.is_sync_awaited()
    assert new_peer().is_sync_awaited(), "a follower acknowledges what is on its disk"
    assert new_peer(nodes=1).is_sync_awaited(), "nobody else decides"


def test_what_is_to_be_acknowledged_ahead_holds_until_something_happens() -> None:
    peer = new_peer()
    assert peer.reply_ahead() is None, "nobody leads"
    peer.step(Append(2, 1, 0, 0, (Range(1, 3, 1, 1 << 32, b"x"),), 0, 5))
    assert peer.reply_ahead() is None, "the epoch is not on the disk"
    ready = peer.ready()
    assert ready is not None
    assert ready.hard_state == (1, None)
    assert peer.ready() is None
    assert peer.reply_ahead() == AppendReply(1, 1, False, 3, 0, 0, 5)

    peer.synced(3, 1, ready.generation, is_told=True)
    assert messages(peer) == []
    peer.step(Vote(3, 2, 3, 1, False, is_transfer=True))
    assert peer.reply_ahead() is None, "it has voted"
    messages(peer)
    assert peer.reply_ahead() is None, "and nobody leads that epoch yet"


def test_an_epoch_ends_at_its_last_counter_and_the_leader_asks_for_the_next() -> None:
    peer = new_leader(Limits(counter_max=3))
    peer.propose(3, b"")
    with pytest.raises(EpochFull):
        peer.propose(1, b"")
    assert (peer.role, peer.epoch, peer.vote) == (Role.CANDIDATE, 2, 1)
    with pytest.raises(NotLeader):
        peer.propose(1, b"")


def test_the_counter_never_comes_to_its_true_end() -> None:
    """2^32 writes of one leader take hours: this reign begins near the end.  The last 2^16 zxids of an epoch are never given."""
    peer = new_peer(nodes=1)
    peer.ready()
    peer.propose(1, b"")
    assert peer._leader is not None
    peer._leader.counter = COUNTER_MAX - (1 << 16) - 4
    epoch = peer.epoch
    last = peer.propose(5, b"").last_zxid
    assert last == (epoch << COUNTER_BITS) + COUNTER_MAX - (1 << 16)
    with pytest.raises(EpochFull):
        peer.propose(1, b"")
    assert (peer.role, peer.epoch) == (Role.LEADER, epoch + 1), "who decides alone goes on at once"
    peer.ready()
    assert peer.next_zxid == (epoch + 1) << COUNTER_BITS > last


def test_after_the_last_epoch_a_node_stops_and_says_so() -> None:
    disk = RangeDisk()
    disk.hard_state = (EPOCH_MAX, 2)
    peer = new_peer(disk=disk)
    peer.step(Append(2, EPOCH_MAX, 0, 0, (), 0, 1))
    with pytest.raises(AssertionError, match="is the last there is"):
        peer.peer_lost(2)


def test_votes_of_an_earlier_epoch_count_for_nothing() -> None:
    peer = new_peer(nodes=5)
    candidate_epoch = 0
    while candidate_epoch < 2:
        while peer.role is not Role.PRE_CANDIDATE:
            peer.tick()
        peer.step(VoteReply(2, peer.epoch + 1, True, True))
        peer.step(VoteReply(3, peer.epoch + 1, True, True))
        candidate_epoch = peer.epoch
        if candidate_epoch < 2:
            while peer.role is Role.CANDIDATE:
                peer.tick()
    assert peer.role is Role.CANDIDATE
    peer.step(VoteReply(2, 1, True, False))
    peer.step(VoteReply(3, 1, True, False))
    assert peer.role is Role.CANDIDATE
    peer.step(VoteReply(2, 2, True, False))
    peer.step(VoteReply(2, 2, True, False))
    assert peer.role is Role.CANDIDATE, "one voter counts once"
    peer.step(VoteReply(3, 2, True, False))
    assert peer.role is Role.LEADER


def test_acknowledgements_of_an_earlier_epoch_count_for_nothing() -> None:
    peer = new_leader()
    messages(peer)
    peer.synced(1, 1, 0)
    peer.step(AppendReply(2, 0, False, 1, 0, 0, 1))
    assert peer.committed_index == 0
    peer.step(AppendReply(2, 1, False, 1, 0, 0, 1))
    assert peer.committed_index == 1


def test_a_leader_whose_epoch_is_over_is_told_so() -> None:
    """Otherwise a node of a higher epoch, which nobody follows, would stay away from a leader for ever."""
    story = script("nodes 3", "elect 1")
    away = story.peers[3]
    story.run("tick 3 10")
    away.step(Vote(2, 7, 1, 1, False))
    assert away.epoch == 7
    story.run("turn 3")
    story.run("drop")
    for command in ("tick 1", "turn 1", "deliver", "turn 2", "turn 3", "deliver"):
        story.run(command)
    assert (story.peers[1].role, story.peers[1].epoch) == (Role.FOLLOWER, 7)


def test_a_leader_that_hears_no_quorum_steps_down_and_one_that_does_stays() -> None:
    peer = new_leader()
    for _ in range(10):
        peer.tick()
        peer.step(AppendReply(3, 1, True, 0, 0, 0, 0))
    assert peer.role is Role.LEADER
    for _ in range(10):
        peer.tick()
    assert peer.role is Role.LEADER
    peer.tick()
    assert (peer.role, peer.leader_id) == (Role.PRE_CANDIDATE, None)


def test_a_vote_is_given_once_in_an_epoch_and_repeated_to_whom_it_was_given() -> None:
    peer = new_peer()
    for sender, is_granted in ((2, True), (3, False), (2, True)):
        peer.step(Vote(sender, 1, 0, 0, False))
        assert messages(peer) == [(sender, VoteReply(1, 1, is_granted, False, asker=0))]


def test_a_candidate_that_asks_again_and_again_is_not_waited_for_longer() -> None:
    """One that falls deaf asks at each tick until its own time is over; its voters' time would only begin then."""
    waited = []
    for is_repeated in (False, True):
        peer = new_peer()
        peer.step(Vote(2, 1, 0, 0, False))
        ticks = 0
        while peer.role is Role.FOLLOWER and ticks < 100:
            if is_repeated:
                peer.step(Vote(2, 1, 0, 0, False))
            peer.tick()
            ticks += 1
        waited.append(ticks)
    assert waited[0] == waited[1] < 100


def ticks_until_it_asks(peer: Peer, *repeated: Message) -> int:
    for ticks in range(100):
        if peer.role is Role.PRE_CANDIDATE:
            return ticks
        for message in repeated:
            peer.step(message)
        peer.tick()
    pytest.fail("it never asks")


@pytest.mark.parametrize("is_epoch_known", [False, True])
def test_who_refuses_a_shorter_log_asks_itself_unless_that_one_wins_soon(is_epoch_known: bool) -> None:
    """It may be the only one that can be elected, and has waited for a leader once already."""
    story = script("nodes 3", "elect 2", "propose 2 5 work", "stabilize")
    shorter = Vote(2, 2, 1, 1, False)
    refusing, following = story.peers[1], story.peers[3]
    for peer in (refusing, following):
        if is_epoch_known:
            peer.step(VoteReply(2, 2, False, False))
        peer.step(shorter)
        assert messages(peer) == [(2, VoteReply(peer.node_id, 2, False, False, asker=0))]
    assert 1 < ticks_until_it_asks(refusing, shorter) <= 3
    following.step(Append(2, 2, 1, 1, (), 1, 1))
    following.step(shorter)
    assert ticks_until_it_asks(following) > 10


def test_a_candidate_that_all_refuse_tries_again_as_soon_as_one_that_some_refuse() -> None:
    """Where each of three has voted for itself, all are refused by all."""
    peer = new_peer()
    candidate(peer)
    for other in (2, 3):
        peer.step(VoteReply(other, 1, False, False))
    assert peer.role is Role.FOLLOWER
    assert ticks_until_it_asks(peer) <= 3


def test_a_vote_survives_a_restart() -> None:
    disk = RangeDisk()
    disk.hard_state = (4, 2)
    peer = new_peer(disk=disk)
    peer.step(Vote(3, 4, 9, 3, False))
    assert messages(peer) == [(3, VoteReply(1, 4, False, False, asker=0))]


@pytest.mark.parametrize(
    "message",
    [
        Vote(1, 5, 0, 0, True),
        Append(1, 5, 0, 0, (), 0, 1),
        Append(2, 5, 0, 0, (Range(2, 2, 5, 5 << 32, b""),), 0, 1),
    ],
)
def test_nonsense_is_refused_and_changes_nothing(message: Message) -> None:
    peer = new_peer()
    with pytest.raises(ProtocolError):
        peer.step(message)
    assert (peer.epoch, peer.last_index, peer.ready()) == (0, 0, None)


def test_two_leaders_of_one_epoch_are_refused() -> None:
    peer = new_peer()
    peer.step(Append(2, 1, 0, 0, (), 0, 1))
    with pytest.raises(ProtocolError, match="both lead"):
        peer.step(Append(3, 1, 0, 0, (), 0, 1))
    with pytest.raises(ProtocolError, match="both lead"):
        new_leader().step(Append(3, 1, 0, 0, (), 0, 1))


def test_an_answer_to_what_was_never_asked_is_refused() -> None:
    peer = new_leader()
    with pytest.raises(ProtocolError, match="never asked"):
        peer.step(AppendReply(2, 1, False, 7, 0, 0, 0))
    with pytest.raises(ProtocolError, match="never asked"):
        peer.step(AppendReply(2, 1, False, 0, 0, 0, 99))


def test_an_observer_is_not_asked_for_votes_and_asks_for_none() -> None:
    story = script("nodes 2 observers=1", "elect 1")
    observer = story.peers[3]
    for _ in range(100):
        observer.tick()
    assert (observer.role, observer.leader_id, observer.epoch) == (Role.FOLLOWER, None, 1)


def test_what_the_window_no_longer_holds_comes_from_the_disk() -> None:
    story = script("nodes 3 window_bytes_max=0", "elect 1", "cut 3")
    for number in range(20):
        story.run(f"propose 1 2 number {number}")
        story.run("stabilize")
    for command in ("mend", "tick 1", "stabilize"):
        story.run(command)
    assert story.disks[3].ranges() == story.disks[1].ranges()
    assert story.disks[3].last_index == 41


def test_only_the_leader_keeps_in_memory_what_a_follower_lacks_and_only_so_long() -> None:
    story = script("nodes 3 window_spare_bytes_max=1000", "elect 1", "stabilize", "cut 3", "propose 1 1 some", "stabilize")
    (lacked,) = story.disks[1].read(story.disks[1].last_index, 1)

    def let_go(proposals: int) -> int:
        """How many windows do, of the range that all nodes here share."""
        holders = sys.getrefcount(lacked)
        for _ in range(proposals):
            story.run("propose 1 1 more")
            story.run("stabilize")
        return holders - sys.getrefcount(lacked)

    assert let_go(3) == 0
    assert let_go(20) == 1, "the follower that has it"
    for command in ("mend", "tick 1", "stabilize"):
        story.run(command)
    assert story.disks[3].ranges() == story.disks[1].ranges()
    holders = sys.getrefcount(lacked)
    story.run("tick 1")
    assert holders - sys.getrefcount(lacked) == 1, "the leader, though nobody writes"


def test_a_long_window_is_forgotten_in_pieces() -> None:
    story = script("nodes 3 window_spare_bytes_max=0", "elect 1", "stabilize", "cut 3")
    first_index = story.disks[1].last_index + 1
    for _ in range(10_000):
        story.run("propose 1 1 some")
    for command in ("stabilize", "mend", "tick 1", "stabilize"):
        story.run(command)
    assert story.disks[3].ranges() == story.disks[1].ranges()
    ends = [story.disks[1].read(index, 1)[0] for index in (first_index, story.disks[1].last_index)]
    for let_go in ([1, 0], [0, 1]):
        before = [*map(sys.getrefcount, ends)]
        story.run("tick 1")
        assert [had - has for had, has in zip(before, [*map(sys.getrefcount, ends)], strict=True)] == let_go


@pytest.mark.parametrize("count", [1, 3])
def test_only_who_has_others_to_send_it_to_keeps_what_is_applied_in_memory(count: int) -> None:
    story = script(f"nodes {count}", "elect 1", "stabilize", "propose 1 1 some", "stabilize")
    (last,) = story.disks[1].read(story.disks[1].last_index, 1)
    holders = sys.getrefcount(last)
    story.run("tick 1")
    assert holders - sys.getrefcount(last) == (count == 1)


def test_a_hint_skips_a_whole_foreign_epoch() -> None:
    """The leader goes back to where the logs part in one step, however long the foreign tail is."""
    story = script("nodes 3", "elect 1", "cut 1")
    for _ in range(50):
        story.run("propose 1 1 alone")
    for command in ("turn 1", "sync 1", "elect 2 by 3", "stabilize 2 3", "mend", "tick 2"):
        story.run(command)
    told = story.run("stabilize")
    assert told.count("AppendReply 1 e2 refuses") <= 1
    assert story.disks[1].ranges() == story.disks[2].ranges()


class CompactedDisk(RangeDisk):
    """A disk whose log begins later: a snapshot replaced what was before."""

    first = 1

    @property
    def first_index(self) -> int:
        return self.first


def test_who_needs_what_was_compacted_is_named_and_kept_quiet() -> None:
    disk = CompactedDisk()
    ranges = tuple(Range(index, index, 1, 1 << 32 | index - 1, b"") for index in range(1, 11))
    disk.order(None, ranges, 0)
    disk.begin_sync()
    disk.end_sync()
    disk.hard_state, disk.first = (1, None), 8
    leader, follower = new_peer(disk=disk), new_peer(2)
    candidate(leader, 3)
    leader.step(VoteReply(3, 2, True, False))
    leader.ready()
    leader.propose(1, b"epoch")
    for _ in range(12):
        leader.tick()
        leader.step(AppendReply(3, 2, True, 0, 0, 0, 0))
        for receiver, message in messages(leader):
            if receiver == 2:
                follower.step(message)
        for _, message in messages(follower):
            leader.step(message)
        follower.tick()
    assert leader.behind() == (2,)
    assert (follower.role, follower.leader_id) == (Role.FOLLOWER, 1), "heartbeats keep it from asking for votes"


def test_nobody_gets_a_snapshot_before_its_hard_state_has_the_epoch() -> None:
    """A leader in between, which may have something else where the snapshot ends, could take its answer for an acknowledgement."""
    story = script("nodes 3", "cut 3", "elect 1 by 2", "turn 1", "stabilize 1 2", "propose 1 3 work", "stabilize 1 2")
    for command in ("compact 1 4", "lost 1 3", "turn 1"):
        story.run(command)
    assert story.peers[1].behind() == (), "node 3 has answered nothing in this epoch"
    for command in ("mend", "tick 1", "stabilize"):
        story.run(command)
    assert story.disks[3].hard_state[0] == story.peers[1].epoch
    assert story.peers[1].behind() == (3,)


def test_a_follower_whose_disk_was_replaced_is_filled_again() -> None:
    """It refuses what it once acknowledged; the leader sees by the probe that this is no old refusal."""
    story = script("nodes 3", "elect 1", "propose 1 3 a", "stabilize", "crash 3")
    story.disks[3] = RangeDisk()
    story.disks[3].hard_state = (1, 1)
    for command in ("restart 3", "lost 1 3", "tick 1", "stabilize"):
        story.run(command)
    assert story.disks[3].ranges() == story.disks[1].ranges()


def test_a_lost_link_makes_the_leader_probe_and_the_follower_ask_at_once() -> None:
    story = script("nodes 3", "elect 1", "lost 2 3")
    assert story.peers[2].role is Role.FOLLOWER
    story.run("lost 2 1")
    assert (story.peers[2].role, story.peers[2].leader_id) == (Role.PRE_CANDIDATE, None)
    story.run("lost 1 2")
    assert story.peers[1].role is Role.LEADER
    story.peers[1].peer_lost(9)


def test_a_restarted_log_is_given_out_in_bounded_portions() -> None:
    story = script("nodes 1 apply_bytes_max=1", "turn 1", "sync 1", "stabilize")
    for _ in range(5):
        story.run("propose 1 1 payload")
    story.run("stabilize")
    for command in ("crash 1", "restart 1", "turn 1", "turn 1", "sync 1"):
        story.run(command)
    peer, portions = story.peers[1], []
    while (ready := peer.ready()) is not None:
        portions.append([entries.first_index for entries in ready.committed])
        assert ready.is_more_committed == (ready.committed[-1].last_index < peer.committed_index)
    assert portions == [[1], [2], [3], [4], [5], [6], [7]]


def test_the_hard_state_of_a_log_is_not_older_than_the_log() -> None:
    disk = RangeDisk()
    disk.order(None, (Range(1, 1, 5, 5 << 32, b""),), 0)
    disk.begin_sync()
    disk.end_sync()
    with pytest.raises(AssertionError, match="Z1"):
        new_peer(disk=disk)


def test_apply_never_passes_what_was_given_out() -> None:
    with pytest.raises(AssertionError, match="Z4"):
        new_peer().applied(1)


def test_what_is_known_to_be_committed_is_not_cut_for_any_leader() -> None:
    """Two of three nodes were started with older directories and went on without the third: its log was the last copy."""
    story = RaftScript()
    for command in ("nodes 3", "elect 1", "propose 1 5 work", "stabilize"):
        story.run(command)
    disk = story.disks[3]
    later = Range(2, 2, 2, 2 << COUNTER_BITS, b"others' work")
    for committed_index, is_cut in ((0, True), (1, True), (6, False)):
        peer = Peer(3, Membership((1, 2, 3)), log=disk, epoch=1, vote=1, random=Random(3), committed_index=committed_index)
        append = Append(2, 2, 1, 1, (later,), 1, 1)
        if is_cut:
            peer.step(append)
            assert peer.last_index == 2
            continue
        with pytest.raises(HistoriesDiffer, match=r"node 2.*entry 2 of epoch 0x2.*0x1.*up to entry 6.*Nothing was cut"):
            peer.step(append)
        ready = peer.ready()
        assert ready is None or ready.truncate_after is None


def test_a_leader_that_contradicts_what_was_committed_in_this_life_is_told_apart_too() -> None:
    story = RaftScript()
    for command in ("nodes 3", "elect 1", "propose 1 5 work", "stabilize"):
        story.run(command)
    for append in (Append(2, 3, 6, 2, (), 6, 1), Append(2, 3, 0, 0, (Range(1, 6, 2, 2 << COUNTER_BITS, b"else"),), 6, 1)):
        with pytest.raises(HistoriesDiffer):
            story.peers[3].step(append)


@pytest.mark.parametrize("deaf", [1, 2, 3])
def test_a_pre_candidate_waits_a_moment_for_another_and_no_longer(deaf: int) -> None:
    """Nothing reaches one node, which asks at each tick: whatever its number, the others elect a leader."""
    story = RaftScript()
    for command in ("nodes 3", "elect 3", f"deafen {deaf}", "crash 3", "restart 3", "pass 30"):
        story.run(command)
    leaders = [node_id for node_id, peer in story.peers.items() if peer.role is Role.LEADER]
    assert len(leaders) == 1
    assert leaders != [deaf]


def test_a_vote_that_comes_late_counts_while_its_epoch_lasts_and_no_epoch_is_led_twice() -> None:
    """Where a vote is longer on its way to the disk than a candidate waits, nobody was ever elected."""
    peer = new_peer()
    candidate(peer)
    while peer.role is not Role.PRE_CANDIDATE:
        peer.tick()
    peer.step(VoteReply(2, 1, True, False))
    assert (peer.role, peer.epoch) == (Role.LEADER, 1)
    for _ in range(30):
        peer.tick()
    assert peer.role is not Role.LEADER
    peer.step(VoteReply(2, 1, True, False))
    peer.step(VoteReply(3, 1, True, False))
    assert peer.role is not Role.LEADER


def test_a_late_vote_does_not_elect_beside_another_leader() -> None:
    peer = new_peer()
    candidate(peer)
    peer.step(Append(3, 1, 0, 0, (), 0, 1))
    peer.step(VoteReply(2, 1, True, False))
    assert (peer.role, peer.leader_id) == (Role.FOLLOWER, 3)


def test_a_greater_node_that_cannot_win_itself_votes_for_a_lesser_one() -> None:
    """Of five two are down, and 1 and 3 do not reach each other: only 2 can win, and it needs the vote of 3, which asks, too."""
    story = RaftScript()
    for command in ("nodes 5", "elect 2", "crash 4", "crash 5", "reach 3 0 from 1", "reach 1 0 from 3", "crash 2", "restart 2"):
        story.run(command)
    for _ in range(60):
        story.run("pass 1 1 2 3")
        if story.peers[2].role is Role.LEADER:
            break
    assert story.peers[2].role is Role.LEADER


def test_very_many_small_ranges_go_to_a_follower_a_few_messages_at_a_time() -> None:
    """A turn takes as long as it has ranges, however small they are."""
    limits, missed = Limits(), 40_000
    peer = new_leader()
    for _ in range(missed):
        peer.propose(1, bytes(200))
    peer.ready()
    index, turns = 1, []
    while index < peer.last_index:
        peer.step(AppendReply(2, 1, False, index, 0, 0, 0, True))
        sent = [each for other, message in messages(peer) if other == 2 for each in message.ranges]
        turns.append(len(sent))
        index = sent[-1].last_index
    assert sum(turns) == missed
    assert limits.inflight_count_max <= max(turns) < limits.inflight_count_max + limits.append_bytes_max // 200
