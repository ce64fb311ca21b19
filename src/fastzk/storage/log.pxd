"""The types of log.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport BlockInfo, check
from fastzk.raft.messages cimport Range
from fastzk.storage.segments cimport BlockIndex, End

cdef Py_ssize_t BLOCKS_IN_FLIGHT_MAX


cdef class Done:
    cdef public long long last_index
    cdef public long long epoch
    cdef public long long syncs
    cdef public long long sync_ns


cdef class SegmentLog:
    cdef readonly object disk
    cdef readonly str directory
    cdef readonly object cut
    cdef public End start
    cdef public End end
    cdef readonly list segments
    cdef readonly list unread
    cdef readonly BlockIndex blocks
    cdef readonly unsigned long long offset
    cdef readonly object files
    cdef object _membership_indexes

    cdef add(self, BlockInfo block, segment, offset)


cdef class LogWriter:
    cdef readonly SegmentLog log
    cdef readonly object _appender
    cdef bint _has_failed
    cdef bint _is_awaited
    cdef readonly End queued_end
    cdef readonly list _in_flight
    cdef list _held

    @cython.locals(entries=Range, block=BlockInfo, end=End)
    cpdef append(self, ranges)

    cpdef end_before(self, unsigned long long index)
    cpdef bint is_full(self) except -1
    cpdef bint is_appending(self) except -1
    cpdef set_awaited(self, bint is_awaited)

    @cython.locals(log=SegmentLog, done=Done, finished=list, number=Py_ssize_t)
    cpdef take_done(self)

    @cython.locals(payloads=list)
    cdef _release(self)
