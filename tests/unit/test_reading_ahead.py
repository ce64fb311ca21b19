"""Goal: a leader's turn reads of its log only what a thread has read before, and a follower gains on the writers all the same.

Method: a log on a simulated disk that notes which thread reads what; one follower is sent it as a leader would do."""

import threading

import pytest

from fastzk.node.engine import reading_ahead
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.reading_ahead import ReadingAhead
from fastzk.storage.disk_thread import DiskThread
from fastzk.storage.log import LogDamaged, LogWriter, SegmentLog
from fastzk.storage.segments import End
from support.appender import SimulatedAppender
from support.blocks import next_range
from support.disk import SECTOR, SimulatedDisk, SimulatedFile

FOLLOWER, OTHER = 2, 3
BODY = bytes(1000)
SENT_BYTES, PIECE_BYTES = 3000, 5000


class Forgetful(SimulatedDisk):
    """Knows the sectors that a thread has read, and those that the test's own has read without that."""

    def __init__(self) -> None:
        super().__init__()
        self.cached: set[tuple[str, int]] = set()
        self.waited_for: set[tuple[str, int]] = set()

    def open(self, path: str, *, create: bool = False) -> SimulatedFile:
        file = super().open(path, create=create)
        read = file.read

        def noted(offset: int, size: int) -> bytes:
            sectors = {(path, sector) for sector in range(offset // SECTOR, (offset + size - 1) // SECTOR + 1)}
            if threading.current_thread() is threading.main_thread():
                self.waited_for |= sectors - self.cached
            self.cached |= sectors
            return read(offset, size)

        file.read = noted
        return file


class Leading:
    """A log of so many blocks, none of which is in the kernel's memory."""

    def __init__(self, blocks: int, *, has_stamps: bool = True) -> None:
        self.disk, self.end = Forgetful(), End()
        self.log = SegmentLog.open(self.disk, "log")
        self.appender = SimulatedAppender.after(self.log, 20_000)
        self.writer = LogWriter(self.log, appender=self.appender)
        if has_stamps:
            self.appender.reuse_files()
        self.write(blocks)
        self.disk.cached.clear()
        self.disk.waited_for.clear()
        self.thread = DiskThread()
        self.tasks = DiskTasks(self.thread)
        self.ahead = ReadingAhead(self.log, self.tasks)
        self.called = 0

    def write(self, blocks: int) -> None:
        for _ in range(blocks):
            self.writer.append([next_range(self.end, BODY)])
            while self.appender.step():
                pass
            self.writer.take_done()

    def call(self) -> None:
        self.called += 1

    def turn(self, next_index: int, node_id: int = FOLLOWER) -> int:
        """Sends what is at hand; gives what is next."""
        self.thread.close()
        self.tasks.take_done()
        while next_index <= self.log.last_index and self.ahead.is_at_hand(node_id, next_index, SENT_BYTES, self.call):
            next_index = self.log.read(next_index, SENT_BYTES)[-1].last_index + 1
        return next_index


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading_ahead, "PIECE_BYTES", PIECE_BYTES)


@pytest.mark.parametrize("has_stamps", [False, True])
def test_turns_wait_for_no_sector_and_send_a_piece_each(has_stamps: bool) -> None:
    leading = Leading(100, has_stamps=has_stamps)
    nexts = {FOLLOWER: 1, OTHER: 50}
    for _ in range(100):
        for node_id, before in nexts.items():
            nexts[node_id] = leading.turn(before, node_id)
            assert (nexts[node_id] - before) * len(BODY) <= PIECE_BYTES
    assert nexts == {FOLLOWER: 101, OTHER: 101}
    assert not leading.disk.waited_for


def test_the_leader_is_called_once_when_a_piece_is_read() -> None:
    leading = Leading(10)
    assert not any(leading.ahead.is_at_hand(FOLLOWER, 1, SENT_BYTES, leading.call) for _ in range(3))
    leading.thread.close()
    leading.tasks.take_done()
    assert leading.called == 1
    assert leading.ahead.is_at_hand(FOLLOWER, 1, SENT_BYTES, leading.call)


def test_a_follower_gains_though_each_turn_logs_more_than_a_piece() -> None:
    leading, next_index = Leading(100), 1
    for _ in range(12):
        leading.write(20)
        next_index = leading.turn(next_index)
    assert next_index > leading.log.last_index - 40


def test_the_end_of_a_log_that_grows_is_at_hand_once_it_is_read() -> None:
    leading = Leading(10)
    assert leading.turn(10) == 10
    leading.write(1)
    assert leading.turn(10) == 12


def test_what_the_thread_cannot_read_is_told_by_the_turn() -> None:
    leading = Leading(10)
    leading.disk.spoil(leading.log.path(1))
    assert leading.turn(1) == 1
    with pytest.raises(LogDamaged, match="EIO"):
        leading.turn(1)


def test_a_file_that_goes_before_the_thread_comes_to_it_is_no_failure() -> None:
    leading, may_go_on = Leading(100), threading.Event()
    leading.tasks.do(may_go_on.wait)
    assert not leading.ahead.is_at_hand(FOLLOWER, 1, SENT_BYTES, leading.call)
    leading.writer.remove_before(50)
    leading.write(1)
    assert not leading.disk.exists(leading.log.path(1))
    may_go_on.set()
    leading.thread.close()
    leading.tasks.take_done()
    assert leading.called == 1
