"""ZooKeeper's state in an arena; see _state.pxd.

The functions of the tree change the numbers of a znode and its parent in fastzk's way; here they are put back, or set to what the
record says.  So ours and ZooKeeper's digest both go on with each change."""

from fastzk._core.jute cimport jute_bytes, jute_int
from fastzk._core.memory.arena cimport arena_change, arena_change_header, arena_own
from fastzk._core.memory.layout cimport NULL_DATA, acl_t, child_list_t, session_t
from fastzk._core.tree.acl cimport ACL_COUNT_MAX
from fastzk._core.tree.digest cimport digest_put, digest_take
from fastzk._core.tree.namespace cimport (
    DATA_SIZE_MAX,
    acl_intern,
    session_create,
    session_find,
    session_remove,
    tree_create,
    tree_delete,
    tree_find,
    tree_overwrite_data,
    tree_parent,
    tree_set_acl,
)
from fastzk._core.tree.quota cimport quota_is_limits
from fastzk._core.tree.znode cimport ACL_HEAD, ZNODE_HEAD, is_session_id, owner_of, path_hash
from fastzk.zookeeper._digest cimport digest_of_znode
from libc.stdint cimport uint8_t
from libc.string cimport memcpy


cdef enum:
    PASSWORD_SIZE = 16
    TTL_BITS = 40
    NO_ACL_SIZE = 23

cdef char *NO_ACL = b"\0\0\0\1\0\0\0\0\0\0\0\7unknown\0\0\0\0"        # permits nothing, and no client can give it
cdef uint32_t UNLISTED = 0xffffffff         # timeout of a session that only its ephemerals tell of; real ones have 31 bits
cdef uint64_t NEVER_ATTACHED = 1            # attach_zxid of a session for which no connection of ours has spoken yet
cdef uint64_t PASSWORD_SEED = <uint64_t>0xb3415c00
cdef uint64_t JAVA_FACTOR = <uint64_t>0x5deece66d         # of java.util.Random
cdef uint64_t JAVA_MASK = (<uint64_t>1 << 48) - 1


cdef void state_look_at(state_t *s, const char *path, int32_t path_size, uint64_t session_id) noexcept nogil:
    s.path = path
    s.path_size = <uint32_t>max(path_size, 0)
    s.session_id = session_id


cdef bint state_refuse(state_t *s, const char *reason) noexcept nogil:
    if s.reason is NULL:
        s.reason = reason
    return False


cdef bint state_check_data(state_t *s, uint32_t size) noexcept nogil:
    return size == NULL_DATA or size <= DATA_SIZE_MAX or state_refuse(
        s, b"has more than 64 MiB of data, which no znode of fastzk can hold")


cdef bint be_full(state_t *s) noexcept nogil:
    s.is_full = True
    return state_refuse(s, b"does not fit into the arena")


# Znodes.

cdef inline const znode_t *see(state_t *s, ref_t ref) noexcept nogil:
    return <const znode_t *>arena_own(s.a, ref)


cdef uint64_t state_digest_of(state_t *s, ref_t ref) noexcept nogil:
    return digest_of_znode(s.a, see(s, ref))


cdef stat_t state_stat(state_t *s, ref_t ref) noexcept nogil:
    cdef const znode_t *znode = see(s, ref)
    cdef stat_t stat
    stat.czxid = znode.czxid
    stat.mzxid = znode.mzxid
    stat.pzxid = znode.pzxid
    stat.ctime_ms = <int64_t>znode.ctime.ms
    stat.mtime_ms = <int64_t>znode.mtime.ms
    stat.version = znode.version
    stat.cversion = znode.cversion
    stat.aversion = znode.aversion
    return stat


