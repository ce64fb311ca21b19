"""Goal: the client for asyncio does what the other one does, in its own loop.

Method: both against a real worker and a whole node."""

import asyncio
import contextlib
import gc
import inspect
import threading
import time
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, cast

import pytest

from fastzk import AsyncClient, Client
from fastzk.client.retry import Retry
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState, EventType
from fastzk.errors import (
    BadVersionError,
    ClientTimeoutError,
    ConfigurationError,
    ConnectionClosedError,
    ConnectionLoss,
    NodeExistsError,
    NoNodeError,
    RetryFailedError,
)
from fastzk.recipes import Lock
from fastzk.testing.ensemble import free_ports, wait_for

WAIT_S = 20.0

Clients = tuple[Client, Client]
Story = Callable[[AsyncClient], Coroutine[Any, Any, None]]


def test_the_calls(tell: Callable[[Story], None]) -> None:
    async def story(client: AsyncClient) -> None:
        assert client.state is ClientState.CONNECTED
        assert await client.create("/a", b"0") == "/a"
        assert await client.create("/a/n-", sequence=True) == "/a/n-0000000000"
        assert (await client.set("/a", b"1", version=0)).version == 1
        with pytest.raises(BadVersionError):
            await client.set("/a", b"1", version=0)
        assert (await client.get("/a", linearizable=True))[0] == b"1"
        assert await client.get_children("/a") == ["n-0000000000"]
        assert await client.exists("/none") is None
        with pytest.raises(NoNodeError):
            await client.get("/none")
        transaction = client.transaction()
        transaction.check("/a", 1)
        transaction.create("/b", b"x")
        assert await transaction.commit() == [True, "/b"]
        async with client.transaction() as transaction:
            transaction.set_data("/b", b"x", 0)
        with pytest.raises(ValueError, match="already committed"):
            await transaction.commit()
        looks = client.multi_read()
        looks.get("/b")
        assert (await looks.commit())[0][0] == b"x"
        await client.delete("/a", recursive=True)
        assert await client.exists("/a") is None

    tell(story)


def test_a_recipe_for_threads_says_where_those_for_asyncio_are(tell: Callable[[Story], None]) -> None:
    async def story(client: AsyncClient) -> None:
        with pytest.raises(TypeError, match=r"fastzk\.recipes\.aio"):
            Lock(cast(Client, client), "/lock")
        with pytest.raises(AttributeError, match=r"fastzk\.recipes\.aio"):
            cast(Any, client).Lock("/lock")

    tell(story)


def test_many_at_once_and_some_of_them_cancelled(tell: Callable[[Story], None]) -> None:
    async def story(client: AsyncClient) -> None:
        await client.create("/a", b"x")
        tasks = [asyncio.create_task(client.get("/a")) for _ in range(2000)]
        await asyncio.sleep(0)
        for task in tasks[::7]:
            task.cancel()
        results = await asyncio.gather(*tasks, return_exceptions=True)
        wrong = [
            result for index, result in enumerate(results) if index % 7 and (isinstance(result, BaseException) or result[0] != b"x")
        ]
        assert not wrong
        assert (await client.get("/a"))[0] == b"x"

    tell(story)


def test_events_are_iterated_and_functions_run_in_the_loop(tell: Callable[[Story], None], clients: Clients) -> None:
    async def story(client: AsyncClient) -> None:
        own = threading.get_ident()
        heard: asyncio.Queue[int] = asyncio.Queue()
        await client.exists("/a", watch=lambda event: heard.put_nowait(threading.get_ident()))
        async with contextlib.aclosing(client.watch("/", recursive=True)) as events:
            first = asyncio.create_task(anext(events))
            while not first.done():
                # The watch is armed in the first step, at some time.
                await asyncio.to_thread(clients[1].ensure_path, "/a")
                await asyncio.to_thread(clients[1].delete, "/a")
                await asyncio.wait([first], timeout=0.05)
            assert first.result().path == "/a"
            # It may have been the last of them.
            await asyncio.to_thread(clients[1].ensure_path, "/b")
            assert (await anext(events)).type in (EventType.CREATED, EventType.DELETED)
            await asyncio.to_thread(clients[1].delete, "/b")
        assert await heard.get() == own

    tell(story)


def test_the_end_is_told(native_hosts: tuple[str, str]) -> None:
    async def story() -> None:
        client = AsyncClient(native_hosts[0])
        await client.start()
        events = client.watch("/")
        last = asyncio.create_task(anext(events))
        await client.sync("/")
        await client.sync("/")
        await client.stop()
        assert (await last).type is EventType.NONE
        with pytest.raises(StopAsyncIteration):
            await anext(events)
        with pytest.raises(ConnectionClosedError):
            await client.get("/")

    asyncio.run(story())


