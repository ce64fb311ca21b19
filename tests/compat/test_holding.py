"""Goal: whoever loses what he holds, though his session lives, learns of it within moments; nothing that he writes as the holder is
done from then on.

Method: clients against a real worker and a whole node.  One removes znodes of the other's, as an administrator may, and takes what
has become free; kazoo's lock does so, too."""

import asyncio
import os
import queue
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from datetime import timedelta
from typing import Any

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client, recipes
from fastzk.client.holder import HolderClient
from fastzk.errors import BadVersionError, ForkedError, NodeExistsError, NoNodeError, RuntimeInconsistency, SessionExpiredError
from fastzk.recipes import (
    DoubleBarrier,
    Election,
    Lock,
    LockLostError,
    NonBlockingLease,
    ReadLock,
    Registry,
    Semaphore,
    SetPartitioner,
    WriteLock,
    aio,
)
from fastzk.testing.ensemble import wait_for
from support.forking import fork

WAIT_S = 20.0

Clients = tuple[Client, Client]
Run = Callable[..., Future[object]]
Tell = Callable[[Callable[[AsyncClient], Coroutine[Any, Any, None]]], None]


def remove_children(client: Client, path: str) -> None:
    """As an administrator who finds them in the way."""
    client.sync(path)
    for name in client.get_children(path):
        client.delete(f"{path}/{name}")


@pytest.mark.parametrize("kind", [Lock, ReadLock, WriteLock, Semaphore])
def test_who_loses_a_lock_learns_of_it(clients: Clients, kind: type[Lock] | type[Semaphore]) -> None:
    first, second = kind(clients[0], "/held"), kind(clients[1], "/held")
    told: queue.Queue[LockLostError] = queue.Queue()
    first.add_listener(told.put)
    for _ in range(2):
        assert first.acquire(timeout=WAIT_S)
        (name,) = clients[0].get_children("/held")
        clients[1].set(f"/held/{name}", b"who writes to it takes nothing away")
        clients[1].set(f"/held/{name}", b"nor does a second time")
        assert first.is_acquired
        remove_children(clients[1], "/held")
        assert second.acquire(timeout=WAIT_S)
        loss = told.get(timeout=WAIT_S)
        assert (loss.path, str(loss)) == ("/held", f"/held was lost when its znode /held/{name} was removed")
        assert not first.is_acquired
        assert second.is_acquired
        assert first.release() is True, "what is lost need not be given back, and no error comes of it"
        second.release()
        assert not second.is_acquired
    assert told.empty(), "who gives back loses nothing"


def test_kazoo_gets_the_lock_that_was_taken_from_us(clients: Clients, native_hosts: tuple[str, str], run: Run) -> None:
    kazoo = KazooClient(native_hosts[1])
    kazoo.start()
    ours, theirs = Lock(clients[0], "/lock", "fastzk"), kazoo.Lock("/lock", "kazoo")
    ours.acquire()
    asked = run(theirs.acquire)
    wait_for(lambda: ours.contenders() == ["fastzk", "kazoo"], WAIT_S, "kazoo to wait")
    clients[1].delete(ours.znode)
    assert asked.result(WAIT_S) is True
    wait_for(lambda: not ours.is_acquired, WAIT_S, "our holder to learn of it")
    with pytest.raises(SessionExpiredError, match="was removed; release it first"):
        ours.acquire()
    with pytest.raises(LockLostError):
        ours.as_holder().create("/work")
    kazoo.stop()
    kazoo.close()


def test_a_holder_writes_as_any_client(clients: Clients) -> None:
    """Each call has the arguments, the result and the errors that it has elsewhere."""
    lock = Lock(clients[0], "/lock")
    with pytest.raises(RuntimeError, match=r"nobody here has the lock /lock: acquire\(\) it first"):
        lock.as_holder()
    with lock:
        holder = lock.as_holder()
        assert holder.create("/a/b/c", b"1", makepath=True) == "/a/b/c"
        assert holder.create("/a/n-", sequence=True, ephemeral=True) == "/a/n-0000000001"
        path, stat = holder.create("/a/d", b"22", include_data=True)
        assert (path, stat.data_length, stat) == ("/a/d", 2, clients[0].exists("/a/d"))
        assert holder.create("/a/passing", ttl=100.0) == "/a/passing"
        assert holder.create("/a/container", container=True) == "/a/container"
        assert holder.set("/a/d", b"333", version=0).version == 1
        assert holder.get("/a/d") == clients[0].get("/a/d")
        assert holder.exists("/none") is None
        assert holder.ensure_path("/e/f/g")
        assert holder.ensure_path("/e/f/g")
        assert sorted(holder.get_children("/a", linearizable=True)) == ["b", "container", "d", "n-0000000001", "passing"]
        assert holder.delete("/a/d", version=1)
        assert holder.delete("/a", recursive=True)
        with holder.transaction() as transaction:
            transaction.create("/t")
            transaction.set_data("/t", b"x")
        failing = holder.transaction()
        failing.delete("/t")
        failing.check("/none", 0)
        failing.create("/u")
        assert [type(result) for result in failing.commit()][1:] == [NoNodeError, RuntimeInconsistency]
        for call, error in [
            (lambda: holder.create("/t"), NodeExistsError),
            (lambda: holder.create("/none/a"), NoNodeError),
            (lambda: holder.set("/t", b"", version=7), BadVersionError),
            (lambda: holder.delete("/none"), NoNodeError),
            (lambda: holder.set("/t", "text"), TypeError),  # type: ignore[arg-type]
        ]:
            with pytest.raises(error):
                call()
    assert clients[0].get("/t")[0] == b"x"


