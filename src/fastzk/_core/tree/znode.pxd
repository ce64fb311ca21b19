"""What the modules of the tree share about a znode: the sizes of its parts, its hashes, whose ephemeral it is, its Stat."""

from fastzk._core.memory.layout cimport NULL_DATA, hash_bytes, hash_even, store_be32, store_be64, time48_ms, znode_t
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t


cdef extern from *:
    """
    #define PATH_SEED 0x9ae16a3b2f90404full  /* of the index, the ACL table, and with it the digest: the same on all nodes */
    """
    uint64_t PATH_SEED

cdef enum:
    # Bytes before the part of varying size; sizeof() would round up.
    ZNODE_HEAD = 92
    ACL_HEAD = 16
    LIST_HEAD = 4
    STAT_SIZE = 68              # as clients get it
    TAG_SHIFT = 16              # bits of a hash below its tag


# What the digest knows a path by.
cdef inline uint64_t path_hash(const char *path, uint32_t size) noexcept nogil:
    return hash_bytes(path, size, PATH_SEED)


# What the index knows a path by.  Names that differ only in their last two digits get buckets side by side, each its own: such
# znodes are mostly made and deleted in a row, and then look at memory that the one before has brought.
cdef inline uint32_t index_hash(const char *path, uint32_t size) noexcept nogil:
    cdef uint32_t last
    if size < 2:
        return 0
    last = <uint32_t><uint8_t>path[size - 2] << 8 | <uint8_t>path[size - 1]
    return <uint32_t>hash_even(hash_bytes(path, size - 2, PATH_SEED ^ (last & 0xf0f0))) + (last >> 4 & 0xf0 | last & 0x0f)


# What a znode keeps of that: it tells those of a chain apart, and in a large index where each goes when the chain is split.
cdef inline uint16_t tag_of(uint32_t hash) noexcept nogil:
    return <uint16_t>(hash >> TAG_SHIFT)


# Where the names begin in the paths of a znode's children.  The root's path is the slash itself.
cdef inline uint32_t names_begin(uint32_t path_size) noexcept nogil:
    return path_size + 1 if path_size > 1 else 1


# True for the owner of a plain ephemeral: the session ids.  (0, a container's mark and a TTL's are not.)
cdef inline bint is_session_id(uint64_t owner) noexcept nogil:
    return owner != 0 and owner != <uint64_t>1 << 63 and owner >> 56 != 0xff


# The bucket of a hash in an index of 2^level buckets, of which the first `split` are split in two.
cdef inline uint64_t bucket_of(uint64_t level, uint64_t split, uint32_t hash) noexcept nogil:
    cdef uint64_t bucket = hash & ((<uint64_t>1 << level) - 1)
    return bucket if bucket >= split else hash & ((<uint64_t>2 << level) - 1)


# Its Stat as a client sees it, into STAT_SIZE bytes.
cdef inline void stat_store(const znode_t *znode, char *at) noexcept nogil:
    cdef bint is_ephemeral = is_session_id(znode.ephemeral_owner)
    cdef uint32_t children = 0 if is_ephemeral else znode.child_count
    store_be64(at, znode.czxid)
    store_be64(at + 8, znode.mzxid)
    store_be64(at + 16, time48_ms(&znode.ctime))
    store_be64(at + 24, time48_ms(&znode.mtime))
    store_be32(at + 32, <uint32_t>znode.version)
    store_be32(at + 36, 2 * <uint32_t>znode.cversion - children)
    store_be32(at + 40, <uint32_t>znode.aversion)
    store_be64(at + 44, znode.ephemeral_owner if is_ephemeral else 0)
    store_be32(at + 52, 0 if znode.data_size == NULL_DATA else znode.data_size)
    store_be32(at + 56, children)
    store_be64(at + 60, znode.pzxid)
