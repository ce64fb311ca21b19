"""What must be true of an ensemble, checked while it runs: the log, what it means, and what clients were told.

    C1   each block that a node applies is the canonical one of its index: the one that was applied first, by anybody
    C3   the model (tests/support/model.py) replays each canonical block once; every answer to a write is the model's
    C5   every answer to a read is what the model had at exactly the answer's zxid
    C14  after each block every node has the digest and the sessions that the first one had
    C2   what was answered stands in the log, once; nothing stands there that no client asked for
    C10  session ids are never given twice

Rule: the judge sees everything and changes nothing.  C4, C6, C7 and C9 are checked where a client hears its answer: clients.py,
watching.py."""

import struct
from bisect import bisect_right
from contextlib import suppress
from typing import NamedTuple

from fastzk._core.apply.blocks import Entry, entries
from fastzk._core.apply.machine import Machine
from fastzk.raft.messages import Payload
from support.checkers import ensure
from support.model import RULES_WITH_ADD, WHOLE, Model, Outcome, WriteError
from support.model_room import SYSTEM_ERROR, EntryLike
from support.world.frames import ADD, EXISTS, GET_CHILDREN2, GET_DATA, SET_ACL, SYNC, packed

RECONFIGURED = -17  # the leader's verdict, in the place of the request
CREATE_SESSION, CLOSE_SESSION, DELETE_CONTAINER = -10, -11, 20
CLOCK = -18  # the leader sets the log's clock, which else does not fall
ATTACH_SESSION = -12
_BLOCK = struct.Struct("<IIQQQqQ")
MISSING, RECONFIG_IN_PROGRESS = -101, -14
# Sessions are compared at indexes that this divides, and at the end: digests tell of znodes only.
SESSIONS_EVERY = 4


class State(NamedTuple):
    """What there is of a znode at some zxid."""

    stat: bytes
    data: bytes | None
    names: frozenset[bytes]
    mzxid: int
    pzxid: int


class Result(NamedTuple):
    """What became of a client's write."""

    session_id: int
    xid: int
    err: int
    body: bytes


class _Block(NamedTuple):
    last_index: int
    checksum: int
    digest: int
    sessions: int


