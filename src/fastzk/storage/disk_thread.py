"""The thread that does what waits for the disk, so that an engine never does: one task after the other, as they came.

    thread = DiskThread()
    thread.submit(partial(vote.save, 7, 3))
    thread.fd is written to: thread.take_done()     what each finished task has raised, oldest first

Rule: what a task touches is the thread's alone from its submit() until take_done() has told of it.
Rule: fd is written to after a task is done, when take_done() may have told of it: it wakes, and being readable says nothing."""

import collections
import contextlib
import os
import queue
import threading
from collections.abc import Callable

Task = Callable[[], object]

THREADS_ADVICE = "see how many processes and threads it may have (ulimit -u, TasksMax of systemd, a container's pids)"


class DiskThread:
    """It begins at once, since later there may be no thread left to have; and anew with a task after close()."""

    def __init__(self) -> None:
        self.fd = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        self._tasks: queue.SimpleQueue[Task | None] = queue.SimpleQueue()
        self._done: collections.deque[Exception | None] = collections.deque()
        self._thread: threading.Thread | None = self._begin()

    def _begin(self) -> threading.Thread:
        thread = threading.Thread(target=self._run, name="disk", daemon=True)
        thread.start()
        return thread

    def submit(self, task: Task) -> None:
        """Has a task done after those before it; never waits."""
        if self._thread is None:
            self._thread = self._begin()
        self._tasks.put(task)

    def take_done(self) -> list[Exception | None]:
        """Of each task that has ended since the last call what it raised, or None."""
        with contextlib.suppress(BlockingIOError):
            os.eventfd_read(self.fd)
        return [self._done.popleft() for _ in range(len(self._done))]

    def close(self) -> None:
        """Waits until all is done; take_done() still tells of it."""
        if self._thread is not None:
            self._tasks.put(None)
            self._thread.join()
            self._thread = None

    def _run(self) -> None:
        while (task := self._tasks.get()) is not None:
            error: Exception | None = None
            try:
                task()
            except Exception as raised:  # whoever submitted it is told
                error = raised
            self._done.append(error)
            os.eventfd_write(self.fd, 1)
