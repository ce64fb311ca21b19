"""How a child process begins: it has its own signals, dies with its parent, runs on its cores, and is found in a process list."""

import contextlib
import gc
import importlib
import os
import resource
import signal
from collections.abc import Sequence

from fastzk.node.process._prctl import set_death_signal, set_task_name
from fastzk.storage._pages import trim_heap


def share(module: str) -> None:
    """Imports it for the children to come.

    One that did so itself would copy some 4 MiB of its parent's pages; and get another version, if one was installed meanwhile."""
    importlib.import_module(module)
    gc.freeze()  # to look for garbage in it would copy its pages, too


def fork() -> int:
    """As os.fork(), but the child has none of its parent's handlers, with which it would not notice a signal.

    SIGTERM ends it until it has a handler of its own.  Ctrl-C and a closed terminal do not: the supervisor says when to end."""
    handlers = {signal.SIGCHLD: signal.SIG_DFL, signal.SIGTERM: signal.SIG_DFL}
    handlers |= {signal.SIGINT: signal.SIG_IGN, signal.SIGHUP: signal.SIG_IGN}
    trim_heap()  # else the parent keeps a copy of each free page that the child uses
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, handlers)
    try:
        pid = os.fork()
        if not pid:
            signal.set_wakeup_fd(-1)
            for number, handler in handlers.items():
                signal.signal(number, handler)
        return pid
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def die_with_parent(parent_pid: int) -> None:
    """Asks the kernel to kill this process when its parent ends, so that a killed supervisor leaves nothing behind."""
    set_death_signal(signal.SIGKILL)
    if os.getppid() != parent_pid:
        os.kill(os.getpid(), signal.SIGKILL)  # it ended before the request was made


def set_name(name: str) -> None:
    """Names this process (15 bytes are kept) for ps, top and perf."""
    set_task_name(name.encode()[:15])


def raise_descriptor_limit() -> None:
    """As many descriptors as the system allows, for this process and its children: the soft limit of a shell is 1024, and the
    engine needs one for its log when strangers have taken the others."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def pin(cpus: Sequence[int], pid: int = 0, first: int | None = None) -> None:
    """Lets this process, or that child, and its future threads run on these cores only; the child's first thread on `first` alone.

    Where the kernel refuses, a core having just been taken from the container, it goes on choosing."""
    for thread in os.listdir(f"/proc/{pid or 'self'}/task"):
        with contextlib.suppress(OSError):
            os.sched_setaffinity(int(thread), cpus if first is None or int(thread) != pid else [first])


def share_cores(cpus: Sequence[int], processes: int, is_pinned: bool) -> list[list[int]]:
    """The cores of each process: one each where there are enough and it is wanted, else all of them for everyone."""
    if is_pinned and processes <= len(cpus):
        return [[cpus[number]] for number in range(processes)]
    return [list(cpus) for _ in range(processes)]
