"""Bytes between connections of TLS and others in the clear, any number of them in one thread.  A client's tunnels are made of it.

    Relay.turn():   epoll -> Pair: the handshake -> join() -> what one side says is said to the other, until one ends

Rules:
  * Sockets do not block, and nothing waits but turn().
  * Of what a side has said one piece at most waits for the other to take it; until then it is not read from.
  * A handshake that fails tells the other side why.  A connection is closed once the other side has closed it, too, or takes too
    long: a close with anything unread would take back what is on its way.
  * The end of the side of TLS is told to the other one, which may still answer; the end of that one ends both.
  * Descriptors are closed behind the events of a turn, so that none of these can mean another connection."""

import select
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

PIECE_BYTES = 64 << 10  # more than a record of TLS has: none is left in its buffer, of which epoll knows nothing
LOOK_S = 0.25  # between two looks for who has taken too long
PARTING_S = 2.0  # for the other side to close, too
LAST_S = 10.0  # for the other side to take what was said before the end

_GONE = select.EPOLLHUP | select.EPOLLERR
# Waits for nothing but the end, of which it tells once.
_IDLE = select.EPOLLET


class Watched(Protocol):
    """A socket, or another descriptor that can be waited for."""

    def fileno(self) -> int: ...
    def close(self) -> None: ...


class Relay:
    """One thread's wait for all of its connections."""

    def __init__(self) -> None:
        self.piece = memoryview(bytearray(PIECE_BYTES))  # what is being read
        self._epoll = select.epoll()
        self._calls: dict[int, tuple[Watched, Callable[[int], object]]] = {}
        self._due: dict[object, tuple[float, Callable[[], object]]] = {}
        self._ended: list[Watched] = []

    def watch(self, what: Watched, events: int, call: Callable[[int], object]) -> None:
        """Has a function called with the events of a descriptor; with 0 of its end only, once."""
        fd = what.fileno()
        change = self._epoll.modify if fd in self._calls else self._epoll.register
        self._calls[fd] = what, call
        change(fd, events or _IDLE)

    def drop(self, what: Watched) -> None:
        """Closes a descriptor."""
        if self._calls.pop(what.fileno(), None) is not None:
            self._epoll.unregister(what.fileno())
        self._ended.append(what)

    def after(self, seconds: float, owner: object, call: Callable[[], object]) -> None:
        """Has a function called in a while, unless its owner asks for another one, or forgets it."""
        self._due[owner] = time.monotonic() + seconds, call

    def forget(self, owner: object) -> None:
        """Takes back what after() did."""
        self._due.pop(owner, None)

    def turn(self, seconds: float | None = None) -> None:
        """Waits until something has happened, or for so long, and does what there is to do."""
        if self._due:
            seconds = LOOK_S if seconds is None else min(seconds, LOOK_S)
        for fd, events in self._epoll.poll(seconds):
            if fd in self._calls:
                self._calls[fd][1](events)
        if self._due:
            now = time.monotonic()
            for owner in [owner for owner, (due, _) in self._due.items() if now >= due]:
                if owner in self._due:
                    self._due.pop(owner)[1]()
        self._close_ended()

    def close(self) -> None:
        """Closes all that is open; no turn is made any more."""
        self._ended += [what for what, _ in self._calls.values()]
        self._calls.clear()
        self._due.clear()
        self._close_ended()
        self._epoll.close()

    def _close_ended(self) -> None:
        for what in self._ended:
            what.close()
        self._ended.clear()


