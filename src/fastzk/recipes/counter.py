"""A number that many change at a time, and no change is lost.

    counter = Counter(client, "/app/visits")
    counter += 1
    counter.value

    /app/visits                           the number, as kazoo's counters have it
    /app/visits-__line__                  the changes of those who found others at it
                        /5f0c...__add__0000000004     "+1": to be made;  "=41": was made, when the number was 41

Nodes add whole numbers themselves, in one write.  What they cannot (a float, Curator's form, the first change), and all where
the servers are others or an upgrade is open, is done by the client:

Rule: the znode's version decides: a change is written only over the value that it was made from.
It is read anew for each: a znode that was made again, or restored, has the old one's versions with other values.
Rule: of those who come at the same time, one writes the sum of all changes, and what each of them has found, in one transaction.
So many changes take the time of one.  A change whose maker has died before is not made.
Rule: only a counter that all may write has a line: whoever may put a change there, or alter one, has it made by the others.
Rule: who has the nodes add looks at the line now and then, and joins it if somebody is there, who else would always be too late."""

import math
import struct
from collections.abc import Callable
from contextlib import suppress
from numbers import Integral
from typing import Any, Self, TypeVar, cast

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.patience import patiently
from fastzk.client.results import AsyncResult
from fastzk.client.values import path_or_chroot
from fastzk.data import ANYONE_ID_UNSAFE, ZnodeStat
from fastzk.defs import Perms
from fastzk.errors import (
    BadArgumentsError,
    BadVersionError,
    ConnectionLoss,
    NoAuthError,
    NoNodeError,
    SessionExpiredError,
    ThrottledOpError,
    UnimplementedError,
)
from fastzk.recipes.contenders import Place, number_of, numbered
from fastzk.recipes.waiting import News, Steps, wait_through
from fastzk.recipes.znodes import check_type, checked_client

Number = TypeVar("Number", int, float)  # for the annotations of users

_CURATOR = struct.Struct(">i")
_KIND = "__add__"
_SLIPS = numbered((_KIND,))
_TO_MAKE, _MADE = b"+", b"="
_PATIENCE_S = 0.5
_TOGETHER_MAX = 256  # changes in one transaction
_NUMBER_MAX = 10**18 - 1  # that nodes add, and add to
_LOOK_EVERY = 16  # changes that the nodes make, for one look at the line


def _has_slips(line: AsyncResult[ZnodeStat | None]) -> bool:
    line.wait()
    return line.value is not None and line.value.children_count > 0


