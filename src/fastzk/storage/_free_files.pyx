"""Bodies of _free_files.pxd."""

from libc.errno cimport EAGAIN, errno
from libc.stdint cimport uint64_t
from libc.stdio cimport snprintf
from libc.string cimport memmove
from posix.stat cimport S_ISREG, fstat, struct_stat


cdef extern from "<signal.h>" nogil:
    enum:
        SIGURG

cdef extern from "<stdio.h>" nogil:
    int renameat(int from_directory, const char *old, int directory, const char *new)

cdef extern from "<fcntl.h>" nogil:
    enum:
        F_SETLEASE
        F_SETSIG
        F_UNLCK
        F_WRLCK
        O_CLOEXEC
        O_NOFOLLOW
        O_RDWR
    int fcntl(int fd, int command, ...)
    int openat(int directory, const char *path, int flags, ...)

cdef extern from "<unistd.h>" nogil:
    int c_close "close"(int fd)
    int unlinkat(int directory, const char *path, int flags)


cdef bint free_files_keep(free_files_t *files, const char *name, uint64_t segment) noexcept nogil:
    cdef char kept[NAME_ROOM]
    free_name(kept, segment)
    if files.count == FREE_FILES_MAX or renameat(files.directory_fd, name, files.directory_fd, kept) != 0:
        return False
    files.segments[files.count] = segment
    files.count += 1
    return True


cdef int free_files_take(free_files_t *files, char *name) noexcept nogil:
    cdef int fd
    while files.count:
        free_name(name, files.segments[0])
        files.count -= 1
        memmove(files.segments, files.segments + 1, <size_t>files.count * sizeof(uint64_t))
        fd = openat(files.directory_fd, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW)
        if fd >= 0:
            if is_unshared(fd):
                return fd
            c_close(fd)
        unlinkat(files.directory_fd, name, 0)
    return -1


cdef bint free_files_drop(free_files_t *files) noexcept nogil:
    cdef char name[NAME_ROOM]
    cdef bint had_any = files.count > 0
    while files.count:
        files.count -= 1
        free_name(name, files.segments[files.count])
        unlinkat(files.directory_fd, name, 0)       # what stays goes with the next start
    return had_any


cdef void free_name(char *name, uint64_t segment) noexcept nogil:
    snprintf(name, NAME_ROOM, "free.%016llx", <unsigned long long>segment)


cdef bint is_unshared(int fd) noexcept nogil:
    """Whether a file has one name, and no descriptor but this one: only then is a lease to write given (fcntl(2)).

    Where there are no leases nobody can tell the second."""
    cdef struct_stat found
    if fstat(fd, &found) != 0 or not S_ISREG(found.st_mode) or found.st_nlink != 1:
        return False
    if fcntl(fd, F_SETSIG, SIGURG) != 0:     # who opens it during the lease would else end this process, by SIGIO
        return False
    if fcntl(fd, F_SETLEASE, F_WRLCK) != 0:
        return errno != EAGAIN
    return fcntl(fd, F_SETLEASE, F_UNLCK) == 0
