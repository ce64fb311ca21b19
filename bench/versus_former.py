"""This version beside a former one, in pairs of turns: whether reads, writes, failover, catching up, a restart or memory are worse.

    python bench/versus_former.py build/former/5bc7fca/.venv/bin/fastzk-node        make bench-former builds it first

Both get this version's load and clients, as the scenarios of the same names give them.  Who goes first changes with each pair.
A ratio is this version's figure to the former one's: the median of the pairs, and their quartiles."""

import argparse
import contextlib
import os
import signal
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor, wait
from dataclasses import replace
from functools import partial
from itertools import cycle, pairwise
from pathlib import Path

import stage
from fastzk import Client
from fastzk.bench.load import Workload
from fastzk.bench.load import run as run_load
from fastzk.limits import SNAPSHOT_ENTRIES, SNAPSHOTS_KEPT
from fastzk.testing.ensemble import Address, Ensemble, Node, node_command, wait_for
from scenarios import failover, memory, restart
from support.aged import first_read, grow
from turns import Load, Outcome, Pace, let_disks_rest, over_tcp

PAIRS = 12
KILL_PAIRS = 100  # a gap is a few of the scheduler's slices, so that one in two differs by a quarter
TURN_S, REST_S_MAX = 1.0, 5.0
# From one second to the next a machine may take half as long again for one read after the other: so its turns are short and many.
ONE_READ = Load("getData", connections=1, window=1)
ONE_READ_PAIRS, ONE_READ_TURN_S = 90, 0.2
# What creates comes last: it leaves a larger tree behind.
LOADS = [
    Load("getData"),
    ONE_READ,
    Load("setData"),
    Load("90/10", window=20),
    Load("setData", window=1),
    Load("setData", connections=1, window=1),
    Load("create", window=20),
]
# A machine's speed changes by a tenth from second to second, and hardly within a slice; a leader does not take one for a pause.
SLICE_S, SLICED_TURN_S = 0.04, 1.5
LEAD_S_MAX = 120.0
SLICED_LOADS = [load for load in LOADS if load.op != "getData" and load.window > 1]
# Until then the oldest snapshots and the log behind them go, as they do all the time under load that lasts; a turn sees that twice.
LASTING_WARM_UP_S, LASTING_TURN_S, LASTING_PAIRS = 20.0, 6.0, 7
LASTING_S_MAX = 600.0  # of a load that ends by its count
# What a follower misses: 200 MB, which is more than a leader keeps in memory, and less than brings a snapshot.
MISSED_WRITES, MISSED_VALUE_BYTES, CATCHING_UP_PAIRS = 4000, 50_000, 12
# Takes one figure of one version, in the pair of that number.
Take = Callable[[int], float]


@contextlib.contextmanager
def both(former: Path, size: int, options: Sequence[str] = ()) -> Iterator[list[Ensemble]]:
    """Nodes of the former version and of this one, all serving."""
    before, now = stage.nodes(size, options), stage.nodes(size, options)
    for node in before.nodes:
        node.command[: len(node_command())] = [str(former)]
    with before, now:
        yield [before, now]


def compare(what: str, takes: Sequence[Take], pairs: int) -> None:
    """Prints a row; the former version's take is the first."""
    before: list[float] = []
    now: list[float] = []
    for pair in range(1, pairs + 1):
        for figures, take in list(zip((before, now), takes, strict=True))[:: 1 if pair % 2 else -1]:
            figures.append(take(pair))
    tell(what, before, now)


def tell(what: str, before: Sequence[float], now: Sequence[float]) -> None:
    """Prints the row of these pairs."""
    pairs = len(now)
    ratios = [new / old for old, new in zip(before, now, strict=True)]
    low, middle, high = statistics.quantiles(ratios, method="inclusive") if pairs > 1 else ratios * 3
    spread = f" ({low:.2f} to {high:.2f}; {pairs} pairs)" if pairs > 1 else ""
    print(f"| {what} | {statistics.median(before):,.1f} | {statistics.median(now):,.1f} | {middle:.2f}{spread} |", flush=True)


