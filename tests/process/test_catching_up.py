"""Goal: writes go on while a node catches up, whatever the leader's disk does with the snapshot or the log that it needs.

Method: real nodes, of which one is far behind.  A lease on the leader's snapshot makes its open(2) wait as a disk does that
hangs; a directory in its place makes it fail.  Its log is open already, so there a shim (faults.c) makes the reads wait."""

import fcntl
import os
import re
import shutil
import signal
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.limits import SNAPSHOTS_KEPT
from fastzk.raft.settings import Limits
from fastzk.storage.snapshots import PARTIAL
from fastzk.testing.ensemble import Ensemble, Node, four_letter_word, wait_for
from support.faults import HANG, Faults
from support.first_segment import last_segment, leave_first_segment

pytestmark = pytest.mark.process

SECONDS = 20
VALUE = bytes(300_000)  # four of them bring a snapshot, and fill a file of the log


def snapshots(node: Node) -> list[Path]:
    return sorted((node.data_dir / "snapshots").glob("snapshot.????????????????"))


@pytest.fixture
def scene(tmp_path: Path) -> Iterator[tuple[Ensemble, Client, Node]]:
    """The nodes, a client of their leader, and the one that does not run and will need a snapshot."""
    with Ensemble(3, tmp_path, ["--snapshot-log-mib", "1", "--balance", "off"]) as nodes:
        first, (behind, other) = nodes.leader(), nodes.followers()
        behind.stop()
        shutil.rmtree(behind.data_dir)
        # A leader that has heard of it would open a snapshot for it before it is back, and so before a test has spoilt that.
        first.stop()
        first.start()
        nodes.wait_serving([first, other])
        leader = nodes.leader()
        with Client(leader.native_host) as client:
            client.create("/large")
            for taken in range(1, SNAPSHOTS_KEPT + 1):
                for _ in range(4):
                    client.set("/large", VALUE)
                wait_for(lambda n=taken: leader.log_path.read_text().count("snapshot at entry") == n, SECONDS, "a snapshot")
            wait_for(lambda: not (leader.data_dir / "log" / f"log.{1:016x}").exists(), SECONDS, "the log's first file to go")
            yield nodes, client, behind


@contextmanager
def hanging_open(path: Path) -> Iterator[Callable[[], bool]]:
    with path.open("r+b") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # SIGIO would end this process
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK


@contextmanager
def hanging_reads(faults: Faults, path: Path) -> Iterator[Callable[[], bool]]:
    faults.begin("read", path.name, HANG)
    try:
        yield faults.is_hanging
    finally:
        faults.end()


def write_while_it_hangs(nodes: Ensemble, client: Client, behind: Node, hanging: AbstractContextManager) -> None:
    """The same leader goes on; and the node gets level when the file is to be had."""
    leader, epoch = nodes.leader(), client.set("/large", b"").mzxid >> 32
    with hanging as is_waited_for:
        behind.start()
        wait_for(is_waited_for, SECONDS, "the leader to ask for it")
        for number in range(100):
            assert client.set("/large", b"%d" % number).mzxid >> 32 == epoch
    nodes.wait_all_serving()
    assert nodes.digest()
    assert nodes.leader() is leader


def test_writes_go_on_while_the_snapshot_for_a_follower_does_not_come_from_the_disk(scene: tuple[Ensemble, Client, Node]) -> None:
    write_while_it_hangs(*scene, hanging_open(snapshots(scene[0].leader())[-1]))


