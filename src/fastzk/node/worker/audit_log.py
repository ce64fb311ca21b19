"""The audit log: who has changed what, in ZooKeeper's format.

    2026-01-31 10:15:30,123 INFO audit.Slf4jAuditLogger: session=0x1  user=10.0.0.5,alice  ip=10.0.0.5  operation=create  ...

It is made of what passes between a worker and its engine (EngineLink.take_overheard): writes on their way, by whom, and what became
of them.  So it has those, too, whose client was gone before the answer, and costs nothing while it is off.  A worker that ends
waits for what is under way; a write of which it hears no more is `invoked`: it may be done yet.
Ephemerals that go with their session are told by every node, as in ZooKeeper: the client's own node may be down.
Rules: fields are joined by tabs, and empty ones left out.  Nobody can write a line of his own: what is not printable becomes `?`.
The file is opened for each batch of lines, so that it can be moved away at any time.  Each worker writes its own batches, so a
line has the time at which the worker heard of it: the order of all is that of their times."""

import base64
import ipaddress
import logging
import os
import re
import struct
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from fastzk.data import ACL, Id
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from fastzk.node.engine.worker_links import COMMIT, SERVING, STATUS, STATUS_KIND
from fastzk.node.security.hashes import hasher
from fastzk.node.worker.audit_requests import operations_in, request_in
from fastzk.state.reconfig import FINALIZE, ReconfigError, decode_reconfig, rules_to_finalize
from fastzk.storage.permissions import user_name
from fastzk.wire import jute
from fastzk.wire.jute import RecordError
from fastzk.wire.records import decode_reply

_HEAD = struct.Struct("<IIQ")
_OP = struct.Struct("<i")  # of a large write
_ENTRY = struct.Struct("<IIiiQQQHHI")  # entry_t of _core/memory/layout.h
_ITEM = struct.Struct("<IHHQQQQIiiI")  # item_t
_RESULT, _CHANGE, _SESSION = 1, 2, 3  # ITEM_*
_DELETED = 2  # ZooKeeper's event type
_PASSWORD_END = 20  # of the body of a session's create or attach; identities stand behind it

_OPERATIONS = {
    OpCode.CREATE: "create",
    OpCode.CREATE2: "create",
    OpCode.CREATE_CONTAINER: "create",
    OpCode.CREATE_TTL: "create",
    OpCode.DELETE: "delete",
    OpCode.SET_DATA: "setData",
    OpCode.ADD: "setData",
    OpCode.SET_ACL: "setAcl",
    OpCode.MULTI: "multiOperation",
    OpCode.RECONFIG: "reconfig",
}
_TYPES = (
    "persistent",
    "ephemeral",
    "persistent_sequential",
    "ephemeral_sequential",
    "container",
    "persistent_with_ttl",
    "persistent_sequential_with_ttl",
)
_HASH = re.compile(r"[A-Za-z0-9+/]{27}=|[A-Za-z0-9+/]{38,86}={0,2}")  # of any of config.DIGEST_ALGORITHMS
_END_S = 1.0  # for which a worker that ends waits for writes under way
_ANYONE = Id("world", "anyone")
_CONFIG = "/zookeeper/config"
_ENDED = "ephemeralZNodeDeletionOnSessionCloseOrExpire"

logger = logging.getLogger("fastzk.worker")


