"""Goal: in a long line for a lock who comes next is told that he is, without a list of all, and nobody ever has it beside another.
Method: the line is made long by children that want nothing.  Those who wait have clients that count their lists.  Who leaves
without having had the lock, loses his place, or cannot tell, must not let in anybody too early."""

import random
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any

import pytest

from fastzk import Client
from fastzk.client.results import AsyncResult
from fastzk.data import make_acl
from fastzk.errors import LockTimeout, NoWatcherError
from fastzk.recipes import Lock, ReadLock, WriteLock
from fastzk.recipes.contenders import _SHORT, _SIGN, Place
from fastzk.recipes.waiting import News, wait_through
from fastzk.testing.ensemble import wait_for

WAIT_S = 10.0
SOON_S = 0.3  # for what must not happen
Run = Callable[..., Future[Any]]


class Listing(Client):
    """Counts how often it has asked for children, and how many of its watches on data have been answered."""

    lists = watches = 0

    def get_async(self, *args: Any, **options: Any) -> AsyncResult[Any]:
        asked = super().get_async(*args, **options)
        if options.get("watch"):
            asked.rawlink(self._on_watching)
        return asked

    def _on_watching(self, _: AsyncResult[Any]) -> None:
        self.watches += 1

    def get_children_async(self, *args: Any, **options: Any) -> AsyncResult[Any]:
        self.lists += 1
        return super().get_children_async(*args, **options)


@pytest.fixture
def three(native_hosts: tuple[str, str]) -> Iterator[tuple[Listing, Listing, Listing]]:
    """Clients, and a line that is long."""
    with Listing(native_hosts[0]) as first, Listing(native_hosts[0]) as second, Listing(native_hosts[0]) as third:
        for number in range(_SHORT + 1):
            first.create(f"/line/{number}", makepath=True)
        yield first, second, third
        first.delete("/line", recursive=True)


def take(lock: Lock) -> bool:
    """For any thread to give it back."""
    return wait_through(lock.take())


def holder(run: Run, client: Client) -> Lock:
    """Has the lock, and saw when he got it that others wait: so he will tell the next one."""
    before, lock = Lock(client, "/line"), Lock(client, "/line")
    take(before)
    waiting = run(take, lock)
    until_waiting(client, 2)
    behind = client.create("/line/x__lock__", sequence=True)
    before.give_back()
    assert waiting.result(WAIT_S)
    client.delete(behind)
    return lock


def until_waiting(client: Client, count: int) -> None:
    """Until so many have a place, and the last one waits."""

    def places() -> int:
        return sum("lock__" in name for name in client.get_children("/line"))

    wait_for(lambda: places() == count, WAIT_S, f"{count} places")
    client.sync("/")


def test_who_is_next_hears_of_it_and_lists_nothing(run: Run, three: tuple[Listing, ...]) -> None:
    first, second, third = three
    locks = [holder(run, first), Lock(second, "/line"), Lock(third, "/line")]
    waiting = []
    for count, lock in enumerate(locks[1:], 2):
        waiting.append(run(take, lock))
        until_waiting(first, count)
    wait_for(lambda: second.watches == third.watches == 1, WAIT_S, "both to wait")
    locks[0].give_back()
    assert waiting[0].result(WAIT_S)
    assert not waiting[1].done()
    locks[1].give_back()
    assert waiting[1].result(WAIT_S)
    assert locks[2].is_acquired
    assert (second.lists, third.lists) == (1, 1), "that of their coming"
    assert locks[2].token > 0
    locks[2].give_back()


def test_who_waited_for_one_that_gives_up_goes_on_waiting(run: Run, three: tuple[Listing, ...]) -> None:
    first, second, third = three
    held = holder(run, first)
    between = run(lambda: Lock(second, "/line").acquire(timeout=SOON_S))
    until_waiting(first, 2)
    last = Lock(third, "/line")
    waiting = run(take, last)
    until_waiting(first, 3)
    with pytest.raises(LockTimeout):
        between.result(WAIT_S)
    with pytest.raises(TimeoutError):
        waiting.result(SOON_S)
    held.give_back()
    assert waiting.result(WAIT_S)
    last.give_back()


