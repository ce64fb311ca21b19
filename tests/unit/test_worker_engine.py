"""Goal: a worker follows its engine or ends, and loses nothing of its clients when it cannot.

Method: real worker processes under an engine without a log (support.engine), whose thread is told to fall silent, to
begin a new round or to leave a hole."""

import contextlib
import mmap
import os
import resource
import struct
import threading
import time
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from tiny_node import SERVING, Native, ask, connected, create, wait_for

import support.engine
from fastzk._core.apply.blocks import make_entry
from fastzk.node.engine.worker_links import READ, STANDALONE, TOUCH, WRITES, NodeStatus
from fastzk.storage.shm import map_shared
from fastzk.transport.rings import SharedRings
from fastzk.wire.records import CloseSession, Exists, GetData, SetData
from support.engine import ARENA_BYTES, TinyEngine
from support.rawclient import RawClient


def test_sessions_that_were_heard_of_are_told(engine: TinyEngine) -> None:
    with connected(engine) as client:
        wait_for(lambda: client.session_id & 0xFFFFFFFFFFFFFFFF in engine.touched)
        assert TOUCH in {kind for kind, _ in engine.heard}


def test_a_read_that_the_writer_always_beats_is_answered_by_the_engine(own_engine: TinyEngine) -> None:
    """The arena's sequence is held odd, as by a writer that is inside: the worker gives up and hands the read over."""
    engine = own_engine
    engine.start_worker()
    region = map_shared(engine.arena_fd, ARENA_BYTES, is_writable=True)
    with connected(engine) as client:
        assert client.call(create("/beaten", b"data")).err == 0
        engine.before_read = lambda: add_to_sequence(region, -1)
        engine.do(lambda: add_to_sequence(region, 1))
        reply = client.call(GetData("/beaten", False))
        assert reply.value(4)[0] == b"data"
        assert (READ, 1) in engine.heard
        assert client.call(SetData("/beaten", b"", -1)).err == 0
    region.close()


def add_to_sequence(region: mmap.mmap, change: int) -> None:
    """The counter that the arena's header has at 64."""
    region[64:72] = struct.pack("<Q", struct.unpack("<Q", region[64:72])[0] + change)


KEPT_DESCRIPTORS = 16


def steady_descriptors(pid: int) -> set[int]:
    """The open descriptors of a process; empty when they changed while one looked."""
    seen = [{int(path.name) for path in Path(f"/proc/{pid}/fd").iterdir()} for _ in range(10)]
    return seen[0] if all(one == seen[0] for one in seen) else set()


def test_out_of_descriptors_new_clients_are_let_go_of(own_engine: TinyEngine) -> None:
    """They look for another node; nothing spins, those who are there are served, words too; and when there is room again they are
    let in."""
    engine, process = own_engine, own_engine.start_worker()
    native = tuple(engine.native.getsockname())
    with connected(engine) as client, contextlib.ExitStack() as stack:
        used = wait_for(lambda: steady_descriptors(process.pid))
        third_free = [number for number in range(max(used) + 4) if number not in used][2]  # there may be gaps
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        limits = resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (third_free + 1 + KEPT_DESCRIPTORS, hard))
        late = [stack.enter_context(RawClient(address)) for address in [engine.tcp_address, native] * 10]
        wait_for(lambda: engine.stats.worker(0)["refused"] == 17)
        turns, cpu_s = engine.stats.worker(0)["turns"], cpu_seconds(process.pid)
        assert all(client.call(Exists("/", False)).err == 0 for _ in range(50))
        began_s = time.monotonic()
        wait_for(lambda: time.monotonic() > began_s + 1)
        assert engine.stats.worker(0)["turns"] - turns < 1000
        assert cpu_seconds(process.pid) - cpu_s < 0.5
        assert sum(one.is_over for one in late) == 17
        for one in late:
            one.close()
        wait_for(lambda: engine.stats.worker(0)["connections"] == 1)
        assert "zk_num_alive_connections\t2\n" in ask(engine, b"mntr")
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, limits)
        with contextlib.ExitStack() as again:
            assert len({again.enter_context(connected(engine)).session_id for _ in range(10)}) == 10


