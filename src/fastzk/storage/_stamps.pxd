"""Segments of version 2: each sector but the first begins with a stamp, the number of the use of the file that has written it.

    0        64                       512     520                    1024    1032
    | header | records                | stamp | records go on        | stamp | ...

So a file can be written over, and what its former use has left is known for that, sector by sector.  The offsets of records
count no stamps.  docs/internals/log-format.md is the contract."""

from libc.stdint cimport uint64_t
from posix.uio cimport iovec


cdef enum:
    SECTOR = 512
    STAMP_SIZE = 8
    SECTOR_RECORDS = 504        # bytes of a sector behind its stamp


cdef inline uint64_t stamped_place(uint64_t offset) noexcept nogil:
    """How long a file is whose records end at this offset; what follows is written there, a stamp first if a sector begins."""
    return offset if offset <= SECTOR else offset + (offset - STAMP_SIZE - 1) // SECTOR_RECORDS * STAMP_SIZE


# Of the segment that begins with this index.  Never 0; mixed, so that a changed byte does not make it another segment's.
cdef uint64_t stamp_of(uint64_t first_index) noexcept nogil
# Copies records that are to stand at offset as they are written from stamped_place(offset) on.
cdef void stamp_parts(char *to, const iovec *parts, int count, uint64_t offset, uint64_t stamp) noexcept nogil
