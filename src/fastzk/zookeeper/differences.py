"""Where two trees differ, znode by znode: for people, once digests have said that they do.

Rule: what has changed in the second one since the first one ended is no difference, but for ACLs, whose changes leave no zxid.
Rule: /zookeeper is left out, as in ZooKeeper's digest: servers keep things there that are no writes."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from fastzk import paths
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.reads import answer
from fastzk.data import Id
from fastzk.defs import OpCode
from fastzk.wire import jute, records

_SUPER = jute.IDS.encode([Id("super", "")])
_OF_DATA = ("data", "mzxid", "mtime", "version", "dataLength")
_OF_CHILDREN = ("cversion", "numChildren", "pzxid")


class Difference(NamedTuple):
    """One znode, and by field what it has in the one tree and in the other; none if one of them has no such znode."""

    path: str
    fields: dict[str, tuple[Any, Any]]
    is_in_one: bool = True
    is_in_other: bool = True


def differences(one: Arena, other: Arena) -> Iterator[Difference]:
    """All, parents first.  one: no writer may be at it, nor at the other."""
    ends_zxid = one.applied_zxid
    waiting = ["/"]
    while waiting:
        path = waiting.pop()
        here, there = _znode(one, path), _znode(other, path)
        has_new_children = there["pzxid"] > ends_zxid
        if here != there:
            ignored = {"children", *(_OF_CHILDREN if has_new_children else ()), *(_OF_DATA if there["mzxid"] > ends_zxid else ())}
            fields = {name: (value, there[name]) for name, value in here.items() if value != there[name] and name not in ignored}
            if fields:
                yield Difference(path, fields)
        for name in sorted(here["children"] ^ there["children"]):
            if not has_new_children:
                yield Difference(paths.join(path, name), {}, name in here["children"], name in there["children"])
        both = here["children"] & there["children"]
        waiting += [paths.join(path, name) for name in sorted(both, reverse=True) if path != "/" or name != "zookeeper"]


def _znode(arena: Arena, path: str) -> dict[str, Any]:
    """All that can be read of one that is there."""
    data, stat = _read(arena, OpCode.GET_DATA, path)
    return {
        "data": data,
        "acl": _read(arena, OpCode.GET_ACL, path)[0],
        "children": frozenset(_read(arena, OpCode.GET_CHILDREN, path)),
        **stat._asdict(),
    }


def _read(arena: Arena, op: OpCode, path: str) -> Any:
    code, _, reply = answer(arena, op, path.encode(), _SUPER)
    assert not code, f"{path} is not there any more: {code}"
    return records.decode_reply(op, reply)
