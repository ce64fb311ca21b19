"""Bodies of _stamps.pxd, and the same for Python."""

from cpython.bytearray cimport PyByteArray_AS_STRING, PyByteArray_FromStringAndSize
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from fastzk._core.memory.layout cimport FZ_ASSERT
from libc.stdint cimport uint64_t
from libc.string cimport memcpy, memmove, memset
from posix.uio cimport iovec


cdef uint64_t stamp_of(uint64_t first_index) noexcept nogil:
    cdef uint64_t mixed = (first_index ^ first_index >> 32) * 0x9e3779b97f4a7c15ull
    return (mixed ^ mixed >> 29) * 0xbf58476d1ce4e5b9ull | 1


cdef void stamp_parts(char *to, const iovec *parts, int count, uint64_t offset, uint64_t stamp) noexcept nogil:
    cdef size_t room = (SECTOR - stamped_place(offset) % SECTOR) % SECTOR
    cdef size_t left, size
    cdef const char *at
    cdef int i
    FZ_ASSERT(offset > 0)
    for i in range(count):
        at, left = <const char *>parts[i].iov_base, parts[i].iov_len
        while left:
            if room == 0:
                memcpy(to, &stamp, STAMP_SIZE)
                to, room = to + STAMP_SIZE, SECTOR_RECORDS
            size = min(left, room)
            memmove(to, at, size)       # of memcpy() the compiler makes a `rep movs` here, which is slower
            to, at, left, room = to + size, at + size, left - size, room - size


def stamp_for(uint64_t first_index):
    """The stamp of the segment that begins with this index."""
    return stamp_of(first_index)


def place_of(uint64_t offset):
    """Where in a file with stamps the records end that end at this offset."""
    return stamped_place(offset)


def offset_of(uint64_t place):
    """Where the records end that a file with stamps holds before this place."""
    return records_before(place)


cdef inline uint64_t records_before(uint64_t place) noexcept nogil:
    if place <= SECTOR:
        return place
    return place // SECTOR * SECTOR_RECORDS + max(place % SECTOR, <uint64_t>STAMP_SIZE)


def stamped(bytes records not None, uint64_t offset, uint64_t stamp):
    """What is written at place_of(offset) for records that are to stand at offset, behind the header."""
    cdef iovec part
    part.iov_base, part.iov_len = PyBytes_AS_STRING(records), <size_t>len(records)
    written = PyBytes_FromStringAndSize(NULL, <Py_ssize_t>(stamped_place(offset + part.iov_len) - stamped_place(offset)))
    stamp_parts(PyBytes_AS_STRING(written), &part, 1, offset, stamp)
    return written


def room_for_sectors(Py_ssize_t size):
    """A bytearray that holds anything: zeros, which a read writes over at once, would be a tenth of reading a log."""
    return PyByteArray_FromStringAndSize(NULL, size)


def unstamp(bytearray sectors not None, uint64_t place, uint64_t offset, uint64_t stamp, uint64_t former_stamp):
    """Makes what was read at `place`, where the sector of this offset begins, the records from there on; gives the offset up to
    which their sectors have this stamp.  In place: a second buffer would be fresh memory, which takes longer than all the rest.

    A sector of the file's former use gives zeros.  One of neither use gives other bytes than it has, so that no checksum holds, and
    zeros where it has them: that is what a sector is that was never written."""
    cdef char *to = PyByteArray_AS_STRING(sectors)
    cdef const char *sector = to
    cdef uint64_t end = max(records_before(place + <uint64_t>len(sectors)), offset)
    cdef size_t left = end - offset
    cdef size_t begin = stamped_place(offset + 1) - 1 - place
    cdef size_t size, i
    cdef uint64_t found = stamp
    cdef uint64_t stamped_to = end
    if place % SECTOR or begin >= SECTOR:
        raise ValueError(f"offset {offset} is not in the sector at {place}")
    while left:
        size = min(left, SECTOR - begin)
        if place:
            memcpy(&found, sector, STAMP_SIZE)
        if found != stamp:
            stamped_to = min(stamped_to, end - left)
        if found == stamp:
            memmove(to, sector + begin, size)
        elif found == former_stamp and former_stamp:
            memset(to, 0, size)
        else:
            for i in range(size):
                to[i] = <char>(<unsigned char>sector[begin + i] % 255 + 1 if sector[begin + i] else 0)
        sector, place, begin = sector + SECTOR, place + SECTOR, STAMP_SIZE
        to, left = to + size, left - size
    del sectors[end - offset:]
    return stamped_to
