"""Goal: the limits of the worker's loop and of its link to the engine, and what happens at them.

Method: the loop runs in this process, turn by turn; the test is the engine at the other end of the link."""

import contextlib
import os
import resource
import select
import socket
import struct
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
import zmq
from one_loop import COMMIT, CONNECT, READ, READ_ONLY, STATUS_KIND, WRITES, Bench, greeted, message

from fastzk.defs import OpCode
from fastzk.node.admin.counter_page import SLOT_COUNTERS, WORKER_NAMES
from fastzk.node.worker import io_loop
from fastzk.node.worker.engine_link import LinkError
from fastzk.wire import frames, records


@pytest.fixture
def bench() -> Iterator[Bench]:
    bench = Bench(connections_max=3)
    yield bench
    bench.close()


def test_a_client_beyond_the_limit_is_turned_away(bench: Bench) -> None:
    bench.loop.listen(True)
    clients = [socket.create_connection(bench.listener.getsockname(), 5) for _ in range(5)]
    bench.turns()
    assert (bench.loop.connection_count, bench.stat("refused")) == (3, 2)
    assert [client.recv(1) for client in clients[3:]] == [b"", b""]
    clients[0].close()
    bench.turns()
    late = socket.create_connection(bench.listener.getsockname(), 5)
    bench.turns()
    assert (bench.loop.connection_count, bench.stat("accepted"), bench.stat("dropped")) == (3, 4, 1)
    for client in (late, *clients):
        client.close()


def test_clients_come_in_at_every_address(bench: Bench) -> None:
    bench.loop.listen(True)
    for listener in (bench.second, bench.listener, bench.native):
        bench.call(listener)
    assert (bench.loop.connection_count, bench.stat("native_connections")) == (3, 1)


def test_nobody_is_accepted_before_and_after(bench: Bench) -> None:
    with socket.create_connection(bench.listener.getsockname(), 5):
        bench.turns()
        assert bench.loop.connection_count == 0
        bench.loop.listen(True)
        bench.turns()
        assert bench.loop.connection_count == 1
        bench.loop.listen(False)
        with socket.create_connection(bench.listener.getsockname(), 5):
            bench.turns()
            assert bench.loop.connection_count == 1


def test_a_new_connection_is_left_to_a_worker_with_fewer_but_not_for_long(bench: Bench) -> None:
    bench.loop.listen(True)
    other = SLOT_COUNTERS
    with socket.create_connection(bench.listener.getsockname(), 5):
        bench.turns()
        assert bench.loop.connection_count == 1
        bench.stats[other + WORKER_NAMES.index("heartbeat_ms")] = time.monotonic_ns() // 1_000_000
        with socket.create_connection(bench.listener.getsockname(), 5):
            bench.turns(1)
            assert bench.loop.connection_count == 1
            bench.turns(20)
            assert bench.loop.connection_count == 2
            bench.stats[other + WORKER_NAMES.index("connections")] = 2
            with socket.create_connection(bench.listener.getsockname(), 5):
                bench.turns(1)
                assert bench.loop.connection_count == 3


def test_writes_wait_for_a_leader_and_carry_the_round(bench: Bench) -> None:
    bench.loop.listen(True)
    with socket.create_connection(bench.listener.getsockname(), 5) as client:
        client.sendall(CONNECT)
        bench.turns()
        assert bench.heard() == []
        bench.say_status(leader_id=0, round_=7)
        assert bench.turns() == io_loop.STATUS
        assert bench.heard() == []
        bench.say_status(leader_id=3, round_=7)
        bench.turns()
        assert [message[:4] for message in bench.heard()] == [(WRITES, 1, 2, 7)]
        bench.say_status(leader_id=3, round_=7)
        bench.turns()
        assert bench.heard() == []
        bench.say_status(leader_id=1, round_=8)
        bench.turns()
        assert [message[:4] for message in bench.heard()] == [(WRITES, 1, 3, 8)]
        assert bench.link.engine_status() == (8, 1, 1, 2, True)


