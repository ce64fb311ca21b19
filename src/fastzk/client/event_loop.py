"""An event loop as other threads use it: they have functions called there, and wake who waits there.

Rule: the loop is woken once for all results that came together.
Rule: an async function runs as a task.  Its next call begins when the one before has ended: events and states come in their order.
Rule: nothing here refers to a client: its threads hold these functions, and must not keep it."""

import asyncio
import contextlib
from collections import deque
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any


class InLoop[T]:
    """A function for other threads, which has one of the user's called in the loop.  Two of the same function are equal."""

    __slots__ = ("_loop", "function", "then")

    def __init__(self, loop: EventLoop, function: Callable[[T], object], then: Callable[[Any], object] | None) -> None:
        """then: is given what the function, or its coroutine, returns."""
        self._loop = loop
        self.function = function
        self.then = then

    def __call__(self, argument: T) -> None:
        self._loop.call(partial(self._loop.run, self), argument)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, InLoop) and self._loop is other._loop and self.function == other.function

    def __hash__(self) -> int:
        try:
            return hash(self.function)
        except TypeError:  # an object that can be called, and changed
            return id(self.function)


class EventLoop:
    """That of one client, from its start on."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        # Those who wait for results that the loop has not looked at yet; appended to by other threads.
        self._ready: deque[asyncio.Future[None]] = deque()
        self._is_woken = False
        # The last call of each async function that runs.
        self._running: dict[InLoop[Any], asyncio.Task[Any]] = {}

    def enter(self) -> None:
        """The running loop is the one."""
        loop = asyncio.get_running_loop()
        if loop is not self._loop:
            self._loop = loop
            # The one before may have ended before it looked, and with tasks that go on no more.
            self._is_woken = False
            self._running.clear()

    def call(self, function: Callable[[Any], object], argument: object) -> None:
        """Has a function called in the loop."""
        assert self._loop is not None, "the client is started"
        with contextlib.suppress(RuntimeError):  # the loop is closed, so nobody waits any more
            self._loop.call_soon_threadsafe(function, argument)

    async def until(self, link: Callable[[Callable[[object], None]], object]) -> None:
        """Waits until a function that link() is given has been called, by whatever thread.

        Raises RuntimeError in another loop, which nobody would wake."""
        running = asyncio.get_running_loop()
        if self._loop is not None and running is not self._loop:
            raise RuntimeError(
                "this AsyncClient was started in another event loop: start() it here, too.  What was asked may be done"
            )
        future: asyncio.Future[None] = running.create_future()
        link(lambda _: self._on_ready(future))
        await future

    def _on_ready(self, future: asyncio.Future[None]) -> None:
        """In the thread that knows."""
        self._ready.append(future)
        if not self._is_woken:
            self._is_woken = True
            self.call(self._settle, None)

    def _settle(self, _: None) -> None:
        self._is_woken = False  # before looking: what comes from now on wakes the loop again
        while self._ready:
            future = self._ready.popleft()
            if not future.done():
                future.set_result(None)

    # ---- the user's functions

    def run[T](self, call: InLoop[T], argument: T) -> None:
        """In the loop, which is told what a function raises."""
        made = call.function(argument)
        if asyncio.iscoroutine(made):
            before = self._running.get(call)
            task = asyncio.get_running_loop().create_task(made if before is None else _after(before, made))
            self._running[call] = task
            task.add_done_callback(partial(self._on_done, call))
        elif call.then is not None:
            call.then(made)

    def _on_done(self, call: InLoop[Any], task: asyncio.Task[Any]) -> None:
        if self._running.get(call) is task:
            del self._running[call]
        if task.cancelled():
            return
        if (error := task.exception()) is not None:
            report(call.function, error)
        elif call.then is not None:
            call.then(task.result())


def report(function: Callable[..., object], error: BaseException) -> None:
    """Tells the running loop's exception handler, which logs it unless the user has another one, what a function has raised."""
    asyncio.get_running_loop().call_exception_handler({"message": f"{function!r} failed", "exception": error})


async def _after[T](before: asyncio.Task[Any], coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        await asyncio.wait([before])
        return await coroutine
    finally:
        coroutine.close()  # of use when the waiting was cancelled
