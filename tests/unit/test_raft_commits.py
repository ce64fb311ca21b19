"""Goal: who knows what is committed: a leader that is asked, and a follower that counts its own disk and the leader's.

Method: peers driven by hand, message by message.
"""

from random import Random

import pytest

from fastzk.raft.peer import (
    Append,
    AppendReply,
    HistoriesDiffer,
    Membership,
    Peer,
    Range,
    Synced,
)
from support.raft_by_hand import messages, new_leader, new_peer
from support.range_disk import RangeDisk

# --- what is committed, without a disk


def asked(peer: Peer, number: int) -> dict[int, int]:
    """Node 3 asks; gives the probes that the others have to answer."""
    peer.ask(3, number)
    return {other: message.probe for other, message in messages(peer) if isinstance(message, Append) and not message.ranges}


def answer(sender: int, index: int, probe: int, *, is_sound: bool = True) -> AppendReply:
    return AppendReply(sender, 1, False, index, 0, 0, probe, is_sound)


def test_a_leader_says_what_is_committed_once_a_quorum_has_answered_since_it_was_asked() -> None:
    peer = new_leader()
    peer.ready()
    peer.synced(1, 1, 0)
    peer.step(answer(2, 1, 2))
    probes = asked(peer, 7)
    peer.step(answer(2, 1, 2))  # it was on its way before
    peer.step(answer(3, 1, probes[3], is_sound=False))  # it may have forgotten that it follows another one
    assert peer.take_answers() == []
    peer.step(answer(2, 1, probes[2]))
    assert peer.take_answers() == [(3, 7, 1)]
    assert peer.take_answers() == []


def test_a_new_leader_does_not_know_what_is_committed_before_something_of_its_epoch_is() -> None:
    peer = new_leader()
    peer.ready()
    probes = asked(peer, 7)
    peer.step(answer(2, 0, probes[2]))
    assert peer.take_answers() == []
    peer.synced(1, 1, 0)
    peer.step(answer(2, 1, probes[2]))
    assert peer.take_answers() == [(3, 7, 1)]


def test_a_question_is_answered_at_once_beside_a_block_that_a_disk_is_to_sync() -> None:
    peer = new_leader()
    peer.ready()
    peer.synced(1, 1, 0)
    peer.step(answer(2, 1, 2))
    peer.propose(1, b"block")
    assert asked(peer, 7).keys() == {2, 3}


def test_who_decides_alone_needs_no_answer() -> None:
    peer = new_peer(nodes=1)
    peer.ready()
    peer.propose(1, b"epoch")
    peer.ready()
    peer.synced(1, 1, 0)
    peer.ask(1, 7)
    assert peer.take_answers() == [(1, 7, 1)]


# --- a follower that commits by itself


def follower_with(*ranges: Range, is_sound: bool = True) -> Peer:
    """Node 1, of the directory 11, which has been sent these by node 2, the leader of the last one's epoch; none is synced."""
    peer = Peer(1, Membership((1, 2, 3)), log=RangeDisk(), epoch=0, vote=None, random=Random(1), is_sound=is_sound, directory=11)
    peer.step(Append(2, ranges[-1].epoch, 0, 0, ranges, 0, 5))
    messages(peer)
    return peer


FIRST, SECOND = Range(1, 3, 1, 1 << 32, b"first"), Range(4, 4, 2, 2 << 32, b"second")


@pytest.mark.parametrize("is_disk_first", [True, False])
def test_a_follower_commits_what_its_disk_and_the_leaders_have(is_disk_first: bool) -> None:
    peer = follower_with(FIRST)
    if is_disk_first:
        peer.synced(3, 1, 0)
    else:
        peer.step(Synced(2, 1, 3, 11))
    assert (peer.committed_index, peer.is_commit_due()) == (0, not is_disk_first)
    if is_disk_first:
        peer.step(Synced(2, 1, 3, 11))
    else:
        peer.synced(3, 1, 0)
    assert (peer.committed_index, peer.is_commit_due()) == (3, False)


@pytest.mark.parametrize(
    ("synced", "is_sound"),
    [(Synced(2, 2, 4, 12), True), (Synced(3, 2, 4, 0), True), (Synced(2, 1, 4, 0), True), (Synced(2, 2, 4, 0), False)],
    ids=["for another directory", "of another node", "of an earlier epoch", "it has lost something"],
)
def test_a_follower_does_not_count_its_disk_where_the_leader_would_not(synced: Synced, is_sound: bool) -> None:
    peer = follower_with(FIRST, SECOND, is_sound=is_sound)
    peer.synced(4, 2, 0)
    peer.step(synced)
    assert peer.committed_index == 0


