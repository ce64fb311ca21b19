"""A live copy of a tree: read without asking a server, with news of each change.

    tree = TreeCache(client, "/app")
    tree.listen(print)                          TreeEvent(event_type=<NODE_ADDED>, event_data=NodeData(path='/app', ...
    with tree:                                  here all of it is there
        tree.get_data("/app/db").data

**What is promised.**  The copy follows the servers, a moment behind, and comes to be the same as they are whatever happened to
connections, sessions and servers: no change is missed for good, and no znode stays that has been removed.  What changed several
times in a moment, or while there was no connection, is told once, as it is then.  A znode that may not be read is left out.

How: one persistent watch on the whole tree says where to look, and what is read there is what counts.  After each new connection
everything is read again, since a persistent watch does not tell what it has missed.

Rule: what a quota of requests refuses is asked for again, a part at a time.
Rule: the copy is changed, and listeners are called, on the client's callback thread.  Answers come there in the order of the states
they were read at, so the last one is right."""

import logging
import os
import warnings
from collections.abc import Callable, Collection
from contextlib import suppress
from enum import IntEnum
from functools import partial
from itertools import islice
from types import TracebackType
from typing import NamedTuple, Self

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.values import check_function, path_or_chroot
from fastzk.data import WatchedEvent, ZnodeStat
from fastzk.defs import ClientState, EventType, KeeperState
from fastzk.errors import (
    AnswerLostError,
    CacheLimitError,
    ConnectionClosedError,
    ConnectionLoss,
    FastzkError,
    ForkedError,
    NoAuthError,
    NoNodeError,
    SessionExpiredError,
    ThrottledOpError,
)
from fastzk.recipes.away import again_after
from fastzk.recipes.waiting import News, Steps, check_may_wait, wait_through
from fastzk.recipes.znodes import checked_client

_log = logging.getLogger("fastzk.recipes")
_ENDS = (KeeperState.CLOSED, KeeperState.AUTH_FAILED)
_CHANGES = (EventType.CREATED, EventType.CHANGED, EventType.DELETED)
_AGAIN_MAX = 1000  # requests that are made again at a time


class TreeEventType(IntEnum):
    """What has happened; kazoo's numbers."""

    NODE_ADDED = 0
    NODE_UPDATED = 1
    NODE_REMOVED = 2
    INITIALIZED = 6  # all that was there at the start has been told
    ENDED = 7  # the copy is not kept any more; reading it raises the reason


class NodeData(NamedTuple):
    """A znode as it was when its data last changed."""

    path: str
    data: bytes
    stat: ZnodeStat


class TreeEvent(NamedTuple):
    """What listeners are told; of a znode that was removed, its last data."""

    event_type: TreeEventType
    event_data: NodeData | None = None


Listener = Callable[[TreeEvent], object]


