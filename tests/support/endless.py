"""Ends a simulation in which code goes round for ever: simulated time stands still then, and no judge is asked."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

PROCESSOR_S_MAX = 60.0  # a seed of the usual length takes one or two
AGAIN_S = 0.01


class EndlessError(AssertionError):
    """The time is used up."""


@contextmanager
def ended_after(seconds: float = PROCESSOR_S_MAX) -> Iterator[None]:
    """Raises AssertionError where the main thread is, once it has used so much processor time and runs Python's code."""

    def end(number: int, frame: FrameType | None) -> None:
        raise EndlessError(f"endless: not done after {seconds:g} s of processor time")

    def on_dropped(dropped: sys.UnraisableHookArgs) -> None:  # by a finalizer, or a callback of the garbage collector
        if dropped.exc_type is EndlessError:
            signal.setitimer(signal.ITIMER_VIRTUAL, AGAIN_S)
        else:
            former_hook(dropped)

    former_hook, sys.unraisablehook = sys.unraisablehook, on_dropped
    former = signal.signal(signal.SIGVTALRM, end)
    signal.setitimer(signal.ITIMER_VIRTUAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, former)
        sys.unraisablehook = former_hook
