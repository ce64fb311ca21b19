"""Goal: nodes can be restarted in turn while clients write: the leader hands over before it ends, nobody waits for an election,
and no session ends.

Method: three real nodes, and three clients that write one after the other, each of which prefers another node.  Each node gets
SIGTERM and is started again once.  What counts is the longest time in which none of the clients was answered; the bound is
generous, since the machine may be loaded: on an idle one it is about 0.1 s (`-s` prints it)."""

import contextlib
import itertools
import os
import re
import signal
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.protocol.states import KazooState

from fastzk import Client, limits
from fastzk.defs import ClientState
from fastzk.errors import ConnectionLoss
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = pytest.mark.process
GAP_S_MAX = 2.0
WRITES_S_MAX = 30.0


class Writer:
    """A client that writes for as long as it is let, and notes when it was answered."""

    def __init__(self, ensemble: Ensemble, number: int) -> None:
        hosts = [node.zk_host for node in ensemble.nodes]
        self.path = f"/writer-{number}"
        self.answered_s: list[float] = []
        self.states: list[str] = []
        self.client = KazooClient(",".join(hosts[number:] + hosts[:number]), timeout=10, randomize_hosts=False)
        self.client.add_listener(self.states.append)
        self.client.start(20)
        self.client.create(self.path, b"")
        self._is_ending = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        for count in itertools.count():
            if self._is_ending.is_set():
                return
            try:
                self.client.set(self.path, b"%d" % count)
            except KazooException:
                continue  # its own connection was cut: whether it was written is not known
            self.answered_s.append(time.monotonic())

    def end(self) -> None:
        self._is_ending.set()
        self._thread.join()
        self.client.stop()
        self.client.close()


