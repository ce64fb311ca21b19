"""The types of worker_links.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport has_answers
from fastzk.node.engine._link_head cimport Said, link_head, take_said
from fastzk.transport._ring cimport Ring

cdef Py_ssize_t MESSAGES_PER_TURN_MAX


cdef class NodeStatus:
    cdef readonly long long epoch
    cdef readonly long long leader_id
    cdef readonly long long role
    cdef readonly bint is_serving
    cdef readonly bint is_read_only


cdef class _Worker:
    cdef public long long place
    cdef public unsigned long long incarnation
    cdef public unsigned long long heard
    cdef public unsigned long long said


cdef class WorkerLinks:
    cdef public unsigned long long _incarnation
    cdef long long _lag_bytes_max
    cdef readonly dict _workers
    cdef readonly list numbers
    cdef list _changes
    cdef public bint has_hole
    cdef readonly int waker
    cdef list _from
    cdef readonly list _to

    @cython.locals(ring=Ring)
    cpdef bint may_sleep(self) except -1

    @cython.locals(ring=Ring, back=Ring, place=Py_ssize_t, worker=_Worker, said=Said)
    cpdef list receive(self)

    cpdef bint has_changes(self) except -1
    cpdef list take_changes(self)

    @cython.locals(worker=_Worker, ring=Ring)
    cpdef bint are_patient(self) except -1
    cpdef commit(self, number, bytes items, unsigned long long zxid)

    @cython.locals(worker=_Worker, ring=Ring)
    cpdef _send(self, number, int kind, bytes payload, unsigned long long zxid, unsigned long long round_, bint can_wait)
