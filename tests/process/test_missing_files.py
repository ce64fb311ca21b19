"""Goal: a node whose log or snapshots are removed while it runs says so, stores all anew, and starts with all that it has answered.

Method: a real node that stands alone, so that nobody can give anything back, and the commands of somebody who cleans up."""

import shutil
import subprocess
import time
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble, wait_for
from support.copies import copy_while_it_runs
from support.faults import ORDINARY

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
        copy_while_it_runs(node.data_dir, copy)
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


def find(directories, expression: str) -> bytes:
    """A node may rename a file meanwhile."""
    return subprocess.check_output(["find", *directories, "-ignore_readdir_race", *expression.split()])


def make_old(*directories: Path) -> None:
    find(directories, "-exec touch -ch -d 2020-01-01 {} +")


def touching_often(ensemble: Ensemble, tmp_path: Path) -> Ensemble:
    (tmp_path / "sitecustomize.py").write_text("import fastzk.limits\nfastzk.limits.FILE_TIMES_MS = 500\n")
    for node in ensemble.nodes:
        node.environment["PYTHONPATH"] = str(tmp_path)
    return ensemble


def is_young(path: Path) -> bool:
    return path.stat().st_mtime > time.time() - 3600


@pytest.mark.parametrize(("count", "job"), [(3, "-type f -delete"), (1, "-exec rm -rf {} +")], ids=["files", "all"])
def test_a_job_that_removes_what_is_old_takes_nothing_for_good(disk: Path, tmp_path: Path, count: int, job: str) -> None:
    with touching_often(Ensemble(count, disk), tmp_path) as ensemble:
        directories = [node.data_dir for node in ensemble.nodes]
        with Client(ensemble.native_hosts) as client:
            client.create("/long ago")
        wait_for(lambda: all((each / "history").exists() for each in directories), 10, "the last small file")
        ensemble.digest()
        make_old(*directories)
        wait_for(lambda: not find(directories, "-mtime +7 ! -path */data/log/*"), 10, "all but the log to be young")
        find(directories, f"-mtime +7 {job}")
        assert [node.stop() for node in ensemble.nodes] == [0] * count
        for node in ensemble.nodes:
            node.start()
        ensemble.wait_all_serving()
        with Client(ensemble.native_hosts) as client:
            assert client.exists("/long ago")


def test_a_start_makes_the_small_files_young_and_no_others(disk: Path) -> None:
    with Ensemble(1, disk, ["--snapshot-entries", "20"]) as ensemble:
        (node,) = ensemble.nodes
        with Client(node.native_host) as client:
            wait_for(lambda: client.set("/", b"") and "snapshot at entry" in node.log_tail(), 30, "a snapshot")
        assert node.stop() == 0
        others = [node.data_dir / "notes", max(node.data_dir.glob("snapshots/*"))]
        others[0].touch()
        make_old(node.data_dir)
        ensemble.restart(node)
        wait_for(lambda: is_young(node.data_dir / "identity"), 10, "the identity to be young")
        assert node.stop() == 0
        assert not any(map(is_young, others))


def test_a_file_whose_time_cannot_be_set_is_named_and_hinders_nothing(disk: Path, tmp_path: Path) -> None:
    with touching_often(Ensemble(1, disk), tmp_path) as ensemble:
        (node,) = ensemble.nodes
        lock = node.data_dir / "lock"
        lock.unlink()
        lock.symlink_to("lock")  # too much even for root
        wait_for(lambda: "a file's time cannot be set" in node.log_tail(), 10, "the node to say so")
        assert str(lock) in node.log_tail()
        make_old(node.data_dir / "rules")  # which nothing else writes
        wait_for(lambda: is_young(node.data_dir / "rules"), 10, "the rules to be young")
        assert node.stop() == 0


def test_what_leads_a_zoo_cfg_to_the_data_is_made_young_too(disk: Path) -> None:
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    above = node.home / "dataDir"
    above.mkdir(parents=True)
    node.data_dir.mkdir()
    (above / "fastzk").symlink_to(node.data_dir)
    (above / "myid").write_text("1\n")
    (node.home / "zoo.cfg").write_text(f"dataDir={above}\nclientPort={node.zk[1]}\nadmin.enableServer=false\n")
    node.command[-2:] = ["--config", str(node.home / "zoo.cfg")]
    make_old(above)
    with ensemble:
        wait_for(lambda: not find([above], "-mtime +7"), 10, "all to be young")


@pytest.mark.parametrize("closed", ["above/data", "above"])
def test_a_directory_that_may_not_be_entered_is_not_said_to_be_gone(disk: Path, closed: str) -> None:
    ensemble = Ensemble(1, disk)
    (node,) = ensemble.nodes
    node.command[-1] = str(node.home / "above/data")
    node.prefix = ORDINARY
    with ensemble:
        with Client(node.native_host) as client:
            client.create("/kept")
        (node.home / closed).chmod(0o644)
        assert node.wait_end() == 2
        node.start()
        assert node.wait_end() == 2
        (node.home / closed).chmod(0o700)
        assert node.log_tail().count(f"cannot be entered for lack of permission: see `chmod u+rwx {node.home / closed}`") == 2
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert client.exists("/kept")


def test_a_save_that_fails_in_a_copy_of_the_directory_is_told_by_its_cause(disk: Path, tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text("import fastzk.node.engine.missing_files as m\nm.LOOK_MS = 600_000\n")
    ensemble = Ensemble(1, disk, ["--snapshot-entries", "20"])
    (node,) = ensemble.nodes
    node.environment["PYTHONPATH"] = str(tmp_path)
    copy, link = node.home / "copy", node.home / "link"
    copy.mkdir(parents=True)
    (node.home / "former").mkdir()
    node.data_dir.symlink_to("former")
    link.symlink_to("copy")
    with ensemble, Client(node.native_host) as client:
        wait_for(lambda: client.set("/", b"") and "snapshot at entry" in node.log_tail(), 30, "its first look to be over")
        shutil.copy(node.data_dir / "identity", copy)  # and not the vote, which is saved soon after a write
        link.rename(node.data_dir)
        client.create_async("/a")
        assert node.wait_end() == 2
        assert "is another directory than the one" in node.log_tail()
