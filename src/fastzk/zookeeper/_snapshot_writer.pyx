"""A tree as the records of a snapshot of ZooKeeper's, from an arena that nobody changes meanwhile.

    writer = SnapshotWriter(arena, piece_bytes)
    writer.contents                 what there is, and what a server may have trouble with
    writer.next_piece()             piece_bytes of records or some more; None when all have been given
    writer.digest                   of the znodes given so far

The records are those between a snapshot's header and its first seal (new_directory.py), all big-endian:

    sessions    int count, each: long id, int timeout in ms
    ACLs        int count, each: long key, vector {int permissions, string scheme, string id}
    znodes      each: string path, buffer data, long key of its ACL, Stat as stored (60 bytes)
    end         string "/"

The root comes first, with an empty path, and each znode behind its parent.  The key of world:anyone with all permissions is -1,
and it is not in the table.  A quota of the root is left out: no server of ZooKeeper's starts with one.

Two walks: ACLs stand before the znodes that have them, so the first walk numbers those in use; the second one writes."""

import re
from collections import namedtuple

from cpython.bytes cimport PyBytes_FromStringAndSize
from fastzk._core.memory.arena cimport Arena, arena_own, arena_t
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, NULL_DATA, acl_t, buffer_append, buffer_be32, buffer_be64, buffer_clear, buffer_free, buffer_t, child_list_t, ref_t,
    session_t, znode_t)
from fastzk._core.memory.ref_map cimport REF_UNKNOWN, ref_map_find, ref_map_free, ref_map_put, ref_map_t
from fastzk._core.tree.large_data cimport data_piece
from fastzk._core.tree.namespace cimport tree_find
from fastzk._core.tree.quota cimport quota_is_limits
from fastzk._core.tree.znode cimport owner_of
from fastzk.zookeeper._digest cimport digest_of_znode
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcmp


cdef enum:
    CONFIG_SIZE = 17            # "/zookeeper/config"

    # What is written next.
    STAGE_BEGIN = 0
    STAGE_ZNODES = 1
    STAGE_DONE = 2

ROOT_QUOTA = "/zookeeper/quota/zookeeper_limits"
_HARD_LIMIT, _REQUEST_LIMIT = re.compile(rb"HardLimit=[0-9]"), re.compile(rb"requests(?:PerSecond|UnderWay)=[0-9]")

cdef uint64_t PASSWORD_SEED = <uint64_t>0xb3415c00
cdef uint64_t RANDOM_FACTOR = <uint64_t>0x5deece66d


# lost: of sessions that a server of ZooKeeper's lets nobody go on with (is_known).
Contents = namedtuple(
    "Contents",
    "znodes ttl_znodes largest_bytes largest_path sessions lost_sessions lost_ephemerals lost_timeout_ms "
    "hard_quotas request_limits has_root_quota",
    module=__name__,
)