class TreeCache:
    """The copy of one tree (kazoo: TreeCache)."""

    def __init__(self, client: Client, path: str, max_depth: int | None = None, max_znodes: int | None = None) -> None:
        """max_depth: how far below the path, 1 being its children; what is deeper is left out.  max_znodes: a tree that has more
        ends the copy: it would be a wrong one."""
        self.client = checked_client(client)
        self.path = path_or_chroot(path)  # as events have it
        self._max_depth = max_depth
        self._max_znodes = max_znodes
        self._pid = os.getpid()  # of who keeps it, or was told that nobody does
        self._listeners: list[Listener] = []
        self._znodes: dict[str, NodeData] = {}
        self._names: dict[str, dict[str, None]] = {}  # of the children, by their parent's path
        # Of the reading of everything: answers that are still to come, and whether one was lost.
        self._awaited = 0
        self._is_torn = False
        # What is to be asked for when a quota of requests allows it, the oldest first.
        self._refused: dict[object, Callable[[], object]] = {}
        # Set when it is there, or cannot be.
        self._settled = News()
        # Why there is no copy: it was not started, or has ended.
        self._fault: FastzkError | None = ConnectionClosedError(f"the copy of {path} was not started")

    def start(self) -> None:
        """Waits until all of the tree is there, through lost connections.

        Raises CacheLimitError, and what a Client's calls raise; RuntimeError in a function that the client calls."""
        wait_through(self.start_steps())

    def start_steps(self) -> Steps[None]:
        """As start(), in steps."""
        check_may_wait(self.client, f"the tree {self.path} has to be read")
        if not self._settled.is_set():
            self._fault = None
            self.client.add_listener(self._on_state)
            try:
                with suppress(ThrottledOpError):  # it is asked for again
                    self._arm().get()
            except FastzkError as error:
                self._end(error)
            yield self._settled, None
        self._check()

    def close(self) -> None:
        """Ends it, for good; listeners are not called any more."""
        self._listeners.clear()
        self._end(ConnectionClosedError(f"the copy of {self.path} was closed"))

    def listen[L: Listener](self, listener: L) -> L:
        """Has a function called with each TreeEvent from now on; before start(), of all that is there, too.

        Raises TypeError for an async one."""
        check_function(listener, "listener")
        self._listeners.append(listener)
        return listener

    def get_data(self, path: str) -> NodeData | None:
        """A znode, or None.  Raises ValueError for one outside of the copy, and the reason when it has ended."""
        self._check(path := path_or_chroot(path))
        return self._znodes.get(path)

    def get_children(self, path: str) -> frozenset[str] | None:
        """The names of a znode's children, or None when it is not there.  Raises as get_data() does."""
        self._check(path := path_or_chroot(path))
        return frozenset(self._names.get(path, ())) if path in self._znodes else None

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.path}: {self._listeners!r}>"  # as of a DataWatch

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.close()

    def _check(self, path: str | None = None) -> None:
        if self._fault is not None:
            raise self._fault.with_traceback(None)
        if os.getpid() != self._pid:  # no error: who forks to work on the tree as it was has what he needs
            self._pid = os.getpid()
            text = f"the copy of {self.path} stays as it was when this process was forked; make a Client and a TreeCache here"
            warnings.warn(text, RuntimeWarning, stacklevel=3)
        if path is not None and not self._is_inside(path):
            depth = "" if self._max_depth is None else f", to a depth of {self._max_depth}"
            raise ValueError(f"{path} is not in the copy of {self.path}{depth}")

    def _is_inside(self, path: str) -> bool:
        root = self.path.rstrip("/")
        below = path.removeprefix(root).rstrip("/")
        if path != self.path and not (path.startswith(root) and below.startswith("/")):
            return False
        return self._max_depth is None or below.count("/") <= self._max_depth

    # ---- the callback thread: hearing and reading

    def _on_state(self, state: ClientState) -> bool:
        if state is ClientState.CONNECTED and self._fault is None:
            self._arm()
        return self._fault is not None

    def _arm(self) -> AsyncResult[bool]:
        armed = self.client.add_watch_async(self.path, self._on_event, recursive=True)
        armed.rawlink(self._on_armed)
        return armed

    def _on_armed(self, armed: AsyncResult[bool]) -> None:
        if isinstance(armed.exception, ThrottledOpError):
            self._put_off(armed.exception, self._arm)
        elif armed.exception is not None:
            self._on_failed(armed.exception)
        else:
            self._is_torn = False
            self._look(self.path, is_whole=True)

    def _on_event(self, event: WatchedEvent) -> None:
        if event.state in _ENDS:
            self._end(ConnectionClosedError("the client was stopped"))
        elif event.type is EventType.NONE:
            self._arm()  # for the next session; it fails, and ends the copy, if the client is stopped before there is one
        elif event.type in _CHANGES and self._is_inside(event.path):
            self._look(event.path)

    def _look(self, path: str, is_whole: bool = False) -> None:
        """Reads a znode; all below it, too, if it is to be whole."""
        self._awaited += is_whole
        if self._refused:  # behind those, or a znode that changes all the time would use the quota up
            self._refused[object() if is_whole else path] = partial(self._ask_data, path, is_whole)
        else:
            self._ask_data(path, is_whole)

    def _ask_data(self, path: str, is_whole: bool) -> None:
        self.client.get_async(path).in_any_order().rawlink(partial(self._on_data, path, is_whole))

    def _on_data(self, path: str, is_whole: bool, read: AsyncResult[tuple[bytes, ZnodeStat]]) -> None:
        if self._fault is not None:
            return
        try:
            data, stat = read.get()
            self._put(NodeData(path, data, stat))
            if is_whole and stat.children_count and self._is_inside(paths.join(path, "child")):
                self._awaited += 1
                self._ask_names(path)
            elif is_whole:
                self._keep(path, ())
        except ThrottledOpError as error:
            self._put_off(error, partial(self._ask_data, path, is_whole), None if is_whole else path)
            return
        except FastzkError as error:
            self._on_unread(path, error)
        self._count(is_whole)

    def _ask_names(self, path: str) -> None:
        self.client.get_children_async(path).in_any_order().rawlink(partial(self._on_names, path))

    def _on_names(self, path: str, read: AsyncResult[list[str]]) -> None:
        if self._fault is not None:
            return
        try:
            names = read.get()
            self._keep(path, names)
            for name in names:
                self._look(paths.join(path, name), is_whole=True)
        except ThrottledOpError as error:
            self._put_off(error, partial(self._ask_names, path))
            return
        except FastzkError as error:
            self._on_unread(path, error)
        self._count(True)

    def _put_off(self, error: ThrottledOpError, ask: Callable[[], object], changed: str | None = None) -> None:
        """What a quota has refused.  changed: the znode, if only its newest data is wanted; that is asked for once."""
        if not self._refused:
            again_after(error, self.client, partial(self._ask_again, error))
        self._refused[changed or object()] = ask

    def _ask_again(self, error: ThrottledOpError) -> None:
        if self._fault is None:
            for key in list(islice(self._refused, _AGAIN_MAX)):
                self._refused.pop(key)()
            if self._refused:
                again_after(error, self.client, partial(self._ask_again, error))

    def _on_unread(self, path: str, error: FastzkError) -> None:
        if isinstance(error, NoNodeError | NoAuthError):
            self._drop(path)
        else:
            self._on_failed(error)

    def _on_failed(self, error: FastzkError) -> None:
        if isinstance(error, ConnectionLoss | SessionExpiredError) and not isinstance(
            error, ConnectionClosedError | AnswerLostError
        ):
            self._is_torn = True  # with the next connection all is read again
        else:
            self._end(error)

    def _count(self, is_whole: bool) -> None:
        self._awaited -= is_whole
        if is_whole and not (self._awaited or self._is_torn or self._settled.is_set()):
            self._tell(TreeEventType.INITIALIZED)
            self._settled.set()

    # ---- the callback thread: the copy

    def _put(self, new: NodeData) -> None:
        old = self._znodes.get(new.path)
        if old is not None and old.stat.mzxid == new.stat.mzxid:
            return
        if old is None and self._max_znodes is not None and len(self._znodes) >= self._max_znodes:
            self._end(CacheLimitError(f"the tree {self.path} has more than {self._max_znodes} znodes (max_znodes)"))
            return
        self._znodes[new.path] = new
        if old is None and new.path != self.path:
            self._names.setdefault(paths.parent_of(new.path), {})[new.path.rpartition("/")[2]] = None
        self._tell(TreeEventType.NODE_ADDED if old is None else TreeEventType.NODE_UPDATED, new)

    def _keep(self, path: str, names: Collection[str]) -> None:
        """These are the children; others that were have gone."""
        for name in self._names.get(path, {}).keys() - set(names):
            self._drop(paths.join(path, name))

    def _drop(self, path: str) -> None:
        """A znode has gone, and all below it."""
        doomed = [path]
        for each in doomed:
            doomed += [paths.join(each, name) for name in self._names.pop(each, ())]
        for each in reversed(doomed):
            old = self._znodes.pop(each, None)
            if old is not None:
                self._tell(TreeEventType.NODE_REMOVED, old)
        self._names.get(paths.parent_of(path), {}).pop(path.rpartition("/")[2], None)

    def _tell(self, event_type: TreeEventType, data: NodeData | None = None) -> None:
        for listener in list(self._listeners):
            try:
                listener(TreeEvent(event_type, data))
            except BaseException as error:
                if not (isinstance(error, Exception) or self.client.is_calling_back):
                    raise  # a Ctrl-C, in a start() that fails
                # The copy must go on, and the others have a right to know.
                _log.exception("listener %r failed", listener)

    def _end(self, fault: FastzkError) -> None:
        if self._fault is None:
            self._fault = fault
            with suppress(ForkedError):  # the watch is that of the process that this one comes from
                self.client.remove_listener(self._on_state)
                self.client.remove_watch_async(self.path, self._on_event)
            self._znodes, self._names = {}, {}
            self._tell(TreeEventType.ENDED)
            self._settled.set()
