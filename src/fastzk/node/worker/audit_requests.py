"""Clients' writes as the audit log reads them: as leniently as the state machine does, so that none is done unseen.

Null is the empty text, which kazoo sends so; what is no UTF-8 is replaced; bytes behind the last field do not count."""

from collections.abc import Iterator
from typing import Any

from fastzk.wire.jute import ANY_TEXT, BOOL, INT, STRING, RecordError, decode_fields
from fastzk.wire.records import REQUESTS


def request_in(op: int, body: bytes, at: int = 0) -> tuple[Any, int]:
    """A single operation, and the position behind it.  Raises RecordError."""
    record = REQUESTS.get(op)
    if record is None:
        raise RecordError(f"operation {op} is unknown")
    values, at = decode_fields([ANY_TEXT if kind is STRING else kind for kind in record.kinds], body, at)
    return record(*values), at


def operations_in(body: bytes) -> Iterator[Any]:
    """Those of a multi.  Raises RecordError."""
    at = 0
    while True:
        (op, is_end, _), at = decode_fields((INT, BOOL, INT), body, at)
        if is_end:
            return
        operation, at = request_in(op, body, at)
        yield operation
