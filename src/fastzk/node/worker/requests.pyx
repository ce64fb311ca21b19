"""The requests of a worker's connections: bytes -> frames -> requests.

    read          answered from the arena; handed over when the writer wins every try, and when it stands between writes, which
                  would wait for one another otherwise
    sync          handed over: the engine has the ensemble confirm what is committed
    write         passed on to the engine
    ping          answered at once
    close         a write after which nothing more is taken
    watches       of the present, as of what is handled: watch_requests.pyx
    credentials   judged by the worker's Python: credentials.pyx
    else          Unimplemented, and the connection closes, as ZooKeeper does

Which operation is a read or a write operations.h says.

Rules:
  * Nothing is allocated by an announced length: `input` grows only by bytes that have arrived.
  * A frame that cannot be taken yet stays the first of `input`, and everything behind it; it is looked at again when what it
    waits for is there.  So there is no queue of requests, and the order of replies is the order of requests.
  * A session that only this worker knows comes into the log before its first write."""

from fastzk._core.memory.prefetch cimport ahead_pays, ahead_serve, sighted_t
from fastzk._core.codes cimport (
    ERR_BAD_ARGUMENTS, ERR_EPHEMERAL_ON_LOCAL_SESSION, ERR_MARSHALLING, ERR_NOT_READ_ONLY, ERR_NO_NODE, ERR_SYSTEM,
    ERR_THROTTLED_OP, ERR_UNIMPLEMENTED, OPCODE_ADD, OPCODE_ADD_WATCH, OPCODE_AUTH, OPCODE_CHECK_WATCHES, OPCODE_CLOSE_SESSION,
    OPCODE_EXISTS, OPCODE_GET_CHILDREN, OPCODE_GET_CHILDREN2, OPCODE_GET_DATA, OPCODE_PART, OPCODE_PING, OPCODE_REMOVE_WATCHES,
    OPCODE_SASL, OPCODE_SET_WATCHES, OPCODE_SET_WATCHES2, OPCODE_SYNC, OPCODE_WHOLE, OPERATION_READ, OPERATION_WRITE,
    XID_PING, operation_kind)
from fastzk.node.worker.connection cimport (
    AGAIN_NONE, CONNECTION_CLOSING, CONNECTION_FREE, CONNECTION_NEW, CONNECTION_OPEN, CONNECTION_WAITING, WAITS_CHILDREN, WAITS_NOT,
    FRAME_HEAD, connection_backlog, connection_head, connection_is_level, connection_takes_in_place)
from fastzk.node.worker.handshake cimport HANDSHAKE_SIZE_MAX
from fastzk.node.worker.long_lists cimport long_list_begin, long_list_free, long_list_step, long_list_t
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, buffer_append, buffer_begin, buffer_clear, buffer_consume, buffer_live, buffer_room, load_be32)
from fastzk._core.jute cimport jute_bytes, jute_over, jute_t
from fastzk._core.apply.early_refusal cimport is_refused_early
from fastzk._core.tree.acl cimport caller_t
from fastzk._core.apply.local_sessions cimport makes_ephemeral
from fastzk._core.apply.late_entries cimport rules_hold
from fastzk._core.apply.operation cimport RULES_WITH_ADD
from fastzk._core.apply.parts cimport WHOLE_HEAD, parts_are_known
from fastzk._core.tree.reads cimport READ_LONG, READ_LOST, read_answer, read_decode, read_expect
from fastzk._core.tree.set_watches cimport WATCH_CHILD, WATCH_DATA
from fastzk.node.worker.connection_table cimport BACKLOG_PAUSE, ENTRY_HEAD
from fastzk.node.worker.request_limits cimport limits_count, limits_of, limits_permit, limits_spend
from fastzk.node.worker.watch_requests cimport ZXID_NONE
from libc.stdint cimport int32_t, uint32_t, uint64_t
from libc.string cimport memcpy

