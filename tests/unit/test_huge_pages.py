"""Goal: the arena's pages are joined into huge ones while it is written and read, and nobody notices but by the clock.

Method: a tree of some 50 MB that a machine goes on changing, seen through a second mapping as a worker has it."""

import os
import struct
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import digest, format_tree
from fastzk.storage._pages import address
from fastzk.storage.empty_pages import EmptyPages
from fastzk.storage.huge_pages import HOLD_S, PIECE, HugePages, prepare, preparing
from fastzk.storage.shm import HUGE_PAGE, create_shared, map_aligned, reopen_read_only
from fastzk.testing.ensemble import wait_for

SIZE = 1 << 30
CREATE, DELETE, SET_DATA, CREATE_SESSION = 1, 2, 5, -10
SESSION_ID, EPOCH = 7 << 56, 1 << 32
OPEN_ACL = struct.pack(">iii5si6s", 1, 31, 5, b"world", 6, b"anyone")
ZNODES, VALUE_BYTES = 200, 250_000


class Tree:
    """A machine, fed with a block for each entry."""

    def __init__(self, region: memoryview) -> None:
        self.arena = Arena.create(region)
        format_tree(self.arena)
        self.machine = Machine(self.arena, 1)
        self.serial = 0
        self._apply(make_entry(CREATE_SESSION, struct.pack(">i", 4000) + bytes(16), SESSION_ID))

    def write(self, op: int, number: int, fill: int) -> None:
        """Creates or changes a znode."""
        self.serial += 1
        path, data = b"/z%06d" % number, bytes([fill % 256]) * VALUE_BYTES
        body = struct.pack(">i", len(path)) + path + struct.pack(">i", len(data)) + data
        body += OPEN_ACL + bytes(4) if op == CREATE else b"\xff" * 4
        self._apply(make_entry(op, body, SESSION_ID, EPOCH, self.serial))

    def delete(self, number: int) -> None:
        """Removes one."""
        self.serial += 1
        path = b"/z%06d" % number
        self._apply(make_entry(DELETE, struct.pack(">i", len(path)) + path + b"\xff" * 4, SESSION_ID, EPOCH, self.serial))

    def _apply(self, entry: bytes) -> None:
        index = self.machine.applied_index + 1
        self.machine.apply(seal([entry], 1, index, EPOCH + index - 1, 1, 0))


