"""Going on after a time without any server, and after a quota of requests has refused one.

A client whose servers are away for longer than a session lives fails each call at once: whoever asks again at once turns in
circles.

Rule: nothing is asked before there is a connection again; who still fails pauses, each time for longer.
Rule: a step that nobody waits for is taken again when a quota has refused it: there is nobody to tell.
Rule: who waits for others waits for a quota, too, and keeps his place: to leave and come again would take more requests."""

import logging
import threading
import time
import weakref
from collections.abc import Callable
from random import Random
from typing import Any

from fastzk import limits
from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.retry import Backoff
from fastzk.defs import ClientState, KeeperState
from fastzk.errors import ConnectionLoss, ThrottledOpError
from fastzk.recipes.rounds import Rounds
from fastzk.recipes.waiting import News, Steps, left_until

# The client was stopped: a call says so, and does not wait.
_OVER = (KeeperState.CLOSED, KeeperState.AUTH_FAILED)
PASSING = (ConnectionLoss, ThrottledOpError)
THROTTLED_S = 1.0  # a quota saves up for so long; with shorter pauses the first request of a step takes what its second needs
_throttled = Rounds("fastzk-throttled", THROTTLED_S)
_told: weakref.WeakSet[Client] = weakref.WeakSet()  # the log says of these that a quota slows them down
_log = logging.getLogger("fastzk.recipes")


def again_after(error: BaseException, client: Client, function: Callable[[], object]) -> None:
    """Has a function called, as by when_back(), once an error of PASSING may have passed."""
    if not isinstance(error, ThrottledOpError):
        when_back(client, function)
        return
    tell_throttled(error, client)
    paused: AsyncResult[None] = client._result(None)
    paused.rawlink(lambda _: when_back(client, function))
    _throttled.add(lambda: paused.complete(None, None))


def tell_throttled(error: ThrottledOpError, client: Client) -> None:
    """Has the log say, once for a client, why its recipes are slow."""
    if client not in _told:
        _told.add(client)
        _log.warning("%s was asked for more often than a quota allows; recipes wait for it, and so are delayed", error)


def when_back(client: Client, function: Callable[[], object]) -> None:
    """Has a function called, once, as soon as a call may succeed, or the client is stopped: here and now, or on the callback
    thread."""
    turn = threading.Lock()  # taken by the first who comes, for good

    def on_state(state: ClientState) -> bool:
        if state is not ClientState.SUSPENDED and turn.acquire(blocking=False):
            function()
        return state is not ClientState.SUSPENDED

    client.add_listener(on_state)
    if may_answer(client):
        client.remove_listener(on_state)
        on_state(ClientState.CONNECTED)


def may_answer(client: Client) -> bool:
    """False while a call would wait for a connection, or fail for want of one."""
    return client.connected or client.client_state in _OVER


def listener_for_silence(client: Client, function: Callable[[], object]) -> Callable[[ClientState], None]:
    """For the client's add_listener(): has a function called, on the callback thread, each time that no server could be reached for
    as long as a session lives."""

    def on_answer(asked: AsyncResult[Any]) -> None:
        if isinstance(asked.exception, ConnectionLoss):
            if time.monotonic() < client.session_kept_until:
                on_state(client.state)  # several connections were lost, one soon after the other
            else:
                function()

    def on_state(state: ClientState) -> None:
        if state is ClientState.SUSPENDED:
            client.exists_async("/").rawlink(on_answer)

    return on_state


class Pauses:
    """Those of one call that asks again."""

    def __init__(self, client: Client, blocking: bool = True) -> None:
        """blocking: False for a call that is not to wait for a quota."""
        self._client, self._is_blocking = client, blocking
        self._backoff = Backoff(limits.BACKOFF_FIRST_S, limits.BACKOFF_MAX_S, Random())

    def admitted[T](self, news: News, what: str, ends: float | None, ask: Callable[[], T]) -> Steps[T]:
        """What a call gives, as soon as a quota allows it.  Raises as after()."""
        while True:
            try:
                return ask()
            except ThrottledOpError as error:
                yield from self.after(error, news, what, ends)

    def after(self, error: Exception, news: News, what: str, ends: float | None) -> Steps[None]:
        """As pause().  Raises a ThrottledOpError again where nobody may wait, as in a function that the client calls."""
        if isinstance(error, ThrottledOpError):
            if not self._is_blocking or self._client.is_calling_back:
                raise error
            tell_throttled(error, self._client)
        yield from self.pause(news, what, ends)

    def pause(self, news: News, what: str, ends: float | None) -> Steps[None]:
        """Waits for some time, and then for a connection.  Raises CancelledError; ClientTimeoutError beyond a time.monotonic()."""
        is_over = False
        while not is_over:
            news.begin(what)
            left_s, pause_s = left_until(ends), self._backoff.next_s()
            yield news, pause_s if left_s is None else min(pause_s, left_s)
            is_over = may_answer(self._client)
        news.begin(what)
