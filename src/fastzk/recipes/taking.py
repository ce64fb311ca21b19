"""Taking items out of a LockingQueue: whoever has one, and what becomes of it.

Rule: whoever reserves an item also raises its version, in one transaction, and removes that version only.  So one who slept through
the end of his session cannot remove what another has taken over: consume() tells him.
Rule: a taker looks whose the reservation is before he ends it.  Names and versions begin again in a queue that is made anew,
and kazoo's takers raise none.  Only a release without a connection does not look, so that it comes before the client's next call:
at worst an item is then done twice.
Rule: an item belongs to whom it was given.  As long as nobody asks while another one has an item, all who call are taken for one: a
thread of a pool may finish what another one has got."""

import random
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.transaction import TransactionRequest, fault_of
from fastzk.data import ZnodeStat
from fastzk.defs import ClientState
from fastzk.errors import (
    AnswerLostError,
    BadVersionError,
    ClientTimeoutError,
    ConnectionClosedError,
    ConnectionLoss,
    NodeExistsError,
    NoNodeError,
    SessionExpiredError,
)
from fastzk.recipes.away import PASSING, Pauses, again_after
from fastzk.recipes.waiting import Deadline, News, Steps, check_may_wait
from fastzk.recipes.znodes import delete_surely

_PRIORITY_END = len("entry-100")
_WIDTH_MAX = 64  # more takers at a time than this keep the servers busy anyway
_NAMES_PER_TAKE = 100  # that are listed, however long the queue is
# Another taker was faster.
_RACES = (NoNodeError, BadVersionError, NodeExistsError)


