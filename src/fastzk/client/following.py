"""How a client follows its ensemble: servers come and go, and one that was started with the first three must find the last three.

    connected, and nothing known -> a while -> get /zookeeper/config, with a watch -> HostRing.learn()
                                                    ^------------ its event ---------'

What the user gave stays in the list (hosts.py).  A server that tells nothing, as ZooKeeper, leaves it as it was.
Rule: only the client's own thread comes here, under the CallerIo's lock: nothing waits, nothing raises."""

from fastzk.client import values
from fastzk.client._caller_io import CallerIo
from fastzk.client.hosts import HostRing, members_in, tls_members_in
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchKind, outside
from fastzk.data import WatchedEvent, ZnodeStat
from fastzk.defs import EventType, KeeperState, OpCode
from fastzk.errors import SessionClosedRequireSaslError, ThrottledOpError
from fastzk.wire.records import GetData, encode_request

CONFIG_PATH = "/zookeeper/config"
# After a session has begun.  One that is short needs no other servers, and many that begin at once need not ask at once.
FOLLOW_S = 1.0


class Following:
    """Of one client."""

    def __init__(self, lane: CallerIo, hosts: HostRing, chroot: str, *, is_tls: bool = False) -> None:
        self._lane = lane
        self._hosts = hosts
        # Who speaks TLS learns of ports with TLS only.
        self._members_in = tls_members_in if is_tls else members_in
        self._path = outside(CONFIG_PATH) if chroot else CONFIG_PATH
        # When to ask; None while that is done, or there is nobody to ask.
        self.due: float | None = None
        # An answer with its watch stands, or is on its way.
        self._is_watching = False
        self._asked_at = 0.0

    def on_state(self, state: KeeperState, now: float) -> None:
        """The connection has changed."""
        is_asking = state is KeeperState.CONNECTED and not self._is_watching
        self.due = now + FOLLOW_S if is_asking else None

    def tick(self, now: float) -> None:
        """Asks when it is time."""
        if self.due is None or now < self.due:
            return
        self.due, self._is_watching, self._asked_at = None, True, now
        request = encode_request(GetData(CONFIG_PATH, True))
        result: AsyncResult[tuple[bytes, ZnodeStat]] = self._lane.ask(
            OpCode.GET_DATA, request, self._path, values.data_and_stat, WatchKind.DATA, self.on_event
        )
        result.in_any_order().on_ready(self._learn)

    def on_event(self, event: WatchedEvent) -> None:
        """The members have changed, or the watch is gone."""
        self._is_watching = False
        if event.type is EventType.CHANGED:
            self.due = 0.0

    def _learn(self, result: AsyncResult[tuple[bytes, ZnodeStat]]) -> None:
        if result.exception is None:
            data, _ = result.get_nowait()
            self._hosts.learn(self._members_in(data.decode(errors="replace")))
        elif isinstance(result.exception, ThrottledOpError):
            self.due, self._is_watching = self._asked_at + FOLLOW_S, False
        else:
            # The next connection may be to one that answers; who wants to know first who we are would end that, too.
            self._is_watching = isinstance(result.exception, SessionClosedRequireSaslError)
