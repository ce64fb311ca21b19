"""What the tests of a worker share: a node without a log (support.engine), and clients made of plain sockets."""

import socket
from functools import partial

import zmq

from fastzk.data import ACL, OPEN_ACL_UNSAFE
from fastzk.node.engine.worker_links import STANDALONE, NodeStatus
from fastzk.testing import ensemble
from fastzk.wire import frames, records
from fastzk.wire.records import Create
from support.engine import TinyEngine
from support.rawclient import RawClient

SERVING = NodeStatus(1, 1, STANDALONE, True)
OPEN: list[ACL] = list(OPEN_ACL_UNSAFE)
wait_for = partial(ensemble.wait_for, seconds=10.0, what="the condition")


def create(path: str, data: bytes = b"", flags: int = 0) -> Create:
    return Create(path, data, OPEN, flags)


def connected(engine: TinyEngine, timeout_ms: int = 10_000) -> RawClient:
    client = RawClient(engine.tcp_address)
    assert client.connect(timeout_ms).timeout_ms == timeout_ms
    return client


def ask(engine: TinyEngine, word: bytes) -> str:
    with socket.create_connection(engine.tcp_address, 10) as asking:
        asking.sendall(word)
        return asking.makefile("rb").read().decode()


class Native:
    """A DEALER that speaks the native protocol by hand."""

    def __init__(self, engine: TinyEngine, routing_id: bytes = b"") -> None:
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.socket = self.context.socket(zmq.DEALER)
        self.socket.setsockopt(zmq.LINGER, 100)
        if routing_id:
            self.socket.setsockopt(zmq.ROUTING_ID, routing_id)
        self.socket.connect(engine.native_address)
        self.records: list[bytes] = []

    def __enter__(self) -> Native:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()
        self.context.term()

    def is_ready(self, timeout_ms: int = 10_000) -> bool:
        return bool(self.records) or self.socket.poll(timeout_ms) != 0

    def receive(self) -> bytes:
        """The next record; b"" is the goodbye."""
        while not self.records:
            assert self.socket.poll(10_000), "no answer"
            message = self.socket.recv()
            if not message:
                return b""
            self.records = frames.split_message(message, 1 << 26)
        return self.records.pop(0)

    def connect(self) -> records.ConnectResponse:
        self.socket.send(frames.frame(records.ConnectRequest(0, 10_000, 0, bytes(16), False).encode()))
        return records.ConnectResponse.decode(self.receive())

    def send(self, first_xid: int, *requests: records.Request) -> None:
        self.socket.send(
            b"".join(
                frames.frame(records.RequestHeader(xid, request.op).encode() + records.encode_request(request))
                for xid, request in enumerate(requests, first_xid)
            )
        )

    def reply(self) -> tuple[int, int]:
        """Xid and error of the next reply."""
        header = records.decode_reply_header(self.receive())
        return header.xid, header.err
