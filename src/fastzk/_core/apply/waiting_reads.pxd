"""Reads that workers have handed over, and that the state machine answers at their place: between two writes of their session, or,
for a sync, once the ensemble has confirmed what was committed when it was asked.

    after       the number of the last write of its attachment that a read stands behind, its lower half (in the upper one of
                entry.attach_zxid)
    who         identities of who asks, and the zxid of his attachment, behind the request (the lower half says how many bytes)
    question    the engine asks the ensemble for all syncs that have come since it asked last (node/engine/read_index.py); when
                the answer is there, and all that it names is applied, they are answered

Rule: of one session the first come is the first answered, so a read behind a sync waits with it.
Rule: a sync stands before the next write of its session: that was proposed after the sync was asked for, so once it is committed
all is applied that the sync waits for.
Rule: a session that ends, or speaks through another connection, takes its reads with it: the connection that asked is closed.
One of those that comes later is dropped: it would wait for a write that never comes, and all of the new connection behind it."""

from fastzk._core.memory.arena cimport arena_t
from fastzk._core.memory.layout cimport buffer_t, entry_t
from fastzk._core.apply.worker_messages cimport outbox_t
from libc.stdint cimport uint64_t


cdef enum:
    WAITING_BUCKETS = 256
    WAITING_USUAL = 4096        # bytes of a session's reads, some thirty: a queue with no more room is used again
    WAITING_SPARE_MAX = 256     # so many are kept for that


cdef struct waiting_queue_t:    # of one session; never empty
    waiting_queue_t *next
    uint64_t session_id
    buffer_t reads              # entries, in the order in which they came
    buffer_t questions          # for each sync among them: which one it waits for


cdef struct waiting_reads_t:
    uint64_t count              # of queues
    uint64_t question           # the next one to the ensemble: for the syncs that come until it is asked
    uint64_t answered           # syncs of questions up to this one wait for nothing more
    buffer_t syncs              # (question, session id) of each that has come and is not known to be answered, oldest first
    waiting_queue_t *spare      # the one that was used last is the first, and still in the cache
    uint64_t spare_count
    waiting_queue_t *buckets[WAITING_BUCKETS]


# A worker hands over a read: it is answered now, or waits.
cdef void waiting_take(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil
# An entry is to be applied: syncs that stand before it are answered.
cdef void waiting_before(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil
# An entry was applied: what waited for just that is answered, as of its zxid.
cdef void waiting_after(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil
# All that was committed when this question was asked is applied.
cdef void waiting_confirm(waiting_reads_t *waiting, arena_t *a, outbox_t *out, uint64_t question) noexcept nogil
cdef void waiting_free(waiting_reads_t *waiting) noexcept nogil
