"""The types of commit_notices.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.messages cimport Append

cdef long long EAGER_MS, NEWS_MS_MAX


cdef class Listener:
    cdef object node_id
    cdef Append news
    cdef bint is_patient
    cdef long long eager_until_ms


cdef class CommitNotices:
    cdef object _nodes
    cdef dict _listeners
    cdef readonly bint has_news
    cdef readonly long long due_ms

    cdef Listener _listener(self, node_id)
    cpdef on_message(self, node_id, bint is_patient)
    cpdef passed_on(self, node_id, long long now_ms)
    cpdef send(self, node_id, message)

    @cython.locals(older=Append)
    cdef _put(self, Listener listener, Append message)

    @cython.locals(listener=Listener)
    cpdef clear(self)

    @cython.locals(listener=Listener, news=Append, may_wait=bint)
    cpdef tell(self, long long now_ms, tuple members)
