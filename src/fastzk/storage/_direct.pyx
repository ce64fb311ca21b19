"""Bodies of _direct.pxd."""

from fastzk.storage._statfs cimport EXT4_SUPER_MAGIC, c_statfs, fstatfs
from libc.errno cimport EDQUOT, EINVAL, ENOMEM, ENOSPC, errno
from libc.stdint cimport int64_t, uint64_t
from libc.string cimport memcpy, memset
from posix.fcntl cimport F_SETFL, O_DIRECT, fcntl
from posix.unistd cimport pread, pwrite


cdef enum:
    USUAL_GAP_NS = 16000        # between two entries: 62,500 a second
    EXCESS_MIN = 16384          # a shorter burst is no load; twice as many are remembered, enough for a pause of a quarter second


cdef void direct_open(direct_t *direct, int directory_fd) noexcept nogil:
    cdef c_statfs found
    direct.is_possible = fstatfs(directory_fd, &found) == 0 and found.f_type == EXT4_SUPER_MAGIC


cdef bint direct_pays(direct_t *direct, uint64_t entries, uint64_t now_ns) noexcept nogil:
    direct.excess -= min(direct.excess, now_ns // USUAL_GAP_NS - direct.counted_ns // USUAL_GAP_NS)
    direct.excess = min(direct.excess + entries, <uint64_t>(2 * EXCESS_MIN))
    direct.counted_ns = now_ns
    return direct.is_possible and direct.excess >= EXCESS_MIN


cdef int direct_write(direct_t *direct, int fd, char *at, size_t size, uint64_t place) noexcept nogil:
    cdef size_t before = place % ALIGNMENT
    cdef size_t in_last = (place + size) % ALIGNMENT
    cdef size_t behind = (ALIGNMENT - in_last) % ALIGNMENT
    cdef int code
    if direct.end == place:
        memcpy(at - before, direct.last_page, before)
    elif pread(fd, at - before, before, <int64_t>(place - before)) != <ssize_t>before:
        return 0
    memset(at + size, 0, behind)
    code = write_pages(fd, at - before, before + size + behind, place - before)
    if code == EINVAL:      # as with data=journal
        direct.is_possible = False
    if code:
        return 0 if code in (EINVAL, ENOMEM, ENOSPC, EDQUOT) else -1
    memcpy(direct.last_page, at + size - in_last, in_last)
    direct.end = place + size
    return 1


cdef int write_pages(int fd, const char *at, size_t size, uint64_t place) noexcept nogil:
    """An errno, or 0.  One that stops early counts as a full disk: the usual way finds out."""
    cdef ssize_t written
    if fcntl(fd, F_SETFL, O_DIRECT) != 0:
        return EINVAL
    written = pwrite(fd, at, size, <int64_t>place)
    if fcntl(fd, F_SETFL, 0) != 0 or written < 0:
        return errno
    return 0 if <size_t>written == size else ENOSPC
