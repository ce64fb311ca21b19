"""The types of gathering.py for the compiler; what things mean stands there."""

cimport cython

cdef long long PAUSE_MS, SPAN_BLOCKS, WRITES_MAX


cdef class Span:
    cdef long long blocks
    cdef long long writes
    cdef long long took_ms
    cdef long long behind
    cdef long long crowded

    cdef double rate(self) except -1
    cdef bint is_as_fast(self, Span other) except -1
    cdef bint is_better(self, Span prompt) except -1


cdef class Gathering:
    cdef readonly long long wanted
    cdef long long _last_count
    cdef long long _last_ms
    cdef bint _does_pay
    cdef bint _is_trial
    cdef long long _repeats
    cdef long long _spans_left
    cdef Span _span
    cdef Span _waiting
    cdef Span _prompt

    cdef _forget(self)
    cdef bint _waits(self) except -1

    @cython.locals(going_round="long long")
    cpdef committed(self, long long pending_count)
    cpdef bint is_enough(self, long long pending_count) except -1

    @cython.locals(took_ms="long long", span=Span)
    cpdef proposed(self, long long count, long long now_ms)
    cdef _judge(self, Span span)
