"""Goal: a write is done once and answered as the first time, wherever the connection breaks, and the caller notices nothing.

Method: a proxy between a client and its server that knows ZeroMQ's frames.  One short series of sequential creates and sets of a
counter is played through it to count the frames of either side; then it is played again for each of them, with the connection
cut before it, and once more with the connection cut just behind it.  So every boundary of the exchange is met, those of the
handshakes, the greeting and the farewell too.  Longer series, with many writes under way, are cut again and again, after every
n-th frame.

A lost write would be a number that is missing, one done twice a gap in the names or a BadVersionError; an answer that is not the
first one has another Stat than the znode.  Reads between writes show those before them and no other, or fail."""

import asyncio
import contextlib
import itertools
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fastzk import AsyncClient, Client, limits
from fastzk.client import many, pages
from fastzk.client.results import AsyncResult
from fastzk.data import ZnodeStat
from fastzk.errors import ConnectionLoss
from fastzk.recipes import TreeCache
from fastzk.testing.ensemble import wait_for
from support.cutting import Fate, FrameCutter, Sender
from support.engine import TinyEngine

WRITES = 6
MANY_WRITES = 150
SESSION_S = 20.0
WAIT_S = 20.0
# A connection with one answer to a call: 4 frames for ZeroMQ, 1 for the session, 1 for the call, from either side.
USEFUL_FRAMES = 12

Told = list[tuple[str, ZnodeStat] | ZnodeStat]
_numbers = itertools.count()


@pytest.fixture(scope="module", params=["workers", pytest.param("nodes", marks=pytest.mark.process)])
def servers(request: pytest.FixtureRequest) -> Iterator[list[tuple[str, int]]]:
    """Two real workers on one port under an engine that stores nothing; or three nodes."""
    if request.param == "workers":
        with tempfile.TemporaryDirectory() as directory, TinyEngine(Path(directory), places=2) as engine:
            engine.start_worker(1, 0)
            engine.start_worker(2, 1)
            host, _, port = engine.native_host.rpartition(":")
            yield [(host, int(port))]
    else:
        yield [node.native for node in request.getfixturevalue("shared_ensemble").nodes]


@pytest.fixture
def judge(servers: list[tuple[str, int]]) -> Iterator[Client]:
    """A client that nobody disturbs."""
    with Client("{}:{}".format(*servers[0]), linearizable=True) as client:
        yield client


def play(hosts: str, path: str, writes: int, window: int) -> Told:
    """Creates and counts in turns, with so many writes under way, and gives what was answered."""
    told: Told = []
    with Client(hosts, timeout=SESSION_S) as client:
        asked: deque[Any] = deque()
        for number in range(writes):
            count = number // 2
            if number % 2:
                asked.append(client.set_async(path, b"%d" % count, version=count))
            else:
                asked.append(client.create_async(f"{path}/n-", b"%d" % count, sequence=True, include_data=True))
            if len(asked) == window:
                told.append(asked.popleft().get(timeout=WAIT_S))
        told += [each.get(timeout=WAIT_S) for each in asked]
    return told


