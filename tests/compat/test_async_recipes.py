"""Goal: the recipes for asyncio do what the blocking ones do, and a call that is cancelled leaves nothing behind.

Method: tasks of one client against a real worker and a whole node, with a blocking client that looks at the same znodes.  Cancelled
calls are cancelled at many moments, from before their first message to after their last."""

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from datetime import timedelta
from typing import Any, cast

import pytest

from fastzk import AsyncClient, Client, recipes
from fastzk.data import ACL, ANYONE_ID_UNSAFE, ZnodeStat
from fastzk.defs import Perms
from fastzk.errors import ConnectionClosedError, NoAuthError
from fastzk.recipes.aio import (
    Barrier,
    ChildrenWatch,
    Configuration,
    Counter,
    DataWatch,
    DoubleBarrier,
    Election,
    Lock,
    LockingQueue,
    LockLostError,
    MultiNonBlockingLease,
    NonBlockingLease,
    Party,
    Queue,
    ReadLock,
    Registry,
    Semaphore,
    TreeCache,
    WriteLock,
)

Clients = tuple[Client, Client]
Tell = Callable[[Callable[[AsyncClient], Coroutine[Any, Any, None]]], None]

# When calls are cancelled, in seconds: from before their first message to after their last one, on slow machines too.
MOMENTS = [0.0001 * 1.2**number for number in range(40)]


async def until_count(client: AsyncClient, path: str, count: int) -> None:
    """Waits until a znode has so many children."""
    async for names in ChildrenWatch(client, path):
        if len(names) == count:
            return


