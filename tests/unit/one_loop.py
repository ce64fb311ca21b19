"""What the tests of a worker's loop share: the loop in this process, turn by turn, and the engine's end of its link."""

import os
import select
import socket
import struct

import zmq

from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.config import Address
from fastzk.node.admin.counter_page import SLOT_COUNTERS, WORKER_NAMES
from fastzk.node.security.tls_door import TlsDoor
from fastzk.node.worker.engine_link import EngineLink
from fastzk.node.worker.io_loop import Loop
from fastzk.node.worker.serve import Server
from fastzk.transport.listen import listen
from fastzk.transport.rings import SharedRings, map_rings
from fastzk.wire import frames
from fastzk.wire.records import ConnectRequest

LINK = struct.Struct("<HHIQQQQ")
STATUS = struct.Struct("<QIHH")
WRITES, READ, STATUS_KIND, COMMIT = 3, 5, 6, 7
CONNECT = frames.frame(ConnectRequest(0, 10_000, 0, bytes(16), False).encode())
READ_ONLY = frames.frame(ConnectRequest(0, 10_000, 0, bytes(16), True).encode())  # for a session without the log
# What a native client says first: ZMTP 3.1, NULL, a DEALER.
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(20, b"\0") + bytes(32)
READY = b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06DEALER"


def message(data: bytes) -> bytes:
    """In one message of ZeroMQ's."""
    return b"\x02" + struct.pack(">Q", len(data)) + data


def greeted(bench: Bench, client: socket.socket) -> None:
    """Shakes hands as a native client."""
    client.sendall(GREETING + READY)
    said = bench.answer(client)
    assert (said[:64], said[64:72]) == (GREETING, b"\x04\x29\x05READY")


class Bench:
    """A loop with room for `connections_max` clients, and the engine's end of its link."""

    def __init__(
        self, connections_max: int, listener: socket.socket | None = None, door: TlsDoor | None = None, *, is_local: bool = False
    ) -> None:
        self.arena = arena = Arena.create(bytearray(1 << 24))
        format_tree(arena)
        self.server = Server(
            arena,
            node_id=1,
            worker=1,
            incarnation=1,
            timeout_min_ms=1000,
            timeout_max_ms=20_000,
            connections_max=connections_max,
            start_zxid=0,
            session_seed=1,
            hash_seed=1,
            local_sessions=is_local,
        )
        self.server.add_entropy(os.urandom(1 << 16))
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.rings = SharedRings.create(1)
        fds = (self.rings.memory_fd, self.rings.engine_fd, self.rings.worker_fds[0], 0)
        self.from_worker, self.engine = map_rings(*fds)
        self.link = EngineLink(
            self.server, *map_rings(*fds), worker=1, incarnation=1, engine_incarnation=2, sent_sequence=1, heard_sequence=1
        )
        self.listener = listener or listen(Address("127.0.0.1", 0), "test")
        self.second = listen(Address("127.0.0.2", 0), "test")  # another address of the same name
        self.tls = listen(Address("127.0.0.1", 0), "test")
        self.native = listen(Address("127.0.0.1", 0), "test")
        self.clients: list[socket.socket] = []
        self.wake, self.waker = socket.socketpair()
        self.wake.setblocking(False)
        self.stats = memoryview(bytearray(2 * 8 * SLOT_COUNTERS)).cast("Q")  # of two workers; this is the first
        self.loop = Loop(
            self.server,
            self.link,
            listen_fds=[self.listener.fileno(), self.second.fileno()],
            wake_fd=self.wake.fileno(),
            native_fds=[self.native.fileno()],
            stats=self.stats,
            place=0,
        )
        if door is not None:
            self.loop.open_tls([self.tls.fileno()], door)
        self.sequence = 1

    def close(self) -> None:
        self.rings.close()
        self.context.term()
        for closing in (self.listener, self.second, self.native, self.tls, self.wake, self.waker, *self.clients):
            closing.close()

    def call(self, listener: socket.socket) -> socket.socket:
        """A client that is let in; close() closes it."""
        client = socket.socket(listener.family)
        self.clients.append(client)
        client.settimeout(5)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # else what is short waits for an ACK, which may take 40 ms
        client.connect(listener.getsockname())
        accepted = self.stat("accepted")
        for _ in range(100):
            self.turns(1)
            if self.stat("accepted") > accepted:
                return client
        raise AssertionError("nobody accepts")

    def answer(self, client: socket.socket) -> bytes:
        """What a client gets next; b"" is the end."""
        for _ in range(500):
            self.turns(1)
            if select.select([client], [], [], 0)[0]:
                return client.recv(1 << 20)
        raise AssertionError("no answer")

    def say(self, kind: int, payload: bytes = b"", *, zxid: int = 0, round_: int = 1) -> None:
        self.sequence += 1
        self.engine.send(LINK.pack(kind, 1, 0, 2, self.sequence, zxid, round_), payload)

    def say_status(self, leader_id: int = 1, round_: int = 1) -> None:
        self.say(STATUS_KIND, STATUS.pack(1, leader_id, 2, 1), round_=round_)

    def heard(self) -> list[tuple[int, ...]]:
        """(kind, count, sequence, round, bytes) of what the engine was sent."""
        messages = []
        for message in self.from_worker.receive(100):
            kind, _, count, _, sequence, _, round_ = LINK.unpack_from(message)
            messages.append((kind, count, sequence, round_, len(message) - LINK.size))
        return messages

    def turns(self, count: int = 5) -> int:
        """Some turns; the flags of all of them."""
        flags = 0
        for _ in range(count):
            flags |= self.loop.turn(20)
        return flags

    def stat(self, name: str) -> int:
        return self.stats[WORKER_NAMES.index(name)]
