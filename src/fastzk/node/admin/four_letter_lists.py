"""The four-letter words that list things: cons, stat's clients, dump, wchs, wchc and wchp, in ZooKeeper 3.9's texts.

Rule: pieces of what processes know in (gathering.py), pieces of text out, so that a list of a million costs no turn of a worker
more than a list of ten.  A step gives text, or nothing yet: b"" when it has done something, None when it has to wait.
Sessions and paths stand in no order, as in ZooKeeper."""

import json
import random
import time
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from typing import Any, Protocol

from fastzk.defs import OpCode
from fastzk.node.admin.queries import CONNECTIONS, SESSIONS, WATCH_COUNTS, WATCHED_PATHS, WATCHES
from fastzk.node.worker.watch_summary import Distinct, WatchSummary

Part = Mapping[str, Any]
Texts = Iterator[bytes | None]


class Gathered(Protocol):
    """Who tells what is asked for by the names of queries.py: iterators of pieces, None while the next one is not there."""

    def sources(self, what: str) -> Sequence[Iterator[bytes | None]]:
        """Of each worker one."""

    def engine(self, what: str) -> Iterator[bytes | None]: ...


# Lines of one piece of text.
LINES = 1024

# What ZooKeeper calls a connection's last operation.
OPERATIONS = {
    0: "SESS",
    OpCode.CREATE: "CREA",
    OpCode.CREATE2: "CREA",
    OpCode.CREATE_CONTAINER: "CREA",
    OpCode.CREATE_TTL: "CREA",
    OpCode.DELETE: "DELE",
    OpCode.EXISTS: "EXIS",
    OpCode.GET_DATA: "GETD",
    OpCode.SET_DATA: "SETD",
    OpCode.ADD: "SETD",
    OpCode.GET_ACL: "GETA",
    OpCode.SET_ACL: "SETA",
    OpCode.GET_CHILDREN: "GETC",
    OpCode.GET_CHILDREN2: "GETC",
    OpCode.SYNC: "SYNC",
    OpCode.PING: "PING",
    OpCode.MULTI: "MULT",
    OpCode.MULTI_READ: "MLTR",
    OpCode.RECONFIG: "RECO",
    OpCode.CHECK_WATCHES: "CHKW",
    OpCode.REMOVE_WATCHES: "REMW",
    OpCode.SET_WATCHES: "SETW",
    OpCode.SET_WATCHES2: "STW2",
    OpCode.ADD_WATCH: "ADDW",
    OpCode.GET_EPHEMERALS: "GETE",
    OpCode.GET_ALL_CHILDREN_NUMBER: "GETACN",
    OpCode.WHO_AM_I: "HOMI",
    OpCode.CLOSE_SESSION: "CLOS",
}


def cons_text(gathered: Gathered) -> Texts:
    """`cons`: a line for each connection."""
    for piece in _pieces(gathered, CONNECTIONS):
        yield None if piece is None else "".join(f" {_brief(each)}{_details(each)})\n" for each in json.loads(piece)).encode()
    yield b"\n"


def clients_text(gathered: Gathered) -> Texts:
    """The part of `stat` between `Clients:` and the statistics."""
    for piece in _pieces(gathered, CONNECTIONS):
        yield None if piece is None else "".join(f" {_brief(each)})\n" for each in json.loads(piece)).encode()


def dump_text(gathered: Gathered) -> Texts:
    """`dump`: sessions with the time they expire at (which only a leader knows), their ephemerals, connections.

    Numbers stand before what they count, so nothing leaves before all is there."""
    expiring: dict[int, list[str]] | None = None
    sessions: list[str] = []
    owners: list[str] = []
    for piece in gathered.engine(SESSIONS):
        if piece is None:
            yield None
            continue
        kind, told = json.loads(piece)
        if kind == "expiring":
            expiring = expiring or {}
            if told:
                expiring.setdefault(told[0], []).extend(f"\t{_hex(session_id)}" for session_id in told[1])
        else:
            sessions += [f"{_hex(session_id)}\t{timeout_ms}ms" for session_id, timeout_ms, _ in told]
            owners += ["\n\t".join([f"{_hex(session_id)}:", *paths]) for session_id, _, paths in told if paths]
        yield b""
    if expiring is not None:
        yield f"SessionTracker dump:\nSession Sets ({len(expiring)})/({len(sessions)}):\n".encode()
        yield from _sets(expiring)
    else:
        yield f"SessionTracker dump:\nGlobal Sessions({len(sessions)}):\n".encode()
        yield from _lines(sessions)
    yield f"ephemeral nodes dump:\nSessions with Ephemerals ({len(owners)}):\n".encode()
    yield from _lines(owners)
    yield from _connections_dump(gathered)


