"""Goal: a file that cannot be looked up is not taken for one that is gone: nothing is given up for it, and the cause is named.

Method: a real node that stands alone; stat(2) fails by a shim (faults.c), as on a volume that is away for a while, or by a mode."""

import errno
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble, Node, wait_for
from support.faults import ORDINARY, Faults

pytestmark = pytest.mark.process

SECONDS = 20


@pytest.fixture
def scene(disk: Path, shim: Path) -> Iterator[tuple[Node, Faults]]:
    """A node with a snapshot and a write behind it, which it must start with afterwards."""
    ensemble = Ensemble(1, disk, ["--snapshot-entries", "20"])
    (node,) = ensemble.nodes
    node.prefix, faults = ORDINARY, Faults(node, shim)
    with ensemble:
        with Client(node.native_host) as client:
            for _ in range(20):
                client.set("/", b"")
            wait_for(lambda: "snapshot at entry" in node.log_tail(), SECONDS, "a snapshot")
            client.create("/last")
        yield node, faults
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert client.exists("/last")


def recover(node: Node) -> subprocess.CompletedProcess:
    command = [*node.command[: node.command.index("--id")], "recover", "--yes", "--data-dir", node.data_dir]
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)


def test_a_start_ends_with_the_cause(scene: tuple[Node, Faults]) -> None:
    node, faults = scene
    assert node.stop() == 0
    for name in ("log", "snapshots", "vote", "members", "soundness", "history", "rules"):
        faults.begin("stat", f"/data/{name}", errno.EIO)
        node.start()
        assert node.wait_end() != 0
        assert f"/data/{name}: input/output error" in node.log_tail().lower()
    faults.end()


def test_recover_gives_up_no_log(scene: tuple[Node, Faults]) -> None:
    node, faults = scene
    assert node.stop() == 0
    faults.begin("stat", "/data/log", errno.EIO)
    done = recover(node)
    faults.end()
    assert (done.returncode, done.stderr) == (2, f"fastzk-node: {node.data_dir}/log: Input/output error\n"), done.stdout


@pytest.mark.parametrize("part", ["log", "snapshots/"])
def test_a_running_node_says_so_and_goes_on(scene: tuple[Node, Faults], part: str) -> None:
    node, faults = scene
    faults.begin("stat", f"/data/{part}", errno.EIO)
    wait_for(lambda: "cannot be looked up (Input/output error)" in node.log_tail(), SECONDS, "the node to say so")
    with Client(node.native_host) as client:
        client.create("/meanwhile")
    faults.end()
    wait_for(lambda: "can be looked up again" in node.log_tail(), SECONDS, "the node to say so")
    assert node.stop() == 0
    assert "is gone" not in node.log_tail()


@pytest.mark.parametrize("name", ["log", "snapshots"])
def test_a_directory_that_may_not_be_entered_is_named(scene: tuple[Node, Faults], name: str) -> None:
    node, _ = scene
    closed = node.data_dir / name
    advice = f"see `chmod u+rwx {closed}`"
    closed.chmod(0o644)
    wait_for(lambda: advice in node.log_tail(), SECONDS, "the node to say so")
    node.stop()
    assert "is gone" not in node.log_tail()
    node.log_path.write_text("")
    node.start()
    assert node.wait_end() == 2
    assert advice in node.log_tail()
    closed.chmod(0o700)


def test_a_link_to_a_volume_that_is_not_mounted_is_named(scene: tuple[Node, Faults]) -> None:
    node, _ = scene
    assert node.stop() == 0
    for link in (node.data_dir, node.data_dir / "log", node.data_dir / "snapshots"):
        away = link.rename(node.home / "away")
        link.symlink_to("volume")
        said = f"{link}: is a link to volume, which is not there"
        node.start()
        assert node.wait_end() == 2
        assert said in node.log_tail()
        assert said in recover(node).stderr
        link.unlink()
        away.rename(link)
