"""A set of things to do, divided among those who are there: each thing belongs to one member at a time.

    share = SetPartitioner(client, "/queues", {"mails", "bills", "letters"})
    while not share.failed:
        if share.acquired:
            for item in share: ...                 a piece of work, then look again
        elif share.release:
            share.release_set()                    the members have changed: let go of all items
        else:
            share.wait_for_acquire()

    /queues/party/5f0c...-host-7    a member, ephemeral
            locks/mails             whoever has this lock (lock.py) has the item

    ALLOCATING ----> ACQUIRED ----> RELEASE         FAILURE, from anywhere: the session has ended, or finish() was called
        ^               | release_set()  |
        +---------------+----------------+

The znodes are kazoo's, so that its members and these can divide one set.

**What is promised.**  The servers see one owner of an item at a time, through the death of members and servers.  A member hears at
once when its connection is lost (RELEASE), and has the rest of its session's time to let go; also when somebody removes a lock of
its.  One that is stopped for longer may not know that it has lost its items.

Rule: one thread of its own takes and gives back all locks; the others only change the state."""

import logging
import os
import socket
import threading
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from enum import StrEnum
from typing import Any
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.flag import Flag
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState
from fastzk.errors import CancelledError, SessionExpiredError, ThrottledOpError
from fastzk.recipes.away import THROTTLED_S, tell_throttled
from fastzk.recipes.lock import Lock
from fastzk.recipes.waiting import Deadline, News, Steps, check_may_wait, wait_through
from fastzk.recipes.znodes import Identifier, data_of, delete_later, delete_surely, with_parents

_log = logging.getLogger("fastzk.recipes")

# Of an identifier, those of all members, and all items: the items that are its.  All members must use the same one.
PartitionFunction = Callable[[str, list[str], Collection[Any]], list[Any]]


class PartitionState(StrEnum):
    """What a member has, and is to do (kazoo: PartitionState)."""

    ALLOCATING = "ALLOCATING"  # nothing yet: wait
    ACQUIRED = "ACQUIRED"  # its items: work
    RELEASE = "RELEASE"  # still its items, but others wait for them: let go
    FAILURE = "FAILURE"  # nothing, for good: make a new one


def by_turns(identifier: str, members: list[str], items: Collection[Any]) -> list[Any]:
    """The first item for the first member, the second for the second, and so on: kazoo's way."""
    return sorted(items)[sorted(members).index(identifier) :: len(members)]


