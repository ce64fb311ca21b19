"""Goal: a file that cannot be looked up is not taken for one that is gone: nothing is given up for it, and the cause is named.

Method: a real node that stands alone; stat(2) fails by a shim (faults.c), as on a volume that is away for a while, or by a mode."""

import errno
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.storage.stored_state import StateDamaged, read_state
from fastzk.testing.ensemble import Ensemble, Node, wait_for
from support.command import PROGRAM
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


def run(*command: str | Path) -> subprocess.CompletedProcess:
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)


def recover(node: Node) -> subprocess.CompletedProcess:
    return run(*node.command[: node.command.index("--id")], "recover", "--yes", "--data-dir", node.data_dir)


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


def test_recover_puts_nothing_that_was_given_up_in_the_place_of_newer_data(scene: tuple[Node, Faults]) -> None:
    node, faults = scene
    assert node.stop() == 0
    (node.data_dir / "next").mkdir()
    (node.data_dir / "next" / "identity").touch()
    faults.begin("stat", "/data/identity", errno.EIO)
    done = recover(node)
    faults.end()
    assert "identity: Input/output error" in done.stderr
    assert [each.name for each in (node.data_dir / "next").iterdir()] == ["identity"]


def test_no_new_tree_begins_below_the_old_one(scene: tuple[Node, Faults]) -> None:
    node, faults = scene
    assert node.stop() == 0
    file = node.home / "zoo.cfg"
    file.write_text(f"dataDir={node.data_dir}\nclientPortAddress=127.0.0.1\nclientPort={node.zk[1]}\n")
    faults.begin("stat", "/data/identity", errno.EIO)
    done = run(*node.command[: node.command.index("--id")], file)
    faults.end()
    assert "identity: cannot be looked up (Input/output error)" in done.stderr
    assert not (node.data_dir / "fastzk").exists()


def test_an_export_takes_no_directory_for_new_that_holds_something(scene: tuple[Node, Faults]) -> None:
    node, faults = scene
    assert node.stop() == 0
    (target := node.home / "target").mkdir()
    (target / "log.1").touch()
    *with_shim, program = node.command[: node.command.index("--id")]
    faults.begin("stat", "/target", errno.EIO)
    done = run(*with_shim, Path(program).with_name("fastzk"), "export-zookeeper", node.data_dir, target)
    faults.end()
    assert f"{target}: Input/output error" in done.stderr
    assert [each.name for each in target.iterdir()] == ["log.1"]


@pytest.mark.parametrize(
    ("name", "line"),
    [
        ("ca.key", "cert node one --dir {}"),
        ("ca.key", "cert ca --renew --dir {}"),
        ("ca.crt", "cert ca --renew --dir {}"),
        ("version-2", "import-zookeeper {} --check"),
    ],
)
def test_a_command_names_the_file_that_it_cannot_look_up(tmp_path: Path, shim: Path, name: str, line: str) -> None:
    assert run(PROGRAM, "cert", "ca", "--dir", tmp_path).returncode == 0
    (fault := tmp_path / "fault").write_text(f"stat /{name} {errno.EIO} 0\n")
    done = run("env", f"LD_PRELOAD={shim}", f"FASTZK_FAULT={fault}", PROGRAM, *line.format(tmp_path).split())
    assert f"{name}: Input/output error" in done.stderr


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
        with pytest.raises(StateDamaged, match=said):  # for backup and export
            read_state(str(node.data_dir))
        link.unlink()
        away.rename(link)