def test_a_follower_commits_an_older_epochs_range_only_with_one_of_this() -> None:
    peer = follower_with(FIRST, SECOND)
    peer.step(Synced(2, 2, 4, 0))
    peer.synced(3, 1, 0)
    assert peer.committed_index == 0
    peer.synced(4, 2, 0)
    assert peer.committed_index == 4


def test_what_the_last_leaders_disk_had_says_nothing_of_the_next_ones() -> None:
    peer = follower_with(FIRST)
    peer.step(Synced(2, 1, 9, 0))
    peer.step(Append(3, 2, 3, 1, (SECOND,), 0, 1))
    messages(peer)
    peer.synced(4, 2, 0)
    assert peer.committed_index == 0


def leader_with_a_block(nodes: int = 3) -> Peer:
    """Entry 1 is committed, and entry 2 on its way to all."""
    peer = new_leader(nodes=nodes)
    peer.ready()
    peer.synced(1, 1, 0)
    for other in range(2, nodes + 1):
        peer.step(answer(other, 1, 1))
    peer.propose(1, b"block")
    messages(peer)
    return peer


def test_only_a_follower_that_is_a_quorum_with_the_leader_is_told_of_its_disk() -> None:
    assert leader_with_a_block(5).synced_ahead(2) is None
    peer = leader_with_a_block()
    assert peer.synced_ahead(2) == Synced(1, 1, 2, 0)
    peer.step(answer(2, 1, 1, is_sound=False))
    messages(peer)
    assert peer.synced_ahead(2) is None


def test_a_question_waits_for_the_word_of_a_follower_that_may_have_committed_more() -> None:
    peer = leader_with_a_block()
    assert peer.synced_ahead(2) is not None
    probes = asked(peer, 7)
    peer.step(answer(3, 1, probes[3]))
    assert peer.take_answers() == []
    peer.step(answer(2, 2, probes[2]))
    assert peer.take_answers() == [], "the log thread has told it, and not this peer yet"
    peer.synced(2, 1, 0)
    assert peer.take_answers() == [(3, 7, 2)]


def test_it_does_not_wait_for_that_followers_disk() -> None:
    peer = leader_with_a_block()
    assert peer.synced_ahead(2) is not None
    peer.step(answer(2, 1, asked(peer, 7)[2]))
    assert peer.take_answers() == [(3, 7, 1)]


def test_a_follower_that_comes_back_does_not_name_all_that_it_had_committed() -> None:
    peer = leader_with_a_block()
    assert peer.synced_ahead(2) is not None
    peer.synced(2, 1, 0)
    peer.peer_lost(2)
    probes = asked(peer, 7)
    peer.step(answer(2, 1, probes[2]))  # to the heartbeat behind entry 1: what was sent before it is lost
    assert peer.take_answers() == []
    peer.step(answer(3, 2, probes[3]))
    assert peer.take_answers() == [(3, 7, 2)]


# --- an old copy that has committed entries of its own

SHARED, ITS_OWN = Range(1, 1, 1, 1 << 32, b"shared"), Range(2, 3, 2, 2 << 32, b"its own")


def old_copy(snapshot_index: int = 0) -> Peer:
    """It has entries 1 to 3 applied, and a snapshot of some."""
    disk = RangeDisk()
    disk.order(None, (SHARED, ITS_OWN), 0)
    disk.begin_sync()
    disk.end_sync()
    disk.compact(snapshot_index)
    return Peer(1, Membership((1, 2, 3)), log=disk, epoch=2, vote=1, random=Random(1), applied_index=3)


@pytest.mark.parametrize("snapshot_index", [0, 3])
def test_what_only_a_follower_knows_as_committed_is_not_acknowledged(snapshot_index: int) -> None:
    peer = old_copy(snapshot_index)
    peer.step(Append(2, 3, 1, 1, (), 1, 1))
    ((_, reply),) = messages(peer)
    assert (reply.is_rejected, reply.index, peer.reply_ahead().index) == (False, 1, 1)


def test_what_both_know_as_committed_is_not_sent_again() -> None:
    peer = old_copy(3)
    peer.step(Append(2, 3, 1, 1, (), 9, 1))
    ((_, reply),) = messages(peer)
    assert (reply.is_rejected, reply.index) == (False, 3)


@pytest.mark.parametrize(
    ("snapshot_index", "last_index", "own"),
    [(0, 3, "epoch 0x2"), (0, 5, "epoch 0x2"), (3, 2, "an earlier one"), (3, 5, "an earlier one")],
)
def test_a_range_in_the_place_of_what_it_has_committed_ends_it(snapshot_index: int, last_index: int, own: str) -> None:
    peer = old_copy(snapshot_index)
    with pytest.raises(HistoriesDiffer, match=f"of epoch 0x3. On this node it is of {own}.*Nothing was cut"):
        peer.step(Append(2, 3, 1, 1, (Range(2, last_index, 3, 3 << 32, b"the others'"),), 1, 1))
