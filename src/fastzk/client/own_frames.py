"""The frames between a session and its server that are no call and no answer to one: pings, words of SASL, where to go on."""

import struct

from fastzk.client.hosts import Address, parse_hosts
from fastzk.defs import OpCode, Xid
from fastzk.errors import ConfigurationError, ProtocolError
from fastzk.wire import records
from fastzk.wire.jute import BUFFER, STRING, decode_fields

_HEAD = struct.Struct("!iii")  # size, xid, operation
_HEAD_COUNTED = 8  # of the head, what the size counts

PING = _HEAD.pack(_HEAD_COUNTED, Xid.PING, OpCode.PING)


def sasl_frame(token: bytes) -> bytes:
    """Our next word of SASL."""
    return _HEAD.pack(_HEAD_COUNTED + 4 + len(token), Xid.AUTH, OpCode.SASL) + BUFFER.encode(token)


def address_in(record: bytes) -> Address:
    """Where a server sends us.  Raises ProtocolError."""
    (text,), _ = decode_fields([STRING], record, records.REPLY_HEADER_SIZE)
    try:
        (address,), _ = parse_hosts(text or "")
    except (ConfigurationError, ValueError) as error:
        raise ProtocolError(f"it sends us to {text!r}") from error
    return address
