"""The same call for very many znodes: all are asked for before the first answer is waited for, with as little Python for each as
can be.

Writes and lists go in groups, each a multi: less work at both ends; and a server remembers the results of so many writes of a
client and no more, which may have to wait for a disk.  A group that fails as a whole is asked for again, each of its calls alone:
so what becomes of each is what it would be without groups.

Rule: a read may show writes that are asked for behind it: who reads ahead while he writes wants no order.
Rule: writes and lists wait for a quota of requests; ThrottledOpError is raised when that allows none.
Rule: what is wrong with a path is raised here, all else belongs to the znode that it is for."""

import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import repeat
from typing import Any

from fastzk.client import values
from fastzk.client.caller import Caller
from fastzk.client.patience import LOST, Wait, admitted, admitted_in_order
from fastzk.client.results import AsyncResult
from fastzk.data import ACL, ZnodeStat
from fastzk.defs import ANY_VERSION, OpCode
from fastzk.errors import FastzkError, error_for

_GET_DATA, _GET_CHILDREN, _GET_ACL = int(OpCode.GET_DATA), int(OpCode.GET_CHILDREN), int(OpCode.GET_ACL)
_CREATE, _DELETE = int(OpCode.CREATE), int(OpCode.DELETE)
_MULTI, _MULTI_READ, _ERROR = int(OpCode.MULTI), int(OpCode.MULTI_READ), int(OpCode.ERROR)
_ANY, _UNWATCHED = struct.pack("!i", ANY_VERSION), b"\0"
_HEAD = struct.Struct("!iBi")
_END = _HEAD.pack(-1, 1, -1)
# In a group: others' requests wait while it is being done.
_WRITES_MAX, _READS_MAX = 64, 16
_GROUP_BYTES_MAX = 16 << 10  # the answer is shorter, and a server remembers none that is longer
_FEW = 256

_Ask = Callable[..., AsyncResult[Any]]
_Call = tuple[str, bytes]  # path and body


def get(client: Caller, paths: Iterable[str]) -> list[AsyncResult[tuple[bytes, ZnodeStat]]]:
    """The data and Stat of each."""
    ask, chroot, body, finish = client._asking(), client.chroot, values.path_flag, values.data_and_stat
    return [ask(_GET_DATA, body(chroot, path, False), path, finish).in_any_order() for path in _checked(client, paths)]


def get_acls(client: Caller, paths: Iterable[str]) -> list[AsyncResult[tuple[list[ACL], ZnodeStat]]]:
    """The ACL and Stat of each."""
    ask, chroot, body, finish = client._asking(), client.chroot, values.path_flag, values.acls_and_stat
    return [ask(_GET_ACL, body(chroot, path, None), path, finish).in_any_order() for path in _checked(client, paths)]


def get_children(client: Caller, paths: Iterable[str], wait: Wait = AsyncResult.wait) -> Iterator[Sequence[str] | FastzkError]:
    """Gives for each the names of its children, in no order, or why there are none.  wait: for a result; may raise."""
    asked = _checked(client, paths)
    if len(asked) < _FEW:  # each may have very many
        return _alone(client._asking(), _GET_CHILDREN, _calls(client.chroot, asked, _UNWATCHED), wait)
    return _same(client, _MULTI_READ, _GET_CHILDREN, asked, _UNWATCHED, _READS_MAX, wait)


def delete(client: Caller, paths: Iterable[str], wait: Wait = AsyncResult.wait) -> Iterator[FastzkError | None]:
    """Deletes each, of whatever version; gives for each what it has failed with.  wait: for a result; may raise."""
    return _same(client, _MULTI, _DELETE, _checked(client, paths), _ANY, _WRITES_MAX, wait)


def create(client: Caller, znodes: Iterable[tuple[str, bytes, Sequence[ACL]]]) -> Iterator[str | FastzkError]:
    """Makes plain ones, of valid path, data and ACL; gives for each the server's path, or what it has failed with."""
    ask, chroot, body, head = client._asking(), client.chroot, values.create_body, _HEAD.pack(_CREATE, 0, -1)
    groups = list(_groups([(path, body(chroot, path, data, acls)) for path, data, acls in znodes]))

    def ask_for(group: Sequence[_Call]) -> AsyncResult[Any]:
        return ask(_MULTI, b"".join([head + each for _, each in group]) + _END, group[0][0], None)

    return _outcomes(ask, _CREATE, [(group, ask_for(group)) for group in groups], ask_for, lambda group: group, AsyncResult.wait)


def _same(client: Caller, multi: int, op: int, paths: list[str], tail: bytes, most: int, wait: Wait) -> Iterator[Any]:
    """An operation of a path, and nothing else that differs."""
    ask, chroot = client._asking(), client.chroot
    groups = [paths[start : start + most] for start in range(0, len(paths), most)]

    def ask_for(group: list[str]) -> AsyncResult[Any]:
        return ask(multi, values.multi_body(op, chroot, group, tail), group[0], None)

    asked = [(group, ask_for(group)) for group in groups]
    return _outcomes(ask, op, asked, ask_for, lambda group: _calls(chroot, group, tail), wait)


def _outcomes[T](
    ask: _Ask,
    op: int,
    asked: Sequence[tuple[T, AsyncResult[Any]]],
    ask_for: Callable[[T], AsyncResult[Any]],
    calls_of: Callable[[T], Sequence[_Call]],
    wait: Wait,
) -> Iterator[Any]:
    """Values and errors, in order."""
    for group, first in asked:
        together = admitted(first, ask_for, group, wait=wait)
        results = together.value
        if results is not None and _ERROR not in [kind for kind, _, _ in results]:
            yield from [value for _, _, value in results]
        elif results is not None and op == _GET_CHILDREN:  # of several reads each has its own error
            for (path, _), (kind, err, value) in zip(calls_of(group), results, strict=True):
                yield error_for(err, path) if kind == _ERROR else value
        elif op != _GET_CHILDREN and isinstance(together.exception, LOST):
            yield from repeat(together.exception, len(calls_of(group)))  # nobody has said that anything is wrong with the group
        else:
            yield from _alone(ask, op, calls_of(group), wait)


def _alone(ask: _Ask, op: int, calls: Sequence[_Call], wait: Wait) -> Iterator[Any]:
    for result in admitted_in_order(ask, [(op, body, path, None) for path, body in calls], wait):
        yield result.value if result.exception is None else result.exception


def _calls(chroot: str, paths: Iterable[str], tail: bytes) -> list[_Call]:
    return [(path, values.path_flag(chroot, path, None) + tail) for path in paths]


def _groups(calls: Sequence[_Call]) -> Iterator[Sequence[_Call]]:
    start = size = 0
    for index, (_, body) in enumerate(calls):
        size += len(body)
        if index - start == _WRITES_MAX or (size > _GROUP_BYTES_MAX and index > start):
            yield calls[start:index]
            start, size = index, len(body)
    if calls:
        yield calls[start:]


def _checked(client: Caller, paths: Iterable[str]) -> list[str]:
    return [path if values.is_plain(path) else client._checked_path(path) for path in paths]
