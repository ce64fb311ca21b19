"""What a leader does besides ordering writes: it ends sessions whose time is over, removes what has outlived its use
(housekeeping.py), changes the members (reconfig.py), and says how large the tree may become (agreed_room.py).

Rule: it begins when the entry that opens the epoch is applied, and ends with the reign.
Rule: the members that an ensemble was founded with are the log's first membership, so that every node has them from there and
not from what it was started with.
Rule: the block that ends an upgrade is the first to name data directories.  A version that knows no rules would pass over their
entry, and judge writes otherwise than the members; names it cannot read, so it neither takes that block nor starts on it."""

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from fastzk._core.apply.blocks import Entry, make_entry
from fastzk._core.apply.machine import RULES, Machine
from fastzk.config import Address, NodeConfig
from fastzk.defs import OpCode
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.agreed_settings import AgreedSettings
from fastzk.node.engine.housekeeping import Housekeeping
from fastzk.node.engine.peer_addresses import PeerAddresses
from fastzk.node.engine.ports import Nodes
from fastzk.node.engine.proposing import Proposing
from fastzk.node.engine.reconfig import TOO_OLD, ReconfigDriver
from fastzk.node.engine.rejoin import Rejoining
from fastzk.node.engine.session_clock import SessionClock
from fastzk.raft.messages import ProtocolError
from fastzk.raft.peer import Busy, ChangePending, EpochFull, NotLeader, Peer, Role
from fastzk.state.members import Members
from fastzk.wire.blocks import BLOCK_MEMBERS

logger = logging.getLogger("fastzk.engine")


