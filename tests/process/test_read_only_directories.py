"""Goal: a directory that takes no new file is named with its remedy, and before anything is changed or served where that can be.

Method: a real node that stands alone, without root's exemption from modes; `chmod 555`, as in a copy from a read-only medium."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.errors import FastzkError
from fastzk.testing.ensemble import Ensemble, Node, node_command, wait_for
from support.faults import ORDINARY

pytestmark = pytest.mark.process

SECONDS = 20
FASTZK = Path(sys.executable).with_name("fastzk")


@pytest.fixture
def node(disk: Path) -> Iterator[Node]:
    """It must start with its tree afterwards."""
    ensemble = Ensemble(1, disk, ["--snapshot-entries", "20"])
    (node,) = ensemble.nodes
    node.prefix = ORDINARY
    with ensemble:
        with Client(node.native_host) as client:
            client.create("/kept")
        yield node
        for name in ("log", "snapshots"):
            (node.data_dir / name).chmod(0o700)
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert client.exists("/kept")


def closed(directory: Path, mode: int = 0o555) -> str:
    """Gives the advice that is due."""
    directory.chmod(mode)
    return f"see `chmod u+rwx {directory}`"


def refusal(*command: str | Path) -> str:
    done = subprocess.run([*ORDINARY, *command], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode != 0
    return done.stderr


def test_a_node_that_could_make_no_segment_or_socket_does_not_start(node: Node) -> None:
    assert node.stop() == 0
    for name in ("log", "run"):
        advice = closed(node.data_dir / name)
        node.start()
        assert node.wait_end() == 2
        assert f"{advice}, or `chmod -R u+rwX` for all of the node's files" in node.log_tail()
        (node.data_dir / name).chmod(0o700)


def test_recover_changes_nothing(node: Node) -> None:
    assert node.stop() == 0
    before = sorted(node.data_dir.rglob("*"))
    for name in ("snapshots", "log"):
        advice = closed(node.data_dir / name)
        assert advice in refusal(*node_command(), "recover", "--yes", "--data-dir", node.data_dir)
        assert sorted(node.data_dir.rglob("*")) == before


def test_a_running_node_names_them(node: Node) -> None:
    with Client(node.native_host, timeout=1) as client:
        advice = closed(node.data_dir / "snapshots")
        for _ in range(20):
            client.set("/", b"")
        wait_for(lambda: advice in node.log_tail(), SECONDS, "a snapshot that is given up")
        advice = closed(node.data_dir / "log")
        with suppress(FastzkError):
            for _ in range(200):
                client.set("/", bytes(1_000_000))
    assert node.wait_end() == 1
    assert advice in node.log_tail()


def test_a_command_names_the_directory_that_is_in_the_way(tmp_path: Path) -> None:
    theirs = tmp_path / "version-2"
    theirs.mkdir()
    (theirs / "snapshot.1").touch()
    assert closed(theirs, 0o644) in refusal(FASTZK, "import-zookeeper", tmp_path, "--check")
    theirs.chmod(0o700)
