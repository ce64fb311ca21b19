"""Requests that arm and remove watches, and whether the engine tells this worker the changes that fire them.

A worker without a watch has no use for changes, and they are most of what the engine has to tell it.  So it goes without:

    told ── no watch, and none asked for, between two sweeps: says so ──> untold
     ^                                                                      │ a request may arm one: it waits, and the worker asks
     └──── the engine's answer, among its other items ──────────────────── asked

Both words go to the engine as reads of no connection, so they keep their order.

Rule: a watch is armed only while changes are told: so as of the answer's zxid or a later one, and every change above it comes.
Rule: changes are not given up while a request that may arm a watch is with the engine, or waits for a long list."""

from fastzk._core.codes cimport (
    ERR_MARSHALLING, ERR_NO_WATCHER, OPCODE_ADD_WATCH, OPCODE_CHECK_WATCHES, OPCODE_REMOVE_WATCHES, STATE_CONNECTED, XID_EVENT)
from fastzk._core.jute cimport jute_bytes, jute_int, jute_over, jute_t
from fastzk._core.memory.layout cimport FZ_ASSERT, buffer_append, buffer_be32, buffer_begin, buffer_clear, buffer_live
from fastzk._core.tree.set_watches cimport WATCH_PERSISTENT, WATCH_RECURSIVE, rewatch_begin, rewatch_next, rewatch_t
from fastzk.node.worker.watches cimport (
    WATCHES_CHILDREN, WATCHES_RECURSIVE, watches_arm, watches_check, watches_count, watches_remove)

cdef enum:
    MODE_PERSISTENT = 0         # of addWatch
    MODE_RECURSIVE = 1


cdef const char *ADDED = b"\0\0\0\0"     # addWatch's reply: an ErrorResponse that says 0


cdef class WatchRequests(Credentials):

    # --- whether changes are told

    cdef bint may_watch(self, connection_t *c, int32_t slot) noexcept nogil:
        self.was_watched = True
        if self.changes == CHANGES_TOLD:
            return True
        if self.changes == CHANGES_UNTOLD:
            self.changes = CHANGES_ASKED
            self.say_of_changes(OPCODE_ADD_WATCH)
        self.mark_starved(c, slot)
        return False

    cdef void tend_changes(self, bint are_reads_left) noexcept nogil:
        if watches_count(self.watches) or self.keeps_changes:
            self.was_watched = True
        elif self.was_watched:
            self.was_watched = are_reads_left
        elif self.changes == CHANGES_TOLD:
            self.changes = CHANGES_UNTOLD
            self.say_of_changes(OPCODE_REMOVE_WATCHES)

    cdef void say_of_changes(self, int32_t op) noexcept nogil:
        self.own_entry(&self.reads, op)
        self.reads_count += 1

    # --- watches

    cdef bint arm(self, connection_t *c, int32_t slot, const char *path, uint32_t size, int kind, uint64_t zxid,
                  uint64_t handled) noexcept nogil:
        FZ_ASSERT(self.changes == CHANGES_TOLD)
        if watches_arm(self.watches, path, size, kind, slot, zxid, handled) == 0:
            return True
        self.end(c, slot)                           # no memory: rather no reply than a watch that never fires
        return False

    cdef void rewatch(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read, uint64_t zxid, uint64_t handled,
                      const char *verdicts) noexcept nogil:
        """setWatches was judged at `zxid`: replays what the client has missed, arms the rest as of then, and replies."""
        cdef rewatch_t walk = rewatch_begin(read)
        cdef const char *path
        cdef uint32_t size = 0
        cdef int kind = 0
        while True:
            path = rewatch_next(&walk, &size, &kind)
            if path is NULL:
                break
            if verdicts[0]:
                buffer_clear(&self.event)
                buffer_be32(&self.event, verdicts[0])
                buffer_be32(&self.event, STATE_CONNECTED)
                buffer_be32(&self.event, size)
                buffer_append(&self.event, path, size)
                self.put_shown(c, slot, handled, XID_EVENT, zxid, ZXID_NONE, 0, buffer_begin(&self.event),
                               buffer_live(&self.event))
            elif not self.arm(c, slot, path, size, kind, zxid, handled):
                return
            verdicts += 1
        self.put_answer(c, slot, handled, xid, zxid, 0, NULL, 0)

    cdef void answer_watch(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                           size_t size) noexcept nogil:
        """addWatch: string path, int mode; checkWatches and removeWatches: string path, int type.  As of what is handled."""
        cdef jute_t r = jute_over(body, size)
        cdef int32_t path_size = 0
        cdef const char *path = jute_bytes(&r, &path_size)
        cdef int32_t which = jute_int(&r)
        cdef bint is_there
        if r.failed or path is NULL:
            self.answer_now(c, slot, xid, ERR_MARSHALLING)
        elif op == OPCODE_ADD_WATCH:
            if which != MODE_PERSISTENT and which != MODE_RECURSIVE:
                self.answer_now(c, slot, xid, ERR_MARSHALLING)
            elif self.arm(c, slot, path, <uint32_t>path_size, WATCH_PERSISTENT if which == MODE_PERSISTENT else WATCH_RECURSIVE,
                          self.handled_zxid, self.handled_zxid):
                self.put_answer(c, slot, self.handled_zxid, xid, self.handled_zxid, 0, ADDED, 4)
        elif which < WATCHES_CHILDREN or which > WATCHES_RECURSIVE:
            self.answer_now(c, slot, xid, ERR_MARSHALLING)
        else:
            if op == OPCODE_CHECK_WATCHES:
                is_there = watches_check(self.watches, path, <uint32_t>path_size, which, slot)
            else:
                is_there = watches_remove(self.watches, path, <uint32_t>path_size, which, slot)
            self.answer_now(c, slot, xid, 0 if is_there else ERR_NO_WATCHER)
