"""An echo server whose writes are on the disks of a majority of three before they are answered: the floor of a write.

It has fastzk's processes, its hand-overs and its syncs, and nothing else: no tree, no session, no checksum, no election.

    QuorumEcho    a worker: answers reads; gathers writes into batches, and keeps their replies until these are logged
    Member        an engine: a follower's batches go to the leader, which makes a block of all that waits, sends it to both others,
                  and begins the next one when this one is logged, and has waited for writers as a node's does
    log_t         its log thread: writes a block over the same file again and again, syncs it, and tells the leader

Rule: nothing is checked, and nothing may fail: whoever loses a connection ends."""

from cpython.pythread cimport (
    WAIT_LOCK, PyThread_acquire_lock, PyThread_allocate_lock, PyThread_free_lock, PyThread_release_lock, PyThread_type_lock)
from fastzk._core.codes cimport OPCODE_CREATE, OPCODE_DELETE, OPCODE_SET_DATA
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, buffer_append, buffer_begin, buffer_clear, buffer_consume, buffer_free, buffer_live, buffer_room, buffer_t,
    load_be32)
from fastzk.bench._echo cimport ANSWER_BAD, CONNECTIONS_MAX, FRAME_BYTES_MAX, Echo, answer
from fastzk.node.engine.gathering cimport Gathering
from fastzk.transport._linux cimport (
    EPOLL_CLOEXEC, EPOLL_CTL_ADD, EPOLL_CTL_MOD, EPOLLET, EPOLLIN, EPOLLOUT, MSG_DONTWAIT, MSG_NOSIGNAL, epoll_change,
    epoll_create1, epoll_event, epoll_wait, monotonic_ms, recv, send, write)
from fastzk.transport._ring cimport Ring
from libc.errno cimport EAGAIN, EINTR, errno
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t
from libc.stdlib cimport calloc, free
from libc.string cimport memset

from fastzk import limits


cdef extern from "<unistd.h>" nogil:
    ssize_t pwrite(int fd, const void *at, size_t size, int64_t offset)
    int fdatasync(int fd)

cdef extern from "atomics.h" nogil:
    uint64_t peek64_acquire(const uint64_t *at)
    void poke64(uint64_t *at, uint64_t value)
    void poke64_release(uint64_t *at, uint64_t value)
    void fence_full()
    uint64_t peek64(const uint64_t *at)


cdef enum:
    MEMBERS = 3
    HELD_MAX = 64                   # batches that one connection waits for; what is beyond waits for the newest
    PART_BYTES_MAX = 1 << 20        # of a batch, on its way to the engine
    PAGE_BYTES = 4096
    RECV_BYTES = 1 << 18
    EVENTS_MAX = 16
    TAG_WAKER = -2
    TAG_ACKS = MEMBERS              # and above: of each other member

cdef uint64_t GATHER_MS = limits.GATHER_MS


cdef inline bint is_write(const char *frame) noexcept nogil:
    cdef int32_t op = <int32_t>load_be32(frame + 8)
    return load_be32(frame + 4) != 0 and (op == OPCODE_SET_DATA or op == OPCODE_CREATE or op == OPCODE_DELETE)


# ---- a worker


ctypedef struct held_t:
    buffer_t replies
    uint64_t given                  # bytes of replies since the beginning, and how many of them have left
    uint64_t gone
    uint64_t[HELD_MAX] batches      # from first on: up to where replies wait for which batch
    uint64_t[HELD_MAX] ends
    uint32_t first
    uint32_t count


