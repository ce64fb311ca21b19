"""How a connection comes in: with a certificate, with a four-letter word, with a new session or one it had.

    TLS      who it is says its certificate, if it has shown one; that of a --super-user makes super, as an identity like others:
             the log has it, and all nodes judge alike
    words    a worker's Python answers them
    session  in the log: a create or an attach, which says who the connection is; its result opens the connection
    local    a new session that only this worker knows: opened at once, with its connection it ends.  Its first write waits
             until the session has been created in the log under the same id and password (upgrade).
    read-only  a local session while the node has no leader, for clients that said it would do; it is never upgraded, and the
             connection is closed when the node serves again

A create or attach says how far this worker knew the log when it made it.  If the state machine finds that too old (a copy that was
long on its way; or another connection has come in since, elsewhere), the worker makes it once more, as of now, if its client still
waits.

Rule: who is refused for what another node might grant gets no answer (the client tries the next one); who is refused for good
(a wrong password, a session that is over) gets a response of zeros.
Rule: nobody is sent to another node who was sent here, and of ZooKeeper's clients only who has no session yet.
Rule: for balance nobody is moved who has a persistent watch: it would miss what happens meanwhile."""

from collections.abc import Iterable

from fastzk._core.codes cimport ERR_SESSION_MOVED, OPCODE_ATTACH_SESSION, OPCODE_CREATE_SESSION, PASSWORD_SIZE
from fastzk.node.worker.connection cimport connection_greet, connection_is_done, connection_send_on
from fastzk.node.worker.handshake cimport (
    FOUND, FOUND_NOT, FOUND_WRONG, PROTOCOL_ADDS, PROTOCOL_ASKS, PROTOCOL_FOLLOWS, PROTOCOL_REMEMBERS, PROTOCOL_SENT,
    handshake_decode, handshake_t, is_http, is_word, session_check)
from fastzk._core.tree.identities cimport IDENTITY_REFUSED, identities_add, identities_add_all
from fastzk._core.jute cimport jute_bytes, jute_int, jute_over, jute_t
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, buffer_append, buffer_be32, buffer_begin, buffer_clear, buffer_consume, buffer_free, buffer_live, buffer_t, entry_t,
    load_be32, store_be32)
from fastzk.node.worker.placement cimport WAY_ANY, WAY_NATIVE, WAY_TLS, place_t
from fastzk.node.worker.connection_table cimport (
    CONNECTION_OPEN, CONNECTION_WAITING, WIRE_NATIVE, WIRE_TCP, WORKERS_APART)
from fastzk.node.worker.watches cimport watches_has_lasting
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy

cdef enum:
    NONCE_SIZE = 8
    # Who has waited for longer may have gone to another node, and its connection there must not be taken its session by this one.
    STILL_WAITS_MS = 1000
    EVERYBODY = 1 << 30         # more connections than any node has: all others are better

cdef bytes HTTP_HINT = (
    b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
    b"This port speaks ZooKeeper's protocol, not HTTP.\n")
cdef const char *HTTP_HINT_AT = HTTP_HINT
cdef size_t HTTP_HINT_SIZE = len(HTTP_HINT)


cdef int ids_put(buffer_t *out, list ids) except -1:
    buffer_clear(out)
    if ids:
        buffer_be32(out, len(ids))
    for each in ids:
        for text in each:
            text = text.encode()
            buffer_be32(out, len(text))
            buffer_append(out, <const char *>text, len(text))
    return 0


cdef bint ids_meet(const buffer_t *ids, const buffer_t *wanted) noexcept nogil:
    cdef jute_t mine = jute_over(buffer_begin(<buffer_t *>ids), buffer_live(ids))
    cdef jute_t others
    cdef const char *scheme
    cdef const char *name
    cdef const char *other_scheme
    cdef const char *other
    cdef int32_t scheme_size = 0
    cdef int32_t name_size = 0
    cdef int32_t other_scheme_size = 0
    cdef int32_t other_size = 0
    cdef int32_t _i, _j
    if buffer_live(ids) == 0 or buffer_live(wanted) == 0:
        return False
    for _i in range(jute_int(&mine)):
        scheme = jute_bytes(&mine, &scheme_size)
        name = jute_bytes(&mine, &name_size)
        others = jute_over(buffer_begin(<buffer_t *>wanted), buffer_live(wanted))
        for _j in range(jute_int(&others)):
            other_scheme = jute_bytes(&others, &other_scheme_size)
            other = jute_bytes(&others, &other_size)
            if (scheme_size == other_scheme_size and memcmp(scheme, other_scheme, scheme_size) == 0
                    and (other_size == 0 or (name_size == other_size and memcmp(name, other, name_size) == 0))):
                return True
    return False


