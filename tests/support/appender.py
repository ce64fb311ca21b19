"""The log thread's simulated twin: the same bytes in the same order of writes and syncs, on any Disk, a step at a time.

    appender = SimulatedAppender.after(log)
    writer = LogWriter(log, appender=appender)
    writer.append(ranges); appender.step(); writer.take_done()

Rule: what _tail.pyx and _appender.pyx write, this writes; a test compares the files byte by byte."""

import errno
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace

from fastzk._core.apply.blocks import BlockInfo, check
from fastzk.limits import SEGMENT_BYTES_MAX
from fastzk.raft.messages import Payload
from fastzk.storage._stamps import stamp_for, stamped
from fastzk.storage.disk import Disk
from fastzk.storage.log import SegmentLog
from fastzk.storage.segment_file import SegmentFile
from fastzk.storage.segments import FREE_PREFIX, HEADER_SIZE, MARK_SIZE, End, open_segment, pack_header, pack_mark, segment_name

ZEROS_AHEAD = 1 << 20
BATCH_BLOCKS_MAX = 1000
BATCH_BYTES_MAX = 8 << 20
ALIGNMENT = 4096
FREE_FILES_MAX = 16


@dataclass(slots=True)
class _Cut:
    removed: list[int]
    # None: only the removal.
    end: End | None = None
    target: int = 0
    offset: int = 0


