"""A queue for each session; see waiting_reads.pxd.  There are none but for syncs, and clients that pipeline reads among writes."""

from fastzk._core.apply.worker_messages cimport answer_open, item_close, outbox_of
from fastzk._core.codes cimport ERR_OK, OPCODE_ATTACH_SESSION, OPCODE_CLOSE_SESSION, OPCODE_SYNC
from fastzk._core.memory.arena cimport arena_own
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, ITEM_READ, buffer_append, buffer_begin, buffer_clear, buffer_consume, buffer_free, buffer_live, item_t, ref_t,
    session_t)
from fastzk._core.memory.prefetch cimport AHEAD_MAX, ahead_apply
from fastzk._core.tree.namespace cimport session_find
from fastzk._core.tree.reads cimport READ_LOST, read_answer, read_decode, read_t
from libc.stdint cimport int32_t, uint32_t
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy


cdef inline uint32_t bucket_of(uint64_t session_id) noexcept nogil:
    return <uint32_t>((session_id * <uint64_t>0x9e3779b97f4a7c15) >> 56)


cdef inline uint32_t tail_of(const entry_t *read) noexcept nogil:
    """Bytes of its body that are not the request's."""
    return <uint32_t>read.attach_zxid if <uint32_t>read.attach_zxid <= read.body_size else 0


cdef inline bint is_stale(const entry_t *read, const session_t *session) noexcept nogil:
    """Whether its session speaks through another connection by now: the one that has asked is being closed."""
    cdef uint64_t attach_zxid = 0
    if session != NULL and tail_of(read) >= sizeof(attach_zxid):
        memcpy(&attach_zxid, read.body + read.body_size - sizeof(attach_zxid), sizeof(attach_zxid))
    return attach_zxid != 0 and attach_zxid < session.attach_zxid


cdef inline bint stands_behind(const entry_t *read, const session_t *session) noexcept nogil:
    """Whether a write that a read stands behind is not applied; the numbers may have gone round, but never half way."""
    return session != NULL and <int32_t>(<uint32_t>session.last_serial - <uint32_t>(read.attach_zxid >> 32)) < 0


cdef inline const session_t *session_of(arena_t *a, uint64_t session_id) noexcept nogil:
    """NULL: it is over, or known to its worker only.  Then nothing of it is in the log that a read could stand behind."""
    cdef ref_t ref = session_find(a, session_id)
    return <const session_t *>arena_own(a, ref) if ref else NULL


cdef inline waiting_queue_t **place_of(waiting_reads_t *waiting, uint64_t session_id) noexcept nogil:
    """What points to a session's queue; to NULL if it has none, and there one may be added."""
    cdef waiting_queue_t **place = &waiting.buckets[bucket_of(session_id)]
    while place[0] != NULL and place[0].session_id != session_id:
        place = &place[0].next
    return place


cdef waiting_queue_t *new_queue(waiting_reads_t *waiting, uint64_t session_id) noexcept nogil:
    cdef waiting_queue_t *queue = waiting.spare
    if queue != NULL:
        waiting.spare = queue.next
        waiting.spare_count -= 1
    else:
        queue = <waiting_queue_t *>calloc(1, sizeof(waiting_queue_t))
        FZ_ASSERT(queue != NULL)
    queue.next = NULL
    queue.session_id = session_id
    waiting.count += 1
    return queue


cdef void drop(waiting_reads_t *waiting, waiting_queue_t **place) noexcept nogil:
    """Takes a queue out, with whatever it holds."""
    cdef waiting_queue_t *queue = place[0]
    place[0], queue.next = queue.next, NULL
    waiting.count -= 1
    if queue.reads.capacity > WAITING_USUAL or waiting.spare_count == WAITING_SPARE_MAX:
        free_all(queue)
        return
    buffer_clear(&queue.reads)
    buffer_clear(&queue.questions)
    queue.next, waiting.spare = waiting.spare, queue
    waiting.spare_count += 1