class Pair:
    """A connection of TLS, and the one in the clear that it is joined to."""

    def __init__(
        self,
        relay: Relay,
        tls: ssl.SSLSocket,
        seconds: float,
        on_open: Callable[[], object] = bool,
        on_close: Callable[[], object] = bool,
    ) -> None:
        """Begins with the handshake, which may take so long.  on_open: called after it.  on_close: called when nothing is left."""
        self.tls = tls
        self.error: OSError | None = None  # what went wrong, once it ends
        self._relay = relay
        self._on_open = on_open
        self._on_close = on_close
        self._clear: socket.socket | None = None
        # What found no room yet, either way.
        self._to_tls = self._to_clear = b""
        self._is_heard = True  # the side of TLS may still say something
        self.is_over = False
        self._events = (0, 0)  # what is waited for: of TLS, and of the other one
        relay.after(seconds, self, lambda: self.end(TimeoutError("no handshake in time")))
        relay.watch(tls, select.EPOLLOUT, self._shake)

    def _shake(self, events: int) -> None:
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            self._relay.watch(self.tls, select.EPOLLIN, self._shake)
        except ssl.SSLWantWriteError:
            self._relay.watch(self.tls, select.EPOLLOUT, self._shake)
        except OSError as error:
            self.end(error)
        else:
            self._relay.forget(self)
            self._relay.watch(self.tls, 0, self._on_tls)
            self._on_open()
            if self._clear is not None and not self.is_over:
                self._wait()

    def join(self, clear: socket.socket, first: bytes = b"") -> None:
        """As soon as hands are shaken, what one side says is said to the other, which is told `first` before all else."""
        self._clear = clear
        self._to_clear = first
        self._relay.watch(clear, 0, lambda events: self.end())

    def end(self, error: OSError | None = None) -> None:
        """Ends both: what was said to the side of TLS still arrives."""
        if self.is_over:
            return
        self.is_over = True
        self.error = error
        if self._clear is not None:
            with suppress(OSError):
                self._clear.shutdown(socket.SHUT_RDWR)  # a process that was forked may have it, too
            self._relay.drop(self._clear)
        self._relay.after(PARTING_S, self, self._close)
        self._relay.watch(self.tls, select.EPOLLIN, self._part)
        with suppress(OSError, ValueError):
            self.tls.unwrap()
        try:
            self.tls.shutdown(socket.SHUT_WR)
        except OSError:
            self._close()

    def _part(self, events: int) -> None:
        """What still comes goes nowhere."""
        try:
            if self.tls.recv_into(self._relay.piece):
                return
        except BlockingIOError:
            return
        except OSError:
            pass
        self._close()

    def _close(self) -> None:
        self._relay.forget(self)
        self._relay.drop(self.tls)
        self._on_close()

    # ---- what one side says is said to the other

    def _on_tls(self, events: int) -> None:
        if self._clear is None or (events & _GONE and self._to_clear):
            self.end()
            return
        try:
            if self._to_tls:
                self._to_tls = _sent(self.tls, memoryview(self._to_tls))
            if self._is_heard and not self._to_clear:
                if size := self.tls.recv_into(self._relay.piece):
                    self._hand_on(self._clear, self._relay.piece[:size])
                else:
                    self._is_heard = False
                    self._clear.shutdown(socket.SHUT_WR)
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            pass  # a record that is not whole, or none for us
        except OSError as error:
            self._fail(error)
            return
        self._wait()

    def _on_clear(self, events: int) -> None:
        assert self._clear is not None, "joined"
        try:
            if self._to_clear:
                self._hand_on(self._clear, memoryview(self._to_clear))
            if not self._to_tls:
                size = self._clear.recv_into(self._relay.piece)
                if not size:
                    self.end()
                    return
                self._to_tls = _sent(self.tls, self._relay.piece[:size])
            elif events & _GONE:
                self._relay.after(LAST_S, self, self.end)
        except BlockingIOError:
            pass
        except OSError as error:
            self._fail(error)
            return
        self._wait()

    def _hand_on(self, clear: socket.socket, data: memoryview) -> None:
        try:
            self._to_clear = _sent(clear, data)
        except OSError:  # it listens no more; what it has said is still to arrive
            self._to_clear, self._is_heard = b"", False

    def _fail(self, error: OSError) -> None:
        """A side cannot be spoken to; that of TLS may have said why before it closed."""
        if not isinstance(error, ssl.SSLError):
            try:
                while self.tls.recv_into(self._relay.piece):
                    pass
            except ssl.SSLWantReadError, ssl.SSLWantWriteError:
                pass
            except ssl.SSLError as said:
                error = said
            except OSError:
                pass
        self.end(error)

    def _wait(self) -> None:
        """For what can go on now."""
        tls = (select.EPOLLIN if self._is_heard and not self._to_clear else 0) | (select.EPOLLOUT if self._to_tls else 0)
        clear = (select.EPOLLIN if not self._to_tls else 0) | (select.EPOLLOUT if self._to_clear else 0)
        before, self._events = self._events, (tls, clear)
        if tls != before[0]:
            self._relay.watch(self.tls, tls, self._on_tls)
        if clear != before[1]:
            assert self._clear is not None, "joined"
            self._relay.watch(self._clear, clear, self._on_clear)


def _sent(to: socket.socket, data: memoryview) -> bytes:
    """Sends what there is room for; gives the rest."""
    try:
        while data:
            data = data[to.send(data) :]
    except BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError:
        pass
    return bytes(data)