class SetPartitioner:
    """One member (kazoo: SetPartitioner).  Iterating gives its items."""

    def __init__(
        self,
        client: Client,
        path: str,
        set: Collection[Any],
        partition_func: PartitionFunction = by_turns,
        identifier: Identifier = None,
        time_boundary: float = 30.0,
        state_change_event: threading.Event | None = None,
    ) -> None:
        """Joins, and begins to allocate.  Raises ValueError when two items have one name, and what a Client's calls do.

        set: all items, the same for all members; str() names each.  identifier: one that no other member has; host and process if
        there is none.  time_boundary: for how many seconds the members must have been the same before they divide anything.
        state_change_event: set at each change of the state."""
        self.state = PartitionState.ALLOCATING
        self.state_change_event = state_change_event or Flag()
        self._client = client
        self._set = list(set) if isinstance(set, Iterator) else set
        names = Counter(paths.join("/", str(item))[1:] for item in self._set)
        if twice := [name for name, count in names.items() if count > 1]:
            raise ValueError(f"the item {twice[0]!r} is in the set twice: its second owner would wait for the first for ever")
        self._partition_func = partition_func
        self._identifier = data_of(identifier).decode() or f"{socket.gethostname()}-{os.getpid()}"
        self._time_boundary = time_boundary
        self._party = paths.join(path, "party")
        self._locks_path = paths.join(path, "locks")
        # Guards what follows.  News for the thread, and for who waits for items: a Condition would not outlive a Ctrl-C.
        self._guard = threading.RLock()
        self._news, self._state_news = News(), News()
        # The members may be others than those that this one has counted.
        self._has_changed = False
        self._items: list[Any] = []
        # The lock that the thread waits for.
        self._wanted: Lock | None = None
        self._znode = paths.join(self._party, f"{uuid4().hex}-{self._identifier}")
        try:
            with_parents(client, self._znode, lambda: client.create(self._znode, ephemeral=True))
        except BaseException:  # it may be there, and its share would be nobody's
            delete_later(client, self._znode)
            raise
        client.add_listener(self._on_state)
        self._thread = threading.Thread(target=self._run, name="fastzk-partitioner", daemon=True)
        self._thread.start()

    @property
    def allocating(self) -> bool:
        """True while the items are being divided."""
        return self.state is PartitionState.ALLOCATING

    @property
    def acquired(self) -> bool:
        """True while this member has its items.  Raises ForkedError: a forked process would never hear of their loss."""
        self._client._check_process()
        return self.state is PartitionState.ACQUIRED

    @property
    def release(self) -> bool:
        """True when it shall let go of them: call release_set() soon."""
        return self.state is PartitionState.RELEASE

    @property
    def failed(self) -> bool:
        """True when it is no member any more."""
        return self.state is PartitionState.FAILURE

    def __iter__(self) -> Iterator[Any]:
        return iter(self._items)

    def wait_for_acquire(self, timeout: float | None = 30.0) -> bool:
        """Waits while the items are being divided, so many seconds at most; gives whether this member has its own."""
        check_may_wait(self._client, f"the items of {self._party} are being divided")
        self._wait_for(self._state_news, lambda: not self.allocating, timeout)
        return self.acquired

    def release_set(self) -> None:
        """Lets go of all items, to have them divided anew.  Nothing may be done with them any more."""
        with self._guard:
            if not self.failed:
                self._become(PartitionState.ALLOCATING)

    def finish(self) -> None:
        """Lets go of all items, and leaves.  Another member may have them when this returns."""
        with self._guard:
            self._become(PartitionState.FAILURE)
        self._thread.join()

    # ---- what is heard

    def _on_state(self, state: ClientState) -> bool:
        if state is ClientState.LOST:
            with self._guard:
                self._become(PartitionState.FAILURE)
        elif state is ClientState.SUSPENDED:
            self._on_change()
        return self.failed

    def _on_members(self, event: WatchedEvent) -> None:
        self._on_change()

    def _on_change(self) -> None:
        with self._guard:
            self._has_changed = True
            if self.acquired:
                self._become(PartitionState.RELEASE)
            self._interrupt()

    def _become(self, state: PartitionState) -> None:
        if self.failed:
            return
        # Who is woken looks when the guard is free; so after a Ctrl-C all is as before, or all have heard.
        self._state_news.set()
        if state in (PartitionState.ALLOCATING, PartitionState.FAILURE):
            self._interrupt()
            self._items = []
        self.state = state
        self.state_change_event.set()

    def _interrupt(self) -> None:
        if self._wanted is not None:
            self._wanted.cancel()
        self._news.set()

    def _wait_for(self, news: News, is_so: Callable[[], bool], timeout: float | None = None) -> bool:
        """False when it is not so after so many seconds."""
        return wait_through(self._steps_until(news, is_so, Deadline(timeout)))

    def _steps_until(self, news: News, is_so: Callable[[], bool], deadline: Deadline) -> Steps[bool]:
        while True:
            with self._guard:
                if is_so():
                    return True
                news.clear()
            if not (yield news, deadline.left_s):
                return False

    # ---- the thread

    def _run(self) -> None:
        try:
            while not self.failed:
                self._serve_one_division()
        except SessionExpiredError:
            pass  # the state tells it
        except BaseException:
            _log.exception("a member of %s has failed", self._party)
        finally:
            with self._guard:
                self._become(PartitionState.FAILURE)
            self._client.remove_listener(self._on_state)
            delete_surely(self._client, self._znode)

    def _serve_one_division(self) -> None:
        """From the counting of the members to the end of what they agreed on."""
        members = self._settled_members()
        locks: list[Lock] = []
        try:
            items = list(self._partition_func(self._identifier, members, self._set)) if self.allocating else []
            if all(self._take(item, locks) for item in items):
                with self._guard:
                    is_mine = all(lock.is_acquired for lock in locks)
                    if self.allocating and is_mine and not self._has_changed:
                        self._items = items
                        self._become(PartitionState.ACQUIRED)
                self._wait_for(self._news, lambda: self.state in (PartitionState.ALLOCATING, PartitionState.FAILURE))
        finally:
            for lock in locks:
                lock.release()

    def _settled_members(self) -> list[str]:
        """The members, once they have been the same for long enough."""
        while True:
            with self._guard:
                self._has_changed = False
            try:
                names = self._client.retry(self._client.get_children, self._party, self._on_members)
            except ThrottledOpError as error:
                tell_throttled(error, self._client)
                if self._wait_for(self._news, lambda: self.failed, THROTTLED_S):
                    return []
                continue
            if self._znode.rpartition("/")[2] not in names:
                raise SessionExpiredError(f"{self._znode} is gone")
            if not self._wait_for(self._news, lambda: self._has_changed or self.failed, self._time_boundary) or self.failed:
                members = [name.partition("-")[2] for name in names]
                if members.count(self._identifier) > 1:
                    text = "several members of %s are called %r: some items get no owner until each has its own identifier"
                    _log.warning(text, self._party, self._identifier)
                return members

    def _take(self, item: Any, locks: list[Lock]) -> bool:
        """Waits for an item; False when the members have changed meanwhile."""
        lock = Lock(self._client, paths.join(self._locks_path, str(item)), self._identifier)
        lock.add_listener(lambda loss: self._on_change())  # the item may be another one's already
        with self._guard:
            if self._has_changed or self.failed:
                return False
            self._wanted = lock
        try:
            lock.acquire()
            locks.append(lock)
            return True
        except CancelledError:
            return False
        finally:
            with self._guard:
                self._wanted = None
