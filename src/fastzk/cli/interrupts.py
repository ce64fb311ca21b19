"""Ctrl-C and the other signals that end a command, where Python would not hear them.

It drops what a handler raises in a function that runs while it lets go of an object: sys.unraisablehook is told, and a timer raises
it again a moment later, when that function is done.

It runs a handler only in the main thread, between two steps.  A signal that comes just before that thread begins to wait, or to
another thread, does not end the wait: so a thread hears of each by signal.set_wakeup_fd(), and wakes the main one."""

import os
import signal
import sys
import threading
import time
from types import FrameType
from typing import NoReturn

AGAIN_S = 0.02
# Not at once: a handler that is called with the exception of the one before still set ends in a SystemError.
WAKE_S = 0.2
INTERRUPTED = 130  # the exit code, as shells have it
_WAKING = signal.SIGURG  # harmless without a handler; and Python runs those of lower numbers first


class Ended(SystemExit):
    """A signal has told the command to end."""


def keep_interrupts() -> None:
    """To be called once, by the main thread."""
    sys.unraisablehook = _on_dropped


def end_on_signals() -> None:
    """SIGTERM and SIGHUP raise Ended, unless they are ignored.  To be called once, by the main thread.

    A session is closed on the way, so that nobody waits for its end: others may stand behind it in a queue for a lock."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, _on_end)
    _Waker().start()


def let_signals_end() -> None:
    """The command is done: from now on a signal ends the process at once, not with an exception that nobody is left to catch."""
    signal.setitimer(signal.ITIMER_REAL, 0)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) in (signal.default_int_handler, _on_end):
            signal.signal(number, signal.SIG_DFL)


def _on_end(number: int, frame: FrameType | None) -> NoReturn:
    raise Ended(128 + number)


class _Waker(threading.Thread):
    """Sees to it that the thread which makes it runs the handler of each signal."""

    def __init__(self) -> None:
        super().__init__(name="fastzk-signals", daemon=True)
        self._main_id = threading.get_ident()
        self._has_run = True
        self._heard, told = os.pipe()
        os.set_blocking(told, False)
        signal.signal(_WAKING, self._on_woken)
        signal.set_wakeup_fd(told, warn_on_full_buffer=False)

    def run(self) -> None:
        while numbers := os.read(self._heard, 256):
            self._has_run = set(numbers) == {_WAKING}
            while not self._has_run:
                time.sleep(WAKE_S)
                signal.pthread_kill(self._main_id, _WAKING)

    def _on_woken(self, number: int, frame: FrameType | None) -> None:
        self._has_run = True


def _on_dropped(dropped: sys.UnraisableHookArgs) -> None:
    error = dropped.exc_value
    if not isinstance(error, KeyboardInterrupt | Ended):  # which only the main thread gets
        sys.__unraisablehook__(dropped)
        return

    def again(number: int, frame: FrameType | None) -> NoReturn:
        raise error

    signal.signal(signal.SIGALRM, again)
    signal.setitimer(signal.ITIMER_REAL, AGAIN_S)