def test_the_engine_is_woken_when_reads_and_writes_are_both_there() -> None:
    """The worker stands still where it wakes the engine, as when that takes its core: at an eventfd that is full."""
    with contextlib.closing(Bench(connections_max=2, is_local=True)) as bench, ThreadPoolExecutor(1) as thread:
        bench.loop.listen(True)
        bench.say_status()
        for _ in range(2):
            client = bench.call(bench.listener)
            client.sendall(CONNECT)
            assert bench.answer(client)
        for client, op in zip(bench.clients, (OpCode.SYNC, OpCode.DELETE), strict=True):
            client.sendall(frames.frame(records.RequestHeader(1, op).encode() + b"\0\0\0\2/a" + bytes(4)))
        os.set_blocking(bench.rings.engine_fd, True)
        os.eventfd_write(bench.rings.engine_fd, 2**64 - 2)
        assert bench.from_worker.may_sleep()
        turn, kinds = thread.submit(bench.turns, 1), []
        try:
            wait_until(lambda: kinds.extend(kind for kind, *_ in bench.heard()) or kinds == [READ, WRITES])
            assert not turn.done()
        finally:
            os.eventfd_read(bench.rings.engine_fd)
        turn.result()
        assert select.select([bench.rings.engine_fd], [], [], 0)[0], "and it is woken"


def test_a_word_and_a_signal_ask_for_python(bench: Bench) -> None:
    bench.loop.listen(True)
    with socket.create_connection(bench.listener.getsockname(), 5) as client:
        client.sendall(b"ruok")
        bench.waker.send(b"\x0f")
        assert bench.turns() == io_loop.WORDS | io_loop.WOKEN
        ((slot, word),) = bench.server.words()
        assert word == b"ruok"
        bench.server.answer_word(slot, b"imok")
        bench.turns(1)
        assert client.recv(100) == b"imok"
        assert client.recv(100) == b""


def test_a_message_too_many_or_too_few_ends_it(bench: Bench) -> None:
    bench.say(COMMIT)
    bench.turns(1)
    bench.sequence += 1
    bench.say(COMMIT)
    with pytest.raises(LinkError, match="missing after number 2"):
        bench.turns()
    with pytest.raises(LinkError):  # for good
        bench.turns(1)


def test_a_repeated_message_ends_it(bench: Bench) -> None:
    bench.say(COMMIT)
    bench.sequence -= 1
    bench.say(COMMIT)
    with pytest.raises(LinkError, match="missing after number 2"):
        bench.turns()


@pytest.mark.parametrize("kind", [0, 1, WRITES, 8, 0xFFFF])
def test_a_message_of_another_kind_ends_it(bench: Bench, kind: int) -> None:
    bench.say(kind)
    with pytest.raises(LinkError, match="makes no sense"):
        bench.turns()


@pytest.mark.parametrize("size", [1, 39])
def test_a_message_without_a_head_ends_it(bench: Bench, size: int) -> None:
    bench.engine.send(bytes(size), b"")
    with pytest.raises(LinkError, match="makes no sense"):
        bench.turns()


def test_a_status_of_the_wrong_size_ends_it(bench: Bench) -> None:
    bench.say(STATUS_KIND, bytes(15))
    with pytest.raises(LinkError, match="makes no sense"):
        bench.turns()


# --- who they are


def described(bench: Bench) -> tuple[object, ...]:
    """Address, port and wire of the only connection, and whether it is inside TLS."""
    (facts,) = bench.server.describe()
    return facts["address"], facts["port"], facts["wire"], facts["is_secure"]


def test_a_connection_bears_the_address_of_its_peer(bench: Bench) -> None:
    bench.loop.listen(True)
    with socket.create_connection(bench.listener.getsockname(), 5) as client:
        bench.turns()
        assert described(bench) == ("127.0.0.1", client.getsockname()[1], 0, False)
        assert bench.server.identities(0) == b"\0\0\0\1\0\0\0\2ip\0\0\0\x09127.0.0.1"