class Judge:
    """Of one world."""

    def __init__(self) -> None:
        self.model = Model()
        self.last_index = 0
        self.last_zxid = 0
        self.results: dict[int, Result] = {}
        # (zxid, type, path) of everything that watches may wait for, in order.
        self.changes: list[tuple[int, int, bytes]] = []
        # Ids of sessions that are over, and when: zxid.
        self.closed: dict[int, int] = {}
        # Those whose end takes several steps, with the request that has closed them; 0: they have expired.
        self._ending: dict[int, int] = {}
        # Expiries among them that the world has not looked at yet: (epoch of the leader, session, its attach_zxid).
        self.expired: list[tuple[int, int, int]] = []
        self._blocks: dict[int, _Block] = {}
        self._versions: dict[bytes, tuple[list[int], list[State | None]]] = {}
        self._sessions_made: set[int] = set()
        # Sessions for which there was no room, and whose clients are not told yet.
        self.refused = 0
        # Connections that a session came to speak through: (session, nonce).
        self._attached: set[tuple[int, int]] = set()
        self._asked: dict[tuple[int, int], bytes] = {}
        self._done: set[tuple[int, int]] = set()
        self._refused_changes: set[tuple[int, int]] = set()
        # The highest zxid of what a client was answered (C4, C7).
        self.told_zxid = 0
        self.last_time_ms = 0
        # The last one at which the rules know no add.
        self._addless_zxid = 0
        self.counts = {
            "blocks": 0,
            "writes": 0,
            "answered with an error": 0,
            "reads": 0,
            "syncs": 0,
            "watch events": 0,
            "sessions": 0,
            "expired": 0,
        }
        for path in self.model.znodes:
            self._keep(path, 0)

    # --- the log

    def on_applied(self, node_id: int, block: Payload, machine: Machine) -> bool:
        """A node has applied a block.  True when nobody had before."""
        _, _, checksum, first_index, first_zxid, time_ms, _ = _BLOCK.unpack_from(block)
        known = self._blocks.get(first_index)
        if known is None:
            state = _Block(0, checksum, machine.digest, hash(tuple(sorted(machine.sessions()))))
            self._extend(node_id, first_index, first_zxid, time_ms, bytes(block), state)
            return True
        ensure(known.checksum == checksum, "C1", f"node {node_id} applies another block at {first_index} than others did")
        ensure(known.digest == machine.digest, "C14", f"node {node_id} has another tree after entry {known.last_index}")
        if first_index % SESSIONS_EVERY == 0:
            sessions = hash(tuple(sorted(machine.sessions())))
            ensure(known.sessions == sessions, "C14", f"node {node_id} has other sessions after entry {known.last_index}")
        return False

    def on_start(self, node_id: int, machine: Machine) -> None:
        """A node begins with a snapshot, or is compared at the end."""
        index = machine.applied_index
        known = next((block for block in self._blocks.values() if block.last_index == index), None)
        ensure(known is not None, "C1", f"node {node_id} stands at {index}, where no block ends")
        assert known is not None
        ensure(known.digest == machine.digest, "C14", f"node {node_id} has another tree than there was at {index}")
        sessions = hash(tuple(sorted(machine.sessions())))
        ensure(known.sessions == sessions, "C14", f"node {node_id} has other sessions than there were at {index}")

    def _extend(self, node_id: int, first_index: int, first_zxid: int, time_ms: int, block: bytes, state: _Block) -> None:
        what = f"node {node_id} applies {first_index} at {first_zxid:#x}"
        ensure(first_index == self.last_index + 1, "C1", f"{what} after {self.last_index}")
        ensure(first_zxid > self.last_zxid, "C1", f"{what} after {self.last_zxid:#x}")
        if self.last_zxid >> 32 == first_zxid >> 32:
            ensure(first_zxid == self.last_zxid + 1, "C1", f"{what}: a gap after {self.last_zxid:#x}")
        is_set = any(entry.op == CLOCK for entry in entries(block))
        is_right = is_set or time_ms >= self.last_time_ms
        ensure(is_right, "C1", f"{what}, and its leader's clock fell from {self.last_time_ms} to {time_ms}")
        self.last_time_ms = time_ms
        zxid = first_zxid
        for zxid, entry in enumerate(entries(block), first_zxid):
            self._replay(entry, zxid, time_ms)
            self.last_index += 1
        self.last_zxid = zxid
        self._blocks[first_index] = state._replace(last_index=self.last_index)
        self.counts["blocks"] += 1

    def _replay(self, entry: Entry, zxid: int, time_ms: int) -> None:
        model = self.model
        asked: EntryLike = entry
        if entry.op == WHOLE and entry.session_id in model.sessions:
            with suppress(WriteError):
                asked = model.joined(entry)
        outcome = model.apply(entry, zxid, time_ms)
        if model.rules < RULES_WITH_ADD:
            ensure(entry.op != ADD, "C2", f"an add is in the log at {zxid:#x}, where an earlier version may be a member")
            self._addless_zxid = zxid
        elif entry.op == ADD and outcome.err == 0:
            self.counts["additions"] = self.counts.get("additions", 0) + 1
        if outcome.err in (None, -112, -118):
            asked = entry  # not done, or not again: its parts are not there
        if entry.op == CREATE_SESSION and outcome.err == 0:
            ensure(entry.session_id not in self._sessions_made, "C10", f"session {entry.session_id:#x} is made twice")
            self._sessions_made.add(entry.session_id)
            self.counts["sessions"] += 1
        elif entry.op == CREATE_SESSION and outcome.err == SYSTEM_ERROR:
            self.refused += 1
        elif entry.op == ATTACH_SESSION and outcome.err == 0:
            key = (entry.session_id, entry.serial)
            # Before all members know the rules by which it is told, a late repeat is as good as the first.
            ensure(
                key not in self._attached or not model.rules, "C10", f"session {key[0]:#x} goes to a connection for the second time"
            )
            self._attached.add(key)
        elif entry.op == CLOSE_SESSION and outcome.err == 0:
            closer = self._ending.get(entry.session_id)
            if outcome.step:  # whoever has closed it is answered at the last one
                self._ending.setdefault(entry.session_id, entry.cxid if entry.serial else 0)
                self.counts["steps of ends"] = self.counts.get("steps of ends", 0) + 1
            else:
                self.closed[entry.session_id] = zxid
                if closer:
                    self.results[zxid] = Result(entry.session_id, closer, 0, b"")
            if entry.serial == 0 and closer is None:
                self.expired.append((zxid >> 32, entry.session_id, entry.attach_zxid))
                self.counts["expired"] += 1
        # Codes up to 0 are fastzk's own.
        is_question = entry.op == SYNC and entry.session_id == 0  # of a node, to a leader of an earlier version
        if (0 < asked.op != DELETE_CONTAINER and not is_question) or (entry.op in (CLOSE_SESSION, RECONFIGURED) and entry.serial):
            self._take_write(asked, zxid, outcome)
        elif entry.op == WHOLE and outcome.err is not None:
            self.results[zxid] = Result(entry.session_id, entry.cxid, outcome.err, b"")
        if outcome.err is None:
            return
        touched = {path: None for _, path, _ in outcome.changes}
        if entry.op == SET_ACL and outcome.err == 0:
            touched[entry.body[4 : 4 + int.from_bytes(entry.body[:4], "big")]] = None
        for path in touched:
            self._keep(path, zxid)
        self.changes.extend((zxid, event, path) for event, path, _ in outcome.changes)

    def _take_write(self, entry: EntryLike, zxid: int, outcome: Outcome) -> None:
        key = (entry.session_id, entry.cxid)
        what = f"{zxid:#x}: request {entry.cxid} of session {entry.session_id:#x}"
        asked = self._asked.get(key)
        is_asked = asked is not None if entry.op == RECONFIGURED else asked == entry.body
        ensure(is_asked, "C2", f"{what} is in the log, and no client has asked it")
        if entry.op == RECONFIGURED:
            is_done = not any(entry.body)
            ensure(not is_done or key not in self._refused_changes, "C2", f"{what} was refused, and has changed the members")
            if outcome.err == RECONFIG_IN_PROGRESS:
                self._refused_changes.add(key)
        if outcome.err is None:
            return
        if outcome.err not in (-112, -118):  # not done: the session is over, or speaks through another connection
            ensure(key not in self._done, "C2", f"{what} is done twice")
            self._done.add(key)
        if not outcome.step:
            self.results[zxid] = Result(*key, outcome.err, outcome.body if outcome.err == 0 else b"")
        self.counts["writes"] += 1
        self.counts["answered with an error"] += outcome.err != 0
        if entry.op == RECONFIGURED and outcome.err == 0:
            self.counts["members changed"] = self.counts.get("members changed", 0) + 1

    def _keep(self, path: bytes, zxid: int) -> None:
        znode = self.model.znodes.get(path)
        state = None
        if znode is not None:
            state = State(znode.stat(), znode.data, frozenset(znode.children), znode.mzxid, znode.pzxid)
        zxids, states = self._versions.setdefault(path, ([], []))
        zxids.append(zxid)
        states.append(state)

    # --- what clients are told

    def asked(self, session_id: int, xid: int, body: bytes) -> None:
        """A client sends a write."""
        self._asked[session_id, xid] = body

    def write_answered(self, session_id: int, xid: int, zxid: int, err: int, body: bytes) -> None:
        """A client hears what became of its write (C2, C3)."""
        heard = Result(session_id, xid, err, body)
        found = self.results.get(zxid)
        ensure(found == heard, "C3", f"at {zxid:#x} a client was told {heard}, the log says {found}")
        self.told_zxid = max(self.told_zxid, zxid)

    def add_refused(self, session_id: int, xid: int, zxid: int) -> None:
        """A client hears that nodes do not add yet: then it must not come into the log (C2)."""
        ensure(zxid <= self._addless_zxid, "C3", f"an add is refused at {zxid:#x}, where the rules know it")
        del self._asked[session_id, xid]

    def read_answered(self, op: int, path: bytes, zxid: int, err: int, body: bytes) -> None:
        """A client hears the answer to a read, its names in order (C5)."""
        self.counts["reads"] += 1
        self.told_zxid = max(self.told_zxid, zxid)
        expected = self.read(op, path, zxid)
        ensure((err, body) == expected, "C5", f"op {op} of {path!r} at {zxid:#x}: a client was told {err, body}, it is {expected}")

    def state(self, path: bytes, zxid: int) -> State | None:
        """What there was of a znode at a zxid."""
        zxids, states = self._versions.get(path, ([], []))
        place = bisect_right(zxids, zxid)
        return states[place - 1] if place else None

    def read(self, op: int, path: bytes, zxid: int) -> tuple[int, bytes]:
        """(err, body) of a read at a zxid, names in the order of their bytes."""
        ensure(zxid <= self.last_zxid, "C5", f"an answer at {zxid:#x}, where nothing is committed yet")
        state = self.state(path, zxid)
        if state is None:
            return MISSING, b""
        if op == EXISTS:
            return 0, state.stat
        if op == GET_DATA:
            return 0, (b"\xff\xff\xff\xff" if state.data is None else packed(state.data)) + state.stat
        names = struct.pack(">i", len(state.names)) + b"".join(map(packed, sorted(state.names)))
        return 0, names + (state.stat if op == GET_CHILDREN2 else b"")
