"""Goal: the path index finds what is there and nothing else at the sizes where it goes by the znodes' tags, and by short
chains whatever they are called.

Method: a tree grows through them, from its first znode on or from a snapshot."""

from itertools import pairwise
from random import Random

import pytest

from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.load import SnapshotLoader
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk._core.tree.namespace import digest, format_tree
from support import _arena_fields as inside
from support import _tree as tree
from support.snapshots import new_arena

OPEN = b"\0\0\0\1\0\0\0\x1f\0\0\0\5world\0\0\0\6anyone"
REGION_BYTES = 64 << 20
PATHS = [b"/%07d" % number for number in range(140_000)]


def create(arena: Arena, paths: list[bytes]) -> None:
    for path in paths:
        assert tree.create(arena, path, None, OPEN, 0, 0, 1, 1) == (0, path)


def as_pinned(arena: Arena) -> Arena:
    loaded = new_arena(REGION_BYTES)
    encoder = SnapshotEncoder(arena, 1 << 18)
    loader = SnapshotLoader(loaded, encoder.state)
    for chunk in iter(encoder.next_chunk, None):
        loader.add_chunk(chunk)
    loader.finish()
    return loaded


@pytest.mark.parametrize("is_loaded", [False, True])
def test_what_is_there_is_found_and_nothing_else(is_loaded: bool) -> None:
    arena = new_arena(REGION_BYTES)
    format_tree(arena)
    create(arena, PATHS[:60_000])
    if is_loaded:
        arena.pin()
        arena = as_pinned(arena)
    create(arena, PATHS[60_000:])
    assert inside.index_size(arena)[0] == 17
    assert all(tree.find(arena, path) for path in PATHS)
    # Some ten of these meet a znode of their own bucket, tag and size.
    assert not any(tree.find(arena, b"/%05xxx" % number) for number in range(300_000))
    assert all(tree.delete(arena, path, -1, 2) == 0 for path in PATHS[::2])
    assert [path for path in PATHS if tree.find(arena, path)] == PATHS[1::2]


def test_chains_stay_short_in_a_tree_that_grows_while_its_snapshot_waits() -> None:
    arena = new_arena(REGION_BYTES)
    format_tree(arena)
    create(arena, PATHS[:1000])
    before, size = digest(arena), inside.index_size(arena)
    arena.pin()
    create(arena, PATHS[1000:2000])
    assert inside.index_size(arena) == size, "no page is copied for a split before it must be"
    create(arena, PATHS[2000:50_000])
    level, split = inside.index_size(arena)
    assert 25_000 <= 2**level + split < 26_000
    assert all(tree.find(arena, path) for path in PATHS[:50_000])
    assert digest(as_pinned(arena)) == before


NAMES = {
    "sequential": lambda number: f"lock-{number:010}",
    "short": str,
    "hexadecimal": lambda number: f"{number:x}",
    "hundreds": lambda number: f"{number}00",
    "with an ending": lambda number: f"host{number}:2181",
    "random": lambda number: Random(number).randbytes(16).hex(),
    "any two characters": lambda number: f"{number // 6084}{chr(48 + number // 78 % 78)}{chr(48 + number % 78)}",
    "not ASCII": lambda number: chr(0x4E00 + number),
}


def chains_of(paths: list[bytes]) -> list[list[bytes]]:
    arena = new_arena(REGION_BYTES)
    format_tree(arena)
    create(arena, paths)
    return tree.path_chains(arena)


@pytest.mark.parametrize("kind", NAMES)
def test_chains_are_as_short_as_by_chance(kind: str) -> None:
    paths = [f"/{NAMES[kind](number)}".encode() for number in range(2**14)]
    lengths = [len(chain) for chain in chains_of(paths)]
    assert sum(length * (length + 1) / 2 for length in lengths) / len(paths) < 1.7, "by chance a find looks at 1.5 znodes"
    assert max(lengths) <= 9


def test_names_that_follow_each_other_have_buckets_side_by_side() -> None:
    paths = PATHS[:20_000]
    buckets = {path: bucket for bucket, chain in enumerate(chains_of(paths)) for path in chain}
    assert sum(0 < buckets[after] - buckets[before] < 16 for before, after in pairwise(paths)) > 0.98 * len(paths)
