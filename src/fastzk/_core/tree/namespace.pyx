"""The namespace in the arena: znodes by path, child lists, data.

    header.root, buckets -> znode_t -> data        bytes
                                    -> acl         acl_t, shared by all znodes with the same vector (acl_table.pyx)
                                    -> children    child_list_t -> znode_t ... (each knows its place: sibling)

The path index is a linear hash table: 2^level buckets, of which the first `split` are split in two; each create that
brings the load above one splits one more bucket, so no insertion ever waits for a rehash.  A split writes to old znodes, whose
pages a snapshot would have copied: so while one is taken none is done below a load of two, and afterwards two at a time.

Rules: a writer function first makes sure of every block it needs and then changes the tree, so an error leaves no trace in
it; what a request may ask is judged before, by the tree_judge functions and their callers.  A reader function takes each value
that it checks by peek, once, and bounds each walk."""

from fastzk._core.tree.acl_table cimport acl_intern, acl_release
from fastzk._core.memory.allocator cimport arena_alloc, arena_block_size, arena_free
from fastzk._core.memory.arena cimport (
    READ_LOOK_EVERY,
    Arena,
    arena_barrier,
    arena_change,
    arena_change_bucket,
    arena_change_header,
    arena_own,
    arena_see,
    arena_t,
    arena_walk_is_over,
    arena_write_begin,
    arena_write_end,
    peek16,
    peek32,
    peek64,
)
from fastzk._core.codes cimport (
    ERR_BAD_ARGUMENTS,
    ERR_BAD_VERSION,
    ERR_NODE_EXISTS,
    ERR_NOT_EMPTY,
    ERR_NO_CHILDREN_FOR_EPHEMERALS,
    ERR_OK,
    ERR_SESSION_EXPIRED,
    ERR_SYSTEM,
)
from fastzk._core.tree.digest cimport (
    digest_check,
    digest_new_data,
    digest_new_stat,
    digest_put,
    digest_see_stat,
    digest_take,
    stat_words_t,
    tree_digest,
)
from fastzk._core.memory.layout cimport (
    FZ_ASSERT,
    GRANULE,
    NULL_DATA,
    acl_t,
    arena_header_t,
    buffer_be32,
    buffer_room,
    buffer_t,
    bytes_are_equal,
    child_list_t,
    ref_t,
    store_be32,
    time48_set,
    znode_t,
)
from fastzk._core.memory.prefetch cimport CHAINS_MAX, ahead_chains
from fastzk._core.tree.large_data cimport ONE_BLOCK_MAX, data_free, data_store, large_copy
from fastzk._core.tree.session_table cimport session_disown, session_find, session_own
from fastzk._core.tree.znode cimport (
    ACL_HEAD, LIST_HEAD, STAT_SIZE, TAG_SHIFT, ZNODE_HEAD, block_of, bucket_of, has_owner, index_hash, is_session_id, path_hash,
    stat_store, tag_of, znode_begin, znode_block_size, znode_in)
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t
from libc.string cimport memcpy


cdef enum:
    LIST_SHRINK_MIN = 60        # children; smaller lists are not worth shrinking
    LOAD_PINNED_MAX = 2         # znodes for each bucket, while a snapshot is taken

FZ_ASSERT(sizeof(acl_t) == ACL_HEAD and sizeof(child_list_t) == LIST_HEAD)


def format_tree(Arena arena) -> None:
    """Makes a new tree in a new arena.  Raises MemoryError when the arena is too small, ValueError when it has a tree."""
    tree_format(&arena.arena)


def digest(Arena arena) -> int:
    """The digest of the whole tree, computed from scratch; the writer's, or between writes."""
    cdef uint64_t low = 0
    cdef uint64_t high = 0
    with nogil:
        tree_digest(&arena.arena, &low, &high)
    return <object>high << 64 | low


# Writing.

cdef ref_t tree_parent(arena_t *a, const char *path, uint32_t path_size) noexcept nogil:
    cdef uint32_t slash = path_size
    while path[slash - 1] != c"/":
        slash -= 1
    return tree_find(a, path, slash - 1 if slash > 1 else 1)


