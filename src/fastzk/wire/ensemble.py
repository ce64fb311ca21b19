"""Messages between nodes as bytes: lists of message parts, the first of fixed form, then one part for each block.

Part 0, little-endian:    kind u8, then
    VOTE          flags u8 (1 pre-vote, 2 transfer), epoch u64, last_index u64, last_epoch u64
    VOTE_REPLY    is_pre u8, is_granted u8, epoch u64; to a node that knows of askers: u64, the uid of the directory that has asked
    APPEND        epoch u64, previous_index u64, previous_epoch u64, committed_index u64, probe u64
                  further parts: the blocks, whole, in order
    APPEND_REPLY  flags u8 (1 rejected, 2 sound, 4 patient), epoch u64, index u64, hint_index u64, hint_epoch u64, probe u64
    FORWARD       count u32, epoch u64; one further part: that many entries for the leader of that epoch
    TOUCH         one further part: u64 ids of sessions a node has heard of; none: a worker of it has died with some
    RESEND        nothing: "writes you forwarded have been lost, send all that are unanswered again"
    PRESENT       state u8, uid u64, count u8, then of so many nodes, seen or founded with (state/founding.py): id u16, uid u64;
                  and facts under id 0 and from 256 on (state/known_directories.py)
                  two further parts: text, `host:port` where its clients of ZooKeeper's protocol go, and where nodes reach it
                  "I am there", once a second to everyone, so that all know whose number is taken
    TIMEOUT_NOW   epoch u64
    COMMITTED     question u64, index u64: up to there all was committed when the receiver asked (node/engine/read_index.py)
    SYNCED        0 u8, epoch u64, index u64, directory u64; only to a node that says that it reads it (transport/_link_head.pyx)
    from 64 on    messages of maintenance_messages.py

Who sent a message is not in it: the link knows (transport/peer_links.py).  Rule: whatever arrives is checked here, blocks with
their checksums; what does not make sense raises WireError and changes nothing."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass

import cython

from fastzk._core.apply.blocks import BlockDamaged, count_entries
from fastzk.frozen import frozen
from fastzk.raft.making import make_append, make_reply, make_synced
from fastzk.raft.messages import Append, AppendReply, Message, Synced, TimeoutNow, Vote, VoteReply
from fastzk.state.founding import SoundState
from fastzk.wire._heads import (
    pack_append,
    pack_forward,
    pack_reply,
    pack_synced,
    unpack_append,
    unpack_forward,
    unpack_reply,
    unpack_synced,
)
from fastzk.wire.blocks import range_of
from fastzk.wire.maintenance_messages import CARE_FIRST, CareMessage, decode_care, encode_care

VOTE, VOTE_REPLY, APPEND, APPEND_REPLY, FORWARD, TOUCH, RESEND, PRESENT, TIMEOUT_NOW, COMMITTED, SYNCED = range(1, 12)

ADDRESS_BYTES_MAX = 300  # a host's name has 253 at most

_VOTE = struct.Struct("<BBQQQ")
_VOTE_REPLY = struct.Struct("<BBBQ")
_ASKER = struct.Struct("<Q")
REPLY_INDEX_AT = 10  # in an APPEND_REPLY, and in a SYNCED
_TIMEOUT_NOW = struct.Struct("<BQ")
_COMMITTED = struct.Struct("<BQQ")
_BARE = struct.Struct("<B")
_PRESENT = struct.Struct("<BBQB")
_UID = struct.Struct("<HQ")
_STATES = (SoundState.NEW, SoundState.REJOINING, SoundState.SOUND)


class WireError(ValueError):
    """Bytes from another node that make no sense."""


@cython.auto_pickle(True)
@cython.cclass
@dataclass(unsafe_hash=True)
class Forward:
    """Writes of a follower's clients, for the leader of this epoch and no other."""

    count: int
    entries: bytes
    epoch: int


def make_forward(count: int, entries: bytes, epoch: int) -> Forward:
    """A Forward, as raft/making.py makes its values."""
    made = Forward.__new__(Forward)
    made.count, made.entries, made.epoch = count, entries, epoch
    return made


@frozen
class Touch:
    """Sessions that a node has heard of since it last said so."""

    session_ids: bytes  # u64 each


