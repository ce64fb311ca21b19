"""What kind of world a seed draws: a swarm, in which no two seeds have the same faults.

Each fault is on in about half of the worlds, at a rate of its own; one world in six is calm, so that what only shows when
nothing interferes (an expiry that comes too early) is seen, too.  Rates are chances per second unless they say otherwise."""

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from random import Random

from fastzk import limits
from fastzk.node.engine.snapshots import SnapshotPace
from fastzk.raft.settings import Limits
from fastzk.wire.maintenance_messages import PIECE_BYTES_MAX
from support.disk import CRASH_MODES, CrashMode
from support.network import NetworkFaults

# What tools/sim.py --shrink may turn off, one after the other: the field's name and the value that is "off".
FAULTS: tuple[tuple[str, object], ...] = (
    ("network.loss", 0.0),
    ("network.repeat", 0.0),
    ("network.reorder", 0.0),
    ("crash", 0.0),
    ("crash_all", 0.0),
    ("crash_at_disk", 0.0),
    ("disk_error", 0.0),
    ("slow_sync", 0.0),
    ("pause", 0.0),
    ("partition", 0.0),
    ("clog", 0.0),
    ("hole", 0.0),
    ("reset", 0.0),
    ("worker_death", 0.0),
    ("client_cut", 0.0),
    ("drift", 0.0),
    ("wall_step", 0.0),
    ("wipe", 0.0),
    ("leave", 0.0),
    ("observers", 0),
    ("reconfig", 0.0),
    ("bit_flip", 0.0),
    ("ambush", 0.0),
    ("client_break", 0.0),
    ("client_silence", 0.0),
    ("client_close", 0.0),
    ("big_data", 0),
    ("is_numbered", True),
    ("slow_disk", 0.0),
    ("deaf", 0.0),
    ("mute", 0.0),
    ("outlived", 0.0),
    ("lagging_copy", 0.0),
    ("lagging_rot", 0.0),
    ("stall", 0.0),
    ("failed_sync", 0.0),
    ("wrong_year", 0.0),
    ("twin", 0.0),
    ("old_copy", 0.0),
    ("overtaking", 0.0),
    ("deposed", 0.0),
    ("superseded", 0.0),
    ("heard_late", 0.0),
    ("moved", 0.0),
    ("written_over", 0.0),
    ("cleaned_up", 0.0),
    ("long_snapshots", 0.0),
    ("flapping", 0.0),
)

# What a world may draw of things that last; and what it is only given when it is asked for, so that older seeds keep their worlds.
DRAWN = ("slow_disk", "deaf", "stall", "failed_sync", "wrong_year", "twin", "old_copy", "overtaking")
ASKED = (
    "mute",
    "outlived",
    "deposed",
    "superseded",
    "lagging_copy",
    "lagging_rot",
    "heard_late",
    "moved",
    "written_over",
    "hurried",
    "cleaned_up",
    "long_snapshots",
    "flapping",
    "seldom_watched",
)
HARDSHIPS = (*DRAWN, *ASKED)
# Those that a sound node comes through.  The other two are for planted bugs: in them an entry may be lost that nothing could keep.
BEARABLE = tuple(name for name in ASKED if name not in ("lagging_copy", "lagging_rot"))
# Where members change and disks are lost, nodes 1 to 3 stay voters: so one that is lost is a minority, whatever is asked meanwhile.
STAYING = 3