cdef enum:
    REQUEST_HEAD = 8            # xid, type

    # Limits, and why.
    REPLY_ROOM = 64             # of a reply's head
    HANDED_MAX = 64 << 10       # bytes of reads of one connection that the engine is to answer
    # Bytes of their answers, which the engine gives one after the other, and a worker must take in: of one connection, once it has
    # any on their way, or all connections together have so many.
    EXPECTED_PART = 64 << 10
    EXPECTED_ALONE = 512 << 10  # of one read: the engine does nothing else meanwhile, and a long list takes milliseconds
    EXPECTED_SHARED = 16 << 20
    BEHIND_MAX = 64             # frames looked through for a write: a read before one must not keep it waiting
    LARGE_MIN = 64 << 10        # bytes of a request, or of all that wait, that may keep a client's pings from being answered
    WORDS_OF_TIMEOUT = 6        # it hears something so often meanwhile: kazoo waits for less than a third
    USUAL_MAX = 0xfffff         # bytes: only writes are larger, once the ensemble takes them in parts
    PARTS_OF_ENTRY = 16         # of the largest write that goes as a whole: so little holds nobody up
    PARTS_AHEAD = 4             # unanswered: as many as keep the log's disk busy
    PENDING_MAX = 2048          # unanswered writes of one connection: one client must not fill the ring
    UNANSWERED_PART = 32 << 10  # bytes of one connection's unanswered writes, while all together have UNANSWERED_SHARED
    PENDING_PART = 32           # of one connection, while all together have PENDING_MAX: they take some 20 ms


cdef inline bint may_arm(const read_t *read) noexcept nogil:
    return read.is_watching or read.op == OPCODE_SET_WATCHES or read.op == OPCODE_SET_WATCHES2


cdef bint has_write_behind(const char *at, size_t size) noexcept nogil:
    """Whether a write is among the frames at `at`, and nothing but reads and pings before it."""
    cdef int32_t op, _i
    cdef size_t length
    cdef int kind
    for _i in range(BEHIND_MAX):
        if size < 4 + REQUEST_HEAD:
            return False
        op = <int32_t>load_be32(at + 8)
        kind = operation_kind(op)
        if kind == OPERATION_WRITE:
            return True
        length = 4 + <size_t>load_be32(at)
        if kind != OPERATION_READ and op != OPCODE_PING or length > size:
            return False
        at += length
        size -= length
    return False


