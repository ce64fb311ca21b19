"""Goal: a write that is larger than an entry goes in parts: it is done once and as a whole, others' writes go in between, and what
is left of one that never came takes no room.

Method: one Node in one process (tests/support/serving.py) whose entries hold 100 bytes, so that parts have 25; and a machine that
is told by hand what has come when its snapshot is taken."""

import struct
from itertools import pairwise
from typing import Any

import pytest
from test_full_arena import Log

from fastzk._core.apply.blocks import make_entry
from fastzk._core.tree.reads import answer
from fastzk.defs import CreateMode, OpCode, Xid
from fastzk.errors import ErrorCode
from fastzk.wire.frames import split_message
from fastzk.wire.records import ConnectRequest, ConnectResponse, decode_reply_header
from support.model import packed
from support.serving import Node, connected, framed, heard, make_create, make_set, move, opened

PATHS = (b"/", b"/a", b"/b")
ENTRY, PART = 416, 25
OPEN = 3
TCP, NATIVE = 0, 1
REMEMBERS, ASKS_FOR_SIZE = 1, 8  # of protocolVersion


@pytest.fixture
def node() -> Node:
    node = Node(PATHS, frame_max=3_000_000, entry_max=ENTRY)
    node.propose(make_entry(OpCode.RULES, (3).to_bytes(4, "little")))
    move(node)
    return node


def data_of(node: Node, path: bytes) -> bytes:
    err, _, body = answer(node.machine_arena, OpCode.GET_DATA, path)
    assert err == 0
    return body[4:-68]


def test_a_large_write_lets_small_ones_pass_and_is_done_as_a_whole(node: Node) -> None:
    large, small = connected(node), connected(node)
    data = bytes(range(256)) * 8
    large.send(large.request(1, make_create(b"/a", data)) + large.read(OpCode.GET_DATA, b"/a", False))
    small.send(small.request(1, make_create(b"/b")))
    turns = 0
    while large.asked:
        node.collect(0)
        assert sum(len(batch) for _, batch in node.proposed) < 1000, "a few parts at a time"
        node.apply()
        node.deliver_all()
        heard(large)
        heard(small)
        assert not small.asked
        turns += 1
    assert turns > len(data) / (4 * PART) - 1
    assert data_of(node, b"/a") == data


def test_parts_that_are_lost_come_again(node: Node) -> None:
    client = connected(node)
    client.send(client.request(1, make_create(b"/a", bytes(500))))
    for turn in range(100):
        node.collect(0)
        if turn % 3 == 1:
            node.lose()
        else:
            node.apply()
            node.deliver_all()
        heard(client)
    assert not client.asked
    assert data_of(node, b"/a") == bytes(500)


def test_a_client_that_leaves_in_the_middle_leaves_nothing(node: Node) -> None:
    client = connected(node)
    client.send(client.request(1, make_create(b"/a", bytes(500))))
    for _ in range(2):
        move(node)
    client.server.close_slot(client.slot)
    again = connected(node, session=client)
    again.send(again.request(1, make_create(b"/a", b"x" * 300)))
    while again.asked:
        move(node)
        heard(again)
    assert data_of(node, b"/a") == b"x" * 300


def close_tree(node: Node, is_closed: bool = True) -> None:
    node.propose(make_entry(OpCode.ROOM, bytes(8) + int(is_closed).to_bytes(8, "little")))
    move(node)


def errors_of(node: Node, client: Any, *requests: tuple[int, bytes], first_xid: int = 50) -> list[int]:
    """What these are answered, in their order."""
    client.send(b"".join(framed(struct.pack(">ii", xid, op) + body) for xid, (op, body) in enumerate(requests, first_xid)))
    for _ in range(40):
        move(node)
    output = client.server.output(client.slot)
    replies = [decode_reply_header(each) for each in split_message(output, 1000)][-len(requests) :]
    assert [each.xid for each in replies] == list(range(first_xid, first_xid + len(requests)))
    return [each.err for each in replies]


def test_while_disks_are_full_what_would_grow_is_refused_in_its_turn_and_takes_no_log(node: Node) -> None:
    client = connected(node)
    assert errors_of(node, client, (OpCode.CREATE, make_create(b"/a", bytes(600)))) == [0]
    close_tree(node)
    before = node.machine_arena.applied_index
    small, more = (OpCode.SET_DATA, make_set(b"/", b"")), (OpCode.SET_DATA, make_set(b"/a", bytes(601)))
    refused = errors_of(node, client, small, more, (OpCode.CREATE, make_create(b"/b", bytes(600))), first_xid=60)
    assert refused == [0, ErrorCode.SYSTEM_ERROR, ErrorCode.SYSTEM_ERROR]
    assert node.machine_arena.applied_index == before + 1
    assert errors_of(node, client, (OpCode.SET_DATA, make_set(b"/a", b"x" * 600)), first_xid=70) == [0]
    assert errors_of(node, client, (OpCode.CREATE, make_create(b"/a", bytes(600))), first_xid=75) == [ErrorCode.NODE_EXISTS]
    close_tree(node, False)
    assert errors_of(node, client, more, first_xid=80) == [0]


