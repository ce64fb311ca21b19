"""What the recipes have in common: reading what others say of themselves, making with parents, and deleting for sure."""

import weakref
from collections.abc import Callable, Iterable
from functools import partial
from numbers import Integral, Real
from typing import Any

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.holder import Calls
from fastzk.client.results import AsyncResult
from fastzk.client.values import is_async
from fastzk.defs import ClientState
from fastzk.errors import NoNodeError, SessionExpiredError, ThrottledOpError
from fastzk.recipes.away import PASSING, again_after

_NUMBERS: dict[type, type] = {int: Integral, float: Real}
Identifier = str | bytes | None  # what somebody says of himself
# By client, the znodes that it would have deleted by now but for a quota.
_owed: weakref.WeakKeyDictionary[Calls, set[str]] = weakref.WeakKeyDictionary()


def checked_client(client: Client) -> Client:
    """The client of a recipe.  Raises TypeError for one of asyncio, whose coroutines would be taken for answers, and for a text."""
    if not hasattr(client, "get") or is_async(client.get):
        raise TypeError(f"a recipe needs a Client, not {client!r}: those for an AsyncClient are in fastzk.recipes.aio")
    return client


def check_type(name: str, value: object, *kinds: type) -> None:
    """Raises TypeError for an argument that is of none of these; numpy's numbers are numbers."""
    if not isinstance(value, tuple(_NUMBERS.get(kind, kind) for kind in kinds)):
        raise TypeError(f"Invalid type for {name!r} ({' or '.join(kind.__name__ for kind in kinds)} expected, not {value!r})")


def data_of(identifier: Identifier) -> bytes:
    """What somebody's znode says of him.  Raises TypeError."""
    if isinstance(identifier, str):
        return identifier.encode()
    if identifier is None or isinstance(identifier, bytes):
        return identifier or b""
    raise TypeError(f"Invalid type for 'identifier' (string or bytes expected, not {identifier!r})")


def texts_of(client: Client, parent: str, names: Iterable[str]) -> list[str]:
    """The data of these children as text, without those that have gone meanwhile; asked for all at once."""
    asked = [client.get_async(paths.join(parent, name)) for name in names]
    found = []
    for answer in asked:
        try:
            found.append(answer.get()[0].decode(errors="replace"))
        except NoNodeError:
            continue
    return found


def with_parents[T](client: Client, path: str, create: Callable[[], T], timeout_s: float | None = None) -> T:
    """Calls what makes a znode, and once more with its parents, if they are missing.

    Unlike makepath it does not go on when its caller was interrupted: what that one deletes then stays away."""
    try:
        return create()
    except NoNodeError:
        client.ensure_path(paths.parent_of(path), timeout=timeout_s)
        return create()


def delete_surely(client: Client, path: str, timeout_s: float | None = None) -> bool:
    """Deletes an ephemeral znode of this client; False when it had gone already, as it does with its session.

    Without a connection, or beyond a quota of requests, it is deleted later, and nobody need wait for that."""
    if client.state is ClientState.SUSPENDED:
        delete_later(client, path)
        return True
    try:
        return client._unchecked.delete(path, timeout=timeout_s)
    except NoNodeError, SessionExpiredError:
        return False
    except BaseException as error:
        delete_later(client, path)
        if isinstance(error, PASSING):
            return True
        raise


def delete_later(client: Client, path: str) -> None:
    """Deletes a znode as soon as that can be, without waiting; one that is not there any more is no fault."""

    client._unchecked.delete_async(path).on_failure(partial(_on_tried, client, path))


def _on_tried(client: Client, path: str, tried: AsyncResult[Any]) -> None:
    if isinstance(tried.exception, ThrottledOpError):
        _owed.setdefault(client._unchecked, set()).add(path)
    else:
        _owed.get(client._unchecked, set()).discard(path)
    if isinstance(tried.exception, PASSING):
        again_after(tried.exception, client, partial(_delete_again, client, path))


def _delete_again(client: Client, path: str) -> None:
    client._unchecked.delete_async(path).rawlink(partial(_on_tried, client, path))


def owes_deletes(client: Client, parent: str) -> bool:
    """True while a quota keeps a client from deleting a child of this znode."""
    owed = tuple(_owed.get(client._unchecked, ()))  # at once: the callback thread changes it
    return any(paths.join(parent, path.rpartition("/")[2]) == path for path in owed)
