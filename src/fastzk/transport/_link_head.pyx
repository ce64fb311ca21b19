"""The head of each message between nodes, as peer_links.py has it: read into fields and made of them, without Python's numbers."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t


cdef packed struct head_t:
    uint16_t magic
    uint8_t version
    uint8_t abilities
    uint32_t sender
    uint64_t uid
    uint64_t history
    uint64_t incarnation
    uint64_t sequence


cdef enum:
    THE_MAGIC = 0x7a66          # "fz"
    THE_VERSION = 3
    KNOWS_ASKERS = 1            # of `abilities`: a VOTE_REPLY may say whom it is for (wire/ensemble.py)
    KNOWS_SYNCED = 2            # a SYNCED is read

HEAD_BYTES = sizeof(head_t)
MAGIC = THE_MAGIC
VERSION = THE_VERSION


cdef class LinkHead:
    """What the last head said."""

    cpdef bint take(self, bytes part) except -1:
        """Reads one; False when it is no head of this version."""
        cdef const head_t *it = <const head_t *>PyBytes_AS_STRING(part)
        if PyBytes_GET_SIZE(part) != sizeof(head_t):
            return False
        self.magic, self.version, self.sender = it.magic, it.version, it.sender
        self.uid, self.history, self.incarnation, self.sequence = it.uid, it.history, it.incarnation, it.sequence
        self.knows_askers = it.abilities & KNOWS_ASKERS != 0
        self.knows_synced = it.abilities & KNOWS_SYNCED != 0
        return it.magic == THE_MAGIC and it.version == THE_VERSION


cpdef bytes pack_head(long long sender, unsigned long long uid, unsigned long long history, unsigned long long incarnation,
                      unsigned long long sequence):
    """The head of a message."""
    cdef bytes head = PyBytes_FromStringAndSize(NULL, sizeof(head_t))
    cdef head_t *it = <head_t *>PyBytes_AS_STRING(head)
    it.magic, it.version, it.abilities, it.sender = THE_MAGIC, THE_VERSION, KNOWS_ASKERS | KNOWS_SYNCED, <uint32_t>sender
    it.uid, it.history, it.incarnation, it.sequence = uid, history, incarnation, sequence
    return head
