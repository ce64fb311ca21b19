"""Goal: the end of sessions with many ephemerals is spread over ticks, and goes on whoever leads.

Method: one state machine that is led by hand; a tick is a call, the clock a number."""

import struct
import time

import pytest

from fastzk import limits
from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.node.engine.session_clock import SessionClock
from support.serving import make_create

EPOCH, RULES, CREATE_SESSION, CLOSE_SESSION, CREATE = 0, -19, -10, -11, 1
TICK_TIME_MS, TIMEOUT_MS = 2000, 4000
PIECE = 3


class Leader:
    """A machine, and the clock of the one who leads it."""

    def __init__(self) -> None:
        arena = Arena.create(bytearray(1 << 20))
        format_tree(arena)
        self.machine = Machine(arena, 1)
        self.machine.session_piece = PIECE
        self.now_ms = 0
        self.clock = SessionClock(TICK_TIME_MS, 0, leave_ticks=2000 // limits.TICK_MS)
        self.apply(make_entry(EPOCH), make_entry(RULES, struct.pack("<I", 3)))

    def apply(self, *made: bytes) -> int:
        """One block; gives its first zxid."""
        zxid = (1 << 32) + self.machine.applied_index
        self.machine.apply(seal(list(made), len(made), self.machine.applied_index + 1, zxid, 1, 0))
        self.clock.applied(1, self.machine.take_session_changes(), 1, self.machine)
        return zxid

    def begin(self, session_id: int, ephemerals: int) -> None:
        """A session and its znodes."""
        body = struct.pack(">i", TIMEOUT_MS) + bytes(16)
        attached = self.apply(make_entry(CREATE_SESSION, body, session_id, serial=9))
        for number in range(ephemerals):
            path = b"/%d-%d" % (session_id, number)
            self.apply(make_entry(CREATE, make_create(path, b"", 1), session_id, attached, number + 1))

    def tick(self, is_lost: bool = False) -> list[int]:
        """Who is ended now."""
        due = self.clock.due(self.machine)
        if due and not is_lost:
            self.apply(*(make_entry(CLOSE_SESSION, b"", session_id, attach_zxid) for session_id, attach_zxid in due))
        return [session_id for session_id, _ in due]

    def sleep(self, time_ms: int) -> None:
        """Nobody is heard for so long."""
        for _ in range(time_ms // 50):
            self.now_ms += 50
            self.clock.advance(self.now_ms)


def test_no_more_ephemerals_go_at_a_time_than_a_piece() -> None:
    leader = Leader()
    for session_id, ephemerals in ((1, 7), (2, 1), (3, 1), (4, 0)):
        leader.begin(session_id, ephemerals)
    leader.sleep(3 * TIMEOUT_MS)
    left = []
    while leader.machine.sessions():
        before = leader.machine.counts["ephemerals"]
        assert leader.tick()
        left.append(before - leader.machine.counts["ephemerals"])
    assert max(left) <= PIECE
    assert sum(left) == 9
    assert leader.tick() == []


def test_an_end_goes_on_after_a_proposal_was_lost_and_with_another_leader() -> None:
    leader = Leader()
    leader.begin(1, 7)
    leader.sleep(3 * TIMEOUT_MS)
    assert leader.tick() == [1]
    assert leader.tick(is_lost=True) == [1]
    assert leader.tick() == []
    leader.sleep(TICK_TIME_MS)
    assert leader.tick() == [1]
    leader.clock = SessionClock(TICK_TIME_MS, leader.now_ms)
    leader.apply(make_entry(EPOCH))
    leader.sleep(TICK_TIME_MS)
    assert leader.tick() == [1]
    assert leader.machine.sessions() == []


def test_who_comes_back_before_his_turn_is_spared() -> None:
    leader = Leader()
    leader.begin(1, 4)
    leader.begin(2, 1)
    leader.sleep(3 * TIMEOUT_MS)
    assert leader.tick() == [1]
    leader.apply(make_entry(-12, struct.pack(">i", TIMEOUT_MS) + bytes(16), 2, leader.machine.applied_zxid, 10))
    assert leader.tick() == [1]
    assert leader.tick() == []
    assert [each[0] for each in leader.machine.sessions()] == [2]


def test_a_session_that_ends_costs_no_more_where_many_do() -> None:
    """Each once went past the places of all before it: a leader stood still for tenths of a second, tick after tick."""

    def seconds_for_each(count: int) -> float:
        leader = Leader()
        leader.machine.session_piece = count
        leader.clock.table.begin([(session_id, 1, TIMEOUT_MS) for session_id in range(1, count + 1)], 0)
        leader.sleep(3 * TIMEOUT_MS)
        begun = time.thread_time()
        assert len(leader.tick(is_lost=True)) == count
        return (time.thread_time() - begun) / count

    assert min(seconds_for_each(100_000) for _ in range(2)) < 6 * seconds_for_each(2000)


@pytest.mark.parametrize("was_deaf", [False, True])
def test_sessions_live_for_as_long_as_a_node_that_does_not_answer_may_serve(was_deaf: bool) -> None:
    """Once: one that stays away keeps nobody alive."""
    leader = Leader()
    leader.begin(7, 0)
    missed_ms = TIMEOUT_MS - 1000
    while not leader.clock.due(leader.machine):
        leader.now_ms += 50
        leader.clock.advance(leader.now_ms)
        leader.clock.miss({2} if was_deaf or leader.now_ms >= missed_ms else set(), was_deaf and leader.now_ms == missed_ms)
    answered_ms = missed_ms + limits.LEADERLESS_MS_MIN + limits.TOUCH_GRACE_MS
    assert answered_ms + TIMEOUT_MS < leader.now_ms < answered_ms + TIMEOUT_MS + 1000


def expires_ms(later: set[int], changed_ms: int, leads_ms: int = 0) -> int:
    """When a silent session's time is over, if nodes 1 to 3 become these, and this node begins its time anew at leads_ms."""
    leader = Leader()
    leader.begin(7, 0)
    while not leader.clock.due(leader.machine):
        leader.now_ms += 50
        leader.clock.advance(leader.now_ms)
        leader.clock.keep_in_touch(later if leader.now_ms >= changed_ms else {1, 2, 3})
        if leader.now_ms == leads_ms:
            leader.clock.end()
            leader.apply(make_entry(EPOCH))
    return leader.now_ms


@pytest.mark.parametrize(("leads_ms", "led_ms"), [(0, 500), (600, 600), (1500, 1500), (3000, 2500)])
def test_sessions_live_for_as_long_as_a_removed_node_may_serve(leads_ms: int, led_ms: int) -> None:
    """Who begins to lead takes it as led until then, for two seconds at most."""
    answered_ms = led_ms + limits.LEADERLESS_MS_MIN + limits.TOUCH_GRACE_MS
    assert answered_ms + TIMEOUT_MS < expires_ms({1, 2, 4}, 500, leads_ms) < answered_ms + TIMEOUT_MS + 1000


def test_a_node_that_is_added_keeps_no_session_alive() -> None:
    assert expires_ms({1, 2, 3, 4}, 500) == expires_ms({1, 2, 3}, 500) <= TIMEOUT_MS + 1000


def test_a_removal_long_ago_keeps_no_session_alive() -> None:
    assert expires_ms({1, 2}, 500, 6000) <= 6000 + TIMEOUT_MS + 1000
