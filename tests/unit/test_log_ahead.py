"""Goal: what the log goes on in is ready before it is needed, changes nothing of what is read, and never stands in anybody's way.

Method: a real log with small segments, which is left alone for a moment; unnamed files are counted where the kernel lists them.
A full disk is a file system of a few megabytes that only a child process sees."""

import os
import select
import subprocess
import sys
import time
from pathlib import Path
from random import Random

import pytest

from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.segments import End
from fastzk.testing.ensemble import wait_for
from support.blocks import random_ranges, same

SEGMENT = 512 << 10
SECONDS = 20.0


def unnamed() -> int:
    """Files that this process holds and that have no name."""
    found = 0
    for fd in os.listdir("/proc/self/fd"):
        try:
            found += os.readlink(f"/proc/self/fd/{fd}").endswith(" (deleted)")
        except FileNotFoundError:  # the descriptor of the list itself
            continue
    return found


def append(writer: LogWriter, random: Random, end: End, size: int) -> list:
    """Ranges of about so many bytes in all, one after the other."""
    appended: list = []
    while sum(each.size for each in appended) < size:
        appended += random_ranges(random, end, 1, body_max=50_000)
        writer.append(appended[-1:])
        while writer.in_flight_count:
            assert select.select([writer.fd], [], [], SECONDS)[0], "the log thread is silent"
            writer.take_done()
    return appended


def test_an_idle_log_makes_files_that_the_next_segments_are(tmp_path: Path) -> None:
    before, random, end = unnamed(), Random(1), End()
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log, segment_bytes_max=SEGMENT)
    ranges = append(writer, random, end, 6 * SEGMENT)
    wait_for(lambda: unnamed() - before == 4, SECONDS, "four files")
    segments = len(log.segments)
    while len(log.segments) == segments:
        ranges += append(writer, random, end, 1)
    assert Path(log.path(log.segments[-1])).stat().st_size == SEGMENT, "the new segment is none of them"
    ranges += append(writer, random, end, 6 * SEGMENT)
    again = SegmentLog.open(RealDisk(), str(tmp_path))  # as after a kill: zeros behind the end
    assert same(again.ranges(1), ranges)
    again.close()
    writer.close()
    assert unnamed() == before
    assert sum(path.stat().st_size for path in tmp_path.iterdir()) < sum(each.size for each in ranges) * 1.1, "zeros are left"


def test_no_zeros_are_begun_in_the_time_of_an_election(tmp_path: Path) -> None:
    """A log whose leader has died is idle; its vote and the next leader's first block would wait behind them."""
    random, end = Random(5), End()
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log)
    append(writer, random, end, 8 << 20)
    last_s = time.monotonic()
    append(writer, random, end, 1)
    with open(log.path(1), "rb") as file:
        size = os.fstat(file.fileno()).st_size
        wait_for(lambda: os.fstat(file.fileno()).st_size > size, SECONDS, "zeros")
    assert time.monotonic() - last_s > 0.09
    writer.close()


def test_zeros_that_have_left_the_cache_are_not_read_to_be_written_over(tmp_path: Path) -> None:
    tasks, random, end = Path("/proc/self/task"), Random(4), End()
    others = set(tasks.iterdir())
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log)
    (thread,) = set(tasks.iterdir()) - others
    ranges = append(writer, random, end, 8 << 20)
    with open(log.path(1), "rb") as file:
        wait_for(lambda: os.fstat(file.fileno()).st_size > 15 << 20, SECONDS, "zeros")
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def pages_read() -> int:
        return int(dict(line.split(": ") for line in (thread / "io").read_text().splitlines())["read_bytes"]) // 4096

    before = pages_read()
    later = append(writer, random, end, 6 << 20)
    assert pages_read() - before < len(later) / 2
    again = SegmentLog.open(RealDisk(), str(tmp_path))
    assert same(again.ranges(1), ranges + later)
    again.close()
    writer.close()


def test_a_log_that_was_hardly_used_has_nothing_ahead(tmp_path: Path) -> None:
    """A node that few write to takes no more of the disk than it needs."""
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log)
    append(writer, Random(2), End(), 100_000)
    with pytest.raises(TimeoutError):
        wait_for(lambda: Path(log.path(1)).stat().st_size > SEGMENT, 0.3, "more than the usual zeros")
    writer.close()


FULL = """
import contextlib, os, sys
from pathlib import Path
from random import Random
sys.path.insert(0, sys.argv[2])
from test_log_ahead import LogWriter, RealDisk, SegmentLog, SEGMENT, SECONDS, End, append, unnamed, wait_for

room = Path(sys.argv[1])
(room / "log").mkdir()
log = SegmentLog.open(RealDisk(), str(room / "log"))
writer = LogWriter(log, segment_bytes_max=SEGMENT)
before, random, end = unnamed(), Random(3), End()
append(writer, random, end, 4 * SEGMENT)
wait_for(lambda: unnamed() - before >= 2, SECONDS, "files of zeros")

def take_all(other):                            # it fails when the log has made more zeros since the look
    found = os.statvfs(room)
    with contextlib.suppress(OSError):
        os.posix_fallocate(other.fileno(), 0, found.f_bavail * found.f_frsize)
        return True

with open(room / "other", "wb") as other:
    wait_for(lambda: take_all(other), SECONDS, "somebody else to take all that is left")
wait_for(lambda: unnamed() == before, SECONDS, "the files to be given back")
append(writer, random, end, SEGMENT // 2)
assert not writer.lacks_room
writer.close()
print("went on")
"""


def test_a_disk_that_fills_up_gets_back_what_was_ahead(tmp_path: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can mount a small file system")
    mount = 'mount -t tmpfs -o size=16m tmpfs "$1" && exec "$2" -c "$3" "$1" "$4"'
    child = subprocess.run(
        ["unshare", "--mount", "sh", "-c", mount, "sh", str(tmp_path), sys.executable, FULL, str(Path(__file__).parent)],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert child.stdout == "went on\n", child.stderr


def test_a_disk_that_is_short_of_room_gets_them_back(tmp_path: Path) -> None:
    """The next snapshot may need it, though the log has enough."""
    before = unnamed()
    writer = LogWriter(SegmentLog.open(RealDisk(), str(tmp_path)), segment_bytes_max=SEGMENT)
    append(writer, Random(1), End(), 6 * SEGMENT)
    wait_for(lambda: unnamed() - before == 4, SECONDS, "four files")
    writer.save_room(True)
    wait_for(lambda: unnamed() == before, SECONDS, "the files to be given back")
    writer.close()
