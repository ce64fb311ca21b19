"""Which cores a node's processes run on: each on one of its own, where that does no harm.

A process that stays on its core finds its caches warm; but one that is held there while others use it waits beside idle cores.  A
node does not see who else is on its host, other containers least of all.  So, unless --cpus names cores, it begins at one that
follows from its data directory, and has the kernel place its processes under a quota, and for good once one of them had to wait.

Where processes share cores the engine's first thread keeps to one all the same, which follows from the node's number; all other
threads go where there is room (one that it starts, from the next look on).  For the kernel puts who is woken beside who woke it, as
the nodes of an ensemble on one machine do all the time: then their engines take turns on one core while another idles.
It does so once the node serves: until then it reads its files and catches up, for which it wants whatever core is free.

Rule: what may be used is asked anew at each look, since the set of a container changes while it runs."""

import contextlib
import logging
import os
import time
from collections.abc import Mapping
from pathlib import Path

from fastzk.config import NodeConfig
from fastzk.node.process.child import pin, share_cores

# How often the supervisor looks.
LOOK_S = 5.0
# Who waits for its core for more than this part of the time shares it with somebody.
WAITING_MAX = 0.2
# The same of one that shares it on purpose: under full load nodes wait for each other.
SHARED_WAITING_MAX = 0.5

# Where the kernel tells of control groups, and of those that this process is in.
GROUPS, GROUPS_OF_THIS = Path("/sys/fs/cgroup"), Path("/proc/self/cgroup")

logger = logging.getLogger("fastzk.supervisor")


class Cores:
    """Those of one node, by the names of its processes."""

    def __init__(self, config: NodeConfig, uid: int) -> None:
        """uid: of the data directory."""
        self._named = config.cpus
        self._names = ["engine", *(f"worker{place + 1}" for place in range(config.workers))]
        self._uid = uid
        # Moves to False once: when a process had to wait for its core.
        is_whole = bool(config.cpus) or quota() >= len(os.sched_getaffinity(0))
        self._is_pinned = config.is_pinned and is_whole
        # Which core the engine's first thread keeps to among those that all share; None: the kernel places it.
        self._place: int | None = config.node_id - 1 if is_whole else None
        self.has_served = False
        # For how long each process, by its id, had waited for a core when it was looked at last.
        self._waited_ns: dict[int, int] = {}
        self._looked_ns = time.monotonic_ns()
        self._cores, self._shares = self._share()

    def of(self, name: str) -> list[int]:
        """Where this process runs."""
        return self._shares.get(name, self._cores)

    def beside_engine(self) -> list[int]:
        """The cores where the engine's first thread is not; all of several, if the kernel places it."""
        own = self.of("engine")
        if len(own) > 1:
            own = [] if self._place is None else [self._cores[self._place % len(self._cores)]]
        return [core for core in self._cores if core not in own]

    def look(self, processes: Mapping[str, int]) -> None:
        """Follows what has changed; processes: the ids of those that run."""
        if not self._named:
            self._look_for_others(processes)
        before, (self._cores, self._shares) = self._shares, self._share()
        if self._shares != before:
            logger.info("%s", self)
            for name, pid in processes.items():
                pin(self.of(name), pid)
        if self.has_served and "engine" in processes and self._place is not None and len(self.of("engine")) > 1:
            pin(self._cores, processes["engine"], self._cores[self._place % len(self._cores)])

    def __str__(self) -> str:
        if len(self.of("engine")) < len(self._cores):
            return ", ".join(f"{name} on core {cores[0]}" for name, cores in self._shares.items())
        why = "there are fewer cores than processes" if self._is_pinned else "the kernel places them"
        if self._place is not None and len(self._cores) > 1:
            why += f"; the engine's first thread keeps to core {self._cores[self._place % len(self._cores)]}"
        return f"engine and {len(self._names) - 1} worker(s) share cores {','.join(map(str, self._cores))}: {why}"

    def _share(self) -> tuple[list[int], dict[str, list[int]]]:
        """All cores, and each process's."""
        allowed = sorted(os.sched_getaffinity(0))
        cores = [core for core in self._named if core in allowed] or allowed
        first = 0 if self._named else self._uid % len(cores)
        shares = share_cores(cores[first:] + cores[:first], len(self._names), self._is_pinned)
        return cores, dict(zip(self._names, shares, strict=True))

    def _look_for_others(self, processes: Mapping[str, int]) -> None:
        """Whether somebody else uses a core of ours."""
        before, self._waited_ns = self._waited_ns, {pid: _waited_ns(pid) for pid in processes.values()}
        since_ns, self._looked_ns = self._looked_ns, time.monotonic_ns()
        passed_ns = max(self._looked_ns - since_ns, LOOK_S * 1e9)  # a look comes early when the node begins to serve
        for name, pid in processes.items():
            part = (self._waited_ns[pid] - before.get(pid, self._waited_ns[pid])) / passed_ns
            has_own = len(self.of(name)) == 1
            if has_own and part > WAITING_MAX and self._is_pinned:
                logger.info("%s waited for core %s %.0f%% of the time: others use it, too", name, self.of(name)[0], 100 * part)
                self._is_pinned = False
                self._place = None
            elif not has_own and name == "engine" and self._place is not None and part > SHARED_WAITING_MAX:
                logger.info("the engine waited for its core %.0f%% of the time: the kernel places it", 100 * part)
                self._place = None
                pin(self._cores, pid)


def quota() -> float:
    """How many cores' time this process may take by its control groups; infinite where none says."""
    least = float("inf")
    with contextlib.suppress(FileNotFoundError):  # a kernel without them
        for line in GROUPS_OF_THIS.read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            if not controllers or "cpu" in controllers.split(","):
                # A container may be told its group's path on the host, and see the group itself as the root.
                mount = GROUPS / controllers
                group = mount / path.lstrip("/")
                least = min(least, *(_quota_of(each) for each in (group, *group.parents) if each.is_relative_to(mount)))
    return least


def _quota_of(group: Path) -> float:
    """Version 2 has both numbers in one file, version 1 has a file for each."""
    words: list[str] = []
    for name in ("cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"):
        with contextlib.suppress(OSError):
            words += (group / name).read_text().split()
    return int(words[0]) / int(words[1]) if len(words) == 2 and words[0] not in ("max", "-1") else float("inf")


def _waited_ns(pid: int) -> int:
    """For how long a process was ready to run and had no core; 0 where the kernel does not count it, or it has ended."""
    with contextlib.suppress(OSError):
        return int(Path(f"/proc/{pid}/schedstat").read_text().split()[1])
    return 0
