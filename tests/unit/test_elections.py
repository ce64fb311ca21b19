"""Goal: an election counts once, with the time that nobody led, however seldom the node is looked at.

Method: looks at a node as it stands: the leader that it knows, its epoch, the time."""

import logging

import pytest

from fastzk.node.admin.elections import ElectionCounts


def counted(*looks: tuple[int | None, int, int]) -> tuple[int, int, int]:
    counts = ElectionCounts()
    for leader_id, epoch, now_ms in looks:
        counts.look(leader_id, epoch, now_ms)
    return counts.searches, counts.elections, counts.elections_ms


def test_the_time_without_a_leader_is_that_of_its_election() -> None:
    assert counted((None, 0, 1000), (None, 1, 1200), (3, 1, 1400), (3, 1, 1600)) == (1, 1, 400)
    assert counted((3, 1, 1000), (None, 1, 1200), (None, 2, 2000), (2, 2, 2200), (2, 2, 2400)) == (1, 2, 1000)


def test_an_election_between_two_looks_counts_and_took_no_time() -> None:
    assert counted((3, 1, 1000), (2, 2, 1200)) == (0, 2, 0)


def test_a_leader_that_is_heard_again_was_not_elected() -> None:
    assert counted((3, 1, 1000), (None, 1, 1200), (3, 1, 1400), (None, 1, 5000), (2, 2, 5200)) == (2, 2, 200)


def test_who_leads_and_whom_it_follows_is_told_once(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    counts = ElectionCounts()
    counts.look(1, 2, 0)
    counts.look(1, 2, 100)
    counts.look(3, 4, 200)
    counts.look(2, 5, 300, is_own=True)  # which has said so itself
    counts.look(3, 6, 400)
    assert [record.getMessage().partition(";")[0] for record in caplog.records] == [
        "node 1 leads, epoch 0x2",
        "node 3 leads instead of node 1, epoch 0x4",
        "node 3 leads instead of node 2, epoch 0x6",
    ]
