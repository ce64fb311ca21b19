"""A fork of a process whose clients have threads, as some users' programs do it in spite of Python's warning."""

import os
import warnings


def fork() -> int:
    """As os.fork()."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
        return os.fork()
