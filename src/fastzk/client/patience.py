"""Waiting for a quota of requests, for calls that make more of them than it allows at once.

Rule: a request that a quota has refused was not done, so any can be made again."""

import time
from collections.abc import Callable
from contextlib import suppress
from typing import ParamSpec, TypeVar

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
