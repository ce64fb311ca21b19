"""Goal: among nodes that have started anew the longest log within reach is elected, since any of them may be an older copy; and
one that is away or deaf holds the others up for a moment only.

Method: peers with logs of given lengths; what they say arrives within the tick.  One of them asks first."""

from collections.abc import Collection

import pytest

from fastzk.raft.peer import Append, Peer, Range, Role, Vote, VoteReply
from support.raft_by_hand import COURTESY_TICKS, candidate, messages, new_peer
from support.range_disk import RangeDisk


def restarted(node_id: int, length: int, nodes: int = 3) -> Peer:
    disk = RangeDisk()
    disk.hard_state = (1, None)
    disk.order(None, (Range(1, length, 1, 1 << 32, b"x"),), 0)
    disk.begin_sync()
    disk.end_sync()
    return new_peer(node_id, nodes, disk=disk)


def ask(peer: Peer) -> int:
    """Gives after how many ticks it does."""
    ticks = 0
    while peer.role is Role.FOLLOWER:
        peer.tick()
        ticks += 1
    return ticks


def elected(peers: list[Peer], deaf: Collection[int] = ()) -> tuple[int, int]:
    """Who leads when the first of them has asked, and how many ticks later."""
    hearing = {peer.node_id: peer for peer in peers if peer.node_id not in deaf}
    ask(peers[0])
    for ticks in range(10):
        while said := [each for peer in peers for each in messages(peer)]:
            for to, message in said:
                if to in hearing:
                    hearing[to].step(message)
        if leaders := [peer.node_id for peer in peers if peer.is_leading()]:
            return *leaders, ticks
        for peer in peers:
            peer.tick()
    raise AssertionError("nobody leads")


@pytest.mark.parametrize(
    ("lengths", "nodes", "leader", "ticks"),
    [
        pytest.param((5, 5, 5), 3, 1, 0, id="all alike"),
        pytest.param((5, 2, 9), 3, 3, 0, id="a longer one"),
        pytest.param((5, 2), 3, 1, COURTESY_TICKS, id="one is away"),
        pytest.param((5, 2, 2, 7, 9), 5, 5, 0, id="two longer ones"),
        pytest.param((5, 2, 2, 9), 5, 4, COURTESY_TICKS, id="a longer one, and one is away"),
        pytest.param((5, 2, 7, 9), 5, 4, COURTESY_TICKS, id="two longer ones, and one is away"),
    ],
)
def test_the_longest_log_is_elected(lengths: tuple[int, ...], nodes: int, leader: int, ticks: int) -> None:
    assert elected([restarted(node_id, length, nodes) for node_id, length in enumerate(lengths, 1)]) == (leader, ticks)


def test_a_longer_log_that_hears_nobody_is_waited_for_a_moment_only() -> None:
    peers = [restarted(1, 5), restarted(2, 2), restarted(3, 9)]
    ask(peers[2])
    assert elected(peers, deaf=[3]) == (1, 2 * COURTESY_TICKS)


def test_it_asks_so_much_sooner_as_it_may_have_to_wait() -> None:
    assert ask(restarted(1, 5)) == ask(new_peer(1)) - COURTESY_TICKS


def test_who_has_had_a_leader_waits_for_nobody_when_that_is_lost() -> None:
    peer = restarted(1, 5)
    peer.step(Append(3, 1, 5, 1, (), 5, 0))
    peer.peer_lost(3)
    peer.step(VoteReply(2, 2, True, True))
    assert peer.role is Role.CANDIDATE


def test_nor_does_who_has_led() -> None:
    peer = restarted(1, 5)
    candidate(peer)
    peer.step(VoteReply(2, 2, True, False))
    assert peer.is_leading()
    peer.ready()
    while peer.is_leading():  # until it has missed its quorum
        peer.tick()
    peer.step(VoteReply(2, 3, True, True))
    assert peer.role is Role.CANDIDATE


def test_who_has_just_voted_lets_that_one_win() -> None:
    peer = restarted(1, 5)
    peer.step(Vote(3, 2, 9, 1, is_pre=False))
    peer.step(Vote(2, 3, 2, 1, is_pre=True))
    assert (peer.role, peer.vote) == (Role.FOLLOWER, 3)


def test_who_may_not_lead_does_not_ask_for_its_longer_log() -> None:
    peer = restarted(4, 9)
    peer.step(Vote(2, 2, 2, 1, is_pre=True))
    assert peer.role is Role.FOLLOWER


@pytest.mark.parametrize("has_heard_of_it", [False, True])
def test_nobody_votes_in_an_epoch_that_a_log_shows_to_be_won(has_heard_of_it: bool) -> None:
    """An older copy may have voted there, for the winner."""
    peer = restarted(1, 5)
    if has_heard_of_it:
        peer.step(VoteReply(3, 2, False, True))
    peer.step(Vote(3, 3, 6, 2, is_pre=True))
    assert peer.ready().hard_state == (2, 1)
    peer.step(Vote(2, 2, 5, 1, is_pre=False))
    assert messages(peer) == [(2, VoteReply(1, 2, False, False, asker=0))]
    peer.step(Vote(2, 3, 5, 1, is_pre=False))
    assert peer.vote == 2
