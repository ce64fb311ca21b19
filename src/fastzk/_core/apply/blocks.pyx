"""Blocks of entries: made by the leader, checked by whoever reads one from the disk, a peer or a worker.

    block = head (64 bytes) + entries; entry = head (48 bytes) + body + zeros up to a multiple of 8

Rule: no size in a block is believed before it is checked against the bytes that are there.
Rule: the checksum is over everything behind it, so also over the position (indexes, zxids) and `previous`, the checksum
of the block before: a block that is valid in itself but stands at the wrong place is found out by the log.
Python touches a block once, never an entry; xxh3 runs over it once."""

from collections import namedtuple

from xxhash import xxh3_64_intdigest

cimport cython
from cpython.buffer cimport PyBUF_READ
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.memoryview cimport PyMemoryView_FromMemory
from fastzk._core.codes cimport (
    OPCODE_ATTACH_SESSION,
    OPCODE_CLOSE_SESSION,
    OPCODE_CREATE_SESSION,
    OPCODE_MEMBERS,
    OPCODE_RECONFIG,
    OPERATION_READ,
    OPERATION_SESSION,
    OPERATION_WRITE,
    operation_kind,
)
from fastzk._core.memory.arena cimport prefetch_onward
from fastzk._core.memory.layout cimport (
    BLOCK_ENTRIES,
    BLOCK_MAGIC,
    BLOCK_MEMBERS,
    ITEM_CHANGE,
    block_t,
    item_t,
    padded8,
)
from libc.stdint cimport UINT32_MAX, UINT64_MAX, int32_t, uint16_t, uint32_t, uint64_t
from libc.string cimport memcpy, memset


@cython.auto_pickle(True)
@cython.dataclasses.dataclass(frozen=True)
cdef class BlockInfo:
    first_index: uint64_t
    last_index: uint64_t
    first_zxid: uint64_t
    last_zxid: uint64_t
    time_ms: int64_t
    previous: uint64_t
    checksum: uint64_t
    count: uint32_t
    size: uint32_t
    kind: uint32_t


Entry = namedtuple(
    "Entry", "op body session_id attach_zxid serial node_id worker connection cxid", module=__name__
)


