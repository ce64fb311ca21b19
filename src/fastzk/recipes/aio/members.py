"""Party, Registry and the leases by the clock for asyncio."""

import warnings
from collections.abc import AsyncIterator, Callable, Mapping
from datetime import timedelta
from functools import partial
from types import TracebackType
from typing import Any, Self

from fastzk import paths, recipes
from fastzk.client.aio import AsyncClient
from fastzk.recipes.aio.recipe import Recipe, awaited, go, leave_block, single
from fastzk.recipes.aio.states import TreeCache
from fastzk.recipes.registry import Instance, decode
from fastzk.recipes.znodes import Identifier


class Party(Recipe[recipes.Party]):
    """One member, or somebody who only looks."""

    def __init__(self, client: AsyncClient, path: str, identifier: Identifier = None) -> None:
        """identifier: what the others see of this member."""
        super().__init__(client, lambda: recipes.Party(client.blocking, path, identifier))

    @property
    def participating(self) -> bool:
        """True from join() to leave()."""
        return self._recipe.participating

    leave = awaited(recipes.Party.leave)

    async def join(self) -> None:
        """Becomes a member.  Does nothing when it is one."""
        if not self.participating:  # or another task that is cancelled here would end it for all who share it
            await self._claim(lambda party: single(party.join), recipes.Party.leave)

    async def members(self) -> list[str]:
        """The identifiers of all members, in no order."""
        return await self._call(list, self._recipe)

    async def __aenter__(self) -> Self:
        await self.join()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await leave_block(kind, self.leave())


class Registry(Recipe[recipes.Registry]):
    """Services by their names.  What is registered here stays for as long as the client has sessions."""

    def __init__(self, client: AsyncClient, path: str = "/services") -> None:
        super().__init__(client, lambda: recipes.Registry(client.blocking, path))

    unregister = awaited(recipes.Registry.unregister)
    services = awaited(recipes.Registry.services)
    discover = awaited(recipes.Registry.discover)

    async def register(
        self, name: str, address: str, port: int | None = None, metadata: Mapping[str, Any] | None = None
    ) -> Instance:
        """Offers a service.  metadata: what JSON can say.  Raises as recipes.Registry does."""
        registry = self._recipe
        return await go(
            self.client,
            single(registry.register, name, address, port, metadata),
            lambda instance: instance and registry.unregister(instance),
        )

    async def watch(self, name: str) -> AsyncIterator[list[Instance]]:
        """All instances of a service, now and after each change; who is slow is told the newest.  Raises as TreeCache does."""
        told: list[Instance] | None = None
        async with TreeCache(self.client, self._recipe.service_path(name), max_depth=1) as tree:
            async for _ in tree.changes():
                found = [tree.get_data(paths.join(tree.path, child)) for child in tree.get_children(tree.path) or ()]
                records = [record.data.decode(errors="replace") for record in found if record is not None]
                instances = [instance for record in records if (instance := decode(record, tree.path))]
                if instances != told:
                    told = instances
                    yield instances


class _Lease(Recipe[Callable[[], object]]):
    """One that is asked for by a call, and not when it is made, as the blocking ones are."""

    async def obtain(self) -> bool:
        """Asks for it, or renews it; False when another one has it.  Cancelled, it may be obtained all the same."""
        return bool(await self._call(self._recipe))

    def __bool__(self) -> bool:
        warnings.warn("a lease of asyncio is always true: `if await lease.obtain():` asks for it", RuntimeWarning, stacklevel=2)
        return True


class NonBlockingLease(_Lease):
    """A lease by the clock: its holder keeps it for so long, whether it runs or not."""

    def __init__(self, client: AsyncClient, path: str, duration: timedelta, identifier: Identifier = None) -> None:
        """identifier: of the holder, the host's name if there is none."""
        super().__init__(client, lambda: partial(recipes.NonBlockingLease, client.blocking, path, duration, identifier))


class MultiNonBlockingLease(_Lease):
    """One of several such leases: so many holders at a time."""

    def __init__(self, client: AsyncClient, count: int, path: str, duration: timedelta, identifier: Identifier = None) -> None:
        """As NonBlockingLease, with the leases path/0 to path/count-1."""
        super().__init__(client, lambda: partial(recipes.MultiNonBlockingLease, client.blocking, count, path, duration, identifier))
