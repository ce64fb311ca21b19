"""A short way for the most frequent writes: a setData, and a create with the open ACL and a name of ASCII, which succeed and
concern no quota.

Rule: nothing fails here.  A write that is not of that kind is left as it is, to writes.pyx, which knows the errors and their order.
Rule: tree and items are those that writes.pyx would make (tests/property/test_usual_writes.py)."""

from fastzk._core.apply.operation cimport moment_t, scratch_t
from fastzk._core.apply.worker_messages cimport outbox_t
from fastzk._core.codes cimport OPCODE_CREATE, OPCODE_CREATE2, OPCODE_SET_DATA
from fastzk._core.memory.arena cimport arena_t
from fastzk._core.memory.layout cimport entry_t, ref_t
from fastzk._core.memory.prefetch cimport ahead_t
from libc.stdint cimport uint64_t


ctypedef struct known_t:        # what was found before an entry's turn
    const ahead_t *ahead        # of the entry at hand; NULL: it was joined of parts, and nobody has looked at it
    uint64_t deleted_count      # the arena's, since when `ahead` and `parent` were found: once it is another, they may be gone
    ref_t parent                # of the last create, or 0
    uint64_t parent_hash        # its path_hash()


cdef inline void known_anew(known_t *known, const arena_t *a) noexcept nogil:
    """The next entries were looked at just now."""
    if known.deleted_count != a.deleted_count:
        known.deleted_count, known.parent = a.deleted_count, 0


# Each applies a write of a session whose turn it is, as write_apply() does; or gives False, and has changed nothing.
cdef bint usual_set_data(arena_t *a, outbox_t *out, const known_t *known, ref_t session, const entry_t *entry,
                         const moment_t *now) noexcept nogil
cdef bint usual_create(arena_t *a, outbox_t *out, known_t *known, scratch_t *scratch, ref_t session, const entry_t *entry,
                       const moment_t *now) noexcept nogil


cdef inline bint usual_apply(arena_t *a, outbox_t *out, known_t *known, scratch_t *scratch, ref_t session, const entry_t *entry,
                             const moment_t *now) noexcept nogil:
    if known.ahead is NULL:
        return False
    if entry.op == OPCODE_SET_DATA:
        return usual_set_data(a, out, known, session, entry, now)
    return (entry.op == OPCODE_CREATE or entry.op == OPCODE_CREATE2) and usual_create(a, out, known, scratch, session, entry, now)
