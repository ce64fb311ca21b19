"""The items that workers are told (item_t): one buffer per attached worker, in zxid order.

A buffer may move while an item's body grows, so an open item is known by its place, not by a pointer."""

from fastzk._core.memory.arena cimport prefetch_onward
from fastzk._core.memory.layout cimport (
    FZ_ASSERT,
    ITEM_CHANGE,
    ITEM_RESULT,
    ITEM_SESSION,
    buffer_append,
    buffer_room,
    buffer_t,
    entry_t,
    item_t,
    padded8,
)
from libc.stdint cimport int32_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memcpy, memset


cdef enum:
    WORKERS_MAX = 64            # of one node: a worker is a core


ctypedef struct worker_out_t:
    uint16_t worker             # its number
    bint is_watching            # it is told every change; else those of quotas' limits only
    buffer_t items              # what it will be told next


ctypedef struct outbox_t:
    uint16_t node_id            # ours: only entries of our own workers are answered
    int count                   # workers that get items
    int watching_count          # of them; they stand first
    bint is_recording           # an answer that is nobody's here goes to `elsewhere`
    uint64_t ending_id          # the session whose end deletes its ephemerals just now, or 0
    buffer_t elsewhere
    worker_out_t workers[WORKERS_MAX]


cdef inline size_t item_open(buffer_t *out, uint16_t kind, uint64_t zxid) noexcept nogil:
    """Begins an item; gives its place."""
    cdef size_t place = out.size
    cdef item_t *item = <item_t *>buffer_room(out, sizeof(item_t))
    memset(item, 0, sizeof(item_t))
    item.kind = kind
    item.zxid = zxid
    out.size += sizeof(item_t)
    return place


cdef inline item_t *item_at(buffer_t *out, size_t place) noexcept nogil:
    """The item at a place; until the next append."""
    return <item_t *>(out.data + place)


cdef inline void item_close(buffer_t *out, size_t place) noexcept nogil:
    """Ends the item: its sizes, and zeros up to a multiple of 8."""
    cdef size_t size = out.size - place
    cdef size_t padding = padded8(size) - size
    FZ_ASSERT(size <= 0x7fffffff)
    if padding:
        memset(buffer_room(out, padding), 0, padding)
        out.size += padding
    item_at(out, place).body_size = <uint32_t>(size - sizeof(item_t))
    item_at(out, place).size = <uint32_t>(size + padding)


cdef inline buffer_t *outbox_of(outbox_t *out, const entry_t *entry) noexcept nogil:
    """Where the answer to an entry goes; NULL when it is another node's, or its worker is gone, unless it is recorded."""
    cdef int i
    if entry.node_id == out.node_id:
        for i in range(out.count):
            if out.workers[i].worker == entry.worker:
                return &out.workers[i].items
    return &out.elsewhere if out.is_recording else NULL


cdef inline size_t answer_open(buffer_t *items, uint16_t kind, uint64_t zxid, const entry_t *entry,
                               int32_t err) noexcept nogil:
    """Begins the item that answers an entry."""
    cdef size_t place = item_open(items, kind, zxid)
    item_address(item_at(items, place), entry, err)
    return place


cdef inline void item_address(item_t *item, const entry_t *entry, int32_t err) noexcept nogil:
    """Says what an item answers."""
    item.session_id = entry.session_id
    item.attach_zxid = entry.attach_zxid
    item.serial = entry.serial
    item.connection = entry.connection
    item.xid = entry.cxid
    item.err = err


cdef inline void outbox_answer(outbox_t *out, const entry_t *entry, uint64_t zxid, int32_t err, const char *body,
                               size_t size) noexcept nogil:
    """The result of a write."""
    cdef buffer_t *items = outbox_of(out, entry)
    cdef item_t *item
    if items is not NULL:
        item = item_whole(items, ITEM_RESULT, zxid, size)
        prefetch_onward(item)
        item_address(item, entry, err)
        if size:
            memcpy(item.body, body, size)


cdef inline void outbox_result(outbox_t *out, const entry_t *entry, uint64_t zxid, int32_t err) noexcept nogil:
    """A result without a body."""
    outbox_answer(out, entry, zxid, err, NULL, 0)


cdef inline item_t *item_whole(buffer_t *out, uint16_t kind, uint64_t zxid, size_t body_size) noexcept nogil:
    """An item whose body, of a size that is known, is yet to be filled in; until the next append."""
    cdef size_t size = padded8(sizeof(item_t) + body_size)
    cdef item_t *item = <item_t *>buffer_room(out, size)
    FZ_ASSERT(body_size <= 0x7fffffff)
    (<uint64_t *>item)[size // 8 - 1] = 0
    memset(item, 0, sizeof(item_t))
    item.size = <uint32_t>size
    item.kind = kind
    item.zxid = zxid
    item.body_size = <uint32_t>body_size
    out.size += size
    return item


cdef inline void outbox_change(outbox_t *out, int count, uint16_t event, uint64_t zxid, const char *path, uint32_t path_size,
                               const char *vector, uint32_t vector_size) noexcept nogil:
    """Tells the first workers, one at least, of a change; the ACL vector says who may know, size 0 anyone."""
    cdef item_t *item
    cdef int i
    item = item_whole(&out.workers[0].items, ITEM_CHANGE, zxid, path_size + vector_size)
    item.event = event
    item.session_id = out.ending_id
    item.connection = path_size
    memcpy(item.body, path, path_size)
    if vector_size:
        memcpy(item.body + path_size, vector, vector_size)
    for i in range(1, count):
        buffer_append(&out.workers[i].items, item, item.size)


cdef inline void outbox_session(outbox_t *out, uint64_t zxid, uint64_t session_id, uint64_t attach_zxid) noexcept nogil:
    """Tells every worker that a session is over (attach_zxid 0) or speaks through another connection."""
    cdef size_t place
    cdef int i
    for i in range(out.count):
        place = item_open(&out.workers[i].items, ITEM_SESSION, zxid)
        item_at(&out.workers[i].items, place).session_id = session_id
        item_at(&out.workers[i].items, place).attach_zxid = attach_zxid
        item_close(&out.workers[i].items, place)
