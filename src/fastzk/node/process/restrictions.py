"""What is said when a filter of system calls, or a limit of its processes, keeps from a node what it cannot do without."""

import errno
import resource
import traceback

from fastzk import limits
from fastzk.node.process import log
from fastzk.storage.disk_thread import THREADS_ADVICE

# As in deploy/systemd/fastzk.service.
_NEEDS = "SystemCallFilter=@system-service mincore and RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX"
FILTER_ADVICE = f"where system calls are filtered (systemd, seccomp), a node needs {_NEEDS}"


def say_restriction(error: BaseException) -> int | None:
    """Tells an error that looks like one, and gives the status to end with: 2 if each start would meet it.  Else None."""
    code = error.errno if isinstance(error, OSError) else None
    is_of_file = isinstance(error, OSError) and error.filename is not None
    if code in (errno.EPERM, errno.EACCES, errno.ENOSYS, errno.EAFNOSUPPORT) and not is_of_file:
        status, advice = 2, FILTER_ADVICE
    elif code == errno.ENOMEM and resource.getrlimit(resource.RLIMIT_AS)[0] != resource.RLIM_INFINITY:
        reserved = f"a node reserves {limits.ARENA_BYTES >> 30} GiB of addresses, which take no memory"
        status, advice = 1, f"{reserved}: limit that by MemoryMax of systemd, not by ulimit -v or LimitAS"
    elif code == errno.EMFILE:
        status, advice = 1, "it has no file descriptor left: raise ulimit -n, or LimitNOFILE of systemd"
    elif (code == errno.EAGAIN and not is_of_file) or error.args == ("can't start new thread",):
        status, advice = 1, THREADS_ADVICE
    else:
        return None
    asking = traceback.extract_tb(error.__traceback__)[-1]  # Python's own errors name no call
    log.say_end(f"the system refuses a call at {asking.filename}:{asking.lineno}: {error}; {advice}")
    return status
