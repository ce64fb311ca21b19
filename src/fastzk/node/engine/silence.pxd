"""The types of silence.py for the compiler; what things mean stands there."""


cdef class Silence:
    cdef dict _heard
    cdef readonly dict told

    cpdef bint heard(self, sender, long long now) except -1
    cpdef bint look(self, others, long long now) except -1
