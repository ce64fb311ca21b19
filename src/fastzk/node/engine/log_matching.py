"""The way of other nodes' blocks into the log here, and whether they follow on it: each names the block before it by its checksum.

The consensus takes equal index and epoch for equal content, which holds as long as nobody brings an old copy of a log back, or one
of another ensemble.  If somebody does, this is where it shows: a majority of older copies elects in the same epochs again.  The log
here stays as it is, and the node ends, as it does for other epochs (raft/follower.py); another ensemble's blocks are only refused.

Rule: asked before the consensus takes anything.  What it has taken and not handed to the log thread yet is followed here.
Rule: the log thread may have one block ahead of the consensus, since a commit waits for disks: the one that can only be the next.
If the consensus wants another after all, that one is taken back before anything else is queued or heard of the log."""

from __future__ import annotations

import logging

from fastzk._core.apply.blocks import block_checksum, block_previous, check
from fastzk.raft.messages import Append, ProtocolError, Range
from fastzk.raft.peer import Peer
from fastzk.raft.ready import HistoriesDiffer, Ready
from fastzk.storage.log import LogWriter

logger = logging.getLogger("fastzk.engine")


class LogMatching:
    """One node's."""

    def __init__(self, peer: Peer, writer: LogWriter) -> None:
        self._peer = peer
        self._writer = writer
        # The last block that the consensus has taken and the log thread was not given: index, zxid, checksum.  -1: it has all.
        self._index = -1
        self._zxid = self._checksum = 0
        # What the log thread has and the consensus has not handed out yet.
        self.ahead: Range | None = None

    def append_ahead(self, message: Append) -> None:
        """Gives the log thread what the leader says next, if that is one block and nothing is between."""
        if len(message.ranges) != 1 or self._index >= 0 or not self._peer.is_next(message):
            return
        entries, end = message.ranges[0], self._writer.queued_end
        if entries.first_zxid == end.last_zxid + 1 and end.why_not_next(check(entries.payload)) is None:
            self._writer.append(message.ranges)
            self.ahead = entries

    def take_back(self) -> None:
        """The consensus does not want what the log thread has ahead of it."""
        ahead, self.ahead = self.ahead, None
        if ahead is not None:
            self._writer.truncate_after(ahead.first_index - 1)
            self._taken(ahead)  # by the consensus, perhaps, which then hands it out later: it waits for a vote to be saved

    def hand_over(self, ready: Ready) -> None:
        """Gives the log thread what it is to do."""
        append = ready.append
        if self.ahead is not None:
            if ready.truncate_after is None and append and append[0] is self.ahead:
                self.ahead, append = None, append[1:]
            else:
                self.take_back()
        if ready.truncate_after is not None:
            logger.info("log is cut after entry %d: a newer leader has another history", ready.truncate_after)
            self._writer.truncate_after(ready.truncate_after)
        if append:
            self._writer.append(append)
        self.handed()

    def handed(self) -> None:
        """The log thread was given something: all that the consensus has taken, or what it had taken before it had to wait."""
        if self._writer.queued_end.last_checksum == self._checksum:
            self._index = -1

    def heard(self, message: Append) -> None:
        """The consensus has heard of these blocks.  Those of an epoch that is over were not checked, and may be others."""
        if message.epoch == self._peer.epoch:
            self._taken(message.ranges[-1])

    def _taken(self, last: Range) -> None:
        """Up to this block.  It may have refused them, or had them before."""
        if not self._peer.ends_with(last):
            return
        checksum = block_checksum(last.payload)
        if checksum == self._writer.queued_end.last_checksum:
            self._index = -1
        else:
            last_zxid = last.first_zxid + last.last_index - last.first_index
            self._index, self._zxid, self._checksum = last.last_index, last_zxid, checksum

    def check(self, message: Append) -> bool:
        """False: the message had better be lost, and come again.  Raises HistoriesDiffer; ProtocolError for another ensemble's."""
        peer, ranges, place = self._peer, message.ranges, 0
        if ranges[0] is self.ahead:
            return True
        if message.epoch < peer.epoch or (message.epoch == peer.epoch and peer.leader_id not in (None, message.sender)):
            return True  # the consensus takes nothing of it
        last_index, entries = peer.last_index, ranges[0]
        while entries.last_index <= last_index and peer.epoch_at(entries.last_index) in (None, entries.epoch):
            place += 1  # it is here already, or was until a snapshot took its place
            if place == len(ranges):
                self._check_known(message, entries)
                return True
            entries = ranges[place]
        before = entries.first_index - 1
        if before > last_index or peer.epoch_at(message.previous_index) != message.previous_epoch:
            return True  # the consensus says so itself, and finds where the logs part
        if self._index < 0:
            end = self._writer.end_before(before + 1)
            if end is None:
                raise _difference(message, before)
            zxid, checksum = end.last_zxid, end.last_checksum
        elif before == self._index:
            zxid, checksum = self._zxid, self._checksum
        else:
            return False
        for entries in ranges[place:]:
            previous = block_previous(entries.payload)
            if previous != checksum and entries.first_index == before + 1:
                raise _difference(message, before)
            is_next = entries.first_zxid == zxid + 1 or (entries.epoch > zxid >> 32 and entries.first_zxid & 0xFFFFFFFF == 0)
            if previous != checksum or not is_next:
                raise ProtocolError(
                    f"node {message.sender}: its entry {entries.first_index}, zxid {entries.first_zxid:#x}, does not follow entry "
                    f"{entries.first_index - 1}, zxid {zxid:#x}"
                )
            zxid = entries.first_zxid + entries.last_index - entries.first_index
            checksum = block_checksum(entries.payload)
        return True

    def _check_known(self, message: Append, entries: Range) -> None:
        """A block whose index and epoch are here already is acknowledged, so it had better be the same; and all before it."""
        if entries.last_index == self._index:
            checksum = self._checksum
        elif self._index < 0 and entries.last_index >= self._writer.log.start.last_index:
            end = self._writer.end_before(entries.last_index + 1)
            if end is None:
                raise _difference(message, entries.last_index)
            checksum = end.last_checksum
        else:
            return
        if checksum != block_checksum(entries.payload):
            raise _difference(message, entries.last_index)


def _difference(message: Append, index: int) -> Exception:
    """The leader's log up to this entry is not ours, though the entry is of the same epoch.  The first one names the history."""
    what = (
        f"node {message.sender}, which leads epoch {message.epoch:#x}, has another entry {index} than this node, of the same epoch"
    )
    return HistoriesDiffer(what) if index > 1 else ProtocolError(f"{what}: it is of another ensemble")
