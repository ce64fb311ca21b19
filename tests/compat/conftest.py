"""What the foreign judges share: the servers they judge and a clean place in the tree.

Rule: a judge sees addresses only.  `pytest tests/compat --hosts HOST:PORT,...` names any servers of ZooKeeper's protocol:
so one sees that a test itself is right.  Without it, it is three nodes of fastzk that the module starts.

The native client has its own: a bare worker, and a node."""

import asyncio
import tempfile
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client
from fastzk.testing.ensemble import Ensemble
from support.engine import TinyEngine

START_S_MAX = 20.0
STORY_S_MAX = 20.0

Story = Callable[[AsyncClient], Coroutine[Any, Any, None]]


@pytest.fixture(scope="module")
def hosts(request: pytest.FixtureRequest) -> Iterator[str]:
    """Where the servers are: given, or three nodes of fastzk that answer all four-letter words."""
    given: str | None = request.config.getoption("--hosts")
    if given:
        yield given
    else:
        with Ensemble(3, request.getfixturevalue("disk"), ["--4lw-whitelist", "*"]) as nodes:
            yield nodes.zk_hosts


@pytest.fixture
def connect(hosts: str) -> Iterator[Callable[..., KazooClient]]:
    """Gives started kazoo clients, whatever their options; stops those that the test did not."""
    clients: list[KazooClient] = []

    def started(chroot: str = "", **options: object) -> KazooClient:
        client = KazooClient(hosts + chroot, **{"timeout": 10.0, **options})
        clients.append(client)
        client.start(timeout=START_S_MAX)
        return client

    yield started
    for client in clients:
        client.stop()
        client.close()


@pytest.fixture
def place(connect: Callable[..., KazooClient], request: pytest.FixtureRequest) -> Iterator[str]:
    """The path of an empty znode for this test alone; gone afterwards with all that is below."""
    client = connect()
    path = client.create("/judged-", sequence=True)
    yield path
    client.sync(path)
    client.delete(path, recursive=True)


@pytest.fixture
def engine() -> Iterator[TinyEngine]:
    """An engine with one worker."""
    with tempfile.TemporaryDirectory() as directory, TinyEngine(Path(directory)) as engine:
        engine.start_worker()
        yield engine


@pytest.fixture(scope="module", params=["worker", pytest.param("node", marks=pytest.mark.process)])
def native_hosts(request: pytest.FixtureRequest) -> Iterator[tuple[str, str]]:
    """Where a native client and one of ZooKeeper's reach the same server: a real worker under an engine that stores nothing,
    and a whole node of real processes."""
    if request.param == "worker":
        with tempfile.TemporaryDirectory() as directory, TinyEngine(Path(directory)) as engine:
            engine.start_worker()
            yield engine.native_host, "{}:{}".format(*engine.tcp_address)
    else:
        with Ensemble(1, request.getfixturevalue("disk")) as nodes:
            yield nodes.native_hosts, nodes.zk_hosts


@pytest.fixture
def clients(native_hosts: tuple[str, str]) -> Iterator[tuple[Client, Client]]:
    """Two clients, started, and an empty tree."""
    with Client(native_hosts[0]) as first, Client(native_hosts[0]) as second:
        yield first, second
        for name in first.get_children("/"):
            if name != "zookeeper":
                first.delete(f"/{name}", recursive=True)


@pytest.fixture
def tell(native_hosts: tuple[str, str], clients: tuple[Client, Client]) -> Callable[[Story], None]:
    """Runs a coroutine with a started client for asyncio, in an empty tree."""

    async def run(story: Story) -> None:
        async with asyncio.timeout(STORY_S_MAX), AsyncClient(native_hosts[0]) as client:
            await story(client)

    return lambda story: asyncio.run(run(story))


@pytest.fixture
def run() -> Iterator[Callable[..., Future[object]]]:
    """Runs functions in threads of their own."""
    with ThreadPoolExecutor(8) as pool:
        yield pool.submit
