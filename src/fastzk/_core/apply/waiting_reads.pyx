"""A table of lists; see waiting_reads.pxd.  It is empty but for syncs, and clients that pipeline reads among writes."""

from fastzk._core.apply.worker_messages cimport answer_open, item_close, outbox_of
from fastzk._core.codes cimport ERR_OK, OPCODE_ATTACH_SESSION, OPCODE_CLOSE_SESSION, OPCODE_SYNC
from fastzk._core.memory.arena cimport arena_own
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, ITEM_READ, buffer_append, buffer_begin, buffer_consume, buffer_free, buffer_live, item_t, ref_t, session_t)
from fastzk._core.tree.namespace cimport session_find
from fastzk._core.tree.reads cimport READ_LOST, read_answer, read_decode, read_t
from libc.stdint cimport int32_t, uint32_t
from libc.stdlib cimport free, malloc
from libc.string cimport memcpy


cdef inline uint32_t bucket_of(uint64_t session_id) noexcept nogil:
    return <uint32_t>((session_id * <uint64_t>0x9e3779b97f4a7c15) >> 56)


cdef inline const entry_t *entry_of(const waiting_read_t *read) noexcept nogil:
    return <const entry_t *>(read + 1)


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


cdef inline waiting_read_t *room_for(waiting_reads_t *waiting, const entry_t *entry) noexcept nogil:
    cdef size_t size = sizeof(waiting_read_t) + entry.size
    cdef waiting_read_t *read = waiting.spare
    if read != NULL and size <= WAITING_USUAL:
        waiting.spare = read.next
        waiting.spare_count -= 1
        return read
    read = <waiting_read_t *>malloc(max(size, <size_t>WAITING_USUAL))
    FZ_ASSERT(read != NULL)
    return read


cdef inline void give_back(waiting_reads_t *waiting, waiting_read_t *read) noexcept nogil:
    if sizeof(waiting_read_t) + entry_of(read).size > WAITING_USUAL or waiting.spare_count == WAITING_SPARE_MAX:
        free(read)
    else:
        read.next = waiting.spare
        waiting.spare = read
        waiting.spare_count += 1


cdef inline waiting_read_t *first_of(waiting_reads_t *waiting, uint64_t session_id, waiting_read_t **before) noexcept nogil:
    """The read of a session that has come first, and what stands before it in its bucket."""
    cdef waiting_read_t *read = waiting.first[bucket_of(session_id)]
    before[0] = NULL
    while read != NULL and entry_of(read).session_id != session_id:
        before[0] = read
        read = read.next
    return read


cdef void take_out(waiting_reads_t *waiting, waiting_read_t *before, waiting_read_t *read) noexcept nogil:
    cdef uint32_t bucket = bucket_of(entry_of(read).session_id)
    if before != NULL:
        before.next = read.next
    else:
        waiting.first[bucket] = read.next
    if waiting.last[bucket] == read:
        waiting.last[bucket] = before
    waiting.count -= 1


cdef void waiting_take(waiting_reads_t *waiting, arena_t *a, outbox_t *out, const entry_t *entry) noexcept nogil:
    cdef uint32_t bucket = bucket_of(entry.session_id)
    cdef const session_t *session = session_of(a, entry.session_id)
    cdef uint64_t sync[2]
    cdef waiting_read_t *read
    if is_stale(entry, session):
        return
    if (entry.op != OPCODE_SYNC and not stands_behind(entry, session)
            and (waiting.count == 0 or first_of(waiting, entry.session_id, &read) == NULL)):
        answer(a, out, entry)
        return
    read = room_for(waiting, entry)
    memcpy(read + 1, entry, entry.size)
    read.next = NULL
    read.question = 0
    if entry.op == OPCODE_SYNC:
        read.question = sync[0] = waiting.question
        sync[1] = entry.session_id
        buffer_append(&waiting.syncs, sync, sizeof(sync))
    if waiting.last[bucket] != NULL:
        waiting.last[bucket].next = read
    else:
        waiting.first[bucket] = read
    waiting.last[bucket] = read
    waiting.count += 1


cdef void answer_due(waiting_reads_t *waiting, arena_t *a, outbox_t *out, uint64_t session_id, const session_t *session,
                     uint64_t question) noexcept nogil:
    """Answers reads of a session, in their order, up to the first that waits for a write, or for a later question than this."""
    cdef waiting_read_t *before
    cdef waiting_read_t *read
    while True:
        read = first_of(waiting, session_id, &before)
        if read == NULL or stands_behind(entry_of(read), session) or read.question > question:
            return
        take_out(waiting, before, read)
        answer(a, out, entry_of(read))
        give_back(waiting, read)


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
    if waiting.first[bucket_of(entry.session_id)] == NULL:
        return
    if entry.node_id != out.node_id and entry.op != OPCODE_CLOSE_SESSION and entry.op != OPCODE_ATTACH_SESSION:
        return
    session = session_of(a, entry.session_id)
    if (session == NULL and entry.op == OPCODE_CLOSE_SESSION
            or session != NULL and session.attach_zxid == a.header.applied_zxid):
        drop(waiting, entry.session_id)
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


cdef void drop(waiting_reads_t *waiting, uint64_t session_id) noexcept nogil:
    cdef waiting_read_t *before
    cdef waiting_read_t *read
    while True:
        read = first_of(waiting, session_id, &before)
        if read == NULL:
            return
        take_out(waiting, before, read)
        give_back(waiting, read)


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


cdef void free_all(waiting_read_t *read) noexcept nogil:
    cdef waiting_read_t *following
    while read != NULL:
        following = read.next
        free(read)
        read = following


cdef void waiting_free(waiting_reads_t *waiting) noexcept nogil:
    cdef int bucket
    for bucket in range(WAITING_BUCKETS):
        free_all(waiting.first[bucket])
        waiting.first[bucket] = waiting.last[bucket] = NULL
    free_all(waiting.spare)
    waiting.spare = NULL
    buffer_free(&waiting.syncs)
    waiting.count = waiting.spare_count = 0
