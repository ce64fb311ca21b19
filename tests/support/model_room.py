"""What the model takes for room: how much the tree may count, and what is kept of large writes that come in parts.

Rule: no code is shared with fastzk._core (see model.py)."""

from collections.abc import Collection, Iterable
from typing import NamedTuple, Protocol

from support.model_rules import MARSHALLING_ERROR, Acl, WriteError, packed_acl

SYSTEM_ERROR = -1
ZNODE_COST, SESSION_COST, ACL_COST = 256, 256, 64  # what each counts besides its bytes
PARTS_SIZE_MAX = 1 << 26


class EntryLike(Protocol):
    """What the model looks at of an entry."""

    @property
    def op(self) -> int: ...
    @property
    def body(self) -> bytes: ...
    @property
    def session_id(self) -> int: ...
    @property
    def attach_zxid(self) -> int: ...
    @property
    def serial(self) -> int: ...
    @property
    def cxid(self) -> int: ...


class Joined(NamedTuple):
    """A large write and its parts, as one entry."""

    op: int
    body: bytes
    session_id: int
    attach_zxid: int
    serial: int
    cxid: int


class ZnodeLike(Protocol):
    """What counts of a znode."""

    data: bytes | None
    acl: tuple[Acl, ...]


class SessionLike(Protocol):
    """What counts of a session."""

    identities_vector: bytes
    parts: bytes | None


Znodes = Iterable[tuple[bytes, ZnodeLike]]


class Room:
    """What the log has said last."""

    def __init__(self) -> None:
        self.bytes = 0  # that the tree may count; 0: more than any test has
        self.is_closed = False  # nothing may grow

    def need(self, more: int, znodes: Znodes, sessions: Iterable[SessionLike]) -> None:
        """Something is to grow by so many bytes.  Raises WriteError."""
        if self.is_closed or (self.bytes and counted(znodes, sessions) + more > self.bytes):
            raise WriteError(SYSTEM_ERROR)

    def is_taken_by(self, sessions: int) -> bool:
        """Whether so many take more than the half that is theirs; their remembered results are not counted here."""
        return bool(self.bytes) and sessions * SESSION_COST > self.bytes // 2

    def gather(self, session: SessionLike, part: bytes, znodes: Znodes, sessions: Collection[SessionLike]) -> None:
        """A part of a session's large write has come."""
        gathered = sum(len(other.parts or b"") for other in sessions)
        has_room = not self.bytes or counted(znodes, sessions) + gathered + len(part) <= self.bytes
        if part and (session.parts is None or not has_room or len(session.parts) + len(part) > PARTS_SIZE_MAX):
            session.parts = None
        elif part:
            session.parts = (session.parts or b"") + part


def counted(znodes: Znodes, sessions: Iterable[SessionLike]) -> int:
    """All znodes, and each ACL and identity once."""
    vectors, taken = {packed_acl(((31, b"world", b"anyone"),))}, 0
    for path, znode in znodes:
        vectors.add(packed_acl(znode.acl))
        taken += ZNODE_COST + len(path) + len(znode.data or b"")
    vectors |= {session.identities_vector for session in sessions if session.identities_vector}
    return taken + sum(ACL_COST + len(vector) for vector in vectors)


def joined(entry: EntryLike, parts: bytes | None, writes: Collection[int]) -> Joined:
    """A large write with the parts that have come before.  Raises WriteError."""
    if parts is None:
        raise WriteError(SYSTEM_ERROR)
    op = int.from_bytes(entry.body[:4], "little", signed=True)
    if len(entry.body) < 4 or op not in writes:
        raise WriteError(MARSHALLING_ERROR)
    return Joined(op, entry.body[4:] + parts, entry.session_id, entry.attach_zxid, entry.serial, entry.cxid)
