"""An ephemeral znode that stays for as long as its owner wants it, through the end of sessions.

Rule: after the end of a session it is made again, as soon as there is a server; also when somebody else has removed it.
Rule: nothing is made behind the back of leave(), nor after the client was stopped: that is a leave(), too.

All but the first steps run on the client's callback thread."""

import logging
import threading
from typing import Any

from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.data import WatchedEvent, ZnodeStat
from fastzk.defs import KeeperState
from fastzk.errors import ConnectionClosedError, FastzkError, NodeExistsError, NoNodeError, SessionExpiredError, ThrottledOpError
from fastzk.recipes.away import PASSING, again_after
from fastzk.recipes.znodes import delete_later, delete_surely, with_parents

_log = logging.getLogger("fastzk.recipes")


class Presence:
    """One znode, from enter() to leave()."""

    def __init__(self, client: Client, znode: str, data: bytes) -> None:
        """znode: a path that nobody else uses."""
        self._client = client
        self._znode = znode
        self._data = data
        self._lock = threading.RLock()
        self._is_wanted = False
        self._life: object = None  # of the client, in which it was wanted

    @property
    def is_wanted(self) -> bool:
        """True from enter() to leave(), or until the client is stopped."""
        return self._is_wanted and self._life is self._client._driver

    def enter(self) -> None:
        """Makes it, with the parents that are missing.  Does nothing when it was made.  Raises what create() does."""
        try:
            with self._lock:
                if self.is_wanted:
                    return
                self._is_wanted, self._life = True, self._client._driver
            with_parents(self._client, self._znode, lambda: self._enter(makepath=False).get())
        except NodeExistsError:  # the callback thread was quicker, as it heard of the last leave()
            return
        except FastzkError:
            self._is_wanted = False
            raise
        except BaseException:  # Ctrl-C, or the end of a lead: it may be there
            with self._lock:
                self._is_wanted = False
            delete_later(self._client, self._znode)
            raise

    def leave(self) -> bool:
        """Removes it; False when it was not there."""
        try:
            with self._lock:
                self._is_wanted = False
            return delete_surely(self._client, self._znode)
        except BaseException:  # Ctrl-C, or the end of a lead
            if not self.is_wanted:
                delete_later(self._client, self._znode)
            raise

    def _enter(self, *, makepath: bool) -> AsyncResult[str]:
        created = self._client.create_async(self._znode, self._data, ephemeral=True, makepath=makepath)
        created.rawlink(self._on_entered)
        return created

    def _on_entered(self, created: AsyncResult[Any]) -> None:
        with self._lock:
            if not self.is_wanted:
                delete_later(self._client, self._znode)  # nobody waited for the answer
            elif created.exception is None or isinstance(created.exception, NodeExistsError):
                self._watch()
            else:
                self._enter_again(created.exception)

    def _watch(self) -> None:
        if self.is_wanted:
            self._client.exists_async(self._znode, watch=self._on_event).rawlink(self._on_watched)

    def _on_watched(self, found: AsyncResult[ZnodeStat | None]) -> None:
        if isinstance(found.exception, ThrottledOpError):
            again_after(found.exception, self._client, self._watch)
        elif found.value is None:
            self._client.remove_watch_async(self._znode, self._on_event)  # it would wait for one that may never be made again
            self._enter_again(found.exception)

    def _on_event(self, event: WatchedEvent) -> None:
        if event.state not in (KeeperState.CLOSED, KeeperState.AUTH_FAILED):
            self._enter_again(None)

    def _enter_again(self, error: BaseException | None) -> None:
        if isinstance(error, PASSING):
            again_after(error, self._client, lambda: self._enter_again(None))
            return
        with self._lock:
            if (
                self.is_wanted
                and not isinstance(error, ConnectionClosedError)
                and (error is None or isinstance(error, SessionExpiredError))
            ):
                self._enter(makepath=True).rawlink(self._on_entered_again)

    def _on_entered_again(self, created: AsyncResult[Any]) -> None:
        if not isinstance(created.exception, (*PASSING, SessionExpiredError | NodeExistsError | NoNodeError | None)):
            _log.error("%s cannot be made again, and is given up: %r", self._znode, created.exception)
            self._is_wanted = False
        elif isinstance(created.exception, NoNodeError):  # somebody is removing its parents
            self._enter_again(None)
