"""Quotas: limits of the znodes and bytes below a path, and the statistics that are kept of them."""

from fastzk._core.tree.acl cimport caller_t
from fastzk._core.memory.arena cimport arena_t
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t


# Whether the znode at this path counts in any quota, or is a quota's own: while nobody uses quotas this is all they cost.
cdef inline bint quota_is_concerned(arena_t *a, const char *path, uint32_t size) noexcept nogil:
    return a.header.quota_count != 0 or (size > 17 and path[1] == c"z" and path[10] == c"/" and path[11] == c"q")


# Whether the caller may create, change or delete the znode at this path, as far as a quota of somebody's is concerned.
cdef inline bint quota_may_change(arena_t *a, const char *path, uint32_t size, const caller_t *who) noexcept nogil:
    return size <= 17 or path[1] != c"z" or path[10] != c"/" or path[11] != c"q" or quota_permits(a, path, size, who)


# Whether the znode at this path may hold these data, which may be NULL: a quota's own take nothing but what can be read.
cdef inline bint quota_may_hold(arena_t *a, const char *path, uint32_t size, const char *data, int32_t data_size) noexcept nogil:
    return size <= 17 or path[1] != c"z" or path[10] != c"/" or path[11] != c"q" or quota_takes(a, path, size, data, data_size)

cdef bint quota_permits(arena_t *a, const char *path, uint32_t size, const caller_t *who) noexcept nogil
cdef bint quota_takes(arena_t *a, const char *path, uint32_t size, const char *data, int32_t data_size) noexcept nogil
# Judges so many znodes and bytes more at a path: 0, QuotaExceeded (a hard limit), or MarshallingError (the limits or the
# statistics make no sense).  Adds one to soft_breaches when a limit that only warns is passed.
cdef int quota_judge(arena_t *a, const char *path, uint32_t size, int64_t count, int64_t bytes,
                     uint64_t *soft_breaches) noexcept nogil
# Move the statistics of the quota that the path lies in; set and drop quotas.  After the change itself, in the same write.
cdef void quota_after_create(arena_t *a, const char *path, uint32_t size, int64_t bytes) noexcept nogil
cdef void quota_after_set(arena_t *a, const char *path, uint32_t size, int64_t bytes) noexcept nogil
cdef void quota_after_delete(arena_t *a, const char *path, uint32_t size, int64_t bytes) noexcept nogil
# True for the limits of any path but the root's, which has no quota: quota_count is how many there are.
cdef bint quota_is_limits(const char *path, uint32_t size) noexcept nogil
