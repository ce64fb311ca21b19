"""Snapshots of a node: when one is taken, which are kept, and how a node that is too far behind gets one from its leader.

    due       after so many entries, bytes or blocks of log since the last one; the same everywhere, since the log is
    taken     from the arena as it is at the end of a block, by a thread (or a simulation) that does the job step by step
    kept      the last few, what somebody fetches, and the log behind the oldest of them; the rest of the log is removed
    fetched   the leader offers its newest; the follower that is behind asks for piece after piece, one at a time, and goes on
              where it was when it, or the leader, was interrupted.  Then it must begin anew: has_arrived

Rule: a snapshot that cannot be written is given up, and said; the log is kept on.
Rule: nothing is removed for a snapshot only because its name is there: that may not be on the disk yet, and what stands before a
fetched one is still to be applied until the node has begun anew.
Rule: the leader answers SHARE_BYTES at most in a tick, so that its own work goes on.
Rule: what is fetched is fetched to its end, however many newer ones there are by then: else a node that fetches slower than
snapshots are taken would never get level.  So the leader keeps it, and the log behind it, as long as the fetch moves.
Rule: what waits for the disk is done beside the turns (disk_tasks.py)."""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from fastzk import limits
from fastzk._core.apply.blocks import check
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk.node.engine.agreed_room import DiskRoom
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.raft.messages import Range
from fastzk.state.members import Members
from fastzk.storage.log import LogWriter
from fastzk.storage.segments import End
from fastzk.storage.snapshot_file import SnapshotDamaged
from fastzk.storage.snapshot_transfer import Download, Upload
from fastzk.storage.snapshots import SnapshotJob, SnapshotStore, meta_of
from fastzk.wire.maintenance_messages import PIECE_BYTES_MAX, Ask, CareMessage, Offer, Piece

OFFER_MS = 1000
# Without an answer for so long a piece is asked for again.
ASK_MS = 500
# A node that has got all of a snapshot begins with it, and then asks for the log: so long it is offered no other.
BEGIN_MS = 5000
SHARE_BYTES = 8 << 20
CHAIN_BYTES = 8
FILE_BYTES = 256 << 10  # of a file system's own, for a large file

logger = logging.getLogger("fastzk.snapshots")


class SnapshotRun(Protocol):
    """A job that somebody does, step by step: storage/snapshot_thread.py, or a simulation."""

    @property
    def is_done(self) -> bool: ...
    @property
    def error(self) -> Exception | None: ...
    def release(self) -> None: ...
    def stop(self) -> None: ...
    def wait(self, timeout_s: float | None = None) -> bool: ...


@dataclass(frozen=True)
class SnapshotPace:
    """After how much log a snapshot is due; whatever comes first."""

    entries: int = limits.SNAPSHOT_ENTRIES
    log_bytes: int = limits.SNAPSHOT_LOG_BYTES
    blocks: int = limits.SNAPSHOT_BLOCKS
    kept: int = limits.SNAPSHOTS_KEPT


