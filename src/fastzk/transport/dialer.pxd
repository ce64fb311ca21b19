"""The types of dialer.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.transport._zmtp cimport Connection


cdef class Dialer:
    cdef readonly object address
    cdef readonly Connection connection
    cdef readonly Connection successor
    cdef object _node_id
    cdef object _waiter
    cdef object _resolver
    cdef object _tls
    cdef object _lookup
    cdef object _tries
    cdef object _turn
    cdef double _missed_s
    cdef double _tell_s
    cdef str _told
    cdef double _called_s
    cdef double _due_s
    cdef bint _is_there
    cdef double _replace_s
    cdef bint _is_clear
    cdef bint _is_clear_next
    cdef double _tell_clear_s
    cdef bint _has_told_inside
    cdef bint _was_refused
    cdef bint _is_successor_refused

    @cython.locals(connection=Connection)
    cpdef tend(self, double now_s)
    cdef _replace(self, Connection connection, double now_s)
    cdef bint _is_outdated(self, Connection connection) except -1
