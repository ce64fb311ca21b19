"""Adding to arrays by their memory: a method of Python's for each number of each block costs as much as taking the block."""

from cpython.array cimport array, extend_buffer
from libc.stdint cimport uint32_t, uint64_t


cpdef add_block(columns, uint64_t first_index, uint64_t first_zxid, uint64_t segment, uint32_t offset, uint32_t size):
    """Adds a block to BlockIndex's columns."""
    cdef array first_indexes, first_zxids, segments, offsets, sizes
    first_indexes, first_zxids, segments, offsets, sizes = columns
    extend_buffer(first_indexes, <char *>&first_index, 1)
    extend_buffer(first_zxids, <char *>&first_zxid, 1)
    extend_buffer(segments, <char *>&segment, 1)
    extend_buffer(offsets, <char *>&offset, 1)
    extend_buffer(sizes, <char *>&size, 1)
