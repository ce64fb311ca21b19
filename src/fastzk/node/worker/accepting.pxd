"""New connections: taken, unless that would leave a worker no descriptors for its own files; or let go of.

Rule: the kernel gives out the lowest number that is free, so the highest ones are kept by letting no client have them.
Rule: the limit is asked for each time: an operator may change that of a process that runs (prlimit)."""

from fastzk.transport._linux cimport F_DUPFD_CLOEXEC, SOCK_CLOEXEC, SOCK_NONBLOCK, accept4, close, fcntl, sockaddr
from libc cimport errno
from posix.resource cimport RLIMIT_NOFILE, getrlimit, rlim_t, rlimit


cdef enum:
    KEPT_DESCRIPTORS = 16       # for the audit log, certificates and secrets that have changed, answers to four-letter words


cdef inline int accept_client(int listener, sockaddr *address, unsigned int *size) noexcept nogil:
    """As accept4(): -1 with errno, which is EMFILE where only those are left.  The client then stays in the queue."""
    cdef int lowest = fcntl(listener, F_DUPFD_CLOEXEC, 0)
    cdef rlimit limit
    if lowest < 0:
        return -1
    close(lowest)
    if getrlimit(RLIMIT_NOFILE, &limit) == 0 and <rlim_t>lowest + KEPT_DESCRIPTORS >= limit.rlim_cur:
        errno.errno = errno.EMFILE
        return -1
    return accept4(listener, address, size, SOCK_NONBLOCK | SOCK_CLOEXEC)


cdef inline int refuse_clients(int listener, int most) noexcept nogil:
    """Closes those that wait, for which it needs one free descriptor; gives how many."""
    cdef int fd, count
    for count in range(most):
        fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)
        if fd < 0:
            return count
        close(fd)
    return most
