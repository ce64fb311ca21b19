"""The types of leader.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.making cimport make_append, make_range, make_synced
from fastzk.raft.log cimport RaftLog
from fastzk.raft.messages cimport AppendReply, Range, Synced
from fastzk.raft.progress cimport Progress
from fastzk.raft.quorum cimport Quorum
from fastzk.raft.settings cimport Limits

cdef int COUNTER_BITS


cdef class Leader:
    cdef long long _node_id
    cdef RaftLog _log
    cdef Limits _limits
    cdef dict _confirmed
    cdef readonly long long epoch
    cdef public long long counter
    cdef long long _tick
    cdef long long _probe
    cdef long long _uncommitted_bytes
    cdef list _uncommitted
    cdef readonly dict progress
    cdef dict _matched
    cdef readonly object transfer_to
    cdef long long _transfer_end_tick
    cdef bint _is_transfer_due
    cdef long long _opening_index
    cdef list _questions
    cdef set _partners
    cdef long long _membership_index
    cdef object _membership
    cdef Quorum _quorum

    @cython.locals(entries=Range)
    cpdef propose(self, long long count, payload, membership=*)

    @cython.locals(progress=Progress, is_named=bint, is_counted=bint)
    cpdef on_reply(self, AppendReply reply)

    @cython.locals(progress=Progress)
    cpdef bint is_sync_awaited(self) except -1

    @cython.locals(progress=Progress, matched=dict, index="long long", entries=Range)
    cpdef maybe_commit(self)

    @cython.locals(progress=Progress, least="long long")
    cpdef long long least_matched(self) except -1

    @cython.locals(progress=Progress, last_index="long long")
    cpdef Synced synced_ahead(self, other)
    cpdef bint is_asked(self) except -1

    @cython.locals(progress=Progress, offered_index="long long")
    cpdef ask(self, node_id, number)

    @cython.locals(progress=Progress)
    cpdef list take_answers(self)

    @cython.locals(progress=Progress, first=Range, is_sent=bint, is_news=bint, bytes_max="long long")
    cpdef pump(self, list outbox)
    cdef bint _may_send(self, Progress progress) except -1

    @cython.locals(entries=Range, last_index="long long", size="long long")
    cdef _send(self, other, Progress progress, tuple ranges, list outbox)
