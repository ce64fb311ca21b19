"""Goal: a client that is sent from server to server while it works does not notice: calls are answered, every write is done once,
a watch is told once, and no listener hears anything.

Method: two real workers that believe to have ten thousand clients each, and that another node has none.  That node is themselves:
so they send their only client to one another, four times a second."""

import contextlib
import itertools
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.client import following
from fastzk.config import Address, NodeConfig
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState
from fastzk.node.admin.counter_page import SLOT_COUNTERS, WORKER_NAMES
from fastzk.node.engine.client_counts import ClientCounts
from fastzk.testing.ensemble import wait_for
from fastzk.wire.maintenance_messages import Load
from support import _tree as tree
from support.engine import TinyEngine

MOVES = 4
WAIT_S = 30.0
CROWD = 10_000
PLACES = 2


@pytest.fixture
def crowded() -> Iterator[TinyEngine]:
    """The two workers."""
    with tempfile.TemporaryDirectory() as directory, TinyEngine(Path(directory), places=PLACES) as engine:
        for place in range(PLACES):
            engine.start_worker(place + 1, place, balance="on")
        # What they are told to believe stands among their counters, which begin with them.
        wait_for(lambda: all(engine.stats.worker(place)["turns"] for place in range(PLACES)), WAIT_S, "both workers")
        yield engine


def believe(engine: TinyEngine) -> None:
    """Tells the workers of a crowd here and an empty node elsewhere."""
    address = engine.native_host
    config = NodeConfig(1, {}, Address("h", 1), Address("h", 2), Path(), PLACES)
    for place in range(PLACES):
        engine.stats.counters[place * SLOT_COUNTERS + WORKER_NAMES.index("connections")] += CROWD
    ClientCounts(config, engine.stats).on_message(2, Load(True, 0, address))


def moves(engine: TinyEngine) -> int:
    return engine.stats.total()["sent_away"]


def test_a_client_that_works_is_moved_again_and_again(crowded: TinyEngine) -> None:
    states: list[ClientState] = []
    events: list[WatchedEvent] = []
    is_enough = threading.Event()
    with Client(crowded.native_host, timeout=20.0) as client:
        client.create("/counter")
        client.exists("/done", watch=events.append)
        client.add_listener(states.append)
        believe(crowded)

        def read() -> None:
            while not is_enough.is_set():
                assert client.get("/counter")[1].version >= 0

        reader = threading.Thread(target=read)
        reader.start()
        end_s = time.monotonic() + 3 * WAIT_S
        try:
            for number in itertools.count():
                assert (client.connected, states) == (True, [])
                assert time.monotonic() < end_s, f"too few moves: {[crowded.stats.worker(place) for place in range(PLACES)]}"
                assert client.set("/counter", b"", version=number).version == number + 1
                assert client.create("/counter/n-", sequence=True) == f"/counter/n-{number:010}"
                if moves(crowded) >= MOVES:
                    break
        finally:
            is_enough.set()
            reader.join(WAIT_S)
        client.create("/done")
        wait_for(lambda: events, WAIT_S, "the event")
        client.delete("/done")
        assert len(events) == 1
        assert states == []


def test_workers_hear_of_other_nodes_in_the_midst_of_a_write(crowded: TinyEngine, monkeypatch: pytest.MonkeyPatch) -> None:
    """They cannot read the tree then, where the others' ports with TLS stand."""
    monkeypatch.setattr(following, "FOLLOW_S", 2 * WAIT_S)  # who waits for an answer is not moved
    machine, moved = crowded.machine, []

    def write_slowly() -> None:
        tree.write_begin(crowded.arena)
        believe(crowded)
        with contextlib.suppress(TimeoutError):
            moved.append(wait_for(lambda: moves(crowded), WAIT_S, "a move"))
        tree.write_end(crowded.arena, machine.applied_zxid, machine.applied_index, machine.applied_time_ms)

    with Client(crowded.native_host, timeout=20.0) as client:
        client.create("/here")
        crowded.do(write_slowly)
        assert moved
        assert client.exists("/here")
