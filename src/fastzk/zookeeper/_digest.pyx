"""ZooKeeper's digest of a tree; see _digest.pxd.

The CRC-32 is the one of zlib, eight bytes a step: TABLE[i][byte] is what a byte does that i more bytes follow."""

from fastzk._core.memory.arena cimport Arena, arena_own, arena_t
from fastzk._core.memory.layout cimport NULL_DATA, ref_t, store_be32, store_be64, znode_t
from fastzk._core.tree.znode cimport owner_of
from fastzk._core.tree.large_data cimport data_piece
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcmp, memcpy


cdef enum:
    STAT_SIZE = 60              # as stored: without dataLength and numChildren
    SYSTEM_SIZE = 11            # "/zookeeper/"

cdef uint32_t TABLE[8][256]


cdef void fill_table() noexcept nogil:
    cdef uint32_t byte, value
    cdef int i, _
    for byte in range(256):
        value = byte
        for _ in range(8):
            value = value >> 1 ^ (<uint32_t>0xedb88320 if value & 1 else 0)
        TABLE[0][byte] = value
    for byte in range(256):
        for i in range(1, 8):
            TABLE[i][byte] = TABLE[i - 1][byte] >> 8 ^ TABLE[0][TABLE[i - 1][byte] & 0xff]

fill_table()


cdef uint32_t crc_more(uint32_t crc, const char *at, size_t size) noexcept nogil:
    """Goes on over more bytes; it begins with, and is in the end, the complement of the checksum."""
    cdef uint64_t word
    while size >= 8:
        memcpy(&word, at, 8)
        word ^= crc
        crc = (TABLE[7][word & 0xff] ^ TABLE[6][word >> 8 & 0xff] ^ TABLE[5][word >> 16 & 0xff] ^ TABLE[4][word >> 24 & 0xff]
               ^ TABLE[3][word >> 32 & 0xff] ^ TABLE[2][word >> 40 & 0xff] ^ TABLE[1][word >> 48 & 0xff] ^ TABLE[0][word >> 56])
        at += 8
        size -= 8
    while size:
        crc = crc >> 8 ^ TABLE[0][(crc ^ <uint32_t>at[0]) & 0xff]
        at += 1
        size -= 1
    return crc


cdef uint64_t digest_of_znode(arena_t *a, const znode_t *znode) noexcept nogil:
    cdef char stat[STAT_SIZE]
    cdef uint32_t crc = 0xffffffff
    cdef uint32_t number = 0
    cdef uint32_t size
    cdef const char *piece
    if znode.path_size > SYSTEM_SIZE and memcmp(znode.path, b"/zookeeper/", SYSTEM_SIZE) == 0:
        return 0
    if znode.path_size > 1:                      # the root's path is empty there
        crc = crc_more(crc, znode.path, znode.path_size)
    if znode.data_size and znode.data_size != NULL_DATA:
        piece = data_piece(a, znode.data, znode.data_size, 0, &size)
        while piece is not NULL:
            crc = crc_more(crc, piece, size)
            number += 1
            piece = data_piece(a, znode.data, znode.data_size, number, &size)
    store_be64(stat, znode.czxid)
    store_be64(stat + 8, znode.mzxid)
    store_be64(stat + 16, znode.pzxid)
    store_be64(stat + 24, znode.ctime.ms)
    store_be64(stat + 32, znode.mtime.ms)
    store_be32(stat + 40, <uint32_t>znode.version)
    store_be32(stat + 44, <uint32_t>znode.cversion)
    store_be32(stat + 48, <uint32_t>znode.aversion)
    store_be64(stat + 52, owner_of(znode))
    return <uint32_t>~crc_more(crc, stat, STAT_SIZE)


def tree_digest(Arena arena not None) -> int:
    cdef arena_t *a = &arena.arena
    cdef const ref_t *buckets = <const ref_t *>(a.base + a.index_offset)
    cdef const znode_t *znode
    cdef uint64_t total = 0
    cdef uint64_t bucket
    cdef ref_t ref
    with nogil:
        for bucket in range((<uint64_t>1 << a.header.index_level) + a.header.index_split):
            ref = buckets[bucket]
            while ref:
                znode = <const znode_t *>arena_own(a, ref)
                total += digest_of_znode(a, znode)
                ref = znode.hash_next
    return total
