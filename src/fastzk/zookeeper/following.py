"""A tree that is kept level with a running ZooKeeper ensemble, by its guest (learner.py).

    finds the leader: of the members' quorum ports only its is open  <----+
    gets the tree, or what is missing since the last time                 |  the connection is cut, or silent, another one leads,
    applies each write, and compares ZooKeeper's digest with its own  ----+  or what comes cannot be right: after a pause that grows

Rule: the tree is the ensemble's at one of its writes.  Once it is another one, `differs_at` says after which, and nobody follows
any more: the tree stays as it is, to be looked at.
Rule: within `with` a thread of its own does all this, and only it touches the tree; all may read what else is public here."""

import math
import socket
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from types import TracebackType
from typing import NamedTuple, Self

from fastzk._core.memory.arena import Arena
from fastzk.addresses import Address
from fastzk.zookeeper._replay import Replay, ReplayError
from fastzk.zookeeper.learner import COUNTER_MASK, Cut, Event, Heard, Learner, Level, Piece, ProtocolError, Record, Tree, time_ms_of
from fastzk.zookeeper.reading import new_arena
from fastzk.zookeeper.running_servers import has_majority
lazy from fastzk.client.tls import Tls

QUORUM_PORT = 2888
CONNECT_S_MAX = 3.0
# A leader says that it is there twice a tick, which is two seconds as a rule.
SILENT_S_MAX = 20.0
LEVEL_S_MAX = 1.0
# Who was just elected waits for its voters.  Until ZooKeeper 3.4 it takes a guest for one of them while it looks for a new epoch:
# that costs an election at worst, and is no reason to hurry.
PAUSE_S_MIN, PAUSE_S_MAX = 1.0, 10.0
# What had to be waited for so long was not in any queue.
NEWS_S_MIN = 0.01
POLL_S = 0.5
# A leader that says nothing for so long, and for twice its usual time, may go on unheard, or be replaced.
UNHEARD_S = 2.0
# Servers that run so long after their leader has ended may have elected another one, and have clients again.
OUTLIVED_S = 1.0
RECEIVE_BYTES = 1 << 20


class HeldTree(NamedTuple):
    """What one has of the ensemble."""

    arena: Arena
    replay: Replay

    @classmethod
    def new(cls, zxid: int = 0) -> HeldTree:
        """An empty one, to which all up to this write is to come as a snapshot."""
        arena = new_arena()
        return cls(arena, Replay(arena, zxid))


