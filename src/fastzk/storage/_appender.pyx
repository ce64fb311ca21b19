"""The log thread: writes and syncs without the GIL what the engine hands it, and says when it is on the disk.

Theory: operations go into a queue; the thread takes all that is there, writes the blocks among them as one batch with
one write and one sync, and puts them on the done list.  Then it tells the leader, if the engine waits and has prepared that
(transport/_ack_sender.pxd); else it writes to the eventfd, if somebody waits for that.  While it syncs, the next batch collects.

Rule: the thread touches no Python object but the connection to the leader inside TLS; take() gives the buffers back under the GIL.
Rule: after the first error it does nothing more, for good: what a failed sync left on the disk is unknown.
Rule: what `lock` guards is touched only under it; the tail only by the thread, once it runs."""

import atexit
import os
from weakref import WeakSet

cimport cython
from cpython.buffer cimport PyBUF_SIMPLE, PyBuffer_Release, PyObject_GetBuffer
from fastzk._core.memory.layout cimport BLOCK_MAGIC, FZ_ASSERT, block_t
from fastzk.storage._tail cimport (
    BATCH_BLOCKS_MAX,
    MARK_SIZE,
    end_t,
    failure_t,
    tail_append,
    tail_close,
    tail_find_directory,
    tail_free,
    tail_go_on,
    tail_leave,
    tail_open,
    tail_place,
    tail_prepare,
    tail_remove,
    tail_t,
    tail_tend,
)
from fastzk.transport._ack_sender cimport AckSender, ack_send, ack_t
from libc.errno cimport EINTR, ETIMEDOUT, errno
from libc.stdint cimport uint64_t
from libc.stdlib cimport calloc, free
from libc.string cimport memcpy


cdef extern from "<pthread.h>" nogil:
    ctypedef struct pthread_t:
        pass
    ctypedef struct pthread_mutex_t:
        pass
    int pthread_create(pthread_t *thread, void *attributes, void *(*start)(void *) noexcept nogil, void *argument)
    int pthread_join(pthread_t thread, void **result)
    int pthread_mutex_init(pthread_mutex_t *mutex, void *attributes)
    int pthread_mutex_destroy(pthread_mutex_t *mutex)
    int pthread_mutex_lock(pthread_mutex_t *mutex)
    int pthread_mutex_unlock(pthread_mutex_t *mutex)

cdef extern from "<time.h>" nogil:
    struct timespec:
        long tv_sec
        long tv_nsec
    enum:
        CLOCK_REALTIME
    int clock_gettime(int clock, timespec *now)

cdef extern from "<semaphore.h>" nogil:
    ctypedef struct sem_t:
        pass
    int sem_init(sem_t *semaphore, int is_shared, unsigned int value)
    int sem_destroy(sem_t *semaphore)
    int sem_timedwait(sem_t *semaphore, const timespec *until)
    int sem_post(sem_t *semaphore)

cdef extern from "<signal.h>" nogil:
    ctypedef struct sigset_t:
        pass
    enum:
        SIG_SETMASK
    int sigfillset(sigset_t *signals)
    int pthread_sigmask(int how, const sigset_t *new, sigset_t *old)

cdef extern from "<sys/eventfd.h>" nogil:
    enum:
        EFD_CLOEXEC
        EFD_NONBLOCK
    int eventfd(unsigned int value, int flags)

cdef extern from *:
    """
    #include <sys/syscall.h>
    #include <unistd.h>
    /* Linux 6.12 lets a thread with a short slice in when it wakes up; earlier ones take no notice.  (sched_setattr(2), which the C
     * library has no name for.) */
    static inline void take_short_turns(void) {
        struct {
            uint32_t size, policy;
            uint64_t flags;
            int32_t nice;
            uint32_t priority;
            uint64_t runtime, deadline, period;
        } mine;
        if (syscall(SYS_sched_getattr, 0, &mine, sizeof mine, 0) == 0) {
            mine.runtime = 100000;
            syscall(SYS_sched_setattr, 0, &mine, 0);
        }
    }
    """
    void take_short_turns() nogil

cdef extern from "<poll.h>" nogil:
    struct pollfd:
        int fd
        short events
    enum:
        POLLIN
    int poll(pollfd *files, unsigned long count, int timeout_ms)

