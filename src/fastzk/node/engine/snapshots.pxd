"""The types of snapshots.py for the compiler; what things mean stands there."""

from fastzk.raft.messages cimport Range


cdef class SnapshotPace:
    cdef readonly long long entries
    cdef readonly long long log_bytes
    cdef readonly long long blocks
    cdef readonly long long kept


cdef class Snapshots:
    cdef readonly object store
    cdef object _arena
    cdef object _machine
    cdef object _writer
    cdef SnapshotPace _pace
    cdef object _start
    cdef object _job
    cdef object _run
    cdef long long _entries
    cdef long long _bytes
    cdef long long _blocks
    cdef bint _is_purge_due
    cdef readonly long long newest_index
    cdef readonly long long written_count
    cdef long long _written_ms
    cdef long long _replaced_ms
    cdef long long _renewed_ms
    cdef long long _ended_ms
    cdef long long _thrifty_bytes
    cdef bint _is_urgent
    cdef long long _begun_bytes
    cdef long long _most_bytes
    cdef bint _has_shrunk
    cdef readonly bint has_failed
    cdef object _files
    cdef readonly set removed
    cdef set _held
    cdef set _met
    cdef long long _voter_count
    cdef bint _has_skipped

    cpdef bint is_due_after(self, Range batch) except -1
