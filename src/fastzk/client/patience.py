"""Waiting for a quota of requests, for calls that make more of them than it allows at once.

Rule: a request that a quota has refused was not done, so any can be made again."""

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import ParamSpec, TypeVar

from fastzk.client.results import AsyncResult
from fastzk.errors import ThrottledOpError

# A refused request is made again so often, with such pauses: the least quota that allows any is one in a second.
THROTTLED_TRIES, THROTTLED_PAUSE_S = 100, 0.02

_P = ParamSpec("_P")
_T = TypeVar("_T")


def patiently(call: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> _T:
    """What a call gives, as soon as a quota of requests allows it.  Raises ThrottledOpError when that allows none."""
    for _ in range(THROTTLED_TRIES):
        with suppress(ThrottledOpError):
            return call(*args, **kwargs)
        time.sleep(THROTTLED_PAUSE_S)
    return call(*args, **kwargs)


def admitted(first: AsyncResult[_T], ask: Callable[..., AsyncResult[_T]], *request: object) -> AsyncResult[_T]:
    """The result of ask(*request), when it has come; a later one if a quota has refused it.  Raises as patiently()."""
    first.wait()
    return patiently(answered, AsyncResult.wait, ask, *request) if isinstance(first.exception, ThrottledOpError) else first


def all_admitted(ask: Callable[..., AsyncResult[_T]], requests: Sequence[tuple[object, ...]]) -> list[AsyncResult[_T]]:
    """The same of many that need no order, which are under way together."""
    asked = [ask(*request) for request in requests]
    return [admitted(first, ask, *request) for first, request in zip(asked, requests, strict=True)]


def answered(wait: Callable[[AsyncResult[_T]], object], ask: Callable[..., AsyncResult[_T]], *request: object) -> AsyncResult[_T]:
    """Asks once, and waits.  Raises ThrottledOpError; other errors stay in the result."""
    result = ask(*request)
    wait(result)
    if isinstance(result.exception, ThrottledOpError):
        raise result.exception
    return result
