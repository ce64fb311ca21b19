"""Goal: nobody is kept waiting for longer than he wants to be: by servers that are not there or stand still, by a function of the
user, or by a client that was forgotten.

Method: a real worker, which is stopped with a signal; threads are counted."""

import asyncio
import gc
import threading
import time
from collections.abc import Callable
from functools import partial

import pytest

from fastzk import AsyncClient, Client
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState
from fastzk.errors import AuthFailedError, ClientTimeoutError
from fastzk.recipes import Configuration, Settings
from fastzk.testing.ensemble import wait_for
from support.engine import TinyEngine

WAIT_S = 20.0


def test_so_long_a_start_waits() -> None:
    client = Client("127.0.0.1:1", connect_timeout=0.2)
    for start in (client.start, client.__enter__, client.restart):
        with pytest.raises(ClientTimeoutError, match=r"in 0\.2 s: .*127\.0\.0\.1:1 could not connect"):
            start()


def test_a_call_waits_for_so_long(engine: TinyEngine) -> None:
    with Client(engine.native_host, timeout=20.0) as client:
        client.create("/a/b", makepath=True)
        worker = engine._workers[0]
        worker.send_signal(19)
        calls: list[Callable[..., object]] = [
            partial(client.get, "/a"),
            partial(client.exists, "/a"),
            partial(client.get_children, "/a"),
            partial(client.create, "/made/late", makepath=True),
            partial(client.set, "/a", b"late"),
            partial(client.ensure_path, "/a"),
            partial(client.delete, "/a", recursive=True),
            partial(client.add_watch, "/a", print),
            client.whoami,
            client.transaction().commit,
        ]
        try:
            for call in calls:
                began = time.monotonic()
                with pytest.raises(ClientTimeoutError, match=r"no answer within 0\.1 s.* a write may have been done"):
                    call(timeout=0.1)
                assert time.monotonic() - began < 2.0
        finally:
            worker.send_signal(18)
        assert client.get("/a")[0] == b"late", "what was asked for is done"
        wait_for(lambda: client.exists("/made/late"), WAIT_S, "its later steps, too")


def test_a_task_waits_for_so_long(engine: TinyEngine) -> None:
    async def story() -> None:
        async with AsyncClient(engine.native_host, timeout=20.0) as client:
            assert (await client.get("/", timeout=WAIT_S))[0] == b""
            engine._workers[0].send_signal(19)
            try:
                with pytest.raises(ClientTimeoutError, match=r"/a: no answer within 0\.1 s.* a write may have been done"):
                    await client.create("/a", timeout=0.1)
                with pytest.raises(ClientTimeoutError):
                    await client.transaction().commit(timeout=0.1)
            finally:
                engine._workers[0].send_signal(18)
            assert await client.exists("/a"), "it was not taken back"
            await client.delete("/a", recursive=True, timeout=WAIT_S)

    asyncio.run(story())


def test_a_client_that_is_forgotten_ends(engine: TinyEngine) -> None:
    """As in a notebook, whose cell is run again: threads and session stayed until the process ended."""
    threads = threading.active_count()

    def live() -> None:
        client = Client(engine.native_host)
        client.add_listener(lambda state: None)
        client.start()
        client.create("/e", ephemeral=True)
        client.exists("/e", watch=lambda event: None)

    def live_beside(other: Client) -> None:
        live()
        wait_for(lambda: not other.exists("/e"), WAIT_S, "its ephemeral znode to go")

    with Client(engine.native_host) as other, pytest.warns(ResourceWarning, match="<Client .*CONNECTED.* was forgotten"):
        live_beside(other)
    wait_for(lambda: threading.active_count() <= threads, WAIT_S, "its threads to end")


def test_a_client_that_was_refused_and_forgotten_ends(engine: TinyEngine) -> None:
    threads = threading.active_count()

    def live() -> None:
        client = Client(engine.native_host)
        client.start()
        with pytest.raises(AuthFailedError):
            client.add_auth("none", "x")

    def live_and_end() -> None:
        live()
        wait_for(lambda: gc.collect() >= 0 and threading.active_count() <= threads, WAIT_S, "its threads to end")

    with pytest.warns(ResourceWarning, match="was forgotten"):
        live_and_end()


def test_a_function_that_keeps_the_others_waiting_is_named(
    engine: TinyEngine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("fastzk.client.driver.SLOW_S", 0.1)
    done = threading.Event()

    def dawdles(event: WatchedEvent) -> None:
        done.wait(0.3)

    def blocks(state: ClientState) -> None:
        done.wait(WAIT_S)

    def lingers(settings: Settings) -> None:
        done.wait(0.3 if settings.values else 0)

    with Client(engine.native_host, timeout=4.0) as client:
        config = Configuration(client, "/config")
        config.watch(lingers)
        config.update(port=1)
        wait_for(lambda: "lingers" in caplog.text, WAIT_S, "one that a recipe calls to be named")
        client.exists("/a", watch=dawdles)
        client.create("/a")
        wait_for(lambda: "dawdles" in caplog.text, WAIT_S, "the slow function to be named")
        client.add_listener(blocks)
        client._driver.callbacks.put(blocks, ClientState.CONNECTED)  # type: ignore[union-attr]
        wait_for(lambda: "blocks" in caplog.text, WAIT_S, "one that has not come back, too")
        done.set()
    assert len([record for record in caplog.records if "takes more than" in record.message]) == 3, "each once"
