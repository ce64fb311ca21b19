"""The types of read_index.py for the compiler; what things mean stands there."""

from fastzk._core.apply.blocks cimport first_op
from fastzk._core.apply.machine cimport Machine
from fastzk.raft.peer cimport Peer
from fastzk.wire.ensemble cimport Forward

cdef long long _SYNC


cpdef question_of(Forward message)


cdef class ReadIndex:
    cdef object _node_id
    cdef Peer _peer
    cdef Machine _machine
    cdef object _world
    cdef object _life
    cdef long long _asked
    cdef long long _asked_ms
    cdef long long _asked_epoch
    cdef long long _answered
    cdef list _due

    cpdef ask(self, long long now_ms)
    cpdef bint on_question(self, sender, Forward message) except -1
    cpdef on_answer(self, number, index)
    cpdef tell(self)
