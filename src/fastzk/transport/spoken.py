"""What is spoken at a port: asked when a connection came to nothing, since a node has several ports, and people mix them up.

    a TLS ClientHello    a native port, and one for other nodes, greet with ZeroMQ's 0xff; one with TLS answers with a record of TLS
    srvr                 ZooKeeper's port answers with text

Rule: it waits, so no loop asks."""

import socket
import time
from collections.abc import Iterable
from contextlib import suppress
lazy import ssl

from fastzk.addresses import Address
from fastzk.defs import NATIVE_PORT, TLS_PORT, ZOOKEEPER_PORT

ANSWER_S_MAX = 1.0
ANSWER_BYTES = 512
# What a node's port for other nodes says of itself in its READY (_zmtp.pyx).
ENSEMBLE_MARK = b"X-Port\0\0\0\x08ensemble"

ZOOKEEPER = "speaks ZooKeeper's protocol"
NATIVE = "speaks fastzk's native protocol"
ENSEMBLE = "is for the other nodes of an ensemble (--peers)"
TLS = "speaks TLS (--zk-tls, or --peers where nodes have certificates)"


def spoken_at(address: Address, seconds: float = ANSWER_S_MAX) -> str | None:
    """One of the four, or None for anything else and for a port where nobody is."""
    with suppress(OSError, UnicodeError):
        answer = _answer(address, _client_hello(), seconds)
        if answer.startswith(b"\xff"):
            return ENSEMBLE if ENSEMBLE_MARK in answer else NATIVE
        if answer.startswith((b"\x15\x03", b"\x16\x03")):
            return TLS
        if b"ookeeper" in (said := _answer(address, b"srvr", seconds)) or b"ZooKeeper" in said:
            return ZOOKEEPER
    return None


def advice(addresses: Iterable[Address], *, is_native: bool, is_tls: bool = False, seconds: float = ANSWER_S_MAX) -> str:
    """Which of the addresses is a port of another kind than was meant, and what is usual for that; "" when none is known to be.

    seconds: for all together."""
    ends = time.monotonic() + seconds
    wanted, port, option = ("native", NATIVE_PORT, "--native") if is_native else ("ZooKeeper", ZOOKEEPER_PORT, "--zk")
    expected = NATIVE if is_native else ZOOKEEPER
    if is_tls:
        wanted, port, option, expected = "TLS", TLS_PORT, "--zk-tls", TLS
    for address in addresses:
        if (left := ends - time.monotonic()) <= 0:
            break
        found = spoken_at(address, min(left, ANSWER_S_MAX))
        if found not in (None, expected):
            how = ", for which a client needs `ca` (--tls-ca)" if found == TLS else ", in the clear" if is_tls else ""
            return f"{address} {found}{how}; the {wanted} port is another one, usually {port} ({option})"
    return ""


def _client_hello() -> bytes:
    said = ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), said, server_hostname="localhost").do_handshake()
    return said.read()


def _answer(address: Address, said: bytes, seconds: float) -> bytes:
    """What comes back, until it ends or is enough.  Raises OSError when nobody is there."""
    answer = b""
    with socket.create_connection(address, timeout=seconds) as stream, suppress(OSError):
        stream.sendall(said)
        while len(answer) < ANSWER_BYTES and not answer.startswith((b"\x15", b"\x16")) and (part := stream.recv(ANSWER_BYTES)):
            answer += part
    return answer
