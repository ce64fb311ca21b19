"""A context of libzmq whose threads run.

libzmq starts them with the first socket, and aborts the whole process when the system refuses them anything.  So what is
commonly refused is tried first, and they are started at once."""

import errno
import os
import resource
import threading

import zmq

from fastzk.client._resources import descriptors_left, threads_left

# Two that start at the same time must not count the same descriptors and threads.
_STARTING = threading.Lock()


def running_context(descriptors: int, threads: int) -> zmq.Context[zmq.Socket[bytes]]:
    """For a client that needs so many of each, libzmq's included.  Raises OSError, which says what is lacking."""
    _check_scheduling()
    with _STARTING:
        if (left := threads_left(threads)) < threads:
            limits = "TasksMax of systemd, a container's limit of pids, ulimit -u and -v"
            raise OSError(errno.EAGAIN, f"a client needs {threads} threads, and {left} can be started ({limits})")
        if (left := descriptors_left(descriptors)) < descriptors:
            limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
            reason = f"a client needs {descriptors} file descriptors, and {left} are left of {limit} (ulimit -n)"
            raise OSError(errno.EMFILE, reason)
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
