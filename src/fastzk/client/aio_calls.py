"""The calls about znodes for asyncio: those of a client for threads, awaited.

Here are what an AsyncClient and an AsyncHolderClient have in common, and the second, whose writes are done only while something is
held (holder.py).

Rule: names, arguments, types and docstrings are those of the blocking calls, and are written down there alone: awaited() takes
them over."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from functools import wraps
from types import TracebackType
from typing import Any, Concatenate, Literal, Self, cast, overload

from fastzk.client import values
from fastzk.client.event_loop import EventLoop, InLoop
from fastzk.client.holder import Calls, HolderClient
from fastzk.client.pages import Pages, names_awaited
from fastzk.client.results import AsyncResult
from fastzk.client.transaction import Operations, Reads, Writes
from fastzk.client.watches import WatchFunction
from fastzk.data import ZnodeStat
from fastzk.defs import ANY_VERSION
from fastzk.errors import AnswerLostError


def awaited[T, **P](
    method: Callable[Concatenate[Any, P], T],
) -> Callable[Concatenate[AsyncCalls, P], Coroutine[Any, Any, T]]:
    """A blocking call as one of AsyncCalls: its _async twin is asked, and awaited.  A watch function is called in the loop."""
    blocking: Any = method
    code = blocking.__code__
    plain = code.co_varnames[1 : code.co_argcount]
    options = code.co_varnames[code.co_argcount : code.co_argcount + code.co_kwonlyargcount]
    takes = ["self", *plain, *(options and ["*", *options])]
    gives = ["self._watch(watch)" if name == "watch" else name for name in plain]
    gives += [f"{name}={name}" for name in options if name != "timeout"]
    waits = ", timeout" if "timeout" in options else ""
    # Written out, as collections.namedtuple does it: to hand on *args and **kwargs would take longer than all the rest.
    text = f"""async def call({", ".join(takes)}):
        return await self.result(self.blocking.{blocking.__name__}_async({", ".join(gives)}){waits})"""
    made: dict[str, Any] = {}
    exec(text, made)
    call = made["call"]
    call.__defaults__, call.__kwdefaults__ = blocking.__defaults__, blocking.__kwdefaults__
    return cast(Callable[Concatenate["AsyncCalls", P], Coroutine[Any, Any, T]], wraps(method)(call))


class AsyncCalls:
    """Functions that they are given are called in the loop; async ones run there as tasks, one call after the other."""

    # The client below, threads for what blocks, and where results are awaited.
    blocking: Calls
    threads: ThreadPoolExecutor
    loop: EventLoop

    def until(self, link: Callable[[Callable[[object], None]], object]) -> Coroutine[Any, Any, None]:
        """Waits until a function that link() is given has been called, by whatever thread."""
        return self.loop.until(link)

    def in_loop[T](self, function: Callable[[T], object], then: Callable[[Any], object] | None = None) -> InLoop[T]:
        """A function for other threads, which has this one called in the loop.  then: is given what it returns."""
        return InLoop(self.loop, function, then)

    async def result[T](self, result: AsyncResult[T], timeout: float | None = None) -> T:
        """What an _async call of the client below gives.  Raises what that call does, and ClientTimeoutError."""
        if not result.ready():
            result.in_any_order()  # what this thread asks for meanwhile is other tasks'
            if timeout is None:
                await self.loop.until(result.on_ready)
            else:
                try:
                    async with asyncio.timeout(timeout):
                        await self.loop.until(result.on_ready)
                except TimeoutError:
                    if not result.ready():
                        raise result.late(timeout) from None
        return result.get_nowait()

    def _watch(self, function: WatchFunction | None) -> WatchFunction | None:
        if function is None:
            return None
        values.check_function(function, is_awaited=True)
        return self.in_loop(function)

    # ---- reads

    exists = awaited(Calls.exists)
    get = awaited(Calls.get)
    get_acls = awaited(Calls.get_acls)
    get_all_children_number = awaited(Calls.get_all_children_number)
    get_ephemerals = awaited(Calls.get_ephemerals)
    sync = awaited(Calls.sync)

    @overload
    async def get_children(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        linearizable: bool | None = ...,
        *,
        include_data: Literal[False] = ...,
        timeout: float | None = ...,
    ) -> list[str]: ...
    @overload
    async def get_children(
        self,
        path: str,
        watch: WatchFunction | None = ...,
        linearizable: bool | None = ...,
        *,
        include_data: Literal[True],
        timeout: float | None = ...,
    ) -> tuple[list[str], ZnodeStat]: ...
    async def get_children(
        self,
        path: str,
        watch: WatchFunction | None = None,
        linearizable: bool | None = None,
        *,
        include_data: bool = False,
        timeout: float | None = None,
    ) -> Any:
        """As Client.get_children(), but that `linearizable` is the third argument."""
        asked: AsyncResult[Any] = self.blocking.get_children_async(
            path,
            self._watch(watch),
            include_data=include_data,  # type: ignore[call-overload]
            linearizable=linearizable,
        )
        try:
            return await self.result(asked, timeout)
        except AnswerLostError:
            pages = Pages(self.blocking, path, self._watch(watch), timeout)
            names = list(dict.fromkeys([name async for name in names_awaited(self, pages)]))
            return (names, pages.stat) if include_data else names

    async def iter_children(
        self, path: str, linearizable: bool | None = None, *, timeout: float | None = None
    ) -> AsyncIterator[str]:
        """As Client.iter_children(), for `async for`."""
        if self.blocking._is_linearizable(linearizable):
            await self.sync(path, timeout=timeout)
        async for name in names_awaited(self, Pages(self.blocking, path, timeout=timeout)):
            yield name

    # ---- writes

    create = awaited(Calls.create)
    ensure_path = awaited(Calls.ensure_path)
    set = awaited(Calls.set)

    async def delete(self, path: str, version: int = ANY_VERSION, recursive: bool = False, *, timeout: float | None = None) -> bool:
        """As Client.delete()."""
        if recursive:
            call = self.threads.submit(self.blocking.delete, path, version, True, timeout=timeout)
            await self.until(call.add_done_callback)
            return call.result()
        return await self.result(self.blocking.delete_async(path, version), timeout)

    # ---- several at once

    def transaction(self, check: bool = False) -> AsyncTransaction:
        """Writes that are done together or not at all: add them, then await its commit(); `async with` does so at its end.

        check: when they are not done, that is raised; otherwise only the results tell it."""
        return AsyncTransaction(self, check)

    def multi_read(self, linearizable: bool | None = None) -> AsyncMultiRead:
        """Several reads that are answered together: add them, then await its commit()."""
        return AsyncMultiRead(self, linearizable)


class AsyncHolderClient(AsyncCalls):
    """HolderClient for asyncio."""

    def __init__(self, client: AsyncCalls, holder: HolderClient) -> None:
        self.blocking = holder
        self.threads = client.threads
        self.loop = client.loop


class _Awaited(Operations):
    """Operations whose sender waits in the event loop."""

    _owner: AsyncCalls

    async def commit(self, check: bool = False, *, timeout: float | None = None) -> list[Any]:
        """Sends the operations and gives a result for each, as the blocking one does.  Raises ValueError the second time.

        check: what an operation has failed with is raised."""
        return self._judged(await self._owner.result(self.commit_async(), timeout), check)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Commits, unless there was an exception."""
        if kind is None:
            await self.commit()


class AsyncTransaction(Writes, _Awaited):
    """Client.transaction() for asyncio."""

    def __init__(self, owner: AsyncCalls, check: bool) -> None:
        super().__init__(owner.blocking, check)
        self._owner = owner


class AsyncMultiRead(Reads, _Awaited):
    """Client.multi_read() for asyncio."""

    def __init__(self, owner: AsyncCalls, linearizable: bool | None) -> None:
        super().__init__(owner.blocking, linearizable)
        self._owner = owner