class BlockDamaged(ValueError):
    """Bytes that should be a block are none; `reason` says in one word or two what is wrong."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"damaged block: {reason}")
        self.reason = reason


cdef const entry_t *entry_see(const char *at, const char *end) noexcept nogil:
    cdef const entry_t *entry = <const entry_t *>at
    cdef uint64_t last
    cdef size_t padding
    if end - at < <Py_ssize_t>sizeof(entry_t) or entry.size > <size_t>(end - at):
        return NULL
    if entry.size != padded8(sizeof(entry_t) + <size_t>entry.body_size):
        return NULL
    padding = entry.size - sizeof(entry_t) - entry.body_size
    memcpy(&last, at + entry.size - sizeof(last), sizeof(last))
    if last & ~(UINT64_MAX >> 8 * padding):         # little-endian: the last bytes are the high ones
        return NULL
    return entry


cdef int64_t entries_walk(const char *at, size_t size) noexcept nogil:
    cdef const char *end = at + size
    cdef const entry_t *entry
    cdef int64_t count = 0
    while at < end:
        prefetch_onward(at)
        entry = entry_see(at, end)
        if entry is NULL:
            return -1
        at += entry.size
        count += 1
    return count


cdef bint kind_fits(uint32_t kind, const char *first) noexcept nogil:
    """True if a block of this kind may begin with the entry at `first`, which is there."""
    return kind == BLOCK_ENTRIES or (kind == BLOCK_MEMBERS and (<const entry_t *>first).op == OPCODE_MEMBERS)


cpdef bytes seal(list entries, uint32_t count, uint64_t first_index, uint64_t first_zxid, int64_t time_ms,
                 uint64_t previous, uint32_t kind=0):
    """Makes the block of `count` entries that stand in these pieces; kind 1 begins with OPCODE_MEMBERS.

    Raises ValueError when they are not that many, too large, not of that kind, or run past the epoch's counter.
    """
    global newest
    cdef bytes each
    cdef size_t size = sizeof(block_t)
    cdef bytes block
    cdef char *at
    cdef char *end
    cdef block_t *head
    for each in entries:
        size += len(each)
    if size > BLOCK_SIZE_MAX:
        raise ValueError(f"a block of {size} bytes is too large")
    if (first_zxid & UINT32_MAX) + count > <uint64_t>1 << 32:
        raise ValueError(f"the counter of zxid {first_zxid:#x} ends before {count} entries")
    block = PyBytes_FromStringAndSize(NULL, size)
    at = PyBytes_AS_STRING(block) + sizeof(block_t)
    end = PyBytes_AS_STRING(block) + size
    for each in entries:
        if PyBytes_GET_SIZE(each) > end - at:
            raise ValueError("a piece has another length than it says")
        memcpy(at, PyBytes_AS_STRING(each), PyBytes_GET_SIZE(each))
        at += PyBytes_GET_SIZE(each)
    head = <block_t *>PyBytes_AS_STRING(block)
    if count == 0 or entries_walk(head.entries, size - sizeof(block_t)) != count:
        raise ValueError(f"not {count} entries in {size - sizeof(block_t)} bytes")
    if not kind_fits(kind, head.entries):
        raise ValueError(f"these entries are no block of kind {kind}")
    memset(head, 0, sizeof(block_t))
    head.magic = BLOCK_MAGIC
    head.size = size
    head.first_index = first_index
    head.first_zxid = first_zxid
    head.time_ms = time_ms
    head.previous = previous
    head.count = count
    head.kind = kind
    head.checksum = xxh3_64_intdigest(PyMemoryView_FromMemory(<char *>head + CHECKED_FROM, size - CHECKED_FROM, PyBUF_READ))
    newest = (block, info_of(head))
    return block


cdef const char *why_no_block(const block_t *head, size_t size, uint64_t checksum) noexcept nogil:
    cdef int64_t walked
    if head.magic != BLOCK_MAGIC:
        return "magic"
    if head.size != size or head.size > BLOCK_SIZE_MAX:
        return "size"
    if head.checksum != checksum:
        return "checksum"
    if head.spare != 0:
        return "spare fields"
    if head.count == 0 or (head.first_zxid & UINT32_MAX) + head.count > <uint64_t>1 << 32:
        return "count"
    walked = entries_walk(head.entries, head.size - sizeof(block_t))
    if walked < 0:
        return "entry"
    if walked != head.count:
        return "count"
    if not kind_fits(head.kind, head.entries):
        return "kind"
    return NULL


# What was sealed or found right last, and its BlockInfo: it is asked again as soon as it goes to the log.
cdef tuple newest = (None, None)


cpdef BlockInfo check(block):
    """Reads a block's head and checks all of it: BlockInfo.  Raises BlockDamaged."""
    global newest
    cdef const unsigned char[::1] view
    cdef const block_t *head
    cdef Py_ssize_t size
    cdef const char *reason
    if type(block) is bytes:                        # whose bytes never change, and begin at a multiple of 8
        if block is newest[0]:
            return newest[1]
        head = <const block_t *>PyBytes_AS_STRING(block)
        size = PyBytes_GET_SIZE(block)
    else:
        view = aligned(block)
        head = <const block_t *>&view[0] if view.shape[0] else NULL
        size = view.shape[0]
    if size < <Py_ssize_t>sizeof(block_t):
        raise BlockDamaged("size")
    checked = PyMemoryView_FromMemory(<char *>head + CHECKED_FROM, size - CHECKED_FROM, PyBUF_READ)
    reason = why_no_block(head, size, xxh3_64_intdigest(checked))
    if reason is not NULL:
        raise BlockDamaged(reason.decode())
    info = info_of(head)
    if type(block) is bytes:
        newest = (block, info)
    return info


