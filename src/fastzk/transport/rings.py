"""What a node's engine and its workers share to talk: two rings for each place of a worker, and an eventfd for each process.

Rule: all of it is made before the first fork.  A worker that is started anew takes over its place's rings (_ring.pxd)."""

import os
from collections.abc import Sequence

from fastzk.frozen import frozen
from fastzk.storage.shm import create_shared, map_shared
from fastzk.transport._ring import BYTES, Ring


@frozen
class SharedRings:
    """Descriptors, inherited by the processes."""

    memory_fd: int
    engine_fd: int  # what wakes the engine
    worker_fds: Sequence[int]  # what wakes the worker of each place

    @classmethod
    def create(cls, places: int) -> SharedRings:
        """New ones, for so many workers.  Raises OSError."""
        memory_fd = create_shared("fastzk-rings", 2 * places * BYTES)
        wakers = [os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC) for _ in range(1 + places)]
        return cls(memory_fd, wakers[0], wakers[1:])

    def close(self) -> None:
        """Closes the descriptors; what is mapped stays."""
        for fd in (self.memory_fd, self.engine_fd, *self.worker_fds):
            os.close(fd)


def map_rings(memory_fd: int, engine_fd: int, worker_fd: int, place: int) -> tuple[Ring, Ring]:
    """(to the engine, to the worker) of one place.  Raises OSError."""
    memory = memoryview(map_shared(memory_fd, 2 * (place + 1) * BYTES, is_writable=True)).cast("c")
    up = Ring(memory[2 * place * BYTES :][:BYTES], reader_fd=engine_fd, writer_fd=worker_fd)
    down = Ring(memory[(2 * place + 1) * BYTES :][:BYTES], reader_fd=worker_fd, writer_fd=engine_fd)
    return up, down
