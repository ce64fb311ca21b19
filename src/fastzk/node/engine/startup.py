"""What an engine begins with: what its disk holds, repaired as far as that may be done, the state machine as of a snapshot, and
its part in the agreement."""

from fastzk import limits
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.config import NodeConfig
from fastzk.node.engine.agreed_settings import AgreedSettings
from fastzk.node.engine.disk_tasks import DiskTasks, SoundnessBeside
from fastzk.node.engine.ports import World
from fastzk.node.engine.reading_ahead import ReadingAhead
from fastzk.node.engine.rejoin import Rejoining
from fastzk.node.process.restart import StartAnew
from fastzk.raft.peer import Peer
from fastzk.state.members import Members
from fastzk.storage.checked import CheckedText
from fastzk.storage.damaged_files import DamagedFiles
from fastzk.storage.data_directory import MEMBERS_NAME, first_rules
from fastzk.storage.log import LogWriter, SegmentLog
from fastzk.storage.recovery import Recovered, recover
from fastzk.storage.snapshot_file import SnapshotDamaged
from fastzk.storage.snapshots import SnapshotStore


def recovered(config: NodeConfig, world: World, store: SnapshotStore) -> Recovered:
    """What the disk holds.  Raises RecoveryRefused."""
    return recover(
        world.disk,
        str(config.data_dir),
        node_id=config.node_id,
        uid=world.uid,
        nonce=world.random.getrandbits(64) | 1,
        has_others=Members.decode(world.members).membership.ids != (config.node_id,),
        snapshots=store,
        overlap=world.pace.entries // limits.LOG_OVERLAP_PARTS,
        overlap_bytes=world.pace.log_bytes // limits.LOG_OVERLAP_PARTS,
    )


def loaded(config: NodeConfig, world: World, arena: Arena, store: SnapshotStore, index: int) -> tuple[Machine, Members]:
    """The state machine as of the snapshot of this index, or a new one for 0; and the members as of then."""
    if not index:
        format_tree(arena)
        return Machine(arena, config.node_id), Members.decode(world.members)
    try:
        meta = store.load(index, arena, world.spare_cores)
    except SnapshotDamaged as damage:
        # Its checksums are right and what it says makes no sense; the arena is good for nothing now.
        DamagedFiles(world.disk, str(config.data_dir)).move(damage.file)
        raise StartAnew(f"{damage}: the snapshot is set aside") from damage
    machine = Machine(arena, config.node_id)
    machine.begin_chain(int.from_bytes(meta.chain, "little"))
    return machine, Members.decode(meta.membership)


def peer_of(config: NodeConfig, world: World, found: Recovered, base: Members, applied_index: int, reads: DiskTasks) -> Peer:
    """This node's part in the agreement, as its disk has left it."""
    ahead = ReadingAhead(found.log, reads)
    peer: Peer = Peer(
        config.node_id,
        base.membership,
        log=found.log,
        applied_index=applied_index,
        epoch=found.epoch,
        vote=found.vote or None,
        is_sound=found.soundness.is_sound,
        committed_index=found.vote_file.committed_index,
        directory=world.uid,
        election_ticks=world.election_ticks,
        heartbeat_ticks=min(limits.HEARTBEAT_TICKS, (world.election_ticks + 1) // 2),
        limits=world.peer_limits,
        random=world.random,
        is_at_hand=lambda node_id, first_index, bytes_max: ahead.is_at_hand(node_id, first_index, bytes_max, peer.brought),
    )
    return peer


def rejoining_of(config: NodeConfig, world: World, found: Recovered, base: Members, file: SoundnessBeside) -> Rejoining:
    """Whether this node counts, and what it tells the others that it holds, as its disk has left it."""
    kept_index = min(found.vote_file.committed_index, found.log.last_index)
    return Rejoining(config.node_id, world.uid, base.membership.voters, file, found.soundness, kept_index)


def writer_of(config: NodeConfig, world: World, log: SegmentLog) -> LogWriter:
    """The log's.  Its files are short on a small disk, which can spare little: behind a snapshot only whole ones go."""
    share = world.disk.room(log.directory)[1] // (4 * limits.DISK_RESERVE_PARTS)
    file_bytes = min(limits.SEGMENT_BYTES_MAX, world.pace.log_bytes, share)
    return LogWriter(log, world.make_appender(log), world.nodes.acks, segment_bytes_max=file_bytes)


def members_file(config: NodeConfig, world: World) -> CheckedText:
    """DATA/members."""
    return CheckedText(world.disk, str(config.data_dir), MEMBERS_NAME, config.node_id, world.uid)


def agreed_settings_of(config: NodeConfig, world: World, machine: Machine, writer: LogWriter) -> AgreedSettings:
    """The log's clock and rules, as its disk has left them."""
    rules = first_rules(world.disk, str(config.data_dir), config.node_id, world.uid)
    return AgreedSettings(config.node_id, machine, writer.queued_time_ms, world.nodes, rules)