cdef extern from "<unistd.h>" nogil:
    int c_close "close"(int fd)
    ssize_t c_read "read"(int fd, void *to, size_t size)
    ssize_t c_write "write"(int fd, const void *at, size_t size)


cdef enum:
    BATCH_BYTES_MAX = 8 << 20   # bounds how long the first of a batch waits for the last
    IDLE_MS = 100               # without a batch: then there is time for zeros.  Longer than an election, which they delay
    LOOK_MS = 1000              # between two looks at whether there should be more, or fewer

    OP_APPEND = 1
    OP_CUT = 2
    OP_DROP = 3
    OP_CLOSE = 4


cdef struct op_t:
    op_t *next
    int kind
    # OP_APPEND
    Py_buffer payload
    uint64_t segment            # where it went
    uint64_t offset
    # OP_CUT, OP_DROP: these segments go, in order
    uint64_t *removed
    size_t removed_count
    # OP_CUT: then the log goes on from `end`, in segment target at target_offset; in a new one if target is 0
    uint64_t target
    uint64_t target_offset
    end_t end


cdef struct thread_t:
    pthread_mutex_t lock
    # Counts how often the queue was filled: once for each time that the thread takes it.  (Who wakes up from a condition leaves
    # the lock by a system call, before it writes.)
    sem_t filled
    op_t *queue_first           # handed over, not yet taken by the thread
    op_t *queue_last
    op_t *done_first            # finished, not yet taken by the engine
    op_t *done_last
    uint64_t syncs              # of batches, since the start
    uint64_t sync_ns            # how long the last one took
    failure_t failed            # what ended the thread
    bint is_awaited             # what is done is to be announced at once
    bint is_announced           # ... and was, since take()
    # Not under the lock.
    ack_t *acks                 # NULL: nobody is told but the engine
    int event_fd
    tail_t tail


cdef void *thread_main(void *argument) noexcept nogil:
    cdef sigset_t signals
    sigfillset(&signals)        # signals are for Python's main thread
    pthread_sigmask(SIG_SETMASK, &signals, NULL)
    take_short_turns()
    with gil:       # once: Python then knows this thread, and each acknowledgement inside TLS is spared it
        with nogil:
            thread_run(<thread_t *>argument)
    return NULL


cdef void thread_run(thread_t *t) noexcept nogil:
    """Until OP_CLOSE is done, or an error."""
    cdef op_t *op = NULL
    cdef op_t *last
    cdef op_t *following
    cdef int kind
    while True:
        if op == NULL:
            if wait_filled(t) != 0:
                give_up(t, NULL)
                return
            pthread_mutex_lock(&t.lock)
            op = t.queue_first
            t.queue_first = t.queue_last = NULL
            pthread_mutex_unlock(&t.lock)
            FZ_ASSERT(op != NULL)
        kind = op.kind
        last = execute(&t.tail, op)
        if last == NULL:
            give_up(t, op)
            return
        following = last.next
        finish(t, op, last)
        if kind == OP_CLOSE:
            FZ_ASSERT(following == NULL)
            return
        op = following


cdef int wait_filled(thread_t *t) noexcept nogil:
    """Returns when the queue was filled, and uses the time for what the next batches need; -1: that failed."""
    cdef long wait_ms = IDLE_MS
    cdef timespec until
    cdef int more
    while True:
        # The clock that sem_timedwait() knows; when somebody sets it, this takes longer, or less.
        clock_gettime(CLOCK_REALTIME, &until)
        until.tv_nsec += wait_ms * 1000000
        until.tv_sec += until.tv_nsec // 1000000000
        until.tv_nsec %= 1000000000
        if sem_timedwait(&t.filled, &until) == 0:
            return 0
        if errno != ETIMEDOUT:
            FZ_ASSERT(errno == EINTR)
            continue
        more = tail_tend(&t.tail)
        if more < 0:
            return -1
        wait_ms = 0 if more else LOOK_MS


cdef op_t *execute(tail_t *tail, op_t *op) noexcept nogil:
    """Does op, and the appends behind it that go into the same batch.  The last one done, or NULL: it failed."""
    if op.kind == OP_APPEND:
        return write_batch(tail, op)
    if op.kind == OP_CLOSE:
        return op if tail_close(tail) == 0 else NULL
    if op.kind == OP_CUT:
        tail_leave(tail)
    if tail_remove(tail, op.removed, op.removed_count, op.kind == OP_DROP) != 0:
        return NULL
    if op.kind == OP_CUT and tail_go_on(tail, op.target, op.target_offset, &op.end) != 0:
        return NULL
    return op


