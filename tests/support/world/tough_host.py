"""A node whose life may be hard for long: while its disk is slow, and does not fail, its engine stands with each sync of its own.
It tells when a worker repeats itself, too.

Rule: what the log thread syncs costs the log's time only; what is synced within a turn, the vote for example, delays all that the
engine would do meanwhile, as in a process."""

import struct
from collections.abc import Callable

from fastzk.node.engine.worker_links import WRITES
from fastzk.storage.data_directory import IdentityError
from support.checkers import ensure
from support.world.node import Host
from support.world.worker import SimWorker

OPENING = (-10, -12)  # create session, attach session
_OP = struct.Struct("<8xi")  # of an entry


class ToughHost(Host):
    """See above."""

    # Called when a worker says again what opens or takes over a session; its engine has not looked at that yet.
    on_repeat: Callable[[], None] | None = None

    def on_worker_message(self, worker: SimWorker, kind: int, count: int, round_: int, payload: bytes) -> None:
        is_repeat = round_ != self._heard_round.get(worker.number, round_)
        self._heard_round[worker.number] = round_
        super().on_worker_message(worker, kind, count, round_, payload)
        if kind == WRITES and is_repeat and self.on_repeat is not None and _OP.unpack_from(payload)[0] in OPENING:
            self.on_repeat()

    def _reset(self) -> None:
        super()._reset()
        self._engine_free_us = 0
        # The round in which each worker spoke last: what it says first in a new one is all that is unanswered.
        self._heard_round: dict[int, int] = {}

    def _turn(self, life: int) -> None:
        heap = self.world.heap
        if life == self.life and heap.now_us < self._engine_free_us:
            heap.after(self._engine_free_us - heap.now_us, self._turn, life)
            return
        operations = self.disk.operations
        try:
            super()._turn(life)
        except IdentityError as replaced:
            ensure(self.node_id in self.world.twins, "C15", f"node {self.node_id} ends for good: {replaced}")
            self.ended = "replaced"
            self.fail(replaced)
        if self.slow_us and self.disk.operations > operations:
            self._engine_free_us = heap.now_us + self.slow_us
