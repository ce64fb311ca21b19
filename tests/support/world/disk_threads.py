"""What works on a simulated node's disk beside its turns: the snapshot that is written, and tasks, each step in simulated time.

The third, the log thread, is tests/support/appender.py.  Rule: the power may go at any operation, and then the node is down."""

from collections import deque
from typing import TYPE_CHECKING

from fastzk.storage.disk_thread import Task
from fastzk.storage.snapshots import SnapshotJob
from support.disk import Stopped

if TYPE_CHECKING:
    from support.world.node import Host


class SimSnapshotRun:
    """A snapshot being written, step by step in simulated time."""

    def __init__(self, host: Host, job: SnapshotJob) -> None:
        self._host = host
        self._job = job
        self._life = host.life
        self.error: Exception | None = None
        self.is_done = False
        self.duration_ms = 0
        self._begun_us = host.world.heap.now_us
        self._plan(host.snapshot_us)

    def _plan(self, more_us: int = 0) -> None:
        self._host.world.heap.after(self._host.disk_time_us() + more_us, self._step)

    def _step(self) -> None:
        host = self._host
        if self.is_done or host.life != self._life or host.core is None:
            return
        before = host.disk.operations
        try:
            if self._job.step():
                self._plan()
                return
        except Stopped:
            host.power_gone("at an operation of its snapshot")
            return
        except (OSError, RuntimeError) as error:
            self.error = error
        finally:
            host.world.events += host.disk.operations - before
        self.is_done, self.duration_ms = True, (host.world.heap.now_us - self._begun_us) // 1000
        host.world.count("snapshot given up" if self.error else "snapshot written")
        host.plan_turn()

    def release(self) -> None:
        self._job.release()

    def stop(self) -> None:
        self._job.abort()
        self.is_done = True

    def wait(self, timeout_s: float | None = None) -> bool:
        return self.is_done


class SimTaskThread:
    """What waits for the disk, one task after the other, each as long as the world's disks take."""

    def __init__(self, host: Host) -> None:
        self.fd = -1
        self._host = host
        self._life = host.life
        self._tasks: deque[Task] = deque()
        self._done: list[Exception | None] = []

    def submit(self, task: Task) -> None:
        self._tasks.append(task)
        if len(self._tasks) == 1:
            self._plan()

    def take_done(self) -> list[Exception | None]:
        done, self._done = self._done, []
        return done

    def close(self) -> None:
        while self._tasks:
            self._do()

    def _plan(self) -> None:
        self._host.world.heap.after(self._host.disk_time_us(), self._step)

    def _step(self) -> None:
        host = self._host
        if host.life != self._life or host.core is None or not self._tasks:
            return
        if host.is_still():
            host.when_running(self._step)
            return
        before = host.disk.operations
        try:
            self._do()
        except Stopped:
            host.power_gone("at an operation of a small file")
            return
        finally:
            host.world.events += host.disk.operations - before
        host.plan_turn()
        if self._tasks:
            self._plan()

    def _do(self) -> None:
        error: Exception | None = None
        try:
            self._tasks[0]()
        except Stopped:
            raise
        except Exception as raised:  # whoever submitted it is told
            error = raised
        self._tasks.popleft()
        self._done.append(error)
