"""The leader's own entries: the configuration znode, the containers and TTL znodes whose time is over, and the log's clock.

    config -14   the data of /zookeeper/config: set, with an event, when it is another; no ACL is asked
    clock  -18   i64 before_ms: the log's clock was set, from this to the block's time (late_entries.pxd)
    rules  -19   u32 rules: they hold from here on (layout.h)
    room   -20   u64 bytes | u64 is_closed: so much may the tree count from here on, and nothing may grow at all (capacity.pxd)
    reap    20   string path: deleted, with its events, if that is_due at the block's time

A TTL znode's time is the time that has passed since it was written to, whatever the clocks did meanwhile (late_entries.pxd);
while the rules are 0, what they show.

The leader proposes a reap for what `find_reapable` shows it; whether it still holds is decided where the entry is applied, by
the time in the block, alike on every node.  So a proposal that comes late, twice or after a change of mind does no harm.

Rule: nobody waits for these entries: they have no session, no number and no result."""

from fastzk._core.memory.arena cimport (
    Arena, arena_change_header, arena_own, arena_use_reserve, arena_write_begin, arena_write_end)
from fastzk._core.apply.changes cimport change_data, change_delete
from fastzk._core.codes cimport ERR_OK, OPCODE_CLOCK, OPCODE_ROOM, OPCODE_RULES
from fastzk._core.jute cimport jute_bytes, jute_over, jute_t
from fastzk._core.memory.layout cimport FZ_ASSERT, arena_header_t, znode_t
from fastzk._core.apply.late_entries cimport past_age_ms, past_begin_rules, past_rules, past_step
from fastzk._core.apply.operation cimport ENTRY_IGNORED
from fastzk._core.tree.namespace cimport tree_find
from fastzk._core.tree.znode cimport owner_of, path_hash
from libc.stdint cimport int32_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy


cdef uint64_t CONTAINER_OWNER = <uint64_t>1 << 63
cdef uint64_t TTL_MASK = (<uint64_t>1 << 40) - 1


cdef int config_apply(arena_t *a, outbox_t *out, const entry_t *entry, const moment_t *now) noexcept nogil:
    cdef ref_t ref = tree_find(a, b"/zookeeper/config", 17)
    cdef const znode_t *znode
    cdef int err = ENTRY_IGNORED
    FZ_ASSERT(ref != 0)                             # nobody can delete it
    znode = <const znode_t *>arena_own(a, ref)
    arena_write_begin(a)
    if not is_data(a, znode, entry.body, entry.body_size):
        arena_use_reserve(a)
        err = change_data(a, out, now, ref, path_hash(znode.path, znode.path_size), entry.body, entry.body_size, NULL)
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    return err


cdef inline bint is_data(arena_t *a, const znode_t *znode, const char *data, uint32_t size) noexcept nogil:
    if znode.data_size != size:
        return False
    return size == 0 or memcmp(<const char *>arena_own(a, znode.data), data, size) == 0


cdef int reap_apply(arena_t *a, outbox_t *out, const entry_t *entry, const moment_t *now) noexcept nogil:
    cdef jute_t r = jute_over(entry.body, entry.body_size)
    cdef int32_t path_size = 0
    cdef const char *path = jute_bytes(&r, &path_size)
    cdef ref_t ref = 0 if path is NULL else tree_find(a, path, <uint32_t>path_size)
    cdef int err = ENTRY_IGNORED
    arena_write_begin(a)
    if ref and is_due(a, ref, now.time_ms):
        arena_use_reserve(a)
        change_delete(a, out, now, ref)
        err = ERR_OK
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    return err


cdef int mark_apply(arena_t *a, const entry_t *entry, const moment_t *now) noexcept nogil:
    cdef int64_t before_ms = 0
    cdef uint32_t rules = 0
    cdef uint64_t room[2]
    cdef arena_header_t *header
    cdef int err = ENTRY_IGNORED
    arena_write_begin(a)
    if entry.op == OPCODE_CLOCK and entry.body_size == sizeof(before_ms):
        memcpy(&before_ms, entry.body, sizeof(before_ms))
        past_step(a, now.zxid, before_ms, now.time_ms)
        err = ERR_OK
    elif entry.op == OPCODE_RULES and entry.body_size == sizeof(rules):
        memcpy(&rules, entry.body, sizeof(rules))
        past_begin_rules(a, now.zxid, rules)
        err = ERR_OK
    elif entry.op == OPCODE_ROOM and entry.body_size == sizeof(room) and past_rules(a) >= 3:
        memcpy(room, entry.body, sizeof(room))
        header = arena_change_header(a)
        header.room, header.is_closed = room[0], room[1] != 0
        err = ERR_OK
    arena_write_end(a, now.zxid, now.index, now.time_ms)
    return err


cdef bint is_due(arena_t *a, ref_t ref, int64_t now_ms) noexcept nogil:
    cdef const znode_t *znode = <const znode_t *>arena_own(a, ref)
    cdef uint64_t owner = owner_of(znode)
    cdef int64_t age_ms
    if owner == CONTAINER_OWNER:
        return znode.child_count == 0 and znode.cversion > 0
    if owner >> 56 != 0xff or znode.child_count != 0:
        return False
    if past_rules(a):
        age_ms = past_age_ms(a, znode.mzxid, <int64_t>znode.mtime.ms, now_ms)
    else:
        age_ms = now_ms - <int64_t>znode.mtime.ms
    return age_ms > <int64_t>(owner & TTL_MASK)


def find_reapable(Arena arena not None, uint64_t cursor, uint64_t buckets, int64_t now_ms, bint has_containers,
                  size_t count_max) -> tuple[int, list[bytes]]:
    """Looks through so many buckets of the index for what is_due; gives where to go on, 0 at the end, and the paths.
    Containers are among them if they are asked for.

    It ends early, with a bucket, when there are `count_max` paths.  The writer's own look, between two writes."""
    cdef arena_t *a = &arena.arena
    cdef const ref_t *bucket = <const ref_t *>(a.base + a.index_offset)
    cdef uint64_t end = (<uint64_t>1 << a.header.index_level) + a.header.index_split
    cdef const znode_t *znode
    cdef ref_t ref
    found: list[bytes] = []
    if a.header.reapable_count == 0:
        return 0, found
    while cursor < end and buckets > 0 and <size_t>len(found) < count_max:
        ref = bucket[cursor]
        while ref:
            znode = <const znode_t *>arena_own(a, ref)
            if znode.is_reapable and (has_containers or owner_of(znode) != CONTAINER_OWNER) and is_due(a, ref, now_ms):
                found.append(znode.path[:znode.path_size])
            ref = znode.hash_next
        cursor += 1
        buckets -= 1
    return (cursor if cursor < end else 0), found
