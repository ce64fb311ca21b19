"""Functions that are told of every state: a znode's data, or its children, now and after each change, for good.

    @DataWatch(client, "/app/config")
    def on_config(data, stat):
        ...

The function is called at once by the thread that registers it, and afterwards by the client's callback thread.  What changes
several times in a moment may be told once, as it is then; it is never told as it was before.  Lost connections and sessions are
made up for.  A function that returns False is not called again.

Rule: a znode that is missing is watched, too, until it comes.
Rule: the watch is armed in the same message as, and before, the read: no change fits between them."""

import inspect
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.values import check_function
from fastzk.data import WatchedEvent
from fastzk.defs import KeeperState
from fastzk.errors import AnswerLostError, ConnectionClosedError, NoNodeError, SessionExpiredError
from fastzk.recipes.away import PASSING, again_after
from fastzk.recipes.znodes import checked_client

_ENDS = (KeeperState.CLOSED, KeeperState.AUTH_FAILED)


class _State(NamedTuple):
    """What there is to be told."""

    mark: int | None  # another one after every change that matters; None for a znode that is missing
    arguments: tuple[Any, ...]


class _Watcher(ABC):
    """One function, and what it was told."""

    def __init__(self, client: Client, path: str, func: Callable[..., object] | None = None) -> None:
        """func: registered at once; without one the object is a decorator.  Raises what a read does."""
        self.client = checked_client(client)
        self.path = path
        self._func: Callable[..., object] | None = None
        self._takes_event = False
        # One call at a time: the first one is made by another thread than the rest.
        self._lock = threading.RLock()
        self._is_stopped = False
        # The last state that was told, and the zxid that it was read at; -1: none was.
        self._mark: int | None = None
        self._zxid = -1
        if func is not None:
            self(func)

    def __call__[F: Callable[..., object]](self, func: F) -> F:
        """Registers the function and calls it for the first time.  Raises what a read does, and TypeError for an async function:
        recipes.aio has a watch for it."""
        check_function(func, "func")
        if self._func is not None:
            raise RuntimeError(f"this watch of {self.path} has its function already")
        self._func = func
        self._takes_event = _takes(func, self._argument_count + 1)
        read = self._ask()
        self._tell(read.zxid, self._state_of(read), None)
        return func

    def stop(self) -> None:
        """The function is not called any more, and nothing of it is left at the server."""
        self._is_stopped = True
        self.client.remove_watch_async(self.path, self._on_event)  # without one that waits it fails, and nobody asks

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.path}: {self._func!r}>"  # the log names its methods, and the function must be seen

    _argument_count = 1

    @abstractmethod
    def _read(self) -> AsyncResult[Any]:
        """Asks for what is watched, and for the watch on it."""

    @abstractmethod
    def _state_of(self, read: AsyncResult[Any]) -> _State:
        """What the answer says.  Raises what the read has failed with, but for NoNodeError."""

    def _ask(self) -> AsyncResult[Any]:
        # Of a znode that is there this one hears of its end, of one that is missing of its beginning.
        armed = self.client.exists_async(self.path, watch=self._on_event)
        read = self._read()
        armed.get()
        read.wait()
        if self._is_stopped:
            self.stop()  # meanwhile, when there may have been no watch yet
        return read

    def _on_event(self, event: WatchedEvent) -> None:
        """On the callback thread, which may wait for answers."""
        if event.state not in _ENDS:
            self._look(event)

    def _look(self, event: WatchedEvent | None = None) -> None:
        """Tells the function what there is, if that is news; later, where a connection or a quota is in the way."""
        if self._is_stopped:
            return
        try:
            read = self._ask()
            state = self._state_of(read)
        except ConnectionClosedError:
            return
        except AnswerLostError:
            raise  # into the log: to ask again and again would end one connection after the other
        except (*PASSING, SessionExpiredError) as error:
            again_after(error, self.client, partial(self._look, event))
            return
        self._tell(read.zxid, state, event)

    def _tell(self, zxid: int, state: _State, event: WatchedEvent | None) -> None:
        with self._lock:
            is_news = self._zxid < 0 or (zxid > self._zxid and state.mark != self._mark)
            self._zxid = max(zxid, self._zxid)
            if self._is_stopped or not is_news:
                return
            self._mark = state.mark
            assert self._func is not None, "only a function's watch is asked for"
            arguments = (*state.arguments, event) if self._takes_event else state.arguments
            if self._func(*arguments) is False:
                self.stop()


class DataWatch(_Watcher):
    """Tells data and ZnodeStat, both None for a znode that is missing; the WatchedEvent, too, if there is a third parameter
    (kazoo: DataWatch)."""

    _argument_count = 2

    def _read(self) -> AsyncResult[Any]:
        return self.client.get_async(self.path)

    def _state_of(self, read: AsyncResult[Any]) -> _State:
        try:
            data, stat = read.get()
        except NoNodeError:
            return _State(None, (None, None))
        return _State(stat.mzxid, (data, stat))


class ChildrenWatch(_Watcher):
    """Tells the names of the children, none for a znode that is missing; the WatchedEvent, too, if there is a second parameter
    (kazoo: ChildrenWatch)."""

    def _read(self) -> AsyncResult[Any]:
        return self.client.get_children_async(self.path, watch=self._on_event, include_data=True)

    def _state_of(self, read: AsyncResult[Any]) -> _State:
        try:
            names, stat = read.get()
        except NoNodeError:
            return _State(None, ([],))
        return _State(stat.pzxid, (names,))


def _takes(func: Callable[..., object], count: int) -> bool:
    """True when a function can be called with so many arguments."""
    try:
        inspect.signature(func).bind(*range(count))
    except TypeError, ValueError:  # a ValueError is that of a builtin without a signature
        return False
    return True
