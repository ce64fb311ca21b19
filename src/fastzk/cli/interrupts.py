"""Ctrl-C, where Python would drop it: in a function that runs while it lets go of an object.

Method: sys.unraisablehook is told what was dropped; a timer raises it again a moment later, when that function is done."""

import signal
import sys

AGAIN_S = 0.02
INTERRUPTED = 130  # the exit code, as shells have it


def keep_interrupts() -> None:
    """To be called once, by the main thread."""
    sys.unraisablehook = _on_dropped


def _on_dropped(dropped: "sys.UnraisableHookArgs") -> None:
    if issubclass(dropped.exc_type, KeyboardInterrupt):  # which only the main thread gets
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        signal.setitimer(signal.ITIMER_REAL, AGAIN_S)
    else:
        sys.__unraisablehook__(dropped)
