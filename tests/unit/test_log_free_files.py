"""Goal: the log goes on in the files of segments that it needs no more, and that harms nobody: not who holds such a file, and not
a disk that is short of room.

Method: a real log with small segments, whose old ones are removed; a file is known by its inode, which a descriptor of the path
alone (O_PATH) keeps from being given to another.  A full disk is a small file system that only a child process sees."""

import os
import select
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from fastzk.raft.messages import Range
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.segments import scan
from fastzk.testing.ensemble import wait_for
from support.blocks import random_ranges, same

SEGMENT = 100_000  # too small for files of zeros
SECONDS = 20.0


class Log:
    """One that writes its files over."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.directory, self.random, self.ranges = directory, Random(1), list[Range]()
        self.log = SegmentLog.open(RealDisk(), str(directory))
        self.writer = LogWriter(self.log, segment_bytes_max=SEGMENT)
        self.writer.reuse_files()

    def wait(self) -> None:
        while self.writer.in_flight_count:
            assert select.select([self.writer.fd], [], [], SECONDS)[0], "the log thread is silent"
            self.writer.take_done()

    def add(self, segments: int) -> Path:
        """Appends until so many more are begun; gives the last one."""
        wanted = len(self.log.segments) + segments
        while len(self.log.segments) < wanted:
            self.ranges += random_ranges(self.random, self.writer.queued_end.copy(), 1, body_max=20_000)
            self.writer.append(self.ranges[-1:])
            self.wait()
        return Path(self.log.path(self.log.segments[-1]))

    def purge(self) -> None:
        self.writer.remove_before(self.log.last_index)
        self.wait()

    def free(self) -> list[Path]:
        return sorted(self.directory.glob("free.*"))

    def is_right(self) -> bool:
        """As a start after a kill would find it."""
        found = scan(RealDisk(), str(self.directory))
        again = SegmentLog(RealDisk(), str(self.directory), found)
        read = list(again.ranges(again.first_index))
        again.close()
        return found.cut is None and bool(read) and same(read, self.ranges[-len(read) :])


@pytest.fixture
def log(tmp_path: Path) -> Iterator[Log]:
    made = Log(tmp_path / "log")
    yield made
    assert made.is_right()
    made.writer.close()
    made.log.close()
    assert not made.free(), "an orderly end leaves none"


def test_the_next_segments_are_the_files_of_those_that_were_removed(log: Log) -> None:
    log.add(4)
    held = [os.open(log.log.path(segment), os.O_PATH) for segment in log.log.segments[:-1]]
    log.purge()
    assert len(log.free()) == 3
    for fd in held:
        assert log.add(1).stat().st_ino == os.fstat(fd).st_ino
        assert log.is_right()
        os.close(fd)
    assert not log.free()


def test_a_file_that_has_another_name_is_not_written_over(log: Log, tmp_path: Path) -> None:
    """As `cp -al` gives it one."""
    first, backup = log.add(1), tmp_path / "backup"
    log.add(1)
    os.link(first, backup)
    content = backup.read_bytes()
    log.purge()
    log.add(2)
    assert backup.read_bytes() == content
    assert not log.free()


def test_a_file_that_somebody_reads_is_not_written_over(log: Log) -> None:
    """As tar does, or `fastzk backup`."""
    first = log.add(1)
    log.add(1)
    content = first.read_bytes()
    with first.open("rb") as reader:
        log.purge()
        log.add(2)
        assert reader.read() == content
    assert not log.free()


def test_free_files_that_were_removed_or_replaced_are_done_without(log: Log, tmp_path: Path) -> None:
    log.add(6)
    log.purge()
    removed, emptied, changed, linked, _ = log.free()
    removed.unlink()
    emptied.write_bytes(b"")
    changed.write_bytes(b"something else\n" * 1000)
    linked.rename(tmp_path / "elsewhere")
    linked.symlink_to(tmp_path / "elsewhere")
    content = linked.read_bytes()
    log.add(1)
    assert not log.free()
    assert (tmp_path / "elsewhere").read_bytes() == content


def test_no_more_than_sixteen_are_kept(log: Log) -> None:
    log.add(20)
    log.purge()
    assert len(log.free()) == 16
    assert len(list(log.directory.iterdir())) == 17


def test_a_disk_that_is_short_of_room_gets_them_back_though_nobody_writes(log: Log) -> None:
    log.add(3)
    log.purge()
    log.writer.save_room(True)
    wait_for(lambda: not log.free(), SECONDS, "the files to be given back")
    log.add(2)
    log.purge()
    assert not log.free()
    log.writer.save_room(False)
    log.add(2)
    log.purge()
    assert len(log.free()) == 2


FULL = """
import os, sys
from pathlib import Path
sys.path.insert(0, sys.argv[2])
from test_log_free_files import Log

log = Log(Path(sys.argv[1], "log"))
log.add(8)
log.purge()
with open(Path(sys.argv[1], "other"), "wb") as other:
    found = os.statvfs(sys.argv[1])
    os.posix_fallocate(other.fileno(), 0, found.f_bavail * found.f_frsize)
log.add(2)
assert log.is_right() and not log.writer.lacks_room
print("went on")
"""


def test_a_disk_that_is_full_gets_them_back(tmp_path: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can mount a small file system")
    mount = 'mount -t tmpfs -o size=2m tmpfs "$1" && exec "$2" -c "$3" "$1" "$4"'
    command = ["unshare", "--mount", "sh", "-c", mount, "sh", str(tmp_path), sys.executable, FULL, str(Path(__file__).parent)]
    child = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert child.stdout == "went on\n", child.stderr
