"""The types of messages.py for the compiler; what things mean stands there."""

cimport cython


cdef class Range:
    cdef readonly long long first_index
    cdef readonly long long last_index
    cdef readonly long long epoch
    cdef readonly long long first_zxid
    cdef readonly object payload
    cdef readonly object membership


cdef class Append:
    cdef readonly long long sender
    cdef readonly long long epoch
    cdef readonly long long previous_index
    cdef readonly long long previous_epoch
    cdef readonly tuple ranges
    cdef readonly long long committed_index
    cdef readonly long long probe


cdef class AppendReply:
    cdef readonly long long sender
    cdef readonly long long epoch
    cdef readonly bint is_rejected
    cdef readonly long long index
    cdef readonly long long hint_index
    cdef readonly long long hint_epoch
    cdef readonly long long probe
    cdef readonly bint is_sound
    cdef readonly bint is_patient
    cdef readonly unsigned long long directory


cdef class Synced:
    cdef readonly long long sender
    cdef readonly long long epoch
    cdef readonly long long index
    cdef readonly unsigned long long directory


cpdef check_message(message, long long receiver=*)
cdef _check_origin(long long sender, long long epoch, long long receiver)
cdef _check_synced(Synced message, long long receiver)
cdef _check_reply(AppendReply message, long long receiver)


@cython.locals(entries=Range, index="long long", epoch="long long", zxid="long long", last_zxid="long long", is_next=bint,
               is_epoch_kept=bint, is_epoch_begun=bint, is_inside=bint)
cdef _check_append(Append message, long long receiver)
