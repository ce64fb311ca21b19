"""The types of engine_status.py for the compiler; what things mean stands there."""


cdef class EngineStatus:
    cdef object _arena
    cdef object _asks
    cdef bint _is_socket_gone
    cdef object _page
    cdef readonly object loads
    cdef long long _ticks
    cdef long long _leader_since_ms
    cdef long long _proposals
    cdef long long _proposals_waited
    cdef long long _bytes_last
    cdef long long _bytes_min
    cdef long long _bytes_max
    cdef long long _syncs
    cdef long long _syncs_ns
    cdef object _elections
    cdef object _absences
    cdef object _node_id
    cdef bint _has_peers
    cdef long long _memory_limit
    cdef object _request_bytes_max
    cdef long long _first_committed
    cdef object _committed
    cdef object _logged
    cdef bint _is_disk_stalled
    cdef object _answering

    cpdef proposed(self, long long size, bint has_waited)
    cpdef synced(self, long long count, long long last_ns)
