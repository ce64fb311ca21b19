"""Large writes that a worker refuses itself, since the disks are full; early_refusal.pyx."""

from fastzk._core.memory.arena cimport arena_t
from fastzk._core.tree.acl cimport caller_t
from libc.stdint cimport int32_t, uint64_t


# Whether a write of a session cannot be done while nothing may grow, and was never done.  For readers; in doubt False.
cdef bint is_refused_early(arena_t *a, uint64_t session_id, const caller_t *who, int32_t xid, int32_t op, const char *body,
                           size_t size) noexcept nogil
