"""The files of a log that are open for reading.

A running node keeps those of its segments open: what somebody removes can then still be read, until a snapshot has taken its place.

Rule: a file is closed before the log gives it up: its name may be given again, and one that is open is not written over."""

from collections.abc import Sequence
from contextlib import suppress

from fastzk.storage.disk import Disk, File
from fastzk.storage.segment_file import SegmentFile
from fastzk.storage.segments import LogDamaged, segment_in, segment_name

KEPT_OPEN = 64  # the newest: four times what a log has as a rule


class OpenSegments:
    """By first index."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._directory = directory
        self._kept: Sequence[int] = ()
        self._files: dict[int, File] = {}
        self._last: SegmentFile | None = None  # that was read

    def path(self, segment: int) -> str:
        return f"{self._directory}/{segment_name(segment)}"

    def keep(self, segments: Sequence[int]) -> None:
        """Has these open, as far as they are there, and no others.  Nothing is read."""
        self._kept, self._last = segments[-KEPT_OPEN:], None
        for segment in self._files.keys() - self._kept:
            self._files.pop(segment).close()
        for segment in self._kept - self._files.keys():
            with suppress(OSError):  # who needs it is told
                self._files[segment] = self._disk.open(self.path(segment))

    def has(self, segment: int) -> bool:
        """Whether get() would find it."""
        return segment in self._files or self._disk.exists(self.path(segment))

    def get(self, segment: int) -> SegmentFile:
        """Of use until the next call.  Raises LogDamaged, or OSError."""
        if segment not in self._files:
            for other in self._files.keys() - self._kept:
                self._files.pop(other).close()
            try:
                self._files[segment] = self._disk.open(self.path(segment))
            except FileNotFoundError as error:
                raise LogDamaged(self.path(segment), 0, "has been removed") from error
        if self._last is None or self._last.file is not self._files[segment]:
            self._last = segment_in(self._files[segment])
        return self._last
