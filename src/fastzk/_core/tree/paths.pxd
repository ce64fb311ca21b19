"""Which paths may name a znode, on UTF-8 bytes; and the cut between a path's parent and its name."""

from libc.stdint cimport int32_t, uint32_t, uint64_t
from libc.string cimport memcpy


cdef enum:
    PATH_SIZE_MAX = 4096        # bytes; a znode's path_size is 16 bits, and longer names are mistakes
    SUFFIX_SIZE_MAX = 11        # of a sequential name: ten digits, and a sign after 2^31 children


# The rules of ZooKeeper's client library and server.  With is_sequential the path is judged as if digits followed.
cdef bint path_is_valid(const char *path, size_t size, bint is_sequential) noexcept nogil
# Where the last slash is, or -1 (there is none, or a NUL byte, or the path is too long to be looked up).
cdef int32_t path_last_slash(const char *path, size_t size) noexcept nogil


cdef inline uint32_t path_parent_size(uint32_t last_slash) noexcept nogil:
    """Bytes of the parent's path: the root's is the slash itself."""
    return last_slash if last_slash else 1


cdef inline bint are_plain(const char *at) noexcept nogil:
    """Whether eight bytes are all allowed ASCII, and none a slash."""
    cdef uint64_t each = 0x0101010101010101ull
    cdef uint64_t word
    memcpy(&word, at, 8)
    # A byte's high bit, term by term: not ASCII, 7f, below 20, a slash.  Only such a byte carries into the next.
    return (word | (word + each) | (word - 0x20 * each) | ((word ^ 0x2f * each) - each)) & 0x80 * each == 0


cdef inline bint name_is_plain(const char *name, uint32_t size) noexcept nogil:
    """True only of a valid name, of one byte at least; not of all: it is of ASCII, and does not begin with a dot."""
    cdef uint32_t i
    if name[0] == c".":
        return False
    if size < 8:
        for i in range(size):
            if not 0x20 <= name[i] < 0x7f or name[i] == c"/":
                return False
        return True
    for i in range(0, size - 8, 8):
        if not are_plain(name + i):
            return False
    return are_plain(name + size - 8)
