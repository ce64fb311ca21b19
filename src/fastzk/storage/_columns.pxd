"""The types of _columns.pyx for other modules."""

from libc.stdint cimport uint32_t, uint64_t


cpdef add_block(columns, uint64_t first_index, uint64_t first_zxid, uint64_t segment, uint32_t offset, uint32_t size)