@pytest.mark.parametrize(("host", "address"), [("::1", "::1"), ("127.0.0.1", "127.0.0.1")])
def test_addresses_of_both_kinds_come_over_a_socket_of_both_kinds(host: str, address: str) -> None:
    if not socket.has_dualstack_ipv6():
        pytest.skip("SKIPPED: this machine has no IPv6; run on one whose loopback has ::1")
    listener = socket.create_server(("::", 0), family=socket.AF_INET6, dualstack_ipv6=True)
    listener.setblocking(False)
    bench = Bench(3, listener)
    try:
        bench.loop.listen(True)
        with socket.create_connection((host, listener.getsockname()[1]), 5) as client:
            bench.turns()
            assert described(bench) == (address, client.getsockname()[1], 0, False)
    finally:
        bench.close()


def test_a_native_client_bears_its_address(bench: Bench) -> None:
    bench.loop.listen(True)
    client = bench.context.socket(zmq.DEALER)
    client.connect("tcp://{}:{}".format(*bench.native.getsockname()))
    try:
        client.send(CONNECT)
        deadline = time.monotonic() + 5
        while not bench.heard() and time.monotonic() < deadline:
            bench.say_status()
            bench.turns(1)
        address, _, wire, is_secure = described(bench)
        assert (address, wire, is_secure) == ("127.0.0.1", 1, False)
        assert bench.stat("native_connections") == 1
    finally:
        client.close(0)


def test_credentials_are_asked_of_python() -> None:
    bench = Bench(3)
    try:
        bench.server.is_serving = False
        bench.server.is_read_only = True  # a session without the log
        bench.loop.listen(True)
        with socket.create_connection(bench.listener.getsockname(), 5) as client:
            client.sendall(READ_ONLY)
            client.sendall(frames.frame(struct.pack(">iii", -4, 100, 0) + b"\0\0\0\6digest\0\0\0\3u:p"))
            assert bench.turns() & io_loop.CREDENTIALS
            ((slot, op, xid, _),) = bench.server.asked()
            assert (op, xid) == (100, -4)
            bench.server.admit(slot, -115)
            bench.loop.hurry()
            bench.turns()
            assert client.recv(100)[-20:] == struct.pack(">iiqi", 16, -4, 0, -115)
            assert client.recv(1) == b""
    finally:
        bench.close()


# --- who shows that he is there

KERNEL_TIMERS_MS = 300  # a delayed ACK, and the first probe of a closed window, come within 200


def through_tcp(bench: Bench) -> socket.socket:
    return bench.call(bench.listener)


def through_native(bench: Bench) -> socket.socket:
    client = bench.call(bench.native)
    greeted(bench, client)
    return client


