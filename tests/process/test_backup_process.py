"""Goal: what clients were told is done is there again after a backup was restored, and after a majority was lost; they come back by
themselves, and nobody believes in a lock that is gone.

Method: the pages docs/backup.md and docs/recovery.md, command by command, on real nodes with clients that stay."""

import contextlib
import errno
import os
import re
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

from fastzk.cli.backup import _spare_newer
from fastzk.node.admin.outside_query import read_newest
from fastzk.node.process import recover
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, Node, wait_for
from support.clients import kazoo_client
from support.command import PROGRAM, environment, fastzk
from support.growing import GrowingEnsemble
from support.runbook import Hosts, commands

pytestmark = [pytest.mark.process, pytest.mark.timeout(180)]
SESSION_S = 20.0


class Holder:
    """A client of ZooKeeper's protocol that has a lock, and hears what becomes of its session."""

    def __init__(self, hosts: str) -> None:
        self.client = KazooClient(hosts, timeout=SESSION_S, connection_retry=KazooRetry(max_tries=-1, delay=0.3, backoff=1))
        self.states: list[str] = []
        self.client.start(SERVE_S_MAX)
        self.client.create("/app/lock", b"held", ephemeral=True)
        self.client.add_listener(self.states.append)

    def check_back(self) -> None:
        """It is connected again, knows that its lock is gone, and can take it."""
        wait_for(lambda: KazooState.LOST in self.states and self.client.connected, SERVE_S_MAX, "the client to be back")
        assert self.client.retry(self.client.exists, "/app/lock") is None
        self.client.create("/app/lock", b"taken anew", ephemeral=True)
        self.close()

    def close(self) -> None:
        """Also where a test has failed: else it tries for ever, beside the next ones."""
        self.client.stop()
        self.client.close()


@contextlib.contextmanager
def load(node: Node) -> Iterator[list[str]]:
    """Writes one after the other meanwhile; gives the paths that were acknowledged."""
    client, is_over, acknowledged = KazooClient(node.zk_host), threading.Event(), []
    client.start(SERVE_S_MAX)

    def write() -> None:
        while not is_over.is_set():
            acknowledged.append(client.create(f"/load/{len(acknowledged):06}", b"x" * 100, makepath=True))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield acknowledged
    finally:
        is_over.set()
        thread.join()
        client.stop()
        client.close()


