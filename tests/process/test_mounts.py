"""Goal: a node says so when its file system will not keep what is synced, and says nothing of one that will.

Method: real file systems, each in a mount namespace of its own.  That nobarrier loses writes: test_power_cuts.py."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from fastzk.node.main import check
from fastzk.testing.ensemble import Ensemble, file_system_of

pytestmark = pytest.mark.process

TELL = "import fastzk.storage.mounts as m; print(*m.durability_warnings('data', 'data/log', 'data/snapshots'), sep='\\n', end='')"
MKFS, MOUNT = "truncate -s 8M image; mkfs.ext4 -q image", "mount image data -o loop"
EXT4 = f"{MKFS}; {MOUNT}"
SYNC = "touch data/file; sync data/file"
UPPER = "t=$(mktemp -d); mount -t tmpfs t $t; mkdir $t/l $t/u $t/w; trap 'umount -l $t; rmdir $t' EXIT"
OVERLAY = f"{UPPER}; mount -t overlay o data -o lowerdir=$t/l,upperdir=$t/u,workdir=$t/w"
APART = f"{EXT4}; mkdir data/log data/snapshots; mount -t ramfs - data/log; mount -t ramfs - data/snapshots"

LOGS = "truncate -s 8M fast; mkfs.ext4 -q fast; mount fast logs -o loop"
LAYERS = "lowerdir=l,upperdir=data/u,workdir=data/w"
CHECK = "from fastzk.node.process.zoo_cfg import *; print(*(r.text for r in load('zoo.cfg').remarks if r.fate is Fate.MISSING))"


def run_mounted(place: Path, mounting: str, program: str) -> str:
    """What it prints, where only it sees the mounts."""
    command = ["unshare", "--mount", "sh", "-ec", f'{mounting}; touch mounted; "$0" -c "$1"', sys.executable, program]
    done = subprocess.run(command, cwd=place, capture_output=True, errors="replace", check=False)
    if not (place / "mounted").exists():
        pytest.skip(f"it needs root, loop devices and e2fsprogs: {done.stderr}")
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("mounting", "told"),
    [
        pytest.param(f"{EXT4}; {SYNC}", [], id="ext4"),
        pytest.param(f"{EXT4},barrier=0; mkdir data/log", ["data: is on ext4 with nobarrier"], id="nobarrier"),
        pytest.param(f"{MKFS}; tune2fs -o nobarrier image >&2; {MOUNT}", ["data: is on ext4 with nobarrier"], id="tuned"),
        pytest.param(f"{MKFS} -O fast_commit; {MOUNT}; {SYNC}", ["data: is on ext4 with fast_commit"], id="fast_commit"),
        pytest.param(f"{MKFS} -O ^has_journal; {MOUNT}", ["data: is on ext4 without a journal"], id="no journal"),
        pytest.param(f"{OVERLAY},volatile", ["data: is on a volatile overlay"], id="volatile"),
        pytest.param(OVERLAY, ["data: is on tmpfs"], id="below an overlay"),
        pytest.param(APART, ["data/log: is on ramfs", "data/snapshots: is on ramfs"], id="apart"),
        pytest.param(f"{EXT4}; ln -s /dev/shm data/log", ["data/log: is on tmpfs"], id="link"),
        pytest.param(f"mkdir data/log; mount -t tmpfs t data/log; {EXT4}; mkdir data/log", [], id="covered"),
        pytest.param("mount -t tmpfs t data; mount -t tmpfs t /proc", [], id="no proc"),
    ],
)
def test_what_is_told(tmp_path: Path, mounting: str, told: list[str]) -> None:
    place = tmp_path / "an - odd\r\n\udcff name"
    (place / "data").mkdir(parents=True)
    said = run_mounted(place, mounting, TELL)
    assert [re.sub(" at '[^']*'", "", line).partition(",")[0] for line in said.splitlines()] == told
    assert mounting != APART or repr(str(place / "data" / "log")) in said, "the mount point, as it is called"


@pytest.mark.parametrize("name", ["log", pytest.param("snapshots", marks=pytest.mark.thorough)])
def test_a_node_with_a_part_in_memory_warns_once_and_serves(disk: Path, name: str) -> None:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        ensemble = Ensemble(1, disk)
        node = ensemble.node(1)
        node.data_dir.mkdir(parents=True)
        (node.data_dir / name).symlink_to(memory)
        with ensemble:
            (line,) = [line for line in node.log_path.read_text().splitlines() if "tmpfs" in line]
            assert f"{node.data_dir}/{name}: is on tmpfs at '/dev/shm', in memory: a reboot loses all of it" in line


def test_a_directory_that_is_not_made_yet_has_the_file_system_of_the_one_above(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("/dev/shm")
    assert file_system_of(tmp_path / "link" / "not" / "yet") == "tmpfs"


def test_a_check_of_a_zoo_cfg_warns_too(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "zoo.cfg").write_text("clientPort=2181\nclientPortAddress=127.0.0.1\ndataDir=/dev/shm/not/yet\n")
    check(["--config", str(tmp_path / "zoo.cfg")])
    assert capsys.readouterr().out.count("is on tmpfs") == 1


@pytest.mark.parametrize(
    ("mounting", "is_told"),
    [
        pytest.param(LOGS, True, id="before the first start"),
        pytest.param(f"{LOGS}; mkdir -p data/fastzk/log", True, id="after it"),
        pytest.param(f"{LOGS}; mkdir data/fastzk logs/own; ln -s ../../logs/own data/fastzk/log", False, id="linked"),
        pytest.param(f"{LOGS}; mkdir -p data/fastzk/log; mount -t tmpfs t data/fastzk/log", False, id="on a third"),
        pytest.param(f"{EXT4}; mkdir data/volume; mount --bind data/volume logs", False, id="two volumes of one disk"),
        pytest.param("mount -t tmpfs t logs", False, id="in memory"),
        pytest.param(f"{LOGS}; mkdir disk; mount --move logs disk; rmdir logs; ln -s disk/none logs", False, id="not there"),
        pytest.param(f"{EXT4}; mkdir l data/u data/w; mount -t overlay o logs -o {LAYERS}", False, id="a container's own"),
        pytest.param(f"{LOGS}; mount -t tmpfs t /proc", False, id="no proc"),
    ],
)
def test_a_disk_that_a_zoo_cfg_has_for_the_log_is_not_left_unused_silently(tmp_path: Path, mounting: str, is_told: bool) -> None:
    (tmp_path / "zoo.cfg").write_text(
        f"clientPort=2181\nclientPortAddress=127.0.0.1\ndataDir={tmp_path}/data\ndataLogDir={tmp_path}/logs\n"
    )
    said = run_mounted(tmp_path, f"mkdir data logs; {mounting}", CHECK).strip()
    assert said.startswith(f"{tmp_path}/logs: dataLogDir is on another disk than the log") if is_told else not said
