"""Goal: a Connection speaks ZeroMQ's protocol: libzmq cannot tell it from one of its own, and nonsense ends it with a reason.

Method: sockets of libzmq over loopback at the other end, and bare ones for what libzmq would not say."""

import random
import socket
import ssl
import struct
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import zmq

from fastzk.transport._tls import TlsEnd
from fastzk.transport._waiter import Waiter
from fastzk.transport._zmtp import Connection
from support.node_certificates import NodeFiles, Signer

WAIT_S = 10.0
BYTES_MAX = 8 << 20
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(20, b"\0") + bytes(32)
READY = b"\x04\x18\x05READY\x0bSocket-Type\0\0\0\x02XX"
Messages = list[list[bytes]]


@pytest.fixture
def context() -> Iterator[zmq.Context[zmq.Socket[bytes]]]:
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    yield context
    context.destroy(linger=0)


def connection(sock: socket.socket, socket_type: str) -> tuple[Connection, Waiter]:
    sock.setblocking(False)
    waiter = Waiter()
    return Connection(sock.detach(), waiter, socket_type=socket_type, message_bytes_max=BYTES_MAX), waiter


def call(address: tuple[str, int]) -> tuple[Connection, Waiter]:
    """A DEALER that has called."""
    return connection(socket.create_connection(address), "DEALER")


def receive(waiter: Waiter, one: Connection, is_enough: Callable[[Messages], object]) -> Messages:
    """What has arrived when it is enough."""
    messages: Messages = []
    end_s = time.monotonic() + WAIT_S
    while not is_enough(messages):
        assert time.monotonic() < end_s, f"only {len(messages)} messages; {one.fault}"
        for source in waiter.wait(100):
            assert source is one
            messages += one.receive()
    return messages


def router(context: zmq.Context[zmq.Socket[bytes]]) -> tuple[zmq.Socket[bytes], tuple[str, int]]:
    sock = context.socket(zmq.ROUTER)
    return sock, ("127.0.0.1", sock.bind_to_random_port("tcp://127.0.0.1"))


PARTS = [b"", b"x", b"y" * 255, b"z" * 256, b"a large one" * 300_000, b"the last"]


def test_a_router_of_libzmq_hears_and_is_heard(context: zmq.Context[zmq.Socket[bytes]]) -> None:
    sock, address = router(context)
    one, waiter = call(address)
    assert not one.send(b"too early", [b"x"])
    receive(waiter, one, lambda _: one.is_ready)
    assert one.send(b"head", PARTS)
    receive(waiter, one, lambda _: sock.poll(0))  # the rest leaves when there is room
    name, *parts = sock.recv_multipart()
    assert parts == [b"head", *PARTS]
    for number in range(1000):
        sock.send_multipart([name, b"%d" % number, b"more"])
    assert receive(waiter, one, lambda found: len(found) == 1000) == [[b"%d" % number, b"more"] for number in range(1000)]
    sock.close()
    receive(waiter, one, lambda _: one.fault)
    assert not one.send(b"head", [b"x"])
    one.close()


def test_a_dealer_of_libzmq_is_heard_and_its_pings_are_answered(context: zmq.Context[zmq.Socket[bytes]]) -> None:
    dealer = context.socket(zmq.DEALER)
    dealer.setsockopt(zmq.HEARTBEAT_IVL, 50)
    dealer.setsockopt(zmq.HEARTBEAT_TIMEOUT, 300)
    lost = dealer.get_monitor_socket(zmq.EVENT_DISCONNECTED)
    with socket.create_server(("127.0.0.1", 0)) as server:
        dealer.connect("tcp://{}:{}".format(*server.getsockname()))
        one, waiter = connection(server.accept()[0], "ROUTER")
    dealer.send_multipart(PARTS)
    assert receive(waiter, one, len) == [PARTS]
    end_s = time.monotonic() + 1.0  # three times as long as it waits for an answer
    receive(waiter, one, lambda _: time.monotonic() > end_s)
    assert not lost.poll(0)
    assert one.send(b"an", [b"answer"])
    assert dealer.recv_multipart() == [b"an", b"answer"]
    dealer.disable_monitor()
    lost.close()
    dealer.close()
    one.close()


@pytest.fixture
def ends() -> Iterator[tuple[socket.socket, socket.socket]]:
    ours, theirs = socket.socketpair()
    with theirs:
        yield ours, theirs


