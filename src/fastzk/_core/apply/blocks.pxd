"""Entries and blocks: walking them without trusting a size.  Layout: layout.h; drawn in docs/internals/records.md."""

from fastzk._core.codes cimport PASSWORD_SIZE
from fastzk._core.memory.layout cimport block_t, entry_t
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t


cdef enum:
    # One block is one write of the log and one message between nodes; far above any batch, far below 32 bits.
    BLOCK_SIZE_MAX = 1 << 28
    CHECKED_FROM = 16           # a block's checksum covers it from here
    SESSION_BODY_MIN = 4 + PASSWORD_SIZE    # of a create or attach: int timeout_ms, the password; identities may follow


cdef class BlockInfo:           # what a block's head says, once all of it was checked
    cdef readonly uint64_t first_index
    cdef readonly uint64_t last_index
    cdef readonly uint64_t first_zxid
    cdef readonly uint64_t last_zxid
    cdef readonly int64_t time_ms
    cdef readonly uint64_t previous
    cdef readonly uint64_t checksum
    cdef readonly uint32_t count
    cdef readonly uint32_t size
    cdef readonly uint32_t kind


cpdef BlockInfo check(block)
cpdef bytes seal(list entries, uint32_t count, uint64_t first_index, uint64_t first_zxid, int64_t time_ms,
                 uint64_t previous, uint32_t kind=*)
cpdef int64_t count_entries(entries, node_id=*, worker=*, bint reads=*) except -1
cpdef tuple take_reconfigs(bytes entries, uint32_t count)
# Whether a worker is told more by these items than what has changed.
cpdef bint has_answers(bytes items) except -1
# The operation of the first of these entries.
cpdef int32_t first_op(bytes entries) except? 0
cpdef uint64_t block_checksum(block) except? 0
cpdef uint64_t block_previous(block) except? 0
# The entry at `at` if it lies before `end` with a head, body and zero padding that agree, else NULL.
cdef const entry_t *entry_see(const char *at, const char *end) noexcept nogil
# Entries in [at, at + size), or -1 when they are not entries, one after the other, to the end.
cdef int64_t entries_walk(const char *at, size_t size) noexcept nogil
# What keeps `size` bytes, the head's at least, from being a block, in a word or two; NULL if they are one.
# checksum: what that of these bytes is, from CHECKED_FROM on.
cdef const char *why_no_block(const block_t *head, size_t size, uint64_t checksum) noexcept nogil
