"""The bytes of a segment file, and the judgement over a log directory.  docs/internals/log-format.md is the contract.

    0        64     104                                             end of file
    | header | mark | block | block | mark | block | ... | zeros |

Rule: scan() only reads; whatever it raises, nothing has changed.
Rule: a torn tail is what a crash can have left of the last batch, and nothing else.  Everything else is damage and
raises LogDamaged with its file and offset; examine() gives what is right before it instead.

A mark is written only after all before it is synced, so it proves what stands before it; and what a crash leaves of a
batch is, sector by sector, the new bytes or the zeros that were there before.  What a file that is written over had there
reads as zeros (segment_file.py)."""

import errno
import struct
from array import array
from bisect import bisect_right
from dataclasses import dataclass, field, replace

import cython

from fastzk._core.apply.blocks import BlockDamaged, BlockInfo, check
from fastzk.frozen import frozen
from fastzk.storage._columns import add_block
from fastzk.storage._scan import take_records
from fastzk.storage._tail import fnv1a
from fastzk.storage.disk import Disk, File
from fastzk.storage.segment_file import SECTOR as SECTOR
from fastzk.storage.segment_file import SegmentFile
from fastzk.wire.blocks import BLOCK_MEMBERS

READ_BYTES = 1 << 20  # a scan holds this much of a file, or one block if that is larger

HEADER_MAGIC = 0x6753_7A46
HEADER_VERSION = 1
STAMPED_VERSION = 2
HEADER_SIZE = 64
MARK_MAGIC = 0x316B_724D
MARK_SIZE = 40
BLOCK_MAGIC = 0x316B_6C42
BLOCK_HEAD = 64
# Where the checksummed part of a header and a mark begins.
CHECKED_FROM = 16

_HEADER = struct.Struct("<IIQQQQqQQ")
_MARK = struct.Struct("<IIQQQQ")
assert (_HEADER.size, _MARK.size) == (HEADER_SIZE, MARK_SIZE)

NAME_PREFIX = "log."
_NAME_LENGTH = len(NAME_PREFIX) + 16
_DIGITS = frozenset("0123456789abcdef")
FREE_PREFIX = "free."  # of a file that waits to be written over (_free_files.pxd)
_ZEROS = bytes(READ_BYTES)


class LogDamaged(Exception):  # noqa: N818
    """The log says something that no crash can have left behind.  Nothing has been changed."""

    def __init__(self, file: str, offset: int, reason: str) -> None:
        super().__init__(f"{file}: offset {offset}: {reason}")
        self.file = file
        self.offset = offset
        self.reason = reason


@cython.auto_pickle(True)
@cython.cclass
@dataclass
class End:
    """Where a log ends: what the next block must follow."""

    last_index: int = 0
    last_zxid: int = 0
    last_time_ms: int = 0
    # Checksum of the last block: the next one's `previous`.
    last_checksum: int = 0

    @classmethod
    def after(cls, block: BlockInfo) -> End:
        end = cls()
        end.advance(block)
        return end

    def copy(self) -> End:
        """The same, to go on by itself."""
        end = End.__new__(End)  # its __init__ makes a Python number of each
        end.last_index = self.last_index
        end.last_zxid = self.last_zxid
        end.last_time_ms = self.last_time_ms
        end.last_checksum = self.last_checksum
        return end

    def as_tuple(self) -> tuple[int, int, int, int]:
        return self.last_index, self.last_zxid, self.last_time_ms, self.last_checksum

    def why_not_next(self, block: BlockInfo) -> str | None:
        """What keeps the block from following here; None if it follows."""
        if block.first_index != self.last_index + 1:
            return f"index {block.first_index} after {self.last_index}"
        # Within an epoch the counter goes on; a new epoch begins with counter 0 (Z1).
        if block.first_zxid >> 32 == self.last_zxid >> 32:
            is_rising = block.first_zxid == self.last_zxid + 1
        else:
            is_rising = block.first_zxid > self.last_zxid and block.first_zxid & 0xFFFFFFFF == 0
        if not is_rising:
            return f"zxid {block.first_zxid:#x} after {self.last_zxid:#x} (Z1)"
        if block.previous != self.last_checksum:
            return f"a block after {block.previous:#018x}, not after {self.last_checksum:#018x}"
        return None

    def advance(self, block: BlockInfo) -> None:
        """Moves behind the block."""
        self.last_index = block.last_index
        self.last_zxid = block.last_zxid
        self.last_time_ms = block.time_ms
        self.last_checksum = block.checksum


