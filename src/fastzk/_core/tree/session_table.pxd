"""The sessions in the arena, and each one's list of ephemerals (Z9)."""

from fastzk._core.tree.acl cimport caller_t
from fastzk._core.memory.arena cimport READ_LOOK_EVERY, arena_own, arena_see, arena_t, arena_walk_is_over, peek32, peek64
from fastzk._core.memory.layout cimport acl_t, hash_even, ref_t, session_t, znode_t
from libc.stdint cimport uint8_t, uint32_t, uint64_t


# 0 when the arena is full, or the id is none that a session may have (is_session_id).  The id must be unknown.
cdef ref_t session_create(arena_t *a, uint64_t session_id, uint32_t timeout_ms, const uint8_t *password, uint64_t zxid,
                          uint64_t nonce) noexcept nogil
# Removes the session; its ephemerals must be gone (tree_delete each first_ephemeral).
cdef void session_remove(arena_t *a, ref_t session) noexcept nogil
# True if the bytes are a jute vector of Id {string scheme, string id} without nulls, and nothing behind it.
cdef bint identities_are_valid(const char *vector, uint32_t size) noexcept nogil
# Gives the session other identities (a valid vector of Id; size 0 is none).  False: the arena is full, nothing is changed.
cdef bint session_identify(arena_t *a, ref_t session, const char *vector, uint32_t size) noexcept nogil
# Makes an ephemeral that is being created its session's newest; takes one that is being deleted off its list.
cdef void session_own(arena_t *a, ref_t session, ref_t ref, znode_t *znode) noexcept nogil
cdef void session_disown(arena_t *a, const znode_t *znode) noexcept nogil


cdef inline uint64_t session_bucket(arena_t *a, uint64_t session_id) noexcept nogil:
    return hash_even(session_id ^ 0xc3a5c85c97cb3127ull) & (a.session_buckets - 1)


# Serves readers too (then check with arena_read_valid).
cdef inline ref_t session_find(arena_t *a, uint64_t session_id) noexcept nogil:
    cdef uint64_t sequence = peek64(&a.header.sequence)
    cdef uint64_t bucket = session_bucket(a, session_id)
    cdef ref_t ref = peek32(<const ref_t *>(a.base + a.session_offset) + bucket)
    cdef const session_t *session
    cdef uint32_t steps = 0
    while ref:
        session = <const session_t *>arena_see(a, ref, sizeof(session_t))
        if session == NULL:
            return 0
        if peek64(&session.session_id) == session_id:
            return ref
        ref = peek32(&session.hash_next)
        steps += 1
        if steps % READ_LOOK_EVERY == 0 and arena_walk_is_over(a, sequence, steps, sizeof(session_t)):
            return 0
    return 0


# Who speaks for the session now, lent from the arena.  The writer's.
cdef inline caller_t session_caller(arena_t *a, ref_t session) noexcept nogil:
    cdef ref_t identities = (<const session_t *>arena_own(a, session)).identities
    cdef caller_t who
    who.identities = NULL
    who.size = 0
    if identities:
        who.identities = (<acl_t *>arena_own(a, identities)).vector
        who.size = (<const acl_t *>arena_own(a, identities)).size
    return who
