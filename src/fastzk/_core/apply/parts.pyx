"""Large writes in parts: what has come of one is kept, with its session, until the write itself comes.

    part   -21   bytes
    whole  -22   i32 op | the beginning of the request's body, which the parts go on with, in their order

    header.gathered -> gathered_t of a session -> that of another...
                          first -> piece_t -> piece_t...

Theory: each is an entry like any other, with a number of its session's; so what repeats, overtakes or gets lost is told as it is
for all writes, and others' writes go in between.  A new attachment and the session's end drop what has come.

Rule: parts count, while they are there, where it is judged whether there is room for more (capacity.pxd).  If there is none nothing
of the write is kept, and it fails with SystemError."""

from fastzk._core.apply.creates cimport create_is
from fastzk._core.apply.late_entries cimport past_rules, rules_hold
from fastzk._core.apply.operation cimport write_end
from fastzk._core.apply.worker_messages cimport answer_open, item_close, item_t, outbox_of
from fastzk._core.codes cimport ERR_MARSHALLING, ERR_OK, ERR_SYSTEM, OPCODE_SET_DATA, OPERATION_WRITE, operation_kind
from fastzk._core.jute cimport jute_bytes, jute_int, jute_over, jute_t
from fastzk._core.memory.allocator cimport arena_alloc, arena_free
from fastzk._core.memory.arena cimport arena_change, arena_change_header, arena_own, arena_write_begin, arena_write_end
from fastzk._core.memory.capacity cimport room_is_left_for_parts
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, ITEM_RESULT, buffer_append, buffer_room, gathered_t, large_t, padded8, piece_t, span_t)
from fastzk._core.tree.large_data cimport ONE_BLOCK_MAX, large_add, large_free, large_new
from libc.stdint cimport int32_t
from libc.string cimport memcpy, memset


cdef enum:
    WRITE_SIZE_MAX = 1 << 26    # of a write's body
    RULES_WITH_PARTS = 3


cdef bint parts_are_known(arena_t *a) noexcept nogil:
    return rules_hold(a, RULES_WITH_PARTS)


cdef ref_t find(arena_t *a, uint64_t session_id, ref_t *before) noexcept nogil:
    """What a session has sent, or 0; and what stands before it, or would."""
    cdef ref_t ref = a.header.gathered
    before[0] = 0
    while ref and (<const gathered_t *>arena_own(a, ref)).session_id != session_id:
        before[0] = ref
        ref = (<const gathered_t *>arena_own(a, ref)).next
    return ref


