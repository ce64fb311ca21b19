"""The types of quorum.py for the compiler; what things mean stands there."""

cimport cython


cdef class Quorum:
    cdef readonly tuple voters
    cdef tuple _groups

    @cython.locals(
        lowest="long long", highest="long long", value="long long", reached="long long", group=tuple, size=Py_ssize_t,
        count=Py_ssize_t)
    cpdef long long reached(self, dict values) except? -1
