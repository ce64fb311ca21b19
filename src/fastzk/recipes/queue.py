"""Queues: items that go to one taker each, the lowest priority number first, then in the order in which they came.

    Queue           get() removes the item: a taker that dies with it loses it.  At most once
    LockingQueue    get() reserves it, consume() removes it: what a dead taker had goes to another.  At least once

    /path/entry-100-0000000007            a Queue
    /path/entries/entry-100-0000000007    a LockingQueue
          taken/entry-100-0000000007      ephemeral: its taker lives

The znodes are kazoo's, so that its queues and these can be shared.

Rule: who comes first gets the first item.  Takers who find that others were faster try one of the first few, each another one, for
as long as that happens: else all but one of them would write in vain.
Rule: how items of a LockingQueue are reserved, and whose they are, stands in taking.py."""

import threading
from collections.abc import Iterable, Sequence
from functools import partial
from typing import NamedTuple

from fastzk import paths
from fastzk.client.client import Client
from fastzk.errors import NoNodeError
from fastzk.recipes.taking import Choice, Taker, Takers
from fastzk.recipes.waiting import wait_through
from fastzk.recipes.znodes import check_type, checked_client

PRIORITY_MAX = 999


class Item(NamedTuple):
    """One that was taken out of a Queue."""

    name: str
    value: bytes


class Queue:
    """A queue whose items are gone when they are taken (kazoo: Queue)."""

    def __init__(self, client: Client, path: str) -> None:
        self.client = checked_client(client)
        self.path = path
        self._choice = Choice()

    def __len__(self) -> int:
        return _length(self.client, self.path)

    def put(self, value: bytes, priority: int = 100) -> None:
        """Adds an item; of priority 0 to 999, where 0 comes first.  Raises ValueError, TypeError."""
        _put_all(self.client, self.path, [value], priority)

    def get(self) -> bytes | None:
        """Takes the first item; None when there is none."""
        item = self.take()
        return None if item is None else item.value

    def take(self) -> Item | None:
        """As get(), for put_back()."""
        while name := self._choice.next(partial(_names, self.client, self.path)):
            path = paths.join(self.path, name)
            try:
                value, _ = self.client.get(path)
                self.client.delete(path)
            except NoNodeError:
                self._choice.lost()
                continue
            self._choice.won()
            return Item(name, value)
        return None

    def put_back(self, item: Item) -> None:
        """Puts an item that was taken where it was."""
        self.client.create(paths.join(self.path, item.name), item.value)


class LockingQueue:
    """A queue whose items come back when their taker dies (kazoo: LockingQueue).

    Threads may share the object: each has an item of its own."""

    def __init__(self, client: Client, path: str) -> None:
        self.client = checked_client(client)
        self.path = path
        self._entries = paths.join(path, "entries")
        self.takers = Takers(client, path)

    def __len__(self) -> int:
        """The items that are not consumed yet, reserved ones too."""
        return _length(self.client, self._entries)

    def put(self, value: bytes, priority: int = 100) -> None:
        """Adds an item; of priority 0 to 999, where 0 comes first.  Raises ValueError, TypeError."""
        self.put_all([value], priority)

    def put_all(self, values: Iterable[bytes], priority: int = 100) -> None:
        """Adds several items, all of them or none."""
        _put_all(self.client, self._entries, list(values), priority)

    def get(self, timeout: float | None = None) -> bytes | None:
        """Reserves the first item that is free and gives it; the same one again until this thread has consumed or released it,
        or it is known to be lost.

        timeout: how long to wait for one, in seconds; None is for ever.  Gives None when there was none.  Raises ConnectionLoss
        when that time is over without a server."""
        self.client._check_process()  # a fork copies the item that is reserved
        owner = threading.current_thread()
        taker = self.takers.begin(owner)
        try:
            item = wait_through(taker.get_steps(timeout))
            self.takers.end(owner, taker, item)
        except BaseException:
            self.takers.end(owner, taker, None)
            raise
        return item

    def holds_lock(self, item: bytes | None = None) -> bool:
        """True while there is an item that this thread has reserved, and nobody else can get."""
        return self.takers.finish(threading.current_thread(), item, Taker.holds_lock)

    def consume(self, item: bytes | None = None) -> bool:
        """Removes the item that is reserved: it is done.  False when there is none, or it was lost since get(): with the session,
        and then another taker gets it, or since somebody has removed it.  Raises NoAuthError, and it stays reserved.

        item: which one, if another thread has got it and several have one; without it RuntimeError is raised then."""
        return self.takers.finish(threading.current_thread(), item, Taker.consume)

    def release(self, item: bytes | None = None) -> bool:
        """Gives the item that is reserved back for others to take.  As consume().

        Without a connection it is given back as soon as there is one."""
        return self.takers.finish(threading.current_thread(), item, Taker.release)


def _put_all(client: Client, path: str, values: Sequence[bytes], priority: int) -> None:
    if not all(isinstance(value, bytes) for value in values):
        raise TypeError("what is put into a queue must be bytes")
    check_type("priority", priority, int)
    if not 0 <= priority <= PRIORITY_MAX:
        raise ValueError(f"priority {priority} is not from 0 to {PRIORITY_MAX}")
    while True:
        transaction = client.transaction()
        for value in values:
            transaction.create(paths.join(path, f"entry-{priority:03d}-"), value, sequence=True)
        try:
            transaction.commit(check=True)
            return
        except NoNodeError:
            client.ensure_path(path)


def _names(client: Client, path: str) -> list[str]:
    try:
        return sorted(client.get_children(path))
    except NoNodeError:
        return []


def _length(client: Client, path: str) -> int:
    stat = client.exists(path)
    return 0 if stat is None else stat.children_count