def segment_name(first_index: int) -> str:
    return f"{NAME_PREFIX}{first_index:016x}"


def pack_header(end: End, stamp: int = 0, former_stamp: int = 0) -> bytes:
    """The header of the segment that goes on from `end`; with a stamp it is of version 2."""
    fields = (end.last_index + 1, end.last_checksum, end.last_zxid, end.last_time_ms, stamp, former_stamp)
    checksum = fnv1a(_HEADER.pack(0, 0, 0, *fields)[CHECKED_FROM:])
    return _HEADER.pack(HEADER_MAGIC, STAMPED_VERSION if stamp else HEADER_VERSION, checksum, *fields)


def unpack_header(data: bytes) -> End | None:
    """What the segment goes on from; None if this is no right header."""
    if len(data) < HEADER_SIZE:
        return None
    magic, version, checksum, first_index, previous, zxid, time_ms, stamp, _ = _HEADER.unpack_from(data)
    if magic != HEADER_MAGIC or version != (STAMPED_VERSION if stamp else HEADER_VERSION) or not first_index:
        return None
    if fnv1a(data[CHECKED_FROM:HEADER_SIZE]) != checksum:
        return None
    return End(first_index - 1, zxid, time_ms, previous)


def read_back(file: SegmentFile, offset: int, size: int) -> tuple[bytes | bytearray, int]:
    """SegmentFile.read_written().  Raises LogDamaged for what the medium does not give back."""
    try:
        return file.read_written(offset, size)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        raise LogDamaged(file.path, file.place(offset), "cannot be read from the disk (EIO)") from error


def open_segment(disk: Disk, path: str) -> SegmentFile:
    """A segment's file, to be read and written as its header says.  Raises LogDamaged when that cannot be read."""
    file = disk.open(path)
    try:
        return segment_in(file)
    except BaseException:
        file.close()
        raise


def segment_in(file: File) -> SegmentFile:
    """The same of a file that is open, and stays so."""
    segment = SegmentFile(file)
    _take_stamps(segment, bytes(read_back(segment, 0, HEADER_SIZE)[0]))
    return segment


def _take_stamps(file: SegmentFile, header: bytes) -> None:
    if unpack_header(header) is not None:
        file.stamp, file.former_stamp = _HEADER.unpack_from(header)[-2:]


def pack_mark(offset: int, previous: int, batch_size: int) -> bytes:
    """The mark at offset of a batch with so many bytes of blocks; 0 makes it a seal."""
    fields = (offset, previous, offset + MARK_SIZE + batch_size)
    checksum = fnv1a(_MARK.pack(0, 0, 0, *fields)[CHECKED_FROM:])
    return _MARK.pack(MARK_MAGIC, MARK_SIZE, checksum, *fields)


def unpack_mark(data: bytes, offset: int) -> tuple[int, int] | None:
    """(previous, batch_end) of the mark that stands at offset; None if this is no right mark."""
    if len(data) < MARK_SIZE:
        return None
    magic, size, checksum, place, previous, batch_end = _MARK.unpack_from(data)
    if magic != MARK_MAGIC or size != MARK_SIZE or place != offset or fnv1a(data[CHECKED_FROM:MARK_SIZE]) != checksum:
        return None
    return previous, batch_end


