"""What the reads in a buffer, the writes in a block and a growing index will look at, asked for before it is needed."""

from fastzk._core.memory.arena cimport arena_t, peek64
from fastzk._core.memory.layout cimport entry_t, ref_t
from libc.stdint cimport uint32_t


cdef enum:
    AHEAD_MAX = 64              # requests: what they look at fits a core's first cache
    CHAINS_MAX = 32             # that are walked side by side
    AHEAD_LEVEL_MIN = 16        # of the index: smaller trees are in the cache of a worker that reads


ctypedef struct ahead_t:        # what is known of an entry that begins with a path
    ref_t likely                # the znode that has the tag of that path, or 0
    uint32_t hash               # its index_hash()


cdef inline bint ahead_pays(arena_t *a) noexcept nogil:
    return peek64(&a.header.index_level) >= AHEAD_LEVEL_MIN


# Asks for what the first requests in these bytes will look at; gives the size of those that it has seen.
cdef size_t ahead_look(arena_t *a, const char *data, size_t size) noexcept nogil
# The writer's: asks for what the next AHEAD_MAX of so many entries, writes or reads, will look at; from the first on they are
# whole.  `found`, unless it is NULL, has room for AHEAD_MAX.
cdef void ahead_apply(arena_t *a, const entry_t *entry, uint32_t entries, ahead_t *found) noexcept nogil
# The writer's: brings all znodes of so many chains of the index, CHAINS_MAX at most, which begin with these (0: it is empty).
cdef void ahead_chains(arena_t *a, const ref_t *firsts, size_t count) noexcept nogil
