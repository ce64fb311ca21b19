"""Goal: a client goes where its server sends it, nobody notices, and it never stays away from the hosts it was given.
Method: a script plays the servers (tests/support/client_script.py)."""

import pytest

from fastzk import limits
from fastzk.client.call import Answer, StateChange
from fastzk.client.hosts import Address
from fastzk.client.session import Phase
from fastzk.client.watches import WatchKind
from fastzk.defs import KeeperState, OpCode, Xid
from fastzk.wire import records
from fastzk.wire.jute import STRING, encode_fields
from support.client_script import DATA_REPLY, SESSION_ID, Script, get, put

REMEMBERS, FOLLOWS, SENT = 1, 2, 4
ASKS = 8 | 16  # how large a request may be, and whether the server adds


def move(address: str | None) -> bytes:
    return records.ReplyHeader(Xid.MOVE, 0, 0).encode() + encode_fields([STRING], [address])


def states(script: Script) -> list[KeeperState]:
    return [outcome.state for outcome in script.take() if isinstance(outcome, StateChange)]


def test_a_newcomer_is_sent_on_once() -> None:
    script = Script(hosts=2, version=1)
    script.tick()
    assert script.greet().protocol_version == ASKS | REMEMBERS | FOLLOWS
    script.receive(move("elsewhere:7"))
    script.tick()
    assert script.session.address == Address("elsewhere", 7)
    assert script.greet().protocol_version == ASKS | REMEMBERS | FOLLOWS | SENT
    script.respond()
    assert states(script) == [KeeperState.CONNECTED]
    script.lose()
    assert script.session.address == Address("h1", 2281), "its own hosts, in their order"
    assert script.greet().protocol_version == ASKS | REMEMBERS | FOLLOWS


def test_one_that_is_sent_on_twice_goes_back() -> None:
    script = Script(hosts=2)
    script.tick()
    script.greet()
    script.receive(move("elsewhere:7"))
    script.tick()
    script.greet()
    script.receive(move("further:7"))
    script.tick()
    assert script.session.address == Address("h1", 2281)


def test_a_client_moves_and_nobody_is_told() -> None:
    script = Script(version=1).connect()
    write = script.submit(put())
    ((header, _),) = script.sent()
    script.take()
    script.receive(move("[::1]:7"))
    read = script.submit(get())
    script.advance(limits.LEAVE_S_MAX)
    assert script.session.address == Address("::1", 7)
    hello = script.greet()
    assert (hello.session_id, hello.protocol_version) == (SESSION_ID, ASKS | REMEMBERS | FOLLOWS | SENT)
    script.respond()
    again = script.sent()
    assert [each.xid for each, _ in again] == [header.xid, header.xid + 1], "the write that was under way, under its xid"
    script.receive(script.reply(again[1][0].xid - 1, bytes(68)), script.reply(again[1][0].xid, DATA_REPLY))
    outcomes = script.take()
    assert [outcome.call for outcome in outcomes if isinstance(outcome, Answer)] == [write, read]
    assert [outcome.state for outcome in outcomes if isinstance(outcome, StateChange)] == [KeeperState.CONNECTED], "as before"


def sent_on_with_a_read_before_a_write(timeout_s: float = 9.0) -> Script:
    script = Script(version=1, timeout_s=timeout_s)
    script.tick()
    script.greet()
    script.respond(int(timeout_s * 1000))
    script.submit(get())
    script.submit(put())
    assert len(script.sent()) == 2
    script.take()
    script.receive(move("elsewhere:7"))
    return script


def test_it_takes_the_answers_that_it_is_owed_and_asks_nothing_more_there() -> None:
    """Asked again, the read might show the write behind it."""
    script = sent_on_with_a_read_before_a_write()
    script.submit(get("/later"))
    script.receive(script.reply(1, DATA_REPLY))
    script.advance(limits.LEAVE_S_MAX / 2)
    assert (script.session.address, script.session.is_flowing, script.sent()) == (Address("h0", 2281), False, [])
    script.receive(script.reply(2, bytes(68)))
    assert [outcome.error for outcome in script.take()] == [None, None]
    assert script.session.deadline() == script.now
    script.connect()
    assert script.session.address == Address("elsewhere", 7)
    assert [request.path for _, request in script.sent()] == ["/later"]


@pytest.mark.parametrize(("timeout_s", "waits_s"), [(9.0, limits.LEAVE_S_MAX), (1.2, 0.1)])
def test_it_does_not_wait_long_for_them(timeout_s: float, waits_s: float) -> None:
    script = sent_on_with_a_read_before_a_write(timeout_s)
    assert script.session.deadline() == pytest.approx(script.now + waits_s)
    script.advance(waits_s * 0.9)
    script.receive(move("further:7"))
    script.advance(waits_s * 0.2)
    script.connect()
    assert script.session.address == Address("elsewhere", 7)
    assert [header.xid for header, _ in script.sent()] == [1, 2]


