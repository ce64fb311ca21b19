"""The log of a node: recovered, read and written.  The door to the segments and the log thread.

    log = SegmentLog.open(RealDisk(), "DATA/log")       raises LogDamaged; log.cut tells of a torn tail that was cut
    for entries in log.ranges(applied_index + 1): ...   replay
    writer = LogWriter(log)                             from here on only it changes the log
    writer.append(ranges); ... writer.fd was written to: writer.take_done()

Rule: a SegmentLog knows only what is on the disk; what is queued becomes visible in it in take_done().
Rule: nothing above take_done().last_index may be acknowledged (Z2).
Rule: one thread, the engine's, calls all of this; the log thread is behind the Appender."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain, pairwise
from typing import NamedTuple

import cython

from fastzk._core.apply.blocks import BlockDamaged, BlockInfo, check
from fastzk.frozen import frozen
from fastzk.limits import BLOCKS_IN_FLIGHT_MAX, REPLAY_BYTES, SEGMENT_BYTES_MAX
from fastzk.raft.membership import Membership
from fastzk.raft.messages import Payload, Range
from fastzk.storage._appender import Appender
from fastzk.storage.disk import Disk
from fastzk.storage.log_directory import ANEW_NAME, set_note
from fastzk.storage.log_thread import AppenderLike, LogFailed
from fastzk.storage.open_segments import OpenSegments
from fastzk.storage.segments import (
    HEADER_SIZE,
    Cut,
    End,
    LogDamaged,
    Scan,
    open_segment,
    pack_mark,
    read_back,
    scan,
    segment_name,
    unpack_header,
)
from fastzk.transport._ack_sender import AckSender
from fastzk.wire.blocks import range_from

__all__ = ["AppenderLike", "Done", "LogDamaged", "LogFailed", "LogWriter", "SegmentLog"]


@cython.auto_pickle(True)
@cython.cclass
@dataclass
class Done:
    """How far the log is synced."""

    # The highest index on the disk, and its epoch.
    last_index: int
    epoch: int
    # Batches synced since the writer was made, and how long the last sync took.
    syncs: int
    sync_ns: int


class Stretch(NamedTuple):
    """Blocks that are neighbours in a file, and are read together."""

    places: range  # in the BlockIndex
    last_index: int
    segment: int
    offset: int
    size: int


class SegmentLog:
    """The blocks on the disk, by index."""

    def __init__(self, disk: Disk, directory: str, found: Scan) -> None:
        self.disk = disk
        self.directory = directory
        # What recovery cut off; None after an orderly close.
        self.cut: Cut | None = found.cut
        # What the first block follows: the empty log's, or that of a snapshot.
        self.start = found.start
        # Where the last block ends that is on the disk.  Moves in LogWriter only.  Never before start.
        self.end = found.end
        # First indexes of the segment files, oldest first.
        self.segments = found.segments
        # Of files before `start`: they wait for a start that needs an older snapshot, or for their removal.
        self.unread = found.unread
        self.blocks = found.blocks
        # Where the writer goes on in the last segment.
        self.offset = found.offset
        self.files = OpenSegments(disk, directory)
        # Where recovery found the blocks that bring a membership.
        self._membership_indexes = found.memberships

    @classmethod
    def open(cls, disk: Disk, directory: str) -> SegmentLog:
        """Recovers the log of a directory: checks all of it, cuts a torn tail, proves the rest by a seal.

        Raises LogDamaged, with nothing changed, or OSError."""
        return cls.adopt(disk, directory, scan(disk, directory))

    @classmethod
    def adopt(cls, disk: Disk, directory: str, found: Scan) -> SegmentLog:
        """The log that scan() has found: cuts its torn tail, proves the rest by a seal.  Raises OSError."""
        assert found.damage is None, f"{found.damage}"
        if found.cut is not None and found.cut.is_removed:
            disk.remove(found.cut.file)
        # A process that was killed may have left pages unsynced; what is reported as logged from here on must not be.
        disk.sync_dir(directory)
        if found.segments:
            _seal(disk, directory, found)
        return cls(disk, directory, found)

    @property
    def first_index(self) -> int:
        """Of the oldest entry held; last_index + 1 if there is none."""
        return self.start.last_index + 1

    @property
    def last_index(self) -> int:
        return self.end.last_index

    @property
    def last_zxid(self) -> int:
        return self.end.last_zxid

    @property
    def last_epoch(self) -> int:
        return self.end.last_zxid >> 32

    @property
    def last_checksum(self) -> int:
        """What the next block's `previous` must be."""
        return self.end.last_checksum

    @property
    def last_time_ms(self) -> int:
        return self.end.last_time_ms

    def epoch_at(self, index: int) -> int | None:
        """The epoch of an entry, also of the one just before the first; None for an index the log does not hold."""
        if index == self.end.last_index:
            return self.end.last_zxid >> 32
        if index == self.start.last_index:
            return self.start.last_zxid >> 32
        if not self.start.last_index < index <= self.end.last_index:
            return None
        return self.blocks.first_zxid[self.blocks.find(index)] >> 32

    def memberships(self) -> list[tuple[int, Membership]]:
        """Last index and membership of each block that brought one as the log was opened, oldest first."""
        held = [self.read(index, 1)[0] for index in self._membership_indexes]
        return [(entries.last_index, entries.membership) for entries in held if entries.membership is not None]

    def ranges(self, first_index: int) -> Iterator[Range]:
        """Every range from the one that holds first_index on, in pieces of bounded memory.  Raises LogDamaged."""
        while first_index <= self.end.last_index:
            for entries in self.read(first_index, REPLAY_BYTES):
                yield entries
                first_index = entries.last_index + 1

    def read(self, first_index: int, bytes_max: int) -> list[Range]:
        """Ranges from the one that holds first_index on: as many as bytes_max allows, at least one if there is one.

        Raises ValueError for an index before the first, LogDamaged for a block that changed or cannot be read."""
        if first_index < self.first_index:
            raise ValueError(f"index {first_index} is before the first of the log, {self.first_index}")
        found: list[Range] = []
        for stretch in self.stretches(first_index, bytes_max):
            piece = self._read(stretch.segment, stretch.offset, stretch.size)
            found += [self._range(place, piece, stretch.offset) for place in stretch.places]
        return found

    def stretches(self, first_index: int, bytes_max: int) -> list[Stretch]:
        """Where that stands which read() gives; the disk is not asked."""
        found: list[Stretch] = []
        blocks, size = self.blocks, 0
        place = blocks.find(first_index) if first_index <= self.end.last_index else len(blocks)
        while place < len(blocks) and (not found or size + blocks.size[place] <= bytes_max):
            stop, begin = place + 1, blocks.offset[place]
            size += blocks.size[place]
            while stop < len(blocks) and blocks.segment[stop] == blocks.segment[place] and size + blocks.size[stop] <= bytes_max:
                size += blocks.size[stop]
                stop += 1
            end = blocks.offset[stop - 1] + blocks.size[stop - 1]
            last_index = blocks.first_index[stop] - 1 if stop < len(blocks) else self.end.last_index
            found.append(Stretch(range(place, stop), last_index, blocks.segment[place], begin, end - begin))
            place = stop
        return found

    def range_start(self, index: int) -> int:
        """The first index of the block that holds this one."""
        return self.blocks.first_index[self.blocks.find(index)]

    def add(self, block: BlockInfo, segment: int, offset: int) -> None:
        """The writer's: the next block is on the disk, at this place."""
        if not self.segments or segment != self.segments[-1]:
            self.segments.append(segment)
            self.files.keep(self.segments)
        self.blocks.append(block.first_index, block.first_zxid, segment, offset, block.size)
        self.end.advance(block)

    def close(self) -> None:
        """Closes its files."""
        self.files.keep(())

    def path(self, segment: int) -> str:
        return self.files.path(segment)

    def header(self, segment: int) -> End:
        """What a segment goes on from.  Raises LogDamaged."""
        end = unpack_header(bytes(self._read(segment, 0, HEADER_SIZE)))
        if end is None:
            raise LogDamaged(self.path(segment), 0, "the header changed since it was written")
        return end

    def last_segment(self) -> tuple[int, int]:
        """(first index, bytes of the file) of the last segment; (0, 0) if there is none."""
        return (self.segments[-1], self.files.get(self.segments[-1]).file.size()) if self.segments else (0, 0)

    def end_at(self, index: int) -> tuple[int, End, int, int]:
        """(blocks kept, end, segment, offset) of this log if it ended with index, which ends a block or is start's."""
        if index == self.start.last_index:
            return 0, self.start.copy(), self.segments[0] if self.segments else 0, HEADER_SIZE
        place = self.blocks.find(index)
        segment, offset, size = self.blocks.segment[place], self.blocks.offset[place], self.blocks.size[place]
        if index == self.end.last_index:  # without the file, which may be gone
            return place + 1, self.end.copy(), segment, offset + size
        block = self._check(place, self._read(segment, offset, size))
        assert block.last_index == index, f"index {index} does not end a block: {block}"
        return place + 1, End.after(block), segment, offset + size

    def _range(self, place: int, piece: memoryview, begin: int) -> Range:
        at = self.blocks.offset[place] - begin
        payload = piece[at : at + self.blocks.size[place]]
        block = self._check(place, payload)
        return range_from(block, payload)

    def _check(self, place: int, payload: Payload) -> BlockInfo:
        """The block that was read back for a place of the index.  Raises LogDamaged."""
        try:
            block = check(payload)
        except BlockDamaged as e:
            raise self._damaged(place, f"changed since it was written: {e}") from e
        if block.first_index != self.blocks.first_index[place]:
            raise self._damaged(place, f"holds index {block.first_index}, not {self.blocks.first_index[place]}")
        return block

    def _damaged(self, place: int, reason: str) -> LogDamaged:
        file = self.files.get(self.blocks.segment[place])
        return LogDamaged(file.path, file.place(self.blocks.offset[place]), reason)

    def _read(self, segment: int, offset: int, size: int) -> memoryview:
        return memoryview(read_back(self.files.get(segment), offset, size)[0]).toreadonly()