@pytest.mark.parametrize("come", [through_tcp, through_native])
def test_a_client_that_takes_what_it_is_sent_or_pings_is_alive(bench: Bench, come: Callable[[Bench], socket.socket]) -> None:
    """Its pings stay in the kernel, for nothing is read from a client that has so much unsent."""
    bench.server.is_serving, bench.server.is_read_only = False, True
    bench.loop.listen(True)
    client = come(bench)
    said = message if come is through_native else bytes
    client.sendall(said(READ_ONLY))
    bench.turns()
    ask = frames.frame(records.RequestHeader(1, 101).encode() + struct.pack(">qiii", 0, 0, 0, 1) + frames.frame(b"/" + b"a" * 4000))
    asked = 0
    while not bench.server.is_paused(0):  # until the kernel has taken all it does, and as much again as is kept
        client.sendall(said(ask * 2))  # no more than a turn takes
        bench.turns(1)
        asked += 1
        assert asked < 10_000, "nobody stops reading"

    def heard() -> int:
        """When it was heard of last, after one more look."""
        now_ms = time.monotonic_ns() // 1_000_000
        wait_until(lambda: time.monotonic_ns() // 1_000_000 > now_ms + 1)
        bench.loop.turn(0)
        bench.loop.hear_slow()
        (facts,) = bench.server.describe()
        return facts["heard_ms"]

    def fallen_silent() -> int:
        """The same, once the kernel has stopped moving bytes by its own timers."""
        wait_until(lambda: heard() < time.monotonic_ns() // 1_000_000 - KERNEL_TIMERS_MS)
        return heard()

    silent = fallen_silent()
    client.sendall(said(frames.frame(struct.pack(">ii", -2, 11))))
    wait_until(lambda: heard() > silent)
    pinged = fallen_silent()
    assert client.recv(1 << 20)
    wait_until(lambda: heard() > pinged)


def wait_until(is_so: Callable[[], bool]) -> None:
    end_s = time.monotonic() + 5
    while not is_so():
        assert time.monotonic() < end_s


# --- no room


def test_without_descriptors_newcomers_are_let_go_of_and_nothing_spins(bench: Bench) -> None:
    bench.loop.listen(True)
    first = bench.call(bench.listener)
    clients = [socket.create_connection(listener.getsockname(), 5) for listener in [bench.listener, bench.native] * 5]
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (200, hard))
    taken = []
    try:
        with contextlib.suppress(OSError):
            while True:
                taken.append(os.dup(0))
        bench.turns(2)
        began, turns = time.monotonic(), bench.stat("turns")
        while time.monotonic() < began + 0.6:
            bench.loop.turn(100)
        assert bench.stat("turns") - turns < 20
    finally:
        for fd in taken:
            os.close(fd)
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert bench.loop.exhausted_count == bench.stat("refused") == 10
    assert all(select.select([client], [], [], 5)[0] for client in clients), "they are told"
    bench.turns(20)
    late = bench.call(bench.listener)
    assert bench.loop.connection_count == 2
    for client in (first, late, *clients):
        client.close()


def test_a_worker_without_room_leaves_newcomers_to_one_that_has_fewer(bench: Bench) -> None:
    bench.loop.listen(True)
    clients = [bench.call(bench.listener) for _ in range(3)]
    bench.stats[SLOT_COUNTERS + WORKER_NAMES.index("heartbeat_ms")] = 1 << 60
    with socket.create_connection(bench.listener.getsockname(), 5):
        turns = bench.stat("turns")
        bench.turns(10)
        assert (bench.stat("refused"), bench.loop.connection_count) == (0, 3)
        clients.pop().close()
        wait_until(lambda: bench.turns(1) == 0 and bench.stat("accepted") == 4)
        assert bench.stat("turns") - turns < 100
    for client in clients:
        client.close()


# --- who cannot tell how old his state is


def test_after_a_stop_reads_wait_for_an_answer_of_the_ensemble(bench: Bench) -> None:
    bench.say_status()
    bench.turns()
    assert not bench.server.is_unsure
    stopped_s = time.monotonic()
    wait_until(lambda: time.monotonic() > stopped_s + 1.1)
    bench.turns(1)
    assert bench.server.is_unsure
    ((kind, count, *_),) = bench.heard()
    assert (kind, count) == (WRITES, 1)
    bench.say_status(round_=2)  # what was sent in another round may be lost
    bench.turns(1)
    assert [message[:2] for message in bench.heard()] == [(WRITES, 1)]


def test_a_loop_that_is_refused_closes_nothing_of_others(bench: Bench) -> None:
    other = os.dup(0)
    with pytest.raises(AssertionError, match="no slot 2"):
        io_loop.Loop(bench.server, bench.link, listen_fds=[], wake_fd=-1, native_fds=[], stats=bench.stats, place=2)
    is_open = os.path.exists("/proc/self/fd/0")
    os.dup2(other, 0)
    os.close(other)
    assert is_open