cdef class QuorumEcho(Echo):
    """A listening socket, and the rings to and from a Member; `waker_fd` is the eventfd that this one is woken by."""

    cdef Ring up
    cdef Ring down
    cdef held_t *held               # by descriptor, of which these are used
    cdef int held_end
    cdef buffer_t batch             # the writes of this turn
    cdef uint64_t number            # of the last batch that has left

    def __cinit__(self, int listener, Ring up not None, Ring down not None, int waker_fd):
        self.up, self.down = up, down
        self.held = <held_t *>calloc(CONNECTIONS_MAX, sizeof(held_t))
        if self.held == NULL:
            raise MemoryError
        if epoll_change(self.epoll, EPOLL_CTL_ADD, waker_fd, EPOLLIN | EPOLLET, TAG_WAKER) != 0:
            raise OSError(errno, "epoll refuses")

    def __dealloc__(self):
        cdef int fd
        if self.held != NULL:
            for fd in range(CONNECTIONS_MAX):
                buffer_free(&self.held[fd].replies)
        free(self.held)
        self.held = NULL
        buffer_free(&self.batch)

    cdef void drop(self, int fd) noexcept nogil:
        Echo.drop(self, fd)
        if self.held != NULL:       # what is still held there is not for who comes next
            self.held[fd].count = 0
            self.held[fd].gone = self.held[fd].given
            buffer_clear(&self.held[fd].replies)

    cdef bint may_wait(self) noexcept nogil:
        return self.down.may_sleep()

    cdef ssize_t answer_all(self, int fd, const char *at, size_t size) noexcept nogil:
        cdef held_t *held = &self.held[fd]
        cdef size_t done = 0, frame, before
        self.held_end = max(self.held_end, fd + 1)
        while size - done >= 4:
            frame = 4 + <size_t>load_be32(at + done)
            if frame < 12 or frame > 4 + FRAME_BYTES_MAX:
                return ANSWER_BAD
            if size - done < frame:
                break
            if is_write(at + done):
                buffer_append(&self.batch, at + done, frame)
                if not held.count or held.batches[(held.first + held.count - 1) % HELD_MAX] != self.number + 1:
                    held.count += held.count < HELD_MAX
                    held.batches[(held.first + held.count - 1) % HELD_MAX] = self.number + 1
            if held.count:
                before = buffer_live(&held.replies)
                answer(at + done, frame, &held.replies)
                held.given += buffer_live(&held.replies) - before
                held.ends[(held.first + held.count - 1) % HELD_MAX] = held.given
            else:
                answer(at + done, frame, &self.output)
            done += frame
        return <ssize_t>done

    cdef void end_turn(self) noexcept nogil:
        cdef size_t size = 0
        cdef const char *said
        cdef uint64_t logged = 0, number
        cdef size_t part
        cdef bint is_last
        self.down.wake_up()
        while True:
            said = self.down.take(&size)
            if said == NULL:
                break
            logged = (<const uint64_t *>said)[0]
        if logged:
            self.release(logged)
        # Where there is no room it gathers more: the engine wakes this one when it has taken some.
        while buffer_live(&self.batch):
            part = min(buffer_live(&self.batch), <size_t>PART_BYTES_MAX)
            is_last = part == buffer_live(&self.batch)
            number = self.number + is_last          # all before the last part belong to a batch that is not whole
            if not self.up.put(&number, 8, buffer_begin(&self.batch), part, 0):
                break
            self.number = number
            buffer_consume(&self.batch, part)

    cdef void release(self, uint64_t logged) noexcept nogil:
        """The replies to all writes up to this batch, and to what was asked behind them."""
        cdef held_t *held
        cdef uint64_t end
        cdef int fd
        for fd in range(self.held_end):
            held = &self.held[fd]
            end = held.gone
            while held.count and held.batches[held.first] <= logged:
                end = held.ends[held.first]
                held.first = (held.first + 1) % HELD_MAX
                held.count -= 1
            if end == held.gone:
                continue
            if self.guests[fd].is_there:
                buffer_append(&self.guests[fd].output, buffer_begin(&held.replies), end - held.gone)
                if not self.guests[fd].is_blocked:
                    self.give(fd, &self.guests[fd].output)
            buffer_consume(&held.replies, end - held.gone)
            held.gone = end


# ---- a log thread


