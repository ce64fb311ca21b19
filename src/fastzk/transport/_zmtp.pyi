from collections.abc import Buffer, Sequence
from typing import Any

from fastzk.transport._tls import TlsEnd
from fastzk.transport._waiter import Waiter

class Connection:
    fd: int
    is_ready: bool
    fault: str | None
    node_id: int
    is_mistaken: bool
    is_known: bool
    is_held: bool
    is_refused: bool
    is_outdated: bool
    wants_room: bool
    sent_bytes: int
    address: str
    speaks_for: int
    credentials: Any
    over_s: float
    @property
    def certificate(self) -> bytes | None: ...
    @property
    def head(self) -> bytes: ...
    def __new__(
        cls,
        fd: int,
        waiter: Waiter,
        *,
        socket_type: str,
        message_bytes_max: int,
        taken_bytes_max: int = 0,
        tls: TlsEnd | None = None,
        clear_refusal: str | None = None,
        own_id: int = 0,
    ) -> Connection: ...
    def trust(self) -> None: ...
    def give_up(self, why: str) -> None: ...
    def refuse(self, why: str) -> None: ...
    def ask_anew(self) -> None: ...
    def held_bytes(self) -> int: ...
    def send(self, head: bytes, parts: Sequence[Buffer]) -> bool: ...
    def receive(self) -> list[list[bytes]]: ...
    def close(self) -> None: ...
