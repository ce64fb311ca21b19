from typing import NamedTuple, final

from fastzk._core.memory.arena import Arena

ROOT_QUOTA: str

class Contents(NamedTuple):
    znodes: int
    ttl_znodes: int
    largest_bytes: int
    largest_path: str
    sessions: int
    lost_sessions: int
    lost_ephemerals: int
    lost_timeout_ms: int
    hard_quotas: int
    request_limits: int
    has_root_quota: bool

@final
class SnapshotWriter:
    contents: Contents
    def __new__(cls, arena: Arena, piece_bytes: int) -> SnapshotWriter: ...
    def next_piece(self) -> bytes | None: ...
    @property
    def digest(self) -> int: ...
