"""What an engine does beside its writes, and in no hurry: it gives snapshots to who is behind (sharing.py), fetches one when it is
behind itself (fetching.py), compares its tree with the others' (divergence.py), and looks after its disk (missing_files.py).

Rule: it goes by ticks, and by messages that no write waits for."""

from fastzk._core.apply.machine import Machine
from fastzk.config import NodeConfig
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.divergence import Trees
from fastzk.node.engine.fetching import Fetching
from fastzk.node.engine.log_format import LogFormat
from fastzk.node.engine.missing_files import MissingFiles
from fastzk.node.engine.ports import World
from fastzk.node.engine.sharing import Sharing
from fastzk.node.engine.snapshots import Snapshots
from fastzk.node.process.restart import StartAnew
from fastzk.raft.peer import Peer
from fastzk.storage.log import LogWriter
from fastzk.storage.snapshots import SnapshotStore
from fastzk.wire.maintenance_messages import Ask, Offer, Piece, Sample


class Upkeep:
    """One node's."""

    def __init__(
        self,
        config: NodeConfig,
        world: World,
        peer: Peer,
        machine: Machine,
        writer: LogWriter,
        store: SnapshotStore,
        snapshots: Snapshots,
        agreed_room: AgreedRoom,
        files: DiskTasks,
        reads: DiskTasks,
    ) -> None:
        self._peer = peer
        self._machine = machine
        self._snapshots = snapshots
        self._agreed_room = agreed_room
        self._files, self._reads = files, reads
        self._log_format = LogFormat(config, world, writer, files)
        self._log = writer.log
        self._missing_files = MissingFiles(str(config.data_dir), writer, snapshots, files)
        self._sharing = Sharing(store, world.nodes.send, reads)
        self.fetching = Fetching(store, world.nodes.send, files)
        self._trees = Trees(config, world, machine, snapshots, files)

    def raise_if_fetched(self) -> None:
        """Raises StartAnew once a snapshot has arrived."""
        if self.fetching.has_arrived:
            raise StartAnew("a snapshot has been fetched, which is to be begun with")

    def tick(self, now_ms: int) -> None:
        """Moves the transfers on."""
        self.fetching.tick(now_ms, self._machine.applied_index)
        self._sharing.tick(now_ms, self._peer.behind(), self._snapshots.removed)
        self._snapshots.replace(self._sharing.withheld(), now_ms)

    def look_at_disk(self) -> bool:
        """True when the other nodes are to hear at once how much room it has."""
        self._log_format.tend(self._machine.rules)
        try:
            room = self._agreed_room.look(self._snapshots.needed())
        except FileNotFoundError:  # a directory: missing_files.py makes it again, or ends the node
            return False
        return self._snapshots.save_room(room)

    def tend_snapshots(self, now_ms: int) -> None:
        """Raises StartAnew or Diverged first, when this node's tree is not that of the others."""
        self._trees.compare(self._peer.membership.voters, now_ms)
        written_count = self._snapshots.written_count
        if self._snapshots.tend(self._sharing.fetched(), now_ms):
            self._peer.purged()
        if self._snapshots.written_count != written_count:
            self._sharing.written(self._snapshots.newest_index)
        if now_ms >= self._missing_files.due_ms:
            self.look_for_files(now_ms)

    def look_for_files(self, now_ms: int) -> bool:
        """True while what somebody has removed is being stored anew."""
        first_index = self._log.first_index
        is_storing = self._missing_files.look(now_ms, self._machine.applied_index)
        if self._log.first_index != first_index:
            self._peer.purged()
        return is_storing

    def on_message(self, sender: int, message: Ask | Offer | Piece | Sample, now_ms: int) -> None:
        """Another node says something of a snapshot, or of its tree."""
        match message:
            case Sample():
                self._trees.on_message(sender, message)
            case Ask():
                self._sharing.on_message(sender, message)
            case Piece():
                self.fetching.on_message(sender, message, now_ms)
            case Offer() if sender == self._peer.leader_id:
                self.fetching.offered(sender, self._peer.epoch, message, self._machine.applied_index, now_ms)

    def close(self) -> None:
        """Ends the threads, too: after those that give them last tasks, before what they may still be writing is closed."""
        self._missing_files.close()
        self._snapshots.close()
        self._sharing.close()
        self._reads.close()
        self._files.close()
        self.fetching.close()