cdef void put_back(state_t *s, ref_t ref, const stat_t *stat) noexcept nogil:
    """Sets the numbers, as far as our own digest is concerned."""
    cdef znode_t *znode = <znode_t *>arena_change(s.a, ref, ZNODE_HEAD)
    cdef uint64_t hash = path_hash(znode.path, znode.path_size)
    digest_take(s.a, znode, hash, False)
    znode.czxid = stat.czxid
    znode.mzxid = stat.mzxid
    znode.pzxid = stat.pzxid
    znode.ctime.ms = <uint64_t>stat.ctime_ms
    znode.mtime.ms = <uint64_t>stat.mtime_ms
    znode.version = stat.version
    znode.cversion = stat.cversion
    znode.aversion = stat.aversion
    digest_put(s.a, znode, hash, False)


cdef void state_set_stat(state_t *s, ref_t ref, const stat_t *stat) noexcept nogil:
    s.digest -= state_digest_of(s, ref)
    put_back(s, ref, stat)
    s.digest += state_digest_of(s, ref)


cdef bint state_set_data(state_t *s, ref_t ref, const char *data, uint32_t size, const stat_t *stat) noexcept nogil:
    if not state_check_data(s, size):
        return False
    s.digest -= state_digest_of(s, ref)
    if tree_overwrite_data(s.a, ref, data, size):
        return be_full(s)
    put_back(s, ref, stat)
    s.digest += state_digest_of(s, ref)
    return True


cdef void state_set_acl(state_t *s, ref_t ref, ref_t acl) noexcept nogil:
    cdef stat_t stat = state_stat(s, ref)
    tree_set_acl(s.a, ref, acl)
    put_back(s, ref, &stat)


cdef bint state_create(state_t *s, ref_t parent, const new_t *new, const stat_t *stat) noexcept nogil:
    cdef stat_t above = state_stat(s, parent)
    cdef ref_t ref = 0
    if not state_check_data(s, new.data_size):
        return False
    if new.owner >> 56 == 0xff and new.owner >> TTL_BITS & 0xffff:
        return state_refuse(s, b"is of a session of server 255, whose ids fastzk takes for times to live")
    if is_session_id(new.owner) and session_find(s.a, new.owner) == 0 and not make_session(s, new.owner, UNLISTED):
        return False
    if tree_create(s.a, parent, new.path, new.path_size, new.data, new.data_size, new.acl, new.owner, stat.czxid, stat.ctime_ms,
                   &ref):
        return be_full(s)
    put_back(s, parent, &above)
    put_back(s, ref, stat)
    arena_change_header(s.a).quota_count += quota_is_limits(new.path, new.path_size)
    s.digest += state_digest_of(s, ref)
    return True


cdef void state_delete(state_t *s, const char *path, uint32_t path_size, uint64_t zxid) noexcept nogil:
    cdef ref_t parent = tree_parent(s.a, path, path_size) if path_size > 1 else 0
    cdef ref_t ref = tree_find(s.a, path, path_size)
    cdef stat_t stat
    if parent == 0:
        return
    if ref:
        remove(s, ref)
    stat = state_stat(s, parent)
    if zxid > stat.pzxid:
        stat.pzxid = zxid
        state_set_stat(s, parent, &stat)


cdef void remove(state_t *s, ref_t top) noexcept nogil:
    """Deletes a znode, and before it all that is below; parents' numbers stay as they are."""
    cdef const znode_t *znode
    cdef uint64_t owner
    cdef stat_t above
    cdef ref_t ref = top
    cdef ref_t parent
    while True:
        znode = see(s, ref)
        owner = owner_of(znode)
        parent = znode.parent
        if not is_session_id(owner) and znode.child_count:
            ref = (<const child_list_t *>arena_own(s.a, znode.children)).child[znode.child_count - 1]
            continue
        above = state_stat(s, parent)
        s.digest -= state_digest_of(s, ref)
        arena_change_header(s.a).quota_count -= quota_is_limits(znode.path, znode.path_size)
        tree_delete(s.a, ref, 0)
        put_back(s, parent, &above)
        if is_session_id(owner):
            end_unlisted(s, session_find(s.a, owner))
        if ref == top:
            return
        ref = parent


