"""Requests come in batches: a client that pipelines has many reads in one buffer, a block holds many writes.  Each looks at four
places of memory, one after the other, that no cache may hold: the index's bucket, the znode, its path, its data.  Here the memory
is asked for those of many requests at once, step by step, and has brought them when they are served.  So are the chains of the
index that its writer is about to split, or to put a snapshot's znodes into.

A processor stands still while it finds a page, and finds several side by side; but of hundreds of lines that are asked for at once
it drops many.  So a worker asks at once only for what lies on another page, and for the rest a few reads before it needs it.

Rule: nothing is answered here, and a request's places are not believed: one that is wrong by now has been fetched in vain.
Rule: who uses a likely znode compares its path, and knows that none was deleted since.
Rule: what is the writer's alone believes the refs that it reads."""

from fastzk._core.memory.arena cimport arena_own, arena_see, peek16, peek32, prefetch
from fastzk._core.codes cimport OPCODE_EXISTS, OPCODE_GET_ACL, OPCODE_GET_CHILDREN, OPCODE_GET_CHILDREN2, OPCODE_GET_DATA
from fastzk._core.memory.layout cimport GRANULE, load_be32, ref_t, znode_t
from fastzk._core.tree.znode cimport ZNODE_HEAD, bucket_of, index_hash, tag_of
from libc.stdint cimport int32_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memcpy


cdef enum:
    PATH_AT = 16                # in a frame: size, xid, type, size of the path
    LINE = 64
    CHAIN_STEPS_MAX = 4         # hardly one znode in a hundred stands further back
    LINES_AHEAD = 4             # reads, which take longer than memory does


ctypedef struct wanted_t:
    const void *at              # what was asked for last: its bucket, then a znode of its chain
    uint32_t size               # of its path
    uint16_t tag
    uint16_t number             # of its entry, or frame


ctypedef struct index_t:        # the index as it was at one look
    const ref_t *buckets
    uint64_t level
    uint64_t split
    uint64_t last


cdef inline index_t index_now(arena_t *a) noexcept nogil:
    return index_t(<const ref_t *>(a.base + a.index_offset), peek64(&a.header.index_level) % 32, peek64(&a.header.index_split),
                   a.index_capacity - 1)


cdef inline uint32_t want(const index_t *index, wanted_t *wanted, const char *path, uint32_t size) noexcept nogil:
    """Asks for the bucket of a path; gives its hash."""
    cdef uint32_t hash = index_hash(path, size)
    wanted.at = index.buckets + min(bucket_of(index.level, index.split, hash), index.last)
    wanted.size = size
    wanted.tag = tag_of(hash)
    prefetch(wanted.at)
    return hash


cdef inline bint begins_with_path(int32_t op) noexcept nogil:
    return (op == OPCODE_EXISTS or op == OPCODE_GET_DATA or op == OPCODE_GET_ACL or op == OPCODE_GET_CHILDREN
            or op == OPCODE_GET_CHILDREN2)


cdef void ahead_serve(arena_t *a, sighted_t *sighted, const char *data, size_t size) noexcept nogil:
    if sighted.taken == sighted.count:
        sight(a, sighted, data, size)
    if sighted.taken < sighted.count:
        if sighted.later[sighted.taken].znode != NULL:
            prefetch_lines(&sighted.later[sighted.taken])
        sighted.taken += 1


cdef void sight(arena_t *a, sighted_t *sighted, const char *data, size_t size) noexcept nogil:
    """Finds the znodes of the reads among the first frames in these bytes."""
    cdef wanted_t wanted[AHEAD_MAX]
    cdef index_t index = index_now(a)
    cdef size_t length, used = 0
    cdef uint32_t path_size, frames = 0
    cdef const char *at
    cdef int count = 0
    while frames < AHEAD_MAX and size - used >= PATH_AT:
        at = data + used
        length = 4 + <size_t>load_be32(at)
        if length > size - used:
            break
        used += length
        path_size = load_be32(at + 12) if length >= PATH_AT else 0
        if begins_with_path(<int32_t>load_be32(at + 8)) and 0 < path_size <= length - PATH_AT:
            want(&index, &wanted[count], at + PATH_AT, path_size)
            wanted[count].number = <uint16_t>frames
            count += 1
        sighted.later[frames].znode = NULL
        frames += 1
    sighted.count, sighted.taken = frames, 0
    fetch(a, wanted, count, NULL, sighted.later, False)


