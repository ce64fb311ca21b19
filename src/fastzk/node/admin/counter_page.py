"""The page of counters that the processes of a node share: one slot for each, so that any worker can answer for all.

    slot 0, 1 ... 62              63
    | a worker's counters | 0 |   | the engine's | 0 |       SLOT_COUNTERS x 8 bytes each

Rules: a slot has the counters that counters.py lists for its process, in that order.  It is written by that process only, and read
by everybody; a counter is read and written whole, and nothing orders two counters.  A slot begins at a cache line of its own.
Counters start at 0 with their worker, so sums may fall when a worker is started anew."""

import mmap
from collections.abc import Mapping

from fastzk import limits
from fastzk.node.admin.counters import COUNTERS, ENGINE, LOOP, SLOT_COUNTERS, WORKER, counted_by
from fastzk.node.worker.placement import GROUP_COUNT
from fastzk.storage.shm import map_shared

SLOTS = limits.WORKERS_MAX  # of workers
# Behind the counters: what is known of the other nodes' loads (client_counts.py), and whom workers have sent away (placement.pxd).
_BOARD = (SLOTS + 1) * SLOT_COUNTERS * 8
_GROUPS = _BOARD + 20 * 1024  # some 300 bytes for each node
STATS_BYTES = -(-(_GROUPS + 4 * GROUP_COUNT) // mmap.PAGESIZE) * mmap.PAGESIZE

WORKER_NAMES, ENGINE_NAMES = counted_by(LOOP, WORKER), counted_by(ENGINE)
assert max(len(WORKER_NAMES), len(ENGINE_NAMES)) <= SLOT_COUNTERS
_HEARTBEAT, _CONNECTIONS = WORKER_NAMES.index("heartbeat_ms"), WORKER_NAMES.index("connections")
_MAXIMA = frozenset(each.name for each in COUNTERS if each.is_maximum)


class StatsPage:
    """One process's view of the page.  Raises OSError when it cannot be mapped."""

    def __init__(self, fd: int) -> None:
        whole = memoryview(map_shared(fd, STATS_BYTES, is_writable=True))
        self.board = whole[_BOARD:_GROUPS]
        self.groups = whole[_GROUPS : _GROUPS + 4 * GROUP_COUNT].cast("I")
        page = whole.cast("Q")
        # The workers' slots.
        self.counters = page[: SLOTS * SLOT_COUNTERS]
        self._engine = page[SLOTS * SLOT_COUNTERS :][: len(ENGINE_NAMES)]

    def claim(self, place: int) -> None:
        """Sets the slot of the worker at this place to zero; for the worker itself."""
        assert 0 <= place < SLOTS, f"place {place} of {SLOTS}"
        for index in range(place * SLOT_COUNTERS, (place + 1) * SLOT_COUNTERS):
            self.counters[index] = 0

    def worker(self, place: int) -> dict[str, int]:
        """The counters of one worker."""
        start = place * SLOT_COUNTERS
        return dict(zip(WORKER_NAMES, self.counters[start : start + len(WORKER_NAMES)].tolist(), strict=True))

    def count(self, place: int, name: str, value: int) -> None:
        """Writes a counter that the worker's Python counts; for the worker itself."""
        self.counters[place * SLOT_COUNTERS + WORKER_NAMES.index(name)] = value

    def connections(self, place: int | None = None) -> int:
        """Connections now, of one worker or of all."""
        if place is not None:
            return self.counters[place * SLOT_COUNTERS + _CONNECTIONS]
        return sum(self.counters[_CONNECTIONS::SLOT_COUNTERS])

    def total(self) -> dict[str, int]:
        """The node's counters: sums, but the largest of what is a maximum and the smallest latency that was measured."""
        workers = [self.worker(place) for place in range(SLOTS) if self.counters[place * SLOT_COUNTERS + _HEARTBEAT]]
        total = {}
        for name in WORKER_NAMES:
            values = [counters[name] for counters in workers]
            total[name] = max(values, default=0) if name in _MAXIMA else sum(values)
        total["latency_ms_min"] = min((c["latency_ms_min"] for c in workers if c["latency_count"]), default=0)
        return total

    def tell(self, values: Mapping[str, int]) -> None:
        """Writes what the engine tells, all of it; for the engine itself."""
        _write(self._engine, ENGINE_NAMES, values)

    def engine(self) -> dict[str, int]:
        """What the engine has told last."""
        return dict(zip(ENGINE_NAMES, self._engine.tolist(), strict=True))

    def engine_ticks(self) -> int:
        """How often the engine has ticked; 0 before it did."""
        return self._engine[ENGINE_NAMES.index("ticks")]


def _write(slot: memoryview, names: tuple[str, ...], values: Mapping[str, int]) -> None:
    differing = values.keys() ^ names
    assert not differing, f"what is told and what counters.py lists differ in {', '.join(sorted(differing))}"
    for index, name in enumerate(names):
        slot[index] = values[name]
