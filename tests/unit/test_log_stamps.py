"""Goal: a segment in a file that is written over is judged as one in a new file: nothing of the former use is ever taken for a
record, what a crash leaves is a torn tail, and every changed byte is damage.

Method: on the simulated disk, all blocks of one size and each in a batch of its own but the last ones, so that right records of the
former use stand exactly where the next ones are looked for.  Then every sector, every length and every byte has its turn."""

from contextlib import closing
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from random import Random

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk.raft.messages import Range
from fastzk.storage._stamps import offset_of, place_of, stamp_for, stamped, unstamp
from fastzk.storage.damaged_files import DamagedFiles
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogDamaged, LogWriter, SegmentLog
from fastzk.storage.rebuild import keep_prefix
from fastzk.storage.segments import SECTOR, End, examine, open_segment, pack_header, scan, segment_names, unpack_header
from fastzk.testing.ensemble import wait_for
from fastzk.wire.blocks import range_of
from support.appender import SimulatedAppender
from support.blocks import next_range, random_ranges, same
from support.disk import SimulatedDisk

DIRECTORY = "data/log"
SEGMENT = 6000
STAMP = bytes(range(1, 9))


@dataclass
class Reused:
    """A log whose process was killed after the last sync."""

    disk: SimulatedDisk
    ranges: list[Range]  # that it holds
    path: str  # of the last segment
    before: bytes  # that file, before the last batch
    content: bytes
    ends: list[int]  # the places at which its blocks end

    def recovered(self, content: bytes) -> list[Range]:
        """What a start finds where the last segment is so, which the next start finds again without a tear."""
        self.disk.put(self.path, content)
        log = SegmentLog.open(self.disk, DIRECTORY)
        ranges = list(log.ranges(log.first_index))
        again = SegmentLog.open(self.disk, DIRECTORY)
        assert again.cut is None
        assert same(again.ranges(again.first_index), ranges)
        return ranges

    def former(self) -> bytes:
        """The last segment's file, all of it sectors of the former use."""
        stamp = open_segment(self.disk, self.path).former_stamp.to_bytes(8, "little")
        return ((stamp + b"\xee" * (SECTOR - 8)) * (SEGMENT // SECTOR + 1))[: len(self.content)]

    def without_zeros(self) -> bytes:
        """The last segment, if the power went before the zeros behind its last sector were written."""
        end = -self.ends[-1] // SECTOR * -SECTOR
        return self.content[:end] + self.former()[end:]

    def up_to(self, place: int) -> list[Range]:
        """The ranges that are whole before this place."""
        return self.ranges[: len(self.ranges) - sum(end > place for end in self.ends)]


def reused(body: int = 400, batches: int = 2, last_batch: int = 4, *, is_zero: bool = False) -> Reused:
    """The third segment is in the first one's file, and has so many batches of one block, and a last one."""
    disk, random, ranges = SimulatedDisk(), Random(body), list[Range]()
    log = SegmentLog.open(disk, DIRECTORY)
    appender = SimulatedAppender.after(log, SEGMENT)
    writer = LogWriter(log, appender=appender)
    writer.reuse_files()

    def append(count: int) -> None:
        for _ in range(count):
            end = writer.queued_end
            zxid = end.last_zxid + 1 if end.last_zxid else 1 << 32
            data = bytes(random.randrange(1, 256) for _ in range(body))
            entry = make_entry(5, bytes(body) if is_zero and appender.reused else data)
            ranges.append(range_of(seal([entry], 1, end.last_index + 1, zxid, 1, end.last_checksum)))
            writer.append(ranges[-1:])
        while appender.step():
            writer.take_done()

    while not appender.reused:
        append(1)
        writer.remove_before(log.segments[-1] if len(log.segments) == 2 else 0)
    for _ in range(batches - 1):
        append(1)
    path = log.path(log.segments[-1])
    before = disk.content(path)
    append(last_batch)
    assert path == log.path(log.segments[-1])
    blocks = log.blocks
    ends = [place_of(blocks.offset[at] + blocks.size[at]) for at in range(len(blocks)) if blocks.segment[at] == log.segments[-1]]
    held = [entries for entries in ranges if entries.first_index >= log.first_index]
    return Reused(disk, held, path, before, disk.content(path), ends)


@pytest.mark.parametrize("body", range(200, 720, 8))
def test_what_the_former_use_has_left_is_no_record_and_no_tear(body: int) -> None:
    """The log ends at every place of a sector that there is, and its seal stands there."""
    made = reused(body, batches=1, last_batch=1)
    assert any(made.content[4096:]), "nothing is left of the former use"
    assert SegmentLog.open(made.disk, DIRECTORY).cut is None
    for content in (made.content, made.without_zeros()):
        assert same(made.recovered(content), made.ranges)


def test_the_log_thread_goes_on_in_a_page_that_the_former_use_still_has_a_part_of(tmp_path: Path) -> None:
    made, random = reused(batches=1, last_batch=1), Random(1)
    (tmp_path / Path(made.path).name).write_bytes(made.without_zeros())
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log)
    for entries in random_ranges(random, log.end.copy(), 12, body_max=100):
        writer.append([entries])
        wait_for(writer.take_done, 20, "the block to be on the disk")
        found = scan(RealDisk(), str(tmp_path))
        assert (found.cut, found.end.last_index) == (None, entries.last_index)
    writer.close()


def test_a_short_segment_without_stamps_is_left_so_that_a_changed_byte_among_zeros_is_no_tear(tmp_path: Path) -> None:
    log = SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log)
    for data in (b"first", b"second", bytes(3000)):
        writer.append([next_range(writer.queued_end.copy(), data, 1)])
        wait_for(writer.take_done, 20, "the block to be on the disk")
        writer.reuse_files()
    assert log.segments == [1, 2]
    last = Path(log.path(2))
    unsealed = bytearray(last.read_bytes())
    writer.close()
    unsealed[1500] ^= 1
    last.write_bytes(unsealed)
    with pytest.raises(LogDamaged, match="every sector of it was written"):
        SegmentLog.open(RealDisk(), str(tmp_path))


