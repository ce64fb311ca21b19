"""What the groups of calls have in common: how one is checked, encoded, handed to the Driver and waited for.

    Caller <-- Reads, Writes, Identities, PersistentWatches, Ensemble <-- Client

Rule: paths that a user names are the user's; the chroot is put in front in _full(), and taken off results with _short()."""

import os
from collections.abc import Callable, Sequence
from typing import Any

from fastzk.client import values
from fastzk.client._caller_io import FORKED
from fastzk.client.call import Call
from fastzk.client.driver import Driver
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchFunction, WatchKind
from fastzk.data import ACL
from fastzk.defs import WatcherType
from fastzk.errors import ConnectionClosedError, FastzkError, ForkedError
from fastzk.wire import records


class Caller:
    """A client as its calls see it."""

    def __init__(self, chroot: str, default_acl: Sequence[ACL], linearizable: bool) -> None:
        self.chroot = chroot
        self.default_acl = default_acl
        self.linearizable = linearizable
        self._checked_path = values.path_or_chroot if chroot else values.checked_path
        self._pid = os.getpid()
        # None when stopped.
        self._driver: Driver | None = None

    def _check_process(self) -> None:
        if os.getpid() != self._pid:
            raise ForkedError(FORKED)

    def _note_ephemeral(self) -> None:
        if (driver := self._driver) is not None:
            driver.may_have_ephemerals = True

    def _result[T](self, path: str | None, finish: values.Finish[T] | None = None) -> AsyncResult[T]:
        """One that is completed by steps of the client's own."""
        driver = self._driver
        return AsyncResult(driver.callbacks.put if driver is not None else _no_dispatch, finish, path)

    def _call[T](
        self,
        request: Any,
        path: str | None,
        finish: values.Finish[T] | None = None,
        watch: WatchKind | None = None,
        function: WatchFunction | None = None,
        removes: WatcherType | None = None,
        before: Call | None = None,
    ) -> AsyncResult[T]:
        """Sends a request whose paths are full ones; path is the user's.  before: what leaves just before it."""
        return self._ask(request.op, values.encode_request(request), path, finish, watch, function, removes, before)

    def _ask[T](
        self,
        op: int,
        body: bytes,
        path: str | None,
        finish: values.Finish[T] | None = None,
        watch: WatchKind | None = None,
        function: WatchFunction | None = None,
        removes: WatcherType | None = None,
        before: Call | None = None,
    ) -> AsyncResult[T]:
        """As _call(), with the request encoded."""
        if function is not None:
            values.check_watch(function)
        driver = self._driver
        if driver is not None:
            return driver.lane.ask(op, body, path, finish, watch, function, removes, before)
        self._check_process()
        result: AsyncResult[T] = self._result(path, finish)
        result.complete(None, ConnectionClosedError("the client is not started"))
        return result

    def _asking(self) -> Callable[..., AsyncResult[Any]]:
        """_ask(), for very many."""
        return self._ask if self._driver is None else self._driver.lane.ask

    def _get[T](self, op: int, body: bytes, path: str, finish: values.Finish[T]) -> T:
        """As _ask() and get(), by this thread alone where that can be."""
        driver = self._driver
        if driver is None:
            return self._ask(op, body, path, finish).get()
        return driver.lane.get(op, body, path, finish)

    def _read[T](
        self,
        request: Any,
        path: str | None,
        finish: values.Finish[T],
        linearizable: bool | None,
        watch: WatchKind | None = None,
        function: WatchFunction | None = None,
    ) -> AsyncResult[T]:
        """Sends a read, behind a sync in the same message if it is to be linearizable (None: as the client is)."""
        if not self._is_linearizable(linearizable):
            return self._call(request, path, finish, watch, function)
        synced: AsyncResult[Any] = self._result(path)

        def finish_if_synced(reply: Any, error: FastzkError | None) -> T:
            # Answers come in order, so this one is there.
            if synced.exception is not None:
                raise synced.exception
            return finish(reply, error)

        sync = records.Sync(self.chroot or "/")
        before = Call(sync.op, records.encode_request(sync), path, synced)
        return self._call(request, path, finish_if_synced, watch, function, before=before)

    def _is_linearizable(self, linearizable: bool | None) -> bool:
        return self.linearizable if linearizable is None else linearizable

    def _full(self, path: str) -> str:
        """The server's path for the user's."""
        if not self.chroot:
            return path
        return self.chroot if path == "/" else self.chroot + path

    def _short(self, path: str) -> str:
        """The user's path for the server's."""
        return path.removeprefix(self.chroot) or "/"

    def _acl_or_default(self, acl: Sequence[ACL] | None) -> Sequence[ACL]:
        if acl is None:
            return self.default_acl
        return values.checked_acl(acl)


def _no_dispatch(function: Callable[..., object], argument: Any) -> bool:
    return False
