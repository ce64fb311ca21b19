"""The types of log.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.messages cimport Range

cdef int COUNTER_BITS, EVICTED_MAX, EVICTED_PART, RANGE_BYTES_OVERHEAD


cdef class RaftLog:
    cdef tuple _base
    cdef list _firsts
    cdef long long _handed_index
    cdef list _memberships
    cdef object _reader
    cdef object _truncate_after
    cdef list _window
    cdef long long _window_bytes
    cdef long long _window_bytes_max
    cdef readonly long long committed_index
    cdef readonly long long delivered_index
    cdef readonly long long generation
    cdef public object is_at_hand
    cdef readonly long long last_epoch
    cdef readonly long long last_index
    cdef readonly long long synced_index

    cdef long long _window_first(self) except -1

    @cython.locals(entries=Range, place=Py_ssize_t, looks=int)
    cdef Py_ssize_t _place(self, long long index) except -1

    cpdef bint is_end(self, long long index, long long epoch) except -1

    @cython.locals(entries=Range)
    cpdef epoch_at(self, long long index)

    cpdef bint would_wait(self, node_id, long long first_index, long long bytes_max) except -1

    @cython.locals(entries=Range, start=Py_ssize_t, end=Py_ssize_t, size="long long", window_first="long long")
    cpdef list read(self, long long first_index, long long bytes_max)

    @cython.locals(last=Range, previous="long long")
    cpdef append(self, Range entries)

    @cython.locals(entries=Range)
    cpdef truncate(self, long long index)
    cpdef bint synced(self, long long last_index, long long epoch, long long generation) except -1
    cpdef commit(self, long long index)

    @cython.locals(entries=Range)
    cpdef tuple take_unhanded(self)

    @cython.locals(first=Range, entries=Range, count=Py_ssize_t)
    cpdef tuple take_committed(self, long long bytes_max)

    cpdef forget_spare(self, long long bytes_max, long long index)

    @cython.locals(entries=Range, count=Py_ssize_t, target="long long")
    cdef _evict(self, long long bytes_max, long long edge)
