"""Goal: who asks one thing waits for no more than a share of what others have sent, however many they are.

Method: a worker's loop in this process, turn by turn, with clients whose sockets are full of requests.  What counts is how many of
those are answered before the one of a client that comes later."""

import select
import socket
import struct
from collections.abc import Iterator

import pytest
from one_loop import READ_ONLY, Bench

from fastzk.wire import frames, records

CROWD = 20
EXISTS = frames.frame(records.RequestHeader(1, 3).encode() + struct.pack(">i", 1) + b"/\0")
SET_WATCHES = frames.frame(records.RequestHeader(1, 101).encode() + struct.pack(">qiii", 0, 0, 0, 0))
SHARE = 8192 // len(EXISTS)


@pytest.fixture
def bench() -> Iterator[Bench]:
    bench = Bench(connections_max=CROWD + 1)
    bench.server.is_serving, bench.server.is_read_only = False, True
    bench.loop.listen(True)
    yield bench
    bench.close()


def come(bench: Bench) -> socket.socket:
    client = bench.call(bench.listener)
    client.sendall(READ_ONLY)
    assert bench.answer(client)
    return client


def received(bench: Bench) -> int:
    return bench.server.counters()["received"]


def fill(client: socket.socket, request: bytes) -> None:
    """As many as its socket takes."""
    client.setblocking(False)
    some = request * 1000
    sent = 0
    while select.select([], [client], [], 0)[1]:
        sent += client.send(some[sent % len(request) :])


def test_one_request_waits_for_a_share_of_a_flood(bench: Bench) -> None:
    crowd, quiet = [come(bench) for _ in range(CROWD)], come(bench)
    for client in crowd:
        fill(client, EXISTS)
    bench.turns(2)  # from now on it is known who has more than a share
    for _ in range(5):
        before = received(bench)
        quiet.sendall(EXISTS)
        assert len(bench.answer(quiet)) == 20 + 68
        assert received(bench) - before < 5 * SHARE, "the others have as many more each"


def test_all_of_a_flood_have_their_turn(bench: Bench) -> None:
    crowd = [come(bench) for _ in range(CROWD)]
    for client in crowd:
        fill(client, EXISTS)
    bench.turns(3 * CROWD)
    answered = [facts["received"] for facts in bench.server.describe()]
    assert min(answered) >= 2 * SHARE
    assert max(answered) - min(answered) <= max(answered) // 2
