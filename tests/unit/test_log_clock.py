"""Goal: the log's clock goes as time does, whatever wall clocks show; it is set when that is right, and then says so.

Method: LogClock with times given by hand.  Common with links that keep what is said, over a real state machine."""

import pytest

from fastzk._core.apply.blocks import entries, first_op, make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.defs import OpCode
from fastzk.node.engine.agreed_settings import ASK_MS, RULES, AgreedSettings
from fastzk.raft.membership import Membership
from fastzk.state.log_clock import HEARD_MS, NEAR_MS, STEADY_MS, LogClock
from fastzk.wire.clock_messages import Clock

NOW, WALL = 5_000_000, 1_700_000_000_000
YEARS = 50 * 365 * 86_400_000
ALONE, THREE = (1,), (1, 2, 3)


def running(wall_ms: int = WALL) -> LogClock:
    """A clock that goes right, and whose node leads."""
    clock = LogClock(wall_ms - 100)
    clock.follow(wall_ms, NOW)
    return clock


def test_it_shows_the_wall_clock_and_does_not_fall_by_itself() -> None:
    clock = running()
    assert clock.stamp(NOW + 10, WALL + 12) == WALL + 12
    clock.follow(WALL + 12, NOW + 10)
    assert clock.stamp(NOW + 20, WALL + 3) == WALL + 12
    assert clock.step(NOW + 20, WALL + 3, 1, ALONE, True) is None


