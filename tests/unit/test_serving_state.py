"""Goal: a node serves only while it is up to date for all it knows, and goes on through short elections.

Method: stories of a few moments each; the clock is a number."""

from random import Random

import pytest

from fastzk.limits import STALE_MS_MAX, TOUCH_GRACE_MS
from fastzk.state.serving_state import ECHO_MS, MARK_MS, MARKS_MAX, ServingState

BOUND_MS = 2000
ALONE_MS = BOUND_MS + TOUCH_GRACE_MS


def update(standing: ServingState, now_ms: int, *, has_leader: bool, applied_index: int, is_epoch_applied: bool) -> None:
    """A look at a node that has just heard its leader, if it has one."""
    if has_leader:
        standing.on_leader(now_ms)
    standing.update(now_ms, has_leader=has_leader, applied_index=applied_index, is_epoch_applied=is_epoch_applied)


def serving(now_ms: int = 0) -> ServingState:
    standing = ServingState(BOUND_MS, now_ms)
    update(standing, now_ms, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert standing.is_serving
    return standing


def test_it_serves_once_the_epochs_first_entry_is_applied() -> None:
    standing = ServingState(BOUND_MS, 0)
    update(standing, 10, has_leader=False, applied_index=0, is_epoch_applied=False)
    update(standing, 20, has_leader=True, applied_index=0, is_epoch_applied=False)
    assert not standing.is_serving
    update(standing, 30, has_leader=True, applied_index=1, is_epoch_applied=True)
    assert standing.is_serving


def test_it_goes_on_through_an_election_and_not_longer_than_the_bound() -> None:
    standing = serving()
    update(standing, 1000, has_leader=False, applied_index=5, is_epoch_applied=False)
    update(standing, ALONE_MS, has_leader=False, applied_index=5, is_epoch_applied=False)
    assert standing.is_serving
    update(standing, ALONE_MS + 1, has_leader=False, applied_index=5, is_epoch_applied=False)
    assert not standing.is_serving
    assert standing.is_alone
    update(standing, ALONE_MS + 2, has_leader=True, applied_index=6, is_epoch_applied=True)
    assert standing.is_serving
    assert not standing.is_alone


def test_its_time_without_a_leader_begins_with_the_last_word_of_it() -> None:
    """A node that falls deaf takes its leader for alive for another second, and that counts the time of its sessions."""
    standing = serving()
    standing.update(1000, has_leader=True, applied_index=5, is_epoch_applied=True)
    standing.update(ALONE_MS, has_leader=False, applied_index=5, is_epoch_applied=True)
    assert standing.is_serving
    standing.update(ALONE_MS + 1, has_leader=False, applied_index=5, is_epoch_applied=True)
    assert not standing.is_serving


def test_a_node_that_hears_and_is_not_heard_stops_serving() -> None:
    """It once went on for ever: a leader was there, and what it committed never came."""
    standing = serving()
    for now_ms in range(0, 3 * BOUND_MS, 100):
        standing.on_committed(6 + now_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert standing.is_stuck
    assert not standing.is_serving
    update(standing, 3 * BOUND_MS, has_leader=True, applied_index=7, is_epoch_applied=True)
    assert not standing.is_serving, "it has got one entry of thousands"
    update(standing, 3 * BOUND_MS, has_leader=True, applied_index=6 + 3 * BOUND_MS, is_epoch_applied=True)
    assert standing.is_serving


def test_a_node_that_comes_without_its_disk_serves_when_it_has_all_of_it_again() -> None:
    """It once served with the epoch's first entry, seconds before the last one, and its clients waited for that."""
    standing = ServingState(BOUND_MS, 0)
    for now_ms in range(0, 8000, 100):
        standing.on_committed(1_000_000 + now_ms // 100, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=125 * now_ms, is_epoch_applied=now_ms > 0)
        assert not standing.is_serving
    update(standing, 8000, has_leader=True, applied_index=1_000_080, is_epoch_applied=True)
    assert standing.is_serving


def test_a_node_that_its_leader_does_not_hear_serves_no_longer_than_without_one() -> None:
    """It hears all that is committed, and what it tells of its clients is heard by nobody."""
    standing = serving(10_000)
    for now_ms, silent_ms, is_serving in ((10_900, 900, True), (12_500, 0, True), (12_501, 0, False), (13_000, 0, False)):
        if silent_ms:
            standing.hear_silence(silent_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5, is_epoch_applied=True)
        assert standing.is_serving is is_serving
    standing.hear_silence(0, 13_000)
    update(standing, 13_000, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert standing.is_serving


def test_a_node_that_lags_and_moves_goes_on() -> None:
    standing = serving()
    for now_ms in range(0, 5 * BOUND_MS, 1000):
        standing.on_committed(1_000_000 + now_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5 + now_ms, is_epoch_applied=True)
        assert standing.is_serving


def test_a_node_whose_data_are_too_old_serves_nobody_until_it_has_caught_up() -> None:
    """It applies half of what is committed, all the time, and so is never stuck; what it served was minutes old."""
    standing = serving()
    ages = []
    for now_ms in range(0, 60_000, 50):
        standing.on_committed(5 + now_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5 + now_ms // 2, is_epoch_applied=True)
        if standing.is_serving:
            ages.append(now_ms // 2)
    assert STALE_MS_MAX - 500 < max(ages) <= STALE_MS_MAX + 500
    assert not standing.is_alone
    assert standing.is_late
    now_ms = 60_000
    while not standing.is_serving:
        now_ms += 50
        standing.on_committed(5 + now_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5 + now_ms // 2 + 8 * (now_ms - 60_000), is_epoch_applied=True)
        assert now_ms < 70_000
    assert standing.age_ms(now_ms) <= BOUND_MS


@pytest.mark.parametrize("seed", range(20))
def test_what_a_node_lacks_is_never_taken_for_younger_than_it_is(seed: int) -> None:
    """A commit that was heard of soon after another one counted from the next on: with few writes, seconds later."""
    random, standing = Random(seed), serving()
    heard_ms: list[int] = []
    applied, now_ms = 0, 0
    while now_ms < 60_000:
        now_ms += random.choice((10, 100, 1_000))
        for _ in range(random.choice((0, 0, 1, 5))):
            heard_ms.append(now_ms)
        standing.on_committed(5 + len(heard_ms), now_ms)
        applied = random.randint(applied, min(len(heard_ms), applied + 3))
        update(standing, now_ms, has_leader=True, applied_index=5 + applied, is_epoch_applied=True)
        age_ms = now_ms - heard_ms[applied] if applied < len(heard_ms) else 0
        assert age_ms <= standing.age_ms(now_ms) <= age_ms + MARK_MS


def test_what_is_remembered_of_commits_is_bounded_and_never_makes_a_node_younger() -> None:
    standing = serving()
    for now_ms in range(0, 3 * MARKS_MAX * 250, 250):
        standing.on_committed(6 + now_ms, now_ms)
        update(standing, now_ms, has_leader=True, applied_index=5, is_epoch_applied=True)
        assert standing.age_ms(now_ms) == now_ms


def test_a_node_that_slept_is_sure_of_nothing_until_it_has_heard_somebody() -> None:
    """It was stopped, and its leader is another one's by now; what waits in its sockets is as old as its sleep."""
    standing = serving()
    woken_ms = 60_000
    update(standing, woken_ms, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert not standing.is_serving
    standing.on_committed(5, woken_ms + 1)
    update(standing, woken_ms + 1, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert not standing.is_serving
    standing.on_committed(5, woken_ms + ECHO_MS)
    update(standing, woken_ms + ECHO_MS, has_leader=True, applied_index=5, is_epoch_applied=True)
    assert standing.is_serving
