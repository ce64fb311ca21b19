"""The state machine, told plainly: dicts, byte strings and the rules.  The judge of the compiled one.

Rule: no code is shared with fastzk._core; where both are wrong in the same way, two people have to be.
Rule: naive on purpose: every rule stands where ZooKeeper's documentation would have it, whatever it costs.

`apply` takes one entry (anything with the fields of an entry_t) and gives an Outcome: the error code, or None for an
entry that is ignored; the body of the result; and the changes that watches may wait for, in order, each with the ACL
vector a watcher needs READ in (empty: anyone may know).  `read` answers the four reads.

A multi that fails is taken back: `_keep` notes how a znode was before a multi changes it.

What the words mean is in model_rules.py, what a write asks for in model_operations.py, a znode in model_znode.py, quotas are in
model_quota.py, what is over in model_past.py, large writes and what there is room for in model_room.py."""

import re
import struct
from collections import deque
from dataclasses import replace
from typing import NamedTuple

from support import model_quota as quota
from support.model_operations import (
    ADD,
    CHECK,
    CREATE,
    CREATE2,
    CREATE_CONTAINER,
    CREATE_TTL,
    CREATES,
    DELETE,
    EXISTS,
    GET_CHILDREN2,
    GET_DATA,
    MULTI,
    SET_ACL,
    SET_DATA,
    SYNC,
    WRITES,
    Create,
    Other,
    iterate,
    settled,
    taken,
)
from support.model_past import Past
from support.model_room import EntryLike, Joined, Room, joined
from support.model_rules import (
    BAD_ARGUMENTS,
    PATH_SIZE_MAX,
    SUFFIX_SIZE_MAX,
    Id,
    Reader,
    WriteError,
    expect,
    is_valid_path,
    judged_acl,
    may_be_looked_up,
    name_of,
    packed,
    packed_acl,
    parent_of,
    permits,
    remembered,
    session_identities,
    wrapped,
)
from support.model_session import Session
from support.model_znode import CONTAINER_OWNER, PERM_ADMIN, PERM_CREATE, PERM_DELETE, PERM_READ, PERM_WRITE, TTL_OWNER, Znode

__all__ = ["PATH_SIZE_MAX", "SUFFIX_SIZE_MAX", "Model", "Outcome", "Reader", "WriteError", "is_valid_path", "judged_acl", "packed"]

EPOCH, CREATE_SESSION, CLOSE_SESSION, ATTACH_SESSION, IDENTIFY, CONFIG, RECONFIGURED, REAP = 0, -10, -11, -12, -13, -14, -17, 20
CLOCK, RULES, ROOM, PART, WHOLE = -18, -19, -20, -21, -22
RULES_WITH_ADD = 5
OK, SYSTEM_ERROR, RUNTIME_INCONSISTENCY, CONNECTION_LOSS, MARSHALLING_ERROR = 0, -1, -2, -4, -5
UNIMPLEMENTED = -6
NO_NODE, NO_AUTH, BAD_VERSION, NO_CHILDREN_FOR_EPHEMERALS, NODE_EXISTS = -101, -102, -103, -108, -110
NOT_EMPTY, SESSION_EXPIRED, INVALID_ACL, SESSION_MOVED = -111, -112, -114, -118
CREATED, DELETED, DATA_CHANGED, CHILDREN_CHANGED = 1, 2, 3, 4

OWN_PATHS = (b"/", b"/zookeeper", b"/zookeeper/quota", b"/zookeeper/config")
TTL_MAX = (1 << 40) - 1
REMEMBER = 1  # cxid of a create whose session's results are remembered, and of an attach that goes on so
RESULTS_MAX, RESULT_SIZE_MAX = 128, 16384
TERMINATOR = struct.pack(">i?i", -1, True, -1)

Change = tuple[int, bytes, bytes]


class Outcome(NamedTuple):
    err: int | None
    body: bytes = b""
    changes: tuple[Change, ...] = ()
    is_repeat: bool = False  # answered with what it was answered the first time, and not done again
    step: int = 0  # of a session's end: 1 the first of several, 2 one that is neither the first nor the last
    is_last_step: bool = False  # of several


