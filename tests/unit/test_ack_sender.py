"""Goal: what the engine has prepared leaves when the disk has it, and says no more than that; else the engine is woken.

Method: a real log thread, links over loopback, in the clear and inside TLS, and one connection whose other side reads nothing."""

import contextlib
import select
import socket
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from fastzk.raft.messages import AppendReply, Synced
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.segments import End
from fastzk.transport._ack_sender import AckSender
from fastzk.transport._waiter import Waiter
from fastzk.transport._zmtp import Connection
from fastzk.wire.ensemble import REPLY_INDEX_AT, decode, encode
from support.blocks import random_ranges
from support.link_head import HEAD, MAGIC, VERSION
from support.link_pair import Pair
from support.sealed_pair import sealed

RANGES = random_ranges(Random(5), End(), 3)
LAST = RANGES[-1].last_index


@pytest.fixture(params=["in the clear", "inside TLS"])
def pair(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    if request.param == "inside TLS":
        with sealed(tmp_path_factory.mktemp("nodes")) as pair:
            yield pair
        return
    pair = Pair()
    yield pair
    pair.close()


def writer_by(acks: AckSender, directory: Path) -> LogWriter:
    return LogWriter(SegmentLog.open(RealDisk(), str(directory)), acks=acks)


def is_woken(writer: LogWriter, wait_s: float = 0.0) -> bool:
    """Whether the log thread has something for the engine."""
    return bool(select.select([writer.fd], [], [], wait_s)[0])


def reply(index: int) -> AppendReply:
    return AppendReply(1, 7, False, index, 0, 0, 3, True, True)


def prepare(pair: Pair, index: int) -> None:
    pair.one.prepare(2, encode(reply(index))[0], REPLY_INDEX_AT)


def test_the_leader_hears_it_and_the_engine_sleeps_on(pair: Pair, tmp_path: Path) -> None:
    pair.send(pair.one, 2, b"before")
    writer = writer_by(pair.one.acks, tmp_path)
    prepare(pair, LAST + 100)
    for entries in RANGES[:-1]:
        writer.append([entries])
    heard = pair.receive(pair.two, 2)
    while decode(heard[-1][1], 1) != reply(RANGES[-2].last_index):
        heard += pair.receive(pair.two, 1)
    assert heard[0] == (1, [b"before"])
    assert not is_woken(writer)
    assert pair.one.take_back() == RANGES[-2].last_index
    done = writer.take_done()
    assert done is not None
    assert done.last_index == RANGES[-2].last_index

    writer.append(RANGES[-1:])
    assert is_woken(writer, 20), "nothing is prepared, and nobody was told"
    assert pair.one.take_back() == 0
    pair.send(pair.one, 2, b"behind")
    assert pair.receive(pair.two, 1) == [(1, [b"behind"])]
    assert pair.two.take_holes() == [], "the links' numbers go on"
    writer.close()


def test_an_engine_that_has_more_to_do_about_it_is_woken_too(pair: Pair, tmp_path: Path) -> None:
    pair.send(pair.one, 2, b"before")
    pair.receive(pair.two, 1)
    writer = writer_by(pair.one.acks, tmp_path)
    pair.one.prepare(2, encode(Synced(1, 7, LAST + 100, 5))[0], REPLY_INDEX_AT, is_enough=False)
    writer.append(RANGES)
    assert decode(pair.receive(pair.two, 1)[0][1], 1) == Synced(1, 7, LAST, 5)
    assert is_woken(writer, 20)
    assert pair.one.take_back() == LAST
    writer.close()


def test_no_more_is_said_than_what_the_leader_is_known_to_have(pair: Pair, tmp_path: Path) -> None:
    pair.send(pair.one, 2, b"before")
    pair.receive(pair.two, 1)
    writer = writer_by(pair.one.acks, tmp_path)
    prepare(pair, 1)
    writer.append(RANGES)
    assert decode(pair.receive(pair.two, 1)[0][1], 1) == reply(1)
    assert pair.one.take_back() == LAST, "all that is synced is told"
    writer.close()


def test_where_nothing_can_leave_the_engine_is_woken_and_says_it_behind_that(tmp_path: Path) -> None:
    """The connection's other side reads nothing, and the kernel takes no more."""
    here, there = socket.socketpair()
    with there, here.dup() as full:
        here.setblocking(False)
        connection = Connection(here.detach(), Waiter(), socket_type="DEALER", message_bytes_max=1 << 20)
        there.sendall(b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(20, b"\0") + bytes(32))
        there.sendall(b"\x04\x18\x05READY\x0bSocket-Type\0\0\0\x02XX")
        while not connection.is_ready:
            connection.receive()
        there.recv(1000)
        filled = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                filled += full.send(bytes(4096))
        acks = AckSender()
        head = HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 5, 1)
        assert acks.prepare(connection, head, encode(reply(LAST))[0], REPLY_INDEX_AT)
        writer = writer_by(acks, tmp_path)
        writer.append(RANGES)
        assert is_woken(writer, 20)
        assert (acks.take_back(), acks.told_index) == (1, 0)
        assert not acks.prepare(connection, head, b"", 0), "something is on its way"

        there.setblocking(False)
        while filled:
            filled -= len(there.recv(filled))
        assert connection.send(HEAD.pack(MAGIC, VERSION, 0, 1, 1, 0, 5, 2), [b"the engine's"])
        left = there.recv(1000)
        assert left.startswith(bytes([1, HEAD.size]) + head)
        assert encode(reply(LAST))[0] in left
        assert left.endswith(b"the engine's")
        writer.close()
        connection.close()


def test_an_engine_that_wakes_up_while_its_log_thread_encrypts_waits_without_the_gil(tmp_path: Path) -> None:
    """Else each would wait for the other."""
    with sealed(tmp_path / "nodes") as pair:
        pair.send(pair.one, 2, b"before")
        writer = writer_by(pair.one.acks, tmp_path)
        told = 0
        for entries in random_ranges(Random(6), End(), 300):
            writer.append([entries])
            done = None
            while done is None:
                prepare(pair, entries.last_index)
                told += pair.one.take_back() > 0
                done = writer.take_done()
        assert told
        pair.send(pair.one, 2, b"behind")
        while pair.receive(pair.two, 1)[-1][1] != [b"behind"]:
            pass
        assert pair.two.take_holes() == []
        writer.close()
