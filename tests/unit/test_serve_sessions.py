"""Goal: sessions that only a worker knows: local ones until their first write, read-only ones while there is no leader.
Method: one Node in one process (tests/support/serving.py), stories of a few lines each; nothing sleeps, the clock is a number."""

import struct

import pytest

from fastzk._core.apply.blocks import make_entry
from support.model import packed
from support.serving import (
    CLOSE,
    EXISTS,
    GET_DATA,
    NODE_ID,
    OPEN_ACL,
    ClientTwin,
    Node,
    connect_request,
    connected,
    framed,
    heard,
    make_create,
    make_set,
    move,
    opened,
)

NEW, WAITING, OPEN, CLOSING = 1, 2, 3, 4
PATHS = (b"/", b"/a", b"/b")
RULES, CREATE_SESSION = -19, -10
MULTI_END = struct.pack(">i?i", -1, True, -1)


def local_node(**options: object) -> Node:
    return Node(PATHS, local_sessions=True, **options)


def begun(node: Node, worker: int = 0, **options: object) -> ClientTwin:
    """A client whose session is there without any help of the log."""
    client = opened(node, worker)
    client.send(connect_request(**options))  # type: ignore[arg-type]
    assert client.server.take_writes() == (0, b"")
    heard(client)
    assert client.server.state(client.slot) == OPEN
    return client


def write_errors(client: ClientTwin) -> list[tuple[int, int]]:
    """(xid, err) of the frames it is sent."""
    data = client.server.output(client.slot)
    client.server.output_sent(client.slot, len(data))
    found = []
    while data:
        size, xid, _, err = struct.unpack_from(">iiqi", data)
        found.append((xid, err))
        data = data[4 + size :]
    return found


# --- local sessions


def test_a_local_session_reads_and_watches_without_the_log() -> None:
    node = local_node()
    client, writer = begun(node), begun(node, 1)
    client.send(client.read(EXISTS, b"/a", True) + client.ping())
    heard(client)
    assert not client.asked
    assert node.machine.sessions() == []
    writer.send(writer.request(1, make_create(b"/a", b"x")))
    for _ in range(3):
        move(node)
    heard(writer)
    heard(client)
    assert client.events == 1
    assert [session_id for session_id, _, _ in node.machine.sessions()] == [writer.session_id]


def test_the_first_write_brings_the_session_into_the_log() -> None:
    node = local_node()
    client = begun(node)
    client.send(
        client.request(1, make_create(b"/a", b"x", 1))
        + client.read(GET_DATA, b"/a", False)
        + client.request(5, make_set(b"/a", b"y"))
    )
    for _ in range(4):
        move(node)
    heard(client)
    assert not client.asked
    ((session_id, _, timeout_ms),) = node.machine.sessions()
    assert (session_id, timeout_ms) == (client.session_id, 10000)
    again = connected(node, 1, session=client)
    assert again.session_id == client.session_id
    assert client.server.state(client.slot) == CLOSING


def test_a_lost_leader_does_not_lose_an_upgrade() -> None:
    node = local_node()
    client = begun(node)
    client.send(client.request(1, make_create(b"/a")))
    for _ in range(2):
        node.collect(0)
        node.lose()
    for _ in range(3):
        move(node)
    heard(client)
    assert not client.asked
    assert len(node.machine.sessions()) == 1


def test_a_local_session_closes_without_the_log() -> None:
    node = local_node()
    client = begun(node)
    client.send(client.read(EXISTS, b"/a", False) + framed(struct.pack(">ii", 2, CLOSE)))
    assert write_errors(client) == [(1, -101), (2, 0)]
    assert client.server.state(client.slot) == CLOSING
    assert client.server.take_writes() == (0, b"")


def test_a_local_session_is_not_the_engines_to_expire() -> None:
    node = local_node()
    client = begun(node)
    client.send(client.ping())
    assert client.server.take_touched() == b""
    client.server.sweep_at(1 + 10000)
    assert client.server.state(client.slot) == OPEN
    client.server.sweep_at(2 + 10000)
    assert client.server.state(client.slot) == CLOSING


