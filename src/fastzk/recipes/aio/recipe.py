"""How a blocking recipe serves asyncio.

    its steps (waiting.py)      each in one of the client's few threads
    between two steps           nothing but a future in the event loop

Rule: a step needs no other call to end, so those who wait for a thread get one.
Rule: a call that is cancelled ends at once.  Its step goes on in the thread, where what it has done is taken back: a call that has
something to give back therefore leaves its blocking recipe behind, and the next one has a new one."""

import asyncio
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from functools import wraps
from typing import Any, Concatenate, NamedTuple, cast

from fastzk.client.aio import AsyncClient
from fastzk.client.aio_calls import AsyncCalls
from fastzk.recipes.away import when_back
from fastzk.recipes.waiting import ANSWER_S, News, Steps


class _Done(NamedTuple):
    """What the last step gave."""

    value: Any


class Recipe[R]:
    """One that has a blocking recipe do its work."""

    def __init__(self, client: AsyncClient, make: Callable[[], R]) -> None:
        """make: gives a blocking recipe of client.blocking.  Raises TypeError for another client."""
        check_client(client)
        self.client = client
        self._make = make
        self._recipe = make()

    async def _call[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Has a thread call a function.  Cancelled, it is done all the same."""
        return await go(self.client, single(function, *args, **kwargs), keep)

    async def _claim[T](self, take: Callable[[R], Steps[T]], give_back: Callable[[R], object]) -> T:
        """Has the blocking recipe take something, in steps.  Cancelled, it is given back."""
        recipe = self._recipe
        try:
            return await go(self.client, take(recipe), lambda _: give_back(recipe))
        except asyncio.CancelledError:
            self._recipe = self._make()
            raise


def check_client(client: object) -> None:
    """Raises TypeError."""
    if not isinstance(client, AsyncCalls):
        raise TypeError(f"a recipe for asyncio needs an AsyncClient, not {client!r}: those for a Client are in fastzk.recipes")


def awaited[T, R, **P](
    method: Callable[Concatenate[R, P], T],
) -> Callable[Concatenate[Recipe[R], P], Coroutine[Any, Any, T]]:
    """A method of a blocking recipe as one of a Recipe."""

    @wraps(method)
    async def call(self: Recipe[R], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._call(method, self._recipe, *args, **kwargs)

    return call


async def go[T](client: AsyncClient, steps: Steps[T], take_back: Callable[[T | None], object]) -> T:
    """Takes all steps, and gives what the recipe does.

    take_back: called in a thread after a cancellation, with what the recipe gave all the same, or None."""
    has_come: bool | None = None
    while True:
        step = client.threads.submit(_take_step, steps, has_come)
        try:
            await client.until(step.add_done_callback)
            outcome = step.result()
            if isinstance(outcome, _Done):
                return cast(T, outcome.value)
            has_come = await _hear(client, *outcome)
        except asyncio.CancelledError, GeneratorExit:
            if take_back is not keep:
                step.cancel()  # one that has not begun would only be taken back, while others wait behind it
            given_up = client.threads.submit(_give_up, steps, step, take_back)
            client.taking_back.add(given_up)
            given_up.add_done_callback(client.taking_back.discard)
            raise


def after_taking_back[T](client: AsyncClient, steps: Steps[T]) -> Steps[T]:
    """The same steps, once nothing is left of the calls that have been cancelled until now."""
    earlier = list(client.taking_back)

    def later() -> Steps[T]:
        for each in earlier:
            each.exception()  # waits for it; it has begun before this did
        return (yield from steps)

    return later()


async def leave_block(kind: type[BaseException] | None, giving_back: Coroutine[Any, Any, object]) -> None:
    """For __aexit__().  After an error, which may be a timeout, a server that hangs is not waited for: it is done all the same."""
    try:
        async with asyncio.timeout(None if kind is None else ANSWER_S) as limit:
            await giving_back
    except TimeoutError:
        if not limit.expired():
            raise


async def until_back(client: AsyncClient) -> None:
    """Waits until a call may succeed, or the client is stopped."""
    await client.until(lambda wake: when_back(client.blocking, lambda: wake(None)))


def single[**P, T](function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> Steps[T]:
    """A call as the only step."""
    yield from ()
    return function(*args, **kwargs)


async def _hear(client: AsyncClient, news: News, timeout_s: float | None) -> bool:
    """False when there were no news in time."""
    try:
        async with asyncio.timeout(timeout_s):
            await client.until(news.when_set)
    except TimeoutError:
        return False
    return True


def _take_step(steps: Steps[Any], has_come: bool | None) -> tuple[News, float | None] | _Done:
    try:
        return steps.send(cast(bool, has_come))
    except StopIteration as done:
        return _Done(done.value)


def _give_up[T](steps: Steps[T], step: Future[Any], take_back: Callable[[T | None], object]) -> None:
    """What this raises nobody hears: then the end of the session takes back the rest."""
    # Waits for it; it has begun before this did.
    is_done = not step.cancelled() and step.exception() is None and isinstance(step.result(), _Done)
    steps.close()
    take_back(step.result().value if is_done else None)


def keep(value: object) -> None:
    """For go(): takes nothing back."""
