"""A segment's file as its records see it: without the stamps of version 2 (_stamps.pxd), and with zeros for what a former use of
the file has left.  So both versions are read and sealed alike.

An offset counts the bytes of records; a place is where that is in the file, which is what people are told."""

from fastzk.storage._stamps import offset_of, place_of, room_for_sectors, stamped, unstamp
from fastzk.storage.disk import File

SECTOR = 512  # a disk writes this much, aligned, wholly or not at all
STAMP_BYTES = 8


class SegmentFile:
    """A File whose offsets are those of records."""

    def __init__(self, file: File) -> None:
        self.path = file.path
        self.file = file
        # What its header says.  0: it is of version 1; it had no former use.
        self.stamp = self.former_stamp = 0

    def place(self, offset: int) -> int:
        return place_of(offset) if self.stamp else offset

    def sector_end(self, offset: int) -> int:
        """The first offset behind the sector that holds this one."""
        end = self._sector(offset) + SECTOR
        return offset_of(end) if self.stamp else end

    def may_be_unwritten(self, offset: int) -> bool:
        """Whether this use of the file may never have written the sector that holds an offset; without stamps any may be."""
        if not self.stamp:
            return True
        place = self._sector(offset)
        return place > 0 and int.from_bytes(self.file.read(place, STAMP_BYTES), "little") in (0, self.former_stamp)

    def size(self) -> int:
        return offset_of(self.file.size()) if self.stamp else self.file.size()

    def read(self, offset: int, size: int) -> bytes:
        return bytes(self.read_written(offset, size)[0])

    def read_written(self, offset: int, size: int) -> tuple[bytes | bytearray, int]:
        """What read() gives, and the offset up to which this use of the file has written it, as far as that can be told."""
        if not self.stamp or not size:
            data = self.file.read(offset, size)
            return data, offset + len(data)
        place = self._sector(offset)
        sectors = room_for_sectors(place_of(offset + size) - place)
        del sectors[self.file.read_into(place, sectors) :]
        return sectors, unstamp(sectors, place, offset, self.stamp, self.former_stamp)

    def write(self, offset: int, data: bytes) -> None:
        """Writes at the end of the records: what a former use has left in the rest of the last sector goes."""
        place = self.place(offset)
        if self.stamp:
            data = stamped(data, offset, self.stamp)
            end = place + len(data)
            data += bytes(min(-end % SECTOR, max(self.file.size() - end, 0)))
        self.file.write(place, data)

    def truncate(self, size: int) -> None:
        self.file.truncate(self.place(size))

    def sync(self) -> None:
        self.file.sync()

    def close(self) -> None:
        self.file.close()

    def _sector(self, offset: int) -> int:
        """The place of the sector that holds an offset."""
        return (self.place(offset + 1) - 1) // SECTOR * SECTOR
