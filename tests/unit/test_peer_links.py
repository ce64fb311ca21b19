"""Goal: links between nodes say who spoke, notice holes, echoes and closed peers, and survive nonsense.

Method: real Links over loopback in one process, and a bare DEALER of libzmq that says what no node would."""

import contextlib
import os
import resource
import socket
import time
from collections.abc import Iterator

import pytest
import zmq

from fastzk.config import Address
from fastzk.transport._waiter import Waiter
from fastzk.transport.dialer import RETRY_S_MAX, Dialer
from fastzk.transport.inbound import NAMED_S
from fastzk.transport.lookup import Place
from fastzk.transport.peer_links import STRANGERS_MAX
from support.link_head import HEAD, MAGIC, VERSION
from support.link_pair import Pair


@pytest.fixture
def pair() -> Iterator[Pair]:
    pair = Pair()
    yield pair
    pair.close()


def test_messages_arrive_in_order_with_their_sender(pair: Pair) -> None:
    for number in range(100):
        pair.send(pair.one, 2, b"%d" % number, b"more")
    assert pair.receive(pair.two, 100) == [(1, [b"%d" % number, b"more"]) for number in range(100)]
    assert pair.two.take_holes() == []


def test_a_closed_peer_is_noticed_and_a_new_one_is_heard(pair: Pair) -> None:
    pair.send(pair.one, 2, b"a")
    pair.receive(pair.two, 1)
    pair.end(pair.two)

    pair.until(lambda: pair.one.take_lost() == [2])
    assert not pair.one.send(2, [b"into the void"])
    pair.two = pair.start(2, incarnation=23)
    pair.send(pair.one, 2, b"b")
    assert pair.receive(pair.two, 1) == [(1, [b"b"])]
    pair.send(pair.two, 1, b"c")
    assert pair.receive(pair.one, 1) == [(2, [b"c"])]
    assert pair.one.take_holes() == []