cdef int tree_judge_create(arena_t *a, ref_t parent_ref, const char *path, uint32_t path_size, uint32_t data_size,
                           bint is_sequential, char *made, uint32_t *made_size, uint32_t *made_hash) noexcept nogil:
    cdef const znode_t *parent = <const znode_t *>arena_own(a, parent_ref)
    cdef uint32_t size = path_size
    if path_size > PATH_SIZE_MAX or (data_size != NULL_DATA and data_size > DATA_SIZE_MAX):
        return ERR_BAD_ARGUMENTS
    if parent.is_ephemeral:
        return ERR_NO_CHILDREN_FOR_EPHEMERALS
    memcpy(made, path, path_size)
    if is_sequential:
        size += write_sequence(made + size, parent.cversion)
        path = made                              # else the copy is not read: a load waits for the wide stores that made it
    if path[size - 1] == c"/":
        return ERR_BAD_ARGUMENTS
    made_size[0] = size
    made_hash[0] = index_hash(path, size)
    return ERR_NODE_EXISTS if tree_find_hashed(a, path, size, made_hash[0]) else ERR_OK


cdef int tree_create(arena_t *a, ref_t parent, const char *made, uint32_t made_size, const char *data, uint32_t data_size,
                     ref_t acl, uint64_t owner, uint64_t zxid, int64_t time_ms, ref_t *ref_made) noexcept nogil:
    cdef const znode_t *above = <const znode_t *>arena_own(a, parent)
    return tree_create_hashed(a, parent, path_hash(above.path, above.path_size), made, made_size, index_hash(made, made_size), data,
                              data_size, acl, owner, zxid, time_ms, ref_made)


cdef int tree_create_hashed(arena_t *a, ref_t parent, uint64_t parent_hash, const char *made, uint32_t made_size,
                            uint32_t made_hash, const char *data, uint32_t data_size, ref_t acl, uint64_t owner, uint64_t zxid,
                            int64_t time_ms, ref_t *ref_made) noexcept nogil:
    cdef ref_t session = 0
    cdef ref_t data_ref = 0
    cdef uint32_t size = znode_block_size(made_size, owner != 0)
    cdef ref_t block
    cdef ref_t ref
    cdef znode_t *znode
    if is_session_id(owner):
        session = session_find(a, owner)
        if session == 0:
            return ERR_SESSION_EXPIRED
    block = arena_alloc(a, size)
    if block == 0:
        return ERR_SYSTEM
    if not data_store(a, data, data_size, &data_ref):
        arena_free(a, block, size)
        return ERR_SYSTEM
    if not make_room_for_child(a, parent):       # last: an empty child list must not be left behind
        if data_ref:
            data_free(a, data_ref, data_size)
        arena_free(a, block, size)
        return ERR_SYSTEM
    ref = znode_in(block, owner != 0)
    znode = znode_begin(arena_change(a, block, size), made_size, owner)
    znode.czxid = znode.mzxid = znode.pzxid = zxid
    time48_set(&znode.ctime, time_ms)
    time48_set(&znode.mtime, time_ms)
    znode.parent = parent
    znode.acl = acl
    znode.data = data_ref
    znode.data_size = data_size
    memcpy(znode.path, made, made_size)
    if session:
        session_own(a, session, ref, znode)
    elif owner:
        arena_change_header(a).reapable_count += 1
    insert(a, ref, znode, made_hash)
    digest_put(a, znode, path_hash(made, made_size), True)
    add_child(a, parent, parent_hash, ref, znode, zxid)
    digest_check(a, zxid)
    ref_made[0] = ref
    return ERR_OK


cdef void insert(arena_t *a, ref_t ref, znode_t *znode, uint32_t hash) noexcept nogil:
    """Counts a znode whose fields are complete, and puts it into the index."""
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t load_max = 1 if a.pin == NULL else LOAD_PINNED_MAX
    cdef ref_t *bucket
    cdef int _i
    bucket = arena_change_bucket(a, bucket_of(header.index_level, header.index_split, hash))
    znode.hash_tag = tag_of(hash)
    znode.hash_next = bucket[0]
    bucket[0] = ref
    header.znode_count += 1
    header.data_bytes += znode.path_size
    if znode.data:
        header.data_bytes += znode.data_size
    for _i in range(2):
        if header.znode_count > load_max * ((<uint64_t>1 << header.index_level) + header.index_split):
            split_bucket(a)


