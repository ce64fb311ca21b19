"""Goal: a node with many znodes and a long log answers soon after its start, and blames nobody for the time that it takes.

Method: a real node whose directory holds 200,000 znodes in a snapshot, 50,000 blocks of log and 10,000 of them still to be
applied; killed and started three times.  The bound is for a machine that does much else, so it finds what grows with the square
of something, or a wait for a timeout; `bench/scenarios/restart.py` measures.  Clients also connect as soon as a node listens,
and see whether they are left to wait or turned away."""

import time
from contextlib import suppress
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.defs import CreateMode
from fastzk.testing.ensemble import Ensemble, Node, four_letter_word, wait_for
from fastzk.wire.records import Create
from support.aged import first_read, grow
from support.command import fastzk
from support.faults import HANG, Faults
from support.rawclient import RawClient

pytestmark = pytest.mark.process

ZNODES, BLOCKS, BEHIND = 200_000, 50_000, 10_000
SECONDS = 15  # 0.6 when nothing else runs


def test_a_node_with_many_znodes_and_a_long_log_answers_soon(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble:
        node = ensemble.nodes[0]
        assert node.stop() == 0
        grow(node.data_dir, ZNODES, BLOCKS, BEHIND)
        for _ in range(3):
            took_s = first_read(node)
            assert took_s < SECONDS
            node.kill9()


def first_connection(node: Node) -> RawClient:
    """Starts the node, and connects as soon as it listens."""

    def connected() -> RawClient | None:
        with suppress(ConnectionRefusedError):
            return RawClient(node.zk, timeout_s=SECONDS)
        return None

    node.start()
    found = wait_for(connected, SECONDS, "it to listen")
    assert found is not None
    return found


@pytest.mark.parametrize("is_member", [False, True])
def test_who_waits_for_the_only_voter_is_not_turned_away_just_before_it_serves(tmp_path: Path, is_member: bool) -> None:
    """Its workers are there before its first entry is committed; and who is turned away pauses, Java's client for a second."""
    ensemble = Ensemble(1, tmp_path, ["--workers", "1"])
    node, (host, port) = ensemble.nodes[0], ensemble.peers[0]
    node.command += ["--peers", f"1={host}:{port}"] if is_member else []
    with ensemble:
        assert node.stop() == 0
        grow(node.data_dir, 20_000, 5000, 5000)
        for _ in range(3):
            begin_s = time.monotonic()
            with first_connection(node) as raw:
                try:
                    raw.connect()
                except EOFError, ConnectionResetError:
                    assert time.monotonic() - begin_s >= 1, "it was turned away, though its node has not taken a second"
            node.kill9()


def test_an_observer_whose_only_voter_is_away_lets_nobody_wait_for_ever(tmp_path: Path) -> None:
    ensemble = Ensemble(2, tmp_path, ["--workers", "1"])
    node = ensemble.node(2)
    node.command[node.command.index("--peers") + 1] += ":observer"
    try:
        with first_connection(node) as raw, pytest.raises((EOFError, ConnectionResetError)):
            raw.connect()
        assert "not currently serving" in four_letter_word(node.zk, "srvr")
    finally:
        node.kill9()


def test_the_time_that_a_start_reads_for_is_none_without_a_leader(tmp_path: Path, shim: Path) -> None:
    """It takes as long as the shortest session lives: twice what a node waits for a leader before it says so."""
    ensemble = Ensemble(3, tmp_path, ["--workers", "1"])
    faults = {node.number: Faults(node, shim) for node in ensemble.nodes}
    with ensemble:
        leader, node = ensemble.leader(), ensemble.followers()[0]
        node.kill9()
        before = len(node.log_path.read_text())
        faults[node.number].begin("read", "/log/log.", HANG)
        node.start()
        wait_for(faults[node.number].is_hanging, SECONDS, "it to read its log")
        with RawClient(leader.zk) as raw, Client(leader.native_host) as client:
            raw.connect(timeout_ms=1)
            assert raw.call(Create("/silent", b"", OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL)).err == 0
            wait_for(lambda: not client.exists("/silent"), SECONDS, "a silent session to end")
        faults[node.number].end()
        ensemble.wait_all_serving()
        assert "waits for a leader" not in node.log_path.read_text()[before:]


def test_a_node_that_still_reads_is_not_taken_for_gone_and_says_that_it_ends(tmp_path: Path, shim: Path) -> None:
    ensemble = Ensemble(1, tmp_path, ["--workers", "1"])
    node = ensemble.node(1)
    faults = Faults(node, shim)
    with ensemble:
        node.kill9()
        faults.begin("read", "/log/log.", HANG)
        node.start()
        wait_for(faults.is_hanging, SECONDS, "it to read its log")
        told = fastzk(tmp_path, "status", node.zk_host, code=1).stdout
        assert "does not answer within 2 s, though its port is open: it may still read its snapshot" in told
        assert node.stop() == 0
        assert node.log_tail().endswith("node 1 ends as it was told to, amid a start\n")