class Choice:
    """Which item a taker tries to get.

    Of a long queue a list serves for one take in a hundred of its names, or a queue would cost the square of its length.  What has
    come meanwhile, and is more urgent, waits so long."""

    def __init__(self) -> None:
        # One of so many, which are of one priority.
        self._width = 1
        # Those that were free when last listed and nobody has tried here since, the first at the end; for so many more takes.
        self._names: list[str] = []
        self._takes = 0
        self._lock = threading.Lock()

    def next(self, listed: Callable[[], list[str]]) -> str | None:
        """The name of one that may be free; None when there is none.  listed: gives the names of all, in their order."""
        with self._lock:
            if self._takes > 0 and self._names:
                return self._chosen()
        names = listed()
        with self._lock:
            self._names, self._takes = names[::-1], len(names) // _NAMES_PER_TAKE
            return self._chosen() if names else None

    def _chosen(self) -> str:
        self._takes -= 1
        names = self._names
        first = names[-1][:_PRIORITY_END]
        nearest = range(max(len(names) - self._width, 0), len(names))
        return names.pop(random.choice([place for place in nearest if names[place][:_PRIORITY_END] == first]))

    def won(self) -> None:
        """The taker got it."""
        self._width = max(1, self._width * 3 // 4)

    def lost(self) -> None:
        """Another one was faster."""
        self._width = min(self._width * 2, _WIDTH_MAX)


class _Reserved(NamedTuple):
    """An item that this taker has."""

    name: str
    value: bytes
    version: int
    session_id: int  # the client's, when it was asked for


class Taker:
    """One item of a queue, from get() until it is consumed or released."""

    def __init__(self, client: Client, path: str, choice: Choice) -> None:
        """choice: shared by all takers of an object."""
        self.client = client
        self.path = path
        self._entries = paths.join(path, "entries")
        self._taken = paths.join(path, "taken")
        self._id = uuid4().hex.encode()
        self._reserved: _Reserved | None = None
        self._choice = choice
        # The item of a reservation whose answer never came: it may be ours, and then nobody else gets it.
        self._unsure: _Reserved | None = None
        # Nobody will call for its item any more.
        self.is_abandoned = False
        self._news = News()
        self._deadline = Deadline(None)  # of the get() that runs

    @property
    def may_have(self) -> bool:
        """False when nothing is reserved for sure."""
        return self._reserved is not None or self._unsure is not None

    def get_steps(self, timeout: float | None = None) -> Steps[bytes | None]:
        """Reserves the first item that is free and gives it; the same one again until it is consumed, released or lost.

        timeout: how long to wait for one, in seconds; None is for ever.  Gives None when there was none.  Raises ConnectionLoss
        when that time is over without a server, and ThrottledOpError when a quota has allowed no look by then."""
        self._deadline = Deadline(timeout)
        pauses = Pauses(self.client)
        with self._news:
            while True:
                try:
                    return (yield from self._wait_for_item())
                except ConnectionClosedError, AnswerLostError:
                    raise
                except SessionExpiredError:
                    continue
                except ClientTimeoutError as error:
                    raise ConnectionLoss(f"the server does not answer, so nobody knows what is in {self.path}") from error
                except PASSING as loss:
                    try:
                        yield from pauses.after(loss, self._news, f"an item of {self.path}", self._deadline.ends)
                    except ClientTimeoutError:
                        raise loss from None  # nobody has seen that the queue is empty

    def _wait_for_item(self) -> Steps[bytes | None]:
        if self._reserved is not None and self._reserved.session_id != self.client.session_id:
            self._reserved, self._unsure = None, self._reserved
        while self._reserved is None:
            if self._reserve_first(is_watching=False):
                break
            self._news.clear()
            if self._reserve_first(is_watching=True):
                break
            check_may_wait(self.client, f"the queue {self.path} is empty")
            if not (yield self._news, self._deadline.left_s):
                return None
        return self._reserved.value if self._reserved is not None else None

    def holds_lock(self) -> bool:
        """True while there is an item that this taker has reserved, and nobody else can get."""
        if self._reserved is not None and not self._is_ours(self._reserved):
            self._reserved = None
        return self._reserved is not None

    def _is_ours(self, item: _Reserved) -> bool:
        try:
            return self.client.get(paths.join(self._taken, item.name), linearizable=True)[0] == self._id
        except ConnectionClosedError:
            raise
        except NoNodeError, SessionExpiredError:
            return False

    def consume(self) -> bool:
        """Removes the item that is reserved: it is done.  False when there is none, or it was lost since get()."""
        return self._finish(is_done=True)

    def release(self) -> bool:
        """Gives the item that is reserved back for others to take.  False as with consume().

        Without a connection, or beyond a quota of requests, it is given back as soon as that can be."""
        if self.client.state is not ClientState.SUSPENDED:
            with suppress(*PASSING):
                return self._finish(is_done=False)
        return self.release_later()

    def release_later(self) -> bool:
        """The same without waiting; False when nothing is reserved."""
        item = self._reserved or self._unsure
        if self._reserved is not None and self.client.state is ClientState.SUSPENDED:
            self._send_release(self._reserved)
        elif item is not None:
            self._release_if_ours(item)
        self._reserved = self._unsure = None
        return item is not None

    def _send_release(self, item: _Reserved) -> None:
        """It may be done twice: whoever has the item by then has raised its version."""
        self._ending(item, is_done=False).commit_async().on_failure(partial(self._release_when_back, item))

    def _release_if_ours(self, item: _Reserved) -> None:
        def on_found(found: AsyncResult[tuple[bytes, ZnodeStat]]) -> None:
            if found.value is None:
                self._release_when_back(item, found)
            elif found.value[0] == self._id:
                self._send_release(item)

        self.client.get_async(paths.join(self._taken, item.name), linearizable=True).rawlink(on_found)

    def _release_when_back(self, item: _Reserved, tried: AsyncResult[Any]) -> None:
        if isinstance(tried.exception, PASSING):
            again_after(tried.exception, self.client, partial(self._release_if_ours, item))

    def _finish(self, is_done: bool) -> bool:
        try:
            return self._write_end(is_done)
        except ConnectionClosedError:
            raise
        except SessionExpiredError:
            self._unsure = None  # the reservation has gone with the session
            return False

    def _write_end(self, is_done: bool) -> bool:
        if not (self.holds_lock() or self._resume()):
            return False
        reserved = self._reserved
        assert reserved is not None, "it was there, or is again"
        fault = self._commit(self._ending(reserved, is_done), reserved, reserves=False)
        if fault is None:
            return True
        if not isinstance(fault, _RACES):
            self._reserved = reserved
            raise fault
        if self._is_ours(reserved):  # of an item that somebody has removed or changed: it would keep others from this name
            delete_surely(self.client, paths.join(self._taken, reserved.name))
        return False

    def _ending(self, item: _Reserved, is_done: bool) -> TransactionRequest:
        transaction = (self.client if is_done else self.client._unchecked).transaction()
        entry = paths.join(self._entries, item.name)
        if is_done:
            transaction.delete(entry, item.version)
        else:
            transaction.check(entry, item.version)
        transaction.delete(paths.join(self._taken, item.name))
        return transaction

    def _commit(self, transaction: TransactionRequest, item: _Reserved, reserves: bool) -> Exception | None:
        """What it has failed with; if nobody knows whether it was done, the next get() finds out."""
        self._reserved, self._unsure = None, item
        fault = fault_of(transaction.commit())
        self._reserved, self._unsure = item if reserves and fault is None else None, None
        return fault

    def _resume(self) -> bool:
        """Takes up the item that may be reserved; False when it is not."""
        if self._unsure is not None and self._is_ours(self._unsure):
            self._reserved = self._unsure
        self._unsure = None  # not before: who could not look has to look again
        return self._reserved is not None

    def _reserve_first(self, is_watching: bool) -> bool:
        """Reserves the first that is free; False when there is none."""
        if self._resume():
            return True
        while name := self._choice.next(partial(self._free, is_watching)):
            if self._reserve(name):
                self._choice.won()
                return True
            self._choice.lost()
        return False

    def _free(self, is_watching: bool) -> list[str]:
        """The names of the items that nobody has, in their order."""
        entries, taken = (
            self.client.get_children_async(path, self._news.at(self.client, path) if is_watching else None)
            for path in (self._entries, self._taken)
        )
        try:
            return sorted(set(entries.get(timeout=self._deadline.answer_s)) - set(taken.get(timeout=self._deadline.answer_s)))
        except NoNodeError:
            self.client.ensure_path(self._entries, timeout=self._deadline.answer_s)
            self.client.ensure_path(self._taken, timeout=self._deadline.answer_s)
            return self._free(is_watching)

    def _reserve(self, name: str) -> bool:
        entry = paths.join(self._entries, name)
        try:
            value, stat = self.client.get(entry, timeout=self._deadline.answer_s)
        except NoNodeError:
            return False
        transaction = self.client.transaction()
        transaction.set_data(entry, value, stat.version)
        transaction.create(paths.join(self._taken, name), self._id, ephemeral=True)
        # Without a timeout: an item that is reserved and not given would be nobody's.
        fault = self._commit(transaction, _Reserved(name, value, stat.version + 1, self.client.session_id), reserves=True)
        if fault is not None and not isinstance(fault, _RACES):
            raise fault
        return fault is None


class _Taken(NamedTuple):
    """An item that somebody was given."""

    owner: object
    taker: Taker
    item: bytes


class Takers:
    """All of one LockingQueue, by their owners: the threads or tasks that call."""

    def __init__(self, client: Client, path: str) -> None:
        self._new = partial(Taker, client, path, Choice())
        self._lock = threading.Lock()
        # Those that nobody is calling now.
        self._taken: list[_Taken] = []
        # They may have an item that nobody was given: the next get() gives it.
        self._unheard: list[Taker] = []
        # Moves to True when somebody asks while another one has an item.
        self._is_shared = False
        self._known: weakref.WeakSet[object] = weakref.WeakSet()  # those who have asked

    def begin(self, owner: object) -> Taker:
        """Whose get_steps() are to be taken; end() must follow, or a release()."""
        taker = None
        try:
            with self._lock:
                self._known.add(owner)
                for taken in self._taken:
                    if taken.owner is owner:
                        taker = taken.taker
                        self._taken.remove(taken)
                        return taker
                self._is_shared |= bool(self._taken)
                taker = self._unheard[-1] if self._unheard else self._new()
                del self._unheard[-1:]
                return taker
        except BaseException:  # Ctrl-C, or the end of a lead
            if taker is not None:
                self.end(owner, taker, None)
            raise

    def end(self, owner: object, taker: Taker, item: bytes | None) -> None:
        """What they gave; None when they failed.  After one that was interrupted it does the rest."""
        with self._lock:
            if taker in self._unheard or any(taken.taker is taker for taken in self._taken):
                return
            self._is_shared |= any(taken.owner is not owner for taken in self._taken)
            if item is not None:
                self._taken.append(_Taken(owner, taker, item))
            elif taker.may_have:
                self._unheard.append(taker)

    def finish(self, owner: object, item: bytes | None, how: Callable[[Taker], bool]) -> bool:
        """Has a taker do something with the item that its owner was given; False when there is none.

        item: that one, whoever was given it.  Raises RuntimeError when nobody can know which one is meant."""
        return self._finish(self._find(owner, item), how)

    def finish_own(self, taker: Taker, how: Callable[[Taker], bool]) -> bool:
        """The same with a taker that is known; False when it is finished already."""
        return self._finish(next((taken for taken in list(self._taken) if taken.taker is taker), None), how)

    def abandon(self, taker: Taker) -> None:
        """Has its item go back, without waiting: now, or when a call that runs has left it."""
        taker.is_abandoned = True
        self.finish_own(taker, Taker.release_later)

    def _find(self, owner: object, item: bytes | None) -> _Taken | None:
        with self._lock:
            found = [taken for taken in self._taken if item is None or taken.item == item]
            if self._is_shared and item is None:
                found = [taken for taken in found if taken.owner is owner]
                if not found and self._taken and owner not in self._known:
                    raise RuntimeError(
                        "several have an item of this queue, and the one who calls has got none: say which item is meant"
                    )
            found.sort(key=lambda taken: taken.owner is not owner)
            return found[0] if found else None

    def _finish(self, taken: _Taken | None, how: Callable[[Taker], bool]) -> bool:
        if taken is None:
            return False
        is_ours = False
        try:
            with self._lock:
                if taken not in self._taken:
                    return False  # another call is about to finish it
                is_ours = True
                self._taken.remove(taken)
            return how(taken.taker)
        finally:
            if is_ours:
                with self._lock:
                    self._taken.append(taken)  # before the look, in which a Ctrl-C may come
                    if not taken.taker.may_have:
                        self._taken.pop()
                if taken.taker.is_abandoned and how is not Taker.release_later:
                    self.abandon(taken.taker)
