"""Large data in pieces: large_t says where they are; see large_data.pxd."""

from fastzk._core.memory.arena cimport arena_see, peek32
from fastzk._core.memory.layout cimport (
    GRANULE, buffer_append, buffer_room, hash_begin, hash_end, hash_more, large_t, span_t)
from libc.string cimport memset


cdef enum:
    PIECE = 256 << 10           # of what came as a whole
    STEP = 16                   # bytes that the hash takes at a time


cdef inline uint64_t list_size(uint64_t count) noexcept nogil:
    return sizeof(large_t) + count * sizeof(span_t)


cdef large_t *large_new(arena_t *a, uint32_t room, ref_t *ref) noexcept nogil:
    cdef large_t *large
    ref[0] = arena_alloc(a, list_size(room))
    if ref[0] == 0:
        return NULL
    large = <large_t *>arena_change(a, ref[0], list_size(room))
    memset(large, 0, list_size(room))
    large.room = room
    return large


cdef bint large_add(arena_t *a, large_t *large, const char *data, uint32_t size) noexcept nogil:
    cdef span_t *span = &large.spans[large.count]
    span.block = arena_alloc(a, size)
    if span.block == 0:
        return False
    memcpy(arena_change(a, span.block, size), data, size)
    span.size = span.block_size = size
    large.count += 1
    return True


cdef bint large_store(arena_t *a, const char *data, uint32_t size, ref_t *ref) noexcept nogil:
    cdef uint32_t done = 0
    cdef uint32_t some
    cdef large_t *large
    if a.base <= data < a.base + a.capacity:
        ref[0] = <ref_t>((data - a.base) // GRANULE)
        (<large_t *>arena_change(a, ref[0], sizeof(large_t))).is_taken = 1
        return True
    large = large_new(a, (size - 1) // PIECE + 1, ref)
    if large is NULL:
        return False
    large.is_taken = 1
    while done < size:
        some = min(size - done, <uint32_t>PIECE)
        if not large_add(a, large, data + done, some):
            large_free(a, ref[0])
            ref[0] = 0
            return False
        done += some
    return True


cdef void large_free(arena_t *a, ref_t ref) noexcept nogil:
    cdef const large_t *large = <const large_t *>arena_own(a, ref)
    cdef uint32_t count = large.count
    cdef uint32_t i
    for i in range(count):
        arena_free(a, large.spans[i].block, large.spans[i].block_size)
    arena_free(a, ref, list_size(large.room))


cdef const char *data_piece(arena_t *a, ref_t ref, uint32_t size, uint32_t number, uint32_t *piece_size) noexcept nogil:
    cdef large_t *large
    piece_size[0] = size
    if size <= ONE_BLOCK_MAX:
        return <const char *>NULL if number else <const char *>arena_own(a, ref)
    large = <large_t *>arena_own(a, ref)
    if number == large.count:
        return NULL
    piece_size[0] = large.spans[number].size
    return <const char *>arena_own(a, large.spans[number].block) + large.spans[number].begin


cdef uint64_t large_hash(arena_t *a, ref_t ref, uint32_t size, uint64_t seed) noexcept nogil:
    cdef uint64_t known = (<const large_t *>arena_own(a, ref)).hash
    if known == 0:
        known = large_hash_anew(a, ref, size, seed)
        (<large_t *>arena_change(a, ref, sizeof(large_t))).hash = known
    return known


cdef uint64_t large_hash_anew(arena_t *a, ref_t ref, uint32_t size, uint64_t seed) noexcept nogil:
    cdef uint64_t hash = hash_begin(size, seed)
    cdef uint32_t left = size                       # not yet in it: STEP bytes at most go to its end
    cdef uint32_t held = 0
    cdef uint32_t number = 0
    cdef uint32_t piece
    cdef uint32_t some
    cdef char over[STEP]                            # from the end of one piece and the begin of the next
    cdef const char *at = data_piece(a, ref, size, 0, &piece)
    while at is not NULL:
        while piece:
            if held == 0 and piece >= STEP and left > STEP:
                some = min(piece, left - 1) // STEP * STEP
                hash = hash_more(hash, at, some)
                left -= some
            else:
                some = min(piece, STEP - held)
                memcpy(over + held, at, some)
                held += some
                if held == STEP and left > STEP:
                    hash = hash_more(hash, over, STEP)
                    left -= STEP
                    held = 0
            at += some
            piece -= some
        number += 1
        at = data_piece(a, ref, size, number, &piece)
    return hash_end(hash, over, left)


cdef bint large_copy(arena_t *a, ref_t ref, uint32_t size, buffer_t *out) noexcept nogil:
    cdef const large_t *large = <const large_t *>arena_see(a, ref, sizeof(large_t))
    cdef uint32_t left = size
    cdef uint32_t count
    cdef uint32_t begin
    cdef uint32_t some
    cdef uint32_t i
    cdef const char *block
    if large is NULL:
        return False
    count = peek32(&large.count)
    if arena_see(a, ref, list_size(count)) is NULL:
        return False
    buffer_room(out, size)
    for i in range(count):
        begin = peek32(&large.spans[i].begin)
        some = peek32(&large.spans[i].size)
        block = <const char *>arena_see(a, peek32(&large.spans[i].block), <uint64_t>begin + some)
        if block is NULL or some > left:
            return False
        buffer_append(out, block + begin, some)
        left -= some
    return left == 0
