"""The types of follower.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.making cimport make_reply
from fastzk.raft.log cimport RaftLog
from fastzk.raft.messages cimport Append, AppendReply, Range


cdef class Follower:
    cdef long long _node_id
    cdef RaftLog _log
    cdef long long _floor_index
    cdef long long _matched_index
    cdef long long _heard_probe
    cdef long long _offered_index
    cdef public bint is_reply_due

    cpdef begin_epoch(self)

    @cython.locals(last=Range, matched_index="long long")
    cpdef on_message(self, Append message, bint is_sound)
    cpdef on_synced(self, long long index, long long epoch)

    @cython.locals(index="long long")
    cpdef maybe_commit(self, long long epoch)
    cpdef bint is_sync_awaited(self) except -1
    cpdef AppendReply reply(self, long long epoch, bint is_sound, bint is_patient)
    cpdef AppendReply reply_ahead(self, long long epoch, bint is_sound, bint is_patient)
    cdef _refusal(self, Append message, bint is_sound)
    cdef bint _holds(self, Append message, long long index, long long epoch) except -1

    @cython.locals(entries=Range)
    cdef bint _take(self, Append message) except -1
    cdef _difference(self, Append message, long long index, long long epoch)
