"""Goal: a start copes with several damaged files at once, of which the repair of one may take away what that of another reads.

Method: every two and three files of a directory on the simulated disk, each with a changed byte or removed; then two starts."""

from copy import deepcopy
from itertools import combinations, product

import pytest

from fastzk.storage.recovery import RecoveryRefused
from fastzk.storage.soundness import SoundState
from support.directory import make_directory, with_snapshots


@pytest.mark.parametrize("has_others", [True, False], ids=["member", "alone"])
@pytest.mark.parametrize("count", [2, 3])
def test_a_node_has_what_was_committed_or_says_that_it_has_not(count: int, has_others: bool) -> None:
    whole = with_snapshots(make_directory([3] * 4), 1, 9)
    committed_index = whole.recover().vote_file.committed_index
    paths = [path for path in whole.disk.paths() if not path.endswith(("identity", "members", "rules"))]
    for chosen, removals in product(combinations(paths, count), product([False, True], repeat=count)):
        made = deepcopy(whole)
        for path, is_removed in zip(chosen, removals, strict=True):
            if is_removed:
                made.disk.remove(path)
            else:
                made.disk.flip(path, len(made.disk.content(path).rstrip(b"\0")) // 2)
        try:
            found = made.recover(has_others=has_others)
        except RecoveryRefused:
            assert not has_others, (chosen, removals)
            continue
        assert found.soundness.state is SoundState.REJOINING or found.log.last_index >= committed_index, (chosen, removals)
        assert found.history == whole.history or not (found.history or found.snapshot), (chosen, removals)
        again = made.recover(has_others=has_others)
        assert (again.log.end, again.soundness, again.notes) == (found.log.end, found.soundness, []), (chosen, removals)
