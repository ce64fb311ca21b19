"""Sessions to put a load on, over both protocols, and the few requests that are made one by one.

Rules: every connection is a session of its own, and the hosts get them in turn.  Who cannot be reached, or gives no session,
is named, with what may be the reason."""

import socket
import struct
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NoReturn

import zmq

from fastzk.addresses import Address as Host
from fastzk.bench.workload import Workload
from fastzk.client.server_connection import Link
from fastzk.text_files import password_of
from fastzk.transport.spoken import advice
lazy from fastzk.client.tls import Tls
lazy from fastzk.client.tunnels import Tunnels

Address = tuple[str, int]
Sockets = Sequence[socket.socket] | Sequence["zmq.Socket[bytes]"]

CONNECT_S_MAX = 10.0
SESSION_TIMEOUT_MS = 30_000
# A node that has more clients than others sends newcomers away for 200 ms (docs/internals/placement.md).
TRIES_MAX = 10
PAUSE_S = 0.05
CONNECT_AT_ONCE = 100  # a session is a write; one after the other, the first of thousands would expire before the last is there
POLL_MS = 20
CLOSE_XID, CLOSE = 0x7FFFFFFF, -11
OPEN_ACL = struct.pack(">iii5si6s", 1, 31, 5, b"world", 6, b"anyone")
GREETING = struct.pack(">iiqiqi16s?", 45, 0, 0, SESSION_TIMEOUT_MS, 0, 16, bytes(16), False)
FAREWELL = struct.pack(">iii", 8, CLOSE_XID, CLOSE)
FRAME_BYTES_MAX = 64 << 20
WHY_NOT = "(has it no majority? see fastzk status)"


class UnreachableError(ConnectionError):
    """A server is not there, or gives no session."""


def receive(stream: socket.socket, size: int) -> bytes:
    """Exactly so many bytes.  Raises ConnectionError when the other side closes before."""
    got = bytearray()
    while len(got) < size:
        more = stream.recv(size - len(got))
        if not more:
            raise ConnectionError(f"closed after {len(got)} of {size} bytes")
        got += more
    return bytes(got)


def receive_frame(stream: socket.socket) -> bytes:
    """One frame's payload.  Raises ConnectionError when what comes is none."""
    (size,) = struct.unpack(">i", receive(stream, 4))
    if not 0 <= size <= FRAME_BYTES_MAX:
        raise ConnectionError("does not speak ZooKeeper's protocol")
    return receive(stream, size)


def create_frame(xid: int, path: bytes, value: bytes) -> bytes:
    """A create request of an open, persistent znode."""
    record = struct.pack(f">iii{len(path)}si{len(value)}s", xid, 1, len(path), path, len(value), value)
    return struct.pack(">i", len(record) + len(OPEN_ACL) + 4) + record + OPEN_ACL + bytes(4)


def delete_frame(xid: int, path: bytes) -> bytes:
    """A delete request for any version."""
    return struct.pack(f">iiii{len(path)}si", 16 + len(path), xid, 2, len(path), path, -1)


def refused(address: Address, number: int, why: str) -> NoReturn:
    """Raises UnreachableError that names the server."""
    place = f"connection {number + 1} to " if number else ""
    raise UnreachableError(f"{place}{Host(*address)}: {why}") from None


def reached(address: Address) -> Host:
    """The first address of a host that takes a connection, for libzmq, which tries one only.  Raises UnreachableError."""
    try:
        with socket.create_connection(address, timeout=CONNECT_S_MAX) as stream:
            return Host(*stream.getpeername()[:2])
    except OSError as error:
        refused(address, 0, (error.strerror or str(error)).lower())


def check_greeted(response: bytes) -> None:
    """Raises ConnectionError when the answer to GREETING is not a session."""
    if len(response) < 36:
        raise ConnectionError("does not speak ZooKeeper's protocol")
    if struct.unpack_from(">ii", response)[1] <= 0:
        raise ConnectionError("gave no session")


# ---- ZooKeeper's protocol


def connect(address: Address, number: int = 0) -> socket.socket:
    """A socket with a new session.  Raises UnreachableError."""
    stream = begin(address, number)
    try:
        await_session(stream, address, number)
    except BaseException:
        stream.close()
        raise
    return stream


