"""A follower's side of a snapshot's transfer: it is too far behind for the log, and gets one from its leader (sharing.py).

It asks for piece after piece, one at a time, and goes on where it was when it, or the leader, was interrupted.  Then it must begin
anew: has_arrived.

Rule: the file is written, synced and checked beside the turns (disk_tasks.py)."""

import errno
import logging
from collections.abc import Callable
from functools import partial

from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.storage.snapshot_file import SnapshotDamaged
from fastzk.storage.snapshot_transfer import Download
from fastzk.storage.snapshots import SnapshotStore
from fastzk.wire.maintenance_messages import PIECE_BYTES_MAX, Ask, CareMessage, Offer, Piece

# Without an answer for so long a piece is asked for again.
ASK_MS = 500
# A snapshot that cannot be stored is offered again each second; the log says so after so long.
SAID_MS = 60_000

logger = logging.getLogger("fastzk.snapshots")


class Fetching:
    """One snapshot on its way here."""

    def __init__(self, store: SnapshotStore, send: Callable[[int, CareMessage], bool], transfers: DiskTasks) -> None:
        self._store = store
        self._send = send
        self._transfers = transfers
        self._download: Download | None = None
        # The thread is at work on the file: until it is done nobody else touches that, and nothing is asked for.
        self._is_at_work = False
        # The leader that offered it, and its epoch, which this node is in: the snapshot holds nothing of a later one.
        self._source = self._epoch = 0
        self._now_ms = self._asked_ms = self._applied_index = 0
        # Bytes of the one that was offered last; and until when the log is not told of tries, since one has failed.
        self._size = self._quiet_ms = 0
        # A snapshot is on the disk that is to be begun with.
        self.has_arrived = False

    def progress(self) -> tuple[int, int] | None:
        """How many bytes have come, of how many; None while no snapshot is on its way."""
        return None if self._download is None else (self._download.offset, self._download.size)

    def offered(self, leader_id: int, epoch: int, offer: Offer, applied_index: int, now_ms: int) -> None:
        """The leader of the present epoch has a snapshot; we are behind its log."""
        self._now_ms = now_ms
        if self.has_arrived or self._is_at_work or offer.index <= applied_index:
            return
        known = self._download
        if known is not None and known.index == offer.index and known.identity != offer.checksum:
            known.close()
            known = self._download = None
        if known is None:
            self._source, self._epoch, self._size = leader_id, epoch, offer.size
            if now_ms >= self._quiet_ms:
                logger.info("fetching the snapshot at entry %d from node %d: %d bytes", offer.index, leader_id, offer.size)
            self._work(partial(self._open, offer), self._go_on)
        elif (self._source, self._epoch) != (leader_id, epoch):
            # Another leader: it may have the same, and says so if not.
            self._source, self._epoch = leader_id, epoch
            self._ask(known)

    def on_message(self, sender: int, piece: Piece, now_ms: int) -> None:
        """A piece has come."""
        self._now_ms = now_ms
        download = self._download
        if download is None or self._is_at_work or sender != self._source or piece.index != download.index:
            return
        if not piece.data:
            download.close()
            self._download = None  # the leader has a newer one by now, and will offer it
        elif piece.offset == download.offset:
            self._work(partial(download.write, piece.offset, piece.data), self._go_on)

    def tick(self, now_ms: int, applied_index: int) -> None:
        """Asks again for what does not come, unless the log has brought it meanwhile."""
        self._now_ms, self._applied_index = now_ms, applied_index
        download = self._download
        if download is None or self._is_at_work:
            return
        if download.index <= applied_index:
            self._download = None
            self._work(download.abandon, lambda: None)
        elif now_ms - self._asked_ms >= ASK_MS:
            self._ask(download)

    def close(self) -> None:
        """Stops; what has come stays for the next start."""
        if self._download is not None:
            self._download.close()
            self._download = None

    def _open(self, offer: Offer) -> None:
        self._download = Download(self._store, offer.index, offer.size, offer.checksum)

    def _work(self, task: Callable[[], object], then: Callable[[], None]) -> None:
        """Has the thread do something to the file."""
        self._is_at_work = True

        def has_ended(error: Exception | None) -> None:
            self._is_at_work = False
            if isinstance(error, OSError):
                self._say_not_stored(error)
                self.close()
            elif isinstance(error, SnapshotDamaged):
                logger.warning("%s: it came damaged, and is fetched again from there", error)
                if self._download is not None:
                    self._ask(self._download)
            elif error is not None:
                raise error
            else:
                then()

        self._transfers.do(task, has_ended)

    def _say_not_stored(self, error: OSError) -> None:
        if self._now_ms < self._quiet_ms:
            return
        self._quiet_ms = self._now_ms + SAID_MS
        remedy = f": make room for its {self._size} bytes; or, while the others serve, replace this node by an empty one"
        is_full = error.errno in (errno.ENOSPC, errno.EDQUOT)
        logger.warning("the snapshot cannot be stored: %s; it is tried again all the time%s", error, remedy if is_full else "")

    def _go_on(self) -> None:
        download = self._download
        assert download is not None, "there is nothing to go on with"
        if download.is_whole:
            self._work(partial(self._finish, download), self._end)
        else:
            self._ask(download)

    def _finish(self, download: Download) -> None:
        epoch = download.finish().end.last_zxid >> 32
        assert epoch <= self._epoch, f"Z1: a snapshot of epoch {epoch} from the leader of {self._epoch}"

    def _end(self) -> None:
        assert self._download is not None, "it was fetched"
        self.has_arrived = self._download.index > self._applied_index
        self._download = None

    def _ask(self, download: Download) -> None:
        self._asked_ms = self._now_ms
        self._send(self._source, Ask(download.index, download.offset, min(PIECE_BYTES_MAX, download.size - download.offset)))
