"""A server of HTTP/1.1 for people, probes and programs: h11 knows the protocol, this moves the bytes.

    connection -> request: its head within REQUEST_S -> respond() -> answer, a piece at a time -> the next request

Rules: nobody here needs a request's body, so it is not read, and its connection ends with the answer.  A newcomer is always let in.
Where there are HTTP_CONNECTIONS_MAX the one goes that has been silent longest, so that nobody keeps a probe out by holding
connections.  Of an answer no more than a piece is in memory that its client has not taken; who does not take it within SEND_S, or
all of the answer within ANSWER_S, is cut off.  So memory has a limit, whatever clients do."""

import asyncio
import contextlib
import functools
import itertools
import logging
import socket
import ssl
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import parse_qsl, unquote

import h11

from fastzk.node.security.certificates import subject_name
from fastzk.node.security.refusal_log import RefusalLog

HTTP_CONNECTIONS_MAX = 64
HEAD_BYTES_MAX = 16 << 10
READ_BYTES = 16 << 10
ACCEPTS_MAX = 64  # between two looks at those who are in
# For a request's head, from its connection's begin or from the answer before it.
REQUEST_S = 30.0
SEND_S = 10.0
ANSWER_S = 60.0
TLS_S = 5.0  # for its handshake, and for its end
LINGER_S = 1.0  # for a client to take an answer while it still sends what nobody reads
EXHAUSTED_S = 0.5  # no descriptor is left: so long is nobody let in

HTML = "text/html; charset=utf-8"

logger = logging.getLogger("fastzk.admin")


@dataclass(frozen=True, slots=True)
class Request:
    """What a client asks."""

    method: str
    path: str
    arguments: Mapping[str, str]  # of the query; the first of a name
    headers: Mapping[str, str]  # by their names in small letters
    address: str  # of the client
    subject: str = ""  # of its certificate, as ACLs name it


@dataclass(frozen=True, slots=True)
class Answer:
    """What it is told."""

    status: int
    content: bytes | AsyncGenerator[bytes]  # closed however the answer ends
    kind: str = "text/plain; charset=utf-8"
    headers: Sequence[tuple[str, str]] = field(default=())
    seconds: float | None = None  # for the client to take all of it; None: ANSWER_S


Respond = Callable[[Request], Awaitable[Answer]]


class HttpServer:
    """All connections of some listening sockets.  `context` gives what new ones are encrypted with; None: nothing."""

    def __init__(self, listeners: Sequence[socket.socket], respond: Respond, context: Callable[[], ssl.SSLContext] | None) -> None:
        self._listeners = listeners
        self._respond = respond
        self._context = context
        self.refusals = RefusalLog(logger)
        # Who was heard last stands last; with the certificate that each has shown.
        self._connections: dict[asyncio.Task[None], bytes | None] = {}

    async def serve(self) -> None:
        """Lets clients in, for ever."""
        async with asyncio.TaskGroup() as group:
            for listener in self._listeners:
                listener.setblocking(False)
                group.create_task(self._accept(listener))

    def end_refused(self, is_refused: Callable[[bytes], bool]) -> None:
        """Lets go of the clients whose certificates are refused by now, also amid an answer."""
        for task, certificate in self._connections.items():
            if certificate is not None and is_refused(certificate):
                task.cancel()

    async def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        for number in itertools.count(1):
            try:
                client, peer = await loop.sock_accept(listener)
            except OSError as error:  # no descriptors are left, most likely
                logger.debug("nobody can be let in: %s", error)
                await asyncio.sleep(EXHAUSTED_S)
                continue
            if len(self._connections) >= HTTP_CONNECTIONS_MAX:
                silent = next(iter(self._connections))
                silent.cancel()
                del self._connections[silent]
            task = loop.create_task(self._serve(client, str(peer[0])))
            self._connections[task] = None
            task.add_done_callback(functools.partial(self._ended, client))
            if number % ACCEPTS_MAX == 0:
                await asyncio.sleep(0)  # a crowd at the door does not keep those waiting who are in

    def _ended(self, client: socket.socket, task: asyncio.Task[None]) -> None:
        self._connections.pop(task, None)
        if task.cancelled():
            client.close()  # it may have gone before anybody looked at it

    def _hear(self) -> None:
        """The connection whose task this is has said something."""
        task = asyncio.current_task()
        if task in self._connections:
            self._connections[task] = self._connections.pop(task)

    async def _serve(self, client: socket.socket, address: str) -> None:
        context = self._context() if self._context is not None else None
        reader = asyncio.StreamReader(READ_BYTES)
        protocol = asyncio.StreamReaderProtocol(reader)
        loop = asyncio.get_running_loop()
        seconds = TLS_S if context is not None else None
        try:
            transport, _ = await loop.connect_accepted_socket(
                lambda: protocol, client, ssl=context, ssl_handshake_timeout=seconds, ssl_shutdown_timeout=seconds
            )
        except OSError as error:
            if isinstance(error, ssl.SSLError):
                self.refusals.tell(address, error)
            else:  # it has said nothing, as a probe of the port
                logger.debug("no TLS with a client at %s: %s", address, error)
            client.close()
            return
        transport.set_write_buffer_limits(high=1, low=0)  # drain() waits until the kernel has all
        connection = _Connection(reader, asyncio.StreamWriter(transport, protocol, reader, loop), address, self._hear)
        if (task := asyncio.current_task()) in self._connections:
            self._connections[task] = connection.certificate
        try:
            await connection.converse(self._respond)
            transport.close()
        except (OSError, TimeoutError) as error:
            logger.debug("the connection of a client at %s ends: %s", address, error or "it is too slow")
        finally:
            if not transport.is_closing():
                transport.abort()


