"""Locks: one at a time, or many readers or one writer.

    lock = Lock(client, "/jobs/nightly", "host-7")
    with lock as token:
        lock.as_holder().set("/jobs/state", b"half done")       done only while the lock is held, else LockLostError
        storage.write(data, fence=token)                        for what is kept elsewhere

**What is promised.**  The servers see one holder at a time.  A holder that is stopped, swapped out or cut off for longer than
its session lives, or whose znode an administrator removes, loses the lock and may not know it yet: no lock service can prevent
that. So what it writes as the holder is refused from that moment on (client/holder.py), and each holder has a fencing token, a
number higher than that of every holder before it: what is outside of these servers should refuse a lower token than it has seen.

As soon as its client hears of the loss, `is_acquired` is False and listeners are told.  A process that dies frees its locks when
its session times out; one that ends in order, at once.

Rule: a lock belongs to the thread that took it, which may take it again (like threading.RLock).
Rule: Python raises a Ctrl-C where a function begins, where one of C returns, and where a loop turns.  What is to be given back is
written down before such a moment, and forgotten after it."""

import threading
import time
from collections.abc import Callable
from functools import partial
from types import TracebackType
from typing import ClassVar

from fastzk.client.client import Client
from fastzk.client.flag import seconds_for_lock
from fastzk.client.holder import Calls, HolderClient
from fastzk.client.values import path_or_chroot
from fastzk.errors import (
    ClientTimeoutError,
    ConnectionClosedError,
    ConnectionLoss,
    LockTimeout,
    NoNodeError,
    SessionExpiredError,
)
from fastzk.recipes.away import Pauses
from fastzk.recipes.contenders import Place, number_of, numbered
from fastzk.recipes.holding import Hold, LockLostError, LossListener, LossListeners
from fastzk.recipes.waiting import News, Steps, check_may_wait, left_until, wait_through
from fastzk.recipes.znodes import Identifier, checked_client, data_of, texts_of

_WRITER, _READER = "__lock__", "__rlock__"
# The place is no more, or nobody knows whether it is; nothing was promised yet, so another one is taken at the end of the line.
_LOST_PLACE = (ConnectionLoss, SessionExpiredError, NoNodeError)


