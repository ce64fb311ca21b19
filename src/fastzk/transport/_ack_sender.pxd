"""A follower's acknowledgement that its log thread sends while the engine waits.

An engine that its disk wakes up only to tell the leader is two more system calls and a turn on the way of each write.  So before it
waits the engine prepares what it would say, and takes that back before it does anything else:

    engine        prepare() | waits                              | take_back(), its turn
    log thread              | a batch is synced: ack_send()      | a batch is synced: wakes the engine

What leaves is what the engine would have said if it had been woken: nothing else has happened meanwhile.
A leader tells a follower of its own disk in the same way (node/engine/commit_notices.py).

Rule: `lock` is the engine's but while it waits.  The log thread only tries it, and never waits for the engine.  Who has it has
what all messages of a link need: the connection, its buffer, the number of the next one.
Rule: inside TLS the log thread takes the GIL while it has the lock, so nobody waits for the lock with the GIL."""

from cpython.pythread cimport PyThread_type_lock
from fastzk._core.memory.layout cimport buffer_t
from fastzk.transport._zmtp cimport Connection
from libc.stdint cimport uint64_t


cdef enum:
    MESSAGE_BYTES_MAX = 256


cdef struct ack_t:
    PyThread_type_lock lock
    int fd                      # of the connection with the leader
    void *sealed_by             # the connection itself, which encrypts by Python's ssl; NULL in the clear
    buffer_t *out               # what it has not sent yet: nothing, when this is prepared
    char[MESSAGE_BYTES_MAX] message     # its frames
    size_t size
    size_t sequence_at          # where in it the link's number stands, and the index
    size_t index_at
    uint64_t index_max          # the leader is known to have the same log so far
    uint64_t told_index         # where the log on the disk ended when it was sent last
    uint64_t count              # how often it was sent
    bint is_enough              # the engine has nothing else to do about a sync


# Tells that the log is synced up to an index.  False: not now, not all of it has left, or there is more to do: it is the engine's.
cdef bint ack_send(ack_t *ack, uint64_t synced_index) noexcept nogil


cdef class AckSender:
    cdef ack_t ack
    cdef Connection connection  # kept alive while the log thread may use it
    cdef readonly uint64_t told_index

    cpdef bint prepare(self, Connection connection, bytes head, bytes reply, size_t index_at, bint is_enough=*) except -1
    cpdef uint64_t take_back(self) except? 0
