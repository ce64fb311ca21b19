"""A worker's connections and the commit batches; see serve.pxd for the order they keep and docs/internals/serving.md for a
worked example.

    commit:  items in zxid order -> events and results into outputs, `held` released between them -> who waited goes on

Rules:
  * A write stays in the ring until its result is handled: resend() brings all of them to the next leader, and a repeat is
    harmless (Z10).
  * A slot may be used again while entries, reads and results of its last life are still on their way.  Whatever comes back is
    taken only if session, attachment and serial are those of the slot's present life."""

from collections.abc import Iterable

from fastzk._core.tree.acl cimport acl_vector_permits, caller_t
from fastzk.node.worker.address_limit cimport address_t
from fastzk._core.codes cimport (
    ERR_AUTH_FAILED, ERR_OK, ERR_SESSION_EXPIRED, ERR_SESSION_MOVED, OPCODE_ATTACH_SESSION, OPCODE_CLOSE_SESSION, OPCODE_SASL,
    OPCODE_SYNC, PASSWORD_SIZE, PERM_READ, STATE_CONNECTED)
from fastzk.node.worker.connection cimport (
    connection_backlog, connection_event, connection_greet, connection_release, connection_shrink)
from fastzk._core.tree.identities cimport IDENTITY_REFUSED, identities_add
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, ITEM_CHANGE, ITEM_READ, ITEM_RESULT, ITEM_SESSION, buffer_append, buffer_be32, buffer_begin, buffer_clear,
    buffer_consume, buffer_free, buffer_live, buffer_t, entry_t, load_be32)
from fastzk._core.tree.quota cimport quota_is_limits
from fastzk._core.tree.reads cimport read_decode, read_t
from fastzk._core.apply.parts cimport RESULT_OF_PART
from fastzk.node.worker.connection_table cimport NO_CONNECTION
from fastzk.node.worker.request_limits cimport limits_count, limits_heed
from fastzk.node.worker.watch_requests cimport CHANGES_TOLD
from fastzk.node.worker.weights cimport WEIGHT_STEP
from fastzk.node.worker.watches cimport watches_count, watches_fire
from libc.stdint cimport int32_t, uint32_t, uint64_t
from libc.string cimport memcpy, memset

cdef enum:
    ITEM_HEAD = 56
    REQUEST_HEAD = 8            # xid, type

    # Limits, and why.
    NEW_MS_MAX = 10_000         # a connection that says nothing useful costs a descriptor
    CLOSING_MS_MAX = 10_000     # a client that takes nothing of what it was sent last


cdef bint is_attaching(Server server, int32_t slot) noexcept nogil:
    """Whether a connection that waits has asked for a session that was there; one that has asked for a new one is to have it."""
    cdef size_t at = server.unanswered.start
    cdef const entry_t *entry
    while at < server.unanswered.size:
        entry = <const entry_t *>(server.unanswered.data + at)
        if entry.connection == <uint32_t>slot and server.is_unanswered(entry):
            return entry.op == OPCODE_ATTACH_SESSION
        at += entry.size
    return False


