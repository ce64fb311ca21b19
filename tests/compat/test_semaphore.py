"""Goal: never more leases than there are, and whoever waits gets the next that is free; a barrier keeps all while it stands.

Method: clients against a real worker and a whole node, with kazoo's own semaphore at the same path."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client
from fastzk.errors import CancelledError, LockTimeout
from fastzk.recipes import Barrier, Lock, Semaphore, aio
from fastzk.testing.ensemble import wait_for

WAIT_S = 20.0

Clients = tuple[Client, Client]
Run = Callable[..., Future[object]]


def test_so_many_at_a_time(clients: Clients, run: Run) -> None:
    inside = threading.Semaphore(3)
    most: list[int] = []

    def work(semaphore: Semaphore) -> None:
        for _ in range(10):
            with semaphore:
                assert inside.acquire(blocking=False), "more than three"
                most.append(len(clients[0].get_children("/leases")))
                inside.release()

    for done in [run(work, Semaphore(clients[number % 2], "/leases", max_leases=3)) for number in range(7)]:
        done.result(WAIT_S)
    assert len(most) == 70
    assert max(most) <= 3
    assert clients[0].get_children("/leases") == []


def test_who_waits_gets_the_next_one_or_gives_up(clients: Clients, run: Run) -> None:
    first, second = Semaphore(clients[0], "/leases", "a", max_leases=2), Semaphore(clients[1], "/leases", "b", max_leases=2)
    assert first.acquire()
    assert first.acquire(), "one more"
    assert second.acquire(blocking=False) is False
    with pytest.raises(LockTimeout, match="no lease of /leases was free"):
        second.acquire(timeout=0.1)
    asked = run(second.acquire)
    wait_for(lambda: clients[0].get_children("/leases-__lock__"), WAIT_S, "the second to wait")
    assert first.release()
    assert asked.result(WAIT_S) is True
    clients[0].sync("/")
    assert sorted(first.lease_holders()) == ["a", "b"]
    waiting = Semaphore(clients[1], "/leases", max_leases=2)
    asked = run(waiting.acquire)
    wait_for(lambda: clients[0].get_children("/leases-__lock__"), WAIT_S, "the third to wait")
    waiting.cancel()
    with pytest.raises(CancelledError):
        asked.result(WAIT_S)
    assert first.release()
    assert first.release() is False
    assert second.is_acquired
    assert not first.is_acquired


def test_all_mean_the_same_number(clients: Clients) -> None:
    Semaphore(clients[0], "/leases", max_leases=2).acquire()
    clients[1].sync("/")
    with pytest.raises(ValueError, match="/leases has 2 leases, not 3"):
        Semaphore(clients[1], "/leases", max_leases=3).acquire()
    with pytest.raises(ValueError, match="lets nobody in"):
        Semaphore(clients[1], "/leases", max_leases=0)


def test_kazoo_shares_the_leases(clients: Clients, native_hosts: tuple[str, str]) -> None:
    kazoo = KazooClient(native_hosts[1])
    kazoo.start()
    ours, theirs = Semaphore(clients[0], "/leases", max_leases=1), kazoo.Semaphore("/leases", max_leases=1)
    with ours:
        assert theirs.acquire(blocking=False) is False
    assert theirs.acquire(blocking=False) is True
    clients[0].sync("/")
    assert ours.acquire(blocking=False) is False
    theirs.release()
    clients[0].sync("/")
    assert ours.acquire(timeout=WAIT_S) is True
    kazoo.stop()
    kazoo.close()


def test_a_barrier_keeps_all_until_it_is_taken_away(clients: Clients, run: Run) -> None:
    barrier = Barrier(clients[0], "/barrier")
    assert barrier.wait() is True
    barrier.create()
    barrier.create()
    waiting = [run(Barrier(client, "/barrier").wait) for client in clients]
    assert barrier.wait(timeout=0.05) is False
    clients[0].set("/barrier", b"a change is no end")
    assert barrier.wait(timeout=0.05) is False
    assert not any(done.done() for done in waiting)
    assert barrier.remove() is True
    assert barrier.remove() is False
    assert [done.result(WAIT_S) for done in waiting] == [True, True]


def test_who_waits_goes_on_when_somebody_removes_the_semaphore(clients: Clients, run: Run) -> None:
    first, second = (Semaphore(client, "/leases") for client in clients)
    assert first.acquire()
    asked = run(second.acquire)
    wait_for(lambda: clients[0].get_children("/leases-__lock__"), WAIT_S, "the second to wait")
    with clients[0].transaction(check=True) as removal:
        removal.delete("/leases/" + clients[0].get_children("/leases")[0])
        removal.delete("/leases")
    assert asked.result(WAIT_S) is True
    assert clients[1].get("/leases")[0] == b"1"


def test_a_thread_that_has_lost_its_lease_gives_back_no_other_one_s(clients: Clients) -> None:
    shared, other = (Semaphore(client, "/leases") for client in clients)
    with ThreadPoolExecutor(1) as second:
        with shared:
            clients[0].delete("/leases/" + clients[0].get_children("/leases")[0])
            assert second.submit(shared.acquire).result(WAIT_S)
        assert other.acquire(blocking=False) is False
    assert shared.release(), "who has none gives back another one's"
    assert other.acquire(blocking=False) is True


def test_nor_does_a_task(clients: Clients, tell: Callable[..., None]) -> None:
    async def story(client: AsyncClient) -> None:
        shared, other = aio.Semaphore(client, "/leases"), aio.Semaphore(client, "/leases")
        async with shared:
            await client.delete("/leases/" + (await client.get_children("/leases"))[0])
            assert await asyncio.create_task(shared.acquire())
        assert await other.acquire(blocking=False) is False
        assert await shared.release()
        assert await other.acquire(blocking=False) is True

    tell(story)


@pytest.mark.parametrize("count", [3, 120])
def test_who_does_not_wait_gets_a_lease_that_is_free_though_others_ask(clients: Clients, count: int) -> None:
    shared, together = Semaphore(clients[0], "/leases", max_leases=count), threading.Barrier(count + 2)

    def ask(_: int) -> bool:
        together.wait(WAIT_S)
        return shared.acquire(blocking=False)

    with ThreadPoolExecutor(count + 2) as threads:
        assert sorted(threads.map(ask, range(count + 2))) == [False] * 2 + [True] * count
    assert clients[0].get_children("/leases-__lock__") == []


def test_who_does_not_wait_is_not_kept_by_one_who_hangs_in_the_line(clients: Clients) -> None:
    with Lock(clients[0], "/leases-__lock__"):
        assert Semaphore(clients[1], "/leases").acquire(blocking=False) is False
        assert len(clients[1].get_children("/leases-__lock__")) == 1


def test_another_one_s_lease_does_not_hide_a_loss(clients: Clients, tell: Callable[..., None]) -> None:
    shared = Semaphore(clients[0], "/leases")
    with ThreadPoolExecutor(1) as second, shared:
        clients[0].delete("/leases/" + clients[0].get_children("/leases")[0])
        assert second.submit(shared.acquire).result(WAIT_S)
        wait_for(lambda: not shared.is_acquired, WAIT_S, "this thread to learn of it")
        assert second.submit(lambda: shared.is_acquired).result(WAIT_S)

    async def story(client: AsyncClient) -> None:
        leases, lost = aio.Semaphore(client, "/others"), asyncio.Event()
        leases.add_listener(lambda loss: lost.set())
        async with leases:
            await client.delete("/others/" + (await client.get_children("/others"))[0])
            assert await asyncio.create_task(leases.acquire())
            await lost.wait()
            assert (leases.is_acquired, await asyncio.to_thread(lambda: leases.is_acquired)) == (False, True)

    tell(story)