def test_whoever_asks_the_log_for_a_local_session_takes_no_sync_from_it() -> None:
    """It is refused there; the session goes on."""
    node = local_node()
    client = begun(node)
    opened(node).send(connect_request(client.session_id, bytes(16)))
    client.send(client.sync(b"/a"))
    for _ in range(3):
        move(node)
    heard(client)
    assert not client.asked


def test_a_local_session_ends_with_its_connection() -> None:
    node = local_node()
    client = begun(node)
    node.servers[0].close_slot(client.slot)
    again = opened(node, 1)
    again.send(connect_request(client.session_id, client.password))
    move(node)
    heard(again)
    assert again.is_refused


def test_local_sessions_have_ids_and_passwords_of_their_own() -> None:
    node = local_node()
    clients = [begun(node, worker) for worker in (0, 1) for _ in range(4)]
    assert len({client.session_id for client in clients}) == 8
    assert len({client.password for client in clients}) == 8


def test_without_random_bytes_local_sessions_wait() -> None:
    node = local_node(entropy=b"x" * 15)
    client = opened(node)
    client.send(connect_request())
    assert client.server.state(client.slot) == NEW
    client.server.add_entropy(b"y")
    assert client.server.state(client.slot) == OPEN
    client.send(client.request(1, make_create(b"/a")))
    assert client.server.take_writes() == (0, b""), "its create needs a nonce"
    client.server.add_entropy(b"z" * 8)
    for _ in range(2):
        move(node)
    heard(client)
    assert client.password == b"x" * 15 + b"y"
    assert not client.asked


def multi(*ops: tuple[int, bytes]) -> bytes:
    return b"".join(struct.pack(">i?i", op, False, -1) + body for op, body in ops) + MULTI_END


@pytest.mark.parametrize(
    ("op", "body", "is_ephemeral"),
    [
        (1, make_create(b"/a", b"", 1), True),
        (15, make_create(b"/a", b"", 3), True),
        (1, make_create(b"/a", b"", 2), False),
        (1, make_create(b"/a", b"", 5), False),
        (2, packed(b"/a") + b"\xff" * 4, False),
        (14, multi((1, make_create(b"/a"))), False),
        (14, multi((2, packed(b"/a") + bytes(4)), (5, make_set(b"/a", b"x")), (13, packed(b"/a") + bytes(4)),
                   (21, make_create(b"/t", b"", 5) + bytes(8)), (15, make_create(b"/a", b"", 1))), True),
        (14, multi((99, b""), (1, make_create(b"/a", b"", 1))), False),
        (1, packed(b"/a") + packed(None) + OPEN_ACL, False),
        (1, packed(b"/a") + packed(None) + struct.pack(">i", 0x7FFFFFFF), False),
        (14, b"", False),
    ],
)  # fmt: skip
def test_without_upgrades_a_local_session_has_no_ephemerals(op: int, body: bytes, is_ephemeral: bool) -> None:
    node = local_node(upgrade_sessions=False)
    client = begun(node)
    client.send(framed(struct.pack(">ii", 5, op) + body))
    if is_ephemeral:
        assert write_errors(client) == [(5, -120)]
        assert client.server.state(client.slot) == OPEN
    node.collect(0)
    assert len(node.proposed) == (0 if is_ephemeral else 1)


# --- read-only sessions


def lonely_node() -> Node:
    """A node that has lost its leader and may be read nonetheless."""
    node = Node(PATHS)
    old = connected(node)
    old.send(old.request(1, make_create(b"/a", b"x")))
    move(node)
    heard(old)
    for server in node.servers:
        server.is_serving = False
        server.close_all()
        server.is_read_only = True
    return node


def test_a_node_without_a_leader_can_be_read() -> None:
    node = lonely_node()
    client = opened(node)
    client.send(connect_request(read_only=True))
    greeting = heard(client)
    assert greeting[-1] == 1
    client.send(client.read(GET_DATA, b"/a", True) + client.ping())
    heard(client)
    assert not client.asked
    for op, body in (
        (1, make_create(b"/b")),
        (2, packed(b"/a") + bytes(4)),
        (9, packed(b"/a")),
        (14, MULTI_END),
        (16, b""),
        (7, b""),
    ):
        client.send(framed(struct.pack(">ii", 5, op) + body))
        assert write_errors(client) == [(5, -119)]
    assert node.servers[0].take_writes() == (0, b"")
    client.send(framed(struct.pack(">ii", 6, CLOSE)))
    assert write_errors(client) == [(6, 0)]
    assert client.server.state(client.slot) == CLOSING


