"""Files of zeros for the log to go on in: it writes over them, which a disk does in half the time that a growing file takes.

They have no names, so whatever ends the process takes them away.  What is written when: docs/internals/log-format.md.

Rule: only the log thread touches them, and nothing rests on them: where a disk or file system refuses one, the log does without."""

from libc.stdint cimport uint64_t


cdef enum:
    AHEAD_FILES = 4
    AHEAD_REST = 60             # a minute of an idle log


ctypedef struct ahead_t:
    int directory_fd            # where they are to get names; lent
    uint64_t file_size          # of each
    int ready[AHEAD_FILES]      # whole, and on the disk
    int count                   # of these
    int fd                      # of the one that is being made; -1 = there is none
    uint64_t written            # so much of that
    int rest                    # after a refusal: so many times nothing is tried


# All zero but for ahead.fd, which is -1.
cdef void ahead_open(ahead_t *ahead, int directory_fd, uint64_t file_size) noexcept nogil
# Bytes of zeros that are ready.
cdef uint64_t ahead_size(const ahead_t *ahead) noexcept nogil
# Writes `size` bytes of zeros to the next of them.  0: there is nothing to do, or the disk refuses it; it is asked again
# later.
cdef int ahead_write(ahead_t *ahead, const char *zeros, uint64_t size) noexcept nogil
# A file that is ready; -1 = none is.  It is the caller's to close.
cdef int ahead_take(ahead_t *ahead) noexcept nogil
# Gives all of them back to the disk; whether there were any.
cdef int ahead_drop(ahead_t *ahead) noexcept nogil
