"""A worker's connections, sans-IO: bytes of clients and commit batches in, bytes for clients and entries out."""

from collections.abc import Iterable
from typing import TypedDict

from fastzk.node.worker.requests import Requests

class ConnectionFacts(TypedDict):
    """What describe() says of a connection; only a type, there is no such object."""

    slot: int
    wire: int  # 0: TCP, 1: native, 2: inside TLS, before it is known who it is
    is_secure: bool  # inside TLS
    is_local: bool  # its session is known to this worker only
    address: str  # "" when it is not known
    port: int
    state: int
    session_id: int
    timeout_ms: int
    outstanding: int
    received: int
    sent: int
    queued: int
    heard_ms: int
    since_ms: int
    last_op: int  # of its requests; 0 before the first
    last_xid: int  # the number of the last request that was not below 0

class Server(Requests):
    """All connections of one worker, and what they are told."""

    def take_bytes(self, slot: int, data: bytes, now_ms: int) -> None:
        """Bytes of a client have arrived."""

    def heard(self, slot: int, now_ms: int) -> None:
        """The client has shown that it is there, without a word: its session lives."""

    def output_sent(self, slot: int, size: int) -> None:
        """So many bytes of the output have left.  Raises ValueError when there were not so many."""

    def read_lists(self) -> bool:
        """Read a page of a long list that a client waits for; True when there is more to do."""

    def sweep_at(self, now_ms: int) -> None:
        """Once a second: close what has waited too long, give unused memory back."""

    def commit_items(self, items: bytes, zxid: int, now_ms: int) -> bool:
        """Handle a commit batch.  False: it makes no sense, and the worker must end."""

    def take_limits(self, path: bytes) -> bool:
        """Take up the limits of requests that stand in this znode of a quota; of later changes the commit batches tell.  False:
        there is no room for them."""

    def take_all_limits(self, paths: Iterable[bytes]) -> list[bytes]:
        """The same for all such znodes; gives those without room.  What was heeded before keeps its room."""

    @property
    def wants_all_limits(self) -> bool:
        """Some have found no room, and quotas have changed since all were taken up."""

    def add_entropy(self, data: bytes) -> None:
        """Add random bytes: a new session takes 24 of them, a reconnecting one 8."""

    def asked(self) -> list[tuple[int, int, int, bytes]]:
        """Take the credentials to be judged: (slot, op, xid, body of the request); op 100 is auth, 102 sasl.

        Each waits for its admit(), which must come before anything else is done with the server.
        """

    def admit(self, slot: int, err: int, identities: Iterable[tuple[str, str]] = (), token: bytes | None = None) -> None:
        """Judge credentials: with `err` they are refused and the connection ends, else it has these identities from now on.

        `token` is what sasl is answered with.  Too many identities refuse.  Raises ValueError if the slot asked nothing.
        """

    def describe(self) -> list[ConnectionFacts]:
        """List the connections."""
