"""Files of segments that are needed no more, kept for the log to go on in.

To give one back holds up every sync on the disk for tens of milliseconds where the file system discards, and a new one takes more
time to fill than an old one to write over.  They are named free.<first index of what they were>; a start removes them.

Rule: only the log thread touches them, and nothing rests on them: one that is gone, or refuses, is done without.
Rule: a file that has another name, or that somebody has open, is never written over: it may be somebody's backup."""

from libc.stdint cimport uint64_t


cdef enum:
    FREE_FILES_MAX = 16
    NAME_ROOM = 32


ctypedef struct free_files_t:
    int directory_fd                    # lent
    uint64_t segments[FREE_FILES_MAX]   # what they were, oldest first
    int count


# Makes the file of this name, a segment's, one of them; the directory is still to be synced.  False: it is as it was.
cdef bint free_files_keep(free_files_t *files, const char *name, uint64_t segment) noexcept nogil
# Opens the oldest that is nobody else's, and gives its name; the caller renames or removes it.  -1: there is none.
cdef int free_files_take(free_files_t *files, char *name) noexcept nogil
# Gives all of them back to the disk; whether there were any.
cdef bint free_files_drop(free_files_t *files) noexcept nogil
