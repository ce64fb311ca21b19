"""What the engine tells of itself, for the four-letter words: numbers in the page that the node's processes share, and the roll
of the sessions to a worker that asks.

Rule: it only looks, and tells the log when a disk stalls or a member falls silent; it costs nothing that grows while nobody asks.
Rule: a roll is called in pieces, one in each turn of the engine, which has an ensemble to lead."""

from __future__ import annotations

import json
import logging
import time
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence

from fastzk._core.apply.machine import RULES
from fastzk._core.apply.session_list import list_sessions
from fastzk._core.memory.arena import Arena
from fastzk.node.admin.absences import Absences
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.counters import FOREIGN, HEARD
from fastzk.node.admin.elections import ElectionCounts
from fastzk.node.admin.lateness import LATE_MS, DueIndex
from fastzk.node.admin.queries import ENGINE, RESET, SESSIONS, Queries, Question
from fastzk.node.admin.upgrade import Upgrade
from fastzk.node.engine.client_counts import ClientCounts
from fastzk.node.engine.setup import EngineSetup
from fastzk.node.engine.worker_links import FOLLOWER, LEADER, LOOKING, OBSERVER, STANDALONE
from fastzk.node.process.memory import memory_of
from fastzk.raft.peer import Peer
from fastzk.state.expiry import ExpiryTable
from fastzk.wire.maintenance_messages import Load

# Of the sessions that expire together, in one piece.
IDS_MAX = 4096

logger = logging.getLogger("fastzk.engine")


