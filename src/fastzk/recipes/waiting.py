"""Waiting, told in steps: a recipe yields where it waits for news, and does not say who waits.

    def wait_steps(self) -> Steps[None]:
        with News() as news:
            while self.client.exists(self.path, watch=news.at(self.client, self.path)):
                yield news, None
                news.clear()

wait_through() takes the steps in the caller's thread.  For asyncio (recipes/aio) each step is given to a thread, and the event
loop waits for what is between them: a thousand who wait need no thread.

Rule: what a recipe has between two steps belongs to no thread: the next step may be another one's.
Rule: who gives up closes the steps.  The recipe hears GeneratorExit where it waits, and leaves nothing behind.
Rule: what is waited for is watched through at(), and given up with the waiting: server and client would keep the watch until
something changes there, which may be never."""

import threading
import time
from collections.abc import Callable, Generator
from types import TracebackType
from typing import Self, cast

from fastzk.client.client import Client
from fastzk.client.flag import Flag
from fastzk.client.watches import WatchFunction
from fastzk.data import WatchedEvent
from fastzk.defs import EventType
from fastzk.errors import CancelledError, ClientTimeoutError

ANSWER_S = 1.0  # however little is left of a timeout, a server has so long to answer
_REMOVED = (EventType.DATA_WATCH_REMOVED, EventType.CHILD_WATCH_REMOVED)


class News(Flag):
    """Set when it is time to look again."""

    def __init__(self) -> None:
        super().__init__()
        self._listener: Callable[[object], object] | None = None
        self._is_cancelled = False
        # Where watches may stand: whose, and how often one was asked for since.  An event may be on its way while the next one is.
        self._watched: dict[str, tuple[Client, int]] = {}
        self._lock = threading.Lock()
        # The names of znodes that were made while they were watched.
        self.made: set[str] = set()

    def at(self, client: Client, path: str) -> WatchFunction:
        """For a call that is about to watch a path."""
        with self._lock:
            self._watched[path] = client, self._watched.get(path, (client, 0))[1] + 1
        return self.on_event

    def forget(self) -> None:
        """Nobody waits any more: takes off the watches that have not fired, without waiting for a server."""
        with self._lock:
            watched, self._watched = self._watched, {}
        for path, (client, _) in watched.items():
            client.remove_watch_async(path, self.on_event)
        self.made.clear()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.forget()

    def set(self) -> None:
        """It is time, and who waits is woken."""
        super().set()
        if self._listener is not None:
            self._listener(self)

    def on_event(self, event: WatchedEvent) -> None:
        """The same, as a watch function."""
        if event.type not in _REMOVED:  # it may stand there again by now
            with self._lock:
                client, count = self._watched.pop(event.path, (None, 0))
                if client is not None and count > 1:
                    self._watched[event.path] = client, count - 1
        if event.type is EventType.CREATED:
            self.made.add(event.path.rpartition("/")[2])
        self.set()

    def when_set(self, listener: Callable[[object], object]) -> None:
        """Has a function called when it is set, or at once if it is; it may be called again later."""
        self._listener = listener
        if self.is_set():
            listener(self)

    def cancel(self) -> None:
        """Has the one who waits, or else the next one who would, raise CancelledError."""
        self._is_cancelled = True
        self.set()

    def begin(self, what: str) -> None:
        """To be called before a look: what happens from now on is news.  Raises CancelledError after cancel()."""
        self.clear()
        if self._is_cancelled:
            self._is_cancelled = False
            raise CancelledError(f"waiting for {what} was cancelled")


# Yields what is waited for, and for how many seconds at most (None: for ever); is sent whether it came.
type Steps[T] = Generator[tuple[News, float | None], bool, T]


# What threads wait for in wait_through(), by their numbers.
_awaited: dict[int, News] = {}


def wake(thread_id: int) -> None:
    """Has a thread that waits in a recipe look again."""
    if (news := _awaited.get(thread_id)) is not None:
        news.set()


def wait_through[T](steps: Steps[T]) -> T:
    """Takes all steps in this thread, and gives what the recipe does."""
    thread_id = threading.get_ident()
    try:
        news, timeout_s = next(steps)
        while True:
            _awaited[thread_id] = news
            news, timeout_s = steps.send(news.wait(timeout_s))
    except StopIteration as done:
        return cast(T, done.value)
    finally:
        steps.close()  # of use when the waiting itself was interrupted
        _awaited.pop(thread_id, None)


def check_may_wait(client: Client, what: str) -> None:
    """Raises RuntimeError where waiting would never end: in a function that the client calls."""
    if client.is_calling_back:
        raise RuntimeError(f"{what}, and to wait in a function that the client calls would keep back the news of a change")


def left_until(ends: float | None) -> float | None:
    """Seconds until a time.monotonic(), None for ever.  Raises ClientTimeoutError when there are none."""
    if ends is None:
        return None
    left = ends - time.monotonic()
    if left <= 0:
        raise ClientTimeoutError
    return left


class Deadline:
    """Of a call that waits for others.  Times are of time.monotonic(); None is never, and for ever."""

    def __init__(self, timeout: float | None) -> None:
        self.ends = None if timeout is None else time.monotonic() + timeout
        # Of the waiting for servers that hang or are away.  A timeout of 0 is to look once, however long that takes.
        self.servers_end = self.ends if timeout else None

    @property
    def left_s(self) -> float | None:
        """For how many seconds the others are still waited for."""
        return None if self.ends is None else max(0.0, self.ends - time.monotonic())

    @property
    def answer_s(self) -> float | None:
        """For how many a server's answer is."""
        return None if self.servers_end is None else max(self.servers_end - time.monotonic(), ANSWER_S)
