"""The blocking client: what an application calls.

    with Client("h1:2281,h2:2281/chroot") as client:
        client.create("/a", b"value", makepath=True)
        data, stat = client.get("/a", watch=print)

Names, arguments and behaviour are kazoo's (docs/from-kazoo.md tells the differences).  Safe to share between threads.

How: a call is checked, encoded and, if nothing is before it, sent in the caller's thread, which takes its answer, too, when it
waits; the Driver's thread does what nobody waits for (docs/internals/client.md).  Each blocking call is its _async twin and a
wait; the twins leave together in one message when there are several.
Here is a client's life; its calls are in the classes it is made of.

Rule: nothing that its threads hold refers to the client, or one that was forgotten would live for ever."""

import os
import threading
import time
import warnings
import weakref
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from random import Random
from types import TracebackType
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from fastzk import limits
from fastzk.addresses import TLS_SCHEMES, scheme_of
from fastzk.client import values
from fastzk.client.driver import Callbacks, Driver
from fastzk.client.ensemble import Ensemble
from fastzk.client.flag import Flag
from fastzk.client.holder import Calls
from fastzk.client.hosts import HostRing, Hosts, parse_hosts
from fastzk.client.identities import Identities
from fastzk.client.persistent import PersistentWatches
from fastzk.client.results import AsyncResult
from fastzk.client.retry import Backoff, Retry
from fastzk.client.server_connection import NO_TLS
from fastzk.client.session import Phase, Session
from fastzk.data import ACL, OPEN_ACL_UNSAFE
from fastzk.defs import TLS_PORT, ClientState, KeeperState, OpCode
from fastzk.errors import AuthFailedError, ClientTimeoutError, ConfigurationError, ConnectionLoss, FastzkError, TlsError
from fastzk.transport.spoken import advice
lazy from fastzk.client.tls import Tls

Listener = Callable[[ClientState], object]
_ADD = int(OpCode.ADD)
AS_MADE = -1.0  # a time for start(): the client's own connect_timeout
LOOK_S = 0.1  # between two looks whether it is of any use to wait for a server

_CLIENT_STATES = {
    KeeperState.CONNECTED: ClientState.CONNECTED,
    KeeperState.CONNECTING: ClientState.SUSPENDED,
    KeeperState.EXPIRED_SESSION: ClientState.LOST,
    KeeperState.AUTH_FAILED: ClientState.LOST,
    KeeperState.CLOSED: ClientState.LOST,
}


class ServerInfo(NamedTuple):
    """The server that serves this client now, and what they have agreed on."""

    host: str
    port: int
    session_id: int
    timeout: float  # of the session, in seconds, as granted
    last_zxid: int  # the newest state that this client has seen


