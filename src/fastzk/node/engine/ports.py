"""What an engine's decisions need of the world around them: each port a small Protocol with a real and a simulated side.

    port        real                                  simulated
    Disk        storage/disk.py RealDisk              tests/support/disk.py SimulatedDisk
    Nodes       node/engine/engine.py, over transport/links  a simulated network
    Workers     node/engine/worker_links.py WorkerLinks           compiled workers in the same process
    Tells       node/admin/engine_status.py EngineStatus      a checker, or nobody
    TaskThread  storage/disk_thread.py DiskThread     tasks in simulated time

Rule: time and randomness come in too, so that a run is fixed by what comes in (node/engine/core.py)."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import field
from random import Random
from typing import Protocol

from fastzk.config import Address
from fastzk.frozen import frozen
from fastzk.limits import ELECTION_TICKS, PENDING_BYTES_MAX
from fastzk.node.engine.disk_tasks import TaskThread
from fastzk.node.engine.snapshots import SnapshotPace, SnapshotRun
from fastzk.node.engine.worker_links import NodeStatus
from fastzk.raft.messages import AppendReply, Synced
from fastzk.raft.settings import Limits
from fastzk.storage.disk import Disk
from fastzk.storage.disk_thread import DiskThread
from fastzk.storage.log import AppenderLike, SegmentLog
from fastzk.storage.snapshot_thread import SnapshotThread
from fastzk.storage.snapshots import SnapshotJob
from fastzk.transport._ack_sender import AckSender
from fastzk.wire.ensemble import EnsembleMessage
from fastzk.wire.maintenance_messages import Load


class Nodes(Protocol):
    """The other nodes of the ensemble."""

    def send(self, node_id: int, message: EnsembleMessage) -> bool:
        """Sends to one; False when the message was dropped because it cannot leave now."""

    def send_all(self, message: EnsembleMessage) -> None:
        """Sends to every other node; it does not matter whether it arrives."""

    @property
    def acks(self) -> AckSender | None:
        """What the real log thread sends that by which prepare() gives it."""

    def prepare(self, node_id: int, reply: AppendReply | Synced, is_enough: bool) -> None:
        """From now on the log thread may send this to one, as soon as it has synced a batch, with the index that is on the disk if
        that is less than the reply's.  is_enough: having done so, it does not wake the engine."""

    def take_back(self) -> int:
        """Ends that; how far the log was synced when it was sent last, 0 if it was not."""

    def knows_synced(self, node_id: int) -> bool:
        """Whether the version of one reads a Synced."""

    def heard(self) -> list[int]:
        """Those that have said something of late."""

    def former(self) -> list[int]:
        """Those that have spoken of late, members or not, and whose version knows no rules, and one address for clients only."""

    def set_addresses(self, addresses: Mapping[int, Address]) -> None:
        """These are the nodes to talk to from now on."""

    def replace_directory(self, node_id: int, former: int, named: int) -> None:
        """The log names another data directory for one than it did; 0: none."""

    def set_history(self, history: int) -> None:
        """Nodes of another history than this are not to be listened to."""


class Workers(Protocol):
    """This node's workers; node/engine/worker_links.py says what each message means."""

    @property
    def numbers(self) -> Sequence[int]:
        """Those that are attached now."""

    def welcome(self, number: int, zxid: int) -> None: ...
    def send_status(self, number: int, status: NodeStatus, round_: int) -> None: ...
    def commit(self, number: int, items: bytes, zxid: int) -> None: ...
    def are_patient(self) -> bool:
        """Whether none of them waits for changes."""


class Tells(Protocol):
    """Who counts what an engine does, and what others have to do."""

    def began_to_lead(self, now_ms: int) -> None: ...
    def proposed(self, size: int, has_waited: bool) -> None: ...
    def synced(self, count: int, last_ns: int) -> None: ...
    def on_load(self, sender: int, load: Load) -> None: ...


def real_appender(log: SegmentLog) -> AppenderLike | None:
    """None: the LogWriter makes the real one."""
    return None


def real_snapshot_run(job: SnapshotJob) -> SnapshotThread:
    """A thread that does the job."""
    thread = SnapshotThread(job)
    thread.start()
    return thread


@frozen
class World:
    """The ports of one engine."""

    disk: Disk
    nodes: Nodes
    workers: Workers
    tells: Tells
    random: Random  # seeded from the system's randomness, or from a simulation's number
    uid: int  # of the data directory
    members: bytes  # what DATA/members holds
    make_appender: Callable[[SegmentLog], AppenderLike | None] = real_appender
    start_snapshot: Callable[[SnapshotJob], SnapshotRun] = real_snapshot_run
    make_task_thread: Callable[[], TaskThread] = DiskThread
    pace: SnapshotPace = field(default_factory=SnapshotPace)
    pending_bytes_max: int = PENDING_BYTES_MAX
    tree_bytes: int = 0  # for a tree of so much there is memory; 0: for any
    spare_cores: Sequence[int] = ()  # the node's other cores, which idle until it serves
    # Of the consensus; a simulation makes them absurdly small.
    peer_limits: Limits = field(default_factory=Limits)
    election_ticks: int = ELECTION_TICKS
