"""The types of peer_links.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.transport._ack_sender cimport AckSender
from fastzk.transport._link_head cimport LinkHead, pack_head
from fastzk.transport._waiter cimport Waiter, monotonic_s
from fastzk.transport._zmtp cimport Connection
from fastzk.transport.dialer cimport Dialer
from fastzk.transport.inbound cimport Inbound

cdef Py_ssize_t HEAD_BYTES, HELD_BYTES_TOLD


cdef class Links:
    cdef readonly Waiter waiter
    cdef long long _node_id
    cdef unsigned long long _uid
    cdef public unsigned long long history
    cdef unsigned long long _heard_history
    cdef unsigned long long _incarnation
    cdef list _sequence
    cdef readonly AckSender acks
    cdef long long _prepared_for
    cdef dict _inbound
    cdef dict _named
    cdef dict _lost
    cdef dict _holes
    cdef readonly bint has_lost
    cdef readonly list found
    cdef LinkHead _head_heard
    cdef object _complaints
    cdef object _stranger_time
    cdef object _tls
    cdef set _knocked
    cdef dict _former
    cdef dict _foreign
    cdef dict _shut_out
    cdef list _listeners
    cdef dict _dialers
    cdef dict _callers
    cdef double _tend_due_s
    cdef double _look_due_s
    cdef double _crowded_until_s
    cdef double _crowded_told_s

    @cython.locals(dialer=Dialer, connection=Connection, sequence="unsigned long long")
    cpdef bint send(self, long long peer, parts) except -1
    cdef bytes _head(self, unsigned long long sequence)

    @cython.locals(dialer=Dialer, connection=Connection, sequence="unsigned long long")
    cpdef prepare(self, long long peer, bytes reply, size_t index_at, bint is_enough=*)

    @cython.locals(count="unsigned long long", sequence="unsigned long long")
    cpdef long long take_back(self) except -1

    @cython.locals(connection=Connection, sender="long long", now_s=double, messages=list, message=list, was_ready=bint)
    cpdef list receive(self, list ready)
    cpdef list take_lost(self)
    cpdef list take_holes(self)

    @cython.locals(dialer=Dialer, connection=Connection)
    cdef _tend(self, double now_s)
    cdef _end(self, Connection connection, double now_s)
    cdef bint _may_speak(self, Connection connection, long long sender) except -1

    @cython.locals(inbound=Inbound, head=LinkHead, sender="long long", history="unsigned long long", is_head=bint)
    cdef long long _accept(self, Connection connection, list message, double now_s) except -1

    @cython.locals(inbound=Inbound)
    cpdef unsigned long long directory(self, peer) except? 0

    @cython.locals(inbound=Inbound)
    cpdef bint knows_askers(self, peer) except -1

    @cython.locals(inbound=Inbound)
    cpdef bint knows_synced(self, peer) except -1