@pytest.mark.parametrize(
    ("said", "why"),
    [
        (b"GET / HTTP/1.1\r\n", "does not speak ZMTP 3"),
        (b"\xff" + bytes(8) + b"\x7f\x01", "does not speak ZMTP 3"),
        (GREETING.replace(b"NULL", b"PLAIN"[:4]), "another security mechanism"),
        (GREETING + b"\0\x01x", "a frame with flags 0x0"),
        (GREETING + READY + b"\x08\x01x", "a frame with flags 0x8"),
        (GREETING + READY + b"\x05\x01x", "a frame with flags 0x5"),
        (GREETING + READY + b"\x02" + b"\xff" * 8, "a message of more than"),
        (GREETING + READY + b"\x01\0" * (BYTES_MAX // 64 + 2), "a message of more than"),
        (GREETING + b"\x04\x0a\x05ERROR\x03no!", "refuses: no!"),
        (GREETING + b"\x04\x06\x05ERROR", "refuses: "),
        (GREETING + READY + b"\x04\0\x04\x01\x04", None),  # commands that say nothing
        (b"", None),
    ],
    ids=range(12),
)
def test_nonsense_ends_it_and_is_named(ends: tuple[socket.socket, socket.socket], said: bytes, why: str | None) -> None:
    ours, theirs = ends
    one, waiter = connection(ours, "ROUTER")
    theirs.setblocking(False)
    while said:
        said = said[theirs.send(said) :]
        assert receive(waiter, one, lambda _: True) == []
        if waiter.wait(0):
            assert one.receive() == []
    theirs.shutdown(socket.SHUT_WR)
    receive(waiter, one, lambda _: one.fault)
    assert one.fault is not None
    assert (why or "the other side has closed it") in one.fault
    one.close()


def test_what_comes_byte_by_byte_is_put_together(ends: tuple[socket.socket, socket.socket]) -> None:
    ours, theirs = ends
    one, waiter = connection(ours, "ROUTER")
    found: Messages = []
    for byte in GREETING + READY + b"\x01\x02ab\x00\x03cde" + b"\x02" + (300).to_bytes(8, "big") + b"f" * 300:
        theirs.send(bytes([byte]))
        assert waiter.wait(1000) == [one]
        found += one.receive()
    assert found == [[b"ab", b"cde"], [b"f" * 300]]
    one.close()


def test_who_does_not_read_is_sent_no_more_than_is_kept_for_it(ends: tuple[socket.socket, socket.socket]) -> None:
    ours, theirs = ends
    one, waiter = connection(ours, "DEALER")
    theirs.send(GREETING + READY)
    receive(waiter, one, lambda _: one.is_ready)
    count = 0
    while one.send(b"head", [b"x" * (1 << 20)]):
        count += 1
    assert 8 <= count <= 11
    theirs.settimeout(WAIT_S)
    size = 0
    while size < count << 20:
        size += len(theirs.recv(1 << 20))
        if waiter.wait(0):
            one.receive()
    assert one.send(b"head", [b"again"])
    one.close()


@pytest.mark.parametrize("first_bytes", [0, 30_000])
def test_a_message_is_whole_wherever_the_kernel_stops_taking_it(
    ends: tuple[socket.socket, socket.socket], first_bytes: int
) -> None:
    ours, theirs = ends
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    one, waiter = connection(ours, "DEALER")
    other, _ = connection(theirs, "ROUTER")
    while not (one.is_ready and other.is_ready):
        assert one.receive() + other.receive() == []
        assert (one.fault, other.fault) == (None, None)
    chance = random.Random(1)
    for size in range(3000, 40_000, 1111):
        sent = [[b"head", chance.randbytes(first_bytes), chance.randbytes(size)] for _ in range(3)]
        before = one.sent_bytes
        assert all(one.send(head, [first, memoryview(last)]) for head, first, last in sent)
        heard = other.receive()
        while one.wants_room:
            assert waiter.wait(int(WAIT_S * 1000))
            one.receive()
            heard += other.receive()
        assert heard == sent
        assert one.sent_bytes - before == 3 * (2 + 4 + (9 if first_bytes else 2) + first_bytes + 9 + size)
    other.close()
    assert not one.send(b"head", [bytes(10_000)])
    assert one.fault == "Broken pipe"
    one.close()


def tls_ends(directory: Path) -> tuple[TlsEnd, TlsEnd]:
    """Of who calls, and of who is called."""
    signer = Signer()
    files = NodeFiles(directory, signer.sign("127.0.0.1"), [signer])
    caller, called = ssl.create_default_context(cafile=files.authorities), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    caller.check_hostname = False
    called.load_cert_chain(files.certificate, files.key)
    return TlsEnd(caller, is_server=False), TlsEnd(called, is_server=True)


@pytest.fixture(params=["clear", "inside TLS"])
def linked(
    ends: tuple[socket.socket, socket.socket], tmp_path: Path, request: pytest.FixtureRequest
) -> Iterator[tuple[Connection, Connection]]:
    """Two that are ready; the kernel holds some 400 KB of what the first one sends."""
    ends[0].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 200 << 10)
    secrets = (None, None) if request.param == "clear" else tls_ends(tmp_path)
    one, other = (
        Connection(end.detach(), Waiter(), socket_type=socket_type, message_bytes_max=BYTES_MAX, tls=tls)
        for end, socket_type, tls in zip(ends, ("DEALER", "ROUTER"), secrets, strict=True)
    )
    while not (one.is_ready and other.is_ready):
        assert one.receive() + other.receive() == []
        assert (one.fault, other.fault) == (None, None)
    yield one, other
    one.close()
    other.close()


def test_a_large_block_that_has_arrived_is_given_at_once(linked: tuple[Connection, Connection]) -> None:
    one, other = linked
    block = random.Random(1).randbytes(300_000)
    assert one.send(b"head", [block])
    assert not one.wants_room
    assert other.receive() == [[b"head", block]]


def test_blocks_of_any_size_are_whole_while_more_are_behind_them(linked: tuple[Connection, Connection]) -> None:
    one, other = linked
    chance = random.Random(2)
    for _ in range(60):
        sent = [[b"head", chance.randbytes(int(2 ** chance.uniform(0, 19.5)))] for _ in range(5)]
        assert all(one.send(head, [block]) for head, block in sent)
        heard: Messages = []
        while len(heard) < len(sent):
            heard += other.receive()
            one.receive()
            assert (one.fault, other.fault) == (None, None)
        assert heard == sent


def test_what_is_whole_is_heard_though_the_sender_ends_amid_the_next(linked: tuple[Connection, Connection]) -> None:
    one, other = linked
    with socket.fromfd(one.fd, socket.AF_UNIX, socket.SOCK_STREAM) as narrow:
        narrow.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 30_000)
    assert one.send(b"head", [b"whole"])
    assert one.send(b"head", [bytes(300_000)])
    one.close()
    assert other.receive() == [[b"head", b"whole"]]
    assert other.fault == "the other side has closed it"


