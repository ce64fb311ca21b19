"""The types of segments.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport BlockInfo
from fastzk.storage._columns cimport add_block
from libc.stdint cimport uint32_t, uint64_t


cdef class End:
    cdef public unsigned long long last_index
    cdef public unsigned long long last_zxid
    cdef public long long last_time_ms
    cdef public unsigned long long last_checksum

    @cython.locals(end=End)
    cpdef End copy(self)
    cpdef why_not_next(self, BlockInfo block)
    cpdef advance(self, BlockInfo block)


cdef class BlockIndex:
    cdef readonly object first_index
    cdef readonly object first_zxid
    cdef readonly object segment
    cdef readonly object offset
    cdef readonly object size
    cdef tuple _columns

    cpdef append(self, uint64_t first_index, uint64_t first_zxid, uint64_t segment, uint32_t offset, uint32_t size)