class Client(Calls, Identities, PersistentWatches, Ensemble):
    """A client of a fastzk ensemble.

    Every call but an _async one takes a `timeout`: for how many seconds it waits for its answer.  Beyond them it raises
    ClientTimeoutError, and the request is not taken back: a write may have been done, or be done yet.
    Every call raises ConnectionClosedError when the client is not started; SessionExpiredError when the session ended
    while the call waited; ConnectionLoss when no server could be reached for as long as a session lives (with both a write that
    had been sent may have been done); AuthFailedError when a server refused add_auth(); ForkedError in a forked process;
    TypeError and InvalidPathError for arguments that make no sense, BadArgumentsError for a request that is too large;
    NoAuthError when the ACL does not allow it.  What a call raises besides stands at the call."""

    def __init__(
        self,
        hosts: Hosts = "127.0.0.1",
        timeout: float = 10.0,
        client_id: tuple[int, bytes] | None = None,
        default_acl: Sequence[ACL] | None = None,
        randomize_hosts: bool = True,
        command_retry: Retry | None = None,
        random: Random | None = None,
        auth_data: Sequence[tuple[str, str | bytes]] = (),
        linearizable: bool = False,
        follow_members: bool = True,
        connect_timeout: float | None = 15.0,
        use_ssl: bool = False,
        ca: str | None = None,
        certfile: str | None = None,
        keyfile: str | None = None,
        keyfile_password: str | None = None,
        verify_certs: bool = True,
        crl: str | None = None,
    ) -> None:
        """A client that is not started yet.

        hosts: "host:port,host:port/chroot", (host, port), or a list of these.  timeout: of the session, in seconds; the server may
        grant another.
        client_id: of a session to go on with.  command_retry: what `retry` is (by default it never gives up).  random: a
        seeded one for tests.  auth_data: schemes and credentials, as for add_auth().  linearizable: reads that do not say
        whether they are to be linearizable are.  follow_members: servers that have joined the ensemble are tried, too, when those
        of `hosts` are gone; False for a proxy that must not be passed by.  connect_timeout: for how many seconds start() and `with`
        wait for a server; None is for ever.
        Inside TLS, if one of these says so or `hosts` begins with tls://, and then nowhere else: use_ssl.  ca: a file with the
        authorities that servers are believed by (None: those of this system).  certfile: shows who this client is, with its key in
        there or in keyfile.  verify_certs: False believes whoever answers.  crl: certificates of servers that are refused all the
        same, as --tls-crl has them.
        Raises ConfigurationError."""
        is_tls = use_ssl or ca or certfile or keyfile or crl or (isinstance(hosts, str) and scheme_of(hosts) in TLS_SCHEMES[:2])
        self._tls = _make_tls(ca, certfile, keyfile, keyfile_password, verify_certs, crl) if is_tls else None
        self.hosts, chroot = parse_hosts(hosts) if self._tls is None else parse_hosts(hosts, TLS_PORT, TLS_SCHEMES)
        if not values.is_number(timeout) or not 0 < timeout < 2**31 / 1000:
            raise ConfigurationError(f"timeout {timeout!r} is no time in seconds")
        if connect_timeout is not None and not values.is_number(connect_timeout):
            raise ConfigurationError(f"connect_timeout {connect_timeout!r} is no time in seconds")
        super().__init__(chroot, values.checked_acl(default_acl) if default_acl else OPEN_ACL_UNSAFE, linearizable)
        self.auth_data = list(auth_data)
        for scheme, credential in self.auth_data:
            values.check_credential(scheme, credential)
        # Without a server a try costs nothing; when there is one again nobody should sleep for a minute.
        self.retry = command_retry or Retry(max_tries=-1, max_delay=limits.BACKOFF_MAX_S)
        self.state = ClientState.LOST
        self.client_state = KeeperState.CLOSED
        self.connect_timeout = connect_timeout
        self._timeout_s = timeout
        self._first_client_id = client_id
        self._randomize_hosts = randomize_hosts
        self._follow_members = follow_members
        self._random = random or Random()
        self._live = Flag()
        self._listeners: dict[Listener, None] = {}
        # Held while starting.  The session of a client that was stopped stays to be looked at.
        self._lifecycle = threading.Lock()
        self._session: Session | None = None

    # ---- life

    def start(self, timeout: float | None = AS_MADE) -> None:
        """Connects, and waits until that is done.  Raises ClientTimeoutError after so many seconds (by default connect_timeout)."""
        limit = self.connect_timeout if timeout == AS_MADE else timeout
        ends = float("inf") if limit is None else time.monotonic() + limit
        live = self._begin(limit)
        while not live.wait(max(0.0, min(LOOK_S, ends - time.monotonic()))):
            if self._is_refused or time.monotonic() >= ends:
                error = self._unreached(limit)
                self.stop()
                raise error

    @property
    def _is_refused(self) -> bool:
        """Whether it is no use to wait for a server: they do not believe us, or we them."""
        session = self._session
        return session is not None and (session.phase is Phase.OVER or session.refusals >= len(session.hosts))

    def _unreached(self, timeout: float | None) -> FastzkError:
        """What to raise when there was no server in time."""
        session = self._session
        assert session is not None, "started"
        if isinstance(refusal := session.refusal(), AuthFailedError):
            return refusal
        is_refused = session.refusals >= len(session.hosts)
        # One that speaks TLS, and does not believe us, is not asked what it speaks.
        is_known = is_refused and NO_TLS not in session.fault
        fault = (not is_known and advice(self.hosts, is_native=True, is_tls=self._tls is not None)) or session.fault
        if is_refused:
            return TlsError(fault)
        return ClientTimeoutError(f"none of {len(self.hosts)} servers could be reached in {timeout} s{fault and f': {fault}'}")

    def start_async(self) -> threading.Event:
        """Begins to connect.  The event is set while a connection stands.  Does nothing when started already."""
        return self._begin(None)

    @property
    def _is_ending(self) -> bool:
        """Whether its last life is not cleared away: it was refused as who it said it is, or nobody waits for its stop()."""
        driver = self._driver
        return driver is not None and (driver.is_over or driver.is_stopping)

    def _begin(self, start_s: float | None) -> threading.Event:
        """The same, for somebody who waits so long."""
        self._check_process()
        if self._is_ending:
            self.stop()
        with self._lifecycle:
            if self._driver is None:
                ring = HostRing(self.hosts, self._random if self._randomize_hosts else None, not self._follow_members)
                backoff = Backoff(limits.BACKOFF_FIRST_S, limits.BACKOFF_MAX_S, self._random)
                client_id, self._first_client_id = self._first_client_id, None
                self._session = self._make_session(ring, backoff, client_id)
                self._session.start_s = start_s
                self._driver = Driver(self._session, _weakly(self._on_state), tls=self._tls)
                try:
                    self._driver.start()
                except BaseException:
                    self._on_state(KeeperState.CLOSED)
                    self._driver = None
                    raise
        return self._live

    def _make_session(self, ring: HostRing, backoff: Backoff, client_id: tuple[int, bytes] | None) -> Session:
        return Session(ring, backoff, self._timeout_s, time.monotonic(), client_id, self.chroot, self.auth_data)

    def stop(self) -> None:
        """Ends the session, after the calls that wait; its ephemeral znodes go.  Does nothing when not started.

        Must not be called while holding what a watch or listener function of this client waits for."""
        if os.getpid() != self._pid:
            return  # a forked process has neither the threads nor the session
        driver = self._driver
        if driver is None:
            return
        # Not under the lock: a callback that is waited for here may call stop() or start() itself.
        driver.stop()
        with self._lifecycle:
            if self._driver is driver:
                self._driver = None

    def close(self) -> None:
        """The same as stop(): nothing is left that would have to be freed."""
        self.stop()

    def restart(self) -> None:
        """stop() and start(): a new session, without the watches and memberships of the old one.  Raises ClientTimeoutError."""
        self.stop()
        self.start()

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:  # as a Ctrl-C: there will be no __exit__()
            self.stop()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.stop()

    def __del__(self) -> None:
        """Nobody can stop it any more: its session and threads end by themselves."""
        driver = getattr(self, "_driver", None)  # there is none when __init__() has raised
        if driver is None or driver.is_stopping or os.getpid() != self._pid:
            return
        told = f"{self!r} was forgotten, and its session ends: call stop(), or use `with`"
        driver.forsake()
        warnings.warn(told, ResourceWarning, source=self, stacklevel=2)

    @property
    def _may_add(self) -> bool:
        """Whether the server in use knows _add(), or the last one did."""
        session = self._session
        return session is not None and session.flow.may_add

    def _add(self, path: str, amount: int) -> AsyncResult[int]:
        """Has the servers add to the number of a znode, for its sum."""
        path = self._checked_path(path)
        return self._ask(_ADD, values.path_flag(self.chroot, path, None) + amount.to_bytes(8, "big", signed=True), path)

    # ---- state

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            """What is not here; mostly somebody used to kazoo, whose client makes the recipes, asks."""
            hint = f"; recipes are in fastzk.recipes: {name}(client, ...)" if name[:1].isupper() else ""
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}{hint}", name=name, obj=self)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._standing()}>"

    def _standing(self) -> str:
        """Which servers are meant, and how it stands with them."""
        servers = ",".join(map(str, self.hosts)) + self.chroot
        session = self._session
        address = session.address if session is not None else None
        if self._driver is None or session is None:
            return f"{servers}: not started"
        if not self.connected or address is None:
            return f"{servers}: {self.state}"
        return f"{servers}: {self.state} to {address}, session {session.session_id:#x}"

    @property
    def connected(self) -> bool:
        """True while a connection stands."""
        return self._live.is_set()

    @property
    def client_id(self) -> tuple[int, bytes] | None:
        """The session's id and password while a connection stands: with them another client can go on with it."""
        session = self._session
        return (session.session_id, session.password) if session is not None and self.connected else None

    @property
    def session_id(self) -> int:
        """The session's id, with a connection or without; 0 when there is no session."""
        session = self._session
        return session.session_id if session is not None and session.phase is not Phase.OVER else 0

    @property
    def session_timeout(self) -> float:
        """Of the session, in seconds: as granted, or as asked for while there is none."""
        return self._session.timeout_s if self._session is not None else self._timeout_s

    @property
    def session_kept_until(self) -> float:
        """Until when (time.monotonic()) the servers keep the session even if they hear no more of us; 0 when there is none,
        as in a forked process.

        Later, while no connection stands, it may be over, and its locks somebody else's: only the next connection tells."""
        session = self._session
        if session is None or session.phase is Phase.OVER or os.getpid() != self._pid:
            return 0.0
        return session.heard_at + session.timeout_s

    @property
    def is_calling_back(self) -> bool:
        """True in a function that this client calls: it must not wait for what another such function would tell."""
        driver = self._driver
        return driver is not None and driver.callbacks.is_here

    @property
    def last_zxid(self) -> int:
        """The newest state that an answer came from."""
        return self._session.last_zxid if self._session is not None else 0

    @property
    def request_bytes_max(self) -> int:
        """The largest request that the server in use takes, or the last one did; what is larger raises BadArgumentsError."""
        return self._session.flow.request_bytes_max if self._session is not None else limits.FRAME_BYTES_MAX

    def server_info(self) -> ServerInfo:
        """The server in use.  Raises ConnectionLoss when there is none now."""
        session = self._session
        address = session.address if session is not None else None
        if session is None or address is None or not self.connected:
            raise ConnectionLoss("not connected")
        return ServerInfo(address.host, address.port, session.session_id, session.timeout_s, session.last_zxid)

    def add_listener(self, listener: Listener) -> None:
        """Has a function called, on the callback thread, with each new ClientState.  One that returns True is removed.

        Raises ConfigurationError when it is no function, TypeError for an async one."""
        if not callable(listener):
            raise ConfigurationError("listener must be callable")
        values.check_function(listener, "listener")
        self._listeners[listener] = None

    def remove_listener(self, listener: Listener) -> None:
        """Takes a listener off."""
        self._listeners.pop(listener, None)

    def _on_state(self, keeper_state: KeeperState) -> None:
        """On the IO thread: the connection has changed."""
        state = _CLIENT_STATES[keeper_state]
        is_new = state is not self.state
        listeners = tuple(self._listeners)  # one that is added when start() has returned hears of what comes after that
        self.client_state, self.state = keeper_state, state
        if state is ClientState.CONNECTED:
            self._live.set()
        else:
            self._live.clear()
        if is_new:
            assert self._driver is not None
            callbacks = self._driver.callbacks
            callbacks.put(partial(self._tell_listeners, callbacks, listeners), state)

    def _tell_listeners(self, callbacks: Callbacks, listeners: Iterable[Listener], state: ClientState) -> None:
        for listener in listeners:
            if listener in self._listeners and callbacks.call(listener, state) is True:
                self.remove_listener(listener)


def _make_tls(*what: Any) -> Tls:
    return Tls(*what)


def _weakly[T](method: Callable[[T], None]) -> Callable[[T], None]:
    """A method that does not keep its object; nothing is done when that is gone."""
    reference = weakref.WeakMethod(method)

    def call(argument: T) -> None:
        alive = reference()
        if alive is not None:
            alive(argument)

    return call