def test_a_stranger_is_read_a_little_at_a_time(ends: tuple[socket.socket, socket.socket]) -> None:
    ours, theirs = ends
    with ours.dup() as unread:
        one = Connection(ours.detach(), Waiter(), socket_type="ROUTER", message_bytes_max=BYTES_MAX, taken_bytes_max=64 << 10)
        said = GREETING + READY + b"\x02" + (60_000).to_bytes(8) + bytes(60_000)
        theirs.sendall(said)
        assert one.receive() == []
        assert len(unread.recv(len(said), socket.MSG_PEEK | socket.MSG_DONTWAIT)) == len(said) - (4 << 10)
        assert one.receive() == [[bytes(60_000)]]
    one.close()


def test_the_kernel_does_not_answer_each_message_of_a_link_with_a_segment() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as other:
        other.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        one, waiter = connection(listener.accept()[0], "ROUTER")
        other.sendall(GREETING + READY)
        for _ in range(2000):
            other.sendall(b"\0\x40" + bytes(64))
            receive(waiter, one, len)
        (segments_in,) = struct.unpack_from("I", other.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256), 140)
        one.close()
    assert 0 < segments_in < 1600


def test_a_caller_finds_the_other_one_s_number_and_is_not_held_up_by_nonsense() -> None:
    chance = random.Random(1)
    named = b"\x01a\0\0\0\x02bc\x06X-Node\0\0\0\x013"
    noise = [bytes(chance.choice((0, 1, 6, 128, 255)) for _ in range(chance.randrange(40))) for _ in range(200)]
    for properties in (*(named[:size] for size in range(len(named) + 1)), *noise):
        ours, theirs = socket.socketpair()
        with theirs:
            one, waiter = connection(ours, "DEALER")
            one.node_id = 2
            theirs.sendall(GREETING + bytes([4, 6 + len(properties)]) + b"\x05READY" + properties)
            receive(waiter, one, lambda _, one=one: one.is_ready or one.fault)
            assert one.fault == ("node 3 listens there" if properties == named else None)
            one.close()
