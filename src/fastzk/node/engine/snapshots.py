"""Snapshots of a node: when one is taken, and which are kept.

    due       after so many entries, bytes or blocks of log since the last one.  After less where the disk is short of room, after
              deletes, and once where another voter was writing one at the same time
    taken     from the arena as it is at the end of a block, by a thread (or a simulation) that does the job step by step
    kept      the last few, what somebody fetches (sharing.py), and the log behind the oldest of them; the rest is removed

Rule: voters take turns, so that a quorum's disks have only the log to write.  None waits for its turn: a start would have more
to apply.
Rule: nothing is kept for a fetch where there is just room for the next snapshot: a follower's trouble must not stop its leader.
Rule: a snapshot that cannot be written is given up, and said; the log is kept on.  It is tried again after a while, written to or
not; but not where it would take the log's last room.  So is one that was skipped since the last was still being written.
Rule: nothing is removed for a snapshot only because its name is there: that may not be on the disk yet, and what stands before a
fetched one is still to be applied until the node has begun anew.
Rule: what waits for the disk is done beside the turns (disk_tasks.py)."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial
from typing import Protocol

import cython

from fastzk import limits
from fastzk._core.apply.blocks import check
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk.node.engine.agreed_room import DiskRoom, snapshot_bytes
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.raft.messages import Range
from fastzk.state.members import Members
from fastzk.storage.log import LogWriter
from fastzk.storage.permissions import why_denied
from fastzk.storage.segments import End
from fastzk.storage.snapshots import SnapshotJob, SnapshotStore, meta_of

CHAIN_BYTES = 8
FILE_BYTES = 256 << 10  # of a file system's own, for a large file
REPLACE_MS = 60_000  # from one that is taken for an unreadable one to the next: it may fare no better
RENEW_MS = 5000  # the same of one that has failed, while the disk does not have all of the tree

logger = logging.getLogger("fastzk.snapshots")


class SnapshotRun(Protocol):
    """A job that somebody does, step by step: storage/snapshot_thread.py, or a simulation."""

    @property
    def is_done(self) -> bool: ...
    @property
    def error(self) -> Exception | None: ...
    @property
    def duration_ms(self) -> int: ...
    def release(self) -> None: ...
    def stop(self) -> None: ...
    def wait(self, timeout_s: float | None = None) -> bool: ...


@cython.auto_pickle(True)
@cython.cclass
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
        # Bytes of the one that was begun last, as the tree was then; and the most that one would have had since.
        self._begun_bytes = self._most_bytes = snapshot_bytes(arena)
        # The disk is short of room, and deletes have made some, which only the next one gives back.
        self._has_shrunk = False
        self.has_failed = False  # the last one, so that the next is not tried at once
        # The log behind the oldest snapshot kept is still to be removed.
        self._is_purge_due = True
        # The newest that this node has begun with, or has written to its end.
        self.newest_index = machine.applied_index
        self.written_count = self._written_ms = 0
        self._replaced_ms, self._renewed_ms, self._ended_ms = -REPLACE_MS, -RENEW_MS, 0
        self._files = files
        # Indexes of snapshots that are to be removed, and may still be there.
        self.removed: set[int] = set()
        # Of those that are kept for others, who fetch them.
        self._held: set[int] = set()
        # Voters that this one gives way to, and that were writing theirs beside the one under way; of how many in all.
        self._met: set[int] = set()
        self._voter_count = 0
        self._has_skipped = False  # one was due while that was under way

    @property
    def is_writing(self) -> bool:
        """Whether one takes the disk's time now."""
        return self._run is not None and not self._run.is_done

    def counters(self) -> dict[str, int]:
        """By their names in admin/counters.py."""
        return {"snapshots": self.written_count, "snapshot_ms_total": self._written_ms, "snapshot_failed": int(self.has_failed)}

    def is_within_turn(self, voter_count: int) -> bool:
        """Whether less than one voter's share of the log between two has come since the last one began."""
        pace, of = self._pace, voter_count
        is_early = of * self._entries < pace.entries and of * self._bytes < pace.log_bytes and of * self._blocks < pace.blocks
        return is_early and not self._has_skipped

    def give_way(self, node_id: int, voter_count: int) -> None:
        """Another voter is writing one, and keeps its turn."""
        if self.is_writing:
            self._met.add(node_id)
            self._voter_count = voter_count

    def is_due_after(self, batch: Range) -> bool:
        """A batch was applied.  Whether a snapshot is to be taken now."""
        self._entries += batch.last_index - batch.first_index + 1
        self._bytes += len(batch.payload)
        self._blocks += 1
        pace = self._pace
        is_wanted = self._has_shrunk or (self._is_urgent and not self.has_failed)
        if is_wanted or (self._thrifty_bytes and self._bytes >= self._thrifty_bytes):
            self._entries = pace.entries
        if self._entries < pace.entries and self._bytes < pace.log_bytes and self._blocks < pace.blocks:
            return False
        self._entries = self._bytes = self._blocks = 0
        self._has_skipped = self._run is not None
        return self._run is None

    def replace(self, unreadable: Collection[int], now_ms: int) -> None:
        """If the newest is among these, the next is due: there may be no older one, or the log that it needs may not have been
        read (storage/recovery.py)."""
        if self.newest_index in unreadable and now_ms - self._replaced_ms >= REPLACE_MS:
            self._entries, self._replaced_ms = self._pace.entries, now_ms

    def renew(self, now_ms: int) -> bool:
        """The disk no longer has all of the tree (missing_files.py).  True: one is due, or under way."""
        if self._run is None and (not self.has_failed or now_ms - self._renewed_ms >= RENEW_MS):
            self._entries, self._renewed_ms = self._pace.entries, now_ms
        return self._run is not None or self._entries >= self._pace.entries

    def begin_if_due(self, history: int, members: Members) -> None:
        """One that replace(), renew() or tend() has asked for waits for no batch: to commit one may take the node that needs it."""
        if self._run is None and self._entries >= self._pace.entries:
            self._entries = self._bytes = self._blocks = 0
            machine = self._machine
            checksum = machine.applied_checksum or self._writer.log.end_at(machine.applied_index)[1].last_checksum
            self._begin(End(machine.applied_index, machine.applied_zxid, machine.applied_time_ms, checksum), history, members)

    def needed(self) -> int | None:
        """Bytes that the log must leave free while one is under way: for its rest, and for what the tree has grown by meanwhile.

        What goes when it is whole makes room for a next one of its size, and no more; and the tree grows on until that begins."""
        if self._job is None:
            return None
        return max(self._begun_bytes - self._job.size, 0) + 2 * max(snapshot_bytes(self._arena) - self._begun_bytes, 0)

    def save_room(self, room: DiskRoom) -> bool:
        """How the disk is; gives whether that is news."""
        if room.log_bytes and not self._thrifty_bytes:
            self._is_purge_due = True
        self._thrifty_bytes, self._is_urgent = room.log_bytes, room.is_urgent
        self._most_bytes = max(self._most_bytes, room.snapshot_bytes)
        self._has_shrunk = 0 < room.log_bytes <= self._most_bytes - room.snapshot_bytes
        self._writer.save_room(bool(room.log_bytes))
        self._keep_free()
        return room.is_news

    def _keep_free(self) -> None:
        """The snapshot that is being written gets the room that it needs."""
        needed = self.needed() if self._is_urgent else None
        self._writer.keep_free(0 if needed is None else needed + FILE_BYTES)

    def begin(self, batch: Range, history: int, members: Members) -> None:
        """Begins one as of the end of the batch that was applied last; `members` are those in force there."""
        self._begin(End.after(check(batch.payload)), history, members)

    def _begin(self, end: End, history: int, members: Members) -> None:
        self._arena.pin()
        self._begun_bytes = self._most_bytes = snapshot_bytes(self._arena)
        self._has_shrunk = self._has_skipped = False
        self._met.clear()
        encoder = SnapshotEncoder(self._arena, limits.SNAPSHOT_CHUNK_BYTES)
        chain = self._machine.digest_chain.to_bytes(CHAIN_BYTES, "little")
        meta = meta_of(encoder, end, history=history, membership=members.encode(), chain=chain)
        self._job = self.store.begin(meta, encoder)
        self._run = self._start(self._job)
        self._keep_free()

    def tend(self, fetched: Collection[int], now_ms: int) -> bool:
        """Looks after the snapshot being written, and the log.  True when the log begins later than it did.

        fetched: indexes of the snapshots that others are fetching."""
        if self._run is not None and self._run.is_done:
            self._end(self._run)
            self._ended_ms = now_ms
        is_owed = self._run is None and (self.has_failed or self._has_skipped)
        if is_owed and not self._is_urgent and now_ms - self._ended_ms >= limits.SNAPSHOT_RETRY_MS:
            self._entries = self._pace.entries
        before, self._held = self._held, set(() if self._is_urgent else fetched)
        return self._purge(self._held) if self._is_purge_due or before - self._held else False

    def _end(self, run: SnapshotRun) -> None:
        assert self._job is not None, "a run without a job"
        run.release()
        self.has_failed = run.error is not None
        if run.error is not None:
            why = f"{run.error}{why_denied(run.error)}"
            logger.warning("the snapshot at entry %d was given up: %s; the log is kept on", self._job.meta.index, why)
        else:
            level = logging.DEBUG if self._thrifty_bytes else logging.INFO  # on a disk that is nearly full there are very many
            logger.log(level, "snapshot at entry %d: %d bytes in %d ms", self._job.meta.index, self._job.size, run.duration_ms)
            self._is_purge_due, self.newest_index = True, self._job.meta.index
            self.written_count += 1
            self._written_ms += run.duration_ms
            self._move_turn()
        self._job = self._run = None
        self._writer.keep_free(0)

    def _move_turn(self) -> None:
        """The next one is due a turn earlier for each that was met.  One that is longer than a turn would meet them anywhere."""
        pace, places, of = self._pace, len(self._met), self._voter_count
        if places and self.is_within_turn(of) and not self._thrifty_bytes:
            self._entries += pace.entries * places // of
            self._bytes += pace.log_bytes * places // of
            self._blocks += pace.blocks * places // of
            text = "voters take turns at snapshots: this one has met that of node %s, so the next comes %d/%d of the way sooner"
            logger.info(text, " and node ".join(map(str, sorted(self._met))), places, of)

    def _purge(self, fetched: Collection[int]) -> bool:
        """Removes the snapshots that are too many, and the log behind those that are kept."""
        self._is_purge_due = False
        listed = self.store.list()
        self.removed.intersection_update(listed)
        listed = [index for index in listed if index not in self.removed and index <= self.newest_index]
        kept = 1 if self._thrifty_bytes else self._pace.kept
        newest = listed[-kept:]
        gone = [index for index in listed if index not in newest and index not in fetched]
        if gone:
            self.removed.update(gone)
            self._files.do(partial(self.store.remove, *gone))
        if len(newest) < kept:
            return False
        return self._writer.remove_before(min(newest[0], *fetched) + 1 if fetched else newest[0] + 1)

    def close(self) -> None:
        """Gives up a snapshot that is being written."""
        if self._run is not None:
            self._run.stop()
            self._run.wait()
            self._run.release()
            self._run = None
            self._writer.keep_free(0)
