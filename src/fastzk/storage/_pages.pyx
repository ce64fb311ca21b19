"""What the kernel is asked about the pages of a mapping, and whether a file has others than those in memory; and files that are in
memory only.  Python has these only where the C library had them that it was built with, and that of uv and conda is old."""

from fastzk.storage._statfs cimport RAMFS_MAGIC, TMPFS_MAGIC, c_statfs, fstatfs
from libc.errno cimport EAGAIN, errno
from libc.stdlib cimport calloc, free


cdef extern from "<sys/mman.h>" nogil:
    int madvise(void *at, size_t size, int advice)
    int mincore(void *at, size_t size, unsigned char *found)

cdef extern from *:
    """
    #include <sys/syscall.h>
    #ifndef SYS_memfd_create            /* headers may be older than the kernel, too */
    #ifdef __x86_64__
    #define SYS_memfd_create 319
    #else
    #define SYS_memfd_create 279
    #endif
    #endif
    """
    const long SYS_memfd_create

cdef extern from *:
    """
    #include <malloc.h>
    #ifndef __GLIBC__                   /* others give back what is free without being asked */
    #define malloc_trim(kept) 0
    #define mallopt(what, value) 0
    #define M_ARENA_MAX 0
    #define M_MMAP_THRESHOLD 0
    #define M_TRIM_THRESHOLD 0
    #endif
    """
    const int M_ARENA_MAX, M_MMAP_THRESHOLD, M_TRIM_THRESHOLD
    int malloc_trim(size_t kept) nogil
    int mallopt(int what, int value) nogil

cdef extern from "<unistd.h>" nogil:
    long syscall(long number, const char *name, unsigned int flags)

cdef enum:
    MFD_CLOEXEC = 1
    MADV_REMOVE = 9
    MADV_POPULATE_WRITE = 23    # Linux 5.14
    MADV_COLLAPSE = 25          # Linux 6.1; the C library may be older
    PAGE = 4096                 # no page is smaller; of larger ones mincore() tells fewer
    HUGE_PAGE = 2 << 20
    MMAP_THRESHOLD_MAX = 32 << 20       # mallopt(3)


def memory_file(const char *name) -> int:
    """The descriptor of a new, empty file that is in memory only; the name is for people who look at /proc."""
    cdef long fd = syscall(SYS_memfd_create, name, MFD_CLOEXEC)
    if fd < 0:
        raise OSError(errno, "cannot make a file in memory")
    return fd


def address(const unsigned char[::1] region not None) -> int:
    """Where it begins."""
    return <size_t>&region[0]


def join(const unsigned char[::1] region not None, size_t begin, size_t end) -> int:
    """Has the kernel make huge pages of [begin, end), which other threads and processes go on using.  0, or the errno."""
    cdef int failed
    assert begin < end <= <size_t>region.shape[0]
    with nogil:
        failed = madvise(<void *>(&region[0] + begin), end - begin, MADV_COLLAPSE)
    return errno if failed else 0


def make_huge(const unsigned char[::1] region not None, size_t begin, size_t end) -> int:
    """Has the kernel make huge pages of [begin, end), multiples of their size, where little or nothing has been written yet; it may
    be written meanwhile, and then some stay as they are.  0, or the errno."""
    cdef int failed = 0
    cdef const unsigned char *at = &region[0] + begin
    assert begin < end <= <size_t>region.shape[0]
    with nogil:
        while at < &region[0] + end and failed in (0, EAGAIN):
            # It makes one only around a page that is there.
            failed = errno if madvise(<void *>(at + HUGE_PAGE - PAGE), PAGE, MADV_POPULATE_WRITE) else 0
            if not failed and madvise(<void *>at, HUGE_PAGE, MADV_COLLAPSE):
                failed = errno
            at += HUGE_PAGE
    return 0 if failed == EAGAIN else failed


def give_back(const unsigned char[::1] region not None, size_t begin, size_t end) -> int:
    """Gives the memory of [begin, end), whole pages of a file in memory, back to the system: they are zeros from now on, for all
    processes.  0, or the errno."""
    cdef int failed
    assert begin < end <= <size_t>region.shape[0]
    with nogil:
        failed = madvise(<void *>(&region[0] + begin), end - begin, MADV_REMOVE)
    return errno if failed else 0


def keep_one_heap() -> None:
    """Has all threads of this process use the same heap, from now on: each further one takes a megabyte."""
    mallopt(M_ARENA_MAX, 1)


def keep_freed(int size) -> None:
    """Has the heap keep so much of what is freed, until trim_heap(): else the system gets the pages of each large block back, and
    must clear them for the next."""
    mallopt(M_MMAP_THRESHOLD, min(size, <int>MMAP_THRESHOLD_MAX))
    mallopt(M_TRIM_THRESHOLD, size)


def trim_heap() -> None:
    """Gives free memory of the process's own heap back to the system."""
    malloc_trim(0)


def resident(const unsigned char[::1] region not None) -> int:
    """How many pages of a file's mapping are in memory."""
    cdef size_t count = (<size_t>region.shape[0] + PAGE - 1) // PAGE
    cdef size_t i, total = 0
    cdef unsigned char *found = <unsigned char *>calloc(count, 1)
    if found == NULL:
        raise MemoryError
    try:
        if mincore(<void *>&region[0], <size_t>region.shape[0], found) != 0:
            raise OSError(errno, "cannot ask which pages are in memory")
        for i in range(count):
            total += found[i] & 1
    finally:
        free(found)
    return total


def is_memory(int fd) -> bool:
    """Whether the file's file system keeps it nowhere else."""
    cdef c_statfs found
    if fstatfs(fd, &found) != 0:
        raise OSError(errno, "cannot ask for the file system")
    return <unsigned long>found.f_type in (<unsigned long>TMPFS_MAGIC, <unsigned long>RAMFS_MAGIC)
