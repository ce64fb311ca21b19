"""One operation that changes the tree, from its bytes to its result: what its stages hand to each other.

    take      bytes -> operation_t; nothing is looked at but the bytes
    judge     may it be done?  An error code; ref, parent, made are found on the way.  Changes nothing
    perform   it is done, its CHANGE items are put out, its reply's body is appended

A single write is judged before arena_write_begin; the operations of a multi are judged and performed in turn within one
write, so that each sees what those before it did."""

from fastzk._core.tree.acl cimport caller_t
from fastzk._core.memory.arena cimport arena_change, arena_t, arena_write_end
from fastzk._core.apply.worker_messages cimport outbox_t
from fastzk._core.jute cimport jute_bytes, jute_int, jute_t
from fastzk._core.memory.layout cimport NULL_DATA, buffer_t, entry_t, ref_t, session_t
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t


cdef enum:
    ENTRY_IGNORED = 1           # a repeat, or behind a hole, or it had nothing to do: nothing was changed and nobody is told
    MADE_SIZE_MAX = 4096        # PATH_SIZE_MAX: the longest path that a create can make
    RULES_WITH_ADD = 5


ctypedef struct moment_t:       # when an entry is applied
    uint64_t zxid
    uint64_t index
    int64_t time_ms


ctypedef struct operation_t:
    int32_t op                  # OPCODE_*
    const char *path            # lent from the body; NULL is null
    int32_t path_size
    const char *data            # likewise
    uint32_t data_size          # NULL_DATA when it is null
    int32_t version             # expected; of the ACL for setACL
    int32_t flags               # of a create
    int64_t ttl                 # of a create; -1 when none was given
    int64_t number              # of an add: its amount, and once it is judged the sum
    int acl_err                 # what acl_take said of the vector, which is in scratch.acl
    ref_t ref                   # found by judge: the znode; of a create its parent
    uint64_t hash               # path_hash() of what it was found by; not of a delete


ctypedef struct scratch_t:
    buffer_t acl                # the vector of the operation at hand, without duplicates
    buffer_t body               # of the reply
    const char *large           # the data, in the arena already, of a write whose bytes are without it; else NULL
    uint64_t soft_breaches      # writes that went beyond a quota that only warns
    uint32_t made_hash          # index_hash() of `made`
    uint32_t made_size
    char made[MADE_SIZE_MAX]    # the path that a create makes, or the text of a sum


cdef inline void data_take(jute_t *r, operation_t *o, const scratch_t *scratch) noexcept nogil:
    cdef int32_t size = 0
    if scratch.large is NULL:
        o.data = jute_bytes(r, &size)
    else:
        o.data = scratch.large
        size = jute_int(r)
    o.data_size = NULL_DATA if o.data is NULL else <uint32_t>size


cdef inline void write_end(arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
    """Ends the arena's write, with the session's number moved on."""
    cdef session_t *changed = <session_t *>arena_change(a, session, sizeof(session_t))
    changed.last_serial = entry.serial
    arena_write_end(a, now.zxid, now.index, now.time_ms)


# The stages of one operation: of creates, delete 2, setData 5, setACL 7, check 13, add 200.  o.op is set by the caller.
cdef void operation_take(jute_t *r, operation_t *o, scratch_t *scratch, const caller_t *who) noexcept nogil
cdef int operation_judge(arena_t *a, operation_t *o, scratch_t *scratch, const caller_t *who) noexcept nogil
# Errors: SystemError when the arena is full.  `reply` may be NULL: nobody waits for it.
cdef int operation_perform(arena_t *a, outbox_t *out, operation_t *o, scratch_t *scratch, const moment_t *now,
                           uint64_t session_id, buffer_t *reply) noexcept nogil
# All stages, and the end, of a write that is one operation.
cdef int operation_apply(arena_t *a, outbox_t *out, scratch_t *scratch, ref_t session, const entry_t *entry,
                         const moment_t *now) noexcept nogil

# The other ends of a write: a failure's as a whole; the result with this body.
cdef int write_fail(arena_t *a, outbox_t *out, ref_t session, const entry_t *entry, const moment_t *now,
                    int err) noexcept nogil
# An entry that changes nothing but how far we are; an error is told.
cdef int pass_by(arena_t *a, outbox_t *out, const entry_t *entry, const moment_t *now, int err) noexcept nogil
cdef void write_answer(outbox_t *out, const entry_t *entry, const moment_t *now, const buffer_t *body) noexcept nogil