def _connections_dump(gathered: Gathered) -> Texts:
    """Connections by the second in which they would be cut for silence, as ZooKeeper's expiry queue prints itself."""
    sets: dict[int, list[str]] = {}
    for piece in _pieces(gathered, CONNECTIONS):
        for each in json.loads(piece) if piece else ():
            line = f"\tip: /{each['address']}:{each['port']} sessionId: {_hex(each['session_id'])}"
            sets.setdefault(each["ends_ms"] // 1000 * 1000, []).append(line)
        yield None if piece is None else b""
    yield f"Connections dump:\nConnections Sets ({len(sets)})/({sum(map(len, sets.values()))}):\n".encode()
    yield from _sets(sets)


def watches_summary(gathered: Gathered) -> Texts:
    """`wchs`."""
    connections, paths, watches = yield from watch_totals(gathered)
    yield f"{connections} connections watching {paths} paths\nTotal watches:{watches}\n".encode()


def watch_totals(gathered: Gathered) -> Generator[bytes | None, None, tuple[int, int, int]]:
    """How many connections watch how many paths, and pairs of both: connections and watches are added up; a path may be watched
    through several workers, and counts once."""
    counts = []
    for piece in _pieces(gathered, WATCH_COUNTS):
        if piece is not None:
            counts.append(json.loads(piece))
        yield None if piece is None else b""
    path_count = sum(paths for _, paths, _ in counts)
    if sum(paths > 0 for _, paths, _ in counts) > 1:
        distinct = Distinct(random.getrandbits(64), path_count)
        for piece in _pieces(gathered, WATCHED_PATHS):
            if piece:
                distinct.take(piece)
            yield None if piece is None else b""
        path_count = distinct.count
    connections, watches = sum(count for count, _, _ in counts), sum(count for _, _, count in counts)
    return connections, path_count, watches


def watches_by_connection(gathered: Gathered) -> Texts:
    """`wchc`."""
    return _watches_text(gathered, WatchSummary.by_connection)


def watches_by_path(gathered: Gathered) -> Texts:
    """`wchp`."""
    return _watches_text(gathered, WatchSummary.by_path)


def _watches_text(gathered: Gathered, told: Callable[[WatchSummary], bytes]) -> Texts:
    expected = 0
    for piece in _pieces(gathered, WATCH_COUNTS):
        expected += json.loads(piece)[2] if piece else 0
        yield None if piece is None else b""
    roll = WatchSummary(random.getrandbits(64), expected)
    for source in gathered.sources(WATCHES):
        roll.begin_part()
        for piece in source:
            if piece:
                roll.take(piece)
            yield None if piece is None else b""
    while text := told(roll):
        yield text
    yield b"\n"


def missing_text(names: Sequence[str]) -> bytes:
    """What follows a text to which somebody has not contributed; fastzk's own."""
    return f"({', '.join(names)} did not answer: what they know is missing)\n".encode() if names else b""


def _brief(connection: Part) -> str:
    address = connection["address"]
    where = f"[{address}]" if ":" in address else address
    interest = 0 if connection["is_paused"] else 1
    return (
        f"/{where}:{connection['port']}[{interest}](queued={connection['queued']},"
        f"recved={connection['received']},sent={connection['sent']}"
    )


def _details(connection: Part) -> str:
    if not connection["session_id"]:
        return ""
    details = {
        "sid": _hex(connection["session_id"]),
        "lop": OPERATIONS.get(connection["last_op"], "NA"),
        "est": connection["established_ms"],
        "to": connection["timeout_ms"],
        "lcxid": _hex(connection["last_xid"]),
        "lzxid": _hex(connection["zxid"]),
        "lresp": connection["heard_ms"],
        "llat": 0,  # latencies are measured for the node, not for each of its connections
        "minlat": 0,
        "avglat": 0,
        "maxlat": 0,
    }
    return "".join(f",{key}={value}" for key, value in details.items())


def _pieces(gathered: Gathered, what: str) -> Iterator[bytes | None]:
    """Of all workers, one after the other."""
    for source in gathered.sources(what):
        yield from source


def _sets(sets: Mapping[int, Sequence[str]]) -> Texts:
    """What is over at one time, by that time."""
    for wall_ms, lines in sorted(sets.items()):
        yield f"{len(lines)} expire at {_date(wall_ms)}:\n".encode()
        yield from _lines(lines)


def _lines(lines: Sequence[str]) -> Texts:
    for first in range(0, len(lines), LINES):
        yield "".join(f"{line}\n" for line in lines[first : first + LINES]).encode()


def _hex(number: int) -> str:
    return f"{number & 0xFFFFFFFFFFFFFFFF:#x}"


def _date(wall_ms: int) -> str:
    """As Java prints a Date where the machine's clock shows UTC."""
    return time.strftime("%a %b %d %H:%M:%S UTC %Y", time.gmtime(wall_ms / 1000))
