"""A file in which processes that may be killed at any moment tell what they do, while a test reads it.

Linux appends page by page: a line that lies across two pages can be read in part, and stays so if its writer is killed between
them.  So all lines have one length, which divides a page's."""

import os

LINE_BYTES = 64


class Teller:
    """One process's way into the file; any thread may call it."""

    def __init__(self, path: str) -> None:
        self._fd = os.open(path, os.O_WRONLY | os.O_APPEND)

    def __call__(self, *words: object) -> None:
        line = " ".join(map(str, words)).encode().ljust(LINE_BYTES - 1) + b"\n"
        assert len(line) == LINE_BYTES, f"{line!r} is too long"
        os.write(self._fd, line)
