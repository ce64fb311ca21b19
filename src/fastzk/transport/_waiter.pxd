"""What the engine waits with; see _waiter.pyx."""


cdef class Waiter:
    cdef int epoll_fd
    cdef dict sources           # descriptor -> who is to be told; None for what only wakes

    cdef readonly long long now_ms      # monotonic, when the last wait ended
    cdef readonly long long wall_ms     # the wall clock then

    cpdef list wait_until(self, long long due_ms)
    cpdef list wait(self, int timeout_ms)
    cdef int change(self, int operation, int fd, int events) except -1


cpdef double monotonic_s() noexcept
