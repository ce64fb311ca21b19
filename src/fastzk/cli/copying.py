"""What was read of a tree (reading.py), put somewhere else.

Ephemeral znodes belong to somebody's session, so they are not copied; nor is /zookeeper, which the servers keep.  Containers and
znodes with a time to live become plain ones: what removes them where they come from does not know of the copy.  Nor can a client
say with which number a znode's sequential children go on: tell_numbers() warns where that matters.

Rule: requests go out many at a time, parents first; servers do them in that order.  What a quota refuses is asked for again.
Rule: what an ACL closes is at no time open to others, neither the new data nor that from before.  A znode is made with its ACL in
one step.  To change both of one that is there takes three, and before each of them all answers to the one before have come:

    ACL     as it is, but who may not read any more later on does not now
    data    and the znodes below
    ACL     as it will be"""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import reduce
from itertools import islice
from operator import or_
from typing import Any, NamedTuple

import click

from fastzk import paths
from fastzk.cli.walking import LISTINGS_MAX, listed, paths_in
from fastzk.client import many
from fastzk.client.client import Client
from fastzk.client.patience import admitted, all_admitted, patiently
from fastzk.client.results import AsyncResult
from fastzk.client.values import checked_path
from fastzk.data import ACL, OPEN_ACL_UNSAFE, Id, ZnodeStat
from fastzk.defs import Perms
from fastzk.errors import FastzkError, NoAuthError, NodeExistsError, NoNodeError, NotEmptyError, ThrottledOpError

_KEPT_BY_SERVERS = "/zookeeper"
# An ephemeralOwner that is no session: of a container, and (its first byte) of what has a time to live.
_CONTAINER, _TTL = -(1 << 63), 0xFF
ANYONE = Id("world", "anyone")
CHANGES_TOLD_MAX = 10
_PARTS_MAX = 2  # that are being made at a time
_NUMBERED = re.compile(r"(?<![0-9])0[0-9]{9}$")  # the end of a sequential name; without the zero it is rather a time


class Copied(NamedTuple):
    """One znode on its way.  None stands for what is left as it is; of a new one that is no data, and an open ACL."""

    path: str  # relative: "/" is what was copied itself
    data: bytes | None = None
    acl: list[ACL] | None = None


class Changes:
    """What was done: how many copies, and which ones first."""

    def __init__(self, created: Sequence[str] = (), changed: Sequence[str] = (), deleted: Sequence[str] = ()) -> None:
        """Their paths."""
        done = {"created": created, "changed": changed, "deleted": deleted}
        self.counts = {name: len(paths) for name, paths in done.items()}
        self.first = [(name, path) for name, paths in done.items() for path in paths[:CHANGES_TOLD_MAX]][:CHANGES_TOLD_MAX]
        # By parent, the highest number of the sequential znodes among the created.
        self.numbers: dict[str, int] = {}
        for path in created:
            if path[-10:-9] == "0" and _NUMBERED.search(path):
                self._note(paths.parent_of(path), int(path[-10:]))

    def add(self, later: Changes) -> None:
        """What was done after that."""
        for name, count in later.counts.items():
            self.counts[name] += count
        self.first = [*self.first, *later.first][:CHANGES_TOLD_MAX]
        for parent, number in later.numbers.items():
            self._note(parent, number)

    def _note(self, parent: str, number: int) -> None:
        self.numbers[parent] = max(number, self.numbers.get(parent, 0))

    @property
    def count(self) -> int:
        """Of all kinds."""
        return sum(self.counts.values())


def placed(top: str, path: str) -> str:
    """Where a relative path is below a top."""
    return (top.rstrip("/") + path).rstrip("/") or "/"


def is_kept_by_servers(path: str) -> bool:
    """True for what is not copied, since each ensemble has its own."""
    return f"{path}/".startswith(f"{_KEPT_BY_SERVERS}/")


def batches(items: Iterable[Any]) -> Iterator[list[Any]]:
    """As many at a time as are asked for at once."""
    waiting = iter(items)
    while part := list(islice(waiting, LISTINGS_MAX)):
        yield part


