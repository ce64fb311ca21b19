"""Goal: memory that deletes have left is given back to the system, between znodes, too, and what is there stays as it is.

Method: a machine over a file in memory, as a node has it: the system says how much the file takes.  Znodes of several sizes are
made, and most are deleted in no order."""

import os
import platform
import random
import subprocess
import sys

import pytest
from test_full_arena import Log

from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk._core.tree.reads import answer
from fastzk.defs import OpCode
from fastzk.storage.empty_pages import EmptyPages
from fastzk.storage.shm import HUGE_PAGE, create_shared, map_aligned
from fastzk.testing.ensemble import memory_bytes
from support.serving import make_create, make_delete

SIZE = 1 << 30
MIB = 1 << 20


class SharedLog(Log):
    """A log whose arena lies in a file in memory."""

    def __init__(self) -> None:
        super().__init__()
        self.fd = create_shared("test", SIZE + HUGE_PAGE)
        region = map_aligned(self.fd, SIZE, is_writable=True)
        arena = Arena.create(region)
        format_tree(arena)
        self.begin_with(arena)
        self.empty_pages = EmptyPages(region, arena)
        assert self.open(1) == 0

    def taken(self) -> int:
        """Bytes of memory."""
        return os.fstat(self.fd).st_blocks * 512


@pytest.mark.parametrize(("size", "count"), [(100_000, 300), (400, 30_000)])
def test_what_was_deleted_is_given_back(size: int, count: int) -> None:
    log = SharedLog()
    paths = [b"/%d" % number for number in range(count)]
    for path in paths:
        assert log.write(OpCode.CREATE, make_create(path, path * (size // len(path)))) == 0
    full = log.taken()
    assert full > 10 * MIB
    chance = random.Random(5)
    chance.shuffle(paths)
    kept, gone = paths[: count // 50], paths[count // 50 :]
    for path in gone:
        assert log.write(OpCode.DELETE, make_delete(path)) == 0
    for _ in range(1000):
        log.empty_pages.tend()
    assert not log.empty_pages.is_refused
    left = log.taken()
    assert left < full / (8 if size > 1000 else 2), f"{left >> 20} of {full >> 20} MiB"
    for path in gone[:100]:
        assert log.write(OpCode.CREATE, make_create(path, b"new" * 1000)) == 0
    for path in kept:
        err, _, body = answer(log.arena, OpCode.GET_DATA, path)
        assert (err, body[4:-68]) == (0, path * (size // len(path)))
    log.load()


def test_nothing_is_given_back_while_a_snapshot_is_taken() -> None:
    log = SharedLog()
    for number in range(100):
        assert log.write(OpCode.CREATE, make_create(b"/%d" % number, bytes(100_000))) == 0
    log.arena.pin()
    for number in range(99):
        assert log.write(OpCode.DELETE, make_delete(b"/%d" % number)) == 0
    before = log.taken()
    for _ in range(20):
        log.empty_pages.tend()
    assert log.taken() == before
    log.arena.unpin()
    for _ in range(20):
        log.empty_pages.tend()
    assert log.taken() < before / 4


def test_what_messages_have_left_is_given_back_once_it_is_quiet() -> None:
    log = SharedLog()
    messages = [bytes([number % 250 + 1]) * 60_000 for number in range(2000)]  # each from the process's own heap, not a mapping
    last = messages.pop()
    messages.clear()
    full = memory_bytes(os.getpid())[0]
    log.empty_pages.tend()
    assert memory_bytes(os.getpid())[0] > full - 10 * MIB, "it is not known to be quiet yet"
    for _ in range(10):
        log.empty_pages.tend()
    assert memory_bytes(os.getpid())[0] < full - 50 * MIB
    assert len(last) == 60_000


BLOCKS_THAT_COME_AND_GO = """
import resource
from fastzk.storage._pages import keep_freed, trim_heap

def faults():
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    [bytes([number]) * (1 << 20) for number in range(8)]
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before

keep_freed(16 << 20)
print(faults(), faults())
trim_heap()
print(faults())
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other C libraries are not asked")
def test_the_memory_of_large_blocks_is_used_again_until_the_heap_is_trimmed() -> None:
    first, again, trimmed = map(int, subprocess.check_output([sys.executable, "-c", BLOCKS_THAT_COME_AND_GO]).split())
    assert again < min(first, trimmed) / 10