cdef BlockInfo info_of(const block_t *head):
    cdef BlockInfo info = BlockInfo.__new__(BlockInfo)      # and not by its __init__, which makes a Python number of each
    info.first_index = head.first_index
    info.last_index = head.first_index + head.count - 1
    info.first_zxid = head.first_zxid
    info.last_zxid = head.first_zxid + head.count - 1
    info.time_ms = head.time_ms
    info.previous = head.previous
    info.checksum = head.checksum
    info.count = head.count
    info.size = head.size
    info.kind = head.kind
    return info


cdef int copy_head(block, block_t *head) except -1:
    """Raises ValueError when there is none."""
    cdef const unsigned char[::1] view
    cdef const char *at
    cdef Py_ssize_t size
    if type(block) is bytes:
        at, size = PyBytes_AS_STRING(block), PyBytes_GET_SIZE(block)
    else:
        view = block
        at, size = <const char *>&view[0] if view.shape[0] else NULL, view.shape[0]
    if size < <Py_ssize_t>sizeof(block_t):
        raise ValueError(f"{size} bytes are no block")
    memcpy(head, at, sizeof(block_t))
    return 0


cpdef uint64_t block_checksum(block) except? 0:
    """The checksum in a block's head: the next block's `previous`.  Raises ValueError when there is no head."""
    cdef block_t head
    copy_head(block, &head)
    return head.checksum


cpdef uint64_t block_previous(block) except? 0:
    """The checksum of the block before it, as its head has it.  Raises ValueError when there is no head."""
    cdef block_t head
    copy_head(block, &head)
    return head.previous


cpdef int32_t first_op(bytes entries) except? 0:
    """The operation of the first of them.  Raises ValueError when there is none."""
    if PyBytes_GET_SIZE(entries) < <Py_ssize_t>sizeof(entry_t):
        raise ValueError(f"{len(entries)} bytes are no entry")
    return (<const entry_t *>PyBytes_AS_STRING(entries)).op


cpdef bint has_answers(bytes items) except -1:
    cdef const char *at = PyBytes_AS_STRING(items)
    cdef const char *end = at + PyBytes_GET_SIZE(items)
    while at < end and (<const item_t *>at).kind == ITEM_CHANGE:
        at += (<const item_t *>at).size
    return at < end


cpdef int64_t count_entries(entries, node_id=None, worker=None, bint reads=False) except -1:
    """Counts entries that came from a worker or from another node.

    With node_id or worker, they must all bear it.  With reads, they must be reads (LINK_READ), else writes.
    Raises ValueError when the bytes are not entries to the end, or an operation may not come from outside.
    """
    cdef bytes held = entries if type(entries) is bytes else bytes(memoryview(entries))     # begins at a multiple of 8
    cdef const char *at = PyBytes_AS_STRING(held)
    cdef const char *end = at + PyBytes_GET_SIZE(held)
    cdef const entry_t *entry
    cdef bint any_node = node_id is None
    cdef bint any_worker = worker is None
    cdef uint16_t the_node = 0 if any_node else node_id
    cdef uint16_t the_worker = 0 if any_worker else worker
    cdef bint is_allowed
    cdef int64_t count = 0
    while at < end:
        entry = entry_see(at, end)
        if entry is NULL:
            raise ValueError(f"entry {count}: its sizes do not fit")
        is_allowed = operation_kind(entry.op) == OPERATION_READ if reads else may_come_from_outside(entry)
        if not is_allowed:
            raise ValueError(f"entry {count}: operation {entry.op} may not come from outside in this form")
        if not any_node and entry.node_id != the_node:
            raise ValueError(f"entry {count}: from node {entry.node_id} instead of {the_node}")
        if not any_worker and entry.worker != the_worker:
            raise ValueError(f"entry {count}: from worker {entry.worker} instead of {the_worker}")
        at += entry.size
        count += 1
    return count


