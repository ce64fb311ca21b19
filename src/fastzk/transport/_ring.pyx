"""One direction of talk between two processes of a node; see _ring.pxd."""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from fastzk._core.memory.layout cimport FZ_ASSERT, buffer_append, buffer_begin, buffer_clear, buffer_free, buffer_live, padded8
from fastzk.transport._linux cimport write
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcpy


cdef extern from "<sys/mman.h>" nogil:
    enum:
        MADV_REMOVE
    int madvise(void *at, size_t size, int advice)

cdef extern from "atomics.h" nogil:
    uint64_t peek64(const uint64_t *at)
    uint64_t peek64_acquire(const uint64_t *at)
    void poke64(uint64_t *at, uint64_t value)
    void poke64_release(uint64_t *at, uint64_t value)
    void fence_full()

BYTES = RING_BYTES


cdef inline void wake(int fd) noexcept nogil:
    cdef uint64_t one = 1
    cdef ssize_t _written = write(fd, &one, sizeof(one))


@cython.final
cdef class Ring:
    """One side's view of a ring; `memory` is BYTES long and zero at first, the eventfds are those the sides wait for."""

    def __cinit__(self, char[::1] memory not None, *, int reader_fd, int writer_fd):
        if memory.shape[0] < RING_BYTES or <size_t>&memory[0] % 64:
            raise ValueError(f"a ring needs {RING_BYTES} bytes at a multiple of 64")
        self._memory = memory
        self.ring = <ring_t *>&memory[0]
        self.reader_fd = reader_fd
        self.writer_fd = writer_fd
        self.left = []
        self.calls_to_shrink = 2        # a writer before this one may have gone far

    def __dealloc__(self):
        buffer_free(&self.parts)

    # ---- for Python

    cpdef list receive(self, int messages_max):
        """The messages that have arrived, at most so many."""
        cdef list messages = []
        cdef const char *at
        cdef size_t size = 0
        while len(messages) < messages_max:
            at = self.take(&size)
            if at == NULL:
                break
            messages.append(PyBytes_FromStringAndSize(at, size))
        return messages

    def discard(self) -> None:
        """A new reader's first act: what its predecessor has left is not for it."""
        self.held = 0
        poke64_release(&self.ring.taken, peek64_acquire(&self.ring.written))
        poke64(&self.ring.sleep, SLEEP_NOT)

    cpdef size_t send(self, bytes head, bytes body, bint can_wait=False) except? 0:
        """Sends a message of any size, which has a head; a patient reader is not woken for one that can wait.  What finds no room
        is kept and goes with the next call or flush(); gives its bytes."""
        cdef uint32_t flags = RECORD_CAN_WAIT if can_wait else 0
        cdef size_t head_size = len(head), size = len(body)
        cdef bint is_one = not self.left and head_size + size <= RECORD_BYTES_MAX
        if is_one and self.put(PyBytes_AS_STRING(head), head_size, PyBytes_AS_STRING(body), size, flags):
            return 0
        self.left.append([head, body, 0, flags])
        return self.flush()

    cpdef size_t flush(self) except? 0:
        """Sends what was kept, as far as there is room; gives the bytes that are left."""
        while self.left and self.put_all(self.left[0]):
            del self.left[0]
        return sum([len(head) + len(body) - gone for head, body, gone, _ in self.left]) if self.left else 0

    cpdef bint is_left_alone(self) noexcept nogil:
        return peek64(&self.ring.sleep) == SLEEP_PATIENT

    cpdef bint is_drained(self) noexcept nogil:
        return not self.held and self.is_empty()

    def forget(self) -> None:
        """Drops what was kept: its reader is gone."""
        self.left.clear()

    def tend(self) -> None:
        """The writer's, about once a second: gives back the memory of a burst when none has come since the last call.

        A reader that has taken all looks at no record until the writer has written another one."""
        if self.calls_to_shrink > 1:
            self.calls_to_shrink -= 1
        elif self.calls_to_shrink and peek64_acquire(&self.ring.taken) == self.ring.written:
            self.calls_to_shrink = 0
            madvise(<char *>self.ring + KEPT_BYTES, RING_BYTES - KEPT_BYTES, MADV_REMOVE)  # if refused, all stays as it is

    # ---- the writer

    cdef bint put_all(self, list message) except -1:
        """True when all of it has left; else the message is what is left."""
        cdef bytes head, body = message[1]
        cdef size_t head_size, part, gone = message[2], size = PyBytes_GET_SIZE(body)
        cdef uint32_t flags = RECORD_HAS_MORE
        while flags & RECORD_HAS_MORE:
            head = message[0]
            head_size = PyBytes_GET_SIZE(head)
            part = min(size - gone, RECORD_BYTES_MAX - head_size)
            flags = message[3]
            flags |= (0 if head_size else RECORD_GOES_ON) | (RECORD_HAS_MORE if gone + part < size else 0)
            if not self.put(PyBytes_AS_STRING(head), head_size, PyBytes_AS_STRING(body) + gone, part, flags):
                return False
            gone += part
            message[0], message[2] = b"", gone
        return True

    cdef bint put(self, const void *head, size_t head_size, const void *body, size_t size, uint32_t flags) noexcept nogil:
        if not self.put_quietly(head, head_size, body, size, flags):
            return False
        self.wake_reader(flags & RECORD_CAN_WAIT)
        return True

    cdef bint put_quietly(self, const void *head, size_t head_size, const void *body, size_t size, uint32_t flags) noexcept nogil:
        cdef uint64_t written = self.ring.written
        cdef uint64_t place = written % CAPACITY
        cdef uint64_t need = padded8(sizeof(record_t) + head_size + size)
        cdef uint64_t gap = 0
        cdef uint64_t taken = peek64_acquire(&self.ring.taken)
        cdef record_t *record
        FZ_ASSERT(head_size + size <= RECORD_BYTES_MAX)
        # Until the reader has passed the gap there is only as much room as lies before it.
        if place + need > CAPACITY or (taken == written and place >= WARM_BYTES and place >= min(8 * need, need + CAPACITY // 8)):
            gap = CAPACITY - place
        if written + gap + need - taken > CAPACITY:
            poke64(&self.ring.wants_room, 1)
            fence_full()
            if written + gap + need - peek64_acquire(&self.ring.taken) > CAPACITY:
                return False
        if gap:
            (<record_t *>(self.ring.data + place)).flags = RECORD_IS_GAP
            place = 0
        if sizeof(ring_t) + place + need > KEPT_BYTES:
            self.calls_to_shrink = 2
        record = <record_t *>(self.ring.data + place)
        record.size = <uint32_t>(head_size + size)
        record.flags = flags
        if head_size:
            memcpy(record.bytes, head, head_size)
        if size:
            memcpy(record.bytes + head_size, body, size)
        poke64_release(&self.ring.written, written + gap + need)
        return True

    cdef void wake_reader(self, bint can_wait) noexcept nogil:
        cdef uint64_t sleep
        fence_full()
        sleep = peek64(&self.ring.sleep)
        if sleep == SLEEP_LIGHT or (sleep and (not can_wait or self.ring.written - peek64(&self.ring.taken) > PATIENCE_BYTES)):
            poke64(&self.ring.sleep, SLEEP_NOT)
            wake(self.reader_fd)

    # ---- the reader

    cdef const char *take(self, size_t *size) noexcept nogil:
        cdef const record_t *record
        cdef uint64_t place
        while True:
            if self.held:
                self.release(self.held)
            if self.is_empty():
                return NULL
            place = self.ring.taken % CAPACITY
            record = <const record_t *>(self.ring.data + place)
            if record.flags & RECORD_IS_GAP:
                self.held = CAPACITY - place
                continue
            FZ_ASSERT(record.size <= RECORD_BYTES_MAX and place + record.size < CAPACITY)
            self.held = padded8(sizeof(record_t) + record.size)
            if not record.flags & RECORD_GOES_ON:
                self.is_collecting = False          # who began a message and did not end it is gone
                if not record.flags & RECORD_HAS_MORE:
                    size[0] = record.size
                    return record.bytes
                buffer_clear(&self.parts)
                self.is_collecting = True
            if not self.is_collecting:
                continue
            buffer_append(&self.parts, record.bytes, record.size)
            if not record.flags & RECORD_HAS_MORE:
                self.is_collecting = False
                size[0] = buffer_live(&self.parts)
                return buffer_begin(&self.parts)

    cdef void release(self, uint64_t size) noexcept nogil:
        """Gives a record's room back."""
        self.held = 0
        poke64_release(&self.ring.taken, self.ring.taken + size)
        fence_full()
        if peek64(&self.ring.wants_room):
            poke64(&self.ring.wants_room, 0)
            wake(self.writer_fd)

    cdef bint is_empty(self) noexcept nogil:
        """True when all messages were taken; the last of them may still be held."""
        return peek64_acquire(&self.ring.written) == self.ring.taken + self.held

    cpdef bint may_sleep(self, bint is_patient=False) noexcept nogil:
        if self.held:
            self.release(self.held)
        poke64(&self.ring.sleep, SLEEP_PATIENT if is_patient else SLEEP_LIGHT)
        fence_full()
        if self.is_empty():
            return True
        poke64(&self.ring.sleep, SLEEP_NOT)
        return False

    cpdef void wake_up(self) noexcept nogil:
        poke64(&self.ring.sleep, SLEEP_NOT)
