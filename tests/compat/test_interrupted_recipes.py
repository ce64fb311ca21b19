"""Goal: a thread that is ended in a recipe's `with`, by Ctrl-C or the end of a lead, leaves nothing that others would wait for.

Method: such an exception comes when the thread is back from the client.  So it is raised at the first such moment, then at the
second, and so on, each time after all that was asked has been done and told."""

import itertools
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

import pytest

from fastzk import Client
from fastzk.recipes import DoubleBarrier, Lock, Party, ReadLock, Semaphore
from fastzk.testing.ensemble import wait_for

WAIT_S = 5.0
CALLS = [
    name + end for name in ("create", "delete", "ensure_path", "exists", "get", "get_children", "set") for end in ("", "_async")
]

Recipe = AbstractContextManager[Any]


def let_settle(client: Client) -> None:
    """As many round trips as making a znode with its parents takes, and the functions that wait for them."""
    for _ in range(5):
        is_told = threading.Event()
        client.sync_async("/").rawlink(lambda _, is_told=is_told: is_told.set())
        assert is_told.wait(WAIT_S)


def is_interrupted(client: Client, recipe: Recipe, moment: int) -> bool:
    """False when it has fewer moments."""
    moments, thread = itertools.count(), threading.current_thread()

    def interrupting(call: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        given = call(*arguments, **options)
        if threading.current_thread() is thread and next(moments) == moment:
            let_settle(client)
            raise KeyboardInterrupt
        return given

    with pytest.MonkeyPatch.context() as patch:
        for name in CALLS:
            patch.setattr(client, name, partial(interrupting, getattr(client, name)))
        try:
            with recipe:
                pass
        except KeyboardInterrupt:
            return True
    return False


@pytest.mark.parametrize("make", [Lock, ReadLock, Semaphore, Party, lambda client, path: DoubleBarrier(client, path, 1)])
def test_nothing_is_left_held(clients: tuple[Client, Client], make: Callable[[Client, str], Recipe]) -> None:
    client = clients[0]
    for moment in itertools.count():
        if not is_interrupted(client, make(client, f"/{moment}"), moment):
            break
        let_settle(client)
        wait_for(lambda: not client.get_ephemerals(), WAIT_S, f"what was left at moment {moment} to go")
    assert moment >= 2
