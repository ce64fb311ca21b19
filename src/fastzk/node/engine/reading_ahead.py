"""What a follower lacks of a leader's log, and the leader has only on its disk: a thread reads it first, piece after piece.

The turn that sends a piece then finds it in the kernel's memory, and is short.

Rule: it is a matter of time only.  The thread keeps nothing; what fails there fails again in the turn, and is told.
Rule: a piece is larger by twice what was logged since the one before: a follower gains on the writers, however long turns are."""

import contextlib
from collections.abc import Callable
from functools import partial

from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.storage.disk import Disk
from fastzk.storage.log import SegmentLog
from fastzk.storage.segments import LogDamaged, open_segment

PIECE_BYTES, PIECE_BYTES_MAX = 4 << 20, 16 << 20


class _Piece:
    """Entries that the thread reads, or has read."""

    def __init__(self, first_index: int, last_index: int, logged_index: int) -> None:
        self.first_index = first_index
        self.last_index = last_index
        self.logged_index = logged_index  # where the log ended when it was begun
        self.is_read = False


class ReadingAhead:
    """One node's; it has something to do while that leads."""

    def __init__(self, log: SegmentLog, reads: DiskTasks) -> None:
        self._log = log
        self._reads = reads
        self._pieces: dict[int, _Piece] = {}  # the last one of each follower

    def is_at_hand(self, node_id: int, first_index: int, bytes_max: int, then: Callable[[], None]) -> bool:
        """Whether SegmentLog.read() of that would wait for no disk.  If not, `then` is called when it is time to ask again."""
        log, piece = self._log, self._pieces.get(node_id)
        if piece is not None and not piece.is_read:
            return False
        size = PIECE_BYTES
        if piece is not None and piece.first_index <= first_index <= piece.last_index + 1:
            has_end = first_index <= piece.last_index == piece.logged_index  # what is behind it has just been written
            if has_end or log.stretches(first_index, bytes_max)[-1].last_index <= piece.last_index:
                return True
            if piece.logged_index >= log.first_index - 1:
                size += 2 * sum(each.size for each in log.stretches(piece.logged_index + 1, PIECE_BYTES_MAX))
        stretches = log.stretches(first_index, max(min(size, PIECE_BYTES_MAX), bytes_max))
        piece = self._pieces[node_id] = _Piece(first_index, stretches[-1].last_index, log.last_index)

        def has_ended(error: Exception | None) -> None:
            if error is not None:
                raise error
            piece.is_read = True
            then()

        places = [(log.path(each.segment), each.offset, each.size) for each in stretches]
        self._reads.do(partial(_read, log.disk, places), has_ended)
        return False


def _read(disk: Disk, stretches: list[tuple[str, int, int]]) -> None:
    for path, offset, size in stretches:
        with contextlib.suppress(OSError, LogDamaged), contextlib.closing(open_segment(disk, path)) as segment:
            place = segment.place(offset)
            segment.file.fetch(place, segment.place(offset + size) - place)
