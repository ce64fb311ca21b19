"""The line of those who want the same thing: a sequential znode for each below one path; the lowest number is first.

    /path/5f0c...__lock__0000000004     first: it has the lock
          a1e2...__lock__0000000005     watches ...04
          77b9...__rlock__0000000006    watches ...05

The names are kazoo's, so that its contenders stand in the same line.

Rule: a place watches only the nearest one that is before it and in its way, so that one who leaves wakes one and not all.
Rule: who comes next must know that all before him have gone, and not only the one he has watched, who may have given up or died
while others were still before him.  So he lists all; but in a long line the holder tells it: in the transaction in which he leaves
he also makes and deletes a znode that the next one watches, too, and that nobody ever sees.

    /path/a1e2...__lock__0000000005-was-first

Who does not hear of it lists all: the holder was kazoo's or has died, or it was one who waited that has left.
Rule: who gives up leaves, though no server can be reached now: a place without its owner holds up all behind it.
Rule: who knows that others wait for him leaves and goes on, so that what he does next, which is often to line up again, is on disk
together with his leaving.  Who knows of nobody waits until he has left: then the place is free for all who ask.
Rule: while a quota keeps a client from leaving a line, it takes no other place there: else they come faster than they go.
Rule: a place has a name that no other has.  So it is found again when the answer to its making was lost."""

import re
from bisect import bisect_left
from collections.abc import Sequence
from operator import itemgetter
from typing import Any
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.transaction import fault_of
from fastzk.errors import NoNodeError, ThrottledOpError
from fastzk.recipes.away import PASSING, again_after
from fastzk.recipes.holding import Hold, LossListener
from fastzk.recipes.waiting import News
from fastzk.recipes.znodes import delete_later, delete_surely, owes_deletes

_SIGN = "-was-first"
_DIGITS = itemgetter(slice(-10, None))  # of a name: they sort as its number does
_SHORT = 32  # to list so many costs no more than to be told