@dataclass(slots=True)
class Draw:
    """What a seed has drawn."""

    voters: int = 3
    workers: int = 1
    network: NetworkFaults = field(default_factory=NetworkFaults)
    # Links drop what their numbers show to be repeated or late, as the real ones do; else the consensus sees it.
    is_numbered: bool = True
    notice: float = 1.0  # that the end of a node's link is noticed
    sync_us: int = 500
    slow_sync: float = 0.0
    crash_modes: tuple[CrashMode, ...] = CRASH_MODES
    segment_bytes_max: int = 64 << 20
    peer_limits: Limits = field(default_factory=Limits)
    election_ticks: int = 16
    pace: SnapshotPace = field(default_factory=SnapshotPace)
    observers: int = 0
    turn_lags_us: tuple[int, ...] = (0, 0, 30, 200)
    worker_lags_us: tuple[int, ...] = (0, 0, 50)
    tick_time_ms: int = 2000
    timeouts_ms: tuple[int, ...] = (4000,)
    clients: int = 4
    client_pause_us: int = 30_000
    client_window: int = 4
    client_burst: int = 1
    client_delay_us: int = 300
    reads: float = 0.5
    watches: float = 0.4  # the share of reads that leave one
    lasting_watches: float = 0.02  # of all requests
    readers: int = 0  # more clients, who only read: a node that is late keeps them, while its writers leave
    big_data: int = 0
    entry_max: int = limits.FRAME_BYTES_MAX  # a write with more goes in parts
    session_piece: int = 10_000  # ephemerals that go at a time when a session ends
    tree_bytes: tuple[int, ...] = (0,)  # for how large a tree each node has memory, in turn; 0: any
    client_break: float = 0.0  # of what a client does; so are the next two
    client_silence: float = 0.0
    client_close: float = 0.0
    crash: float = 0.0
    crash_all: float = 0.0
    crash_at_disk: float = 0.0  # the power goes at one of the next operations of a disk
    disk_error: float = 0.0
    pause: float = 0.0
    partition: float = 0.0
    clog: float = 0.0
    hole: float = 0.0
    reset: float = 0.0
    worker_death: float = 0.0
    client_cut: float = 0.0
    drift: float = 0.0  # of clocks, as a part of their rate
    wall_step: float = 0.0
    wipe: float = 0.0  # of a voter's whole disk; never more than a minority is without what it had
    bit_flip: float = 0.0  # of a byte in a stored file, within the same bound
    reconfig: float = 0.0  # that the operator, when it does something, changes the members
    leave: float = 0.0  # a node ends in order, a leader hands over before
    ambush: float = 0.0  # that something befalls a new leader
    # What lasts (hardships.py).
    slow_disk: float = 0.0
    deaf: float = 0.0
    mute: float = 0.0
    outlived: float = 0.0
    lagging_copy: float = 0.0
    lagging_rot: float = 0.0
    stall: float = 0.0
    failed_sync: float = 0.0
    wrong_year: float = 0.0
    twin: float = 0.0
    old_copy: float = 0.0
    overtaking: float = 0.0
    deposed: float = 0.0
    superseded: float = 0.0
    heard_late: float = 0.0
    moved: float = 0.0
    written_over: float = 0.0
    cleaned_up: float = 0.0
    flapping: float = 0.0
    long_snapshots: float = 0.0  # seconds that each takes, as a large tree's does
    big_share: float = 0.02  # of the writes, if there is big_data; at most 0.16
    hurried: float = 0.0
    seldom_watched: float = 0.0
    adds: float = 0.0  # the share of clients' writes that count; none unless it is set
    piece_bytes: int = PIECE_BYTES_MAX  # of a snapshot on its way
    # The longest time that a node is down or still, or a link is cut.
    outage_us: int = 500_000

    @property
    def is_calm(self) -> bool:
        """Whether sessions may only expire because their clients are silent."""
        return not (self.network.loss or self.network.reorder or self.network.repeat)

    @property
    def has_losses(self) -> bool:
        """Whether a node may lose what it had synced."""
        lasting = (self.lagging_copy, self.lagging_rot, self.twin, self.old_copy, self.overtaking, self.cleaned_up)
        return any((self.wipe, self.bit_flip, *lasting))