def make_path(client: Client, path: str) -> None:
    """As ensure_path(), which asks for more at once than a low quota of requests allows."""
    try:
        client.ensure_path(path)
    except ThrottledOpError:
        if patiently(client.exists, path) is None:
            if path != "/":
                make_path(client, paths.parent_of(path))
            with suppress(NodeExistsError):
                patiently(client.create, path)


def copy(client: Client, top: str, parts: Iterable[Sequence[Copied]], is_mirror: bool = False) -> Changes:
    """Puts one part after the other, as put() does; nobody waits for one of them before the next is asked for, if all is new."""
    make_path(client, paths.parent_of(top))
    try:
        is_new = patiently(client.exists, top) is None
    except NoAuthError:
        is_new = False  # who may not read it may write it, perhaps
    changes = Changes()
    making: deque[_Making] = deque()
    for part in parts:
        if not is_new:
            changes.add(put(client, top, part, is_mirror))
            continue
        making.append(_Making(client, top, part))
        if len(making) == _PARTS_MAX:
            changes.add(making.popleft().finish(is_mirror))
    for each in making:
        changes.add(each.finish(is_mirror))
    return changes


class _Making:
    """New znodes below a top, from when they are asked for."""

    def __init__(self, client: Client, top: str, znodes: Sequence[Copied]) -> None:
        self._client, self._top, self._znodes = client, top, znodes
        self._paths = [checked_path(placed(top, each.path)) for each in znodes]
        new = [(path, each.data or b"", each.acl or OPEN_ACL_UNSAFE) for each, path in zip(znodes, self._paths, strict=True)]
        self._made = many.create(client, new)

    def finish(self, is_mirror: bool) -> Changes:
        """Waits until they are there; what somebody else was faster with gets what differs."""
        created, late = [], []
        for each, path, outcome in zip(self._znodes, self._paths, self._made, strict=True):
            if not isinstance(outcome, FastzkError):
                created.append(path)
            elif isinstance(outcome, NodeExistsError):
                late.append(each)
            else:
                raise outcome
        changes = Changes(created)
        if late:
            changes.add(put(self._client, self._top, late, is_mirror))
        return changes


def put(client: Client, top: str, znodes: Sequence[Copied], is_mirror: bool = False) -> Changes:
    """Makes znodes below a top, whose parents are there or come first; those that are there get what differs.

    Data opens nothing, but for a mirror: see _beside_data()."""
    wanted = [placed(top, each.path) for each in znodes]
    missing: list[Copied] = []
    closing: list[tuple[str, list[ACL]]] = []
    writing: list[tuple[str, bytes]] = []
    opening: list[tuple[str, list[ACL]]] = []
    for each, path, data, acl in zip(znodes, wanted, many.get(client, wanted), many.get_acls(client, wanted), strict=True):
        try:
            now = admitted(acl, client.get_acls_async, path).get()[0]
            if each.data is not None and each.data != _seen(admitted(data, client.get_async, path)):
                writing.append((path, each.data))
            later = each.acl if each.acl is None or is_mirror or each.data is None else _beside_data(each.acl, now)
            if later is not None and later != now:
                opening.append((path, later))
                if (between := _between(now, later)) != now:
                    closing.append((path, between))
        except NoNodeError:
            missing.append(each)
    _check(all_admitted(client.set_acls_async, closing))
    making = _Making(client, top, missing)
    _check(all_admitted(client.set_async, writing))
    made = making.finish(is_mirror)
    _check(all_admitted(client.set_acls_async, opening))
    changes = Changes(changed=list(dict.fromkeys(path for path, _ in [*writing, *opening])))
    changes.add(made)
    return changes


def tell_numbers(client: Client, changes: Changes) -> bool:
    """Warns of copies whose next sequential child would not come behind those that were copied; whether there are any."""
    behind = []
    for part in batches(changes.numbers):
        for parent, asked in stats_of(client, part):
            with suppress(NoAuthError):  # who may not read it cannot know
                # cversion counts children that came and that went, and the next number those that came.
                if (stat := asked.get()) and (stat.cversion + stat.numChildren) // 2 <= changes.numbers[parent]:
                    behind.append(parent)
    if behind:
        where = behind[0] + (f" and {len(behind) - 1} more" if len(behind) > 1 else "")
        click.echo(
            f"fastzk: sequence numbers are not copied: below {where} the next sequential znode gets a lower one than those that "
            "are there, or fails. Let such a queue run empty before anybody adds to the copy",
            err=True,
        )
    return bool(behind)


