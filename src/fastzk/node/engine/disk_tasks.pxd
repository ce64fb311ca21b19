"""The types of disk_tasks.py for the compiler; what things mean stands there."""


cdef class DiskTasks:
    cdef readonly object _thread
    cdef object _waiting
    cdef readonly bint is_busy
