"""Whether a leader's own disk is much slower than those of a majority without it: then one of them had better lead.

A leader measures how long one of its blocks takes to be on its own disk, and until each other node has acknowledged the same block:
their disks and the way there and back.  So nobody is asked anything, and the lead stays where it is when all disks are slow, or
so many that every commit and every election must wait for one of them.

Rule: it takes SLOW_BLOCKS in a row: one sync that takes long says nothing about a disk.  But a disk may be full, and its sync never
end: one that takes STUCK_MS says enough."""

import logging
from collections.abc import Mapping

from fastzk.limits import SLOW_DISK_MS
from fastzk.raft.peer import Peer

SLOW_BLOCKS = 3
STUCK_MS = 3000
RATIO = 4  # so much slower than the other's; what is won must be worth an election


logger = logging.getLogger("fastzk.engine")


class SlowDisk:
    """One node's; it hands over while that leads."""

    def __init__(self, peer: Peer) -> None:
        self._peer = peer
        self._judge = Judgement()

    def tick(self, now_ms: int, lacks_room: bool) -> None:
        """One unit of time has passed.  lacks_room: the log waits because its disk is full."""
        peer = self._peer
        if not peer.is_leading():
            self._judge.reset()
            return
        voters = peer.membership.voters
        there = peer.streaming()
        counted = {node_id: index for node_id, index in peer.counted().items() if node_id in voters and node_id in there}
        quicker = self._judge.look(now_ms, peer.last_index, peer.synced_index, counted, len(voters) // 2 + 1)
        if not quicker or not peer.transfer(quicker):
            return
        if lacks_room:
            logger.warning("node %d has a full disk, and node %d is to lead", peer.node_id, quicker)
        else:
            logger.warning("node %d has a much slower disk than node %d, which is to lead", peer.node_id, quicker)


class Judgement:
    """What a leader has measured."""

    def __init__(self) -> None:
        # The log's last index, when it was looked at last.
        self._seen_index = 0
        # The block that is measured, by its last index; 0: none is.  When it was begun with, and when others had it.
        self._index = 0
        self._begin_ms = 0
        self._others_ms: dict[int, int] = {}
        self._slow_blocks = 0

    def reset(self) -> None:
        """The node does not lead."""
        self._index = self._slow_blocks = 0

    def look(self, now_ms: int, last_index: int, synced_index: int, counted: Mapping[int, int], majority: int) -> int:
        """The node that had better lead, or 0; called in each tick.

        last_index and synced_index are of the leader's own log; counted: of each other voter that answers, what is on its disk."""
        is_new, self._seen_index = last_index > self._seen_index, last_index
        quicker = self._measure(now_ms, synced_index, counted, majority) if self._index else 0
        if not self._index and is_new and last_index > synced_index:
            # A new one: of one that is on its way some disks have done a part.  It may be the last, if the disk is full.
            self._index, self._begin_ms = last_index, now_ms
            self._others_ms.clear()
        return quicker

    def _measure(self, now_ms: int, synced_index: int, counted: Mapping[int, int], majority: int) -> int:
        took_ms = now_ms - self._begin_ms
        for node_id, index in counted.items():
            if index >= self._index:
                self._others_ms.setdefault(node_id, took_ms)
        is_stuck = synced_index < self._index
        if is_stuck and took_ms < STUCK_MS:
            return 0
        others = sorted((node_id for node_id in self._others_ms if node_id in counted), key=self._others_ms.__getitem__)
        is_majority = len(others) >= majority
        is_slow = is_majority and took_ms >= SLOW_DISK_MS and took_ms > RATIO * self._others_ms[others[majority - 1]]
        if is_stuck and not is_slow:
            return 0
        if is_stuck:
            self._begin_ms = now_ms  # no other block will come, and the lead may stay here all the same
        else:
            self._index = 0
        self._slow_blocks = SLOW_BLOCKS if is_stuck else self._slow_blocks + 1 if is_slow else 0
        if self._slow_blocks < SLOW_BLOCKS:
            return 0
        self._slow_blocks = 0
        return others[0]
