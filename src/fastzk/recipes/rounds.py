"""Steps that nobody waits for, taken a moment later by one thread; there is none while nothing is put off.

Rule: a step neither waits nor raises."""

import os
import threading
import time
from collections.abc import Callable


class Rounds:
    """The steps of the next round, and the thread that sees to them.  It lives as long as its process."""

    def __init__(self, name: str, pause_s: float) -> None:
        """name: of the thread.  pause_s: before each round."""
        self._name, self._pause_s = name, pause_s
        self._forget()
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        """In a forked process: the steps are those of the one that it comes from, and so are thread and lock."""
        self._lock = threading.Lock()
        self._steps: list[Callable[[], object]] = []
        self._thread: threading.Thread | None = None

    def add(self, step: Callable[[], object]) -> None:
        """Has it taken with the next round."""
        with self._lock:
            self._steps.append(step)
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._run, name=self._name, daemon=True)
                self._thread.start()

    def _run(self) -> None:
        while True:
            time.sleep(self._pause_s)
            with self._lock:
                steps, self._steps = self._steps, []
                if not steps:
                    self._thread = None
                    return
            for step in steps:
                step()
