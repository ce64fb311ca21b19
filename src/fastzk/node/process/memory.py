"""How much memory a node may take, and how it is shared out.

    limit      --memory-limit; else nine tenths of what the container may have (cgroup v2 and v1), or the machine has
    tree       a third of it, as _core/memory/capacity.pxd counts: the smallest tree of all members is what the log allows
    the rest   copies of its pages while a snapshot is taken, gaps between znodes, and what is on its way: writes, recent log, and
               answers that clients have not taken

What a node's processes take when they are idle comes first."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from fastzk.config import NodeConfig

# Of the engine with its supervisor, and of each worker.
ENGINE_BYTES, WORKER_BYTES = 24 << 20, 12 << 20
# Some blocks of writes.
ON_WAY_BYTES_MIN = 8 << 20


class Memory(NamedTuple):
    """One node's, in bytes."""

    limit: int
    tree: int
    on_way: int  # for each kind of what is on its way between nodes and processes
    untaken: int  # for what the clients of one worker have not taken of their answers


def memory_of(config: NodeConfig, root: Path = Path("/")) -> Memory:
    """What a node with this configuration may take."""
    limit = config.memory_limit_bytes or available(root) // 10 * 9
    free = max(limit - ENGINE_BYTES - config.workers * WORKER_BYTES, limit // 4)
    return Memory(limit, free // 3, max(free // 32, ON_WAY_BYTES_MIN), free // 8 // config.workers)


def available(root: Path = Path("/")) -> int:
    """What the container may have, or the machine has."""
    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return min([machine, *_container_limits(root)])


def _container_limits(root: Path) -> Iterator[int]:
    """The limits of all groups that this process is in.  Inside a container the groups above its own are not seen, and the files
    of its own stand where those of the machine do outside."""
    with contextlib.suppress(OSError):
        for line in (root / "proc/self/cgroup").read_text().splitlines():
            _, controllers, group = line.split(":", 2)
            if controllers == "":
                home, name = root / "sys/fs/cgroup", "memory.max"
            elif "memory" in controllers.split(","):
                home, name = root / "sys/fs/cgroup/memory", "memory.limit_in_bytes"
            else:
                continue
            own = Path(group.strip("/"))
            for directory in (own, *own.parents):
                # "max" is no limit; in the first version a number is that no machine has.
                with contextlib.suppress(OSError, ValueError):
                    yield int(Path(home, directory, name).read_text())
