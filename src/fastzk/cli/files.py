"""Files that are written as a whole, or not at all, and that nobody reads but their owner."""

import errno
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO


@contextmanager
def replacing(path: Path) -> Iterator[IO[str]]:
    """A file to write, which takes the place of the one at a path when all went well; else that one stays as it is.

    It is its owner's alone (mode 0600), whatever the one before was.  A pipe or a device is written itself.  Raises OSError."""
    if path.exists() and not path.is_file():
        with path.open("w", encoding="utf-8") as file:
            yield file
        return
    path = Path(os.path.realpath(path))  # a link stays one
    try:
        descriptor, name = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from error
    new = Path(name)
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            yield file
        new.replace(path)
    except OSError as error:
        if error.filename is None and error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG):
            raise OSError(error.errno, error.strerror, str(path)) from error
        raise
    finally:
        new.unlink(missing_ok=True)