def compare_loads(former: Path, scale: float) -> None:
    """Three nodes.  A single connection goes round them."""

    def take(ensemble: Ensemble, load: Load, turn_s: float, pair: int) -> float:
        if load.op != "getData":
            let_disks_rest(REST_S_MAX * scale)
        outcome = over_tcp(stage.leader_first(ensemble))(load, Pace.at(scale * turn_s / Pace.seconds), pair)
        return outcome.p50_us if load.connections == 1 and outcome.p50_us else outcome.per_second

    with both(former, 3) as ensembles:
        for load in LOADS:
            how = "pipelined" if load.window > 1 else f"{load.connections} clients that wait for each answer"
            what = f"one {load.op} after the other, p50, µs" if load.connections == 1 else f"{load.op}, {how}, per second"
            pairs, turn_s = (ONE_READ_PAIRS, ONE_READ_TURN_S) if load == ONE_READ else (PAIRS, TURN_S)
            compare(what, [partial(take, ensemble, load, turn_s) for ensemble in ensembles], stage.scaled(pairs, scale))


def led_by(ensemble: Ensemble, number: int) -> list[Address]:
    """Has node 1 or 2 lead, one of which a leader hands over to when all are level; gives where clients go.

    Raises TimeoutError when others keep the lead."""

    def leads() -> bool:
        if (leader := ensemble.leader()).number != number:
            leader.stop()
            ensemble.restart(leader)
            ensemble.wait_all_serving()
        return leader.number == number

    wait_for(leads, LEAD_S_MAX, f"node {number} to lead")
    return stage.leader_first(ensemble)


def rate_of(hosts: list[Address], load: Load, pace: Pace) -> float:
    """Of one turn."""
    return over_tcp(hosts)(load, pace, 1).per_second


def in_slices(works: Sequence[Callable[[], float]]) -> list[float]:
    """What each gives, in a process of its own, of which one runs at a time."""
    with contextlib.ExitStack() as stack:
        pools = [stack.enter_context(ProcessPoolExecutor(1)) for _ in works]
        pids = [pool.submit(os.getpid).result() for pool in pools]
        for pid in pids:
            stack.callback(os.kill, pid, signal.SIGCONT)
            os.kill(pid, signal.SIGSTOP)
        futures = [pool.submit(work) for pool, work in zip(pools, works, strict=True)]
        turns = cycle(pids)
        while not all(future.done() for future in futures):
            pid = next(turns)
            os.kill(pid, signal.SIGCONT)
            wait(futures, SLICE_S)
            os.kill(pid, signal.SIGSTOP)
        return [future.result() for future in futures]


def compare_sliced(former: Path, scale: float) -> None:
    """Pipelined writes at both versions in the same seconds, for differences of a few percent.

    The same node leads both, since two engines may share a core.  What one does beside its load falls on the other, too."""
    pace = Pace.at(scale * SLICED_TURN_S / Pace.seconds)
    with both(former, 3) as ensembles:
        for load in SLICED_LOADS:
            pairs = []
            for number in (1, 2):
                works = [partial(rate_of, led_by(ensemble, number), load, pace) for ensemble in ensembles]
                pairs += [in_slices(works) for _ in range(stage.scaled(PAIRS, scale))]
            tell(f"{load.op} in slices, per second", *zip(*pairs, strict=True))


