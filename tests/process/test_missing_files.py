"""Goal: a node whose log or snapshots are removed while it runs says so, stores all anew, and starts with all that it has answered.

Method: a real node that stands alone, so that nobody can give anything back, and the commands of somebody who cleans up."""

import shutil
import subprocess
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = pytest.mark.process

OPTIONS = ["--snapshot-log-mib", "1", "--snapshots-kept", "2"]
VALUE = bytes(100_000)
COMMANDS = [
    "rm -f log/* snapshots/*",
    "rm -r log snapshots",
    "mv log old && mkdir log",
    "truncate -s 0 log/*",
    "truncate -s 0 snapshots/*",
    "gzip log/* && gunzip log/*",
    "cp -a log roomy && mv log old && ln -s roomy log",
]


def fill(client: Client, data_dir: Path) -> None:
    """Until the log's oldest segment has gone the usual way."""
    oldest = min(data_dir.glob("log/log.*"))
    wait_for(lambda: client.set("/", VALUE) and not oldest.exists(), 30, "old log to go")


@pytest.mark.parametrize("command", COMMANDS)
def test_what_a_start_needs_is_stored_anew(disk: Path, command: str) -> None:
    with Ensemble(1, disk, ["--snapshot-entries", "20"]) as ensemble:
        (node,) = ensemble.nodes
        with Client(node.native_host) as client:
            made = [client.create("/n", sequence=True) for _ in range(22)]
            wait_for(lambda: "snapshot at entry" in node.log_tail(), 30, "a snapshot")
            subprocess.run(command, shell=True, cwd=node.data_dir, check=True)
            made.append(client.create("/meanwhile"))
            wait_for(lambda: "all that the removed files held is on the disk again" in node.log_tail(), 30, "the node to say so")
            made.append(client.create("/afterwards"))
        assert node.log_tail().count("is gone, and a start needs it") == 1
        node.kill9()
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert all(client.exists(path) for path in made)


def test_a_node_does_not_end_of_an_old_segment_that_it_cannot_remove_any_more(disk: Path) -> None:
    with Ensemble(1, disk, OPTIONS) as ensemble, Client(ensemble.native_hosts) as client:
        (node,) = ensemble.nodes
        engine = node.engine_pid()
        fill(client, node.data_dir)
        min(node.data_dir.glob("log/log.*")).unlink(missing_ok=True)
        fill(client, node.data_dir)
        assert node.engine_pid() == engine


@pytest.mark.parametrize("writes", [0, 40], ids=["at once", "behind some segments more"])
def test_a_node_that_is_stopped_meanwhile_ends_when_all_is_stored(disk: Path, writes: int) -> None:
    with Ensemble(1, disk, OPTIONS) as ensemble:
        (node,) = ensemble.nodes
        with Client(node.native_host) as client:
            fill(client, node.data_dir)
            command = "mkdir old && mv log snapshots old && until rm -rf old; do :; done"
            subprocess.run(command, shell=True, cwd=node.data_dir, check=True)
            for call in [client.set_async("/", VALUE) for _ in range(writes)]:
                call.get()
            last = client.set("/", b"last")
        assert node.stop() == 0
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert client.get("/") == (b"last", last)


def test_a_long_segment_that_is_emptied_and_written_on_is_noticed(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        (node,) = ensemble.nodes
        with Client(node.native_host) as client:
            made = [client.create("/n", VALUE, sequence=True) for _ in range(10)]
            subprocess.run("truncate -s 0 log/*", shell=True, cwd=node.data_dir, check=True)
            made.append(client.create("/meanwhile"))
        assert node.stop() == 0
        assert "has been emptied or replaced" in node.log_tail()
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert all(client.exists(path) for path in made)


@pytest.mark.parametrize("is_stopped", [False, True], ids=["left running", "stopped at once"])
def test_a_node_does_not_go_on_with_a_copy_of_its_directory(disk: Path, is_stopped: bool) -> None:
    with Ensemble(1, disk) as ensemble:
        (node,) = ensemble.nodes
        copy, former = node.data_dir.with_name("copy"), node.data_dir.with_name("former")
        shutil.copytree(node.data_dir, copy, ignore=shutil.ignore_patterns("run"))
        with Client(node.native_host) as client:
            client.create("/behind the copy")
        node.data_dir.rename(former)
        copy.rename(node.data_dir)
        if is_stopped:
            assert node.stop() == 2
        wait_for(lambda: "is another directory than the one" in node.log_tail(), 10, "the node to say so")
        node.kill9()
        shutil.rmtree(node.data_dir)
        former.rename(node.data_dir)
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert client.exists("/behind the copy")
