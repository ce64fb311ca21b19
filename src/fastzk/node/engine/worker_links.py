"""The engine's side of the links to its workers: two rings for each place (transport/_ring.pxd).  Formats: link_t and status_t in
_core/memory/layout.h.

Rule: a worker counts what it is sent, and ends when something is missing.  One that does not keep up is told nothing more, and
ends, too, when it notices.  Messages of workers are counted, too: a hole means that writes may be lost, and begins a new round."""

from __future__ import annotations

import logging
import struct
from dataclasses import dataclass

import cython

from fastzk._core.apply.blocks import has_answers
from fastzk.limits import MESSAGES_PER_TURN_MAX, WORKER_LAG_BYTES_MAX
from fastzk.node.engine._link_head import link_head, take_said
from fastzk.transport._ring import Ring
from fastzk.transport.rings import SharedRings, map_rings

LINK = struct.Struct("<HHIQQQQ")
LINK_BYTES = LINK.size
STATUS = struct.Struct("<QIHH")
HELLO, WELCOME, WRITES, TOUCH, READ, STATUS_KIND, COMMIT = range(1, 8)
LOOKING, FOLLOWER, LEADER, STANDALONE, OBSERVER = range(5)
SERVING, READ_ONLY = 1, 2  # of status_t's is_serving
# In ZooKeeper's words.
MODES = {LEADER: "leader", FOLLOWER: "follower", STANDALONE: "standalone", OBSERVER: "observer"}

logger = logging.getLogger("fastzk.engine")


@cython.auto_pickle(True)
@cython.cclass
@dataclass(frozen=True)
class NodeStatus:
    """What workers must know of the ensemble."""

    epoch: int
    leader_id: int  # 0 = none known
    role: int
    is_serving: bool
    is_read_only: bool = False  # it does not serve but those who only want to read


@dataclass
class _Worker:
    place: int
    incarnation: int
    heard: int  # sequence of the last message from it
    said: int  # sequence of the last message to it


class WorkerLinks:
    """All workers of this node, as the engine sees them.  Raises OSError when the rings cannot be mapped."""

    def __init__(self, rings: SharedRings, incarnation: int, lag_bytes_max: int = WORKER_LAG_BYTES_MAX) -> None:
        self._incarnation = incarnation
        self._lag_bytes_max = lag_bytes_max  # what a worker has not taken in
        self._from: list[Ring] = []
        self._to: list[Ring] = []
        for place, worker_fd in enumerate(rings.worker_fds):
            up, down = map_rings(rings.memory_fd, rings.engine_fd, worker_fd, place)
            self._from.append(up)
            self._to.append(down)
        # What ends a wait when a worker has said something.
        self.waker = rings.engine_fd
        self._workers: dict[int, _Worker] = {}
        # The workers attached now.
        self.numbers: list[int] = []
        # Workers that came and went since the last take_changes(): (number, is_here).
        self._changes: list[tuple[int, bool]] = []
        self.has_hole = False

    def may_sleep(self) -> bool:
        """Asks to be woken by the workers; False, and it is no time to wait, when one has said something."""
        is_quiet = True
        for ring in self._from:
            is_quiet = ring.may_sleep() and is_quiet
        return is_quiet

    def receive(self) -> list[tuple[int, int, int, int, bytes]]:
        """(kind, worker, count, round, payload) of what has arrived, at most a turn's worth of each.  What found no room on its way
        to a worker is sent as far as it does now."""
        heard: list[tuple[int, int, int, int, bytes]] = []
        for place, ring in enumerate(self._from):
            ring.wake_up()
            back = self._to[place]
            back.flush()
            if ring.is_drained():
                continue
            for _ in range(MESSAGES_PER_TURN_MAX):
                if (said := take_said(ring)) is None:
                    break
                worker = self._workers.get(said.worker)
                if said.kind == HELLO:
                    self._take_in(place, said.worker, said.incarnation, said.sequence)
                    continue
                if worker is None or worker.incarnation != said.incarnation:
                    continue  # it was given up and will see that by itself
                if said.sequence != worker.heard + 1:
                    self.has_hole = True
                worker.heard = said.sequence
                heard.append((said.kind, said.worker, said.count, said.round, said.payload))
        return heard

    def _take_in(self, place: int, number: int, incarnation: int, sequence: int) -> None:
        """A worker has begun; the one that had its place is dead."""
        for old, worker in list(self._workers.items()):
            if worker.place == place:
                logger.info("worker %d is gone", old)
                self.give_up(old)
                self._changes.append((old, False))
        self._to[place].forget()
        self._workers[number] = _Worker(place, incarnation, sequence, 0)
        self.numbers = list(self._workers)
        self._changes.append((number, True))

    def has_changes(self) -> bool:
        """Whether a worker came or went."""
        return bool(self._changes)

    def take_changes(self) -> list[tuple[int, bool]]:
        """Workers that came (True) and went (False) since the last call, in order."""
        changes, self._changes = self._changes, []
        return changes

    def welcome(self, number: int, zxid: int) -> None:
        """Tells a worker that came at which zxid its stream of commits begins."""
        self._send(number, WELCOME, b"", zxid, 0, False)

    def send_status(self, number: int, status: NodeStatus, round_: int) -> None:
        """Tells a worker the state of the ensemble and the round that holds."""
        payload = STATUS.pack(status.epoch, status.leader_id, status.role, READ_ONLY if status.is_read_only else status.is_serving)
        self._send(number, STATUS_KIND, payload, 0, round_, False)

    def commit(self, number: int, items: bytes, zxid: int) -> None:
        """Tells a worker what has been applied up to zxid.  It is not woken for changes that nobody waits for."""
        self._send(number, COMMIT, items, zxid, 0, not has_answers(items))

    def are_patient(self) -> bool:
        """Whether none of them waits for changes."""
        for worker in self._workers.values():
            ring = self._to[worker.place]
            if not ring.is_left_alone():
                return False
        return True

    def tend(self) -> None:
        """Once a second: gives back the memory that a burst has left in the rings to the workers."""
        for ring in self._to:
            ring.tend()

    def give_up(self, number: int) -> None:
        """Tells a worker nothing any more: it will see that by itself, and end."""
        del self._workers[number]
        self.numbers = list(self._workers)

    def _send(self, number: int, kind: int, payload: bytes, zxid: int, round_: int, can_wait: bool) -> None:
        worker = self._workers.get(number)
        if worker is None:
            return
        worker.said += 1
        head = link_head(kind, number, self._incarnation, worker.said, zxid, round_)
        ring = self._to[worker.place]
        if ring.send(head, payload, can_wait) > self._lag_bytes_max:
            logger.info("worker %d does not keep up and is given up", number)
            ring.forget()
            self.give_up(number)
            self._changes.append((number, False))
