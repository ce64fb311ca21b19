"""A leader's side of snapshots' transfers: an offer to who is too far behind for the log, and pieces for who asks (fetching.py).

Rule: what is fetched is fetched to its end, however many newer ones there are by then: else a node that fetches slower than
snapshots are taken would never get level.  So the leader keeps it, and the log behind it, as long as the fetch moves,
and its own disk has room (snapshots.py).  What is offered it keeps until the next offer: else it might be gone each time it is
asked for.
Rule: the leader answers SHARE_BYTES at most in a tick, so that its own work goes on.
Rule: files are opened, checked, read and closed beside the turns (disk_tasks.py), for one node after the other.
That thread syncs nothing, but a slow disk takes long all the same: so several pieces are read at a time, and wait for it no more;
the first ones with the first offer, and held until the next is due: a node that is down asks for none.
Rule: a snapshot that cannot be read ends nobody: the one before it is offered."""

import logging
import math
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import NamedTuple

from fastzk import limits
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.storage.snapshot_file import SnapshotDamaged
from fastzk.storage.snapshot_transfer import Upload
from fastzk.storage.snapshots import SnapshotStore
from fastzk.wire.maintenance_messages import Ask, CareMessage, Offer, Piece

OFFER_MS = 1000
# A node that has got all of a snapshot begins with it, and then asks for the log: so long it is offered no other.
BEGIN_MS = 5000
# A snapshot that the system has refused to open or to read is not offered for so long.
RETRY_MS = 30_000
SHARE_BYTES = 8 << 20
# Read at a time for one node, and held until it asks for them.
AHEAD_BYTES = 4 << 20

logger = logging.getLogger("fastzk.snapshots")


class _Fetch:
    """What one node fetches from here: how far it has come, and when it moved last."""

    def __init__(self, index: int, begin_ms: int) -> None:
        self.index = index
        self.begin_ms = begin_ms
        self.offset = -1
        self.moved_ms = 0
        self.is_whole = False  # all of it was sent
        self.offer: Offer | None = None  # None: nothing was read yet
        # What was read last, and where.
        self.held = b""
        self.held_offset = 0

    def piece(self, ask: Ask) -> bytes:
        """What is asked for, if all of it is held."""
        at = ask.offset - self.held_offset
        is_held = self.offer is not None and at >= 0 and at + min(ask.size, self.offer.size - ask.offset) <= len(self.held)
        return self.held[at : at + ask.size] if is_held else b""


class _Head(NamedTuple):
    """What was read of a snapshot to offer it, and when."""

    offer: Offer
    data: bytes
    read_ms: int

    def at(self, now_ms: int) -> _Head:
        return self if now_ms - self.read_ms < OFFER_MS else self._replace(data=b"")


class _Due(NamedTuple):
    """What a node is to get of a snapshot: the piece that it has asked for, else the offer."""

    snapshot: int
    ask: Ask | None = None