async def cut_off(call: Coroutine[Any, Any, object], after_s: float) -> object:
    """What a call gives that is cancelled after so many seconds; None if it was."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(after_s):
            return await call
    return None


def test_one_task_at_a_time_has_the_lock(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        tokens: list[int] = []
        inside = 0

        async def contend(lock: Lock) -> None:
            nonlocal inside
            for _ in range(10):
                async with lock as token:
                    inside += 1
                    assert inside == 1
                    assert lock.is_acquired
                    await client.exists("/")
                    tokens.append(token)
                    inside -= 1

        shared = Lock(client, "/lock")
        await asyncio.gather(*(contend(shared if number % 2 else Lock(client, "/lock")) for number in range(8)))
        assert len(tokens) == 80
        assert tokens == sorted(set(tokens))
        assert await client.get_children("/lock") == []
        assert await shared.release() is False

    tell(story)


def test_who_has_the_lock_cannot_wait_for_it(tell: Tell) -> None:
    """It waited for itself, for ever."""

    async def story(client: AsyncClient) -> None:
        lock = Lock(client, "/lock")
        async with lock:
            with pytest.raises(RuntimeError, match="/lock already"):
                await lock.acquire()
            assert not await lock.acquire(blocking=False)
            other = asyncio.create_task(lock.acquire())
            await asyncio.sleep(0)
        assert await other
        await lock.release()
        async with lock:
            pass

    tell(story)


def test_an_async_function_is_told_of_a_loss(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        told: asyncio.Queue[str] = asyncio.Queue()

        async def on_loss(loss: LockLostError) -> None:
            await told.put(loss.path)

        lock, leases = Lock(client, "/lock"), Semaphore(client, "/leases")
        lock.add_listener(on_loss)
        leases.add_listener(on_loss)
        async with lock, leases:
            for path in ("/lock", "/leases"):
                (name,) = await client.get_children(path)
                await client.delete(f"{path}/{name}")
                assert await told.get() == path

    tell(story)


def test_many_who_wait_keep_nobody_else_from_working(tell: Tell) -> None:
    """They are many more than the client has threads."""

    async def story(client: AsyncClient) -> None:
        async with Lock(client, "/lock", "holder") as token:
            waiting = [asyncio.create_task(Lock(client, "/lock").acquire()) for _ in range(200)]
            waiting += [asyncio.create_task(LockingQueue(client, "/queue").get()) for _ in range(50)]
            await until_count(client, "/lock", 201)
            assert await Counter(client, "/counter").add(1) == 1
            async with Lock(client, "/other") as other:
                assert other > token
            assert await Lock(client, "/lock").acquire(blocking=False) is False
            for task in waiting:
                task.cancel()
            await asyncio.wait(waiting)
            await until_count(client, "/lock", 1)

    tell(story)


def test_a_lock_that_was_cancelled_at_any_moment_is_free(tell: Tell, clients: Clients) -> None:
    async def story(client: AsyncClient) -> None:
        lock = Lock(client, "/lock")
        outcomes = set()
        for moment in MOMENTS:
            outcomes.add(is_taken := await cut_off(lock.acquire(), moment))
            if is_taken:
                await cut_off(lock.release(), 0)  # a release is done all the same
        assert outcomes == {None, True}, "some were in time, and some were not"
        await until_count(client, "/lock", 0)
        assert await asyncio.to_thread(recipes.Lock(clients[1], "/lock").acquire, timeout=5.0)

    tell(story)


def test_no_item_is_lost_with_a_get_that_was_cancelled(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        queue, locking = Queue(client, "/queue"), LockingQueue(client, "/locking")
        moments = [*MOMENTS, 10.0]  # the last is not cut off, however slow all is
        items = [b"%02d" % number for number in range(len(moments))]
        await asyncio.gather(*(queue.put(item) for item in items), locking.put_all(items))
        taken = [await cut_off(queue.get(), moment) for moment in moments]
        reserved = []
        for moment in moments:
            reserved.append(await cut_off(locking.get(), moment))
            if reserved[-1] is not None:
                assert await locking.consume()
        for found in (taken, reserved):
            assert None in found
            assert any(found)
        # What was on its way back may come a moment later.
        while len(rest := [item for item in taken if item is not None]) < len(items):
            taken.append(await queue.get())
        while len(done := [item for item in reserved if item is not None]) < len(items):
            reserved.append(await locking.get())
            assert await locking.consume()
        assert sorted(rest) == items  # type: ignore[type-var]
        assert sorted(done) == items  # type: ignore[type-var]
        assert (await queue.length(), await locking.length()) == (0, 0)

    tell(story)


def test_a_loop_over_a_queue_may_be_left_after_its_client(tell: Tell) -> None:
    """After `break` asyncio closes it some time later, and would log what it raises."""

    async def story(client: AsyncClient) -> None:
        queue = LockingQueue(client, "/queue")
        await queue.put(b"x")
        items: Any = aiter(queue)
        assert await anext(items) == b"x"
        await client.stop()
        await items.aclose()
        await client.start()
        assert await queue.get() == b"x"

    tell(story)


def test_a_loop_over_a_queue_consumes_what_it_has_done(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        queue = LockingQueue(client, "/queue")
        done = []

        async def work() -> None:
            async for item in queue:
                if item == b"3":
                    raise ValueError(item)
                done.append(item)

        working = asyncio.create_task(work())
        for item in (b"1", b"2", b"3"):
            await queue.put(item)
        with pytest.raises(ValueError, match="3"):
            await working
        assert done == [b"1", b"2"]
        assert await LockingQueue(client, "/queue").get() == b"3"

    tell(story)


def test_tasks_share_a_queue(tell: Tell) -> None:
    """They wait for items in a loop, by themselves, and with a time limit, which may need a task of its own."""

    async def story(client: AsyncClient) -> None:
        queue = LockingQueue(client, "/queue")
        items = [b"%02d" % number for number in range(60)]
        await queue.put_all(items)
        done: list[bytes] = []

        async def loop() -> None:
            async for item in queue:
                await client.exists("/")
                done.append(item)

        async def get(timeout_s: float | None) -> None:
            while True:
                item = await (queue.get() if timeout_s is None else asyncio.wait_for(queue.get(), timeout_s))
                await client.exists("/")
                assert await queue.holds_lock()
                assert await queue.consume()
                done.append(item)

        workers = [asyncio.create_task(work) for work in (loop(), loop(), get(None), get(None), get(10.0), get(10.0))]
        while len(done) < len(items):  # an item is gone from the queue before its task has heard so
            await client.exists("/")
        for worker in workers:
            worker.cancel()
        await asyncio.wait(workers)
        assert sorted(done) == items

    tell(story)


def test_readers_share_candidates_lead_and_leases_are_counted(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        async with ReadLock(client, "/lock", "one"), ReadLock(client, "/lock", "two") as token:
            writer = WriteLock(client, "/lock", "writer")
            assert await writer.acquire(blocking=False) is False
            assert await writer.contenders() == ["one", "two"]
        async with writer as later:
            assert later > token

        led = []

        async def lead(name: str) -> None:
            led.append((name, first.is_leader, second.is_leader))

        first, second = Election(client, "/election"), Election(client, "/election")
        await first.run(lead, "first")
        await second.run(lead, "second")
        assert led == [("first", True, False), ("second", False, True)]
        with pytest.raises(TypeError, match="is no async function, and gave 5"):
            await first.run(cast(Any, lambda: 5))

        leases = Semaphore(client, "/leases", "host", max_leases=2)
        async with leases, leases:
            assert await leases.lease_holders() == ["host", "host"]
            assert await leases.acquire(blocking=False) is False
            for moment in MOMENTS[::4]:
                assert await cut_off(leases.acquire(), moment) is None
        assert not leases.is_acquired
        await until_count(client, "/leases", 0)
        assert await leases.acquire(blocking=False)

    tell(story)


def test_barriers(tell: Tell, clients: Clients) -> None:
    async def story(client: AsyncClient) -> None:
        barrier = Barrier(client, "/barrier")
        await barrier.create()
        waiting = asyncio.create_task(barrier.wait())
        assert await asyncio.to_thread(recipes.Barrier(clients[1], "/barrier").wait, 0.05) is False
        assert not waiting.done()
        assert await barrier.remove()
        await waiting

        met = 0

        async def meet() -> None:
            nonlocal met
            async with DoubleBarrier(client, "/both", 3) as _:
                met += 1
            assert met == 3

        gives_up = asyncio.create_task(meet())
        await until_count(client, "/both", 1)
        gives_up.cancel()
        await until_count(client, "/both", 0)
        await asyncio.gather(meet(), meet(), meet())

    tell(story)


def test_states_are_iterated(tell: Tell, clients: Clients) -> None:
    async def story(client: AsyncClient) -> None:
        states = aiter(DataWatch(client, "/a"))
        assert await anext(states) == (None, None)
        await client.create("/a", b"0")
        assert (await anext(states))[0] == b"0"
        for number in range(1, 4):
            await client.set("/a", b"%d" % number)
        assert (await anext(states))[0] in (b"1", b"2", b"3")
        last = asyncio.create_task(anext(aiter(DataWatch(client, "/a"))))
        assert (await last)[0] == b"3"

        counter = Counter(client, "/counter")
        sums = await asyncio.gather(*(counter.add(1) for _ in range(100)))
        assert sorted(sums) == list(range(1, 101))
        assert await counter.value() == 100

        config = Configuration(client, "/config")
        async for settings in config.watch():
            if settings.version == 3:
                break
            await config.update(lambda values: values.update(port=values.get("port", 0) + 1))
        assert [old.values for old in await config.history()] == [{"port": 1}, {"port": 2}, {"port": 3}]

        async with TreeCache(client, "/a") as tree:
            assert tree.get_data("/a/b") is None
            await client.create("/a/b", b"x")
            async for _ in tree.changes():
                if (found := tree.get_data("/a/b")) is not None:
                    assert found.data == b"x"
                    break

    tell(story)


def test_states_are_told_to_functions(tell: Tell, caplog: pytest.LogCaptureFixture) -> None:
    async def story(client: AsyncClient) -> None:
        told: asyncio.Queue[object] = asyncio.Queue()

        @DataWatch(client, "/a")
        async def on_data(data: bytes | None, stat: ZnodeStat | None) -> bool:
            await told.put(data)
            if data == b"1":
                raise LookupError("no use for it")
            return data != b"2"

        assert await told.get() is None
        for data in (b"1", b"2", b"3"):
            await client.ensure_path("/a")
            await client.set("/a", data)
            if data != b"3":
                while await told.get() != data:
                    pass  # the znode was there before its data
        watch = ChildrenWatch(client, "/a", lambda names: told.put_nowait(names))
        assert await told.get() == [], "nobody was told of 3"
        await client.create("/a/b")
        assert await told.get() == ["b"]
        watch.stop()
        await client.create("/a/c")
        with pytest.raises(RuntimeError, match="its function already"):
            watch(print)
        DataWatch(client, "/a", told.put_nowait)
        assert told.empty()

    tell(story)
    assert "no use for it" in caplog.text


def test_members_and_services(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        async with Party(client, "/party", "one"), Party(client, "/party", "two") as party:
            assert sorted(await party.members()) == ["one", "two"]
        await until_count(client, "/party", 0)
        for moment in MOMENTS[::4]:
            party = Party(client, "/party", "briefly")
            await cut_off(party.join(), moment)
            await party.leave()
        await until_count(client, "/party", 0)

        registry = Registry(client)
        instances = registry.watch("web")
        assert await anext(instances) == []
        web = await registry.register("web", "10.0.0.1", 80)
        assert await anext(instances) == await registry.discover("web") == [web]
        assert await registry.services() == ["web"]
        assert await registry.unregister(web)
        assert await anext(instances) == []

        lease = NonBlockingLease(client, "/lease", timedelta(hours=1), "one")
        assert await lease.obtain()
        assert await lease.obtain(), "it is renewed"
        assert not await NonBlockingLease(client, "/lease", timedelta(hours=1), "two").obtain()
        assert await MultiNonBlockingLease(client, 2, "/leases", timedelta(hours=1), "two").obtain()

    tell(story)


def test_a_configuration_that_has_no_values_yet_is_told_once(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        config = Configuration(client, "/config")
        told = config.watch()
        assert (await anext(told)).version == 0
        await client.create("/config")
        following = asyncio.ensure_future(anext(told))
        await asyncio.wait([following], timeout=0.1)
        assert await config.update(port=1) == await following

    tell(story)


def test_who_waits_is_told_of_the_end(native_hosts: tuple[str, str], clients: Clients) -> None:
    async def story() -> None:
        client = AsyncClient(native_hosts[0])
        await client.start()
        lock, states = Lock(client, "/lock"), aiter(DataWatch(client, "/none"))
        assert recipes.Lock(clients[0], "/lock").acquire()
        await anext(states)
        waiting = [asyncio.create_task(lock.acquire()), asyncio.ensure_future(anext(states))]
        await until_count(client, "/lock", 2)
        await client.stop()
        for task in waiting:
            with pytest.raises(ConnectionClosedError):
                await task

    asyncio.run(story())


def test_a_watch_goes_on_when_its_function_awaits_what_was_cancelled(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        told: asyncio.Queue[bytes | None] = asyncio.Queue()
        reported: list[BaseException] = []
        asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))
        cancelled = asyncio.get_running_loop().create_future()
        cancelled.cancel()

        async def on_data(data: bytes | None, stat: ZnodeStat | None) -> None:
            told.put_nowait(data)
            await (cancelled if data is None else asyncio.Event().wait())

        watch = DataWatch(client, "/watched", on_data)
        assert await told.get() is None
        await client.create("/watched", b"1")
        assert await told.get() == b"1"
        watch.stop()
        await asyncio.wait([watch._task])
        assert [type(error) for error in reported] == [asyncio.CancelledError], "to be stopped is no fault"

    tell(story)


def test_a_watch_goes_on_when_a_group_of_tasks_fails_in_its_function(tell: Tell) -> None:
    """The group cancels the task that it stands in, which is not the end of the watch."""

    async def story(client: AsyncClient) -> None:
        reported: asyncio.Queue[BaseException] = asyncio.Queue()
        asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.put_nowait(context["exception"]))

        async def fail(data: bytes | None) -> None:
            raise OSError(data)

        async def on_data(data: bytes | None, stat: ZnodeStat | None) -> None:
            async with asyncio.TaskGroup() as group:
                group.create_task(fail(data))

        watch = DataWatch(client, "/watched", on_data)
        assert "OSError(None)" in repr(await reported.get())
        await client.create("/watched", b"1")
        assert "OSError(b'1')" in repr(await reported.get())
        watch.stop()

    tell(story)


def test_a_watch_that_may_not_read_says_so(tell: Tell) -> None:
    async def story(client: AsyncClient) -> None:
        reported: asyncio.Queue[BaseException] = asyncio.Queue()
        asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.put_nowait(context["exception"]))
        await client.create("/closed", acl=[ACL(Perms.ALL & ~Perms.READ, ANYONE_ID_UNSAFE)])
        watch = DataWatch(client, "/closed", print)
        try:
            assert isinstance(await reported.get(), NoAuthError)
        finally:
            watch.stop()
            await client.delete("/closed")

    tell(story)
