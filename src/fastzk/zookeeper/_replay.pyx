"""ZooKeeper's snapshots and records, replayed in an arena.

    replay = Replay(arena, zxid)        zxid: that of the snapshot, 0 without one
    replay.feed(piece) ...              its sessions, ACL table, znodes and end mark
    replay.apply(payload) ...           every record behind that zxid, in order
    replay.settle()

Theory of operation.  A snapshot is written while the tree changes: it holds all up to its zxid, and part of what came later.  So
each record is replayed in full on a tree that may be ahead of it, and ZooKeeper's rules make that come out right: a create of what
is there takes its ACL alone, a parent's numbers never fall, what is missing is passed over.  Until all that the snapshot may hold
is replayed, the tree may be none that ever was.  An ephemeral cannot have children in an arena; then the log goes on to delete it
and to create it anew, as what had them, so they are left out.

Rule: a part of a snapshot changes nothing before all of its bytes are there."""

from cpython.bytes cimport PyBytes_AS_STRING
from fastzk._core.codes cimport (
    OPCODE_CHECK,
    OPCODE_CLOSE_SESSION,
    OPCODE_CREATE,
    OPCODE_CREATE2,
    OPCODE_CREATE_CONTAINER,
    OPCODE_CREATE_SESSION,
    OPCODE_CREATE_TTL,
    OPCODE_DELETE,
    OPCODE_DELETE_CONTAINER,
    OPCODE_MULTI,
    OPCODE_RECONFIG,
    OPCODE_SET_ACL,
    OPCODE_SET_DATA,
)
from fastzk._core.jute cimport jute_bool, jute_bytes, jute_int, jute_left, jute_long, jute_over, jute_t
from fastzk._core.memory.arena cimport Arena, arena_own, arena_t, arena_use_reserve, arena_write_begin, arena_write_end
from fastzk._core.memory.layout cimport (
    buffer_append,
    buffer_begin,
    buffer_consume,
    buffer_free,
    buffer_live,
    buffer_t,
    load_be32,
    ref_t,
    znode_t,
)
from fastzk._core.memory.ref_map cimport REF_UNKNOWN, ref_map_find, ref_map_free, ref_map_put, ref_map_t
from fastzk._core.tree.namespace cimport DATA_SIZE_MAX, acl_release, tree_delete, tree_find, tree_format, tree_parent
from fastzk._core.tree.paths cimport path_is_valid
from fastzk.zookeeper._settle cimport settle_state
from fastzk.zookeeper._state cimport (
    new_t,
    stat_t,
    state_check_data,
    state_close_session,
    state_create,
    state_delete,
    state_digest_of,
    state_list_session,
    state_look_at,
    state_no_acl,
    state_refuse,
    state_set_acl,
    state_set_data,
    state_set_stat,
    state_share_acl,
    state_stat,
    state_t,
    state_take_acl,
)
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t
from libc.string cimport memset


cdef enum:
    TYPE_ERROR = -1             # of a record, or of an operation in a multi
    DIGEST_SIZE = 12            # int version, long digest: at the end of a record, from 3.6 on
    DIGEST_VERSION = 2
    TIME_BITS = 48              # of a znode's times
    PART_BYTES_MAX = DATA_SIZE_MAX + 8192     # of a snapshot's part: a znode with its data, or an ACL
    SYSTEM_PATHS = 3
    READ_ACL_SIZE = 27

    # What of a snapshot comes next.
    STAGE_SESSION_COUNT = 0
    STAGE_SESSIONS = 1
    STAGE_ACL_COUNT = 2
    STAGE_ACLS = 3
    STAGE_ZNODES = 4
    STAGE_RECORDS = 5

