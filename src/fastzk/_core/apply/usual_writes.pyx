"""Bodies of usual_writes.pxd."""

from fastzk._core.apply.changes cimport change_announce
from fastzk._core.apply.late_entries cimport past_rules
from fastzk._core.apply.operation cimport write_end
from fastzk._core.apply.worker_messages cimport item_address, item_whole, outbox_of
from fastzk._core.codes cimport (
    CREATE_EPHEMERAL, CREATE_SEQUENTIAL, ERR_OK, EVENT_CREATED, EVENT_DATA_CHANGED, PERM_CREATE, PERM_WRITE)
from fastzk._core.memory.arena cimport arena_change, arena_own, arena_write_begin, prefetch_onward
from fastzk._core.memory.capacity cimport room_is_left
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, ITEM_RESULT, NULL_DATA, acl_t, buffer_t, bytes_are_equal, item_t, load_be32, store_be32, znode_t)
from fastzk._core.tree.acl cimport OPEN_SIZE, acl_entries_permit, acl_is_open, caller_t
from fastzk._core.tree.large_data cimport ONE_BLOCK_MAX
from fastzk._core.tree.namespace cimport (
    tree_create_hashed, tree_find, tree_find_hashed, tree_judge_create, tree_set_data)
from fastzk._core.tree.paths cimport PATH_SIZE_MAX, SUFFIX_SIZE_MAX, name_is_plain, path_last_slash, path_parent_size
from fastzk._core.tree.quota cimport quota_is_concerned
from fastzk._core.tree.session_table cimport session_caller
from fastzk._core.tree.znode cimport ACL_HEAD, STAT_SIZE, names_begin, path_hash, stat_store
from libc.stdint cimport int32_t, uint32_t
from libc.string cimport memcpy


ctypedef struct fields_t:       # of a body, lent
    const char *path
    const char *data
    const char *rest
    uint32_t path_size
    uint32_t data_size


cdef inline bint take(const entry_t *entry, uint32_t rest_size, fields_t *f) noexcept nogil:
    """False unless the body is a path, data of one block, and so many bytes more.  Null is a size that is too large."""
    if entry.body_size < 8 + rest_size:
        return False
    f.path = entry.body + 4
    f.path_size = load_be32(entry.body)
    if not 0 < f.path_size <= entry.body_size - 8 - rest_size:
        return False
    f.data, f.data_size = f.path + f.path_size + 4, load_be32(f.path + f.path_size)
    if f.data_size > ONE_BLOCK_MAX or f.data_size != entry.body_size - 8 - rest_size - f.path_size:
        return False
    f.rest = f.data + f.data_size
    return True


cdef inline bint permits(arena_t *a, const znode_t *znode, int32_t perm, ref_t session) noexcept nogil:
    return znode.acl == a.header.acl_open or permits_caller(a, znode.acl, perm, session)


cdef bint permits_caller(arena_t *a, ref_t acl, int32_t perm, ref_t session) noexcept nogil:
    cdef caller_t who = session_caller(a, session)
    return acl_entries_permit(a, acl, perm, &who)


cdef inline char *end_write(arena_t *a, outbox_t *out, ref_t session, const entry_t *entry, const moment_t *now, int event,
                            const znode_t *znode, size_t reply_size) noexcept nogil:
    """Tells of the change and ends the write.  Gives where the body of its reply is to go; NULL: nobody here waits for it."""
    cdef buffer_t *items
    cdef item_t *item
    if out.watching_count:
        change_announce(a, out, out.watching_count, event, now, znode)
    write_end(a, session, entry, now)
    items = outbox_of(out, entry)
    if items is NULL:
        return NULL
    item = item_whole(items, ITEM_RESULT, now.zxid, reply_size)
    prefetch_onward(item)
    item_address(item, entry, ERR_OK)
    return item.body


cdef inline ref_t find(arena_t *a, const known_t *known, const fields_t *f) noexcept nogil:
    cdef const znode_t *znode
    if known.ahead.likely and known.deleted_count == a.deleted_count:
        znode = <const znode_t *>arena_own(a, known.ahead.likely)
        if znode.path_size == f.path_size and bytes_are_equal(znode.path, f.path, f.path_size):
            return known.ahead.likely
    return tree_find_hashed(a, f.path, f.path_size, known.ahead.hash)