class SimulatedAppender:
    """Stands in for storage's Appender.  Nothing is done before step() or close()."""

    def __init__(self, disk: Disk, directory: str, segment: int, offset: int, size: int, end: End, most: int) -> None:
        self.fd = -1
        self.error: tuple[int, str, int, str] | None = None
        # Whether the engine is to be woken when a step is done; if not, it finds that when something else wakes it.
        self.is_awaited = True
        # The disk is full, and what is queued waits.
        self.lacks_room = False
        self._kept_free = 0
        self._is_hasty = self._may_reuse = self._is_thrifty = False
        self._free: deque[str] = deque()
        # Files that were written over.
        self.reused = 0
        self._disk = disk
        self._directory = directory
        self._segment_bytes_max = most
        # Smaller in tests of small segments; at least ALIGNMENT.
        self.zeros_ahead = ZEROS_AHEAD
        self._file: SegmentFile | None = open_segment(disk, self._path(segment)) if segment else None
        self._segment = segment
        self._offset = offset
        self._size = size
        self._end = end
        self._queue: deque[bytes | _Cut] = deque()
        self._done: list[tuple[int, int] | None] = []
        # Blocks that are synced, and the engine does not know it yet.
        self.untold: list[BlockInfo] = []
        self._syncs = 0
        # What is being done, for the error.
        self._doing = ("", "", 0)

    @classmethod
    def after(cls, log: SegmentLog, segment_bytes_max: int = SEGMENT_BYTES_MAX) -> SimulatedAppender:
        """One that goes on where a log that was just opened ends."""
        segment, size = log.last_segment()
        return cls(log.disk, log.directory, segment, log.offset, size, replace(log.end), segment_bytes_max)

    def append(self, payloads: Sequence[Payload]) -> None:
        self._queue.extend(bytes(payload) for payload in payloads)

    def cut(self, removed: Sequence[int], target: int, target_offset: int, end: tuple[int, int, int, int]) -> None:
        self._queue.append(_Cut(list(removed), End(*end), target, target_offset))

    def drop(self, removed: Sequence[int]) -> None:
        self._queue.append(_Cut(list(removed)))

    def keep_free(self, size: int) -> None:
        self._kept_free = size

    def reuse_files(self) -> None:
        self._may_reuse = True

    def save_room(self, is_thrifty: bool) -> None:
        self._is_thrifty = is_thrifty

    def find_directory(self) -> None:
        """It goes by paths."""

    def hurry(self) -> None:
        self._is_hasty = True

    def set_awaited(self, is_awaited: bool) -> None:
        self.is_awaited = is_awaited

    def take(self) -> tuple[list[tuple[int, int] | None], int, int]:
        done, self._done = self._done, []
        self.untold.clear()
        return done, self._syncs, 0

    def step(self, blocks_max: int = BATCH_BLOCKS_MAX) -> bool:
        """Does the next cut, or writes the next batch, of at most so many blocks; False if there was nothing to do."""
        if not self._queue or self.error is not None:
            return False
        self.lacks_room = self._disk.room(self._directory)[0] == 0
        if self.lacks_room:
            if self._is_hasty:
                self.error = (errno.ENOSPC, self._path(self._segment), self._offset, "write")
            return True
        must_wait = self._disk.room(self._directory)[0] < self._kept_free and not self._is_hasty
        if must_wait and not isinstance(self._queue[0], _Cut):
            return True
        try:
            item = self._queue[0]
            if isinstance(item, _Cut):
                self._cut(item)
                self._queue.popleft()
                self._done.append(None)
            else:
                self._write_batch(blocks_max)
        except OSError as e:
            what, file, offset = self._doing
            self.error = (e.errno or 0, file, offset, what)
        return True

    @property
    def is_writing_over(self) -> bool:
        """Whether the log ends in a file that had a former use."""
        return self._file is not None and self._file.former_stamp != 0

    @property
    def synced(self) -> End:
        """Where the log on the disk ends."""
        return self._end

    @property
    def has_work(self) -> bool:
        """Whether step() would do something."""
        return bool(self._queue) and self.error is None

    def wait(self) -> None:
        self.step()

    def close(self) -> None:
        """Does all that is queued, and seals the log."""
        while self.step():
            pass
        if self.error is None and self._file is not None:
            try:
                self._drop_free()
                self._seal()
                self._end_file()
            except OSError as e:
                what, file, offset = self._doing
                self.error = (e.errno or 0, file, offset, what)

    def _path(self, segment: int) -> str:
        return f"{self._directory}/{segment_name(segment)}"

    def _place(self, offset: int) -> int:
        assert self._file is not None
        return self._file.place(offset)

    def _is_full(self, more: int) -> bool:
        has_blocks = self._end.last_index >= self._segment
        is_outdated = self._may_reuse and self._file is not None and not self._file.stamp
        return has_blocks and (is_outdated or self._place(self._offset + MARK_SIZE + more) > self._segment_bytes_max)

    def _write_batch(self, blocks_max: int) -> None:
        first = self._queue[0]
        assert isinstance(first, bytes)
        if self._file is not None and self._is_full(len(first)):
            self._end_file()
        if self._file is None:
            self._create_segment()
        if self._is_thrifty:
            self._drop_free()
        batch: list[bytes] = []
        blocks: list[BlockInfo] = []
        places: list[tuple[int, int]] = []
        end, size = replace(self._end), 0
        for payload in self._queue:
            if isinstance(payload, _Cut) or len(batch) == min(blocks_max, BATCH_BLOCKS_MAX):
                break
            after = self._place(self._offset + MARK_SIZE + size + len(payload))
            if batch and (size + len(payload) > BATCH_BYTES_MAX or after > self._segment_bytes_max):
                break
            block: BlockInfo = check(payload)
            assert end.why_not_next(block) is None, f"{block} does not follow {end}"
            end.advance(block)
            places.append((self._segment, self._offset + MARK_SIZE + size))
            batch.append(payload)
            blocks.append(block)
            size += len(payload)
        after, zeros = self._place(self._offset + MARK_SIZE + size), 0
        if after > self._size and size < self.zeros_ahead and after + self.zeros_ahead <= self._segment_bytes_max:
            zeros = (after + self.zeros_ahead) // ALIGNMENT * ALIGNMENT - after
        self._write(b"".join([pack_mark(self._offset, self._end.last_checksum, size), *batch]), zeros)
        self._sync()
        self._offset, self._end = self._offset + MARK_SIZE + size, end
        self._syncs += 1
        for _ in batch:
            self._queue.popleft()
        self._done += places
        self.untold += blocks

    def _cut(self, cut: _Cut) -> None:
        for segment in cut.removed:
            self._doing = ("remove", self._path(segment), 0)
            if not self._disk.exists(self._path(segment)):
                pass
            elif cut.end is None and self._may_reuse and not self._is_thrifty and len(self._free) < FREE_FILES_MAX:
                self._free.append(f"{self._directory}/{FREE_PREFIX}{segment:016x}")
                self._disk.rename(self._path(segment), self._free[-1])
            else:
                self._disk.remove(self._path(segment))
            self._sync_dir()
        if cut.end is None:
            return
        self._end = replace(cut.end)
        if cut.target == 0:
            self._create_segment()
            return
        self._file = open_segment(self._disk, self._path(cut.target))
        self._segment, self._offset = cut.target, cut.offset
        self._cut_file()
        self._seal()

    def _create_segment(self) -> None:
        self._segment, self._offset = self._end.last_index + 1, 0
        path = self._path(self._segment)
        self._doing = ("create", path, 0)
        file = self._file = self._open_free() or SegmentFile(self._disk.open(path, create=True))
        former_path, file.path = file.path, path
        file.former_stamp, file.stamp = file.stamp, stamp_for(self._segment) if self._may_reuse else 0
        self._size = file.file.size()
        self._write(pack_header(self._end, file.stamp, file.former_stamp))
        self._offset = HEADER_SIZE
        self._sync()
        if file.former_stamp:
            self._doing = ("create", path, 0)
            self._disk.rename(former_path, path)
            self.reused += 1
        self._sync_dir()

    def _open_free(self) -> SegmentFile | None:
        while self._free:
            file = open_segment(self._disk, self._free.popleft())
            if file.stamp:
                return file
            file.close()
            self._disk.remove(file.path)
        return None

    def _drop_free(self) -> None:
        while self._free:
            self._doing = ("remove", self._free[-1], 0)
            self._disk.remove(self._free.pop())

    def _seal(self) -> None:
        self._write(pack_mark(self._offset, self._end.last_checksum, 0))
        self._offset += MARK_SIZE
        self._sync()

    def _end_file(self) -> None:
        if self._size > self._place(self._offset):
            self._cut_file()
        assert self._file is not None
        self._file.close()
        self._file = None

    def _cut_file(self) -> None:
        assert self._file is not None
        self._size = self._place(self._offset)
        self._doing = ("truncate", self._file.path, self._size)
        self._file.truncate(self._offset)
        self._sync()

    def _write(self, records: bytes, zeros: int = 0) -> None:
        """At the end of the records, with so many zeros behind them, or those that fill a page with stamps."""
        assert self._file is not None
        place, stamp = self._place(self._offset), self._file.stamp
        data = stamped(records, self._offset, stamp) if stamp and self._offset else records
        after = place + len(data)
        if stamp and after < self._size:
            zeros = min(-after % ALIGNMENT, self._size - after)
        self._doing = ("write", self._file.path, place)
        self._file.file.write(place, data + bytes(zeros))
        self._size = max(self._size, after + zeros)

    def _sync(self) -> None:
        assert self._file is not None
        self._doing = ("sync", self._file.path, self._place(self._offset))
        self._file.sync()

    def _sync_dir(self) -> None:
        self._doing = ("sync of the directory", self._directory, 0)
        self._disk.sync_dir(self._directory)