@frozen
class Resend:
    """Forwarded writes were lost on the link."""


@frozen
class Committed:
    """The leader's answer to a question for what is committed."""

    question: int
    index: int


@frozen
class Present:
    """The sender is there."""

    client_address: str = ""  # host:port where its clients of ZooKeeper's protocol go; empty: it does not tell
    address: str = ""  # host:port where other nodes reach it
    uid: int = 0  # of its data directory
    state: SoundState = SoundState.SOUND
    uids: tuple[tuple[int, int], ...] = ()  # (node id, uid) of those that it has seen, or was founded with


EnsembleMessage = Message | Forward | Touch | Resend | Committed | Present | CareMessage


def encode(message: EnsembleMessage) -> list[bytes]:
    """The parts of a message."""
    if isinstance(message, Append):
        return _encode_append(message)
    if isinstance(message, AppendReply):
        return [_encode_reply(message)]
    if isinstance(message, Synced):
        return [_encode_synced(message)]
    if isinstance(message, Forward):
        return _encode_forward(message)
    return _encode_seldom(message)


def _encode_seldom(message: Vote | VoteReply | TimeoutNow | Touch | Resend | Committed | Present | CareMessage) -> list[bytes]:
    match message:
        case Vote():
            flags = message.is_pre | message.is_transfer << 1
            return [_VOTE.pack(VOTE, flags, message.epoch, message.last_index, message.last_epoch)]
        case VoteReply():
            head = _VOTE_REPLY.pack(VOTE_REPLY, message.is_pre, message.is_granted, message.epoch)
            return [head + _ASKER.pack(message.asker) if message.asker else head]
        case TimeoutNow():
            return [_TIMEOUT_NOW.pack(TIMEOUT_NOW, message.epoch)]
        case Touch():
            return [_BARE.pack(TOUCH), message.session_ids]
        case Resend():
            return [_BARE.pack(RESEND)]
        case Committed():
            return [_COMMITTED.pack(COMMITTED, message.question, message.index)]
        case Present():
            head = _PRESENT.pack(PRESENT, _STATES.index(message.state), message.uid, len(message.uids))
            return [
                head + b"".join([_UID.pack(*each) for each in message.uids]),
                message.client_address.encode(),
                message.address.encode(),
            ]
        case _:
            return encode_care(message)


def _encode_append(message: Append) -> list[bytes]:
    parts = [pack_append(message.epoch, message.previous_index, message.previous_epoch, message.committed_index, message.probe)]
    for batch in message.ranges:
        payload = batch.payload
        parts.append(payload if isinstance(payload, bytes) else bytes(payload))
    return parts


def _encode_reply(message: AppendReply) -> bytes:
    is_rejected, is_sound, is_patient, probe = message.is_rejected, message.is_sound, message.is_patient, message.probe
    return pack_reply(
        is_rejected, is_sound, is_patient, message.epoch, message.index, message.hint_index, message.hint_epoch, probe
    )


def _encode_synced(message: Synced) -> bytes:
    return pack_synced(message.epoch, message.index, message.directory)


def _encode_forward(message: Forward) -> list[bytes]:
    return [pack_forward(message.count, message.epoch), message.entries]


def _decode_forward(part: bytes, entries: bytes) -> Forward:
    head = unpack_forward(part)
    if count_entries(entries) != head.count:
        raise WireError(f"FORWARD announces {head.count} entries and holds others")
    return make_forward(head.count, entries, head.epoch)


def _decode_synced(part: bytes, sender: int) -> Synced:
    head = unpack_synced(part)
    return make_synced(sender, head.epoch, head.index, head.directory)


def _decode_append(part: bytes, rest: list[bytes], sender: int) -> Append:
    head, ranges = unpack_append(part), tuple([range_of(block) for block in rest]) if rest else ()
    previous_index, previous_epoch = head.previous_index, head.previous_epoch
    return make_append(sender, head.epoch, previous_index, previous_epoch, ranges, head.committed_index, head.probe)


def _decode_reply(part: bytes, sender: int, directory: int) -> AppendReply:
    head = unpack_reply(part)
    epoch, index, probe, is_rejected, is_sound = head.epoch, head.index, head.probe, head.is_rejected, head.is_sound
    hint_index, hint_epoch = head.hint_index, head.hint_epoch
    return make_reply(sender, epoch, is_rejected, index, hint_index, hint_epoch, probe, is_sound, head.is_patient, directory)


