"""DataWatch, ChildrenWatch and TreeCache for asyncio: what there is, now and after each change.

    async for data, stat in DataWatch(client, "/app/config"):         @DataWatch(client, "/app/config")
        ...                                                           async def on_config(data, stat):
                                                                          ...

What changes several times while the loop's body runs is told once, as it is then.  Lost connections and sessions are made up for.
When the client is stopped, the loops raise ConnectionClosedError."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from types import TracebackType
from typing import Self

from fastzk import recipes
from fastzk.client.aio import AsyncClient
from fastzk.client.event_loop import report
from fastzk.client.values import check_function
from fastzk.data import ZnodeStat
from fastzk.errors import (
    AnswerLostError,
    ConnectionClosedError,
    ConnectionLoss,
    FastzkError,
    NoNodeError,
    SessionExpiredError,
    ThrottledOpError,
)
from fastzk.recipes.aio.recipe import Recipe, check_client, until_back
from fastzk.recipes.away import THROTTLED_S
from fastzk.recipes.tree_cache import NodeData, TreeEvent
from fastzk.recipes.waiting import News


class _Watch[T](ABC):
    """The states of one znode."""

    def __init__(self, client: AsyncClient, path: str, func: Callable[..., object] | None = None) -> None:
        """func: as if it were decorated."""
        check_client(client)
        self.client = client
        self.path = path
        self._task: asyncio.Task[None] | None = None
        if func is not None:
            self(func)

    def __call__[F: Callable[..., object]](self, func: F) -> F:
        """Has a function, async or not, called with each state, one call after the other, until it gives False or stop() is called.
        The loop's exception handler logs what it raises."""
        if self._task is not None:
            raise RuntimeError(f"this watch of {self.path} has its function already")
        check_function(func, "func", is_awaited=True)
        self._task = asyncio.get_running_loop().create_task(self._serve(func))
        return func

    def stop(self) -> None:
        """The function is not called any more."""
        if self._task is not None:
            self._task.cancel()

    async def _serve(self, func: Callable[..., object]) -> None:
        try:
            async with aclosing(self.__aiter__()) as states:
                async for state in states:
                    if await _told(func, state if isinstance(state, tuple) else (state,)) is False:
                        return
        except ConnectionClosedError:
            return  # the client was stopped
        except FastzkError as error:
            report(func, error)  # nobody awaits this task

    async def __aiter__(self) -> AsyncGenerator[T]:
        news = News()
        mark: int | None = -1
        try:
            while True:
                news.clear()
                try:
                    newest, state = await self._look(news)
                except ConnectionClosedError, AnswerLostError:
                    raise
                except ConnectionLoss, SessionExpiredError:
                    await until_back(self.client)
                    continue
                except ThrottledOpError:
                    await asyncio.sleep(THROTTLED_S)
                    continue
                if newest != mark:
                    mark = newest
                    yield state
                await self.client.until(news.when_set)
        finally:
            self.client.blocking.remove_watch_async(self.path, news.on_event)

    @abstractmethod
    async def _look(self, news: News) -> tuple[int | None, T]:
        """The state now, and a number that is another one after each change (None: there is no znode).

        Of what happens from now on there will be news: the watch leaves before the read does."""


async def _told(func: Callable[..., object], arguments: tuple[object, ...]) -> object:
    """What a function of the user gives, async or not; None when it has failed."""
    task = asyncio.current_task()
    assert task is not None, "a watch has one"
    cancellations = task.cancelling()  # a TaskGroup that has failed leaves one counted
    try:
        given = func(*arguments)
        return await given if asyncio.iscoroutine(given) else given
    except asyncio.CancelledError as error:
        if task.cancelling() > cancellations:
            raise
        report(func, error)  # it has awaited what was cancelled
    except Exception as error:
        report(func, error)
    return None


class DataWatch(_Watch[tuple[bytes | None, ZnodeStat | None]]):
    """Data and ZnodeStat; both None for a znode that is missing."""

    async def _look(self, news: News) -> tuple[int | None, tuple[bytes | None, ZnodeStat | None]]:
        armed = self.client.blocking.exists_async(self.path, news.on_event)
        read = self.client.blocking.get_async(self.path)
        await self.client.result(armed)
        try:
            data, stat = await self.client.result(read)
        except NoNodeError:
            return None, (None, None)
        return stat.mzxid, (data, stat)


class ChildrenWatch(_Watch[list[str]]):
    """The names of the children; none for a znode that is missing."""

    async def _look(self, news: News) -> tuple[int | None, list[str]]:
        armed = self.client.blocking.exists_async(self.path, news.on_event)
        read = self.client.blocking.get_children_async(self.path, news.on_event, include_data=True)
        await self.client.result(armed)
        try:
            names, stat = await self.client.result(read)
        except NoNodeError:
            return None, []
        return stat.pzxid, names


class TreeCache(Recipe[recipes.TreeCache]):
    """A live copy of a tree, read without waiting."""

    def __init__(self, client: AsyncClient, path: str, max_depth: int | None = None, max_znodes: int | None = None) -> None:
        """max_depth: how far below the path, 1 being its children.  max_znodes: a tree that has more ends the copy."""
        self.path = path
        self._listeners: list[Callable[[TreeEvent], None]] = []
        super().__init__(client, lambda: self._copy(recipes.TreeCache(client.blocking, path, max_depth, max_znodes)))

    def _copy(self, tree: recipes.TreeCache) -> recipes.TreeCache:
        for listener in self._listeners:
            tree.listen(listener)
        return tree

    async def start(self) -> None:
        """Waits until all of the tree is there.  Raises CacheLimitError, and what a client's calls raise."""
        await self._claim(recipes.TreeCache.start_steps, recipes.TreeCache.close)

    def close(self) -> None:
        """Ends it, for good; listeners are not called any more."""
        self._recipe.close()

    def listen(self, listener: Callable[[TreeEvent], object]) -> None:
        """Has a function called, in the loop, with each TreeEvent from now on; before start(), of all that is there, too."""
        self._listeners.append(self.client.in_loop(listener))
        self._recipe.listen(self._listeners[-1])

    def get_data(self, path: str) -> NodeData | None:
        """A znode, or None.  Raises ValueError for one outside of the copy, and the reason when it has ended."""
        return self._recipe.get_data(path)

    def get_children(self, path: str) -> frozenset[str] | None:
        """The names of a znode's children, or None when it is not there.  Raises as get_data() does."""
        return self._recipe.get_children(path)

    async def changes(self) -> AsyncGenerator[None]:
        """A step at once, and one whenever the copy has changed since.  Raises the reason when it has ended."""
        has_changed = asyncio.Event()
        self.listen(lambda _: has_changed.set())
        while True:
            has_changed.clear()
            self.get_data(self.path)
            yield
            await has_changed.wait()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()
