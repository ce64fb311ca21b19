"""Copies of a node's data directory, as an operator makes them."""

import contextlib
import shutil
from pathlib import Path


def copy_while_it_runs(data_dir: Path, target: Path) -> Path:
    """Links stay links.  A node that serves goes on renaming files: what is gone before its turn is left out, as rsync does."""

    def copy(source: str, destination: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            shutil.copy2(source, destination)

    return shutil.copytree(data_dir, target, symlinks=True, ignore=shutil.ignore_patterns("run"), copy_function=copy)
