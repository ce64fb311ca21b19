"""Queue and LockingQueue for asyncio."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from typing import Any

from fastzk import recipes
from fastzk.client.aio import AsyncClient
from fastzk.errors import ConnectionLoss, ThrottledOpError
from fastzk.recipes.aio.recipe import Recipe, awaited, go, single, until_back
from fastzk.recipes.away import THROTTLED_S, tell_throttled
from fastzk.recipes.queue import Item
from fastzk.recipes.taking import Taker


class Queue(Recipe[recipes.Queue]):
    """A queue whose items are gone when they are taken."""

    def __init__(self, client: AsyncClient, path: str) -> None:
        super().__init__(client, lambda: recipes.Queue(client.blocking, path))

    put = awaited(recipes.Queue.put)
    length = awaited(recipes.Queue.__len__)

    async def get(self) -> bytes | None:
        """Takes the first item; None when there is none.  Cancelled, what it took goes back to its place."""
        queue = self._recipe

        def put_back(item: Item | None) -> None:
            if item is not None:
                queue.put_back(item)

        item = await go(self.client, single(queue.take), put_back)
        return None if item is None else item.value


class LockingQueue(Recipe[recipes.LockingQueue]):
    """A queue whose items come back when their taker dies.

        async for mail in LockingQueue(client, "/mails"):
            await send(mail)

    An item is consumed when the loop asks for the next one.  A loop that is left by an error, a cancellation or `break` gives the
    last one back, unless consume() was called.  Tasks may share the object: each has an item of its own."""

    def __init__(self, client: AsyncClient, path: str) -> None:
        super().__init__(client, lambda: recipes.LockingQueue(client.blocking, path))

    put = awaited(recipes.LockingQueue.put)
    put_all = awaited(recipes.LockingQueue.put_all)
    length = awaited(recipes.LockingQueue.__len__)

    # Whose a call is, is known where it is made: asyncio.wait_for() and others await it in a task of their own.

    def get(self) -> Coroutine[Any, Any, bytes]:
        """Waits for the first item that is free, reserves it and gives it; the same one again until this task has consumed or
        released it.  Cancelled, it leaves nothing reserved."""
        return self._get(_caller())

    def holds_lock(self, item: bytes | None = None) -> Coroutine[Any, Any, bool]:
        """As recipes.LockingQueue.holds_lock(), of this task."""
        return self._call(self._recipe.takers.finish, _caller(), item, Taker.holds_lock)

    def consume(self, item: bytes | None = None) -> Coroutine[Any, Any, bool]:
        """As recipes.LockingQueue.consume(), of this task."""
        return self._call(self._recipe.takers.finish, _caller(), item, Taker.consume)

    def release(self, item: bytes | None = None) -> Coroutine[Any, Any, bool]:
        """As recipes.LockingQueue.release(), of this task."""
        return self._call(self._recipe.takers.finish, _caller(), item, Taker.release)

    async def _get(self, owner: object) -> bytes:
        return (await self._take(owner))[1]

    async def _take(self, owner: object) -> tuple[Taker, bytes]:
        owner = owner or asyncio.current_task()
        takers = self._recipe.takers
        taker = takers.begin(owner)
        try:
            item = await go(self.client, taker.get_steps(), lambda _: taker.release_later())
        except Exception:
            takers.end(owner, taker, None)
            raise
        assert item is not None, "it waits for ever"
        takers.end(owner, taker, item)
        return taker, item

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while True:
            taker, item = await self._take(_caller())
            try:
                yield item
                await self._consume(taker)
            finally:
                self._recipe.takers.abandon(taker)  # awaits nothing: the event loop may be about to end

    async def _consume(self, taker: Taker) -> None:
        """A loop that goes on waits for a server, and for a quota."""
        while True:
            try:
                await self._call(self._recipe.takers.finish_own, taker, Taker.consume)
                return
            except ConnectionLoss:
                await until_back(self.client)
            except ThrottledOpError as error:
                tell_throttled(error, self.client.blocking)
                await asyncio.sleep(THROTTLED_S)


def _caller() -> object:
    """The task that calls; None outside of tasks."""
    try:
        return asyncio.current_task()
    except RuntimeError:  # there is no loop yet
        return None