def check(judge: Client, path: str, told: Told, writes: int) -> None:
    """Each write was done once, in order, and what was answered is how it was done."""
    names = [f"n-{number:010}" for number in range(writes // 2)]
    assert sorted(judge.get_children(path)) == names
    made = [(f"{path}/{name}", judge.get(f"{path}/{name}")) for name in names]
    assert [data for _, (data, _) in made] == [b"%d" % number for number in range(len(names))]
    assert told[0::2] == [(name, stat) for name, (_, stat) in made]
    assert [(each.version, each.cversion) for each in told[1::2]] == [(number, number) for number in range(1, len(names) + 1)]
    assert judge.get(path) == (b"%d" % (len(names) - 1), told[-1])


def run(
    servers: list[tuple[str, int]], judge: Client, fate: Callable[[Sender, int], Fate], writes: int, window: int
) -> FrameCutter:
    """Plays a series through a proxy, and checks it."""
    path = judge.create(f"/series-{next(_numbers)}")
    with FrameCutter(servers, fate) as proxy:
        told = play("{}:{}".format(*proxy.address), path, writes, window)
    check(judge, path, told, writes)
    return proxy


def test_a_connection_may_break_at_every_frame(servers: list[tuple[str, int]], judge: Client) -> None:
    counts = run(servers, judge, lambda sender, number: Fate.PASSES, WRITES, 1).counts
    assert min(counts.values()) >= USEFUL_FRAMES // 2 - 1 + WRITES
    for sender, fate in itertools.product(Sender, (Fate.LAST, Fate.LOST)):
        for number in range(counts[sender]):
            cut = (sender, number)
            proxy = run(servers, judge, lambda *frame, cut=cut, fate=fate: fate if frame == cut else Fate.PASSES, WRITES, 1)
            # What a server sends may come in fewer frames another time.
            assert proxy.cuts == 1 or proxy.counts[sender] <= number, f"{fate} at frame {number} of the {sender}"


def test_connections_may_break_again_and_again(
    servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Every n-th frame is the last of its connection, or lost with it, whoever sent it; with the fewest that let a call through."""
    monkeypatch.setattr(limits, "BACKOFF_FIRST_S", 0.001)
    monkeypatch.setattr(limits, "BACKOFF_MAX_S", 0.01)
    for every in range(USEFUL_FRAMES + 1, USEFUL_FRAMES + 8):
        for fate in (Fate.LAST, Fate.LOST):
            passed = itertools.count(1)

            def decide(sender: Sender, number: int, every: int = every, fate: Fate = fate, passed: Any = passed) -> Fate:
                return Fate.PASSES if next(passed) % every else fate

            proxy = run(servers, judge, decide, MANY_WRITES, 20)
            assert proxy.cuts > 1, f"{fate} at every {every}. frame"


# ---- reads with writes behind them


@contextlib.contextmanager
def losing(servers: list[tuple[str, int]], monkeypatch: pytest.MonkeyPatch, every: int = 7) -> Iterator[str]:
    """The address of a proxy that loses every n-th frame of a server with its connection."""
    monkeypatch.setattr(limits, "BACKOFF_FIRST_S", 0.001)
    monkeypatch.setattr(limits, "BACKOFF_MAX_S", 0.01)
    monkeypatch.setattr(limits, "READ_TRIES_MAX", 1000)

    def decide(sender: Sender, number: int) -> Fate:
        return Fate.LOST if sender is Sender.SERVER and number % every == every - 1 else Fate.PASSES

    with FrameCutter(servers, decide) as proxy:
        yield "{}:{}".format(*proxy.address)
    assert proxy.cuts > 1


def test_a_read_shows_no_write_behind_it(servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    path, still = judge.create(f"/series-{next(_numbers)}"), judge.create(f"/series-{next(_numbers)}", b"still")
    lost = 0
    with losing(servers, monkeypatch) as hosts, Client(hosts, timeout=SESSION_S) as client:
        client.sync("/")
        for _ in range(20):
            asked = [(client.set_async(path, b""), client.get_async(path), client.get_async(still)) for _ in range(10)]
            for written, read, unchanged in asked:
                assert unchanged.get(timeout=WAIT_S)[0] == b"still"
                if isinstance(read.exception, ConnectionLoss):
                    lost += 1
                else:
                    assert read.get()[1] == written.get()
    assert lost
    assert judge.get(path)[1].version == 200


def test_a_task_is_not_failed_for_the_writes_of_others(
    servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = judge.create(f"/series-{next(_numbers)}")

    async def story(hosts: str) -> None:
        async with AsyncClient(hosts, timeout=SESSION_S) as client:
            for _ in range(20):
                await asyncio.gather(*(call for _ in range(10) for call in (client.get(path), client.set(path, b""))))

    with losing(servers, monkeypatch) as hosts:
        asyncio.run(story(hosts))
    assert judge.get(path)[1].version == 200


def test_missing_parents_are_made_whatever_is_written_meanwhile(
    servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The client looks which are there, and nobody has asked for a read."""
    path = judge.create(f"/series-{next(_numbers)}")
    with losing(servers, monkeypatch) as hosts, Client(hosts, timeout=SESSION_S) as client:
        for number in range(30):
            asked: list[AsyncResult[Any]] = [client.ensure_path_async(f"{path}/{number}/a")]
            asked += [client.create_async(f"{path}/{number}/{name}/b", makepath=True) for name in "xyz"]
            for each in asked:
                each.get(timeout=WAIT_S)
    assert judge.get_all_children_number(path) == 30 * 8


def test_what_is_read_ahead_is_not_failed_for_writes(
    servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pages, "PAGE", 2)
    path = judge.create(f"/series-{next(_numbers)}")
    names = [judge.create(f"{path}/{number}").rpartition("/")[2] for number in range(60)]
    with losing(servers, monkeypatch) as hosts, Client(hosts, timeout=SESSION_S) as client:
        client.sync("/")
        listed = []
        for name in client.iter_children(path):
            ahead = [*many.get(client, [path]), *many.get_acls(client, [path])]
            client.set(path, b"")
            assert [read.exception for read in ahead] == [None, None]
            listed.append(name)
    assert sorted(listed) == sorted(names)


def test_a_copy_of_a_tree_is_not_failed_for_writes_of_other_functions(
    servers: list[tuple[str, int]], judge: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It would wait for the next connection: of one that a node has sent it to it hears nothing."""
    path = judge.create(f"/series-{next(_numbers)}")
    fates: list[Fate] = []
    has_written = threading.Event()

    def decide(sender: Sender, number: int) -> Fate:
        fate = fates.pop(0) if sender is Sender.SERVER and fates else Fate.PASSES
        assert fate is Fate.PASSES or has_written.wait(WAIT_S)
        return fate

    with FrameCutter(servers, decide) as proxy, Client("{}:{}".format(*proxy.address), follow_members=False) as client:
        client.sync("/")
        with TreeCache(client, path) as tree:
            client.add_watch(path, lambda event: (client.create_async(f"{path}-", sequence=True), has_written.set()), True)
            reads, get_async = [], client.get_async
            monkeypatch.setattr(client, "get_async", lambda path: reads.append(get_async(path)) or reads[-1])
            fates += [Fate.PASSES, Fate.LOST]  # the event, and the answer to the copy's read
            judge.set(path, b"new")
            wait_for(lambda: tree.get_data(path).data == b"new", WAIT_S, "the new data")
    assert (proxy.cuts, reads[0].exception) == (1, None)