def test_writes_go_on_while_the_log_for_a_follower_does_not_come_from_the_disk(tmp_path: Path, shim: Path) -> None:
    nodes = Ensemble(3, tmp_path, ["--balance", "off"])
    faults = {node.number: Faults(node, shim) for node in nodes.nodes}
    with nodes:
        leader, behind = nodes.leader(), nodes.followers()[0]
        leave_first_segment(nodes)
        behind.stop()
        lacked = last_segment(leader)
        with Client(leader.native_host) as client:
            client.create("/large")
            for _ in range(Limits().window_bytes_max // len(VALUE) + 10):  # more than it keeps in memory, or in a file
                client.set("/large", VALUE)
            write_while_it_hangs(nodes, client, behind, hanging_reads(faults[leader.number], lacked))


def test_a_snapshot_that_cannot_be_opened_ends_no_leader(scene: tuple[Ensemble, Client, Node]) -> None:
    nodes, client, behind = scene
    leader, epoch = nodes.leader(), client.last_zxid >> 32
    newest = snapshots(leader)[-1]
    (leader.home / "link").symlink_to(leader.home)
    (leader.home / "link").replace(newest)  # in one step: one that is gone would be taken anew
    behind.start()
    nodes.wait_all_serving()
    assert nodes.digest()
    assert client.set("/large", b"").mzxid >> 32 == epoch
    assert f"{newest} cannot be read (Is a directory)" in leader.log_path.read_text()


def test_a_node_that_fetches_a_snapshot_tells_how_far_it_is(scene: tuple[Ensemble, Client, Node], shim: Path) -> None:
    nodes, _, behind = scene
    faults = Faults(behind, shim)
    faults.begin("write", PARTIAL, HANG)
    behind.start()
    wait_for(faults.is_hanging, SECONDS, "a first piece")
    told = wait_for(
        lambda: re.search(r"a snapshot: 0 of (\S+) bytes have come", four_letter_word(behind.zk, "envi")), SECONDS, "it"
    )
    assert told[1] == f"{snapshots(nodes.leader())[-1].stat().st_size:,}"
    faults.end()
    nodes.wait_all_serving()
    anew = behind.log_path.read_text().partition("a snapshot has been fetched")[2]
    assert "reads its snapshot and its log" in anew
    fetched = snapshots(behind)[0]
    assert f"; begins with {fetched.name} and the log from log.{int(fetched.suffix[1:], 16) + 1:016x} on" in anew
    assert "; begins with no snapshot and no log" in behind.log_path.read_text()


def test_a_node_that_starts_alone_says_who_is_missing_and_at_its_end_how_far_its_log_goes(tmp_path: Path) -> None:
    with Ensemble(3, tmp_path) as nodes:
        node = nodes.leader()
        with Client(node.native_host) as client:
            client.create("/kept")
        for each in nodes.nodes:
            each.kill9()
        node.start()
        wait_for(lambda: node.log_path.read_text().count(": log up to ") == 2, SECONDS, "its engine")
        wait_for(lambda: "waits for a leader" in node.log_path.read_text().rpartition(": log up to ")[2], SECONDS, "it to say so")
        wait_for(lambda: "nothing is heard of node" in four_letter_word(node.zk, "envi"), 1, "it to name them, too")
        assert node.stop() == 0
        log = node.log_path.read_text()
        assert f"; its log goes on to {re.findall(r'last zxid (0x[0-9a-f]+)', log)[-1]}, " in log


def test_a_node_that_gets_the_log_tells_how_much_is_to_come(tmp_path: Path, shim: Path) -> None:
    with Ensemble(3, tmp_path, ["--balance", "off"]) as nodes:
        leader, behind = nodes.leader(), nodes.followers()[0]
        faults, writes = Faults(behind, shim), Limits().window_bytes_max // len(VALUE) + 10  # more than is on its way at once
        with Client(leader.native_host) as client:
            client.create("/large")
            for _ in range(writes):  # that it has, and which are not to be counted
                client.set("/large", b"")
            nodes.digest()
            behind.stop()
            for _ in range(writes):
                client.set("/large", VALUE)
        faults.begin("fdatasync", "/log/", HANG, skip=3)
        behind.start()
        wait_for(faults.is_hanging, SECONDS, "its log to wait for the disk")

        def to_come() -> int:
            told = re.search(r": (\d+) (?:write is|writes are) still to be applied", four_letter_word(behind.zk, "envi"))
            return int(told[1]) if told else 0

        wait_for(lambda: 0 < to_come() <= writes + 1, SECONDS, "it to count no more than it has missed, with the session's end")
        faults.end()
        nodes.wait_all_serving()


def test_the_others_say_that_a_follower_hangs_and_it_blames_nobody(tmp_path: Path) -> None:
    with Ensemble(3, tmp_path) as nodes:
        hanging, other = nodes.followers()
        others = (nodes.leader(), other)
        os.kill(hanging.engine_pid(), signal.SIGSTOP)
        try:
            missed = f"node {hanging.number} has not been heard for seconds"
            wait_for(lambda: all(missed in node.log_tail() for node in others), SECONDS, "both to miss it")
        finally:
            os.kill(hanging.engine_pid(), signal.SIGCONT)
        wait_for(lambda: all(f"node {hanging.number} is heard again" in node.log_tail() for node in others), SECONDS, "its return")
        assert "has not been heard" not in hanging.log_tail()
