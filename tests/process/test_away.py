"""Goal: waiting for servers that are away costs nothing, however long it takes, and all goes on once they are back.

Method: one of each recipe asks, or gives something back, after the only node was killed and a session's time is over; some seconds
later it is started again.  What this process has used of its core meanwhile tells who has turned in circles."""

import asyncio
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fastzk import AsyncClient, Client, recipes
from fastzk.errors import ClientTimeoutError, ConnectionLoss, LockTimeout
from fastzk.recipes import aio
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = pytest.mark.process

SESSION_S = 4.0
MEASURED_S = 2.0
SHARE_MAX = 0.15  # of a core, for all together
WAIT_S = 30.0


def in_vain(call: Callable[[], object]) -> None:
    """A call that may give up."""
    try:
        call()
    except ConnectionLoss, ClientTimeoutError:
        pass


async def tasks(hosts: str, node_is_gone: asyncio.Event, told: list[bytes | None]) -> None:
    """The same for asyncio."""
    async with AsyncClient(hosts, timeout=SESSION_S) as client:
        states = aiter(aio.DataWatch(client, "/state"))
        told.append((await anext(states))[0])
        lock = aio.Lock(client, "/held")
        await lock.acquire()
        queue = aio.LockingQueue(client, "/queue")
        await queue.put_all([b"first", b"second"])
        items = aiter(queue)
        assert await anext(items) == b"first"
        told.append(None)
        await node_is_gone.wait()
        taking = [aio.Lock(client, "/lock").acquire(), aio.Semaphore(client, "/leases").acquire(), anext(items)]
        item = (await asyncio.gather(lock.release(), *taking))[-1]
        assert item == b"second" or await queue.length() == 2, "the first one comes again only if the session has ended"
        await items.aclose()
        while told[-1] != b"later":
            told.append((await anext(states))[0])


def test_waiting_for_servers_costs_nothing_and_ends_when_they_are_back(disk: Path) -> None:
    told: list[bytes | None] = []
    heard: list[bytes | None] = []
    with Ensemble(1, disk) as nodes, Client(nodes.native_hosts, timeout=SESSION_S) as client, ThreadPoolExecutor(20) as pool:
        node = nodes.nodes[0]
        party, registry = recipes.Party(client, "/party", "a"), recipes.Registry(client)
        party.join()
        registry.register("web", "10.0.0.1", 80)
        recipes.DataWatch(client, "/state", lambda data, stat: heard.append(data))
        held, leases = recipes.Lock(client, "/held-by-a-thread"), recipes.Semaphore(client, "/given-back")
        held.acquire()
        session_id = client.session_id
        leases.acquire()
        recipes.Barrier(client, "/barrier").create()
        recipes.LockingQueue(client, "/items").put(b"item")

        is_gone = asyncio.Event()
        loops: list[asyncio.AbstractEventLoop] = []

        async def story() -> None:
            loops.append(asyncio.get_running_loop())
            await tasks(nodes.native_hosts, is_gone, told)

        awaited = pool.submit(lambda: asyncio.run(story()))
        wait_for(lambda: len(told) == 2, WAIT_S, "the tasks to begin")
        node.kill9()
        with pytest.raises(ConnectionLoss):  # after a session's time; from then on all calls fail at once
            client.get("/held-by-a-thread")
        loops[0].call_soon_threadsafe(is_gone.set)
        locks = [recipes.Lock(client, "/lock-of-threads"), recipes.Lock(client, "/read-lock")]
        waiting = [
            pool.submit(locks[0].acquire),
            pool.submit(locks[1].acquire),
            pool.submit(recipes.Semaphore(client, "/leases-of-threads").acquire),
            pool.submit(recipes.Barrier(client, "/barrier").wait),
            pool.submit(recipes.DoubleBarrier(client, "/both", 1).enter),
            pool.submit(lambda: recipes.LockingQueue(client, "/items").get() == b"item"),
        ]
        pool.submit(in_vain, leases.release).result(WAIT_S)
        for _ in range(3):
            pool.submit(in_vain, lambda: recipes.Lock(client, "/lock").acquire(timeout=0.1)).result(WAIT_S)
            pool.submit(in_vain, recipes.Party(client, "/party", "in vain").join).result(WAIT_S)
        before = time.process_time()
        threading.Event().wait(MEASURED_S)
        share = (time.process_time() - before) / MEASURED_S
        assert share < SHARE_MAX, f"{share:.0%} of a core for waiting"
        assert not any(done.done() for done in waiting)
        assert not held.is_acquired, "the session may be over: nobody knows"
        with pytest.raises((ConnectionLoss, LockTimeout)):
            held.acquire(timeout=0.1)

        node.start()
        with Client(nodes.native_hosts) as other:
            other.create("/state", b"later")
            other.delete("/barrier")
            assert [done.result(WAIT_S) for done in waiting] == [True] * len(waiting)
            awaited.result(WAIT_S)
            assert held.is_acquired is (client.session_id == session_id)
            wait_for(lambda: heard[-1] == b"later", WAIT_S, "the watch to go on")
            wait_for(lambda: list(recipes.Party(other, "/party")) == ["a"], WAIT_S, "the member to be back")
            wait_for(lambda: len(recipes.Registry(other).discover("web")) == 1, WAIT_S, "the service to be back")
            for path in ("/given-back", "/lock"):
                wait_for(lambda: not other.get_children(path), WAIT_S, f"what was given up at {path} to be free")  # noqa: B023


