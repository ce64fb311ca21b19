"""The table of interned ACLs: chains of blocks that count their references, by hash.

It grows as the path index does (namespace.pxd), a bucket at a time: when there are more ACLs than buckets, one bucket is split into
itself and a new one.  The header has the segments that hold the buckets; only the writer looks there."""

from fastzk._core.memory.allocator cimport arena_alloc, arena_free
from fastzk._core.memory.arena cimport (
    arena_barrier,
    arena_change,
    arena_change_header,
    arena_own,
    arena_see,
    arena_t,
    highest_bit,
    peek32,
)
from fastzk._core.memory.layout cimport ACL_SEGMENT, FZ_ASSERT, acl_t, arena_header_t, hash_bytes, hash_even, ref_t
from fastzk._core.tree.znode cimport ACL_HEAD, PATH_SEED
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcmp, memcpy, memset


cdef enum:
    BUCKETS_FIRST = 8
    BUCKETS_MAX = 256 * 512     # segments of ACL_SEGMENT


cdef inline ref_t *bucket_at(arena_t *a, uint64_t bucket) noexcept nogil:
    return <ref_t *>arena_own(a, a.header.acl_segments[bucket // ACL_SEGMENT]) + bucket % ACL_SEGMENT


cdef inline uint64_t bucket_of(arena_t *a, uint32_t hash) noexcept nogil:
    cdef uint64_t half = <uint64_t>1 << highest_bit(a.header.acl_buckets)
    cdef uint64_t bucket = hash_even(hash) & (2 * half - 1)
    return bucket if bucket < a.header.acl_buckets else bucket - half


cdef inline void set_link(arena_t *a, ref_t *at, ref_t ref) noexcept nogil:
    """A bucket, or the `next` of a block."""
    arena_barrier(a, <uint64_t>(<char *>at - a.base), sizeof(ref_t))
    at[0] = ref


cdef bint grow(arena_t *a) noexcept nogil:
    """One more bucket, or the first ones.  False: the arena is full."""
    cdef arena_header_t *header = arena_change_header(a)
    cdef uint64_t added = header.acl_buckets
    cdef ref_t *at
    cdef ref_t *to
    cdef ref_t segment
    cdef acl_t *acl
    if added % ACL_SEGMENT == 0:
        segment = arena_alloc(a, ACL_SEGMENT * sizeof(ref_t))
        if segment == 0:
            return False
        memset(arena_change(a, segment, ACL_SEGMENT * sizeof(ref_t)), 0, ACL_SEGMENT * sizeof(ref_t))
        header.acl_segments[added // ACL_SEGMENT] = segment
    if added == 0:
        header.acl_buckets = BUCKETS_FIRST
        return True
    at = bucket_at(a, added - (<uint64_t>1 << highest_bit(added)))
    to = bucket_at(a, added)
    header.acl_buckets = added + 1
    while at[0]:
        acl = <acl_t *>arena_own(a, at[0])
        if bucket_of(a, acl.hash) == added:
            set_link(a, to, at[0])
            set_link(a, at, acl.next)
            to = &acl.next
            set_link(a, to, 0)
        else:
            at = &acl.next
    return True


cdef ref_t acl_intern(arena_t *a, const char *vector, uint32_t size) noexcept nogil:
    cdef uint32_t hash
    cdef ref_t ref = a.header.acl_open
    cdef ref_t *at
    cdef arena_header_t *header
    cdef acl_t *acl
    if ref:
        acl = <acl_t *>arena_own(a, ref)
        if acl.size == size and memcmp(acl.vector, vector, size) == 0:      # what most znodes have needs no search
            (<acl_t *>arena_change(a, ref, ACL_HEAD)).references += 1
            return ref
    if a.header.acl_buckets == 0 and not grow(a):
        return 0
    hash = <uint32_t>hash_bytes(vector, size, PATH_SEED)
    ref = bucket_at(a, bucket_of(a, hash))[0]
    while ref:
        acl = <acl_t *>arena_own(a, ref)
        if acl.hash == hash and acl.size == size and memcmp(acl.vector, vector, size) == 0:
            acl = <acl_t *>arena_change(a, ref, ACL_HEAD)
            acl.references += 1
            return ref
        ref = acl.next
    ref = arena_alloc(a, ACL_HEAD + <uint64_t>size)
    if ref == 0:
        return 0
    header = arena_change_header(a)
    if header.acl_count >= header.acl_buckets and header.acl_buckets < BUCKETS_MAX:
        grow(a)                                  # without room for it the chains grow
    at = bucket_at(a, bucket_of(a, hash))
    acl = <acl_t *>arena_change(a, ref, ACL_HEAD + <uint64_t>size)
    acl.next = at[0]
    acl.references = 1
    acl.hash = hash
    acl.size = size
    memcpy(acl.vector, vector, size)
    set_link(a, at, ref)
    header.acl_count += 1
    header.acl_bytes += size
    return ref


cdef void acl_release(arena_t *a, ref_t ref) noexcept nogil:
    cdef acl_t *acl = <acl_t *>arena_change(a, ref, ACL_HEAD)
    cdef arena_header_t *header
    cdef ref_t *at
    FZ_ASSERT(acl.references > 0)
    acl.references -= 1
    if acl.references:
        return
    header = arena_change_header(a)
    at = bucket_at(a, bucket_of(a, acl.hash))
    while at[0] != ref:
        FZ_ASSERT(at[0] != 0)
        at = &(<acl_t *>arena_own(a, at[0])).next
    set_link(a, at, acl.next)
    header.acl_count -= 1
    header.acl_bytes -= acl.size
    arena_free(a, ref, ACL_HEAD + <uint64_t>acl.size)


cdef const char *acl_see(arena_t *a, ref_t ref, uint32_t *size) noexcept nogil:
    cdef const acl_t *acl = <const acl_t *>arena_see(a, ref, ACL_HEAD)
    size[0] = 0
    if acl == NULL:
        return NULL
    size[0] = peek32(&acl.size)
    if arena_see(a, ref, ACL_HEAD + <uint64_t>size[0]) == NULL:
        return NULL
    return acl.vector
