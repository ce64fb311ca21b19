"""The types of peer.py for the compiler; what things mean stands there.

What peer.py offers to others under its own name has another name here: what the compiler knows, Python cannot import."""

cimport cython
from fastzk.raft.making cimport make_ready
from fastzk.raft.elector cimport Elector
from fastzk.raft.leader cimport Leader
from fastzk.raft.messages cimport Append as append_t
from fastzk.raft.messages cimport AppendReply as append_reply_t
from fastzk.raft.messages cimport Range as range_t
from fastzk.raft.messages cimport Synced as synced_t
from fastzk.raft.messages cimport check_message
from fastzk.raft.ready cimport Ready as ready_t
from fastzk.raft.ready cimport SoftState as soft_state_t


cdef class Peer(Elector):
    cdef long long _heartbeat_ticks
    cdef public bint is_patient
    cdef long long _saved_epoch
    cdef object _saved_vote
    cdef soft_state_t _soft
    cdef bint _is_stirred
    cdef readonly long long applied_index

    cpdef bint is_leading(self) except -1
    cpdef bint ends_with(self, range_t entries) except -1
    cpdef epoch_at(self, long long index)
    cpdef bint is_settled(self) except -1
    cpdef bint is_synced(self) except -1
    cpdef bint is_commit_late(self) except -1
    cpdef step(self, message)
    cpdef bint is_next(self, append_t message) except -1
    cpdef propose(self, long long count, payload)
    cdef Leader _proposing(self, long long count)
    cdef Leader _leading(self)
    cdef _forget_spare(self, long long bytes_max)
    cpdef synced(self, long long last_index, long long epoch, long long generation, bint is_told=*)
    cpdef append_reply_t reply_ahead(self)
    cpdef synced_t synced_ahead(self, node_id)
    cpdef bint is_commit_due(self) except -1
    cpdef bint is_sync_awaited(self) except -1
    cpdef ask(self, node_id, number)
    cpdef bint is_asked(self) except -1
    cpdef list take_answers(self)
    cpdef applied(self, long long index)

    @cython.locals(soft=soft_state_t, last=range_t, append=tuple, is_saved=bint, is_idle=bint)
    cpdef ready_t ready(self)
    cdef _resign_if_removed(self, Leader leader)
    cdef _on_append(self, append_t message)
    cdef _on_synced(self, synced_t message)
    cdef _reply_if_due(self)
    cdef _on_append_reply(self, append_reply_t reply)
