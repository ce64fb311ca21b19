"""Goal: the native client may be started and stopped at any moment, and leaves nothing behind.
Method: a real worker; forks, exits and many lives of one client, with threads and descriptors counted."""

import gc
import multiprocessing
import os
import subprocess
import sys
import threading
import time
import weakref
from typing import Any

import pytest

from fastzk import Client, limits
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState, EventType
from fastzk.errors import (
    ConnectionClosedError,
    ForkedError,
)
from fastzk.testing.ensemble import wait_for
from support.engine import TinyEngine
from support.forking import fork

WAIT_S = 20.0


def test_a_forked_process_is_told_to_make_its_own(engine: TinyEngine) -> None:
    with Client(engine.native_host) as client:
        client.create("/a")
        pid = fork()
        if pid == 0:
            status = 1
            try:
                try:
                    client.get("/a")
                except ForkedError:
                    client.stop()
                    with Client(engine.native_host) as other:
                        status = 0 if other.exists("/a") else 2
            finally:
                os._exit(status)
        assert os.waitpid(pid, 0)[1] == 0
        assert client.get("/a")[0] == b"", "the parent's goes on"


def test_one_that_is_handed_to_another_process_says_what_to_do(engine: TinyEngine) -> None:
    with Client(engine.native_host) as client, pytest.raises(TypeError, match="hand it the hosts, and make one there"):
        multiprocessing.Process(target=print, args=(client,)).start()


def test_many_lives_leave_nothing_behind(engine: TinyEngine) -> None:
    """A thousand connects and closes."""

    def counted() -> tuple[int, int]:
        gc.collect()  # what other tests have left
        return len(os.listdir("/proc/self/fd")), threading.active_count()

    def worker_counted() -> int:
        return len(os.listdir(f"/proc/{engine._workers[0].pid}/fd"))

    def live() -> weakref.ref[Client]:
        client = Client(f"127.0.0.1:1,{engine.native_host}")
        client.start()
        client.exists("/", watch=lambda event: None)
        client.restart()
        client.stop()
        return weakref.ref(client)

    live()
    before, before_worker = counted(), worker_counted()
    lives = [live() for _ in range(500)]
    # Less when threads of other tests have ended meanwhile.
    assert all(now <= then for now, then in zip(counted(), before, strict=True)), f"{counted()} after {before}"
    assert [life() for life in lives] == [None] * 500
    wait_for(lambda: worker_counted() <= before_worker, WAIT_S, "the worker to have let go of all connections")


def test_a_process_that_ends_ends_its_session(engine: TinyEngine) -> None:
    script = "import sys; from fastzk import Client; client = Client(sys.argv[1]); client.start(); "
    script += "client.create('/mine', ephemeral=True); client.get_async('/mine').rawlink(lambda result: print('linked'))"
    with Client(engine.native_host) as client:
        began = time.monotonic()
        done = subprocess.run(
            [sys.executable, "-c", script, engine.native_host], capture_output=True, text=True, timeout=WAIT_S, check=False
        )
        assert (done.returncode, done.stdout, done.stderr) == (0, "linked\n", "")
        assert time.monotonic() - began < 8.0
        client.sync("/")
        assert client.exists("/mine") is None


def test_a_callback_may_stop_and_restart_the_client(engine: TinyEngine) -> None:
    client = Client(engine.native_host)
    client.start()
    client.delete("/a", recursive=True)
    done = threading.Event()

    def restart(event: WatchedEvent) -> None:
        if event.type is EventType.CREATED:
            client.restart()
            done.set()

    client.exists("/a", watch=restart)
    client.create_async("/a")
    assert done.wait(WAIT_S)
    assert client.exists("/a") is not None
    client.stop()


def test_stop_from_many_threads(engine: TinyEngine) -> None:
    client = Client(engine.native_host)
    client.start()
    results: list[Any] = [client.create_async("/n-", sequence=True) for _ in range(500)]
    threads = [threading.Thread(target=client.stop) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert all(result.successful() for result in results), "what was asked before is done before"


def test_every_call_is_answered_though_the_client_stops_meanwhile(engine: TinyEngine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "PENDING_REQUESTS_MAX", 20_000)
    for _ in range(2):
        client = Client(engine.native_host, timeout=40.0)
        client.start()
        results: list[Any] = []
        is_enough = threading.Event()

        def ask(client: Client = client, results: list[Any] = results, is_enough: threading.Event = is_enough) -> None:
            while not is_enough.is_set():
                results.append(client.exists_async("/"))

        threads = [threading.Thread(target=ask) for _ in range(3)]
        for thread in threads:
            thread.start()
        wait_for(lambda results=results: len(results) > 100, WAIT_S, "some calls")
        client.stop()
        is_enough.set()
        for thread in threads:
            thread.join()
        assert all(result.ready() for result in results)
        kinds = {type(result.exception) for result in results}
        assert kinds <= {type(None), ConnectionClosedError}, "reads that were asked before the stop are answered"


def test_listeners_come_and_go(engine: TinyEngine) -> None:
    client = Client(engine.native_host)
    heard: list[tuple[str, ClientState]] = []
    client.add_listener(lambda state: heard.append(("once", state)) or True)

    def fail(state: ClientState) -> None:
        raise RuntimeError("on purpose")

    client.add_listener(fail)

    def always(state: ClientState) -> None:
        heard.append(("always", state))

    client.add_listener(always)
    client.start()
    client.restart()
    wait_for(lambda: len(heard) == 4, WAIT_S, "the listeners")
    client.remove_listener(always)
    client.stop()
    assert heard == [
        ("once", ClientState.CONNECTED),
        ("always", ClientState.CONNECTED),
        ("always", ClientState.LOST),
        ("always", ClientState.CONNECTED),
    ]
