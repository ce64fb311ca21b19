"""Goal: a client finds a server behind any address of its name, however late the name is known, and never waits for a name server.

Method: the client's own thread, with a function that knows the names; a worker on loopback, and addresses where nobody is, or
somebody who never answers."""

import asyncio
import queue
import socket
import threading
import time
from contextlib import ExitStack
from random import Random
from typing import Any

import pytest

from fastzk import Client
from fastzk.addresses import Address
from fastzk.cli.gateway import Gateway
from fastzk.client.aio import AsyncClient
from fastzk.client.driver import Driver
from fastzk.client.hosts import HostRing
from fastzk.client.retry import Backoff
from fastzk.client.session import Session
from fastzk.defs import KeeperState
from fastzk.testing.ensemble import wait_for
from fastzk.transport.lookup import Lookup, Place, Resolver, numeric
from support.engine import TinyEngine

WAIT_S = 20.0


def new_session(address: Address, timeout_s: float) -> Session:
    return Session(HostRing([address], None), Backoff(0.01, 0.1, Random(1)), timeout_s, time.monotonic())


def connect(session: Session, resolver: Resolver) -> None:
    """Returns when the session has found its server."""
    states: queue.SimpleQueue[KeeperState] = queue.SimpleQueue()
    driver = Driver(session, states.put, resolver)
    driver.start()
    try:
        assert states.get(timeout=WAIT_S) is KeeperState.CONNECTED
    finally:
        driver.stop()


def test_every_address_of_a_name_is_tried(engine: TinyEngine) -> None:
    host, port = engine.native.getsockname()
    asked: list[str] = []

    def resolver(name: str, port: int) -> list[Place]:
        asked.append(name)
        if len(asked) < 3:
            raise socket.gaierror(-2, "Name or service not known")
        return [
            (socket.AF_INET6, ("::1", port, 0, 0)),
            *((socket.AF_INET, (each, port)) for each in ("127.0.0.2", "127.0.0.3", host)),
        ]

    session = new_session(Address("zk.example", port), 2.0)
    with socket.create_server(("127.0.0.2", port)):
        connect(session, resolver)
    assert asked == ["zk.example"] * len(asked), "looked up anew for each try"
    assert len(asked) >= 3


def test_a_name_server_that_is_slow_is_waited_for_by_nobody(engine: TinyEngine) -> None:
    """It takes longer than a try: its answer counts all the same, and it is not asked twice at a time."""
    host, port = engine.native.getsockname()
    session = new_session(Address("zk.example", port), 0.5)
    under_way = threading.Semaphore(1)

    def resolver(name: str, port: int) -> list[Place]:
        assert under_way.acquire(blocking=False), "two questions at a time"
        asked_at = session.attempt
        wait_for(lambda: session.attempt > asked_at + 1, WAIT_S, "the tries after this one")
        under_way.release()
        return [(socket.AF_INET, (host, port))]

    connect(session, resolver)


@pytest.mark.parametrize("is_async", [False, True])
def test_two_silent_hosts_of_three_do_not_use_up_the_time_of_a_start(engine: TinyEngine, is_async: bool) -> None:
    """As when a majority is gone for good.  By the session's time each of them would have ten seconds."""

    async def start_async(client: AsyncClient) -> None:
        async with client:
            assert await client.exists("/")

    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        hosts = [one.getsockname(), other.getsockname(), engine.native.getsockname()]
        options = {"timeout": 30.0, "connect_timeout": 6.0, "randomize_hosts": False}
        if is_async:
            asyncio.run(start_async(AsyncClient(hosts, **options)))
        else:
            with Client(hosts, **options) as client:
                assert client.exists("/")


def test_a_number_is_no_name() -> None:
    def resolver(name: str, port: int) -> list[Place]:
        raise AssertionError("nobody is to be asked")

    for host in ("127.0.0.1", "::1"):
        found = Lookup(Address(host, 5), resolver).places
        assert found is not None
        assert [numeric(each) for each in found] == [Address(host, 5)]
    assert numeric((socket.AF_INET6, ("fe80::1", 5, 0, 3))) == Address("fe80::1%3", 5)


def test_an_address_that_swallows_everything_holds_the_command_line_up_for_a_moment_only(engine: TinyEngine) -> None:
    """Its queue is full, so the kernel does not even refuse; the server is behind the second address."""
    host, port = engine.tcp_address

    async def getaddrinfo(name: str, port: int, **options: Any) -> list[Any]:
        return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (each, port)) for each in ("127.0.0.2", host)]

    with socket.socket() as hole, ExitStack() as callers:
        hole.bind(("127.0.0.2", port))
        hole.listen(0)
        for _ in range(3):
            caller = callers.enter_context(socket.socket())
            caller.setblocking(False)
            caller.connect_ex(hole.getsockname())
        gateway = Gateway([Address("zk.example", port)])
        gateway._loop.getaddrinfo = getaddrinfo  # type: ignore[method-assign]
        try:
            with Client(("127.0.0.1", gateway.port), follow_members=False) as client:
                assert client.exists("/")
        finally:
            gateway.close()
