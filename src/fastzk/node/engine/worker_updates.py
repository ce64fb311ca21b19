"""What an engine tells its workers of its node: how it stands to the ensemble, and which round holds.

    status   changes of leader, epoch, role; whether clients are to be served (state/serving_state.py)
    round    begins anew whenever writes may have been lost on their way: workers then send again what is unanswered (Z10)

Rule: whatever may have lost writes calls lose(); the round begins when there is a leader to send them to.
Rule: until the workers are first told to serve they have no client, so what is applied before that makes no items for them."""

from __future__ import annotations

import logging

from fastzk._core.apply.machine import Machine
from fastzk.config import NodeConfig
from fastzk.node.admin.zk_config_text import add_command
from fastzk.node.engine.fetching import Fetching
from fastzk.node.engine.ports import Workers
from fastzk.node.engine.rejoin import Rejoining
from fastzk.node.engine.worker_links import FOLLOWER, LEADER, LOOKING, OBSERVER, STANDALONE, NodeStatus
from fastzk.raft.peer import Peer
from fastzk.state.serving_state import ECHO_MS, ServingState
from fastzk.storage.log import LogWriter

ANSWER_MS = 500  # a client's last answer has left by then
RESUMING_MS = 2000  # after a stop what a node has heard last may be of the time before, for so long
DISK_FULL = "its disk is full"

logger = logging.getLogger("fastzk.engine")