class Sharing:
    """One node's; it has something to do while that leads."""

    def __init__(self, store: SnapshotStore, send: Callable[[int, CareMessage], bool], reads: DiskTasks) -> None:
        self._store = store
        self._send = send
        self._reads = reads
        self._due: dict[int, _Due] = {}  # by node, in the order of their turns
        self._offered_ms: dict[int, int] = {}
        self._offered: dict[int, int] = {}  # to those who are behind: the index of what was last, or is about to be
        self._heads: dict[int, _Head] = {}  # by the index of what is offered
        self._fetches: dict[int, _Fetch] = {}
        # Until when a snapshot is not offered: for ever, if it is damaged.
        self._withheld_ms: dict[int, float] = {}
        # Snapshots that are to be opened and checked anew: they may have rotted since.
        self._doubted: set[int] = set()
        self._now_ms = 0
        # Bytes that were sent since the last tick.
        self._shared = 0
        # While the thread is at work the open snapshots are its own, and what it has read; None: it has not come so far.
        self._is_at_work = False
        self._uploads: dict[int, Upload] = {}
        self._data: bytes | None = None

    def tick(self, now_ms: int, behind: Sequence[int], removed: Collection[int] = ()) -> None:
        """Offers a snapshot to those that need one, and goes on with what was asked.

        removed: indexes of snapshots that have been; an open one would keep its room on the disk."""
        self._now_ms, self._shared = now_ms, 0
        for node_id, fetch in [*self._fetches.items()]:
            is_late = now_ms - fetch.moved_ms > limits.FETCH_IDLE_MS_MAX or now_ms - fetch.begin_ms > limits.FETCH_MS_MAX
            if is_late or fetch.index in removed:
                del self._fetches[node_id]
        if self._offered:
            self._offered = {each: index for each, index in self._offered.items() if each in behind and index not in removed}
        for node_id in behind:
            if node_id not in self._due and (index := self._to_offer(node_id)):
                self._due[node_id], self._offered_ms[node_id], self._offered[node_id] = _Due(index), now_ms, index
        if self._heads:
            self._heads = {index: head.at(now_ms) for index, head in self._heads.items() if index in self._offered.values()}
        self._go_on()

    def withheld(self) -> list[int]:
        """Indexes of the snapshots that could not be read for somebody who needs one."""
        return [index for index, until_ms in self._withheld_ms.items() if self._now_ms < until_ms]

    def written(self, index: int) -> None:
        """A snapshot is on the disk, perhaps in the place of one that could not be read."""
        if self._withheld_ms.pop(index, None) is not None:
            self._doubted.add(index)

    def fetched(self) -> list[int]:
        """Indexes of the snapshots that are offered or being fetched: those, and the log behind them, are to be kept."""
        return sorted({*self._offered.values(), *(fetch.index for fetch in self._fetches.values())})

    def on_message(self, sender: int, ask: Ask) -> None:
        """Somebody wants a piece, and no longer what he wanted before."""
        self._due[sender] = _Due(ask.index, ask)
        fetch = self._fetch_of(sender, ask.index)
        if fetch is None and ask.index in self._store.list():
            fetch = self._fetches[sender] = _Fetch(ask.index, self._now_ms)
            if head := self._heads.get(ask.index):
                fetch.offer, fetch.held = head.offer, head.data
            logger.info("node %d is too far behind for the log, and fetches the snapshot at entry %d", sender, ask.index)
        if fetch is not None and fetch.is_whole:  # he has had all, and may have found it damaged
            fetch.is_whole = False
            self._doubted.add(ask.index)
        if fetch is not None and ask.offset > fetch.offset:
            fetch.offset, fetch.moved_ms = ask.offset, self._now_ms
        self._go_on()

    def close(self) -> None:
        """Nothing more is begun; the files are closed when the thread is done."""
        self._due.clear()
        self._doubted.clear()
        self._reads.do(partial(self._close_all_but, ()))

    def _to_offer(self, node_id: int) -> int:
        """The newest, unless the node has begun with another; 0: none, or not now."""
        now_ms, fetch = self._now_ms, self._fetches.get(node_id)
        is_beginning = fetch is not None and fetch.is_whole and now_ms - fetch.moved_ms < BEGIN_MS
        if is_beginning or now_ms - self._offered_ms.get(node_id, -OFFER_MS) < OFFER_MS:
            return 0
        right = [index for index in self._store.list() if now_ms >= self._withheld_ms.get(index, 0)]
        if fetch is not None and fetch.index in right and not fetch.is_whole:
            return fetch.index
        return max(right, default=0)

    def _go_on(self) -> None:
        for node_id, due in [*self._due.items()]:
            if self._shared < SHARE_BYTES and self._answer_from_memory(node_id, due):
                del self._due[node_id]
        if self._is_at_work:
            return
        if self._doubted:
            self._is_at_work = True
            self._reads.do(partial(self._close_all_but, self._uploads.keys() - self._doubted), self._end)
            self._heads.clear()
            self._doubted.clear()
        elif self._due and self._shared < SHARE_BYTES:
            node_id, due = next(iter(self._due.items()))
            self._is_at_work = True
            self._reads.do(partial(self._read, due), partial(self._answer, node_id, due))
        elif self._uploads and self._uploads.keys() - self.fetched():
            self._is_at_work = True
            self._reads.do(partial(self._close_all_but, self.fetched()), self._end)

    def _fetch_of(self, node_id: int, index: int) -> _Fetch | None:
        fetch = self._fetches.get(node_id)
        return fetch if fetch is not None and fetch.index == index else None

    def _answer_from_memory(self, node_id: int, due: _Due) -> bool:
        """False: it takes the disk."""
        fetch = self._fetch_of(node_id, due.snapshot)
        if due.ask is None:
            head = self._heads.get(due.snapshot)
            if offer := (fetch.offer if fetch else None) or (head.offer if head else None):
                self._send(node_id, offer)
            return offer is not None
        data = fetch.piece(due.ask) if fetch else b""
        if data:
            self._send_piece(node_id, due.ask, data)
        return bool(data)

    def _answer(self, node_id: int, due: _Due, error: Exception | None) -> None:
        """The thread has done what it could for a node."""
        index, ask = due
        upload, data = self._uploads.get(index), self._data if error is None else b""
        self._data = None
        if (fault := error or (upload.damage if upload is not None else None)) is not None:
            self._withhold(index, fault)
        if self._due.get(node_id) == due:
            del self._due[node_id]
            if data is None:
                self._due[node_id] = due  # the others first
        offer = Offer(index, upload.size, upload.identity) if upload is not None and error is None else None
        fetch = self._fetch_of(node_id, index)
        if ask is None:
            if offer is not None and data and fault is None:
                self._heads[index] = _Head(offer, data, self._now_ms)
                self._send(node_id, offer)
                self._offered_ms[node_id] = self._now_ms  # he has time to ask for it, however long it took to read
        elif data is not None:
            if fetch is not None:
                fetch.offer, fetch.held, fetch.held_offset = offer, data, ask.offset
            self._send_piece(node_id, ask, data[: ask.size])
        elif fetch is not None:
            fetch.moved_ms = self._now_ms  # it is this node that takes its time
        self._end(None)

    def _send_piece(self, node_id: int, ask: Ask, data: bytes) -> None:
        if (fetch := self._fetch_of(node_id, ask.index)) is not None:
            fetch.is_whole = bool(data) and fetch.offer is not None and ask.offset + len(data) == fetch.offer.size
            if fetch.is_whole:
                fetch.held = b""
        self._send(node_id, Piece(ask.index, ask.offset, data))
        self._shared += len(data)

    def _withhold(self, index: int, fault: Exception) -> None:
        if not isinstance(fault, SnapshotDamaged | OSError):
            raise fault
        if isinstance(fault, FileNotFoundError) or self._now_ms < self._withheld_ms.get(index, 0):
            return  # it was about to be removed; it has been said
        if isinstance(fault, SnapshotDamaged):
            logger.warning("%s: the snapshot is not offered any more", fault)
            self._withheld_ms[index] = math.inf
        else:
            logger.warning("%s cannot be read (%s): it is not offered for now", self._store.path(index), fault.strerror)
            self._withheld_ms[index] = self._now_ms + RETRY_MS

    def _end(self, error: Exception | None) -> None:
        if error is not None:
            raise error
        self._is_at_work = False
        self._go_on()

    # --- the thread's

    def _read(self, due: _Due) -> None:
        index, ask = due
        if index not in self._uploads:
            self._uploads[index] = Upload(self._store, index)
        upload = self._uploads[index]
        offset, size = (0, 0) if ask is None else (ask.offset, ask.size)
        try:
            if upload.check_towards(offset):
                self._data = upload.read(offset, size, ahead=AHEAD_BYTES - size)
        except OSError:
            self._uploads.pop(index).close()  # its check cannot go on
            raise

    def _close_all_but(self, kept: Collection[int]) -> None:
        for index in self._uploads.keys() - kept:
            self._uploads.pop(index).close()