cdef uint64_t CONTAINER = <uint64_t>1 << 63
cdef uint64_t TTL = <uint64_t>0xff << 56    # or so many milliseconds
# With the tree as ZooKeeper's servers make it.
cdef const char **SYSTEM_PATH = [b"/zookeeper", b"/zookeeper/quota", b"/zookeeper/config"]
cdef uint32_t *SYSTEM_PATH_SIZE = [10, 16, 17]
# Of the last one: who may write to it may change the members.
cdef char *READ_ACL = b"\0\0\0\1\0\0\0\1\0\0\0\5world\0\0\0\6anyone"


ctypedef struct moment_t:       # a record's header
    uint64_t session_id
    uint64_t zxid
    int64_t time_ms


class ReplayError(ValueError):
    def __init__(self, text: str, offset: int = 0) -> None:
        super().__init__(text)
        self.offset = offset


cdef class Replay:
    cdef Arena _arena
    cdef state_t s
    cdef int stage
    cdef buffer_t pending       # bytes of a part that is not complete yet
    cdef uint64_t taken         # bytes of the snapshot before them
    cdef uint32_t left          # sessions or ACLs that are to come
    cdef bint has_root
    cdef ref_map_t acls         # ZooKeeper's number of an ACL -> ours
    cdef int64_t time_ms        # the highest that was seen
    cdef uint64_t told_digest
    cdef bint is_digest_told
    cdef readonly uint64_t zxid

    def __cinit__(self, Arena arena not None, uint64_t zxid=0):
        self._arena = arena
        self.s.a = &arena.arena
        self.zxid = zxid
        tree_format(self.s.a)
        self.s.digest = (state_digest_of(&self.s, self.s.a.header.root)
                         + state_digest_of(&self.s, tree_find(self.s.a, b"/zookeeper", 10)))

    def __dealloc__(self):
        buffer_free(&self.pending)
        ref_map_free(&self.acls)

    @property
    def digest(self):
        return self.s.digest

    @property
    def record_digest(self):
        return self.told_digest if self.is_digest_told else None

    cdef void begin(self) noexcept nogil:
        state_look_at(&self.s, NULL, 0, 0)
        arena_write_begin(self.s.a)
        arena_use_reserve(self.s.a)

    cdef int end(self, uint64_t zxid, uint64_t offset) except -1:
        """Ends the write, and raises what went wrong."""
        cdef const state_t *s = &self.s
        arena_write_end(s.a, zxid, 0, self.time_ms)
        if s.is_full:
            raise MemoryError("the tree is larger than fastzk can hold")
        if s.reason is NULL:
            return 0
        subject = "this"
        if s.path_size:
            subject = s.path[:s.path_size].decode(errors="backslashreplace")
        elif s.session_id:
            subject = f"session {s.session_id:#x}"
        raise ReplayError(f"{subject} {s.reason.decode()}", offset)

    # A snapshot.

    def feed(self, bytes piece not None):
        cdef size_t behind
        cdef jute_t r
        if self.stage == STAGE_RECORDS:
            raise ValueError("a snapshot comes once, and before all records")
        buffer_append(&self.pending, PyBytes_AS_STRING(piece), len(piece))
        with nogil:
            self.begin()
            while self.stage != STAGE_RECORDS:
                r = jute_over(buffer_begin(&self.pending), buffer_live(&self.pending))
                state_look_at(&self.s, NULL, 0, 0)
                self.part(&r)
                if r.failed and buffer_live(&self.pending) > PART_BYTES_MAX:
                    state_refuse(&self.s, b"is no part of a snapshot")
                if r.failed or self.s.reason is not NULL:
                    break
                self.taken += r.at - buffer_begin(&self.pending)
                buffer_consume(&self.pending, r.at - buffer_begin(&self.pending))
        self.end(self.zxid if self.stage == STAGE_RECORDS else 0, self.taken)
        if self.stage != STAGE_RECORDS:
            return None
        behind = buffer_live(&self.pending)
        buffer_free(&self.pending)
        return behind

    cdef void part(self, jute_t *r) noexcept nogil:
        """Takes a count, a session, an ACL or a znode."""
        cdef int32_t count
        if self.stage == STAGE_ZNODES:
            self.znode_part(r)
        elif self.stage == STAGE_SESSION_COUNT or self.stage == STAGE_ACL_COUNT:
            count = jute_int(r)
            if count < 0:
                state_refuse(&self.s, b"is no number of sessions or ACLs")
            if not r.failed:
                self.left = <uint32_t>count
                self.stage += 1
        elif self.left == 0:
            self.stage += 1
        elif self.stage == STAGE_SESSIONS:
            self.session_part(r)
        else:
            self.acl_part(r)

    cdef void session_part(self, jute_t *r) noexcept nogil:
        cdef uint64_t session_id = <uint64_t>jute_long(r)
        cdef int32_t timeout_ms = jute_int(r)
        if not r.failed:
            state_list_session(&self.s, session_id, timeout_ms)
            self.left -= 1

    cdef void acl_part(self, jute_t *r) noexcept nogil:
        cdef uint64_t number = <uint64_t>jute_long(r)
        cdef ref_t acl = state_take_acl(&self.s, r)
        if acl == 0:
            return
        if number == 0 or number >= REF_UNKNOWN or ref_map_find(&self.acls, <ref_t>number) != REF_UNKNOWN:
            state_refuse(&self.s, b"is an ACL whose number is none, or is there twice")
            return
        ref_map_put(&self.acls, <ref_t>number, acl)
        self.left -= 1

    cdef void znode_part(self, jute_t *r) noexcept nogil:
        cdef int32_t path_size = 0
        cdef int32_t data_size = 0
        cdef uint64_t acl
        cdef stat_t stat
        cdef new_t new
        new.path = jute_bytes(r, &path_size)
        if r.failed:
            return
        if path_size == 1 and new.path[0] == c"/":
            self.end_snapshot()
            return
        state_look_at(&self.s, new.path, path_size, 0)
        if jute_left(r) >= 4 and not state_check_data(&self.s, load_be32(r.at)):
            return                               # or all of it would be waited for
        new.data = jute_bytes(r, &data_size)
        acl = <uint64_t>jute_long(r)
        stat.czxid = <uint64_t>jute_long(r)
        stat.mzxid = <uint64_t>jute_long(r)
        stat.ctime_ms = jute_long(r)
        stat.mtime_ms = jute_long(r)
        stat.version = jute_int(r)
        stat.cversion = jute_int(r)
        stat.aversion = jute_int(r)
        new.owner = <uint64_t>jute_long(r)
        stat.pzxid = <uint64_t>jute_long(r)
        if r.failed:
            return
        new.path_size = <uint32_t>max(path_size, 0)
        new.data_size = <uint32_t>data_size      # -1 is NULL_DATA
        new.acl = self.listed_acl(acl)
        if new.acl and self.is_time(stat.ctime_ms) and self.is_time(stat.mtime_ms):
            self.add_znode(&new, &stat)

    cdef bint is_time(self, int64_t time_ms) noexcept nogil:
        self.time_ms = max(self.time_ms, time_ms)
        return <uint64_t>time_ms >> TIME_BITS == 0 or state_refuse(&self.s, b"has a time that cannot be")

    cdef ref_t listed_acl(self, uint64_t number) noexcept nogil:
        """A reference to the ACL of this number.  One that is missing came into the table after that was written."""
        cdef uint32_t acl = REF_UNKNOWN
        if number == <uint64_t>-1:
            return state_share_acl(&self.s, self.s.a.header.acl_open)
        if 0 < number < REF_UNKNOWN:
            acl = ref_map_find(&self.acls, <ref_t>number)
        return state_share_acl(&self.s, acl) if acl != REF_UNKNOWN else state_no_acl(&self.s)

    cdef void add_znode(self, const new_t *new, const stat_t *stat) noexcept nogil:
        cdef arena_t *a = self.s.a
        cdef ref_t parent = 0
        if not self.has_root:
            self.begin_tree(new, stat)
            return
        if not path_is_valid(new.path, new.path_size, False):
            state_refuse(&self.s, b"is a path that no znode of fastzk can have")
            return
        if new.path_size > 1:
            parent = tree_parent(a, new.path, new.path_size)
        if parent == 0 or (<const znode_t *>arena_own(a, parent)).is_ephemeral:
            state_refuse(&self.s, b"has no parent before it")
        elif tree_find(a, new.path, new.path_size):
            state_refuse(&self.s, b"is there twice")
        else:
            state_create(&self.s, parent, new, stat)

    cdef void begin_tree(self, const new_t *new, const stat_t *stat) noexcept nogil:
        """The root, whose path is empty, takes the place of the tree that every server begins with."""
        cdef arena_t *a = self.s.a
        cdef int i
        if new.path_size or new.owner:
            state_refuse(&self.s, b"stands before the root")
            return
        for i in range(SYSTEM_PATHS - 1, -1, -1):
            tree_delete(a, tree_find(a, SYSTEM_PATH[i], SYSTEM_PATH_SIZE[i]), 0)
        state_set_acl(&self.s, a.header.root, new.acl)
        state_set_data(&self.s, a.header.root, new.data, new.data_size, stat)
        self.s.digest = state_digest_of(&self.s, a.header.root)
        self.has_root = True

    cdef void end_snapshot(self) noexcept nogil:
        """Lets go of the table of ACLs, and makes /zookeeper/config, which 3.4 did not know."""
        cdef arena_t *a = self.s.a
        cdef jute_t read_only = jute_over(READ_ACL, READ_ACL_SIZE)
        cdef ref_t above = tree_find(a, SYSTEM_PATH[0], SYSTEM_PATH_SIZE[0])
        cdef stat_t stat
        cdef new_t new
        cdef uint64_t place
        if not self.has_root or above == 0 or tree_find(a, SYSTEM_PATH[1], SYSTEM_PATH_SIZE[1]) == 0:
            state_refuse(&self.s, b"is the end of a snapshot without a root or /zookeeper/quota")
            return
        for place in range(self.acls.capacity):
            if self.acls.keys[place]:
                acl_release(a, self.acls.values[place])
        ref_map_free(&self.acls)
        self.stage = STAGE_RECORDS
        if tree_find(a, SYSTEM_PATH[2], SYSTEM_PATH_SIZE[2]):
            return
        memset(&stat, 0, sizeof(stat))
        memset(&new, 0, sizeof(new))
        stat.aversion = -1
        new.path = SYSTEM_PATH[2]
        new.path_size = SYSTEM_PATH_SIZE[2]
        new.acl = state_take_acl(&self.s, &read_only)
        if new.acl:
            state_create(&self.s, above, &new, &stat)

    # The log.

    def apply(self, bytes payload not None):
        cdef jute_t r = jute_over(PyBytes_AS_STRING(payload), len(payload))
        cdef moment_t now
        cdef int32_t type
        if self.stage != STAGE_RECORDS:
            if self.stage != STAGE_SESSION_COUNT or self.pending.size:
                raise ValueError("the snapshot is not complete")
            self.stage = STAGE_RECORDS
        now.session_id = <uint64_t>jute_long(&r)
        jute_int(&r)                             # the client's number of its request
        now.zxid = <uint64_t>jute_long(&r)
        now.time_ms = jute_long(&r)
        type = jute_int(&r)
        with nogil:
            self.begin()
            if not r.failed and self.is_time(now.time_ms):
                self.record(&r, type, &now)
            if self.s.reason is NULL and (r.failed or not self.take_digest(&r)):
                state_look_at(&self.s, NULL, 0, 0)
                state_refuse(&self.s, b"is no whole record of ZooKeeper")
            self.zxid = max(self.zxid, now.zxid)
        self.end(self.zxid, 0)
        return now.zxid

    cdef bint take_digest(self, jute_t *r) noexcept nogil:
        """What stands behind a record: a digest or nothing.  False if it is something else."""
        self.is_digest_told = False
        if jute_left(r) == DIGEST_SIZE:
            self.is_digest_told = jute_int(r) == DIGEST_VERSION
            self.told_digest = <uint64_t>jute_long(r)
        return jute_left(r) == 0

    # Each applies a record as far as it is one: r.failed is for apply() to look at.

    cdef void record(self, jute_t *r, int32_t type, const moment_t *now) noexcept nogil:
        cdef int32_t timeout_ms
        if type == OPCODE_MULTI:
            self.multi(r, now)
        elif type == OPCODE_CREATE_SESSION:
            timeout_ms = jute_int(r)
            if not r.failed:
                state_list_session(&self.s, now.session_id, timeout_ms)
        elif type == OPCODE_CLOSE_SESSION:
            self.close_session(r, now)
        else:
            self.operation(r, type, now)

    cdef void multi(self, jute_t *r, const moment_t *now) noexcept nogil:
        """One that failed is logged with the operations before the failing one; nothing of it applies."""
        cdef jute_t again = r[0]
        cdef const char *body
        cdef bint has_failed = False
        cdef int32_t size = 0
        cdef int32_t count = jute_int(r)
        cdef int32_t type
        cdef jute_t part
        cdef int32_t _i
        for _i in range(count):
            has_failed |= jute_int(r) == TYPE_ERROR
            jute_bytes(r, &size)
            if r.failed:
                return
        if has_failed:
            return
        jute_int(&again)
        for _i in range(count):
            type = jute_int(&again)
            body = jute_bytes(&again, &size)
            part = jute_over(body, max(size, 0))
            self.operation(&part, type, now)
            if part.failed or part.at != part.end:
                r.failed = True
            if r.failed or self.s.reason is not NULL:
                return

    cdef void operation(self, jute_t *r, int32_t type, const moment_t *now) noexcept nogil:
        """A record that may also be part of a multi."""
        cdef const char *path
        cdef int32_t size = 0
        if type == TYPE_ERROR:
            jute_int(r)
            return
        path = jute_bytes(r, &size)
        if r.failed:
            return
        state_look_at(&self.s, path, size, 0)
        if not path_is_valid(path, max(size, 0), False):
            state_refuse(&self.s, b"is a path that no znode of fastzk can have")
        elif type == OPCODE_DELETE or type == OPCODE_DELETE_CONTAINER:
            state_delete(&self.s, path, <uint32_t>size, now.zxid)
        elif type == OPCODE_SET_DATA or type == OPCODE_RECONFIG:
            self.set_data(r, tree_find(self.s.a, path, <uint32_t>size), now)
        elif type == OPCODE_SET_ACL:
            self.set_acl(r, tree_find(self.s.a, path, <uint32_t>size))
        elif type == OPCODE_CHECK:
            jute_int(r)
        elif type == OPCODE_CREATE or type == OPCODE_CREATE2 or type == OPCODE_CREATE_CONTAINER or type == OPCODE_CREATE_TTL:
            self.create(r, type, path, <uint32_t>size, now)
        else:
            state_look_at(&self.s, NULL, 0, 0)
            state_refuse(&self.s, b"is of a type that this version of fastzk does not know")

    cdef void create(self, jute_t *r, int32_t type, const char *path, uint32_t path_size, const moment_t *now) noexcept nogil:
        cdef int32_t data_size = 0
        cdef int32_t cversion = -1
        cdef new_t new
        new.path = path
        new.path_size = path_size
        new.data = jute_bytes(r, &data_size)
        new.data_size = <uint32_t>data_size
        new.owner = CONTAINER if type == OPCODE_CREATE_CONTAINER else 0
        new.acl = state_take_acl(&self.s, r)
        if (type == OPCODE_CREATE or type == OPCODE_CREATE2) and jute_bool(r):
            new.owner = now.session_id
        if type != OPCODE_CREATE or jute_left(r):            # 3.3 and older end here
            cversion = jute_int(r)
        if type == OPCODE_CREATE_TTL:
            new.owner = TTL | <uint64_t>jute_long(r)
        if not r.failed and new.acl:
            self.add_child(&new, cversion, type == OPCODE_CREATE, now)

    cdef void add_child(self, const new_t *new, int32_t cversion, bint is_plain, const moment_t *now) noexcept nogil:
        """cversion: the parent's, after it; -1 is one more than it has."""
        cdef arena_t *a = self.s.a
        cdef ref_t parent = tree_parent(a, new.path, new.path_size) if new.path_size > 1 else 0
        cdef ref_t ref = tree_find(a, new.path, new.path_size)
        cdef stat_t stat
        if parent == 0 or (ref == 0 and (<const znode_t *>arena_own(a, parent)).is_ephemeral):
            acl_release(a, new.acl)
            return
        if ref:
            state_set_acl(&self.s, ref, new.acl)
            if not is_plain:
                return                           # as ZooKeeper has it: only a plain create mends the parent then
        stat = state_stat(&self.s, parent)
        if cversion == -1:
            cversion = stat.cversion + 1
        if cversion > stat.cversion:
            stat.cversion = cversion
            stat.pzxid = now.zxid
            state_set_stat(&self.s, parent, &stat)
        if ref == 0:
            memset(&stat, 0, sizeof(stat))
            stat.czxid = stat.mzxid = stat.pzxid = now.zxid
            stat.ctime_ms = stat.mtime_ms = now.time_ms
            state_create(&self.s, parent, new, &stat)

    cdef void set_data(self, jute_t *r, ref_t ref, const moment_t *now) noexcept nogil:
        cdef int32_t size = 0
        cdef const char *data = jute_bytes(r, &size)
        cdef int32_t version = jute_int(r)
        cdef stat_t stat
        if r.failed or ref == 0:
            return
        stat = state_stat(&self.s, ref)
        stat.version = version
        stat.mzxid = now.zxid
        stat.mtime_ms = now.time_ms
        state_set_data(&self.s, ref, data, <uint32_t>size, &stat)

    cdef void set_acl(self, jute_t *r, ref_t ref) noexcept nogil:
        cdef ref_t acl = state_take_acl(&self.s, r)
        cdef int32_t aversion = jute_int(r)
        cdef stat_t stat
        if r.failed or acl == 0:
            return
        if ref == 0:
            acl_release(self.s.a, acl)
            return
        state_set_acl(&self.s, ref, acl)
        stat = state_stat(&self.s, ref)
        stat.aversion = aversion
        state_set_stat(&self.s, ref, &stat)

    cdef void close_session(self, jute_t *r, const moment_t *now) noexcept nogil:
        """The ephemerals that it names go, whoever's they are by now, and all others of the session.

        It names some from 3.6 on, if ZooKeeper is not told otherwise; then a digest may stand here."""
        cdef const char *path
        cdef int32_t size = 0
        cdef int32_t count = 0
        cdef int32_t _i
        if jute_left(r) and not (jute_left(r) == DIGEST_SIZE and load_be32(r.at) == DIGEST_VERSION):
            count = jute_int(r)
        for _i in range(count):
            path = jute_bytes(r, &size)
            if r.failed:
                return
            if path_is_valid(path, max(size, 0), False):
                state_delete(&self.s, path, <uint32_t>size, now.zxid)
        state_close_session(&self.s, now.session_id, now.zxid)

    # Before it serves.

    def settle(self):
        cdef uint64_t removed = 0
        cdef uint64_t quotas = 0
        with nogil:
            self.begin()
            settle_state(&self.s, self.zxid, &removed, &quotas)
        self.end(self.s.a.header.applied_zxid, 0)
        return removed, quotas