def _seal(disk: Disk, directory: str, found: Scan) -> None:
    """Cuts what is torn and makes the rest of the last segment proven."""
    file = open_segment(disk, f"{directory}/{segment_name(found.segments[-1])}")
    try:
        if found.cut is not None and not found.cut.is_removed:
            file.truncate(found.offset)
        if not found.is_sealed or found.cut is not None:
            # In this order: behind a seal there is nothing but zeros.
            file.sync()
            seal = pack_mark(found.offset, found.end.last_checksum, 0)
            file.write(found.offset, seal)
            found.offset += len(seal)
        file.sync()
    finally:
        file.close()


@frozen
class _Cut:
    """The log is to end here; is_restart: and to hold nothing, going on from here."""

    end: End
    is_restart: bool = False
    begins_segment: bool = False  # since the one that it ends in is gone


class LogWriter:
    """Queues changes of the log for the log thread.  Nothing here waits for the disk, except close() and the start.

    Cuts are ordered with appends: one that finds anything in flight is held back, and all that is queued behind it,
    until that is done; only then is it known where in which file to cut."""

    def __init__(
        self,
        log: SegmentLog,
        appender: AppenderLike | None = None,
        acks: AckSender | None = None,
        *,
        segment_bytes_max: int = SEGMENT_BYTES_MAX,
    ) -> None:
        """acks: what the log thread tells the leader by, where the engine has prepared that."""
        self.log = log
        if appender is None:
            segment, size = log.last_segment()
            appender = Appender(log.directory, segment, log.offset, size, log.end.as_tuple(), segment_bytes_max, acks)
        self._appender = appender
        log.files.keep(log.segments)
        self._has_failed = False
        # Where the log will end when all that is queued is done.
        self.queued_end = log.end.copy()
        self._is_awaited = True
        # Handed to the log thread and not yet reported by it, in order; None is a removal of old segments.
        self._in_flight: list[BlockInfo | _Cut | None] = []
        # Not yet handed over; begins with a cut that waits for what is in flight.
        self._held: list[tuple[BlockInfo, Payload] | _Cut] = []

    @property
    def fd(self) -> int:
        """An eventfd, written to when take_done() has something to say, and not read: who waits for edges is woken each time."""
        return self._appender.fd

    @property
    def error(self) -> LogFailed | None:
        """What ended the log thread, for good."""
        failed = self._appender.error
        return None if failed is None else LogFailed(*failed)

    def raise_failure(self) -> None:
        """Raises LogFailed when the log thread has ended, whether anything was queued or not."""
        if (failed := self.error) is not None:
            raise failed

    @property
    def lacks_room(self) -> bool:
        """Whether the disk is full, and what was queued waits for room."""
        return self._appender.lacks_room

    def keep_free(self, size: int) -> None:
        """So much of the disk something else needs first: what is queued waits rather than take it."""
        self._appender.keep_free(size)

    def reuse_files(self) -> None:
        """From now on new segments are of version 2, whose files are written over instead of removed.  Older versions take them
        for damaged: the directory must keep those out by now."""
        self._appender.reuse_files()

    def save_room(self, is_thrifty: bool) -> None:
        """Whether the disk is short of room: then no file is kept to be written over, nor made ready."""
        self._appender.save_room(is_thrifty)

    def find_directory(self) -> None:
        """New segments go into the directory that has the log's name now.  Raises OSError."""
        self._appender.find_directory()

    def leave_segment(self) -> None:
        """Queues the end of the last segment, if its file is gone by then."""
        self._cut(_Cut(self.queued_end.copy()))

    @property
    def is_cutting(self) -> bool:
        """Whether that, or another cut, is not done yet."""
        return bool(self._held) or any(isinstance(item, _Cut) for item in self._in_flight)

    @property
    def queued_index(self) -> int:
        """Where the log will end when all that is queued is done."""
        return self.queued_end.last_index

    @property
    def queued_checksum(self) -> int:
        """What the `previous` of the next block to be queued must be."""
        return self.queued_end.last_checksum

    @property
    def queued_time_ms(self) -> int:
        """The leader's stamp of the last block that was queued: the next one's must not be less."""
        return self.queued_end.last_time_ms

    @property
    def in_flight_count(self) -> int:
        """Blocks and cuts that are queued and not yet reported done."""
        return len(self._in_flight) + len(self._held)

    def is_full(self) -> bool:
        """Whether so much is in flight that the next block may as well wait and grow."""
        return len(self._in_flight) + len(self._held) >= BLOCKS_IN_FLIGHT_MAX

    def is_appending(self) -> bool:
        """Whether blocks are on their way to the disk, and no cut: whatever is synced next is what was queued last."""
        return bool(self._in_flight) and not self._held and type(self._in_flight[0]) is not _Cut

    def append(self, ranges: Iterable[Range]) -> None:
        """Queues ranges, whose payloads are sealed blocks that follow what was queued last; their bytes are lent.

        Raises ValueError, with nothing queued, for a payload that is no right block, or not the range's, or does not
        follow."""
        blocks: list[BlockInfo] = []
        payloads: list[Payload] = []
        end = self.queued_end.copy()
        for entries in ranges:
            block = check(entries.payload)
            reason = end.why_not_next(block)
            is_the_ranges = block.first_index == entries.first_index and block.last_index == entries.last_index
            if not is_the_ranges or block.first_zxid != entries.first_zxid:
                reason = f"the range holds {block}"
            if reason is not None:
                raise ValueError(f"range {entries.first_index}..{entries.last_index}: {reason}")
            end.advance(block)
            blocks.append(block)
            payloads.append(entries.payload)
        self.queued_end = end
        if self._held:
            self._held += zip(blocks, payloads, strict=True)
        else:
            self._in_flight.extend(blocks)
            self._appender.append(payloads)

    def end_before(self, index: int) -> End | None:
        """Where the log ends if it ends before index, of all that is queued; None if that is inside a block."""
        return self.queued_end if index == self.queued_end.last_index + 1 else self._end_at(index - 1)

    def truncate_after(self, index: int) -> None:
        """Queues the removal of everything behind index, which must end a range.

        From now on take_done() tells of no index above it but of those appended later."""
        assert self.log.start.last_index <= index, f"index {index} is before the first, {self.log.first_index}"
        assert index <= self.queued_index, f"index {index} is behind the last queued, {self.queued_index}"
        if index < self.queued_index:
            end = self._end_at(index)
            assert end is not None, f"index {index} does not end a block"
            self._cut(_Cut(end))

    def restart(self, end: End) -> None:
        """Queues the removal of the whole log; it goes on from `end`, where a snapshot stands that is on the disk.

        A crash leaves some of the old log, none, or the new start: a log that ends before its snapshot is restarted."""
        self._cut(_Cut(end.copy(), is_restart=True))

    def remove_before(self, index: int) -> bool:
        """Queues the removal of segments with nothing but entries before index, never the last.  True: the log begins later now."""
        log, count = self.log, 0
        removed = [s for s, following in pairwise(log.unread + log.segments) if following <= index]
        if removed and not self._held:
            if (count := len(removed) - len(log.unread)) > 0:
                if not log.files.has(log.segments[count]):  # node/engine/missing_files.py comes to it
                    return False
                start = log.header(log.segments[count])
                log.blocks.keep(log.blocks.find(start.last_index + 1), len(log.blocks))
                del log.segments[:count]
                log.files.keep(log.segments)
                log.start = start
            del log.unread[: len(removed)]
            self._in_flight.append(None)
            self._appender.drop(removed)
        return count > 0

    def set_awaited(self, is_awaited: bool) -> None:
        """Whether fd is to be written to as soon as something is done.  If not, take_done() has it whenever it is asked."""
        is_awaited = is_awaited or bool(self._held)
        if is_awaited != self._is_awaited:
            self._is_awaited = is_awaited
            self._appender.set_awaited(is_awaited)

    def take_done(self) -> Done | None:
        """How far the log is synced, if that has moved since the last call.  Raises LogFailed: end the process."""
        if not self._in_flight and not self._has_failed:
            return None
        taken = self._appender.take()
        if taken is None and not self._has_failed:
            return None
        finished, syncs, sync_ns = taken or ([], 0, 0)
        log = self.log
        for number, place in enumerate(finished):
            item = self._in_flight[number]
            if place is None:
                assert not isinstance(item, BlockInfo), f"{item} was reported without its place"
                if item is not None and item.begins_segment:
                    log.segments.append(item.end.last_index + 1)
                    log.files.keep(log.segments)
                if item is not None and item.is_restart:
                    set_note(log.disk, log.directory, ANEW_NAME, is_so=False)
                continue
            assert isinstance(item, BlockInfo), f"{item} was reported with a place"
            segment, offset = place
            log.add(item, segment, offset)
        del self._in_flight[: len(finished)]
        if self._appender.error is not None:
            self._has_failed = True
            self.raise_failure()
        if self._held:
            self._release()
        if not finished:
            return None
        if not self._held:
            done = Done.__new__(Done)  # its __init__ makes a Python number of each
            done.last_index, done.epoch, done.syncs, done.sync_ns = log.end.last_index, log.end.last_zxid >> 32, syncs, sync_ns
            return done
        last_index = min([log.last_index] + [item.end.last_index for item in self._held if isinstance(item, _Cut)])
        return Done(last_index, log.epoch_at(last_index) or 0, syncs, sync_ns)

    def close(self) -> None:
        """Waits until all that is queued is on the disk, seals the log, ends the thread.  Raises LogFailed, when the disk is full,
        too: what waits for room was promised to nobody."""
        self._appender.hurry()
        try:
            self.set_awaited(True)
            self.take_done()
            while self._in_flight and self.error is None:
                self._appender.wait()
                self.take_done()
        finally:
            self._appender.close()
            self.log.close()
        failed = self.error
        if failed is not None:
            raise failed

    def _cut(self, cut: _Cut) -> None:
        self.queued_end = cut.end.copy()
        self._held.append(cut)
        self._release()

    def _release(self) -> None:
        """Hands over what is held, up to the next cut that must wait."""
        payloads: list[Payload] = []
        while self._held:
            item = self._held[0]
            if isinstance(item, tuple):
                self._in_flight.append(item[0])
                payloads.append(item[1])
            elif self._in_flight:
                break
            elif item.is_restart:
                self._hand_over_restart(item)
            else:
                self._hand_over_cut(item)
            self._held.pop(0)
        if payloads:
            self._appender.append(payloads)

    def _hand_over_cut(self, cut: _Cut) -> None:
        log = self.log
        if cut.end.last_index == log.last_index and (not log.segments or log.files.is_in_place(log.segments[-1])):
            return
        kept, end, segment, offset = log.end_at(cut.end.last_index)
        assert end == cut.end, f"the log holds {end}, to be cut at {cut.end}"
        is_gone = not log.files.is_in_place(segment)
        removed = [s for s in reversed(log.segments) if s > (end.last_index if is_gone else segment)]
        del log.segments[len(log.segments) - len(removed) :]
        log.files.keep(log.segments)
        log.blocks.keep(0, kept)
        log.end = end
        self._in_flight.append(_Cut(cut.end, begins_segment=is_gone))
        self._appender.cut(removed, 0 if is_gone else segment, offset, end.as_tuple())

    def _hand_over_restart(self, cut: _Cut) -> None:
        log = self.log
        set_note(log.disk, log.directory, ANEW_NAME, is_so=True)
        log.close()
        removed = (log.unread + log.segments)[::-1]
        log.unread.clear()
        log.blocks.keep(0, 0)
        log.start, log.end = cut.end.copy(), cut.end.copy()
        log.segments[:] = [cut.end.last_index + 1]
        self._in_flight.append(cut)
        self._appender.cut(removed, 0, 0, cut.end.as_tuple())

    def _end_at(self, index: int) -> End | None:
        """The end of what is queued if it ended with index; None if that ends no block.  What is newer has replaced the rest."""
        held = (item if isinstance(item, _Cut) else item[0] for item in reversed(self._held))
        for item in chain(held, reversed(self._in_flight)):
            if isinstance(item, _Cut) and item.end.last_index == index:
                return item.end.copy()
            if isinstance(item, BlockInfo) and item.first_index <= index <= item.last_index:
                return End.after(item) if item.last_index == index else None
        log = self.log
        if log.start.last_index < index < log.last_index and log.range_start(index + 1) != index + 1:
            return None
        return log.end_at(index)[1]