def draw_world(random: Random) -> Draw:
    """The world of a seed."""
    maybe = partial(_maybe, random)
    is_calm = random.random() < 0.17
    network = NetworkFaults(
        delay_us=random.choice((100, 300, 2_000)),
        jitter_us=random.choice((0, 300, 5_000)),
        loss=0.0 if is_calm else maybe(0.001, 0.2, 0.3),
        repeat=0.0 if is_calm else maybe(0.001, 0.2, 0.3),
        reorder=0.0 if is_calm else maybe(0.001, 0.2, 0.3),
        late_us=random.choice((5_000, 50_000, 500_000)),
        is_cut_holding=random.random() < 0.5,
    )
    drawn = Draw(
        voters=random.choice((1, 2, 3, 3, 3, 3, 5)),
        workers=random.choice((1, 1, 2)),
        network=network,
        is_numbered=random.random() < 0.7,
        notice=random.choice((0.0, 0.5, 1.0)),
        sync_us=random.choice((50, 500, 5_000)),
        slow_sync=maybe(0.01, 0.1),
        crash_modes=CRASH_MODES if random.random() < 0.7 else (random.choice(CRASH_MODES),),
        segment_bytes_max=random.choice((1_500, 6_000, 64 << 20)),
        peer_limits=_draw_limits(random),
        election_ticks=random.choice((5, 10, 16)),
        pace=SnapshotPace(entries=random.choice((20, 60, 300, 1_000_000)), kept=random.choice((1, 2, 3))),
        observers=random.choice((0, 0, 0, 1)),
        turn_lags_us=random.choice(((0,), (0, 0, 30, 200), (0, 1_000, 5_000))),
        worker_lags_us=random.choice(((0, 0, 50), (0, 300, 3_000), (0, 0, 20_000))),
        tick_time_ms=random.choice((1000, 2000)),
        clients=random.choice((2, 4, 6)),
        client_pause_us=random.choice((10_000, 30_000, 60_000)),
        client_window=random.choice((1, 4, 12)),
        client_burst=random.choice((1, 1, 4)),
        client_delay_us=random.choice((50, 300, 3_000)),
        reads=random.choice((0.2, 0.5, 0.7)),
        big_data=random.choice((0, 0, 3_000)),
        client_break=maybe(0.001, 0.01),
        client_silence=maybe(0.001, 0.01),
        client_close=maybe(0.001, 0.01),
        worker_death=maybe(0.05, 0.3),
        client_cut=maybe(0.05, 0.5),
        drift=maybe(0.01, 0.2),
        wall_step=maybe(0.05, 0.5),
        outage_us=random.choice((100_000, 900_000, 5_000_000)),
    )
    drawn.timeouts_ms = tuple(2 * drawn.tick_time_ms * factor for factor in (1, 2))
    if not is_calm:
        _draw_faults(drawn, random)
    if drawn.voters >= 3 and random.random() < 0.25:
        drawn.reconfig = random.uniform(0.01, 0.1)
        if drawn.voters == STAYING:  # with losses none of them could be changed
            drawn.wipe = drawn.bit_flip = 0.0
    if not is_calm and random.random() < 0.3:
        return _draw_hardships(random)
    return drawn


def only(hardship: str, seed: int) -> Callable[[Draw], None]:
    """Makes a world one in which nothing but this lasts, and often comes."""

    def change(draw: Draw) -> None:
        drawn = _draw_hardships(Random(f"{seed}/{hardship}"), [hardship])
        for name in Draw.__slots__:
            setattr(draw, name, getattr(drawn, name))

    return change


def changed(seed: int, hardship: str, settings: Mapping[str, object]) -> Callable[[Draw], None]:
    """Makes a world that of a hardship, if one is named, and then sets these fields of it, or of a part: `network.loss`."""

    def change(draw: Draw) -> None:
        if hardship:
            only(hardship, seed)(draw)
        for name, value in settings.items():
            part, _, last = name.rpartition(".")
            setattr(getattr(draw, part) if part else draw, last, value)

    return change


def options_of(hardship: str, settings: Mapping[str, object]) -> str:
    """The same, as words for tools/sim.py, each behind a space."""
    words = ["--hardship", hardship] if hardship else []
    for name, value in settings.items():
        words += ["--set", f"{name}={value!r}"]
    return "".join(f" {shlex.quote(word)}" for word in words)


