"""The types of engine.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.node.engine.core cimport NodeCore
from fastzk.node.engine.worker_links cimport WorkerLinks
from fastzk.transport._waiter cimport Waiter
from fastzk.transport.peer_links cimport Links
from fastzk.wire.ensemble cimport decode, encode


cdef class LinkedNodes:
    cdef readonly Links links
    cdef object _certificates


cdef class Engine:
    cdef object _config
    cdef object _ready_fd
    cdef bint _is_leaving
    cdef bint _is_ending
    cdef long long _handover_until_ms
    cdef bint _has_said_handed_over
    cdef bint _has_said_serving
    cdef bint _has_said_sound
    cdef WorkerLinks _workers
    cdef Waiter _waiter
    cdef LinkedNodes _nodes
    cdef object _first_start
    cdef object _tells
    cdef NodeCore _core
    cdef object _upgrade
    cdef object _huge_pages
    cdef object _empty_pages
    cdef object _preemption
    cdef long long _ticks
    cdef long long _touch_ms

    @cython.locals(core=NodeCore, links=Links, heard=list, ready=list)
    cdef _turn(self)

    @cython.locals(parts=list, foreign=tuple)
    cdef list _receive(self, Links links, list ready)
    cdef _hear_nodes(self, Links links, list heard)
    cdef _hear_workers(self)


cdef long long _monotonic_ms() except -1