class BlockIndex:
    """Where each block of the log is: 28 bytes for a block."""

    def __init__(self) -> None:
        self.first_index = array("Q")
        self.first_zxid = array("Q")
        self.segment = array("Q")  # its first index
        self.offset = array("I")
        self.size = array("I")
        self._columns = (self.first_index, self.first_zxid, self.segment, self.offset, self.size)

    def __len__(self) -> int:
        return len(self.first_index)

    def append(self, first_index: int, first_zxid: int, segment: int, offset: int, size: int) -> None:
        add_block(self._columns, first_index, first_zxid, segment, offset, size)

    def find(self, index: int) -> int:
        """The place of the last block that begins at or before index; -1 if none does."""
        return bisect_right(self.first_index, index) - 1

    def keep(self, start: int, stop: int) -> None:
        """Forgets all but the blocks at places start to stop."""
        for column in self._columns:
            del column[stop:]
            del column[:start]


@frozen
class Cut:
    """A torn tail: what recovery takes away."""

    file: str
    offset: int
    size: int
    reason: str
    # The segment itself never came to be; the file goes.
    is_removed: bool = False

    def __str__(self) -> str:
        what = "removed" if self.is_removed else "cut"
        tail = f"torn tail of {self.size} bytes {what}" if self.size else "torn tail"
        return f"{self.file}: offset {self.offset}: {tail}: {self.reason}"


@dataclass(eq=False, repr=False)
class Scan:
    """What a log directory holds."""

    # What the first segment goes on from, and what the last block leaves.
    start: End = field(default_factory=End)
    end: End = field(default_factory=End)
    # First indexes of the segments, oldest first, without one that is to be removed.
    segments: list[int] = field(default_factory=list)
    # Of those before them, which a snapshot covers and nobody has read.
    unread: list[int] = field(default_factory=list)
    blocks: BlockIndex = field(default_factory=BlockIndex)
    # First indexes of the blocks that bring a membership.
    memberships: list[int] = field(default_factory=list)
    # Of the last segment: where its last right record ends, and whether that is a seal.
    offset: int = 0
    is_sealed: bool = False
    cut: Cut | None = None
    # What ends the right part before the log ends, in a file whose segment is not among `segments` if it has no right header.
    damage: LogDamaged | None = None


def segment_names(disk: Disk, directory: str) -> list[str]:
    """The segment files, oldest first.  Raises LogDamaged for one that may have got another name."""
    names, misnamed = sorted_out(disk.list(directory))
    if misnamed:
        raise LogDamaged(f"{directory}/{misnamed[0]}", 0, "no segment is named like this; was one renamed?")
    return names


def sorted_out(listed: list[str]) -> tuple[list[str], list[str]]:
    """The segments among the names of a log's directory; and what may have been its last one, whose loss nothing else need show.

    That is a name with a wrong letter, or one with an ending (`.bak`) that is later than all.  Other files are passed over."""
    names, misnamed = [name for name in listed if _is_segment(name)], []
    last = max(names, default="")
    for name in listed:
        if name.startswith(NAME_PREFIX) and not _is_segment(name):
            start = name[:_NAME_LENGTH]
            wrong_count = sum(letter not in _DIGITS for letter in name.removeprefix(NAME_PREFIX))
            if (len(name) == _NAME_LENGTH and wrong_count <= 1) or (_is_segment(start) and start > last):
                misnamed.append(name)
    return names, misnamed


def _is_segment(name: str) -> bool:
    digits = name.removeprefix(NAME_PREFIX)
    return len(name) == _NAME_LENGTH and len(digits) == 16 and not set(digits) - _DIGITS and int(digits, 16) > 0


def scan(disk: Disk, directory: str) -> Scan:
    """Reads and checks the whole log.  Raises LogDamaged; changes nothing."""
    found = examine(disk, directory, segment_names(disk, directory))
    if found.damage is not None:
        raise found.damage
    return found


def examine(disk: Disk, directory: str, names: list[str]) -> Scan:
    """Reads and checks these segments, oldest first, up to the first damage, of which it tells; changes nothing.

    Only the last one must be settled: it was made after the others were synced."""
    found = Scan()
    if names:
        disk.settle(f"{directory}/{names[-1]}")
        disk.fetch([f"{directory}/{name}" for name in names])
    for place, name in enumerate(names):
        file = SegmentFile(disk.open(f"{directory}/{name}"))
        try:
            _SegmentScan(found, file, int(name[4:], 16), is_last=place == len(names) - 1).run()
        except LogDamaged as damage:
            found.damage = damage
            break
        finally:
            file.close()
    return found