def test_native_clients_do_not_hear_of_a_rolling_restart(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each node sends them on before it ends."""
    monkeypatch.setattr(limits, "CONNECT_S_MIN", 5.0)  # to the next node, on a machine that other tests keep busy
    states: list[ClientState] = []
    is_enough = threading.Event()

    def write(client: Client, path: str) -> int:
        client.ensure_path(path)
        for number in itertools.count():
            assert client.set(path, b"", version=number).version == number + 1, "a write is lost or doubled"
            if is_enough.is_set():
                return number + 1
        raise AssertionError("numbers do not end")

    with Ensemble(3, tmp_path) as ensemble, contextlib.ExitStack() as held, ThreadPoolExecutor() as pool:
        clients = [held.enter_context(Client(ensemble.native_hosts, timeout=20.0)) for _ in range(9)]
        sessions = [client.client_id for client in clients]
        for client in clients:
            client.add_listener(states.append)
        clients[0].ensure_path("/0")
        writing = [pool.submit(write, client, f"/{number}") for number, client in enumerate(clients[:3])]
        try:
            for number, node in enumerate(ensemble.nodes, 1):
                # Nodes that have just been started need a moment to hear of each other.
                wait_for(lambda number=number: clients[0].get("/0")[1].version > 100 * number, WRITES_S_MAX, "some writes")
                assert node.stop() == 0
                ensemble.restart(node)
                ensemble.wait_all_serving()
        finally:
            is_enough.set()
        assert all(each.result() for each in writing)
        assert [client.client_id for client in clients] == sessions
        assert ClientState.SUSPENDED not in states


def test_reads_between_pipelined_writes_outlast_a_rolling_restart(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that ends answers them, unless a busy disk takes too long; at another one they might show the writes behind them."""
    monkeypatch.setattr(limits, "CONNECT_S_MIN", 5.0)
    lost: list[int] = []
    is_enough = threading.Event()

    def pipeline(client: Client, path: str) -> None:
        under_way = deque()
        for version in itertools.count():
            under_way.append((version, client.get_async(path), client.set_async(path, b"", version=version)))
            if len(under_way) > 20:
                expected, read, written = under_way.popleft()
                assert written.get().version == expected + 1
                try:
                    assert read.get()[1].version == expected
                except ConnectionLoss:
                    lost.append(expected)
            if is_enough.is_set():
                return

    def go_on() -> None:
        """Until all that was on its way is answered, and nodes that have just been started have heard of each other."""
        version, until_s = client.get("/a")[1].version + 100, time.monotonic() + 1.0
        wait_for(lambda: piping.done() or (time.monotonic() > until_s and client.get("/a")[1].version > version), 30.0, "writes")

    with Ensemble(3, tmp_path) as ensemble, Client(ensemble.native_hosts, timeout=20.0) as client, ThreadPoolExecutor() as pool:
        client.create("/a")
        piping = pool.submit(pipeline, client, "/a")
        try:
            go_on()
            for _ in range(3):
                (node,) = (node for node in ensemble.nodes if node.native_host.endswith(f":{client.server_info().port}"))
                began_s = time.monotonic()
                assert node.stop() == 0
                was_slow = time.monotonic() - began_s > limits.LEAVE_S_MAX
                ensemble.restart(node)
                ensemble.wait_all_serving()
                go_on()
                assert was_slow or not lost
                lost.clear()
        finally:
            is_enough.set()
        piping.result()


def test_who_stops_as_its_node_dies_ends_its_session_at_another(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "CLOSE_ELSEWHERE_S", 15.0)  # on a machine that other tests keep busy
    with Ensemble(3, tmp_path) as ensemble:
        with Client(ensemble.native_hosts, timeout=40.0, randomize_hosts=False) as client:
            client.create("/mine", ephemeral=True)
            ensemble.node(1).kill9()
            last = client.create_async("/last")
        assert last.get() == "/last"
        with Client(ensemble.native_hosts, linearizable=True) as client:
            assert sorted(client.get_children("/")) == ["last", "zookeeper"]


def test_who_stops_as_its_leader_dies_waits_for_a_node_that_is_behind(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As all followers are until the next leader has committed, if the last one died behind its answer."""
    monkeypatch.setattr(limits, "CLOSE_ELSEWHERE_S", 30.0)
    with Ensemble(3, tmp_path) as ensemble, ThreadPoolExecutor() as pool:
        leader, behind = ensemble.leader(), ensemble.followers()[0]
        with Client([leader.native_host, behind.native_host], timeout=40.0, randomize_hosts=False, follow_members=False) as client:
            os.kill(engine := behind.engine_pid(), signal.SIGSTOP)
            try:
                client.create("/mine", ephemeral=True)
                leader.kill9()
                stopping = pool.submit(client.stop)
                wait_for(lambda: re.search("was sent away|closes its clients", behind.log_tail()), 15.0, "a refusal")
            finally:
                os.kill(engine, signal.SIGCONT)
            stopping.result()
        with Client(ensemble.native_hosts, linearizable=True) as client:
            assert client.get_children("/") == ["zookeeper"]


def test_a_rolling_restart_stops_nobody_and_ends_no_session(tmp_path: Path) -> None:
    with Ensemble(3, tmp_path) as ensemble:
        writers = [Writer(ensemble, number) for number in range(3)]
        try:
            for node in ensemble.nodes:
                assert node.stop() == 0
                ensemble.restart(node)
                ensemble.wait_all_serving()
        finally:
            for writer in writers:
                writer.end()
        every = sorted(itertools.chain(*(writer.answered_s for writer in writers)))
        gap_s = max(after - before for before, after in itertools.pairwise(every))
        own = [max(b - a for a, b in itertools.pairwise(writer.answered_s)) for writer in writers]
        print(f"{len(every)} writes; longest gap {gap_s * 1000:.0f} ms; of each client {[f'{each * 1000:.0f} ms' for each in own]}")
        assert gap_s < GAP_S_MAX
        assert all(KazooState.LOST not in writer.states[:-1] for writer in writers), "a session has ended"
        assert ensemble.digest()
