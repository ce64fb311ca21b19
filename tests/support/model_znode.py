"""What the plain state machine (model.py) knows of a znode.

Rule: no code is shared with fastzk._core (see model.py)."""

import struct
from dataclasses import dataclass, field, replace

from support.model_rules import Acl, packed_acl, permits, wrapped

PERM_READ, PERM_WRITE, PERM_CREATE, PERM_DELETE, PERM_ADMIN = 1, 2, 4, 8, 16
CONTAINER_OWNER = 1 << 63
TTL_OWNER = 0xFF << 56


@dataclass
class Znode:
    data: bytes | None
    acl: tuple[Acl, ...]
    czxid: int
    mzxid: int
    pzxid: int
    ctime_ms: int
    mtime_ms: int
    owner: int = 0  # as stored: a session's id, or a container's or TTL's mark
    version: int = 0
    children_made: int = 0
    aversion: int = 0
    made: int = 0  # its number among all that were ever made: a session's end takes its youngest first
    children: set[bytes] = field(default_factory=set)

    def stat(self) -> bytes:
        """The 68 bytes a client sees."""
        return struct.pack(
            ">qqqqiiiqiiq",
            self.czxid,
            self.mzxid,
            self.ctime_ms,
            self.mtime_ms,
            self.version,
            wrapped(2 * self.children_made - len(self.children)),
            self.aversion,
            wrapped(self.owner, 64) if self.is_ephemeral() else 0,
            len(self.data or b""),
            len(self.children),
            self.pzxid,
        )

    def __deepcopy__(self, memo: dict[int, object]) -> Znode:
        return replace(self, children=set(self.children))

    def is_ephemeral(self) -> bool:
        return self.owner not in (0, CONTAINER_OWNER) and self.owner >> 56 != 0xFF

    def guard(self) -> bytes:
        """The ACL vector that says who may know of a change; empty when anyone may."""
        return b"" if permits(self.acl, PERM_READ, ()) else packed_acl(self.acl)
