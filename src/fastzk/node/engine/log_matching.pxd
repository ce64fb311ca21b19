"""The types of log_matching.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport block_checksum, block_previous, check
from fastzk.raft.messages cimport Append, Range
from fastzk.raft.peer cimport Peer
from fastzk.raft.ready cimport Ready
from fastzk.storage.log cimport LogWriter
from fastzk.storage.segments cimport End


cdef class LogMatching:
    cdef Peer _peer
    cdef LogWriter _writer
    cdef long long _index
    cdef unsigned long long _zxid
    cdef unsigned long long _checksum

    cdef readonly Range ahead

    @cython.locals(entries=Range, end=End)
    cpdef append_ahead(self, Append message)

    @cython.locals(ahead=Range)
    cpdef take_back(self)

    @cython.locals(append=tuple)
    cpdef hand_over(self, Ready ready)
    cpdef handed(self)
    cpdef heard(self, Append message)

    @cython.locals(checksum="unsigned long long")
    cdef _taken(self, Range last)

    @cython.locals(
        entries=Range, ranges=tuple, place=Py_ssize_t, last_index="long long", before="long long", end=End,
        zxid="unsigned long long", checksum="unsigned long long", previous="unsigned long long", is_next=bint)
    cpdef bint check(self, Append message) except -1

    @cython.locals(end=End, checksum="unsigned long long")
    cdef _check_known(self, Append message, Range entries)