def test_who_may_not_write_learns_nothing_by_full_disks_and_takes_no_log(node: Node) -> None:
    client = connected(node)
    read_only = struct.pack(">ii", 1, 1) + packed(b"world") + packed(b"anyone")
    creates = [(OpCode.CREATE, make_create(path, bytes(600))) for path in (b"/a", b"/a/b")]
    assert errors_of(node, client, *creates, (OpCode.SET_ACL, packed(b"/a") + read_only + struct.pack(">i", -1))) == [0, 0, 0]
    close_tree(node)
    before = node.machine_arena.applied_index
    sets = [(OpCode.SET_DATA, make_set(path, bytes(size))) for path, size in ((b"/a", 599), (b"/a", 601), (b"/c", 600))]
    creates = [(OpCode.CREATE, make_create(path, bytes(600))) for path in (b"/a/b", b"/a/c")]
    assert errors_of(node, client, *sets, *creates, first_xid=60) == [ErrorCode.SYSTEM_ERROR] * 5
    assert node.machine_arena.applied_index == before


def test_one_that_was_done_before_the_disks_were_full_is_not_refused_when_it_is_asked_again(node: Node) -> None:
    create, session_id, password = (OpCode.CREATE, make_create(b"/a", bytes(600), CreateMode.PERSISTENT_SEQUENTIAL)), 0, bytes(16)
    for _ in range(2):
        client = opened(node, wire=NATIVE)
        client.send(framed(ConnectRequest(0, 10_000, session_id, password, protocol_version=REMEMBERS).encode()))
        move(node)
        said = client.server.output(client.slot)
        client.server.output_sent(client.slot, len(said))
        response = ConnectResponse.decode(split_message(said, 1000)[0])
        session_id, password = response.session_id, response.password
        assert errors_of(node, client, create) == [0]
        close_tree(node)
    assert errors_of(node, client, create, first_xid=51) == [ErrorCode.SYSTEM_ERROR]


@pytest.mark.parametrize(("is_agreed", "op"), [(False, OpCode.SET_DATA), (True, OpCode.GET_DATA)])
def test_what_is_too_large_is_refused_in_its_turn(is_agreed: bool, op: OpCode) -> None:
    """Before all nodes know parts every request has the usual limit, and then all but writes."""
    node = Node(PATHS, frame_max=3_000_000)
    if is_agreed:
        node.propose(make_entry(OpCode.RULES, (3).to_bytes(4, "little")))
        move(node)
    client = connected(node)
    before = framed(struct.pack(">ii", 1, OpCode.SET_DATA) + make_set(b"/", b"1"))
    refused = framed(struct.pack(">ii", 2, op) + make_set(b"/", bytes(2_000_000)))
    behind = framed(struct.pack(">ii", 3, OpCode.EXISTS) + packed(b"/") + b"\0")
    client.send(before + refused + behind)
    assert not client.server.output(client.slot), "the first is not answered yet"
    move(node)
    replies = [decode_reply_header(each) for each in split_message(client.server.output(client.slot), 1000)]
    assert [(each.xid, each.err) for each in replies] == [(1, 0), (2, ErrorCode.BAD_ARGUMENTS), (3, 0)]
    assert client.server.state(client.slot) == OPEN


class Sender:
    """A client that has begun with a large request: its pings wait behind that."""

    def __init__(self, node: Node, timeout_ms: int, *, is_ours: bool = False, size: int = 2_500_000) -> None:
        client = opened(node, wire=NATIVE if is_ours else TCP)
        client.send(framed(ConnectRequest(0, timeout_ms, 0, bytes(16), protocol_version=ASKS_FOR_SIZE * is_ours).encode()))
        move(node)
        self.server, self.slot, self._begin_ms = client.server, client.slot, node.now_ms
        assert ConnectResponse.decode(self._said()[0]).timeout_ms == timeout_ms
        self._now_ms = 0
        self.words_ms: list[int] = []  # when it was sent something, which the transport was told of
        client.send(struct.pack(">i", size))
        self.at_once = [decode_reply_header(each).xid for each in self._said()]

    def go_on(self, ms: int, sends_every_ms: int) -> None:
        """So much time passes, with a sweep each second; 0: it sends nothing."""
        for now_ms in range(self._now_ms + 10, self._now_ms + ms + 1, 10):
            self._dirty()
            if sends_every_ms and now_ms % sends_every_ms == 0:
                self.server.take_bytes(self.slot, bytes(100), self._begin_ms + now_ms)
            if now_ms % 1000 == 0:
                self.server.sweep_at(self._begin_ms + now_ms)
            if self.server.output(self.slot):
                assert self.slot in self._dirty()
                assert [decode_reply_header(each).xid for each in self._said()] == [Xid.PING]
                self.words_ms.append(now_ms)
        self._now_ms += ms

    def _said(self) -> list[bytes]:
        said = self.server.output(self.slot)
        self.server.output_sent(self.slot, len(said))
        return split_message(said, 1000)

    def _dirty(self) -> list[int]:
        return list(iter(self.server.take_dirty, -1))


