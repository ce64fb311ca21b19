"""What is said when a filter of system calls forbids something that a node cannot do without."""

import errno
import traceback

# As in deploy/systemd/fastzk.service.
NEEDS = "a node needs SystemCallFilter=@system-service mincore and RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX"
ADVICE = f"where system calls are filtered (systemd, seccomp), {NEEDS}"


def is_forbidden(error: OSError) -> bool:
    """Whether it is what such a filter answers, and of no file."""
    return error.filename is None and error.errno in (errno.EPERM, errno.EACCES, errno.ENOSYS, errno.EAFNOSUPPORT)


def what_is_forbidden(error: OSError) -> str:
    """With the line that has asked for it, since Python's own errors name no call."""
    asking = traceback.extract_tb(error.__traceback__)[-1]
    return f"the system refuses a call at {asking.filename}:{asking.lineno}: {error.strerror}; {ADVICE}"
