"""Goal: a node with too many clients sends newcomers elsewhere, each kind in its way, and never one who has a reason to stay.
Method: a real Server without a transport, which is told that another node has nobody."""

import struct

import pytest

from fastzk.defs import PASSWORD_SIZE, WatcherType, Xid
from fastzk.wire import frames, records
from fastzk.wire.jute import STRING, decode_fields
from support.serving import Node, connect_request

TCP, NATIVE = 0, 1
OPEN, CLOSING = 3, 4
REMEMBERS, FOLLOWS, SENT = 1, 2, 4
CROWD = 30


def native_request(version: int, session_id: int = 0, password: bytes = bytes(PASSWORD_SIZE)) -> bytes:
    return frames.frame(records.ConnectRequest(0, 10_000, session_id, password, False, version).encode())


class Crowded:
    """A node with a crowd, and one beside it with nobody."""

    def __init__(self, version: int = REMEMBERS) -> None:
        self.node = Node(workers=1, connections_max=100)
        self.server = self.node.servers[0]
        self.crowd = [self.enter(NATIVE, native_request(version)) for _ in range(CROWD)]
        assert {self.server.state(slot) for slot in self.crowd} == {OPEN}
        for slot in self.crowd:
            self.server.output_sent(slot, len(self.server.output(slot)))
        self.server.placement.know([(0, "empty:2281")])

    def enter(self, wire: int, request: bytes, address: bytes = b"") -> int:
        slot = self.server.open_slot(wire, self.node.now_ms, address)
        self.server.take_bytes(slot, request, self.node.now_ms)
        self.node.collect(0)
        self.node.apply()
        self.node.deliver_all()
        return slot

    def told(self, slot: int) -> str | None:
        """Where a client is sent, if that is all it was told."""
        output = self.server.output(slot)
        if not output or struct.unpack_from(">i", output, 4)[0] != Xid.MOVE:
            return None
        (record,) = frames.split_message(output, 1000)
        (address,), end = decode_fields([STRING], record, records.REPLY_HEADER_SIZE)
        assert end == len(record)
        return str(address)


def test_a_native_newcomer_is_told_where_to_go() -> None:
    crowded = Crowded()
    slot = crowded.enter(NATIVE, native_request(REMEMBERS | FOLLOWS))
    assert (crowded.told(slot), crowded.server.state(slot)) == ("empty:2281", CLOSING)


@pytest.mark.parametrize("version", [0, REMEMBERS, REMEMBERS | FOLLOWS | SENT])
def test_one_that_does_not_follow_or_was_sent_here_stays(version: int) -> None:
    crowded = Crowded()
    assert crowded.server.state(crowded.enter(NATIVE, native_request(version))) == OPEN


def test_a_new_session_of_zookeepers_protocol_stays() -> None:
    """Its client may know no other node, and cannot be told of one."""
    crowded = Crowded()
    assert crowded.server.state(crowded.enter(TCP, connect_request(), b"10.0.0.1")) == OPEN


def test_where_they_are_sent_away_each_address_is_once() -> None:
    """However long after: a client that tries every two seconds must come in."""
    crowded = Crowded()
    crowded.server.placement.refuses = True
    slot = crowded.enter(TCP, connect_request(), b"10.0.0.1")
    assert (crowded.server.state(slot), crowded.server.output(slot)) == (CLOSING, b"")
    for _ in range(6):
        crowded.node.now_ms += 2200
        slot = crowded.enter(TCP, connect_request(), b"10.0.0.1")
        assert crowded.server.state(slot) == OPEN
        crowded.server.close_slot(slot)
    assert crowded.server.state(crowded.enter(TCP, connect_request(), b"10.0.0.2")) == CLOSING


def test_one_who_has_a_session_is_let_in() -> None:
    crowded = Crowded()
    crowded.server.placement.know([])
    slot = crowded.enter(TCP, connect_request(), b"10.0.0.1")
    response = records.ConnectResponse.decode(crowded.server.output(slot)[4:])
    crowded.server.close_slot(slot)
    crowded.server.placement.know([(0, "empty:2281")])
    assert response.password is not None
    again = crowded.enter(TCP, connect_request(response.session_id % 2**64, response.password), b"10.0.0.1")
    assert crowded.server.state(again) == OPEN


def test_native_clients_are_asked_to_move_once_each_and_only_as_long_as_that_is_better() -> None:
    crowded = Crowded(REMEMBERS | FOLLOWS)
    assert crowded.server.send_clients_on(4) == 4
    told = [crowded.told(slot) for slot in crowded.crowd]
    assert (told.count("empty:2281"), told.count(None)) == (4, CROWD - 4)
    for slot, address in zip(crowded.crowd, told, strict=True):
        if address is not None:
            crowded.server.close_slot(slot)
    assert crowded.server.send_clients_on(100) == 2, "counted there at once: 6, and 26 here is not worth a connect"


def test_connections_of_zookeepers_protocol_are_closed_once_for_each_session() -> None:
    crowded = Crowded()
    crowded.server.placement.know([])
    slots = [crowded.enter(TCP, connect_request(), b"10.0.0.1") for _ in range(3)]
    for slot in slots:
        crowded.server.output_sent(slot, len(crowded.server.output(slot)))
    crowded.server.placement.know([(0, "")])
    assert crowded.server.send_clients_on(2, are_native=False) == 2
    assert sorted(crowded.server.state(slot) for slot in slots) == [OPEN, CLOSING, CLOSING]
    assert crowded.server.send_clients_on(2, are_native=False) == 1
    assert {crowded.server.state(slot) for slot in crowded.crowd} == {OPEN}


@pytest.mark.parametrize("mode", [0, 1], ids=["persistent", "recursive"])
@pytest.mark.parametrize("wire", [NATIVE, TCP])
def test_who_has_a_persistent_watch_stays_for_as_long(wire: int, mode: int) -> None:
    """It would miss what happens while he moves."""
    crowded = Crowded()
    crowded.server.placement.know([])
    slot = crowded.enter(wire, native_request(REMEMBERS | FOLLOWS) if wire == NATIVE else connect_request(), b"10.0.0.1")
    crowded.server.placement.know([(0, "empty:2281")])
    asked = [(records.AddWatch("/", mode), 0), (records.RemoveWatches("/", WatcherType.ANY), 1)]
    for xid, (request, moved) in enumerate(asked, 1):
        record = records.RequestHeader(xid, request.op).encode() + records.encode_request(request)
        crowded.server.take_bytes(slot, frames.frame(record), crowded.node.now_ms)
        crowded.server.output_sent(slot, len(crowded.server.output(slot)))
        assert crowded.server.send_clients_on(1, are_native=wire == NATIVE) == moved


def test_a_node_that_ends_sends_all_on_whatever_they_wait_for() -> None:
    crowded = Crowded(REMEMBERS | FOLLOWS)
    crowded.server.placement.know([(5000, "h1:1"), (5010, "h2:1")])
    write = frames.frame(records.RequestHeader(1, records.Sync.op).encode() + records.encode_request(records.Sync("/")))
    crowded.server.take_bytes(crowded.crowd[0], write, crowded.node.now_ms)
    assert crowded.server.send_all_on() == CROWD
    told = [crowded.told(slot) for slot in crowded.crowd]
    assert (told.count("h1:1"), told.count("h2:1")) == (20, 10)


def test_clients_that_do_not_follow_are_not_asked_to_move() -> None:
    assert Crowded().server.send_clients_on(100) == 0
