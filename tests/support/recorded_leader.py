"""A leader of ZooKeeper's on loopback that says what real ones have said (learner_conversations.py), to its end or cut short.

    with RecordedLeader([first, second]) as leader: ...

Its first guest hears the first and loses his connection, the next one hears the next; the last one stays, and is told again and
again what stands at the end, as a PING does."""

import socket
import struct
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import TracebackType
from typing import Self

from fastzk.addresses import Address
from fastzk.testing.ensemble import LOOPBACK
from fastzk.zookeeper.learner import GUEST_NUMBER

# What a guest says first: OBSERVERINFO, and ACKEPOCH with the zxid that it holds.
INFO_BYTES, ACK = 16 + 20 + 4, struct.Struct("!iqiii")
EPOCH_BYTES, PING_BYTES = 24, 20  # LEADERINFO at the begin, PING at the end
TICK_S = 0.05
WAIT_S = 20.0


class RecordedLeader:
    """From `with` to its end, or until end()."""

    def __init__(self, said: Sequence[bytes]) -> None:
        self._said = said
        self._listener = socket.create_server((LOOPBACK, 0))
        self.address = Address(*self._listener.getsockname())
        # The zxid that each guest had.
        self.held: list[int] = []
        # What the last guest is told again and again, and how often that was.
        self.again = said[-1][-PING_BYTES:]
        self.pings = 0
        self._staying: socket.socket | None = None
        self._is_over = threading.Event()
        self._thread = ThreadPoolExecutor(1)

    def __enter__(self) -> Self:
        self._served = self._thread.submit(self._serve)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        if not self._is_over.is_set():
            self.end()

    def end(self) -> None:
        """As one that is stopped."""
        self._is_over.set()
        self._listener.shutdown(socket.SHUT_RDWR)
        if self._staying is not None:
            with suppress(OSError):  # it has gone; one that is suspended would be waited for
                self._staying.shutdown(socket.SHUT_RD)
        self._thread.shutdown()
        self._listener.close()
        self._served.result(WAIT_S)

    def _serve(self) -> None:
        for number, each in enumerate(self._said, 1):
            guest, _ = self._listener.accept()
            with guest, guest.makefile("rb") as sent:
                guest.sendall(each[:EPOCH_BYTES])
                assert struct.unpack_from("!q", sent.read(INFO_BYTES), 16) == (GUEST_NUMBER,)
                self.held.append(ACK.unpack(sent.read(ACK.size))[1])
                guest.sendall(each[EPOCH_BYTES:])
                self._staying = guest
                while number == len(self._said) and guest.recv(1 << 16) and not self._is_over.wait(TICK_S):
                    with suppress(OSError):
                        guest.sendall(self.again)
                    self.pings += 1