def test_the_loop_is_not_kept(tell: Callable[[Story], None]) -> None:
    """Nothing but the answers' arrival is waited for, and that by the loop."""

    async def story(client: AsyncClient) -> None:
        longest = 0.0
        pending = asyncio.gather(*(client.create(f"/n{number}") for number in range(300)))
        while not pending.done():
            before = time.perf_counter()
            await asyncio.sleep(0)
            longest = max(longest, time.perf_counter() - before)
        await pending
        assert longest < 1.0

    tell(story)


def test_one_client_in_two_loops(native_hosts: tuple[str, str], clients: Clients) -> None:
    """The first loop ends with answers on their way; the second one is woken all the same."""
    client = AsyncClient(native_hosts[0])

    async def leave_early() -> None:
        await client.start()
        calls = [asyncio.ensure_future(client.create(f"/n{number}")) for number in range(50)]
        await asyncio.sleep(0)
        assert not all(call.done() for call in calls)

    async def go_on() -> None:
        with pytest.raises(RuntimeError, match="was started in another event loop"):  # which would not tell this one
            await client.delete("/none", recursive=True)  # it always waits; a single request's answer may be there at once
        await client.start()
        async with asyncio.timeout(WAIT_S):
            assert await client.exists("/none") is None
        await client.stop()

    asyncio.run(leave_early())
    client.blocking.sync("/")  # all answers are there, and the loop is not
    asyncio.run(go_on())


# ---- the same calls


def public(kind: type) -> set[str]:
    """The names of what users call, and of what they read."""
    told = set(vars(kind("127.0.0.1"))) if kind is Client else set()
    return {name for name in {*dir(kind), *told} if not name.startswith("_")}


def test_both_clients_have_the_same_calls() -> None:
    """They had parted: AsyncClient lacked eleven calls and arguments."""
    missing = {name for name in public(Client) - public(AsyncClient) if not name.endswith("_async")}
    assert not missing
    for name in public(Client) & public(AsyncClient) - {"retry"}:
        ours, theirs = inspect.getattr_static(Client, name, None), inspect.getattr_static(AsyncClient, name)
        if inspect.isfunction(ours):
            arguments = [
                {known.name: known.default for known in inspect.signature(call).parameters.values()} for call in (ours, theirs)
            ]
            assert arguments[0] == arguments[1], name
            assert theirs.__doc__, name
    assert inspect.signature(AsyncClient) == inspect.signature(Client)
    with pytest.raises(TypeError, match="timout"):
        AsyncClient("h", timout=3)  # type: ignore[call-arg]


def test_the_calls_that_were_missing(tell: Callable[[Story], None]) -> None:
    async def story(client: AsyncClient) -> None:
        path, made = await client.create("/a", b"1", ephemeral=True, include_data=True)
        assert (path, made.version) == ("/a", 0)
        assert (await client.get_children("/", include_data=True))[1].children_count == 2
        assert "a" in await client.get_children("/", None, True), "the third argument is `linearizable`"
        assert await client.get_ephemerals() == ["/a"]
        assert await client.get_all_children_number("/") >= 1
        await client.get_config()
        assert client.connected
        assert client.client_id is not None
        assert client.last_zxid >= made.czxid
        assert client.session_id == made.ephemeralOwner == client.server_info().session_id
        with pytest.raises(NodeExistsError):
            async with client.transaction(check=True) as transaction:
                transaction.create("/a")
        assert await client.retry(client.get_children, "/a") == []
        await client.restart()
        assert await client.exists("/a") is None

    tell(story)


def test_a_function_is_taken_off_again(tell: Callable[[Story], None]) -> None:
    async def story(client: AsyncClient) -> None:
        heard: asyncio.Queue[WatchedEvent] = asyncio.Queue()
        states: list[ClientState] = []
        client.add_listener(states.append)
        client.remove_listener(states.append)
        await client.add_watch("/", heard.put_nowait, recursive=True)
        await client.create("/a")
        assert (await heard.get()).path == "/a"
        await client.remove_watch("/", heard.put_nowait)
        assert (await heard.get()).type is EventType.PERSISTENT_WATCH_REMOVED
        await client.restart()
        assert not states
        with pytest.raises(TypeError, match="'watch'"):
            await client.get("/", watch=cast(Any, 5))
        with pytest.raises(ConfigurationError, match="callable"):
            client.add_listener(cast(Any, 5))

    tell(story)


# ---- async functions


