"""One end of a connection in ZeroMQ's protocol; what it does stands in _zmtp.pyx."""

from fastzk._core.memory.layout cimport buffer_t
from fastzk.transport._tls cimport TlsEnd
from fastzk.transport._waiter cimport Waiter
from libc.stdint cimport uint8_t


cdef enum:
    READ_BYTES = 128 << 10      # asked of the kernel at a time, unless a frame under way needs more
    KEPT_BYTES = 4 << 20        # a buffer that has grown larger is given back when it is empty
    PART_BYTES = 64             # what a part costs besides its bytes
    SMALL_BYTES = 4 << 10       # the same of who may not send much; a PING is passed over when more than that waits to leave
    SEALED_BYTES = 256 << 10    # encrypted at a time: a usual block leaves in one piece, and wakes the other side once

    GREETING_BYTES = 64
    FRAME_MORE = 1
    FRAME_LONG = 2
    FRAME_COMMAND = 4


cdef class Connection:
    cdef readonly int fd        # -1 once it is closed
    cdef readonly bint is_ready     # both sides have said so: messages may be sent, until there is a fault
    cdef readonly str fault     # why it is over, None before
    cdef public int node_id     # whom this end has called; 0: it was called
    cdef readonly bint is_mistaken  # it is over since another node than that one listens there
    cdef public bint is_known   # it is one of the ensemble's
    cdef readonly bint is_held  # a message is under way that is larger than the other side may send: trust() or refuse()
    cdef readonly bint is_refused   # it is over since one side does not take the other for who it should be
    cdef readonly bint is_outdated      # the other side wants another connection in place of this one
    cdef readonly bint wants_room       # the kernel has taken no more: the rest waits
    cdef readonly unsigned long long sent_bytes
    # For its owner (peer_links.py).
    cdef public str address     # of the other side's host
    cdef public long long speaks_for    # the node whose words are taken from here; 0: that is not judged yet
    cdef public object credentials      # that this end has shown
    cdef public double over_s   # when an outdated one is cut off; 0: it is not outdated
    cdef Waiter waiter
    cdef size_t message_bytes_max
    cdef size_t taken_bytes_max     # of a message that arrives; less than the former until trust()
    cdef bytes ready            # what this end says of itself
    cdef TlsEnd tls             # None: in the clear
    cdef str clear_refusal      # why nobody may speak in the clear; None: who begins so may
    cdef bint has_heard
    cdef bytes sealed           # what is to go over the wire, and how much of it has
    cdef size_t sealed_sent
    cdef bint is_greeted
    cdef unsigned int reads
    cdef buffer_t got           # read, and not yet a whole frame
    cdef buffer_t out           # to be written
    cdef size_t need            # bytes of the frame under way
    cdef list parts             # of the message under way
    cdef size_t parts_bytes

    cpdef bint send(self, bytes head, parts) except -1
    cpdef list receive(self)
    cdef bint has_room(self) noexcept
    cpdef size_t held_bytes(self) noexcept
    cdef void greet(self) noexcept
    cdef int flush(self) except -1
    cdef int seal_more(self) except -1
    cdef void put(self, int flags, const void *at, size_t size) noexcept
    cdef void put_head(self, int flags, size_t size) noexcept
    cdef int send_last(self, const char *at, size_t size) except -1
    cdef bint is_trusted(self) noexcept
    cdef int read_more(self, list messages) except -1
    cdef size_t read(self, char *at, size_t size) except? 0
    cdef int read_sealed(self, size_t size) except -1
    cdef int take_sealed(self, const char *at, size_t size) except -1
    cdef int take_first(self, uint8_t first) except -1
    cdef bint take_greeting(self) except -1
    cdef bint take_frame(self, list messages) except -1
    cdef int take_command(self, const char *at, size_t size) except -1
    cdef int take_ready(self, bytes properties) except -1
    cdef int fail(self, str why) except -1