def test_a_place_that_was_removed_is_not_next(run: Run, three: tuple[Listing, ...]) -> None:
    """Both it and the one behind it hear of the holder's leaving."""
    first, second, third = three
    held, robbed, last = holder(run, first), Lock(second, "/line"), Lock(third, "/line")
    waiting = run(take, robbed)
    until_waiting(first, 2)
    (place,) = [name for name in first.get_children("/line") if "lock__" in name and name not in held.znode]
    behind = run(take, last)
    until_waiting(first, 3)
    wait_for(lambda: third.watches, WAIT_S, "the last one to wait")
    lists = third.lists
    first.delete(f"/line/{place}")
    wait_for(lambda: third.lists > lists, WAIT_S, "the last one to look for another to wait for")
    third.sync("/")
    held.give_back()
    assert behind.result(WAIT_S)
    with pytest.raises(TimeoutError):
        waiting.result(SOON_S)
    last.give_back()
    assert waiting.result(WAIT_S)
    assert robbed.token > last.token
    robbed.give_back()


def test_a_writer_waits_for_all_readers(run: Run, three: tuple[Listing, ...]) -> None:
    readers = [ReadLock(client, "/line") for client in three[:2]]
    for reader in readers:
        take(reader)
    writer = WriteLock(three[2], "/line")
    waiting = run(take, writer)
    until_waiting(three[0], 3)
    readers[1].give_back()
    with pytest.raises(TimeoutError):
        waiting.result(SOON_S)
    readers[0].give_back()
    assert waiting.result(WAIT_S)
    late = [run(take, reader) for reader in readers]
    until_waiting(three[0], 3)
    writer.give_back()
    assert [each.result(WAIT_S) for each in late] == [True, True], "readers are let in together"


@pytest.mark.parametrize("end", ["its session", "no right to tell"])
def test_who_is_not_told_lists_and_leaves_no_watch(run: Run, three: tuple[Listing, ...], end: str) -> None:
    first, second, third = three
    held, next_one = holder(run, second), Lock(third, "/line")
    place = held.znode
    waiting = run(take, next_one)
    wait_for(lambda: third.watches, WAIT_S, "the next one to wait")
    if end == "its session":
        second.stop()
    else:
        first.set_acls("/line", [make_acl("world", "anyone", read=True, delete=True, admin=True)])
        held.give_back()
    assert waiting.result(WAIT_S)
    assert third.lists == 2
    with pytest.raises(NoWatcherError):
        third.remove_all_watches(place + _SIGN)
    next_one.give_back()


def test_a_server_that_is_behind_is_not_believed(three: tuple[Listing, ...]) -> None:
    """News came from another one, by which the one before has left; here it is still there."""
    with News() as news:
        places = [Place(client, "/line", "__lock__", ("__lock__",), b"") for client in three[:2]]
        assert places[0].enter(None) is None
        before = places[1].enter(None)
        assert before == places[0].path
        assert places[1].watch(before, news, None)
        news.made.add(before.rpartition("/")[2] + _SIGN)
        assert places[1].look(news, None) == before
        places[0].leave()
        news.wait(WAIT_S)
        assert places[1].look(news, None) is None
        places[1].leave()


@pytest.mark.parametrize("kind", ["__lock__", "__rlock__"])
def test_who_leaves_with_others_before_him_lets_nobody_in(three: tuple[Listing, ...], kind: str) -> None:
    """One who would have had to wait, and a reader, who has the lock beside another."""
    ways = {"__lock__": ("__lock__", "__rlock__"), "__rlock__": ("__lock__",)}
    with News() as news:
        first, between = (Place(client, "/line", kind, ways[kind], b"") for client in three[:2])
        last = Place(three[2], "/line", "__lock__", ways["__lock__"], b"")
        assert first.enter(None) is None
        between.enter(None)
        assert last.enter(None) == between.path
        assert last.watch(between.path, news, None)
        # It sees now that somebody waits for it.
        assert between.look(News(), None) == (first.path if kind == "__lock__" else None)
        between.leave()
        assert news.wait(WAIT_S)
        assert last.look(news, None) == first.path
        first.leave()
        last.leave()


def test_one_at_a_time_has_it_whoever_gives_up(run: Run, three: tuple[Listing, ...]) -> None:
    inside = threading.Lock()
    tokens: list[int] = []

    def contend(number: int) -> None:
        chance = random.Random(number)
        lock = Lock(three[number % 3], "/line")
        for _ in range(6):
            try:
                lock.acquire(timeout=chance.choice([0.005, 0.05, WAIT_S * 6]))
            except LockTimeout:
                continue
            assert inside.acquire(blocking=False), "another one has it"
            tokens.append(lock.token)
            inside.release()
            lock.release()

    threads = [threading.Thread(target=contend, args=(number,)) for number in range(40)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert tokens == sorted(tokens)
    assert len(tokens) > 40
    wait_for(lambda: len(three[0].get_children("/line")) == _SHORT + 1, WAIT_S, "all places to be given up")
