"""The types of settings.py for the compiler; what things mean stands there."""


cdef class Limits:
    cdef readonly long long window_bytes_max
    cdef readonly long long append_bytes_max
    cdef readonly long long probe_bytes_max
    cdef readonly long long inflight_bytes_max
    cdef readonly long long inflight_count_max
    cdef readonly long long uncommitted_bytes_max
    cdef readonly long long apply_bytes_max
    cdef readonly long long leave_ticks
    cdef readonly long long counter_max
    cdef readonly long long window_spare_bytes_max