def begin(address: Address, number: int, tunnels: Tunnels | None = None) -> socket.socket:
    """A socket that has asked for a session.  Raises UnreachableError."""
    try:
        if tunnels is not None:
            stream = tunnels.to(address[0], reached(address), CONNECT_S_MAX).connected(CONNECT_S_MAX)
        else:
            stream = socket.create_connection(address, timeout=CONNECT_S_MAX)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.send(GREETING)  # what a fresh socket takes whole
    except OSError as error:
        refused(address, number, (error.strerror or str(error)).lower())
    return stream


def is_sent_away(stream: socket.socket) -> bool:
    """Waits for the first byte of an answer; True when the connection was closed instead.  Raises TimeoutError."""
    try:
        return not stream.recv(1, socket.MSG_PEEK)
    except TimeoutError:
        raise
    except OSError:
        return False  # await_session() finds out why


def silent(address: Address, number: int) -> NoReturn:
    """Raises UnreachableError of a server that does not answer GREETING."""
    refused(address, number, f"no session within {CONNECT_S_MAX:g} s, though its port is open: it may still start, or hang")


def await_session(stream: socket.socket, address: Address, number: int, tunnels: Tunnels | None = None) -> None:
    """Waits for the answer to GREETING.  Raises UnreachableError."""
    try:
        check_greeted(receive_frame(stream))
    except TimeoutError:
        silent(address, number)
    except OSError as error:
        why = str(error)
        if why.startswith("closed") or isinstance(error, ConnectionResetError | BrokenPipeError):
            why = f"it closed the connection: does not serve {WHY_NOT}, or allows no more (--max-client-cnxns)"
        refused(address, number, explained(address, tunnels, is_native=False) or why)


def explained(address: Address, tunnels: Tunnels | None, *, is_native: bool) -> str:
    """Why there is no connection, if that can be found out."""
    fault = tunnels.fault if tunnels is not None else ""
    return fault or wrong_port(address, is_native=is_native, is_tls=tunnels is not None)


def wrong_port(address: Address, *, is_native: bool, is_tls: bool) -> str:
    """What is spoken there, if it is known to be something else; the address is told before it."""
    host = Host(*address)
    said = advice([host], is_native=is_native, is_tls=is_tls)
    return said and f"it{said.removeprefix(str(host))}; see --protocol"


@contextmanager
def connections(hosts: Sequence[Address], count: int, tunnels: Tunnels | None = None) -> Iterator[list[socket.socket]]:
    """So many connected sockets, over the hosts in turn; closed at the end, their sessions too.  tunnels: inside TLS.

    Raises UnreachableError."""
    streams: list[socket.socket] = []
    try:
        for first in range(0, count, CONNECT_AT_ONCE):
            numbers = range(first, min(first + CONNECT_AT_ONCE, count))
            for number in numbers:
                streams.append(begin(hosts[number % len(hosts)], number, tunnels))
            for number in numbers:
                address = hosts[number % len(hosts)]
                for _ in range(TRIES_MAX - 1):
                    try:
                        if not is_sent_away(streams[number]):
                            break
                    except TimeoutError:
                        silent(address, number)
                    streams[number].close()
                    time.sleep(PAUSE_S)
                    streams[number] = begin(address, number, tunnels)
                await_session(streams[number], address, number, tunnels)
        yield streams
        # Who does not answer a goodbye has been measured all the same; its sessions end by their timeout.
        with suppress(OSError):
            for stream in streams:
                stream.sendall(FAREWELL)
            for stream in streams:
                while struct.unpack_from(">i", receive_frame(stream))[0] != CLOSE_XID:
                    pass
    finally:
        for stream in streams:
            stream.close()


# ---- the native protocol


def begin_native(
    context: zmq.Context[zmq.Socket[bytes]], address: Address, number: int, tunnels: Tunnels | None, host: str
) -> Link:
    """A link that is being made.  host: whose address it is.  Raises UnreachableError."""
    try:
        tunnel = tunnels.to(host, Host(*address), CONNECT_S_MAX) if tunnels is not None else None
        return Link(context, Host(*address), number, CONNECT_S_MAX, tunnel)
    except (OSError, zmq.ZMQError) as error:
        refused(address, number, (error.strerror or str(error)).lower())


