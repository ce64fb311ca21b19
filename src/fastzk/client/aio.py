"""The client for asyncio: the same calls, to be awaited.

    async with AsyncClient("h1:2281,h2:2281") as client:
        await client.create("/a", b"value")
        values = await asyncio.gather(*(client.get(path) for path in paths))      # one message, not many
        async for event in client.watch("/a", recursive=True):
            ...

It is a Client (client.py) whose results are handed to the event loop: sessions, reconnects and exactly-once writes are its own,
and so is what each call raises.  A call that is cancelled is not taken back: its write may be done."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import wraps
from types import TracebackType
from typing import TYPE_CHECKING, Any, Concatenate, Self

from fastzk import limits
from fastzk.client import values
from fastzk.client.aio_calls import AsyncCalls, awaited
from fastzk.client.aio_calls import AsyncMultiRead as AsyncMultiRead
from fastzk.client.aio_calls import AsyncTransaction as AsyncTransaction
from fastzk.client.client import AS_MADE, LOOK_S, Client, Listener, ServerInfo
from fastzk.client.event_loop import EventLoop, InLoop
from fastzk.client.watches import WatchFunction
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState, EventType
from fastzk.errors import ConfigurationError


def _as_made[**P](
    init: Callable[Concatenate[Any, P], None],
) -> Callable[[Callable[..., None]], Callable[Concatenate[Any, P], None]]:
    """For an __init__() that hands all arguments on to another one: it has their names and types."""
    return lambda own: wraps(init)(own)


class _Told[T]:
    """What the client below says of itself."""

    def __init__(self, of: Callable[[Client], T]) -> None:
        self._of = of

    def __get__(self, client: AsyncClient, kind: type) -> T:
        return self._of(client.blocking)


class AsyncClient(AsyncCalls):
    """A client for one event loop.

    Functions that it is given are called in that loop.  Async ones run there as tasks: the next call of the same function begins
    when the one before has ended, and the loop's exception handler logs what they raise."""

    # The client below, of the same session, for threads.
    blocking: Client

    @_as_made(Client.__init__)
    def __init__(self, *args: Any, **options: Any) -> None:
        self.blocking = Client(*args, **options)
        # They begin when they are needed, and end with this object.
        self.threads = ThreadPoolExecutor(limits.CALL_THREADS_MAX, "fastzk-calls")
        # What these threads still have to take back for recipes that were cancelled.
        self.taking_back: set[Future[None]] = set()
        self.loop = EventLoop()

    # ---- life

    async def start(self, timeout: float | None = AS_MADE) -> None:
        """Connects.  Raises ClientTimeoutError after so many seconds (by default connect_timeout).

        Cancelled, it leaves neither session nor threads."""
        limit = self.blocking.connect_timeout if timeout == AS_MADE else timeout
        self.loop.enter()
        if self.blocking._is_ending:
            await self.stop()
        news = asyncio.Event()
        on_state: InLoop[ClientState] = self.in_loop(lambda state: news.set())
        self.blocking.add_listener(on_state)
        try:
            self.blocking._begin(limit)
            async with asyncio.timeout(limit):
                while not self.connected and not self.blocking._is_refused:
                    news.clear()
                    with contextlib.suppress(TimeoutError):
                        await asyncio.wait_for(news.wait(), LOOK_S)
            is_late = not self.connected
        except TimeoutError:
            is_late = True
        except asyncio.CancelledError:
            await self.stop()
            raise
        finally:
            self.blocking.remove_listener(on_state)
        if is_late:
            await self.stop()
            raise await asyncio.to_thread(self.blocking._unreached, limit)  # it may look around for the reason

    async def stop(self) -> None:
        """Ends the session, after the calls that wait."""
        # Cancelled, it is done all the same.
        await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, self.blocking.stop))

    async def close(self) -> None:
        """The same as stop()."""
        await self.stop()

    async def restart(self) -> None:
        """Ends the session and starts a new one.  Raises ClientTimeoutError."""
        await self.stop()
        await self.start()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.stop()

    # ---- state

    auth_data = _Told(lambda client: client.auth_data)
    chroot = _Told(lambda client: client.chroot)
    client_id = _Told(lambda client: client.client_id)
    client_state = _Told(lambda client: client.client_state)
    connect_timeout = _Told(lambda client: client.connect_timeout)
    connected = _Told(lambda client: client.connected)
    default_acl = _Told(lambda client: client.default_acl)
    hosts = _Told(lambda client: client.hosts)
    is_calling_back = _Told(lambda client: client.is_calling_back)
    last_zxid = _Told(lambda client: client.last_zxid)
    request_bytes_max = _Told(lambda client: client.request_bytes_max)
    linearizable = _Told(lambda client: client.linearizable)
    session_id = _Told(lambda client: client.session_id)
    session_kept_until = _Told(lambda client: client.session_kept_until)
    session_timeout = _Told(lambda client: client.session_timeout)
    state = _Told(lambda client: client.state)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.blocking._standing()}>"

    def server_info(self) -> ServerInfo:
        """The server in use.  Raises ConnectionLoss when there is none now."""
        return self.blocking.server_info()

    def add_listener(self, listener: Listener) -> None:
        """Has a function called with each new ClientState.  One that gives True is removed.

        Raises ConfigurationError when it is no function."""
        if not callable(listener):
            raise ConfigurationError("listener must be callable")

        def judge(given: object) -> None:
            if given is True:
                self.remove_listener(listener)

        self.blocking.add_listener(self.in_loop(listener, judge))

    def remove_listener(self, listener: Listener) -> None:
        """Takes a listener off."""
        self.blocking.remove_listener(self.in_loop(listener))

    # ---- calls

    add_auth = awaited(Client.add_auth)
    whoami = awaited(Client.whoami)
    set_acls = awaited(Client.set_acls)
    get_config = awaited(Client.get_config)
    reconfig = awaited(Client.reconfig)
    remove_watch = awaited(Client.remove_watch)
    remove_all_watches = awaited(Client.remove_all_watches)

    async def add_watch(self, path: str, watch: WatchFunction, recursive: bool = False, *, timeout: float | None = None) -> bool:
        """As Client.add_watch().  Cancelled, the function waits there no more."""
        values.check_function(watch, is_awaited=True)
        on_event = self.in_loop(watch)
        armed = self.blocking.add_watch_async(path, on_event, recursive)
        try:
            return await self.result(armed, timeout)
        except BaseException:
            if armed.exception is None:
                self.blocking.remove_watch_async(path, on_event)
            raise

    async def retry[**P, T](self, func: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """What an async function gives, called again for as long as it fails for want of a connection; see Client.retry."""
        return await self.blocking.retry.in_loop(func, *args, **kwargs)

    async def watch(self, path: str, recursive: bool = False) -> AsyncIterator[WatchedEvent]:
        """Every change of a znode, with recursive of all below it, too, from the first step on.

        Ends with the session, after an event of type NONE.  What happens while there is no connection is not told."""
        events: asyncio.Queue[WatchedEvent] = asyncio.Queue()
        on_event = self.in_loop(events.put_nowait)
        is_over = False
        armed = self.blocking.add_watch_async(path, on_event, recursive)
        try:
            await self.result(armed)
            while not is_over:
                event = await events.get()
                is_over = event.type is EventType.NONE
                yield event
        finally:
            if not is_over:
                self.blocking.remove_watch_async(path, on_event)

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            """What is not here; mostly a recipe for threads asks."""
            raise AttributeError(
                f"AsyncClient has no {name!r}: recipes for asyncio are in fastzk.recipes.aio, the client for threads is .blocking",
                name=name,
                obj=self,
            )