def compare_lasting(former: Path, scale: float) -> None:
    """Pipelined setData that go on through several snapshots; and the restart of a node that is killed after such a load."""
    pairs = stage.scaled(LASTING_PAIRS, scale)

    def write(ensemble: Ensemble, seconds: float, pair: int) -> Outcome:
        return over_tcp(stage.leader_first(ensemble))(Load("setData"), Pace.at(scale * seconds / Pace.seconds), pair)

    def take_rate(ensemble: Ensemble, waits_ms: list[float], pair: int) -> float:
        outcome = write(ensemble, LASTING_TURN_S, pair)
        waits_ms.append((outcome.p999_us or 0) / 1000)
        return outcome.per_second

    def write_snapshots(ensemble: Ensemble, snapshots: float) -> None:
        """By count and not by time, so that both versions have as much to apply behind their last one."""
        count = stage.scaled(round(snapshots * SNAPSHOT_ENTRIES), scale)
        workload = Workload(get_percent=0, warm_up_s=0, duration_s=LASTING_S_MAX, operations=count)
        Outcome.of(run_load(stage.leader_first(ensemble), workload), "setData")

    def take_restart(ensemble: Ensemble, _pair: int) -> float:
        write_snapshots(ensemble, SNAPSHOTS_KEPT)  # all its log anew: the last start has read that into the kernel's cache
        ensemble.node(1).kill9()
        return 1000 * first_read(ensemble.node(1), "/")

    with both(former, 3) as ensembles:
        for ensemble in ensembles:
            write(ensemble, LASTING_WARM_UP_S, 0)
        waits: tuple[list[float], list[float]] = [], []
        compare("setData that last, per second", [partial(take_rate, *each) for each in zip(ensembles, waits, strict=True)], pairs)
        tell("the same, p99.9, ms", *waits)
    with both(former, 1) as ensembles:
        for ensemble in ensembles:
            write_snapshots(ensemble, 1.5)
        takes = [partial(take_restart, ensemble) for ensemble in ensembles]
        compare("first read after a kill behind them, ms", takes, stage.scaled(PAIRS, scale))


def compare_failover(former: Path, scale: float) -> None:
    """The longer one of the two gaps that clients of the other nodes see."""

    def take(ensemble: Ensemble, kind: str, _pair: int) -> float:
        return 1000 * max(survivor.longest_gap_s for survivor in failover.one(ensemble, kind))

    for kind, what, pairs in (("kill", "killed", KILL_PAIRS), ("stop", "stopped", PAIRS)):
        with both(former, 3) as ensembles:
            takes = [partial(take, ensemble, kind) for ensemble in ensembles]
            compare(f"leader {what}: longest gap, ms", takes, stage.scaled(pairs, scale))


def compare_catching_up(former: Path, scale: float) -> None:
    """One setData after the other at the leader, while a follower gets what it has missed; the kernel has forgotten that log.

    A leader that is held up less takes more of those writes, and they take the same cores: so also while nobody writes."""
    count = stage.scaled(MISSED_WRITES, scale)
    missed = Workload(connections=4, window=4, get_percent=0, keys=4, value_bytes=MISSED_VALUE_BYTES)

    def get_level(ensemble: Ensemble, node: Node) -> None:
        ensemble.restart(node)
        with Client(node.native_host) as client:
            client.sync("/")

    def left_behind(ensemble: Ensemble) -> Node:
        leader, behind = ensemble.leader(), ensemble.followers()[0]
        behind.stop()
        Outcome.of(run_load([leader.zk], replace(missed, warm_up_s=0, duration_s=LASTING_S_MAX, operations=count)), "setData")
        let_disks_rest(REST_S_MAX * scale)
        for path in (leader.data_dir / "log").glob("log.*"):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return behind

    def take_alone(ensemble: Ensemble, _pair: int) -> float:
        behind, began = left_behind(ensemble), time.monotonic()
        get_level(ensemble, behind)
        return 1000 * (time.monotonic() - began)

    def take(ensemble: Ensemble, levels_ms: list[float], rates: list[float], _pair: int) -> float:
        behind = left_behind(ensemble)
        with Client(ensemble.leader().native_host) as client, ThreadPoolExecutor(1) as thread:
            times = [time.monotonic()]
            restarting = thread.submit(get_level, ensemble, behind)
            while len(times) < 2 or not restarting.done():
                client.set("/", b"")
                times.append(time.monotonic())
            restarting.result()
        levels_ms.append(1000 * (times[-1] - times[0]))
        rates.append((len(times) - 1) / (times[-1] - times[0]))
        return 1000 * max(after - before for before, after in pairwise(times))

    with both(former, 3) as ensembles:
        levels: tuple[list[float], list[float]] = [], []
        rates: tuple[list[float], list[float]] = [], []
        takes = [partial(take, *each) for each in zip(ensembles, levels, rates, strict=True)]
        pairs = stage.scaled(CATCHING_UP_PAIRS, scale)
        compare("longest write while a follower catches up, ms", takes, pairs)
        tell("writes meanwhile, per second", *rates)
        tell("from its start until it is level, ms", *levels)
        compare("the same while nobody writes, ms", [partial(take_alone, ensemble) for ensemble in ensembles], pairs)


