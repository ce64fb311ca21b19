"""ZooKeeper's learner protocol, as a guest speaks it: an observer whom nobody counts on.

    guest                              leader
      OBSERVERINFO ------------------->             a number that no member has
                 <------------------- LEADERINFO    its epoch
      ACKEPOCH ----------------------->             the last zxid that the guest holds
                 <------------------- DIFF          what is missing comes as records,
                                      SNAP          or all of the tree, in pieces,
                                      TRUNC         or the guest holds what the ensemble has not
                 <------------------- PROPOSAL and COMMIT, INFORM: records
                 <------------------- NEWLEADER     that was all up to here
      ACK ---------------------------->
                 <------------------- UPTODATE      the leader serves
      ACK ---------------------------->
                 <------------------- INFORM, PING  each record once it is committed; the last zxid that was proposed
      PING --------------------------->

A packet is int type, long zxid, buffer data, vector of {string scheme, string id}; nothing tells its length.  The tree of a SNAP
stands outside of packets, and only who reads it knows its end: who is given a Piece says with end_tree() what was not of it.

Rule: a guest promises nothing.  It names epoch 0 as the last that it accepted, and -1 as its own: it raises no epoch, and no leader
rests on its word.
Rule: it takes nobody's session: no REVALIDATE, no REQUEST, and no session in the answer to a PING.
Rule: records come out in the order of their zxids, each once, none left out; else it is a ProtocolError, and one joins again.
Rule: bytes in, bytes and events out.  Sockets and time are the business of following.py."""

import struct
from collections import deque
from enum import Enum, IntEnum
from typing import Final, NamedTuple

# Members have numbers up to 255, and this is none of them: a member's number would be counted with its vote.
GUEST_NUMBER: Final = int.from_bytes(b"fastzk")
PROTOCOL_VERSION: Final = 0x10000
NO_EPOCH: Final = -1
# A record is as large as clients may write (jute.maxbuffer), and servers are told to take some hundred MB now and then.
PACKET_BYTES_MAX: Final = 1 << 29
COUNTER_MASK: Final = 0xFFFF_FFFF
SIGNATURE: Final = b"\0\0\0\x0aBenWasHere"  # behind the tree of a SNAP

_HEAD = struct.Struct("!iqi")  # type, zxid, size of the data or -1
_INT = struct.Struct("!i")
_LONG = struct.Struct("!q")
_LEARNER_INFO = struct.Struct("!qiq")  # number, version of the protocol, version of the configuration
_RECORD = struct.Struct("!qiqqi")  # how each begins: session, cxid, zxid, time, type


class PacketType(IntEnum):
    """Those that a guest sends or is sent."""

    PROPOSAL = 2
    ACK = 3
    COMMIT = 4
    PING = 5
    INFORM = 8
    COMMITANDACTIVATE = 9
    NEWLEADER = 10
    UPTODATE = 12
    DIFF = 13
    TRUNC = 14
    SNAP = 15
    OBSERVERINFO = 16
    LEADERINFO = 17
    ACKEPOCH = 18
    INFORMANDACTIVATE = 19


_KNOWN: Final = frozenset(PacketType)


class ProtocolError(Exception):
    """What came is not what a leader sends there."""


class Tree(NamedTuple):
    """What one holds is to be dropped: all of the tree comes, in pieces.  It has all up to this zxid, and some of what is later."""

    zxid: int


class Piece(NamedTuple):
    """Bytes of the tree, and perhaps some behind it: end_tree() has to be told which."""

    data: bytes


class Record(NamedTuple):
    """A write, as the leader's log has it."""

    zxid: int
    payload: bytes


class Cut(NamedTuple):
    """The ensemble has nothing of what one holds above this zxid: one has to begin anew."""

    zxid: int


class Level(NamedTuple):
    """One has all up to this zxid, and the tree is one that the ensemble had."""

    zxid: int
    members: str  # as in /zookeeper/config


class Heard(NamedTuple):
    """The leader is there; the last write that it has proposed."""

    zxid: int


