"""See _ack_sender.pxd for what it is, its rules and how it works."""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from cpython.pythread cimport (
    NOWAIT_LOCK, WAIT_LOCK, PyThread_acquire_lock, PyThread_allocate_lock, PyThread_free_lock, PyThread_release_lock)
from fastzk._core.memory.layout cimport buffer_append, buffer_begin, buffer_consume, buffer_live
from fastzk.transport._linux cimport MSG_DONTWAIT, MSG_NOSIGNAL
from fastzk.transport._linux cimport send as send_some
from fastzk.transport._zmtp cimport FRAME_MORE
from libc.errno cimport EINTR, errno
from libc.string cimport memcpy


cdef bint ack_send(ack_t *ack, uint64_t synced_index) noexcept nogil:
    cdef uint64_t sequence, index
    cdef bint has_left, is_enough
    if not PyThread_acquire_lock(ack.lock, NOWAIT_LOCK):
        return False
    index = min(synced_index, ack.index_max)
    memcpy(ack.message + ack.index_at, &index, 8)
    buffer_append(ack.out, ack.message, ack.size)
    memcpy(&sequence, ack.message + ack.sequence_at, 8)
    sequence += 1
    memcpy(ack.message + ack.sequence_at, &sequence, 8)
    ack.count += 1
    has_left = send_clear(ack) if ack.sealed_by == NULL else send_sealed(ack)
    if has_left:
        ack.told_index = synced_index
    is_enough = has_left and ack.is_enough
    PyThread_release_lock(ack.lock)
    return is_enough


cdef bint send_clear(ack_t *ack) noexcept nogil:
    """Whether all of the connection's buffer has left."""
    cdef ssize_t count = 0
    while buffer_live(ack.out) and (count >= 0 or errno == EINTR):
        count = send_some(ack.fd, buffer_begin(ack.out), buffer_live(ack.out), MSG_DONTWAIT | MSG_NOSIGNAL)
        if count > 0:
            buffer_consume(ack.out, count)
    return not buffer_live(ack.out)


cdef bint send_sealed(ack_t *ack) noexcept with gil:
    """The same inside TLS."""
    cdef Connection connection = <Connection>ack.sealed_by
    connection.flush()
    return connection.has_room()


@cython.final
cdef class AckSender:
    """One engine's; `told_index` is where the log on the disk ended when it was last sent before take_back(), 0: it was not."""

    def __cinit__(self):
        self.ack.lock = PyThread_allocate_lock()
        if self.ack.lock == NULL:
            raise MemoryError
        PyThread_acquire_lock(self.ack.lock, WAIT_LOCK)

    def __dealloc__(self):
        if self.ack.lock != NULL:
            PyThread_free_lock(self.ack.lock)

    cpdef bint prepare(self, Connection connection, bytes head, bytes reply, size_t index_at, bint is_enough=True) except -1:
        """Lets the log thread send this message until take_back(); False when it could not leave at once.

        head: ends with the number of the next message on the link.  reply: has at index_at how far the leader's log is known to be
        like this node's; less of it is synced, perhaps.  is_enough: the engine need not be woken when it has left."""
        cdef ack_t *ack = &self.ack
        cdef size_t head_size = PyBytes_GET_SIZE(head), size = PyBytes_GET_SIZE(reply)
        if not connection.has_room():
            return False
        assert head_size < 256 and size < 256 and 4 + head_size + size <= MESSAGE_BYTES_MAX, "an acknowledgement is short"
        assert self.connection is None, "it is prepared already"
        ack.message[0], ack.message[1] = FRAME_MORE, <char>head_size
        memcpy(ack.message + 2, PyBytes_AS_STRING(head), head_size)
        ack.message[2 + head_size], ack.message[3 + head_size] = 0, <char>size
        memcpy(ack.message + 4 + head_size, PyBytes_AS_STRING(reply), size)
        ack.size = 4 + head_size + size
        ack.sequence_at = head_size - 6
        ack.index_at = 4 + head_size + index_at
        memcpy(&ack.index_max, ack.message + ack.index_at, 8)
        ack.told_index = ack.count = 0
        ack.is_enough = is_enough
        ack.fd, ack.out = connection.fd, &connection.out
        ack.sealed_by = <void *>connection if connection.tls is not None else NULL
        self.connection = connection
        PyThread_release_lock(ack.lock)
        return True

    cpdef uint64_t take_back(self) except? 0:
        """Ends that; waits while the log thread is sending.  How many messages have left, or are in the connection's buffer."""
        if self.connection is None:
            self.told_index = 0
            return 0
        if not PyThread_acquire_lock(self.ack.lock, NOWAIT_LOCK):
            with nogil:     # which the log thread may wait for
                PyThread_acquire_lock(self.ack.lock, WAIT_LOCK)
        self.connection = None
        self.told_index = self.ack.told_index
        return self.ack.count