def compare_restart(former: Path, scale: float) -> None:
    """With a short log, and with a long one that is not all applied; and with a small tree, where it is nearly all Python's."""

    def take(node: Node, _pair: int) -> float:
        took_s = first_read(node)
        node.kill9()
        return 1000 * took_s

    many, blocks, behind = (stage.scaled(count, scale, 100) for count in (restart.ZNODES, restart.BLOCKS, restart.BEHIND))
    for znodes, log, logged, unapplied in ((1000, "short", 100, 0), (many, "short", 100, 0), (many, "long", blocks, behind)):
        with both(former, 1, ["--workers", "1"]) as ensembles:
            nodes = [ensemble.node(1) for ensemble in ensembles]
            for node in nodes:
                if node.stop() != 0:
                    raise RuntimeError(f"the node did not end well\n{node.log_tail()}")
                grow(node.data_dir, znodes, logged, unapplied)
            what = f"first read after a restart, {znodes:,} znodes, {log} log, ms"
            compare(what, [partial(take, node) for node in nodes], stage.scaled(PAIRS, scale))


def compare_memory(former: Path, scale: float) -> None:
    """Of a node without a client, of znodes that one has made, and of three nodes that were written to."""
    znodes = stage.scaled(memory.ZNODES, scale, 1000)

    def take(node: Node, of: str, _pair: int) -> float:
        return memory.measured(node)[of] / znodes

    def take_all(ensemble: Ensemble, _pair: int) -> float:
        return stage.own_memory(stage.all_pids(ensemble.nodes)) / (1 << 20)

    def take_written(ensemble: Ensemble, pair: int) -> float:
        rate_of(stage.leader_first(ensemble), Load("setData"), Pace.at(scale))
        return take_all(ensemble, pair)

    with both(former, 3) as ensembles:
        compare("memory of three nodes behind setData, MiB", [partial(take_written, ensemble) for ensemble in ensembles], 1)
    with both(former, 1) as ensembles:
        compare("memory of an empty node, MiB", [partial(take_all, ensemble) for ensemble in ensembles], 1)
        nodes = [ensemble.node(1) for ensemble in ensembles]
        for node in nodes:
            memory.create(node, znodes)
            memory.let_rest(node)
        for of in memory.MEASURES:
            compare(f"{of} for each of {znodes:,} znodes, bytes", [partial(take, node, of) for node in nodes], 1)


PARTS = {
    "loads": compare_loads,
    "sliced": compare_sliced,
    "lasting": compare_lasting,
    "failover": compare_failover,
    "catching-up": compare_catching_up,
    "restart": compare_restart,
    "memory": compare_memory,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("former", type=Path, help="the former version's fastzk-node")
    parser.add_argument("--only", choices=PARTS)
    parser.add_argument("--scale", type=float, default=1.0, help="1: the real thing; 0.05: a smoke test of seconds")
    options = parser.parse_args()
    if not options.former.is_file():
        parser.error(f"{options.former} is no program; make bench-former builds one")
    print("| | former | this | this to former |\n|---|---|---|---|", flush=True)
    for name, part in PARTS.items():
        if options.only in (None, name):
            part(options.former.resolve(), options.scale)


if __name__ == "__main__":
    main()