cdef void waiting_take(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil:
    cdef waiting_queue_t **place = place_of(waiting, entry.session_id)
    cdef const session_t *session = session_of(a, entry.session_id)
    cdef uint64_t sync[2]
    if is_stale(entry, session):
        return
    if place[0] == NULL:
        if entry.op != OPCODE_SYNC and not stands_behind(entry, session):
            answer(a, out, entry)
            return
        place[0] = new_queue(waiting, entry.session_id)
    buffer_append(&place[0].reads, entry, entry.size)
    if entry.op == OPCODE_SYNC:
        sync[0], sync[1] = waiting.question, entry.session_id
        buffer_append(&place[0].questions, sync, sizeof(uint64_t))
        buffer_append(&waiting.syncs, sync, sizeof(sync))


cdef inline uint32_t take_due(waiting_queue_t *queue, const session_t *session, uint64_t question) noexcept nogil:
    """Takes reads from its front, AHEAD_MAX at most, and gives how many; their bytes stay until something is added."""
    cdef const entry_t *read
    cdef uint32_t count = 0
    while buffer_live(&queue.reads) and count < AHEAD_MAX:
        read = <const entry_t *>buffer_begin(&queue.reads)
        if stands_behind(read, session):
            break
        if read.op == OPCODE_SYNC:
            if (<const uint64_t *>buffer_begin(&queue.questions))[0] > question:
                break
            buffer_consume(&queue.questions, sizeof(uint64_t))
        buffer_consume(&queue.reads, read.size)
        count += 1
    return count


cdef void answer_due(waiting_reads_t *waiting, arena_t *a, outbox_t *out, uint64_t session_id, const session_t *session,
                     uint64_t question) noexcept nogil:
    """Answers reads of a session, in their order, up to the first that waits for a write, or for a later question than this."""
    cdef waiting_queue_t **place = place_of(waiting, session_id)
    cdef uint32_t _i, count = AHEAD_MAX
    cdef const entry_t *read
    if place[0] == NULL:
        return
    while count == AHEAD_MAX:
        read = <const entry_t *>buffer_begin(&place[0].reads)
        count = take_due(place[0], session, question)
        if count > 1:
            ahead_apply(a, read, count, NULL)
        for _i in range(count):
            answer(a, out, read)
            read = <const entry_t *>(<const char *>read + read.size)
    if not buffer_live(&place[0].reads):
        drop(waiting, place)


cdef void waiting_before(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil:
    cdef const session_t *session
    if entry.node_id != out.node_id or buffer_live(&waiting.syncs) == 0:
        return
    session = session_of(a, entry.session_id)
    if session != NULL and session.attach_zxid == entry.attach_zxid and session.last_serial + 1 == entry.serial:
        answer_due(waiting, a, out, entry.session_id, session, waiting.question)


cdef void waiting_after(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil:
    """Whoever asked for what waits is gone when the session is over, or speaks through another connection since this entry: an
    attach may also be an old one's repeat, which changes nothing, or one for a session that only a worker knows: it is refused."""
    cdef const session_t *session
    cdef waiting_queue_t **place
    if entry.node_id != out.node_id and entry.op != OPCODE_CLOSE_SESSION and entry.op != OPCODE_ATTACH_SESSION:
        return
    place = place_of(waiting, entry.session_id)
    if place[0] == NULL:
        return
    session = session_of(a, entry.session_id)
    if (session == NULL and entry.op == OPCODE_CLOSE_SESSION
            or session != NULL and session.attach_zxid == a.header.applied_zxid):
        drop(waiting, place)
    else:
        answer_due(waiting, a, out, entry.session_id, session, waiting.answered)


cdef void waiting_confirm(waiting_reads_t *waiting, arena_t *a, outbox_t *out, uint64_t question) noexcept nogil:
    cdef uint64_t sync[2]
    FZ_ASSERT(question < waiting.question)
    waiting.answered = max(waiting.answered, question)
    while buffer_live(&waiting.syncs):
        memcpy(sync, buffer_begin(&waiting.syncs), sizeof(sync))
        if sync[0] > question:
            return
        buffer_consume(&waiting.syncs, sizeof(sync))
        answer_due(waiting, a, out, sync[1], session_of(a, sync[1]), question)


cdef void answer(arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil:
    cdef buffer_t *items = outbox_of(out, entry)
    cdef uint32_t tail = tail_of(entry)
    cdef uint64_t zxid = a.header.applied_zxid
    cdef size_t place
    cdef read_t read
    cdef int err
    if items is NULL:
        return                                      # its worker is gone
    place = answer_open(items, ITEM_READ, zxid, entry, ERR_OK)
    if entry.op == OPCODE_SYNC:
        buffer_append(items, entry.body, entry.body_size - tail)
        item_close(items, place)
        return
    err = read_decode(&read, entry.op, entry.body, entry.body_size - tail)
    if err == ERR_OK:
        read.session_id = entry.session_id
        read.is_patient = False
        read.who.identities = entry.body + entry.body_size - tail
        read.who.size = tail - sizeof(uint64_t) if tail > sizeof(uint64_t) else 0
        err = read_answer(a, &read, items, &zxid)
        FZ_ASSERT(err != READ_LOST)                 # we are the writer, and are not writing
    (<item_t *>(items.data + place)).err = err
    item_close(items, place)


cdef void free_all(waiting_queue_t *queue) noexcept nogil:
    cdef waiting_queue_t *following
    while queue != NULL:
        following = queue.next
        buffer_free(&queue.reads)
        buffer_free(&queue.questions)
        free(queue)
        queue = following


cdef void waiting_free(waiting_reads_t *waiting) noexcept nogil:
    cdef int bucket
    for bucket in range(WAITING_BUCKETS):
        free_all(waiting.buckets[bucket])
        waiting.buckets[bucket] = NULL
    free_all(waiting.spare)
    waiting.spare = NULL
    buffer_free(&waiting.syncs)
    waiting.count = waiting.spare_count = 0
