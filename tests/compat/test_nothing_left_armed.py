"""Goal: whoever gives up waiting, or has got what he waited for, leaves no watch, neither at the server nor in the client.
Method: each recipe waits in vain for a moment, in a thread and as a task that is cancelled.  The server is asked for its watches
by taking them off: it says when there is none."""

import asyncio
import random
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from fastzk import AsyncClient, Client, recipes
from fastzk.errors import ClientTimeoutError, LockTimeout, NoNodeError, NoWatcherError
from fastzk.recipes import aio
from fastzk.recipes.waiting import News
from fastzk.testing.ensemble import wait_for

Clients = tuple[Client, Client]
MOMENT_S = 0.05
WAIT_S = 10.0


def check_unwatched(client: Client, paths: list[str]) -> None:
    """That neither side has a watch there, all that was asked before being done."""
    for path in paths:
        with pytest.raises(NoWatcherError):
            client.remove_all_watches(path)


def below(client: Client, path: str) -> list[str]:
    """A path, and all that is below it; some of that may be going."""
    try:
        names = client.get_children(path)
    except NoNodeError:
        names = []
    return [path, *(each for name in names for each in below(client, f"{path}/{name}"))]


def lock_in_vain(client: Client) -> None:
    with pytest.raises(LockTimeout):
        recipes.Lock(client, "/r").acquire(timeout=MOMENT_S)


def lease_in_vain(client: Client) -> None:
    with pytest.raises(LockTimeout):
        recipes.Semaphore(client, "/r").acquire(timeout=MOMENT_S)


# What stands in the way, how a thread waits for it in vain, and how a task does.
WAITS: dict[str, tuple[Callable[[Client], Any], Callable[[Client], object], Callable[[AsyncClient], Awaitable[object]]]] = {
    "lock": (lambda other: recipes.Lock(other, "/r").acquire(), lock_in_vain, lambda client: aio.Lock(client, "/r").acquire()),
    "semaphore": (
        lambda other: recipes.Semaphore(other, "/r").acquire(),
        lease_in_vain,
        lambda client: aio.Semaphore(client, "/r").acquire(),
    ),
    "queue": (
        lambda other: [other.ensure_path(f"/r/{name}") for name in ("entries", "taken")],
        lambda client: recipes.LockingQueue(client, "/r").get(timeout=MOMENT_S),
        lambda client: aio.LockingQueue(client, "/r").get(),
    ),
    "barrier": (
        lambda other: recipes.Barrier(other, "/r").create(),
        lambda client: recipes.Barrier(client, "/r").wait(timeout=MOMENT_S),
        lambda client: aio.Barrier(client, "/r").wait(),
    ),
    "double barrier": (
        lambda other: other.ensure_path("/r"),
        lambda client: recipes.DoubleBarrier(client, "/r", 9).enter(timeout=MOMENT_S),
        lambda client: aio.DoubleBarrier(client, "/r", 9).enter(),
    ),
}


@pytest.mark.parametrize("kind", WAITS)
def test_who_waits_in_vain_leaves_no_watch(clients: Clients, kind: str) -> None:
    client, other = clients
    block, wait, _ = WAITS[kind]
    block(other)
    client.sync("/")
    for _ in range(3):
        wait(client)
    check_unwatched(client, [*below(other, "/r"), "/r/ready"])


@pytest.mark.parametrize("kind", WAITS)
def test_who_is_cancelled_leaves_no_watch(clients: Clients, native_hosts: tuple[str, str], kind: str) -> None:
    other = clients[1]
    block, _, wait = WAITS[kind]
    block(other)

    async def story() -> None:
        async with AsyncClient(native_hosts[0]) as client:
            await client.sync("/")
            for pause_s in (MOMENT_S, 0.003, 0.0):
                task = asyncio.ensure_future(wait(client))
                await asyncio.sleep(pause_s)
                task.cancel()
                with pytest.raises(asyncio.CancelledError):
                    await task
            # What it had begun is taken back in a thread, which may not even have asked for its watch yet.
            await asyncio.to_thread(client.threads.shutdown)
            session = client.blocking._session
            assert session is not None
            await asyncio.to_thread(wait_for, lambda: len(session.watches) <= 1, WAIT_S, "none but that of the members")
            await asyncio.to_thread(check_unwatched, client.blocking, [*below(other, "/r"), "/r/ready"])

    asyncio.run(story())


def test_who_got_what_he_waited_for_leaves_no_watch(clients: Clients) -> None:
    client, other = clients
    recipes.Barrier(client, "/none").wait()
    recipes.LockingQueue(other, "/q").put(b"item")
    assert recipes.LockingQueue(client, "/q").get() == b"item"
    recipes.DoubleBarrier(client, "/double", 1).enter()
    check_unwatched(client, ["/none", "/q/entries", "/q/taken", "/double/ready", *below(client, "/double")])


def test_an_event_that_comes_late_is_not_taken_for_that_of_the_next_watch(clients: Clients) -> None:
    client, other = clients
    is_late, is_told = threading.Event(), threading.Event()
    client.exists("/first", watch=lambda event: is_late.wait(WAIT_S))
    with News() as news:
        assert client.exists("/r", watch=news.at(client, "/r")) is None
        other.create("/first")
        other.create("/r")
        client.sync("/")
        assert client.exists("/r", watch=news.at(client, "/r")) is not None, "and watched again, before the first event is told"
        is_late.set()
        assert news.wait(WAIT_S)
        client.exists("/last", watch=lambda event: is_told.set())
        other.create("/last")
        assert is_told.wait(WAIT_S)
    check_unwatched(client, ["/r"])


def test_a_watch_whose_adding_was_given_up_is_taken_off(native_hosts: tuple[str, str], clients: Clients) -> None:
    late = 0
    while late < 5:
        try:
            clients[0].add_watch("/", print, timeout=0)
            clients[0].remove_watch("/", print)
        except ClientTimeoutError:
            late += 1
        check_unwatched(clients[0], ["/"])

    async def story() -> None:
        async with AsyncClient(native_hosts[0]) as client:
            cancelled = number = 0
            while cancelled < 6 or number < 60:
                task = asyncio.create_task(client.add_watch("/", print, recursive=True))
                await asyncio.sleep(0.00005 * (number % 60))
                number += 1
                task.cancel()
                if isinstance((await asyncio.gather(task, return_exceptions=True))[0], asyncio.CancelledError):
                    cancelled += 1
                else:
                    await client.remove_watch("/", print)
                await asyncio.to_thread(check_unwatched, client.blocking, ["/"])

    asyncio.run(story())


def test_events_that_nobody_iterates_any_more_are_not_told(native_hosts: tuple[str, str], clients: Clients) -> None:
    """Several of one path and of both kinds, cancelled at any time and in any order."""
    chance = random.Random(1)

    async def listen(client: AsyncClient, is_recursive: bool) -> None:
        async for _ in client.watch("/", is_recursive):
            pass

    async def story() -> None:
        async with AsyncClient(native_hosts[0]) as client:
            for _ in range(60):
                tasks = []
                for _ in range(chance.randrange(1, 4)):
                    tasks.append(asyncio.create_task(listen(client, chance.random() < 0.5)))
                    await asyncio.sleep(chance.choice([0, 0.0002, 0.002]))
                for task in chance.sample(tasks, len(tasks)):
                    task.cancel()
                    await asyncio.sleep(chance.choice([0, 0.0002]))
                await asyncio.gather(*tasks, return_exceptions=True)
                await asyncio.to_thread(check_unwatched, client.blocking, ["/"])

    began = time.monotonic()
    asyncio.run(story())
    assert time.monotonic() - began < WAIT_S * 6
