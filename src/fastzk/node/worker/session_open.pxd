"""How a connection comes in: with a certificate, with a four-letter word, with a new session or one it had."""

from fastzk.node.worker.connection cimport connection_t
from fastzk.node.worker.handshake cimport handshake_t
from fastzk._core.memory.layout cimport buffer_t, item_t
from fastzk.node.worker.connection_table cimport Slots
from libc.stdint cimport int32_t, uint64_t


# Vectors of Id: makes one, and whether two have somebody in common; an Id without a name is anybody of its scheme.
cdef int ids_put(buffer_t *out, list ids) except -1
cdef bint ids_meet(const buffer_t *ids, const buffer_t *wanted) noexcept nogil


cdef class SessionOpen(Slots):
    cdef buffer_t super_users   # vector of Id: the certificates that may do everything
    cdef uint64_t ahead[2]      # the zxid of the last client that had seen more than is here: since take_ahead(), and before
    cdef bint has_session(self, uint64_t session_id) noexcept nogil
    cdef uint64_t make_session_id(self) noexcept nogil
    # Each looks at what stands first in a NEW connection's input.
    cdef bint first_bytes(self, connection_t *c, int32_t slot, const char *data) noexcept nogil
    # It has shown inside TLS who it is, a vector of Id; from then on it is a connection like any other.
    cdef void let_in(self, int32_t slot, const char *ids, size_t size) noexcept nogil
    cdef bint handshake(self, connection_t *c, int32_t slot, const char *frame, size_t size) noexcept nogil
    # A session that only this worker knows, and its way into the log.
    cdef bint begin_local(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil
    cdef void upgrade(self, connection_t *c, int32_t slot) noexcept nogil
    # The result of a create or attach.
    cdef void take_established(self, connection_t *c, int32_t slot, const item_t *item, const char *body) noexcept nogil

    cdef void establish_again(self, connection_t *c, int32_t slot) noexcept nogil
    cdef uint64_t known_zxid(self) noexcept nogil

    # Whether the client is sent to another node (placement.pxd), and was told so.
    cdef bint sends_on(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil
    cdef bint was_local(self, uint64_t session_id) noexcept nogil
    cdef void begin_session(self, connection_t *c, int32_t slot, const handshake_t *said) noexcept nogil