cdef bint usual_set_data(arena_t *a, outbox_t *out, const known_t *known, ref_t session, const entry_t *entry,
                         const moment_t *now) noexcept nogil:
    cdef const znode_t *znode
    cdef fields_t f
    cdef ref_t ref
    cdef int32_t version
    cdef uint32_t before
    cdef char *reply
    cdef int err
    if not take(entry, sizeof(version), &f) or quota_is_concerned(a, f.path, f.path_size):
        return False
    ref = find(a, known, &f)
    if ref == 0:
        return False
    znode = <const znode_t *>arena_own(a, ref)
    version = <int32_t>load_be32(f.rest)
    if (version != -1 and version != znode.version) or not permits(a, znode, PERM_WRITE, session):
        return False
    before = 0 if znode.data_size == NULL_DATA else znode.data_size
    if f.data_size > before and not room_is_left(a, f.data_size - before, past_rules(a)):
        return False
    arena_write_begin(a)
    err = tree_set_data(a, ref, path_hash(f.path, f.path_size), f.data, f.data_size, now.zxid, now.time_ms)
    FZ_ASSERT(err == ERR_OK)                        # as in operation_perform()
    reply = end_write(a, out, session, entry, now, EVENT_DATA_CHANGED, znode, STAT_SIZE)
    if reply is not NULL:
        stat_store(znode, reply)
    return True


cdef inline bint is_plain_child(const znode_t *parent, const fields_t *f) noexcept nogil:
    """Whether the path is the parent's and a plain name, and so a valid one.  A sequential name may be empty, too; not here."""
    cdef uint32_t begin = names_begin(parent.path_size)
    return (f.path_size > begin and f.path[begin - 1] == c"/" and bytes_are_equal(parent.path, f.path, parent.path_size)
            and name_is_plain(f.path + begin, f.path_size - begin))


cdef inline const znode_t *find_parent(arena_t *a, known_t *known, const fields_t *f) noexcept nogil:
    """Makes it known, too.  NULL: there is none, or the name is not plain."""
    cdef const znode_t *parent
    cdef int32_t slash
    if known.parent and known.deleted_count == a.deleted_count:
        parent = <const znode_t *>arena_own(a, known.parent)
        if is_plain_child(parent, f):
            return parent
    slash = path_last_slash(f.path, f.path_size)
    known.parent = tree_find(a, f.path, path_parent_size(slash)) if slash >= 0 else 0
    if known.parent == 0:
        return NULL
    parent = <const znode_t *>arena_own(a, known.parent)
    known.parent_hash = path_hash(parent.path, parent.path_size)
    return parent if is_plain_child(parent, f) else NULL


cdef bint usual_create(arena_t *a, outbox_t *out, known_t *known, scratch_t *scratch, ref_t session, const entry_t *entry,
                       const moment_t *now) noexcept nogil:
    cdef uint32_t stat_size = 0 if entry.op == OPCODE_CREATE else STAT_SIZE
    cdef const znode_t *parent
    cdef const znode_t *znode
    cdef fields_t f
    cdef uint32_t flags, hash = known.ahead.hash
    cdef ref_t ref = 0
    cdef char *reply
    cdef int err
    if not take(entry, OPEN_SIZE + sizeof(flags), &f) or not acl_is_open(f.rest) or f.path_size > PATH_SIZE_MAX - SUFFIX_SIZE_MAX:
        return False
    flags = load_be32(f.rest + OPEN_SIZE)
    if flags & ~(CREATE_EPHEMERAL | CREATE_SEQUENTIAL):
        return False
    parent = find_parent(a, known, &f)
    if parent is NULL or parent.is_ephemeral or not permits(a, parent, PERM_CREATE, session):
        return False
    if flags & CREATE_SEQUENTIAL:
        if tree_judge_create(a, known.parent, f.path, f.path_size, f.data_size, True, scratch.made, &scratch.made_size,
                             &scratch.made_hash):
            return False
        f.path, f.path_size, hash = scratch.made, scratch.made_size, scratch.made_hash
    elif tree_find_hashed(a, f.path, f.path_size, hash):
        return False
    if quota_is_concerned(a, f.path, f.path_size) or not room_is_left(a, <uint64_t>f.path_size + f.data_size, past_rules(a)):
        return False
    arena_write_begin(a)
    (<acl_t *>arena_change(a, a.header.acl_open, ACL_HEAD)).references += 1
    err = tree_create_hashed(a, known.parent, known.parent_hash, f.path, f.path_size, hash, f.data, f.data_size, a.header.acl_open,
                             entry.session_id if flags & CREATE_EPHEMERAL else 0, now.zxid, now.time_ms, &ref)
    FZ_ASSERT(err == ERR_OK)                        # as in operation_perform()
    znode = <const znode_t *>arena_own(a, ref)
    reply = end_write(a, out, session, entry, now, EVENT_CREATED, znode, 4 + f.path_size + stat_size)
    if reply is not NULL:
        store_be32(reply, f.path_size)
        memcpy(reply + 4, f.path, f.path_size)
        if stat_size:
            stat_store(znode, reply + 4 + f.path_size)
    return True