IGNORED = Outcome(None)


class Moment(NamedTuple):
    zxid: int
    time_ms: int


class Model:
    """The namespace and its sessions after the entries applied so far."""

    def __init__(self) -> None:
        self.znodes: dict[bytes, Znode] = {}
        self.sessions: dict[int, Session] = {}
        self.past = Past()
        self.rules = 0  # by which entries are judged
        self.room = Room()
        self.last_zxid = 0
        self.session_piece = 10_000  # ephemerals that go at a time when a session ends
        for path in OWN_PATHS:
            perms = PERM_READ if path == b"/zookeeper/config" else 31
            self.znodes[path] = Znode(b"", ((perms, b"world", b"anyone"),), 0, 0, 0, 0, 0)
        self.znodes[b"/zookeeper/config"].aversion = -1
        for path in OWN_PATHS[1:]:
            self.znodes[parent_of(path)].children.add(name_of(path))
        # How many znodes clients have made, those of multis that failed with them.
        self._made = 0
        # While a multi is done: each znode that it has changed, as it was before; None: it was not there.
        self._before: dict[bytes, Znode | None] | None = None

    def apply(self, entry: EntryLike, zxid: int, time_ms: int) -> Outcome:
        """Applies one entry."""
        now = Moment(zxid, time_ms)
        self.last_zxid = zxid
        if entry.op == EPOCH:
            return Outcome(OK)
        if entry.op == CREATE_SESSION:
            return self._create_session(entry, zxid)
        if entry.op == ATTACH_SESSION:
            return self._attach_session(entry, zxid)
        if entry.op == CONFIG:
            return self._config(entry.body, now)
        if entry.op == REAP:
            return self._reap(entry.body, now)
        if entry.op in (CLOCK, RULES):
            return self._mark(entry, now)
        if entry.op == ROOM:
            if len(entry.body) != 16 or self.rules < 3:
                return IGNORED
            self.room.bytes, self.room.is_closed = int.from_bytes(entry.body[:8], "little"), any(entry.body[8:])
            return Outcome(OK)
        session = self.sessions.get(entry.session_id)
        is_expiry = entry.op == CLOSE_SESSION and entry.serial == 0
        if session is None:
            return IGNORED if is_expiry else Outcome(SESSION_EXPIRED)
        if session.timeout_ms == 0 and not is_expiry:
            return IGNORED
        if entry.attach_zxid != session.attach_zxid:
            return IGNORED if is_expiry else Outcome(SESSION_MOVED)
        if is_expiry:
            return self._close_session(entry, now)
        if entry.serial != session.last_serial + 1:
            return IGNORED
        if entry.op == CLOSE_SESSION:
            return self._close_session(entry, now)
        session.last_serial = entry.serial
        if entry.op == PART:
            if self.rules >= 3:
                self.room.gather(session, entry.body, self.znodes.items(), self.sessions.values())
            return Outcome(OK)
        if entry.op == WHOLE:
            try:
                return self._once(self.joined(entry), session, now)
            except WriteError as refused:
                return Outcome(refused.err)
            finally:
                session.parts = b""
        return self._once(entry, session, now)

    def joined(self, entry: EntryLike) -> Joined:
        """A large write with the parts that have come before.  Raises WriteError."""
        return joined(entry, self.sessions[entry.session_id].parts, WRITES)

    def _once(self, entry: EntryLike, session: Session, now: Moment) -> Outcome:
        """Does a write, unless it was done before."""
        if session.results is None or entry.cxid <= 0:
            return self._tried(entry, session, now)
        known = remembered(session.results, entry.cxid)
        if known is not None:
            return Outcome(known[1], known[2], (), True)
        outcome = self._tried(entry, session, now)
        assert outcome.err is not None, "a write has a result"
        body = outcome.body if outcome.err == OK else b""
        is_kept = len(body) <= RESULT_SIZE_MAX
        session.results.append((entry.cxid, outcome.err if is_kept else CONNECTION_LOSS, body if is_kept else b""))
        return outcome

    def read(self, op: int, path: bytes, who: tuple[Id, ...] = ()) -> tuple[int, bytes]:
        """Answers exists, getData, getChildren or getChildren2; names are in the order of the bytes.

        The empty path is another name of the root, as it is in ZooKeeper."""
        if op == EXISTS and 0 in path and len(path) <= PATH_SIZE_MAX:
            return BAD_ARGUMENTS, b""
        znode = self.znodes.get(path or b"/")
        if znode is None:
            return NO_NODE, b""
        if not permits(znode.acl, PERM_READ, who, self.rules):
            return NO_AUTH, b""
        if op == EXISTS:
            return OK, znode.stat()
        if op == GET_DATA:
            return OK, packed(znode.data) + znode.stat()
        names = struct.pack(">i", len(znode.children)) + b"".join(packed(name) for name in sorted(znode.children))
        return OK, names + (znode.stat() if op == GET_CHILDREN2 else b"")

    def reapable(self, path: bytes, now_ms: int) -> bool:
        """A container that had children and has none, or a TTL znode without children and older than its ttl."""
        znode = self.znodes.get(path)
        if znode is None or znode.children:
            return False
        if znode.owner == CONTAINER_OWNER:
            return wrapped(znode.children_made) > 0
        age_ms = self.past.age_ms(znode.mzxid, znode.mtime_ms, now_ms) if self.rules else now_ms - znode.mtime_ms
        return znode.owner >> 56 == 0xFF and age_ms > znode.owner & TTL_MAX

    def _create_session(self, entry: EntryLike, zxid: int) -> Outcome:
        identities = session_identities(entry.body)
        if identities is None:
            return Outcome(MARSHALLING_ERROR)
        if entry.session_id in self.sessions:
            return IGNORED
        if self.rules and self.past.may_have_ended(entry.session_id, entry.attach_zxid):
            return Outcome(SESSION_MOVED)
        if entry.session_id in (0, 1 << 63) or entry.session_id >> 56 == 0xFF or self.room.is_taken_by(len(self.sessions)):
            return Outcome(SYSTEM_ERROR)
        timeout_ms = int.from_bytes(entry.body[:4], "big")
        session = Session(entry.body[4:20], timeout_ms, zxid, entry.serial)
        session.identities, session.identities_vector = identities, entry.body[20:]
        session.results = deque(maxlen=RESULTS_MAX) if entry.cxid == REMEMBER else None
        self.sessions[entry.session_id] = session
        return Outcome(OK, entry.body[:20])

    def _attach_session(self, entry: EntryLike, zxid: int) -> Outcome:
        identities = session_identities(entry.body)
        if identities is None:
            return Outcome(MARSHALLING_ERROR)
        session = self.sessions.get(entry.session_id)
        if session is not None and session.timeout_ms == 0:
            return IGNORED
        if session is None or session.password != entry.body[4:20]:
            return Outcome(SESSION_EXPIRED)
        if session.nonce == entry.serial:
            return IGNORED
        if self.rules and entry.attach_zxid < session.attach_zxid:
            return Outcome(SESSION_MOVED)
        session.timeout_ms = int.from_bytes(entry.body[:4], "big")
        session.attach_zxid = zxid
        session.nonce = entry.serial
        session.last_serial = 0
        session.parts = b""
        if entry.cxid != REMEMBER:
            session.results = None
        session.identities, session.identities_vector = identities, entry.body[20:]
        return Outcome(OK, entry.body[:20])

    def _close_session(self, entry: EntryLike, now: Moment) -> Outcome:
        changes: list[Change] = []
        owned = sorted([(znode.made, path) for path, znode in self.znodes.items() if znode.owner == entry.session_id], reverse=True)
        going = owned[: self.session_piece] if self.rules >= 3 else owned
        for _, path in going:
            changes += self._remove(path, now)
        session = self.sessions[entry.session_id]
        if len(going) < len(owned):
            step = 1 if session.timeout_ms else 2
            session.timeout_ms, session.parts = 0, b""
            return Outcome(OK, b"", tuple(changes), step=step)
        del self.sessions[entry.session_id]
        if self.rules:
            self.past.ended.append((entry.session_id, now.zxid))
        return Outcome(OK, b"", tuple(changes), is_last_step=not session.timeout_ms)

    def _mark(self, entry: EntryLike, now: Moment) -> Outcome:
        value = int.from_bytes(entry.body, "little", signed=entry.op == CLOCK)
        if len(entry.body) != (8 if entry.op == CLOCK else 4):
            return IGNORED
        if entry.op == RULES:
            self.past.forgotten_zxid = self.past.forgotten_zxid or now.zxid
            self.rules = max(self.rules, value)
        elif self.rules:
            self.past.steps.append((now.zxid, value, now.time_ms))
        return Outcome(OK)

    def _grow(self, more: int) -> None:
        self.room.need(more, self.znodes.items(), self.sessions.values())

    def _config(self, data: bytes, now: Moment) -> Outcome:
        path = b"/zookeeper/config"
        if self.znodes[path].data == data:
            return IGNORED
        return Outcome(OK, b"", tuple(self._replace(path, data, now)[1]))

    def _reap(self, body: bytes, now: Moment) -> Outcome:
        try:
            path = Reader(body).string()
        except WriteError:
            return IGNORED
        if path is None or not self.reapable(path, now.time_ms):
            return IGNORED
        return Outcome(OK, b"", tuple(self._remove(path, now)))

    def _tried(self, entry: EntryLike, session: Session, now: Moment) -> Outcome:
        try:
            return self._write(entry, session, now)
        except WriteError as refused:
            return Outcome(refused.err)

    def _write(self, entry: EntryLike, session: Session, now: Moment) -> Outcome:
        reader = Reader(entry.body)
        if entry.op == MULTI:
            return self._multi(reader, entry.session_id, session, now)
        if entry.op == SYNC:
            return Outcome(OK, packed(reader.string()))
        if entry.op == IDENTIFY:
            session.identities, session.identities_vector = reader.identities(), entry.body
            return Outcome(OK)
        if entry.op == RECONFIGURED:
            if len(entry.body) != 4:
                raise WriteError(MARSHALLING_ERROR)
            verdict = int.from_bytes(entry.body, "big", signed=True)
            if verdict < 0:
                raise WriteError(verdict)
            config = self.znodes[b"/zookeeper/config"]
            return Outcome(OK, packed(config.data) + config.stat())
        if entry.op in (*CREATES, DELETE, SET_DATA, SET_ACL):
            body, changes = self._operation(taken(entry.op, reader), entry.session_id, session.identities, now)
            return Outcome(OK, body, tuple(changes))
        if entry.op == ADD and self.rules >= RULES_WITH_ADD:
            return self._add(reader.string(), reader.long(), entry.session_id, session.identities, now)
        raise WriteError(UNIMPLEMENTED)

    def _add(self, path: bytes | None, amount: int, session_id: int, who: tuple[Id, ...], now: Moment) -> Outcome:
        if path is None or not is_valid_path(path):
            raise WriteError(BAD_ARGUMENTS)
        data = self._permitted(path, PERM_READ, who).data or b""
        if not re.fullmatch(rb"-?[0-9]{1,18}", data) or max(abs(amount), abs(total := int(data) + amount)) >= 10**18:
            raise WriteError(BAD_ARGUMENTS)
        _, changes = self._operation((SET_DATA, path, b"%d" % total, -1), session_id, who, now)
        return Outcome(OK, struct.pack(">q", total), tuple(changes))

    def _multi(self, reader: Reader, session_id: int, session: Session, now: Moment) -> Outcome:
        operations = [settled(operation) for operation in iterate(reader)]
        self._before = {}
        body, changes = b"", []
        for place, operation in enumerate(operations):
            op = operation.op if isinstance(operation, Create) else operation[0]
            try:
                reply, more = self._operation(operation, session_id, session.identities, now)
            except WriteError as refused:
                self._take_back()
                errs = [OK] * place + [refused.err] + [RUNTIME_INCONSISTENCY] * (len(operations) - place - 1)
                return Outcome(OK, b"".join(struct.pack(">i?ii", -1, False, err, err) for err in errs) + TERMINATOR)
            body += struct.pack(">i?i", CREATE2 if op in CREATES and op != CREATE else op, False, OK) + reply
            changes += more
        self._before = None
        return Outcome(OK, body + TERMINATOR, tuple(changes))

    def _keep(self, path: bytes) -> None:
        """The znode of this path is about to change."""
        if self._before is not None and path not in self._before:
            znode = self.znodes.get(path)
            self._before[path] = replace(znode, children=set(znode.children)) if znode is not None else None

    def _take_back(self) -> None:
        """All is as it was before the multi."""
        assert self._before is not None, "only a multi is taken back"
        for path, znode in self._before.items():
            if znode is None:
                self.znodes.pop(path, None)
            else:
                self.znodes[path] = znode
        self._before = None

    def _operation(self, asked: Create | Other, session_id: int, who: tuple[Id, ...], now: Moment) -> tuple[bytes, list[Change]]:
        """Does one operation; gives its reply's body and the changes."""
        if isinstance(asked, Create):
            return self._create(asked, session_id, who, now)
        op, path, value, version = asked
        if op == DELETE:
            return b"", self._delete(path, version, who, now)
        if path is None or not is_valid_path(path):
            raise WriteError(BAD_ARGUMENTS)
        if op == SET_ACL:
            assert value is None or isinstance(value, list)
            stored_acl = judged_acl(value, who)
            znode = self._permitted(path, PERM_ADMIN, who)
            if len(packed_acl(stored_acl)) > len(packed_acl(znode.acl)):
                self._grow(len(packed_acl(stored_acl)) - len(packed_acl(znode.acl)))
            expect(version, znode.aversion)
            znode.acl = stored_acl
            znode.aversion = wrapped(znode.aversion + 1)
            return znode.stat(), []
        znode = self._permitted(path, PERM_READ if op == CHECK else PERM_WRITE, who)
        if op == CHECK:
            expect(version, znode.version)
            return b"", []
        assert value is None or isinstance(value, bytes)
        quota.check_text(path, value, self.rules)
        if len(value or b"") > len(znode.data or b""):
            self._grow(len(value or b"") - len(znode.data or b""))
        quota.judge(self.znodes, path, 0, len(value or b"") - len(znode.data or b""))
        expect(version, znode.version)
        return self._replace(path, value, now)

    def _create(self, asked: Create, session_id: int, who: tuple[Id, ...], now: Moment) -> tuple[bytes, list[Change]]:
        has_ttl = asked.flags in (5, 6)
        if asked.flags not in range(7) or (asked.op == CREATE_TTL) != has_ttl or (has_ttl and not 1 <= asked.ttl <= TTL_MAX):
            raise WriteError(BAD_ARGUMENTS)
        path = asked.path
        if path is None:
            raise WriteError(MARSHALLING_ERROR)
        if not may_be_looked_up(path):
            raise WriteError(BAD_ARGUMENTS)
        stored_acl = judged_acl(asked.acl, who)
        parent = self.znodes.get(parent_of(path))
        if parent is None:
            raise WriteError(NO_NODE)
        if not permits(parent.acl, PERM_CREATE, who, self.rules):
            raise WriteError(NO_AUTH)
        if asked.flags in (2, 3, 6):
            if len(path) + SUFFIX_SIZE_MAX > PATH_SIZE_MAX:
                raise WriteError(BAD_ARGUMENTS)
            path += b"%010d" % parent.children_made
        if not is_valid_path(path):
            raise WriteError(BAD_ARGUMENTS)
        if path in self.znodes:
            raise WriteError(NODE_EXISTS)
        if parent.is_ephemeral():
            raise WriteError(NO_CHILDREN_FOR_EPHEMERALS)
        self._may_limit(path, who)
        quota.check_text(path, asked.data, self.rules)
        self._grow(len(path) + len(asked.data or b""))
        quota.judge(self.znodes, path, 1, len(asked.data or b""))
        owner = session_id if asked.flags in (1, 3) else 0
        if asked.op == CREATE_CONTAINER:
            owner = CONTAINER_OWNER
        elif has_ttl:
            owner = TTL_OWNER | asked.ttl
        self._keep(path)
        self._keep(parent_of(path))
        znode = Znode(asked.data, stored_acl, now.zxid, now.zxid, now.zxid, now.time_ms, now.time_ms, owner)
        znode.made = self._made = self._made + 1
        self.znodes[path] = znode
        parent.children.add(name_of(path))
        parent.children_made += 1
        parent.pzxid = now.zxid
        reply = packed(path) + (znode.stat() if asked.op != CREATE else b"")
        if path.startswith(quota.HOME + b"/") and path.endswith(quota.STATS):
            self._count_again(path)
        self._move_quota(path, 1, len(asked.data or b""))
        return reply, [(CREATED, path, znode.guard()), (CHILDREN_CHANGED, parent_of(path), parent.guard())]

    def _delete(self, path: bytes | None, version: int, who: tuple[Id, ...], now: Moment) -> list[Change]:
        if path is None:
            raise WriteError(MARSHALLING_ERROR)
        if not may_be_looked_up(path) or path in OWN_PATHS:
            raise WriteError(BAD_ARGUMENTS)
        self._permitted(parent_of(path), PERM_DELETE, who)
        self._may_limit(path, who)
        znode = self.znodes.get(path)
        if znode is None:
            raise WriteError(NO_NODE)
        expect(version, znode.version)
        if znode.children:
            raise WriteError(NOT_EMPTY)
        return self._remove(path, now)

    def _remove(self, path: bytes, now: Moment) -> list[Change]:
        self._keep(path)
        self._keep(parent_of(path))
        znode = self.znodes.pop(path)
        parent = self.znodes[parent_of(path)]
        parent.children.remove(name_of(path))
        parent.pzxid = now.zxid
        self._move_quota(path, -1, -len(znode.data or b""))
        return [(DELETED, path, znode.guard()), (CHILDREN_CHANGED, parent_of(path), parent.guard())]

    def _replace(self, path: bytes, data: bytes | None, now: Moment) -> tuple[bytes, list[Change]]:
        self._keep(path)
        znode = self.znodes[path]
        grown = len(data or b"") - len(znode.data or b"")
        znode.data = data
        znode.version = wrapped(znode.version + 1)
        znode.mzxid = now.zxid
        znode.mtime_ms = now.time_ms
        reply = znode.stat()
        self._move_quota(path, 0, grown)
        return reply, [(DATA_CHANGED, path, znode.guard())]

    def _permitted(self, path: bytes, perm: int, who: tuple[Id, ...]) -> Znode:
        znode = self.znodes.get(path)
        if znode is None:
            raise WriteError(NO_NODE)
        if not permits(znode.acl, perm, who, self.rules):
            raise WriteError(NO_AUTH)
        if perm in (PERM_WRITE, PERM_ADMIN):
            self._may_limit(path, who)
        return znode

    # Quotas.

    def _may_limit(self, path: bytes, who: tuple[Id, ...]) -> None:
        """Who touches a quota must have ADMIN on what it limits, or on its nearest parent that is there."""
        limited = quota.limited_by(path)
        if limited is None or not self.rules:
            return
        while limited not in self.znodes:
            limited = parent_of(limited)
        if not permits(self.znodes[limited].acl, PERM_ADMIN, who, self.rules):
            raise WriteError(NO_AUTH)

    def _move_quota(self, path: bytes, count: int, size: int) -> None:
        prefix = quota.quota_of(self.znodes, path)
        stats_path = quota.HOME + (prefix or b"") + quota.STATS
        stats = self.znodes.get(stats_path)
        if prefix is not None and stats is not None:
            self._keep(stats_path)
            stats.data = quota.moved(stats.data, count, size)

    def _count_again(self, stats_path: bytes) -> None:
        """New statistics say what there is at and below their path."""
        top = stats_path[len(quota.HOME) : -len(quota.STATS)]
        there = [znode for path, znode in self.znodes.items() if path == top or path.startswith(top + b"/")]
        if top and top not in self.znodes:
            there = []
        self._keep(stats_path)
        self.znodes[stats_path].data = b"count=%d,bytes=%d" % (len(there), sum(len(znode.data or b"") for znode in there))
