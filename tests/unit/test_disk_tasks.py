"""Goal: what waits for the disk is done beside an engine's turns, in order, and what goes wrong there is not lost.

Method: the real thread, with tasks that the test holds up."""

import os
import threading
import time
from collections.abc import Iterator
from functools import partial
from select import select

import pytest

from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.slow_disk import SLOW_BLOCKS, STUCK_MS, Judgement
from fastzk.storage.disk_thread import DiskThread
from fastzk.testing.ensemble import wait_for
from fastzk.transport._waiter import Waiter

SECONDS = 20


@pytest.fixture
def tasks() -> Iterator[DiskTasks]:
    made = DiskTasks(DiskThread())
    yield made
    made.close()


def take_all(tasks: DiskTasks) -> None:
    while tasks.is_busy:
        assert select([tasks.fd], [], [], SECONDS)[0], "nothing is told"
        tasks.take_done()


def test_nobody_waits_for_a_task_and_all_are_done_in_order(tasks: DiskTasks) -> None:
    gate, done, told = threading.Event(), [], []
    tasks.do(lambda: gate.wait(SECONDS))
    for number in range(100):
        tasks.do(partial(done.append, number), lambda error, number=number: told.append((number, error)))
    tasks.take_done()
    assert tasks.is_busy
    assert not done
    gate.set()
    take_all(tasks)
    assert done == list(range(100))
    assert told == [(number, None) for number in range(100)]


def test_what_was_taken_before_it_was_announced_wakes_an_engine_once(monkeypatch: pytest.MonkeyPatch, tasks: DiskTasks) -> None:
    """It once stayed readable until the next task, and the engine did not sleep meanwhile."""
    taken, announce = threading.Event(), os.eventfd_write

    def late(fd: int, value: int) -> None:
        assert taken.wait(SECONDS)
        announce(fd, value)

    monkeypatch.setattr(os, "eventfd_write", late)
    waiter = Waiter()
    waiter.add_waker(tasks.fd)
    tasks.do(lambda: None)
    wait_for(lambda: tasks.take_done() or not tasks.is_busy, SECONDS, "the task")
    taken.set()
    waiter.wait(1000 * SECONDS)
    began_s = time.monotonic()
    waiter.wait(50)
    assert time.monotonic() - began_s > 0.04


def test_a_failure_is_raised_or_told(tasks: DiskTasks) -> None:
    def fail() -> None:
        raise OSError(5, "no disk")

    told: list[Exception | None] = []
    tasks.do(fail, told.append)
    take_all(tasks)
    assert str(told[0]) == "[Errno 5] no disk"
    tasks.do(fail)
    with pytest.raises(OSError, match="no disk"):
        take_all(tasks)
    tasks.do(fail)
    with pytest.raises(OSError, match="no disk"):
        tasks.close()


@pytest.mark.parametrize(
    ("own_ms", "others_ms", "leads"),
    [
        (2500, (50, 60), 2),  # both others are quick
        (2500, (60, 50), 3),
        (2500, (2500, 2600), 0),  # all are slow
        (2500, (50, 2500), 0),  # every commit waits for a slow one, whoever leads
        (60, (10, 10), 0),  # slower, and quick enough
    ],
)
def test_a_leader_hands_over_when_a_majority_without_it_is_much_quicker(
    own_ms: int, others_ms: tuple[int, int], leads: int
) -> None:
    judge, found, index, now_ms = Judgement(), [], 0, 0
    for _ in range(SLOW_BLOCKS):
        index += 10
        begin_ms = now_ms
        while now_ms <= begin_ms + max(own_ms, *others_ms) + 50:
            took_ms = now_ms - begin_ms
            counted = {2 + place: index if took_ms >= each else index - 10 for place, each in enumerate(others_ms)}
            found.append(judge.look(now_ms, index, index if took_ms >= own_ms else index - 10, counted, 2))
            now_ms += 10
    assert [each for each in found if each] == ([leads] if leads else [])


def verdicts_of_a_full_disk(judge: Judgement, seconds: int) -> list[int]:
    """When a node is named, while the others have entry 20 and the leader's disk stays at 10; so it makes no more blocks."""
    return [now_ms for now_ms in range(100, seconds * 1000, 100) if judge.look(now_ms, 20, 10, {2: 20, 3: 20}, 2)]


def test_a_disk_that_becomes_full_just_behind_a_block_that_was_measured_is_seen() -> None:
    judge = Judgement()
    assert not judge.look(0, 10, 0, {2: 0, 3: 0}, 2)
    assert verdicts_of_a_full_disk(judge, 4) == [100 + STUCK_MS]


def test_a_leader_whose_disk_stays_full_tries_again_when_nobody_has_taken_over() -> None:
    assert verdicts_of_a_full_disk(Judgement(), 7) == [100 + STUCK_MS, 100 + 2 * STUCK_MS]
