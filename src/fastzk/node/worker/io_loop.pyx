"""The worker's loop; see io_loop.pxd for its order and its rules.

A connection of ours is a slot of the Server's; `peers[slot]` is what the transport knows of it.  The Server decides, and
marks slots dirty; the loop takes each dirty slot once per turn, sends what is in its output and looks at its state.  What did not
fit waits for EPOLLOUT; a paused connection is not asked for EPOLLIN.
Native clients frame the same bytes in ZeroMQ's messages (zmtp_client.pyx); nothing else differs.  Of those inside TLS
(tls_clients.pyx) the first byte tells it.
A client that has sent its FIN still gets the answers it waits for, and is then closed."""

cimport cython
from fastzk.node.worker.accepting cimport accept_client, refuse_clients
from fastzk.node.worker.connection cimport SENT_BYTES_MAX, connection_is_done
from fastzk._core.memory.layout cimport FZ_ASSERT, buffer_begin, buffer_clear, buffer_free, buffer_live, buffer_t
from fastzk.node.worker.serve cimport (
    CONNECTION_CLOSING, CONNECTION_FREE, WAITS_JUDGE, WIRE_TLS, WIRE_NATIVE, WIRE_TCP, Server, connection_t)
from fastzk.node.worker.watches cimport watches_count
from fastzk.node.admin.counters import SLOT_COUNTERS, check_places
from fastzk.node.worker.engine_link cimport FAULT_SOCKET, RESEND_MS, EngineLink
from fastzk.transport._linux cimport (
    EPOLLERR, EPOLLET, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLL_CLOEXEC, EPOLL_CTL_ADD, EPOLL_CTL_DEL, EPOLL_CTL_MOD,
    F_DUPFD_CLOEXEC, INET6_ADDRSTRLEN, IPPROTO_TCP, MSG_DONTWAIT, MSG_NOSIGNAL, SHUT_WR,
    TCP_NODELAY, boot_ms, close, epoll_change, epoll_create1, epoll_event, epoll_wait, fcntl,
    monotonic_ms, monotonic_us, peer_text, read, recv, send, setsockopt, shutdown, sockaddr, sockaddr_storage)
from fastzk.node.worker.tls_clients cimport SHAKES_MAX, TLS_BYTES, TLS_ENDED, TLS_FAULT, TLS_OPENED, TlsClients
from fastzk.node.worker.peers cimport (
    HEAVY_TIMES, HEAVY_US, LIGHT_US, SHARE_US, has_more, has_waited, heavy_first, share_of, shows_life, take_next)
from fastzk.node.worker.zmtp_client cimport (
    NATIVE_BYTES, NATIVE_NOTHING, native_end, native_free, native_new, native_send, native_take)
from libc.errno cimport EAGAIN, ECONNABORTED, EINTR, EMFILE, ENFILE, ENOBUFS, ENOMEM, errno
from libc.stdint cimport int32_t, int64_t, uint16_t, uint32_t, uint64_t
from libc.stdlib cimport free, malloc, realloc
from libc.string cimport memset

cdef enum:                      # what epoll says is ready: a slot, or one of these
    TAG_LISTENERS = -LISTENERS_MAX      # the first; the others' follow
    TAG_ENGINE = TAG_LISTENERS - 1
    TAG_WAKE = TAG_LISTENERS - 2

assert SLOT_COUNTERS == SLOT_SIZE
# What turn() asks of Python.
STATUS, WORDS, WOKEN, CREDENTIALS = TURN_STATUS, TURN_WORDS, TURN_WOKEN, TURN_CREDENTIALS


