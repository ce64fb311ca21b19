"""Goal: what a node has acknowledged, and what a command has written, outlasts a power failure of a real file system.

Method: power_cuts.py.  The lossy disk of other tests is what we believe of file systems, and sees only what a node does itself."""

import subprocess
import sys
from itertools import product
from pathlib import Path

import power_cuts
import pytest

pytestmark = [pytest.mark.process, pytest.mark.timeout(1200)]

CUTS = {"log": 100, "node": 40, "copy": 3, "commands": 1}


def cut(tmp_path: Path, what: str, kind: str, cuts: int) -> subprocess.CompletedProcess:
    command = [sys.executable, power_cuts.__file__, what, kind, str(cuts), str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode == power_cuts.CANNOT:
        pytest.skip(f"it needs root, loop devices, e2fsprogs, xfsprogs and btrfs-progs: {done.stdout}")
    return done


@pytest.mark.parametrize(
    ("what", "kind", "cuts"),
    [
        ("copy", "ext4", 1),
        *(pytest.param(what, "ext4", 2, marks=pytest.mark.thorough) for what in ("log", "node", "commands")),
        *(pytest.param(what, kind, CUTS[what], marks=pytest.mark.long) for what, kind in product(CUTS, power_cuts.KINDS)),
    ],
)
def test_nothing_is_lost(tmp_path: Path, what: str, kind: str, cuts: int) -> None:
    done = cut(tmp_path, what, kind, cuts)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr


@pytest.mark.long
def test_without_flushes_the_cache_takes_acknowledged_writes_along(tmp_path: Path) -> None:
    assert "AssertionError: cut 1: version 0, and 1 was acknowledged" in cut(tmp_path, "node", "ext4-nobarrier", 1).stderr