class Place:
    """One place in a line, taken once.

    Times are the seconds that are left for the call, None: no limit.  Beyond them ClientTimeoutError is raised."""

    def __init__(self, client: Client, path: str, kind: str, in_the_way: Sequence[str], data: bytes) -> None:
        """kind: what the znode's name has before its number; in_the_way: the kinds that are to be waited for."""
        self._client = client
        self._path = path
        self._name = uuid4().hex + kind
        self._data = data
        self._in_the_way = numbered(in_the_way)
        # All who are before it are in its way; so when it is the first, there is nobody before it at all.
        self._is_exclusive = kind in in_the_way
        # The znode's name, once it is there; the zxid that made it, and the session that it lives as long as.
        self.znode = ""
        self.token = 0
        self.session_id = 0
        # It was asked for, and no quota has refused that.
        self._may_be_there = False
        # Others were behind it, in whose way it is, when last looked at; it was the first then; and there were so many in all.
        self._is_awaited = False
        self._is_first = False
        self._count = 0
        # The one that is waited for.
        self._before = ""

    def enter(self, timeout_s: float | None) -> str | None:
        """Takes the place; gives the path of the one to wait for, None when this one is first.

        After a ThrottledOpError it may be called again, and keeps the place if it has got one."""
        if self.znode:
            return self._nearest(self._client.get_children_async(self._path).get(timeout=timeout_s))
        if owes_deletes(self._client, self._path):
            raise ThrottledOpError(self._path)
        try:
            return self._enter(timeout_s)
        except NoNodeError:
            self._client.ensure_path_async(self._path).get(timeout=timeout_s)
            return self._enter(timeout_s)

    def _enter(self, timeout_s: float | None) -> str | None:
        self.znode, self._may_be_there = "", True
        # One round trip: the server lists what there is once the place is taken.
        created = self._client.create_async(
            paths.join(self._path, self._name), self._data, ephemeral=True, sequence=True, include_data=True
        )
        listed = self._client.get_children_async(self._path)
        try:
            path, stat = created.get(timeout=timeout_s)
        except ThrottledOpError:
            self._may_be_there = False
            raise
        self.znode = path.rpartition("/")[2]
        assert stat.owner_session_id is not None, "it is ephemeral"
        self.token, self.session_id = stat.czxid, stat.owner_session_id
        return self._nearest(listed.get(timeout=timeout_s))

    def look(self, news: News, timeout_s: float | None) -> str | None:
        """The path of the one to wait for now, None when this place is first.  Raises NoNodeError when it is no more."""
        if self._before.rpartition("/")[2] + _SIGN in news.made:
            asked = [self._client.exists_async(path) for path in (self._before, self.path, self._path)]
            before, own, line = (answer.get(timeout=timeout_s) for answer in asked)
            if before is None:  # else this is another server, which is behind the one that has told it
                if own is None or line is None:
                    raise NoNodeError(self.path)
                self._is_first, self._count = True, line.numChildren
                self._is_awaited = self._is_exclusive and line.numChildren > 1
                return None
        return self._nearest(self._client.get_children_async(self._path).get(timeout=timeout_s))

    def watch(self, path: str, news: News, timeout_s: float | None) -> bool:
        """Has news come when the one at a path leaves; False when it has left."""
        self._before = path
        if self._count > _SHORT:
            self._client.exists_async(path + _SIGN, watch=news.at(self._client, path + _SIGN))
        try:
            self._client.get_async(path, watch=news.at(self._client, path)).get(timeout=timeout_s)
        except NoNodeError:
            return False
        return True

    def hold(self, name: str, listener: LossListener) -> Hold:
        """As the first one: what the place stands for is ours from now on.  listener: told when it is lost."""
        return Hold(self._client, name, self.path, self.token, self.session_id, listener)

    @property
    def path(self) -> str:
        """Of the znode, once it is there."""
        return paths.join(self._path, self.znode)

    def leave(self) -> None:
        """Gives the place up.  When nobody waits for it, it is free when this returns."""
        if not self._is_awaited:
            delete_surely(self._client, self.path)
        elif self._is_first and self._is_exclusive and self._count > _SHORT:
            self._hand_over()
        else:
            delete_later(self._client, self.path)

    def _hand_over(self) -> None:
        """Leaves, and tells the next one that all before him have gone."""
        sign = self.path + _SIGN
        leaving = self._client.transaction()
        leaving.create(sign)
        leaving.delete(sign)
        leaving.delete(self.path)

        def on_tried(tried: AsyncResult[list[Any]]) -> None:
            if tried.value is None or fault_of(tried.value) is not None:
                delete_later(self._client, self.path)

        leaving.commit_async().rawlink(on_tried)

    def abandon(self) -> None:
        """The same without waiting, and also when nobody knows whether the place was taken: done as soon as it can be."""
        if self.znode:
            delete_later(self._client, self.path)
        elif self._may_be_there:
            # A server that is behind would not see what was made a moment ago, hence linearizable.
            self._client.get_children_async(self._path, linearizable=True).rawlink(self._on_listed)

    def _on_listed(self, listed: AsyncResult[list[str]]) -> None:
        if isinstance(listed.exception, PASSING):
            again_after(listed.exception, self._client, self.abandon)
        for name in listed.value or ():
            if name.startswith(self._name):
                delete_later(self._client, paths.join(self._path, name))

    def _nearest(self, names: list[str]) -> str | None:
        if self.znode not in names:
            raise NoNodeError(self.path)
        own = _DIGITS(self.znode)
        # Whoever is in the way of this place would wait for it, if he came later.
        others = sorted(filter(self._in_the_way.search, names), key=_DIGITS)
        before = bisect_left(others, own, key=_DIGITS)
        self._is_awaited = bool(others) and _DIGITS(others[-1]) > own
        self._is_first, self._count = not before, len(names)
        return paths.join(self._path, others[before - 1]) if before else None


def numbered(kinds: Sequence[str]) -> re.Pattern[str]:
    """Finds the names of places of these kinds."""
    return re.compile(f"(?:{'|'.join(map(re.escape, kinds))})[0-9]{{10}}$")


def number_of(name: str) -> int:
    """The number at the end of a place's name."""
    return int(name[-10:])
