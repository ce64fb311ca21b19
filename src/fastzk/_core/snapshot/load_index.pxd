"""The index of an arena that is being loaded: a chunk's znodes are put into it together, and a path that comes twice is found.

Only for that is a chain walked, and each of its znodes is a wait for memory.  So each bucket has a byte of marks meanwhile, and
each hash stands for one bit of it: where that is not set yet, the path is new.  One znode in sixteen still needs the walk."""

from fastzk._core.memory.arena cimport arena_change, arena_change_bucket, arena_own, arena_t, prefetch
from fastzk._core.memory.layout cimport buffer_append, buffer_clear, buffer_free, buffer_room, buffer_t, ref_t, znode_t
from fastzk._core.memory.prefetch cimport CHAINS_MAX, ahead_chains
from fastzk._core.tree.znode cimport ZNODE_HEAD, bucket_of, index_hash, tag_of
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp, memset


cdef enum:
    MARK_SHIFT = 29             # the highest three bits of a hash, which no bucket's number has
    BUCKETS_AHEAD = 32          # that are asked for

# A znode that is made, and where it belongs in the index.
ctypedef struct fresh_t:
    ref_t ref
    uint32_t bucket
    uint8_t mark

ctypedef struct filling_t:
    buffer_t fresh              # fresh_t: znodes of this chunk, not in the index yet
    buffer_t marks              # by bucket: those of all its znodes


cdef inline void filling_begin(filling_t *filling, uint64_t buckets) noexcept nogil:
    memset(buffer_room(&filling.marks, buckets), 0, buckets)


cdef inline void filling_free(filling_t *filling) noexcept nogil:
    buffer_free(&filling.fresh)
    buffer_free(&filling.marks)


# Notes a znode that has its path.
cdef inline void filling_add(filling_t *filling, arena_t *a, ref_t ref, znode_t *znode) noexcept nogil:
    cdef uint32_t hash = index_hash(znode.path, znode.path_size)
    cdef fresh_t fresh
    znode.hash_tag = tag_of(hash)
    fresh.ref = ref
    fresh.bucket = <uint32_t>bucket_of(a.header.index_level, a.header.index_split, hash)
    fresh.mark = 1 << (hash >> MARK_SHIFT)
    buffer_append(&filling.fresh, &fresh, sizeof(fresh))


# Whether its path stands again further down its chain.
cdef inline bint is_twice(arena_t *a, const znode_t *znode) noexcept nogil:
    cdef const znode_t *other = znode
    while other.hash_next:
        other = <const znode_t *>arena_own(a, other.hash_next)
        if (other.hash_tag == znode.hash_tag and other.path_size == znode.path_size
                and memcmp(other.path, znode.path, znode.path_size) == 0):
            return True
    return False


cdef inline bint is_any_twice(arena_t *a, const ref_t *refs, size_t count) noexcept nogil:
    cdef size_t i
    ahead_chains(a, refs, count)
    for i in range(count):
        if is_twice(a, <const znode_t *>arena_own(a, refs[i])):
            return True
    return False


# Puts those that are noted into the index.  False when the path of one was there already.
cdef inline bint filling_insert(filling_t *filling, arena_t *a) noexcept nogil:
    cdef const ref_t *index = <const ref_t *>(a.base + a.index_offset)
    cdef const fresh_t *fresh = <const fresh_t *>filling.fresh.data
    cdef uint8_t *marks = <uint8_t *>filling.marks.data
    cdef size_t count = filling.fresh.size // sizeof(fresh_t)
    cdef ref_t doubted[CHAINS_MAX]
    cdef size_t doubts = 0
    cdef ref_t *bucket
    cdef size_t i
    for i in range(count):
        if i + BUCKETS_AHEAD < count:
            prefetch(index + fresh[i + BUCKETS_AHEAD].bucket)
            prefetch(marks + fresh[i + BUCKETS_AHEAD].bucket)
        bucket = arena_change_bucket(a, fresh[i].bucket)
        (<znode_t *>arena_change(a, fresh[i].ref, ZNODE_HEAD)).hash_next = bucket[0]
        bucket[0] = doubted[doubts] = fresh[i].ref
        doubts += (marks[fresh[i].bucket] & fresh[i].mark) != 0
        marks[fresh[i].bucket] |= fresh[i].mark
        if doubts == CHAINS_MAX:
            if is_any_twice(a, doubted, doubts):
                return False
            doubts = 0
    buffer_clear(&filling.fresh)
    return not is_any_twice(a, doubted, doubts)