@pytest.mark.parametrize(
    "request_frame", [connect_request(), connect_request(read_only=None), connect_request(7, b"p" * 16, read_only=True)]
)
def test_who_would_write_is_sent_on_without_a_reply(request_frame: bytes) -> None:
    node = lonely_node()
    client = opened(node)
    client.send(request_frame)
    assert client.server.state(client.slot) == CLOSING
    assert client.server.output(client.slot) == b""


def test_a_session_that_was_local_here_is_over() -> None:
    """Its client was told of it before the leader was lost; sent on without a word it would come back with it for ever."""
    node = lonely_node()
    ours, theirs, logged = NODE_ID << 56 | 77, (NODE_ID + 1) << 56 | 77, node.machine.sessions()[0][0]
    for session_id, refusal in ((ours, bytes(12)), (theirs, b""), (logged, b"")):
        client = opened(node)
        client.send(connect_request(session_id, b"p" * 16, read_only=True))
        assert client.server.state(client.slot) == CLOSING
        assert client.server.output(client.slot)[8:20] == refusal


def test_readers_are_sent_away_when_the_node_serves_again() -> None:
    node = lonely_node()
    client, other = begun(node, read_only=True), opened(node)
    for server in node.servers:
        server.is_read_only = False
        server.is_serving = True
    assert node.servers[0].state(client.slot) == CLOSING
    assert node.servers[0].state(other.slot) == NEW
    other.send(connect_request(read_only=True))
    move(node)
    assert heard(other)[-1] == 0, "it can be written to"
    assert node.servers[0].state(other.slot) == OPEN


def test_credentials_count_without_a_leader() -> None:
    node = lonely_node()
    client = begun(node, read_only=True)
    client.send(framed(struct.pack(">iii", -4, 100, 0) + packed(b"digest") + packed(b"user:secret")))
    client.server.admit(client.slot, 0, [("digest", "user:hash")])
    assert write_errors(client) == [(-4, 0)]
    assert client.server.identities(client.slot) == struct.pack(">i", 1) + packed(b"digest") + packed(b"user:hash")


def test_who_closes_a_session_that_has_expired_is_not_told_that_it_has_closed_it() -> None:
    """It would believe that its ephemerals had been there until then."""
    node = Node(PATHS)
    client = connected(node)
    ((session_id, attach_zxid, _),) = node.machine.sessions()
    node.propose(make_entry(CLOSE, b"", session_id, attach_zxid))
    client.send(client.request(CLOSE, b""))
    move(node)
    assert node.machine.sessions() == []
    assert write_errors(client) == []
    assert client.server.state(client.slot) == CLOSING


# --- an end in steps


def test_a_session_with_very_many_ephemerals_ends_in_steps() -> None:
    """Others write in between.  Who has closed it, or asks for it meanwhile, is answered when all of them have gone."""
    node = Node(PATHS, connections_max=9)
    node.machine.session_piece = node.history.model.session_piece = 2
    node.propose(make_entry(RULES, struct.pack("<I", 3)))
    move(node)
    client, other = connected(node), connected(node, 1)
    for number in range(5):
        client.send(client.request(1, make_create(b"/e%d" % number, b"", 1)))
    move(node)
    heard(client)
    session_id, attach_zxid, _ = next(each for each in node.machine.sessions() if each[0] == client.session_id)
    client.send(client.request(CLOSE, b""))
    move(node)
    assert node.machine.ephemerals_of(session_id) == 3
    late = opened(node, 1)
    late.send(connect_request(client.session_id, client.password))
    for left in (1, 0):
        assert write_errors(client) == []
        assert late.server.state(late.slot) == WAITING
        assert (session_id, attach_zxid, 0) in node.machine.sessions()
        other.send(other.request(5, make_set(b"/", b"%d" % left)))
        move(node)
        heard(other)
        assert not other.asked
        node.propose(make_entry(CLOSE, b"", session_id, attach_zxid))
        move(node)
        assert node.machine.ephemerals_of(session_id) == left
    assert write_errors(client) == [(6, 0)]
    assert client.server.state(client.slot) == CLOSING
    assert late.server.output(late.slot)[8:20] == bytes(12), "no timeout, no session"
    assert late.server.state(late.slot) == CLOSING
    assert [each[0] for each in node.machine.sessions()] == [other.session_id]


