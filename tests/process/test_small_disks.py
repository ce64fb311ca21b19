"""Goal: when all disks of an ensemble are full it refuses what would grow, goes on with all else, and takes more when there is
room.

Method: small_disks.py, three nodes on small file systems, in a mount namespace that takes its mounts with it when it ends."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.timeout(400)]
PROGRAM = Path(__file__).with_name("small_disks.py")
CANNOT = 77


@pytest.mark.parametrize("holds", ["all", "log", "snapshots"])
def test_full_disks_refuse_what_grows_and_nothing_else(tmp_path: Path, holds: str) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can mount the disks that this needs: run this test as root")
    command = ["unshare", "--mount", "--propagation", "private", sys.executable, str(PROGRAM), str(tmp_path), holds]
    done = subprocess.run(command, capture_output=True, text=True, timeout=380, check=False)
    if done.returncode == CANNOT or "unshare failed" in done.stderr:
        pytest.skip(f"no disks to be filled: {done.stdout}{done.stderr}")
    assert done.returncode == 0, done.stdout + done.stderr
