"""The types of ensemble.py for the compiler; what things mean stands there."""

cimport cython
from fastzk._core.apply.blocks cimport count_entries
from fastzk.raft.messages cimport Append, AppendReply, Range, Synced
from fastzk.raft.making cimport make_append, make_reply, make_synced
from fastzk.wire._heads cimport (
    AppendHead, ForwardHead, ReplyHead, SyncedHead, pack_append, pack_forward, pack_reply, pack_synced, unpack_append,
    unpack_forward, unpack_reply, unpack_synced)
from fastzk.wire.blocks cimport range_of


cdef class Forward:
    cdef readonly long long count
    cdef readonly bytes entries
    cdef readonly long long epoch


@cython.locals(made=Forward)
cpdef Forward make_forward(long long count, bytes entries, long long epoch)
cpdef list encode(message)
cdef list _encode_forward(Forward message)


@cython.locals(head=ForwardHead)
cdef Forward _decode_forward(bytes part, bytes entries)


@cython.locals(batch=Range)
cdef list _encode_append(Append message)
cdef bytes _encode_reply(AppendReply message)
cdef bytes _encode_synced(Synced message)


@cython.locals(head=SyncedHead)
cdef Synced _decode_synced(bytes part, long long sender)


@cython.locals(head=AppendHead)
cdef Append _decode_append(bytes part, list rest, long long sender)


@cython.locals(head=ReplyHead, epoch="long long", index="long long", probe="long long", is_rejected=bint, is_sound=bint,
               hint_index="long long", hint_epoch="long long")
cdef AppendReply _decode_reply(bytes part, long long sender, unsigned long long directory)


@cython.locals(kind=int, head=bytes, rest=list)
cpdef decode(list parts, long long sender, unsigned long long directory=*, bint knows_askers=*)
cdef tuple _two_flags(int flags)
cdef _expect_parts(list rest, Py_ssize_t count)
