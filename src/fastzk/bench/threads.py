"""The threads of a load: what each asks, and how they are run, watched and ended.

Rule: they share nothing.  Each runs a Load (compiled, without the GIL) over its part of the connections; the caller's thread waits
for them, hears Ctrl-C, and tells once a second how far they are."""

import math
import random
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass

from fastzk.bench._load import Load
from fastzk.bench._requests import Requests
from fastzk.bench.connections import Sockets
from fastzk.bench.workload import Workload
lazy from fastzk.bench._load import Counts

WHY_SILENT = "does a node hang, or has it no majority? see fastzk status"


@dataclass(frozen=True)
class Progress:
    """How far a measurement is; told about once a second."""

    phase: str  # preparing, loading, cleaning up
    elapsed_s: float
    per_second: float  # answered since the last time


Tell = Callable[[Progress], None]


def new_requests(workload: Workload, number: int) -> Requests:
    """What one thread asks."""
    return Requests(
        prefix=workload.prefix.encode(),
        keys=workload.keys,
        value=random.randbytes(workload.value_bytes),
        weights=workload.weights(),
        number=number,
        multi=workload.multi,
        table=workload.key_table(),
    )


def new_load(workload: Workload, opened: Sockets, requests: Requests, connection_count: int, hosts: Sequence[str] = ()) -> Load:
    """The load of one thread, which has these of all the connections.  hosts: what each leads to."""
    return Load(
        opened,
        requests,
        window=workload.window,
        batch=workload.batch if workload.protocol == "native" else 0,
        interval_ns=1e9 * connection_count / (workload.rate * len(opened)) if workload.rate else 0,
        hosts=hosts,
    )


def run_all(
    loads: Sequence[Load], work: Callable[[Load], Counts], phase: str, tell: Tell | None, silence_s_max: float = math.inf
) -> tuple[list[Counts], bool]:
    """Each load in a thread of its own; gives what they counted, and whether Ctrl-C ended them.

    Raises ConnectionError; RuntimeError when nothing was answered for silence_s_max; KeyboardInterrupt at the second Ctrl-C, and
    with that bound at the first."""
    is_interrupted = False
    with ThreadPoolExecutor(len(loads)) as pool, abandoned_at_error(loads):
        began = last = heard = time.monotonic()
        running: list[Future[Counts]] = [pool.submit(work, load) for load in loads]
        answered = 0
        while True:
            try:
                if not wait(running, timeout=1.0).not_done:
                    return counted(running, phase), is_interrupted
            except KeyboardInterrupt:
                if is_interrupted or silence_s_max < math.inf:  # again, or nothing is measured: no answer is waited for
                    raise
                for load in loads:
                    load.stop()
                is_interrupted = True
                continue
            now, before = time.monotonic(), answered
            answered = sum(load.answered for load in loads)
            if answered != before:
                heard = now
            elif now - heard >= silence_s_max:
                abandon(loads)
                who = ", ".join(unanswered_by(counted(running, phase))) or "the servers"
                raise RuntimeError(f"no answer from {who} for {silence_s_max:g} s while the bench was {phase}: {WHY_SILENT}")
            if tell is not None:
                tell(Progress(phase, now - began, (answered - before) / (now - last)))
            last = now


def unanswered_by(parts: Sequence[Counts]) -> list[str]:
    """The hosts that owe answers."""
    return sorted({host for part in parts for host in part["unanswered_by"]})


def abandon(loads: Sequence[Load]) -> None:
    """Ends their runs at once."""
    for load in loads:
        load.abandon()


@contextmanager
def abandoned_at_error(loads: Sequence[Load]) -> Iterator[None]:
    """Else their threads would be waited for, wherever Ctrl-C has come."""
    try:
        yield
    except BaseException:
        abandon(loads)
        raise


def counted(running: Sequence[Future[Counts]], phase: str) -> list[Counts]:
    """What the loads have counted, once they have ended.  Raises ConnectionError."""
    try:
        return [future.result() for future in running]
    except ConnectionError as error:
        raise ConnectionError(f"{error} while the bench was {phase}") from None
