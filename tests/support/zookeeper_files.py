"""ZooKeeper's data directories that were recorded once, their records, and what a replayed arena holds, in the same words."""

import json
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from zipfile import ZipFile

from fastzk._core.memory.arena import Arena
from fastzk.wire import jute
from support import _arena_fields as inside

RECORDED = Path(__file__).parents[1] / "unit" / "zookeeper-data"
FILE_HEADER = 16
_CONTAINER = 1 << 63
_TTL_MASK = (1 << 40) - 1


def unpacked(name: str, directory: Path) -> list[dict[str, Any]]:
    """Puts a recorded directory there; gives the lines that it must give: znodes, sessions, a summary."""
    with ZipFile(RECORDED / f"{name}.zip") as recorded:
        recorded.extractall(directory)
    return [json.loads(line) for line in (directory / "expected.jsonl").read_text().splitlines()]


def payloads(log: Path) -> Iterator[bytes]:
    """The records of a log that is whole."""
    data, at = log.read_bytes(), FILE_HEADER
    while at + 12 < len(data) and (size := struct.unpack_from(">i", data, at + 8)[0]):
        yield data[at + 12 : at + 12 + size]
        at += 13 + size


def lines(arena: Arena) -> list[dict[str, Any]]:
    """Its znodes and sessions as recorded ones are told: what clients see, sorted."""
    znodes: list[Any] = inside.znodes(arena)
    sessions: dict[Any, Any] = {session["session_id"]: session["timeout_ms"] for session in inside.sessions(arena)}
    found = [_znode(*znode) for znode in sorted(znodes)]
    return found + [{"session": number, "timeout": sessions[number]} for number in sorted(sessions)]


def _znode(
    path: bytes, czxid: int, mzxid: int, pzxid: int, ctime: int, mtime: int, owner: int,
    version: int, cversion: int, aversion: int, acl: bytes, data: bytes | None, children: int,
) -> dict[str, Any]:  # fmt: skip
    kind = "persistent" if owner == 0 else "container" if owner == _CONTAINER else "ttl" if owner >> 56 == 0xFF else "ephemeral"
    return {
        "znode": path.decode(),
        "dataLength": len(data or b""),
        "crc32": zlib.crc32(data or b""),
        "czxid": czxid,
        "mzxid": mzxid,
        "ctime": ctime,
        "mtime": mtime,
        "version": version,
        "cversion": 2 * cversion - children,
        "aversion": aversion,
        "ephemeralOwner": owner if kind == "ephemeral" else 0,
        "numChildren": children,
        "pzxid": pzxid,
        "acl": [[each.perms, each.id.scheme, each.id.id] for each in jute.ACLS.decode(acl, 0)[0]],
        "kind": kind,
    } | ({"ttl": owner & _TTL_MASK} if kind == "ttl" else {})
