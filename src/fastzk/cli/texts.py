"""Znodes' data, Stats and ACLs as text and as JSON, and back.

ACL     scheme:id:perms,...      as zkCli has it; perms are letters of `cdrwa`, or none
        x509:"CN=me,O=we":r      an id with a comma, or a quote before it, is a string of JSON
data    text if it is UTF-8, else {"base64": "..."}"""

import base64
import binascii
import json
import re
import sys
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from json.encoder import encode_basestring, encode_basestring_ascii
from typing import Any

import click

from fastzk.data import ACL, Id, WatchedEvent, ZnodeStat
from fastzk.defs import EventType, Perms
lazy from fastzk._core.tree.acl import cleaned
lazy from fastzk.wire.jute import ACLS

IDS = "there are world:anyone, digest:USER:HASH, sasl:NAME, x509:CN=NAME, ip:ADDRESS and ip:ADDRESS/BITS"
# The shortest id behind which an entry can end.  It may have commas: exports were written so.
_ENTRY = re.compile(
    r"""\s*(?P<scheme>[^\s:,"]+):(?:(?P<quoted>"(?:\\.|[^"\\])*+")|(?P<id>(?!").*?)):(?P<perms>[cdrwa]*)\s*(?=,|$)""", re.DOTALL
)
# Somebody has left out what ends an entry, so that its id would take the next one in.
_STARTS_ENTRY = re.compile(r",\s*(?:world|auth|digest|ip|sasl|x509|super):")
_PERMS = {"c": Perms.CREATE, "d": Perms.DELETE, "r": Perms.READ, "w": Perms.WRITE, "a": Perms.ADMIN}


def json_line(value: Any) -> str:
    """A value for programs, on one line.  It is UTF-8, or ASCII where output is of another encoding."""
    return json.dumps(value, ensure_ascii=_is_ascii())


def text_encoder() -> Callable[[str], str]:
    """What json_line() does with text, for very many."""
    return encode_basestring_ascii if _is_ascii() else encode_basestring


def _is_ascii() -> bool:
    return sys.stdout is None or sys.stdout.encoding.lower() not in ("utf-8", "utf8")


def text_of_stat(stat: ZnodeStat) -> str:
    """As zkCli prints it, with times that sort."""

    def time_of(milliseconds: int) -> str:
        return datetime.fromtimestamp(milliseconds / 1000, UTC).isoformat(timespec="milliseconds")

    rows = [
        ("cZxid", hex(stat.czxid)),
        ("ctime", time_of(stat.ctime)),
        ("mZxid", hex(stat.mzxid)),
        ("mtime", time_of(stat.mtime)),
        ("pZxid", hex(stat.pzxid)),
        ("cversion", stat.cversion),
        ("dataVersion", stat.version),
        ("aclVersion", stat.aversion),
        ("ephemeralOwner", hex(stat.ephemeralOwner)),
        ("dataLength", stat.dataLength),
        ("numChildren", stat.numChildren),
    ]
    return "\n".join(f"{name} = {value}" for name, value in rows)


def json_of_stat(stat: ZnodeStat) -> dict[str, int]:
    """Its fields by name."""
    return dict(stat._asdict())


def json_of_data(data: bytes) -> str | dict[str, str]:
    """Text, or base64 where it is none."""
    try:
        return data.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(data).decode()}


def hex_dump(data: bytes) -> str:
    """Sixteen bytes a line: where, in hex, and those that can be printed."""
    rows = []
    for at in range(0, len(data), 16):
        part = data[at : at + 16]
        rows.append(f"{at:08x}  {part.hex(' '):47}  {''.join(chr(each) if 32 <= each < 127 else '.' for each in part)}")
    return "\n".join(rows)


def _text_of_id(name: str) -> str:
    return json.dumps(name, ensure_ascii=False) if "," in name or name.startswith('"') else name


def data_of_json(value: Any) -> bytes:
    """The reverse.  Raises ValueError."""
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, dict) and isinstance(value.get("base64"), str):
        try:
            return base64.b64decode(value["base64"], validate=True)
        except binascii.Error as error:
            raise ValueError(f"no base64: {error}") from error
    raise ValueError(f'data is text or {{"base64": "..."}}, not {json.dumps(value):.60}')


def text_of_acl(acls: Sequence[ACL]) -> str:
    """As acl_of() takes it."""
    return ",".join(
        f"{acl.id.scheme}:{_text_of_id(acl.id.id)}:{''.join(letter for letter, perm in _PERMS.items() if acl.perms & perm)}"
        for acl in acls
    )


def acl_of(text: str) -> list[ACL]:
    """The entries of an ACL.  Raises click.BadParameter, and ValueError for half a character."""
    text.encode()
    found = []
    at = 0
    while at == 0 or text.startswith(",", at - 1):
        entry = _ENTRY.match(text, at)
        if entry is None or _STARTS_ENTRY.search(entry["id"] or ""):
            raise click.BadParameter(f"{text[at:]!r} is not scheme:id:perms, as in world:anyone:cdrwa")
        try:
            name = json.loads(entry["quoted"]) if entry["quoted"] else entry["id"]
        except ValueError as error:
            raise click.BadParameter(f"{entry['quoted']} is no string of JSON: {error}") from error
        found.append(ACL(sum(int(_PERMS[letter]) for letter in set(entry["perms"])), Id(entry["scheme"], name)))
        at = entry.end() + 1
    return found


def is_valid_id(named: Id) -> bool:
    """Whether fastzk's nodes take it in an ACL."""
    return cleaned(ACLS.encode([ACL(int(Perms.READ), named)])) is not None


def text_of_event(event: WatchedEvent) -> str:
    """One line."""
    return " ".join(json_of_event(event).values())


def json_of_event(event: WatchedEvent) -> dict[str, str]:
    """The same by name.  Of the end of a session, which ends its watches, the type is the reason."""
    kind = event.state.name if event.type is EventType.NONE else event.type.name
    return {"time": datetime.now(UTC).isoformat(timespec="milliseconds"), "type": kind, "path": event.path}
