"""The types of core.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport count_entries
from fastzk._core.apply.machine cimport Machine
from fastzk.node.engine.disk_tasks cimport DiskTasks
from fastzk.node.engine.log_history cimport LogHistory
from fastzk.node.engine.session_clock cimport SessionClock
from fastzk.node.engine.log_matching cimport LogMatching
from fastzk.node.engine.commit_notices cimport CommitNotices
from fastzk.node.engine.pending_writes cimport Pending
from fastzk.node.engine.proposing cimport Proposing
from fastzk.node.engine.read_index cimport ReadIndex
from fastzk.node.engine.silence cimport Silence
from fastzk.node.engine.snapshots cimport Snapshots
from fastzk.node.engine.worker_updates cimport WorkerUpdates
from fastzk.raft.messages cimport Append, AppendReply, Range, Synced
from fastzk.raft.peer cimport Peer
from fastzk.raft.ready cimport Ready
from fastzk.state.log_clock cimport LogClock
from fastzk.storage.log cimport Done, LogWriter
from fastzk.wire.ensemble cimport Forward, make_forward

cdef long long READ, TOUCH, WRITES


cdef class NodeCore:
    cdef object _config
    cdef object _world
    cdef object _nodes
    cdef object _workers
    cdef object _tells
    cdef readonly object log
    cdef readonly object notes
    cdef readonly DiskTasks promises
    cdef readonly DiskTasks reads
    cdef readonly DiskTasks files
    cdef long long _vouching
    cdef Ready _held
    cdef object _vote
    cdef readonly LogHistory history
    cdef readonly LogWriter writer
    cdef readonly Machine machine
    cdef object _logged_members
    cdef object _members_file
    cdef readonly Peer peer
    cdef LogMatching _log_matching
    cdef readonly object rejoining
    cdef readonly Snapshots snapshots
    cdef object _upkeep
    cdef object _slow_disk
    cdef readonly Proposing proposing
    cdef Pending _pending
    cdef bint _was_leader
    cdef bint _is_desk_open
    cdef CommitNotices _commit_notices
    cdef long long _generation
    cdef bint _has_prepared
    cdef bint _is_log_left
    cdef long long _told_index
    cdef readonly SessionClock session_clock
    cdef object _touches
    cdef long long _ticks
    cdef long long _ticks_due
    cdef Silence _silence
    cdef long long _floor_index
    cdef readonly bint is_left_over
    cdef long long _now_ms
    cdef long long _wall_ms
    cdef object _agreed_settings
    cdef LogClock _clock
    cdef readonly object agreed_room
    cdef readonly WorkerUpdates worker_updates
    cdef ReadIndex _read_index
    cdef readonly long long next_tick_ms
    cdef object _peer_addresses
    cdef object _presence
    cdef readonly object leader_duties
    cdef object _reconfig
    cdef bint _is_reconfiguring

    cdef bint _is_reigning(self) except -1
    cpdef take_back(self)
    cpdef append_ahead(self, message, long long now_ms)
    cpdef bint wake(self, long long now_ms, long long wall_ms) except -1

    @cython.locals(done=Done)
    cdef bint _hear_log(self) except -1
    cpdef on_node_message(self, sender, message)
    cdef _hear_reply(self, sender, AppendReply message)
    cdef _hear_append(self, sender, Append message)
    cdef _hear_forward(self, sender, Forward message)
    cpdef on_worker_message(self, long long kind, number, count, long long round_, payload)
    cdef _add(self, bytes entries, count)
    cpdef finish(self)
    cdef _tell_commits(self)

    @cython.locals(reply=AppendReply)
    cpdef prepare(self)
    cdef _pass_on(self)
    cpdef bint is_gathering(self) except -1
    cpdef long long due_ms(self) except -1
    cdef bint _propose(self) except -1

    @cython.locals(ready=Ready)
    cdef _do_ready(self)
    cdef _close_desk(self)

    @cython.locals(following=Ready, batch=Range)
    cdef bint _carry_out(self, Ready ready) except -1

    @cython.locals(is_log_changed=bint)
    cdef _hand_out(self, Ready ready)

    @cython.locals(batch=Range)
    cdef _follow_log(self, Ready ready)
    cpdef _apply(self, Range batch)
