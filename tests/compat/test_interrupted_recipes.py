"""Goal: a thread that is ended in a recipe's `with`, by Ctrl-C or the end of a lead, leaves nothing that others would wait for.

Method: such an exception comes when the thread is back from the client.  So it is raised at the first such moment, then at the
second, and so on, after all that was asked has been done and told, or before.  And between any two of the recipe's own steps."""

import itertools
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial
from typing import Any

import pytest

from fastzk import Client
from fastzk.client.flag import Flag
from fastzk.recipes import DoubleBarrier, Lock, LockingQueue, Party, ReadLock, Semaphore, SetPartitioner
from fastzk.recipes.waiting import News
from fastzk.testing.ensemble import wait_for
from support.interrupting import comes_back, interrupted_in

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


def is_interrupted(client: Client, recipe: Recipe, moment: int, is_settled: bool) -> bool:
    """False when it has fewer moments."""
    moments, thread = itertools.count(), threading.current_thread()

    def interrupting(call: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        given = call(*arguments, **options)
        if threading.current_thread() is thread and next(moments) == moment:
            if is_settled:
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
@pytest.mark.parametrize("is_settled", [True, False], ids=["answered", "on its way"])
def test_nothing_is_left_held(clients: tuple[Client, Client], make: Callable[[Client, str], Recipe], is_settled: bool) -> None:
    client = clients[0]
    for moment in itertools.count():
        if not is_interrupted(client, make(client, f"/{moment}"), moment, is_settled):
            break
        let_settle(client)
        wait_for(lambda: not client.get_ephemerals(), WAIT_S, f"what was left at moment {moment} to go")
    assert moment >= 2


def test_a_member_joins_again_at_once(clients: tuple[Client, Client]) -> None:
    client = clients[0]
    for moment in itertools.count():
        party = Party(client, f"/{moment}/new", "member")
        if not is_interrupted(client, party, moment, is_settled=False):
            break
        party.join()
        let_settle(client)
        assert list(party) == ["member"]
    assert moment >= 2


def test_a_member_joins_again_just_as_it_hears_that_it_has_left(
    clients: tuple[Client, Client], monkeypatch: pytest.MonkeyPatch
) -> None:
    client = clients[0]
    party, may_hear = Party(client, "/party", "member"), threading.Event()
    party.join()
    let_settle(client)
    client.exists("/busy", watch=lambda _: may_hear.wait(WAIT_S))
    client.create("/busy")
    party.leave()

    def overtaken(*arguments: Any, **options: Any) -> Any:
        monkeypatch.undo()
        may_hear.set()
        let_settle(client)
        return client.create_async(*arguments, **options)

    monkeypatch.setattr(client, "create_async", overtaken)
    party.join()
    let_settle(client)
    assert (party.participating, list(party)) == (True, ["member"])


# A Ctrl-C as one of these begins is as one just before it: all is still held, and can be given back.
BEGINNINGS = ("__exit__", "release", "leave", "current_thread")


def use(recipe: Recipe) -> None:
    with recipe:
        pass


@pytest.mark.parametrize(
    ("make", "end", "is_taken"),
    [
        pytest.param(Lock, Lock.release, False, id="lock"),
        pytest.param(Lock, Lock.release, True, id="taken lock"),
        pytest.param(Party, Party.leave, False, id="party"),
        pytest.param(Semaphore, Semaphore.release, False, id="semaphore"),
        pytest.param(Semaphore, Semaphore.release, True, id="taken semaphore"),
        pytest.param(partial(DoubleBarrier, num_clients=1), DoubleBarrier.leave, False, id="barrier"),
    ],
)
def test_between_any_two_steps(
    clients: tuple[Client, Client], make: Callable[[Client, str], Recipe], end: Callable[[Any], object], is_taken: bool
) -> None:
    client, other = clients
    recipe, losses = make(client, "/one"), []
    if hasattr(recipe, "add_listener"):
        recipe.add_listener(losses.append)
    use(recipe)
    for moment in itertools.count():
        with freed_once_awaited(make(other, "/one")) if is_taken else nullcontext():
            stack = interrupted_in(partial(use, recipe), moment)
        if not stack:
            break
        if stack[1:] and all(name.rpartition(".")[2] in BEGINNINGS for name in stack[1:]):
            end(recipe)
        client.sync("/")
        wait_for(lambda: not client.get_ephemerals(), WAIT_S, f"what was left in {stack} to go")
        assert comes_back(partial(use, recipe), WAIT_S), stack
    assert moment >= 20
    assert not losses


def test_an_item_is_consumed_or_given_again(clients: tuple[Client, Client]) -> None:
    queue = LockingQueue(clients[0], "/queue")

    def work() -> None:
        assert queue.get() == queue.get() == b"item"
        assert queue.holds_lock()
        assert queue.consume()

    queue.put(b"item")
    work()
    for moment in itertools.count():
        queue.put(b"item")
        if not (stack := interrupted_in(work, moment)):
            break
        clients[0].sync("/")
        if len(queue):
            assert queue.get(0) == b"item", stack
            assert queue.consume(), stack
    assert moment >= 100


def test_a_member_that_divides_a_set_can_finish(clients: tuple[Client, Client]) -> None:
    def work(share: SetPartitioner) -> None:
        share.release_set()
        assert share.wait_for_acquire(WAIT_S)
        share.finish()

    for moment in itertools.count():
        share = SetPartitioner(clients[0], "/set", {"item"}, time_boundary=0)
        assert share.wait_for_acquire(WAIT_S)
        if not (stack := interrupted_in(partial(work, share), moment)):
            break
        assert comes_back(share.finish, WAIT_S), stack
        wait_for(lambda: not clients[0].get_ephemerals(), WAIT_S, f"what was left in {stack} to go")
    assert moment >= 20


@contextmanager
def freed_once_awaited(holder: Recipe) -> Iterator[None]:
    """Somebody else has it until one waits for it, or has given up."""
    is_held, is_over, plain_wait = Flag(), Flag(), News.wait

    def hold() -> None:
        with holder:
            is_held.set()
            is_over.wait(WAIT_S)

    def wait(news: News, timeout_s: float | None) -> bool:
        is_over.set()
        return plain_wait(news, timeout_s)

    thread = threading.Thread(target=hold)
    thread.start()
    assert is_held.wait(WAIT_S)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(News, "wait", wait)
        yield
    is_over.set()
    thread.join()
