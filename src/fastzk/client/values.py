"""Between the user's words and the records: arguments checked on their way out, replies made values on their way in.

Rule: what is wrong with an argument is said in the caller's thread, before anything is sent.
Rule: a finish function gives the value for a reply, or raises the call's error; it raises nothing else, and changes
nothing.  Those that are compiled run where the answer is taken, the others on the client's own thread."""

import struct
from collections.abc import Callable, Sequence
from functools import partial
from numbers import Real
from typing import Any

from fastzk import paths
from fastzk.client._values import acls_and_stat as acls_and_stat
from fastzk.client._values import are_acls
from fastzk.client._values import children_and_stat as children_and_stat
from fastzk.client._values import children_of as children_of
from fastzk.client._values import create_body as create_body
from fastzk.client._values import data_and_stat as data_and_stat
from fastzk.client._values import encode_request as encode_request
from fastzk.client._values import is_plain as is_plain
from fastzk.client._values import made_below as made_below
from fastzk.client._values import multi_body as multi_body
from fastzk.client._values import none_if_missing as none_if_missing
from fastzk.client._values import path_data_version as path_data_version
from fastzk.client._values import path_flag as path_flag
from fastzk.client._values import true_of as true_of
from fastzk.client._values import value_of as value_of
from fastzk.data import ACL, Id
from fastzk.defs import CreateMode, WatcherType
from fastzk.errors import BadArgumentsError, FastzkError, InvalidPathError, NodeExistsError
from fastzk.wire import jute, records

TTL_MS_MAX = 0xFFFFFFFFFF  # five bytes of ephemeralOwner hold it
_CO_COROUTINE = 0x80  # as in `inspect`, which takes long to import
type Finish[T] = Callable[[Any, FastzkError | None], T]

# ---- arguments


def checked_path(path: str, is_sequential: bool = False) -> str:
    """The path that is meant.  Raises TypeError, InvalidPathError: an empty one is more often a mistake than the root."""
    if is_plain(path):
        return path
    if not isinstance(path, str):
        raise TypeError("Invalid type for 'path' (string expected)")
    if not path:
        raise _empty(path)
    return paths.normalise(path, is_sequential)


def path_or_chroot(path: str, is_sequential: bool = False) -> str:
    """As checked_path(), but an empty one is the chroot, as with kazoo."""
    return path if is_plain(path) else checked_path("/" if path == "" else path, is_sequential)


def path_to_delete(path: str) -> str:
    """As checked_path(); and "//" is empty, too: f"/{app}/{name}" must not remove everything when both are."""
    checked = checked_path(path)
    if checked == "/" and path != "/":
        raise _empty(path)
    return checked


def _empty(path: str) -> InvalidPathError:
    return InvalidPathError(f"the path {path!r} is empty; the root is /")


def checked_acl(acl: Sequence[ACL]) -> Sequence[ACL]:
    """The ACL, if it can be written.  Raises TypeError."""
    if are_acls(acl):
        return tuple(acl)
    if isinstance(acl, ACL) or not isinstance(acl, (tuple, list)):
        raise TypeError("Invalid type for 'acl' (acl must be a tuple/list of ACL's)")
    try:
        jute.ACLS.encode(acl)
    except (AttributeError, TypeError, ValueError, struct.error) as error:
        raise TypeError(f"Invalid type for 'acl' (entries must be ACL's): {error}") from error
    return tuple(acl)


def check_value(value: bytes | None) -> None:
    """Raises TypeError."""
    if value is not None and not isinstance(value, bytes):
        raise TypeError(f"Invalid type for 'value' (must be a byte string, as text.encode() gives, not {type(value).__name__})")


def check_version(version: int) -> None:
    """Raises TypeError, and ValueError for a number that no version can be."""
    if not isinstance(version, int):
        raise TypeError("Invalid type for 'version' (int expected)")
    if not -(2**31) <= version < 2**31:
        raise ValueError(f"version {version} is beyond 32 bits: from {-(2**31)} to {2**31 - 1}, and -1 is any")


def check_credential(scheme: str, credential: str | bytes) -> None:
    """Raises TypeError."""
    if not isinstance(scheme, str):
        raise TypeError("Invalid type for 'scheme' (string expected)")
    if not isinstance(credential, (str, bytes)):
        raise TypeError("Invalid type for 'credential' (string expected)")


def is_number(value: object) -> bool:
    """True for numpy's, too."""
    return isinstance(value, Real)


def check_function(function: object, name: str = "watch", is_awaited: bool = False) -> None:
    """That it can be called, and is no async function unless somebody awaits it.  Raises TypeError."""
    if not callable(function):
        raise TypeError(f"Invalid type for '{name}' (must be a callable)")
    if not is_awaited and is_async(function):
        raise TypeError(f"Invalid type for '{name}' ({function!r} is async: an AsyncClient runs it, threads cannot)")


def check_watch(watch: object) -> None:
    """That it can be called, and kept in a dict.  Raises TypeError."""
    check_function(watch)
    hash(watch)  # here: the client's own thread would not survive it


def is_async(function: Callable[..., object]) -> bool:
    """True for what gives a coroutine."""
    while isinstance(function, partial):
        function = function.func
    code = getattr(function, "__code__", None) or getattr(type(function).__call__, "__code__", None)
    return code is not None and bool(code.co_flags & _CO_COROUTINE)


def checked_watcher_type(watcher_type: int) -> WatcherType:
    """The type.  Raises TypeError."""
    try:
        return WatcherType(watcher_type)
    except ValueError as error:
        raise TypeError("Invalid type for 'watcher_type' (must be a WatcherType)") from error


def create_request(
    path: str,
    value: bytes | None,
    acl: Sequence[ACL],
    ephemeral: bool,
    sequence: bool,
    container: bool,
    ttl: float | None,
    include_data: bool = False,
) -> Any:
    """The request that makes a znode of a kind.  Raises TypeError, BadArgumentsError."""
    check_value(value)
    if container:
        if ephemeral or sequence or ttl is not None:
            raise BadArgumentsError("a container is not ephemeral or sequential, and has no ttl")
        return records.CreateContainer(path, value, acl, CreateMode.CONTAINER)
    if ttl is not None:
        if ephemeral:
            raise BadArgumentsError("an ephemeral znode has no ttl")
        mode = CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL if sequence else CreateMode.PERSISTENT_WITH_TTL
        return records.CreateTtl(path, value, acl, mode, _ttl_ms(ttl))
    flags = (CreateMode.EPHEMERAL if ephemeral else 0) | (CreateMode.PERSISTENT_SEQUENTIAL if sequence else 0)
    return (records.Create2 if include_data else records.Create)(path, value, acl, flags)


def _ttl_ms(ttl: float) -> int:
    if not isinstance(ttl, (int, float)):
        raise TypeError("Invalid type for 'ttl' (seconds expected)")
    if not 0.001 <= ttl <= TTL_MS_MAX / 1000:
        raise BadArgumentsError(f"ttl {ttl!r} is no time from 0.001 to {TTL_MS_MAX / 1000} seconds")
    return round(ttl * 1000)


# ---- from replies to values


def true_if_exists(reply: Any, error: FastzkError | None) -> bool:
    """True, also when the znode was there already."""
    return isinstance(error, NodeExistsError) or true_of(reply, error)


def ids_of(reply: Any, error: FastzkError | None) -> list[Id]:
    """The identities as a list."""
    return list(value_of(reply, error))