@cython.final
cdef class Loop:
    """See the top of this file.  Python owns the descriptors and sockets given to it and closes them afterwards."""

    def __cinit__(self, Server server not None, EngineLink link not None, *, listen_fds, int wake_fd, native_fds,
                  uint64_t[::1] stats not None, int place):
        """The listeners: for ZooKeeper's protocol, and for native clients.  `stats` is the page of all workers, of which this one
        has the slot `place`.  Raises OSError when epoll refuses."""
        self.epoll_fd = self.spare_fd = -1      # before anything fails: 0 is another's descriptor
        check_places(globals())
        assert 0 <= place < stats.shape[0] // SLOT_SIZE, f"no slot {place} in {stats.shape[0]} counters"
        self.server, self.link = server, link
        self._stats = stats
        self.page = &stats[0]
        self.page_slots = stats.shape[0] // SLOT_SIZE
        self.stats = self.page + place * SLOT_SIZE
        for fd in listen_fds:
            self.add_listener(WIRE_TCP, fd)
        for fd in native_fds:
            self.add_listener(WIRE_NATIVE, fd)
        self.wake_fd = wake_fd
        self.scratch = <char *>malloc(SCRATCH_BYTES)
        self.events = malloc(EVENTS_MAX * sizeof(epoll_event))
        if self.scratch == NULL or self.events == NULL:
            raise MemoryError
        self.epoll_fd = epoll_create1(EPOLL_CLOEXEC)
        if self.epoll_fd < 0:
            raise OSError(errno, "epoll_create1 failed")
        self.spare_fd = fcntl(self.epoll_fd, F_DUPFD_CLOEXEC, 0)
        self.watch_fd(link.to_worker.reader_fd, TAG_ENGINE, EPOLLIN | EPOLLET)
        self.watch_fd(wake_fd, TAG_WAKE, EPOLLIN)
        self.is_left_over = True

    def __dealloc__(self):
        cdef int32_t slot
        for slot in range(self.peer_top):
            if self.peers[slot].is_here:
                close(self.peers[slot].fd)
                native_free(self.peers[slot].native)
                if self.peers[slot].tls != NULL:
                    self.tls.close(self.peers[slot].tls)
        if self.epoll_fd >= 0:
            close(self.epoll_fd)
        if self.spare_fd >= 0:
            close(self.spare_fd)
        free(self.scratch)
        free(self.events)
        free(self.peers)

    cdef int watch_fd(self, int fd, int tag, uint32_t events) except -1:
        """Has epoll tell when `fd` can be read."""
        if epoll_change(self.epoll_fd, EPOLL_CTL_ADD, fd, events, tag) != 0:
            raise OSError(errno, "epoll_ctl failed")
        return 0

    def turn(self, int timeout_ms):
        """One turn, waiting up to `timeout_ms` when nothing is left over.  Gives what it asks of Python: STATUS, WORDS, WOKEN,
        CREDENTIALS.
        Raises LinkError when the engine can no longer be followed, and OSError when a socket fails."""
        with nogil:
            self.run_turn(timeout_ms)
        self.link.check()
        return self.flags

    def run(self, int timeout_ms, *, size_t entropy_min=0):
        """Turns until so much time has passed, or something is asked of Python, or less random bytes than that are left: a request
        runs no bytecode.  Gives and raises what turn() does."""
        cdef uint64_t end_ms
        with nogil:
            end_ms = monotonic_ms() + timeout_ms
            while True:
                self.run_turn(timeout_ms)
                if (self.flags or self.link.fault or self.now_ms >= end_ms
                        or buffer_live(&self.server.entropy) < entropy_min):
                    break
                timeout_ms = <int>(end_ms - self.now_ms)
        self.link.check()
        return self.flags

    def listen(self, bint wanted):
        """Begins or ends accepting connections.  Raises OSError when epoll refuses."""
        self.wants_listening = wanted
        if self.set_listening(wanted) != 0:
            raise OSError(errno, "epoll_ctl failed")

    def open_tls(self, tls_fds, door not None):
        """From the next listen() or second() on clients come inside TLS, too; `door` (node/security/tls_door.py) lets them in."""
        self.set_listening(False)
        self.tls = TlsClients(door)
        for fd in tls_fds:
            self.add_listener(WIRE_TLS, fd)

    def second(self):
        """What is due about every second: connections that have waited too long, and writes that are not answered."""
        with nogil:
            self.now_ms = monotonic_ms()
            self.server.sweep(self.now_ms)
            if self.has_stalled():
                self.link.resend_stalled(self.now_ms)
            else:
                self.link.resend_wait_ms = RESEND_MS
            if self.wants_listening and not self.resting_until_ms:
                self.set_listening(True)
            if self.spare_fd < 0:
                self.spare_fd = fcntl(self.epoll_fd, F_DUPFD_CLOEXEC, 0)
            self.is_left_over = True

    def hear_slow(self):
        """Looks for signs of life of those who are not read from, whose pings nobody hears."""
        cdef int32_t slot
        with nogil:
            for slot in range(self.peer_top):
                if self.peers[slot].is_here and not self.peers[slot].interest & EPOLLIN and shows_life(&self.peers[slot]):
                    self.server.on_message(slot, self.now_ms)

    def end_refused(self, is_refused):
        """Lets go of the clients inside TLS whose certificates are refused by now."""
        for slot in range(self.peer_top):
            if self.peers[slot].tls != NULL and is_refused(self.tls.certificate(self.peers[slot].tls)):
                self.drop(slot)

    def hurry(self):
        """Has the next turn not wait: something was done to the Server from Python."""
        self.is_left_over = True

    @property
    def connection_count(self):
        """Connections that are open now, of all kinds."""
        return self.stats[STAT_CONNECTIONS]

    @property
    def exhausted_count(self):
        """How many were refused because there was no descriptor for them."""
        return self.exhausted_count

    # ---- one turn

    cdef void run_turn(self, int timeout_ms) noexcept nogil:
        cdef uint64_t turned_ms
        cdef int count
        self.flags = 0
        if self.is_left_over:
            timeout_ms = 0
        elif self.resting_until_ms > self.now_ms:
            timeout_ms = min(timeout_ms, <int>(self.resting_until_ms - self.now_ms))
        if timeout_ms and not self.link.may_sleep():
            timeout_ms = 0
        count = epoll_wait(self.epoll_fd, <epoll_event *>self.events, EVENTS_MAX, timeout_ms)
        self.link.to_worker.wake_up()
        if count < 0:
            if errno != EINTR:
                self.link.fail(FAULT_SOCKET, errno)
                return
            count = 0
        self.now_ms = monotonic_ms()
        turned_ms = boot_ms()
        if self.turned_ms and turned_ms - self.turned_ms > PAUSED_MS:
            self.server.doubt(self.now_ms)
        self.turned_ms = turned_ms
        self.stats[STAT_TURNS] += 1
        self.stats[STAT_HEARTBEAT_MS] = self.now_ms
        self.is_left_over = count == EVENTS_MAX
        if self.tls is not None:
            self.tls.shakes_left = SHAKES_MAX
        self.take_events(count)
        self.is_left_over |= self.server.list_on()
        self.link.say()
        self.flush_dirty()
        self.publish()

    cdef void take_events(self, int count) noexcept nogil:
        cdef epoll_event *events = <epoll_event *>self.events
        cdef bint has_newcomers[LISTENERS_MAX]
        cdef bint has_any = False
        cdef int64_t tag
        cdef int heavy, i, which
        memset(has_newcomers, 0, sizeof(has_newcomers))
        for i in range(count):
            tag = <int64_t>events[i].data.u64
            if tag == TAG_WAKE:
                while read(self.wake_fd, self.scratch, SCRATCH_BYTES) > 0:
                    pass
                self.flags |= TURN_WOKEN
            elif TAG_LISTENERS <= tag < 0:
                has_newcomers[tag - TAG_LISTENERS] = has_any = True
        self.link.on_message(self.now_ms)
        if self.link.fault:
            return
        if self.link.has_news:
            self.link.has_news = False
            self.flags |= TURN_STATUS
        heavy = heavy_first(events, count, self.peers)
        for i in range(heavy, count):
            tag = <int64_t>events[i].data.u64
            if tag >= 0:
                self.take(<int32_t>tag, events[i].events)
        if heavy:
            self.take_heavy(events, heavy, count - heavy)
        # Last, so that no event above can mean a slot that a newcomer has just been given.
        if has_any:
            for which in range(self.listener_count):
                if has_newcomers[which] and self.is_listening:
                    self.accept_some(which, ACCEPTS_MIN + count)
        elif self.is_listening:
            self.has_deferred = False
        elif self.resting_until_ms and self.now_ms >= self.resting_until_ms and self.wants_listening:
            self.set_listening(True)

    # ---- new clients

    cdef int add_listener(self, int wire, int fd) except -1:
        assert self.listener_count < LISTENERS_MAX, "too many listening sockets"
        self.listeners[self.listener_count], self.wires[self.listener_count] = fd, wire
        self.listener_count += 1
        return 0

    cdef int set_listening(self, bint wanted) noexcept nogil:
        """0, or -1 with errno."""
        cdef int operation = EPOLL_CTL_ADD if wanted else EPOLL_CTL_DEL
        cdef int which
        self.resting_until_ms = 0
        if wanted == self.is_listening:
            return 0
        for which in range(self.listener_count):
            if epoll_change(self.epoll_fd, operation, self.listeners[which], EPOLLIN, TAG_LISTENERS + which) != 0:
                return -1
        self.is_listening = wanted
        return 0

    cdef void rest(self, int ms) noexcept nogil:
        """Lets nobody in for a while."""
        self.set_listening(False)
        self.resting_until_ms = self.now_ms + ms

    cdef bint is_ahead(self) noexcept nogil:
        """True when a worker that lives has fewer connections.  The kernel would give nearly all of them to one worker."""
        cdef uint64_t *other
        cdef Py_ssize_t place
        for place in range(self.page_slots):
            other = self.page + place * SLOT_SIZE
            if (other[STAT_CONNECTIONS] < self.stats[STAT_CONNECTIONS] and other[STAT_HEARTBEAT_MS]
                    and self.now_ms < other[STAT_HEARTBEAT_MS] + LIVING_MS):
                return True
        return False

    cdef void accept_some(self, int which, int most) noexcept nogil:
        """Takes new connections as long as no worker has fewer; then leaves them to the others for a moment, but once only, unless
        there is no room here."""
        cdef sockaddr_storage address
        cdef unsigned int size
        cdef bint is_full
        cdef int wire = self.wires[which]
        cdef int fd, _i
        for _i in range(most):
            is_full = self.server.connection_count >= <uint64_t>self.server.connections_max
            if (is_full or not self.has_deferred) and self.is_ahead():
                self.has_deferred = True
                self.rest(REST_MS if is_full else DEFER_MS)
                return
            size = sizeof(address)
            fd = accept_client(self.listeners[which], <sockaddr *>&address, &size)
            if fd >= 0:
                self.has_deferred = False
                self.add(fd, wire, &address)
            elif errno == EMFILE or errno == ENFILE or errno == ENOBUFS or errno == ENOMEM:
                self.refuse_some(which)
                return
            elif errno != EINTR and errno != ECONNABORTED:
                return

    cdef void refuse_some(self, int which) noexcept nogil:
        """There is no descriptor for a newcomer.  It would stay in the queue, and the queue ready: lets go of some, so that they
        look for another node, and rests.  Another worker with fewer connections may have room, so they are left to it."""
        cdef int count
        if self.spare_fd >= 0 and not self.is_ahead():
            close(self.spare_fd)
            count = refuse_clients(self.listeners[which], REFUSALS_MAX)
            self.stats[STAT_REFUSED] += count
            self.exhausted_count += count
            self.spare_fd = fcntl(self.epoll_fd, F_DUPFD_CLOEXEC, 0)
        self.rest(REST_MS)

    cdef void add(self, int fd, int wire, const sockaddr_storage *address) noexcept nogil:
        cdef char text[INET6_ADDRSTRLEN]
        cdef uint16_t port = 0
        cdef uint32_t size = peer_text(address, text, &port)
        cdef int32_t slot = self.server.open(wire, self.now_ms, text, size, port)
        cdef int on = 1
        cdef peer_t *peer
        if slot < 0:
            self.stats[STAT_REFUSED] += 1
            close(fd)
            return
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on))
        peer = self.add_peer(slot)
        peer.fd = fd
        peer.interest = EPOLLIN
        if wire == WIRE_NATIVE:
            peer.native = native_new()
            self.stats[STAT_NATIVE_CONNECTIONS] += 1
        elif wire == WIRE_TLS:
            peer.tls = self.tls.open()
            if peer.tls == NULL:
                self.stats[STAT_TLS_REFUSED] += 1
                self.drop(slot)
                return
        if epoll_change(self.epoll_fd, EPOLL_CTL_ADD, fd, EPOLLIN, slot) != 0:
            self.drop(slot)
        elif wire == WIRE_NATIVE:
            self.flush(slot)

    cdef peer_t *add_peer(self, int32_t slot) noexcept nogil:
        """A blank record for a slot just opened."""
        cdef int32_t capacity
        if slot >= self.peer_capacity:
            capacity = self.peer_capacity if self.peer_capacity else 256
            while capacity <= slot:
                capacity *= 2
            self.peers = <peer_t *>realloc(self.peers, capacity * sizeof(peer_t))
            FZ_ASSERT(self.peers != NULL)
            memset(self.peers + self.peer_capacity, 0, (capacity - self.peer_capacity) * sizeof(peer_t))
            self.peer_capacity = capacity
        FZ_ASSERT(not self.peers[slot].is_here)
        memset(&self.peers[slot], 0, sizeof(peer_t))
        self.peers[slot].is_here = True
        if slot >= self.peer_top:
            self.peer_top = slot + 1
        self.stats[STAT_ACCEPTED] += 1
        self.stats[STAT_CONNECTIONS] += 1
        return &self.peers[slot]

    # ---- those that are there

    cdef void take_heavy(self, epoll_event *events, int heavy, int light) noexcept nogil:
        """Takes some of those that have more than a share, one share of each at a time."""
        cdef uint64_t begin_us = monotonic_us(), counted_us = 0
        cdef epoll_event event
        while heavy and max(monotonic_us() - begin_us, counted_us) < HEAVY_US + <uint64_t>light * LIGHT_US:
            event = take_next(events, heavy, self.next_heavy)
            self.next_heavy = event.data.u64 + 1
            self.take(<int32_t>event.data.u64, event.events)
            if has_more(&self.peers[event.data.u64]):
                event.events = EPOLLIN
                events[heavy - 1], counted_us = event, counted_us + SHARE_US
            else:
                heavy -= 1

    cdef void take(self, int32_t slot, uint32_t events) noexcept nogil:
        """A connection is ready: sends if it has room again, and receives once."""
        cdef peer_t *peer = &self.peers[slot]
        cdef ssize_t share, got
        if not peer.is_here:
            return
        if events & EPOLLOUT:
            peer.is_blocked = False
            self.flush(slot)
            if not peer.is_here:
                return
            self.server.go_on_full(slot)
        if not peer.interest & EPOLLIN:
            if events & (EPOLLERR | EPOLLHUP):
                self.drop(slot)
            return
        if not events & (EPOLLIN | EPOLLERR | EPOLLHUP):
            return
        if peer.tls != NULL and self.tls.is_too_early(peer.tls):
            return                                  # it stays ready
        share = share_of(&self.server.at(slot).input, SCRATCH_BYTES)
        got = recv(peer.fd, self.scratch, share, MSG_DONTWAIT)
        peer.heavy = HEAVY_TIMES if got == share else peer.heavy - (peer.heavy != 0)
        if got > 0:
            self.stats[STAT_BYTES_RECEIVED] += got
            if peer.parted_ms:
                pass                                # nobody listens any more
            elif peer.tls != NULL:
                self.take_tls(slot, peer, got)
            else:
                self.take_plain(slot, peer, self.scratch, got)
        elif got == 0 and not peer.parted_ms:
            peer.has_ended = True
            self.flush(slot)
        elif got == 0 or (errno != EAGAIN and errno != EINTR):
            self.drop(slot)

    cdef void take_plain(self, int32_t slot, peer_t *peer, const char *at, size_t size) noexcept nogil:
        if peer.native != NULL:
            self.take_native(slot, peer, at, size)
            return
        self.server.take(slot, at, size, self.now_ms)
        if self.server.at(slot).wire == WIRE_NATIVE:
            self.become_native(slot, peer)

    cdef void take_tls(self, int32_t slot, peer_t *peer, size_t size) noexcept nogil:
        cdef bint was_shaking = peer.tls.is_shaking
        cdef int found = self.tls.take(peer.tls, self.scratch, size, self.server.at(slot))
        cdef buffer_t *plain = &self.tls.plain
        if found & TLS_OPENED:
            self.server.let_in(slot, buffer_begin(&self.tls.identities), buffer_live(&self.tls.identities))
        if found == TLS_FAULT:
            if self.server.at(slot).state != CONNECTION_CLOSING:
                self.server.end(self.server.at(slot), slot)
        elif buffer_live(plain):
            self.take_plain(slot, peer, buffer_begin(plain), buffer_live(plain))
        buffer_clear(plain)
        if peer.is_here and (was_shaking or found != TLS_BYTES):
            peer.has_ended = peer.has_ended or found & TLS_ENDED
            self.flush(slot)

    cdef void become_native(self, int32_t slot, peer_t *peer) noexcept nogil:
        """It is inside TLS, and the Server has found that it greets in ZeroMQ's protocol."""
        cdef buffer_t *input = &self.server.at(slot).input
        cdef buffer_t said = input[0]
        memset(input, 0, sizeof(buffer_t))
        peer.native = native_new()
        self.stats[STAT_NATIVE_CONNECTIONS] += 1
        self.take_native(slot, peer, buffer_begin(&said), buffer_live(&said))
        buffer_free(&said)
        self.flush(slot)

    cdef void take_native(self, int32_t slot, peer_t *peer, const char *at, size_t size) noexcept nogil:
        cdef const char *body = NULL
        cdef size_t body_size = 0
        cdef int found
        while True:
            found = native_take(peer.native, &at, &size, &body, &body_size)
            if found != NATIVE_BYTES:
                break
            self.server.take(slot, body, body_size, self.now_ms)
        if found != NATIVE_NOTHING:
            self.drop(slot)
        elif peer.native.is_pong_due:
            self.flush(slot)

    cdef void flush(self, int32_t slot) noexcept nogil:
        """Sends what may leave, and closes what is to be closed."""
        cdef connection_t *conn = self.server.at(slot)
        cdef peer_t *peer = &self.peers[slot]
        if conn.state == CONNECTION_FREE or not peer.is_here:
            return
        if conn.waits_for == WAITS_JUDGE:
            self.flags |= TURN_CREDENTIALS
        if conn.word and conn.state != CONNECTION_CLOSING:
            self.flags |= TURN_WORDS
            return
        if not peer.is_blocked and self.send_output(slot, peer, conn) != 0:
            self.drop(slot)
        elif conn.state == CONNECTION_CLOSING and not buffer_live(&conn.output):
            if (peer.native != NULL or peer.tls != NULL) and self.parts(peer):
                self.watch(slot, peer, conn)
                return
            # What the client sent meanwhile would turn our close into a reset, and the reset may overtake the last reply.
            shutdown(peer.fd, SHUT_WR)
            recv(peer.fd, self.scratch, SCRATCH_BYTES, MSG_DONTWAIT)
            self.drop(slot)
        elif peer.has_ended and connection_is_done(conn):
            if peer.tls != NULL:
                self.tls.part(peer.tls, NULL, peer.fd)          # TLS has a word for that, which some wait for
            self.drop(slot)
        else:
            self.watch(slot, peer, conn)

    cdef bint parts(self, peer_t *peer) noexcept nogil:
        """Whether a client is left to close the connection itself, once it is told; not for ever."""
        if peer.parted_ms:
            return self.now_ms - peer.parted_ms < PARTING_MS
        if not (native_end(peer.native, peer.fd) if peer.tls == NULL
                else not peer.is_blocked and self.tls.part(peer.tls, peer.native, peer.fd)):
            return False
        peer.is_blocked = peer.tls != NULL and buffer_live(&peer.tls.sealed) != 0
        peer.parted_ms = self.now_ms
        return True

    cdef int send_output(self, int32_t slot, peer_t *peer, connection_t *conn) noexcept nogil:
        """0, or the errno of a connection that is broken."""
        cdef size_t size = buffer_live(&conn.output), gone = 0
        cdef ssize_t count
        cdef int error = 0
        if peer.native != NULL:
            peer.native.may_split = conn.frame_told != 0
        if peer.tls != NULL:
            error = self.tls.say(peer.tls, peer.native, peer.fd, buffer_begin(&conn.output), size, &gone)
        elif peer.native != NULL:
            error = native_send(peer.native, peer.fd, buffer_begin(&conn.output), size, &gone)
        elif size:
            count = send(peer.fd, buffer_begin(&conn.output), min(size, <size_t>SENT_BYTES_MAX), MSG_NOSIGNAL | MSG_DONTWAIT)
            error = errno if count < 0 else EAGAIN if <size_t>count < size else 0
            gone = max(count, 0)
        if gone:
            self.stats[STAT_BYTES_SENT] += gone
            self.server.sent(slot, gone)
        peer.is_blocked = error == EAGAIN or error == EINTR
        peer.heavy = HEAVY_TIMES if peer.is_blocked else peer.heavy
        return 0 if peer.is_blocked else error

    cdef void watch(self, int32_t slot, peer_t *peer, connection_t *conn) noexcept nogil:
        """Asks epoll for what the connection can use now."""
        cdef uint32_t wanted = 0
        if peer.parted_ms or not (conn.is_paused or peer.has_ended or conn.state == CONNECTION_CLOSING):
            wanted = EPOLLIN
        if peer.is_blocked or self.server.may_go_on(conn):
            wanted |= EPOLLOUT
        if wanted != peer.interest:
            peer.interest = wanted
            if epoll_change(self.epoll_fd, EPOLL_CTL_MOD, peer.fd, wanted, slot) != 0:
                self.drop(slot)

    cdef void flush_dirty(self) noexcept nogil:
        cdef int32_t slot, _i
        for _i in range(FLUSHES_MAX):
            slot = self.server.next_dirty()
            if slot < 0:
                return
            self.flush(slot)
        self.is_left_over = True

    cdef void drop(self, int32_t slot) noexcept nogil:
        """The connection is over: forgets it here and in the Server.  What was not sent is lost."""
        cdef peer_t *peer = &self.peers[slot]
        if not peer.is_here:
            return
        close(peer.fd)
        if peer.native != NULL:
            native_free(peer.native)
            self.stats[STAT_NATIVE_CONNECTIONS] -= 1
        if peer.tls != NULL:
            self.tls.close(peer.tls)
        memset(peer, 0, sizeof(peer_t))
        self.stats[STAT_CONNECTIONS] -= 1
        self.stats[STAT_DROPPED] += 1
        self.server.close(slot)

    cdef bint has_stalled(self) noexcept nogil:
        """True when a connection has had no answer to its writes for RESEND_MS, or this worker none to its question."""
        cdef bint is_stalled = self.server.unsure_from and self.now_ms - self.server.asked_ms >= RESEND_MS
        cdef int32_t slot
        for slot in range(self.peer_top):
            if self.peers[slot].is_here and has_waited(&self.peers[slot], self.server.at(slot), self.now_ms, RESEND_MS):
                is_stalled = True
        return is_stalled

    cdef void publish(self) noexcept nogil:
        """Brings the counters that are kept elsewhere up to date in the stats page."""
        if self.tls is not None:
            self.stats[STAT_TLS_HANDSHAKES] = self.tls.shaking
            self.stats[STAT_TLS_CONNECTIONS] = self.tls.shaken
        self.stats[STAT_RESENDS] = self.link.resend_count
        self.stats[STAT_WATCHES] = watches_count(self.server.watches)
        self.stats[STAT_RECEIVED] = self.server.received
        self.stats[STAT_SENT] = self.server.replied
        self.stats[STAT_OUTSTANDING] = self.server.outstanding
        self.stats[STAT_LATENCY_COUNT] = self.server.latency.count
        self.stats[STAT_LATENCY_MS_TOTAL] = self.server.latency.total_ms
        self.stats[STAT_LATENCY_MS_MIN] = self.server.latency.min_ms
        self.stats[STAT_LATENCY_MS_MAX] = self.server.latency.max_ms
