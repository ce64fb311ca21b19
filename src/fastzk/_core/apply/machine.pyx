"""The replicated state machine: blocks of committed entries in, a changed arena and items for the workers out.

Theory of operation.  Every node applies the same entries in the same order, failures included, so every arena is the
same at the same zxid.  Each entry, whatever becomes of it, moves applied_zxid and applied_index on, under the arena's
sequence.  What makes resending harmless (Z10) is decided here, by the session's attach_zxid and last_serial:

    session unknown                       result SessionExpired
    entry of another attachment           result SessionMoved: the session speaks through another connection now
    serial = last_serial + 1              applied; failed or not it becomes last_serial and has a result
    smaller serial                        a repeat: ignored, no result
    larger serial                         behind a hole: ignored, no result; all that is unanswered will be sent again

A create or attach carries in attach_zxid what its worker knew of the log when it was made (0 from earlier versions).  If the
session has ended or was attached since then, it comes too late: SessionMoved (late_entries.pxd).

Rule: CHANGE items of an entry stand before its RESULT, and ITEM_SESSION after it; all in zxid order (Z6).
Python runs once per block; entries are applied without the GIL."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from fastzk._core.memory.prefetch cimport AHEAD_MAX, ahead_apply, ahead_t
from fastzk._core.memory.arena cimport arena_change, arena_own, arena_write_begin, arena_write_end
from fastzk._core.apply.blocks cimport entries_walk, entry_see
from fastzk._core.codes cimport (
    ERR_OK, ERR_SESSION_EXPIRED, ERR_SESSION_MOVED, OPCODE_ADD_WATCH, OPCODE_ATTACH_SESSION, OPCODE_CLOCK, OPCODE_CLOSE_SESSION,
    OPCODE_CONFIG, OPCODE_CREATE_SESSION, OPCODE_DELETE_CONTAINER, OPCODE_EPOCH, OPCODE_MEMBERS, OPCODE_PART, OPCODE_REJOIN,
    OPCODE_REMOVE_WATCHES, OPCODE_ROOM, OPCODE_RULES, OPCODE_SYNC, OPCODE_WHOLE, OPERATION_READ, operation_kind)
from fastzk._core.apply.worker_messages cimport WORKERS_MAX, answer_open, item_close, outbox_of, worker_out_t
from fastzk._core.memory.layout cimport (
    BLOCK_MAGIC, FZ_ASSERT, ITEM_READ, ITEM_RESULT, RULES_KNOWN, arena_header_t, block_t, buffer_append, buffer_clear, buffer_free,
    item_t, result_t, session_t)
from fastzk._core.apply.late_entries cimport past_begin_in, past_rules
from fastzk._core.tree.session_results cimport results_body, results_find, results_keep
from fastzk._core.tree.digest_samples cimport sample_t, samples_find, samples_look
from fastzk._core.tree.namespace cimport session_find
from fastzk._core.apply.leader_entries cimport config_apply, mark_apply, reap_apply
from fastzk._core.apply.waiting_reads cimport waiting_after, waiting_before, waiting_confirm, waiting_free, waiting_take
from fastzk._core.apply.operation cimport ENTRY_IGNORED, pass_by, write_fail
from fastzk._core.apply.parts cimport part_apply, parts_drop, parts_join
from fastzk._core.apply.session_entries cimport (
    attach_session_apply, close_session_apply, create_session_apply, is_over, see_session, session_change_t)
from fastzk._core.apply.usual_writes cimport known_anew, usual_apply
from fastzk._core.apply.writes cimport reconfig_judge, write_apply
from libc.stdint cimport UINT32_MAX
from libc.string cimport memcpy, memset

from fastzk._core.apply import leader_entries


cdef enum:
    REJOIN_BODY_SIZE = 10
    RESERVE_PART = 64           # of the arena, one part is kept back for what must not fail: closing, deleting, coming in
    REAPABLE_MAX = 256          # paths that one look finds

RULES = RULES_KNOWN             # the newest that this version knows
# Ephemerals that go at a time when a session ends: some 20 ms for all others.  It is the same on all nodes.
SESSION_PIECE = 10_000
cdef tuple CHANGE_KINDS = ("created", "attached", "closed", "ending")


cdef inline bint needs_no_session(int32_t op) noexcept nogil:
    return op in (OPCODE_EPOCH, OPCODE_MEMBERS, OPCODE_CREATE_SESSION, OPCODE_ATTACH_SESSION, OPCODE_DELETE_CONTAINER,
                  OPCODE_CONFIG, OPCODE_REJOIN, OPCODE_CLOCK, OPCODE_RULES, OPCODE_ROOM)


cdef class Machine:

    def __cinit__(self, Arena arena not None, uint16_t node_id):
        self.arena = arena
        memset(&self.out, 0, sizeof(self.out))
        memset(&self.session_changes, 0, sizeof(self.session_changes))
        memset(&self.rejoins, 0, sizeof(self.rejoins))
        memset(&self.scratch, 0, sizeof(self.scratch))
        memset(&self.samples, 0, sizeof(self.samples))
        memset(&self.waiting, 0, sizeof(self.waiting))
        self.out.node_id = node_id
        self.waiting.question = 1
        self.session_piece = SESSION_PIECE
        past_begin_in(arena)
        arena.arena.reserve = arena.arena.capacity // RESERVE_PART
        self.look()

    def __dealloc__(self):
        cdef int i
        for i in range(self.attached):
            buffer_free(&self.out.workers[i].items)
        buffer_free(&self.session_changes)
        buffer_free(&self.rejoins)
        buffer_free(&self.out.elsewhere)
        buffer_free(&self.scratch.acl)
        buffer_free(&self.scratch.body)
        waiting_free(&self.waiting)

    def add_worker(self, uint16_t worker) -> None:
        """From now on this worker is told what happens.  Raises ValueError when it is known, or there are too many."""
        cdef int i
        for i in range(self.attached):
            if self.out.workers[i].worker == worker:
                raise ValueError(f"worker {worker} is attached already")
        if self.attached == WORKERS_MAX:
            raise ValueError(f"no more than {WORKERS_MAX} workers")
        memset(&self.out.workers[self.attached], 0, sizeof(worker_out_t))
        self.out.workers[self.attached].worker = worker
        self.out.workers[self.attached].is_watching = True
        self.attached += 1
        self.count_workers()

    def remove_worker(self, uint16_t worker) -> None:
        """Forgets a worker and what it was not told.  Raises KeyError when it is not attached."""
        cdef int i = self.place_of(worker)
        buffer_free(&self.out.workers[i].items)
        self.attached -= 1
        self.out.workers[i] = self.out.workers[self.attached]
        self.count_workers()

    cpdef set_terse(self, bint is_terse):
        """Whether the workers are told only up to which zxid all is applied, and no item: enough for those without a client."""
        self.is_terse = is_terse
        self.count_workers()

    cdef void count_workers(self) noexcept nogil:
        """And brings those that watch to the front."""
        cdef worker_out_t *workers = self.out.workers
        cdef int i, front = 0
        self.out.count = 0 if self.is_terse else self.attached
        for i in range(self.out.count):
            if workers[i].is_watching:
                workers[front], workers[i] = workers[i], workers[front]
                front += 1
        self.out.watching_count = front

    cpdef bytes take_items(self, uint16_t worker):
        """Takes what a worker is to be told, in zxid order; b"" when there is nothing.  Raises KeyError."""
        cdef buffer_t *items = &self.out.workers[self.place_of(worker)].items
        cdef bytes taken = b""
        if items.size:
            taken = items.data[:items.size]
            buffer_clear(items)
        return taken

    cpdef send_commits(self, workers):
        """Tells each worker what was applied since the last time: changes and results, and up to which zxid that is all."""
        cdef int i
        cdef bytes items
        for i in range(self.attached):
            items = self.take_items(self.out.workers[i].worker)
            if items or self.applied_zxid != self.told_zxid:    # reads at a zxid wait until the worker is told of it
                workers.commit(self.out.workers[i].worker, items, self.applied_zxid)
        self.told_zxid = self.applied_zxid

    cdef int place_of(self, uint16_t worker) except -1:
        cdef int i
        for i in range(self.attached):
            if self.out.workers[i].worker == worker:
                return i
        raise KeyError(worker)

    cdef void look(self) noexcept:
        """How far the arena is, for those who ask in every turn."""
        cdef const arena_header_t *header = self.arena.arena.header
        self.applied_zxid = header.applied_zxid
        self.applied_index = header.applied_index
        self.applied_time_ms = header.applied_time_ms
        self.rules = past_rules(&self.arena.arena)

    cpdef apply(self, block):
        """Applies a committed block.

        Raises AssertionError, before anything is changed, when it is no block or does not follow what was applied.
        """
        cdef bytes held = block if type(block) is bytes else bytes(block)   # begins at a multiple of 8: it is read as structures
        cdef Py_ssize_t size = PyBytes_GET_SIZE(held)
        cdef const block_t *head = <const block_t *>PyBytes_AS_STRING(held)
        cdef const arena_header_t *header = self.arena.arena.header
        cdef const entry_t *entry
        cdef const char *at
        cdef moment_t now
        cdef ahead_t ahead[AHEAD_MAX]
        cdef uint32_t i
        assert size > <Py_ssize_t>sizeof(block_t), f"a block of {size} bytes"
        assert head.magic == BLOCK_MAGIC and head.size == size, f"{head.size} of {size} bytes"
        assert entries_walk(head.entries, head.size - sizeof(block_t)) == head.count, f"not {head.count} entries"
        assert head.first_index == header.applied_index + 1, f"index {head.first_index} after {header.applied_index}"
        assert head.first_zxid > header.applied_zxid, f"Z1: {head.first_zxid:#x} after {header.applied_zxid:#x}"
        assert (head.first_zxid & UINT32_MAX) + head.count <= <uint64_t>1 << 32, f"Z1: {head.first_zxid:#x} + {head.count}"
        with nogil:
            at = <const char *>head + sizeof(block_t)
            now.zxid = head.first_zxid
            now.index = head.first_index
            now.time_ms = head.time_ms
            self.session = self.known.parent = 0
            for i in range(head.count):
                entry = <const entry_t *>at
                if i % AHEAD_MAX == 0:
                    ahead_apply(&self.arena.arena, entry, head.count - i, ahead)
                    known_anew(&self.known, &self.arena.arena)
                self.known.ahead = &ahead[i % AHEAD_MAX]
                if self.waiting.count:
                    waiting_before(&self.waiting, &self.arena.arena, &self.out, entry)
                self.apply_entry(entry, &now)
                if self.waiting.count:
                    waiting_after(&self.waiting, &self.arena.arena, &self.out, entry)
                samples_look(&self.samples, now.index, header.digest_low, header.digest_high)
                at += entry.size
                now.zxid += 1
                now.index += 1
        self.look()
        self.applied_checksum = head.checksum
        assert self.rules <= RULES_KNOWN, f"this version is too old: from {self.applied_zxid:#x} on rules {self.rules} hold"

    cdef inline int apply_entry(self, const entry_t *entry, const moment_t *now) noexcept nogil:
        cdef arena_t *a = &self.arena.arena
        cdef const session_t *session
        cdef bint is_expiry = entry.op == OPCODE_CLOSE_SESSION and entry.serial == 0
        if needs_no_session(entry.op):
            return self.apply_sessionless(a, entry, now)
        if self.session == 0 or (<const session_t *>arena_own(a, self.session)).session_id != entry.session_id:
            self.session = session_find(a, entry.session_id)
        if self.session == 0:
            if entry.op == OPCODE_SYNC and entry.node_id == self.out.node_id and entry.attach_zxid == self.life:
                self.logged_question = entry.serial
            return pass_by(a, &self.out, entry, now, ENTRY_IGNORED if is_expiry else ERR_SESSION_EXPIRED)
        session = <const session_t *>arena_own(a, self.session)
        if is_over(session) and not is_expiry:
            return pass_by(a, &self.out, entry, now, ENTRY_IGNORED)
        if session.attach_zxid != entry.attach_zxid:
            return pass_by(a, &self.out, entry, now, ENTRY_IGNORED if is_expiry else ERR_SESSION_MOVED)
        if not is_expiry and entry.serial != session.last_serial + 1:
            return pass_by(a, &self.out, entry, now, ENTRY_IGNORED)
        if entry.op > 0:
            return self.apply_write(a, self.session, entry, now)
        return self.apply_own(a, self.session, entry, now)

    cdef int apply_sessionless(self, arena_t *a, const entry_t *entry, const moment_t *now) noexcept nogil:
        if entry.op == OPCODE_CREATE_SESSION:
            return create_session_apply(a, &self.out, &self.session_changes, entry, now)
        if entry.op == OPCODE_ATTACH_SESSION:
            return attach_session_apply(a, &self.out, &self.session_changes, entry, now)
        if entry.op == OPCODE_DELETE_CONTAINER:
            return reap_apply(a, &self.out, entry, now)
        if entry.op == OPCODE_CONFIG:
            return config_apply(a, &self.out, entry, now)
        if entry.op == OPCODE_REJOIN:
            return self.apply_rejoin(a, entry, now)
        if entry.op == OPCODE_CLOCK or entry.op == OPCODE_RULES or entry.op == OPCODE_ROOM:
            return mark_apply(a, entry, now)
        return pass_by(a, &self.out, entry, now, ERR_OK)

    cdef int apply_own(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
        """An entry of a session whose turn it is, and no request of its client as it came."""
        if entry.op == OPCODE_CLOSE_SESSION:
            self.session = 0
            return close_session_apply(a, &self.out, &self.session_changes, session, entry, now, self.session_piece)
        if entry.op == OPCODE_PART:
            return part_apply(a, &self.out, session, entry, now)
        if entry.op == OPCODE_WHOLE:
            return self.apply_whole(a, session, entry, now)
        return self.apply_write(a, session, entry, now)

    cdef inline int apply_write(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
        if (<const session_t *>arena_own(a, session)).results and entry.cxid > 0:
            return self.apply_once(a, session, entry, now)
        return self.write(a, session, entry, now)

    cdef inline int write(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
        if usual_apply(a, &self.out, &self.known, &self.scratch, session, entry, now):
            return ERR_OK
        return write_apply(a, &self.out, &self.scratch, session, entry, now)

    cdef int apply_whole(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
        """A large write whose parts have come before."""
        cdef buffer_t joined
        cdef int err
        self.known.ahead = NULL
        err = parts_join(a, entry, &joined, &self.scratch.large)
        if err:
            write_fail(a, &self.out, session, entry, now, err)
        else:
            err = self.apply_write(a, session, <const entry_t *>joined.data, now)
        buffer_free(&joined)
        self.scratch.large = NULL
        if a.header.gathered:
            arena_write_begin(a)
            parts_drop(a, entry.session_id)
            arena_write_end(a, now.zxid, now.index, now.time_ms)
        return err

    cdef int apply_once(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil:
        """A write of a session whose results are remembered: a request that was done before is answered, and not done."""
        cdef const result_t *known = results_find(a, session, entry.cxid)
        cdef buffer_t *items
        cdef const item_t *item
        cdef size_t at, place
        cdef int err
        if known is not NULL:
            arena_write_begin(a)
            (<session_t *>arena_change(a, session, sizeof(session_t))).last_serial = entry.serial
            arena_write_end(a, now.zxid, now.index, now.time_ms)
            items = outbox_of(&self.out, entry)
            if items is not NULL:
                place = answer_open(items, ITEM_RESULT, now.zxid, entry, known.err)
                buffer_append(items, results_body(a, known), known.body_size)
                item_close(items, place)
            return known.err
        self.out.is_recording = True
        items = outbox_of(&self.out, entry)
        at = items.size
        err = self.write(a, session, entry, now)
        self.out.is_recording = False
        FZ_ASSERT(items.size > at)                  # every write has a result, and it is the last item
        while True:
            item = <const item_t *>(items.data + at)
            if at + item.size == items.size:
                break
            at += item.size
        FZ_ASSERT(item.kind == ITEM_RESULT and item.xid == entry.cxid)
        arena_write_begin(a)
        results_keep(a, session, entry.cxid, item.err, item.body, item.body_size)
        arena_write_end(a, now.zxid, now.index, now.time_ms)
        buffer_clear(&self.out.elsewhere)
        return err

    cdef int apply_rejoin(self, arena_t *a, const entry_t *entry, const moment_t *now) noexcept nogil:
        cdef rejoin_t rejoin
        if entry.body_size == REJOIN_BODY_SIZE:
            memcpy(&rejoin.node_id, entry.body, sizeof(rejoin.node_id))
            memcpy(&rejoin.nonce, entry.body + sizeof(rejoin.node_id), sizeof(rejoin.nonce))
            buffer_append(&self.rejoins, &rejoin, sizeof(rejoin))
        return pass_by(a, &self.out, entry, now, ERR_OK)

    def read(self, entries) -> None:
        """Answers reads that workers handed over (the payload of LINK_READ): an ITEM_READ for each, as soon as the write of its
        connection that it stands behind is applied, and before the next one is; a sync when ask() and confirm() allow it, too.
        An addWatch among them asks for changes, a removeWatches does without (node/worker/watch_requests.pyx).

        Raises ValueError when the bytes are not entries of reads; what stands before the bad one is answered.
        """
        cdef bytes held = entries if type(entries) is bytes else bytes(memoryview(entries))     # begins at a multiple of 8
        cdef const char *at = PyBytes_AS_STRING(held)
        cdef const char *end = at + PyBytes_GET_SIZE(held)
        cdef const entry_t *entry
        with nogil:
            while at < end:
                entry = entry_see(at, end)
                if entry is NULL:
                    break
                if entry.op == OPCODE_SYNC:
                    self.newest_sync = self.waiting.question
                if entry.op == OPCODE_SYNC or operation_kind(entry.op) == OPERATION_READ:
                    waiting_take(&self.waiting, &self.arena.arena, &self.out, entry)
                elif entry.op == OPCODE_ADD_WATCH or entry.op == OPCODE_REMOVE_WATCHES:
                    self.set_watching(entry)
                else:
                    break
                at += entry.size
        if at < end:
            raise ValueError("not entries of reads")

    cdef void set_watching(self, const entry_t *entry) noexcept nogil:
        """Who asks for changes is answered where they begin."""
        cdef worker_out_t *worker
        cdef int i
        for i in range(self.attached):
            worker = &self.out.workers[i]
            if worker.worker == entry.worker:
                worker.is_watching = entry.op == OPCODE_ADD_WATCH
                if worker.is_watching:
                    item_close(&worker.items, answer_open(&worker.items, ITEM_READ, self.applied_zxid, entry, ERR_OK))
        self.count_workers()

    def begin_questions(self, uint64_t life) -> None:
        """Numbers them from this on, which no other process of this node has."""
        self.life = life
        self.waiting.question, self.waiting.answered = life + 1, life

    cpdef uint64_t ask(self) except? 0:
        """The number of the next question to the ensemble, if syncs have come that wait for its answer; else 0."""
        if self.newest_sync < self.waiting.question:
            return 0
        self.waiting.question += 1
        return self.newest_sync

    cpdef confirm(self, uint64_t question):
        """All that was committed when this question was asked is applied: syncs that came before it are answered."""
        waiting_confirm(&self.waiting, &self.arena.arena, &self.out, question)

    cpdef list take_session_changes(self):
        """Takes (kind, session_id, attach_zxid, timeout_ms) of each session created, attached or closed meanwhile.

        For a closed one attach_zxid is its last attachment, and timeout_ms is 0; so it is for one that is ending: the leader must
        propose its end once more.
        """
        cdef const session_change_t *change
        cdef size_t at = 0
        taken = []
        while at < self.session_changes.size:
            change = <const session_change_t *>(self.session_changes.data + at)
            taken.append((CHANGE_KINDS[change.kind], change.session_id, change.attach_zxid, change.timeout_ms))
            at += sizeof(session_change_t)
        buffer_clear(&self.session_changes)
        return taken

    cpdef list take_rejoins(self):
        """Takes (node_id, nonce) of each rejoin applied meanwhile."""
        cdef const rejoin_t *rejoin
        cdef size_t at = 0
        taken = []
        while at < self.rejoins.size:
            rejoin = <const rejoin_t *>(self.rejoins.data + at)
            taken.append((rejoin.node_id, rejoin.nonce))
            at += sizeof(rejoin_t)
        buffer_clear(&self.rejoins)
        return taken

    def judge_reconfig(self, uint64_t session_id, uint64_t attach_zxid, uint64_t serial, int32_t cxid) -> int:
        """What the leader does with a reconfig, now that all before it is applied.

        0: carry it out.  Below 0: it fails with this error.  JUDGED_OVER: forget it.  JUDGED_KNOWN: log it, whatever the verdict.
        """
        cdef arena_t *a = &self.arena.arena
        cdef ref_t ref = session_find(a, session_id)
        cdef const session_t *session
        if ref == 0 or is_over(see_session(a, ref)):
            return ERR_SESSION_EXPIRED
        session = see_session(a, ref)
        if session.attach_zxid != attach_zxid:
            return ERR_SESSION_MOVED
        if serial != session.last_serial + 1:
            return JUDGED_OVER
        if session.results and cxid > 0 and results_find(a, ref, cxid) is not NULL:
            return JUDGED_KNOWN
        return reconfig_judge(a, ref)

    def sessions(self) -> list:
        """Lists (session_id, attach_zxid, timeout_ms) of all sessions: what a new leader's expiry table starts from.

        Of one that is over, and whose ephemerals have not all gone, timeout_ms is 0."""
        cdef arena_t *a = &self.arena.arena
        cdef ref_t ref = a.header.first_session
        cdef const session_t *session
        found = []
        while ref != 0:
            session = see_session(a, ref)
            found.append((session.session_id, session.attach_zxid, session.timeout_ms))
            ref = session.next
        return found

    def ephemerals_of(self, uint64_t session_id) -> int:
        """How many ephemerals a session has; 0 when there is none."""
        cdef ref_t ref = session_find(&self.arena.arena, session_id)
        return see_session(&self.arena.arena, ref).ephemeral_count if ref else 0

    def find_reapable(self, uint64_t cursor, uint64_t buckets, int64_t now_ms, bint has_containers=True) -> tuple:
        """Looks through so many buckets of the index, from `cursor` on, for TTL znodes whose time is over, and containers.

        Gives the next cursor, 0 when all has been seen, and at most about 256 paths to propose a reap for.
        """
        return leader_entries.find_reapable(self.arena, cursor, buckets, now_ms, has_containers, REAPABLE_MAX)

    @property
    def soft_breaches(self) -> int:
        """Writes that went beyond a quota that only warns, since this process began."""
        return self.scratch.soft_breaches

    @property
    def node_id(self) -> int:
        return self.out.node_id

    @property
    def digest(self) -> int:
        """128 bits over all znodes; equal on all nodes at the same zxid."""
        cdef object high = self.arena.arena.header.digest_high
        return (high << 64) | self.arena.arena.header.digest_low

    @property
    def newest_sample(self) -> int:
        """Index of the newest sample of the digest, 0 when none was taken yet."""
        return self.samples.newest

    def sample_at(self, uint64_t index):
        """(digest, chain) of the sample taken at an index, None when it is not, or no longer, kept."""
        cdef const sample_t *sample = samples_find(&self.samples, index)
        if sample is NULL:
            return None
        return (<object>sample.digest_high << 64) | sample.digest_low, sample.chain

    @property
    def digest_chain(self) -> int:
        """A hash over all samples so far."""
        return self.samples.chain

    def begin_chain(self, uint64_t chain) -> None:
        """Takes over the chain of a snapshot that was just loaded."""
        self.samples.chain = chain

    @property
    def counts(self) -> dict:
        """How much there is: znodes, ephemerals, sessions, ACLs, and bytes of paths and data."""
        cdef const arena_header_t *header = self.arena.arena.header
        return {
            "znodes": header.znode_count,
            "ephemerals": header.ephemeral_count,
            "sessions": header.session_count,
            "acls": header.acl_count,
            "data_bytes": header.data_bytes,
        }
