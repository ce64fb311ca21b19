"""The types of proposing.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport first_op, seal, take_reconfigs
from fastzk.node.engine.gathering cimport Gathering
from fastzk.node.engine.pending_writes cimport Pending
from fastzk.raft.peer cimport Peer
from fastzk.state.log_clock cimport LogClock
from fastzk.storage.log cimport LogWriter

cdef long long GATHER_MS, _CLOCK


cdef class Proposing:
    cdef Peer _peer
    cdef LogWriter _writer
    cdef LogClock _clock
    cdef object _tells
    cdef readonly Pending pending
    cdef public bint is_held
    cdef Gathering _gathering
    cdef bint _has_waited
    cdef long long _now_ms
    cdef long long _wall_ms
    cdef long long _gathers_until_ms

    cpdef advance(self, long long now_ms, long long wall_ms)
    cpdef bint may_propose(self) except -1
    cdef bint _is_short(self) except -1
    cpdef bint on_commit(self) except -1
    cpdef bint is_gathering(self) except -1

    @cython.locals(is_due=bint)
    cpdef long long due_ms(self) except -1

    @cython.locals(entries=list, reconfigs=list, found=list, count="long long", batch_count="long long", rest_count="long long")
    cpdef tuple propose(self)
    cpdef propose_block(self, list entries, long long count)
    cpdef bytes seal(self, list entries, long long count, int kind=*)