class WorkerUpdates:
    """One node's."""

    def __init__(
        self,
        config: NodeConfig,
        peer: Peer,
        machine: Machine,
        rejoining: Rejoining,
        fetching: Fetching,
        log: LogWriter,
        workers: Workers,
        now_ms: int,
    ) -> None:
        self._config = config
        self._has_peers = bool(config.peers)
        self._peer = peer
        self._machine = machine
        self._rejoining = rejoining
        self._fetching = fetching
        self._log = log
        self._workers = workers
        self.begin(now_ms)
        self._has_said_alone = False
        self._has_said_late = False
        self._said_resumed_ms = 0
        # When this node saw that it is no member any more; 0: it is one.
        self._removed_ms = 0
        # Whether this node is a voter of the membership that was looked at last.
        self._membership = peer.membership
        self._is_voter = peer.membership.has_voter(config.node_id)
        self._is_member = config.node_id in peer.membership.ids
        # Writes of older rounds are dropped, since their workers send them again in this one.
        self.round = 1
        self._is_round_due = False
        # What workers were told last, and in which round.
        self.status: NodeStatus | None = None
        self._told_round = 0
        self._has_served = False
        machine.set_terse(True)

    def begin(self, now_ms: int) -> None:
        """Before the first turn: the node listens from now on.  It has missed no leader while it loaded a large tree."""
        self._serving_state = ServingState(self._config.leaderless_ms_max, now_ms)
        # Until then a leader that has not heard this node for too long speaks of the time in which it was down.
        self._settled_ms = now_ms + self._config.leaderless_ms_max

    @property
    def is_unheard(self) -> bool:
        """Whether this node's leader says that it does not hear it."""
        return self._serving_state.is_unheard

    def lag_counters(self) -> dict[str, int]:
        """Of the log and the snapshot that are on their way here, by the names that node/admin/counters.py explains."""
        fetched, size = self._fetching.progress() or (0, 0)
        lacked = max(self._serving_state.heard_committed_index - self._machine.applied_index, 0)
        return {"writes_lacked": lacked, "fetched_bytes": fetched, "fetch_bytes": size}

    def lose(self) -> None:
        """Writes may have been lost."""
        self._is_round_due = True

    def on_committed(self, index: int, now_ms: int, is_leader: bool) -> None:
        """Another node has named its committed index.  is_leader: the one that leads now."""
        self._serving_state.on_committed(index, now_ms)
        if is_leader:
            self._serving_state.on_leader(now_ms)

    def on_follower(self, now_ms: int) -> None:
        """Another node has answered this one, which leads."""
        self._serving_state.on_message(now_ms)

    def hear_silence(self, silent_ms: int, now_ms: int) -> None:
        """The leader says for how long it has not heard this node; 0: it hears it."""
        self._serving_state.hear_silence(silent_ms, now_ms)

    def tick(self) -> None:
        """Begins the round that is due, if there is a leader."""
        if self._is_round_due and self._peer.leader_id:
            self._begin_round()

    def came(self, number: int) -> None:
        """A worker is there from now on."""
        self._machine.add_worker(number)
        self._workers.welcome(number, self._machine.applied_zxid)
        if self.status is not None:
            self._workers.send_status(number, self.status, self.round)

    def gone(self, number: int) -> None:
        """A worker is no longer there."""
        self._machine.remove_worker(number)

    def send_status(self, now_ms: int) -> None:
        """Tells all workers how things are, if that has changed."""
        old = self.status
        status = self._judge(now_ms, old)
        if old is not None:
            if status is old and self._told_round == self.round:
                return
            if status.leader_id and (status.leader_id, status.epoch) != (old.leader_id, old.epoch):
                self._begin_round()
                self._serving_state.hear_silence(0, now_ms)
            if status.is_serving != old.is_serving:
                logger.info("node %d %s clients", self._config.node_id, "serves" if status.is_serving else "no longer serves")
        if status.is_serving:
            self._has_served = True
            self._machine.set_terse(False)
        self.status, self._told_round = status, self.round
        for number in self._workers.numbers:
            self._workers.send_status(number, status, self.round)

    def _judge(self, now_ms: int, old: NodeStatus | None) -> NodeStatus:
        """How things are now; `old` itself if they are as they were."""
        peer, standing = self._peer, self._serving_state
        leader_id = peer.leader_id or 0
        is_epoch_applied = self._machine.applied_zxid >> 32 == peer.epoch
        if peer.is_leading():
            standing.on_leader(now_ms)
        standing.update(now_ms, leader_id != 0, self._machine.applied_index, is_epoch_applied)
        if standing.is_alone and peer.is_leading() and len(peer.quorum.voters) == 1:
            # Who decides alone has nobody to hear from after it slept.
            standing.on_message(now_ms + ECHO_MS)
            standing.update(now_ms, True, self._machine.applied_index, is_epoch_applied)
        if standing.is_alone != self._has_said_alone and now_ms > self._settled_ms and not self._say_stop(now_ms):
            self._say_alone(leader_id)
        if standing.is_late != self._has_said_late:
            self._say_late(now_ms)
        if peer.membership is not self._membership:
            self._membership = peer.membership
            self._is_voter = peer.membership.has_voter(self._config.node_id)
            self._is_member = self._config.node_id in peer.membership.ids
        if not self._has_peers:
            role = STANDALONE
        elif peer.is_leading():
            role = LEADER
        elif leader_id:
            role = FOLLOWER if self._is_voter else OBSERVER
        else:
            role = LOOKING
        # What it has served last is good enough for who asks for no more than that.  Not so the snapshot that it starts from.
        is_read_only = standing.is_alone and self._config.has_read_only_mode and self._has_served
        is_serving = standing.is_serving and not self._is_removed(now_ms)
        if old is None or peer.epoch != old.epoch or leader_id != old.leader_id or role != old.role:
            return NodeStatus(peer.epoch, leader_id, role, is_serving, is_read_only)
        if is_serving != old.is_serving or is_read_only != old.is_read_only:
            return NodeStatus(peer.epoch, leader_id, role, is_serving, is_read_only)
        return old

    def _is_removed(self, now_ms: int) -> bool:
        """Whether this node is no member any more: it is told of nothing new, so what it holds is old from now on.

        Not at once: who asked for that here is to have the answer."""
        if self._is_member or self._peer.membership_index > self._machine.applied_index:
            self._removed_ms = 0
            return False
        if not self._removed_ms:
            self._removed_ms = now_ms
        return now_ms - self._removed_ms > ANSWER_MS

    def _say_late(self, now_ms: int) -> None:
        """Tells people why a node that has a leader does not serve."""
        self._has_said_late = self._serving_state.is_late
        node_id = self._config.node_id
        if self._serving_state.is_late:
            slow = DISK_FULL if self._log.lacks_room else "its disk, its link or its processor is slower than the others'"
            if progress := self._fetching.progress():
                slow = f"it fetches a snapshot, of which {progress[0]} of {progress[1]} bytes have come"
            logger.warning(
                "node %d serves nobody until it has caught up: what it has applied (%d of %d) is %.1f s old; %s",
                node_id,
                self._machine.applied_index,
                self._serving_state.heard_committed_index,
                self._serving_state.age_ms(now_ms) / 1000,
                "its leader does not hear it" if self.is_unheard else slow,
            )
        else:
            logger.info("node %d has caught up", node_id)

    def _say_stop(self, now_ms: int) -> bool:
        """Tells people if this node is alone because it did not run, and whether that is so: no other cause is known yet."""
        standing = self._serving_state
        if self.status is None or not standing.is_alone or not standing.resumed_ms or now_ms > standing.resumed_ms + RESUMING_MS:
            return False
        if self._said_resumed_ms != standing.resumed_ms:
            self._said_resumed_ms = standing.resumed_ms
            text = "node %d has stood still for %.1f s, and serves when it has heard the others: was it stopped, or swapped out?"
            logger.warning(text, self._config.node_id, standing.stood_ms / 1000)
        return True

    def _say_alone(self, leader_id: int) -> None:
        """Tells people why a node does not serve, and when it can again."""
        self._has_said_alone = self._serving_state.is_alone
        node_id, voters = self._config.node_id, self._peer.membership.voters
        if not self._serving_state.is_alone:
            logger.info("node %d has a leader: node %d", node_id, leader_id)
        elif node_id not in self._peer.membership.ids and not self._rejoining.is_new:
            every = ", ".join(map(str, self._peer.membership.ids))
            logger.warning("node %d is no member of its ensemble (nodes %s): end it, or add it again by reconfig", node_id, every)
        elif self._rejoining.is_new:
            missing = ", ".join(map(str, self._rejoining.missing())) or "what the others have seen"
            command = add_command(node_id, self._config.peers.get(node_id, "HOST:PORT"), node_id in self._config.observers)
            more = "" if self._rejoining.soundness.base_index else f"; or it is to be added: {command}"  # not with a backup
            logger.warning(
                "node %d waits for %s: the first start of an ensemble needs all its nodes, once%s", node_id, missing, more
            )
        elif self._serving_state.is_unheard and leader_id:
            logger.warning(
                "node %d hears its leader, node %d, and is not heard by it: can it connect to the other nodes?", node_id, leader_id
            )
        elif leader_id and (progress := self._fetching.progress()):
            logger.warning("node %d serves nobody until it has fetched a snapshot: %d of %d bytes have come", node_id, *progress)
        elif self._serving_state.is_stuck:
            logger.warning(
                "node %d does not get what is committed (applied %d of %d): %s",
                node_id,
                self._machine.applied_index,
                self._serving_state.heard_committed_index,
                self._disk_trouble() or "do the other nodes listen to it?",
            )
        else:
            most, every = len(voters) // 2 + 1, ", ".join(map(str, voters))
            logger.warning("node %d waits for a leader: %d of nodes %s must run and reach each other", node_id, most, every)
            lacked = self._peer.missing_index
            if lacked:
                holders = ", ".join(str(other) for other, index in sorted(self._peer.confirmed.items()) if index >= lacked)
                logger.warning("entry %d is committed, and node %d does not have it; nodes that do: %s", lacked, node_id, holders)
            for other in sorted(self._rejoining.unsound().intersection(voters)):
                text = "node %d has no vote from node %d, which is new or has lost data, until a leader has brought that one level"
                logger.warning(text, node_id, other)
            if not self._rejoining.is_sound:
                text = "node %d itself does not count until a leader has brought it level: %s"
                logger.warning(text, node_id, self._rejoining.soundness.reason)

    def _disk_trouble(self) -> str:
        """Of a node that has got nothing new for seconds: a sound disk has all by then."""
        if self._log.lacks_room:
            return DISK_FULL
        return "its disk has not stored what it was given" if self._peer.synced_index < self._peer.last_index else ""

    def _begin_round(self) -> None:
        self.round += 1
        logger.debug("round %d: unanswered writes are sent again", self.round)
        self._is_round_due = False