class Lock:
    """A lock that one thread of one client has at a time, in the order in which they asked (kazoo: Lock)."""

    _kind: ClassVar[str] = _WRITER
    _in_the_way: ClassVar[tuple[str, ...]] = (_WRITER, _READER)

    def __init__(self, client: Client, path: str, identifier: Identifier = None) -> None:
        """path: of the znode that is the lock; it is made when it is missing.  identifier: what contenders() shows."""
        path_or_chroot(path)
        self.client = checked_client(client)
        self.path = path
        self._data = data_of(identifier)
        # Taken while a thread has the lock, or waits for it.  What follows is its own.
        self._turn = threading.Lock()
        self._owner: threading.Thread | None = None
        self._depth = 0
        self._place: Place | None = None
        self._hold: Hold | None = None
        self._listeners = LossListeners()
        self.news = News()

    @property
    def is_acquired(self) -> bool:
        """True while a thread has the lock and nobody else can: its znode is there, as far as this client knows, and the session is
        sure to live."""
        hold = self._hold
        return hold is not None and hold.is_sure

    @property
    def loss(self) -> LockLostError | None:
        """How whoever has taken this lock has lost it; None for one who has it, and for nobody."""
        hold = self._hold
        return hold.loss() if hold is not None and hold.is_lost else None

    @property
    def token(self) -> int:
        """The fencing token of whoever has this lock now (the zxid of its znode); 0 for nobody."""
        hold = self._hold
        return hold.czxid if hold is not None else 0

    @property
    def znode(self) -> str:
        """The path of the znode that says that this lock is taken: it is there for exactly as long.  Empty for nobody."""
        hold = self._hold
        return hold.path if hold is not None else ""

    def as_holder(self, client: Calls | None = None) -> HolderClient:
        """The client as the one who has this lock now: its writes are done only while the lock is held, else LockLostError is
        raised.

        client: as whoever has another lock, for writes that need both.  Raises RuntimeError when nobody has the lock here."""
        hold = self._hold
        if hold is None:
            raise RuntimeError(f"nobody here has the lock {self.path}: acquire() it first")
        return HolderClient(client or self.client, hold.path, lambda: hold.is_lost, hold.loss)

    def add_listener(self, listener: LossListener) -> None:
        """Has a function called with a LockLostError, on the client's callback thread, when whoever has this lock loses it."""
        self._listeners.add(listener)

    def remove_listener(self, listener: LossListener) -> None:
        """Takes a listener off."""
        self._listeners.remove(listener)

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        """Takes the lock; gives True, or False when it is not free and blocking is False.

        timeout: in seconds, for all of it.  Neither a lost connection nor a quota ends the waiting; nor does the end of the
        session, but then it begins anew at the end of the line.

        Raises LockTimeout; CancelledError; SessionExpiredError when this thread has the
        lock already and lost it meanwhile; RuntimeError when it would have to wait in a function that the client calls; and
        what a Client's calls raise."""
        if timeout is not None and timeout <= 0:
            raise ValueError(f"timeout {timeout!r} leaves no time to ask: blocking=False takes the lock if it is free")
        ends = time.monotonic() + timeout if timeout is not None and blocking else None
        self.client._check_process()  # a fork copies whose the lock is
        thread = threading.current_thread()
        if self._owner is thread:
            self._check_held(timeout if blocking else None)
            self._depth += 1
            return True
        has_turn: list[bool] = []
        try:
            # The answer is in the list before a Ctrl-C can be raised; an assignment would lose it.
            has_turn.extend(map(self._turn.acquire, [blocking], [seconds_for_lock(timeout if blocking else None)], strict=True))
            if has_turn == [False] and blocking:
                raise ClientTimeoutError
            if has_turn == [True] and wait_through(self.take(blocking, ends)):
                self._owner, self._depth = thread, 1
        except ClientTimeoutError:
            raise self._late(timeout) from None
        finally:
            if has_turn == [True] and self._owner is not thread:
                try:
                    self.abandon()  # of use when it was interrupted
                finally:
                    self._turn.release()
        return self._owner is thread

    def _check_held(self, timeout: float | None) -> None:
        """Raises unless its owner still has it; where the session may have ended unheard, the servers are asked."""
        hold = self._hold
        assert hold is not None, "its owner has taken it"
        try:
            is_lost = hold.is_lost or not (hold.is_sure or self.client.exists(hold.path, timeout=timeout))
        except ClientTimeoutError:
            raise LockTimeout(f"no server has told within {timeout} s whether the lock {self.path} is still ours") from None
        if is_lost:
            raise SessionExpiredError(f"the lock {hold.loss()}; release it first")

    def release(self) -> bool:
        """Gives the lock back, once it was released as often as it was acquired.  False when nobody has it here.

        Without a connection it is given back as soon as there is one; nobody need wait for that.  Raises RuntimeError when another
        thread has it; of one that has ended, any other may release it."""
        owner = self._owner
        if owner is None:
            return False
        if owner is not threading.current_thread() and owner.is_alive():
            raise RuntimeError(f"the lock {self.path} belongs to the thread {owner.name}, which took it and has to release it")
        self._depth -= 1
        if self._depth == 0:
            self._owner = None
            try:
                self.give_back()
            except BaseException:
                self.abandon()
                raise
            finally:
                self._turn.release()
        return True

    def cancel(self) -> None:
        """Has the acquire() that waits, or else the next one that would, raise CancelledError."""
        self.news.cancel()

    def contenders(self) -> list[str]:
        """The identifiers of all who have the lock or wait for it, in their order."""
        try:
            names = self.client.get_children(self.path)
        except NoNodeError:
            return []
        places = numbered((_WRITER, _READER))
        return texts_of(self.client, self.path, sorted(filter(places.search, names), key=number_of))

    def __enter__(self) -> int:
        """Takes the lock and gives the fencing token."""
        self.acquire()
        return self._hold.czxid if self._hold is not None else 0  # no call: an interrupted one would be followed by no __exit__()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.release()

    # ---- without an owner: for recipes that see to it themselves that one at a time has this object

    def take(self, blocking: bool = True, ends: float | None = None) -> Steps[bool]:
        """As acquire(), in steps and until a time.monotonic(); beyond it ClientTimeoutError is raised."""
        pauses = Pauses(self.client, blocking)
        while True:
            place = self._place = Place(self.client, self.path, self._kind, self._in_the_way, self._data)
            try:
                if (yield from self._come_first(place, pauses, blocking, ends)):
                    self._hold = place.hold(self.path, self._listeners.tell)
                    self._hold.begin()
                    return True
                place.leave()
                self._place = None
                return False
            except BaseException as error:
                self.abandon()
                if not blocking or isinstance(error, ConnectionClosedError) or not isinstance(error, _LOST_PLACE):
                    raise
                is_away = isinstance(error, ConnectionLoss)
            if is_away:
                yield from pauses.pause(self.news, f"the lock {self.path}", ends)

    def give_back(self) -> None:
        """Gives back what take() took, if it did."""
        self._end(Place.leave)

    def abandon(self) -> None:
        """The same without waiting, and also what a take() or give_back() has left that was interrupted."""
        self._end(Place.abandon)

    def _end(self, leave: Callable[[Place], None]) -> None:
        place, hold = self._place, self._hold
        if hold is not None:
            hold.end()
            self._hold = None
        if place is not None:
            leave(place)
            self._place = None

    def _come_first(self, place: Place, pauses: Pauses, blocking: bool, ends: float | None) -> Steps[bool]:
        """Lines up and waits; False when it would have to wait."""
        what = f"the lock {self.path}"

        def admitted[T](step: Callable[[float | None], T]) -> Steps[T]:
            return pauses.admitted(self.news, what, ends, lambda: step(left_until(ends)))

        before = yield from admitted(place.enter)
        with self.news:
            while before is not None:
                if not blocking:
                    return False
                check_may_wait(self.client, f"the lock {self.path} is taken")
                self.news.begin(what)
                if (yield from admitted(partial(place.watch, before, self.news))):
                    yield self.news, left_until(ends)
                before = yield from admitted(partial(place.look, self.news))
        return True

    def _late(self, timeout: float | None) -> LockTimeout:
        return LockTimeout(f"the lock {self.path} was not free within {timeout} s")


class WriteLock(Lock):
    """The half of a shared lock that one has alone; the other is a ReadLock on the same path (kazoo: WriteLock)."""


class ReadLock(Lock):
    """The half of a shared lock that many have at a time; it waits for the writers that asked before (kazoo: ReadLock)."""

    _kind = _READER
    _in_the_way = (_WRITER,)