cdef struct log_t:
    PyThread_type_lock lock
    PyThread_type_lock filled       # free when there is something to write
    buffer_t queue                  # what waits, up to which block, and whether that is all the thread has to do
    uint64_t newest
    bint is_idle
    uint64_t synced                 # the last block that is on the disk
    int fd                          # of the file, and its size
    int64_t offset
    int64_t file_bytes
    int ack_fd                      # a follower's socket for acknowledgements
    int event_fd                    # the leader's own log wakes its engine, when that waits for it
    uint64_t is_awaited


cdef void log_put(log_t *log, const void *block, size_t size, uint64_t number) noexcept nogil:
    cdef bint was_idle
    PyThread_acquire_lock(log.lock, WAIT_LOCK)
    buffer_append(&log.queue, block, size)
    log.newest = number
    was_idle = log.is_idle
    log.is_idle = False
    PyThread_release_lock(log.lock)
    if was_idle:
        PyThread_release_lock(log.filled)


cdef void log_write(log_t *log, buffer_t *block) noexcept nogil:
    """With zeros to the end of its page, as a node does: to write a part of one that it has forgotten the kernel would read it."""
    cdef int64_t zeros, size = <int64_t>buffer_live(block)
    if log.offset + size > log.file_bytes:
        log.offset = 0
    zeros = -(log.offset + size) & (PAGE_BYTES - 1)
    memset(buffer_room(block, zeros), 0, zeros)
    FZ_ASSERT(pwrite(log.fd, buffer_begin(block), size + zeros, log.offset) == size + zeros)
    FZ_ASSERT(fdatasync(log.fd) == 0)
    log.offset += size


cdef void log_run(log_t *log) noexcept nogil:
    """Until the process ends."""
    cdef buffer_t block, empty
    cdef uint64_t number
    block.data, block.start, block.size, block.capacity = NULL, 0, 0, 0
    while True:
        PyThread_acquire_lock(log.lock, WAIT_LOCK)
        while not buffer_live(&log.queue):
            log.is_idle = True
            PyThread_release_lock(log.lock)
            PyThread_acquire_lock(log.filled, WAIT_LOCK)
            PyThread_acquire_lock(log.lock, WAIT_LOCK)
        buffer_clear(&block)
        empty = block
        block = log.queue
        log.queue = empty
        number = log.newest
        PyThread_release_lock(log.lock)
        log_write(log, &block)
        poke64_release(&log.synced, number)
        if log.ack_fd >= 0:
            FZ_ASSERT(write(log.ack_fd, &number, 8) == 8)
            continue
        fence_full()
        if peek64(&log.is_awaited):
            poke64(&log.is_awaited, 0)
            FZ_ASSERT(write(log.event_fd, &number, 8) == 8)


# ---- an engine


cdef struct word_t:
    uint64_t size                   # of what follows: the writes of a block, or of a follower's batch
    uint64_t block                  # its number; 0: a batch, or the news that a block is logged
    uint64_t logged                 # the last block that is
    uint64_t[MEMBERS] batches       # of each member the last batch that is in it


cdef struct link_t:
    int fd                          # -1: there is none
    buffer_t input
    buffer_t output                 # what the socket has not taken
    bint is_blocked