def test_who_gives_something_back_does_not_wait_for_servers(disk: Path) -> None:
    with Ensemble(1, disk) as nodes, Client(nodes.native_hosts, timeout=WAIT_S) as client:
        lock, leases, party = recipes.Lock(client, "/lock"), recipes.Semaphore(client, "/leases"), recipes.Party(client, "/party")
        lock.acquire()
        leases.acquire()
        party.join()
        queue = recipes.LockingQueue(client, "/queue")
        queue.put(b"item")
        assert queue.get() == b"item"
        session_id = client.session_id
        nodes.nodes[0].kill9()
        wait_for(lambda: not client.connected, WAIT_S, "the loss")
        began_s = time.monotonic()
        assert (lock.release(), leases.release(), party.leave(), queue.release()) == (True, True, True, True)
        assert time.monotonic() - began_s < WAIT_S / 4
        nodes.restart(nodes.nodes[0])
        assert (client.get_ephemerals(), client.session_id) == ([], session_id)


def test_items_of_tasks_that_are_cancelled_meanwhile_go_back(disk: Path) -> None:
    async def work(queue: aio.LockingQueue, all_in: asyncio.Barrier, is_gone: asyncio.Event, how: str) -> None:
        async for _ in queue:
            await all_in.wait()
            await is_gone.wait()
            if how == "works":
                await asyncio.sleep(WAIT_S)
            elif how == "consumes":
                await queue.consume()

    async def run(nodes: Ensemble) -> None:
        async with AsyncClient(nodes.native_hosts, timeout=SESSION_S) as client:
            queue, hows, session_id = aio.LockingQueue(client, "/queue"), ("works", "consumes", "goes on"), client.session_id
            await queue.put_all([b"item"] * len(hows))
            all_in, is_gone = asyncio.Barrier(len(hows) + 1), asyncio.Event()
            workers = asyncio.gather(*(work(queue, all_in, is_gone, how) for how in hows))
            await all_in.wait()
            nodes.nodes[0].kill9()
            is_gone.set()
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(workers, SESSION_S / 8)
            with pytest.raises(ConnectionLoss):  # after a session's time
                await client.get("/queue")
            nodes.restart(nodes.nodes[0])
            await asyncio.to_thread(wait_for, lambda: client.connected, WAIT_S, "a connection")
            await asyncio.to_thread(wait_for, lambda: not client.blocking.get_ephemerals(), SESSION_S, "the items to go back")
            assert (await queue.length(), client.session_id) == (len(hows), session_id)

    with Ensemble(1, disk) as nodes:
        asyncio.run(run(nodes))


def test_a_program_ends_quietly_while_a_task_has_an_item(disk: Path) -> None:
    program = """if True:
        import asyncio, sys
        from fastzk import AsyncClient
        from fastzk.recipes.aio import LockingQueue

        async def work(has_item):
            async for _ in LockingQueue(client, "/queue"):
                has_item.set()
                await asyncio.sleep(99)

        async def main():
            global task
            await client.start()
            await LockingQueue(client, "/queue").put(b"item")
            task = asyncio.create_task(work(has_item := asyncio.Event()))
            await has_item.wait()

        client = AsyncClient(sys.argv[1])
        asyncio.run(main())
    """
    with Ensemble(1, disk) as nodes:
        ended = subprocess.run([sys.executable, "-c", program, nodes.native_hosts], capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (0, "")


def test_nobody_leads_on_whom_no_server_hears(disk: Path) -> None:
    """Those who hear each other may have elected another one."""

    async def lead(hosts: str, is_leading: threading.Event) -> None:
        async def serve() -> None:
            is_leading.set()
            await asyncio.Event().wait()

        async with AsyncClient(hosts, timeout=SESSION_S) as client:
            await aio.Election(client, "/leader-of-tasks").run(serve)

    def work(is_leading: threading.Event) -> None:
        is_leading.set()
        while True:
            threading.Event().wait(0.01)

    with Ensemble(1, disk) as nodes, Client(nodes.native_hosts, timeout=SESSION_S) as client, ThreadPoolExecutor(2) as pool:
        begun = [threading.Event(), threading.Event()]
        terms = [
            pool.submit(lambda: asyncio.run(lead(nodes.native_hosts, begun[0]))),
            pool.submit(recipes.Election(client, "/leader").run, work, begun[1]),
        ]
        assert all(each.wait(WAIT_S) for each in begun)
        nodes.nodes[0].kill9()
        for term in terms:
            with pytest.raises(recipes.LockLostError, match="no server was reached for as long as a session lives"):
                term.result(WAIT_S)
