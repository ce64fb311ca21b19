"""A client's two threads: one keeps its connection, one runs the user's functions.

    callers ---ask()----> CallerIo: Pipeline <-> socket <-> server              results, set by whoever receives
                            ^  what no caller does itself
                        own thread: Session, Link  ------------------>  callback thread: watches, listeners, links

Rules:
  * Session and Link belong to the own thread, which uses them under the CallerIo's lock.
  * A call that nothing is before is sent by its caller, who takes the answer, too, if it waits (_caller_io.pxd); all that was
    submitted meanwhile leaves in one message: pipelining needs nothing from the caller.
  * The user's functions run in order on one thread, and may make blocking calls; nobody waits for them.
  * Every call is answered, also when the client stops or its thread dies of a bug."""

import atexit
import logging
import os
import random
import select
import sys
import threading
import time
from _queue import SimpleQueue  # gevent puts one for greenlets in the place of queue's
from collections.abc import Callable
from types import CoroutineType
from typing import Any, NoReturn

import zmq

from fastzk import limits
from fastzk.addresses import Address
from fastzk.client._caller_io import MONITOR, CallerIo
from fastzk.client.call import Answer, Fired, StateChange
from fastzk.client.following import Following
from fastzk.client.server_connection import Link
from fastzk.client.session import FAREWELL, NOT_CLOSED, Phase, Session
from fastzk.client.zmq_context import running_context
from fastzk.defs import KeeperState
from fastzk.errors import ConfigurationError
from fastzk.transport.lookup import Lookup, Resolver, numeric, resolve
lazy from fastzk.client.tls import Tls
lazy from fastzk.client.tunnels import Tunnels

# What a client opens until it is connected: three of the CallerIo's, and those of libzmq; some more for looking up a name.  TLS
# takes these besides.
DESCRIPTORS = 20
TLS_DESCRIPTORS = 5
THREADS = 4  # two are libzmq's; TLS takes one more
SLOW_S = 2.0  # a function that takes longer keeps the others waiting for too long

_LEFT_BEHIND = "no server has confirmed the stop: the session, with its ephemeral znodes and locks, may live until it times out"
_log = logging.getLogger("fastzk.client")