def cpu_seconds(pid: int) -> float:
    """What a process has had of the processor."""
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def test_a_new_round_brings_back_what_was_lost(own_engine: TinyEngine) -> None:
    engine = own_engine
    engine.start_worker()
    with connected(engine) as client:
        engine.do(lambda: setattr(engine, "is_applying", False))
        engine.heard.clear()
        client.send(*[create(f"/lost{number}") for number in range(100)], Exists("/lost99", False))
        wait_for(lambda: sum(count for kind, count in engine.heard if kind == WRITES) >= 100)
        engine.do(lambda: setattr(engine, "is_applying", True))
        engine.do(lambda: engine.say_status(NodeStatus(2, 1, STANDALONE, True), 2))
        assert [client.receive().err for _ in range(101)] == [0] * 101


def test_a_write_that_nobody_answers_is_sent_again(own_engine: TinyEngine) -> None:
    engine = own_engine
    engine.start_worker()
    with connected(engine) as client:
        engine.do(lambda: setattr(engine, "is_applying", False))
        client.send(create("/again"))
        engine.heard.clear()
        wait_for(lambda: (WRITES, 1) in engine.heard)
        engine.do(lambda: setattr(engine, "is_applying", True))
        assert client.receive().err == 0
        assert engine.stats.worker(0)["resends"] >= 1


def test_without_a_leader_writes_wait_and_reads_do_not(own_engine: TinyEngine) -> None:
    engine = own_engine
    engine.start_worker()
    with connected(engine) as client, connected(engine) as reader:
        engine.do(lambda: engine.say_status(NodeStatus(1, 0, 0, True), 1))
        wait_for(lambda: "Mode: looking" in ask(engine, b"srvr"))
        engine.heard.clear()
        client.send(create("/waits"))
        assert reader.call(Exists("/waits", False)).err == -101
        assert WRITES not in {kind for kind, _ in engine.heard}
        engine.do(lambda: engine.say_status(SERVING, 2))
        assert client.receive().err == 0


def test_a_node_that_does_not_serve_closes_its_clients_and_lets_none_in(own_engine: TinyEngine) -> None:
    engine = own_engine
    engine.start_worker()
    with connected(engine) as client, Native(engine) as native:
        native.connect()
        engine.do(lambda: engine.say_status(NodeStatus(1, 0, 0, False), 1))
        assert client.receive_end() == []
        assert native.receive() == b""
        with RawClient(engine.tcp_address) as late, pytest.raises((EOFError, ConnectionResetError)):
            late.connect()
        assert ask(engine, b"srvr") == "This ZooKeeper instance is not currently serving requests\n"
        assert (ask(engine, b"ruok"), ask(engine, b"isro")) == ("imok", "null")
        engine.do(lambda: engine.say_status(SERVING, 2))
        wait_for(lambda: ask(engine, b"isro") == "rw")
        with RawClient(engine.tcp_address) as back:
            assert back.connect(10_000, client.session_id, client.password).session_id == client.session_id


@pytest.mark.parametrize("harm", ["hole", "stranger", "short", "unknown kind", "bad items"])
def test_a_worker_that_cannot_follow_its_engine_ends(own_engine: TinyEngine, harm: str) -> None:
    engine = own_engine
    process = engine.start_worker()
    with connected(engine) as client:

        def do_harm() -> None:
            worker = engine.links._workers[1]
            if harm == "hole":
                worker.said += 1
            elif harm == "stranger":
                engine.links._incarnation ^= 1
            elif harm == "short":
                engine.links._to[0].send(b"x", b"")
            elif harm == "unknown kind":
                engine.links._send(1, 77, b"", 0, 0, False)
            else:
                engine.links.commit(1, b"\xff" * 64, engine.machine.applied_zxid)
            engine.links.commit(1, b"", engine.machine.applied_zxid)

        engine.do(do_harm)
        assert process.wait(10) == 1
        assert client.receive_end() == []


def test_a_worker_that_its_engine_has_given_up_ends(own_engine: TinyEngine) -> None:
    """Nothing comes any more, so it sees no hole; but the arena goes on without it."""
    engine = own_engine
    process = engine.start_worker()
    with connected(engine) as client:

        def give_up() -> None:
            engine.links.give_up(1)
            engine.machine.remove_worker(1)
            engine.apply([make_entry(9)], 1)

        engine.do(give_up)
        assert process.wait(20) == 1
        assert client.receive_end() == []


