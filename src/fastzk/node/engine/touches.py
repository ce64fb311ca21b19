"""The news of which sessions were heard of, on its way from a node's workers to the leader's clock (session_clock.py).

Rule: a follower keeps what it has told for as long as it may serve unheard, and tells it again when some of it may be lost: an idle
client is in few reports, and a link that keeps breaking may lose them all.
Rule: what is told again is no younger for that, here: a dead client's session is in no report after that time."""

from array import array
from collections import deque

from fastzk import limits
from fastzk.node.engine.ports import Nodes
from fastzk.node.engine.session_clock import SessionClock
from fastzk.raft.peer import Peer
from fastzk.wire.ensemble import Touch


class Touches:
    """Those of one node."""

    def __init__(self, peer: Peer, nodes: Nodes, clock: SessionClock, leaderless_ms: int) -> None:
        """leaderless_ms: for how long a node serves without a leader, and TOUCH_GRACE_MS more."""
        self._peer, self._nodes, self._clock = peer, nodes, clock
        # An election's time besides, in which a link is made anew.
        self._kept_ms = leaderless_ms + limits.TOUCH_GRACE_MS + limits.ELECTION_TICKS * limits.TICK_MS
        self._kept: deque[tuple[int, bytes]] = deque()  # (until when, u64 ids)
        self._is_lost = False

    def add(self, session_ids: bytes, now_ms: int) -> None:
        """These sessions (u64 ids) were heard of just now; none: who would have told of some has died."""
        if self._peer.is_leading():
            self._clock.touch(session_ids)
            return
        if session_ids:
            self._kept.append((now_ms + self._kept_ms, session_ids))
        if not self._tell(session_ids):
            self._is_lost = True

    def lose(self, now_ms: int) -> None:
        """What the leader was told may not have arrived."""
        self._is_lost = True
        self.tick(now_ms)

    def tick(self, now_ms: int) -> None:
        """Forgets what is old, and tells again what may be lost."""
        while self._kept and self._kept[0][0] <= now_ms:
            self._kept.popleft()
        if self._peer.is_leading() or not self._kept:  # a new leader counts all sessions as heard of
            self._is_lost = False
        elif self._is_lost and self._peer.leader_id:
            each_once = dict.fromkeys(array("Q", b"".join([session_ids for _, session_ids in self._kept])))
            self._is_lost = not self._tell(array("Q", each_once).tobytes())

    def _tell(self, session_ids: bytes) -> bool:
        leader_id = self._peer.leader_id
        return leader_id is not None and self._nodes.send(leader_id, Touch(session_ids))
