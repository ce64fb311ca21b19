"""Goal: with --max-request-bytes a znode of many megabytes is one like any other, to every client and command, through restarts and
for a member that comes back without its disk.

Method: three real nodes, and znodes of 3 MB; of 40 MB in `make thorough`."""

import asyncio
import contextlib
import shutil
import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Self

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client
from fastzk.defs import ClientState
from fastzk.errors import BadArgumentsError
from fastzk.testing.ensemble import LOOPBACK, Address, Ensemble, wait_for
from support.command import fastzk
from support.descriptors import descriptor_of

pytestmark = pytest.mark.process
SECONDS = 120
COUNT = 4
STEP_S = 0.02


class Narrow:
    """A way to a server that takes so many bytes a second, each way."""

    def __init__(self, address: Address, bytes_per_s: float) -> None:
        self.count = 0  # of connections
        self._address = address
        self._bytes = int(bytes_per_s * STEP_S)
        self._listener = socket.create_server((LOOPBACK, 0))
        self.host = f"{LOOPBACK}:{self._listener.getsockname()[1]}"
        self._open = [self._listener]
        self._is_over = threading.Event()
        self._threads = [threading.Thread(target=self._accept)]

    def __enter__(self) -> Self:
        self._threads[0].start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_over.set()
        for each in self._open:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        for thread in self._threads:
            thread.join()
        for each in self._open:
            each.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, server = self._listener.accept()[0], socket.create_connection(self._address)
                self.count += 1
                self._open += [client, server]
                for each in ((client, server), (server, client)):
                    self._threads.append(threading.Thread(target=self._pass_on, args=each))
                    self._threads[-1].start()

    def _pass_on(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(self._bytes):
                target.sendall(data)
                self._is_over.wait(STEP_S * len(data) / self._bytes)
            target.shutdown(socket.SHUT_WR)


@pytest.fixture(scope="module", params=[3_000_000, pytest.param(40_000_000, marks=pytest.mark.thorough)])
def size(request: pytest.FixtureRequest) -> int:
    """Of a znode's data."""
    return int(request.param)


@pytest.fixture(scope="module")
def ensemble(tmp_path_factory: pytest.TempPathFactory, size: int) -> Iterator[Ensemble]:
    with Ensemble(3, tmp_path_factory.mktemp("nodes"), ["--max-request-bytes", str(size + 1000)]) as made:
        wait_for(lambda: takes(made, size), SECONDS, "all to agree")
        yield made


def takes(ensemble: Ensemble, size: int) -> bool:
    """New nodes agree on their rules a moment after they serve."""
    with Client(ensemble.native_hosts) as client:
        client.ensure_path("/first")
        written = client.set_async("/first", bytes(size))
        written.wait()
        assert written.successful() or "not agreed yet" in str(written.exception)
        return written.successful()


def data_of(number: int, size: int) -> bytes:
    return (b"%09d-" % number * (size // 10 + 1))[:size]


def test_a_client_writes_and_reads_what_the_servers_take(ensemble: Ensemble, size: int) -> None:
    states: list[ClientState] = []
    with Client(ensemble.native_hosts) as client:
        client.add_listener(states.append)
        client.create("/a", data_of(1, size))
        others = [client.get_async("/a") for _ in range(3)]
        with pytest.raises(BadArgumentsError, match=rf"the server takes {size + 1000} \(--max-request-bytes\)"):
            client.set("/a", bytes(size + 1000))
        assert [each.get()[0] for each in others] == [data_of(1, size)] * 3
        transaction = client.transaction()
        transaction.set_data("/a", data_of(2, size))
        transaction.create("/b")
        assert len(transaction.commit()) == 2
        assert client.get("/a")[0] == data_of(2, size)
        assert states == []


def test_the_rings_give_back_the_memory_of_a_burst(ensemble: Ensemble) -> None:
    """Writes fill the one to the engine, and reads between them, which the engine answers, the one from it."""
    node = ensemble.leader()
    rings = descriptor_of(node.engine_pid(), "fastzk-rings")
    at_rest = 2 * (len(node.pids()) - 2) * (132 << 10)  # two for each worker
    with Client(node.native_host) as client:
        client.set("/first", bytes(200_000))
        for each in [ask for _ in range(2000) for ask in (client.set_async("/", bytes(100)), client.get_async("/"))]:
            each.get()
    wait_for(lambda: rings.stat().st_blocks * 512 <= at_rest, 10, "the rings to shrink")


def test_what_is_read_while_it_is_written_is_of_one_write(ensemble: Ensemble, size: int) -> None:
    last = 12
    with Client(ensemble.native_hosts) as writer, Client(ensemble.native_hosts) as reader:
        writer.create("/changing", data_of(0, size))
        writes = [writer.set_async("/changing", data_of(number, size)) for number in range(1, last + 1)]
        others = [writer.set_async("/", b"%d" % number) for number in range(1000)]
        seen = [0]
        while seen[-1] < last:
            data, stat = reader.get("/changing")
            seen.append(int(data[:9]))
            assert data == data_of(seen[-1], size)
            assert stat.version == seen[-1]
        assert seen == sorted(seen)
        for each in writes + others:
            each.get()


def test_a_slow_link_is_no_reason_to_begin_anew(ensemble: Ensemble, size: int) -> None:
    """For longer than a server may be silent the client sends, and then receives, one frame."""
    timeout_s, data = 4.0, data_of(5, size)  # first: while it is made, neither the client's thread runs nor the link's
    with Narrow(ensemble.node(1).native, size / timeout_s) as link, Client(link.host, timeout=timeout_s) as client:
        states: list[ClientState] = []
        client.add_listener(states.append)
        client.create("/slow", data)
        assert client.get("/slow")[0] == data
        assert states == []
        assert link.count == 1


@pytest.mark.thorough
def test_nor_is_it_for_kazoo(ensemble: Ensemble) -> None:
    """It pings once the kernel has its request, and waits for less than a third of its timeout."""
    timeout_s, data = 10.0, data_of(6, 500_000)
    with Narrow(ensemble.node(1).zk, len(data) / (2 * timeout_s)) as link:
        client = KazooClient(link.host, timeout=timeout_s)
        client.start(SECONDS)
        try:
            assert client.create("/slow-kazoo", data) == "/slow-kazoo"
            assert link.count == 1
        finally:
            client.stop()
            client.close()


def test_so_does_asyncio(ensemble: Ensemble, size: int) -> None:
    async def story() -> None:
        async with AsyncClient(ensemble.native_hosts) as client:
            await client.create("/async", data_of(3, size))
            assert (await client.get("/async"))[0] == data_of(3, size)
            with pytest.raises(BadArgumentsError, match="--max-request-bytes"):
                await client.set("/async", bytes(size + 1000))

    asyncio.run(story())


def test_so_do_commands(ensemble: Ensemble, size: int, tmp_path: Path) -> None:
    def run(*words: str, given: str = "", code: int = 0) -> str:
        done = fastzk(tmp_path, "--servers", ensemble.native_hosts, *words, given=given, code=code)
        return done.stdout + done.stderr

    data = data_of(4, size).decode()
    run("create", "/command", "-", given=data)
    assert run("get", "/command").rstrip("\n") == data
    run("cp", "/command", "/copied")
    run("export", "/copied", str(tmp_path / "exported"))
    run("import", "/imported", str(tmp_path / "exported"))
    assert run("get", "/imported").rstrip("\n") == data
    assert "--max-request-bytes" in run("set", "/command", "-", given=data + "x" * 1000, code=1)


def test_large_znodes_survive_restarts_and_a_lost_disk(ensemble: Ensemble, size: int) -> None:
    with Client(ensemble.native_hosts) as client:
        client.ensure_path("/kept")
        for number in range(COUNT):
            client.create(f"/kept/{number}", data_of(number, size))
    digest = ensemble.digest()
    assert [node.stop() for node in ensemble.nodes] == [0, 0, 0]
    for node in ensemble.nodes:
        node.start()
    ensemble.wait_all_serving()
    assert ensemble.digest() == digest
    lost = ensemble.followers()[0]
    lost.kill9()
    shutil.rmtree(lost.data_dir)
    ensemble.restart(lost)
    ensemble.digest()
    with Client(lost.native_host) as client:
        assert [client.get(f"/kept/{number}")[0] == data_of(number, size) for number in range(COUNT)] == [True] * COUNT
    old = KazooClient(lost.zk_host, timeout=20)
    old.start(SECONDS)
    assert old.get("/kept/1")[0] == data_of(1, size)
    old.stop()
    old.close()
