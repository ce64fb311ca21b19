"""Goal: a log in files that were zeros first, or other segments, loses nothing that it has reported, whenever the power goes.

Method: a program writes a log with small segments, rests for a moment now and then, as an idle node does, and is killed at a random
time; the lossy disk takes back what was not synced, all of it or a part.  The next program begins with what is left.  Another one's
disk refuses a sync while nothing is written but zeros."""

import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from fastzk.storage.disk import RealDisk
from fastzk.storage.segments import open_segment, scan
from fastzk.testing.ensemble import wait_for
from support.chaos.lossy import LossyDisk, ShimUnavailable

pytestmark = [pytest.mark.process, pytest.mark.timeout(120)]

KILLS = 12
SEGMENT, LOADED_SEGMENT = 512 << 10, 5 << 20
SYNC_US = 500_000  # of the sync that a kill comes before

WRITING = """
import select, sys
from random import Random
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogWriter, SegmentLog
from support.blocks import LOAD_ENTRIES, next_range, random_ranges

directory, segment, seed = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
log, random = SegmentLog.open(RealDisk(), directory), Random(seed)
end, writer = log.end.copy(), LogWriter(log, segment_bytes_max=segment)
is_reusing = sys.argv[4] != "ahead"
if is_reusing:
    writer.reuse_files()
while True:
    rests = random.random() < 0.05 and not is_reusing
    if is_reusing and len(log.segments) > 2:
        writer.remove_before(log.segments[-2])
    if sys.argv[4] == "loaded" and random.random() < 0.05:
        writer.append([next_range(end, b"", LOAD_ENTRIES)])
    writer.append(random_ranges(random, end, random.choice((1, 5)), body_max=random.choice((100, 50_000))))
    while writer.in_flight_count:
        select.select([writer.fd], [], [])
        done = writer.take_done()
        if done is not None:
            print(done.last_index, len(log.segments), flush=True)
    select.select([], [], [], 0.15 if rests else 0)    # zeros begin after 0.1 s
"""


FAILING = """
import os, select, struct, sys
from random import Random
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogFailed, LogWriter, SegmentLog
from fastzk.storage.segments import End
from support.blocks import random_ranges

log, random, end = SegmentLog.open(RealDisk(), sys.argv[1]), Random(1), End()
writer = LogWriter(log)
writer.append(random_ranges(random, end, 1))    # too little for zeros to be made ready
while writer.in_flight_count:
    select.select([writer.fd], [], [])
    writer.take_done()
control = os.open(os.environ["FASTZK_LOSSY_CONTROL"], os.O_WRONLY)
os.pwrite(control, struct.pack("q", 2), 16)     # sync_countdown: that of the next batch is done, that of the zeros behind it fails
writer.append(random_ranges(random, end, 20, body_max=50_000))
written = writer.queued_end.last_index
while writer.error is None:
    select.select([], [], [], 0.01)
writer.append(random_ranges(random, end, 1))
try:
    writer.take_done()
except LogFailed as failed:
    assert log.end.last_index == written
    print(log.end.last_index, failed)
"""


def test_a_sync_that_fails_in_an_idle_moment_ends_the_log_for_good(tmp_path: Path) -> None:
    try:
        disk = LossyDisk(tmp_path / "data", tmp_path / "notes")
    except ShimUnavailable as why:
        pytest.skip(str(why))
    directory = tmp_path / "data" / "log"
    directory.mkdir(parents=True)
    command = [sys.executable, "-c", FAILING, str(directory)]
    done = subprocess.run(command, env=os.environ | disk.environment, capture_output=True, text=True, timeout=60, check=False)
    last_index, _, said = done.stdout.partition(" ")
    assert "sync failed: EIO" in said, done.stderr
    assert scan(RealDisk(), str(directory)).end.last_index == int(last_index)


@pytest.mark.parametrize("files", ["ahead", "reusing", "loaded"])
def test_what_was_reported_is_there_after_each_kill(tmp_path: Path, files: str) -> None:
    try:
        disk = LossyDisk(tmp_path / "data", tmp_path / "notes")
    except ShimUnavailable as why:
        pytest.skip(str(why))
    directory, random, reported, segments, lost, ready = tmp_path / "data" / "log", Random(7), 0, 0, 0, 0
    directory.mkdir(parents=True)
    segment = LOADED_SEGMENT if files == "loaded" else SEGMENT
    for kill in range(KILLS):
        command = [sys.executable, "-c", WRITING, str(directory), str(segment), str(kill), files]
        with subprocess.Popen(command, env=os.environ | disk.environment, stdout=subprocess.PIPE, text=True) as program:
            assert program.stdout is not None
            for _ in range(random.randint(1, 300)):
                line = program.stdout.readline()
                assert line, f"the program has ended before kill {kill}"
                reported, segments = map(int, line.split())
            disk.control.set("sync_delay_us", SYNC_US)
            written = disk.control.get("writes")
            wait_for(lambda written=written: disk.control.get("writes") > written, 20, "a write that is not synced")
            program.send_signal(signal.SIGKILL)
            disk.control.set("sync_delay_us", 0)
            for line in program.stdout:
                if line.endswith("\n"):
                    reported, segments = map(int, line.split())
        with closing(open_segment(RealDisk(), str(max(directory.glob("log.*"))))) as last:
            ready += last.former_stamp != 0 if files != "ahead" else last.size() == SEGMENT
        lost += disk.lose(random if kill % 2 else None).writes
        found = scan(RealDisk(), str(directory))  # raises LogDamaged
        assert found.end.last_index >= reported, f"kill {kill}: {reported} was reported"
    assert segments > 10 or files != "ahead"
    assert ready > 3, "hardly any segment was another file first"
    assert lost >= KILLS, "the power did not go in the middle of something each time"
