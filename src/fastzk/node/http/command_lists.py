"""What ZooKeeper's commands tell of connections, sessions and watches, as the members of their JSON.

Rule: pieces of what processes know in, pieces of text out, as in four_letter_lists.py: a step gives text, b"" when it has done
something, None when it has to wait.  Each member ends with a comma, since others follow.  Only watches are gathered before
they are told: their lists are by session or by path, and what is known stands in no order."""

import json
import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Any

from fastzk.node.admin.four_letter_lists import OPERATIONS, Gathered, Texts, watch_totals
from fastzk.node.admin.four_letter_words import NodeFacts, listing
from fastzk.node.admin.queries import CONNECTIONS, SESSIONS, WATCHES
from fastzk.node.http.command_fields import server_stats

Lister = Callable[[NodeFacts, Gathered], Texts]
# The items of a list or a map as text, some at a time; None while the next ones are not there.
Items = Iterator[Sequence[str] | None]

# Of one piece of text.
ITEMS = 256
# Of the watches of all clients as their workers tell them; they take some times as much memory here.
WATCHES_BYTES_MAX = 32 << 20

_WATCH = struct.Struct("<IIQ")  # slot, bytes of the path, session


class TooManyError(Exception):
    """What is to be gathered would take too much memory."""


def connections(facts: NodeFacts, gathered: Gathered) -> Texts:
    yield from _both_kinds(facts, gathered, _connection)


def stats(facts: NodeFacts, gathered: Gathered) -> Texts:
    """`server_stats`, and of each connection what ZooKeeper tells there."""
    yield from _members(server_stats(facts))
    yield from _both_kinds(facts, gathered, _brief)


def dump(facts: NodeFacts, gathered: Gathered) -> Texts:
    """When sessions expire, which only a leader knows, and what they own."""
    pieces = gathered.engine(SESSIONS)
    following: list[bytes] = []
    yield from _member("expiry_time_to_session_ids", "{}", _expiring(pieces, following))
    yield from _member("session_id_to_ephemeral_paths", "{}", _owners(chain(following, pieces)))


def watch_summary(facts: NodeFacts, gathered: Gathered) -> Texts:
    connected, paths, watches = yield from watch_totals(gathered)
    yield from _members({"num_connections": connected, "num_paths": paths, "num_total_watches": watches})


def watches_by_session(facts: NodeFacts, gathered: Gathered) -> Texts:
    found: dict[str, list[object]] = {}
    yield from _watches(gathered, lambda session_id, path: found.setdefault(str(session_id), []).append(path))
    yield from _member("session_id_to_watched_paths", "{}", _entries(found))


def watches_by_path(facts: NodeFacts, gathered: Gathered) -> Texts:
    found: dict[str, list[object]] = {}
    yield from _watches(gathered, lambda session_id, path: found.setdefault(path, []).append(session_id))
    yield from _member("path_to_session_ids", "{}", _entries(found))


def reset_stats(facts: NodeFacts, gathered: Gathered) -> Texts:
    return _done(b"srst", facts, gathered)


def reset_connection_stats(facts: NodeFacts, gathered: Gathered) -> Texts:
    return _done(b"crst", facts, gathered)


def _done(word: bytes, facts: NodeFacts, gathered: Gathered) -> Texts:
    """Does what a word does, and says no more than that."""
    for text in listing(word, facts, gathered):
        yield None if text is None else b""


# ---- what is told of each


def _both_kinds(facts: NodeFacts, gathered: Gathered, told: Callable[[Mapping[str, Any]], Mapping[str, Any]]) -> Texts:
    """Connections in the clear, and then those inside TLS, if there are any: for these workers are asked once more."""
    yield from _member("connections", "[]", _connections(gathered, told, False))
    secure = _connections(gathered, told, True) if facts.total["tls_connections"] else iter(())
    yield from _member("secure_connections", "[]", secure)