def test_sigterm_ends_a_worker_in_good_order(own_engine: TinyEngine) -> None:
    """Clients are let go of; their sessions live on, and the next worker takes them in."""
    engine = own_engine
    process = engine.start_worker(1)
    with connected(engine) as client:
        assert client.call(create("/kept", b"", 1)).err == 0
        process.terminate()
        assert client.receive_end() == []
        assert process.wait(5) == 0
        engine.start_worker(2)
        with RawClient(engine.tcp_address) as again:
            assert again.connect(10_000, client.session_id, client.password).session_id == client.session_id
            assert again.call(Exists("/kept", False)).err == 0


def test_session_ids_do_not_come_again_when_the_clock_does(own_engine: TinyEngine, monkeypatch: pytest.MonkeyPatch) -> None:
    """As after it was set back, or on a machine that starts without one."""
    monkeypatch.setattr(support.engine, "_WORKER", f"import time; time.time_ns = lambda: 1 << 60\n{support.engine._WORKER}")
    ids = set()
    for number in (1, 65):  # of a later life of the node, say: their sessions are counted alike
        process = own_engine.start_worker(number)
        with connected(own_engine) as client:
            ids.add(client.session_id)
            assert client.call(CloseSession()).err == 0
        process.terminate()
        assert process.wait(5) == 0
    assert len(ids) == 2


def test_sigterm_before_the_engine_has_answered(own_engine: TinyEngine) -> None:
    own_engine.rings.close()
    own_engine.rings = SharedRings.create(1)  # that no engine listens to
    process = own_engine.start_worker()
    wait_for(lambda: "SigCgt" in _handled(process.pid))
    process.terminate()
    assert process.wait(5) == 0


def test_two_workers_share_the_ports(tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        engine = stack.enter_context(TinyEngine(tmp_path, places=2))
        for place in (0, 1):
            engine.start_worker(place + 1, place)
        wait_for(lambda: all(engine.stats.worker(place)["turns"] for place in (0, 1)))
        clients = [stack.enter_context(connected(engine)) for _ in range(40)]
        natives = [stack.enter_context(Native(engine)) for _ in range(40)]
        share_ports(engine, clients, natives)


def share_ports(engine: TinyEngine, clients: list[RawClient], natives: list[Native]) -> None:
    for native in natives:
        native.connect()
    counts = [engine.stats.worker(place) for place in (0, 1)]
    assert sum(count["connections"] for count in counts) == 80
    # Over TCP the workers see to it themselves; over ZeroMQ it is the kernel's choice by chance.
    assert all(18 <= count["connections"] - count["native_connections"] <= 22 for count in counts), counts
    assert all(count["native_connections"] >= 5 for count in counts), counts
    for client in clients:
        assert client.call(Exists("/shared", True)).err == -101
    natives[0].send(1, create("/shared"))
    assert {client.receive().event().path for client in clients} == {"/shared"}
    assert "Connections: 81\n" in ask(engine, b"srvr")


def test_kazoo_keeps_its_session_when_a_worker_is_killed(own_engine: TinyEngine) -> None:
    engine = own_engine
    process = engine.start_worker(1)
    kazoo = KazooClient("{}:{}".format(*engine.tcp_address))
    kazoo.start(timeout=10)
    try:
        assert kazoo.server_version()[:2] == (3, 9)
        session = kazoo.client_id
        kazoo.create("/of-kazoo", b"1", ephemeral=True)
        seen = threading.Event()
        process.kill()
        process.wait()
        engine.start_worker(2)
        wait_for(lambda: kazoo.connected)
        assert kazoo.retry(kazoo.get, "/of-kazoo", watch=lambda _: seen.set())[0] == b"1"
        assert kazoo.client_id == session
        kazoo.set("/of-kazoo", b"2")
        assert seen.wait(10)
    finally:
        kazoo.stop()
        kazoo.close()


def _handled(pid: int) -> str:
    """The line SigCgt of the process's status once it handles SIGTERM, else nothing."""
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("SigCgt") and int(line.split()[1], 16) >> 14 & 1:
            return line
    return ""
