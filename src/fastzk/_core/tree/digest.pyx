"""The digest's sum in the header, kept as znodes come, change and go; the hashes are in digest.pxd."""

from fastzk._core.memory.arena cimport arena_change_header, arena_own, arena_t
from fastzk._core.memory.layout cimport acl_t, arena_header_t, ref_t, znode_t
from fastzk._core.tree.large_data cimport ONE_BLOCK_MAX, large_hash, large_hash_anew
from fastzk._core.tree.znode cimport path_hash
from libc.stdint cimport uint64_t


cdef inline void stat_digest(arena_t *a, const znode_t *znode, uint64_t hash, uint64_t *low, uint64_t *high) noexcept nogil:
    digest_of_stat(znode, (<const acl_t *>arena_own(a, znode.acl)).hash, hash, low, high)


cdef inline bint data_digest(arena_t *a, const znode_t *znode, uint64_t hash, uint64_t *low, uint64_t *high) noexcept nogil:
    """False when there is no data to speak of; null and empty differ by the Stat's part."""
    if znode.data == 0:
        return False
    if znode.data_size > ONE_BLOCK_MAX:
        spread(large_hash(a, znode.data, znode.data_size, hash ^ DATA_SEED), hash, low, high)
        return True
    digest_of_data(<const char *>arena_own(a, znode.data), znode.data_size, hash, low, high)
    return True


cdef void digest_put(arena_t *a, const znode_t *znode, uint64_t hash, bint with_data) noexcept nogil:
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t low
    cdef uint64_t high
    stat_digest(a, znode, hash, &low, &high)
    digest_add(&header.digest_low, &header.digest_high, low, high)
    if with_data and data_digest(a, znode, hash, &low, &high):
        digest_add(&header.digest_low, &header.digest_high, low, high)


cdef void digest_take(arena_t *a, const znode_t *znode, uint64_t hash, bint with_data) noexcept nogil:
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t low
    cdef uint64_t high
    stat_digest(a, znode, hash, &low, &high)
    digest_subtract(&header.digest_low, &header.digest_high, low, high)
    if with_data and data_digest(a, znode, hash, &low, &high):
        digest_subtract(&header.digest_low, &header.digest_high, low, high)


cdef void tree_digest(arena_t *a, uint64_t *low, uint64_t *high) noexcept nogil:
    cdef const ref_t *buckets = <const ref_t *>(a.base + a.index_offset)
    cdef uint64_t bucket
    cdef uint64_t hash
    cdef uint64_t part_low
    cdef uint64_t part_high
    cdef const znode_t *znode
    cdef ref_t ref
    low[0] = high[0] = 0
    for bucket in range((<uint64_t>1 << a.header.index_level) + a.header.index_split):
        ref = buckets[bucket]
        while ref:
            znode = <const znode_t *>arena_own(a, ref)
            hash = path_hash(znode.path, znode.path_size)
            stat_digest(a, znode, hash, &part_low, &part_high)
            digest_add(low, high, part_low, part_high)
            if znode.data and znode.data_size > ONE_BLOCK_MAX:
                spread(large_hash_anew(a, znode.data, znode.data_size, hash ^ DATA_SEED), hash, &part_low, &part_high)
                digest_add(low, high, part_low, part_high)
            elif data_digest(a, znode, hash, &part_low, &part_high):
                digest_add(low, high, part_low, part_high)
            ref = znode.hash_next