@pytest.mark.parametrize("off_ms", [YEARS, -YEARS, 2 * NEAR_MS, -2 * NEAR_MS])
def test_a_wall_clock_that_is_wrong_for_a_moment_does_nothing(off_ms: int) -> None:
    clock = running()
    for second in range(1, STEADY_MS // 1000):
        now_ms = NOW + second * 1000
        assert clock.step(now_ms, WALL + second * 1000 + off_ms, 1, ALONE, True) is None
        stamp = clock.stamp(now_ms, WALL + second * 1000 + off_ms)
        assert stamp == WALL + second * 1000
        clock.follow(stamp, now_ms)
    now_ms = NOW + STEADY_MS
    assert clock.step(now_ms, WALL + STEADY_MS, 1, ALONE, True) is None
    assert clock.step(now_ms + 1000, WALL + STEADY_MS + 1000 + off_ms, 1, ALONE, True) is None, "its time begins anew"


@pytest.mark.parametrize("off_ms", [YEARS, -YEARS])
def test_who_is_alone_believes_a_clock_that_goes_on_evenly(off_ms: int) -> None:
    clock = running()
    assert clock.step(NOW, WALL + off_ms, 1, ALONE, True) is None
    later_ms = NOW + STEADY_MS
    assert clock.step(later_ms, WALL + STEADY_MS + off_ms, 1, ALONE, True) == WALL + STEADY_MS
    assert clock.set_stamp(later_ms) == WALL + STEADY_MS + off_ms


def test_after_a_rest_it_is_set_forward_at_once() -> None:
    week_ms = 7 * 86_400_000
    clock = LogClock(WALL)
    assert clock.step(NOW, WALL + week_ms, 1, ALONE, False) == WALL
    assert clock.set_stamp(NOW) == WALL + week_ms
    assert LogClock(WALL).step(NOW, WALL - week_ms, 1, ALONE, False) is None, "and never back"
    assert LogClock(0).step(NOW, WALL, 1, ALONE, False) is None, "in an empty log there is nothing to be said"


def test_a_majority_knows_the_time() -> None:
    clock = running()
    wrong_ms = WALL + YEARS
    assert clock.is_doubtful(NOW, wrong_ms)
    clock.on_message(2, WALL + 30, NOW)
    clock.on_message(3, WALL - 30, NOW)
    for second in range(HEARD_MS // 1000):
        assert clock.step(NOW + second * 1000, wrong_ms + second * 1000, 1, THREE, True) is None
    log_is_wrong = LogClock(wrong_ms)
    log_is_wrong.follow(wrong_ms, NOW)
    log_is_wrong.on_message(2, WALL, NOW)
    assert log_is_wrong.step(NOW, WALL, 1, THREE, True) == wrong_ms, "two of three are enough"
    assert log_is_wrong.set_stamp(NOW) == WALL


def test_it_is_set_only_by_the_block_that_says_so() -> None:
    clock = running(WALL + YEARS)
    clock.on_message(2, WALL, NOW)
    assert clock.step(NOW, WALL, 1, THREE, True) == WALL + YEARS
    assert clock.stamp(NOW + 5, WALL + 5) == WALL + YEARS + 5, "a block without it may come first, in a new epoch"
    assert clock.step(NOW + 10, WALL + 10, 1, THREE, True) == WALL + YEARS + 10, "nor is it forgotten"
    clock.follow(clock.set_stamp(NOW + 15), NOW + 15)
    assert clock.stamp(NOW + 20, WALL + 20) == WALL + 20
    assert clock.step(NOW + 20, WALL + 20, 1, THREE, True) is None


def test_strangers_and_old_news_do_not_count() -> None:
    clock = running(WALL + YEARS)
    clock.on_message(4, WALL, NOW)
    clock.on_message(2, WALL, NOW - HEARD_MS - 1)
    assert clock.step(NOW, WALL, 1, THREE, True) is None


def test_a_leader_that_sets_it_after_a_rest_asks_the_others_whether_it_was_right() -> None:
    clock = LogClock(WALL)
    assert clock.step(NOW, WALL + YEARS, 1, THREE, False) == WALL
    clock.follow(clock.set_stamp(NOW), NOW)
    assert clock.is_doubtful(NOW, WALL + YEARS)
    clock.on_message(2, WALL + 5, NOW)
    clock.on_message(3, WALL + 5, NOW)
    assert clock.step(NOW, WALL + YEARS, 1, THREE, True) == WALL + YEARS
    assert clock.set_stamp(NOW) == WALL + 5


class Links:
    """Keeps what a node says."""

    def __init__(self) -> None:
        self.said: list[tuple[int, Clock]] = []

    def send(self, node_id: int, message: Clock) -> bool:
        self.said.append((node_id, message))
        return True

    def send_all(self, message: Clock) -> None:
        self.said.append((0, message))


def test_rules_hold_once_every_member_knows_them() -> None:
    arena = Arena.create(bytearray(1 << 20))
    format_tree(arena)
    machine, links = Machine(arena, 1), Links()
    common = AgreedSettings(1, machine, 0, links)
    membership = Membership((1, 2), (3,))
    assert common.begin(NOW, WALL, membership) == []
    common.clock.follow(WALL, NOW)
    assert common.tick(NOW, WALL, membership) == []
    assert links.said == [(0, Clock())]
    common.on_message(2, Clock(WALL, RULES, RULES), NOW, WALL)
    common.on_message(3, Clock(WALL, RULES - 1, RULES), NOW, WALL)
    assert common.tick(NOW + ASK_MS, WALL + ASK_MS, membership) == []
    assert not common.are_rules_due(NOW + ASK_MS, membership), "an observer judges entries, too"
    common.on_message(3, Clock(WALL, RULES, RULES), NOW, WALL)
    assert common.are_rules_due(NOW + ASK_MS, membership)
    machine.apply(seal([make_entry(OpCode.RULES, RULES.to_bytes(4, "little"))], 1, 1, 1 << 32, WALL, 0))
    assert not common.are_rules_due(NOW + ASK_MS, membership)
    assert machine.rules == RULES
    links.said.clear()
    assert common.tick(NOW + 9 * ASK_MS, WALL + 9 * ASK_MS, membership) == []
    assert links.said == [], "all is settled"
    assert common.lacking(membership, NOW + 9 * ASK_MS, NOW + 9 * ASK_MS) == [], "who is not asked any more has not gone back"


@pytest.mark.parametrize(
    ("is_first", "said", "is_due"),
    [
        pytest.param(True, Clock(WALL, RULES, RULES), True, id="a founder's word counts for the first leader"),
        pytest.param(False, Clock(WALL, RULES, RULES), False, id="a later one asks anew"),
        pytest.param(True, Clock(WALL, RULES - 1, RULES - 1), False, id="a founder of an earlier version"),
        pytest.param(True, Clock(WALL, RULES, 0), False, id="a founder whose directory an earlier version has made"),
    ],
)
def test_an_election_that_takes_long(is_first: bool, said: Clock, is_due: bool) -> None:
    arena = Arena.create(bytearray(1 << 20))
    format_tree(arena)
    settings, membership, later = AgreedSettings(1, Machine(arena, 1), 0, Links()), Membership(THREE), NOW + 20 * ASK_MS
    settings.on_message(2, said, NOW, WALL)
    settings.on_message(3, Clock(WALL, RULES, RULES), later, WALL + later - NOW)
    settings.begin(later, WALL + later - NOW, membership, is_first=is_first)
    assert settings.are_rules_due(later + ASK_MS, membership) is is_due


def test_a_node_that_is_alone_asks_nobody() -> None:
    arena = Arena.create(bytearray(1 << 20))
    format_tree(arena)
    settings = AgreedSettings(1, Machine(arena, 1), 0, Links())
    settings.clock.follow(WALL, NOW)
    assert settings.are_rules_due(NOW, Membership(ALONE))


def test_where_data_is_older_than_the_rules_the_operator_decides() -> None:
    arena = Arena.create(bytearray(1 << 20))
    format_tree(arena)
    links = Links()
    settings = AgreedSettings(1, Machine(arena, 1), 0, links)
    membership = Membership((1, 2), (3,))
    settings.clock.follow(WALL, NOW)
    assert settings.lacking(membership, NOW, NOW) == [2, 3]
    settings.on_message(2, Clock(WALL, RULES, 0), NOW, WALL)
    settings.on_message(3, Clock(WALL, RULES, RULES), NOW, WALL)
    assert settings.lacking(membership, NOW + 1, NOW) == []
    assert links.said == [(0, Clock())], "they are asked at once, and once"
    assert not settings.are_rules_due(NOW + ASK_MS, membership), "node 2 may go back to the version that made its data"
    assert settings.lacking(membership, NOW + ASK_MS, NOW + 1) == [2, 3], "by now they may have gone back"


def test_who_is_asked_answers_with_his_clock() -> None:
    arena = Arena.create(bytearray(1 << 20))
    format_tree(arena)
    links = Links()
    common = AgreedSettings(1, Machine(arena, 1), WALL, links)
    common.on_message(2, Clock(), NOW, WALL + 7)
    assert links.said == [(2, Clock(WALL + 7, RULES, RULES))]
    ((count, made),) = common.begin(NOW, WALL + YEARS, Membership(ALONE))
    (entry,) = entries(seal([made], count, 1, 1 << 32, WALL, 0))
    assert (entry.op, int.from_bytes(entry.body, "little")) == (OpCode.CLOCK, WALL)
    assert common.clock.stamp(NOW, WALL + YEARS, first_op(made) == OpCode.CLOCK) == WALL + YEARS, (
        "the block that it begins has the new time"
    )
    assert common.clock.stamp(NOW, WALL + YEARS) == WALL, "any other goes on from the log's"
