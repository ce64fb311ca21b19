"""Goal: a node says that an upgrade is open while a former version can come back, and not for the moments in which it goes by
older rules for another reason.

Method: looks at made-up times; real directories as each version leaves them."""

from pathlib import Path

from fastzk._core.apply.machine import RULES
from fastzk.node.admin.upgrade import SETTLE_MS, Upgrade, is_upgraded
from fastzk.storage.data_directory import RULES_NAME, STAMPED_FORMAT, DataDirectory, write_identity
from fastzk.storage.disk import RealDisk


def said(upgrade: Upgrade, *looks: tuple[int, int, bool]) -> list[bool]:
    """After each look: rules, time, whether it serves."""
    told = []
    for rules, now_ms, is_serving in looks:
        upgrade.look(rules, now_ms, is_serving=is_serving)
        told.append(upgrade.is_open)
    return told


def test_a_new_ensemble_is_never_in_one_however_long_it_waits_for_its_members() -> None:
    looks = (0, 0, False), (0, 9 * SETTLE_MS, False), (0, 10 * SETTLE_MS, True), (RULES, 11 * SETTLE_MS, True)
    assert said(Upgrade(is_open=False), *looks) == [False] * 4


def test_a_new_node_among_upgraded_ones_finds_out_and_does_not_forget_it_without_a_leader() -> None:
    looks = (0, 0, True), (0, SETTLE_MS - 1, True), (0, SETTLE_MS, True), (0, SETTLE_MS + 1, False), (RULES, SETTLE_MS + 2, True)
    assert said(Upgrade(is_open=False), *looks) == [False, False, True, True, False]


def test_time_without_a_leader_does_not_count() -> None:
    looks = (0, 0, True), (0, 1, False), (0, SETTLE_MS, True), (0, 2 * SETTLE_MS - 1, True)
    assert said(Upgrade(is_open=False), *looks) == [False] * 4


def test_an_upgraded_node_says_so_before_it_serves() -> None:
    assert said(Upgrade(is_open=True), (0, 0, False), (0, 1, True), (RULES, 2, True)) == [True, True, False]


def test_a_node_that_does_not_know_does_not_call_it_ended_and_each_change_is_news_once() -> None:
    upgrade = Upgrade(is_open=False)
    looks = (0, 0), (0, SETTLE_MS), (0, SETTLE_MS + 1), (RULES, SETTLE_MS + 2), (RULES, SETTLE_MS + 3)
    told = [(upgrade.look(*look, is_serving=True), upgrade.is_ended) for look in looks]
    assert told == [(False, False), (True, False), (False, False), (True, True), (False, True)]


def test_a_directory_is_upgraded_from_when_a_former_version_made_it_until_it_keeps_that_out(tmp_path: Path) -> None:
    directory = DataDirectory.claim(str(tmp_path / "data"), 1)
    directory.close()
    whose = RealDisk(), directory.path, 1, directory.uid
    assert not is_upgraded(*whose)
    (tmp_path / "data" / RULES_NAME).unlink()
    assert is_upgraded(*whose)
    write_identity(*whose, STAMPED_FORMAT)
    assert not is_upgraded(*whose)
