"""The types of log_history.py for the compiler; what things mean stands there."""


cdef class LogHistory:
    cdef readonly unsigned long long checksum
    cdef readonly bint is_due
    cdef object _file
    cdef object _files
    cdef object _nodes
