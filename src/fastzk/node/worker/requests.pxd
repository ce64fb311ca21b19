"""The requests of a worker's connections: bytes in, reads answered, writes passed on, the rest kept until it can be taken."""

from fastzk.node.worker.connection cimport connection_t
from fastzk.node.worker.long_lists cimport long_list_t
from fastzk.node.worker.watch_requests cimport WatchRequests
from fastzk._core.tree.reads cimport read_t
from libc.stdint cimport int32_t, uint64_t


cdef class Requests(WatchRequests):
    cdef long_list_t long_list

    # The transport's side.  now_ms is monotonic.
    cdef void take(self, int32_t slot, const char *data, size_t size, uint64_t now_ms) noexcept nogil  # bytes arrived
    cdef void on_message(self, int32_t slot, uint64_t now_ms) noexcept nogil     # the client has shown that it is there
    cdef void break_silence(self, connection_t *c, int32_t slot) noexcept nogil  # of one that has something in `input`
    cdef void sent(self, int32_t slot, size_t size) noexcept nogil         # so much of `output` has left
    # Who was stopped by too much output may go on: the transport says when, since it is another's turn after each sending.
    cdef bint may_go_on(self, const connection_t *c) noexcept nogil
    cdef void go_on_full(self, int32_t slot) noexcept nogil

    # What waited is looked at again.
    cdef void go_on(self, connection_t *c, int32_t slot) noexcept nogil
    cdef void feed_starved(self) noexcept nogil
    cdef void run_ready(self) noexcept nogil
    # Reads a page of a long list that somebody waits for; True when there are more.
    cdef bint list_on(self) noexcept nogil
    # What comes back from the engine.
    cdef void finish_read(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read, int32_t err, uint64_t zxid,
                          uint64_t handled, const char *answer, size_t size) noexcept nogil

    cdef size_t serve(self, connection_t *c, int32_t slot, const char *data, size_t size) noexcept nogil
    cdef bint request(self, connection_t *c, int32_t slot, const char *frame, size_t size, size_t behind) noexcept nogil
    cdef bint request_within(self, connection_t *c, int32_t slot, const char *frame, size_t size, size_t behind) noexcept nogil
    cdef bint seldom(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil
    cdef bint hand_over(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                        size_t size) noexcept nogil
    cdef bint sync(self, connection_t *c, int32_t slot, int32_t xid, const char *body, size_t size) noexcept nogil
    cdef bint read(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil
    cdef bint refuse(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, int32_t err) noexcept nogil
    cdef inline void read_in_place(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read) noexcept nogil
    cdef void wait_for_list(self, connection_t *c, int32_t slot) noexcept nogil
    cdef bint list_of(self, connection_t *c, int32_t slot) noexcept nogil
    cdef void note(self, connection_t *c, int32_t op, int32_t xid) noexcept nogil
    cdef bint write(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body, size_t size) noexcept nogil
    cdef bint write_parts(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                          size_t size) noexcept nogil
    cdef bint write_local(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                          size_t size) noexcept nogil