def test_a_node_that_is_back_is_called_as_soon_as_it_is_heard(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    pair.send(pair.one, 2, b"a")
    assert pair.one.take_found() == [2]
    monkeypatch.setattr("fastzk.transport.dialer.RETRY_S", 3600)
    monkeypatch.setattr("fastzk.transport.dialer.RETRY_S_MAX", 3600)
    pair.end(pair.two)
    pair.until(lambda: pair.one.take_lost() == [2])
    pair.two = pair.start(2, incarnation=23)
    pair.until(lambda: pair.two.take_found() == [1])
    assert pair.one.take_found() == []
    assert pair.two.send(1, [b"back"])
    pair.until(lambda: pair.one.take_found() == [2])
    assert pair.one.send(2, [b"welcome"])


def test_a_call_that_was_lost_is_made_anew_when_the_node_is_heard() -> None:
    """After a cut a node heard its leader a second before it was heard, served meanwhile, and sent its clients away again."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server, socket.create_connection(server.getsockname()):
        dialer = Dialer(2, Address(*server.getsockname()), Waiter())
        dialer.tend(10)  # no room in the server's queue: the kernel drops it
        lost = dialer.connection
        dialer.tend(10 + 2 * RETRY_S_MAX)
        assert dialer.connection is lost
        server.accept()[0].close()
        dialer.hurry(is_inside_tls=False)
        dialer.tend(10 + RETRY_S_MAX / 2)
        assert dialer.connection is lost, "its answer may be on the way"
        dialer.tend(10 + 2 * RETRY_S_MAX)
        again = dialer.connection
        assert (lost.fd, again.sent_bytes > 0) == (-1, True)
        dialer.hurry(is_inside_tls=False)
        dialer.tend(10 + 4 * RETRY_S_MAX)
        assert dialer.connection is again, "it has got through, and only the greeting is slow"
        dialer.close()


def bare(pair: Pair) -> zmq.Socket[bytes]:
    """A DEALER of nobody, connected to node 2."""
    dealer = pair.context.socket(zmq.DEALER)
    dealer.setsockopt(zmq.LINGER, 0)
    dealer.connect(f"tcp://{pair.peers[2]}")
    return dealer


def test_holes_and_echoes(pair: Pair) -> None:
    with bare(pair) as dealer:
        for incarnation, sequence in [(5, 1), (5, 2), (5, 4), (5, 4), (5, 3), (6, 1), (5, 5), (6, 2)]:
            head = HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, incarnation, sequence)
            dealer.send_multipart([head, b"%d.%d" % (incarnation, sequence)])
        heard = [parts[0] for _, parts in pair.receive(pair.two, 5)]
    assert heard == [b"5.1", b"5.2", b"5.4", b"6.1", b"6.2"]
    assert pair.two.take_holes() == [1]
    assert pair.two.take_holes() == []


def test_a_head_says_what_its_version_reads(pair: Pair) -> None:
    pair.send(pair.one, 2, b"of today")
    pair.receive(pair.two, 1)
    assert pair.two.knows_askers(1)
    assert pair.two.knows_synced(1)
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 5, 1), b"of an earlier version"])
        pair.receive(pair.two, 1)
    assert not pair.two.knows_askers(1)
    assert not pair.two.knows_synced(1)


def test_a_former_version_is_known_by_its_heads_until_it_is_upgraded_though_it_is_no_member(pair: Pair) -> None:
    pair.two.history = 7
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 9, 1, 0, 5, 1), b"knocks"])
        pair.until(lambda: pair.two.former() == [9])
        assert 9 not in pair.two.heard()
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 3, 9, 1, 0, 6, 1), b"knocks"])
        pair.until(lambda: pair.two.former() == [])


def test_a_directory_that_the_log_names_is_heard_at_once(pair: Pair) -> None:
    pair.send(pair.one, 2, b"of the former one")
    pair.receive(pair.two, 1)
    pair.two.replace_directory(1, 1, 77)
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 77, 0, 5, 1), b"of the new one"])
        assert pair.receive(pair.two, 1) == [(1, [b"of the new one"])]
    assert pair.two.directory(1) == 77


def test_a_directory_that_was_named_before_anybody_spoke_is_heard_after_a_pause(pair: Pair) -> None:
    pair.two.replace_directory(1, 0, 77)
    pair.send(pair.one, 2, b"last words of the former one")
    pair.receive(pair.two, 1)
    paused_s = time.monotonic() + NAMED_S
    pair.until(lambda: time.monotonic() > paused_s)
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 77, 0, 5, 1), b"of the new one"])
        assert pair.receive(pair.two, 1) == [(1, [b"of the new one"])]


def test_what_an_earlier_version_would_complain_of_is_not_sent_to_it(pair: Pair) -> None:
    pair.send(pair.two, 1, b"linked")
    pair.two.send_all([b"to who is not heard yet"], is_later=True)
    pair.send(pair.one, 2, b"of today")
    pair.receive(pair.two, 1)
    pair.two.send_all([b"to who is of today"], is_later=True)
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 5, 1), b"of an earlier version"])
        pair.receive(pair.two, 1)
    pair.two.send_all([b"unknown there"], is_later=True)
    pair.two.send_all([b"known to all"])
    heard = [parts[0] for _, parts in pair.receive(pair.one, 4)]
    assert heard == [b"linked", b"to who is not heard yet", b"to who is of today", b"known to all"]


def test_nonsense_is_dropped(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    with bare(pair) as dealer:
        good = HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 7, 1)
        for parts in (
            [b"x"],
            [b""],
            [good],
            [good[:-1], b"short"],
            [b"\xff" * HEAD.size, b"magic"],
            [HEAD.pack(MAGIC, VERSION + 1, 0, 1, 1, 0, 7, 1), b"version"],
            [HEAD.pack(MAGIC, VERSION, 0, 255, 1, 0, 7, 1), b"no such node"],
            [HEAD.pack(MAGIC, VERSION, 0, 9, 1, 8, 7, 1), b"no member, and of another history"],
            [HEAD.pack(MAGIC, VERSION, 0, 2, 1, 0, 7, 1), b"says it is the receiver"],
        ):
            dealer.send_multipart(parts)
        dealer.send_multipart([good, b"sense"])
        assert pair.receive(pair.two, 1) == [(1, [b"sense"])]
    assert "dropped a message on the ensemble port" in caplog.text


def test_a_node_that_hears_its_own_number_says_so(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 2, 1, 0, 7, 1), b"says it is the receiver"])
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 7, 1), b"sense"])
        assert pair.receive(pair.two, 1) == [(1, [b"sense"])]
    assert "from node 2: that is this node's own number" in caplog.text


def test_a_node_is_told_nothing_that_is_meant_for_another(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    """Two new members whose addresses were swapped acknowledged for each other, and then could not elect a leader."""
    pair.one.set_addresses({3: pair.peers[2]})
    pair.until(lambda: pair.one.send(3, [b"for node 3"]) or "cannot be reached" in caplog.text)
    assert not pair.one.send(3, [b"for node 3"])
    assert f"node 3 cannot be reached at {pair.peers[2]}, and is tried again all the time: node 2 listens there" in caplog.text


def test_the_members_may_change(pair: Pair) -> None:
    """Whom we talk to is what we were told; who has our history is listened to, whether we know of it or not."""
    pair.two.history = 7
    pair.one.set_addresses({1: pair.peers[1]})
    pair.two.set_addresses({2: pair.peers[2]})
    assert not pair.one.send(2, [b"to nobody"])
    pair.one.history = 7
    pair.one.set_addresses(pair.peers)
    pair.send(pair.one, 2, b"from one that node 2 does not know")
    assert pair.receive(pair.two, 1) == [(1, [b"from one that node 2 does not know"])]
    pair.two.set_addresses(pair.peers)
    pair.send(pair.two, 1, b"an answer")
    assert pair.receive(pair.one, 1) == [(2, [b"an answer"])]


def test_a_second_node_of_a_number_is_not_listened_to(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    """Started by mistake with a number in use, it once displaced the real node, which then read stale data for ever."""
    pair.send(pair.one, 2, b"real")
    assert pair.receive(pair.two, 1) == [(1, [b"real"])]
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 99, 0, 5, 1), b"false"])
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 6, 1), b"the real one after a restart"])
        assert pair.receive(pair.two, 1) == [(1, [b"the real one after a restart"])]
    assert "two nodes call themselves 1" in caplog.text


def test_a_node_of_another_ensemble_is_not_listened_to(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    pair.two.history = 7
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 8, 5, 1), b"another history"])
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 5, 2), b"none yet"])
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 7, 5, 3), b"ours"])
        assert pair.receive(pair.two, 2) == [(1, [b"none yet"]), (1, [b"ours"])]
    assert "another ensemble" in caplog.text


def test_who_says_nothing_sensible_is_cut_off(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fastzk.transport.peer_links.STRANGER_S", 0.2)
    pair.send(pair.one, 2, b"sensible")
    address = pair.peers[2]
    strangers = [socket.create_connection((address.host, address.port)) for _ in range(STRANGERS_MAX + 20)]

    def closed() -> int:
        count = 0
        for stranger in strangers:
            try:
                count += not stranger.recv(1 << 10, socket.MSG_DONTWAIT)
            except BlockingIOError:
                pass
            except ConnectionResetError:
                count += 1
        return count

    pair.until(lambda: closed() >= 20)
    pair.until(lambda: closed() == len(strangers))
    for stranger in strangers:
        stranger.close()
    pair.send(pair.one, 2, b"still there")
    assert pair.receive(pair.two, 2) == [(1, [b"sensible"]), (1, [b"still there"])]
    assert pair.one.take_lost() == []


def test_a_node_is_called_by_its_name(pair: Pair) -> None:
    """Looked up anew for each try: a name that is not known yet may be later."""
    port = pair.peers[2].port
    pair.one.set_addresses({2: Address("no-such-host.invalid", port)})
    pair.until(lambda: pair.one.receive([]) == [])
    assert not pair.one.send(2, [b"to nobody"])
    pair.one.set_addresses({2: Address("localhost", port)})
    pair.send(pair.one, 2, b"by name")
    assert pair.receive(pair.two, 1) == [(1, [b"by name"])]


@pytest.mark.parametrize("host", ["no..name", "x" * 64, "no-such-host.invalid"])
def test_a_name_that_is_none_ends_nothing(host: str) -> None:
    """Not even one that Python refuses to look up.  Members may have such names: whoever dies of one takes all nodes with it."""
    dialer = Dialer(2, Address(host, 1), Waiter())
    for now_s in range(20):
        dialer.tend(now_s)
    assert dialer.connection is None


def test_an_address_of_a_kind_that_this_host_does_not_know_ends_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    """As one of IPv6 where the kernel has none of it."""
    monkeypatch.setattr(socket, "getaddrinfo", lambda *args, **options: [(99, socket.SOCK_STREAM, 0, "", ("::1", 1))])
    dialer = Dialer(2, Address("::1", 1), Waiter())
    for now_s in range(5):
        dialer.tend(now_s)
    assert dialer.connection is None


def test_every_address_of_a_name_is_tried_for_as_long_as_it_takes(caplog: pytest.LogCaptureFixture) -> None:
    """The third of them is where the node is, but not before the others have been tried often."""
    asked: list[str] = []
    with socket.create_server(("127.0.0.3", 0)) as server:
        port = server.getsockname()[1]

        def resolver(host: str, port: int) -> list[Place]:
            asked.append(host)
            if len(asked) < 3:
                raise socket.gaierror(-2, "Name or service not known")  # the name server is starting, too
            hosts = ("127.0.0.1", "127.0.0.2", "127.0.0.3" if len(asked) > 20 else "127.0.0.4")
            return [(socket.AF_INET, (each, port)) for each in hosts]

        waiter = Waiter()
        dialer = Dialer(2, Address("zk-2.zk", port), waiter, resolver)
        server.setblocking(False)
        accepted = None
        for tick in range(2000):
            dialer.tend(tick)
            for connection in waiter.wait(1):
                assert connection is dialer.connection
                dialer.connection.receive()
                if dialer.connection.fault:
                    dialer.end(tick)
            with contextlib.suppress(BlockingIOError):
                accepted = server.accept()[0]
                break
        assert accepted is not None, "it was never tried"
        accepted.close()
        dialer.close()
    lines = [record.getMessage() for record in caplog.records if "nobody knows the name" in record.getMessage()]
    assert len(lines) == 1
    assert lines[0].startswith(
        f"node 2 cannot be reached at zk-2.zk:{port}, and is tried again all the time: nobody knows the name"
    )


def test_a_port_for_clients_is_told_from_one_for_nodes(caplog: pytest.LogCaptureFixture) -> None:
    """What is there hangs up, as ZooKeeper's port does; a node that is just starting is not worth a word."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        waiter = Waiter()
        dialer = Dialer(2, Address(*server.getsockname()), waiter)
        for now_s in range(1, 30):
            dialer.tend(now_s)
            server.accept()[0].close()
            while dialer.connection is not None and dialer.connection.fault is None:
                waiter.wait(5)
                dialer.connection.receive()
            assert bool(caplog.records) == (now_s > 11)
            dialer.end(now_s)
    assert len(caplog.records) == 1
    assert "is that its port for other nodes (--peers)?" in caplog.text


GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(20, b"\0") + bytes(32)
READY = b"\x05READY\x0bSocket-Type\0\0\0\x06DEALER"
HANDSHAKE = GREETING + bytes([4, len(READY)]) + READY


def frame(part: bytes, size: int = 0) -> bytes:
    """A part that others follow, or the beginning of one of this size."""
    return b"\x03" + (size or len(part)).to_bytes(8, "big") + part


def caller(pair: Pair, *said: bytes) -> socket.socket:
    """Somebody who has called node 2 and says this, as far as it is taken."""
    address = pair.peers[2]
    one = socket.create_connection((address.host, address.port))
    one.setblocking(False)
    left = memoryview(HANDSHAKE + b"".join(said))

    def is_said() -> bool:
        nonlocal left
        try:
            left = left[one.send(left) :]
        except BlockingIOError:
            pass
        except ConnectionResetError, BrokenPipeError:
            return True
        return not left

    pair.until(is_said)
    return one


def is_cut_off(one: socket.socket) -> bool:
    try:
        while one.recv(1 << 10):
            pass
    except BlockingIOError:
        return False
    except ConnectionResetError:
        pass
    return True


@pytest.fixture
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody is cut off for taking long."""
    monkeypatch.setattr("fastzk.transport.peer_links.STRANGER_S", 1000.0)


@pytest.mark.usefixtures("_patient")
@pytest.mark.parametrize("end", [frame(b"some of it", 30 << 20), frame(b"") * 2000], ids=["a large part", "parts without end"])
def test_a_stranger_cannot_make_us_hold_much(pair: Pair, end: bytes) -> None:
    """A hundred of them could hold 32 MiB each, before anybody knew who they were."""
    pair.two.history = 7
    heads = [
        b"no head",
        HEAD.pack(MAGIC, VERSION, 0, 9, 1, 0, 5, 1),  # a node that is no member
        HEAD.pack(MAGIC, VERSION, 0, 1, 1, 8, 5, 1),  # a member's number, and another ensemble's history
    ]
    for head in heads:
        with caller(pair, frame(head), end) as one:
            pair.until(lambda one=one: is_cut_off(one))  # type: ignore[misc]


def test_a_node_of_the_ensemble_may_begin_with_a_large_message(pair: Pair) -> None:
    pair.two.history = 7
    with bare(pair) as dealer:
        dealer.send_multipart([HEAD.pack(MAGIC, VERSION, 0, 1, 1, 7, 5, 1), b"x" * (5 << 20), b"y"])
        assert [len(part) for _, parts in pair.receive(pair.two, 1) for part in parts] == [5 << 20, 1]


@pytest.mark.usefixtures("_patient")
def test_all_together_hold_no_more_than_there_is_for_them(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fastzk.transport.peer_links.HELD_BYTES_MAX", 8 << 20)
    pair.two.history = 7
    head = HEAD.pack(MAGIC, VERSION, 0, 1, 1, 7, 5, 1)
    part = frame(bytes(3 << 20)) + frame(b"the rest comes later", 1 << 20)
    callers = [caller(pair, frame(head), part) for _ in range(4)]
    pair.until(lambda: any(is_cut_off(one) for one in callers))
    for one in callers:
        one.close()


def test_without_a_descriptor_for_a_caller_the_loop_pauses_and_recovers(pair: Pair, caplog: pytest.LogCaptureFixture) -> None:
    """The listener stays readable while accept() fails with EMFILE: the engine turned without a pause."""
    pair.send(pair.one, 2, b"before")
    address = pair.peers[2]
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with socket.create_connection((address.host, address.port)) as one:
        one.setblocking(False)
        free = os.dup(0)
        os.close(free)
        resource.setrlimit(resource.RLIMIT_NOFILE, (free, hard))
        try:
            turns, end_s = 0, time.monotonic() + 0.7
            while time.monotonic() < end_s:
                pair.heard[pair.two] += pair.two.receive(pair.two.waiter.wait(50))
                turns += 1
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        assert turns < 50
        assert caplog.text.count("ulimit -n") == 1
        greeting = b""

        def is_greeted() -> bool:
            nonlocal greeting
            try:
                greeting += one.recv(64)
            except BlockingIOError:
                pass
            return greeting[:1] == b"\xff"

        pair.until(is_greeted)