# ACLs.

cdef ref_t state_take_acl(state_t *s, jute_t *r) noexcept nogil:
    cdef const char *begin = r.at
    cdef int32_t size = 0
    cdef int32_t count = jute_int(r)
    cdef int32_t _i
    cdef ref_t acl
    if count > ACL_COUNT_MAX:
        state_refuse(s, b"has an ACL of more than 256 entries, which fastzk does not take")
        return 0
    for _i in range(count):
        jute_int(r)
        jute_bytes(r, &size)
        jute_bytes(r, &size)
    if r.failed:
        return 0
    if count <= 0:
        return state_share_acl(s, s.a.header.acl_open)
    acl = acl_intern(s.a, begin, <uint32_t>(r.at - begin))
    if acl == 0:
        be_full(s)
    return acl


cdef ref_t state_share_acl(state_t *s, ref_t acl) noexcept nogil:
    (<acl_t *>arena_change(s.a, acl, ACL_HEAD)).references += 1
    return acl


cdef ref_t state_no_acl(state_t *s) noexcept nogil:
    if s.no_acl == 0:
        s.no_acl = acl_intern(s.a, NO_ACL, NO_ACL_SIZE)
    if s.no_acl == 0:
        be_full(s)
        return 0
    return state_share_acl(s, s.no_acl)


# Sessions.

cdef bint state_list_session(state_t *s, uint64_t session_id, int32_t timeout_ms) noexcept nogil:
    cdef ref_t ref
    state_look_at(s, NULL, 0, session_id)
    if not is_session_id(session_id) or timeout_ms < 0:
        return state_refuse(s, b"has an id or a timeout that fastzk cannot keep: ids of server 255 are for times to live")
    ref = session_find(s.a, session_id)
    if ref == 0:
        return make_session(s, session_id, <uint32_t>timeout_ms)
    (<session_t *>arena_change(s.a, ref, sizeof(session_t))).timeout_ms = <uint32_t>timeout_ms
    return True


cdef void state_close_session(state_t *s, uint64_t session_id, uint64_t zxid) noexcept nogil:
    cdef ref_t ref = session_find(s.a, session_id)
    cdef const session_t *session
    while ref:
        session = <const session_t *>arena_own(s.a, ref)
        if session.first_ephemeral == 0:
            session_remove(s.a, ref)
            return
        state_delete(s, see(s, session.first_ephemeral).path, see(s, session.first_ephemeral).path_size, zxid)
        ref = session_find(s.a, session_id)      # one that is not listed went with its last ephemeral


cdef bint state_is_listed(state_t *s, ref_t session) noexcept nogil:
    return (<const session_t *>arena_own(s.a, session)).timeout_ms != UNLISTED


cdef void end_unlisted(state_t *s, ref_t ref) noexcept nogil:
    """To be called when a session has lost an ephemeral."""
    if (<const session_t *>arena_own(s.a, ref)).first_ephemeral == 0 and not state_is_listed(s, ref):
        session_remove(s.a, ref)


cdef bint make_session(state_t *s, uint64_t session_id, uint32_t timeout_ms) noexcept nogil:
    """With the password that every server of ZooKeeper derives from the id, by Java's Random."""
    cdef uint64_t state = (session_id ^ PASSWORD_SEED ^ JAVA_FACTOR) & JAVA_MASK
    cdef uint8_t password[PASSWORD_SIZE]
    cdef uint32_t bits
    cdef int i
    for i in range(0, PASSWORD_SIZE, 4):
        state = (state * JAVA_FACTOR + 0xb) & JAVA_MASK
        bits = <uint32_t>(state >> 16)
        memcpy(password + i, &bits, 4)           # the lowest byte first
    return session_create(s.a, session_id, timeout_ms, password, NEVER_ATTACHED, 0) != 0 or be_full(s)