class LeaderDuties:
    """One node's; it acts only while the node leads.  It is the Ensemble that reconfig.py asks for."""

    def __init__(
        self,
        config: NodeConfig,
        nodes: Nodes,
        proposing: Proposing,
        ask_again: Callable[[int], bool],
        peer: Peer,
        machine: Machine,
        session_clock: SessionClock,
        peer_addresses: PeerAddresses,
        housekeeping: Housekeeping,
        rejoining: Rejoining,
        agreed_settings: AgreedSettings,
        agreed_room: AgreedRoom,
    ) -> None:
        self._config = config
        self._nodes = nodes
        self._proposing = proposing
        # Has a node's workers send again what is unanswered; False when it could not be told.
        self.ask_again = ask_again
        self._peer = peer
        self._machine = machine
        self._session_clock = session_clock
        self._peer_addresses = peer_addresses
        self._rejoining = rejoining
        self._agreed_settings = agreed_settings
        self._agreed_room = agreed_room
        self.housekeeping = housekeeping
        self.reconfig = ReconfigDriver(self, is_enabled=config.is_reconfig_enabled)

    def end(self) -> None:
        """The node does not lead."""
        self._session_clock.end()
        self.reconfig.end()

    def tick(self, now_ms: int, wall_ms: int) -> None:
        """A tick in which the node leads and its epoch has begun; the wall clock is the leader's stamp."""
        if self._agreed_settings.are_rules_due(now_ms, self._peer.membership) and self._may_end_upgrade():
            self._end_upgrade()
        elif self._peer.membership_index == 0 or self._is_address_new() or self._is_directory_unnamed():
            self.propose_members(self._own_members(), [])
        self.reconfig.step(now_ms)
        is_idle = self._proposing.is_idle
        for session_id, attach_zxid in self._session_clock.due(self._machine):
            self.propose(make_entry(OpCode.CLOSE_SESSION, b"", session_id=session_id, attach_zxid=attach_zxid))
        members = self.members if self.is_free and self._peer_addresses.members.is_settled else None
        for entry in self.housekeeping.due(self._peer.epoch, now_ms, wall_ms, self._peer.last_index, members, is_idle=is_idle):
            self.propose(entry)
        for entry in self._agreed_room.due(now_ms, self._peer.membership):
            self.propose(entry)

    def _is_address_new(self) -> bool:
        """Whether this node, which decides alone, was given another address than the log knows."""
        known = self._peer_addresses.members.get(self._config.node_id)
        own = self._peer_addresses.own
        is_alone = self._peer.membership.voters == (self.node_id,)
        return is_alone and own is not None and known is not None and known.address != own

    def _is_directory_unnamed(self) -> bool:
        """Whether the log does not say yet which data directory speaks for a member, and it can be told."""
        members = self._peer_addresses.members
        return self.is_free and members.is_settled and self._named(members, members) != members

    def _named(self, members: Members, in_force: Members) -> Members:
        """With the directories that speak for them, where they may be told."""
        return self._rejoining.named(members, in_force) if self._may_name(in_force) else members

    def _may_name(self, members: Members) -> bool:
        """Versions that know no rules could not read the names of directories."""
        return self._machine.rules > 0 or bool(members.directories)

    def let_rejoin(self, node_id: int, directory: int, entry: bytes) -> None:
        """Logs the entry of a node that rejoins; where the log names directories, with the one that speaks for it from then on.

        When it cannot be done now, the node asks again."""
        known = self._peer_addresses.members
        members = self._rejoining.with_rejoining(known, node_id, directory) if self._may_name(known) else None
        if members is None:
            self.propose(entry)
        elif not members.old_voters:
            self._log_members(members, [entry])

    def refuse_too_old(self, node_id: int) -> None:
        """Raises ProtocolError for one that has missed the end of an upgrade: it would fetch each snapshot again, as damaged."""
        if node_id in self.too_old():
            raise ProtocolError(f"{TOO_OLD} that node")

    def _own_members(self) -> Members:
        """Those in force, with the address that this node was given."""
        own, members = self._peer_addresses.own, self._peer_addresses.members
        if own is None:
            return members
        every = [replace(each, address=own) if each.node_id == self._config.node_id else each for each in members.members]
        return replace(members, members=tuple(every))

    def _may_end_upgrade(self) -> bool:
        """Not while it is under way, nor while old and new voters decide together."""
        return self._peer.membership_index <= self._machine.applied_index and not self._peer_addresses.members.old_voters

    def _end_upgrade(self) -> bool:
        """False: not now, and nothing is done."""
        in_force = self._peer_addresses.members
        members = self._own_members() if self._peer.membership_index == 0 else in_force
        is_logged = self._log_members(
            self._rejoining.named(members, in_force), [make_entry(OpCode.RULES, RULES.to_bytes(4, "little"))]
        )
        if is_logged:
            logger.info("rules %d hold from now on", RULES)
        return is_logged

    # --- what reconfig.py asks for

    @property
    def node_id(self) -> int:
        return self._config.node_id

    @property
    def epoch(self) -> int:
        return self._peer.epoch

    @property
    def members(self) -> Members | None:
        return self._peer_addresses.members if self._peer_addresses.own is not None else None

    @property
    def is_free(self) -> bool:
        peer = self._peer
        has_begun = peer.role is Role.LEADER and self._session_clock.is_kept_in(peer.epoch)
        # Applied, and not only committed: a request that is answered in that block must be known as answered.
        is_applied = peer.membership_index <= self._machine.applied_index
        # Who is to be joined must be reachable first, or whoever joins loses it with the members that tell so.
        return has_begun and is_applied and not peer.is_transferring and not self._is_address_new()

    @property
    def last_index(self) -> int:
        return self._peer.last_index

    @property
    def applied_index(self) -> int:
        return self._machine.applied_index

    def matched(self, node_id: int) -> int:
        return self._peer.last_index if node_id == self.node_id else self._peer.matched().get(node_id, 0)

    def counted(self, node_id: int) -> int:
        if node_id == self.node_id:
            return self._peer.last_index if self._rejoining.is_sound else -1
        return self._peer.counted().get(node_id, -1) if node_id in self._peer.streaming() else -1

    def too_old(self) -> list[int]:
        return self._nodes.former() if self._machine.rules > 0 else []

    def clients(self) -> Mapping[int, Address]:
        return self.housekeeping.clients()

    def judge(self, entry: Entry) -> int:
        return self._machine.judge_reconfig(entry.session_id, entry.attach_zxid, entry.serial, entry.cxid)

    def propose_members(self, members: Members, entries: Sequence[bytes]) -> bool:
        return self._log_members(self._named(members, self._peer_addresses.members), entries)

    def _log_members(self, members: Members, entries: Sequence[bytes]) -> bool:
        try:
            count = 1 + len(entries)
            block = self._proposing.seal([make_entry(OpCode.MEMBERS, members.encode()), *entries], count, BLOCK_MEMBERS)
            self._peer.propose_membership(block, count, members.membership)
        except NotLeader, Busy, EpochFull, ChangePending:
            return False
        # What was to tell clients of the members before must not come behind what tells them of these.
        self._proposing.drop(OpCode.CONFIG)
        return True

    def lacking(self, now_ms: int, since_ms: int) -> list[int]:
        return self._agreed_settings.lacking(self._peer.membership, now_ms, since_ms)

    def finalize(self) -> bool:
        return self._machine.rules >= RULES or (self._may_end_upgrade() and self._end_upgrade())

    def propose(self, entry: bytes) -> None:
        """Has an entry of the leader itself logged, in one of the next blocks."""
        self._proposing.add(entry, 1)

    def transfer(self, node_id: int) -> None:
        self._peer.transfer(node_id)
