"""See _heads.pyx."""

from libc.stdint cimport int64_t, uint32_t, uint64_t


cdef class AppendHead:
    cdef readonly int64_t epoch
    cdef readonly int64_t previous_index
    cdef readonly int64_t previous_epoch
    cdef readonly int64_t committed_index
    cdef readonly int64_t probe


cdef class ReplyHead:
    cdef readonly bint is_rejected
    cdef readonly bint is_sound
    cdef readonly bint is_patient
    cdef readonly int64_t epoch
    cdef readonly int64_t index
    cdef readonly int64_t hint_index
    cdef readonly int64_t hint_epoch
    cdef readonly int64_t probe


cdef class SyncedHead:
    cdef readonly int64_t epoch
    cdef readonly int64_t index
    cdef readonly uint64_t directory


cdef class ForwardHead:
    cdef readonly uint32_t count
    cdef readonly int64_t epoch


cpdef AppendHead unpack_append(bytes part)
cpdef ReplyHead unpack_reply(bytes part)
cpdef SyncedHead unpack_synced(bytes part)
cpdef ForwardHead unpack_forward(bytes part)
cpdef bytes pack_append(int64_t epoch, int64_t previous_index, int64_t previous_epoch, int64_t committed_index, int64_t probe)
cpdef bytes pack_reply(bint is_rejected, bint is_sound, bint is_patient, int64_t epoch, int64_t index, int64_t hint_index,
                       int64_t hint_epoch, int64_t probe)
cpdef bytes pack_synced(int64_t epoch, int64_t index, uint64_t directory)
cpdef bytes pack_forward(uint32_t count, int64_t epoch)