cdef op_t *write_batch(tail_t *tail, op_t *first) noexcept nogil:
    cdef block_t block          # a copy of the head: a peer's message need not be aligned
    cdef op_t *op = first
    cdef op_t *last = NULL
    cdef end_t end
    cdef uint64_t size = 0, offset, block_size
    cdef int count = 0
    if tail_prepare(tail, <uint64_t>first.payload.len) != 0:
        return NULL
    end = tail.end
    offset = tail.offset + MARK_SIZE
    while op != NULL and op.kind == OP_APPEND and count < BATCH_BLOCKS_MAX:
        memcpy(&block, op.payload.buf, sizeof(block_t))
        block_size = <uint64_t>op.payload.len
        if count and (size + block_size > BATCH_BYTES_MAX or tail_place(tail, offset + block_size) > tail.segment_bytes_max):
            break
        FZ_ASSERT(block.magic == BLOCK_MAGIC and block.size == block_size)
        FZ_ASSERT(block.first_index == end.last_index + 1)
        FZ_ASSERT(block.first_zxid > end.last_zxid)
        FZ_ASSERT(block.previous == end.last_checksum)
        end.last_index += block.count
        end.last_zxid = block.first_zxid + block.count - 1
        end.last_time_ms = block.time_ms
        end.last_checksum = block.checksum
        op.segment = tail.segment
        op.offset = offset
        count += 1
        tail.parts[count].iov_base = op.payload.buf
        tail.parts[count].iov_len = block_size
        size += block_size
        offset += block_size
        last = op
        op = op.next
    return last if tail_append(tail, count, size, &end) == 0 else NULL


cdef void finish(thread_t *t, op_t *first, op_t *last) noexcept nogil:
    """Puts operations first..last on the done list, and tells another node, if the engine has prepared that, or the engine."""
    cdef bint is_batch = first.kind == OP_APPEND
    last.next = NULL
    pthread_mutex_lock(&t.lock)
    if t.done_last != NULL:
        t.done_last.next = first
    else:
        t.done_first = first
    t.done_last = last
    t.syncs += is_batch
    t.sync_ns = t.tail.sync_ns
    pthread_mutex_unlock(&t.lock)
    # Not before: the engine that was waiting then finds on the list whatever the leader was told.
    if is_batch and t.acks != NULL and ack_send(t.acks, t.tail.end.last_index):
        return
    pthread_mutex_lock(&t.lock)
    if t.is_awaited and t.done_first != NULL:
        announce(t)
    pthread_mutex_unlock(&t.lock)


cdef void give_up(thread_t *t, op_t *first) noexcept nogil:
    """Keeps the error.  What was not done, if anything, goes back before the queue, where nobody takes it until all is freed."""
    cdef op_t *last = first
    while last != NULL and last.next != NULL:
        last = last.next
    pthread_mutex_lock(&t.lock)
    t.failed = t.tail.failed
    FZ_ASSERT(t.failed.code != 0)
    if last != NULL:
        last.next = t.queue_first
        t.queue_first = first
        if t.queue_last == NULL:
            t.queue_last = last
    announce(t)
    pthread_mutex_unlock(&t.lock)


cdef void announce(thread_t *t) noexcept nogil:
    """Writes to the eventfd, under the lock.  Nobody reads it but wait(): who waits for it otherwise is woken by each write."""
    cdef uint64_t one = 1
    t.is_announced = True
    while c_write(t.event_fd, &one, 8) < 0 and errno == EINTR:
        pass


cdef void ops_free(op_t *op) noexcept:
    cdef op_t *following
    while op != NULL:
        following = op.next
        if op.kind == OP_APPEND:
            PyBuffer_Release(&op.payload)
        free(op.removed)
        free(op)
        op = following


cdef op_t *op_new(int kind) except NULL:
    cdef op_t *op = <op_t *>calloc(1, sizeof(op_t))
    if op == NULL:
        raise MemoryError
    op.kind = kind
    return op


cdef int read_end(end_t *into, tuple end) except -1:
    """(last_index, last_zxid, last_time_ms, last_checksum)"""
    into.last_index, into.last_zxid, into.last_time_ms, into.last_checksum = end
    return 0


