"""What the modules of the tree share about a znode: the sizes of its parts, its hashes, whose ephemeral it is, its Stat."""

from fastzk._core.memory.layout cimport NULL_DATA, hash_bytes, hash_even, ref_t, store_be32, store_be64, time48_ms, znode_t
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memset


cdef extern from *:
    """
    #define PATH_SEED 0x9ae16a3b2f90404full  /* of the index, the ACL table, and with it the digest: the same on all nodes */
    """
    uint64_t PATH_SEED

cdef enum:
    # Bytes before the part of varying size; sizeof() would round up.
    ZNODE_HEAD = 84
    ACL_HEAD = 16
    LIST_HEAD = 4
    OWNER_SIZE = 8              # a granule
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


cdef inline bint has_owner(const znode_t *znode) noexcept nogil:
    return znode.is_ephemeral or znode.is_reapable


# As stored, 0 for none; clients see it only of a plain ephemeral.  What stands before any block is in the arena: a reader may look.
cdef inline uint64_t owner_of(const znode_t *znode) noexcept nogil:
    return (<const uint64_t *>znode - 1)[0] if has_owner(znode) else 0


cdef inline uint32_t znode_block_size(uint32_t path_size, bint is_owned) noexcept nogil:
    return (OWNER_SIZE if is_owned else 0) + ZNODE_HEAD + path_size


# The ref of the znode in a block, and the block of a znode.
cdef inline ref_t znode_in(ref_t block, bint is_owned) noexcept nogil:
    return block + is_owned


cdef inline ref_t block_of(ref_t ref, const znode_t *znode) noexcept nogil:
    return ref - has_owner(znode)


# Makes a block a znode that has its owner and the size of its path, and zeros for all else.
cdef inline znode_t *znode_begin(void *block, uint32_t path_size, uint64_t owner) noexcept nogil:
    cdef znode_t *znode = <znode_t *>(<uint64_t *>block + (owner != 0))
    memset(znode, 0, ZNODE_HEAD)
    znode.path_size = <uint16_t>path_size
    if owner:
        (<uint64_t *>block)[0] = owner
        znode.is_ephemeral = is_session_id(owner)
        znode.is_reapable = not znode.is_ephemeral
    return znode


# The bucket of a hash in an index of 2^level buckets, of which the first `split` are split in two.
cdef inline uint64_t bucket_of(uint64_t level, uint64_t split, uint32_t hash) noexcept nogil:
    cdef uint64_t bucket = hash & ((<uint64_t>1 << level) - 1)
    return bucket if bucket >= split else hash & ((<uint64_t>2 << level) - 1)


# Its Stat as a client sees it, into STAT_SIZE bytes.
cdef inline void stat_store(const znode_t *znode, char *at) noexcept nogil:
    cdef bint is_ephemeral = znode.is_ephemeral
    cdef uint32_t children = 0 if is_ephemeral else znode.child_count
    store_be64(at, znode.czxid)
    store_be64(at + 8, znode.mzxid)
    store_be64(at + 16, time48_ms(&znode.ctime))
    store_be64(at + 24, time48_ms(&znode.mtime))
    store_be32(at + 32, <uint32_t>znode.version)
    store_be32(at + 36, 2 * <uint32_t>znode.cversion - children)
    store_be32(at + 40, <uint32_t>znode.aversion)
    store_be64(at + 44, owner_of(znode) if is_ephemeral else 0)
    store_be32(at + 52, 0 if znode.data_size == NULL_DATA else znode.data_size)
    store_be32(at + 56, children)
    store_be64(at + 60, znode.pzxid)
