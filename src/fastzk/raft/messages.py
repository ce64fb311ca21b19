"""What peers say to one another, and the unit they agree on.

Rule: values only; nothing here decides.  Rule: a message that breaks a rule of its own form is refused by
check_message(), before anything acts on it.
Rule: nobody changes a message or a range that is made.  Those that each write makes are not frozen for making.py alone.

The unit is the range: one batch of entries that a leader sealed, replicated, synced, committed and applied as a whole.
A range is never split and never joined with another, so two logs that hold an entry of the same index and epoch hold
the same range, and wherever two logs part, they part at the end of a range.

Every message names its sender and the sender's epoch.  The network may lose, repeat, delay and reorder messages.
"""

from dataclasses import dataclass

import cython

from fastzk.frozen import frozen
from fastzk.raft.membership import Membership

# An epoch is the upper half of a zxid, which clients read as a signed number of 64 bits.
EPOCH_MAX = (1 << 31) - 1
COUNTER_BITS = 32
COUNTER_MAX = (1 << COUNTER_BITS) - 1

Payload = bytes | bytearray | memoryview


class ProtocolError(Exception):
    """Another node sent what no correct node sends.  The message has changed nothing."""


@cython.auto_pickle(True)
@cython.no_gc  # a log keeps up to 200,000 in memory: to look for garbage in them would stop all writes for 16 ms
@cython.cclass
@dataclass(unsafe_hash=True)
class Range:
    """One replicated batch: the entries first_index to last_index, with consecutive zxids from first_zxid on."""

    first_index: int
    last_index: int
    epoch: int
    first_zxid: int
    # The sealed block, opaque here.  Nobody changes its bytes once it is in a range.
    payload: Payload
    # The membership that is in force from this range on, if it brings one: part of the block, as its maker reads it.
    membership: Membership | None = None

    @property
    def count(self) -> int:
        """Entries."""
        return self.last_index - self.first_index + 1

    @property
    def last_zxid(self) -> int:
        return self.first_zxid + self.last_index - self.first_index

    @property
    def size(self) -> int:
        """Bytes of the payload."""
        return len(self.payload)


@frozen
class Vote:
    """Asks for a vote in `epoch`.  A pre-vote asks only whether one would be given: it begins no epoch."""

    sender: int
    epoch: int
    # The end of the sender's log.
    last_index: int
    last_epoch: int
    is_pre: bool
    # The leader itself wants the sender to lead: asked even of those who hear that leader.
    is_transfer: bool = False
    # uid of the data directory that asks; the link knows it.  0: an earlier version, which cannot be told whom an answer is for.
    directory: int = 0


@frozen
class VoteReply:
    """A granted pre-vote carries the epoch that was asked for, every other reply the sender's own epoch."""

    sender: int
    epoch: int
    is_granted: bool
    is_pre: bool
    # uid of the data directory that has said this; the link knows it.
    directory: int = 0
    # `directory` of the Vote that is answered: what is sent to a number may reach another one.  None: an earlier version answers.
    asker: int | None = None


@cython.auto_pickle(True)
@cython.cclass
@dataclass(unsafe_hash=True)
class Append:
    """Ranges that follow the one that ends at previous_index.  Without ranges it is a heartbeat."""

    sender: int
    epoch: int
    # Ends a range of the leader's log; the receiver takes nothing unless its own log holds the same there.
    previous_index: int
    previous_epoch: int
    ranges: tuple[Range, ...]
    committed_index: int
    # Rises with every Append of this leader that is to be answered.  The reply carries the highest one its sender has seen in this
    # epoch.  0: this only tells of a commit, and nobody waits for an answer, unless it is refused.
    probe: int


