"""The memory that a node's processes share, by way of their descriptors."""

import contextlib
from pathlib import Path


def descriptor_of(pid: int, name: str) -> Path:
    """Where the memfd with this in its name can be opened.  Raises LookupError."""
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # the process closes others meanwhile
            if f"memfd:{name}" in str(descriptor.readlink()):
                return descriptor
    raise LookupError(f"process {pid} has no {name}")