class AuditFile:
    """Where the lines go."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._is_failing = False

    def write(self, lines: Iterable[str]) -> None:
        """Raises OSError."""
        text = "".join(lines)
        if not text:
            return
        with open(os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600), "ab", buffering=0) as file:
            data = memoryview(text.encode())
            while data:
                data = data[file.write(data) :]

    def try_write(self, lines: Sequence[str]) -> None:
        """The same; where it cannot, the log says so, once until it can again."""
        try:
            self.write(lines)
        except OSError as error:
            if not self._is_failing:
                logger.error("%s: %s; the audit log misses what is done from now on", self._path, error.strerror)
            self._is_failing = True
        else:
            self._is_failing = False


def server_line(operation: str, result: str) -> str:
    """What the node itself does."""
    return next(
        _stamped(time.time_ns() // 1_000_000, [(True, _line(user=user_name(os.geteuid()), operation=operation, result=result))])
    )


def _stamped(wall_ms: int, told: Iterable[tuple[bool, str]]) -> Iterator[str]:
    """Whole lines, of fields and whether they tell a success."""
    when = ""
    for is_good, fields in told:
        when = when or f"{datetime.fromtimestamp(wall_ms // 1000):%Y-%m-%d %H:%M:%S},{wall_ms % 1000:03}"
        yield f"{when} {'INFO' if is_good else 'ERROR'} audit.Slf4jAuditLogger: {fields}\n"


@dataclass(slots=True)
class _Session:
    """What is known of one whose client is, or was, at this worker."""

    # Who its connection is, by attachment: the last two, since answers of the one before may still come.
    who: dict[int, Sequence[Id]] = field(default_factory=dict)
    # Writes without an answer: operation and body, by attachment and serial.
    asked: dict[tuple[int, int], tuple[int, bytes]] = field(default_factory=dict)
    # Parts of a large write that has not come, by serial.
    parts: dict[int, bytes] = field(default_factory=dict)


class Auditor:
    """Makes lines of what passes.  `tells_ends`: also of what the end of any session deletes, as one worker of a node does."""

    def __init__(self, *, tells_ends: bool, digest_algorithm: str = "SHA1") -> None:
        self._sessions: dict[int, _Session] = {}
        self._tells_ends = tells_ends
        self._hash_of = hasher(digest_algorithm)
        self._has_served = False  # what a node applies before is past, and may have been told before its restart
        self._account = user_name(os.geteuid())

    def lines(self, passed: bytes) -> Iterator[str]:
        """Each with its end."""
        at = 0
        while at < len(passed):
            kind, size, wall_ms = _HEAD.unpack_from(passed, at)
            at += _HEAD.size
            if kind == COMMIT:
                yield from _stamped(wall_ms, self._hear_commit(passed, at, at + size))
            elif kind == STATUS_KIND:
                self._has_served |= STATUS.unpack_from(passed, at)[-1] == SERVING
            else:
                self._hear_writes(passed, at, at + size)
            at += size

    def _under_way(self) -> Iterator[tuple[int, Sequence[Id], int, bytes]]:
        """Session, who it is, operation and body of writes without an answer; not of former connections, which send them again."""
        for session_id, session in self._sessions.items():
            newest = max(session.who, default=0)
            for (attach_zxid, _), (op, request) in session.asked.items():
                if op in _OPERATIONS and attach_zxid >= newest:
                    yield session_id, session.who.get(attach_zxid, ()), op, request

    def is_waiting(self) -> bool:
        """Whether a write is under way."""
        return any(self._under_way())

    def last_lines(self, wall_ms: int) -> Iterator[str]:
        """Of the writes that are under way."""
        for session_id, who, op, request in self._under_way():
            yield from _stamped(wall_ms, [(True, self._line_of(session_id, who, "invoked", told)) for told in _tried(op, request)])

    def _hear_writes(self, passed: bytes, at: int, end: int) -> None:
        while at < end:
            size, body_size, op, _, session_id, attach_zxid, serial, *_ = _ENTRY.unpack_from(passed, at)
            body = passed[at + _ENTRY.size : at + _ENTRY.size + body_size]
            at += size
            if op == OpCode.PART:
                self._sessions.setdefault(session_id, _Session()).parts[serial] = body
                continue
            if op == OpCode.WHOLE:
                if (attach_zxid, serial) in self._sessions.setdefault(session_id, _Session()).asked:
                    self._sessions[session_id].parts.clear()
                    continue  # it is sent again, and perhaps not all of its parts
                op, body = self._joined(session_id, body)
            if op in _OPERATIONS or op in (OpCode.CREATE_SESSION, OpCode.ATTACH_SESSION, OpCode.IDENTIFY):
                key = (attach_zxid if op in _OPERATIONS or op == OpCode.IDENTIFY else 0, serial)
                self._sessions.setdefault(session_id, _Session()).asked[key] = (op, body)

    def _joined(self, session_id: int, body: bytes) -> tuple[int, bytes]:
        """A large write: its operation, and its body with the parts that have come before."""
        parts = self._sessions[session_id].parts
        whole = b"".join([body[_OP.size :], *(parts[serial] for serial in sorted(parts))])
        parts.clear()
        return _OP.unpack_from(body)[0], whole

    def _hear_commit(self, passed: bytes, at: int, end: int) -> Iterator[tuple[bool, str]]:
        while at < end:
            size, kind, event, _, session_id, attach_zxid, serial, place, _, err, body_size = _ITEM.unpack_from(passed, at)
            body = passed[at + _ITEM.size : at + _ITEM.size + body_size]
            at += size
            if kind == _RESULT and session_id in self._sessions:
                yield from self._hear_result(session_id, attach_zxid, serial, err, body)
            elif kind == _CHANGE and event == _DELETED and session_id and self._tells_ends and self._has_served:
                path = body[:place].decode(errors="replace")
                yield True, _line(f"{session_id:#x}", self._account, operation=_ENDED, znode=path, result="success")
            elif kind == _SESSION and session_id in self._sessions and attach_zxid not in self._sessions[session_id].who:
                del self._sessions[session_id]  # it is over, or speaks through another worker

    def _hear_result(self, session_id: int, attach_zxid: int, serial: int, err: int, body: bytes) -> Iterator[tuple[bool, str]]:
        session = self._sessions[session_id]
        # The answer to an attach has the attachment that it has become.
        asked = session.asked.pop((attach_zxid, serial), None) or session.asked.pop((0, serial), None)
        if asked is None:
            return
        op, request = asked
        if op not in _OPERATIONS:
            if err == 0:
                ids = request if op == OpCode.IDENTIFY else request[_PASSWORD_END:]
                session.who[attach_zxid] = jute.decode_fields((jute.IDS,), ids)[0][0] if ids else ()
                for former in list(session.who)[:-2]:
                    del session.who[former]
            return
        who = session.who.get(attach_zxid, ())
        for is_good, told in _told(op, request, err, body):
            yield is_good, self._line_of(session_id, who, "success" if is_good else "failure", told)

    def _line_of(self, session_id: int, who: Sequence[Id], result: str, told: dict[str, str]) -> str:
        ip = next((each.id for each in who if each.scheme == "ip"), "")
        users = ",".join(dict.fromkeys([_user(each, self._hash_of) for each in who]))
        return _line(f"{session_id:#x}", users, ip, result=result, **told)


class AuditLog:
    """One worker's.  take: gives what has passed since it was last called."""

    def __init__(self, path: str, auditor: Auditor, take: Callable[[], bytes]) -> None:
        self._file, self._auditor, self._take = AuditFile(path), auditor, take

    def write(self) -> None:
        """The lines of what has passed."""
        self._file.try_write(list(self._auditor.lines(self._take())))

    def end(self, turn: Callable[[], object]) -> None:
        """The last lines.  turn: waits a moment for the engine."""
        end_s = time.monotonic() + _END_S
        self.write()
        while self._auditor.is_waiting() and time.monotonic() < end_s:
            turn()
            self.write()
        self._file.try_write(list(self._auditor.last_lines(time.time_ns() // 1_000_000)))


def _tried(op: int, request: bytes) -> list[dict[str, str]]:
    """What is known of a write without its answer: as much as of one that has failed, and of a multi its operations."""
    if op == OpCode.MULTI:
        with suppress(RecordError):
            return [_change(each.op, each, None) for each in operations_in(request) if each.op in _OPERATIONS]
    return [told for _, told in _told(op, request, ErrorCode.CONNECTION_LOSS, b"")]


def _told(op: int, request: bytes, err: int, answer: bytes) -> Iterator[tuple[bool, dict[str, str]]]:
    """What was done, or tried."""
    operation = _OPERATIONS[OpCode(op)]
    if op == OpCode.RECONFIG:
        yield (
            err == 0,
            {"operation": FINALIZE} if _is_finalize(request) else {"operation": operation, "znode": "" if err else _CONFIG},
        )
        return
    try:
        answered: Any = None if err else decode_reply(op, answer)
        if op != OpCode.MULTI:
            yield err == 0, _change(op, request_in(op, request)[0], answered)
        elif err or any(each.op == OpCode.ERROR for each in answered):
            yield False, {"operation": operation}
        else:
            for result, each in zip(answered, operations_in(request), strict=False):
                if each.op in _OPERATIONS:
                    yield True, _change(each.op, each, result.value)
    except RecordError:
        yield err == 0, {"operation": operation}


def _is_finalize(reconfig: bytes) -> bool:
    try:
        return rules_to_finalize(decode_reconfig(reconfig)) is not None
    except ReconfigError:
        return False


def _change(op: int, asked: Any, answered: Any) -> dict[str, str]:
    """The fields of a single operation; a znode that was made has the name that it was given."""
    told = {"operation": _OPERATIONS[OpCode(op)], "znode": asked.path}
    if told["operation"] == "create":
        if answered is not None:
            told["znode"] = answered if isinstance(answered, str) else answered[0]
        told["znode_type"] = _TYPES[asked.flags] if 0 <= asked.flags < len(_TYPES) else ""
    elif op == OpCode.SET_ACL:
        told["acl"] = "".join(map(_entry, asked.acl or ()))
    return told


def _entry(acl: ACL) -> str:
    perms = "".join(letter for letter, bit in (("c", 4), ("d", 8), ("r", 1), ("w", 2), ("a", 16)) if acl.perms & bit)
    return f"{acl.id.scheme.partition(':')[0]}:{_without_password(acl.id)}:{perms}"


def _without_password(named: Id) -> str:
    """People write USER:PASSWORD behind any scheme, or in its place: only what looks like an id of its scheme is told."""
    name, colon, rest = named.id.partition(":")
    if named.scheme in ("sasl", "x509"):
        return f"{name}:x" if colon and "=" not in name else named.id
    if named.scheme == "digest" and colon:
        return named.id if _HASH.fullmatch(rest) else f"{name}:x"
    return named.id if named == _ANYONE or (named.scheme == "ip" and _is_network(named.id)) else ""


def _is_network(text: str) -> bool:
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return True


def _user(who: Id, hash_of: Callable[[bytes], bytes]) -> str:
    """A login without a colon is all name and all password: it goes by its scheme."""
    if who.scheme != "digest":
        return who.id or who.scheme
    name, _, digest = who.id.partition(":")
    return who.scheme if base64.b64encode(hash_of(name.encode(errors="replace"))).decode() == digest else name


def _line(
    session: str = "",
    user: str = "",
    ip: str = "",
    *,
    operation: str,
    znode: str = "",
    znode_type: str = "",
    acl: str = "",
    result: str,
) -> str:
    """The fields in ZooKeeper's order."""
    fields = {
        "session": session,
        "user": user,
        "ip": ip,
        "operation": operation,
        "znode": znode,
        "znode_type": znode_type,
        "acl": acl,
        "result": result,
    }
    said = (f"{name}={value}" for name, value in fields.items() if value)
    return "\t".join("".join(each if each.isprintable() else "?" for each in text) for text in said)