def test_batches_that_are_written_in_pieces_are_read_back_from_new_files_and_from_old_ones(tmp_path: Path) -> None:
    random, log = Random(2), SegmentLog.open(RealDisk(), str(tmp_path))
    writer = LogWriter(log, segment_bytes_max=6 << 20)
    writer.reuse_files()
    in_old_files = []
    while len(in_old_files) < 14 or sum(in_old_files) < 3:  # a pause lets zeros be made ready, which go before an old file
        assert len(in_old_files) < 100, "no file is written over"
        written = next_range(writer.queued_end.copy(), random.randbytes(random.randint(90_000, 110_000)), random.randint(9, 25))
        writer.append([written])
        writer.remove_before(log.last_index)
        wait_for(lambda: writer.take_done() and not writer.in_flight_count, 20, "the block to be on the disk")
        found = scan(RealDisk(), str(tmp_path))
        assert (found.cut, found.end) == (None, writer.queued_end)
        with closing(open_segment(RealDisk(), log.path(log.segments[-1]))) as last:
            in_old_files.append(last.former_stamp != 0)
    writer.close()


@pytest.mark.parametrize("is_zero", [False, True])
def test_a_batch_of_which_any_sectors_are_written_leaves_the_blocks_before_the_first_that_is_not(is_zero: bool) -> None:
    """Also where a client has stored zeros, as such a sector reads: the log must not go on in one without its stamp."""
    made = reused(1100, batches=1, last_batch=3, is_zero=True) if is_zero else reused(batches=7, last_batch=3)
    changed = [at for at in range(0, len(made.content), SECTOR) if made.before[at:][:SECTOR] != made.content[at:][:SECTOR]]
    assert len(changed) > 3
    assert made.before[changed[-1] :][:8] not in (bytes(8), made.content[SECTOR:][:8]), "that sector was not the former use's"
    for are_written in product((False, True), repeat=len(changed)):
        torn = bytearray(made.content)
        missing = [at for at, is_written in zip(changed, are_written, strict=True) if not is_written]
        for at in missing:
            torn[at : at + SECTOR] = made.before[at : at + SECTOR].ljust(SECTOR, b"\0")
        kept = made.up_to(max(min(missing, default=SEGMENT), made.ends[-4]))
        assert same(made.recovered(bytes(torn[: len(made.content)])), kept), f"the sectors at {missing} are not written"