def await_link(link: Link, address: Address, number: int) -> None:
    """Waits until the link stands, and asks for a session.  Raises UnreachableError."""
    ends, is_open, over = time.monotonic() + CONNECT_S_MAX + 1, False, None  # libzmq gives up before, and knows more
    while not is_open and over is None and time.monotonic() < ends:
        link.monitor.poll(POLL_MS)
        is_open, over = link.take_news()
    if not is_open or not link.send(GREETING):
        why = over.partition(" ")[2] if over else f"no answer within {CONNECT_S_MAX:g} s"
        refused(address, number, why if link.is_refused else wrong_port(address, is_native=True, is_tls=bool(link.tunnel)) or why)


def await_native_session(link: Link, address: Address, number: int) -> None:
    """Waits for the answer to GREETING.  Raises UnreachableError."""
    try:
        check_greeted(ask_native(link, time.monotonic() + CONNECT_S_MAX)[4:])
    except ConnectionError as error:
        refused(address, number, str(error))


def ask_native(link: Link, ends: float) -> bytes:
    """The next message.  Raises ConnectionError when there is none."""
    while time.monotonic() < ends:
        if link.socket.poll(POLL_MS):
            if message := link.socket.recv():
                return message
            raise ConnectionError(f"it does not serve {WHY_NOT}")
        _, over = link.take_news()
        if over is not None:
            raise ConnectionError(over.partition(" ")[2])
    raise ConnectionError(f"no answer within {CONNECT_S_MAX:g} s")


@contextmanager
def native_links(hosts: Sequence[Address], count: int, io_threads: int, tunnels: Tunnels | None = None) -> Iterator[list[Link]]:
    """So many links, over the hosts in turn; closed at the end, their sessions too.  tunnels: inside TLS.

    Raises UnreachableError."""
    links: list[Link] = []
    names = [host for host, _ in hosts]
    hosts = [reached(each) for each in hosts]
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context(io_threads)
    # Windows bound what is under way; at libzmq's own bound a message would not be taken.
    context.setsockopt(zmq.SNDHWM, 0)
    context.setsockopt(zmq.RCVHWM, 0)
    # A socket and the pair of its monitor for each connection.
    context.set(zmq.MAX_SOCKETS, min(3 * count + 64, context.get(zmq.SOCKET_LIMIT)))
    try:
        for first in range(0, count, CONNECT_AT_ONCE):
            numbers = range(first, min(first + CONNECT_AT_ONCE, count))
            for number in numbers:
                links.append(begin_native(context, hosts[number % len(hosts)], number, tunnels, names[number % len(hosts)]))
            for wait in (await_link, await_native_session):
                for number in numbers:
                    wait(links[number], hosts[number % len(hosts)], number)
        yield links
        with suppress(ConnectionError):
            for link in links:
                link.send(FAREWELL)
            ends = time.monotonic() + CONNECT_S_MAX
            for link in links:
                ask_native(link, ends)
    finally:
        for link in links:
            link.close()
        context.term()


@contextmanager
def sockets(hosts: Sequence[Address], workload: Workload, count: int) -> Iterator[Sockets]:
    """So many sockets with a session each, of the workload's protocol."""
    with tunnels_for(workload) as tunnels:
        if workload.protocol == "native":
            with native_links(hosts, count, workload.threads, tunnels) as links:
                yield [link.socket for link in links]
        else:
            with connections(hosts, count, tunnels) as streams:
                yield streams


@contextmanager
def tunnels_for(workload: Workload) -> Iterator[Tunnels | None]:
    """What carries connections inside TLS; None in the clear.  Raises ConfigError, ConfigurationError, OSError."""
    if not workload.is_tls:
        yield None
        return
    path = workload.tls_key_password_file
    password = password_of(Path(path).read_bytes(), path) if path else None
    ca, cert, key, crl = (each or None for each in (workload.tls_ca, workload.tls_cert, workload.tls_key, workload.tls_crl))
    tunnels = Tunnels(Tls(ca, cert, key, password, crl=crl))
    try:
        yield tunnels
    finally:
        tunnels.close()
