"""A tree that is to be copied, read part by part: each znode before what is below it, by name.

Rule: of a tree no more is held here than what is on its way, and the lists of those above it.
Rule: the tree may change meanwhile.  What has gone when it is looked at is left out; data never comes with another znode's ACL."""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache

import click

from fastzk.cli.connection import WHO
from fastzk.cli.copying import Copied, is_ephemeral, is_kept_by_servers
from fastzk.cli.walking import LISTINGS_MAX, listed, paths_in
from fastzk.client import many
from fastzk.client.client import Client
from fastzk.client.patience import patiently
from fastzk.data import ACL, ZnodeStat
from fastzk.errors import NoNodeError, ThrottledOpError

# So many znodes at a time are likely to have these bytes; at first they are few, since each may be large.
_PART_BYTES, _FIRST = 8 << 20, 64
_CHILDREN_MAX = 100_000  # in all lists that are asked for at a time, unless one alone is longer


def look(client: Client, top: str, wanted: Sequence[str]) -> list[Copied]:
    """Those that are there, of some paths at and below a top.  Raises click.ClickException for an ACL that is not shown whole."""
    return [found[0] for found in _Asked(client, top, wanted).answers() if found is not None]


def read(client: Client, top: str) -> Iterator[list[Copied]]:
    """A znode and all below it.  While the caller has a part, the next one is on its way.  Raises NoNodeError, and as look().

    So a tree of some hundred znodes is known as a whole before anything is done with it."""
    if patiently(client.exists, top) is None:
        raise NoNodeError(top)
    # The next one is the last: paths, and between them znodes that were read with others before them.
    waiting: list[str | Copied] = [top]
    most = _FIRST
    ready: list[Copied] = []
    size = 0
    part = _Part(client, top, waiting, most)
    while part.items:
        found = part.read()
        first = _read_in(found)
        ready += first
        size += part.size
        waiting += reversed(found[len(first) :])
        most = min(LISTINGS_MAX, 2 * most, max(1, _PART_BYTES * most // (part.size + 1)))
        part = _Part(client, top, waiting, most)
        if len(ready) >= LISTINGS_MAX or size >= _PART_BYTES:
            yield ready
            ready, size = [], 0
    if ready:
        yield ready


class _Asked:
    """Some znodes at and below a top, from when they are asked for."""

    def __init__(self, client: Client, top: str, wanted: Sequence[str]) -> None:
        self._client, self._above, self._wanted = client, len(top.rstrip("/")), wanted
        self._data, self._acls = many.get(client, wanted), many.get_acls(client, wanted)

    def answers(self) -> Iterator[tuple[Copied, int] | None]:
        """For each what it is, and the number of its children; None for one that has gone, or belongs to a session."""
        for path, data, acl in zip(self._wanted, self._data, self._acls, strict=True):
            try:
                try:
                    (value, stat), (entries, after) = data.get(), acl.get()
                except ThrottledOpError:
                    (value, stat), (entries, after) = self._alone(path)
                while (stat.czxid, stat.version, stat.aversion) != (after.czxid, after.version, after.aversion):
                    # It has changed in between: this may be a secret from before, and the ACL of what took its place.
                    (value, stat), (entries, after) = self._alone(path)
            except NoNodeError:
                yield None
                continue
            if stat.ephemeralOwner and is_ephemeral(stat):
                yield None
                continue
            if _is_hidden(tuple(entries)):
                raise click.ClickException(f"the servers hide the ACL of {path}, so a copy would be nobody's; {WHO}")
            yield Copied(path[self._above :] or "/", value, entries), stat.numChildren

    def _alone(self, path: str) -> tuple[tuple[bytes, ZnodeStat], tuple[list[ACL], ZnodeStat]]:
        return patiently(self._client.get, path), patiently(self._client.get_acls, path)


class _Part:
    """What is read at a time."""

    def __init__(self, client: Client, top: str, waiting: list[str | Copied], most: int) -> None:
        """Takes so many paths off what waits, with what stands between them, and asks for them."""
        self._client = client
        self.items: list[str | Copied] = []
        wanted: list[str] = []
        while waiting and len(wanted) < most:
            item = waiting.pop()
            self.items.append(item)
            if isinstance(item, str):
                wanted.append(item)
        self._asked = _Asked(client, top, wanted)
        # Of all data, once they are read.
        self.size = 0

    def read(self) -> list[str | Copied]:
        """The same in their order, each with the paths below it behind it."""
        answers = self._asked.answers()
        found: list[str | Copied] = []
        parents: dict[str, int] = {}  # and where their children are to stand
        children = 0
        for item in self.items:
            if not isinstance(item, str):
                found.append(item)
            elif (answer := next(answers)) is not None:
                znode, child_count = answer
                if child_count and children and children + child_count > _CHILDREN_MAX:
                    found.append(item)  # it is read once more when those before it are done
                    continue
                found.append(znode)
                self.size += len(znode.data or b"")
                if child_count and not is_kept_by_servers(item):
                    children += child_count
                    parents[item] = len(found)
        whole: list[str | Copied] = []
        done = 0
        for parent, names in listed(self._client, list(parents)):
            whole += found[done : parents[parent]]
            done = parents[parent]
            whole += [path for path in paths_in([(parent, names)]) if parent != "/" or not is_kept_by_servers(path)]
        return whole + found[done:]


def _read_in(items: Iterable[str | Copied]) -> list[Copied]:
    """Those before the first path."""
    ready = []
    for item in items:
        if isinstance(item, str):
            break
        ready.append(item)
    return ready


@lru_cache  # most znodes of a tree have one of a few ACLs
def _is_hidden(acl: tuple[ACL, ...]) -> bool:
    """True for one that shows somebody's name without the hash of his password."""
    return any(entry.id.scheme == "digest" and entry.id.id.endswith(":x") for entry in acl)
