"""The types of making.py for the compiler; what things mean stands there."""

cimport cython
from fastzk.raft.messages cimport Append, AppendReply, Range, Synced
from fastzk.raft.ready cimport Ready


@cython.locals(made=Range)
cpdef Range make_range(long long first_index, long long last_index, long long epoch, long long first_zxid, payload, membership)


@cython.locals(made=Append)
cpdef Append make_append(long long sender, long long epoch, long long previous_index, long long previous_epoch, tuple ranges,
                         long long committed_index, long long probe)


@cython.locals(made=AppendReply)
cpdef AppendReply make_reply(long long sender, long long epoch, bint is_rejected, long long index, long long hint_index,
                             long long hint_epoch, long long probe, bint is_sound, bint is_patient, unsigned long long directory)


@cython.locals(made=Synced)
cpdef Synced make_synced(long long sender, long long epoch, long long index, unsigned long long directory)


@cython.locals(made=Ready)
cpdef Ready make_ready(tuple hard_state, truncate_after, tuple append, long long generation, tuple messages, tuple committed,
                       bint is_more_committed, soft, bint is_new_leader)
