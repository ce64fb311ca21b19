"""Goal: a client that is stopped ends its session after the calls that wait, at any server that is to be had, or soon gives up.
Method: a script plays the servers (tests/support/client_script.py)."""

import pytest

from fastzk import limits
from fastzk.client.call import StateChange
from fastzk.client.session import FAREWELL, Phase
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.defs import KeeperState, OpCode, Xid
from fastzk.errors import (
    ConnectionClosedError,
    ConnectionLoss,
)
from fastzk.wire import records
from support.client_script import PASSWORD, SESSION_ID, STAT, Script, get, put


def test_close_waits_for_the_calls_before_it() -> None:
    script = Script().connect()
    call = script.submit(put())
    script.session.close(script.now)
    script.session.close(script.now)
    late = script.submit(get())
    sent = script.sent()
    assert [header.op for header, _ in sent] == [OpCode.SET_DATA, OpCode.CLOSE_SESSION]
    script.take()
    script.receive(script.reply(1, records.encode_reply(OpCode.SET_DATA, STAT)), script.reply(2))
    assert script.session.phase is Phase.OVER
    answer, state = script.take()
    assert answer.call is call
    assert state == StateChange(KeeperState.CLOSED, "stopped")
    assert late.xid == 0
    assert script.session.deadline() is None


def test_what_comes_after_close_fails() -> None:
    script = Script().connect()
    script.session.close(script.now)
    script.take()
    script.submit(get())
    (answer,) = script.take()
    assert isinstance(answer.error, ConnectionClosedError)


@pytest.mark.parametrize("how", ["silence", "loss"])
def test_close_ends_without_the_server_too(how: str) -> None:
    script = Script().connect()
    script.submit(put())
    script.session.close(script.now)
    script.sent()
    script.take()
    if how == "silence":
        script.advance(4.5)
    else:
        script.lose()
    answer, state = script.take()
    assert isinstance(answer.error, ConnectionLoss)
    assert state.state is KeeperState.CLOSED
    assert "may live until it times out" in state.reason
    assert script.session.phase is Phase.OVER


@pytest.mark.parametrize("lost", ["before", "unsent", "sent"])
def test_close_goes_to_another_server_when_the_connection_has_just_been_lost(lost: str) -> None:
    script = Script(hosts=3, version=1).connect()
    call = script.submit(put())
    if lost != "before":
        script.session.close(script.now)
    if lost != "unsent":
        script.sent()
    script.session.on_lost(script.now, "cut")
    script.take()
    script.session.close(script.now)
    script.advance(limits.BACKOFF_FIRST_S)
    script.session.on_lost(script.now, "refused")
    script.connect()
    (write, _), (close, _) = script.sent()
    assert (write.xid, close.op) == (call.xid, OpCode.CLOSE_SESSION)
    script.receive(script.reply(write.xid, records.encode_reply(OpCode.SET_DATA, STAT)), script.reply(close.xid))
    answer, state = script.take()
    assert (answer.call, answer.error, state) == (call, None, StateChange(KeeperState.CLOSED, "stopped"))


def closing_elsewhere() -> Script:
    script = Script(hosts=3, version=1).connect()
    script.take()
    script.session.close(script.now)
    script.sent()
    script.session.on_lost(script.now, "cut")
    script.advance(limits.BACKOFF_FIRST_S)
    return script


def test_a_close_whose_answer_was_lost_is_no_expiry_and_begins_no_session() -> None:
    script = closing_elsewhere()
    script.greet()
    script.respond(timeout_ms=0, session_id=0)
    assert script.take() == [StateChange(KeeperState.CLOSED, "stopped")]


def turn_away(script: Script, until: float) -> int:
    """The first server is gone, and the others have yet to see what the client has seen.  Gives the number of attempts."""
    session, first = script.session, script.session.attempt
    while session.phase is not Phase.OVER and script.now < until:
        if session.phase is Phase.IDLE:
            script.advance(session.deadline() - script.now)
        elif session.address.host == "h0":
            session.on_lost(script.now, "refused")
        else:
            script.greet()
            session.on_message(FAREWELL, script.now)
    return session.attempt - first


