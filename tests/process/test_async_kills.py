"""Goal: tasks that use the recipes for asyncio go on when the leader dies, and no promise is broken by it.

Method: workers of one AsyncClient take items out of a queue, and add each to a counter under a lock, while the leader of three
nodes is killed twice."""

import asyncio

import pytest

from fastzk import AsyncClient
from fastzk.recipes.aio import Counter, Lock, LockingQueue
from fastzk.testing.ensemble import Ensemble

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

WORKERS = 8
ITEMS = 400
KILLS = 2
WAIT_S = 120.0


def test_workers_go_on_while_leaders_are_killed(ensemble: Ensemble) -> None:
    tokens: list[int] = []
    done: list[int] = []
    inside = 0

    async def work(client: AsyncClient) -> None:
        nonlocal inside
        lock, queue = Lock(client, "/lock"), LockingQueue(client, "/queue")
        while True:
            item = int(await queue.get())
            async with lock as token:
                inside += 1
                assert inside == 1, "two have the lock"
                tokens.append(token)
                if await queue.consume():
                    await Counter(client, "/sum").add(item)
                    done.append(item)  # not before: with the last one all are cancelled
                inside -= 1

    async def story() -> None:
        async with asyncio.timeout(WAIT_S), AsyncClient(ensemble.native_hosts) as client:
            await LockingQueue(client, "/queue").put_all([b"%d" % number for number in range(ITEMS)])
            workers = [asyncio.create_task(work(client)) for _ in range(WORKERS)]
            for kill in range(1, KILLS + 1):
                while len(done) < kill * ITEMS // (KILLS + 1):
                    await client.sync("/")
                leader = await asyncio.to_thread(ensemble.leader)
                leader.kill9()
                await client.sync("/")
                await asyncio.to_thread(ensemble.restart, leader)
                await asyncio.to_thread(ensemble.wait_all_serving)
            while len(done) < ITEMS:
                await client.sync("/")
                assert not any(worker.done() for worker in workers), "a worker has failed"
            for worker in workers:
                worker.cancel()
            await asyncio.wait(workers)
            assert await Counter(client, "/sum").value() == sum(range(ITEMS))
            assert await LockingQueue(client, "/queue").length() == 0

    asyncio.run(story())
    assert sorted(done) == list(range(ITEMS))
    assert tokens == sorted(set(tokens))
