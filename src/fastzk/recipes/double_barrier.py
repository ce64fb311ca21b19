"""A barrier at both ends of a common task: nobody begins before all have come, and nobody goes on before all have finished.

    with DoubleBarrier(client, "/load-test", num_clients=3):
        hit_it()

    /load-test/5f0c...    a member, ephemeral: who dies is not waited for
               ready      all have come; who comes after it was written waits for others of the next round

The znodes are kazoo's, so that its members and these can meet.

Rule: `ready` counts for those who came before it was written.  So one that a dead group has left behind opens nothing.
Rule: the member with the lowest name leaves last, and takes `ready` along; the others wait for it."""

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from types import TracebackType
from typing import Any
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.patience import admitted_in_order, patiently
from fastzk.client.results import AsyncResult
from fastzk.data import ZnodeStat
from fastzk.errors import BadVersionError, ClientTimeoutError, ConnectionLoss, NodeExistsError, NoNodeError, ThrottledOpError
from fastzk.recipes.away import Pauses
from fastzk.recipes.waiting import Deadline, News, Steps, check_may_wait, left_until, wait_through
from fastzk.recipes.znodes import Identifier, check_type, checked_client, data_of, delete_later, delete_surely, with_parents

_READY = "ready"


class DoubleBarrier:
    """One member (kazoo: DoubleBarrier).  It may enter again when it has left; threads that meet need one each."""

    def __init__(self, client: Client, path: str, num_clients: int, identifier: Identifier = None) -> None:
        """num_clients: how many have to come, the same for all.  identifier: what others find in the member's znode."""
        check_type("num_clients", num_clients, int)
        if num_clients < 1:
            raise ValueError(f"a barrier for {num_clients} members keeps nobody")
        self.client = checked_client(client)
        self.path = path
        self.num_clients = num_clients
        self.participating = False
        self._data = data_of(identifier)
        self._ready = paths.join(path, _READY)
        self._name = uuid4().hex
        self._guard = threading.Lock()
        self._entering: object = None  # stands for the call that does
        self._deadline = Deadline(None)  # of the call that runs

    def enter(self, timeout: float | None = None) -> bool:
        """Waits until all have come, through lost connections and sessions; False when they have not after so many seconds, and
        this one is not counted any more.  A member that dies while others wait does not count either.

        Raises RuntimeError when it would have to wait in a function that the client calls, or another thread enters with this
        object, and what a Client's calls raise."""
        name = self._name
        try:
            return wait_through(self.enter_steps(timeout))
        except BaseException:  # it may have come after the last step
            if self._entering is None and self._name != name:
                self.vanish()
            raise

    def enter_steps(self, timeout: float | None = None) -> Steps[bool]:
        """As enter(), in steps."""
        call = object()
        try:
            with self._guard:
                if self._entering is not None:
                    raise RuntimeError(
                        f"this member is entering the barrier {self.path} already: each thread or task needs a member of its own"
                    )
                self._entering = call
            return (yield from self._enter_steps(timeout))
        finally:
            if self._entering is call:
                self._entering = None

    def _enter_steps(self, timeout: float | None) -> Steps[bool]:
        self._deadline = Deadline(timeout)
        self._name = uuid4().hex
        try:
            with News() as news:
                while not (yield from self._retry(partial(self._is_open, news))):
                    check_may_wait(self.client, f"not all have come to the barrier {self.path}")
                    if not (yield news, self._deadline.left_s):
                        delete_surely(self.client, self._znode, self._answer_s)
                        return False
        except ClientTimeoutError:
            self.vanish()
            return False
        except BaseException:
            self.vanish()
            raise
        self.participating = True
        return True

    def vanish(self) -> None:
        """Leaves without waiting, as one who dies does."""
        self.participating = False
        delete_later(self.client, self._znode)

    def leave(self, timeout: float | None = None) -> bool:
        """Waits until all who are there have left or died; False when they have not after so many seconds.  This one has left in
        either case.  Raises as enter() does."""
        try:
            return wait_through(self.leave_steps(timeout))
        except BaseException:  # it may have come before the first step
            self.vanish()
            raise

    def leave_steps(self, timeout: float | None = None) -> Steps[bool]:
        """As leave(), in steps."""
        try:
            return (yield from self._leave_steps(timeout))
        except ClientTimeoutError:
            self.vanish()
            return False
        except BaseException:
            self.vanish()
            raise

    def _leave_steps(self, timeout: float | None) -> Steps[bool]:
        self._deadline = Deadline(timeout)
        self.participating = False
        ready = yield from self._retry(lambda: self.client.exists(self._ready, timeout=self._answer_s))
        members = yield from self._retry(self._members)
        # Who came later belongs to the next round.  Kazoo's members remove `ready` as soon as one of them leaves.
        since = self.client.last_zxid if ready is None else ready.mzxid
        others = sorted(name for name, czxid in members.items() if name != self._name and czxid <= since)
        is_last = not others or self._name < others[0]
        if not is_last:
            delete_surely(self.client, self._znode, self._answer_s)
            return (yield from self._wait_gone(others, since))
        is_over = yield from self._wait_gone(others[::-1], since)
        try:
            if is_over and ready is not None:
                yield from self._retry(partial(self._close, ready.version))
            delete_surely(self.client, self._znode, self._answer_s)
        except ClientTimeoutError:  # that the others have left is known
            self.vanish()
        return is_over

    def __enter__(self) -> None:
        self.enter()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.leave()

    @property
    def _znode(self) -> str:
        return paths.join(self.path, self._name)

    @property
    def _answer_s(self) -> float | None:
        return self._deadline.answer_s

    def _retry[T](self, ask: Callable[[], T]) -> Steps[T]:
        """Through lost connections and sessions, and a quota.  Raises ClientTimeoutError."""

        def ask_in_time() -> T:
            try:
                return ask()
            except ConnectionLoss:
                left_until(self._deadline.servers_end)
                raise

        admitted = Pauses(self.client).admitted
        return admitted(News(), f"the barrier {self.path}", self._deadline.ends, partial(self.client.retry, ask_in_time))

    def _watch(self, path: str, news: News) -> ZnodeStat | None:
        return self.client.exists(path, watch=news.at(self.client, path), timeout=self._answer_s)

    def _come(self) -> ZnodeStat:
        return self.client.create(self._znode, self._data, ephemeral=True, include_data=True, timeout=self._answer_s)[1]

    def _is_open(self, news: News) -> bool:
        """Sees that this member is there, and whether all are; who comes last opens for all."""
        # Told, `ready` counts, though who leaves may have removed it since: kazoo's members do so at once.
        while _READY not in news.made:
            news.clear()
            # The others wait for this member's znode, if somebody removes it.
            own = self._watch(self._znode, news)
            if own is None:  # not yet, or not any more: it went with its session
                own = with_parents(self.client, self._znode, self._come, self._answer_s)
            ready = self._watch(self._ready, news)
            if ready is not None and ready.mzxid > own.czxid:
                break
            since = 0 if ready is None else ready.mzxid
            if sum(czxid > since for czxid in self._members().values()) < self.num_clients:
                return False
            try:  # to begin anew after a refusal would be to count all again, and be refused again
                if ready is None:
                    patiently(self.client.create, self._ready, timeout=self._answer_s)
                else:
                    patiently(self.client.set, self._ready, b"", ready.version, timeout=self._answer_s)
            except NodeExistsError, NoNodeError, BadVersionError:
                pass  # another one was faster: the next look shows it
        return True

    def _members(self) -> dict[str, int]:
        """Those who are there, with the zxid at which each has come."""
        try:
            names = set(self.client.get_children(self.path, timeout=self._answer_s)) - {_READY}
        except NoNodeError:
            return {}  # somebody has removed all of it
        members = [(paths.join(self.path, name),) for name in names]
        asked = admitted_in_order(self.client.exists_async, members, self._wait_for_answer)  # more than a quota may allow at once
        return {name: stat.czxid for name, answer in zip(names, asked, strict=True) if (stat := answer.get()) is not None}

    def _wait_for_answer(self, asked: AsyncResult[Any]) -> None:
        with suppress(ThrottledOpError):
            asked.get(timeout=self._answer_s)

    def _wait_gone(self, names: Sequence[str], since: int) -> Steps[bool]:
        """False when one of these members is still there in the end.  One that came after a zxid belongs to the next round."""
        for path in [paths.join(self.path, name) for name in names]:
            with News() as news:
                while True:
                    news.clear()
                    found = yield from self._retry(partial(self._watch, path, news))
                    if found is None or found.czxid > since:
                        break
                    check_may_wait(self.client, f"not all have left the barrier {self.path}")
                    if not (yield news, self._deadline.left_s):
                        return False
        return True

    def _close(self, version: int) -> None:
        """As the last one: nobody sees this member gone while the `ready` of its round is there."""
        transaction = self.client.transaction()
        transaction.delete(self._znode)
        transaction.delete(self._ready, version)
        transaction.commit_async().get(timeout=self._answer_s)
