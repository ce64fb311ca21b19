"""The types of session_clock.py for the compiler; what things mean stands there."""

cdef long long SESSION_STEP_MS_MAX


cdef class SessionClock:
    cdef readonly object table
    cdef dict _over
    cdef set _missed
    cdef set _in_touch
    cdef long long _unheard_ms
    cdef long long _leave_ms
    cdef long long _led_ms
    cdef long long _epoch
    cdef long long _now_ms
    cdef readonly long long session_ms

    cpdef advance(self, long long now_ms)
    cpdef bint is_kept_in(self, long long epoch) except -1
    cpdef applied(self, long long epoch, changes, long long batch_epoch, machine)
