"""Leases: so many at a time may have one, the others wait in their order.

    with Semaphore(client, "/printers", "host-7", max_leases=3):
        ...

    /printers              its data is the number of leases
              /4c1f...     a lease: ephemeral
    /printers-__lock__     the line of those who wait; only the first of them watches the leases

The znodes are kazoo's, so that its semaphores and these can be shared.  A lease has a lock's promise (lock.py) without its token,
and is lost as a lock is: with its session, or when an administrator removes its znode.

Rule: a lease is made only while its maker is still the first in the line, in one transaction.  So one who slept there through the
end of his session cannot make one too many."""

import threading
import time
from functools import partial
from types import TracebackType
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.values import path_or_chroot
from fastzk.defs import ANY_VERSION
from fastzk.errors import (
    BadVersionError,
    ClientTimeoutError,
    ConnectionClosedError,
    ConnectionLoss,
    LockTimeout,
    NoNodeError,
    SessionExpiredError,
)
from fastzk.recipes.away import Pauses
from fastzk.recipes.holding import Hold, LossListener, LossListeners
from fastzk.recipes.lock import Lock
from fastzk.recipes.waiting import ANSWER_S, Steps, check_may_wait, left_until, wait_through
from fastzk.recipes.znodes import Identifier, check_type, checked_client, data_of, delete_later, delete_surely, texts_of

_LOOK_S = 0.2  # between two looks of who is in the line only while a lease is free


