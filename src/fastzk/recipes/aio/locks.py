"""Lock, ReadLock, WriteLock, Election and Semaphore for asyncio."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from inspect import isawaitable
from types import TracebackType
from typing import Any, ClassVar

from fastzk import recipes
from fastzk.client.aio import AsyncClient
from fastzk.client.aio_calls import AsyncCalls, AsyncHolderClient
from fastzk.recipes.aio.recipe import Recipe, awaited, go, leave_block
from fastzk.recipes.away import listener_for_silence
from fastzk.recipes.election import GRACE_S, silence
from fastzk.recipes.holding import LockLostError, LossListener, LossListeners
from fastzk.recipes.znodes import Identifier


class Lock(Recipe[recipes.Lock]):
    """A lock that one task has at a time, as asyncio.Lock: who has it cannot take it again, and any task may release it.

    Tasks that share the object take turns in their loop, and cost the servers nothing."""

    _blocking: ClassVar[type[recipes.Lock]] = recipes.Lock

    def __init__(self, client: AsyncClient, path: str, identifier: Identifier = None) -> None:
        """path: of the znode that is the lock; it is made when it is missing.  identifier: what contenders() shows."""
        self._listeners = LossListeners()
        super().__init__(client, lambda: self._lock(path, identifier))
        # Held by the task that has the lock, or waits for it.
        self._turn = asyncio.Lock()
        self._owner: asyncio.Task[Any] | None = None

    def _lock(self, path: str, identifier: Identifier) -> recipes.Lock:
        lock = self._blocking(self.client.blocking, path, identifier)
        lock.add_listener(self._listeners.tell)
        return lock

    @property
    def is_acquired(self) -> bool:
        """True while a task has the lock and nobody else can; see recipes.Lock.is_acquired."""
        return self._recipe.is_acquired

    @property
    def loss(self) -> LockLostError | None:
        """How whoever has taken this lock has lost it; None for one who has it, and for nobody."""
        return self._recipe.loss

    @property
    def token(self) -> int:
        """The fencing token of whoever has this lock now; 0 for nobody."""
        return self._recipe.token

    @property
    def znode(self) -> str:
        """The path of the znode that is there for exactly as long as this lock is taken.  Empty for nobody."""
        return self._recipe.znode

    def as_holder(self, client: AsyncCalls | None = None) -> AsyncHolderClient:
        """The client as the one who has this lock now: its writes are done only while the lock is held, else LockLostError is
        raised.

        client: as whoever has another lock, for writes that need both.  Raises RuntimeError when nobody has the lock here."""
        client = client or self.client
        return AsyncHolderClient(client, self._recipe.as_holder(client.blocking))

    def add_listener(self, listener: LossListener) -> None:
        """Has a function called with a LockLostError, in the loop, when whoever has this lock loses it."""
        self._listeners.add(self.client.in_loop(listener))

    def remove_listener(self, listener: LossListener) -> None:
        """Takes a listener off."""
        self._listeners.remove(self.client.in_loop(listener))

    contenders = awaited(recipes.Lock.contenders)

    async def acquire(self, blocking: bool = True) -> bool:
        """Takes the lock; gives True, or False when it is not free and blocking is False.

        Waits through lost connections and sessions.  Raises RuntimeError when this task has the lock already, and what a client's
        calls raise."""
        if not blocking and self._turn.locked():
            return False
        if self._owner is asyncio.current_task():
            raise RuntimeError(f"this task has the lock {self._recipe.path} already, and would wait for itself: release it first")
        await self._turn.acquire()
        is_taken = False
        try:
            is_taken = await self._claim(lambda lock: lock.take(blocking), recipes.Lock.give_back)
        finally:
            if not is_taken:
                self._turn.release()
        self._owner = asyncio.current_task() if is_taken else None
        return is_taken

    async def release(self) -> bool:
        """Gives the lock back; False when nobody has it here.  Cancelled, or without a connection, it is done as soon as can be."""
        if not self._recipe.znode:
            return False
        held, self._recipe = self._recipe, self._make()
        self._owner = None
        self._turn.release()
        await self._call(held.give_back)
        return True

    async def __aenter__(self) -> int:
        """Takes the lock and gives the fencing token."""
        await self.acquire()
        return self.token

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await leave_block(kind, self.release())


class WriteLock(Lock):
    """The half of a shared lock that one has alone; the other is a ReadLock on the same path."""


class ReadLock(Lock):
    """The half of a shared lock that many have at a time; it waits for the writers that asked before."""

    _blocking = recipes.ReadLock


class Election(Lock):
    """One candidate.  It is a lock that one keeps for as long as one leads; its token is the term."""

    @property
    def is_leader(self) -> bool:
        """True while this candidate leads, as far as its client knows."""
        return self.is_acquired

    def as_leader(self, client: AsyncCalls | None = None) -> AsyncHolderClient:
        """The client as the leader: its writes are done only while this candidate leads.  As Lock.as_holder()."""
        return self.as_holder(client)

    async def run[**P](self, func: Callable[P, Awaitable[object]], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Waits until elected, and leads until the coroutine ends.  Raises what it raises.

        Raises LockLostError when the lead is lost, or may be since no server was reached for as long as a session lives, and the
        coroutine goes on: a second later it is cancelled.  To stand again, call run() again."""
        async with self:
            losses: list[LockLostError] = []

            def on_loss(loss: LockLostError) -> None:
                losses.append(loss)
                if len(losses) > 1:
                    return
                with suppress(RuntimeError):  # the coroutine has just ended
                    term.reschedule(asyncio.get_running_loop().time() + GRACE_S)

            client, tell = self.client.blocking, self.client.in_loop(on_loss)
            on_state = listener_for_silence(client, lambda: tell(silence(self._recipe.path)))
            try:
                async with asyncio.timeout(None) as term:
                    self.add_listener(on_loss)
                    client.add_listener(on_state)
                    on_state(client.state)  # it may have changed before
                    if (loss := self.loss) is not None:
                        raise loss
                    leading = func(*args, **kwargs)
                    if not isawaitable(leading):
                        raise TypeError(f"{func!r} is no async function, and gave {leading!r}")
                    await leading
            except TimeoutError as error:
                if not term.expired():
                    raise  # the coroutine's own
                raise losses[0] from error
            finally:
                client.remove_listener(on_state)
                self.remove_listener(on_loss)


