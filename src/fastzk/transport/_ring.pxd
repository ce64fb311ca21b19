"""One direction of talk between two processes of a node: a ring of records in memory that they share.

    written                      the writer's: bytes ever written       } a cache line each
    taken                        the reader's: bytes ever taken         }
    record ...                   u32 size, u32 RECORD_*, bytes, zeros up to a multiple of 8

A message is one record, or several when it is large.  Who has nothing to do says so here before it waits for its eventfd, and is
woken once; who is awake costs the other no system call.  A patient reader is not woken for what can wait, unless that piles up: it
finds it when it wakes up for something else.

Rule: `written` moves on when a record is complete, so a process that is killed leaves whole ones; a new reader begins with
discard(), and drops the rest of a message whose beginning it has not seen.
Rule: the eventfds are watched by edges and never read."""

from fastzk._core.memory.layout cimport buffer_t
from libc.stdint cimport uint32_t, uint64_t


cdef extern from *:
    """
    #include <stdint.h>
    typedef struct {
        uint64_t written;
        uint64_t wants_room;        /* the writer waits for some */
        char writers_line[48];
        uint64_t taken;
        uint64_t sleep;             /* whether the reader waits: SLEEP_* */
        char readers_line[48];
        char data[];
    } ring_t;
    typedef struct {
        uint32_t size;              /* of the bytes */
        uint32_t flags;             /* RECORD_* */
        char bytes[];
    } record_t;
    """
    ctypedef struct ring_t:
        uint64_t written
        uint64_t wants_room
        uint64_t taken
        uint64_t sleep
        char *data
    ctypedef struct record_t:
        uint32_t size
        uint32_t flags
        char *bytes


cdef enum:
    RECORD_HAS_MORE = 1         # the message goes on in the next record
    RECORD_GOES_ON = 2          # ... and has begun in an earlier one
    RECORD_IS_GAP = 4           # nothing: what follows stands at the beginning of the ring again
    RECORD_CAN_WAIT = 8         # a patient reader need not be woken for it

    PATIENCE_BYTES = 256 << 10  # of what can wait, before the reader is woken after all

    SLEEP_NOT = 0
    SLEEP_LIGHT = 1             # woken for everything
    SLEEP_PATIENT = 2           # not for what can wait

    CAPACITY = 4 << 20          # bytes of records
    RING_BYTES = CAPACITY + 4096    # from one ring to the next
    RECORD_BYTES_MAX = 3 << 19  # of one record: what a worker sends at once, which is 1 MiB or one request, and room
    WARM_BYTES = 64 << 10       # an empty ring that has come so far begins again where the caches know it
    KEPT_BYTES = 128 << 10      # of memory, while a ring needs no more


cdef class Ring:
    cdef object _memory
    cdef ring_t *ring
    cdef int reader_fd          # eventfds of the two sides
    cdef int writer_fd
    cdef uint64_t held          # bytes of the record that the last take() gave: still the reader's
    cdef buffer_t parts         # a message of several records
    cdef bint is_collecting     # ... which is not complete
    cdef list left              # [head, body, bytes that have left, flags] for which there was no room
    cdef int calls_to_shrink    # of tend(), until what lies behind KEPT_BYTES is given back; 0: it has been

    # The reader's.  The next message, valid until the next call; NULL when there is none.
    cdef const char *take(self, size_t *size) noexcept nogil
    cdef bint is_empty(self) noexcept nogil
    # Says that the reader is going to wait; False, and it must not, when something has come.
    cpdef bint may_sleep(self, bint is_patient=*) noexcept nogil
    cpdef void wake_up(self) noexcept nogil
    # The writer's.  One record; False when there is no room now: the writer is woken when there is.
    cdef bint put(self, const void *head, size_t head_size, const void *body, size_t size, uint32_t flags) noexcept nogil
    # The same in two steps, for records that belong together: a reader that is woken may take the writer's core at once.
    cdef bint put_quietly(self, const void *head, size_t head_size, const void *body, size_t size, uint32_t flags) noexcept nogil
    cdef void wake_reader(self, bint can_wait) noexcept nogil

    # Whether the reader sleeps, and is not to be woken for what can wait.
    cpdef bint is_left_alone(self) noexcept nogil
    # Whether the reader has had all, and holds nothing.
    cpdef bint is_drained(self) noexcept nogil
    cpdef list receive(self, int messages_max)
    cpdef size_t send(self, bytes head, bytes body, bint can_wait=*) except? 0
    cpdef size_t flush(self) except? 0
    cdef void release(self, uint64_t size) noexcept nogil
    cdef bint put_all(self, list message) except -1
