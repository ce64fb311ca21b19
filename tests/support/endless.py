"""Ends a simulation in which code goes round for ever: simulated time stands still then, and no judge is asked."""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

PROCESSOR_S_MAX = 60.0  # a seed of the usual length takes one or two


@contextmanager
def ended_after(seconds: float = PROCESSOR_S_MAX) -> Iterator[None]:
    """Raises AssertionError where the main thread is, once it has used so much processor time and runs Python's code."""

    def end(number: int, frame: FrameType | None) -> None:
        raise AssertionError(f"endless: not done after {seconds:g} s of processor time")

    former = signal.signal(signal.SIGVTALRM, end)
    signal.setitimer(signal.ITIMER_VIRTUAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, former)
