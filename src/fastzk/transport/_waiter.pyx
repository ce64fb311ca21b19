"""What the engine's loop waits with: epoll, and who is to be told of each descriptor.

Rule: a descriptor is removed before it is closed, or its number would speak for the next one that gets it."""

cimport cython
from fastzk.transport._linux cimport (
    CLOCK_MONOTONIC, CLOCK_REALTIME, EPOLL_CLOEXEC, EPOLL_CTL_ADD, EPOLL_CTL_DEL, EPOLL_CTL_MOD, EPOLLET, EPOLLIN, EPOLLOUT,
    clock_gettime, close, epoll_change, epoll_create1, epoll_event, epoll_wait, monotonic_ms, timespec)
from libc.errno cimport EINTR, errno


cdef enum:
    EVENTS_MAX = 64             # of one wait; what is left is ready at the next


cpdef double monotonic_s() noexcept:
    """time.monotonic(), without Python."""
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC, &now)
    return now.tv_sec + now.tv_nsec * 1e-9


@cython.final
cdef class Waiter:
    """Waits for descriptors.  Raises OSError when epoll refuses."""

    def __cinit__(self):
        self.epoll_fd = epoll_create1(EPOLL_CLOEXEC)
        if self.epoll_fd < 0:
            raise OSError(errno, "epoll_create1 failed")
        self.sources = {}

    def __dealloc__(self):
        if self.epoll_fd >= 0:
            close(self.epoll_fd)

    def add(self, int fd, source not None) -> None:
        """From now on wait() gives `source` when there is something to read, or the descriptor has failed."""
        self.change(EPOLL_CTL_ADD, fd, EPOLLIN)
        self.sources[fd] = source

    def add_waker(self, int fd) -> None:
        """An eventfd that ends a wait each time it is written to, and is never told of."""
        self.change(EPOLL_CTL_ADD, fd, EPOLLIN | EPOLLET)
        self.sources[fd] = None

    def want_room(self, int fd, bint is_wanted) -> None:
        """Whether wait() is to give the source of `fd` also when there is room to write."""
        self.change(EPOLL_CTL_MOD, fd, EPOLLIN | EPOLLOUT if is_wanted else EPOLLIN)

    def remove(self, int fd) -> None:
        """Forgets a descriptor, which is still open.  Raises KeyError when it is none of these."""
        del self.sources[fd]
        self.change(EPOLL_CTL_DEL, fd, 0)

    cpdef list wait_until(self, long long due_ms):
        """wait(), until this monotonic time at the latest; then now_ms and wall_ms tell when that was."""
        cdef timespec wall
        cdef long long now_ms = monotonic_ms()
        cdef list ready = self.wait(<int>(due_ms - now_ms) if due_ms > now_ms else 0)
        self.now_ms = monotonic_ms()
        clock_gettime(CLOCK_REALTIME, &wall)
        self.wall_ms = wall.tv_sec * 1000 + wall.tv_nsec // 1_000_000
        return ready

    cpdef list wait(self, int timeout_ms):
        """The sources that have something, as soon as one has; none after `timeout_ms`, or when a signal has come."""
        cdef epoll_event events[EVENTS_MAX]
        cdef int count, i
        cdef list ready = []
        with nogil:
            count = epoll_wait(self.epoll_fd, events, EVENTS_MAX, timeout_ms)
        if count < 0 and errno != EINTR:
            raise OSError(errno, "epoll_wait failed")
        for i in range(count):
            source = self.sources[<int>events[i].data.u64]
            if source is not None:
                ready.append(source)
        return ready

    cdef int change(self, int operation, int fd, int events) except -1:
        if epoll_change(self.epoll_fd, operation, fd, events, fd) != 0:
            raise OSError(errno, f"epoll_ctl failed for descriptor {fd}")
        return 0