def examine_from(disk: Disk, directory: str, names: list[str], index: int) -> Scan:
    """As examine(), but segments that hold nothing but entries before index are left unread."""
    segments = [int(name[4:], 16) for name in names]
    first = max(bisect_right(segments, index) - 1, 0)
    found = examine(disk, directory, names[first:])
    found.unread = segments[:first]
    return found


class _SegmentScan:
    """One segment being read."""

    def __init__(self, found: Scan, file: SegmentFile, first_index: int, *, is_last: bool) -> None:
        self.found = found
        self.file = file
        self.first_index = first_index
        self.is_last = is_last
        self.size = file.size()
        # The piece of the file in memory.
        self.chunk = memoryview(b"")
        self.chunk_offset = 0
        # No record of it that ends later is right, though a client's zeros and those of a sector that was not written are alike:
        # the log must not go on in a sector without its stamp.
        self.written_to = 0
        # Where the last batch ends according to its mark; 0 before the first mark.
        self.batch_end = 0

    def peek(self, offset: int, size: int) -> memoryview:
        """Bytes of the file from offset on, fewer only at its end."""
        at = offset - self.chunk_offset
        if at < 0 or at + size > len(self.chunk):
            self.chunk.release()  # first, so that the next one gets its memory
            data, self.written_to = read_back(self.file, offset, max(size, READ_BYTES))
            self.chunk, self.chunk_offset, at = memoryview(data), offset, 0
        return self.chunk[at : at + size]

    def read(self, offset: int, size: int) -> bytes:
        return bytes(read_back(self.file, offset, size)[0])

    def damaged(self, offset: int, reason: str) -> LogDamaged:
        return LogDamaged(self.file.path, self.file.place(offset), reason)

    def run(self) -> None:
        """Reads the segment to its end, which it leaves in `found`."""
        if not self._take_header():
            return
        found, end = self.found, self.found.end
        found.segments.append(self.first_index)
        offset = found.offset = HEADER_SIZE
        found.is_sealed = False
        while True:
            offset = self._take_right(offset)
            head = bytes(self.peek(offset, BLOCK_HEAD))
            mark = unpack_mark(head, offset)
            if mark is not None and (self.batch_end == 0 or offset <= self.batch_end):
                previous, self.batch_end = mark
                if previous != end.last_checksum or self.batch_end < offset + MARK_SIZE:
                    raise self.damaged(offset, "a mark that does not belong here")
                offset = found.offset = offset + MARK_SIZE
                found.is_sealed = self.batch_end == offset
                continue
            block = self._read_block(offset, head) if offset < self.batch_end else None
            if block is None:
                break
            reason = end.why_not_next(block)
            if reason is not None:
                raise self.damaged(offset, f"the block does not follow: {reason}")
            found.blocks.append(block.first_index, block.first_zxid, self.first_index, offset, block.size)
            if block.kind == BLOCK_MEMBERS:
                found.memberships.append(block.first_index)
            end.advance(block)
            offset = found.offset = offset + block.size
            found.is_sealed = False
        self._judge(offset)

    def _take_right(self, offset: int) -> int:
        """Takes the records that are right, chunk after chunk; gives the offset of the first other one."""
        while True:
            self.peek(offset, BLOCK_HEAD)
            with self.chunk[: self.written_to - self.chunk_offset] as written:
                self.batch_end = take_records(self.found, self.first_index, written, self.chunk_offset, self.batch_end)
            if self.found.offset == offset:
                return offset
            offset = self.found.offset

    def _take_header(self) -> bool:
        data = self.read(0, HEADER_SIZE)
        start, found = unpack_header(data), self.found
        if start is None:
            is_torn = self.size < HEADER_SIZE or self._is_zero(0, self.size)
            if not (self.is_last and is_torn):
                raise self.damaged(0, "no right segment header")
            found.cut = Cut(self.file.path, 0, self.size, "the segment was being created", is_removed=True)
            return False
        if start.last_index + 1 != self.first_index:
            raise self.damaged(0, f"the segment begins with index {start.last_index + 1}, its name says otherwise")
        if found.segments and start.last_index > found.end.last_index:
            first = found.end.last_index + 1
            cause = f"{segment_name(first)} has gone, or the segment before it was cut short"
            raise self.damaged(0, f"entries {first} to {start.last_index} are missing before this segment: {cause}")
        if found.segments and start != found.end:
            raise self.damaged(0, f"the segment goes on from {start}, the one before it ends at {found.end}")
        if self.first_index == 1 and start != End():
            raise self.damaged(0, f"the first segment of all goes on from {start}")
        if not found.segments:
            found.start = replace(start)
        found.end = start
        _take_stamps(self.file, data)
        self.size = self.file.size()
        return True

    def _read_block(self, offset: int, head: bytes) -> BlockInfo | None:
        magic, size = struct.unpack_from("<II", head) if len(head) == BLOCK_HEAD else (0, 0)
        if magic != BLOCK_MAGIC or not BLOCK_HEAD <= size <= self.batch_end - offset:
            return None
        data = self.peek(offset, size)
        try:
            return check(data) if offset + size <= self.written_to else None
        except BlockDamaged:
            return None

    def _judge(self, offset: int) -> None:
        """No right record stands at offset: the end, a torn tail, or damage."""
        is_batch_whole, place = offset >= self.batch_end, self.file.place
        if not self.is_last:
            if offset != self.size or not is_batch_whole:
                raise self.damaged(offset, "no right record, and it is not the last segment")
            return
        if is_batch_whole and self._is_zero(offset, self.size):
            return
        behind = self._find_mark(offset + 8)
        if behind is not None:
            raise self.damaged(offset, f"no right record, though what stands here was synced before offset {place(behind)}")
        record_end = offset + MARK_SIZE if is_batch_whole else self.batch_end
        reason = "no right mark" if is_batch_whole else f"the batch goes on to {place(self.batch_end)}"
        if self.size < record_end:
            reason += f", the file ends at {place(self.size)}"
        elif not self._has_missing_part(offset, record_end, is_mark=is_batch_whole):
            raise self.damaged(offset, "no right record, though every sector of it was written")
        elif not is_batch_whole and not self._is_zero(record_end, self.size):
            raise self.damaged(record_end, "there is something behind the last batch")
        self.found.cut = Cut(self.file.path, place(offset), place(self.size) - place(offset), reason)

    def _is_zero(self, start: int, stop: int) -> bool:
        while start < stop:
            size = min(READ_BYTES, stop - start)
            if not _ZEROS.startswith(self.peek(start, size)):
                return False
            start += size
        return True

    def _has_missing_part(self, start: int, stop: int, *, is_mark: bool) -> bool:
        """Whether what some sector has between start and stop is all zeros, and may never have been written.

        A mark may begin in a sector that the batch before has stamped; behind a right one, zeros under a stamp are a client's."""
        while start < stop:
            following = min(stop, self.file.sector_end(start))
            if not any(self.peek(start, following - start)) and (is_mark or self.file.may_be_unwritten(start)):
                return True
            start = following
        return False

    def _find_mark(self, start: int) -> int | None:
        """The offset of a right mark at or behind start."""
        magic = struct.pack("<II", MARK_MAGIC, MARK_SIZE)
        while start < self.size:
            piece = self.read(start, READ_BYTES)
            at = piece.find(magic)
            while at >= 0:
                if unpack_mark(self.read(start + at, MARK_SIZE), start + at) is not None:
                    return start + at
                at = piece.find(magic, at + 1)
            if len(piece) < READ_BYTES:
                return None
            start += READ_BYTES - MARK_SIZE
        return None