def _connections(gathered: Gathered, told: Callable[[Mapping[str, Any]], Mapping[str, Any]], is_secure: bool) -> Items:
    for source in gathered.sources(CONNECTIONS):
        for piece in source:
            listed = json.loads(piece) if piece else ()
            yield None if piece is None else [json.dumps(told(each)) for each in listed if each["is_secure"] == is_secure]


def _brief(connection: Mapping[str, Any]) -> dict[str, Any]:
    address, port = connection["address"], connection["port"]
    return {
        "remote_socket_address": f"[{address}]:{port}" if ":" in address else f"{address}:{port}",
        "interest_ops": 0 if connection["is_paused"] else 1,
        "outstanding_requests": connection["queued"],
        "packets_received": connection["received"],
        "packets_sent": connection["sent"],
    }


def _connection(connection: Mapping[str, Any]) -> dict[str, Any]:
    return {
        **_brief(connection),
        "session_id": _signed(connection["session_id"]),
        "last_operation": OPERATIONS.get(connection["last_op"], "NA"),
        "established": connection["established_ms"],
        "session_timeout": connection["timeout_ms"],
        "last_cxid": connection["last_xid"],
        "last_zxid": connection["zxid"],
        "last_response_time": connection["heard_ms"],
        # Latencies are measured for the node, not for each of its connections.
        **dict.fromkeys(("last_latency", "min_latency", "avg_latency", "max_latency"), 0),
    }


def _expiring(pieces: Iterator[bytes | None], following: list[bytes]) -> Items:
    """Sessions by the time at which they expire.  The first piece of another kind goes to `following`."""
    at_ms, ids = 0, []
    for piece in pieces:
        kind, told = ("", None) if piece is None else json.loads(piece)
        if piece is not None and kind != "expiring":
            following.append(piece)
            break
        if told and told[0] == at_ms:
            ids += told[1]  # there were too many for one piece
        elif told:
            yield _entry(at_ms, ids)
            at_ms, ids = told
        yield None if piece is None else ()
    yield _entry(at_ms, ids)


def _entry(at_ms: int, session_ids: list[int]) -> list[str]:
    return [f'"{at_ms}" : {json.dumps([*map(_signed, session_ids)])}'] if session_ids else []


def _owners(pieces: Iterator[bytes | None]) -> Items:
    for piece in pieces:
        sessions = json.loads(piece)[1] if piece else ()
        yield None if piece is None else [f'"{_signed(number)}" : {json.dumps(paths)}' for number, _, paths in sessions if paths]


def _watches(gathered: Gathered, note: Callable[[int, str], object]) -> Texts:
    """Has each pair of a session and a path that it watches noted."""
    size = 0
    for source in gathered.sources(WATCHES):
        for piece in source:
            size += len(piece or b"")
            if size > WATCHES_BYTES_MAX:
                raise TooManyError("there are too many watches to tell them here; the four-letter words wchc and wchp can")
            at = 0
            while piece and at < len(piece):
                _, length, session_id = _WATCH.unpack_from(piece, at)
                at += _WATCH.size + length
                note(_signed(session_id), piece[at - length : at].decode(errors="backslashreplace"))
            yield None if piece is None else b""


def _entries(found: Mapping[str, list[object]]) -> Items:
    entries = iter(found.items())
    while some := list(islice(entries, ITEMS)):
        yield [f"{json.dumps(key)} : {json.dumps(values)}" for key, values in some]


def _signed(number: int) -> int:
    """As Java has 64 bits."""
    return number - (1 << 64) if number >> 63 else number


# ---- JSON


def _members(fields: Mapping[str, Any]) -> Texts:
    yield "".join(f"  {json.dumps(name)} : {json.dumps(value)},\n" for name, value in fields.items()).encode()


def _member(name: str, brackets: str, items: Items) -> Texts:
    """A list or a map, as its brackets say."""
    yield f'  "{name}" : {brackets[0]}'.encode()
    before = "\n    "
    for some in items:
        if some:
            yield (before + ",\n    ".join(some)).encode()
            before = ",\n    "
        else:
            yield None if some is None else b""
    yield f"\n  {brackets[1]},\n".encode()
