"""Goal: a follower tells its leader again who was heard when that may be lost, each session once, and none for ever.

Method: the part alone, of a node that follows, with a list for the links; time is a number."""

from array import array
from random import Random

from fastzk import limits
from fastzk.node.engine.session_clock import SessionClock
from fastzk.node.engine.touches import Touches
from fastzk.raft.messages import Append
from fastzk.raft.peer import Membership, Peer
from support.range_disk import RangeDisk

HEARTBEAT = Append(2, 1, 0, 0, (), 0, 1)
LEADERLESS_MS = limits.LEADERLESS_MS_MIN
SERVING_MS = LEADERLESS_MS + limits.TOUCH_GRACE_MS


class Follower:
    def __init__(self) -> None:
        self.peer = Peer(1, Membership((1, 2, 3)), log=RangeDisk(), epoch=1, vote=None, random=Random(1))
        self.peer.step(HEARTBEAT)
        self.is_linked = True
        self.told: list[list[int]] = []
        self.touches = Touches(self.peer, self, SessionClock(2000, 0), LEADERLESS_MS)

    def send(self, node_id, message) -> bool:
        assert node_id == self.peer.leader_id
        if self.is_linked:
            self.told.append(list(array("Q", message.session_ids)))
        return self.is_linked

    def hear(self, now_ms: int, *session_ids: int) -> None:
        self.touches.add(array("Q", session_ids).tobytes(), now_ms)


def test_what_may_be_lost_is_told_again_and_nothing_else() -> None:
    follower = Follower()
    follower.hear(0, 7, 8)
    follower.hear(250, 8, 9)
    follower.touches.tick(300)
    assert follower.told == [[7, 8], [8, 9]]
    follower.touches.lose(SERVING_MS)
    follower.touches.tick(SERVING_MS + 50)
    assert follower.told[2:] == [[7, 8, 9]]


def test_what_could_not_leave_is_told_as_soon_as_it_can() -> None:
    follower = Follower()
    follower.is_linked = False
    follower.hear(0, 7)
    follower.touches.tick(50)
    follower.is_linked = True
    follower.peer.peer_lost(HEARTBEAT.sender)
    follower.hear(250, 8)
    follower.touches.tick(300)
    assert follower.told == []
    follower.peer.step(HEARTBEAT)
    follower.touches.tick(350)
    assert follower.told == [[7, 8]]


def test_a_link_that_never_stops_breaking_keeps_no_dead_session_alive() -> None:
    follower = Follower()
    follower.hear(0, 7)
    for now_ms in range(1000, 60_000, 1000):
        follower.touches.lose(now_ms)
    assert follower.told == [[7]] * 4, "and no empty report, which would say that a worker has died"
