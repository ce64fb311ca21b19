"""Clients' writes as the audit log reads them: as leniently as the state machine does, so that none is done unseen.

Null is the empty text, which kazoo sends so; what is no UTF-8 is replaced; bytes behind the last field do not count."""

from __future__ import annotations

from typing import Any

from fastzk.data import ACL, Id
from fastzk.wire import jute
from fastzk.wire.jute import BOOL, BUFFER, INT, Kind, RecordError, decode_fields
from fastzk.wire.records import REQUESTS


def request_in(op: int, body: bytes, at: int = 0) -> tuple[Any, int]:
    """A single operation, and the position behind it.  Raises RecordError."""
    record = REQUESTS.get(op)
    if record is None:
        raise RecordError(f"operation {op} is unknown")
    values, at = decode_fields([_LENIENT.get(kind, kind) for kind in record.kinds], body, at)
    return record(*values), at


def operations_in(body: bytes, count: int) -> list[Any]:
    """Those of a multi that has so many results.  Raises RecordError."""
    operations, at = [], 0
    for _ in range(count):
        (op, _, _), at = decode_fields((INT, BOOL, INT), body, at)
        operation, at = request_in(op, body, at)
        operations.append(operation)
    return operations


def _decode_text(data: bytes, at: int) -> tuple[str, int]:
    value, at = BUFFER.decode(data, at)
    return (value or b"").decode(errors="replace"), at


def _decode_entry(data: bytes, at: int) -> tuple[ACL, int]:
    (perms, scheme, name), at = decode_fields((INT, _TEXT, _TEXT), data, at)
    return ACL(perms, Id(scheme, name)), at


_TEXT = Kind(jute.STRING.encode, _decode_text)
_LENIENT = {jute.STRING: _TEXT, jute.ACLS: jute.vector_of(Kind(jute.ACL_ENTRY.encode, _decode_entry))}