cdef class Requests(WatchRequests):

    def __dealloc__(self):
        long_list_free(&self.long_list)

    # --- bytes

    cdef void take(self, int32_t slot, const char *data, size_t size, uint64_t now_ms) noexcept nogil:
        cdef connection_t *c = self.at(slot)
        cdef size_t used = 0
        self.now_ms = now_ms
        if c.state == CONNECTION_FREE or c.state == CONNECTION_CLOSING or c.is_ending or c.word:
            return
        self.on_message(slot, now_ms)
        if buffer_live(&c.input) == 0:
            used = self.serve(c, slot, data, size)
            if c.state != CONNECTION_CLOSING and not c.is_ending and not c.word:
                buffer_append(&c.input, data + used, size - used)
            self.settle(c, slot)
        else:
            buffer_append(&c.input, data, size)
            self.go_on(c, slot)
        if buffer_live(&c.input) > self.output_max:
            self.abort(c, slot)                     # it was not to be read from for long
        elif buffer_live(&c.input):
            self.break_silence(c, slot)

    cdef void break_silence(self, connection_t *c, int32_t slot) noexcept nogil:
        """Sends a ping's reply to a client whose pings are behind a large request, which is slow to come or to be passed on.

        At once only to ours, after megabytes that it was long in copying: others may take for a fault what they have not asked for.
        Not to one that has fallen silent: he must find out.  And since he takes it to mean that his session was heard of, it is."""
        cdef size_t live = buffer_live(&c.input)
        cdef bint has_waited = c.silent_ms and c.silent_replied == c.replied
        if c.state != CONNECTION_OPEN or live < 4 or max(live, <size_t>load_be32(buffer_begin(&c.input))) <= LARGE_MIN:
            return
        if has_waited and (c.heard_ms <= c.silent_ms or self.now_ms < c.silent_ms + c.timeout_ms // WORDS_OF_TIMEOUT):
            return
        if has_waited or c.frame_told and c.heard_ms == self.now_ms and load_be32(buffer_begin(&c.input)) > USUAL_MAX:
            self.on_message(slot, self.now_ms)
            self.answer_now(c, slot, XID_PING, 0)
            self.mark_dirty(c, slot)
        c.silent_ms, c.silent_replied = self.now_ms, c.replied

    cdef void on_message(self, int32_t slot, uint64_t now_ms) noexcept nogil:
        cdef connection_t *c = self.at(slot)
        c.heard_ms = now_ms
        if not c.was_heard:
            c.was_heard = 1
            buffer_append(&self.touched, &slot, sizeof(slot))

    cdef void go_on(self, connection_t *c, int32_t slot) noexcept nogil:
        """Looks at what waits in `input` again."""
        cdef size_t used
        if buffer_live(&c.input) and c.state != CONNECTION_CLOSING:
            used = self.serve(c, slot, buffer_begin(&c.input), buffer_live(&c.input))
            if c.state == CONNECTION_CLOSING or c.is_ending or c.word:
                buffer_clear(&c.input)
            else:
                buffer_consume(&c.input, used)
        self.settle(c, slot)

    cdef size_t serve(self, connection_t *c, int32_t slot, const char *data, size_t size) noexcept nogil:
        """Takes frames until one must wait, is not whole, or the connection ends; gives how many bytes were taken."""
        cdef size_t used = 0
        cdef bint looks_ahead = ahead_pays(&self.arena.arena)
        cdef sighted_t sighted
        cdef size_t limit
        cdef int32_t length
        cdef bint is_limited = self.limits.count != 0
        sighted.count = sighted.taken = 0
        c.is_full = 0
        while c.state != CONNECTION_CLOSING and not c.is_ending and c.waits_for == WAITS_NOT and size - used >= 4:
            if c.state == CONNECTION_WAITING:
                break                               # what follows the ConnectRequest is kept until the session is there
            if connection_backlog(c) > BACKLOG_PAUSE:
                c.is_full = 1
                break
            limit = self.frame_max
            if c.state == CONNECTION_NEW:
                if self.first_bytes(c, slot, data + used):
                    break
                limit = HANDSHAKE_SIZE_MAX
            length = <int32_t>load_be32(data + used)
            if length < 0 or <size_t>length > limit:
                self.end(c, slot)
                break
            if size - used - 4 < <size_t>length:
                break
            if looks_ahead:
                ahead_serve(&self.arena.arena, &sighted, data + used, size - used)
            if c.state == CONNECTION_NEW:
                if not self.handshake(c, slot, data + used + 4, <size_t>length):
                    break
            elif is_limited:
                if not self.request_within(c, slot, data + used + 4, <size_t>length, size - used - 4 - <size_t>length):
                    break
            elif not self.request(c, slot, data + used + 4, <size_t>length, size - used - 4 - <size_t>length):
                break
            used += 4 + <size_t>length
        return used

    cdef void sent(self, int32_t slot, size_t size) noexcept nogil:
        cdef connection_t *c = self.at(slot)
        buffer_consume(&c.output, size)
        if buffer_live(&c.output) == 0 or c.is_paused:
            self.settle(c, slot)

    cdef bint may_go_on(self, const connection_t *c) noexcept nogil:
        return c.is_full and connection_backlog(c) <= BACKLOG_PAUSE // 2

    cdef void go_on_full(self, int32_t slot) noexcept nogil:
        if self.may_go_on(self.at(slot)):
            self.go_on(self.at(slot), slot)

    # --- one request

    cdef bint request(self, connection_t *c, int32_t slot, const char *frame, size_t size, size_t behind) noexcept nogil:
        """One request of an open session, with so many bytes behind it; False: it must wait."""
        cdef int32_t xid, op
        cdef int kind
        cdef const char *body = frame + REQUEST_HEAD
        if size < REQUEST_HEAD:
            self.end(c, slot)
            return True
        xid = <int32_t>load_be32(frame)
        op = <int32_t>load_be32(frame + 4)
        size -= REQUEST_HEAD
        kind = operation_kind(op)
        if size > USUAL_MAX and (kind != OPERATION_WRITE or not parts_are_known(&self.arena.arena)):
            return self.refuse(c, slot, op, xid, ERR_BAD_ARGUMENTS)
        if buffer_live(&self.demanded) and op != OPCODE_AUTH and op != OPCODE_SASL and self.is_stranger(c):
            if not connection_is_level(c):
                return False                        # its credentials are on their way through the log
            self.turn_away(c, slot, xid)
        elif kind == OPERATION_READ:
            if connection_is_level(c):
                if self.unsure_from and not c.is_read_only:
                    self.mark_starved(c, slot)
                    return False
                if not self.read(c, slot, op, xid, body, size):
                    return False
            elif not has_write_behind(frame + REQUEST_HEAD + size, behind) or not self.hand_over(c, slot, op, xid, body, size):
                return False
        elif kind == OPERATION_WRITE:
            if op == OPCODE_SYNC:
                if not self.sync(c, slot, xid, body, size):
                    return False
            elif op == OPCODE_ADD and not rules_hold(&self.arena.arena, RULES_WITH_ADD):
                return self.refuse(c, slot, op, xid, ERR_UNIMPLEMENTED)     # an earlier version would not take the entry
            elif not (self.write_local(c, slot, op, xid, body, size) if c.is_local else self.write(c, slot, op, xid, body, size)):
                return False
        elif op == OPCODE_PING:
            if xid != XID_PING and not connection_is_level(c):
                return False                        # a heartbeat overtakes writes; a request of this number must not (Z5)
            self.answer_now(c, slot, XID_PING, 0)   # whatever number it came under, as ZooKeeper
        elif op == OPCODE_CLOSE_SESSION:
            if c.is_local:
                if not connection_is_level(c):
                    return False
                self.answer_now(c, slot, xid, 0)
            elif not self.write(c, slot, OPCODE_CLOSE_SESSION, xid, body, 0):
                return False
            c.is_ending = 1
        elif not connection_is_level(c) or not self.seldom(c, slot, op, xid, body, size):
            return False
        self.note(c, op, xid)
        return True

    cdef inline void note(self, connection_t *c, int32_t op, int32_t xid) noexcept nogil:
        """Counts a request that was taken."""
        c.last_op = op
        if xid >= 0:
            c.last_xid = xid
        c.received += 1
        self.received += 1

    cdef bint refuse(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, int32_t err) noexcept nogil:
        """Answers a request that is not passed on; False: it must wait."""
        if not connection_is_level(c):
            return False
        self.answer_now(c, slot, xid, err)
        self.note(c, op, xid)
        return True

    cdef bint seldom(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil:
        """What few clients ask, and none often; all earlier writes are answered.  False: it must wait."""
        if op == OPCODE_AUTH or op == OPCODE_SASL:
            return self.ask(c, slot, op, body, size)
        if op == OPCODE_ADD_WATCH or op == OPCODE_REMOVE_WATCHES or op == OPCODE_CHECK_WATCHES:
            if buffer_live(&c.held):
                return False                        # as of now: all that was to be sent before has been
            if op == OPCODE_ADD_WATCH and not self.may_watch(c, slot):
                return False
            self.answer_watch(c, slot, op, xid, body, size)
            return True
        # ZooKeeper knows of no state that this was answered at, and says so.
        self.put_shown(c, slot, self.handled_zxid, xid, self.present_zxid(c), ZXID_NONE, ERR_UNIMPLEMENTED, NULL, 0)
        c.is_ending = 1
        return True

    # --- quotas of requests

    cdef bint request_within(self, connection_t *c, int32_t slot, const char *frame, size_t size, size_t behind) noexcept nogil:
        """The same while there are such quotas: more than they allow is answered ThrottledOp.  They are for reads and writes: who
        returns arms his watches again, pings, and may end his session."""
        cdef int32_t op = <int32_t>load_be32(frame + 4) if size >= REQUEST_HEAD else 0
        cdef int kind = operation_kind(op)
        cdef uint64_t which = 0
        if (kind == OPERATION_READ and op != OPCODE_SET_WATCHES and op != OPCODE_SET_WATCHES2) or kind == OPERATION_WRITE:
            which = limits_of(&self.limits, c, op, frame + REQUEST_HEAD, size - REQUEST_HEAD)
        if which == 0:
            return self.request(c, slot, frame, size, behind)
        if not limits_permit(&self.limits, which, kind == OPERATION_WRITE, self.now_ms):
            if not connection_is_level(c):
                return False
            self.answer_now(c, slot, <int32_t>load_be32(frame), ERR_THROTTLED_OP)
            return True
        if not self.request(c, slot, frame, size, behind):
            return False
        limits_spend(&self.limits, which)
        limits_count(&self.limits, c)
        return True

    # --- reads

    cdef bint hand_over(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                        size_t size) noexcept nogil:
        """Has the engine answer a read, between the writes that it stands between; False: it must wait.

        Credentials that are in the log and not answered are not this connection's yet, and will be the read's."""
        cdef uint64_t head[2]
        cdef uint64_t expected = 0
        cdef read_t read
        if c.identify_serial or buffer_live(&c.handed) > HANDED_MAX:
            return False
        if op != OPCODE_SYNC:
            if read_decode(&read, op, body, size) != 0 or (may_arm(&read) and not self.may_watch(c, slot)):
                return False
            expected = read_expect(&self.arena.arena, &read)
            if not connection_is_level(c) and (expected > EXPECTED_ALONE or (
                    (c.expected or self.expected > EXPECTED_SHARED) and c.expected + expected > EXPECTED_PART)):
                return False                        # it is answered here, once it is its turn
        c.expected += expected
        self.expected += expected
        self.next_read_serial += 1
        head[0] = self.next_read_serial
        head[1] = REQUEST_HEAD + size
        buffer_append(&c.handed, head, sizeof(head))
        buffer_append(&c.handed, body - REQUEST_HEAD, REQUEST_HEAD + size)
        self.put_entry(c, slot, op, xid, self.next_read_serial, body, size)
        return True

    cdef bint sync(self, connection_t *c, int32_t slot, int32_t xid, const char *body, size_t size) noexcept nogil:
        """Has the engine answer it; False: it must wait."""
        cdef jute_t r = jute_over(body, size)
        cdef int32_t path_size = 0
        jute_bytes(&r, &path_size)
        if not r.failed and not c.is_read_only:     # what stands behind the path is ignored, as ZooKeeper does
            return self.hand_over(c, slot, OPCODE_SYNC, xid, body, <size_t>(r.at - body))
        if not connection_is_level(c):
            return False
        self.answer_now(c, slot, xid, ERR_NOT_READ_ONLY if c.is_read_only else ERR_MARSHALLING)
        return True

    cdef bint read(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil:
        """Answers a read, or has the engine do it when the writer wins every try; False: it waits for a long list or changes."""
        cdef read_t read
        cdef uint64_t zxid = 0
        cdef int32_t err = read_decode(&read, op, body, size)
        if err:
            self.answer_now(c, slot, xid, err)
            return True
        read.session_id = c.session_id
        read.who.identities = buffer_begin(&c.identities)
        read.who.size = <uint32_t>buffer_live(&c.identities)
        read.is_patient = True
        if (op == OPCODE_GET_DATA or op == OPCODE_EXISTS) and not read.is_watching and connection_takes_in_place(c):
            self.read_in_place(c, slot, xid, &read)
            return True
        if may_arm(&read) and not self.may_watch(c, slot):
            return False
        buffer_clear(&self.answer)
        err = read_answer(&self.arena.arena, &read, &self.answer, &zxid)
        if err <= READ_LOST:
            if err == READ_LONG:
                self.wait_for_list(c, slot)
                return False
            self.hand_over(c, slot, op, xid, body, size)
            return True
        FZ_ASSERT(zxid >= self.handled_zxid)
        self.finish_read(c, slot, xid, &read, err, zxid, self.handled_zxid, buffer_begin(&self.answer), buffer_live(&self.answer))
        return True

    cdef inline void read_in_place(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read) noexcept nogil:
        """The most frequent reads, whose answer is written where it leaves from."""
        cdef uint64_t zxid = 0
        cdef size_t begin = c.output.size
        cdef size_t size
        cdef int32_t err
        buffer_room(&c.output, FRAME_HEAD)
        c.output.size += FRAME_HEAD
        err = read_answer(&self.arena.arena, read, &c.output, &zxid)
        size = c.output.size - begin - FRAME_HEAD
        if err > READ_LOST and zxid == self.handled_zxid and size <= self.output_max - REPLY_ROOM:
            connection_head(c.output.data + begin, xid, zxid, err, size)
            c.replied += 1
            self.replied += 1
            return
        c.output.size = begin
        if err <= READ_LOST:
            self.hand_over(c, slot, read.op, xid, read.body, read.size)
        else:                                       # to be held, or too large: neither writes over these bytes before it has them
            FZ_ASSERT(zxid >= self.handled_zxid)
            self.finish_read(c, slot, xid, read, err, zxid, self.handled_zxid, c.output.data + begin + FRAME_HEAD, size)

    cdef void wait_for_list(self, connection_t *c, int32_t slot) noexcept nogil:
        cdef uint64_t who[2]
        c.waits_for = WAITS_CHILDREN
        who[0], who[1] = <uint64_t>slot, c.life
        buffer_append(&self.long_list.waiting, who, sizeof(who))

    cdef bint list_on(self) noexcept nogil:
        cdef long_list_t *long_list = &self.long_list
        cdef uint64_t who[2]
        cdef connection_t *c
        if buffer_live(&long_list.waiting) == 0:
            return False
        memcpy(who, buffer_begin(&long_list.waiting), sizeof(who))
        c = &self.connections[who[0]]
        if self.unsure_from and not c.is_read_only:
            return False                            # the answer to the question goes on with it
        if c.life == who[1] and c.waits_for == WAITS_CHILDREN and not self.list_of(c, <int32_t>who[0]):
            return True
        buffer_consume(&long_list.waiting, sizeof(who))
        long_list_begin(long_list)
        return buffer_live(&long_list.waiting) != 0

    cdef bint list_of(self, connection_t *c, int32_t slot) noexcept nogil:
        """Goes on with the list that a connection's first request asks for; True when it is answered, and what stood behind it."""
        cdef long_list_t *long_list = &self.long_list
        cdef const char *frame = buffer_begin(&c.input)
        cdef size_t size = load_be32(frame)
        cdef int32_t xid = <int32_t>load_be32(frame + 4)
        cdef int32_t op = <int32_t>load_be32(frame + 8)
        cdef read_t read
        read_decode(&read, op, frame + 12, size - REQUEST_HEAD)    # which read() has seen
        read.session_id = c.session_id
        read.who.identities = buffer_begin(&c.identities)
        read.who.size = <uint32_t>buffer_live(&c.identities)
        read.is_patient = False
        if not long_list_step(long_list, &self.arena.arena, &read, self.output_max - REPLY_ROOM):
            return False
        if long_list.is_given_up:
            buffer_clear(&long_list.body)
            long_list.err = read_answer(&self.arena.arena, &read, &long_list.body, &long_list.zxid)
        if long_list.err == READ_LOST:
            self.hand_over(c, slot, op, xid, frame + 12, size - REQUEST_HEAD)
        else:
            self.finish_read(c, slot, xid, &read, long_list.err, long_list.zxid, self.handled_zxid, buffer_begin(&long_list.body),
                             0 if long_list.err else buffer_live(&long_list.body))
        self.note(c, op, xid)
        if c.state != CONNECTION_CLOSING:
            c.waits_for = WAITS_NOT
            buffer_consume(&c.input, 4 + size)
            self.go_on(c, slot)
        return True

    cdef void finish_read(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read, int32_t err, uint64_t zxid,
                          uint64_t handled, const char *answer, size_t size) noexcept nogil:
        """The read was answered at `zxid`: arms its watch as of then, and replies."""
        cdef int kind
        if size > self.output_max - REPLY_ROOM:     # it would end the connection, and the client would come back and ask again
            self.put_answer(c, slot, handled, xid, zxid, ERR_SYSTEM, NULL, 0)
            return
        if not read.is_of_znode and (read.op == OPCODE_SET_WATCHES or read.op == OPCODE_SET_WATCHES2):
            self.rewatch(c, slot, xid, read, zxid, handled, answer)
            return
        if read.is_watching and (err == 0 or (err == ERR_NO_NODE and read.op == OPCODE_EXISTS)):
            kind = WATCH_CHILD if read.op == OPCODE_GET_CHILDREN or read.op == OPCODE_GET_CHILDREN2 else WATCH_DATA
            if not self.arm(c, slot, read.path, read.path_size, kind, zxid, handled):
                return
        self.put_answer(c, slot, handled, xid, zxid, err, answer, size)

    # --- writes

    cdef bint write(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil:
        """Passes a write on; False: too many are unanswered."""
        cdef uint64_t pending = c.sent_serial - c.answered_serial
        cdef size_t waiting = buffer_live(&self.unanswered)
        if pending >= PENDING_MAX:
            return False
        if (self.outstanding >= PENDING_MAX and pending >= PENDING_PART or waiting >= self.unanswered_shared
                and ((pending + 1) * (size + ENTRY_HEAD) > UNANSWERED_PART or waiting >= self.unanswered_max)):
            self.mark_starved(c, slot)
            return False
        if size > self.entry_max and parts_are_known(&self.arena.arena):
            return self.write_parts(c, slot, op, xid, body, size)
        self.pass_on(c, slot, op, xid, body, size)
        return True

    cdef bint write_parts(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                          size_t size) noexcept nogil:
        """Passes a large write on, a few parts at a time, so that others' writes go in between; False: more are to follow.

        Its beginning comes last, with the operation: who looks at entries finds the path there."""
        cdef size_t part = self.entry_max // PARTS_OF_ENTRY * 63 // 64      # with what the arena adds it fills a block there
        cdef size_t at
        cdef caller_t who = caller_t(buffer_begin(&c.identities), <uint32_t>buffer_live(&c.identities))
        if c.parted == 0 and is_refused_early(&self.arena.arena, c.session_id, &who, xid, op, body, size):
            if not connection_is_level(c):
                return False                        # a delete before it may make room
            self.answer_now(c, slot, xid, ERR_SYSTEM)
            return True
        while c.parted < size - part:
            if c.sent_serial - c.answered_serial >= PARTS_AHEAD:
                return False
            at = part + c.parted
            self.pass_on(c, slot, OPCODE_PART, 0, body + at, min(part, size - at))
            c.parted += min(part, size - at)
        buffer_clear(&self.event)
        buffer_append(&self.event, &op, WHOLE_HEAD)
        buffer_append(&self.event, body, part)
        self.pass_on(c, slot, OPCODE_WHOLE, xid, buffer_begin(&self.event), buffer_live(&self.event))
        c.parted = 0
        return True

    cdef bint write_local(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                          size_t size) noexcept nogil:
        """A write of a session that only this worker knows: refused, or kept until the log knows the session too."""
        if not connection_is_level(c):
            return False                            # the engine is to answer reads of the session as it is
        if c.is_read_only:
            self.answer_now(c, slot, xid, ERR_NOT_READ_ONLY)
            return True
        if not self.may_upgrade and makes_ephemeral(op, body, size):
            self.answer_now(c, slot, xid, ERR_EPHEMERAL_ON_LOCAL_SESSION)
            return True
        self.upgrade(c, slot)
        return False

    # --- who waited

    cdef void feed_starved(self) noexcept nogil:
        """Looks at all that starve again; those who still find nothing come back to the list."""
        cdef int32_t slot = self.first_starved
        cdef int32_t following
        if slot < 0 or buffer_live(&self.unanswered) >= self.unanswered_max:
            return
        self.first_starved = self.last_starved = -1
        while slot >= 0:
            following = self.connections[slot].next_again
            self.connections[slot].again = AGAIN_NONE
            if self.connections[slot].state != CONNECTION_FREE:
                self.go_on(&self.connections[slot], slot)
            slot = following

    cdef void run_ready(self) noexcept nogil:
        cdef int32_t slot
        while self.first_ready >= 0:
            slot = self.first_ready
            self.first_ready = self.connections[slot].next_again
            if self.first_ready < 0:
                self.last_ready = -1
            self.connections[slot].again = AGAIN_NONE
            if self.connections[slot].state != CONNECTION_FREE:
                self.go_on(&self.connections[slot], slot)
