"""One process at a time in a data directory: locks of flock, held as long as it or a child of it lives, however they end.

DATA/lock   the one that older versions know, and that a file system of a network shows to other machines
DATA        holds when somebody removes that file as stale; and systemd-tmpfiles cleans nothing below it (tmpfiles.d(5))
DATA/log    which may be a link, and then that of a copy of DATA, too"""

import errno
import fcntl
import os
import time
from contextlib import ExitStack, suppress

from fastzk.storage.disk import DIRECTORY_MODE, FILE_MODE, RealDisk
from fastzk.storage.log_directory import LOG_NAME
from fastzk.storage.syncing import sync_names

LOCK_NAME = "lock"
# Who only asks whether a directory is in use holds a lock for a moment; a node that was killed until the kernel has taken back
# its memory, which may be gigabytes.
_TRIES, _PAUSE_S = 100, 0.02
# EBADF: where flock is a lock of a range, which needs a file that is open for writing (flock(2)).
_NO_LOCKS = (errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP, errno.EBADF)
_UNLOCKED = (
    "the file system has no locks, so that two processes could write there at once; mount it with locks, or keep the data on "
    "another one, such as ext4 on a disk of this machine"
)


def lock(path: str) -> ExitStack:
    """Claims a directory, which is made if need be, until what it gives is closed.  Raises OSError."""
    if not os.path.lexists(path):
        parent = os.path.dirname(os.path.abspath(path))
        os.makedirs(parent, exist_ok=True)
        os.mkdir(path, DIRECTORY_MODE)
        RealDisk().sync_dir(parent)  # it refuses a file system that cannot
        sync_names(parent)
    with ExitStack() as held:
        if not _take(held, f"{path}/{LOCK_NAME}", os.O_RDWR | os.O_CREAT, fcntl.LOCK_EX, _TRIES):
            raise OSError(errno.ENOLCK, _UNLOCKED)
        _take(held, path, os.O_RDONLY, fcntl.LOCK_EX, _TRIES)
        with suppress(FileNotFoundError, NotADirectoryError, PermissionError):  # who reads it says so
            _take(held, f"{path}/{LOG_NAME}", os.O_RDONLY | os.O_DIRECTORY, fcntl.LOCK_EX, _TRIES)
        return held.pop_all()


def is_in_use(path: str) -> bool:
    """Whether a process has claimed a data directory."""
    for each in (f"{path}/{LOCK_NAME}", path):
        try:
            with ExitStack() as held:
                _take(held, each, os.O_RDONLY, fcntl.LOCK_SH, 1)
        except FileNotFoundError:
            continue
        except BlockingIOError:
            return True
    return False


def _take(held: ExitStack, path: str, flags: int, kind: int, tries: int) -> bool:
    """False: the file system has no such lock.  Raises BlockingIOError while another has it."""
    fd = os.open(path, flags | os.O_CLOEXEC, FILE_MODE)
    held.callback(os.close, fd)
    while True:
        try:
            fcntl.flock(fd, kind | fcntl.LOCK_NB)
            return True
        except OSError as error:
            if error.errno in _NO_LOCKS:
                return False
            tries -= 1
            if not tries or error.errno != errno.EWOULDBLOCK:
                error.filename = path
                raise
        time.sleep(_PAUSE_S)
