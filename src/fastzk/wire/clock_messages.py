"""What nodes ask one another to settle what holds for all (node/engine/agreed_settings.py): one of maintenance_messages.py's.

    CLOCK    wall_ms u64     what the sender's wall clock shows
             rules u8        the newest rules that it knows; 16 times those that the version knew which made its directory

With zeros it is the question: and what are yours?"""

import struct
from typing import NamedTuple

CLOCK = 70

_CLOCK = struct.Struct("<BQB")


class Clock(NamedTuple):
    """An answer; with zeros the question."""

    wall_ms: int = 0
    rules: int = 0
    first_rules: int = 0


def encode_clock(message: Clock) -> bytes:
    """The message's only part."""
    return _CLOCK.pack(CLOCK, message.wall_ms, message.rules | message.first_rules << 4)


def decode_clock(part: bytes) -> Clock:
    """The message of this part.  Raises struct.error."""
    _, wall_ms, rules = _CLOCK.unpack(part)
    return Clock(wall_ms, rules & 15, rules >> 4)
