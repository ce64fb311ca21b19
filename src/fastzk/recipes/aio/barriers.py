"""Barrier and DoubleBarrier for asyncio."""

from types import TracebackType

from fastzk import recipes
from fastzk.client.aio import AsyncClient
from fastzk.recipes.aio.recipe import Recipe, after_taking_back, awaited
from fastzk.recipes.znodes import Identifier


class Barrier(Recipe[recipes.Barrier]):
    """One that somebody puts up and takes away."""

    def __init__(self, client: AsyncClient, path: str) -> None:
        super().__init__(client, lambda: recipes.Barrier(client.blocking, path))

    create = awaited(recipes.Barrier.create)
    remove = awaited(recipes.Barrier.remove)

    async def wait(self) -> None:
        """Waits until it does not stand, through lost connections."""
        await self._claim(recipes.Barrier.wait_steps, lambda _: None)


class DoubleBarrier(Recipe[recipes.DoubleBarrier]):
    """One member.  It may enter again when it has left."""

    def __init__(self, client: AsyncClient, path: str, num_clients: int, identifier: Identifier = None) -> None:
        """num_clients: how many have to come, the same for all.  identifier: what others find in the member's znode."""
        super().__init__(client, lambda: recipes.DoubleBarrier(client.blocking, path, num_clients, identifier))

    @property
    def participating(self) -> bool:
        """True from enter() to leave()."""
        return self._recipe.participating

    async def enter(self) -> None:
        """Waits until all have come, through lost connections and sessions.  Cancelled, it is not counted any more."""
        # One that was cancelled and comes again would else meet its own znode, and count twice.
        await self._claim(lambda member: after_taking_back(self.client, member.enter_steps()), recipes.DoubleBarrier.vanish)

    async def leave(self) -> None:
        """Waits until all who are there have left or died.  Cancelled, this one has left."""
        await self._claim(recipes.DoubleBarrier.leave_steps, recipes.DoubleBarrier.vanish)

    async def __aenter__(self) -> None:
        await self.enter()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Leaves; after an error, or a cancellation, without waiting for the others."""
        if kind is None:
            await self.leave()
        else:
            self._recipe.vanish()