cdef class Member:
    """One of three; member 0 leads.  `links` and `acks` are its sockets to each other one, -1 where there is none: followers have
    one of each, to the leader.  `log_fd` is a file of `log_bytes` that was written once, `event_fd` wakes this one."""

    cdef Ring up
    cdef Ring down
    cdef int epoll
    cdef int me
    cdef link_t[MEMBERS] links
    cdef int[MEMBERS] acks
    cdef uint64_t[MEMBERS] synced   # the last block on each member's disk, as the leader knows it
    cdef log_t log
    cdef buffer_t waiting           # writes of no block yet
    cdef Gathering gathering
    cdef uint64_t gathers_until_ms
    cdef word_t next                # what the next block is to say
    cdef word_t last                # what the last one said
    cdef uint64_t[MEMBERS] told     # of each member the last batch that it knows to be logged

    def __cinit__(self, int me, Ring up not None, Ring down not None, links not None, acks not None, int log_fd, int64_t log_bytes,
                  int event_fd):
        cdef int i
        self.me, self.up, self.down = me, up, down
        self.gathering = Gathering()
        self.log.lock, self.log.filled = PyThread_allocate_lock(), PyThread_allocate_lock()
        self.epoll = epoll_create1(EPOLL_CLOEXEC)
        if self.log.lock == NULL or self.log.filled == NULL or self.epoll < 0:
            raise OSError(errno, "no locks, or no epoll")
        PyThread_acquire_lock(self.log.filled, WAIT_LOCK)
        self.log.fd, self.log.file_bytes = log_fd, log_bytes
        self.log.ack_fd, self.log.event_fd = acks[0] if me else -1, event_fd
        self.watch(event_fd, EPOLLIN | EPOLLET, TAG_WAKER)
        for i in range(MEMBERS):
            self.links[i].fd, self.acks[i] = links[i], acks[i]
            if self.links[i].fd >= 0:
                self.watch(self.links[i].fd, EPOLLIN, i)
            if self.acks[i] >= 0 and not me:
                self.watch(self.acks[i], EPOLLIN, TAG_ACKS + i)

    def __dealloc__(self):
        PyThread_free_lock(self.log.lock)
        PyThread_free_lock(self.log.filled)

    cdef int watch(self, int fd, uint32_t events, int64_t tag) except -1:
        if epoll_change(self.epoll, EPOLL_CTL_ADD, fd, events, tag) != 0:
            raise OSError(errno, "epoll refuses")
        return 0

    def write_log(self):
        """The log thread's: never returns."""
        with nogil:
            log_run(&self.log)

    def serve(self):
        """The engine's: returns when another member is gone."""
        with nogil:
            while self.turn():
                pass

    cdef bint turn(self) noexcept nogil:
        cdef epoll_event events[EVENTS_MAX]
        cdef int count, i
        cdef int64_t tag
        cdef size_t size = 0
        cdef const char *batch
        count = epoll_wait(self.epoll, events, EVENTS_MAX, self.wait_ms() if self.up.may_sleep() else 0)
        self.up.wake_up()
        for i in range(count):
            tag = <int64_t>events[i].data.u64
            if tag >= TAG_ACKS:
                self.hear_ack(<int>tag - TAG_ACKS)
            elif tag >= 0 and not self.hear(&self.links[tag]):
                return False
        while True:
            batch = self.up.take(&size)
            if batch == NULL:
                break
            self.next.batches[self.me] = (<const uint64_t *>batch)[0]
            buffer_append(&self.waiting, batch + 8, size - 8)
        if self.me == 0:
            self.lead()
        elif buffer_live(&self.waiting):
            self.say(&self.links[0], &self.next, &self.waiting)
            buffer_clear(&self.waiting)
        return True

    cdef int64_t waiting_count(self) noexcept nogil:
        """The writes of a load are of one size."""
        cdef size_t size = buffer_live(&self.waiting)
        return max(size // (4 + <size_t>load_be32(buffer_begin(&self.waiting))), <size_t>1) if size >= 4 else size > 0

    cdef int wait_ms(self) noexcept nogil:
        """For how long the writes that are there wait for more; -1: there are none, or they do not."""
        cdef int64_t left_ms
        if not 0 < self.waiting_count() < self.gathering.wanted:
            return -1
        left_ms = <int64_t>(self.gathers_until_ms - monotonic_ms())
        return <int>max(left_ms, 0)

    cdef void lead(self) noexcept nogil:
        """Counts what is logged, begins the next block, and tells who waits for the last one."""
        cdef uint64_t one = self.synced[1], two = self.synced[2], own
        cdef word_t news = self.last
        cdef int i
        cdef bint is_news
        if max(one, two) > self.last.logged:
            poke64(&self.log.is_awaited, 1)
            fence_full()
        own = peek64_acquire(&self.log.synced)
        self.next.logged = max(min(own, max(one, two)), min(one, two))
        is_news = self.next.logged > self.last.logged
        if is_news:
            self.gathers_until_ms = monotonic_ms() + GATHER_MS
            with gil:
                self.gathering.committed(self.waiting_count())
        if self.next.logged == self.last.block and buffer_live(&self.waiting) and self.wait_ms() <= 0:
            self.next.block += 1
            for i in range(1, MEMBERS):
                self.say(&self.links[i], &self.next, &self.waiting)
                self.told[i] = news.batches[i]
            log_put(&self.log, buffer_begin(&self.waiting), buffer_live(&self.waiting), self.next.block)
            self.last = self.next
            with gil:
                self.gathering.proposed(self.waiting_count(), monotonic_ms())
            buffer_clear(&self.waiting)
        elif is_news:
            self.last.logged = news.logged = self.next.logged
            news.block = 0
            for i in range(1, MEMBERS):
                if self.told[i] != news.batches[i]:     # nobody else waits
                    self.told[i] = news.batches[i]
                    self.say(&self.links[i], &news, NULL)
        if is_news:
            self.tell_worker(news.batches[0])

    cdef void tell_worker(self, uint64_t batch) noexcept nogil:
        if batch > self.told[self.me]:
            self.told[self.me] = batch
            FZ_ASSERT(self.down.put(&batch, 8, NULL, 0, 0))

    cdef void say(self, link_t *link, word_t *word, buffer_t *writes) noexcept nogil:
        word.size = buffer_live(writes) if writes != NULL else 0
        buffer_append(&link.output, word, sizeof(word_t))
        if word.size:
            buffer_append(&link.output, buffer_begin(writes), word.size)
        if not link.is_blocked:
            self.flush(link)

    cdef void flush(self, link_t *link) noexcept nogil:
        cdef ssize_t sent = send(link.fd, buffer_begin(&link.output), buffer_live(&link.output), MSG_DONTWAIT | MSG_NOSIGNAL)
        cdef bint is_blocked
        if sent > 0:
            buffer_consume(&link.output, <size_t>sent)
        is_blocked = buffer_live(&link.output) != 0
        if is_blocked != link.is_blocked:
            link.is_blocked = is_blocked
            epoll_change(self.epoll, EPOLL_CTL_MOD, link.fd, EPOLLIN | (EPOLLOUT if is_blocked else 0), link - self.links)

    cdef void hear_ack(self, int member) noexcept nogil:
        cdef uint64_t numbers[64]
        cdef ssize_t count = recv(self.acks[member], numbers, sizeof(numbers), MSG_DONTWAIT)
        if count >= 8:
            self.synced[member] = numbers[count // 8 - 1]

    cdef bint hear(self, link_t *link) noexcept nogil:
        """What another member has said; False when it is gone."""
        cdef const word_t *word
        cdef ssize_t count
        if link.is_blocked:
            self.flush(link)
        count = recv(link.fd, buffer_room(&link.input, RECV_BYTES), RECV_BYTES, MSG_DONTWAIT)
        if count <= 0:
            return count < 0 and (errno == EAGAIN or errno == EINTR)
        link.input.size += <size_t>count
        while buffer_live(&link.input) >= sizeof(word_t):
            word = <const word_t *>buffer_begin(&link.input)
            if buffer_live(&link.input) < sizeof(word_t) + word.size:
                break
            if self.me == 0:
                self.take_batch(link - self.links, word)
            else:
                self.take_block(word)
            buffer_consume(&link.input, sizeof(word_t) + word.size)
        return True

    cdef void take_batch(self, int64_t member, const word_t *word) noexcept nogil:
        self.next.batches[member] = word.batches[member]
        buffer_append(&self.waiting, <const char *>word + sizeof(word_t), word.size)

    cdef void take_block(self, const word_t *word) noexcept nogil:
        if word.logged >= self.last.block:
            self.tell_worker(self.last.batches[self.me])
        if word.block:
            self.last = word[0]
            log_put(&self.log, <const char *>word + sizeof(word_t), word.size, word.block)
