"""Ending what another thread does, as Ctrl-C ends what the main thread does.

Python has no way to end a thread from outside, but one to raise an exception in it: between two steps of its bytecode, so not
while it waits in the system or in a library of C, but as soon as it comes back.  One that waits in a recipe is woken.

Rule: it is raised once, and not after close()."""

import ctypes
import threading

from fastzk.recipes.waiting import wake


class Interrupted(BaseException):
    """Raised in a thread that is to end what it does.  As KeyboardInterrupt, it is no Exception that a loop would log and pass
    over."""


class Interruption:
    """Of the thread that makes this, from then until close()."""

    def __init__(self) -> None:
        self._thread_id = threading.get_ident()
        self._lock = threading.Lock()
        self._is_open = True
        # Interrupted was or will be raised, but for close().
        self.is_sent = False

    def send(self) -> None:
        """Raises Interrupted there."""
        with self._lock:
            if self._is_open and not self.is_sent:
                self.is_sent = True
                ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self._thread_id), ctypes.py_object(Interrupted))
                wake(self._thread_id)

    def close(self) -> None:
        """Nothing is raised from here on; until then it may be, here, too."""
        # One that was sent is raised when the lock is left, at the latest.
        with self._lock:
            self._is_open = False
