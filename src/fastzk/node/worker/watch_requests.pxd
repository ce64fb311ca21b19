"""Requests that arm and remove watches, and whether the engine tells this worker the changes that fire them."""

from fastzk._core.tree.reads cimport read_t
from fastzk.node.worker.connection cimport connection_t
from fastzk.node.worker.credentials cimport Credentials
from libc.stdint cimport int32_t, uint32_t, uint64_t


cdef enum:
    CHANGES_TOLD = 0            # as to every worker at first
    CHANGES_UNTOLD = 1
    CHANGES_ASKED = 2

    ZXID_NONE = -1              # what the headers of replayed events and of refused operations show


cdef class WatchRequests(Credentials):
    cdef int changes            # CHANGES_*
    cdef bint was_watched       # since the last sweep there was a watch, or one may have been on its way
    cdef bint keeps_changes     # somebody else needs them

    # Before a request that may arm a watch is taken.  False: it must wait.
    cdef bint may_watch(self, connection_t *c, int32_t slot) noexcept nogil
    # With each sweep.  are_reads_left: some were taken and are not answered.
    cdef void tend_changes(self, bint are_reads_left) noexcept nogil
    cdef void say_of_changes(self, int32_t op) noexcept nogil

    # Arms a watch as of `zxid`.  False: it could not, and the connection has ended.
    cdef bint arm(self, connection_t *c, int32_t slot, const char *path, uint32_t size, int kind, uint64_t zxid,
                  uint64_t handled) noexcept nogil
    cdef void rewatch(self, connection_t *c, int32_t slot, int32_t xid, const read_t *read, uint64_t zxid, uint64_t handled,
                      const char *verdicts) noexcept nogil
    cdef void answer_watch(self, connection_t *c, int32_t slot, int32_t op, int32_t xid, const char *body,
                           size_t size) noexcept nogil
