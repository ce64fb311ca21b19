"""Directories of nodes on file systems of their own, for a while; and what is mounted nobody else sees.

Rule: the lossy disk is not in a node for so long: it keeps its notes on the same file system as the data."""

import ctypes
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

from support.chaos.site import ChaosNode, copy_directory

# While a thin volume has no room ext4 is to write nothing by itself; zeroing its inode tables would give their room away, too.
THIN_OPTIONS = "loop,commit=300,noinit_itable"
_CLONE_NEWNS = 0x20000


class Volume(Protocol):
    """A file system that is mounted at a directory."""

    def close(self) -> None:
        """Nothing is left of it."""
        ...


def run(*command: str) -> str:
    """What a program says.  Raises CalledProcessError, or FileNotFoundError where it is not there."""
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def make_thin_image(image: Path, size: int) -> None:
    """An ext4 of which every block has its room, until it is trimmed."""
    with image.open("wb") as file:
        file.truncate(size)
        run("mkfs.ext4", "-q", "-b", "4096", "-J", "size=4", str(image))
        # Afterwards: mkfs zeroes the journal by making a hole of it, and a journal that finds no room leaves all read-only.
        os.posix_fallocate(file.fileno(), 0, size)


def enter_own_mounts() -> None:
    """What this process mounts from now on nobody else sees, and nothing of it outlives the run.  It needs root."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(_CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "no mount namespace")
    run("mount", "--make-rprivate", "/")


def move_onto[V: Volume](node: ChaosNode, mount: Callable[[Path], V]) -> V:
    """The node ends, its directory moves onto what is mounted in its place, and it is started there."""
    _end(node)
    node.environment = {}
    aside = node.home / "aside"
    node.data_dir.rename(aside)
    node.data_dir.mkdir()
    volume = mount(node.data_dir)
    copy_directory(aside, node.data_dir)
    run("sync", "--file-system", str(node.data_dir))  # as the node itself had done with each of them
    shutil.rmtree(aside)
    node.start()
    return volume


def move_back(node: ChaosNode, volume: Volume) -> None:
    """The node ends, and its directory is where it was."""
    _end(node)
    aside = node.home / "aside"
    copy_directory(node.data_dir, aside)
    volume.close()
    node.data_dir.rmdir()
    aside.rename(node.data_dir)
    node.environment = node.usual_environment


def _end(node: ChaosNode) -> None:
    assert node.stop() == 0, f"node {node.number} did not end in good order"
    node.settle()


def unmount(*places: Path) -> None:
    """What is mounted there goes, whoever may still use it."""
    for place in places:
        subprocess.run(["umount", "-l", str(place)], capture_output=True, check=False)


def is_root() -> bool:
    """Whether anything can be mounted."""
    return os.geteuid() == 0