@cython.auto_pickle(True)
@cython.cclass
@dataclass(unsafe_hash=True)
class AppendReply:
    """Accepted: the sender's disk holds the leader's log up to index.  Rejected: it does not hold previous_index."""

    sender: int
    epoch: int
    is_rejected: bool
    # Accepted: the highest index that is synced and known to match, never an unsynced one (Z2).
    # Rejected: the previous_index that was refused.
    index: int
    # Rejected: the last place of the sender's log, not after index, whose epoch is not above the refused one.
    hint_index: int
    hint_epoch: int
    # Accepted: the highest probe seen in this epoch.  Rejected: the probe of what was refused.
    probe: int
    # The sender has lost nothing that it ever promised; if it may have, it does not count.
    is_sound: bool = True
    # Nobody at the sender waits for the news of a commit.  Nothing here goes by that, only who sends such news.
    is_patient: bool = False
    # uid of the data directory that has said this; the link knows it.
    directory: int = 0


@cython.auto_pickle(True)
@cython.cclass
@dataclass(unsafe_hash=True)
class Synced:
    """The disk of the leader of `epoch` holds its log up to index, and with the receiver's disk that would be a quorum."""

    sender: int
    epoch: int
    index: int
    # uid of the data directory whose disk counts; 0: any.
    directory: int


@frozen
class TimeoutNow:
    """The leader of `epoch` asks the receiver, whose log is level with its own, to take over at once."""

    sender: int
    epoch: int


Message = Vote | VoteReply | Append | AppendReply | Synced | TimeoutNow


def check_message(message: Message, receiver: int = -1) -> None:
    """Refuses what no correct node sends, so that nothing behind this line meets it.  Raises ProtocolError."""
    if isinstance(message, Append):
        _check_append(message, receiver)
    elif isinstance(message, AppendReply):
        _check_reply(message, receiver)
    elif isinstance(message, Synced):
        _check_synced(message, receiver)
    else:
        _check_origin(message.sender, min(message.epoch, EPOCH_MAX + 1), receiver)
        if isinstance(message, Vote) and (message.last_index < 0 or not 0 <= message.last_epoch <= message.epoch):
            raise ProtocolError(f"node {message.sender}: {message} is no possible end of a log")


def _check_origin(sender: int, epoch: int, receiver: int) -> None:
    if sender == receiver:
        raise ProtocolError(f"a message of node {sender}, which is this one")
    if epoch >> 31:  # below 0, or above EPOCH_MAX
        raise ProtocolError(f"node {sender}: its epoch is out of bounds, which are 0 and {EPOCH_MAX}")


def _check_synced(message: Synced, receiver: int) -> None:
    _check_origin(message.sender, message.epoch, receiver)


def _check_reply(message: AppendReply, receiver: int) -> None:
    _check_origin(message.sender, message.epoch, receiver)
    if message.index < 0 or message.hint_index < 0:
        raise ProtocolError(f"node {message.sender}: {message} has a negative index")


def _check_append(message: Append, receiver: int) -> None:
    _check_origin(message.sender, message.epoch, receiver)
    index, epoch, zxid = message.previous_index, message.previous_epoch, -1
    if index < 0 or message.committed_index < 0 or not 0 <= epoch <= message.epoch:
        raise ProtocolError(f"node {message.sender}: Append after index {index} of epoch {epoch} in {message.epoch}")
    for entries in message.ranges:
        last_zxid = entries.first_zxid + entries.last_index - entries.first_index
        is_next = entries.first_index == index + 1 and entries.last_index > index
        # Within an epoch the counter goes on; a new epoch begins with counter 0 (Z1).
        is_epoch_kept = entries.epoch == epoch and (zxid < 0 or entries.first_zxid == zxid + 1)
        is_epoch_begun = entries.epoch > epoch and entries.first_zxid == entries.epoch << 32
        is_inside = last_zxid >> 32 == entries.first_zxid >> 32 == entries.epoch  # above COUNTER_BITS
        if not (is_next and is_inside and (is_epoch_kept or is_epoch_begun) and entries.epoch <= message.epoch):
            raise ProtocolError(
                f"node {message.sender}: range {entries.first_index}..{entries.last_index} of epoch {entries.epoch},"
                f" zxid {entries.first_zxid:#x}, cannot follow index {index} of epoch {epoch}, zxid {zxid:#x}"
            )
        index, epoch, zxid = entries.last_index, entries.epoch, last_zxid
