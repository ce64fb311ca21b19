"""The calls that look: exists, get, get_children and their kin, several of them in one request, and sync.

Rule: each has a twin _async, which gives an AsyncResult at once; the plain one is the twin and a wait.
Rule: a linearizable read sees all that anybody was told is done before the read was asked for; it costs a sync, which a
quorum confirms, and no message more.  Another sees no less than this client has seen before."""

from collections.abc import Iterator
from itertools import chain
from typing import Any, Literal, overload

from fastzk.client import values
from fastzk.client.caller import Caller
from fastzk.client.pages import Pages
from fastzk.client.results import AsyncResult
from fastzk.client.transaction import MultiReadRequest
from fastzk.client.watches import WatchFunction, WatchKind
from fastzk.data import ACL, ZnodeStat
from fastzk.defs import OpCode
from fastzk.errors import AnswerLostError, FastzkError
from fastzk.wire import records

# An enumeration's members take longer to look up than a call has time.
_EXISTS, _GET_DATA, _GET_CHILDREN = int(OpCode.EXISTS), int(OpCode.GET_DATA), int(OpCode.GET_CHILDREN)
_GET_ACL = int(OpCode.GET_ACL)
_DATA, _CHILD = WatchKind.DATA, WatchKind.CHILD


class Reads(Caller):
    """Of a Client."""

    def exists(
        self, path: str, watch: WatchFunction | None = None, linearizable: bool | None = None, *, timeout: float | None = None
    ) -> ZnodeStat | None:
        """A znode's Stat, or None.  watch: called once when it comes, changes or goes."""
        if watch is not None or timeout is not None or self._is_linearizable(linearizable):
            return self.exists_async(path, watch, linearizable).get(timeout=timeout)
        path = self._checked_path(path)
        return self._get(_EXISTS, values.path_flag(self.chroot, path, False), path, values.none_if_missing)

    def exists_async(
        self, path: str, watch: WatchFunction | None = None, linearizable: bool | None = None
    ) -> AsyncResult[ZnodeStat | None]:
        """As exists()."""
        path = self._checked_path(path)
        if not self._is_linearizable(linearizable):
            body = values.path_flag(self.chroot, path, watch is not None)
            return self._ask(_EXISTS, body, path, values.none_if_missing, _DATA, watch)
        request = records.Exists(self._full(path), watch is not None)
        return self._read(request, path, values.none_if_missing, linearizable, _DATA, watch)

    def get(
        self, path: str, watch: WatchFunction | None = None, linearizable: bool | None = None, *, timeout: float | None = None
    ) -> tuple[bytes, ZnodeStat]:
        """A znode's data (null reads as empty) and Stat.  watch: called once when it changes or goes.

        Raises NoNodeError."""
        if watch is not None or timeout is not None or self._is_linearizable(linearizable):
            return self.get_async(path, watch, linearizable).get(timeout=timeout)
        path = self._checked_path(path)
        return self._get(_GET_DATA, values.path_flag(self.chroot, path, False), path, values.data_and_stat)

    def get_async(
        self, path: str, watch: WatchFunction | None = None, linearizable: bool | None = None
    ) -> AsyncResult[tuple[bytes, ZnodeStat]]:
        """As get()."""
        path = self._checked_path(path)
        if not self._is_linearizable(linearizable):
            body = values.path_flag(self.chroot, path, watch is not None)
            return self._ask(_GET_DATA, body, path, values.data_and_stat, _DATA, watch)
        request = records.GetData(self._full(path), watch is not None)
        return self._read(request, path, values.data_and_stat, linearizable, _DATA, watch)

    @overload
    def get_children(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        include_data: Literal[False] = ...,
        linearizable: bool | None = ...,
        *,
        timeout: float | None = ...,
    ) -> list[str]: ...
    @overload
    def get_children(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        *,
        include_data: Literal[True],
        linearizable: bool | None = ...,
        timeout: float | None = ...,
    ) -> tuple[list[str], ZnodeStat]: ...
    def get_children(
        self,
        path: str,
        watch: WatchFunction | None = None,
        include_data: bool = False,
        linearizable: bool | None = None,
        *,
        timeout: float | None = None,
    ) -> Any:
        """The names of a znode's children in no order, with include_data these and its ZnodeStat.

        watch: called once when a child comes or goes, or the znode goes.  A list that is longer than an answer may be is read as
        iter_children() does it.  Raises NoNodeError."""
        result: AsyncResult[Any] = self.get_children_async(
            path,
            watch,
            include_data=include_data,  # type: ignore[call-overload]
            linearizable=linearizable,
        )
        try:
            return result.get(timeout=timeout)
        except AnswerLostError:
            pages = Pages(self, path, watch, timeout)
            names = list(dict.fromkeys(chain.from_iterable(pages)))
            return (names, pages.stat) if include_data else names

    @overload
    def get_children_async(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        include_data: Literal[False] = ...,
        linearizable: bool | None = ...,
    ) -> AsyncResult[list[str]]: ...
    @overload
    def get_children_async(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        *,
        include_data: Literal[True],
        linearizable: bool | None = ...,
    ) -> AsyncResult[tuple[list[str], ZnodeStat]]: ...
    def get_children_async(
        self,
        path: str,
        watch: WatchFunction | None = None,
        include_data: bool = False,
        linearizable: bool | None = None,
    ) -> AsyncResult[Any]:
        """As get_children(), but that it fails with AnswerLostError when the list is more than a server sends at once."""
        path = self._checked_path(path)
        if not include_data and not self._is_linearizable(linearizable):
            body = values.path_flag(self.chroot, path, watch is not None)
            return self._ask(_GET_CHILDREN, body, path, values.children_of, _CHILD, watch)
        cls = records.GetChildren2 if include_data else records.GetChildren
        finish = values.children_and_stat if include_data else values.children_of
        return self._read(cls(self._full(path), watch is not None), path, finish, linearizable, _CHILD, watch)

    def iter_children(self, path: str, linearizable: bool | None = None, *, timeout: float | None = None) -> Iterator[str]:
        """The names of a znode's children one after the other, for very many: they are read some thousand at a time.

        Who is there all the time is among them, once (unless tens of thousands go meanwhile); who comes or goes may be.
        timeout: for each answer.  Raises NoNodeError."""
        if self._is_linearizable(linearizable):
            self.sync(path, timeout=timeout)
        return chain.from_iterable(Pages(self, path, timeout=timeout))

    def get_all_children_number(self, path: str, linearizable: bool | None = None, *, timeout: float | None = None) -> int:
        """How many znodes there are below one.  Raises NoNodeError."""
        return self.get_all_children_number_async(path, linearizable).get(timeout=timeout)

    def get_all_children_number_async(self, path: str, linearizable: bool | None = None) -> AsyncResult[int]:
        """As get_all_children_number()."""
        path = self._checked_path(path)
        return self._read(records.GetAllChildrenNumber(self._full(path)), path, values.value_of, linearizable)

    def get_acls(self, path: str, *, timeout: float | None = None) -> tuple[list[ACL], ZnodeStat]:
        """A znode's ACL and Stat.  Raises NoNodeError."""
        return self.get_acls_async(path).get(timeout=timeout)

    def get_acls_async(self, path: str) -> AsyncResult[tuple[list[ACL], ZnodeStat]]:
        """As get_acls()."""
        path = self._checked_path(path)
        if not self.linearizable:
            return self._ask(_GET_ACL, values.path_flag(self.chroot, path, None), path, values.acls_and_stat)
        return self._read(records.GetAcl(self._full(path)), path, values.acls_and_stat, None)

    def get_ephemerals(self, path: str = "/", linearizable: bool | None = None, *, timeout: float | None = None) -> list[str]:
        """The paths of this session's ephemeral znodes that begin with a path."""
        return self.get_ephemerals_async(path, linearizable).get(timeout=timeout)

    def get_ephemerals_async(self, path: str = "/", linearizable: bool | None = None) -> AsyncResult[list[str]]:
        """As get_ephemerals()."""
        path = self._checked_path(path)
        inside = self.chroot + "/"

        def finish(reply: Any, error: FastzkError | None) -> list[str]:
            # The server looks at how a path begins, and /app-2 begins as /app does.
            return [
                self._short(found) for found in values.value_of(reply, error) if found.startswith(inside) or found == self.chroot
            ]

        return self._read(records.GetEphemerals(self._full(path)), path, finish, linearizable)

    def multi_read(self, linearizable: bool | None = None) -> MultiReadRequest:
        """Several reads that are answered together; see MultiReadRequest."""
        return MultiReadRequest(self, linearizable)

    def sync(self, path: str, *, timeout: float | None = None) -> str:
        """Waits until the server in use has all that was written before, and gives the path."""
        return self.sync_async(path).get(timeout=timeout)

    def sync_async(self, path: str) -> AsyncResult[str]:
        """As sync()."""
        path = self._checked_path(path)

        def finish(reply: Any, error: FastzkError | None) -> str:
            return self._short(values.value_of(reply, error))

        return self._call(records.Sync(self._full(path)), path, finish)
