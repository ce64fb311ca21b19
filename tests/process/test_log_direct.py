"""Goal: a log under full load goes past the kernel's cache, no other does, and whoever reads it gets what was written.

Method: the real log thread on a real file system; one block with enough entries is load, however slow the machine is.  Only ext4 is
written directly; all else holds for any."""

import mmap
import select
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from fastzk.raft.messages import Range
from fastzk.storage._pages import resident
from fastzk.storage._stamps import offset_of, place_of
from fastzk.storage.disk import BLOCK_BYTES, RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.segments import BLOCK_HEAD, MARK_SIZE, scan
from fastzk.testing.ensemble import file_system_of, wait_for
from support.blocks import LOAD_ENTRIES, next_range, random_ranges, same

pytestmark = [pytest.mark.process, pytest.mark.timeout(120)]

SEGMENT = 5 << 20
ENTRY_HEAD = 48


class Log:
    """One that is being written, and what it was given."""

    def __init__(self, directory: Path, segment_bytes: int = SEGMENT) -> None:
        self.directory = directory
        self.log = SegmentLog.open(RealDisk(), str(directory))
        self.writer = LogWriter(self.log, segment_bytes_max=segment_bytes)
        self.writer.reuse_files()
        self.end = self.log.end.copy()
        self.ranges: list[Range] = []

    def append(self, *ranges: Range) -> None:
        self.ranges += ranges
        self.writer.append(ranges)
        while self.writer.in_flight_count:
            select.select([self.writer.fd], [], [])
            self.writer.take_done()

    def load(self) -> None:
        self.append(next_range(self.end, b"", LOAD_ENTRIES))

    def calm_down(self) -> None:
        """Goes on slowly until a block stays in the cache."""

        def stays() -> bool:
            self.append(next_range(self.end, b"o" * 3 * mmap.PAGESIZE))
            return self.is_last_cached()

        wait_for(stays, 20, "the load to be forgotten")

    def end_of(self, block: int) -> int:
        return self.log.blocks.offset[block] + self.log.blocks.size[block]

    def is_last_cached(self) -> bool:
        """By the middle of the last block, which is large."""
        middle = place_of(self.log.blocks.offset[-1] + self.log.blocks.size[-1] // 2) // mmap.PAGESIZE * mmap.PAGESIZE
        with (
            open(self.log.path(self.log.segments[-1]), "rb") as file,
            mmap.mmap(file.fileno(), mmap.PAGESIZE, prot=mmap.PROT_READ, offset=middle) as page,
        ):
            return resident(page) > 0

    def has_reserved(self) -> bool:
        """Whether a file has blocks far behind its end."""
        files = map(Path.stat, self.directory.glob("log.*"))
        return any(file.st_blocks * BLOCK_BYTES > file.st_size + (1 << 20) for file in files)

    def check(self) -> None:
        found = scan(RealDisk(), str(self.directory))
        assert (found.end, found.cut) == (self.end, None)


@pytest.fixture
def directory(disk: Path) -> Iterator[Path]:
    with TemporaryDirectory(dir=disk) as made:
        yield Path(made)


@pytest.fixture
def log(directory: Path) -> Log:
    return Log(directory)


def test_many_writes_go_past_the_cache_and_large_ones_do_not(log: Log) -> None:
    log.append(next_range(log.end, bytes(1 << 20)))
    assert log.is_last_cached()
    log.load()
    assert log.is_last_cached() == (file_system_of(log.directory) != "ext4")
    log.calm_down()
    log.writer.close()
    log.check()


def test_what_was_cut_off_does_not_come_back_with_the_last_page(log: Log) -> None:
    """The new entry, behind the cut's seal, ends just where the last direct one did, and goes through the cache."""
    log.load()
    kept = log.end.copy()
    log.append(next_range(log.end, b"o" * 240))
    log.calm_down()
    direct_end = log.end_of(-2)
    size = direct_end - log.end_of(0) - 2 * MARK_SIZE - BLOCK_HEAD - ENTRY_HEAD
    log.writer.truncate_after(kept.last_index)
    log.end = kept
    log.append(next_range(log.end, b"n" * size, epoch=2))
    assert log.end_of(-1) == direct_end
    log.load()
    log.writer.close()
    log.check()


def test_each_block_is_read_back_while_another_reader_keeps_the_end_in_the_cache(log: Log) -> None:
    random, ending = Random(1), threading.Event()

    def copy() -> None:
        while not ending.is_set():
            with suppress(FileNotFoundError):
                max(log.directory.glob("log.*")).read_bytes()

    log.load()
    with ThreadPoolExecutor(1) as thread:
        copying = thread.submit(copy)
        try:
            for _ in range(16):
                log.writer.remove_before(log.log.segments[-1])
                log.load()
                for _ in range(30):
                    log.append(*random_ranges(random, log.end, 1, body_max=random.choice((10, 5000))))
                    assert same(log.log.ranges(log.ranges[-1].first_index), log.ranges[-1:])
        finally:
            ending.set()
        copying.result()
    log.writer.close()
    log.check()


def test_each_segment_under_load_has_its_blocks_at_once_and_gives_back_what_it_has_not_used(directory: Path) -> None:
    log = Log(directory, 2 * SEGMENT)
    for count in (1, 2):
        while len(log.log.segments) < count:
            log.load()
        if file_system_of(directory) == "ext4":
            assert max(directory.glob("log.*")).stat().st_blocks * BLOCK_BYTES >= 2 * SEGMENT
        log.check()
    log.writer.close()
    assert not log.has_reserved()
    log.check()


def test_blocks_are_given_back_though_the_records_end_where_the_file_does(directory: Path) -> None:
    log = Log(directory, 2 * SEGMENT)
    log.load()
    log.writer.save_room(True)  # no zeros are made ready in a pause
    length = Path(log.log.path(1)).stat().st_size
    log.append(next_range(log.end, bytes(offset_of(length) - log.end_of(-1) - MARK_SIZE - BLOCK_HEAD - ENTRY_HEAD)))
    assert place_of(log.end_of(-1)) == length
    log.writer.close()
    assert not log.has_reserved()


@pytest.mark.parametrize("why", ["told so", "little is free"])
def test_a_disk_that_is_short_of_room_keeps_its_blocks(directory: Path, why: str) -> None:
    log = Log(directory, 1 << 30)
    if why == "told so":
        log.writer.save_room(True)
    else:
        log.writer.keep_free(max(shutil.disk_usage(directory).free - (2 << 30), 0))
    log.load()
    assert not log.has_reserved()
    log.writer.close()