def test_a_file_cut_anywhere_leaves_exactly_the_whole_blocks_before_the_cut() -> None:
    made = reused(body=100)
    for size in range(made.ends[-1] + SECTOR):
        assert same(made.recovered(made.content[:size]), made.up_to(size)), f"cut at {size}"


@pytest.mark.parametrize("is_zero", [False, True])
def test_every_changed_byte_is_found_of_stamps_and_of_the_last_batch_too(is_zero: bool) -> None:
    """Also where a client has stored zeros, which a sector has that was never written."""
    made = reused(1100, batches=1, last_batch=3, is_zero=True) if is_zero else reused()
    for place in range(made.ends[-1]):
        changed = bytearray(made.content)
        changed[place] ^= 1 << place % 8
        made.disk.put(made.path, bytes(changed))
        with pytest.raises(LogDamaged) as found:
            SegmentLog.open(made.disk, DIRECTORY)
        assert found.value.file == made.path
        assert place - (1400 if is_zero else 1100) < found.value.offset <= place, "within a block of it"
        assert made.disk.content(made.path) == changed, "nothing may be changed"


@pytest.mark.parametrize("version", [0, 1, 3])
def test_a_header_with_a_stamp_has_no_other_version(version: int) -> None:
    made = reused()
    with pytest.raises(LogDamaged, match="no right segment header"):
        made.recovered(made.content[:4] + bytes([version]) + made.content[5:])


def test_a_synced_sector_that_is_the_former_uses_again_is_damage_and_what_is_before_it_is_kept() -> None:
    """A disk has acknowledged a write and dropped it."""
    made, lost = reused(batches=6), 3 * SECTOR
    made.disk.put(made.path, made.content[:lost] + made.former()[lost : lost + SECTOR] + made.content[lost + SECTOR :])
    found = examine(made.disk, DIRECTORY, segment_names(made.disk, DIRECTORY))
    assert "was synced before" in str(found.damage)
    assert found.damage.offset == made.ends[1] + 40, "people are told the place in the file"
    keep_prefix(made.disk, DamagedFiles(made.disk, "data"), made.path, found)
    assert same(made.recovered(made.disk.content(made.path)), made.up_to(lost))


def test_the_bytes_are_those_of_the_document() -> None:
    """Computed by hand from docs/internals/log-format.md: a change of them is a change of the format."""
    stamp, former = int.from_bytes(STAMP, "little"), 0x99
    header = pack_header(End(5, 6, 7, 8), stamp, former)
    assert (header[:8].hex(), header[48:].hex()) == ("467a536702000000", "01020304050607089900000000000000")
    assert unpack_header(header) == End(5, 6, 7, 8)
    assert stamped(b"a" * 8 + b"b" * 504 + b"c" * 8, 504, stamp) == b"a" * 8 + STAMP + b"b" * 504 + STAMP + b"c" * 8
    assert [place_of(offset) for offset in (64, 512, 513, 1016, 1017)] == [64, 512, 521, 1024, 1033]
    assert [offset_of(place) for place in (64, 512, 516, 520, 521, 1024)] == [64, 512, 512, 512, 513, 1016]
    sectors = [STAMP + b"n" * 504, former.to_bytes(8, "little") + b"o" * 504, bytes(512), bytes(8) + b"x\0" * 252]
    records = bytearray().join(sectors)
    assert unstamp(records, 512, 520, stamp, former) == 1016
    assert records == b"n" * 496 + bytes(1008) + b"y\0" * 252


def test_no_changed_byte_makes_a_stamp_that_of_a_segment_near_by() -> None:
    stamps = [stamp_for(index).to_bytes(8, "little") for index in range(1, 20_000)]
    for at in range(8):
        assert len({stamp[:at] + stamp[at + 1 :] for stamp in stamps} - {bytes(7)}) == len(stamps)
