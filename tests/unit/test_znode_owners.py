"""Goal: only a znode that has an owner pays for one, and that is kept wherever its block lies.

Method: znodes of each kind in an arena whose blocks are counted; and through a snapshot, with the owner on another page."""

import pytest

from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk._core.tree.namespace import digest, format_tree
from support import _arena_fields as inside
from support import _tree as tree
from support.snapshots import encode

OPEN = b"\0\0\0\1\0\0\0\x1f\0\0\0\5world\0\0\0\6anyone"
PAGE = 4096
SESSION = 0x0100000000000007
OWNERS = {"ephemeral": SESSION, "container": 1 << 63, "ttl": 0xFF << 56 | 5000}
PATH = b"/a-path-of-20-bytes-"


@pytest.fixture
def arena() -> Arena:
    made = Arena.create(bytearray(1 << 20))
    format_tree(made)
    tree.create_session(made, SESSION, 4000, b"p" * 16, 1, 5)
    return made


def create(arena: Arena, path: bytes, owner: int) -> None:
    assert tree.create(arena, path, b"", OPEN, 1, owner, 2, 5) == (0, path)


@pytest.mark.parametrize(("owner", "size"), [(0, 104), *((each, 112) for each in OWNERS.values())])
def test_its_block_has_room_for_an_owner_only_if_it_has_one_and_is_freed_whole(arena: Arena, owner: int, size: int) -> None:
    before = set(tree.blocks(arena))
    create(arena, PATH, owner)
    [block] = [(offset, taken) for offset, taken, what in set(tree.blocks(arena)) - before if what == "znode"]
    assert block[1] == size
    assert tree.delete(arena, PATH, -1, 3) == 0
    assert tree.alloc(arena, size) * 8 == block[0]


@pytest.mark.parametrize("owner", OWNERS.values(), ids=OWNERS)
def test_it_stays_what_it_is_when_it_takes_the_place_of_a_sibling(arena: Arena, owner: int) -> None:
    create(arena, b"/first", 0)
    create(arena, PATH, owner)
    stat = tree.stat(arena, tree.find(arena, PATH))
    assert int.from_bytes(stat[44:52]) == (SESSION if owner == SESSION else 0)
    assert tree.delete(arena, b"/first", -1, 3) == 0
    assert tree.stat(arena, tree.find(arena, PATH)) == stat
    assert digest(arena) == arena.counters()["digest"]


@pytest.mark.parametrize("owner", OWNERS.values(), ids=OWNERS)
def test_a_snapshot_has_the_owner_that_ends_the_page_before_its_znode(arena: Arena, owner: int) -> None:
    create(arena, b"/first", 0)  # the root's list has room for the next
    while (tree.alloc(arena, 8) + 2) * 8 % PAGE:
        pass
    create(arena, PATH, owner)
    assert tree.field_at(arena, PATH, "czxid") % PAGE == 0
    at_rest = encode(arena, 1000)
    arena.pin()
    encoder = SnapshotEncoder(arena, 1000)
    assert tree.delete(arena, PATH, -1, 3) == 0
    assert list(iter(encoder.next_chunk, None)) == at_rest


@pytest.mark.parametrize("owner", OWNERS.values(), ids=OWNERS)
def test_an_owner_that_memory_has_changed_gets_into_no_snapshot(arena: Arena, owner: int) -> None:
    create(arena, PATH, owner)
    inside.spoil(arena, tree.field_at(arena, PATH, "owner"), b"\xa5")
    with pytest.raises(RuntimeError, match="not sound"):
        encode(arena, 1000)
