"""The types of serving_state.py for the compiler; what things mean stands there."""

cdef long long STALE_MS_MAX, TOUCH_GRACE_MS


cdef class ServingState:
    cdef long long _bound_ms
    cdef long long _led_ms
    cdef long long _current_ms
    cdef readonly long long heard_committed_index
    cdef list _marks
    cdef long long _next_mark_ms
    cdef long long _applied_index
    cdef long long _progress_ms
    cdef long long _updated_ms
    cdef long long _woken_ms
    cdef readonly long long stood_ms
    cdef readonly long long resumed_ms
    cdef readonly bint is_serving
    cdef long long _wanted_index
    cdef readonly bint is_unheard
    cdef readonly bint is_stuck
    cdef readonly bint is_alone
    cdef readonly bint is_late

    cpdef on_committed(self, long long index, long long now_ms)
    cpdef on_leader(self, long long now_ms)
    cpdef on_message(self, long long now_ms)
    cpdef long long age_ms(self, long long now_ms) except? -1
    cpdef update(self, long long now_ms, bint has_leader, long long applied_index, bint is_epoch_applied)