class Snapshots:
    """What one node takes."""

    def __init__(
        self,
        store: SnapshotStore,
        arena: Arena,
        machine: Machine,
        writer: LogWriter,
        pace: SnapshotPace,
        start: Callable[[SnapshotJob], SnapshotRun],
        files: DiskTasks,
    ) -> None:
        self.store = store
        self._arena = arena
        self._machine = machine
        self._writer = writer
        self._pace = pace
        self._start = start
        self._job: SnapshotJob | None = None
        self._run: SnapshotRun | None = None
        self._entries = self._bytes = self._blocks = 0
        # While the disk is short of room: one is due after so much log, and one is kept.  0: it is not.
        self._thrifty_bytes = 0
        # There is just room for the next one: it is due now, and the log is not to take that, or what stands behind the last one
        # never goes.
        self._is_urgent = False
        self._room = 0  # that it needs
        self._has_failed = False  # the last one, so that the next is not tried at once
        # The log behind the oldest snapshot kept is still to be removed.
        self._is_purge_due = True
        # The newest that this node has begun with, or has written to its end.
        self._newest_index = machine.applied_index
        self._files = files
        # Indexes of snapshots that are to be removed, and may still be there.
        self._removed: set[int] = set()

    def is_due_after(self, batch: Range) -> bool:
        """A batch was applied.  Whether a snapshot is to be taken now."""
        self._entries += batch.last_index - batch.first_index + 1
        self._bytes += len(batch.payload)
        self._blocks += 1
        pace = self._pace
        is_wanted = self._is_urgent and not self._has_failed
        if is_wanted or (self._thrifty_bytes and self._bytes >= self._thrifty_bytes):
            self._entries = pace.entries
        if self._entries < pace.entries and self._bytes < pace.log_bytes and self._blocks < pace.blocks:
            return False
        self._entries = self._bytes = self._blocks = 0
        return self._run is None

    def written(self) -> int:
        """Bytes of the one under way."""
        return self._job.size if self._job is not None else 0

    def save_room(self, room: DiskRoom) -> bool:
        """How the disk is; gives whether that is news."""
        if room.log_bytes and not self._thrifty_bytes:
            self._is_purge_due = True
        self._thrifty_bytes, self._room, self._is_urgent = room.log_bytes, room.snapshot_bytes, room.is_urgent
        self._writer.save_room(bool(room.log_bytes))
        self._keep_free()
        return room.is_news

    def _keep_free(self) -> None:
        """The snapshot that is being written gets the room that it needs."""
        is_wanted = self._run is not None and self._is_urgent
        self._writer.keep_free(max(self._room - self.written(), 0) + FILE_BYTES if is_wanted else 0)

    def begin(self, batch: Range, history: int, members: Members) -> None:
        """Begins one as of the end of the batch that was applied last; `members` are those in force there."""
        self._arena.pin()
        encoder = SnapshotEncoder(self._arena, limits.SNAPSHOT_CHUNK_BYTES)
        chain = self._machine.digest_chain.to_bytes(CHAIN_BYTES, "little")
        end = End.after(check(batch.payload))
        meta = meta_of(encoder, end, history=history, membership=members.encode(), chain=chain)
        self._job = self.store.begin(meta, encoder)
        self._run = self._start(self._job)
        self._keep_free()

    def tend(self, fetched: Collection[int]) -> bool:
        """Looks after the snapshot being written, and the log.  True when the log begins later than it did.

        fetched: indexes of the snapshots that others are fetching."""
        if self._run is not None and self._run.is_done:
            self._end(self._run)
        return self._purge(fetched) if self._is_purge_due else False

    def _end(self, run: SnapshotRun) -> None:
        assert self._job is not None, "a run without a job"
        run.release()
        self._has_failed = run.error is not None
        if run.error is not None:
            logger.warning("the snapshot at entry %d was given up: %s; the log is kept on", self._job.meta.index, run.error)
        else:
            level = logging.DEBUG if self._thrifty_bytes else logging.INFO  # on a disk that is nearly full there are very many
            logger.log(level, "snapshot at entry %d: %d bytes", self._job.meta.index, self._job.size)
            self._is_purge_due, self._newest_index = True, self._job.meta.index
        self._job = self._run = None
        self._writer.keep_free(0)

    def _purge(self, fetched: Collection[int]) -> bool:
        """Removes the snapshots that are too many, and the log behind those that are kept."""
        self._is_purge_due = False
        listed = self.store.list()
        self._removed.intersection_update(listed)
        listed = [index for index in listed if index not in self._removed and index <= self._newest_index]
        kept = 1 if self._thrifty_bytes else self._pace.kept
        newest = listed[-kept:]
        gone = [index for index in listed if index not in newest and index not in fetched]
        if gone:
            self._removed.update(gone)
            self._files.do(partial(self.store.remove, *gone))
        if len(newest) < kept:
            return False
        before = self._writer.log.first_index
        self._writer.remove_before(min(newest[0], *fetched) + 1 if fetched else newest[0] + 1)
        return self._writer.log.first_index != before

    def close(self) -> None:
        """Gives up a snapshot that is being written."""
        if self._run is not None:
            self._run.stop()
            self._run.wait()
            self._run.release()
            self._run = None
            self._writer.keep_free(0)


@dataclass(slots=True)
class _Fetch:
    """What one node fetches from here: how far it has come, and when it moved last."""

    index: int
    begin_ms: int
    offset: int = -1
    moved_ms: int = 0
    is_whole: bool = False  # all of it was asked for