class _Connection:
    """One client's."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, address: str, hear: Callable[[], None]) -> None:
        self._http = h11.Connection(h11.SERVER, max_incomplete_event_size=HEAD_BYTES_MAX)
        self._reader = reader
        self._writer = writer
        self._address = address
        self._hear = hear
        tls = writer.get_extra_info("ssl_object")
        self.certificate: bytes | None = tls.getpeercert(binary_form=True) if tls is not None else None
        self._subject = subject_name(self.certificate) if self.certificate else ""

    async def converse(self, respond: Respond) -> None:
        """Answers until one side closes.  Raises OSError or TimeoutError for who does not keep up."""
        while True:
            try:
                async with asyncio.timeout(REQUEST_S):
                    request = await self._request()
            except h11.RemoteProtocolError as error:
                await self._refuse(error)
                return
            if request is None:
                return
            try:
                answer = await respond(request)
            except Exception:  # a fault of ours: who asked is told, and the others are served on
                logger.exception("%s is not answered", request.path)
                answer = Answer(HTTPStatus.INTERNAL_SERVER_ERROR, b"this cannot be answered; the node's log says why\n")
            has_body = self._http.their_state is h11.SEND_BODY
            await self._send(answer, has_content=request.method != "HEAD", is_last=has_body)
            if has_body:
                await self._linger()
            if self._http.states != {h11.CLIENT: h11.DONE, h11.SERVER: h11.DONE}:
                return
            self._http.start_next_cycle()

    async def _request(self) -> Request | None:
        """The next one; None when there is none.  Raises h11.RemoteProtocolError for what is none."""
        while (head := self._http.next_event()) is h11.NEED_DATA:
            self._http.receive_data(await self._reader.read(READ_BYTES))
            self._hear()
        if not isinstance(head, h11.Request):
            return None
        self._http.next_event()  # its end, where no body follows
        path, _, query = head.target.decode("latin-1").partition("?")
        headers: dict[str, str] = {}
        for key, value in head.headers:
            headers.setdefault(key.decode("latin-1"), value.decode("latin-1"))
        arguments: dict[str, str] = {}
        for name, said in parse_qsl(query, keep_blank_values=True):
            arguments.setdefault(name, said)
        return Request(head.method.decode("latin-1"), unquote(path), arguments, headers, self._address, self._subject)

    async def _send(self, answer: Answer, *, has_content: bool, is_last: bool) -> None:
        headers = [("Content-Type", answer.kind), ("Cache-Control", "no-store"), ("X-Content-Type-Options", "nosniff")]
        content = answer.content
        pieces = _whole(content) if isinstance(content, bytes) else content
        headers += [("Content-Length", str(len(content)))] if isinstance(content, bytes) else []
        headers += [("Connection", "close")] if is_last else []
        reason = HTTPStatus(answer.status).phrase
        async with asyncio.timeout(answer.seconds or ANSWER_S), contextlib.aclosing(pieces):
            await self._write(h11.Response(status_code=answer.status, reason=reason, headers=[*headers, *answer.headers]))
            if has_content:
                async for piece in pieces:
                    await self._write(h11.Data(data=piece))
            await self._write(h11.EndOfMessage())

    async def _write(self, event: h11.Event) -> None:
        self._writer.write(self._http.send(event) or b"")
        async with asyncio.timeout(SEND_S):
            await self._writer.drain()
        self._hear()

    async def _refuse(self, error: h11.RemoteProtocolError) -> None:
        """Says what is wrong with a request that cannot be read on."""
        if self._http.our_state in (h11.IDLE, h11.SEND_RESPONSE):
            await self._send(Answer(error.error_status_hint, f"{error}\n".encode()), has_content=True, is_last=True)
            await self._linger()

    async def _linger(self) -> None:
        """Waits a moment for a client that still sends, since to close at once might take the answer from it."""
        if self._writer.can_write_eof():
            self._writer.write_eof()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LINGER_S):
                    while await self._reader.read(READ_BYTES):
                        pass


async def _whole(content: bytes) -> AsyncGenerator[bytes]:
    yield content
