"""Goal: whatever a snapshot of ZooKeeper's holds of what came while it was written, with the log behind it it is the server's tree.

Method: hypothesis draws the requests of clients, and how many are done between any two parts of the snapshot.  Paths are few, so
that znodes go and come again as something else meanwhile.  In the end the replayed tree must be the server's."""

from hypothesis import given, settings
from hypothesis import strategies as st
from plain_zookeeper import (
    CHECK,
    CONTAINER,
    CREATE,
    CREATE2,
    DELETE,
    FIRST_ZXID,
    OPEN,
    READ,
    SET_ACL,
    SET_DATA,
    TTL,
    Server,
)

from fastzk.zookeeper._digest import tree_digest
from fastzk.zookeeper._replay import Replay
from support import _arena_fields as inside
from support.snapshots import encode, new_arena

SESSIONS = (0x0100_0000_0000_0001, 0x0100_0000_0000_0002)
ACLS = (OPEN, READ, b"\0\0\0\1\0\0\0\x03\0\0\0\6digest\0\0\0\3a:b", b"\0\0\0\1\0\0\0\x1f\0\0\0\2ip\0\0\0\x071.2.3.4")
KINDS = (CREATE, CREATE, CREATE2, CREATE2, DELETE, DELETE, SET_DATA, SET_ACL, CONTAINER, TTL, CHECK)

operations = st.tuples(
    st.sampled_from(KINDS),
    st.sampled_from([b"/a", b"/a/b", b"/a/b", b"/a/c", b"/a/b/c"]),
    st.sampled_from([None, b"", b"1", b"22"]),
    st.sampled_from(ACLS),
    st.booleans(),
)
requests = st.one_of(
    st.tuples(st.sampled_from(SESSIONS), st.lists(operations, min_size=1, max_size=1)),
    st.tuples(st.sampled_from(SESSIONS), st.lists(operations, min_size=2, max_size=3)),
    st.tuples(st.sampled_from(SESSIONS), st.booleans()),
)


def do(server: Server, session: int, what: list[tuple[int, bytes, bytes | None, bytes, bool]] | bool) -> None:
    if isinstance(what, list):
        server.write(session, what)
    elif session in server.sessions:
        server.close_session(session, names_paths=what)
    else:
        server.open_session(session, 4000 + len(server.log))


@settings(max_examples=100, deadline=None)
@given(
    before=st.lists(requests, max_size=8),
    pauses=st.lists(st.integers(0, 4), min_size=6, max_size=9),
    after=st.lists(requests, min_size=8, max_size=25),
    piece_bytes=st.integers(1, 300),
)
def test_a_snapshot_taken_amid_writes_and_the_log_behind_it_are_the_tree(
    before: list[object], pauses: list[int], after: list[object], piece_bytes: int
) -> None:
    server = Server()
    for session in SESSIONS:
        server.open_session(session, 4000)
    for request in before:
        do(server, *request)
    zxid, left, breaks = server.zxid, iter(after), iter(pauses)

    def meanwhile() -> None:
        for _, request in zip(range(next(breaks, 0)), left, strict=False):
            do(server, *request)

    body = server.snapshot(meanwhile)
    for request in left:
        do(server, *request)

    arena = new_arena()
    replay = Replay(arena, zxid)
    for at in range(0, len(body), piece_bytes):
        behind = replay.feed(body[at : at + piece_bytes])
    assert behind == 0
    for payload in server.log[zxid - FIRST_ZXID + 1 :]:
        replay.apply(payload)
        assert replay.digest == tree_digest(arena)
    assert replay.digest == server.digest()
    assert replay.settle() == (0, 0)
    assert {znode[0]: znode[1:12] for znode in inside.znodes(arena)} == {
        path or b"/": (
            *(znode.czxid, znode.mzxid, znode.pzxid, znode.ctime, znode.mtime, znode.owner),
            *(znode.version, znode.cversion, znode.aversion, znode.acl, znode.data),
        )
        for path, znode in server.znodes.items()
    }
    assert {session["session_id"]: session["timeout_ms"] for session in inside.sessions(arena)} == server.sessions
    assert encode(arena), "the arena counts what it holds"
