"""The way to servers that speak ZooKeeper's protocol only, Apache ZooKeeper's among them: zk://HOST:PORT,.../chroot

    Client ---ZeroMQ, loopback---> Gateway ---TCP---> the first server that answers

The native protocol carries ZooKeeper's own frames, so they are handed on as they are, and every command works there, too, that
the server knows.  ZooKeeper answers a ConnectRequest with protocolVersion 0, by which the client knows that this server does not
remember results: a write whose connection is lost is not repeated, but fails with ConnectionLoss.

What a server does not know it answers with Unimplemented and a zxid of -1, which the client would take for a fault of the server:
so that answer is given the zxid of the one before.

Others on this machine can use the port, too, while the command runs; they come to the servers as themselves, as they could without.

Rule: a connection of the client is one connection to a server; either end takes the other with it.
Rule: what still comes in over a connection that has ended goes nowhere, until the client has said farewell."""

import asyncio
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import suppress
from random import Random
from typing import Any

import zmq
import zmq.asyncio

from fastzk.client.hosts import Address, HostRing
from fastzk.client.session import FAREWELL
from fastzk.errors import ErrorCode
from fastzk.limits import FAREWELL_MS, REPLY_BYTES_MAX
from fastzk.wire.frames import FrameSplitter, frame
from fastzk.wire.jute import RecordError
from fastzk.wire.records import decode_reply_header
lazy from fastzk.client.tls import Tls

CONNECT_S_MAX = 2.0  # for one server; then the next is tried
NEXT_S = 0.25  # for one address of a server; then the next is tried beside it
READ_BYTES = 65536


class Gateway:
    """Stands from the beginning until close(); `port` on loopback is where the client finds it."""

    def __init__(self, addresses: Sequence[Address], tls: Tls | None = None) -> None:
        """tls: the servers are spoken to inside TLS.  Raises zmq.ZMQError when there is no port."""
        self.server: Address | None = None  # the one that answered last
        self.fault = ""  # of TLS, the last time
        self._tls = tls
        self._ring = HostRing(addresses, Random())
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(_pass_by)
        port: Future[int] = Future()
        self._work = self._loop.create_task(self._serve(port))
        self._thread = threading.Thread(target=self._run, name="fastzk-gateway", daemon=True)
        self._thread.start()
        self.port = port.result()

    def close(self) -> None:
        """Ends all connections."""
        self._loop.call_soon_threadsafe(self._work.cancel)
        self._thread.join()

    def _run(self) -> None:
        with suppress(asyncio.CancelledError):
            self._loop.run_until_complete(self._work)
        self._loop.close()

    async def _serve(self, port: Future[int]) -> None:
        context = zmq.asyncio.Context()
        router = context.socket(zmq.ROUTER)
        router.linger = FAREWELL_MS
        relays: dict[bytes, tuple[asyncio.Queue[bytes], asyncio.Task[None]]] = {}
        try:
            try:
                port.set_result(router.bind_to_random_port("tcp://127.0.0.1"))
            except zmq.ZMQError as error:
                port.set_exception(error)
                return
            while True:
                peer, message, *more = await router.recv_multipart()
                if more:
                    continue  # no client's: somebody has asked this port what it speaks
                if message == FAREWELL:
                    if peer in relays:
                        relays.pop(peer)[1].cancel()
                    continue
                if peer not in relays:
                    requests: asyncio.Queue[bytes] = asyncio.Queue()
                    # The first message is a ConnectRequest, and tells what the client has seen.
                    replies = _Replies(message[8:16])
                    relays[peer] = requests, asyncio.create_task(self._relay(router, peer, requests, replies))
                relays[peer][0].put_nowait(message)
        finally:
            tasks = [task for _, task in relays.values()]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            router.close()
            context.term()

    async def _relay(self, router: zmq.asyncio.Socket, peer: bytes, requests: asyncio.Queue[bytes], replies: _Replies) -> None:
        """One connection, from its first message to its end, which the client is told."""
        connected = await self._connect()
        if connected is not None:
            reader, writer = connected
            sending = asyncio.create_task(_send(requests, writer))
            try:
                while data := await reader.read(READ_BYTES):
                    if message := replies.take(data):
                        await router.send_multipart([peer, message])
            except (OSError, RecordError) as error:  # as if it had ended the connection
                self._note(self.server, error)
            finally:
                sending.cancel()
                writer.close()
        await router.send_multipart([peer, FAREWELL])

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        for _ in range(len(self._ring)):
            address = self._ring.take()
            context = self._tls.context() if self._tls is not None else None
            try:
                connected = await asyncio.wait_for(
                    # All addresses of a name, so that one that swallows everything holds nobody up.
                    asyncio.open_connection(address.host, address.port, ssl=context, happy_eyeballs_delay=NEXT_S),
                    CONNECT_S_MAX,
                )
                self.server = address
                return connected
            except OSError as error:  # TimeoutError is one
                self._note(address, error)
        return None

    def _note(self, address: Address | None, error: Exception) -> None:
        if self._tls is not None and self._tls.is_refused(error):
            self.fault = f"{address} {self._tls.explain(error)}"


class _Replies:
    """What a server sends over one connection, made messages for the client."""

    def __init__(self, last_zxid: bytes) -> None:
        self._splitter = FrameSplitter(REPLY_BYTES_MAX)
        self._last_zxid = last_zxid
        self._is_greeted = False

    def take(self, data: bytes) -> bytes:
        """The frames that are whole now.  Raises RecordError."""
        return b"".join(frame(self._checked(record)) for record in self._splitter.feed(data))

    def _checked(self, record: bytes) -> bytes:
        if not self._is_greeted:  # a ConnectResponse, which has no header
            self._is_greeted = True
            return record
        header = decode_reply_header(record)
        if header.err == ErrorCode.UNIMPLEMENTED:
            return record[:4] + self._last_zxid + record[12:]
        if header.xid > 0:
            self._last_zxid = record[4:12]
        return record


def _pass_by(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """A server's refusal that comes just when its client has gone is nobody's, and asyncio would tell it to the user."""
    if not isinstance(context.get("exception"), OSError):
        loop.default_exception_handler(context)


async def _send(requests: asyncio.Queue[bytes], writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):  # who reads will see the end, too
        while True:
            writer.write(await requests.get())
            await writer.drain()
