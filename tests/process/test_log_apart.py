"""Goal: with its log on a disk of its own a node does all that it does otherwise, the log stays there, and so do others' files.

Method: real nodes whose DATA/log is a link to another file system, or a mount point, with the lost+found of a new volume.  A
container's volumes often lie on one file system, where no device's number tells them apart."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble, Node, node_command, wait_for
from support.copies import copy_while_it_runs
from support.first_segment import last_segment, leave_first_segment

pytestmark = pytest.mark.process

SECONDS = 20
FASTZK = Path(sys.executable).with_name("fastzk")


@pytest.fixture
def volume(disk: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    is_near = getattr(request, "param", "") == "same device"
    with tempfile.TemporaryDirectory(dir=disk if is_near else "/dev/shm") as name:
        assert (os.stat(name).st_dev == disk.stat().st_dev) == is_near
        Path(name, "lost+found").mkdir()
        yield Path(name)


def put_apart(node: Node, volume: Path, how: str = "link", name: str = "log") -> None:
    node.data_dir.mkdir(parents=True)
    place = node.data_dir / name
    if how == "link":
        place.symlink_to(os.path.relpath(volume, node.data_dir.resolve()))
        return
    place.mkdir()
    node.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', str(volume), str(place)]
    if (tried := run(node, "true")).returncode:
        pytest.skip(f"only root can mount: {tried.stderr}")


def run(node: Node, *command: str | Path) -> subprocess.CompletedProcess:
    return subprocess.run([*node.prefix, *command], capture_output=True, text=True, timeout=SECONDS, check=False)


def names(node: Node) -> set[str]:
    with Client(node.native_host) as client:
        client.sync("/")
        return set(client.get_children("/")) - {"zookeeper"}


def test_a_member_mends_its_log_and_begins_anew_from_a_snapshot(disk: Path, volume: Path) -> None:
    ensemble = Ensemble(3, disk, ["--snapshot-log-mib", "1", "--snapshots-kept", "1"])
    other, _, node = ensemble.nodes
    put_apart(node, volume)
    with ensemble, Client(other.native_host) as client:
        (volume / "notes.txt").touch()
        leave_first_segment(ensemble)
        for name in ("first", "second"):
            client.create(f"/{name}")
        assert names(node) == {"first", "second"}
        assert node.stop() == 0
        _, segment = sorted(volume.glob("log.*"))
        segment.write_bytes(damaged := segment.read_bytes().replace(b"/first", b"/worst"))
        ensemble.restart(node)
        assert names(node) == {"first", "second"}
        assert (volume / "damaged" / f"1.{segment.name}").read_bytes() == damaged

        assert node.stop() == 0
        lacked = [last_segment(each) for each in ensemble.nodes[:2]]

        def is_left_behind() -> bool:
            client.set("/first", bytes(300_000))
            return not any(map(Path.exists, lacked))

        wait_for(is_left_behind, SECONDS, "the others to remove what it lacks")
        client.create("/third")
        ensemble.restart(node)
        assert names(node) == {"first", "second", "third"}
        assert "started anew" in node.log_tail()
    assert {"notes.txt", "lost+found", "damaged"} < set(os.listdir(volume))


@pytest.mark.parametrize("how", ["link", "mount"])
def test_recover_and_restore_leave_it_where_it_is(disk: Path, volume: Path, how: str) -> None:
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    put_apart(node, volume, how)

    def do(*command: str | Path) -> None:
        done = run(node, *command)
        assert done.returncode == 0, done.stderr

    def assert_goes_on() -> None:
        assert not list(volume.glob("log.*"))
        ensemble.restart(node)
        assert names(node) == {"kept"}
        assert list(volume.glob("log.*"))
        assert node.stop() == 0

    with ensemble:
        with Client(node.native_host) as client:
            client.create("/kept")
        assert node.stop() == 0
        do(*node_command(), "recover", "--yes", "--data-dir", node.data_dir)
        assert_goes_on()
        do(FASTZK, "backup", node.data_dir / "former.1", node.home / "backup")

        shutil.rmtree(node.data_dir)
        put_apart(node, volume, how)
        restore = [FASTZK, "restore", node.home / "backup", "--data-dir", node.data_dir]
        assert "is not empty" in run(node, *restore).stderr
        assert "holds a log" in run(node, *node.command).stderr
        for segment in volume.glob("log.*"):
            segment.unlink()
        do(*restore)
        assert not list(node.data_dir.glob("former.*"))
        assert_goes_on()


def test_a_copy_with_the_same_link_does_not_write_beside_its_node(disk: Path, volume: Path) -> None:
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    put_apart(node, volume)
    with ensemble:
        copy = copy_while_it_runs(node.data_dir, node.home / "copy")
        assert f"{copy}/log: in use by another process" in run(node, *node_command(), "recover", "--yes", "--data-dir", copy).stderr


@pytest.mark.parametrize("volume", ["other device", "same device"], indirect=True)
def test_a_volume_that_is_not_mounted_is_not_taken_for_an_empty_log(disk: Path, volume: Path) -> None:
    """After a power failure: nothing else shows that there were writes behind a snapshot of the last seconds."""
    ensemble = Ensemble(1, disk, ["--snapshot-entries", "20"])
    (node,) = ensemble.nodes
    put_apart(node, volume, "mount")
    with ensemble:
        with Client(node.native_host) as client:
            for _ in range(20):
                client.set("/", b"")
            wait_for(lambda: "snapshot at entry" in node.log_tail(), SECONDS, "a snapshot")
            client.create("/last")
        node.kill9()
        node.prefix = []
        backup = [FASTZK, "backup", node.data_dir, node.home / "backup"]
        for command in (node.command, backup, [*node_command(), "recover", "--yes", "--data-dir", node.data_dir]):
            assert "log: was a mount point, and nothing is mounted there now" in run(node, *command).stderr
        shutil.copytree(volume, node.data_dir / "log", dirs_exist_ok=True)
        assert "was a mount point" in run(node, *backup).stderr, "what a mount has covered may be old"
        (node.data_dir / "mounted").unlink()
        ensemble.restart(node)
        assert names(node) == {"last"}


def test_a_directory_that_is_mounted_on_itself_is_no_volume(disk: Path) -> None:
    """So systemd's ReadWritePaths has it, for the node and not for an operator's commands."""
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    put_apart(node, node.data_dir / "log", "mount")
    with ensemble:
        assert node.stop() == 0
        node.prefix = []
        done = run(node, FASTZK, "backup", node.data_dir, node.home / "backup")
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("volume", ["other device", "same device"], indirect=True)
def test_recover_does_not_begin_where_it_could_not_set_the_snapshots_aside(disk: Path, volume: Path) -> None:
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    put_apart(node, volume, "mount", "snapshots")
    with ensemble:
        assert node.stop() == 0
        before = sorted(os.listdir(node.data_dir))
        done = run(node, *node_command(), "recover", "--yes", "--data-dir", node.data_dir)
        assert "snapshots: is a mount point, and cannot be set aside" in done.stderr
        assert sorted(os.listdir(node.data_dir)) == before
