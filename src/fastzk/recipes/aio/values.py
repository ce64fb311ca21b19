"""Counter and Configuration for asyncio.  A change that is cancelled may be done all the same."""

from collections.abc import AsyncIterator

from fastzk import recipes
from fastzk.client.aio import AsyncClient
from fastzk.recipes.aio.recipe import Recipe, awaited, check_client, go, keep, single
from fastzk.recipes.aio.states import DataWatch
from fastzk.recipes.configuration import Told
from fastzk.recipes.counter import Number


class Counter[Number: (int, float)]:
    """A shared int, or float if the default is one."""

    def __init__(self, client: AsyncClient, path: str, default: Number = 0, support_curator: bool = False) -> None:
        """As fastzk.recipes.Counter."""
        check_client(client)
        self.client = client
        self._counter: recipes.Counter[Number] = recipes.Counter(client.blocking, path, default, support_curator)

    async def value(self) -> Number:
        """The number now.  Raises ValueError when the znode holds something else."""
        return await go(self.client, single(lambda: self._counter.value), keep)

    async def add(self, amount: Number) -> Number:
        """Adds to the number and gives the sum.  Raises ValueError when the znode holds something else, or the sum does not fit."""
        return await go(self.client, self._counter.add_steps(amount), keep)


class Configuration(Recipe[recipes.Configuration]):
    """The values below one path, changed together, with their history.  update()'s function is called in a thread."""

    def __init__(self, client: AsyncClient, path: str, versions_kept: int = 20) -> None:
        """versions_kept: how many stay in the history, the newest among them."""
        super().__init__(client, lambda: recipes.Configuration(client.blocking, path, versions_kept))

    read = awaited(recipes.Configuration.read)
    write = awaited(recipes.Configuration.write)
    update = awaited(recipes.Configuration.update)
    history = awaited(recipes.Configuration.history)
    rollback = awaited(recipes.Configuration.rollback)

    async def watch(self) -> AsyncIterator[recipes.Settings]:
        """The values, now and after each change; who is slow is told the newest.  Raises as DataWatch and read() do."""
        told = Told()
        async for data, stat in DataWatch(self.client, self._recipe.path):
            if told.take(settings := self._recipe.settings_of(data, stat)):
                yield settings
