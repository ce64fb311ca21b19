"""Puts on the disk what may be in the kernel's memory alone: what another program has written, and the names on the way to it.

`cp`, `mv`, `tar` and `mkdir` sync nothing, and Linux takes half a minute before it does."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from fastzk.storage.disk import HAS_NO_SYNC, RealDisk


def sync(fd: int) -> None:
    """A file or a directory, unless its file system cannot do that at all.  Raises OSError."""
    try:
        os.fsync(fd)
    except OSError as error:
        if error.errno not in HAS_NO_SYNC:
            raise


def sync_names(*directories: str | Path) -> None:
    """The names in these, and in all above them on their file systems, as far as this user may read them.  Raises OSError."""
    found: dict[Path, None] = {}
    for directory in directories:
        place = Path(os.path.realpath(directory))
        for each in (place, *place.parents):
            found[each] = None
            if os.path.ismount(each):
                break
    for each in found:
        with suppress(PermissionError):
            fd = os.open(each, os.O_RDONLY | os.O_DIRECTORY)
            try:
                sync(fd)
            finally:
                os.close(fd)


def sync_files(paths: Iterable[str]) -> None:
    """Afterwards what is read of them is what the disk holds.  Raises OSError."""
    for path in paths:
        try:
            fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        except OSError:
            continue  # nothing rests on it; who needs it says what is wrong
        try:
            sync(fd)
        except OSError:
            RealDisk().settle(path)  # what was not written could still be read
        finally:
            os.close(fd)
