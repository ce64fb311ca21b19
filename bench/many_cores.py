"""What an ensemble does on more cores than there are here: simulated, from what a request costs each process.

    python bench/many_cores.py [costs.json]          costs as node_costs.py measures them; without them it does so first

Three nodes on hosts of their own, clients elsewhere.  Each process has a core, and works in turns as the real ones do: it takes all
that has come since its last turn, and what comes of that leaves at the end.  The leader makes a block of all writes that wait, and
the next one when that is committed.  Not there: what processes do to each other's caches, and the limits of memory and network."""

import heapq
import itertools
import json
import sys
from collections import Counter
from collections.abc import Callable
from functools import partial
from pathlib import Path

from instructions import FILE
from node_costs import Costs, measured

NETWORK_US = 50.0  # one way, and between clients and nodes
REQUESTS = 500  # under way at each worker
FROM_US, TO_US = 200_000.0, 1_000_000.0
CORES = (2, 4, 8, 16, 32)
WRITES_PERCENT = (0, 10, 100)

Step = Callable[[], None]


class Clock:
    """Simulated microseconds, and what happens when."""

    def __init__(self) -> None:
        self.now_us = 0.0
        self._due: list[tuple[float, int, Step]] = []
        self._order = itertools.count()

    def after(self, us: float, step: Step) -> None:
        """Does it so much later."""
        heapq.heappush(self._due, (self.now_us + us, next(self._order), step))

    def run(self, to_us: float) -> None:
        """Goes on until then."""
        while self._due and self._due[0][0] <= to_us:
            self.now_us, _, step = heapq.heappop(self._due)
            step()


class Process:
    """One with a core of its own."""

    def __init__(self, clock: Clock, node: int, turn_us: float) -> None:
        self.node = node
        self.busy_us = 0.0
        self._clock = clock
        self._turn_us = turn_us
        self._came: list[tuple[float, Step]] = []
        self._is_busy = False

    def do(self, us: float, then: Step) -> None:
        """Has it work for so long, in its next turn, at whose end `then` is called."""
        self._came.append((us, then))
        if not self._is_busy:
            self._is_busy = True
            self._clock.after(0, self._turn)

    def _turn(self) -> None:
        taken, self._came = self._came, []
        us = self._turn_us + sum(us for us, _ in taken)
        self.busy_us += us
        self._clock.after(us, partial(self._end, taken))

    def _end(self, taken: list[tuple[float, Step]]) -> None:
        self._is_busy = bool(self._came)
        if self._is_busy:
            self._clock.after(0, self._turn)
        for _, then in taken:
            then()


class Ensemble:
    """Three nodes, of which node 0 leads, and the way of a request through them."""

    def __init__(self, costs: Costs, workers: int, writes_percent: int) -> None:
        self.clock = Clock()
        self.answered = 0
        self._costs = costs
        counted = json.loads(FILE.read_text())["instructions"]
        sealed, applied = counted["entry sealed into a block"], counted["setData applied"]
        self._share_before = sealed / (sealed + applied)  # of what an engine does for a write: until it is on its disk
        self._writes_percent, self._writes_due = writes_percent, 0.0
        self.engines = [Process(self.clock, node, 0.0) for node in range(3)]
        self.workers = [Process(self.clock, node, costs.worker_turn_us) for node in range(3) for _ in range(workers)]
        self._waiting: Counter[Process] = Counter()
        self._block: Counter[Process] = Counter()
        self._stored = 0
        for worker in self.workers:
            self._ask(worker, REQUESTS)

    def _ask(self, worker: Process, count: int) -> None:
        self._writes_due += count * self._writes_percent / 100
        writes = min(int(self._writes_due), count)
        self._writes_due -= writes
        if count > writes:
            worker.do((count - writes) * self._costs.read_us, partial(self._answer, worker, count - writes))
        if writes:
            worker.do(writes * self._costs.write_us / 2, partial(self._pass_on, worker, writes))

    def _answer(self, worker: Process, count: int) -> None:
        self.answered += count
        self.clock.after(2 * NETWORK_US, partial(self._ask, worker, count))

    def _pass_on(self, worker: Process, writes: int) -> None:
        self.clock.after(NETWORK_US if worker.node else 0, partial(self._wait, worker, writes))

    def _wait(self, worker: Process, writes: int) -> None:
        self._waiting[worker] += writes
        self._propose()

    def _propose(self) -> None:
        if self._waiting and not self._block:
            self._block, self._waiting, self._stored = self._waiting, Counter(), 0
            self.engines[0].do(self._engine_us(0, self._share_before), self._send)

    def _engine_us(self, node: int, share: float) -> float:
        """Of an engine, for a part of what it does for the writes of this block; a half for the block itself."""
        costs, writes = self._costs, self._block.total()
        if node:
            return costs.follower_block_us / 2 + costs.follower_write_us * writes * share
        return costs.leader_block_us / 2 + costs.leader_write_us * writes * share

    def _send(self) -> None:
        store = partial(self._store, self._block)
        self.clock.after(self._costs.sync_us, store)
        for engine in self.engines[1:]:
            us = self._engine_us(engine.node, self._share_before)
            stored = partial(self.clock.after, self._costs.sync_us + NETWORK_US, store)
            self.clock.after(NETWORK_US, partial(engine.do, us, stored))

    def _store(self, block: Counter[Process]) -> None:
        """One more disk has it."""
        if block is self._block:
            self._stored += 1
        if block is not self._block or self._stored < 2:
            return
        for engine in self.engines:
            us = self._engine_us(engine.node, 1 - self._share_before)
            told = partial(self._tell, engine.node, block)
            self.clock.after(NETWORK_US if engine.node else 0, partial(engine.do, us, told))
        self._block = Counter()
        self._propose()

    def _tell(self, node: int, block: Counter[Process]) -> None:
        for worker, writes in block.items():
            if worker.node == node:
                worker.do(writes * self._costs.write_us / 2, partial(self._answer, worker, writes))


def simulated(costs: Costs, cores: int, writes_percent: int) -> tuple[float, float, float]:
    """Requests per second of the ensemble, and how busy the leader's engine and its workers are."""
    ensemble = Ensemble(costs, max(cores - 1, 1), writes_percent)
    ensemble.clock.run(FROM_US)
    own = [worker for worker in ensemble.workers if worker.node == 0]
    before = ensemble.answered, ensemble.engines[0].busy_us, sum(worker.busy_us for worker in own)
    ensemble.clock.run(TO_US)
    after = ensemble.answered, ensemble.engines[0].busy_us, sum(worker.busy_us for worker in own)
    answered, engine_us, worker_us = (now - then for now, then in zip(after, before, strict=True))
    took_us = TO_US - FROM_US
    return 1e6 * answered / took_us, engine_us / took_us, worker_us / took_us / len(own)


def main(words: list[str]) -> None:
    """Prints the table of docs/internals/many-cores.md."""
    costs = Costs(**json.loads(Path(words[0]).read_text())) if words else measured()
    print("| cores of each node | writes | requests/s | leader's engine | its workers |\n|---|---|---|---|---|")
    for writes_percent in WRITES_PERCENT:
        for cores in CORES:
            per_second, engine, workers = simulated(costs, cores, writes_percent)
            print(f"| {cores} | {writes_percent} % | {per_second:,.0f} | {engine:.0%} | {workers:.0%} |")


if __name__ == "__main__":
    main(sys.argv[1:])
