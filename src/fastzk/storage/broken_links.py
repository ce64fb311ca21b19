"""Symbolic links that lead nowhere, as to a volume that is not mounted: what should be behind one is not known to be lost."""

import os
from pathlib import Path


def broken_link(*paths: str | Path) -> str:
    """A message that names the first one on the way to any of these; empty if there is none."""
    for link in (each for path in map(Path, paths) for each in (path, *path.parents) if os.path.islink(each)):
        try:
            link.stat()
        except FileNotFoundError:
            return f"{link}: is a link to {os.readlink(link)}, which is not there; mount it, or remove the link if it is lost"
        except OSError:  # who opens it says why
            continue
    return ""