class Driver:
    """Runs one Session from start to stop."""

    def __init__(
        self, session: Session, on_state: Callable[[KeeperState], None], resolver: Resolver = resolve, tls: Tls | None = None
    ) -> None:
        """on_state is called by the own thread at every change, before anything that follows it is delivered.  tls: connections are
        inside TLS.

        Raises OSError when there are not enough file descriptors or threads, or a system call is forbidden; ConfigurationError
        where threads are greenlets."""
        _check_patches(is_tls=tls is not None)
        needs = (DESCRIPTORS, THREADS) if tls is None else (DESCRIPTORS + TLS_DESCRIPTORS, THREADS + 1)
        self._context = running_context(*needs)
        self.callbacks = Callbacks()
        self.lane = CallerIo(session.flow, self.callbacks.put, session.refusal)
        self._session = session
        self._on_state = on_state
        # None for a list of servers that is to stay as it is, and where a client's wire is recorded: only its user asks there.
        is_following = not session.hosts.is_fixed and session.flow.tap is None
        self._following = Following(self.lane, session.hosts, session.chroot, is_tls=tls is not None) if is_following else None
        # Moves to True once.  When forsaken nobody will call stop().
        self.is_stopping = False
        self._is_forsaken = False
        self.may_have_ephemerals = bool(session.session_id)  # it was handed a session, or one has been asked for
        self._pid = os.getpid()
        self._tunnels = None
        if tls is not None:
            try:
                self._tunnels = Tunnels(tls)
            except OSError, RuntimeError:
                self._context.term()
                raise
        # Of the own thread alone.
        self._link: Link | None = None
        self._link_attempt = 0
        self._link_count = 0
        # Names that are being looked up, and the addresses of this attempt's host that have not been tried.
        self._resolver = resolver
        self._lookups: dict[Address, Lookup] = {}
        self._places: list[Address] = []
        self._place_s = 0.0  # for each
        # The link is new: what its monitor says may stand there already, and then its descriptor tells nothing.
        self._has_news = False
        self._told: list[tuple[int, str]] = []  # for the log, with its level
        self._refusals: set[str] = set()  # that it has had since the last change of the state
        self._thread = threading.Thread(target=self._run, name="fastzk-io", daemon=True)

    def __reduce__(self) -> NoReturn:
        raise TypeError("a client cannot be pickled, as for another process: hand it the hosts, and make one there")

    # ---- callers' side

    def start(self) -> None:
        """Starts both threads.  If that raises, as by a Ctrl-C, what runs of them ends by itself and tells of no state."""
        try:
            self.callbacks.start()
            self._thread.start()
            atexit.register(self._at_exit)
        except BaseException as error:
            with self.lane:
                self._on_state = lambda state: None
            self.forsake()
            self.callbacks.close()
            if error.args == ("can't start new thread",):  # so there is none to clear away what it has
                self._finish()
            raise

    @property
    def is_over(self) -> bool:
        """True when no call is taken any more."""
        return self.lane.is_over

    def stop(self, callbacks_timeout_s: float | None = None) -> None:
        """Closes the session if a server is to be had, then ends both threads.

        A callback that does not come back is waited for, for so long (None: without end); not when it is the caller."""
        self.is_stopping = True
        self.lane.wake_own()
        self._thread.join()
        self.callbacks.stop(callbacks_timeout_s)
        atexit.unregister(self._at_exit)

    def _at_exit(self) -> None:
        if os.getpid() == self._pid:  # a forked process has neither the threads nor the session
            self.stop(callbacks_timeout_s=1.0)  # a function of the user that never comes back must not keep the interpreter

    def forsake(self) -> None:
        """The same without waiting, and without any lock: a finalizer may run in the middle of anything."""
        self._is_forsaken = self.is_stopping = True
        self.lane.wake_own()
        if self.is_over:
            self._let_go()

    def _let_go(self) -> None:
        self.callbacks.close()
        atexit.unregister(self._at_exit)

    # ---- the own thread

    def _run(self) -> None:
        try:
            is_busy = False
            while self._session.phase is not Phase.OVER:
                is_busy = self._turn(is_busy)
        finally:
            self._finish()

    def _turn(self, is_busy: bool) -> bool:
        """Tells whether there is more to do at once."""
        session, lane = self._session, self.lane
        has_news = lane.sleep(0 if is_busy else self._timeout_ms()) == MONITOR or self._has_news
        self._has_news = False
        with lane:
            now = time.monotonic()
            for call in lane.take_incoming():
                session.submit(call)
            if self._link is not None:
                self._take_link(self._link, now, has_news)
            if self.is_stopping:
                session.close(now)
            session.tick(now)
            if self._following is not None:
                self._following.tick(now)
            self._follow_attempt(now)
            self._send(now)
            self._deliver()
            is_busy = lane.end_turn() or self._has_news
        self._tell()
        if self.callbacks.running is not None:
            self.callbacks.warn_if_slow()
        return is_busy

    def _timeout_ms(self) -> int:
        deadline = self._session.deadline()
        if self._following is not None and self._following.due is not None:
            deadline = self._following.due if deadline is None else min(deadline, self._following.due)
        return -1 if deadline is None else max(0, int((deadline - time.monotonic()) * 1000) + 1)

    def _take_link(self, link: Link, now: float, has_news: bool) -> None:
        """Hands in what the link has received, and how it fares."""
        session = self._session
        is_opened, fault = link.take_news() if has_news else (False, None)
        if is_opened and session.phase is Phase.OPENING:
            session.on_open(now)
        # After the news: what came in before the connection ended must not be lost with it.
        while messages := self.lane.receive():
            for message in messages:
                # The process may have stood still since the turn began: the time to find another server counts from here.
                session.on_message(message, time.monotonic() if message == FAREWELL else now)
                self._deliver()  # before anything that follows it
        if fault is not None:
            self._lose_link(now, fault)

    def _follow_attempt(self, now: float) -> None:
        """Closes the link that the session gave up, opens the one that it wants."""
        session = self._session
        is_wanted = session.phase not in (Phase.IDLE, Phase.OVER)
        if self._link is not None and not (is_wanted and session.attempt == self._link_attempt):
            self._close_link()
        if session.phase is Phase.OPENING and session.attempt != self._link_attempt:
            self._look_up(now)
        while self._link is None and self._places and session.phase is Phase.OPENING:
            self._open_link(now)
        self._open_lane()

    def _look_up(self, now: float) -> None:
        """Begins with the addresses of the session's host, once they are known."""
        session = self._session
        assert session.address is not None
        self._places = []
        lookup = self._lookups.pop(session.address, None) or Lookup(session.address, self._resolver, self._wake)
        if lookup.places is None:
            self._lookups[session.address] = lookup
            return
        self._link_attempt = session.attempt
        # In any order: an address that swallows all must not be the first each time.
        self._places = [numeric(each) for each in random.sample(lookup.places, len(lookup.places))]
        self._place_s = max(session.link_s / max(len(self._places), 1), limits.CONNECT_S_MIN)
        if not self._places:
            session.on_lost(now, f"nobody knows the name {session.address.host} ({lookup.fault})")

    def _wake(self) -> None:
        with self.lane:
            self.lane.wake_own()

    def _open_link(self, now: float) -> None:
        address = self._places.pop()
        self._link_count += 1
        try:
            assert self._session.address is not None, "it wants a link"
            host = self._session.address.host
            tunnel = self._tunnels.to(host, address, self._place_s) if self._tunnels is not None else None
            self._link = Link(self._context, address, self._link_count, self._place_s, tunnel)
            self.lane.attach(self._link.socket, self._link.monitor.FD)
        except (zmq.ZMQError, OSError) as error:
            if self._link is not None:
                self._close_link()
            self._lose_link(now, f"{address}: {error}")
            return
        self._has_news = True

    def _lose_link(self, now: float, fault: str) -> None:
        """The next address of the host is tried, if there is one and this one has not answered at all."""
        if not self._places or self._session.phase is not Phase.OPENING:
            is_refusal = self._link is not None and self._link.is_refused
            self._session.on_lost(now, fault, is_refusal=is_refusal)
            # start() raises it; later it would be told by calls alone, and who waits makes none.
            if is_refusal and self._session.session_id and fault not in self._refusals:
                self._refusals.add(fault)
                self._told.append((logging.WARNING, f"{fault}; the client keeps trying"))
        elif self._link is not None:
            self._close_link()

    def _open_lane(self) -> None:
        self.lane.open(self._link is not None and self._link.is_open and self._session.is_flowing)

    def _close_link(self) -> None:
        assert self._link is not None
        self.lane.detach()
        self._link.close()
        self._link = None

    def _send(self, now: float) -> None:
        if self._link is None or not self._link.is_open or not self.lane.send(None):
            return
        while (message := self._session.take_message(now)) is not None:
            if not self.lane.send(message):
                break

    def _deliver(self) -> None:
        answered_count = 0
        for outcome in self._session.take_outcomes():
            match outcome:
                case Answer(call, value, error, zxid):
                    answered_count += 1
                    call.token.complete(value, error, zxid)
                case Fired(functions, event):
                    for function in functions:
                        if self._following is not None and function == self._following.on_event:
                            self._following.on_event(event)
                        else:
                            self.callbacks.put(function, event)
                case StateChange(state, reason):
                    self._told.append((logging.INFO, f"{state.name}: {reason}"))
                    if reason == NOT_CLOSED and self.may_have_ephemerals:  # stop() raises nothing, and others may wait for them
                        self._told.append((logging.WARNING, _LEFT_BEHIND))
                    self._refusals.clear()
                    self._on_state(state)
                    if self._following is not None:
                        self._following.on_state(state, time.monotonic())
        if answered_count:
            self.lane.answered(answered_count)
        self._open_lane()

    def _tell(self) -> None:
        """Without the lock, for where a log goes is the user's."""
        for level, text in self._told:
            _log.log(level, "%s", text)
        self._told.clear()

    def _finish(self) -> None:
        """The last thing the own thread does, whatever ended it."""
        with self.lane:
            incoming = self.lane.end()
            self._session.abort("the client was stopped")
            for call in incoming:
                self._session.submit(call)
            self._deliver()
            if self._link is not None:
                self._close_link()
        self._tell()
        if self._is_forsaken:
            self._let_go()
        self._context.term()
        if self._tunnels is not None:
            self._tunnels.close()