cdef bint make_room_for_child(arena_t *a, ref_t parent_ref) noexcept nogil:
    cdef const znode_t *parent = <const znode_t *>arena_own(a, parent_ref)
    cdef uint32_t capacity = 0
    if parent.children:
        capacity = (<const child_list_t *>arena_own(a, parent.children)).capacity
        if parent.child_count < capacity:
            return True
    return resize_children(a, parent_ref, <uint64_t>capacity + capacity // 2 + 1)


cdef bint resize_children(arena_t *a, ref_t parent_ref, uint64_t capacity) noexcept nogil:
    """Moves a parent's child list into a block for at least `capacity`; False when there is none."""
    cdef znode_t *parent = <znode_t *>arena_change(a, parent_ref, ZNODE_HEAD)
    cdef uint64_t size = arena_block_size(LIST_HEAD + capacity * sizeof(ref_t))
    cdef child_list_t *fresh
    cdef child_list_t *old
    cdef ref_t ref = arena_alloc(a, size) if size else 0
    if ref == 0:
        return False
    fresh = <child_list_t *>arena_change(a, ref, size)
    fresh.capacity = <uint32_t>((size - LIST_HEAD) // sizeof(ref_t))
    if parent.children:
        old = <child_list_t *>arena_own(a, parent.children)
        memcpy(fresh.child, old.child, parent.child_count * sizeof(ref_t))
        arena_free(a, parent.children, LIST_HEAD + <uint64_t>old.capacity * sizeof(ref_t))
    parent.children = ref
    return True


cdef void add_child(arena_t *a, ref_t parent_ref, uint64_t hash, ref_t ref, znode_t *znode, uint64_t zxid) noexcept nogil:
    cdef znode_t *parent = <znode_t *>arena_change(a, parent_ref, ZNODE_HEAD)
    cdef stat_words_t before
    digest_see_stat(a, parent, &before)
    change_child(a, parent.children, parent.child_count)[0] = ref
    znode.sibling = parent.child_count
    parent.child_count += 1
    parent.cversion = next_int(parent.cversion)
    parent.pzxid = zxid
    digest_new_stat(a, parent, hash, &before)


cdef void remove_child(arena_t *a, const znode_t *znode, uint64_t zxid) noexcept nogil:
    """The last child takes the place of the one that goes."""
    cdef znode_t *parent = <znode_t *>arena_change(a, znode.parent, ZNODE_HEAD)
    cdef uint64_t hash = path_hash(parent.path, parent.path_size)
    cdef child_list_t *siblings
    cdef stat_words_t before
    cdef ref_t moved
    digest_see_stat(a, parent, &before)
    siblings = <child_list_t *>arena_own(a, parent.children)
    FZ_ASSERT(znode.sibling < parent.child_count and parent.child_count <= siblings.capacity)
    parent.child_count -= 1
    parent.pzxid = zxid
    digest_new_stat(a, parent, hash, &before)
    if znode.sibling != parent.child_count:
        moved = siblings.child[parent.child_count]
        change_child(a, parent.children, znode.sibling)[0] = moved
        (<znode_t *>arena_change(a, moved, ZNODE_HEAD)).sibling = znode.sibling
    if parent.child_count == 0:
        arena_free(a, parent.children, LIST_HEAD + <uint64_t>siblings.capacity * sizeof(ref_t))
        parent.children = 0
    elif siblings.capacity >= LIST_SHRINK_MIN and parent.child_count < siblings.capacity // 4:
        resize_children(a, znode.parent, parent.child_count * 2)    # in a full arena it stays as it is


cdef inline ref_t *change_child(arena_t *a, ref_t siblings, uint32_t place) noexcept nogil:
    cdef uint64_t offset = <uint64_t>siblings * GRANULE + LIST_HEAD + <uint64_t>place * sizeof(ref_t)
    arena_barrier(a, offset, sizeof(ref_t))
    return <ref_t *>(a.base + offset)


cdef uint32_t write_sequence(char *to, int32_t value) noexcept nogil:
    """Java's "%010d": ten characters with leading zeros, the sign among them; gives how many, 11 for the lowest value."""
    cdef uint32_t left = -<uint32_t>value if value < 0 else <uint32_t>value
    cdef uint32_t size = 11 if value == -2147483648 else 10
    cdef uint32_t place = size
    while place:
        place -= 1
        to[place] = <char>(c"0" + left % 10)
        left //= 10
    if value < 0:
        to[0] = c"-"
    return size


cdef inline int32_t next_int(int32_t value) noexcept nogil:
    """One more, wrapping as Java's int does."""
    return <int32_t>(<uint32_t>value + 1)


cdef int tree_judge_delete(arena_t *a, ref_t ref, int32_t version) noexcept nogil:
    cdef const znode_t *znode = <const znode_t *>arena_own(a, ref)
    if znode.parent == 0:
        return ERR_BAD_ARGUMENTS
    if version != -1 and version != znode.version:
        return ERR_BAD_VERSION
    return ERR_NOT_EMPTY if not znode.is_ephemeral and znode.child_count else ERR_OK


cdef void tree_delete(arena_t *a, ref_t ref, uint64_t zxid) noexcept nogil:
    cdef const znode_t *znode = <const znode_t *>arena_own(a, ref)
    cdef arena_header_t *header = arena_change_header(a)
    digest_take(a, znode, path_hash(znode.path, znode.path_size), True)
    unlink_bucket(a, ref, znode, index_hash(znode.path, znode.path_size))
    remove_child(a, znode, zxid)
    if znode.is_ephemeral:
        session_disown(a, znode)
    elif znode.is_reapable:
        header.reapable_count -= 1
    header.znode_count -= 1
    a.deleted_count += 1
    header.data_bytes -= znode.path_size
    if znode.data:
        header.data_bytes -= znode.data_size
        data_free(a, znode.data, znode.data_size)
    acl_release(a, znode.acl)
    arena_free(a, block_of(ref, znode), znode_block_size(znode.path_size, has_owner(znode)))
    digest_check(a, zxid)


cdef int tree_set_data(arena_t *a, ref_t ref, uint64_t hash, const char *data, uint32_t data_size, uint64_t zxid,
                       int64_t time_ms) noexcept nogil:
    cdef znode_t *znode
    cdef stat_words_t before
    cdef ref_t data_ref = 0
    # Data of the same size keeps its block.  Large data does not: readers copy it while writes go on.
    cdef bint keeps_block = 0 < data_size <= ONE_BLOCK_MAX and data_size == (<const znode_t *>arena_own(a, ref)).data_size
    if data_size != NULL_DATA and data_size > DATA_SIZE_MAX:
        return ERR_BAD_ARGUMENTS
    if not keeps_block and not data_store(a, data, data_size, &data_ref):
        return ERR_SYSTEM
    znode = <znode_t *>arena_change(a, ref, ZNODE_HEAD)
    if not keeps_block:
        digest_take(a, znode, hash, True)
        replace_data(a, znode, data_ref, data_size)
        note_change(znode, zxid, time_ms)
        digest_put(a, znode, hash, True)
    else:
        digest_new_data(a, znode, hash, data)
        memcpy(arena_change(a, znode.data, data_size), data, data_size)
        digest_see_stat(a, znode, &before)
        note_change(znode, zxid, time_ms)
        digest_new_stat(a, znode, hash, &before)
    digest_check(a, zxid)
    return ERR_OK


cdef inline void note_change(znode_t *znode, uint64_t zxid, int64_t time_ms) noexcept nogil:
    znode.version = next_int(znode.version)
    znode.mzxid = zxid
    time48_set(&znode.mtime, time_ms)


cdef int tree_overwrite_data(arena_t *a, ref_t ref, const char *data, uint32_t data_size) noexcept nogil:
    cdef znode_t *znode
    cdef uint64_t hash
    cdef ref_t data_ref = 0
    if not data_store(a, data, data_size, &data_ref):
        return ERR_SYSTEM
    znode = <znode_t *>arena_change(a, ref, ZNODE_HEAD)
    hash = path_hash(znode.path, znode.path_size)
    digest_take(a, znode, hash, True)
    replace_data(a, znode, data_ref, data_size)
    digest_put(a, znode, hash, True)
    return ERR_OK


cdef inline void replace_data(arena_t *a, znode_t *znode, ref_t data_ref, uint32_t data_size) noexcept nogil:
    """Gives the old data's block back, and counts the new one's."""
    cdef arena_header_t *header = arena_change_header(a)
    if znode.data:
        header.data_bytes -= znode.data_size
        data_free(a, znode.data, znode.data_size)
    if data_ref:
        header.data_bytes += data_size
    znode.data = data_ref
    znode.data_size = data_size


cdef void tree_set_acl(arena_t *a, ref_t ref, ref_t acl) noexcept nogil:
    cdef znode_t *znode = <znode_t *>arena_change(a, ref, ZNODE_HEAD)
    cdef uint64_t hash = path_hash(znode.path, znode.path_size)
    cdef ref_t old = znode.acl
    digest_take(a, znode, hash, False)
    znode.acl = acl
    znode.aversion = next_int(znode.aversion)
    digest_put(a, znode, hash, False)
    acl_release(a, old)


# The index.

cdef ref_t tree_find_hashed(arena_t *a, const char *path, uint32_t path_size, uint32_t hash) noexcept nogil:
    cdef ref_t ref = (<const ref_t *>(a.base + a.index_offset))[bucket_of(a.header.index_level, a.header.index_split, hash)]
    cdef const znode_t *znode
    while ref:
        znode = <const znode_t *>arena_own(a, ref)
        if znode.hash_tag == tag_of(hash) and znode.path_size == path_size and bytes_are_equal(znode.path, path, path_size):
            break
        ref = znode.hash_next
    return ref


cdef void split_bucket(arena_t *a) noexcept nogil:
    """Deals the chain of bucket `split` out to itself and its new twin, 2^level further on."""
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t buckets = <uint64_t>1 << header.index_level
    cdef ref_t *end[2]
    cdef znode_t *znode
    cdef uint64_t hash
    cdef ref_t ref
    cdef int side
    if buckets + header.index_split == a.index_capacity:
        return                                   # from here on the chains grow
    end[0] = arena_change_bucket(a, header.index_split)
    end[1] = arena_change_bucket(a, header.index_split + buckets)
    ref = end[0][0]
    while ref:
        znode = <znode_t *>arena_change(a, ref, ZNODE_HEAD)
        hash = <uint64_t>znode.hash_tag << TAG_SHIFT if buckets >> TAG_SHIFT else index_hash(znode.path, znode.path_size)
        side = 1 if hash & buckets else 0
        end[side][0] = ref
        end[side] = &znode.hash_next
        ref = znode.hash_next
    end[0][0] = 0
    end[1][0] = 0
    header.index_split += 1
    if header.index_split % CHAINS_MAX == 0 and header.index_split < buckets:
        ahead_chains(a, <const ref_t *>(a.base + a.index_offset) + header.index_split,
                     min(<uint64_t>CHAINS_MAX, buckets - header.index_split))
    if header.index_split == buckets:
        header.index_level += 1
        header.index_split = 0


cdef void unlink_bucket(arena_t *a, ref_t ref, const znode_t *znode, uint32_t hash) noexcept nogil:
    cdef ref_t *at = arena_change_bucket(a, bucket_of(a.header.index_level, a.header.index_split, hash))
    while at[0] != ref:
        FZ_ASSERT(at[0] != 0)
        at = &(<znode_t *>arena_change(a, at[0], ZNODE_HEAD)).hash_next
    at[0] = znode.hash_next


# Reading.

cdef ref_t tree_find(arena_t *a, const char *path, uint32_t path_size) noexcept nogil:
    cdef uint32_t hash = index_hash(path, path_size)
    cdef uint64_t sequence = peek64(&a.header.sequence)
    cdef uint64_t level = peek64(&a.header.index_level)
    cdef uint64_t split = peek64(&a.header.index_split)
    cdef uint32_t steps = 0
    cdef const znode_t *znode
    cdef uint64_t bucket
    cdef ref_t ref
    if level >= 32:
        return 0
    bucket = bucket_of(level, split, hash)
    if bucket >= a.index_capacity:
        return 0
    ref = peek32(<const ref_t *>(a.base + a.index_offset) + bucket)
    while ref:
        znode = <const znode_t *>arena_see(a, ref, ZNODE_HEAD)
        if znode == NULL:
            return 0
        if (peek16(&znode.hash_tag) == tag_of(hash) and peek16(&znode.path_size) == path_size
                and arena_see(a, ref, ZNODE_HEAD + path_size) != NULL and bytes_are_equal(znode.path, path, path_size)):
            return ref
        ref = peek32(&znode.hash_next)
        steps += 1
        if steps % READ_LOOK_EVERY == 0 and arena_walk_is_over(a, sequence, steps, ZNODE_HEAD):
            return 0
    return 0


cdef const znode_t *tree_see(arena_t *a, ref_t ref) noexcept nogil:
    cdef const znode_t *znode = <const znode_t *>arena_see(a, ref, ZNODE_HEAD)
    if znode == NULL or arena_see(a, ref, ZNODE_HEAD + <uint64_t>peek16(&znode.path_size)) == NULL:
        return NULL
    return znode


cdef void tree_stat(const znode_t *znode, buffer_t *out) noexcept nogil:
    stat_store(znode, buffer_room(out, STAT_SIZE))
    out.size += STAT_SIZE


cdef int tree_data(arena_t *a, const znode_t *znode, buffer_t *out) noexcept nogil:
    cdef uint32_t size = peek32(&znode.data_size)
    cdef const char *data
    cdef char *at
    if size == 0 or size == NULL_DATA:
        buffer_be32(out, size)                   # NULL_DATA is jute's -1
        return 0
    if size > DATA_SIZE_MAX:
        return -1
    if size > ONE_BLOCK_MAX:
        buffer_be32(out, size)
        return 0 if large_copy(a, peek32(&znode.data), size, out) else -1
    data = <const char *>arena_see(a, peek32(&znode.data), size)
    if data == NULL:
        return -1
    at = buffer_room(out, 4 + size)
    out.size += 4 + size
    store_be32(at, size)
    memcpy(at + 4, data, size)
    return 0


# A new tree.

cdef int tree_format(arena_t *a) except -1:
    # One ACL entry: permissions, "world", "anyone".
    cdef bytes everyone = b"\0\0\0\5world\0\0\0\6anyone"
    cdef bytes everything = b"\0\0\0\1\0\0\0\x1f" + everyone
    cdef bytes reading = b"\0\0\0\1\0\0\0\1" + everyone
    cdef arena_header_t *header
    cdef znode_t *root
    cdef bint is_done = False
    if a.header.root:
        raise ValueError("the arena has a tree already")
    arena_write_begin(a)
    header = arena_change_header(a)
    header.acl_open = acl_intern(a, everything, <uint32_t>len(everything))     # the header's own reference: it never goes
    header.root = arena_alloc(a, ZNODE_HEAD + 1)
    if header.acl_open and header.root:
        root = znode_begin(arena_change(a, header.root, ZNODE_HEAD + 1), 1, 0)
        root.acl = acl_intern(a, everything, <uint32_t>len(everything))
        root.path[0] = c"/"
        insert(a, header.root, root, index_hash(root.path, root.path_size))
        digest_put(a, root, path_hash(root.path, root.path_size), True)
        is_done = (
            make_system_znode(a, b"/zookeeper", everything, 0)
            and make_system_znode(a, b"/zookeeper/quota", everything, 0)
            and make_system_znode(a, b"/zookeeper/config", reading, -1)     # -1 is how ZooKeeper's begins
        )
    arena_write_end(a, 0, 0, 0)
    if not is_done:
        raise MemoryError("the arena is too small for a tree")
    return 0


cdef bint make_system_znode(arena_t *a, bytes path, bytes vector, int32_t aversion) except -1:
    """A znode that comes with the tree; ZooKeeper does not count it among the children its parent has had."""
    cdef znode_t *znode
    cdef znode_t *parent
    cdef uint64_t hash
    cdef ref_t ref = 0
    cdef ref_t parent_ref = tree_parent(a, path, <uint32_t>len(path))
    cdef ref_t acl = acl_intern(a, vector, <uint32_t>len(vector))
    if acl == 0 or tree_create(a, parent_ref, path, <uint32_t>len(path), NULL, 0, acl, 0, 0, 0, &ref) != ERR_OK:
        return False
    parent = <znode_t *>arena_change(a, parent_ref, ZNODE_HEAD)
    hash = path_hash(parent.path, parent.path_size)
    digest_take(a, parent, hash, False)
    parent.cversion = 0
    digest_put(a, parent, hash, False)
    znode = <znode_t *>arena_change(a, ref, ZNODE_HEAD)
    hash = path_hash(znode.path, znode.path_size)
    digest_take(a, znode, hash, False)
    znode.aversion = aversion
    digest_put(a, znode, hash, False)
    return True
