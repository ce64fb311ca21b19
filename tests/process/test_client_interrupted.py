"""Goal: a client whose start or stop was interrupted, by Ctrl-C or by a cancelled task, is started and stopped like any other.

Method: a real node whose engine stands still, so that the client waits; a signal whose handler raises, as Ctrl-C's does."""

import asyncio
import gc
import itertools
import os
import signal
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, contextmanager
from pathlib import Path

import pytest

from fastzk import Client, limits
from fastzk.client.aio import AsyncClient
from fastzk.defs import KeeperState
from fastzk.errors import ConnectionLoss, LockTimeout
from fastzk.recipes import Barrier, DoubleBarrier, LockingQueue, Semaphore, aio
from fastzk.testing.ensemble import Ensemble, wait_for
from support.interrupting import Interrupt, comes_back, interrupted_in
from support.stopping import stop_between_turns

pytestmark = pytest.mark.process

INTERRUPT_S, STILL_S, WAIT_S = 0.1, 0.4, 5.0


@pytest.fixture(scope="module")
def node(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


@contextmanager
def standing_still(node: Ensemble) -> Iterator[None]:
    """For a moment, which begins now."""
    os.kill(engine := node.node(1).engine_pid(), signal.SIGSTOP)
    timer = threading.Timer(STILL_S, os.kill, (engine, signal.SIGCONT))
    timer.start()
    try:
        yield
    finally:
        timer.join()


def interrupt(call: Callable[[], object], after_s: float = INTERRUPT_S) -> None:
    def on_signal(number: int, frame: object) -> None:
        raise Interrupt

    before = signal.signal(signal.SIGUSR1, on_signal)
    threading.Timer(after_s, signal.pthread_kill, (threading.get_ident(), signal.SIGUSR1)).start()
    try:
        with pytest.raises(Interrupt):
            call()
    finally:
        signal.signal(signal.SIGUSR1, before)


@pytest.mark.parametrize("then", ["start", "stop"])
def test_after_an_interrupted_stop(node: Ensemble, then: str) -> None:
    with Client(node.native_hosts) as client:
        session_id = client.session_id
        with standing_still(node):
            interrupt(client.stop)
            getattr(client, then)()
            assert client.connected == (then == "start")
        client.start()
        assert client.exists("/")
        assert client.session_id != session_id


def test_an_interrupted_with_leaves_nothing_running(node: Ensemble) -> None:
    client, before = Client(node.native_hosts), set(threading.enumerate())
    with standing_still(node):
        interrupt(client.__enter__)
    assert not [each for each in set(threading.enumerate()) - before if each.name.startswith("fastzk")]


@pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning")  # of a half-made context
def test_between_any_two_steps_of_a_life(node: Ensemble) -> None:
    def live() -> None:
        with client:
            client.exists("/")

    def in_use() -> tuple[int, int]:
        gc.collect()
        return len(os.listdir("/proc/self/fd")), threading.active_count()

    client, before = Client(node.native_hosts), in_use()
    for moment in itertools.count():
        if not (stack := interrupted_in(live, moment)):
            break
        assert comes_back(live, WAIT_S), stack
        assert client.client_state is KeeperState.CLOSED, stack
    assert moment >= 100
    wait_for(lambda: all(now <= then for now, then in zip(in_use(), before, strict=True)), WAIT_S, "descriptors and threads to go")


@pytest.mark.parametrize("how", ["Ctrl-C", "timeout"])
def test_a_semaphore_does_not_wait_on_for_a_server_that_hangs(node: Ensemble, how: str) -> None:
    engine = node.node(1).engine_pid()
    with Client(node.native_hosts) as client, Client(node.native_hosts) as other, Semaphore(other, f"/{how}"):
        semaphore = Semaphore(client, f"/{how}")
        stop = threading.Timer(STILL_S / 2, os.kill, (engine, signal.SIGSTOP))
        goes_on = threading.Timer(WAIT_S, os.kill, (engine, signal.SIGCONT))
        stop.start()
        goes_on.start()
        if how == "Ctrl-C":
            interrupt(semaphore.acquire, STILL_S)
        else:
            with pytest.raises(LockTimeout):
                semaphore.acquire(timeout=STILL_S)
        was_hanging = goes_on.is_alive()
        goes_on.cancel()
        stop.join()
        os.kill(engine, signal.SIGCONT)
        assert was_hanging
        wait_for(lambda: client.sync("/") and not client.get_ephemerals(), WAIT_S, "its place in the line to go")


def test_timeouts_hold_while_the_server_hangs(node: Ensemble) -> None:
    engine = node.node(1).engine_pid()
    with Client(node.native_hosts) as client, ThreadPoolExecutor(4) as threads:
        inside = DoubleBarrier(client, "/inside", 1)
        assert inside.enter()
        calls = [
            DoubleBarrier(client, "/alone", 2).enter,
            inside.leave,
            Barrier(client, "/up").wait,
            LockingQueue(client, "/q").get,
        ]
        os.kill(engine, signal.SIGSTOP)
        try:
            client.set_async("/inside", b"")  # no read passes it
            *waits, get = [threads.submit(call, INTERRUPT_S) for call in calls]
            assert [each.result(WAIT_S) for each in waits] == [False] * 3
            assert isinstance(get.exception(WAIT_S), ConnectionLoss)
        finally:
            os.kill(engine, signal.SIGCONT)
        wait_for(lambda: client.sync("/") and not client.get_ephemerals(), WAIT_S, "both members to go")


def test_all_have_left_a_barrier_though_its_last_write_hangs(disk: Path) -> None:
    """A node of its own: a worker takes two stops in quick succession for one, and holds reads back after a second of it."""
    with Ensemble(1, disk) as node, Client(node.native_hosts) as client:
        engine = node.node(1).engine_pid()
        member = DoubleBarrier(client, "/last", 1)
        assert member.enter()
        stop_between_turns(engine)  # its worker still answers reads
        try:
            assert member.leave(INTERRUPT_S)
        finally:
            os.kill(engine, signal.SIGCONT)
        client.sync("/")
        assert client.get_children("/last") == []


def test_a_block_that_has_timed_out_is_left_while_the_server_hangs(node: Ensemble) -> None:
    engine = node.node(1).engine_pid()

    async def work(recipe: AbstractAsyncContextManager[object], all_in: asyncio.Barrier) -> None:
        async with asyncio.timeout(None) as limit, recipe:
            await all_in.wait()
            os.kill(engine, signal.SIGSTOP)
            limit.reschedule(0)
            await asyncio.sleep(WAIT_S)

    async def run() -> None:
        async with AsyncClient(node.native_hosts) as client:
            kinds = (aio.Lock, aio.Election, aio.Semaphore, aio.Party)
            all_in = asyncio.Barrier(len(kinds))
            tasks = [asyncio.create_task(work(kind(client, f"/block/{kind.__name__}"), all_in)) for kind in kinds]
            try:
                _, waiting = await asyncio.wait(tasks, timeout=WAIT_S)
            finally:
                os.kill(engine, signal.SIGCONT)
            assert {type(each) for each in await asyncio.gather(*tasks, return_exceptions=True)} == {TimeoutError}
            assert not waiting
            await client.sync("/")
            assert await client.get_ephemerals() == []

    asyncio.run(run())


def test_a_barrier_keeps_its_timeout_when_calls_fail_for_want_of_a_server() -> None:
    """Its client would ask again for ever."""
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        client = Client(nobody.getsockname(), timeout=STILL_S)
        client.start_async()
        try:
            with pytest.raises(ConnectionLoss):
                client.exists("/")
            member, given = DoubleBarrier(client, "/away", 1), []
            assert comes_back(lambda: given.extend([member.enter(INTERRUPT_S), member.leave(INTERRUPT_S)]), WAIT_S)
            assert given == [False, False]
        finally:
            client.stop()


def test_a_member_that_was_cancelled_and_comes_again_counts_once(node: Ensemble) -> None:
    async def run() -> None:
        async with AsyncClient(node.native_hosts) as client:
            for turn in range(30):
                for timeout_s in (turn / 10_000, 0.03):
                    with pytest.raises(TimeoutError):
                        await asyncio.wait_for(aio.DoubleBarrier(client, f"/two/{turn}", 2).enter(), timeout_s)

    asyncio.run(run())


def test_acquires_that_were_cancelled_before_they_began_are_not_made(node: Ensemble) -> None:
    async def run() -> None:
        async with AsyncClient(node.native_hosts) as client:
            await client.ensure_path("/cancelled")
            with standing_still(node):
                tasks = [asyncio.create_task(aio.Lock(client, "/cancelled").acquire()) for _ in range(100)]
                await asyncio.sleep(0)
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)
            async with aio.Lock(client, "/cancelled"):
                assert (await client.exists("/cancelled")).cversion <= 2 * limits.CALL_THREADS_MAX + 1

    asyncio.run(run())


def test_a_start_waits_for_a_stop_that_was_cancelled(node: Ensemble) -> None:
    async def run() -> None:
        async with AsyncClient(node.native_hosts) as client:
            with standing_still(node):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(client.stop(), INTERRUPT_S)
                await client.start()
            assert await client.exists("/")

    asyncio.run(run())
