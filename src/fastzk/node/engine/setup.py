"""What the supervisor hands to the engine."""

from collections.abc import Sequence

from fastzk.config import NodeConfig
from fastzk.frozen import frozen
from fastzk.transport.rings import SharedRings


@frozen
class EngineSetup:
    """What the supervisor hands to the engine: file descriptors are inherited."""

    config: NodeConfig
    arena_fd: int
    ensemble_fds: Sequence[int]  # listening; none for a standalone node
    rings: SharedRings  # between it and the workers
    ready_fd: int  # one line is written to it when the node serves
    uid: int  # of the data directory
    members: bytes  # what DATA/members holds
    stats_fd: int
    run_fd: int  # DATA/run, where the node's processes ask each other
    spare_cores: Sequence[int] = ()  # the node's, but for the one that the engine keeps to