def test_nothing_of_a_session_is_done_once_its_end_has_begun() -> None:
    node = Node(PATHS)
    node.machine.session_piece = node.history.model.session_piece = 1
    node.propose(make_entry(RULES, struct.pack("<I", 3)))
    move(node)
    client = connected(node)
    for path in (b"/a", b"/b"):
        client.send(client.request(1, make_create(path, b"", 1)))
    move(node)
    heard(client)
    ((session_id, attach_zxid, _),) = node.machine.sessions()
    client.send(client.request(1, make_create(b"/c")))
    node.propose(make_entry(CLOSE, b"", session_id, attach_zxid))
    move(node)
    assert node.machine.counts["ephemerals"] == 1
    assert node.machine.counts["znodes"] == 5
    assert write_errors(client) == []
    assert client.server.state(client.slot) == CLOSING


# --- wishes that come late


def ruled_node(**options: object) -> Node:
    """A node whose log is judged by the newest rules."""
    node = Node(PATHS, **options)
    node.propose(make_entry(RULES, struct.pack("<I", 1)))
    move(node)
    return node


def rivals(node: Node) -> tuple[ClientTwin, ClientTwin]:
    """Two connections for one session, both made when neither was known; the first one has it."""
    session = connected(node)
    first, second = opened(node, 0), opened(node, 1)
    for client in (first, second):
        client.send(connect_request(session.session_id, session.password))
        node.collect(client.worker)
    node.apply()
    return first, second


def test_who_still_waits_when_his_attach_was_too_old_gets_the_session() -> None:
    node = ruled_node()
    first, second = rivals(node)
    node.deliver_all()
    heard(first)
    assert (first.server.state(first.slot), second.server.state(second.slot)) == (OPEN, WAITING)
    for _ in range(2):
        move(node)
    heard(second)
    assert (first.server.state(first.slot), second.server.state(second.slot)) == (CLOSING, OPEN)
    second.send(second.request(1, make_create(b"/a")))
    move(node)
    heard(second)
    assert not second.asked


def test_who_has_waited_for_long_does_not_take_the_session_from_a_newer_connection() -> None:
    """He may have given up, and be the other one."""
    node = ruled_node()
    first, second = rivals(node)
    node.now_ms += 1001
    node.deliver_all()
    heard(first)
    assert (first.server.state(first.slot), second.server.state(second.slot)) == (OPEN, CLOSING)
    assert second.server.output(second.slot) == b"", "no answer: who is still there comes again"
    assert second.server.take_writes() == (0, b"")


@pytest.mark.parametrize("is_local", [False, True])
def test_a_create_that_cannot_be_told_from_a_late_one_is_made_again(is_local: bool) -> None:
    node = ruled_node(local_sessions=is_local)
    client = opened(node)
    client.send(connect_request())
    if is_local:
        heard(client)
        client.send(client.request(1, make_create(b"/a")))
    count, made = node.servers[0].take_writes()
    assert count == 1
    for number in range(1025):
        other = 0x0500000000000000 + number
        zxid = node.machine.applied_zxid + 1
        node.propose(make_entry(CREATE_SESSION, bytes(20), other, zxid - 1, 1), make_entry(CLOSE, b"", other, zxid))
        node.apply()
    node.propose(made, made)
    node.now_ms += 60_000
    for _ in range(4):
        move(node)
    heard(client)
    assert client.server.state(client.slot) == OPEN
    assert not client.asked
    assert [session_id for session_id, _, _ in node.machine.sessions()] == [client.session_id]