def drop(client: Client, tops: Sequence[str]) -> Changes:
    """Deletes znodes and all below them.  What is somebody's ephemeral one stays, and so does what it stands below."""
    doomed: list[str] = []
    level = [path for path in tops if not is_kept_by_servers(path)]
    while level:
        doomed += level
        lower = [path for part in batches(level) for path in paths_in(listed(client, part))]
        level = [path for path in lower if not is_kept_by_servers(path)]
    doomed.reverse()  # the deepest first
    return drop_each(client, doomed)


def drop_each(client: Client, doomed: Iterable[str]) -> Changes:
    """The same of znodes alone, children first."""
    changes = Changes()
    for part in batches(doomed):
        plain = [path for path, stat in stats_of(client, part) if (found := stat.get()) is not None and not is_ephemeral(found)]
        deleted = []
        for path, error in zip(plain, many.delete(client, plain), strict=True):
            if error is None:
                deleted.append(path)
            elif not isinstance(error, NoNodeError | NotEmptyError):
                raise error
        changes.add(Changes(deleted=deleted))
    return changes


def stats_of(client: Client, wanted: Sequence[str]) -> Iterator[tuple[str, AsyncResult[ZnodeStat | None]]]:
    """Each path, with what exists() says of it."""
    return zip(wanted, all_admitted(client.exists_async, [(path,) for path in wanted]), strict=True)


def is_ephemeral(stat: ZnodeStat) -> bool:
    """True for one that goes with a session."""
    return stat.ephemeralOwner not in (0, _CONTAINER) and (stat.ephemeralOwner >> 56) & 0xFF != _TTL


def _seen(data: AsyncResult[tuple[bytes, ZnodeStat]]) -> bytes | None:
    """Data, or None if we may not read it, but perhaps write.  Raises NoNodeError."""
    try:
        return data.get()[0]
    except NoAuthError:
        return None


def _beside_data(copied: list[ACL], now: list[ACL]) -> list[ACL]:
    """The ACL of a znode that gets a copy's data: the copy's if that takes a right from somebody, without new ones for all.

    Data that all may read needs none of that."""
    gained = _of_anyone(copied) & ~_of_anyone(now)
    if _allows_all(copied, now) or (gained and is_open(copied)):
        return now
    if not gained:
        return copied
    named = [entry._replace(perms=entry.perms & ~gained) if entry.id == ANYONE else entry for entry in copied]
    return [entry for entry in named if entry.perms] or now


def _of_anyone(acl: Sequence[ACL]) -> int:
    return reduce(or_, [entry.perms for entry in acl if entry.id == ANYONE], 0)


def is_open(acl: Sequence[ACL]) -> bool:
    """True when everybody may read."""
    return any(entry.id == ANYONE and entry.perms & Perms.READ for entry in acl)


def _allows_all(later: list[ACL], now: list[ACL]) -> bool:
    """True when everybody may do later what he may do now."""
    allowed: dict[Id, int] = {}
    for entry in later:
        hidden = f"{entry.id.id.partition(':')[0]}:x"  # as servers show a digest to who is no administrator of the znode
        for each in {entry.id, Id("digest", hidden) if entry.id.scheme == "digest" else entry.id}:
            allowed[each] = allowed.get(each, 0) | entry.perms
    return not any(entry.perms & ~(allowed.get(entry.id, 0) | allowed.get(ANYONE, 0)) for entry in now)


def _between(now: list[ACL], later: list[ACL]) -> list[ACL]:
    """The ACL of now without those readers who are none later."""
    readers = {entry.id for entry in later if entry.perms & Perms.READ}
    if ANYONE in readers:
        return now
    kept = [entry if entry.id in readers else entry._replace(perms=entry.perms & ~Perms.READ) for entry in now]
    return [entry for entry in kept if entry.perms] or later


def _check(results: Iterable[AsyncResult[Any]]) -> None:
    for result in results:
        result.get()
