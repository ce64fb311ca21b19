"""A client's connections inside TLS.  libzmq knows none, so it talks to a Unix socket of this process, and a thread beside it
carries what is said through TLS, and back.

    Link: DEALER --- abstract Unix socket, one connection --- Tunnel, in the thread of its Tunnels === TLS === the node's --zk-tls

Rules:
  * Whoever else connects to that socket is let go of: it has a name that nobody can guess, and only this process may come.
  * Only the thread touches what Relay knows; others have it called there.
  * What went wrong is known before libzmq sees the end of its connection."""

import errno
import os
import select
import socket
import struct
import threading
import time
from collections.abc import Callable

from fastzk.addresses import Address
from fastzk.client.tls import Tls
from fastzk.errors import ConfigurationError
from fastzk.limits import FAREWELL_MS
from fastzk.transport.lookup import resolve
from fastzk.transport.tls_relay import Pair, Relay

_PEER = struct.Struct("3i")  # ucred: pid, uid, gid


class Tunnels:
    """The thread, of one client or of many."""

    def __init__(self, tls: Tls) -> None:
        """Raises OSError when there are no descriptors, or no Unix sockets."""
        try:
            socket.socket(socket.AF_UNIX).close()
        except OSError as error:  # else each server would seem to be away
            raise OSError(error.errno, f"a client with TLS needs sockets of AF_UNIX: {error.strerror}") from None
        self.tls = tls
        self.relay = Relay()
        self.open: set[Tunnel] = set()
        self._wake = os.fdopen(os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK), "r+b", buffering=0)
        self._asked: list[Callable[[], object]] = []
        # Held by who asks until he has woken the thread: it may be awake, do as it is asked and be gone, with the descriptor.
        self._asking = threading.Lock()
        self._ends_at = float("inf")
        self._thread = threading.Thread(target=self._run, name="fastzk-tls", daemon=True)
        self._thread.start()

    def to(self, host: str, address: Address, seconds: float) -> Tunnel:
        """See Tunnel.  Raises OSError."""
        return Tunnel(self, host, address, seconds)

    @property
    def fault(self) -> str:
        """What went wrong with the first that has failed for want of TLS; "" if none has."""
        return next((each.fault for each in list(self.open) if each.is_refused), "")

    def call(self, function: Callable[[], object]) -> None:
        """Has a function called in the thread."""
        with self._asking:
            self._asked.append(function)
            os.eventfd_write(self._wake.fileno(), 1)

    def close(self) -> None:
        """Ends the thread, once what was said last is on its way."""
        self.call(self._end)
        self._thread.join()

    def _end(self) -> None:
        self._ends_at = time.monotonic() + FAREWELL_MS / 1000

    def _run(self) -> None:
        try:
            self.relay.watch(self._wake, select.EPOLLIN, self._on_wake)
            while time.monotonic() < self._ends_at and (self._ends_at == float("inf") or any(each.is_open for each in self.open)):
                self.relay.turn(None if self._ends_at == float("inf") else 0.01)
        finally:
            self.relay.close()  # whatever has ended it: libzmq must see the end of its connections

    def _on_wake(self, events: int) -> None:
        with self._asking:
            self._wake.read(8)
            asked, self._asked = self._asked, []
        for function in asked:
            function()


class Tunnel:
    """The way to one address, for whoever connects to its endpoint first."""

    def __init__(self, tunnels: Tunnels, host: str, address: Address, seconds: float) -> None:
        """host: whom the certificate must be for.  address: one of his, a number.  seconds: for each of the steps.

        Raises OSError."""
        self.name = f"fastzk-{os.urandom(16).hex()}"
        self._tunnels = tunnels
        self._relay = tunnels.relay
        self._host = host
        self._address = address
        self._seconds = seconds
        self._error: Exception | None = None
        self._pair: Pair | None = None
        self._open: list[socket.socket] = []  # before there is a Pair
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.setblocking(False)
        self._listener.bind(f"\0{self.name}")
        self._listener.listen(1)
        tunnels.call(self._begin)

    @property
    def endpoint(self) -> str:
        """Where libzmq is to connect to."""
        return f"ipc://@{self.name}"

    def connected(self, seconds: float) -> socket.socket:
        """A socket at our end of it, whose calls may take so long.  Raises OSError."""
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        sock.settimeout(seconds)
        sock.connect(f"\0{self.name}")
        return sock

    @property
    def error(self) -> Exception | None:
        """What went wrong, once the connection is over."""
        return self._error if self._pair is None else self._pair.error

    @property
    def fault(self) -> str:
        """The same in words, behind the server's name; "" when there is nothing to tell."""
        return "" if self.error is None else self._tunnels.tls.explain(self.error)

    @property
    def is_refused(self) -> bool:
        """Whether one side does not believe the other, which time will not mend."""
        return self.error is not None and self._tunnels.tls.is_refused(self.error)

    @property
    def is_open(self) -> bool:
        """Whether something may still be on its way."""
        return self._pair is not None and not self._pair.is_over

    def close(self) -> None:
        """Nobody wants it any more; what was said last has a moment to leave.

        The end of libzmq's side would tell it, but a process that was forked may keep that open."""
        self._tunnels.call(lambda: self._relay.after(FAREWELL_MS / 1000, self, self._end))

    # ---- in the thread

    def _begin(self) -> None:
        self._tunnels.open.add(self)
        self._open.append(self._listener)
        self._relay.watch(self._listener, select.EPOLLIN, self._on_caller)
        self._relay.after(self._seconds, self, self._end)  # nobody has come

    def _on_caller(self, events: int) -> None:
        try:
            near, _ = self._listener.accept()
            pid, _, _ = _PEER.unpack(near.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PEER.size))
            if pid != os.getpid():
                near.close()
                return
            near.setblocking(False)
            self._open.append(near)
            self._relay.watch(near, 0, lambda events: self._end())
            self._relay.drop(self._listener)
            self._connect()
        except OSError as error:
            self._end(error)

    def _connect(self) -> None:
        """Raises OSError."""
        family, place = resolve(*self._address, socket.AI_NUMERICHOST)[0]
        far = socket.socket(family, socket.SOCK_STREAM)
        self._open.append(far)
        far.setblocking(False)
        far.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        code = far.connect_ex(place)
        if code not in (0, errno.EINPROGRESS):
            raise OSError(code, os.strerror(code))
        self._relay.watch(far, select.EPOLLOUT, self._on_connected)
        self._relay.after(self._seconds, self, lambda: self._end(TimeoutError("does not answer")))

    def _on_connected(self, events: int) -> None:
        _, near, far = self._open
        try:
            if code := far.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code))
            host = self._host.partition("%")[0].removesuffix(".")
            tls = self._tunnels.tls.context().wrap_socket(far, server_hostname=host, do_handshake_on_connect=False)
        except (OSError, ValueError, ConfigurationError) as error:
            self._end(error)
            return
        self._relay.forget(self)
        self._pair = Pair(self._relay, tls, self._seconds)
        self._pair.join(near)

    def _end(self, error: Exception | None = None) -> None:
        self._relay.forget(self)
        if error is None:
            self._tunnels.open.discard(self)
        if self._pair is not None:
            self._pair.end()
            return
        self._error = self._error or error
        for each in self._open:
            self._relay.drop(each)
