"""How many requests clients may send, as quotas say: those of one client, or those for one part of the tree.

    /zookeeper/quota/PATH/zookeeper_limits                           for PATH and all below it
    /zookeeper/quota/zookeeper/clients/SCHEME:ID/zookeeper_limits    of a client: ip:10.0.0.7, sasl:alice, digest:bob

    requestsPerSecond   a second's worth of them may come at once
    requestsUnderWay    writes that are not answered; of clients only

Theory of operation.  Each limit has a number, and each connection the set of those that are for its identities, as bits.  That is
found anew when the limits have changed, or the identities.  While there is no limit no request looks at any of this.

Rule: each worker of each node counts for itself.
Rule: none holds for the super user, who must be able to copy the tree, and to lift a limit."""

from fastzk._core.memory.arena cimport arena_t
from fastzk._core.memory.layout cimport buffer_t
from fastzk._core.tree.acl cimport caller_t
from fastzk.node.worker.connection cimport connection_t
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t


cdef enum:
    LIMITS_MAX = 64             # more are not heeded: each is looked at for each request


ctypedef struct limit_t:
    char *name                  # the path, or scheme:id; NULL: nobody has this number
    uint32_t size
    int64_t per_second          # -1: any number, here and below
    int64_t under_way_max
    int64_t under_way
    int64_t left                # thousandths of requests that may come now
    uint64_t filled_ms          # when that was last made more


ctypedef struct limits_t:
    uint32_t count
    uint32_t version            # goes up with each change
    bint is_short               # one has found no room
    uint32_t version_of_all     # when all were taken up last
    uint64_t of_clients         # those that are
    limit_t *limits             # LIMITS_MAX of them, once there was one


# Takes up the limits of the quota at this path, which has changed or is gone.  False: there is no room for them.
cdef bint limits_heed(limits_t *l, arena_t *a, const char *path, uint32_t size, buffer_t *scratch) noexcept nogil
cdef void limits_free(limits_t *l) noexcept nogil
# The limits that a request is for.
cdef uint64_t limits_of(limits_t *l, connection_t *c, int32_t op, const char *body, size_t size) noexcept nogil
# Whether one more may come now.
cdef bint limits_permit(limits_t *l, uint64_t which, bint is_write, uint64_t now_ms) noexcept nogil
# It has come.
cdef void limits_spend(limits_t *l, uint64_t which) noexcept nogil
# Counts a connection's unanswered writes anew.
cdef void limits_count(limits_t *l, connection_t *c) noexcept nogil
