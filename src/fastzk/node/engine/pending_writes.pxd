"""The types of pending_writes.py for the compiler; what things mean stands there."""

cdef long long BLOCK_BYTES_MAX


cdef class Pending:
    cdef list _batches
    cdef long long _bytes
    cdef long long _bytes_max
    cdef readonly long long count

    cpdef bint add(self, bytes entries, long long count, bint is_own=*) except -1
    cpdef list take_block(self)
    cpdef tuple take_joined(self)
    cpdef list take_all(self)