def writes(holder: HolderClient) -> list[Callable[[], object]]:
    return [
        lambda: holder.create("/new"),
        lambda: holder.create("/new/a", makepath=True),
        lambda: holder.create("/new-", sequence=True),
        lambda: holder.ensure_path("/new"),
        lambda: holder.set("/old", b"late"),
        lambda: holder.set_async("/old", b"late").get(),
        lambda: holder.delete("/old"),
        lambda: holder.delete("/old", recursive=True),
        lambda: holder.transaction().commit(),
    ]


def test_who_is_no_holder_any_more_writes_nothing(clients: Clients) -> None:
    """Also before he has heard of it: then the servers refuse it."""
    clients[0].create("/old")
    lock = Lock(clients[0], "/lock")
    lock.acquire()
    holder = lock.as_holder()
    deaf = HolderClient(clients[0], lock.znode, lambda: False, lambda: LockLostError("/lock", "without a word"))
    assert deaf.set("/old", b"in time").version == 1
    clients[1].delete(lock.znode)
    clients[0].sync("/")
    for write in writes(deaf):
        with pytest.raises(LockLostError, match="/lock was lost without a word"):
            write()
    wait_for(lambda: lock.loss is not None, WAIT_S, "the holder to learn of it")
    for write in writes(holder):
        with pytest.raises(LockLostError, match="/lock was lost when its znode"):
            write()
    assert holder.get("/old")[0] == b"in time", "he may still look"
    assert sorted(clients[0].get_children("/")) == ["lock", "old", "zookeeper"]
    lock.release()
    lock.release()
    with lock:
        mine = lock.as_holder()
    with pytest.raises(LockLostError, match="/lock was lost when it was given back"):
        mine.set("/old", b"too late")
    with lock:
        assert lock.as_holder().create("/new") == "/new"
        with pytest.raises(LockLostError):
            holder.create("/newer")


def test_who_needs_two_locks_writes_as_the_holder_of_both(clients: Clients) -> None:
    outer, inner = Lock(clients[0], "/outer"), Lock(clients[0], "/inner")
    with outer, inner:
        both = inner.as_holder(outer.as_holder())
        assert both.create("/a", b"1") == "/a"
        assert both.set("/a", b"2").version == 1
        clients[1].delete(outer.znode)
        with pytest.raises(LockLostError, match="/outer was lost"):
            both.set("/a", b"3")
        assert inner.as_holder().set("/a", b"3").version == 2


def test_a_lead_that_is_lost_ends_what_the_leader_does(clients: Clients, run: Run) -> None:
    """A function that looks ends by itself; one that does not is ended, though it goes on after every Exception."""
    first, second = Election(clients[0], "/leader"), Election(clients[1], "/leader")
    begins: queue.Queue[str] = queue.Queue()
    work = threading.Event()  # never done

    def looks() -> None:
        begins.put("looks")
        while first.is_leader:
            work.wait(0.01)

    def goes_on() -> None:
        begins.put("goes on")
        while True:
            try:
                work.wait(0.01)
            except Exception:
                continue

    for serve in (looks, goes_on):
        leading = run(first.run, serve)
        begins.get(timeout=WAIT_S)
        clients[1].delete(first.lock.znode)
        with second:
            if serve is looks:
                assert leading.result(WAIT_S) is None
            else:
                with pytest.raises(LockLostError, match="/leader was lost when its znode"):
                    leading.result(WAIT_S)
    first.run(begins.put, "stands again")
    assert begins.get(timeout=0) == "stands again"


