"""The files of a log that are open for reading.

A running node keeps those of its segments open: what somebody removes can then still be read, until a snapshot has taken its place.

Rule: a file is closed before the log gives it up: its name may be given again, and one that is open is not written over."""

from collections.abc import Sequence
from contextlib import suppress

from fastzk.storage.disk import Disk, File
from fastzk.storage.segment_file import SegmentFile
from fastzk.storage.segments import HEADER_SIZE, LogDamaged, segment_in, segment_name

KEPT_OPEN = 64  # the newest: four times what a log has as a rule
SHORT_BYTES = 64 << 10  # a hole in a shorter file may be too small to show in what it takes


class OpenSegments:
    """By first index."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._directory = directory
        self._kept: Sequence[int] = ()
        self._files: dict[int, File] = {}
        self._inodes: dict[int, tuple[int, int]] = {}  # of those
        self._lost: set[int] = set()  # whatever has their names
        self._last: SegmentFile | None = None  # that was read

    def path(self, segment: int) -> str:
        return f"{self._directory}/{segment_name(segment)}"

    def keep(self, segments: Sequence[int]) -> None:
        """Has these open, as far as they are there, and no others.  Nothing is read."""
        self._kept, self._last = segments[-KEPT_OPEN:], None
        self._lost.intersection_update(segments)
        self._close(self._files.keys() - self._kept)
        for segment in self._kept - self._files.keys() - self._lost:
            with suppress(OSError):  # who needs it is told
                self._open(segment)

    def let_go(self, segments: Sequence[int]) -> None:
        """Closes some that are not in place, for their room."""
        self._lost.update(segments)
        self._close(self._files.keys() & segments)

    def is_in_place(self, segment: int) -> bool:
        """Whether a start would find what was written: nobody has removed the file, emptied it, or given its name to another."""
        found = self._disk.status(self.path(segment))
        if not found.size or segment in self._lost:
            return False
        if segment not in self._files:
            return True
        # What is written on into an emptied file stands behind a hole.  No other file is read: a turn waits for that.
        may_have_hole = not SHORT_BYTES <= found.size <= found.taken
        return found.inode == self._inodes[segment] and not (may_have_hole and self._is_emptied(segment))

    def has(self, segment: int) -> bool:
        """Whether get() would find it.  Raises OSError."""
        return not self._is_emptied(segment) if segment in self._files else self.is_in_place(segment)

    def get(self, segment: int) -> SegmentFile:
        """Of use until the next call.  Raises LogDamaged, or OSError."""
        if segment not in self._files:
            self._close(self._files.keys() - self._kept)
            try:
                self._open(segment)
            except FileNotFoundError as error:
                raise LogDamaged(self.path(segment), 0, "has been removed") from error
        if self._last is None or self._last.file is not self._files[segment]:
            self._last = segment_in(self._files[segment])
        return self._last

    def _is_emptied(self, segment: int) -> bool:
        try:
            return not any(self._files[segment].read(0, HEADER_SIZE))
        except OSError:  # who needs it is told
            return False

    def _open(self, segment: int) -> None:
        inode = self._disk.status(self.path(segment)).inode
        self._files[segment], self._inodes[segment] = self._disk.open(self.path(segment)), inode

    def _close(self, segments: set[int]) -> None:
        for segment in segments:
            self._files.pop(segment).close()
            del self._inodes[segment]