cdef void ahead_apply(arena_t *a, const entry_t *entry, uint32_t entries, ahead_t *found) noexcept nogil:
    cdef wanted_t wanted[AHEAD_MAX]
    cdef ahead_t unused[AHEAD_MAX]
    cdef index_t index = index_now(a)
    cdef uint32_t path_size
    cdef int count = 0
    cdef uint32_t i
    if found == NULL:
        found = unused
    for i in range(min(entries, <uint32_t>AHEAD_MAX)):
        found[i].likely = 0
        if entry.op > 0 and entry.body_size >= 4:       # a client's: nearly all of them begin with a path
            path_size = load_be32(entry.body)
            if 0 < path_size <= entry.body_size - 4:
                found[i].hash = want(&index, &wanted[count], entry.body + 4, path_size)
                wanted[count].number = <uint16_t>i
                count += 1
        entry = <const entry_t *>(<const char *>entry + entry.size)
    fetch(a, wanted, count, found, NULL, True)


cdef void ahead_chains(arena_t *a, const ref_t *firsts, size_t count) noexcept nogil:
    cdef ref_t refs[CHAINS_MAX]
    cdef const znode_t *znode
    cdef size_t i, left
    memcpy(refs, firsts, count * sizeof(ref_t))
    while count:
        left = 0
        for i in range(count):
            refs[left] = refs[i]
            left += refs[i] != 0
        count = left
        for i in range(count):
            znode = <const znode_t *>arena_own(a, refs[i])
            prefetch(&znode.hash_tag)               # of one znode in eight it lies on the next line
            refs[i] = peek32(&znode.hash_next)      # a load that the compiler keeps


cdef inline void prefetch_all(const char *at, size_t size) noexcept nogil:
    """The lines that so many bytes, at least one, lie on; of many the first, after which the processor goes on by itself."""
    cdef size_t last = min(size - 1, <size_t>(3 * LINE))
    prefetch(at)
    prefetch(at + last // 2)
    prefetch(at + last)
    if last > 2 * LINE:
        prefetch(at + LINE)
        prefetch(at + 2 * LINE)


cdef inline void prefetch_lines(const lines_t *lines) noexcept nogil:
    prefetch(lines.znode)
    prefetch_all(lines.znode + ZNODE_HEAD, lines.path_size)
    if lines.data != NULL:
        prefetch_all(lines.data, lines.data_size)


cdef inline const char *see(arena_t *a, ref_t ref, uint64_t size, bint is_writer) noexcept nogil:
    if is_writer:
        return <const char *>arena_own(a, ref) if ref else NULL
    return <const char *>arena_see(a, ref, size)


cdef inline bint look(arena_t *a, wanted_t *wanted, ref_t ref, bint is_writer) noexcept nogil:
    """Asks for the last fields of a znode that may be the wanted one: its tag tells.  False when there is none."""
    cdef const znode_t *znode = <const znode_t *>see(a, ref, ZNODE_HEAD + <uint64_t>wanted.size, is_writer)
    if znode == NULL:
        return False
    wanted.at = znode
    prefetch(&znode.data)
    prefetch(&znode.hash_tag)
    return True


cdef inline void fetch(arena_t *a, wanted_t *wanted, int count, ahead_t *found, lines_t *later, bint is_writer) noexcept nogil:
    """Follows all chains side by side; those that go on move to the front of `wanted`.  The writer's `found` is filled, or a
    worker's `later`."""
    cdef const znode_t *znode
    cdef lines_t lines
    cdef int i, _step, left = 0
    for i in range(count):
        wanted[left] = wanted[i]
        left += look(a, &wanted[left], peek32(<const ref_t *>wanted[i].at), is_writer)
    for _step in range(CHAIN_STEPS_MAX):
        count, left = left, 0
        for i in range(count):
            znode = <const znode_t *>wanted[i].at
            if peek16(&znode.hash_tag) == wanted[i].tag:
                lines.znode, lines.path_size = <const char *>znode, wanted[i].size
                lines.data, lines.data_size = see(a, peek32(&znode.data), 1, is_writer), peek32(&znode.data_size)
                if is_writer:
                    found[wanted[i].number].likely = <ref_t>(<size_t>(<const char *>znode - a.base) // GRANULE)
                if is_writer or wanted[i].number < LINES_AHEAD:
                    prefetch_lines(&lines)
                else:
                    prefetch(lines.znode if lines.data == NULL else lines.data)
                    later[wanted[i].number - LINES_AHEAD] = lines
            else:
                wanted[left] = wanted[i]
                left += look(a, &wanted[left], peek32(&znode.hash_next), is_writer)
