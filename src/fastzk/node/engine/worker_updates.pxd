"""The types of worker_updates.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.machine cimport Machine
from fastzk.node.engine.worker_links cimport NodeStatus
from fastzk.raft.peer cimport Peer
from fastzk.state.serving_state cimport ServingState

cdef long long FOLLOWER, LEADER, LOOKING, OBSERVER, STANDALONE


cdef class WorkerUpdates:
    cdef object _config
    cdef bint _has_peers
    cdef Peer _peer
    cdef Machine _machine
    cdef object _rejoining
    cdef object _fetching
    cdef object _log
    cdef object _workers
    cdef ServingState _serving_state
    cdef long long _settled_ms
    cdef bint _has_said_alone
    cdef bint _has_said_late
    cdef long long _said_resumed_ms
    cdef object _membership
    cdef bint _is_voter
    cdef bint _is_member
    cdef long long _removed_ms
    cdef readonly long long round
    cdef bint _is_round_due
    cdef readonly NodeStatus status
    cdef long long _told_round
    cdef bint _has_served

    cpdef lose(self)
    cpdef on_committed(self, long long index, long long now_ms, bint is_leader)
    cpdef on_follower(self, long long now_ms)
    cpdef send_status(self, long long now_ms)
    cdef bint _is_removed(self, long long now_ms) except -1

    @cython.locals(leader_id="long long", role="long long", is_serving=bint, is_read_only=bint)
    cdef NodeStatus _judge(self, long long now_ms, NodeStatus old)
