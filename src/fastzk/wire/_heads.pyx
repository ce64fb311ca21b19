"""The first parts of the messages that writes need, as ensemble.py has them: little-endian, with nothing between the fields."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t

cdef enum:
    APPEND = 3
    APPEND_REPLY = 4
    FORWARD = 5
    SYNCED = 11
    REJECTED = 1
    SOUND = 2
    PATIENT = 4


cdef packed struct append_t:
    uint8_t kind
    int64_t epoch
    int64_t previous_index
    int64_t previous_epoch
    int64_t committed_index
    int64_t probe


cdef packed struct reply_t:
    uint8_t kind
    uint8_t flags
    int64_t epoch
    int64_t index
    int64_t hint_index
    int64_t hint_epoch
    int64_t probe


cdef packed struct forward_t:
    uint8_t kind
    uint32_t count
    int64_t epoch


cdef packed struct synced_t:
    uint8_t kind
    uint8_t flags
    int64_t epoch
    int64_t index
    uint64_t directory


cdef class AppendHead:
    """What an APPEND says before its blocks."""


cpdef AppendHead unpack_append(bytes part):
    """Raises ValueError when it is no such part."""
    cdef const append_t *it = <const append_t *>PyBytes_AS_STRING(part)
    cdef AppendHead head = AppendHead.__new__(AppendHead)
    if PyBytes_GET_SIZE(part) != sizeof(append_t):
        raise ValueError(f"{len(part)} bytes, not {sizeof(append_t)}")
    if (it.epoch | it.previous_index | it.previous_epoch | it.committed_index | it.probe) < 0:
        raise ValueError("a number of more than 63 bits")
    head.epoch, head.previous_index, head.previous_epoch = it.epoch, it.previous_index, it.previous_epoch
    head.committed_index, head.probe = it.committed_index, it.probe
    return head


cpdef bytes pack_append(int64_t epoch, int64_t previous_index, int64_t previous_epoch, int64_t committed_index, int64_t probe):
    """Such a part."""
    cdef bytes part = PyBytes_FromStringAndSize(NULL, sizeof(append_t))
    cdef append_t *it = <append_t *>PyBytes_AS_STRING(part)
    it.kind = APPEND
    it.epoch, it.previous_index, it.previous_epoch = epoch, previous_index, previous_epoch
    it.committed_index, it.probe = committed_index, probe
    return part


cdef class ReplyHead:
    """All that an APPEND_REPLY says."""


cpdef ReplyHead unpack_reply(bytes part):
    """Raises ValueError when it is no such part."""
    cdef const reply_t *it = <const reply_t *>PyBytes_AS_STRING(part)
    cdef ReplyHead head = ReplyHead.__new__(ReplyHead)
    if PyBytes_GET_SIZE(part) != sizeof(reply_t):
        raise ValueError(f"{len(part)} bytes, not {sizeof(reply_t)}")
    if it.flags > (REJECTED | SOUND | PATIENT):
        raise ValueError(f"flags {it.flags:#x}")
    if (it.epoch | it.index | it.hint_index | it.hint_epoch | it.probe) < 0:
        raise ValueError("a number of more than 63 bits")
    head.is_rejected, head.is_sound, head.is_patient = it.flags & REJECTED != 0, it.flags & SOUND != 0, it.flags & PATIENT != 0
    head.epoch, head.index, head.probe = it.epoch, it.index, it.probe
    head.hint_index, head.hint_epoch = it.hint_index, it.hint_epoch
    return head


cpdef bytes pack_reply(bint is_rejected, bint is_sound, bint is_patient, int64_t epoch, int64_t index, int64_t hint_index,
                       int64_t hint_epoch, int64_t probe):
    """Such a part."""
    cdef bytes part = PyBytes_FromStringAndSize(NULL, sizeof(reply_t))
    cdef reply_t *it = <reply_t *>PyBytes_AS_STRING(part)
    it.kind = APPEND_REPLY
    it.flags = (REJECTED if is_rejected else 0) | (SOUND if is_sound else 0) | (PATIENT if is_patient else 0)
    it.epoch, it.index, it.hint_index, it.hint_epoch, it.probe = epoch, index, hint_index, hint_epoch, probe
    return part


cdef class SyncedHead:
    """All that a SYNCED says."""


cpdef SyncedHead unpack_synced(bytes part):
    """Raises ValueError when it is no such part."""
    cdef const synced_t *it = <const synced_t *>PyBytes_AS_STRING(part)
    cdef SyncedHead head = SyncedHead.__new__(SyncedHead)
    if PyBytes_GET_SIZE(part) != sizeof(synced_t):
        raise ValueError(f"{len(part)} bytes, not {sizeof(synced_t)}")
    if it.flags:
        raise ValueError(f"flags {it.flags:#x}")
    if (it.epoch | it.index) < 0:
        raise ValueError("a number of more than 63 bits")
    head.epoch, head.index, head.directory = it.epoch, it.index, it.directory
    return head


cpdef bytes pack_synced(int64_t epoch, int64_t index, uint64_t directory):
    """Such a part."""
    cdef bytes part = PyBytes_FromStringAndSize(NULL, sizeof(synced_t))
    cdef synced_t *it = <synced_t *>PyBytes_AS_STRING(part)
    it.kind, it.flags = SYNCED, 0
    it.epoch, it.index, it.directory = epoch, index, directory
    return part


cdef class ForwardHead:
    """What a FORWARD says before its entries."""


cpdef ForwardHead unpack_forward(bytes part):
    """Raises ValueError when it is no such part."""
    cdef const forward_t *it = <const forward_t *>PyBytes_AS_STRING(part)
    cdef ForwardHead head = ForwardHead.__new__(ForwardHead)
    if PyBytes_GET_SIZE(part) != sizeof(forward_t):
        raise ValueError(f"{len(part)} bytes, not {sizeof(forward_t)}")
    if it.epoch < 0:
        raise ValueError("a number of more than 63 bits")
    head.count, head.epoch = it.count, it.epoch
    return head


cpdef bytes pack_forward(uint32_t count, int64_t epoch):
    """Such a part."""
    cdef bytes part = PyBytes_FromStringAndSize(NULL, sizeof(forward_t))
    cdef forward_t *it = <forward_t *>PyBytes_AS_STRING(part)
    it.kind, it.count, it.epoch = FORWARD, count, epoch
    return part
