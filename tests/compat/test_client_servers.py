"""Goal: the native client's session lives through servers that go and come back.
Method: real workers and nodes that are killed and started again; sessions that are stolen, closed or left to expire."""

import queue
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.data import CREATOR_ALL_ACL, WatchedEvent
from fastzk.defs import ClientState, EventType, KeeperState
from fastzk.errors import (
    ConnectionLoss,
)
from fastzk.testing.ensemble import Ensemble, wait_for
from support.clients import States
from support.engine import TinyEngine
from support.rawclient import RawClient

WAIT_S = 20.0


def test_a_killed_worker_is_noticed_at_once_and_the_session_goes_on_at_the_next(engine: TinyEngine) -> None:
    client = Client(engine.native_host, timeout=20.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        session = client.client_id
        client.create("/e", b"mine", ephemeral=True)
        events: queue.Queue[WatchedEvent] = queue.Queue()
        client.get("/e", watch=events.put)
        killed_at = time.monotonic()
        engine._workers[0].kill()
        assert states.next() is ClientState.SUSPENDED
        assert time.monotonic() - killed_at < 3.0, "a killed server is not waited for"
        with pytest.raises(ConnectionLoss):
            client.server_info()
        waiting = client.get_async("/e")
        assert not waiting.ready()
        engine.start_worker(2)
        assert states.next() is ClientState.CONNECTED
        assert client.client_id == session
        data, stat = waiting.get(timeout=WAIT_S)
        assert session is not None
        assert (data, stat.owner_session_id) == (b"mine", session[0])
        assert events.empty(), "the watch is armed at the next server"
        client.set("/e", b"changed")
        assert events.get(timeout=WAIT_S) == WatchedEvent(EventType.CHANGED, KeeperState.CONNECTED, "/e")
    assert states.next() is ClientState.LOST


def test_a_write_under_way_when_the_worker_dies_is_asked_again(engine: TinyEngine) -> None:
    with Client(engine.native_host, timeout=20.0) as client:
        client.create("/a")
        engine.do(lambda: setattr(engine, "is_applying", False))
        write, read = client.set_async("/a", b"x", version=0), client.get_async("/a")
        wait_for(lambda: any(kind == 3 for kind, _ in engine.heard[2:]), WAIT_S, "the write to reach the engine")
        engine._workers[0].kill()
        engine.do(lambda: setattr(engine, "is_applying", True))
        engine.start_worker(2)
        assert write.get(timeout=WAIT_S).version == 1
        assert read.get(timeout=WAIT_S)[0] == b"x"


def test_a_write_that_was_done_and_not_answered_is_not_done_again(engine: TinyEngine) -> None:
    with Client(engine.native_host, timeout=20.0) as client:
        client.create("/a")
        before = engine.machine.applied_index
        engine.do(lambda: setattr(engine, "is_telling", False))
        write = client.set_async("/a", b"x", version=0)
        wait_for(lambda: engine.machine.applied_index > before, WAIT_S, "the write to be done")
        engine._workers[0].kill()
        engine.do(lambda: setattr(engine, "is_telling", True))
        engine.start_worker(2)
        assert write.get(timeout=WAIT_S).version == 1
        assert client.get("/a")[0] == b"x"


def test_the_next_server_knows_who_we_are_and_all_that_we_watch(engine: TinyEngine) -> None:
    client = Client(engine.native_host, timeout=20.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        client.add_auth("digest", "me:secret")
        client.create("/mine", b"x", acl=CREATOR_ALL_ACL)
        events: queue.Queue[tuple[str, EventType, str]] = queue.Queue()

        def hears(name: str) -> Callable[[WatchedEvent], None]:
            return lambda event: events.put((name, event.type, event.path))

        client.add_watch("/mine", hears("recursive"), recursive=True)
        client.add_watch("/", hears("persistent"))
        client.exists("/mine/none", watch=hears("exists"))
        engine._workers[0].kill()
        assert states.next() is ClientState.SUSPENDED
        making = client.create_async("/mine/none")
        engine.start_worker(2)
        assert states.next() is ClientState.CONNECTED
        making.get(timeout=WAIT_S)
        client.create("/other")
        heard = [events.get(timeout=WAIT_S) for _ in range(3)]
        assert sorted(heard[:2]) == [("exists", EventType.CREATED, "/mine/none"), ("recursive", EventType.CREATED, "/mine/none")]
        assert heard[2] == ("persistent", EventType.CHILD, "/")
        assert client.get("/mine")[0] == b"x"


def test_a_session_that_is_over_is_replaced(engine: TinyEngine) -> None:
    client = Client(engine.native_host)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        assert client.client_id is not None
        session_id, password = client.client_id
        client.create("/e", ephemeral=True)
        events: queue.Queue[WatchedEvent] = queue.Queue()
        client.get("/e", watch=events.put)
        with RawClient(engine.tcp_address) as thief:
            assert thief.connect(session_id=session_id, password=password).session_id == session_id
            thief.close_session()
        assert states.next() is ClientState.SUSPENDED
        assert states.next() is ClientState.LOST
        assert states.next() is ClientState.CONNECTED
        assert client.client_id[0] != session_id
        assert events.get(timeout=WAIT_S).type in (EventType.NONE, EventType.DELETED)
        assert client.exists("/e") is None


def test_a_stolen_session_is_taken_back(engine: TinyEngine) -> None:
    client = Client(engine.native_host)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        assert client.client_id is not None
        session_id, password = client.client_id
        with RawClient(engine.tcp_address) as thief:
            thief.connect(session_id=session_id, password=password)
            assert states.next() is ClientState.SUSPENDED
            assert states.next() is ClientState.CONNECTED
            assert thief.receive_end() == []
        assert client.client_id == (session_id, password)


def test_a_client_can_go_on_with_the_session_of_one_that_is_gone(engine: TinyEngine) -> None:
    with RawClient(engine.tcp_address) as raw:
        raw.connect()
    with Client(engine.native_host, client_id=(raw.session_id, raw.password)) as client:
        assert client.client_id == (raw.session_id, raw.password)
    with Client(engine.native_host, client_id=(raw.session_id, raw.password)) as client:
        assert client.client_id is not None
        assert client.client_id[0] != raw.session_id, "it was closed, so there is a new one"


@pytest.mark.process
def test_a_node_that_restarts_keeps_session_and_data(disk: Path) -> None:
    with Ensemble(1, disk) as nodes:
        (node,) = nodes.nodes
        client = Client(nodes.native_hosts, timeout=30.0)
        states = States(client)
        with client:
            assert states.next() is ClientState.CONNECTED
            session = client.client_id
            client.create("/kept", b"1")
            client.create("/e", ephemeral=True)
            before = client.last_zxid
            node.kill9()
            assert states.next() is ClientState.SUSPENDED
            waiting = client.set_async("/kept", b"2")
            nodes.restart(node)
            assert states.next() is ClientState.CONNECTED
            assert waiting.get(timeout=WAIT_S).version == 1
            assert waiting.zxid > before
            assert client.client_id == session
            stat = client.exists("/e")
            assert session is not None
            assert stat is not None
            assert stat.owner_session_id == session[0]


@pytest.mark.process
def test_three_nodes_of_which_the_one_in_use_dies(shared_ensemble: Ensemble) -> None:
    nodes = shared_ensemble
    client = Client(nodes.native_hosts, timeout=20.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        session = client.client_id
        client.create("/three", b"x")
        used = next(node for node in nodes.nodes if node.native_host.endswith(f":{client.server_info().port}"))
        used.kill9()
        assert states.next() is ClientState.SUSPENDED
        assert states.next() is ClientState.CONNECTED
        assert client.client_id == session
        assert client.get("/three")[0] == b"x"
        client.delete("/three")
    nodes.restart(used)


@pytest.mark.process
def test_the_loss_of_a_leader_is_a_delay_at_the_nodes_that_stay(shared_ensemble: Ensemble) -> None:
    nodes = shared_ensemble
    leader = nodes.leader()
    client = Client(nodes.followers()[0].native_host, timeout=20.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        client.create("/stays", b"0")
        events: queue.Queue[WatchedEvent] = queue.Queue()
        client.get("/stays", watch=events.put)
        leader.kill9()
        writes = [client.create_async("/stays/n-", sequence=True) for _ in range(100)]
        assert [write.get(timeout=WAIT_S) for write in writes] == [f"/stays/n-{number:010d}" for number in range(100)]
        assert client.set("/stays", b"1").version == 1
        assert events.get(timeout=WAIT_S).type is EventType.CHANGED, "the watch has lived through it"
        client.delete("/stays", recursive=True)
        assert client.connected
    assert states.next() is ClientState.LOST, "and nothing in between"
    nodes.restart(leader)


@pytest.mark.process
def test_a_session_that_no_one_speaks_for_expires(shared_ensemble: Ensemble) -> None:
    """The session of a process that was stopped; it finds out when it goes on, says so, and has a new one."""
    script = "import os, sys; say = lambda line: os.write(1, f'{line}\\n'.encode()); "  # two threads' print() would mix their lines
    script += "from fastzk import Client; client = Client(sys.argv[1], timeout=4.0); client.add_listener(say); "
    script += "client.start(); client.create('/mortal', ephemeral=True); "
    script += "client.get('/zookeeper', watch=lambda event: say(f'watch: {event.state.name}')); "
    script += "say('made'); sys.stdin.readline(); client.create('/mortal', ephemeral=True); say('again')"
    with Client(shared_ensemble.native_hosts) as client:
        command = [sys.executable, "-c", script, shared_ensemble.native_hosts]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            said = {process.stdout.readline().strip(), process.stdout.readline().strip()}
            assert said == {"CONNECTED", "made"}
            gone = threading.Event()
            assert client.exists("/mortal", watch=lambda event: gone.set(), linearizable=True) is not None
            process.send_signal(19)  # SIGSTOP
            assert gone.wait(WAIT_S)
            assert client.exists("/mortal") is None
            process.send_signal(18)  # SIGCONT
            heard = [process.stdout.readline().strip()]
            while heard[-1] in ("SUSPENDED", "CONNECTED"):  # more than once where the machine is slow
                heard.append(process.stdout.readline().strip())
            assert (heard[0], heard[-1]) == ("SUSPENDED", "LOST"), heard
            assert process.stdout.readline().strip() == "watch: EXPIRED_SESSION"
            assert process.stdout.readline().strip() == "CONNECTED"
            assert "again\n" in process.communicate("\n")[0]
            assert process.returncode == 0
