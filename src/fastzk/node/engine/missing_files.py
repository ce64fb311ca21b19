"""Segments and snapshots that are removed while the node runs, as by a job that cleans up for ZooKeeper, whose names they have.

A file that is emptied counts as removed, and so does a segment in whose place another file stands, be it a copy.
The tree is in memory and the segments are open, so nothing is lost yet; but the next start would find it so.  In this order:

    a directory is gone                          it is made again
    segments that the newest snapshot covers     the log begins behind them
    the last segment                             the log goes on in a new one
    the newest snapshot, or log behind it        another snapshot is taken

Rule: a file that cannot be looked up is not gone.  Nothing is done until it can.
Rule: none of it needs another node, which may have lost the same.
Rule: no snapshot is asked for while the last segment is gone.  A start would take it for the end of all that was promised, where a
gap before a new segment shows the loss."""

import logging
from functools import partial
from itertools import pairwise

from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.snapshots import Snapshots
from fastzk.storage.data_directory import IDENTITY_NAME, check_not_replaced
from fastzk.storage.log import LogWriter
from fastzk.storage.permissions import why_denied

LOOK_MS = 1000  # from one look that finds all to the next

logger = logging.getLogger("fastzk.engine")


class MissingFiles:
    """One node's."""

    def __init__(self, data_dir: str, writer: LogWriter, snapshots: Snapshots, files: DiskTasks) -> None:
        self._data_dir = data_dir
        self._writer = writer
        self._disk = writer.log.disk
        self._inode = self._disk.status(data_dir).inode
        self._snapshots = snapshots
        self._files = files
        self.due_ms = 0  # of the next look
        self._is_at_risk = self._is_making = self._has_lookup_failed = False

    def look(self, now_ms: int, applied_index: int) -> bool:
        """Takes the next step; the log may begin later then.  False: all is there, or nothing can be done now.

        Raises OSError, or IdentityError."""
        writer, log, store, newest = self._writer, self._writer.log, self._snapshots.store, self._snapshots.newest_index
        segments = log.unread + log.segments
        try:
            check_not_replaced(self._disk, self._data_dir, self._inode)
            if self._makes([log.directory, store.directory]):
                return True
            gone = [segment for segment in segments if not log.files.is_in_place(segment)]
            has_snapshot = not newest or self._disk.status(store.path(newest)).size > 0
        except OSError as error:
            if not self._has_lookup_failed:
                text = "%s cannot be looked up (%s), so a start may fail now%s"
                logger.warning(text, error.filename, error.strerror, why_denied(error))
            self._has_lookup_failed, self.due_ms = True, now_ms + LOOK_MS
            return False
        if self._has_lookup_failed:
            self._has_lookup_failed = False
            logger.warning("log and snapshots can be looked up again")
        if gone and (writer.lacks_room or self._snapshots.has_failed):
            self._make_room(gone, applied_index)
        if gone or self._is_at_risk or not segments:
            writer.find_directory()
            if writer.is_cutting:
                return not writer.lacks_room
        # First index of the log that is whole; 0: there is no such segment.
        whole_from = min((segment for segment in segments if segment > gone[-1]), default=0) if gone else 1
        if gone and has_snapshot:
            writer.remove_before(min(whole_from or segments[-1], newest + 1))
        if not whole_from:
            self._warn(log.path(gone[-1]))
            writer.leave_segment()
            return True
        if whole_from > newest + 1 or not has_snapshot:
            self._warn(log.path(gone[-1]) if has_snapshot else store.path(newest))
            return (applied_index > newest or not has_snapshot) and self._snapshots.renew(now_ms)
        if self._is_at_risk:
            logger.warning("all that the removed files held is on the disk again")
        elif gone:
            logger.info("%s has been removed, emptied or replaced; a snapshot holds what it did", log.path(gone[-1]))
        self._is_at_risk, self.due_ms = False, now_ms + LOOK_MS
        return False

    def close(self) -> None:
        """The node ends."""
        if self._is_at_risk:
            logger.error("the node ends before all that the removed files held is stored anew: its next start will lack that")

    def _make_room(self, gone: list[int], applied_index: int) -> None:
        """Closes those that are applied: who has removed them from a full disk gets no room by it before."""
        log = self._writer.log
        ends = pairwise([*log.segments, log.last_index + 1])
        log.files.let_go([segment for segment, end in ends if segment in gone and end <= applied_index + 1])

    def _warn(self, path: str) -> None:
        if not self._is_at_risk:
            what = "has been emptied or replaced, so what it held " if self._disk.exists(path) else ""
            logger.warning("%s %sis gone, and a start needs it: do not stop this node until all is on the disk again", path, what)
        self._is_at_risk = True

    def _makes(self, directories: list[str]) -> bool:
        """Has those made that are gone; whether that is under way."""
        if not self._is_making and (lacking := [each for each in directories if not self._disk.exists(each)]):
            self._is_making = True
            self._files.do(partial(self._make, lacking), self._made)
        return self._is_making

    def _make(self, directories: list[str]) -> None:
        """The thread's.  Not where all is being removed: the node ends then."""
        if self._disk.exists(f"{self._data_dir}/{IDENTITY_NAME}"):
            for directory in directories:
                self._disk.make_dir(directory)
            self._disk.sync_dir(self._data_dir)

    def _made(self, error: Exception | None) -> None:
        if error is not None and not isinstance(error, FileExistsError):  # who has removed it was quicker
            raise error
        self._is_making = False