@pytest.mark.parametrize("is_told", [True, False])
def test_a_server_that_ends_before_it_has_answered_has_sent_it_on_all_the_same(is_told: bool) -> None:
    script = sent_on_with_a_read_before_a_write()
    if is_told:
        script.session.on_message(b"", script.now)
    else:
        script.session.on_lost(script.now, "cut")
    script.connect()
    assert (script.session.address, states(script)) == (Address("elsewhere", 7), [KeeperState.CONNECTED])


def test_one_that_is_given_up_while_it_waits_goes_nowhere() -> None:
    script = sent_on_with_a_read_before_a_write()
    script.session.abort("forsaken")
    script.advance(limits.LEAVE_S_MAX)
    assert (script.session.phase, script.session.deadline()) == (Phase.OVER, None)


@pytest.mark.parametrize("is_armed", [True, False])
@pytest.mark.parametrize("kind", [WatchKind.PERSISTENT, WatchKind.RECURSIVE])
def test_who_has_a_persistent_watch_is_told(kind: WatchKind, is_armed: bool) -> None:
    """Also while it is unanswered: a write behind it may be done, and its event lost."""
    script = Script(version=1).connect()
    script.submit(records.AddWatch("/a", int(kind is WatchKind.RECURSIVE)), watch=kind, function=print)
    script.sent()
    if is_armed:
        script.receive(script.reply(1, records.encode_reply(OpCode.ADD_WATCH, 0)))
    script.take()
    script.receive(move("elsewhere:7"))
    script.advance(limits.LEAVE_S_MAX)
    script.connect()
    assert script.session.address == Address("elsewhere", 7)
    assert states(script) == [KeeperState.CONNECTING, KeeperState.CONNECTED]


def test_a_move_that_fails_is_a_lost_connection_and_ends_soon() -> None:
    script = Script(hosts=2, version=1).connect()
    script.take()
    script.receive(move("nowhere:7"))
    script.tick()
    assert script.session.phase is Phase.OPENING
    script.advance(limits.CONNECT_S_MIN)
    assert states(script) == [KeeperState.CONNECTING]
    script.tick()
    assert script.session.address == Address("h1", 2281)
    script.greet()
    script.respond()
    assert states(script) == [KeeperState.CONNECTED]


def test_a_server_that_is_not_as_far_is_asked_again_for_a_while() -> None:
    script = Script(hosts=2, version=1).connect()
    script.take()
    script.receive(move("behind:7"))
    script.tick()
    asked_at = script.now
    while script.session.address == Address("behind", 7):
        assert script.take() == [], "nobody is told yet"
        script.greet()
        script.session.on_message(b"", script.now)
        script.advance(limits.BACKOFF_FIRST_S)
    assert script.now - asked_at == pytest.approx(script.session.timeout_s / 3, abs=0.1)
    assert states(script) == [KeeperState.CONNECTING]
    assert script.session.address == Address("h1", 2281)


def test_a_client_that_cannot_get_there_stays_and_does_not_ask_for_ever() -> None:
    script = Script()
    for number in range(limits.MOVES_FAILED_MAX):
        script.tick()
        version = script.greet().protocol_version
        assert version & FOLLOWS, "it may be moved once it is there"
        assert bool(version & SENT) == (number > 0), "its servers let it in"
        script.receive(move("nowhere:7"))
        script.tick()
        script.session.on_lost(script.now, "refused")
    script.tick()
    assert not script.greet().protocol_version & FOLLOWS


def test_stop_during_a_move_still_ends_the_session() -> None:
    script = Script(version=1).connect()
    script.receive(move("elsewhere:7"))
    script.session.close(script.now)
    assert script.session.phase is not Phase.OVER
    script.tick()
    script.greet()
    script.session.close(script.now)
    script.respond()
    script.session.close(script.now)
    ((_, request),) = script.sent()
    assert isinstance(request, records.CloseSession)


def test_stop_during_a_move_that_fails_goes_back_to_its_own_hosts() -> None:
    script = Script(version=1).connect()
    script.receive(move("elsewhere:7"))
    script.session.close(script.now)
    script.tick()
    script.session.on_lost(script.now, "refused")
    script.connect()
    ((_, request),) = script.sent()
    assert (script.session.address, request) == (Address("h0", 2281), records.CloseSession())


def test_one_whose_close_is_on_its_way_waits_for_the_answer() -> None:
    script = Script(version=1).connect()
    script.session.close(script.now)
    ((header, _),) = script.sent()
    script.receive(move("elsewhere:7"))
    script.tick()
    script.receive(script.reply(header.xid))
    assert (script.session.phase, script.session.attempt) == (Phase.OVER, 1)


@pytest.mark.parametrize("address", [None, "", "a:0", "a:b", "a:1,b:2"])
def test_an_address_that_is_none_is_a_fault_of_the_server(address: str | None) -> None:
    script = Script(version=1).connect()
    script.take()
    script.receive(move(address))
    assert states(script) == [KeeperState.CONNECTING]
