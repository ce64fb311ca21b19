"""The types of progress.py for the compiler; what things mean stands there."""

cimport cython


cdef class Progress:
    cdef public long long match_index
    cdef public long long counted_index
    cdef public unsigned long long directory
    cdef public long long had_index
    cdef public long long had_probe
    cdef public long long lost_index
    cdef public bint has_answered
    cdef public bint is_sound
    cdef public long long match_probe
    cdef public long long next_index
    cdef public bint is_probing
    cdef public bint is_paused
    cdef public bint is_behind
    cdef public bint is_heartbeat_due
    cdef public bint is_question_due
    cdef public long long heard_tick
    cdef public long long counted_tick
    cdef public long long counted_probe
    cdef public tuple leaving
    cdef public long long sent_committed_index
    cdef public long long offered_index
    cdef long long _offered_before
    cdef list _inflight
    cdef public long long inflight_bytes
    cdef public long long inflight_count

    cpdef probe(self, long long next_index)
    cpdef sent(self, long long last_index, long long size, long long count)
    cpdef had(self, long long index, long long probe)
    cpdef bint may_have_committed(self, long long index, long long probe) except -1
    cpdef heard(self, long long tick, long long probe, bint is_sound)

    @cython.locals(last_index="long long", size="long long", count="long long", is_news=bint)
    cpdef bint accepted(self, long long index, long long probe, bint is_sound) except -1