class Follower:
    """Follows one ensemble, for as long as one likes."""

    def __init__(self, members: Sequence[Address], tls: Tls | None = None, *, awaits_end: bool = False) -> None:
        """members: their quorum ports.  tls: for ensembles with sslQuorum.  awaits_end: `was_quiet` is of use."""
        self._awaits_end = awaits_end
        self._addresses = members
        self._tls = tls
        self.tree = HeldTree.new()
        # Who leads, while there is a connection; the members as it has named them last: /zookeeper/config.
        self.leader: Address | None = None
        self.members = ""
        # The tree is one that the ensemble had: not yet while a snapshot comes, which holds parts of later writes.
        self.is_whole = False
        # The newest write in the tree, and the newest that the leader has proposed, as far as we were told.
        self.zxid = 0
        self.leader_zxid = 0
        # How long ago the ensemble was where the tree is, as the times of writes tell.
        self.behind_s = 0.0
        self._least_late_ms = math.inf  # clocks differ, and the network takes its time
        # So many times in a row the leader had just said that all it has is in the tree, and nothing has come in between.
        self.quiet_count = 0
        # Whether that was so when the last leader that was followed left us, and no majority was seen to go on without it.
        self.was_quiet = False
        self._heard_s = 0.0
        self._between_s = 0.0  # the last two things that a leader has said
        # Writes whose digest was compared; the first after which it was another one, 0 = none.
        self.compared_count = 0
        self.differs_at = 0
        # Why there is no connection, by member.
        self.faults: dict[Address, str] = {}
        self._is_ended = threading.Event()

    @property
    def is_level(self) -> bool:
        """Whether the tree is what the ensemble had a moment ago."""
        return (
            self.leader is not None
            and self.is_whole
            and self.leader_zxid > 0
            and self.behind_s < LEVEL_S_MAX
            and not self.differs_at
        )

    @property
    def behind_count(self) -> int:
        """Writes that the leader has proposed and that are not in the tree; those of an epoch before this one have no number."""
        epoch_begin = self.leader_zxid & ~COUNTER_MASK
        return max(self.leader_zxid - max(self.zxid, epoch_begin), 0)

    def __enter__(self) -> Self:
        self._thread = ThreadPoolExecutor(1, "follower")
        self._end = self._thread.submit(self._follow)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._is_ended.set()
        self._thread.shutdown()
        if error is None:
            self._end.result()

    def wait(self, seconds: float) -> None:
        """Lets it go on for a while.  Raises ReplayError: there is no tree, and nobody follows any more."""
        if wait([self._end], seconds).done:
            self._end.result()

    def _follow(self) -> None:
        pause_s = PAUSE_S_MIN
        while not self._is_ended.is_set():
            begun_s = time.monotonic()
            for address in self._addresses:
                if not self._is_ended.is_set():
                    self._listen(address)
            if time.monotonic() - begun_s > PAUSE_S_MAX:
                pause_s = PAUSE_S_MIN  # somebody was there
            self._is_ended.wait(pause_s)
            pause_s = min(2 * pause_s, PAUSE_S_MAX)

    def _listen(self, address: Address) -> None:
        """Follows who leads there, if somebody does, to the end of the connection."""
        try:
            with socket.create_connection(address, CONNECT_S_MAX) as plain:
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                link = plain if self._tls is None else self._tls.context().wrap_socket(plain, server_hostname=address.host)
                with link:
                    self._talk(link, address)
        except (OSError, ProtocolError) as error:
            plainly = getattr(error, "strerror", None) or str(error)
            self.faults[address] = plainly if self._tls is None else self._tls.explain(error)
        except MemoryError as error:
            raise ReplayError(str(error) or "there is no memory left") from error
        if self.leader is None:
            return
        self.was_quiet = self.quiet_count > 0 and time.monotonic() - self._heard_s < max(UNHEARD_S, 2 * self._between_s)
        self.leader, self.quiet_count = None, 0
        if self._awaits_end and self.was_quiet and not self._is_ended.wait(OUTLIVED_S) and has_majority(self.members):
            self.was_quiet = False

    def _talk(self, link: socket.socket, address: Address) -> None:
        """Raises OSError, ProtocolError."""
        if not self.zxid:
            self.tree = HeldTree.new()  # the last one may have come in part
        self.leader_zxid = 0
        learner = Learner(self.zxid)
        link.settimeout(POLL_S)
        self._heard_s = time.monotonic()
        while not self._is_ended.is_set():
            if sent := learner.take_sent():
                link.sendall(sent)
            asked_s = time.monotonic()
            try:
                data = link.recv(RECEIVE_BYTES)
            except TimeoutError:
                if time.monotonic() - self._heard_s > SILENT_S_MAX:
                    raise ProtocolError(f"says nothing for {SILENT_S_MAX:g} s") from None
                continue
            if not data:
                raise ProtocolError("has closed the connection")
            heard_s = time.monotonic()
            self._heard_s, self._between_s = heard_s, heard_s - self._heard_s
            learner.receive(data)
            while not self._is_ended.is_set() and (event := learner.next_event()) is not None:
                self.leader = address
                self._on_event(event, learner, is_news=heard_s - asked_s > NEWS_S_MIN)

    def _on_event(self, event: Event, learner: Learner, is_news: bool) -> None:
        """is_news: it was waited for, so nothing is on its way behind which it has stood.  Raises ProtocolError."""
        match event:
            case Record(zxid, payload):
                self._apply(zxid, payload)
            case Heard(zxid):
                self.leader_zxid = zxid
                # An epoch begins with a zxid that no write has.
                is_quiet = zxid <= self.zxid or zxid == learner.epoch << 32
                self.quiet_count = self.quiet_count + is_news if is_quiet else 0
                if self.quiet_count:
                    self.behind_s, self._least_late_ms = 0.0, math.inf
            case Piece(data):
                behind = self.tree.replay.feed(data)
                if behind is not None:
                    learner.end_tree(behind)
                    self.zxid = self.tree.replay.zxid
            case Tree(zxid):
                self.zxid, self.is_whole = 0, False
                self.tree = HeldTree.new(zxid)
            case Level(_, members):
                self.is_whole = True
                self.members = members
                self.faults.clear()
            case Cut(zxid):
                had, self.zxid, self.is_whole = self.zxid, 0, False
                raise ProtocolError(f"the ensemble has lost what it had behind {zxid:#x}, up to {had:#x}: all is fetched anew")

    def _apply(self, zxid: int, payload: bytes) -> None:
        replay = self.tree.replay
        replay.apply(payload)
        self.zxid = zxid
        self.quiet_count = 0
        late_ms = time.time() * 1000 - time_ms_of(payload)
        self._least_late_ms = min(self._least_late_ms, late_ms)
        self.behind_s = (late_ms - self._least_late_ms) / 1000
        if self.is_whole and replay.record_digest is not None:
            self.compared_count += 1
            if replay.record_digest != replay.digest:
                self.differs_at = zxid
                self._is_ended.set()
