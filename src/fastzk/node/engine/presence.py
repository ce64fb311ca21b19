"""What a node tells the others of itself, and who in it learns what they tell: PRESENT (wire/ensemble.py).

A former version understands one address for clients, and no more: as a leader it would name all members to clients but the new
ones.  So it is told in its own form, too.

Rule: which version a node is of the link says, with each message.  What was meant for its former self may reach one that has been
upgraded since, and says nothing of the sender."""

from dataclasses import replace

from fastzk.config import NodeConfig
from fastzk.node.admin.zk_config_text import are_doors, client_address
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.housekeeping import Housekeeping
from fastzk.node.engine.log_history import LogHistory
from fastzk.node.engine.logged_members import LoggedMembers
from fastzk.node.engine.peer_addresses import PeerAddresses
from fastzk.node.engine.ports import World
from fastzk.node.engine.rejoin import Rejoining
from fastzk.node.engine.silence import Silence
from fastzk.node.engine.snapshots import Snapshots
from fastzk.node.engine.worker_updates import WorkerUpdates
from fastzk.raft.peer import HistoriesDiffer, Peer
from fastzk.state.founding import SoundState
from fastzk.state.known_directories import MEMBERS_VERSION, UNHEARD, WRITES_SNAPSHOT
from fastzk.wire.ensemble import Present


class Presence:
    """One node's."""

    def __init__(
        self,
        config: NodeConfig,
        world: World,
        peer: Peer,
        rejoining: Rejoining,
        silence: Silence,
        agreed_room: AgreedRoom,
        housekeeping: Housekeeping,
        worker_updates: WorkerUpdates,
        peer_addresses: PeerAddresses,
        logged_members: LoggedMembers,
        history: LogHistory,
        snapshots: Snapshots,
    ) -> None:
        self._node_id = config.node_id
        self._nodes, self._random = world.nodes, world.random
        self._peer = peer
        self._rejoining = rejoining
        self._silence = silence
        self._agreed_room = agreed_room
        self._housekeeping = housekeeping
        self._worker_updates = worker_updates
        self._peer_addresses = peer_addresses
        self._logged_members = logged_members
        self._history = history
        self._snapshots = snapshots
        doors = client_address(config)
        self._doors, self._one_door = str(doors), str(doors.named or doors.zk or "")
        self._address = str(config.peers.get(config.node_id) or "")

    def tell(self, node_id: int) -> None:
        """Tells one that we are there, and what we are."""
        self._nodes.send(node_id, self._own(self._one_door if node_id in self._nodes.former() else self._doors))

    def tell_all(self) -> None:
        """The same to all."""
        self._nodes.send_all(present := self._own(self._doors))
        for node_id in self._nodes.former():
            self._nodes.send(node_id, replace(present, client_address=self._one_door))

    def _own(self, doors: str) -> Present:
        facts = dict(self._agreed_room.facts())
        if version := self._logged_members.version_at(self._rejoining.confirmed_index):
            facts[MEMBERS_VERSION] = version
        if self._snapshots.is_writing and self._snapshots.is_within_turn(len(self._peer.membership.voters)):
            facts[WRITES_SNAPSHOT] = 1
        return self._rejoining.present(doors, self._address, self._silence.told, facts)

    def on_message(self, sender: int, present: Present, now_ms: int) -> None:
        """Another node tells what it is.  Raises HistoriesDiffer, and what on_message() of Rejoining and PeerAddresses do."""
        facts = dict(present.uids)
        self._refuse_to_be_a_copy(sender, facts.get(MEMBERS_VERSION, 0))
        if are_doors(present.client_address) or sender in self._nodes.former():
            self._housekeeping.on_client_address(sender, present.client_address)
        self._agreed_room.on_message(sender, facts, now_ms)
        if WRITES_SNAPSHOT in facts:
            self._hear_of_snapshot(sender)
        self._rejoining.on_message(sender, present, self._random.getrandbits(64) | 1, self._peer)
        if sender == self._peer.leader_id:
            self._worker_updates.hear_silence(facts.get(UNHEARD + self._node_id, 0), now_ms)
        if present.state is SoundState.NEW and not self._rejoining.is_new:
            self.tell(sender)
        is_taking_over = self._rejoining.is_taking_over(self._logged_members.in_force)
        self._peer_addresses.on_message(sender, present.address, now_ms, is_taking_over=is_taking_over)

    def _hear_of_snapshot(self, sender: int) -> None:
        """Of two voters the one with the lower number keeps its turn.

        Where each write needs both, or they are on one host and may share its disk, they had better be slow at the same time."""
        members = self._logged_members.in_force
        voters, addresses = members.membership.voters, members.addresses
        is_first = len(voters) > 2 and sender < self._node_id and sender in voters and self._node_id in voters
        if is_first and addresses[sender].folded.host != addresses[self._node_id].folded.host:
            self._snapshots.give_way(sender, len(voters))

    def _refuse_to_be_a_copy(self, sender: int, version: int) -> None:
        """Nothing is committed without the disk of a node that decides alone: if later members are, this is not that disk."""
        own = self._logged_members.in_force.version
        # Until it knows its history a node hears other ensembles, too.
        if version > own and self._history.checksum and self._peer.is_leading() and self._peer.quorum.voters == (self._node_id,):
            raise HistoriesDiffer(
                f"node {sender} knows of a change of members that this node, which decides alone, does not have (version "
                f"{version:#x}, here {own:#x}): this data directory is a copy from before it"
            )
