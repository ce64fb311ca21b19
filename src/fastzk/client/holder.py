"""The client as the holder of something: its writes are done only while a znode is there.

    leader.set("/app/state", b"1")      ==  one request:  check /app/leader/5f0c...   and   set /app/state

A holder may have lost what it holds without knowing it yet.  The servers know, and judge both in one step: nothing that is written
here can come after the next holder's beginning.

**Why the path is enough.**  A check of a multi knows paths and versions, and no czxid.  The znode's name is made of 128 random bits
and a number that its parent gives once, so nobody makes it again by chance.  Who does so on purpose, from a copy, has removed it
before, and the holder's client is told, with its next connection at the latest: only what is on its way at that moment could still
be done.  The version is not compared: who writes to the znode takes nothing away.

**What is unknown stays unknown.**  A write that was on its way when the connection was lost is asked again as ever, and done
once.  When it fails with ConnectionLoss, or the loss is told, it may have been done: but if so, while the znode was there.  So a
sequential create may have left a znode whose name nobody heard.

Rule: paths, arguments and results are those of a Client; what is read passes through."""

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from fastzk.client import values
from fastzk.client.call import Call
from fastzk.client.patience import Wait, admitted_in_order
from fastzk.client.reads import Reads
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchFunction, WatchKind
from fastzk.client.writes import Writes
from fastzk.data import ZnodeStat
from fastzk.defs import ANY_VERSION, OpCode, WatcherType
from fastzk.errors import ErrorCode, FastzkError, SessionExpiredError, error_for
from fastzk.wire import records

_WRITES = (
    OpCode.CREATE,
    OpCode.CREATE2,
    OpCode.CREATE_CONTAINER,
    OpCode.CREATE_TTL,
    OpCode.SET_DATA,
    OpCode.DELETE,
    OpCode.MULTI,
)

# What recipes ask of a client besides its calls.  None of it writes to a znode.
_OF_THE_CLIENT = frozenset(
    {"state", "client_state", "connected", "session_id", "session_kept_until", "last_zxid", "is_calling_back", "retry"}
    | {"add_listener", "remove_listener", "add_watch_async", "remove_watch_async"}
)


class Calls(Reads, Writes):
    """Those about znodes: what a Client has, and a HolderClient, too."""

    auth_data: list[tuple[str, str | bytes]]

    @property
    def _unchecked(self) -> Calls:
        """The client itself, for giving back what was taken: that is due all the more when a lock is lost."""
        return self


class HolderClient(Calls):
    """The calls of another client, whose writes are done together with a check, or not at all.

    They raise what loss() gives once the znode is gone, transactions, too, and what a Client's calls raise."""

    def __init__(self, client: Calls, znode: str, is_lost: Callable[[], bool], loss: Callable[[], FastzkError]) -> None:
        """client: may be a HolderClient itself; then both znodes have to be there.  is_lost: True once it is known here."""
        super().__init__(client.chroot, client.default_acl, client.linearizable)
        self.auth_data = client.auth_data
        self._client = client
        self._znode = znode
        self._is_lost = is_lost
        self._loss = loss

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            return getattr(self._client, name) if name in _OF_THE_CLIENT else object.__getattribute__(self, name)

    @property
    def _unchecked(self) -> Calls:
        return self._client._unchecked

    def set_async(self, path: str, value: bytes | None, version: int = ANY_VERSION) -> AsyncResult[ZnodeStat]:
        """As set()."""
        path = self._checked_path(path)
        values.check_value(value)
        values.check_version(version)
        return self._call(records.SetData(self._full(path), value, version), path, values.value_of)

    def _delete_each(self, doomed: Sequence[str], wait: Wait) -> Iterator[FastzkError | None]:
        for removal in admitted_in_order(self.delete_async, [(path,) for path in doomed], wait):
            yield removal.exception

    # ---- what the calls are made of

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
        if request.op not in _WRITES:
            return self._client._call(request, path, finish, watch, function, removes, before)
        assert finish is not None, "every write has one"
        if self._is_lost():
            refused: AsyncResult[T] = self._result(path)
            refused.complete(None, self._loss())
            return refused
        is_multi = request.op == OpCode.MULTI
        check = records.Check(self._full(self._znode), ANY_VERSION)
        operations = [check, *(request.operations if is_multi else [request])]

        def finish_checked(reply: Any, error: FastzkError | None) -> T:
            if isinstance(error, SessionExpiredError):
                raise self._loss()
            if error is not None:
                return finish(None, error)
            checked, *results = reply
            if checked.op == OpCode.ERROR and checked.err:
                raise self._loss() if checked.err == ErrorCode.NO_NODE else error_for(checked.err, self._znode)
            if is_multi:
                return finish(results, None)
            ((op, err, value),) = results
            return finish(None, error_for(err, path)) if op == OpCode.ERROR else finish(value, None)

        return self._client._call(records.Multi(operations), path, finish_checked)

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
        assert op not in _WRITES, "what is encoded already cannot be checked"
        return self._client._ask(op, body, path, finish, watch, function, removes, before)

    def _get[T](self, op: int, body: bytes, path: str, finish: values.Finish[T]) -> T:
        return self._client._get(op, body, path, finish)

    def _result[T](self, path: str | None, finish: values.Finish[T] | None = None) -> AsyncResult[T]:
        return self._client._result(path, finish)