cpdef tuple take_reconfigs(bytes entries, uint32_t count):
    """Takes the reconfigs out of entries that count_entries has counted: (the rest, its count, what was taken).

    The leader carries them out over several blocks; what its session wrote behind one is then behind a hole, and comes again."""
    cdef const char *at = PyBytes_AS_STRING(entries)
    cdef const char *end = at + len(entries)
    cdef const char *kept = at
    cdef const entry_t *entry
    taken: list[Entry] = []
    rest: list[bytes] = []
    while at < end:
        entry = entry_see(at, end)
        if entry is NULL:
            raise ValueError("not entries")
        if entry.op == OPCODE_RECONFIG:
            if at > kept:
                rest.append(kept[:at - kept])
            taken.append(as_entry(entry))
            kept = at + entry.size
        at += entry.size
    if not taken:
        return entries, count, taken
    if end > kept:
        rest.append(kept[:end - kept])
    return b"".join(rest), count - len(taken), taken


cdef object as_entry(const entry_t *entry):
    return Entry(
        op=entry.op,
        body=entry.body[:entry.body_size],
        session_id=entry.session_id,
        attach_zxid=entry.attach_zxid,
        serial=entry.serial,
        node_id=entry.node_id,
        worker=entry.worker,
        connection=entry.connection,
        cxid=entry.cxid,
    )


cdef bint may_come_from_outside(const entry_t *entry) noexcept nogil:
    """True for what a worker may ask for.  The rest is the leader's own, as is an expiry (a close with serial 0)."""
    cdef int kind = operation_kind(entry.op)
    if kind != OPERATION_WRITE and kind != OPERATION_SESSION:
        return False
    if entry.op == OPCODE_CREATE_SESSION or entry.op == OPCODE_ATTACH_SESSION:
        return entry.body_size >= SESSION_BODY_MIN
    return entry.serial != 0 and (entry.op != OPCODE_CLOSE_SESSION or entry.body_size == 0)


def make_entry(int32_t op, bytes body=b"", uint64_t session_id=0, uint64_t attach_zxid=0, uint64_t serial=0,
               uint16_t node_id=0, uint16_t worker=0, uint32_t connection=0, int32_t cxid=0) -> bytes:
    """Makes one entry: for the leader's own (epoch, expiry) and for tests."""
    cdef size_t size = padded8(sizeof(entry_t) + len(body))
    cdef bytes made
    cdef entry_t *entry
    if size > BLOCK_SIZE_MAX - sizeof(block_t):
        raise ValueError(f"an entry of {size} bytes is too large")
    made = PyBytes_FromStringAndSize(NULL, size)
    entry = <entry_t *>PyBytes_AS_STRING(made)
    memset(entry, 0, size)
    entry.size = size
    entry.body_size = len(body)
    entry.op = op
    entry.cxid = cxid
    entry.session_id = session_id
    entry.attach_zxid = attach_zxid
    entry.serial = serial
    entry.node_id = node_id
    entry.worker = worker
    entry.connection = connection
    memcpy(entry.body, PyBytes_AS_STRING(body), len(body))
    return made


def entries(block) -> list:
    """Takes a block apart, for tests and tools.  Raises BlockDamaged."""
    cdef const unsigned char[::1] view = aligned(block)
    cdef const char *at
    cdef const char *end
    cdef const entry_t *entry
    check(view)
    at = <const char *>&view[0] + sizeof(block_t)
    end = <const char *>&view[0] + view.shape[0]
    taken = []
    while at < end:
        entry = <const entry_t *>at
        taken.append(as_entry(entry))
        at += entry.size
    return taken


cdef const unsigned char[::1] aligned(data):
    """The bytes, at an address that is a multiple of 8: they are read as structures."""
    cdef const unsigned char[::1] view = data
    if view.shape[0] and <size_t>&view[0] & 7:
        view = bytes(view)
    return view
