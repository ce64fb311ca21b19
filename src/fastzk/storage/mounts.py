"""Which file system holds a directory, and whether it is known to answer a sync without having put anything on a disk."""

import os
import re
from contextlib import suppress
from pathlib import Path

_IN_MEMORY = ("tmpfs", "ramfs")
_VOLATILE = {"volatile", "fsync=volatile"}  # as older and newer kernels say it


def mount_of(path: str | Path) -> tuple[str, set[str]]:
    """The type and the options of its file system; empty where the kernel does not tell.  Raises OSError."""
    fd = os.open(path, os.O_PATH)
    try:
        numbers = re.findall(rb"^mnt_id:\s*(\d+)", Path(f"/proc/self/fdinfo/{fd}").read_bytes(), re.MULTILINE)
    finally:
        os.close(fd)
    for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n"):
        if line.partition(b" ")[0] in numbers:
            kind, *_, options = os.fsdecode(line).partition(" - ")[2].split(" ")
            return kind, set(options.split(","))
    return "", set()


def _danger(kind: str, options: set[str]) -> str:
    if kind in _IN_MEMORY:
        return f"is on {kind}, in memory: a reboot loses all of it; to keep it, move it to a disk"
    if kind == "overlay" and options & _VOLATILE:
        return "is on a volatile overlay, which ignores syncs: a power failure loses writes; to keep them, move it to a volume"
    if "nobarrier" in options:
        return (
            f"is on {kind} with nobarrier, so a sync ends in the disk's cache: unless that outlasts a power failure, "
            "acknowledged writes are lost at one; mount it without that option"
        )
    return ""


def durability_warnings(*directories: Path) -> list[str]:
    """Lines for people; each names the first of the directories that it is true of."""
    places: dict[str, Path] = {}
    for place in directories:
        with suppress(OSError):  # it is not made yet, or /proc is hidden: no reason not to start
            places.setdefault(_danger(*mount_of(place)), place)
    return [f"{place}: {danger}" for danger, place in places.items() if danger]
