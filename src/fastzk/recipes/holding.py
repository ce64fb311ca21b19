"""What shows that something is ours, and how its holder learns that it is not any more.

    /lock/5f0c...__lock__0000000004      ephemeral, of a name that no other has: ours for as long as it is there

It goes with its session, or an administrator removes it.  In either case the servers give to the next one what it stood for; so its
holder watches it, too.

Rule: what is lost stays lost, also when somebody makes a znode of the same name: that one has another czxid.
Rule: only what is held for some time is watched.  A watch and its event cost as much as taking a lock and giving it back."""

import logging
import time
from collections.abc import Callable

from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.values import check_function
from fastzk.data import WatchedEvent, ZnodeStat
from fastzk.defs import EventType
from fastzk.errors import FastzkError
from fastzk.recipes.away import PASSING, again_after
from fastzk.recipes.rounds import Rounds

_log = logging.getLogger("fastzk.recipes")
_unwatched = Rounds("fastzk-holds", 0.2)


class LockLostError(FastzkError):
    """Whoever had a lock, a lead or a lease has lost it.  `path` names it."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(path, reason)
        self.path = path
        self.reason = reason

    def __str__(self) -> str:
        return f"{self.path} was lost {self.reason}"


LossListener = Callable[[LockLostError], object]


class LossListeners:
    """Functions that are told of a loss."""

    def __init__(self) -> None:
        self._listeners: dict[LossListener, None] = {}

    def add(self, listener: LossListener) -> None:
        """One more; a second time it is none.  Raises TypeError for an async one."""
        check_function(listener, "listener")
        self._listeners[listener] = None

    def remove(self, listener: LossListener) -> None:
        """One less, if it is there."""
        self._listeners.pop(listener, None)

    def tell(self, loss: LockLostError) -> None:
        """Calls all, in the order in which they came."""
        for listener in list(self._listeners):
            try:
                listener(loss)
            except BaseException:
                # The others have a right to know.
                _log.exception("listener %r failed", listener)


class Hold:
    """One ephemeral znode of this client, from its making until it is given back."""

    def __init__(self, client: Client, name: str, path: str, czxid: int, session_id: int, listener: LossListener) -> None:
        """name: of what it stands for; path, czxid, session_id: the znode's.  listener: told of the loss, once."""
        self.path = path
        self.czxid = czxid
        # Moves to True once.  What was given back is not lost.
        self._is_lost = False
        self._client = client
        self._name = name
        self._session_id = session_id
        self._listener: LossListener | None = listener

    def begin(self) -> None:
        """Its holder has it at hand, and will end() it whatever happens: from now on a loss is told."""
        _unwatched.add(self.watch)

    @property
    def is_lost(self) -> bool:
        """True when it is known to be gone."""
        return self._is_lost or self._session_id != self._client.session_id

    @property
    def is_sure(self) -> bool:
        """True while nobody else can have it: not lost, and the servers have heard of this client lately enough."""
        return not self.is_lost and time.monotonic() < self._client.session_kept_until

    def end(self) -> None:
        """It is given back: that the znode goes is no news any more."""
        self._listener = None

    def loss(self) -> LockLostError:
        """What to raise once it is lost, or the servers say so."""
        if self._listener is None and not self._is_lost:
            return LockLostError(self._name, "when it was given back")
        has_ended = self._session_id != self._client.session_id
        return LockLostError(self._name, "with its session" if has_ended else f"when its znode {self.path} was removed")

    def watch(self) -> None:
        """Begins to listen, unless it was given back."""
        if self._listener is not None:
            self._client.exists_async(self.path, watch=self._on_event).rawlink(self._on_found)

    # ---- the client's callback thread

    def _on_found(self, found: AsyncResult[ZnodeStat | None]) -> None:
        if isinstance(found.exception, PASSING):
            again_after(found.exception, self._client, self.watch)
        elif found.exception is not None:
            self._lose()
        elif found.value is None or found.value.czxid != self.czxid:
            self._client.remove_watch_async(self.path, self._on_event)
            self._lose()

    def _on_event(self, event: WatchedEvent) -> None:
        if event.type in (EventType.NONE, EventType.DELETED):  # the session has ended, or the znode was removed
            self._lose()
        else:
            self.watch()  # somebody has written to it

    def _lose(self) -> None:
        listener, self._listener = self._listener, None
        if listener is not None:
            self._is_lost = True
            listener(self.loss())