class Semaphore(Recipe[recipes.Semaphore]):
    """A number of leases.  Each acquire() takes one more, each release() gives one back."""

    def __init__(self, client: AsyncClient, path: str, identifier: Identifier = None, max_leases: int = 1) -> None:
        """max_leases: the same for all who use the path.  identifier: what lease_holders() shows."""
        super().__init__(client, lambda: recipes.Semaphore(client.blocking, path, identifier, max_leases))
        self._listeners = LossListeners()
        self._recipe.add_listener(self._listeners.tell)

    @property
    def is_acquired(self) -> bool:
        """True while there is a lease that nobody else can have; see recipes.Semaphore.is_acquired."""
        task = None
        with suppress(RuntimeError):  # asked outside of the loop
            task = asyncio.current_task()
        return self._recipe.is_acquired_by(task)

    def add_listener(self, listener: LossListener) -> None:
        """Has a function called with a LockLostError, in the loop, for each lease that is lost here."""
        self._listeners.add(self.client.in_loop(listener))

    def remove_listener(self, listener: LossListener) -> None:
        """Takes a listener off."""
        self._listeners.remove(self.client.in_loop(listener))

    lease_holders = awaited(recipes.Semaphore.lease_holders)

    async def release(self) -> bool:
        """Gives a lease back, one that this task has taken if there is one; False when there is none at all."""
        return await self._call(self._recipe.release, owner=asyncio.current_task())

    async def acquire(self, blocking: bool = True) -> bool:
        """Takes a lease; gives True, or False when none is free and blocking is False.

        Raises ValueError when others use the path with another number of leases, and what a client's calls raise."""
        leases, task = self._recipe, asyncio.current_task()
        return await go(self.client, leases.take(blocking, owner=task), lambda is_taken: is_taken and leases.release(owner=task))

    async def __aenter__(self) -> None:
        await self.acquire()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await leave_block(kind, self.release())