cdef int part_apply(arena_t *a, outbox_t *out, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
    cdef buffer_t *items = outbox_of(out, entry)
    cdef bint is_kept
    cdef size_t place
    arena_write_begin(a)
    if entry.body_size and past_rules(a) >= RULES_WITH_PARTS:
        is_kept = parts_keep(a, entry.session_id, entry.body, entry.body_size, not room_is_left_for_parts(a, entry.body_size))
        FZ_ASSERT(is_kept)                          # there was room by what the tree holds
    write_end(a, session, entry, now)
    if items is not NULL:
        place = answer_open(items, ITEM_RESULT, now.zxid, entry, ERR_OK)
        (<item_t *>(items.data + place)).event = RESULT_OF_PART
        item_close(items, place)
    return ERR_OK


cdef bint parts_keep(arena_t *a, uint64_t session_id, const char *data, uint32_t size, bint is_refused) noexcept nogil:
    cdef ref_t before
    cdef ref_t ref = find(a, session_id, &before)
    cdef gathered_t *gathered
    cdef piece_t *piece
    cdef ref_t part
    if ref == 0:
        ref = arena_alloc(a, sizeof(gathered_t))
        if ref == 0:
            return False
        gathered = <gathered_t *>arena_change(a, ref, sizeof(gathered_t))
        memset(gathered, 0, sizeof(gathered_t))
        gathered.session_id = session_id
        if before:
            (<gathered_t *>arena_change(a, before, sizeof(gathered_t))).next = ref
        else:
            arena_change_header(a).gathered = ref
    gathered = <gathered_t *>arena_change(a, ref, sizeof(gathered_t))
    if is_refused or gathered.is_refused or gathered.size + size > WRITE_SIZE_MAX:
        free_pieces(a, gathered)
        gathered.is_refused = 1
        return True
    part = arena_alloc(a, sizeof(piece_t) + size)
    if part == 0:
        return False
    piece = <piece_t *>arena_change(a, part, sizeof(piece_t) + size)
    piece.next = 0
    piece.size = size
    memcpy(piece.bytes, data, size)
    if gathered.last:
        (<piece_t *>arena_change(a, gathered.last, sizeof(piece_t))).next = part
    else:
        gathered.first = part
    gathered.last = part
    gathered.size += size
    arena_change_header(a).gathered_bytes += size
    return True


cdef void free_pieces(arena_t *a, gathered_t *gathered) noexcept nogil:
    cdef const piece_t *piece
    cdef ref_t ref = gathered.first
    cdef ref_t following
    while ref:
        piece = <const piece_t *>arena_own(a, ref)
        following = piece.next
        arena_free(a, ref, sizeof(piece_t) + piece.size)
        ref = following
    arena_change_header(a).gathered_bytes -= gathered.size
    gathered.first = gathered.last = gathered.size = 0


cdef void drop_large(arena_t *a, gathered_t *gathered) noexcept nogil:
    """Gives back the data that a write was judged with, unless a znode has it."""
    if gathered.large and not (<const large_t *>arena_own(a, gathered.large)).is_taken:
        large_free(a, gathered.large)
    gathered.large = 0


cdef void parts_drop(arena_t *a, uint64_t session_id) noexcept nogil:
    cdef ref_t before
    cdef ref_t ref = find(a, session_id, &before)
    cdef gathered_t *gathered
    if ref == 0:
        return
    gathered = <gathered_t *>arena_change(a, ref, sizeof(gathered_t))
    free_pieces(a, gathered)
    drop_large(a, gathered)
    if before:
        (<gathered_t *>arena_change(a, before, sizeof(gathered_t))).next = gathered.next
    else:
        arena_change_header(a).gathered = gathered.next
    arena_free(a, ref, sizeof(gathered_t))


cdef int parts_join(arena_t *a, const entry_t *entry, buffer_t *joined, const char **large) noexcept nogil:
    cdef ref_t before
    cdef ref_t ref = find(a, entry.session_id, &before)
    cdef const gathered_t *gathered = <const gathered_t *>arena_own(a, ref) if ref else NULL
    cdef const piece_t *piece
    cdef const char *body = entry.body + WHOLE_HEAD
    cdef uint32_t body_size = entry.body_size - WHOLE_HEAD      # once it is known to have a head
    cdef uint32_t data_at
    cdef uint32_t data_size = 0
    cdef entry_t *made
    cdef size_t size
    cdef int32_t op
    memset(joined, 0, sizeof(buffer_t))
    large[0] = NULL
    if gathered is not NULL and gathered.is_refused:
        return ERR_SYSTEM
    if entry.body_size < WHOLE_HEAD:
        return ERR_MARSHALLING
    memcpy(&op, entry.body, sizeof(op))
    if operation_kind(op) != OPERATION_WRITE:
        return ERR_MARSHALLING
    size = body_size + (gathered.size if gathered is not NULL else 0)
    data_at = large_data_at(op, entry, size, &data_size)
    buffer_room(joined, sizeof(entry_t) + size - data_size)
    buffer_append(joined, entry, sizeof(entry_t))
    buffer_append(joined, body, data_at or body_size)
    if data_size:
        large[0] = <const char *>arena_own(a, lay_out(a, entry.session_id, body + data_at, body_size - data_at, data_size, joined))
    ref = gathered.first if gathered is not NULL else 0         # none, if they were laid out
    while ref:
        piece = <const piece_t *>arena_own(a, ref)
        buffer_append(joined, piece.bytes, piece.size)
        ref = piece.next
    made = <entry_t *>joined.data
    made.op = op
    made.body_size = <uint32_t>(joined.size - sizeof(entry_t))
    made.size = <uint32_t>padded8(joined.size)
    return ERR_OK


cdef inline uint32_t large_data_at(int32_t op, const entry_t *entry, size_t size, uint32_t *data_size) noexcept nogil:
    """Where, in the body, the large data of a create or setData begins; 0 when this is another write, or not all is there."""
    cdef jute_t r = jute_over(entry.body + WHOLE_HEAD, entry.body_size - WHOLE_HEAD)
    cdef int32_t path_size = 0
    cdef int32_t found
    cdef size_t at
    if not create_is(op) and op != OPCODE_SET_DATA:
        return 0
    jute_bytes(&r, &path_size)
    found = jute_int(&r)
    at = <size_t>(r.at - entry.body - WHOLE_HEAD)
    if r.failed or found <= ONE_BLOCK_MAX or at + found > size or at + found <= entry.body_size - WHOLE_HEAD:
        return 0
    data_size[0] = <uint32_t>found
    return <uint32_t>at


cdef ref_t lay_out(arena_t *a, uint64_t session_id, const char *first, uint32_t first_size, uint32_t size,
                   buffer_t *rest) noexcept nogil:
    """Makes a znode's data of its first bytes and of the parts, which it takes; what follows the data goes to `rest`."""
    cdef uint32_t count = 1
    cdef gathered_t *gathered
    cdef large_t *large
    cdef piece_t *piece
    cdef span_t *span
    cdef ref_t before, ref, following, list_ref
    arena_write_begin(a)
    gathered = <gathered_t *>arena_change(a, find(a, session_id, &before), sizeof(gathered_t))
    ref = gathered.first
    while ref:
        count += 1
        ref = (<const piece_t *>arena_own(a, ref)).next
    large = large_new(a, count, &list_ref)
    FZ_ASSERT(large is not NULL)                    # there was room by what the tree holds
    if first_size:
        FZ_ASSERT(large_add(a, large, first, first_size))
        size -= first_size
    ref = gathered.first
    while ref:
        piece = <piece_t *>arena_own(a, ref)
        following = piece.next
        if piece.size > size:
            buffer_append(rest, piece.bytes + size, piece.size - size)
        if size:
            span = &large.spans[large.count]
            span.block = ref
            span.begin = sizeof(piece_t)
            span.size = min(size, piece.size)
            span.block_size = sizeof(piece_t) + piece.size
            large.count += 1
            size -= span.size
        else:
            arena_free(a, ref, sizeof(piece_t) + piece.size)
        ref = following
    arena_change_header(a).gathered_bytes -= gathered.size
    gathered.first = gathered.last = gathered.size = 0
    gathered.large = list_ref
    arena_write_end(a, a.header.applied_zxid, a.header.applied_index, a.header.applied_time_ms)
    return list_ref