class Semaphore:
    """A number of leases (kazoo: Semaphore).  Each acquire() takes one more, each release() gives the newest one back.

    Threads may share it: one that has taken leases gives back its own, for these may be lost while another one's are not."""

    def __init__(self, client: Client, path: str, identifier: Identifier = None, max_leases: int = 1) -> None:
        """max_leases: the same for all who use the path.  identifier: what lease_holders() shows."""
        check_type("max_leases", max_leases, int)
        if max_leases < 1:
            raise ValueError(f"a semaphore with {max_leases} leases lets nobody in")
        self._line_path = f"{path_or_chroot(path)}-__lock__"
        self.client = checked_client(client)
        self.path = path
        self.max_leases = max_leases
        self._identifier = data_of(identifier)
        # Of each acquire() that waits, its place in the line.
        self._waiting: set[Lock] = set()
        self._leases: dict[Hold, object] = {}  # with who has taken each
        self._guard = threading.Lock()  # of who changes them
        self._listeners = LossListeners()

    @property
    def is_acquired(self) -> bool:
        """True while there is a lease that nobody else can have: its znode is there, as far as this client knows, and the session
        is sure to live.  For a thread that has taken leases only these count."""
        return self.is_acquired_by(threading.current_thread())

    def is_acquired_by(self, owner: object) -> bool:
        """As is_acquired; owner: as take() was told, in the place of this thread."""
        leases = self._leases.copy()
        return any(lease.is_sure for lease in [each for each, taker in leases.items() if taker is owner] or leases)

    def add_listener(self, listener: LossListener) -> None:
        """Has a function called with a LockLostError, on the client's callback thread, for each lease that is lost here."""
        self._listeners.add(listener)

    def remove_listener(self, listener: LossListener) -> None:
        """Takes a listener off."""
        self._listeners.remove(listener)

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        """Takes a lease; gives True, or False when none is free and blocking is False.

        timeout: in seconds, for all of it.  Raises LockTimeout; CancelledError; ValueError when others use the path with another
        number of leases; RuntimeError when it would have to wait in a function that the client calls; and what a Client's calls
        raise."""
        ends = time.monotonic() + timeout if timeout is not None and blocking else None
        tried: list[str] = []
        try:
            return wait_through(self._take(tried, blocking, ends, threading.current_thread()))
        except ClientTimeoutError:
            raise LockTimeout(f"no lease of {self.path} was free within {timeout} s") from None
        except BaseException:  # it may have come after the last step
            self._abandon(tried)
            raise

    def take(self, blocking: bool = True, ends: float | None = None, owner: object = None) -> Steps[bool]:
        """As acquire(), in steps and until a time.monotonic(); beyond it ClientTimeoutError is raised.  owner: for release()."""
        return self._take([], blocking, ends, owner)

    def _take(self, tried: list[str], blocking: bool, ends: float | None, owner: object) -> Steps[bool]:
        """tried: takes the path of each lease before it is asked for."""
        line = Lock(self.client, self._line_path, self._identifier)
        pauses, what = Pauses(self.client, blocking), f"a lease of {self.path}"
        try:
            self._waiting.add(line)
            while True:
                try:
                    yield from pauses.admitted(line.news, what, ends, partial(self._agree, ends))
                    is_first = yield from (line.take(blocking, ends) if blocking else self._try_line(line))
                    is_taken = is_first and (yield from self._wait_for_lease(line, pauses, tried, blocking, ends, owner))
                    line.give_back()
                    return is_taken
                except (ConnectionLoss, SessionExpiredError, NoNodeError) as error:
                    if not blocking or isinstance(error, ConnectionClosedError):
                        raise
                self._abandon(tried)
                line.abandon()
                yield from pauses.pause(line.news, what, ends)
        except BaseException:  # Ctrl-C, or the end of a lead: the caller does not know of a lease
            self._abandon(tried)
            line.abandon()
            raise
        finally:
            self._waiting.discard(line)

    def _abandon(self, tried: list[str]) -> None:
        """Gives up leases that may have been made, without waiting, and empties the list."""
        with self._guard:
            for lease in [each for each in self._leases if each.path in tried]:
                lease.end()
                del self._leases[lease]
        for path in tried:
            delete_later(self.client, path)
        tried.clear()

    def release(self, *, owner: object = None) -> bool:
        """Gives a lease back; False when there is none.  Without a connection it is done as soon as there is one.

        owner: as take() was told, in the place of this thread."""
        owner = owner or threading.current_thread()
        lease = None
        try:
            with self._guard:
                if not self._leases:
                    return False
                chosen = next(reversed(self._leases))
                for each, taker in self._leases.items():  # no comprehension: that is a call, in which a Ctrl-C may come
                    if taker is owner:
                        chosen = each
                lease = chosen
                del self._leases[lease]
            lease.end()
            delete_surely(self.client, lease.path)
        except BaseException:
            if lease is not None:
                lease.end()
                delete_later(self.client, lease.path)
            raise
        return True

    def cancel(self) -> None:
        """Has each acquire() that waits raise CancelledError."""
        for line in list(self._waiting):
            line.cancel()

    def lease_holders(self) -> list[str]:
        """The identifiers of all who have a lease, in no order."""
        try:
            return texts_of(self.client, self.path, self.client.get_children(self.path))
        except NoNodeError:
            return []

    def __enter__(self) -> None:
        self.acquire()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.release()

    def _agree(self, ends: float | None) -> None:
        """Sees that all mean the same number; the first one writes it down."""
        wanted = b"%d" % self.max_leases
        while True:
            try:
                found, stat = self.client.get(self.path, timeout=left_until(ends))
                if not found:
                    self.client.set(self.path, wanted, stat.version, timeout=left_until(ends))
                elif found.isdigit() and found != wanted:
                    raise ValueError(f"{self.path} has {int(found)} leases, not {self.max_leases}")
                return
            except NoNodeError:
                self.client.ensure_path(self.path, timeout=left_until(ends))
            except BadVersionError:
                continue  # another one was faster

    def _try_line(self, line: Lock) -> Steps[bool]:
        """Becomes the first in the line, unless all leases are taken.  While one is free, each is there for a moment, or hangs."""
        steps = line.take(blocking=not self.client.is_calling_back)
        changes, ends = -1, 0.0
        try:
            news, pause_s = next(steps)
            while (leases := self.client.exists(self.path)) and leases.numChildren < self.max_leases:
                if leases.cversion != changes:
                    changes, ends = leases.cversion, time.monotonic() + ANSWER_S
                elif time.monotonic() >= ends:
                    break
                if (has_come := (yield news, _LOOK_S)) or pause_s is not None:
                    news, pause_s = steps.send(has_come)
            return False
        except StopIteration as done:
            return bool(done.value)
        finally:
            steps.close()

    def _wait_for_lease(
        self, line: Lock, pauses: Pauses, tried: list[str], blocking: bool, ends: float | None, owner: object
    ) -> Steps[bool]:
        """As the first in the line.  False when none is free and nobody is to wait."""
        what = f"a lease of {self.path}"

        def taken() -> list[str]:
            watch = line.news.at(self.client, self.path) if blocking else None
            return self.client.get_children(self.path, watch=watch, timeout=left_until(ends))

        with line.news:
            while True:
                line.news.begin(what)
                if len((yield from pauses.admitted(line.news, what, ends, taken))) < self.max_leases:
                    tried.append(paths.join(self.path, uuid4().hex))
                    yield from pauses.admitted(line.news, what, ends, lambda: self._make_lease(line, tried[-1], ends, owner))
                    return True
                if not blocking:
                    return False
                check_may_wait(self.client, f"all leases of {self.path} are taken")
                yield line.news, left_until(ends)

    def _make_lease(self, line: Lock, path: str, ends: float | None, owner: object) -> None:
        timeout_s = left_until(ends)
        session_id = self.client.session_id
        transaction = self.client.transaction()
        transaction.check(line.znode, ANY_VERSION)
        transaction.create(path, self._identifier, ephemeral=True)
        committed = transaction.commit_async()
        checked, made = committed.get(timeout=timeout_s)
        if isinstance(checked, NoNodeError):
            raise SessionExpiredError(f"the place in the line of {self.path} is gone")
        if isinstance(made, Exception):
            raise made
        lease = Hold(self.client, self.path, path, committed.zxid, session_id, self._listeners.tell)
        with self._guard:
            self._leases[lease] = owner
        lease.begin()
