"""The calls that change something: create, set, delete, and what is made of them.

Rule: each has a twin _async, which gives an AsyncResult at once; the plain one is the twin and a wait.
Rule: steps of one call that do not wait for each other leave together in one message."""

import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Literal, overload

from fastzk import paths
from fastzk.client import many, values
from fastzk.client.caller import Caller
from fastzk.client.pages import Pages
from fastzk.client.patience import Wait, admitted
from fastzk.client.results import AsyncResult, when_all
from fastzk.client.transaction import TransactionRequest, fault_of
from fastzk.data import ACL, ZnodeStat
from fastzk.defs import ANY_VERSION, OpCode
from fastzk.errors import AnswerLostError, FastzkError, NoNodeError
from fastzk.wire import records

_SET_DATA = int(OpCode.SET_DATA)
_CHILDREN = 100_000  # of a znode that is deleted with all below it: so many trees are looked through before they go
_PART = 1000  # of very many znodes: so many are asked for at a time, since what they hold is all in memory


class Writes(Caller):
    """Of a Client."""

    @overload
    def create(
        self,
        path: str,
        value: bytes | None = ...,
        acl: Sequence[ACL] | None = ...,
        ephemeral: bool = ...,
        sequence: bool = ...,
        makepath: bool = ...,
        include_data: Literal[False] = ...,
        *,
        container: bool = ...,
        ttl: float | None = ...,
        timeout: float | None = ...,
    ) -> str: ...
    @overload
    def create(
        self,
        path: str,
        value: bytes | None = ...,
        acl: Sequence[ACL] | None = ...,
        ephemeral: bool = ...,
        sequence: bool = ...,
        makepath: bool = ...,
        *,
        include_data: Literal[True],
        container: bool = ...,
        ttl: float | None = ...,
        timeout: float | None = ...,
    ) -> tuple[str, ZnodeStat]: ...
    def create(
        self,
        path: str,
        value: bytes | None = b"",
        acl: Sequence[ACL] | None = None,
        ephemeral: bool = False,
        sequence: bool = False,
        makepath: bool = False,
        include_data: bool = False,
        *,
        container: bool = False,
        ttl: float | None = None,
        timeout: float | None = None,
    ) -> Any:
        """Makes a znode and gives its path, with include_data its path and ZnodeStat.

        ephemeral: it goes with the session.  sequence: a counter is appended.  makepath: missing parents are made.
        container: it goes some time after its last child has.  ttl: it goes when it was without child and change for so
        many seconds, or some time later.
        Raises NodeExistsError, NoNodeError (no parent), NoChildrenForEphemeralsError, InvalidACLError,
        BadArgumentsError (kinds that exclude each other), QuotaExceededError."""
        result: AsyncResult[Any] = self.create_async(
            path,
            value,
            acl,
            ephemeral,
            sequence,
            makepath,
            include_data=include_data,  # type: ignore[call-overload]
            container=container,
            ttl=ttl,
        )
        return result.get(timeout=timeout)

    @overload
    def create_async(
        self,
        path: str,
        value: bytes | None = ...,
        acl: Sequence[ACL] | None = ...,
        ephemeral: bool = ...,
        sequence: bool = ...,
        makepath: bool = ...,
        include_data: Literal[False] = ...,
        *,
        container: bool = ...,
        ttl: float | None = ...,
    ) -> AsyncResult[str]: ...
    @overload
    def create_async(
        self,
        path: str,
        value: bytes | None = ...,
        acl: Sequence[ACL] | None = ...,
        ephemeral: bool = ...,
        sequence: bool = ...,
        makepath: bool = ...,
        *,
        include_data: Literal[True],
        container: bool = ...,
        ttl: float | None = ...,
    ) -> AsyncResult[tuple[str, ZnodeStat]]: ...
    def create_async(
        self,
        path: str,
        value: bytes | None = b"",
        acl: Sequence[ACL] | None = None,
        ephemeral: bool = False,
        sequence: bool = False,
        makepath: bool = False,
        include_data: bool = False,
        *,
        container: bool = False,
        ttl: float | None = None,
    ) -> AsyncResult[Any]:
        """As create()."""
        path = self._checked_path(path, is_sequential=sequence)
        entries = self._acl_or_default(acl)
        full = self.chroot + path if sequence else self._full(path)
        request = values.create_request(full, value, entries, ephemeral, sequence, container, ttl, include_data)
        if ephemeral:
            self._note_ephemeral()

        def attempt() -> AsyncResult[Any]:
            return self._call(request, path, values.made_below(self.chroot, include_data))

        first = attempt()
        if not makepath:
            return first
        result: AsyncResult[Any] = self._result(path)

        def pass_on(done: AsyncResult[Any]) -> None:
            result.complete(done.value, done.exception, done.zxid)

        def on_parent(parent: AsyncResult[bool]) -> None:
            if parent.exception is not None:
                result.complete(None, parent.exception)
            else:
                attempt().on_ready(pass_on)

        def on_first(done: AsyncResult[Any]) -> None:
            if isinstance(done.exception, NoNodeError):
                self.ensure_path_async(paths.parent_of(path), acl).on_ready(on_parent)
            else:
                pass_on(done)

        first.on_ready(on_first)
        return result

    def ensure_path(self, path: str, acl: Sequence[ACL] | None = None, *, timeout: float | None = None) -> bool:
        """Makes a znode and its missing parents, the chroot too, if it is not there.  Gives True."""
        return self.ensure_path_async(path, acl).get(timeout=timeout)

    def ensure_path_async(self, path: str, acl: Sequence[ACL] | None = None) -> AsyncResult[bool]:
        """As ensure_path().  All are asked for in one message, and those that are missing are made in one more."""
        path = self._checked_path(path)
        entries = self._acl_or_default(acl)
        result: AsyncResult[bool] = self._result(path)
        names = self._full(path)[1:].split("/")
        wanted = ["/" + "/".join(names[: count + 1]) for count in range(len(names)) if names[count]]
        found: list[AsyncResult[ZnodeStat | None]] = [
            self._call(records.Exists(full, False), path, values.none_if_missing).in_any_order() for full in wanted
        ]

        def on_found() -> None:
            missing = []
            for full, answer in zip(wanted, found, strict=True):
                if answer.exception is not None:
                    result.complete(None, answer.exception)
                    return
                if answer.value is None:
                    missing.append(full)
            made: list[AsyncResult[bool]] = [
                self._call(records.Create(full, b"", entries, 0), path, values.true_if_exists) for full in missing
            ]
            when_all(made, lambda: on_made(made))

        def on_made(made: list[AsyncResult[bool]]) -> None:
            # A parent that could not be made matters only if the last one could not be made either.
            errors = [answer.exception for answer in made if answer.exception is not None]
            is_made = not made or made[-1].exception is None
            result.complete(True if is_made else None, None if is_made else errors[0])

        when_all(found, on_found)
        return result

    def set(self, path: str, value: bytes | None, version: int = ANY_VERSION, *, timeout: float | None = None) -> ZnodeStat:
        """Changes a znode's data, if it has the version.  Raises NoNodeError, BadVersionError."""
        return self.set_async(path, value, version).get(timeout=timeout)

    def set_async(self, path: str, value: bytes | None, version: int = ANY_VERSION) -> AsyncResult[ZnodeStat]:
        """As set()."""
        path = self._checked_path(path)
        values.check_value(value)
        values.check_version(version)
        return self._ask(_SET_DATA, values.path_data_version(self._full(path), value, version), path)

    def delete(self, path: str, version: int = ANY_VERSION, recursive: bool = False, *, timeout: float | None = None) -> bool:
        """Removes a znode, if it has the version; with recursive all below it first, of any version.  Gives True.

        Of the root all goes but itself and /zookeeper, which are the servers' own.
        Raises NoNodeError (not with recursive), BadVersionError, NotEmptyError."""
        if not recursive:
            return self.delete_async(path, version).get(timeout=timeout)
        path = values.path_to_delete(path)
        wait = _waiting_for(timeout)
        if version != ANY_VERSION:
            fault = fault_of(admitted(self._check_async(path, version), self._check_async, path, version, wait=wait).get())
            if fault is not None and not isinstance(fault, NoNodeError):
                raise fault
        return self._delete_recursive(path, wait)

    def delete_async(self, path: str, version: int = ANY_VERSION) -> AsyncResult[bool]:
        """As delete(), of a single znode."""
        path = values.path_to_delete(path)
        values.check_version(version)
        return self._call(records.Delete(self._full(path), version), path, values.true_of)

    def _check_async(self, path: str, version: int) -> AsyncResult[list[Any]]:
        look = self.transaction()
        look.check(path, version)
        return look.commit_async()

    def _delete_recursive(self, path: str, wait: Wait) -> bool:
        """A part of the children after the other, for there may be more than memory has room for."""
        is_root = self._full(path) == "/"
        above = path.rstrip("/")
        part: list[str] = []
        with suppress(NoNodeError):
            pages = Pages(self, path).patiently(wait)
            names = (each for each in chain.from_iterable(pages) if not is_root or each != "zookeeper")
            while len(part := [f"{above}/{name}" for name in islice(names, _CHILDREN)]) == _CHILDREN:
                self._delete_trees([], part, wait)
        self._delete_trees([] if is_root else [path], part, wait)
        return True

    def _delete_trees(self, doomed: list[str], level: Sequence[str], wait: Wait) -> None:
        """Level by level down, then all in one go, the deepest first.  doomed: what stands above the level and goes last."""

        def lower(parents: Sequence[str]) -> Iterator[str]:
            for parent, names in zip(parents, many.get_children(self, parents, wait), strict=True):
                if not isinstance(names, FastzkError):
                    yield from [f"{parent}/{name}" for name in names]
                elif isinstance(names, AnswerLostError):
                    yield from [f"{parent}/{name}" for page in Pages(self, parent).patiently(wait) for name in page]
                elif not isinstance(names, NoNodeError):
                    raise names

        while level:
            doomed += level
            level = [each for start in range(0, len(level), _PART) for each in lower(level[start : start + _PART])]
        doomed.reverse()
        failed = None
        for start in range(0, len(doomed), _PART):
            for error in self._delete_each(doomed[start : start + _PART], wait):
                if not isinstance(error, NoNodeError):  # then somebody else was faster
                    failed = failed or error
        if failed is not None:
            raise failed

    def _delete_each(self, doomed: Sequence[str], wait: Wait) -> Iterator[FastzkError | None]:
        return many.delete(self, doomed, wait)

    def transaction(self, check: bool = False) -> TransactionRequest:
        """Writes that are done together or not at all; see TransactionRequest.

        check: when they are not done, that is raised; otherwise only the results tell it, and `with` drops them, as kazoo does."""
        return TransactionRequest(self, check)


def _waiting_for(timeout: float | None) -> Wait:
    """For all results of a call that may take so long from now on."""
    began = time.monotonic()

    def wait(result: AsyncResult[Any]) -> None:
        if timeout is None:
            result.wait()
        elif not result.wait(began + timeout - time.monotonic()):
            raise result.late(timeout)

    return wait