@pytest.mark.parametrize("timeout_ms", [4000, 6000, 10_000, 40_000])
def test_who_sends_for_long_hears_that_the_server_is_there(node: Node, timeout_ms: int) -> None:
    """Else it would take the server for gone, and begin anew for ever.  It may have idled for a third of its timeout before, and
    gives up after two; kazoo does 0.4 s before a third is over since its ping.  Not at once: some clients take for a fault what
    they have not asked for."""
    sender = Sender(node, timeout_ms)
    sender.go_on(2 * timeout_ms, sends_every_ms=50)
    silences = [later - earlier for earlier, later in pairwise([0, *sender.words_ms, 2 * timeout_ms])]
    assert max(silences) <= timeout_ms // 6 + 50 < timeout_ms // 3 - 400
    assert min(silences[:-1]) >= timeout_ms // 6


@pytest.mark.parametrize(("is_ours", "size", "xids"), [(True, 2_500_000, [Xid.PING]), (True, 500_000, []), (False, 2_500_000, [])])
def test_our_client_hears_it_as_soon_as_megabytes_begin_to_come(node: Node, is_ours: bool, size: int, xids: list[int]) -> None:
    """While it copied them it could not ping: on a busy machine that has used up the time that it could wait."""
    sender = Sender(node, 6000, is_ours=is_ours, size=size)
    assert sender.at_once == xids
    sender.go_on(2500, sends_every_ms=50)
    sender.go_on(10_000, sends_every_ms=0)
    assert sender.words_ms == [1000, 2000, 3000]


def test_who_only_pings_behind_a_large_request_is_answered_at_once(node: Node) -> None:
    sender = Sender(node, 9000)
    sender.go_on(10_000, sends_every_ms=2990)
    assert sender.words_ms == [2990, 5980, 8970]


def test_who_is_heard_no_more_is_told_nothing_more_and_was_heard_of_when_he_was_told(node: Node) -> None:
    """The way to the server is cut, and not the way back: he would stay, and believe in his locks, while his session expires."""
    sender = Sender(node, 6000)
    sender.go_on(1500, sends_every_ms=50)
    assert sender.words_ms == [1000]
    assert sender.server.take_touched()
    sender.go_on(1000, sends_every_ms=0)
    assert sender.words_ms == [1000, 2000]
    assert sender.server.take_touched()
    sender.go_on(10_000, sends_every_ms=0)
    assert sender.words_ms == [1000, 2000]
    assert not sender.server.take_touched()


def part(data: bytes) -> tuple[int, bytes]:
    return OpCode.PART, data


def whole(op: int, body: bytes) -> tuple[int, bytes]:
    return OpCode.WHOLE, struct.pack("<i", op) + body


@pytest.fixture
def log() -> Log:
    return Log.with_parts()


def test_what_has_come_is_in_a_snapshot(log: Log) -> None:
    assert log.open(2) == 0
    body = make_create(b"/a", b"abc" * 100)
    assert log.write(*part(body[50:200])) == 0
    assert log.write(*part(body[60:70]), session_id=2) == 0
    assert log.write(*part(body[200:])) == 0
    log.begin_with(log.load())
    assert log.write(*whole(OpCode.CREATE, body[:50])) == 0
    err, _, found = answer(log.arena, OpCode.GET_DATA, b"/a")
    assert (err, found[4:-68]) == (0, b"abc" * 100)
    assert log.write(OpCode.CLOSE_SESSION, b"", session_id=2) == 0
    assert log.kept_bytes() == 0


def test_parts_for_which_there_is_no_room_are_refused_with_their_write(log: Log) -> None:
    log.agree(100_000)
    before = log.kept_bytes()
    for _ in range(3):
        assert log.write(*part(bytes(60_000))) == 0
    assert log.kept_bytes() == before
    log.begin_with(log.load())
    assert log.write(*whole(OpCode.CREATE, make_create(b"/a"))) == ErrorCode.SYSTEM_ERROR
    assert log.write(*whole(OpCode.CREATE, make_create(b"/a"))) == 0, "the next one has another chance"


@pytest.mark.parametrize("body", [b"", b"\x01\0\0", struct.pack("<i", OpCode.GET_DATA), struct.pack("<i", OpCode.CONFIG)])
def test_a_whole_of_no_write_is_a_marshalling_error(log: Log, body: bytes) -> None:
    assert log.write(OpCode.WHOLE, body) == ErrorCode.MARSHALLING_ERROR