@cython.final
cdef class Appender:
    """The door to one log thread.  Raises OSError if the directory or the segment cannot be opened.

    segment 0 says that there is no segment yet.  end is (last_index, last_zxid, last_time_ms, last_checksum)."""
    cdef thread_t t
    cdef pthread_t thread
    cdef bint is_running                # the thread was started and not joined
    cdef bint is_closing
    cdef str directory
    cdef AckSender acks
    cdef object __weakref__
    cdef readonly int fd                # an eventfd: written to when take() has something to say

    def __cinit__(self, str directory, uint64_t segment, uint64_t offset, uint64_t file_size, tuple end,
                  uint64_t segment_bytes_max, AckSender acks=None):
        cdef bytes path
        cdef int code
        self.t.event_fd = self.fd = self.t.tail.fd = self.t.tail.directory_fd = -1
        self.directory = directory
        self.acks = acks
        self.t.acks = &acks.ack if acks is not None else NULL
        pthread_mutex_init(&self.t.lock, NULL)
        sem_init(&self.t.filled, 0, 0)
        path = directory.encode()
        code = tail_open(&self.t.tail, path, segment, segment_bytes_max)
        if code != 0:
            raise OSError(code, "cannot open the end of the log", f"{directory}/log.{segment:016x}")
        self.t.tail.offset = offset
        self.t.tail.file_size = file_size
        self.t.tail.written_to = file_size
        read_end(&self.t.tail.end, end)
        self.t.is_awaited = True
        self.fd = self.t.event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)
        if self.fd < 0:
            raise OSError(errno, "cannot make an eventfd")
        code = pthread_create(&self.thread, NULL, thread_main, &self.t)
        if code != 0:
            raise OSError(code, "cannot start the log thread")
        self.is_running = True
        _made.add(self)

    def __dealloc__(self):
        if self.is_running:
            self.close()
        ops_free(self.t.done_first)
        ops_free(self.t.queue_first)
        tail_free(&self.t.tail)
        if self.t.event_fd >= 0:
            c_close(self.t.event_fd)
        sem_destroy(&self.t.filled)
        pthread_mutex_destroy(&self.t.lock)

    cdef int _submit(self, op_t *first) except -1:
        """Hands operations over, all at once; never waits for the disk."""
        cdef op_t *last = first
        cdef bint was_empty
        if self.is_closing:
            ops_free(first)
            raise ValueError("the log writer is closed")
        while last.next != NULL:
            last = last.next
        pthread_mutex_lock(&self.t.lock)
        was_empty = self.t.queue_last == NULL
        if was_empty:
            self.t.queue_first = first
        else:
            self.t.queue_last.next = first
        self.t.queue_last = last
        pthread_mutex_unlock(&self.t.lock)
        if was_empty:
            sem_post(&self.t.filled)            # not before: it would wake up to a lock that is taken
        return 0

    def append(self, payloads not None):
        """Queues blocks, which the caller has checked.  Their bytes are lent until take() has told of them."""
        cdef op_t *first = NULL
        cdef op_t *last = NULL
        cdef op_t *op
        try:
            for payload in payloads:
                op = op_append(payload)
                if last != NULL:
                    last.next = op
                else:
                    first = op
                last = op
        except BaseException:
            ops_free(first)
            raise
        if first != NULL:
            self._submit(first)

    def cut(self, removed not None, uint64_t target, uint64_t target_offset, tuple end not None):
        """Queues: remove these segments in order, end segment `target` at target_offset, go on from `end`.

        With target 0 the log goes on in a new segment."""
        cdef op_t *op = op_removal(OP_CUT, removed)
        op.target = target
        op.target_offset = target_offset
        try:
            read_end(&op.end, end)
        except BaseException:
            ops_free(op)
            raise
        self._submit(op)

    def drop(self, removed not None):
        """Queues: remove these segments in order.  The last one is not among them."""
        cdef op_t *op = op_removal(OP_DROP, removed)
        self._submit(op)

    def take(self):
        """What was finished since the last call, in order, and (batches synced so far, nanoseconds of the last sync).

        An append gives (segment, offset), a cut or a drop None.  Nothing was finished, and nothing failed: None."""
        cdef op_t *first
        cdef op_t *op
        cdef uint64_t syncs, sync_ns
        pthread_mutex_lock(&self.t.lock)
        if self.t.done_first == NULL and not self.t.is_announced:
            pthread_mutex_unlock(&self.t.lock)
            return None
        self.t.is_announced = False
        first = self.t.done_first
        self.t.done_first = self.t.done_last = NULL
        syncs = self.t.syncs
        sync_ns = self.t.sync_ns
        pthread_mutex_unlock(&self.t.lock)
        finished = []
        try:
            op = first
            while op != NULL:
                if op.kind == OP_APPEND:
                    finished.append((op.segment, op.offset))
                elif op.kind != OP_CLOSE:
                    finished.append(None)
                op = op.next
        finally:
            ops_free(first)
        return finished, syncs, sync_ns

    def set_awaited(self, bint is_awaited):
        """Whether fd is to be written to as soon as something is done; else an error alone does that."""
        pthread_mutex_lock(&self.t.lock)
        self.t.is_awaited = is_awaited
        if is_awaited and self.t.done_first != NULL and not self.t.is_announced:
            announce(&self.t)
        pthread_mutex_unlock(&self.t.lock)

    @property
    def lacks_room(self):
        """Whether the disk is full, and what was queued waits for room."""
        return self.t.tail.lacks_room != 0

    def keep_free(self, uint64_t size):
        """So much of the disk is not for blocks, which wait rather than take it."""
        self.t.tail.kept_free = size

    def reuse_files(self):
        """From now on new segments are of version 2, and their files are written over when they are needed no more."""
        self.t.tail.may_reuse = 1

    def save_room(self, bint is_thrifty):
        """Whether the disk is short of room, so that it gets back the files that are free, or hold zeros."""
        self.t.tail.is_thrifty = is_thrifty

    def find_directory(self):
        """New segments go into the directory that has the name now, if there is one.  Raises OSError."""
        cdef bytes path = self.directory.encode()
        cdef int code = tail_find_directory(&self.t.tail, path)
        if code != 0:
            raise OSError(code, "cannot open the directory of the log", self.directory)

    def hurry(self):
        """From now on a full disk is a failure: nobody is going to wait."""
        self.t.tail.is_hasty = 1

    def wait(self):
        """Returns when take() or error has something new to say, and perhaps before."""
        cdef pollfd waited
        cdef uint64_t count
        waited.fd = self.fd
        waited.events = POLLIN
        with nogil:
            while poll(&waited, 1, -1) < 0 and errno == EINTR:
                pass
            while c_read(self.fd, &count, 8) < 0 and errno == EINTR:
                pass

    @property
    def error(self):
        """None, or what ended the thread: (errno, file, offset, what it was doing)."""
        cdef failure_t failed
        pthread_mutex_lock(&self.t.lock)
        failed = self.t.failed
        pthread_mutex_unlock(&self.t.lock)
        if failed.code == 0:
            return None
        file = f"{self.directory}/log.{failed.segment:016x}" if failed.segment else self.directory
        return failed.code, file, failed.offset, failed.what.decode()

    def close(self):
        """Waits until all that was queued is on the disk, seals the log and ends the thread; harmless when repeated."""
        if not self.is_running:
            return
        self._submit(op_new(OP_CLOSE))
        self.is_closing = True
        self.is_running = False
        with nogil:
            pthread_join(self.thread, NULL)


_made = WeakSet()
os.register_at_fork(after_in_child=_made.clear)     # their threads are not there


@atexit.register
def _close_all():
    """Later a thread that asks for the GIL stands still for ever, and so would who waits for its end."""
    for appender in list(_made):
        appender.close()


cdef op_t *op_append(payload) except NULL:
    cdef op_t *op = op_new(OP_APPEND)
    try:
        PyObject_GetBuffer(payload, &op.payload, PyBUF_SIMPLE)
    except BaseException:
        free(op)
        raise
    return op


cdef op_t *op_removal(int kind, removed) except NULL:
    cdef op_t *op = op_new(kind)
    cdef size_t i
    op.removed_count = len(removed)
    op.removed = <uint64_t *>calloc(op.removed_count + 1, sizeof(uint64_t))
    try:
        if op.removed == NULL:
            raise MemoryError
        for i in range(op.removed_count):
            op.removed[i] = removed[i]
    except BaseException:
        ops_free(op)
        raise
    return op