def test_a_lease_ends_with_its_record(clients: Clients) -> None:
    def obtain(client: Client, holder: str) -> NonBlockingLease:
        return NonBlockingLease(client, "/lease", timedelta(hours=1), holder)

    first = obtain(clients[0], "a")
    renewed = obtain(clients[0], "a")
    assert first
    assert renewed
    clients[1].delete("/lease/lease_holder")
    wait_for(lambda: not first and not renewed, WAIT_S, "the holder to learn of it")
    assert obtain(clients[1], "b")


def test_members_who_were_removed_come_again(clients: Clients, run: Run) -> None:
    """A service, and one who waits at a barrier for others who count on it."""
    registry = Registry(clients[0])
    instance = registry.register("web", "10.0.0.1", 80)
    remove_children(clients[1], "/services/web")
    wait_for(lambda: Registry(clients[1]).discover("web") == [instance], WAIT_S, "the service to be back")
    registry.unregister(instance)

    waiting = run(DoubleBarrier(clients[0], "/barrier", 2).enter)
    wait_for(lambda: clients[1].exists("/barrier") and clients[1].get_children("/barrier"), WAIT_S, "the first one to wait")
    remove_children(clients[1], "/barrier")
    assert DoubleBarrier(clients[1], "/barrier", 2).enter(WAIT_S)
    assert waiting.result(WAIT_S) is True


def test_a_member_lets_go_of_its_items_when_one_was_taken_away(clients: Clients) -> None:
    member = SetPartitioner(clients[0], "/set", {"mails"}, identifier="a", time_boundary=0.1)
    assert member.wait_for_acquire(WAIT_S)
    remove_children(clients[1], "/set/locks/mails")
    wait_for(lambda: member.release, WAIT_S, "the member to learn of it")
    member.release_set()
    assert member.wait_for_acquire(WAIT_S)
    member.finish()


def test_threads_that_meet_need_a_member_each(clients: Clients, run: Run) -> None:
    barrier = DoubleBarrier(clients[0], "/barrier", 2)
    waiting = run(barrier.enter)
    wait_for(lambda: clients[1].exists("/barrier") and clients[1].get_children("/barrier"), WAIT_S, "the first one to wait")
    with pytest.raises(RuntimeError, match="each thread or task needs a member of its own"):
        barrier.enter()
    assert DoubleBarrier(clients[1], "/barrier", 2).enter(WAIT_S)
    assert waiting.result(WAIT_S) is True


def test_tasks_learn_of_their_losses(tell: Tell, clients: Clients) -> None:
    async def story(client: AsyncClient) -> None:
        lock, leases = aio.Lock(client, "/lock"), aio.Semaphore(client, "/leases")
        told: asyncio.Queue[LockLostError] = asyncio.Queue()
        lock.add_listener(told.put_nowait)
        leases.add_listener(told.put_nowait)
        for _ in range(2):
            async with lock, leases:
                holder = lock.as_holder()
                assert await holder.create("/a/b", b"1", makepath=True) == "/a/b"
                assert (await holder.set("/a/b", b"2")).version == 1
                assert await holder.get("/a/b") == await client.get("/a/b")
                async with holder.transaction() as transaction:
                    transaction.create("/a/c")
                assert await holder.delete("/a", recursive=True)
                await asyncio.to_thread(remove_children, clients[1], "/lock")
                await asyncio.to_thread(remove_children, clients[1], "/leases")
                assert [(await told.get()).path, (await told.get()).path] == ["/lock", "/leases"]
                assert (lock.is_acquired, leases.is_acquired) == (False, False)
                with pytest.raises(LockLostError):
                    await holder.ensure_path("/a")
        assert told.empty()

        election = aio.Election(client, "/leader")
        begins = asyncio.Event()

        async def lead() -> None:
            assert await election.as_leader().ensure_path("/led")
            begins.set()
            await asyncio.Event().wait()

        leading = asyncio.create_task(election.run(lead))
        await begins.wait()
        await asyncio.to_thread(remove_children, clients[1], "/leader")
        with pytest.raises(LockLostError, match="/leader was lost"):
            await leading
        assert not election.is_leader
        leading = asyncio.create_task(election.run(lead))
        await asyncio.sleep(0)
        leading.cancel()
        with pytest.raises(asyncio.CancelledError):
            await leading
        with pytest.raises(TimeoutError, match="its own"):
            await election.run(fail)

    async def fail() -> None:
        raise TimeoutError("its own")

    tell(story)


