"""See _link_head.pyx."""

from fastzk.transport._ring cimport Ring


cdef class Said:
    cdef readonly int kind
    cdef readonly int worker
    cdef readonly unsigned int count
    cdef readonly unsigned long long incarnation
    cdef readonly unsigned long long sequence
    cdef readonly unsigned long long round
    cdef readonly bytes payload


cpdef Said take_said(Ring ring)
cpdef bytes link_head(int kind, int worker, unsigned long long incarnation, unsigned long long sequence, unsigned long long zxid,
                      unsigned long long round_)