cdef inline int way_of(const connection_t *c) noexcept nogil:
    """How a native client is sent on: as it came."""
    return WAY_TLS if c.is_secure else WAY_NATIVE


cdef class SessionOpen(Slots):

    cdef bint has_session(self, uint64_t session_id) noexcept nogil:
        cdef int32_t slot = self.session_bucket(session_id)[0]
        while slot >= 0 and self.connections[slot].session_id != session_id:
            slot = self.connections[slot].next_of_session
        return slot >= 0

    cdef uint64_t make_session_id(self) noexcept nogil:
        """The node's id, then a count from a random place (serving.md): never that of a session that lives, nor another
        worker's."""
        cdef uint64_t session_id
        while True:
            session_id = (<uint64_t>self.node_id << 56) | (self.next_session_id & <uint64_t>0x00ffffffffffffff)
            self.next_session_id += WORKERS_APART
            if (session_id and session_id != <uint64_t>1 << 63 and not self.has_session(session_id)
                    and session_check(&self.arena.arena, session_id, NULL) != FOUND):
                return session_id

    def __dealloc__(self):
        buffer_free(&self.super_users)

    cdef bint first_bytes(self, connection_t *c, int32_t slot, const char *data) noexcept nogil:
        """True when they are a four-letter word, HTTP, or the greeting of ZeroMQ inside TLS, which the transport has to take:
        as a length they would be far too large."""
        cdef uint32_t word = load_be32(data)
        if c.is_secure and word >> 24 == 0xff:
            c.wire = WIRE_NATIVE
            return True
        if c.wire != WIRE_TCP:
            return False
        if is_word(word):
            c.word = word
            buffer_append(&self.spoken, &slot, sizeof(slot))
            self.mark_dirty(c, slot)
            return True
        if is_http(word):
            buffer_append(&c.output, HTTP_HINT_AT, HTTP_HINT_SIZE)
            self.end(c, slot)
            return True
        return False

    cdef void let_in(self, int32_t slot, const char *ids, size_t size) noexcept nogil:
        cdef connection_t *c = self.at(slot)
        if identities_add_all(&c.identities, ids, <uint32_t>size) == IDENTITY_REFUSED:
            self.end(c, slot)
            return
        if ids_meet(&c.identities, &self.super_users):
            identities_add(&c.identities, b"super", 5, b"", 0)
        c.wire = WIRE_TCP
        c.is_secure = 1

    cdef bint handshake(self, connection_t *c, int32_t slot, const char *frame, size_t size) noexcept nogil:
        """A ConnectRequest; False: it must wait."""
        cdef handshake_t said
        cdef size_t random_needed
        cdef bint is_local
        cdef int found
        if not handshake_decode(frame, size, &said):
            self.end(c, slot)
            return True
        if <int64_t>said.last_zxid_seen > <int64_t>self.known_zxid():
            self.ahead[0] = said.last_zxid_seen
            self.end(c, slot)                       # the client tries another node
            return True
        c.has_read_only = said.has_read_only
        if c.wire == WIRE_NATIVE and said.has_read_only and said.protocol_version & PROTOCOL_ASKS:
            c.frame_told = <uint32_t>self.frame_max
        c.is_read_only = not self.is_serving
        if c.is_read_only and (not self.is_read_only or not said.is_read_only or said.session_id):
            if self.is_read_only and said.is_read_only and self.was_local(said.session_id):
                connection_greet(c, NULL)           # it is over; else its client would come back with it for ever
            self.end(c, slot)
            return True
        if said.session_id:
            found = FOUND_WRONG if said.password == NULL else session_check(&self.arena.arena, said.session_id, said.password)
            if found == FOUND_WRONG:
                connection_greet(c, NULL)
                self.end(c, slot)
                return True
        if self.placement.count and not c.is_read_only and self.sends_on(c, slot, &said):
            return True
        is_local = said.session_id == 0 and (self.has_local_sessions or c.is_read_only)
        c.is_remembered = c.wire == WIRE_NATIVE and said.protocol_version & PROTOCOL_REMEMBERS and not is_local
        c.asks_for_add = c.wire == WIRE_NATIVE and said.protocol_version & PROTOCOL_ADDS != 0
        c.follows = c.is_remembered and said.protocol_version & PROTOCOL_FOLLOWS != 0
        random_needed = (0 if said.session_id else PASSWORD_SIZE) + (0 if is_local else NONCE_SIZE)
        if (buffer_live(&self.entropy) < random_needed
                or (not is_local and buffer_live(&self.unanswered) >= self.unanswered_max)):
            self.mark_starved(c, slot)
            return False
        c.timeout_ms = self.timeout_ms_min
        if said.timeout_ms > <int32_t>self.timeout_ms_min:
            c.timeout_ms = min(<uint32_t>said.timeout_ms, self.timeout_ms_max)
        if is_local:
            return self.begin_local(c, slot, &said)
        self.begin_session(c, slot, &said)
        return True

    cdef bint sends_on(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil:
        cdef const place_t *place
        if c.wire == WIRE_NATIVE:
            if said.protocol_version & (PROTOCOL_FOLLOWS | PROTOCOL_SENT) != PROTOCOL_FOLLOWS:
                return False
            place = self.placement.choose(self.connection_count, way_of(c))
            if place == NULL:
                return False
            connection_send_on(c, place.addresses[way_of(c)], place.sizes[way_of(c)])
        elif (said.session_id or c.address == NULL or self.placement.lowest(self.connection_count, WAY_ANY) == NULL
                or not self.placement.may_refuse(c.address.text, c.address.size, self.now_ms)):
            return False
        else:
            self.placement.choose(self.connection_count, WAY_ANY)   # it will come to one of them
        self.end(c, slot)
        return True

    cdef bint was_local(self, uint64_t session_id) noexcept nogil:
        """True of a session that was made here and is not in the log: this node has applied every create it answered."""
        return session_id >> 56 == self.node_id and session_check(&self.arena.arena, session_id, NULL) == FOUND_NOT

    cdef void begin_session(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil:
        """Brings a create or an attach under way.  The random bytes are there."""
        cdef char body[4 + PASSWORD_SIZE]
        memcpy(&c.nonce, buffer_begin(&self.entropy), NONCE_SIZE)
        buffer_consume(&self.entropy, NONCE_SIZE)
        store_be32(body, c.timeout_ms)
        if said.session_id:
            memcpy(body + 4, said.password, PASSWORD_SIZE)
        else:
            memcpy(body + 4, buffer_begin(&self.entropy), PASSWORD_SIZE)
            buffer_consume(&self.entropy, PASSWORD_SIZE)
        c.state = CONNECTION_WAITING
        c.attach_zxid = self.known_zxid()
        self.join_session(c, slot, said.session_id if said.session_id else self.make_session_id())
        self.put_entry(c, slot, OPCODE_ATTACH_SESSION if said.session_id else OPCODE_CREATE_SESSION, c.is_remembered, c.nonce, body,
                       4 + PASSWORD_SIZE)

    cdef bint begin_local(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil:
        memcpy(c.password, buffer_begin(&self.entropy), PASSWORD_SIZE)
        buffer_consume(&self.entropy, PASSWORD_SIZE)
        c.is_local = 1
        c.state = CONNECTION_OPEN
        self.join_session(c, slot, self.make_session_id())
        connection_greet(c, c.password)
        self.mark_dirty(c, slot)
        return True

    cdef void upgrade(self, connection_t *c, int32_t slot) noexcept nogil:
        """Has the session created in the log; nothing of it changes for the client."""
        cdef char body[4 + PASSWORD_SIZE]
        if c.is_upgrading:
            return
        if buffer_live(&self.entropy) < NONCE_SIZE or buffer_live(&self.unanswered) >= self.unanswered_max:
            self.mark_starved(c, slot)
            return
        memcpy(&c.nonce, buffer_begin(&self.entropy), NONCE_SIZE)
        buffer_consume(&self.entropy, NONCE_SIZE)
        c.is_upgrading = 1
        c.attach_zxid = self.known_zxid()
        store_be32(body, c.timeout_ms)
        memcpy(body + 4, c.password, PASSWORD_SIZE)
        self.put_entry(c, slot, OPCODE_CREATE_SESSION, 0, c.nonce, body, 4 + PASSWORD_SIZE)

    def take_ahead(self) -> tuple[int, int] | None:
        """What a client had seen that was sent away before the last call, and what is here, if that is still less."""
        cdef uint64_t seen = self.ahead[1]
        self.ahead[0], self.ahead[1] = 0, self.ahead[0]
        return (seen, self.known_zxid()) if seen > self.known_zxid() else None

    cdef uint64_t known_zxid(self) noexcept nogil:
        """How far this node has applied the log; never 0, which would say that it is not known."""
        return max(self.arena.arena.header.applied_zxid, <uint64_t>1)

    cdef void establish_again(self, connection_t *c, int32_t slot) noexcept nogil:
        """Its create or attach, which is in the ring, was too old: the same once more, as of now."""
        cdef size_t at = self.unanswered.start
        cdef entry_t *entry = <entry_t *>(self.unanswered.data + at)
        while entry.connection != <uint32_t>slot or not self.is_unanswered(entry):
            at += entry.size
            FZ_ASSERT(at < self.unanswered.size)
            entry = <entry_t *>(self.unanswered.data + at)
        if entry.op == OPCODE_ATTACH_SESSION and self.now_ms - c.heard_ms > STILL_WAITS_MS:
            self.end(c, slot)                       # who is still here comes again
            return
        c.attach_zxid = entry.attach_zxid = self.known_zxid()
        buffer_append(&self.writes, entry, entry.size)
        self.writes_count += 1

    cdef void take_established(self, connection_t *c, int32_t slot, const item_t *item, const char *body) noexcept nogil:
        if item.err == ERR_SESSION_MOVED:
            if item.attach_zxid == c.attach_zxid:   # else it was a copy, and a newer one is under way
                self.establish_again(c, slot)
            return
        if item.err:
            if c.state == CONNECTION_WAITING:
                connection_greet(c, NULL)
            self.end(c, slot)
            return
        c.attach_zxid = item.attach_zxid
        c.is_remembered = item.event != 0
        c.timeout_ms = load_be32(body)
        if c.is_upgrading:
            c.is_upgrading = c.is_local = 0
        else:
            c.state = CONNECTION_OPEN
            connection_greet(c, body + 4)
            self.mark_dirty(c, slot)
        self.mark_ready(c, slot)

    # --- Python's face

    def let_in_slot(self, slot: int, ids: bytes) -> None:
        self.let_in(slot, ids, len(ids))

    def set_super_users(self, users: Iterable[str]) -> None:
        ids_put(&self.super_users, [each.split(":", 1) for each in users if each.startswith("x509:")])

    def send_clients_on(self, count: int, are_native: bool = True) -> int:
        cdef int32_t left = count
        cdef int32_t looked = 0
        cdef bint is_native = are_native
        cdef connection_t *c
        cdef const place_t *place
        while (left > 0 and looked < self.slots_used
                and (is_native or self.placement.lowest(self.connection_count, WAY_ANY) != NULL)):
            looked += 1
            self.next_moved = self.next_moved + 1 if self.next_moved + 1 < self.slots_used else 0
            c = self.at(self.next_moved)
            if c.state != CONNECTION_OPEN or c.is_ending or buffer_live(&c.input) or not connection_is_done(c):
                continue
            if watches_has_lasting(self.watches, self.next_moved):
                continue
            if is_native:
                if not c.follows:
                    continue
            elif c.wire == WIRE_NATIVE or c.is_local or not self.placement.may_close(c.session_id):
                continue
            place = self.placement.choose(self.connection_count, way_of(c) if is_native else WAY_ANY)
            if place == NULL:
                continue
            if is_native:
                connection_send_on(c, place.addresses[way_of(c)], place.sizes[way_of(c)])
                self.mark_dirty(c, self.next_moved)
            else:
                self.end(c, self.next_moved)
            left -= 1
        return count - left

    def send_all_on(self) -> int:
        cdef int count = 0
        cdef int32_t slot
        cdef connection_t *c
        cdef const place_t *place
        self.placement.beside += EVERYBODY
        for slot in range(self.slots_used):
            c = self.at(slot)
            if c.state != CONNECTION_OPEN or not c.follows:
                continue
            place = self.placement.choose(self.connection_count, way_of(c))
            if place == NULL:
                continue
            connection_send_on(c, place.addresses[way_of(c)], place.sizes[way_of(c)])
            self.mark_dirty(c, slot)
            count += 1
        return count
