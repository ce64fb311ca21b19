"""An event that outlives a Ctrl-C.

threading.Event takes and leaves its lock in functions of Python.  An exception that is raised between two of their steps leaves it
taken, and the next thread that sets the event waits for ever.  `with` on a plain lock has no such moment."""

import threading


def seconds_for_lock(timeout: float | None) -> float:
    """A timeout as a lock's acquire() takes it, which refuses an infinite one."""
    return -1 if timeout is None or timeout > threading.TIMEOUT_MAX else max(0.0, timeout)


class Flag(threading.Event):
    """As threading.Event, whose type callers know."""

    def __init__(self) -> None:
        super().__init__()
        self._is_set = False
        self._guard = threading.Lock()
        # One for each thread that waits, taken until it is woken.
        self._waiters: set[threading.Lock] = set()

    def is_set(self) -> bool:
        """True from set() to clear()."""
        return self._is_set

    def set(self) -> None:
        """Wakes all who wait."""
        with self._guard:
            self._is_set = True
            for waiter in self._waiters:
                if waiter.locked():
                    waiter.release()

    def clear(self) -> None:
        """From now on wait() waits."""
        self._is_set = False

    def wait(self, timeout: float | None = None) -> bool:
        """False when it was not set within so many seconds."""
        waiter = threading.Lock()
        waiter.acquire()
        try:
            with self._guard:
                if self._is_set:
                    return True
                self._waiters.add(waiter)
            return waiter.acquire(timeout=seconds_for_lock(timeout))
        finally:
            with self._guard:
                self._waiters.discard(waiter)
