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


ctypedef struct lines_t:        # where a znode and its data lie
    const char *znode           # NULL: there is none
    const char *data            # NULL: it has none
    uint32_t path_size
    uint32_t data_size


ctypedef struct sighted_t:      # the next frames of a buffer; count and taken are 0 at its begin
    uint32_t count
    uint32_t taken
    lines_t later[AHEAD_MAX]    # for each: of a read a little further on


cdef inline bint ahead_pays(arena_t *a) noexcept nogil:
    return peek64(&a.header.index_level) >= AHEAD_LEVEL_MIN


# Before each frame of a buffer is served: asks for what it, or those behind it in these bytes, will look at.
cdef void ahead_serve(arena_t *a, sighted_t *sighted, const char *data, size_t size) noexcept nogil
# The writer's: asks for what the next AHEAD_MAX of so many entries, writes or reads, will look at; from the first on they are
# whole.  `found`, unless it is NULL, has room for AHEAD_MAX.
cdef void ahead_apply(arena_t *a, const entry_t *entry, uint32_t entries, ahead_t *found) noexcept nogil
# The writer's: brings all znodes of so many chains of the index, CHAINS_MAX at most, which begin with these (0: it is empty).
cdef void ahead_chains(arena_t *a, const ref_t *firsts, size_t count) noexcept nogil
