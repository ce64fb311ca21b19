"""A log under full load goes to the disk directly (O_DIRECT), and not through the kernel's cache.

That spares a copy, and the pages to copy into.  But who reads that part of the log then waits for the disk, a start above all: so
it is done only while writes come so fast that the processors' time is what limits them.

Rule: the disk gets the same pages either way, and the same sync behind them.
Rule: only on ext4, which drops what readers have cached of a range both before and after it is written (fs/iomap/direct-io.c)."""

from libc.stdint cimport uint64_t


cdef enum:
    ALIGNMENT = 4096            # a page; no disk asks more of a direct write's place, size and memory


ctypedef struct direct_t:
    bint is_possible
    uint64_t excess             # entries that have lately come beyond a usual rate,
    uint64_t counted_ns         # as of then
    uint64_t end                # where in the file the last write has ended; 0: it was no direct one
    char last_page[ALIGNMENT]   # up to there


cdef void direct_open(direct_t *direct, int directory_fd) noexcept nogil
# Counts a batch; whether it is to be written directly.
cdef bint direct_pays(direct_t *direct, uint64_t entries, uint64_t now_ns) noexcept nogil
# Writes the pages that these bytes lie on: with what the file has before them, and zeros behind them.  `at` lies in its page
# of memory as `place` does in the file's, and all those pages are the caller's.
# 1: done; 0: it is to be written as usual; -1: failed, see errno.
cdef int direct_write(direct_t *direct, int fd, char *at, size_t size, uint64_t place) noexcept nogil