def _draw_hardships(random: Random, names: Sequence[str] = ()) -> Draw:
    """A world in which little happens, and lasts."""
    maybe = partial(_maybe, random)
    drawn = Draw(
        voters=random.choice((3, 3, 3, 5)),
        network=NetworkFaults(delay_us=random.choice((100, 2_000, 20_000))),
        sync_us=random.choice((500, 5_000)),
        segment_bytes_max=random.choice((6_000, 64 << 20)),
        pace=SnapshotPace(entries=random.choice((60, 300, 1_000_000)), kept=random.choice((1, 3))),
        observers=random.choice((0, 0, 0, 1)),
        client_pause_us=random.choice((100_000, 300_000)),
        readers=3,
        outage_us=1_000_000,
        client_silence=maybe(0.001, 0.01, 0.3),
        client_close=maybe(0.001, 0.01, 0.3),
        crash=maybe(0.02, 0.1, 0.3),
        leave=maybe(0.02, 0.1, 0.3),
    )
    if random.random() < 0.5:
        # A follower on a slow disk can't keep up: as little is on its way as is asked here.
        drawn.peer_limits = Limits(append_bytes_max=300, probe_bytes_max=300, inflight_bytes_max=500)
    for name in names or random.sample(DRAWN, random.choice((1, 1, 2))):
        rate = random.uniform(0.05, 0.3)
        setattr(drawn, name, 0.2 if names else rate)
    _suit_hardships(drawn, random)
    if random.random() < 0.2 and not names:
        drawn.reconfig = random.uniform(0.01, 0.1)
        drawn.twin = drawn.old_copy = drawn.overtaking = 0.0
    return drawn


def _suit_hardships(drawn: Draw, random: Random) -> None:
    """Makes clients, disks and links such that what lasts in this world matters."""
    if drawn.stall:
        drawn.network.delay_us, drawn.client_close, drawn.client_silence = 20_000, 0.02, 0.02
    if drawn.twin:
        drawn.clients, drawn.readers, drawn.client_pause_us = 3, 0, 300_000  # it takes long
    if drawn.overtaking:
        # A snapshot is on its way for longer than it takes until the next one.
        drawn.piece_bytes, drawn.network.delay_us, drawn.client_pause_us = 32, 20_000, 150_000
        drawn.pace = SnapshotPace(entries=20, kept=1)
    if drawn.deposed:
        # What the others commit meanwhile is less than what the old leader took, and in a snapshot already.
        drawn.pace, drawn.segment_bytes_max = SnapshotPace(entries=5, kept=1), 2_000
        drawn.client_pause_us, drawn.client_window, drawn.client_burst = 200_000, 30, 20
    if drawn.superseded:
        # No snapshot takes the place of what the old leader took, which fills several segments.
        drawn.pace, drawn.segment_bytes_max = SnapshotPace(), 600
        drawn.client_pause_us, drawn.client_window, drawn.client_burst = 200_000, 30, 20
    if drawn.heard_late:
        drawn.voters = 3  # of more, no follower commits by itself
    if drawn.moved:
        drawn.moved, drawn.readers, drawn.reads = 1.5, 0, 0.1  # each is over in a second, and only writes can come late
    if drawn.written_over:
        drawn.pace, drawn.segment_bytes_max = SnapshotPace(entries=5, kept=1), 12_000
        drawn.written_over, drawn.readers, drawn.reads, drawn.big_data, drawn.client_pause_us = 5.0, 0, 0.1, 3_000, 50_000
        drawn.big_share = 0.14
    if drawn.cleaned_up:
        drawn.cleaned_up, drawn.crash, drawn.partition = 1.0, 0.2, 0.1
    if drawn.flapping:
        # Clients that only ping, and seldom: each report of them may be lost.
        drawn.clients, drawn.readers, drawn.client_window = 8, 0, 0
    if drawn.long_snapshots:
        # Voters hear of each other's, and take turns: who lags or has lost its disk meets snapshots of other indexes than its own.
        drawn.long_snapshots, drawn.segment_bytes_max = random.uniform(0.5, 2.0), 3_000
        drawn.pace = SnapshotPace(entries=100, kept=random.choice((1, 3)))
        drawn.reads, drawn.readers, drawn.outage_us = 0.1, 0, random.choice((1_000_000, 10_000_000))
        drawn.crash, drawn.wipe, drawn.bit_flip, drawn.partition = 0.1, 0.1, 0.05, 0.05
    if drawn.hurried:
        # Clients write again so soon that blocks wait for them, between faults that are over in a moment.
        drawn.network.delay_us, drawn.sync_us, drawn.outage_us, drawn.peer_limits = 100, 500, 50_000, Limits()
        drawn.client_pause_us, drawn.client_delay_us, drawn.client_window, drawn.reads, drawn.readers = 1_500, 50, 1, 0.1, 0
        drawn.voters, drawn.crash, drawn.leave, drawn.partition, drawn.worker_death = 3, 2.0, 2.0, 0.6, 0.6
        drawn.client_silence = 0.0
    if drawn.seldom_watched:
        # Each watch is soon fired, and was its worker's only one: so that goes without changes and asks for them, all the time.
        drawn.watches, drawn.lasting_watches, drawn.reads, drawn.readers, drawn.workers = 0.1, 0.0, 0.3, 0, random.choice((1, 2))
        drawn.clients, drawn.client_pause_us, drawn.client_burst, drawn.client_window = 6, 20_000, 4, 8
        drawn.turn_lags_us, drawn.worker_lags_us = random.choice(((0, 0, 50), (0, 1_000, 10_000))), (0, 20_000, 50_000)
        drawn.outage_us, drawn.crash, drawn.worker_death, drawn.client_cut, drawn.client_break = 200_000, 0.3, 0.3, 0.5, 0.005


