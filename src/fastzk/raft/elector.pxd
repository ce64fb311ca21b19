"""The types of elector.py for the compiler; what things mean stands there."""

from fastzk.raft.follower cimport Follower
from fastzk.raft.leader cimport Leader
from fastzk.raft.log cimport RaftLog
from fastzk.raft.quorum cimport Quorum
from fastzk.raft.settings cimport Limits as limits_t


cdef class Elector:
    cdef readonly long long node_id
    cdef object _random
    cdef long long _election_ticks
    cdef limits_t _limits
    cdef RaftLog _log
    cdef readonly long long membership_index
    cdef readonly object membership
    cdef readonly Quorum quorum
    cdef bint _is_voter
    cdef unsigned long long _directory
    cdef readonly bint is_sound
    cdef readonly long long epoch
    cdef readonly object vote
    cdef readonly object role
    cdef readonly object leader_id
    cdef readonly Leader _leader
    cdef bint _is_new_leader
    cdef bint _is_transfer
    cdef readonly dict confirmed
    cdef dict _votes
    cdef dict _given
    cdef long long _silent_ticks
    cdef long long _timeout_ticks
    cdef long long _courtesy_ticks
    cdef bint _is_giving_way
    cdef bint _is_expecting
    cdef bint _is_restarted
    cdef long long _unanimous_ticks
    cdef Follower _follower
    cdef list _outbox

    cdef _tick_without_lead(self)
    cdef _note_membership(self)
