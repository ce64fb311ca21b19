"""Bodies of _ahead.pxd."""

from libc.stdint cimport int64_t, uint64_t


cdef extern from "<fcntl.h>" nogil:
    enum:
        O_CLOEXEC
        O_RDWR
        O_TMPFILE
    int openat(int directory, const char *path, int flags, ...)
    int fallocate(int fd, int mode, int64_t offset, int64_t size)

cdef extern from "<unistd.h>" nogil:
    int c_close "close"(int fd)
    int fdatasync(int fd)
    ssize_t pwrite(int fd, const void *at, size_t size, int64_t offset)


cdef void ahead_open(ahead_t *ahead, int directory_fd, uint64_t file_size) noexcept nogil:
    ahead.directory_fd = directory_fd
    ahead.file_size = file_size


cdef uint64_t ahead_size(const ahead_t *ahead) noexcept nogil:
    return <uint64_t>ahead.count * ahead.file_size


cdef int ahead_write(ahead_t *ahead, const char *zeros, uint64_t size) noexcept nogil:
    if ahead.rest:
        ahead.rest -= 1
        return 0
    if ahead.count == AHEAD_FILES:
        return 0
    if ahead.fd < 0:
        ahead.fd = openat(ahead.directory_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0o600)
        ahead.written = 0
        if ahead.fd >= 0:
            # So it lies in one piece, if it can; it does as well without.
            fallocate(ahead.fd, 0, 0, <int64_t>ahead.file_size)
    size = min(size, ahead.file_size - ahead.written)
    if ahead.fd < 0 or pwrite(ahead.fd, zeros, size, <int64_t>ahead.written) != <ssize_t>size or fdatasync(ahead.fd) != 0:
        ahead_drop(ahead)
        ahead.rest = AHEAD_REST
        return 0
    ahead.written += size
    if ahead.written == ahead.file_size:
        ahead.ready[ahead.count] = ahead.fd
        ahead.count += 1
        ahead.fd = -1
    return 1


cdef int ahead_take(ahead_t *ahead) noexcept nogil:
    if ahead.count == 0:
        return -1
    ahead.count -= 1
    return ahead.ready[ahead.count]


cdef int ahead_drop(ahead_t *ahead) noexcept nogil:
    cdef int had_any = ahead.count > 0 or ahead.fd >= 0
    while ahead.count > 0:
        c_close(ahead_take(ahead))
    if ahead.fd >= 0:
        c_close(ahead.fd)
    ahead.fd = -1
    return had_any
