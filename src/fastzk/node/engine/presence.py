"""What a node tells the others of itself, and who in it learns what they tell: PRESENT (wire/ensemble.py).

A former version understands one address for clients, and no more: as a leader it would name all members to clients but the new
ones.  So it is told in its own form, too.

Rule: which version a node is of the link says, with each message.  What was meant for its former self may reach one that has been
upgraded since, and says nothing of the sender."""

from __future__ import annotations

from dataclasses import replace

from fastzk.config import NodeConfig
from fastzk.node.admin.zk_config_text import are_doors, client_address
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.housekeeping import Housekeeping
from fastzk.node.engine.peer_addresses import PeerAddresses
from fastzk.node.engine.ports import World
from fastzk.node.engine.rejoin import Rejoining
from fastzk.node.engine.silence import Silence
from fastzk.node.engine.worker_updates import WorkerUpdates
from fastzk.raft.peer import Peer
from fastzk.state.founding import SoundState
from fastzk.state.known_directories import UNHEARD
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
        return self._rejoining.present(doors, self._address, self._silence.told, self._agreed_room.facts())

    def on_message(self, sender: int, present: Present, now_ms: int) -> None:
        """Another node tells what it is.  Raises what Rejoining.on_message() and PeerAddresses.on_message() do."""
        facts = dict(present.uids)
        if are_doors(present.client_address) or sender in self._nodes.former():
            self._housekeeping.on_client_address(sender, present.client_address)
        self._agreed_room.on_message(sender, facts, now_ms)
        self._rejoining.on_message(sender, present, self._random.getrandbits(64) | 1, self._peer)
        if sender == self._peer.leader_id:
            self._worker_updates.hear_silence(facts.get(UNHEARD + self._node_id, 0), now_ms)
        if present.state is SoundState.NEW and not self._rejoining.is_new:
            self.tell(sender)
        self._peer_addresses.on_message(sender, present.address, now_ms)
