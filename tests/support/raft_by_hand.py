"""Peers that a test drives by hand, message by message, brought to where it begins."""

from random import Random

from fastzk.raft.peer import (
    Limits,
    Membership,
    Message,
    Peer,
    Role,
    VoteReply,
)
from support.range_disk import RangeDisk

COURTESY_TICKS = 3  # of these peers


def new_peer(node_id: int = 1, nodes: int = 3, limits: Limits | None = None, disk: RangeDisk | None = None) -> Peer:
    log = disk or RangeDisk()
    epoch, vote = log.hard_state
    voters = tuple(range(1, nodes + 1))
    return Peer(node_id, Membership(voters), log=log, epoch=epoch, vote=vote, random=Random(node_id), limits=limits)


def candidate(peer: Peer, *helpers: int) -> None:
    """Brings a peer to a real candidacy, by the pre-votes of these nodes; else of node 2."""
    while peer.role is not Role.PRE_CANDIDATE:
        peer.tick()
    for helper in helpers or (2,):
        peer.step(VoteReply(helper, peer.epoch + 1, True, True))
    for _ in range(COURTESY_TICKS):  # one that has started with a log waits for the others
        if peer.role is Role.PRE_CANDIDATE:
            peer.tick()
    assert peer.role.value == "candidate"


def new_leader(limits: Limits | None = None, nodes: int = 3) -> Peer:
    """A peer that leads and has opened its epoch; nothing is synced or acknowledged yet."""
    peer = new_peer(nodes=nodes, limits=limits)
    candidate(peer, *range(2, 2 + nodes // 2))
    if nodes > 3:
        peer.step(VoteReply(3, peer.epoch, True, False))
    peer.step(VoteReply(2, peer.epoch, True, False))
    ready = peer.ready()
    assert ready is not None
    assert ready.is_new_leader
    peer.propose(1, b"epoch")
    return peer


def messages(peer: Peer) -> list[tuple[int, Message]]:
    ready = peer.ready()
    return list(ready.messages) if ready is not None else []
