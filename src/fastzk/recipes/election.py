"""Elections: one of several processes leads, and another one when it is gone.

    election = Election(client, "/service/leader", "host-7")

    def serve():
        leader = election.as_leader()
        while True:
            leader.set("/service/state", next_state())       done only while this one leads, else LockLostError is raised

    election.run(serve)

It is a lock that one keeps for as long as one leads, and has the lock's promises (lock.py): one who was cut off for longer than its
session lives may still think that it leads, but what it writes as the leader is refused.  Each term is higher than all before it:
give it to what is outside of these servers."""

import threading
from collections.abc import Callable
from types import TracebackType

from fastzk.client.client import Client
from fastzk.client.holder import Calls, HolderClient
from fastzk.client.values import check_function
from fastzk.errors import CancelledError
from fastzk.recipes.away import listener_for_silence
from fastzk.recipes.holding import LockLostError, LossListener
from fastzk.recipes.interruption import Interrupted, Interruption
from fastzk.recipes.lock import Lock
from fastzk.recipes.znodes import Identifier

GRACE_S = 1.0  # who looks at is_leader, or listens, has so long to end by itself once the lead is lost


def silence(path: str) -> LockLostError:
    """What is raised when nobody can tell who leads."""
    return LockLostError(path, "as far as one can tell: no server was reached for as long as a session lives")


class Election:
    """One candidate (kazoo: Election)."""

    def __init__(self, client: Client, path: str, identifier: Identifier = None) -> None:
        """path: of the znode that all candidates share.  identifier: what contenders() shows."""
        self.lock = Lock(client, path, identifier)

    @property
    def is_leader(self) -> bool:
        """True while this candidate leads and nobody else can; see Lock.is_acquired."""
        return self.lock.is_acquired

    def as_leader(self, client: Calls | None = None) -> HolderClient:
        """The client as the leader: its writes are done only while this candidate leads.  As Lock.as_holder()."""
        return self.lock.as_holder(client)

    def add_listener(self, listener: LossListener) -> None:
        """Has a function called with a LockLostError, on the client's callback thread, when the lead is lost."""
        self.lock.add_listener(listener)

    def remove_listener(self, listener: LossListener) -> None:
        """Takes a listener off."""
        self.lock.remove_listener(listener)

    def run[**P](self, func: Callable[P, object], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Waits until elected, and leads until the function returns.  Returns at once when cancel() ends the waiting.

        Raises LockLostError when the lead is lost, or may be since no server was reached for as long as a session lives, and the
        function goes on: a second later it is ended where it is, by an exception that is no Exception, as soon as it runs Python
        code.  To stand again, call run() again.  Raises what the function raises,
        and what Lock.acquire() does; TypeError for an async function: recipes.aio has an Election for it."""
        check_function(func, "func")
        try:
            self.lock.acquire()
        except CancelledError:
            return
        try:
            self._lead(lambda: func(*args, **kwargs))
        finally:
            self.lock.release()

    def _lead(self, serve: Callable[[], object]) -> None:
        interruption = Interruption()
        losses: list[LockLostError] = []

        def on_loss(loss: LockLostError) -> None:
            losses.append(loss)
            if len(losses) > 1:
                return
            timer = threading.Timer(GRACE_S, interruption.send)
            timer.daemon = True
            timer.start()

        client = self.lock.client
        on_state = listener_for_silence(client, lambda: on_loss(silence(self.lock.path)))
        self.lock.add_listener(on_loss)
        client.add_listener(on_state)
        try:
            on_state(client.state)  # it may have changed before
            if (loss := self.lock.loss) is not None:
                raise loss
            try:
                serve()
            finally:
                interruption.close()
        except Interrupted as error:
            if not interruption.is_sent:
                raise  # that of another election, around this one
            raise losses[0] from error
        finally:
            client.remove_listener(on_state)
            self.lock.remove_listener(on_loss)

    def cancel(self) -> None:
        """Takes this candidate out while it waits to be elected."""
        self.lock.cancel()

    def contenders(self) -> list[str]:
        """The identifiers of all candidates; the first one leads."""
        return self.lock.contenders()

    def __enter__(self) -> int:
        """Waits until elected, and gives the term."""
        return self.lock.__enter__()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.lock.release()