cdef class SnapshotWriter:
    """Writes an arena's tree and sessions.  It must not change until all is written."""
    cdef Arena _arena           # keeps the region mapped
    cdef size_t piece_bytes
    cdef int stage              # STAGE_*
    cdef ref_t znode            # the next one
    cdef ref_t left_out         # the root's quota, or 0
    cdef list limits            # the data of each quota
    cdef ref_map_t acls         # interned vector -> its number, which is its key less 1
    cdef buffer_t vectors       # ref_t by number
    cdef buffer_t out
    cdef uint64_t total         # the digest so far
    cdef readonly object contents

    def __cinit__(self, Arena arena not None, size_t piece_bytes) -> None:
        self._arena = arena
        self.piece_bytes = piece_bytes
        self.znode = arena.arena.header.root
        self.limits = []
        self.left_out = tree_find(&arena.arena, ROOT_QUOTA.encode(), len(ROOT_QUOTA))
        if self.left_out and has_children(<const znode_t *>arena_own(&arena.arena, self.left_out)):
            self.left_out = 0   # ZooKeeper takes only a leaf for one
        self.contents = Contents(*self.look_at_znodes(), *self.look_at_sessions(), *self.look_at_quotas())

    def __dealloc__(self):
        ref_map_free(&self.acls)
        buffer_free(&self.vectors)
        buffer_free(&self.out)

    @property
    def digest(self) -> int:
        """ZooKeeper's digest of the znodes that have been given."""
        return self.total

    def next_piece(self) -> bytes | None:
        """The next records, or None when there are no more."""
        buffer_clear(&self.out)
        with nogil:
            if self.stage == STAGE_BEGIN:
                self.write_sessions()
                self.write_acls()
                self.stage = STAGE_ZNODES
            while self.stage == STAGE_ZNODES and self.out.size < self.piece_bytes:
                if self.znode != self.left_out:
                    self.write_znode(<const znode_t *>arena_own(&self._arena.arena, self.znode))
                self.znode = next_znode(&self._arena.arena, self.znode)
                if self.znode == 0:
                    append_string(&self.out, b"/", 1)
                    self.stage = STAGE_DONE
        return PyBytes_FromStringAndSize(self.out.data, self.out.size) if self.out.size else None

    cdef tuple look_at_znodes(self):
        """Gives each ACL in use its number; counts what `Contents` begins with."""
        cdef arena_t *a = &self._arena.arena
        cdef const znode_t *znode
        cdef const znode_t *largest = <const znode_t *>arena_own(a, a.header.root)
        cdef uint64_t znodes = 0
        cdef uint64_t ttl_znodes = 0
        cdef uint32_t size = 0
        cdef uint32_t piece_size
        cdef const char *piece
        cdef ref_t ref = a.header.root
        with nogil:
            while ref:
                znode = <const znode_t *>arena_own(a, ref)
                znodes += 1
                ttl_znodes += owner_of(znode) >> 56 == 0xff
                if znode.data_size != NULL_DATA and znode.data_size > size:
                    size = znode.data_size
                    largest = znode
                if quota_is_limits(znode.path, znode.path_size) and znode.data_size and znode.data_size != NULL_DATA:
                    piece = data_piece(a, znode.data, znode.data_size, 0, &piece_size)
                    with gil:
                        self.limits.append(piece[:piece_size])
                if znode.acl != a.header.acl_open and ref_map_find(&self.acls, znode.acl) == REF_UNKNOWN:
                    ref_map_put(&self.acls, znode.acl, <uint32_t>self.acls.count)
                    buffer_append(&self.vectors, &znode.acl, sizeof(znode.acl))
                ref = next_znode(a, ref)
        if znodes != a.header.znode_count:
            raise RuntimeError(f"the tree is not sound: {znodes} znodes are found, and {a.header.znode_count} counted")
        return znodes - (self.left_out != 0), ttl_znodes, size, largest.path[:largest.path_size].decode()

    cdef tuple look_at_quotas(self):
        """Counts what `Contents` ends with."""
        return *[len(list(filter(kind.search, self.limits))) for kind in (_HARD_LIMIT, _REQUEST_LIMIT)], self.left_out != 0

    cdef tuple look_at_sessions(self):
        """Counts what `Contents` has of them."""
        cdef arena_t *a = &self._arena.arena
        cdef const session_t *session
        cdef uint64_t lost = 0
        cdef uint64_t ephemerals = 0
        cdef uint32_t timeout_ms = 0
        cdef ref_t ref = a.header.first_session
        while ref:
            session = <const session_t *>arena_own(a, ref)
            if not is_known(session):
                lost += 1
                ephemerals += session.ephemeral_count
                timeout_ms = max(timeout_ms, session.timeout_ms)
            ref = session.next
        return a.header.session_count, lost, ephemerals, timeout_ms

    cdef void write_sessions(self) noexcept nogil:
        cdef arena_t *a = &self._arena.arena
        cdef const session_t *session
        cdef ref_t ref = a.header.first_session
        cdef uint64_t count = 0
        buffer_be32(&self.out, <uint32_t>a.header.session_count)
        while ref:
            session = <const session_t *>arena_own(a, ref)
            buffer_be64(&self.out, session.session_id)
            buffer_be32(&self.out, session.timeout_ms)
            ref = session.next
            count += 1
        FZ_ASSERT(count == a.header.session_count)

    cdef void write_acls(self) noexcept nogil:
        cdef const ref_t *refs = <const ref_t *>self.vectors.data
        cdef const acl_t *acl
        cdef uint64_t number
        buffer_be32(&self.out, <uint32_t>self.acls.count)
        for number in range(self.acls.count):
            acl = <const acl_t *>arena_own(&self._arena.arena, refs[number])
            buffer_be64(&self.out, number + 1)
            buffer_append(&self.out, acl.vector, acl.size)

    cdef void write_znode(self, const znode_t *znode) noexcept nogil:
        cdef arena_t *a = &self._arena.arena
        cdef uint32_t path_size = znode.path_size if znode.parent else 0
        cdef uint32_t data_size = znode.data_size
        cdef uint32_t number = 0
        cdef uint32_t size
        cdef const char *piece
        if path_size == CONFIG_SIZE and memcmp(znode.path, b"/zookeeper/config", CONFIG_SIZE) == 0:
            # Who the members are ZooKeeper writes itself.  Clients that follow it must not be led to nodes of fastzk.
            data_size = 0
        append_string(&self.out, znode.path, path_size)
        buffer_be32(&self.out, data_size)                   # NULL_DATA is jute's -1
        if data_size and data_size != NULL_DATA:
            piece = data_piece(a, znode.data, data_size, 0, &size)
            while piece is not NULL:
                buffer_append(&self.out, piece, size)
                number += 1
                piece = data_piece(a, znode.data, data_size, number, &size)
        buffer_be64(&self.out, self.key_of(znode.acl))
        append_stat(&self.out, znode)
        self.total += digest_of_znode(a, znode)

    cdef uint64_t key_of(self, ref_t acl) noexcept nogil:
        return <uint64_t>-1 if acl == self._arena.arena.header.acl_open else <uint64_t>ref_map_find(&self.acls, acl) + 1