class EngineStatus:
    """The engine's side of the words.  Raises OSError when its socket cannot be made."""

    def __init__(self, setup: EngineSetup, arena: Arena) -> None:
        self._arena = arena
        self._asks = Queries(setup.run_fd, ENGINE)
        self._is_socket_gone = False
        self._page = StatsPage(setup.stats_fd)
        self.loads = ClientCounts(setup.config, self._page)
        self._ticks = self._leader_since_ms = 0
        # Blocks proposed, and their sizes.
        self._proposals = self._bytes_last = self._bytes_min = self._bytes_max = 0
        self._proposals_waited = self._syncs = self._syncs_ns = 0
        self._elections = ElectionCounts()
        self._absences = Absences()
        self._node_id = setup.config.node_id
        self._has_peers = bool(setup.config.peers)
        self._memory_limit = memory_of(setup.config).limit
        self._request_bytes_max = setup.config.request_bytes_max
        # What was committed when this engine began; -1 until it is known.
        self._first_committed = -1
        # What a synced follower's disk has by now, and what this node's own has unless it is stalled.
        self._committed, self._logged = DueIndex(), DueIndex()
        self._is_disk_stalled = False
        # Answers that are being given, a piece with each step.
        self._answering: deque[Iterator[None]] = deque()

    @property
    def fd(self) -> int:
        """What to poll for input."""
        return self._asks.fileno()

    def is_out_of_reach(self) -> bool:
        """Whether somebody has removed its socket; not at the first look, since he may be removing all of the data directory."""
        was_gone, self._is_socket_gone = self._is_socket_gone, not self._asks.has_name()
        return was_gone and self._is_socket_gone

    def began_to_lead(self, now_ms: int) -> None:
        """This node leads from now on."""
        self._leader_since_ms = now_ms

    def proposed(self, size: int, has_waited: bool) -> None:
        """A block of so many bytes was proposed; has_waited: for writers."""
        self._proposals_waited += has_waited
        self._bytes_min = min(size, self._bytes_min) if self._proposals else size
        self._bytes_max = max(size, self._bytes_max)
        self._bytes_last = size
        self._proposals += 1

    def synced(self, count: int, last_ns: int) -> None:
        """The log was synced `count` times so far, and the last time took so long; those that were not told took as long."""
        self._syncs_ns += (count - self._syncs) * last_ns
        self._syncs = count

    def on_load(self, sender: int, load: Load) -> None:
        """Another node has told how many clients it has."""
        self.loads.on_message(sender, load)

    def publish(
        self,
        peer: Peer,
        heard: list[int],
        now_ms: int,
        upgrade: Upgrade,
        counted: Mapping[str, int],
        lacks_room: bool = False,
        unsound: Iterable[int] = (),
        *,
        foreign: Sequence[int] = (),
        is_founding: bool = False,
        is_unheard: bool = False,
    ) -> None:
        """Brings the page up to date, once in TEND_TICKS; `heard` are the other nodes that were heard of of late, `unsound` those
        that did not count when they were, `foreign` those of another ensemble; `counted` is what other parts count themselves."""
        self._ticks += 1
        due_index, matched = self._committed.look(peer.committed_index, now_ms), peer.matched()
        close = {each for each in peer.streaming() if each in heard and matched[each] >= due_index}
        voters = set(filter(peer.membership.has_voter, close))
        self._look_at_disk(peer, now_ms, lacks_room)
        self._elections.look(peer.leader_id, peer.epoch, now_ms, is_own=peer.is_leading())
        self._absences.look(peer.membership.ids, heard)
        if self._first_committed < 0:
            self._first_committed = peer.committed_index
        values = {
            "ticks": self._ticks,
            "role": self._role(peer),
            "leader_id": peer.leader_id or 0,
            "epoch": peer.epoch,
            "heard_unsound": len([each for each in unsound if each in heard and peer.membership.has_voter(each)]),
            "outside": int(self._node_id not in peer.membership.ids),
            "founding": int(is_founding),
            "unheard": int(is_unheard),
            "searches": self._elections.searches,
            "elections": self._elections.elections,
            "election_ms_total": self._elections.elections_ms,
            "syncs": self._syncs,
            "sync_ms_total": self._syncs_ns // 1_000_000,
            "commits": peer.committed_index - self._first_committed,
            "leader_since_ms": self._leader_since_ms,
            "learners": len(heard),
            # Who is level and does not count yet, since it has lost something, is not what an operator may rely on.
            "synced_followers": len(voters & peer.counted().keys()),
            "synced_observers": len(close - voters),
            "proposals": self._proposals,
            "proposals_waited": self._proposals_waited,
            "proposal_bytes_last": self._bytes_last,
            "proposal_bytes_min": self._bytes_min,
            "proposal_bytes_max": self._bytes_max,
            **counted,
            "rejoining": int(not peer.is_sound),
            "disk_full": int(lacks_room),
            "disk_stalled": int(self._is_disk_stalled),
            "upgrade_open": int(upgrade.is_open),
            "upgrade_ended": int(upgrade.is_ended),
            "rules_known": RULES,
            "memory_limit_bytes": self._memory_limit,
            "request_bytes_max": self._request_bytes_max,
        }
        for names, numbers in ((HEARD, heard), (FOREIGN, foreign)):
            for name, first in names.items():
                values[name] = sum([1 << number - first for number in set(numbers) if first <= number < first + 64])
        self._page.tell(values)

    def _look_at_disk(self, peer: Peer, now_ms: int, lacks_room: bool) -> None:
        """Says when it begins to stall, and when that is over; of a full one others tell."""
        was_stalled = self._is_disk_stalled
        self._is_disk_stalled = peer.synced_index < self._logged.look(peer.last_index, now_ms) and not lacks_room
        if self._is_disk_stalled and not was_stalled:
            logger.warning("the disk has not stored what it was given %d s ago: no write can count on this node", LATE_MS // 1000)
        elif was_stalled and not self._is_disk_stalled and not lacks_room:
            logger.info("the disk keeps up again")

    def _role(self, peer: Peer) -> int:
        if not self._has_peers:
            return STANDALONE
        if peer.is_leading():
            return LEADER
        if not peer.leader_id:
            return LOOKING
        return FOLLOWER if peer.membership.has_voter(peer.node_id) else OBSERVER

    def on_message(self, is_leader: bool, expiry: ExpiryTable, session_ms: int) -> None:
        """Answers what workers ask, a piece at a time: `fd` tells when to come back."""
        for message in self._asks.take():
            if not isinstance(message, Question):
                continue
            if message.what == SESSIONS:
                sessions = self._sessions(expiry if is_leader else None, session_ms)
                self._answering.append(self._asks.answer(message, sessions))
            elif message.what == RESET:
                self._proposals = self._proposals_waited = self._bytes_last = self._bytes_min = self._bytes_max = 0
                self._answering.append(self._asks.answer(message, []))
        if self._answering:
            answering = self._answering.popleft()
            if next(answering, self) is not self:
                self._answering.append(answering)
            if self._answering:
                self._asks.go_on()

    def close(self) -> None:
        """Closes the socket."""
        self._asks.close()

    def _sessions(self, expiry: ExpiryTable | None, session_ms: int) -> Iterator[bytes]:
        """`sessions`: [id, timeout_ms, ephemerals] each.  A leader begins with `expiring`: nothing, then [wall-clock ms, ids]."""
        if expiry is not None:
            yield _piece("expiring", None)
            wall_ms = time.time_ns() // 1_000_000
            for deadline_ms, ids in expiry.deadlines().items():
                for first in range(0, len(ids), IDS_MAX):
                    yield _piece("expiring", [wall_ms + deadline_ms - session_ms, ids[first : first + IDS_MAX]])
        bucket = -1
        while bucket:
            bucket, roll = list_sessions(self._arena, max(bucket, 0))
            yield _piece(
                "sessions", [(number, timeout_ms, [path.decode() for path in paths]) for number, timeout_ms, paths in roll]
            )


def _piece(kind: str, value: object) -> bytes:
    return json.dumps([kind, value]).encode()
