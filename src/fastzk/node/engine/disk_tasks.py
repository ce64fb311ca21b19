"""What an engine has done beside its turns, because it waits for the disk: small files, snapshots that come and go.

    files.do(partial(members.save, text))           a failure ends the process
    files.do(partial(vote.save, 7, 3), then)        then(error) is called in the turn that finds it done

Rule: tasks are done in the order in which they were given, each by itself."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Protocol

from fastzk.storage.disk_thread import Task
from fastzk.storage.soundness import Soundness, SoundnessFile

Then = Callable[[Exception | None], None]


class TaskThread(Protocol):
    """storage/disk_thread.py, or a simulation."""

    @property
    def fd(self) -> int: ...
    def submit(self, task: Task) -> None: ...
    def take_done(self) -> list[Exception | None]: ...
    def close(self) -> None: ...


class DiskTasks:
    """One thread's tasks, and what is to follow them."""

    def __init__(self, thread: TaskThread) -> None:
        self._thread = thread
        self._waiting: deque[Then | None] = deque()
        # Whether anything is not done yet, or not known to be.
        self.is_busy = False

    @property
    def fd(self) -> int:
        """Written to when take_done() has something to do, or had."""
        return self._thread.fd

    def do(self, task: Task, then: Then | None = None) -> None:
        """Has a task done."""
        self._waiting.append(then)
        self.is_busy = True
        self._thread.submit(task)

    def take_done(self) -> None:
        """Goes on behind the tasks that are done.  Raises what one has raised that nothing was to follow."""
        for error in self._thread.take_done():
            then = self._waiting.popleft()
            self.is_busy = bool(self._waiting)
            if then is not None:
                then(error)
            elif error is not None:
                raise error

    def close(self) -> None:
        """Waits until all is done; of what was to follow only failures are told.  Raises a failure that nobody else hears."""
        self._thread.close()
        ended = [*zip(self._thread.take_done(), self._waiting, strict=True)]
        self._waiting.clear()
        self.is_busy = False
        for error, then in ended:
            if error is not None and then is not None:
                then(error)
            elif error is not None:
                raise error


class SoundnessBeside(SoundnessFile):
    """DATA/soundness, whose save() waits for nothing: `vouch` has it done, and holds back what rests on it until then."""

    def __init__(self, file: SoundnessFile, vouch: Callable[[Task], None]) -> None:
        self.path = file.path
        self._saved = file
        self._vouch = vouch

    def load(self) -> Soundness | None:
        return self._saved.load()

    def save(self, soundness: Soundness) -> None:
        self._vouch(partial(self._saved.save, soundness))