def _maybe(random: Random, low: float, high: float, chance: float = 0.5) -> float:
    """A rate, or none."""
    return random.uniform(low, high) if random.random() < chance else 0.0


def _draw_limits(random: Random) -> Limits:
    """Of the consensus: absurdly small, or as in real nodes."""
    drawn = Limits(
        window_bytes_max=random.choice((0, 2_000, 64 << 20)),
        append_bytes_max=random.choice((1, 600, 1 << 20)),
        probe_bytes_max=random.choice((1, 400, 1 << 16)),
        inflight_bytes_max=random.choice((1_000, 16 << 20)),
        inflight_count_max=random.choice((1, 4, 1024)),
        uncommitted_bytes_max=random.choice((2_000, 128 << 20)),
        apply_bytes_max=random.choice((1, 1_000, 16 << 20)),
        counter_max=random.choice((60, 300, (1 << 32) - (1 << 16))),
    )
    # No world writes the megabyte that a real node keeps.  A draw of its own would make other worlds of all seeds.
    return replace(drawn, window_spare_bytes_max=drawn.append_bytes_max)


def _draw_faults(drawn: Draw, random: Random) -> None:
    """What befalls a world that is not calm."""
    maybe = partial(_maybe, random)
    drawn.crash = maybe(0.1, 1.0)
    drawn.crash_all = maybe(0.05, 0.3, 0.3)
    drawn.crash_at_disk = maybe(0.1, 1.0)
    drawn.disk_error = maybe(0.02, 0.2, 0.3)
    drawn.pause = maybe(0.1, 1.0)
    drawn.partition = maybe(0.1, 1.0)
    drawn.clog = maybe(0.05, 0.5, 0.3)
    drawn.hole = maybe(0.2, 3.0)
    drawn.reset = maybe(0.2, 2.0)
    drawn.ambush = maybe(0.1, 0.9, 0.3)
    drawn.wipe = maybe(0.05, 0.3, 0.3)
    drawn.bit_flip = maybe(0.05, 0.5, 0.3)
    drawn.leave = maybe(0.05, 0.5, 0.3)
    if random.random() < 0.3:
        _feud(drawn, random)


def _feud(drawn: Draw, random: Random) -> None:
    """A world of many short reigns, each of which leaves something half done: where histories part most often."""
    drawn.voters = random.choice((3, 3, 5))
    drawn.network.delay_us = random.choice((1_000, 5_000))
    drawn.network.loss = 0.0
    drawn.election_ticks = 3
    drawn.slow_sync = 0.0
    drawn.client_pause_us = 10_000
    drawn.peer_limits = replace(drawn.peer_limits, append_bytes_max=1, inflight_count_max=random.choice((1, 1024)))
    drawn.crash_all = 0.0
    drawn.outage_us = 400_000
    drawn.ambush = random.uniform(0.7, 1.0)
