"""Goal: a disk is held to what was given to it five seconds ago, and to nothing that was cut away since.

Method: an index that is looked at each second."""

from fastzk.node.admin.lateness import DueIndex


def looks(*indexes: int) -> list[int]:
    due = DueIndex()
    return [due.look(index, 1000 * second) for second, index in enumerate(indexes, 100)]


def test_it_is_what_the_index_was_five_seconds_ago() -> None:
    assert looks(1, 2, 3, 3, 3, 3, 3, 9, 9) == [0, 0, 0, 0, 0, 1, 2, 3, 3]


def test_what_was_cut_away_is_not_due() -> None:
    assert looks(9, 9, 9, 9, 9, 9, 4, 5, 5, 5, 5, 5) == [0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 4]