def _decode_vote_reply(part: bytes, sender: int, directory: int, knows_askers: bool) -> VoteReply:
    _, is_pre, is_granted, epoch = _VOTE_REPLY.unpack_from(part)
    asker = 0 if knows_askers else None
    if len(part) > _VOTE_REPLY.size:
        (asker,) = _ASKER.unpack(part[_VOTE_REPLY.size :])
    return VoteReply(sender, epoch, bool(is_granted), bool(is_pre), directory, asker)


def decode(parts: list[bytes], sender: int, directory: int = 0, knows_askers: bool = False) -> EnsembleMessage:
    """The message that node `sender` sent as these parts, from the data directory of this uid.  Raises WireError.

    knows_askers: its version reads and writes whom a VOTE_REPLY is for."""
    if not parts or not parts[0]:
        raise WireError("an empty message")
    head, rest = parts[0], parts[1:]
    try:
        kind = head[0]
        match kind:
            case 3:
                return _decode_append(head, rest, sender)
            case 4:
                _expect_parts(rest, 0)
                return _decode_reply(head, sender, directory)
            case 11:
                _expect_parts(rest, 0)
                return _decode_synced(head, sender)
            case 5:
                _expect_parts(rest, 1)
                return _decode_forward(head, rest[0])
            case _:
                return _decode_seldom(head, rest, sender, directory, knows_askers)
    except (struct.error, BlockDamaged, OverflowError) as error:
        raise WireError(f"message of kind {head[0]}: {error}") from error
    except WireError:
        raise
    except ValueError as error:
        raise WireError(f"message of kind {head[0]}: {error}") from error


def _decode_seldom(head: bytes, rest: list[bytes], sender: int, directory: int, knows_askers: bool) -> EnsembleMessage:
    match head[0]:
        case 1:
            _expect_parts(rest, 0)
            _, flags, epoch, last_index, last_epoch = _VOTE.unpack(head)
            return Vote(sender, epoch, last_index, last_epoch, *_two_flags(flags), directory if knows_askers else 0)
        case 2:
            _expect_parts(rest, 0)
            return _decode_vote_reply(head, sender, directory, knows_askers)
        case 6:
            _expect_parts(rest, 1)
            if len(rest[0]) % 8:
                raise WireError(f"TOUCH with {len(rest[0])} bytes of session ids, not a multiple of 8")
            return Touch(rest[0])
        case 7:
            _expect_parts(rest, 0)
            _BARE.unpack(head)
            return Resend()
        case 8:
            _expect_parts(rest, 2)
            _, state, uid, count = _PRESENT.unpack_from(head)
            uids = tuple(_UID.iter_unpack(head[_PRESENT.size :]))
            if len(uids) != count or state >= len(_STATES):
                raise WireError(f"PRESENT announces {count} nodes and tells of {len(uids)}")
            return Present(_text(rest[0]), _text(rest[1]), uid, _STATES[state], uids)
        case 9:
            _expect_parts(rest, 0)
            _, epoch = _TIMEOUT_NOW.unpack(head)
            return TimeoutNow(sender, epoch)
        case 10:
            _expect_parts(rest, 0)
            _, question, index = _COMMITTED.unpack(head)
            return Committed(question, index)
        case kind if kind >= CARE_FIRST:
            return decode_care(head, rest, directory)
        case kind:
            raise WireError(f"message of unknown kind {kind}")


def _two_flags(flags: int) -> tuple[bool, bool]:
    if flags > 3:
        raise WireError(f"flags {flags:#x}")
    return bool(flags & 1), bool(flags & 2)


def _text(part: bytes) -> str:
    if len(part) > ADDRESS_BYTES_MAX:
        raise WireError(f"an address of {len(part)} bytes")
    text = part.decode()  # UnicodeDecodeError is a ValueError
    if not text.isprintable():
        raise WireError("an address that is not printable")
    return text


def _expect_parts(rest: Sequence[bytes], count: int) -> None:
    if len(rest) != count:
        raise WireError(f"{len(rest)} parts after the first where {count} belong")
