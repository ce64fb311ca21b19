"""The types of inbound.py for the compiler; what things mean stands there."""


cdef class Inbound:
    cdef readonly unsigned long long uid
    cdef public bint knows_askers
    cdef public bint knows_synced
    cdef readonly double heard_s
    cdef unsigned long long _successor
    cdef tuple _succession
    cdef unsigned long long _incarnation
    cdef unsigned long long _sequence
    cdef double _taken_s
    cdef list _retired
    cdef readonly unsigned long long named

    cpdef on_message(self, unsigned long long uid, unsigned long long incarnation, unsigned long long sequence, double now_s)
