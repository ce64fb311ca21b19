"""Whether a process that is woken takes a core at once from whoever runs there.

As a rule it does, and a request waits least.  But under many writes processes that share cores interrupt each other for every
handful of them: more turns, each in cold caches, and smaller blocks.  Then a process lets the other one finish (SCHED_BATCH).
It does so only while each of its cores idles now and then: behind a program that does not sleep it would wait a whole time slice.

Rule: a process with a core of its own is left as it is, and so is a thread to which the operator has given a policy.
Rule: it is a matter of speed only.  Where the kernel refuses, or does not tell of its cores, the process preempts as ever."""

import contextlib
import logging
import os
from pathlib import Path

# Writes in a second, of the whole ensemble, from which on it pays.
WRITES_MIN = 20_000
# The part of the time that the busiest core must idle.  It begins with both, and goes on down to half of each.
IDLE_MIN = 0.07
# Among more cores who is woken finds one that idles; and a large machine takes long to tell of all of its.
CORES_MAX = 4

# Where the kernel tells how its cores have spent their time, and in what unit.
CORE_TIMES, USER_TICK_MS = Path("/proc/stat"), 1000 / os.sysconf("SC_CLK_TCK")

logger = logging.getLogger("fastzk.node")


class Preemption:
    """That of all threads of this process."""

    def __init__(self) -> None:
        self._is_batch = False
        # At the last look; for how long each core had idled is known only under many writes.
        self._index = self._looked_ms = 0
        self._idle_ms: dict[int, float] = {}

    def look(self, applied_index: int, now_ms: int, *, has_long_work: bool = False) -> None:
        """So much of the log is applied by now; to be called some times a second.

        has_long_work: a thread of this process is busy for milliseconds at a time, and the others must not wait for that."""
        passed_ms, part = max(now_ms - self._looked_ms, 1), 0.5 if self._is_batch else 1.0
        has_many = self._looked_ms > 0 and 1000 * (applied_index - self._index) >= part * WRITES_MIN * passed_ms
        before, self._idle_ms = self._idle_ms, {}
        self._index, self._looked_ms = applied_index, now_ms
        try:
            if has_many:
                self._idle_ms = _idle_of_shared_cores()
            least_ms = min((ms - before.get(core, ms) for core, ms in self._idle_ms.items()), default=0)
            self._be_batch(least_ms >= part * IDLE_MIN * passed_ms and not has_long_work)
        except OSError as error:
            logger.debug("this process cannot change whom it preempts: %s", error)

    def _be_batch(self, is_wanted: bool) -> None:
        if is_wanted == self._is_batch or (is_wanted and os.sched_getscheduler(0) != os.SCHED_OTHER):
            return
        before, after = (os.SCHED_OTHER, os.SCHED_BATCH) if is_wanted else (os.SCHED_BATCH, os.SCHED_OTHER)
        for thread in _threads():
            with contextlib.suppress(ProcessLookupError):  # it has just ended
                if os.sched_getscheduler(thread) == before:
                    os.sched_setscheduler(thread, after, os.sched_param(0))
        self._is_batch = is_wanted


def _idle_of_shared_cores() -> dict[int, float]:
    """For how many milliseconds each core of this process has had nothing to run, if it shares a few.  Raises OSError."""
    cores: set[int] = set()
    for thread in _threads():  # an engine's first thread keeps to one core in any case
        with contextlib.suppress(ProcessLookupError):
            cores |= os.sched_getaffinity(thread)
    if not 1 < len(cores) <= CORES_MAX:
        return {}
    rows = [line.split() for line in CORE_TIMES.read_text().splitlines() if line.startswith("cpu")]
    ticks = {name: int(idle) + int(io_wait) for name, _user, _nice, _system, idle, io_wait, *_ in rows}
    return {core: USER_TICK_MS * ticks.get(f"cpu{core}", 0) for core in cores}


def _threads() -> list[int]:
    return [int(name) for name in os.listdir("/proc/self/task")]