class Sharing:
    """A leader's side of the transfers: offers, and pieces for those who ask."""

    def __init__(self, store: SnapshotStore, send: Callable[[int, CareMessage], bool]) -> None:
        self._store = store
        self._send = send
        self._upload: Upload | None = None
        self._asks: deque[tuple[int, Ask]] = deque()
        self._offered_ms: dict[int, int] = {}
        self._fetches: dict[int, _Fetch] = {}
        self._now_ms = 0
        # Indexes of snapshots that were found damaged while they were read for others.
        self._damaged: set[int] = set()
        # Bytes that were sent since the last tick.
        self._shared = 0

    def tick(self, now_ms: int, behind: Sequence[int]) -> None:
        """Offers a snapshot to those that need one, the newest unless they have begun with another; answers what was asked."""
        self._now_ms = now_ms
        for node_id in behind:
            right = [index for index in self._store.list() if index not in self._damaged]
            fetch = self._fetches.get(node_id)
            is_beginning = fetch is not None and fetch.is_whole and now_ms - fetch.moved_ms < BEGIN_MS
            if right and not is_beginning and now_ms - self._offered_ms.get(node_id, -OFFER_MS) >= OFFER_MS:
                self._offered_ms[node_id] = now_ms
                is_going_on = fetch is not None and fetch.index in right and not fetch.is_whole
                self._offer(node_id, fetch.index if fetch is not None and is_going_on else right[-1])
        self._shared = 0
        self._answer_all()

    def fetched(self) -> list[int]:
        """Indexes of the snapshots that are being fetched: those, and the log behind them, are to be kept."""
        for node_id, fetch in [*self._fetches.items()]:
            idle_ms, all_ms = self._now_ms - fetch.moved_ms, self._now_ms - fetch.begin_ms
            if idle_ms > limits.FETCH_IDLE_MS_MAX or all_ms > limits.FETCH_MS_MAX:
                del self._fetches[node_id]
        return sorted({fetch.index for fetch in self._fetches.values()})

    def _note(self, sender: int, ask: Ask) -> None:
        """Sees whether a fetch moves."""
        fetch = self._fetches.get(sender)
        if fetch is None or fetch.index != ask.index:
            fetch = self._fetches[sender] = _Fetch(ask.index, self._now_ms)
        if ask.offset > fetch.offset:
            fetch.offset, fetch.moved_ms = ask.offset, self._now_ms
        upload = self._upload
        fetch.is_whole = upload is not None and upload.index == ask.index and ask.offset + ask.size >= upload.size

    def on_message(self, sender: int, ask: Ask) -> None:
        """Somebody wants a piece: at once, or with the next tick when much was sent already."""
        self._asks = deque(each for each in self._asks if each[0] != sender)
        self._asks.append((sender, ask))
        self._answer_all()
        if ask.index in self._store.list():
            self._note(sender, ask)

    def close(self) -> None:
        """Closes the file that was shared."""
        if self._upload is not None:
            self._upload.close()
            self._upload = None

    def _offer(self, node_id: int, index: int) -> None:
        upload = self._open(index)
        if upload is not None:
            self._send(node_id, Offer(index, upload.size, upload.identity))

    def _answer_all(self) -> None:
        while self._asks and self._shared < SHARE_BYTES:
            sender, ask = self._asks.popleft()
            upload = self._open(ask.index)
            data = upload.read(ask.offset, ask.size) if upload is not None else b""
            if upload is not None and upload.damage is not None and upload.index not in self._damaged:
                logger.warning("%s: the snapshot is not offered any more", upload.damage)
                self._damaged.add(upload.index)
            self._send(sender, Piece(ask.index, ask.offset, data))
            self._shared += len(data)

    def _open(self, index: int) -> Upload | None:
        """The snapshot of an index; None when there is none that is right."""
        if self._upload is not None and self._upload.index == index:
            return self._upload
        if index not in self._store.list():
            return None
        self.close()
        try:
            self._upload = Upload(self._store, index)
        except FileNotFoundError:
            return None  # it was about to be removed
        except SnapshotDamaged as damage:
            logger.warning("%s: it is not offered to others", damage)
            self._damaged.add(index)
        return self._upload


class Fetching:
    """A follower's side: one snapshot on its way here.  Its file is written, synced and checked beside the turns."""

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
        # A snapshot is on the disk that is to be begun with.
        self.has_arrived = False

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
            self._source, self._epoch = leader_id, epoch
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
                logger.warning("the snapshot cannot be stored: %s; it is fetched when the leader offers it again", error)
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
