"""Files that are written as a whole, or not at all, and that nobody reads but their owner."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from fastzk.storage.syncing import sync, sync_names


@contextmanager
def replacing(path: Path) -> Iterator[IO[str]]:
    """A file to write, which takes the place of the one at a path when all went well; else that one stays as it is.

    It is its owner's alone (mode 0600), whatever the one before was, and on the disk when this ends.  A pipe or a device is written
    itself.  Raises OSError."""
    if path.exists() and not path.is_file():
        with path.open("w", encoding="utf-8") as file:
            yield file
        return
    path = Path(os.path.realpath(path))  # a link stays one
    new = path.with_name(f".{path.name}.{os.urandom(4).hex()}")  # known before it is made: a signal may come right then
    try:
        with open(new, "x", encoding="utf-8", opener=_for_owner) as file:
            yield file
            file.flush()
            sync(file.fileno())
        new.replace(path)
        sync_names(path.parent)
    except OSError as error:
        is_full = error.filename is None and error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
        if is_full or error.filename == str(new):
            raise OSError(error.errno, error.strerror, str(path)) from error
        raise
    finally:
        if os.path.lexists(new):
            new.unlink()


def _for_owner(name: str, flags: int) -> int:
    return os.open(name, flags, 0o600)