cdef class Server(Requests):

    cdef void sweep(self, uint64_t now_ms) noexcept nogil:
        cdef connection_t *c
        cdef bint are_reads_left = buffer_live(&self.long_list.waiting) != 0
        cdef int32_t slot
        self.now_ms = now_ms
        for slot in range(self.slots_used):
            c = &self.connections[slot]
            if c.state == CONNECTION_FREE:
                continue
            are_reads_left |= buffer_live(&c.handed) != 0
            if c.state == CONNECTION_NEW:
                if now_ms - c.since_ms > NEW_MS_MAX:
                    self.end(c, slot)
            elif c.state == CONNECTION_CLOSING:
                if now_ms - max(c.since_ms, c.heard_ms) > CLOSING_MS_MAX:
                    self.abort(c, slot)
            elif c.is_local and not c.is_upgrading and now_ms - c.heard_ms > c.timeout_ms:
                self.end(c, slot)                   # nobody else knows the session, so it expires here
            elif buffer_live(&c.input):
                self.break_silence(c, slot)
            if now_ms - c.heard_ms > 1000:
                connection_shrink(c, 0)
        self.tend_changes(are_reads_left)
        self.prune()
        self.feed_starved()

    cdef bint awaits_changes(self) noexcept nogil:
        return self.first_held >= 0 or watches_count(self.watches) != 0

    # --- commit batches

    cdef bint commit(self, const char *items, size_t size, uint64_t zxid, uint64_t now_ms) noexcept nogil:
        cdef uint64_t started_zxid = self.handled_zxid
        cdef uint64_t previous_zxid = started_zxid
        cdef item_t item
        self.now_ms = now_ms
        if zxid < started_zxid:
            return False
        while size:
            if size < ITEM_HEAD:
                return False
            memcpy(&item, items, ITEM_HEAD)         # what carried them may not have aligned them
            if item.size % 8 or item.size < ITEM_HEAD or item.size > size or item.body_size > item.size - ITEM_HEAD:
                return False
            if item.zxid < previous_zxid or item.zxid > zxid or (item.zxid == started_zxid and item.kind != ITEM_READ):
                return False
            previous_zxid = item.zxid
            if not self.take_item(&item, items + ITEM_HEAD):
                return False
            items += item.size
            size -= item.size
        self.handled_zxid = zxid
        self.release_held()
        self.prune()
        self.run_ready()
        self.feed_starved()
        return True

    cdef bint take_item(self, const item_t *item, const char *body) noexcept nogil:
        if item.kind == ITEM_CHANGE:
            if item.connection > item.body_size:
                return False
            self.take_change(item, body)
        elif item.kind == ITEM_RESULT:
            return self.take_result(item, body)
        elif item.kind == ITEM_SESSION:
            self.take_session(item)
        elif item.kind == ITEM_READ:
            self.take_read(item, body)
        else:
            return False
        return True

    cdef void take_change(self, const item_t *item, const char *path) noexcept nogil:
        """Tells those who wait for it: after all they are to be sent below its zxid, before all at or above."""
        cdef const int32_t *fired = NULL
        cdef uint32_t size = item.connection
        cdef int32_t count = watches_fire(self.watches, path, size, item.event, item.zxid, &fired)
        cdef connection_t *c
        cdef caller_t who
        cdef int32_t i
        if size > 33 and path[1] == c"z" and quota_is_limits(path, size):
            limits_heed(&self.limits, &self.arena.arena, path, size, &self.event)
        if count == 0:
            return
        buffer_clear(&self.answer)
        buffer_be32(&self.answer, item.event)
        buffer_be32(&self.answer, STATE_CONNECTED)
        buffer_be32(&self.answer, size)
        buffer_append(&self.answer, path, size)
        for i in range(count):
            c = self.at(fired[i])
            if c.state != CONNECTION_OPEN:
                continue                            # ended just now, to make room for what others are sent
            who.identities = buffer_begin(&c.identities)
            who.size = <uint32_t>buffer_live(&c.identities)
            if size < item.body_size and not acl_vector_permits(path + size, item.body_size - size, PERM_READ, &who):
                continue
            connection_release(c, item.zxid - 1)
            connection_event(c, item.zxid, buffer_begin(&self.answer), buffer_live(&self.answer))
            self.replied += 1
            self.mark_dirty(c, fired[i])
            if connection_backlog(c) > c.weight + WEIGHT_STEP:
                self.weigh(c, fired[i])

    cdef bint take_result(self, const item_t *item, const char *body) noexcept nogil:
        cdef int32_t slot = <int32_t>item.connection
        cdef connection_t *c
        if item.connection >= <uint32_t>self.slots_used:
            if (item.connection == NO_CONNECTION and item.attach_zxid == self.incarnation
                    and item.serial >= self.unsure_from):
                self.unsure_from = 0                # those whose reads wait are starved, which the end of the batch looks at
            return True                             # of a worker of this number in an earlier life of the node: replayed
        c = self.at(slot)
        if item.session_id != c.session_id:
            return True
        if (c.state == CONNECTION_WAITING or c.is_upgrading) and item.serial == c.nonce:
            if item.err == 0 and item.body_size != 4 + PASSWORD_SIZE:
                return False
            self.take_established(c, slot, item, body)
            return True
        if c.state != CONNECTION_OPEN or item.attach_zxid != c.attach_zxid or item.serial <= c.answered_serial:
            return True
        if item.err == ERR_SESSION_MOVED or item.err == ERR_SESSION_EXPIRED:
            self.end(c, slot)                       # as ZooKeeper: no reply, the client finds out when it reconnects
            return True
        if item.serial != c.answered_serial + 1:
            return False                            # a result was lost on its way
        c.answered_serial += 1
        self.outstanding -= 1
        if c.limits_counted:
            limits_count(&self.limits, c)
        if item.serial == c.timed_serial:
            c.timed_serial = 0
            self.time_write(self.now_ms - c.timed_ms)
        connection_release(c, item.zxid)
        if item.serial == c.identify_serial:
            self.take_identified(c, slot, item)
        elif item.event != RESULT_OF_PART:
            self.put_answer(c, slot, item.zxid, item.xid, item.zxid, item.err, body, item.body_size)
        self.mark_dirty(c, slot)
        if c.is_ending:
            self.settle(c, slot)
        elif buffer_live(&c.input):
            self.mark_ready(c, slot)
        return True

    cdef void take_session(self, const item_t *item) noexcept nogil:
        """A session is over, or speaks through a newer attachment: those that speak for it no longer end.

        When it had so many ephemerals (session_entries.pxd) this alone answers who has closed it, or has asked for it meanwhile."""
        cdef int32_t slot = self.session_bucket(item.session_id)[0]
        cdef int32_t following
        cdef connection_t *c
        while slot >= 0:
            c = self.at(slot)
            following = c.next_of_session
            if (c.session_id == item.session_id and c.state == CONNECTION_OPEN
                    and (item.attach_zxid == 0 or c.attach_zxid < item.attach_zxid)):
                if item.attach_zxid == 0 and c.last_op == OPCODE_CLOSE_SESSION and c.answered_serial + 1 == c.sent_serial:
                    self.take_closed(c, slot, item)
                if c.state == CONNECTION_OPEN:
                    self.end(c, slot)
            elif (c.session_id == item.session_id and c.state == CONNECTION_WAITING and item.attach_zxid == 0
                    and is_attaching(self, slot)):
                connection_greet(c, NULL)
                self.end(c, slot)
            slot = following

    cdef void take_closed(self, connection_t *c, int32_t slot, const item_t *item) noexcept nogil:
        """Answers a close that took steps, if nothing before it is unanswered (Z5)."""
        connection_release(c, item.zxid)
        if buffer_live(&c.handed) or buffer_live(&c.held):
            return
        c.answered_serial += 1
        self.outstanding -= 1
        self.put_answer(c, slot, item.zxid, c.last_xid, item.zxid, ERR_OK, NULL, 0)

    cdef void take_read(self, const item_t *item, const char *body) noexcept nogil:
        """The engine answers a read that was handed over, the first that was not answered yet; or that changes are told again."""
        cdef int32_t slot = <int32_t>item.connection
        cdef connection_t *c
        cdef const char *frame
        cdef uint64_t head[2]
        cdef read_t read
        cdef int err
        if item.connection >= <uint32_t>self.slots_used:
            if item.connection == NO_CONNECTION:
                self.changes = CHANGES_TOLD         # those who wait for it are starved, which the end of the batch looks at
            return
        c = self.at(slot)
        if c.state != CONNECTION_OPEN or buffer_live(&c.handed) == 0:
            return
        memcpy(head, buffer_begin(&c.handed), sizeof(head))
        if item.serial != head[0]:
            return                                  # of an earlier life of the slot
        frame = buffer_begin(&c.handed) + sizeof(head)
        connection_release(c, item.zxid)
        if <int32_t>load_be32(frame + 4) == OPCODE_SYNC:
            self.put_answer(c, slot, item.zxid, <int32_t>load_be32(frame), item.zxid, item.err, body, item.body_size)
        else:
            err = read_decode(&read, <int32_t>load_be32(frame + 4), frame + REQUEST_HEAD, head[1] - REQUEST_HEAD)
            FZ_ASSERT(err == ERR_OK)                # it was when it was handed over
            self.finish_read(c, slot, <int32_t>load_be32(frame), &read, item.err, item.zxid, item.zxid, body, item.body_size)
        if c.state == CONNECTION_CLOSING:
            return
        buffer_consume(&c.handed, sizeof(head) + head[1])
        if buffer_live(&c.handed) == 0:
            self.forget_handed(c)
        self.mark_dirty(c, slot)
        if c.is_ending:
            self.settle(c, slot)
        elif buffer_live(&c.input):
            self.mark_ready(c, slot)

    cdef void release_held(self) noexcept nogil:
        cdef int32_t slot = self.first_held
        cdef int32_t following
        cdef connection_t *c
        self.first_held = -1
        while slot >= 0:
            c = &self.connections[slot]
            following = c.next_held
            c.is_held_listed = 0
            if c.state == CONNECTION_OPEN:
                connection_release(c, self.handled_zxid)
                if buffer_live(&c.held):
                    self.list_held(c, slot)
                elif buffer_live(&c.input):
                    self.mark_ready(c, slot)        # what looks at watches waits until nothing is held
                self.settle(c, slot)
            slot = following

    cdef void time_write(self, uint64_t ms) noexcept nogil:
        if self.latency.count == 0 or ms < self.latency.min_ms:
            self.latency.min_ms = ms
        if ms > self.latency.max_ms:
            self.latency.max_ms = ms
        self.latency.count += 1
        self.latency.total_ms += ms

    # --- Python's face

    def take_bytes(self, slot: int, const unsigned char[::1] data, now_ms: int) -> None:
        self.checked(slot)
        if data.shape[0]:
            self.take(slot, <const char *>&data[0], data.shape[0], now_ms)

    def heard(self, slot: int, now_ms: int) -> None:
        self.checked(slot)
        self.on_message(slot, now_ms)

    def output_sent(self, slot: int, size: int) -> None:
        if not 0 <= size <= buffer_live(&self.checked(slot).output):
            raise ValueError(f"{size} bytes were not there to be sent")
        self.sent(slot, size)
        self.go_on_full(slot)

    def read_lists(self) -> bool:
        return self.list_on()

    def sweep_at(self, now_ms: int) -> None:
        self.sweep(now_ms)

    def commit_items(self, const unsigned char[::1] items, zxid: int, now_ms: int) -> bool:
        return self.commit(<const char *>&items[0] if items.shape[0] else NULL, items.shape[0], zxid, now_ms)

    def add_entropy(self, data: bytes) -> None:
        buffer_append(&self.entropy, <const char *>data, len(data))
        self.feed_starved()

    def take_limits(self, path: bytes) -> bool:
        return limits_heed(&self.limits, &self.arena.arena, path, len(path), &self.event)

    def take_all_limits(self, paths) -> list[bytes]:
        self.limits.is_short = False
        left_out = [path for path in paths if not self.take_limits(path)]
        self.limits.version_of_all = self.limits.version
        return left_out

    @property
    def wants_all_limits(self) -> bool:
        return self.limits.is_short and self.limits.version != self.limits.version_of_all

    def asked(self) -> list[tuple[int, int, int, bytes]]:
        cdef const int32_t *slots = <const int32_t *>buffer_begin(&self.accused)
        cdef const char *frame
        cdef connection_t *c
        cdef size_t i
        found = []
        for i in range(buffer_live(&self.accused) // sizeof(int32_t)):
            c = self.at(slots[i])
            if c.state == CONNECTION_OPEN and c.waits_for == WAITS_JUDGE:
                frame = buffer_begin(&c.input) + 4
                found.append((slots[i], <int32_t>load_be32(frame + 4), <int32_t>load_be32(frame),
                              frame[REQUEST_HEAD:load_be32(frame - 4)]))
        buffer_clear(&self.accused)
        return found

    def admit(self, slot: int, err: int, identities: Iterable[tuple[str, str]] = (), token: bytes | None = None) -> None:
        cdef connection_t *c = self.checked(slot)
        cdef const char *frame
        cdef buffer_t who
        cdef int32_t verdict = err
        if c.waits_for != WAITS_JUDGE:
            raise ValueError(f"slot {slot} has no credentials that wait")
        frame = buffer_begin(&c.input) + 4
        reply = b""
        if <int32_t>load_be32(frame + 4) == OPCODE_SASL:
            reply = b"\xff\xff\xff\xff" if token is None else len(token).to_bytes(4, "big") + token
        memset(&who, 0, sizeof(who))
        try:
            buffer_append(&who, buffer_begin(&c.identities), buffer_live(&c.identities))
            for scheme, name in identities:
                scheme, name = scheme.encode(), name.encode()
                if identities_add(&who, scheme, len(scheme), name, len(name)) == IDENTITY_REFUSED:
                    verdict = ERR_AUTH_FAILED
            self.decide(c, slot, verdict, &who, reply, len(reply))
        finally:
            buffer_free(&who)
        self.go_on(c, slot)

    def describe(self) -> list[dict[str, object]]:
        cdef connection_t *c
        cdef int32_t slot
        found = []
        for slot in range(self.slots_used):
            c = &self.connections[slot]
            if c.state != CONNECTION_FREE:
                found.append({
                    "slot": slot, "wire": c.wire, "is_secure": c.is_secure != 0, "is_local": c.is_local != 0,
                    "address": text_of(c.address), "port": c.port, "state": c.state, "session_id": c.session_id,
                    "timeout_ms": c.timeout_ms, "outstanding": c.sent_serial - c.answered_serial,
                    "received": c.received, "sent": c.replied,
                    "queued": buffer_live(&c.input) + connection_backlog(c), "heard_ms": c.heard_ms, "since_ms": c.since_ms,
                    "last_op": c.last_op, "last_xid": c.last_xid,
                })
        return found


cdef str text_of(const address_t *address):
    return address.text[:address.size].decode(errors="replace") if address != NULL else ""
