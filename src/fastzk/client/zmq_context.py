"""A context of libzmq whose threads run.

libzmq starts them with the first socket, and aborts the whole process when the system refuses them anything.  So all that they
need is tried first, and they are started at once."""

import errno
import os
import resource
import select
import threading

import zmq

from fastzk.client._threads import threads_left

# Two that start at the same time must not count the same descriptors and threads.
_STARTING = threading.Lock()


def running_context(descriptors: int, threads: int) -> "zmq.Context[zmq.Socket[bytes]]":
    """For a client that needs so many of each, libzmq's included.  Raises OSError, which says what is lacking."""
    _check_scheduling()
    with _STARTING:
        if (left := threads_left(threads)) < threads:
            limits = "TasksMax of systemd, a container's limit of pids, ulimit -u and -v"
            raise OSError(errno.EAGAIN, f"a client needs {threads} threads, and {left} can be started ({limits})")
        _check_descriptors(descriptors)
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        context.socket(zmq.PAIR).close()
    return context


def _check_scheduling() -> None:
    """Each of those threads sets the policy that it has already."""
    try:
        os.sched_setscheduler(-1, os.SCHED_OTHER, os.sched_param(0))
    except OSError as error:  # there is no process -1: the kernel says EINVAL, unless a filter answers first
        if isinstance(error, PermissionError):
            advice = "in a unit of systemd, add the line SystemCallFilter=sched_setscheduler"
            raise OSError(error.errno, f"a client needs the system call sched_setscheduler, which is forbidden: {advice}") from None


def _check_descriptors(needed: int) -> None:
    found: list[select.epoll] = []  # each closes itself when it goes, also one that a Ctrl-C keeps out of here
    try:
        while len(found) < needed:
            found.append(select.epoll())
    except OSError as error:
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        reason = f"a client needs {needed} file descriptors, and {len(found)} are left of {limit} (ulimit -n)"
        raise OSError(error.errno, reason) from None
    finally:
        found.clear()
