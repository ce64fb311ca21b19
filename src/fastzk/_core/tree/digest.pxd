"""The digest of the tree: the sum mod 2^128, over all znodes, of H1(path, Stat, ACL) + H2(path, data).

Whoever changes a znode takes its old parts out of the header's sum and puts the new ones in; H2 is computed again only when
the data changes.  It is the same on every node that applied the same entries.  It finds accidents, not forgers."""

from fastzk._core.memory.arena cimport arena_change_header, arena_own, arena_t
from fastzk._core.memory.layout cimport FZ_ASSERT, FZ_DEBUG, acl_t, arena_header_t, hash_both, hash_bytes, mix64, time48_ms, znode_t
from fastzk._core.tree.znode cimport PATH_SEED, owner_of
from libc.stdint cimport uint32_t, uint64_t


cdef extern from *:
    """
    #define HIGH_SEED 0xb492b66fbe98f273ull
    #define STAT_SEED 0xb1055ced5eed57a7ull
    #define DATA_SEED 0x9fb21c651e98df25ull
    """
    uint64_t HIGH_SEED, STAT_SEED, DATA_SEED


ctypedef struct stat_words_t:   # what H1 is of, beside the path
    uint64_t word[9]


# `hash` is path_hash() of the znode's path.  Between take and put the znode is changed; its data only if both are told so.
cdef void digest_take(arena_t *a, const znode_t *znode, uint64_t hash, bint with_data) noexcept nogil
cdef void digest_put(arena_t *a, const znode_t *znode, uint64_t hash, bint with_data) noexcept nogil
# From scratch; equals header.digest_* (debug builds and tests).
cdef void tree_digest(arena_t *a, uint64_t *low, uint64_t *high) noexcept nogil


cdef inline void spread(uint64_t content, uint64_t hash, uint64_t *low, uint64_t *high) noexcept nogil:
    """What is added to the sum for content of a znode: 128 bits, so that sums of many do not meet."""
    low[0] = mix64(content ^ HIGH_SEED, hash ^ PATH_SEED)
    high[0] = mix64(content ^ PATH_SEED, hash ^ HIGH_SEED)


cdef inline void stat_words(const znode_t *znode, uint32_t acl_hash, stat_words_t *words) noexcept nogil:
    cdef uint32_t children = 0 if znode.is_ephemeral else znode.child_count
    words.word[0] = znode.czxid
    words.word[1] = znode.mzxid
    words.word[2] = znode.pzxid
    words.word[3] = time48_ms(&znode.ctime)
    words.word[4] = time48_ms(&znode.mtime)
    words.word[5] = owner_of(znode)
    words.word[6] = <uint64_t><uint32_t>znode.version << 32 | <uint32_t>znode.cversion
    words.word[7] = <uint64_t><uint32_t>znode.aversion << 32 | children
    words.word[8] = <uint64_t>acl_hash << 32 | znode.data_size


cdef inline void digest_of_stat(const znode_t *znode, uint32_t acl_hash, uint64_t hash, uint64_t *low,
                                uint64_t *high) noexcept nogil:
    """The part of a znode's fields and its ACL's hash."""
    cdef stat_words_t words
    stat_words(znode, acl_hash, &words)
    spread(hash_bytes(<const char *>&words, sizeof(words), hash ^ STAT_SEED), hash, low, high)


cdef inline void digest_of_data(const char *data, uint32_t size, uint64_t hash, uint64_t *low, uint64_t *high) noexcept nogil:
    """The part of data that is neither null nor empty."""
    spread(hash_bytes(data, size, hash ^ DATA_SEED), hash, low, high)


cdef inline void digest_add(uint64_t *low, uint64_t *high, uint64_t plus_low, uint64_t plus_high) noexcept nogil:
    """Adds 128 bits to 128."""
    low[0] += plus_low
    high[0] += plus_high + (low[0] < plus_low)


cdef inline void digest_subtract(uint64_t *low, uint64_t *high, uint64_t minus_low, uint64_t minus_high) noexcept nogil:
    high[0] -= minus_high + (low[0] < minus_low)
    low[0] -= minus_low


cdef inline void digest_check(arena_t *a, uint64_t zxid) noexcept nogil:
    """Debug builds: now and then, by the zxid, the sum must be what a fresh computation gives."""
    cdef uint64_t low
    cdef uint64_t high
    if FZ_DEBUG and zxid % 1024 == 0:
        tree_digest(a, &low, &high)
        FZ_ASSERT(low == a.header.digest_low and high == a.header.digest_high)


# Take and put in one, for the most frequent changes: what is old and what is new are hashed side by side.

cdef inline void digest_replace(arena_t *a, const void *old, const void *new, size_t size, uint64_t hash,
                                uint64_t seed) noexcept nogil:
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t contents[2]
    cdef uint64_t low, high, sum_low = header.digest_low, sum_high = header.digest_high
    hash_both(<const char *>old, <const char *>new, size, hash ^ seed, contents)
    spread(contents[0], hash, &low, &high)
    digest_subtract(&sum_low, &sum_high, low, high)
    spread(contents[1], hash, &low, &high)
    digest_add(&sum_low, &sum_high, low, high)
    header.digest_low, header.digest_high = sum_low, sum_high


cdef inline void digest_see_stat(arena_t *a, const znode_t *znode, stat_words_t *words) noexcept nogil:
    """Before fields of a znode change."""
    stat_words(znode, (<const acl_t *>arena_own(a, znode.acl)).hash, words)


cdef inline void digest_new_stat(arena_t *a, const znode_t *znode, uint64_t hash, const stat_words_t *before) noexcept nogil:
    """Afterwards."""
    cdef stat_words_t after
    digest_see_stat(a, znode, &after)
    digest_replace(a, before, &after, sizeof(after), hash, STAT_SEED)


cdef inline void digest_new_data(arena_t *a, const znode_t *znode, uint64_t hash, const char *data) noexcept nogil:
    """Before its data, which is one block, is written over with as much."""
    digest_replace(a, arena_own(a, znode.data), data, znode.data_size, hash, DATA_SEED)
