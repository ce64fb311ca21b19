"""What the processes of a node take of its machine, as the kernel tells it."""

import contextlib
import functools
import os
import time
from pathlib import Path
from typing import NamedTuple

_TICKS_PER_S = os.sysconf("SC_CLK_TCK")
_PAGE = os.sysconf("SC_PAGE_SIZE")


class Usage(NamedTuple):
    """Of one process."""

    cpu_s: float
    own_bytes: int
    shared_bytes: int  # with others: the tree, most of all
    descriptors: int
    started_s: float  # since 1970
    ended_cpu_s: float = 0.0  # of its children that have ended


def usages(supervisor_pid: int) -> dict[str, Usage]:
    """The supervisor's and those of its children, by name: engine, worker1...; what has just ended is left out."""
    pids = [supervisor_pid]
    with contextlib.suppress(OSError):  # a kernel that does not tell who is whose child
        pids += map(int, Path(f"/proc/{supervisor_pid}/task/{supervisor_pid}/children").read_text().split())
    found = {}
    for pid in pids:
        with contextlib.suppress(OSError):
            name, usage = _usage(Path(f"/proc/{pid}"))
            found["supervisor" if pid == supervisor_pid else name.partition("-")[2]] = usage
    return found


def open_descriptors(process: Path) -> int:
    """Linux tells since 6.2; before, they have to be listed, which takes one.  Raises OSError."""
    return os.stat(process / "fd").st_size or len(os.listdir(process / "fd"))


def _usage(process: Path) -> tuple[str, Usage]:
    # pid (name) state ...; the name may hold anything
    name, _, rest = process.joinpath("stat").read_text().partition("(")[2].rpartition(") ")
    fields = rest.split()
    user, system, ended_user, ended_system = map(int, fields[11:15])
    _, resident, shared = map(int, process.joinpath("statm").read_text().split()[:3])
    usage = Usage(
        (user + system) / _TICKS_PER_S,
        (resident - shared) * _PAGE,
        shared * _PAGE,
        open_descriptors(process),
        round(_boot_s() + int(fields[19]) / _TICKS_PER_S, 2),
        (ended_user + ended_system) / _TICKS_PER_S,
    )
    return name, usage


@functools.cache
def _boot_s() -> int:
    """When the machine was started; asked once, so that nobody seems to be started anew when its clock is put right."""
    return int(time.time() - time.clock_gettime(time.CLOCK_BOOTTIME))  # as /proc/stat has it, which a service may not see
