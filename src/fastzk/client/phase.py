"""The phases that a session's connection goes through (session.py).

IDLE ------> OPENING ------> GREETING ------> (PROVING) ------> OPEN          OVER
  ^  retry_at   |   on_open     |   response      |    SASL         |             ^  close(), from anywhere
  +-------------+---------------+-----------------+-----------------+   on_lost, a deadline, or a fault of the server"""

from enum import Enum


class Phase(Enum):
    """How far the connection is."""

    IDLE = "idle"  # none; another is tried at retry_at
    OPENING = "opening"  # the driver is opening a link
    GREETING = "greeting"  # ConnectRequest is on its way
    PROVING = "proving"  # the session is there; SASL shows who we are before anything is asked
    OPEN = "open"
    OVER = "over"  # closed by the caller, for good