class Counter[Number: (int, float)]:
    """A shared int, or float if the default is one (kazoo: Counter)."""

    def __init__(self, client: Client, path: str, default: Number = 0, support_curator: bool = False) -> None:
        """default: the value of a znode that is missing or empty; it is made with the first change.  support_curator: keep the
        number as Curator's SharedCount does, in four bytes."""
        check_type("default", default, int, float)
        if support_curator and not isinstance(default, int):
            raise TypeError("Curator's counters are whole numbers")
        self.client = checked_client(client)
        self.path = path
        self._line = f"{path_or_chroot(path)}-__line__"
        # numpy's numbers say more of themselves than the number.
        self._type: Callable[[Any], Number] = cast(Any, int if isinstance(default, Integral) else float)
        self.default: Number = self._type(default)
        # Before and after the last change that this object made.
        self.pre_value: Number | None = None
        self.post_value: Number | None = None
        self._is_curators = support_curator
        self._version: int | None = None  # that its own last write has left
        # Others change it, too, right now.
        self._is_contended = False
        # False when the ACL of others' changes does not allow it.
        self._makes_others = True
        # How many changes the nodes have made, and whether somebody was in the line at the last of them.
        self._added_count = 0
        self._is_awaited = False

    @property
    def value(self) -> Number:
        """The number now.  Raises ValueError when the znode holds something else."""
        try:
            return self._decode(self.client.get(self.path)[0])
        except NoNodeError:
            return self.default

    def add(self, amount: Number) -> Number:
        """Adds to the number and gives the sum.  Raises ValueError when the znode holds something else, or the sum does not fit;
        TypeError for a float when `default` is none."""
        return wait_through(self.add_steps(amount))

    def add_steps(self, amount: Number) -> Steps[Number]:
        """As add(), in steps."""
        amount = self._checked(amount)
        is_awaited, self._is_awaited = self._is_awaited, False
        before = None if is_awaited else self._make_alone(amount)
        while before is None:
            if not self._is_for_all():
                before = self._write(amount)
                continue
            place = Place(self.client, self._line, _KIND, (_KIND,), _TO_MAKE + repr(amount).encode())
            try:
                before = yield from self._wait_in_line(place, place.enter(None))
            except BaseException as error:
                if isinstance(error, NoAuthError) and not place.znode:  # the line is for others
                    before = self._write(amount)
                elif not place.znode:
                    place.abandon()  # it may be there all the same
                    raise
                elif not isinstance(error, ThrottledOpError) or (before := self._withdraw(place)) is None:
                    raise
            finally:
                if place.znode:
                    place.abandon()
        after = before + amount
        self.pre_value, self.post_value = before, after
        return after  # another thread may have set post_value since

    def __iadd__(self, amount: Number) -> Self:
        self.add(amount)
        return self

    def __isub__(self, amount: Number) -> Self:
        self.add(-self._checked(amount))  # numpy's unsigned numbers have no negative
        return self

    def _checked(self, amount: Number) -> Number:
        if type(amount) is not self._type:
            # The znode of a whole number with half a one in it would be no counter for anybody else.
            check_type("amount", amount, int, *([float] if self._type is float else []))
        return self._type(amount)

    def _make_alone(self, amount: Number) -> Number | None:
        """Makes one change without the line, and gives the number before; None when others were faster."""
        before = self._have_added(amount)
        if before is None and not self._is_contended:
            before = self._write(amount)
            if before is None:
                before = self._have_added(amount)  # those others may have given the znode its first number
        return before

    def _have_added(self, amount: Number) -> Number | None:
        """Has the nodes make one change, and gives the number before; None when they cannot."""
        if not isinstance(amount, int) or self._is_curators or max(abs(amount), abs(self.post_value or 0)) > _NUMBER_MAX:
            return None
        if not isinstance(self.client, Client) or not self.client._may_add:
            return None
        line = None if self._added_count % _LOOK_EVERY else self.client.exists_async(self._line)
        added = self.client._add(self.path, amount)
        try:
            after = added.get()
        except NoNodeError, BadArgumentsError, UnimplementedError:
            return None
        self._added_count += 1
        self._is_awaited = line is not None and _has_slips(line)
        return after - amount

    def _write(self, amount: Number) -> Number | None:
        """Writes one change, and gives the number before; None when others were faster."""
        before, version = self._read()
        # In the same round trip: one who is always faster would keep all others waiting.  First, since its path may be too long.
        line = self.client.exists_async(self._line)
        written = self.client.set_async(self.path, self._encode(before + amount), version)
        try:
            self._version = written.get().version
        except BadVersionError, NoNodeError:
            self._is_contended = True
            return None
        self._is_contended = _has_slips(line)
        return before

    def _is_for_all(self) -> bool:
        """Whether everybody may write the znode."""
        try:
            entries, _ = self.client.get_acls(self.path)
        except NoNodeError:
            return False
        return any(entry.id == ANYONE_ID_UNSAFE and entry.perms & Perms.WRITE for entry in entries)

    def _wait_in_line(self, place: Place, ahead: str | None) -> Steps[Number]:
        """Waits until a change is made, or makes it with all others; gives the number before."""
        if ahead is not None:
            with News() as news:
                # Where no news can come, and when the one who should do it sleeps, this one does it.
                if not self.client.is_calling_back and self._is_to_make(ahead, news):
                    yield news, _PATIENCE_S
            before = self._made(place)
            if before is not None:
                return before
        while (before := self._write_all(place)) is None:
            pass  # others were faster, so there is less to do
        return before

    def _is_to_make(self, slip: str, news: News) -> bool:
        """True when there will be news of it."""
        try:
            return self.client.get(slip, watch=news.at(self.client, slip))[0].startswith(_TO_MAKE)
        except NoNodeError, NoAuthError:
            return False

    def _made(self, place: Place) -> Number | None:
        """What a change has found, if it was made."""
        try:
            data, _ = self.client.get(place.path)
        except NoNodeError:
            why = "the session ended meanwhile, or somebody has removed its line"
            raise SessionExpiredError(f"nobody knows whether {self.path} was changed: {why}") from None
        return self._type(data[1:].decode()) if data.startswith(_MADE) else None

    def _withdraw(self, place: Place) -> Number | None:
        """Takes a change out of the line, since "refused" must mean "not made"; gives what it has found if that is too late."""
        try:
            with suppress(BadVersionError, NoNodeError):
                patiently(self.client._unchecked.delete, place.path, 0)
                return None
            return patiently(self._made, place)
        except ThrottledOpError as error:
            raise ConnectionLoss(f"nobody knows whether {self.path} was changed: a quota of requests allows no look") from error

    def _write_all(self, place: Place) -> Number | None:
        """Makes all changes that are to be made and fit; gives what that of this place has found, None if it was not made."""
        try:
            names = filter(_SLIPS.search, self.client.get_children(self._line))
        except NoNodeError:
            return self._made(place)
        slips = [paths.join(self._line, name) for name in sorted(names, key=number_of)]
        asked = [(slip, self.client.get_async(slip)) for slip in slips if self._makes_others or slip == place.path]
        total, version = self._read()
        found: dict[str, Number] = {}
        for slip, answer in asked:
            try:
                data, _ = answer.get()
                if data.startswith(_TO_MAKE) and len(found) < _TOGETHER_MAX:
                    after = total + self._type(data[1:].decode())
                    self._encode(after)
                    found[slip], total = total, after
            except NoNodeError, NoAuthError:
                continue  # its maker has died, or makes it himself
            except ValueError:
                if slip == place.path:
                    raise
        if found and self._commit(found, total, version) and place.path in found:
            return found[place.path]
        return self._made(place)

    def _commit(self, found: dict[str, Number], total: Number, version: int) -> bool:
        """Writes the sum, and what each change has found; False when others were faster."""
        transaction = self.client.transaction()
        transaction.set_data(self.path, self._encode(total), version)
        for slip, before in found.items():
            transaction.set_data(slip, _MADE + repr(before).encode(), 0)
        try:
            stat, *_ = transaction.commit(check=True)
        except BadVersionError, NoNodeError:
            return False
        except NoAuthError:
            if len(found) == 1:
                raise
            self._makes_others = False
            return False
        self._is_contended = len(found) > 1 or self._version != version
        self._version = stat.version
        return True

    def _read(self) -> tuple[Number, int]:
        try:
            data, stat = self.client.get(self.path)
        except NoNodeError:
            self.client.ensure_path(self.path)
            data, stat = self.client.get(self.path)
        return self._decode(data), stat.version

    def _decode(self, data: bytes) -> Number:
        if not data:
            return self.default
        try:
            return self._type(str(_CURATOR.unpack(data)[0]) if self._is_curators else data.decode("ascii"))
        except (ValueError, struct.error) as error:
            raise ValueError(f"{self.path} is no counter: it holds {data[:40]!r}") from error

    def _encode(self, value: Number) -> bytes:
        if isinstance(value, float) and not math.isfinite(value):
            raise ValueError(f"{self.path} would become {value}, in which all later changes are lost; it is left as it is")
        if not self._is_curators:
            return repr(value).encode()
        try:
            return _CURATOR.pack(value)
        except struct.error as error:
            raise ValueError(f"{value} does not fit into the four bytes that Curator's counters have") from error
