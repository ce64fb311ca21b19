"""A long list of children, read a page at a time.

    getChildren2 of a path, and before which place in the list      names, Stat, and the place before which the rest stands

The servers' lists are alike, so any of them may tell the next page.  It is read from its end: a child that is there all the time
is never missed (_core/tree/walk.pxd), and one that takes the place of another that goes is told again.  Only the last children of
the list can be, one for each that went; so these are remembered, and no others.

Rule: a page is asked for while the one before is being used.
Rule: a server that knows no pages tells the whole list as one."""

import struct
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Any, Self

from fastzk.client import values
from fastzk.client.caller import Caller
from fastzk.client.patience import Wait, admitted
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchFunction, WatchKind
from fastzk.data import ZnodeStat
from fastzk.defs import OpCode
from fastzk.errors import FastzkError, NoNodeError
lazy from fastzk.client.aio_calls import AsyncCalls

_GET_CHILDREN2 = int(OpCode.GET_CHILDREN2)
_PLACE = struct.Struct("!ii")  # before which, and how many
_END = -1
PAGE = 4096  # as many as a server tells at once
REMEMBERED_MAX = 16 * PAGE
_Page = tuple[Sequence[str], ZnodeStat, int]


class Pages:
    """A list that is being read: an iterator of pages, each the names of some children."""

    def __init__(self, client: Caller, path: str, watch: WatchFunction | None = None, timeout: float | None = None) -> None:
        """watch: called once when a child comes or goes after the first page, or the znode goes.  timeout: for each page."""
        self.timeout = timeout
        self._client = client
        self._path = client._checked_path(path)
        self._first: ZnodeStat | None = None
        self._last_names: set[str] = set()
        self.stat: ZnodeStat | None = None  # as of the last page
        self._before = _END  # of the page that is asked for
        self.asked: AsyncResult[_Page] | None = self._ask(_END, watch)  # None: there are no more

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Sequence[str]:
        """Raises what the read has failed with, and ClientTimeoutError."""
        if self.asked is None:
            raise StopIteration
        self.asked.get(timeout=self.timeout)
        return self.take()

    def patiently(self, wait: Wait) -> Iterator[Sequence[str]]:
        """The pages of a list that nobody watches; one that a quota of requests refuses is asked for again."""
        while self.asked is not None:
            self.asked = admitted(self.asked, self._ask, self._before, wait=wait)
            yield self.take()

    def take(self) -> Sequence[str]:
        """The names in the page that was asked for, which is there.  Raises what the read has failed with."""
        assert self.asked is not None
        names, stat, before = self.asked.get_nowait()
        self._before, self.asked = before, self._ask(before) if before else None
        if self._first is None:
            self._first = stat
        elif stat.czxid != self._first.czxid:
            raise NoNodeError(self._path)  # another one has taken its place
        self.stat = stat
        is_told_again = _gone(stat) != _gone(self._first) and not self._last_names.isdisjoint(names)
        fresh = [name for name in names if name not in self._last_names] if is_told_again else names
        if before and len(self._last_names) < REMEMBERED_MAX:
            self._last_names.update(names)
        return fresh

    def _ask(self, before: int, watch: WatchFunction | None = None) -> AsyncResult[_Page]:
        client = self._client
        body = values.path_flag(client.chroot, self._path, watch is not None) + _PLACE.pack(before, PAGE)
        kind = None if watch is None else WatchKind.CHILD
        return client._ask(_GET_CHILDREN2, body, self._path, _page_of, kind, watch).in_any_order()  # it is asked for ahead


async def names_awaited(calls: AsyncCalls, pages: Pages) -> AsyncIterator[str]:
    """All names, for asyncio."""
    while pages.asked is not None:
        await calls.result(pages.asked, pages.timeout)
        for name in pages.take():
            yield name


def _page_of(reply: Any, error: FastzkError | None) -> _Page:
    if error is not None:
        raise error
    names, stat, *before = reply
    return names, stat, before[0] if before else 0


def _gone(stat: ZnodeStat) -> int:
    """How many children have gone, as far as Stat tells: cversion counts those, too."""
    return (stat.cversion - stat.numChildren) & 0xFFFFFFFF
