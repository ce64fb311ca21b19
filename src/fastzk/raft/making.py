"""The values that each write makes some of, set field by field: compiled, that costs a tenth of what their types' __init__ does,
which makes a Python object of each number."""

from fastzk.raft.membership import Membership
from fastzk.raft.messages import Append, AppendReply, Message, Payload, Range, Synced
from fastzk.raft.ready import Ready, SoftState


def make_range(
    first_index: int, last_index: int, epoch: int, first_zxid: int, payload: Payload, membership: Membership | None
) -> Range:
    """A Range."""
    made = Range.__new__(Range)
    made.first_index = first_index
    made.last_index = last_index
    made.epoch = epoch
    made.first_zxid = first_zxid
    made.payload = payload
    made.membership = membership
    return made


def make_append(
    sender: int,
    epoch: int,
    previous_index: int,
    previous_epoch: int,
    ranges: tuple[Range, ...],
    committed_index: int,
    probe: int,
) -> Append:
    """An Append."""
    made = Append.__new__(Append)
    made.sender = sender
    made.epoch = epoch
    made.previous_index = previous_index
    made.previous_epoch = previous_epoch
    made.ranges = ranges
    made.committed_index = committed_index
    made.probe = probe
    return made


def make_reply(
    sender: int,
    epoch: int,
    is_rejected: bool,
    index: int,
    hint_index: int,
    hint_epoch: int,
    probe: int,
    is_sound: bool,
    is_patient: bool,
    directory: int,
) -> AppendReply:
    """An AppendReply."""
    made = AppendReply.__new__(AppendReply)
    made.sender = sender
    made.epoch = epoch
    made.is_rejected = is_rejected
    made.index = index
    made.hint_index = hint_index
    made.hint_epoch = hint_epoch
    made.probe = probe
    made.is_sound = is_sound
    made.is_patient = is_patient
    made.directory = directory
    return made


def make_synced(sender: int, epoch: int, index: int, directory: int) -> Synced:
    """A Synced."""
    made = Synced.__new__(Synced)
    made.sender = sender
    made.epoch = epoch
    made.index = index
    made.directory = directory
    return made


def make_ready(
    hard_state: tuple[int, int | None] | None,
    truncate_after: int | None,
    append: tuple[Range, ...],
    generation: int,
    messages: tuple[tuple[int, Message], ...],
    committed: tuple[Range, ...],
    is_more_committed: bool,
    soft: SoftState | None,
    is_new_leader: bool,
) -> Ready:
    """A Ready."""
    made = Ready.__new__(Ready)
    made.hard_state = hard_state
    made.truncate_after = truncate_after
    made.append = append
    made.generation = generation
    made.messages = messages
    made.committed = committed
    made.is_more_committed = is_more_committed
    made.soft = soft
    made.is_new_leader = is_new_leader
    return made
