"""The types of commit_notices.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.making cimport make_synced
from fastzk.raft.messages cimport Append, AppendReply, Synced
from fastzk.raft.peer cimport Peer

cdef long long EAGER_MS, NEWS_MS_MAX, SEVERAL


cdef class Listener:
    cdef object node_id
    cdef Append news
    cdef bint is_patient
    cdef long long eager_until_ms
    cdef long long synced_index
    cdef long long told_index


cdef class CommitNotices:
    cdef object _nodes
    cdef dict _listeners
    cdef readonly bint has_news
    cdef readonly long long due_ms
    cdef long long _next_origin
    cdef long long _origin

    cdef Listener _listener(self, node_id)

    @cython.locals(listener=Listener)
    cpdef on_message(self, node_id, AppendReply reply)
    cpdef passed_on(self, long long node_id, long long now_ms)

    @cython.locals(node_id="long long")
    cpdef proposed(self)

    @cython.locals(synced=Synced)
    cpdef bint prepare(self, Peer peer, bint is_synced, long long now_ms) except -1

    @cython.locals(listener=Listener, synced=Synced, index="long long")
    cdef _tell_synced(self, Peer peer, long long now_ms)
    cpdef told(self, long long index)
    cpdef send(self, node_id, message)

    @cython.locals(older=Append)
    cdef _put(self, Listener listener, Append message)

    @cython.locals(listener=Listener)
    cpdef clear(self)

    @cython.locals(listener=Listener, news=Append, is_known=bint, may_wait=bint)
    cpdef tell(self, long long now_ms, tuple members)