def _check_patches(*, is_tls: bool) -> None:
    """The own thread waits in compiled code: as a greenlet it would never let another one run.  That of TLS needs epoll."""
    gevent, eventlet = sys.modules.get("gevent.monkey"), sys.modules.get("eventlet.patcher")
    is_green = (gevent and gevent.is_module_patched("threading")) or (eventlet and eventlet.is_monkey_patched("thread"))
    if is_green or (is_tls and not hasattr(select, "epoll")):
        raise ConfigurationError(
            f"gevent or eventlet has patched {'threading' if is_green else 'select'}, which this client needs as it is: "
            "use kazoo with its handler for them, at the nodes' port for ZooKeeper's clients"
        )


class _Running:
    """A function of the user."""

    def __init__(self, function: Callable[..., object]) -> None:
        self.function = function
        # Since when it keeps the others waiting (time.monotonic()); for ever from now on when it was named.
        self.since = time.monotonic()


class Callbacks:
    """The thread that runs the user's functions, in order."""

    def __init__(self) -> None:
        self.running: _Running | None = None
        self._queue: SimpleQueue[tuple[Callable[..., object], Any] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="fastzk-callbacks", daemon=True)
        self._lock = threading.Lock()
        # Moves to False once: from then on nothing is taken.
        self._is_open = True

    def start(self) -> None:
        """Starts the thread."""
        self._thread.start()

    @property
    def is_here(self) -> bool:
        """True when called by one of the user's functions."""
        return threading.current_thread() is self._thread

    def put(self, function: Callable[..., object], argument: Any) -> bool:
        """Has a function called with an argument; False when the thread has been stopped."""
        with self._lock:
            if self._is_open:
                self._queue.put((function, argument))
            return self._is_open

    def stop(self, timeout_s: float | None) -> None:
        """Lets the thread finish what it has, and waits for it, unless called from there."""
        with self._lock:
            self.close()
        if not self.is_here:
            self._thread.join(timeout_s)

    def close(self) -> None:
        """Lets the thread finish what it has."""
        self._is_open = False
        self._queue.put(None)

    def call(self, function: Callable[..., object], argument: Any) -> object:
        """Calls one of the user's functions here and now, and gives what it does."""
        around, self.running = self.running, _Running(function)
        try:
            given = function(argument)
            if isinstance(given, CoroutineType):
                given.close()
                _log.error("%r is async, and was not run: an AsyncClient would await it", function)
            return given
        except BaseException:
            # The user's function, the user's mistake, a sys.exit() too: it must not take the next one's turn away.
            _log.exception("%r failed", function)
            return None
        finally:
            self.warn_if_slow()
            self.running = around
            if around is not None:
                around.since = time.monotonic()  # this one has been judged

    def warn_if_slow(self) -> None:
        """Names a function that keeps the others waiting, once."""
        running = self.running
        if running is not None and time.monotonic() - running.since > SLOW_S:
            running.since = float("inf")
            _log.warning("%r takes more than %s s: all other functions of its client wait for it", running.function, SLOW_S)

    def _run(self) -> None:
        while (item := self._queue.get()) is not None:
            self.call(*item)
            del item  # nothing is kept alive by waiting