cdef inline bint has_children(const znode_t *znode) noexcept nogil:
    return not znode.is_ephemeral and znode.child_count


cdef ref_t next_znode(arena_t *a, ref_t ref) noexcept nogil:
    """The one that follows, depth first; 0 behind the last."""
    cdef const znode_t *znode = <const znode_t *>arena_own(a, ref)
    cdef const znode_t *parent
    if has_children(znode):
        return (<const child_list_t *>arena_own(a, znode.children)).child[0]
    while znode.parent:
        parent = <const znode_t *>arena_own(a, znode.parent)
        if znode.sibling < parent.child_count - 1:
            return (<const child_list_t *>arena_own(a, parent.children)).child[znode.sibling + 1]
        znode = parent
    return 0


cdef void append_stat(buffer_t *out, const znode_t *znode) noexcept nogil:
    """The fields mean the same in both."""
    buffer_be64(out, znode.czxid)
    buffer_be64(out, znode.mzxid)
    buffer_be64(out, znode.ctime.ms)
    buffer_be64(out, znode.mtime.ms)
    buffer_be32(out, <uint32_t>znode.version)
    buffer_be32(out, <uint32_t>znode.cversion)
    buffer_be32(out, <uint32_t>znode.aversion)
    buffer_be64(out, owner_of(znode))
    buffer_be64(out, znode.pzxid)


cdef inline void append_string(buffer_t *out, const char *text, uint32_t size) noexcept nogil:
    buffer_be32(out, size)
    buffer_append(out, text, size)


cdef bint is_known(const session_t *session) noexcept nogil:
    """Whether the session has the password that ZooKeeper's servers derive from its id: else they refuse its client.

    It is what java.util.Random gives: 48 bits of state, of which each step gives 32, the lowest byte first."""
    cdef uint64_t state = session.session_id ^ PASSWORD_SEED ^ RANDOM_FACTOR
    cdef uint32_t words[4]
    cdef int i
    for i in range(4):
        state = (state * RANDOM_FACTOR + 0xb) & ((<uint64_t>1 << 48) - 1)
        words[i] = <uint32_t>(state >> 16)
    return memcmp(session.password, words, sizeof(words)) == 0