def huge_kib() -> int:
    lines = Path("/proc/self/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("ShmemPmdMapped:"))


def look(pages: HugePages) -> None:
    pages.tend()
    wait_for(lambda: not pages.is_busy, 10, "the thread of the pages")


def join_all(pages: HugePages) -> None:
    for _ in range(2 * ZNODES * VALUE_BYTES // HUGE_PAGE):
        look(pages)


def test_a_tree_in_use_gets_huge_pages_and_stays_as_it_is() -> None:
    fd = create_shared("test", SIZE + HUGE_PAGE)
    region = map_aligned(fd, SIZE, is_writable=True)
    read_only = reopen_read_only(fd)
    seen = map_aligned(read_only, SIZE, is_writable=False)
    try:
        assert address(region) % HUGE_PAGE == address(seen) % HUGE_PAGE == 0
        tree = Tree(region)
        for number in range(ZNODES):
            tree.write(CREATE, number, number)
        pages, before = HugePages(region, tree.arena), huge_kib()
        number = 0
        for _ in range(ZNODES * VALUE_BYTES // HUGE_PAGE):
            pages.tend()
            while pages.is_busy:
                tree.write(SET_DATA, number % ZNODES, number)
                number += 1
        assert digest(Arena.open(seen)) == digest(tree.arena)
        if pages.is_refused:
            pytest.skip("SKIPPED: this kernel makes no huge pages of shared memory when asked; run on Linux 6.1 or newer")
        wait_for(lambda: huge_kib() - before >= PIECE >> 10, 10, "the pages to be huge")
    finally:
        os.close(fd)
        os.close(read_only)


@pytest.mark.parametrize("kept_every", [ZNODES, 6], ids=["nothing is left", "little is left"])
def test_what_was_given_back_is_neither_taken_again_nor_taken_for_a_kernel_that_refuses(kept_every: int) -> None:
    """Where there is no page at all the kernel says EINVAL, as one does that makes no huge pages."""
    fd = create_shared("test", SIZE + HUGE_PAGE)
    try:
        region = map_aligned(fd, SIZE, is_writable=True)
        tree = Tree(region)
        for number in range(ZNODES):
            tree.write(CREATE, number, number)
        pages, empty = HugePages(region, tree.arena), EmptyPages(region, tree.arena)
        for number in range(ZNODES // 3):
            if number % kept_every:
                tree.delete(number)
        for _ in range(20):
            empty.tend()
        taken, before = os.fstat(fd).st_blocks * 512, huge_kib()
        assert taken < tree.arena.used - PIECE // 2
        join_all(pages)
        assert os.fstat(fd).st_blocks * 512 < taken + PIECE // 4
        is_huge, before = huge_kib() > before, huge_kib()
        prepare(region, SIZE - PIECE, SIZE)
        kernel_can = huge_kib() > before
        assert (is_huge, pages.is_refused) == (kernel_can, not kernel_can)
    finally:
        os.close(fd)


def test_memory_that_is_about_to_be_filled_gets_them_at_once() -> None:
    fd = create_shared("test", SIZE + HUGE_PAGE)
    try:
        region, before = map_aligned(fd, SIZE, is_writable=True), huge_kib()
        prepare(region, 1 << 20, PIECE + (1 << 20))
        assert bytes(region[: PIECE + HUGE_PAGE]) == bytes(PIECE + HUGE_PAGE)
        if huge_kib() == before:
            pytest.skip("SKIPPED: this kernel makes no huge pages of shared memory when asked; run on Linux 6.1 or newer")
        assert huge_kib() - before == (PIECE - HUGE_PAGE) >> 10, "no more than is whole within the range"
    finally:
        os.close(fd)


def test_what_is_filled_while_its_pages_are_made_ready_stays_as_it_was_written() -> None:
    fd = create_shared("test", SIZE + HUGE_PAGE)
    try:
        region, before = map_aligned(fd, SIZE, is_writable=True), huge_kib()
        marks = range(4 * PIECE - 1, 0, -PIECE // 3)  # against the thread, so that they meet
        with preparing(region, 0, 4 * PIECE, os.sched_getaffinity(0)):
            for at in marks:
                region[at] = 1
        assert [region[at] for at in marks] == [1] * len(marks)
        assert bytes(region[: 4 * PIECE]).count(1) == len(marks)
        if huge_kib() == before:
            pytest.skip("SKIPPED: this kernel makes no huge pages of shared memory when asked; run on Linux 6.1 or newer")
        assert huge_kib() - before > 2 * PIECE >> 10
    finally:
        os.close(fd)


def test_a_tree_that_grows_fast_finds_its_next_pages_ready_and_gives_them_back_when_it_stops() -> None:
    fd = create_shared("test", SIZE + HUGE_PAGE)
    try:
        region = map_aligned(fd, SIZE, is_writable=True)
        tree = Tree(region)
        pages, empty = HugePages(region, tree.arena), EmptyPages(region, tree.arena)
        for number in range(ZNODES):
            tree.write(CREATE, number, number)
            if number % 20 == 0:
                pages.tend()
                wait_for(lambda: not pages.is_busy, 10, "the next pages to be ready")
                empty.tend(pages.ready)
        if pages.is_refused:
            pytest.skip("SKIPPED: this kernel makes no huge pages of shared memory when asked; run on Linux 6.1 or newer")
        assert tree.arena.used < pages.ready <= tree.arena.used + PIECE
        taken = os.fstat(fd).st_blocks * 512
        for _ in range(20):
            pages.tend()
            wait_for(lambda: not pages.is_busy, 10, "the pages to be joined")
            empty.tend(pages.ready)
        assert pages.ready == 0
        assert os.fstat(fd).st_blocks * 512 < taken - PIECE // 2
        copy = digest(tree.arena)
        tree.write(SET_DATA, 0, 1)
        assert digest(tree.arena) != copy
    finally:
        os.close(fd)


@pytest.fixture
def region() -> Iterator[memoryview]:
    """For an arena, where the kernel makes huge pages of it."""
    fd = create_shared("test", SIZE + HUGE_PAGE)
    try:
        mapped, before = map_aligned(fd, SIZE, is_writable=True), huge_kib()
        prepare(mapped, SIZE - HUGE_PAGE, SIZE)
        if huge_kib() == before:
            pytest.skip("SKIPPED: this kernel makes no huge pages of shared memory when asked; run on Linux 6.1 or newer")
        yield mapped
    finally:
        os.close(fd)


def huge_bytes(region: memoryview) -> int:
    """Of this mapping alone: the collector takes others away at any time."""
    lines = Path("/proc/self/smaps").read_text().partition(f"\n{address(region):x}-")[2].splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("ShmemPmdMapped:")) << 10


@pytest.mark.parametrize(("page_s", "at_a_look"), [(0.3 * HOLD_S, 4), (2 * HOLD_S, 1)], ids=["quick", "slow"])
def test_few_pages_are_joined_at_a_look_and_in_the_end_all_whole_pieces(region: memoryview, page_s: float, at_a_look: int) -> None:
    tree = Tree(region)
    for number in range(5 * PIECE // 2 // VALUE_BYTES):
        tree.write(CREATE, number, number)
    pages, before = HugePages(region, tree.arena, count(0, page_s).__next__), huge_bytes(region)
    look(pages)
    assert huge_bytes(region) - before == at_a_look * HUGE_PAGE
    join_all(pages)
    assert huge_bytes(region) - before == (tree.arena.used - tree.arena.heap_offset) // PIECE * PIECE