def test_recipes_work_for_a_holder(clients: Clients, run: Callable[..., Future[object]]) -> None:
    lock = Lock(clients[0], "/lock")
    with lock:
        holder = lock.as_holder()
        items = recipes.LockingQueue(holder, "/queue")
        items.put(b"x")
        assert (items.get(timeout=5), items.consume()) == (b"x", True)
        with recipes.Party(holder, "/party", "a") as party, recipes.TreeCache(holder, "/party") as tree:
            assert (list(party), len(tree.get_children("/party"))) == (["a"], 1)
        with Semaphore(holder, "/leases"), DoubleBarrier(holder, "/double", 1):
            assert recipes.NonBlockingLease(holder, "/lease", timedelta(seconds=5))
        assert recipes.Barrier(holder, "/barrier").wait(5)
        recipes.Configuration(holder, "/config").watch(repr).stop()
        counters = [recipes.Counter(holder, "/counter", 0.0) for _ in range(4)]
        for done in [run(lambda counter: [counter.add(1.0) for _ in range(20)], each) for each in counters]:
            done.result(20)
        assert counters[0].value == 80
        assert not hasattr(holder, "set_acls"), "no transaction can check it"


def test_who_has_lost_a_lock_gives_back_what_it_took_as_the_holder(clients: Clients) -> None:
    lock = Lock(clients[0], "/lock")
    with lock:
        holder = lock.as_holder(lock.as_holder())
        items, inner, leases = recipes.LockingQueue(holder, "/queue"), Lock(holder, "/inner"), Semaphore(holder, "/leases")
        items.put(b"x")
        with recipes.Party(holder, "/party"), inner, leases:
            assert items.get(WAIT_S) == b"x"
            clients[1].delete(lock.znode)
            with pytest.raises(LockLostError):
                items.consume()
            assert items.release()
    assert clients[0].get_ephemerals("/") == []
    assert recipes.LockingQueue(clients[1], "/queue").get(WAIT_S) == b"x"


@pytest.mark.parametrize("waiting", ["queue", "lock", "barrier", "share"])
def test_a_leader_that_waits_in_a_recipe_is_ended(clients: Clients, run: Run, waiting: str) -> None:
    election, other = Election(clients[0], "/leader"), Lock(clients[1], "/taken")
    share = SetPartitioner(clients[1], "/shares", [1], time_boundary=10 * WAIT_S)
    waits = {
        "share": share.wait_for_acquire,
        "queue": recipes.LockingQueue(clients[0], "/empty").get,
        "lock": Lock(clients[0], "/taken").acquire,
        "barrier": recipes.Barrier(clients[0], "/leader").wait,
    }
    with other:
        leading = run(lambda: election.run(waits[waiting], timeout=2 * WAIT_S))
        wait_for(lambda: election.is_leader, WAIT_S, "it to lead")
        remove_children(clients[1], "/leader")
        with pytest.raises(LockLostError):
            leading.result(WAIT_S)
        wait_for(lambda: clients[0].get_ephemerals("/") == [], WAIT_S, "its place in the line to go")
    share.finish()


def test_a_forked_process_holds_nothing(clients: Clients) -> None:
    lock, leases = Lock(clients[0], "/lock"), Semaphore(clients[0], "/leases")
    items, share = recipes.LockingQueue(clients[0], "/queue"), SetPartitioner(clients[0], "/shares", [1], time_boundary=0)
    items.put(b"x")
    assert (items.get(WAIT_S), share.wait_for_acquire(WAIT_S)) == (b"x", True)
    with lock, leases:
        if (pid := fork()) == 0:
            status = 1
            try:
                for ask in (lock.acquire, items.get, lambda: share.acquired):
                    with pytest.raises(ForkedError):
                        ask()
                status = 2 * (lock.is_acquired or leases.is_acquired)
            finally:
                os._exit(status)
        assert os.waitpid(pid, 0)[1] == 0
        assert (lock.is_acquired, leases.is_acquired) == (True, True)
    share.finish()


def test_a_forked_process_is_told_once_that_its_copy_of_a_tree_stands_still(clients: Clients) -> None:
    clients[0].create("/tree", b"then")
    with recipes.TreeCache(clients[0], "/tree") as tree:
        if (pid := fork()) == 0:
            status = 1
            try:
                with pytest.warns(RuntimeWarning, match="stays as it was when this process was forked") as told:
                    found = tree.get_data("/tree").data, tree.get_children("/tree")
                status = 2 * ((found, [each.filename for each in told]) != ((b"then", frozenset()), [__file__]))
            finally:
                os._exit(status)
        assert os.waitpid(pid, 0)[1] == 0


def test_a_forked_process_may_close_its_copy_of_a_tree(clients: Clients) -> None:
    clients[0].create("/tree", b"then")
    with recipes.TreeCache(clients[0], "/tree") as tree:
        if (pid := fork()) == 0:
            status = 1
            try:
                tree.close()
                status = 0
            finally:
                os._exit(status)
        assert os.waitpid(pid, 0)[1] == 0
        clients[0].set("/tree", b"now")
        wait_for(lambda: tree.get_data("/tree").data == b"now", 10, "the change to be seen")
