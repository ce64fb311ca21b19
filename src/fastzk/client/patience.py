"""Waiting for a quota of requests, for calls that make more of them than it allows at once.

Rule: a request that a quota has refused was not done, so any can be made again."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from fastzk.client.results import AsyncResult
from fastzk.errors import AuthFailedError, ConnectionClosedError, ConnectionLoss, SessionExpiredError, ThrottledOpError

# A refused request is made again so often, with such pauses: the least quota that allows any is one in a second.
THROTTLED_TRIES, THROTTLED_PAUSE_S = 100, 0.02
# Nobody knows whether a request was done that has failed so.
LOST = (ConnectionLoss, ConnectionClosedError, SessionExpiredError, AuthFailedError)

Wait = Callable[[AsyncResult[Any]], object]  # until a result is there; may raise


def patiently[**P, T](call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """What a call gives, as soon as a quota of requests allows it.  Raises ThrottledOpError when that allows none."""
    for _ in range(THROTTLED_TRIES):
        with suppress(ThrottledOpError):
            return call(*args, **kwargs)
        time.sleep(THROTTLED_PAUSE_S)
    return call(*args, **kwargs)


def admitted[T](
    first: AsyncResult[T], ask: Callable[..., AsyncResult[T]], *request: object, wait: Wait = AsyncResult.wait
) -> AsyncResult[T]:
    """The result of ask(*request), when it has come; a later one if a quota has refused it.  Raises as patiently()."""

    def ask_again() -> AsyncResult[T]:
        wait(result := ask(*request))
        if isinstance(result.exception, ThrottledOpError):
            raise result.exception
        return result

    wait(first)
    return patiently(ask_again) if isinstance(first.exception, ThrottledOpError) else first


def all_admitted[T](ask: Callable[..., AsyncResult[T]], requests: Sequence[tuple[object, ...]]) -> list[AsyncResult[T]]:
    """The same of many that need no order, which are under way together."""
    asked = [ask(*request) for request in requests]
    return [admitted(first, ask, *request) for first, request in zip(asked, requests, strict=True)]


def admitted_in_order[T](
    ask: Callable[..., AsyncResult[T]], requests: Sequence[tuple[object, ...]], wait: Wait
) -> Iterator[AsyncResult[T]]:
    """The same where one may need those before it: what fails behind one that was refused is asked for again, too."""
    is_overtaken = False
    for request, first in zip(requests, [ask(*request) for request in requests], strict=True):
        wait(first)
        is_repeated = is_overtaken and first.exception is not None and not isinstance(first.exception, LOST)
        is_overtaken |= isinstance(first.exception, ThrottledOpError)
        yield admitted(ask(*request) if is_repeated else first, ask, *request, wait=wait)