def test_async_functions_run_one_call_after_the_other(tell: Callable[[Story], None]) -> None:
    """They were taken, and never ran: a missed watch."""

    async def story(client: AsyncClient) -> None:
        begun: list[str] = []
        ended: asyncio.Queue[str] = asyncio.Queue()
        states: asyncio.Queue[ClientState] = asyncio.Queue()

        async def on_event(event: WatchedEvent) -> None:
            begun.append(event.path)
            await asyncio.sleep(0.05 if event.path == "/a" else 0)
            await client.exists(event.path)
            ended.put_nowait(event.path)

        async def on_state(state: ClientState) -> bool:
            await states.put(state)
            return True

        client.add_listener(on_state)
        await client.add_watch("/", on_event, recursive=True)
        await asyncio.gather(*(client.create(path) for path in ("/a", "/b", "/c")))
        assert [await ended.get() for _ in range(3)] == begun == ["/a", "/b", "/c"]
        await client.exists("/none", watch=on_event)
        await client.create("/none")
        assert await ended.get() == "/none"
        await client.restart()
        assert await states.get() is ClientState.LOST
        assert states.empty(), "it had enough"

    tell(story)


def test_what_an_async_function_raises_is_told(tell: Callable[[Story], None], caplog: pytest.LogCaptureFixture) -> None:
    async def story(client: AsyncClient) -> None:
        async def breaks(event: WatchedEvent) -> None:
            raise LookupError(event.path)

        heard = asyncio.Event()
        await client.exists("/a", watch=breaks)
        await client.exists("/b", watch=lambda event: heard.set())
        await client.create("/a")
        await client.create("/b")
        await heard.wait()

    tell(story)
    assert "breaks" in caplog.text
    assert "LookupError: /a" in caplog.text


# ---- times


@pytest.fixture
def nobody() -> str:
    """An address where no server is, as yet."""
    return f"127.0.0.1:{free_ports(1)[0]}"


def own_threads() -> list[str]:
    """The names of clients' threads."""
    return [thread.name for thread in threading.enumerate() if thread.name.startswith("fastzk-")]


@pytest.mark.parametrize("how", ["wait_for", "timeout", "cancel"])
def test_a_start_that_is_cancelled_leaves_nothing(nobody: str, how: str) -> None:
    """A thread went on starting for 15 seconds, and the client was connected when a server came."""
    gc.collect()
    threads = own_threads()

    async def story() -> None:
        client = AsyncClient(nobody)
        if how == "wait_for":
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(client.start(), 0.1)
        elif how == "timeout":
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.1), client:
                    raise AssertionError("nobody is there")
        else:
            start = asyncio.create_task(client.start())
            await asyncio.sleep(0.1)
            start.cancel()
            with pytest.raises(asyncio.CancelledError):
                await start
        assert own_threads() == threads
        assert "not started" in repr(client)

    began = time.monotonic()
    asyncio.run(story())
    assert time.monotonic() - began < 5.0


def test_so_long_a_start_waits(nobody: str) -> None:
    async def story() -> None:
        client = AsyncClient(nobody, connect_timeout=0.1)
        with pytest.raises(ClientTimeoutError, match=r"none of 1 servers could be reached in 0\.1 s: .*could not connect"):
            async with client:
                raise AssertionError("nobody is there")
        with pytest.raises(ClientTimeoutError, match=r"in 0\.2 s"):
            await client.start(0.2)
        assert client.state is ClientState.LOST

    asyncio.run(story())


def test_who_tries_again_pauses_in_the_loop() -> None:
    async def story() -> None:
        client = AsyncClient("127.0.0.1", command_retry=Retry(max_tries=3, delay=0.01))
        tries = 0

        async def fails() -> None:
            nonlocal tries
            tries += 1
            raise ConnectionLoss

        with pytest.raises(RetryFailedError):
            await client.retry(fails)
        assert tries == 3
        with pytest.raises(ConnectionClosedError):
            await client.retry(client.get, "/")

    asyncio.run(story())


def test_a_client_that_is_forgotten_ends(native_hosts: tuple[str, str]) -> None:
    gc.collect()
    threads = own_threads()

    async def story() -> weakref.ref[AsyncClient]:
        client = AsyncClient(native_hosts[0])
        await client.start()
        client.add_listener(lambda state: None)
        await client.exists("/", watch=lambda event: None)
        return weakref.ref(client)

    def live(told: pytest.WarningsRecorder) -> weakref.ref[AsyncClient]:
        client = asyncio.run(story())
        # Its own threads may hold it for a moment, while they tell it something.
        wait_for(lambda: gc.collect() >= 0 and len(told), WAIT_S, "a warning")
        return client

    with pytest.warns(ResourceWarning, match="was forgotten") as told:
        client = live(told)
    told.clear()  # a warning that is kept holds its source
    wait_for(lambda: gc.collect() >= 0 and client() is None, WAIT_S, "the client to be gone")
    wait_for(lambda: len(own_threads()) <= len(threads), WAIT_S, f"the threads to end: {own_threads()}")
