"""Whether a large create or setData would be refused since the disks are full, as a reader of the arena sees it.

A write that fails is logged like any other, and its parts stand in the snapshots meanwhile.  So clients that try large ones again
and again would take the room that deletes need.

Rule: one that may have been done goes to the log, which tells so: its result is remembered, or what it creates is there.
Rule: who has no right to it is refused whatever is there, so that the error tells nothing of it.  All get SystemError: a reader may
be behind the log, and its NoAuth would be wrong by then."""

from fastzk._core.apply.creates cimport create_is
from fastzk._core.codes cimport OPCODE_SET_DATA, PERM_CREATE, PERM_WRITE
from fastzk._core.jute cimport jute_bytes, jute_int, jute_over, jute_t
from fastzk._core.memory.arena cimport arena_read_begin, arena_read_valid, arena_see, peek32, peek64
from fastzk._core.memory.layout cimport NULL_DATA, RESULTS_MAX, results_t, session_t, znode_t
from fastzk._core.tree.acl cimport acl_permits
from fastzk._core.tree.namespace cimport tree_find, tree_see
from fastzk._core.tree.paths cimport path_last_slash
from fastzk._core.tree.session_table cimport session_find
from libc.stdint cimport uint32_t


cdef bint is_refused_early(arena_t *a, uint64_t session_id, const caller_t *who, int32_t xid, int32_t op, const char *body,
                           size_t size) noexcept nogil:
    cdef uint64_t sequence
    if not peek64(&a.header.is_closed):
        return False
    sequence = arena_read_begin(a)
    return (peek64(&a.header.is_closed) and is_hopeless(a, who, op, body, size) and is_new(a, session_id, xid)
            and arena_read_valid(a, sequence))


cdef bint is_hopeless(arena_t *a, const caller_t *who, int32_t op, const char *body, size_t size) noexcept nogil:
    """Whether it is a create or setData of what is not there, or without the right to it, or brings more than its znode has."""
    cdef jute_t r = jute_over(body, size)
    cdef int32_t path_size = 0
    cdef const char *path = jute_bytes(&r, &path_size)
    cdef int32_t data_size = jute_int(&r)
    cdef const znode_t *znode
    cdef uint32_t before
    cdef int32_t slash
    if r.failed or path == NULL or data_size <= 0 or not (op == OPCODE_SET_DATA or create_is(op)):
        return False
    znode = tree_see(a, tree_find(a, path, <uint32_t>path_size))
    if znode == NULL:
        return True
    if op != OPCODE_SET_DATA:
        slash = path_last_slash(path, path_size)
        znode = tree_see(a, tree_find(a, path, <uint32_t>slash) if slash > 0 else a.header.root)
        return znode == NULL or not acl_permits(a, znode.acl, PERM_CREATE, who)
    before = peek32(&znode.data_size)
    return before == NULL_DATA or before < <uint32_t>data_size or not acl_permits(a, znode.acl, PERM_WRITE, who)


cdef bint is_new(arena_t *a, uint64_t session_id, int32_t xid) noexcept nogil:
    """Whether a session is there, and remembers no result of this request."""
    cdef const session_t *session = <const session_t *>arena_see(a, session_find(a, session_id), sizeof(session_t))
    cdef const results_t *kept
    cdef uint32_t i
    if session == NULL:
        return False
    kept = <const results_t *>arena_see(a, peek32(&session.results), sizeof(results_t))
    for i in range(<uint32_t>RESULTS_MAX if kept != NULL else 0):
        if kept.results[i].cxid == xid:
            return False
    return True