def test_a_backup_under_load_is_restored_as_the_manual_says(disk: Path, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    with GrowingEnsemble(3, disk) as ensemble:
        hosts = Hosts(ensemble, {"/backup": str(tmp_path), "127.0.0.1:2281": ensemble.node(1).native_host})
        with kazoo_client(ensemble.zk_hosts, SESSION_S) as client:
            client.create("/app/db", b"postgres://db1", makepath=True)
        holder = Holder(ensemble.zk_hosts)
        request.addfinalizer(holder.close)
        (_, backup), *others = [(number, command) for number, command in commands("backup.md")]
        with load(ensemble.node(2)) as acknowledged:
            wait_for(lambda: len(acknowledged) > 50, SERVE_S_MAX, "some load")
            before = len(acknowledged)
            wait_for(lambda: len(acknowledged) > 2 * before, SERVE_S_MAX, "node 1 to have stored those")
            hosts.do(1, backup)
        assert (tmp_path / "today").stat().st_mode & 0o777 == 0o600
        said = [hosts.do(number, command) for number, command in others]
        ensemble.wait_all_serving()
        with kazoo_client(ensemble.zk_hosts, SESSION_S) as client:
            there = sorted(client.get_children("/load"))
            assert there == [path.rpartition("/")[2] for path in acknowledged[: len(there)]], "the state of one moment"
            assert len(there) >= before
            assert client.get("/app/db")[0] == b"postgres://db1"
        holder.check_back()
        assert "/app/db\n" in said[-4]
        assert said[-3:] == ["postgres://db1", "", "0 created, 0 changed, 0 deleted\n"]
        assert '{"path": "/db", "data": "postgres://db1"' in (tmp_path / "app.json").read_text()
        assert ensemble.digest()


def test_a_majority_that_is_gone_is_replaced_as_the_manual_says(disk: Path, request: pytest.FixtureRequest) -> None:
    with GrowingEnsemble(3, disk) as ensemble:
        hosts = Hosts(ensemble, {})
        with kazoo_client(ensemble.zk_hosts, SESSION_S) as client:
            client.create("/app/db", b"postgres://db1", makepath=True)
        holder = Holder(ensemble.zk_hosts)
        request.addfinalizer(holder.close)
        ensemble.wait_all_serving()
        first, *others = ensemble.nodes
        wait_for(lambda: holder.client.exists("/app/lock"), SERVE_S_MAX, "the lock")
        for node in others:
            node.kill9()
        for number, command in commands("recovery.md"):
            if command.startswith("rm "):
                # The old member is back with its old data, and harms nobody.
                node = ensemble.node(number)
                node.start()
                wait_for(
                    lambda node=node: f"from node {node.number}: its data is of another" in first.log_path.read_text(),
                    30,
                    "it to be heard",
                )
                assert (node.mode(), first.mode()) == ("", "leader")
                node.kill9()
            hosts.do(number, command)
        ensemble.wait_all_serving()
        holder.check_back()
        first.kill9()
        with kazoo_client(",".join(node.zk_host for node in others), SESSION_S) as client:
            assert client.get("/app/db")[0] == b"postgres://db1"
        ensemble.restart(first)
        assert ensemble.digest()


def test_so_is_one_that_runs_and_has_lost_its_data(disk: Path) -> None:
    with GrowingEnsemble(3, disk) as ensemble:
        with kazoo_client(ensemble.node(1).zk_host, SESSION_S) as client:
            client.create("/app/db", b"postgres://db1", makepath=True)
        wait_for(lambda: ensemble.digest(), SERVE_S_MAX, "all nodes to have it")
        first, *others = ensemble.nodes
        for node in others:
            node.kill9()
        for node in others:
            shutil.rmtree(node.data_dir)
            node.start()
        for node in others:
            wait_for(lambda node=node: "itself does not count" in node.log_path.read_text(), SERVE_S_MAX, "it to say so")
        wait_for(lambda: not any(node.mode() for node in ensemble.nodes), SERVE_S_MAX, "nobody to serve")
        for node in others:
            node.stop()
        hosts = Hosts(ensemble, {})
        for number, command in commands("recovery.md"):
            hosts.do(number, command)
        ensemble.wait_all_serving()
        first.kill9()
        with kazoo_client(",".join(node.zk_host for node in others), SESSION_S) as client:
            assert client.get("/app/db")[0] == b"postgres://db1"


def test_a_node_that_was_not_restored_keeps_the_others_from_beginning_without_the_data(disk: Path, tmp_path: Path) -> None:
    with Ensemble(1, disk) as one:
        fastzk(tmp_path, "-s", one.native_hosts, "create", "/kept", "kept")
        data = subprocess.run([PROGRAM, "backup", str(one.node(1).data_dir)], capture_output=True, check=True).stdout
    three = Ensemble(3, disk)
    first, second, forgotten = three.nodes

    def restore(node: Node) -> None:
        command = [PROGRAM, "restore", "-", *node.command[1:]]
        assert b"begins with 5 znodes" in subprocess.run(command, input=data, capture_output=True, check=True).stdout

    try:
        cut_off = subprocess.run([PROGRAM, "restore", "-", *first.command[1:]], input=data[:-1], capture_output=True)
        assert (cut_off.returncode, b"standard input: offset" in cut_off.stderr, first.data_dir.exists()) == (1, True, False)
        restore(first)
        first.start()
        waits = "node 1 waits for 2, 3: the first start of an ensemble needs all its nodes, once\n"
        wait_for(lambda: waits in first.log_tail(), 30, "it to say for whom it waits")
        told = fastzk(tmp_path, "status", first.zk_host, code=1).stdout
        assert re.search(r"3 of 3 voters must be there: nothing is heard of node 2 at \S+, node 3 at \S+$", told, re.MULTILINE)
        second.start()
        forgotten.start()
        assert (second.wait_end(), forgotten.wait_end()) == (2, 2)
        assert f"and this node with nothing: empty {forgotten.data_dir}, `fastzk restore`" in forgotten.log_tail()
        assert first.mode() == ""
        for node in (second, forgotten):
            refused = subprocess.run([PROGRAM, "restore", "-", *node.command[1:]], input=data, capture_output=True)
            assert (refused.returncode, b"is not empty" in refused.stderr) == (1, True)
            node.data_dir.rename(node.home / "empty")
            restore(node)
            node.start()
        three.wait_all_serving()
        assert fastzk(tmp_path, "-s", three.native_hosts, "get", "/kept").stdout == "kept"
    finally:
        three.__exit__(None, None, None)


def restore_anew(node: Node, file: Path) -> None:
    """Ends a node, and starts it with the backup; what it had is in `former`, beside its data directory."""
    node.stop()
    shutil.rmtree(node.home / "former", ignore_errors=True)
    node.data_dir.rename(node.home / "former")
    fastzk(file.parent, "restore", str(file), *node.command[1:])
    node.start()


def test_a_second_restore_of_one_file_is_another_ensemble_than_the_first(disk: Path, tmp_path: Path) -> None:
    """They have one history.  Nodes of the first that run must not undo the second, nor one that returns keep it from electing."""
    file = tmp_path / "today"
    other = r"this one and node \d at \S+, node \d at \S+ are not of one ensemble, or not of one restore or import"
    with Ensemble(3, disk) as three:
        first, second, last = three.nodes

        def says_so(node: Node) -> bool:
            return bool(re.search(other, fastzk(tmp_path, "status", node.zk_host, code=1).stdout))

        fastzk(tmp_path, "backup", str(first.data_dir), str(file))
        for node in three.nodes:
            restore_anew(node, file)
        three.wait_all_serving()
        last.stop()  # it is replaced, and so no founder
        shutil.rmtree(last.data_dir)
        last.start()
        three.wait_all_serving()
        wait_for(lambda: "founding" in (last.data_dir / "soundness").read_text(), SERVE_S_MAX, "it to know the founders")
        with kazoo_client(last.zk_host, SESSION_S) as client:
            for number in range(50):
                client.create(f"/after-{number}")
        restore_anew(first, file)
        wait_for(lambda: "is of another restore of the same backup" in first.log_tail(), SERVE_S_MAX, "it to refuse the others")
        wait_for(lambda: says_so(first), SERVE_S_MAX, "it to name both")
        for node in (second, last):
            restore_anew(node, file)
        three.wait_all_serving()
        assert "after" not in fastzk(tmp_path, "-s", three.native_hosts, "ls", "/").stdout
        last.stop()
        shutil.rmtree(last.data_dir)
        (last.home / "former").rename(last.data_dir)
        last.start()
        wait_for(lambda: says_so(last), SERVE_S_MAX, "the one that is back to be alone")
        for node in (first, second):
            node.stop()
            node.start()
            wait_for(lambda: bool(first.mode() and second.mode()), SERVE_S_MAX, "the two to have a leader")
        assert says_so(last)


def test_restored_ones_name_who_was_forgotten_and_has_joined_the_old_ones(disk: Path, tmp_path: Path) -> None:
    file = tmp_path / "today"
    with Ensemble(3, disk) as three:
        first, second, last = three.nodes
        fastzk(tmp_path, "backup", str(first.data_dir), str(file))
        for node in (first, last):
            node.stop()
        shutil.rmtree(last.data_dir)
        last.start()
        wait_for(lambda: "is new to an ensemble that has been in use" in last.log_tail(), SERVE_S_MAX, "it to hear the old one")
        for node in (second, first):
            restore_anew(node, file)
        said = r"this one and node 3 at \S+ are not of one ensemble, or not of one restore or import"
        wait_for(lambda: re.search(said, fastzk(tmp_path, "status", first.zk_host, code=1).stdout), SERVE_S_MAX, "it to be named")
        restore_anew(last, file)
        three.wait_all_serving()


def test_two_that_were_both_recovered_are_not_told_as_one_ensemble(disk: Path, tmp_path: Path) -> None:
    now_s = time.time()  # in the same second, as by a script: then they lead in one epoch
    with Ensemble(3, disk) as three:
        first, second, _ = three.nodes
        for node in three.nodes:
            node.stop()
        for node in (first, second):
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(time, "time", lambda: now_s)
                assert recover.main([*node.command[1:], "--yes"]) == 0
            node.start()
            wait_for(lambda node=node: node.mode() == "leader", SERVE_S_MAX, "it to lead")
        told = fastzk(tmp_path, "status", first.zk_host, second.zk_host, code=1).stdout
        assert f"Several lead: {first.zk_host}, {second.zk_host}." in told
        assert "Several" not in fastzk(tmp_path, "status", first.zk_host, f"localhost:{first.zk[1]}").stdout


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_who_interrupts_a_restore_is_told_that_nothing_is_made(tmp_path: Path, number: signal.Signals) -> None:
    command = [PROGRAM, "restore", "-", "--data-dir", str(tmp_path / "new")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, env=environment(tmp_path)) as restoring:
        restoring.stdin.write(bytes(1 << 20))  # more than a pipe holds: it has begun to read
        restoring.stdin.flush()
        restoring.send_signal(number)
        said = restoring.communicate(timeout=SERVE_S_MAX)[1].decode()
    assert restoring.returncode == 128 + number
    assert said.strip() == f"fastzk: interrupted; {tmp_path}/new is not made: do this again before its node is started"


def test_one_worker_that_answers_is_enough_and_none_is_not(disk: Path, tmp_path: Path) -> None:
    with Ensemble(1, disk, ["--workers", "2"]) as ensemble:
        node = ensemble.node(1)
        wait_for(lambda: "worker 2 serves" in node.log_tail(), 30, "the second worker")
        for worker, code in zip(node.worker_pids(), (0, 1), strict=True):
            os.kill(worker, signal.SIGSTOP)
            told = fastzk(tmp_path, "backup", str(node.data_dir), str(tmp_path / "today"), code=code).stderr
            assert ("the newest writes may be missing" in told) == bool(code)


def test_what_is_taken_from_a_node_that_is_left_alone_is_told_as_old(ensemble: Ensemble, tmp_path: Path) -> None:
    """Nobody writes, so its log holds nothing that is not committed: its files do not show it."""
    alone, file = ensemble.leader(), tmp_path / "today"
    fastzk(tmp_path, "-s", alone.native_host, "create", "/kept", "kept")
    assert fastzk(tmp_path, "backup", str(alone.data_dir), str(file)).stderr == ""
    for node in ensemble.nodes:
        if node is not alone:
            node.kill9()
    wait_for(lambda: alone.mode() == "", 30, "it to see that it is alone")
    file.unlink()
    sockets = sorted((alone.data_dir / "run").iterdir())
    for command, target in (("backup", file), ("export-zookeeper", tmp_path / "zookeeper")):
        assert "the newest writes may be missing" in fastzk(tmp_path, command, str(alone.data_dir), str(target), code=1).stderr
    assert fastzk(tmp_path, "--data-dir", str(file), "get", "/kept").stdout == "kept"
    assert sorted((alone.data_dir / "run").iterdir()) == sockets
    alone.kill9()
    assert fastzk(tmp_path, "backup", str(alone.data_dir), str(file)).stderr == "", "who has ended a node knows it"


def failing_for(file: Path, pread, fd: int, size: int, offset: int) -> bytes:
    """os.pread() of a disk that cannot read one file."""
    if os.path.samestat(os.fstat(fd), file.stat()):
        raise OSError(errno.EIO, os.strerror(errno.EIO))
    return pread(fd, size, offset)


def test_a_node_that_is_down_replaces_no_newer_backup(disk: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    copy, file = tmp_path / "copy", tmp_path / "today"
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        fastzk(tmp_path, "-s", node.native_host, "create", "/old", "old")
        node.stop()
        shutil.copytree(node.data_dir, copy, ignore=shutil.ignore_patterns("run"))
        ensemble.restart(node)
        fastzk(tmp_path, "-s", node.native_host, "create", "/new", "new")
        node.stop()
        fastzk(tmp_path, "backup", str(node.data_dir), str(file))
    newer = file.read_bytes()
    assert "is a newer backup, and stays" in fastzk(tmp_path, "backup", str(copy), str(file), code=1).stderr
    with monkeypatch.context() as patch:
        patch.setattr(os, "pread", partial(failing_for, file, os.pread))
        with pytest.raises(OSError, match="Input/output error"):
            _spare_newer(file, read_newest(str(copy)))
    (copy / "vote").unlink()
    told = fastzk(tmp_path, "backup", str(copy), str(file), code=1).stderr
    assert ("the newest writes may be missing" in told, "is a newer backup, and stays" in told) == (True, True)
    assert (file.read_bytes(), list(tmp_path.glob(".today*"))) == (newer, [])
    for useless in (newer[:-1], b"no backup"):
        file.write_bytes(useless)
        fastzk(tmp_path, "backup", str(copy), str(file), code=1)
        assert fastzk(tmp_path, "--data-dir", str(file), "get", "/old").stdout == "old"
