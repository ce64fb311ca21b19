"""How many more threads and file descriptors this process gets, found by taking them: other processes and its memory count, too.

It is compiled so that no Ctrl-C leaves any behind, and no library that patches Python's modules comes between."""

from libc.errno cimport EMFILE, ENFILE, errno
from posix.unistd cimport close, getpid, usleep


cdef extern from "<sys/eventfd.h>" nogil:
    const int EFD_CLOEXEC
    int eventfd(unsigned int count, int flags)


cdef extern from "<pthread.h>" nogil:
    ctypedef unsigned long pthread_t
    int pthread_create(pthread_t *thread, const void *attributes, void *(*run)(void *) noexcept nogil, void *argument)
    int pthread_join(pthread_t thread, void **result)


cdef extern from "<sys/syscall.h>" nogil:
    const long SYS_gettid, SYS_tgkill
    long syscall(long number, ...)


cdef enum:
    LOOK_US = 20
    LOOKS_MAX = 10000           # a debugger may keep a thread that has ended


def descriptors_left(int most) -> int:
    """Opens up to so many at the same time, of the kind that libzmq takes, and closes them.  Raises OSError."""
    cdef int fd, count = 0
    cdef list opened = []
    try:
        while count < most:
            fd = eventfd(0, EFD_CLOEXEC)
            if fd < 0:
                if errno in (EMFILE, ENFILE):
                    break
                raise OSError(errno, "a client needs the system call eventfd2, which is refused")
            opened.append(fd)
            count += 1
        return count
    finally:
        for fd in opened:
            close(fd)


def threads_left(int most) -> int:
    """Starts up to so many at the same time, and ends them; afterwards their places are free again."""
    cdef int missing = most
    with nogil:
        start_next(&missing)
    return most - missing


cdef void *start_next(void *counter) noexcept nogil:
    """Each thread starts another while some are missing, and outlives it.  Gives the kernel's number of this one."""
    cdef int *missing = <int *>counter
    cdef pthread_t thread
    cdef void *number
    if missing[0]:
        missing[0] -= 1
        if pthread_create(&thread, NULL, start_next, counter):
            missing[0] += 1
        else:
            pthread_join(thread, &number)
            await_gone(<long>number)
    return <void *>syscall(SYS_gettid)


cdef void await_gone(long number) noexcept nogil:
    """The kernel counts a thread for a moment after it was joined."""
    for _ in range(LOOKS_MAX):
        if syscall(SYS_tgkill, <long>getpid(), number, <long>0):
            return
        usleep(LOOK_US)