@pytest.mark.parametrize("failed_before_s", [0.0, 10.0])
@pytest.mark.parametrize("closes_after_s", [None, 0.0, 0.5])
@pytest.mark.parametrize("election_s", [0.1, 1.7])
def test_close_outlasts_an_election(election_s: float, closes_after_s: float | None, failed_before_s: float) -> None:
    """A leader that dies behind its answer leaves followers that do not know of that commit, and turn the client away.

    failed_before_s: so long it has waited for its first connection, and its pauses have grown."""
    script = Script(hosts=3, version=1)
    turn_away(script, script.now + failed_before_s)
    script.connect()
    call = script.submit(put())
    if closes_after_s is None:
        script.session.close(script.now)
    script.session.on_lost(script.now, "cut")
    elected_at = script.now + election_s
    script.advance(closes_after_s or 0.0)
    script.session.close(script.now)
    turn_away(script, elected_at)
    if script.session.phase is Phase.IDLE:
        script.advance(script.session.deadline() - script.now)
    script.connect()
    (write, _), (close, _) = script.sent()
    script.receive(script.reply(write.xid, records.encode_reply(OpCode.SET_DATA, STAT)), script.reply(close.xid))
    answer, state = script.take()[-2:]
    assert (answer.call, answer.error, state) == (call, None, StateChange(KeeperState.CLOSED, "stopped"))


def test_close_neither_waits_long_for_servers_that_turn_it_away_nor_storms_them() -> None:
    script = closing_elsewhere()
    ends_at = script.now - limits.BACKOFF_FIRST_S + limits.CLOSE_ELSEWHERE_S
    assert turn_away(script, script.now + 60.0) <= 3 * (limits.CLOSE_ELSEWHERE_S / limits.CLOSE_PAUSE_S_MAX + 4)
    assert (script.session.phase, script.now) == (Phase.OVER, pytest.approx(ends_at))


def test_close_tries_each_server_once_when_none_is_there() -> None:
    script = closing_elsewhere()
    for _ in range(3):
        assert script.session.phase is Phase.OPENING
        script.session.on_lost(script.now, "refused")
        script.tick()
    assert script.session.phase is Phase.OVER


@pytest.mark.parametrize("is_stopped_first", [True, False])
def test_close_leaves_a_silent_host_in_time_for_the_next(is_stopped_first: bool) -> None:
    script = Script(hosts=3, version=1).connect()
    if is_stopped_first:
        script.session.close(script.now)
    script.session.on_lost(script.now, "cut")
    script.advance(limits.BACKOFF_FIRST_S)
    script.session.close(script.now)
    script.advance(script.session.deadline() - script.now)
    script.connect()
    assert (script.session.address.host, [header.op for header, _ in script.sent()]) == ("h2", [OpCode.CLOSE_SESSION])


@pytest.mark.parametrize("heard_after_s", [None, 0.5])
def test_close_leaves_a_server_that_hangs_in_time_for_another(heard_after_s: float | None) -> None:
    """Also where it was last heard just then; and not at once where that was long ago, as in a session that idles."""
    script = Script(hosts=3, version=1).connect()
    script.advance(2.9)
    call = script.submit(put())
    script.session.close(script.now)
    script.sent()
    if heard_after_s is not None:
        script.advance(heard_after_s)
        script.receive(script.reply(Xid.PING))
    script.advance(2.99)
    script.sent()
    assert script.session.phase is Phase.OPEN
    assert script.session.deadline() == pytest.approx(script.now + 0.01)
    script.advance(0.011)
    script.connect()
    (write, _), (close, _) = script.sent()
    assert (write.xid, close.op) == (call.xid, OpCode.CLOSE_SESSION)


def test_close_stays_with_the_only_server_there_is() -> None:
    script = Script().connect()
    script.session.close(script.now)
    script.sent()
    script.advance(4.4)
    assert script.session.phase is Phase.OPEN


def test_close_does_not_look_long_for_a_server() -> None:
    script = closing_elsewhere()
    script.greet()
    assert script.session.deadline() == pytest.approx(script.now - limits.BACKOFF_FIRST_S + limits.CLOSE_ELSEWHERE_S)
    script.advance(limits.CLOSE_ELSEWHERE_S)
    assert script.session.phase is Phase.OVER


def test_close_is_at_once_when_no_server_has_been_there_for_a_while() -> None:
    script = Script(hosts=3).connect()
    script.session.on_lost(script.now, "cut")
    script.advance(limits.CLOSE_ELSEWHERE_S)
    script.session.close(script.now)
    assert script.session.phase is Phase.OVER


def test_close_leaves_a_session_alone_that_it_was_given_and_never_had() -> None:
    script = Script(client_id=(SESSION_ID, PASSWORD))
    script.tick()
    script.session.close(script.now)
    assert script.session.phase is Phase.OVER


def test_close_without_a_connection_is_at_once() -> None:
    script = Script()
    script.submit(records.Create("/a", b"", OPEN_ACL_UNSAFE, 0))
    script.tick()
    script.session.close(script.now)
    answer, state = script.take()
    assert isinstance(answer.error, ConnectionClosedError)
    assert state.state is KeeperState.CLOSED