Event = Tree | Piece | Record | Cut | Level | Heard


class Packet(NamedTuple):
    """One packet of the protocol, without its identities, which only requests have."""

    type: int
    zxid: int
    data: bytes | None = None

    def encode(self) -> bytes:
        """Its bytes."""
        size = -1 if self.data is None else len(self.data)
        return _HEAD.pack(self.type, self.zxid, size) + (self.data or b"") + _INT.pack(-1)


class _Stage(Enum):
    """What may come next."""

    EPOCH = "the leader's epoch"
    WAY = "how to get level"
    TREE = "the tree"
    SIGNATURE = "the end of the tree"
    RECORDS = "records"


class Learner:
    """One connection to a leader, from the first byte on.

        send(learner.take_sent())
        learner.receive(bytes that came)
        while (event := learner.next_event()) is not None: ...

    Each raises ProtocolError; then the connection is of no use any more."""

    def __init__(self, held_zxid: int = 0) -> None:
        """held_zxid: the last write that one has from this ensemble; 0 = none."""
        # Highest zxid of what was given out, or held before.  It never falls but with a Tree.
        self.held_zxid = held_zxid
        # The leader's; 0 until it has said so.
        self.epoch = 0
        self._stage = _Stage.EPOCH
        self._data = bytearray()
        self._at = 0  # what stands before it in _data is done
        self._proposals: deque[tuple[int, bytes]] = deque()
        info = _LEARNER_INFO.pack(GUEST_NUMBER, PROTOCOL_VERSION, 0)
        self._sent = [Packet(PacketType.OBSERVERINFO, 0, info).encode()]

    def take_sent(self) -> bytes:
        """What is to go to the leader by now."""
        sent = b"".join(self._sent)
        self._sent.clear()
        return sent

    def receive(self, data: bytes) -> None:
        """Takes bytes that came, cut anywhere."""
        if self._at:
            del self._data[: self._at]
            self._at = 0
        self._data += data

    def next_event(self) -> Event | None:
        """What came, one after the other; None until there is more."""
        while True:
            if self._stage is _Stage.TREE:
                if self._at == len(self._data):
                    return None
                piece = Piece(bytes(memoryview(self._data)[self._at :]))
                self._at = len(self._data)
                return piece
            if self._stage is _Stage.SIGNATURE:
                if len(self._data) - self._at < len(SIGNATURE):
                    return None
                if not self._data.startswith(SIGNATURE, self._at):
                    raise ProtocolError("the tree that the leader sends has no end where it should be")
                self._at += len(SIGNATURE)
                self._stage = _Stage.RECORDS
            packet = self._next_packet()
            if packet is None:
                return None
            event = self._on_packet(packet)
            if event is not None:
                return event

    def end_tree(self, unread_bytes: int) -> None:
        """The tree ended so many bytes before the end of the last Piece."""
        assert self._stage is _Stage.TREE, "no tree is being read"
        assert 0 <= unread_bytes <= self._at, f"{unread_bytes} of {self._at} bytes"
        self._at -= unread_bytes
        self._stage = _Stage.SIGNATURE

    def _next_packet(self) -> Packet | None:
        data, at = self._data, self._at
        if len(data) - at < _HEAD.size:
            return None
        kind, zxid, size = _HEAD.unpack_from(data, at)
        if kind not in _KNOWN or not -1 <= size <= PACKET_BYTES_MAX:
            raise ProtocolError(f"this is no leader of ZooKeeper: it sends {bytes(data[at : at + _HEAD.size])!r}")
        begin = at + _HEAD.size
        end = begin + max(size, 0)
        behind = _end_of_identities(data, end)
        if behind is None:
            return None
        self._at = behind
        return Packet(kind, zxid, None if size < 0 else bytes(memoryview(data)[begin:end]))

    def _on_packet(self, packet: Packet) -> Event | None:
        if self._stage is _Stage.EPOCH:
            self._on_epoch(packet)
            return None
        if self._stage is _Stage.WAY:
            return self._on_way(packet)
        kind, zxid, data = packet
        match kind:
            case PacketType.INFORM:
                return self._record(zxid, data or b"")
            case PacketType.PING:
                # Without sessions: one that is named here is kept alive by it.
                self._sent.append(Packet(PacketType.PING, zxid, b"").encode())
                return Heard(zxid)
            case PacketType.INFORMANDACTIVATE:
                return self._record(zxid, (data or b"")[_LONG.size :])  # behind the leader that it suggests
            case PacketType.PROPOSAL:
                self._proposals.append((zxid, data or b""))
                return None
            case PacketType.COMMIT | PacketType.COMMITANDACTIVATE:
                if not self._proposals or self._proposals[0][0] != zxid:
                    raise ProtocolError(f"the leader commits {zxid:#x}, which it has not proposed next")
                return self._record(*self._proposals.popleft())
            case PacketType.NEWLEADER:
                self._sent.append(Packet(PacketType.ACK, zxid).encode())
                return Level(zxid, (data or b"").decode(errors="replace"))
            case PacketType.UPTODATE:
                self._sent.append(Packet(PacketType.ACK, self.epoch << 32).encode())
                return None
        raise self._unexpected(packet)

    def _on_epoch(self, packet: Packet) -> None:
        if packet.type != PacketType.LEADERINFO:
            raise self._unexpected(packet)
        self.epoch = packet.zxid >> 32
        if self.epoch < self.held_zxid >> 32:
            raise ProtocolError(f"it leads in epoch {self.epoch}, and there was a later one: {self.held_zxid >> 32}")
        self._stage = _Stage.WAY
        self._sent.append(Packet(PacketType.ACKEPOCH, self.held_zxid, _INT.pack(NO_EPOCH)).encode())

    def _on_way(self, packet: Packet) -> Event | None:
        match packet.type:
            case PacketType.DIFF:
                self._stage = _Stage.RECORDS
                return None
            case PacketType.SNAP:
                self._stage = _Stage.TREE
                self.held_zxid = packet.zxid
                return Tree(packet.zxid)
            case PacketType.TRUNC:
                self._stage = _Stage.RECORDS
                return Cut(packet.zxid)
        raise self._unexpected(packet)

    def _record(self, zxid: int, payload: bytes) -> Record | None:
        if len(payload) < _RECORD.size or zxid_of(payload) != zxid:
            raise ProtocolError(f"the record of {zxid:#x} is another one")
        held = self.held_zxid
        if zxid <= held:
            return None  # while one joins, the leader may begin before what one has
        if not is_next(zxid, held):
            raise ProtocolError(f"between {held:#x} and {zxid:#x} writes are missing")
        self.held_zxid = zxid
        return Record(zxid, payload)

    def _unexpected(self, packet: Packet) -> ProtocolError:
        return ProtocolError(f"the leader sends {PacketType(packet.type).name} instead of {self._stage.value}")


def zxid_of(payload: bytes) -> int:
    """Of a record, as the log and an INFORM have it."""
    zxid: int = _RECORD.unpack_from(payload)[2]
    return zxid


def time_ms_of(payload: bytes) -> int:
    """When the leader proposed it, by its clock."""
    time_ms: int = _RECORD.unpack_from(payload)[3]
    return time_ms


def is_next(zxid: int, last_zxid: int) -> bool:
    """Whether no write can be missing between two.  An epoch begins with 1; how far the one before it went nobody can tell."""
    return zxid == last_zxid + 1 or (zxid >> 32 > last_zxid >> 32 and zxid & COUNTER_MASK == 1)


def _end_of_identities(data: bytearray, at: int) -> int | None:
    """Where a packet ends whose identities begin there; None if it is not whole yet."""
    if len(data) < at + _INT.size:
        return None
    (count,) = _INT.unpack_from(data, at)
    at += _INT.size
    for _ in range(2 * max(count, 0)):
        if len(data) < at + _INT.size:
            return None
        at += _INT.size + max(_INT.unpack_from(data, at)[0], 0)
    return at if at <= len(data) else None
