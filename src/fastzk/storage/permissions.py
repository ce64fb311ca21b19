"""Whether a directory takes files; and why one is denied, for the end of a message: the owner or the mode that is in the way."""

import errno
import os
import pwd
import shlex
import stat
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

DENIED = (errno.EACCES, errno.EPERM, errno.EROFS)


def check_writable(directory: str) -> None:
    """Raises OSError if it is there, and no file may be made in it.  Nothing is changed."""
    if os.access(directory, os.W_OK | os.X_OK, effective_ids=True):
        return
    try:  # that no may be wrong: old container runtimes forbid the call that asks
        os.close(os.open(directory, os.O_TMPFILE | os.O_WRONLY | os.O_CLOEXEC, 0o600))
    except OSError as error:
        if error.errno in DENIED:  # the kernel looks at these first; else who uses it says what is wrong
            raise


def why_denied(error: Exception) -> str:
    """Of a node's file; empty for an error of another kind."""
    if not isinstance(error, PermissionError):
        return ""
    advice = mode_advice(error)
    return whose_file(error.filename) or (advice and f"{advice}, or `chmod -R u+rwX` for all of the node's files")


def whose_file(path: object) -> str:
    """Who owns it, or where it is to be made, if that is somebody else."""
    for each, status in islice(_upwards(path), 1):
        if status.st_uid != (user := os.geteuid()):
            real = each.resolve()  # `chown -R` follows no link
            return f": {real} belongs to {user_name(status.st_uid)}, and this runs as user {user_name(user)}; see `chown -R`"
    return ""


def mode_advice(error: OSError) -> str:
    """The chmod for the file, or else the nearest directory above it, if that is this user's own and lacks a right."""
    for each, status in _upwards(error.filename if error.errno == errno.EACCES else None):
        needed, letters = (0o700, "rwx") if stat.S_ISDIR(status.st_mode) else (0o600, "rw")
        if status.st_uid == os.geteuid() and status.st_mode & needed != needed:
            return f": see `chmod u+{letters} {shlex.quote(str(each))}`"
        if each != Path(error.filename):
            break
    return ""


def user_name(uid: int) -> str:
    """Its number where it has no name, as in a container."""
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def _upwards(path: object) -> Iterator[tuple[Path, os.stat_result]]:
    """Those that can be looked up, of the path and the directories above it."""
    for each in (Path(path), *Path(path).parents) if isinstance(path, str | Path) else ():
        try:
            yield each, each.stat()
        except OSError:
            continue
