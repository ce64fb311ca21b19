"""One whole node in simulated time: the production core, its log on a simulated disk, its compiled workers, its clock.

A turn is engine.py's: wake, what other nodes and the workers said, finish.  The log thread is support/appender.py's twin: a step of
it is one write and one sync, and takes the time that the world's disks take.  A crash may come at any operation of the disk.
Rule: a node knows the time and the world through its ports only; everything it decides is production code."""

import errno
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any

from fastzk import limits
from fastzk._core.memory.arena import Arena
from fastzk.config import Address, NodeConfig
from fastzk.node.engine.core import Diverged, NodeCore, ProtocolError
from fastzk.node.engine.logged_members import first_members
from fastzk.node.engine.ports import World as Ports
from fastzk.node.engine.worker_links import NodeStatus
from fastzk.node.process.restart import StartAnew
from fastzk.raft.messages import AppendReply, Range, Synced
from fastzk.storage.data_directory import IdentityError, identify
from fastzk.storage.log import LogDamaged, LogFailed, SegmentLog
from fastzk.storage.recovery import RecoveryRefused
from fastzk.storage.segments import End
from fastzk.storage.snapshots import SnapshotJob
from fastzk.transport.inbound import HEARD_S, Heard, Inbound
from fastzk.wire.ensemble import APPEND, APPEND_REPLY, SYNCED, VOTE, VOTE_REPLY, EnsembleMessage, WireError, decode, encode
from fastzk.wire.maintenance_messages import Load
from support.appender import SimulatedAppender
from support.checkers import Violation
from support.disk import SimulatedDisk, Stopped
from support.world.admin import SUPER_DIGEST
from support.world.disk_threads import SimSnapshotRun, SimTaskThread
from support.world.watched import WatchedAppender, WatchedCore
from support.world.worker import SimWorker

if TYPE_CHECKING:
    from support.world.world import Simulation

ARENA_BYTES = 1 << 20
DATA = "/data"
RAFT_KINDS = (VOTE, VOTE_REPLY, APPEND, APPEND_REPLY, SYNCED)
Envelope = tuple[int, int, int, int, list[bytes]]  # uid, history, incarnation, sequence, parts


def address_of(node_id: int) -> Address:
    """Where other nodes reach one: each is on a host of its own."""
    return Address(f"127.0.0.{node_id}", 2880 + node_id)


class Host:
    """A node: what is up while it is up, and the disk that stays.  It is the core's ports, too."""

    def __init__(self, world: Simulation, node_id: int, peers: dict[int, Address]) -> None:
        self.world = world
        self.node_id = node_id
        self.address = address_of(node_id)
        draw = world.draw
        self.config = NodeConfig(
            node_id,
            peers,
            Address("127.0.0.1", 2180 + node_id),
            Address("127.0.0.1", 2280 + node_id),
            Path(DATA),
            draw.workers,
            tick_time_ms=draw.tick_time_ms,
            super_digest=SUPER_DIGEST,
            observers=frozenset(node_id for node_id in peers if node_id > draw.voters),
        )
        self.disk = SimulatedDisk()
        self.disk.make_dir(DATA)
        self.uid = 0
        self.core: WatchedCore | None = None
        self.region = bytearray()
        self.workers: dict[int, SimWorker] = {}
        # A second node of a number has a directory of its own.
        self.life = 1000 if node_id in getattr(world, "hosts", ()) else 0
        # What each step on its disk takes; 0: what the world has drawn.
        self.slow_us = 0
        self.snapshot_us = int(draw.long_snapshots * 1_000_000)  # of each, besides its steps
        self.resumes_us = 0
        # What its disk has synced, also while it is down.
        self.last_log: SegmentLog | None = None
        # Why it ended for good; None while it may go on.
        self.ended: str | None = None
        self._clock_rate = 1.0
        self._clock_us = world.clock_chance.randrange(1 << 40)
        self._wall_us = 1_700_000_000_000_000
        self._read_us = 0
        self._reset()

    def _reset(self) -> None:
        self.numbers: list[int] = []
        self._worker_number = 0  # begins anew with each life, as in the supervisor
        self._history = 0
        self._incarnation = 0
        self._targets: list[int] = []
        self.acks = None  # the log thread is simulated, too
        self._sequences: dict[int, int] = {}
        self._inbound: dict[int, Inbound] = {}
        self._named: dict[int, int] = {}
        self._messages: deque[tuple[int, int, list[bytes]]] = deque()
        self._said: deque[tuple[SimWorker, int, int, int, bytes]] = deque()
        self._lost: dict[int, None] = {}
        self._holes: dict[int, None] = {}
        self._is_turn_planned = False
        self._is_writing = False
        self._prepared: tuple[int, AppendReply | Synced, bool] | None = None
        self._told_index = 0
        self._timer_us = -1

    # --- clocks

    def now_ms(self) -> int:
        """Its monotonic clock, which may be fast or slow."""
        return int(self._clock_us + (self.world.heap.now_us - self._read_us) * self._clock_rate) // 1000

    def wall_ms(self) -> int:
        """Its wall clock, which may jump; but Linux lets nobody set one to a time before 1970."""
        return max(self._wall_us + self.world.heap.now_us, 0) // 1000

    def set_clock(self, rate: float) -> None:
        """From now on its clock runs at this rate."""
        now_us = self.world.heap.now_us
        self._clock_us = int(self._clock_us + (now_us - self._read_us) * self._clock_rate)
        self._read_us, self._clock_rate = now_us, rate

    def step_wall(self, step_us: int) -> None:
        """Somebody sets its wall clock."""
        self._wall_us += step_us

    # --- life

    @property
    def is_up(self) -> bool:
        return self.core is not None

    def is_still(self) -> bool:
        """Whether it is stopped, as by SIGSTOP."""
        return self.resumes_us > self.world.heap.now_us

    def when_running(self, handler: Callable[..., None], *arguments: Any) -> None:
        """Calls when it goes on."""
        self.world.heap.after(self.resumes_us - self.world.heap.now_us, handler, *arguments)

    def start(self) -> None:
        """Builds it from its disk.  A crash may come in between."""
        if self.core is not None or self.ended is not None:
            return
        self.life += 1
        self._reset()
        world = self.world
        random = Random(f"{world.seed}/node/{self.node_id}/{self.life}")
        self._incarnation = random.getrandbits(60) | 1
        self.region = bytearray(ARENA_BYTES)
        arena = Arena.create(self.region)
        before = self.disk.operations
        try:
            core = self._build(arena, random)
        except Stopped:
            self.power_gone("at an operation of its disk, while it started")
            return
        except OSError as error:
            self.fail(error)
            return
        except (IdentityError, RecoveryRefused) as refused:
            world.trace.line(f"{self.node_id} refuses to start: {refused}")
            world.refuses(self, refused)
            return
        finally:
            world.events += self.disk.operations - before
        core.on_applied = self._on_applied
        vars(core.leader_duties)["propose"] = partial(self._on_own, core.leader_duties.propose)
        core.machine.session_piece = world.draw.session_piece
        if core.log.cut is not None:
            world.count("torn tail cut")
        self.core = core
        self.last_log = core.log
        self._history = core.history.checksum
        state = core.rejoining.soundness.state.value
        world.trace.line(
            f"{self.node_id} starts: {state}, last {core.log.last_index} of epoch {core.log.last_epoch}, vote {core.peer.epoch}"
        )
        world.starts(self)
        for _ in range(world.draw.workers):
            self._start_worker()
        self._plan_timer()
        self.plan_turn()

    def _build(self, arena: Arena, random: Random) -> WatchedCore:
        draw = self.world.draw
        members = first_members(self.config).encode()
        identity = identify(self.disk, DATA, self.node_id, self.config.voters, members, random.getrandbits(60) | 1)
        self.uid = identity.uid
        ports = Ports(
            self.disk,
            self,
            self,
            self,
            random,
            uid=identity.uid,
            members=identity.members,
            make_appender=self._make_appender,
            start_snapshot=self._start_snapshot,
            make_task_thread=lambda: SimTaskThread(self),
            pace=draw.pace,
            tree_bytes=draw.tree_bytes[self.node_id % len(draw.tree_bytes)],
            peer_limits=draw.peer_limits,
            election_ticks=draw.election_ticks,
        )
        return WatchedCore(self.config, arena, ports, self.now_ms())

    def _start_snapshot(self, job: SnapshotJob) -> SimSnapshotRun:
        return SimSnapshotRun(self, job)

    def crash(self, why: str = "") -> None:
        """The power goes: the disk keeps what a crash keeps."""
        if self.core is not None:
            self._down(why, has_power=False)

    def power_gone(self, where: str) -> None:
        """The power has gone at an operation of the disk."""
        self.world.count("power gone at the disk")
        self._down(where, has_power=False)

    def fail(self, error: Exception) -> None:
        """The process ends by itself, with a reason; its disk stays as it is."""
        self.world.trace.line(f"{self.node_id} ends: {type(error).__name__}: {error}")
        self.world.count(f"ends: {type(error).__name__}")
        code = error.code if isinstance(error, LogFailed) else getattr(error, "errno", None)
        if code in (errno.EEXIST, errno.ENOENT) and self.node_id not in self.world.lossy:
            raise Violation(f"C15: node {self.node_id} ends for files that nobody else has touched: {error}")
        self._down("by itself", has_power=True)

    def leave(self) -> None:
        """The process is told to end, and does so in order; it is started again soon."""
        core = self.core
        if core is None:
            return
        try:
            core.close()
        except Stopped:
            self.power_gone("while it ended")
            return
        except (LogFailed, OSError) as error:
            self.fail(error)
            return
        self.world.count("orderly end")
        self._down("in order", has_power=True)

    def _down(self, why: str, *, has_power: bool) -> None:
        world = self.world
        self.core = None
        for worker in self.workers.values():
            worker.end()
        self.workers.clear()
        kept = "everything"
        if not has_power:
            kept = world.disk_chance.choice(world.draw.crash_modes)
            self.disk.crash(world.disk_chance, kept)
            world.count("crash")
        world.trace.line(f"{self.node_id} goes down {why}, its disk keeps {kept}")
        world.node_down(self)

    def wipe(self) -> None:
        """Its directory is lost; whoever looks after it begins another."""
        assert self.core is None
        self.disk = SimulatedDisk()
        self.disk.make_dir(DATA)
        self.last_log = None

    def _start_worker(self) -> None:
        self._worker_number += 1
        self.numbers.append(self._worker_number)
        assert self.core is not None
        self.core.worker_updates.came(self._worker_number)

    def _make_appender(self, log: SegmentLog) -> SimulatedAppender:
        segment, size = log.last_segment()
        most = self.world.draw.segment_bytes_max
        self._appender = WatchedAppender(log.disk, log.directory, segment, log.offset, size, replace(log.end), most)
        self._appender.zeros_ahead = 4096
        self._appender.on_block = self.world.logs
        self._appender.on_cut = lambda: self.world.count("log cut")
        return self._appender

    # --- turns

    def plan_turn(self) -> None:
        """A turn comes a little after what caused it, so that several causes share one."""
        if not self._is_turn_planned:
            self._is_turn_planned = True
            self.world.heap.after(self.world.schedule_chance.choice(self.world.draw.turn_lags_us), self._turn, self.life)

    def _plan_timer(self) -> None:
        assert self.core is not None
        wait_us = int(max(0, self.core.next_tick_ms - self.now_ms()) * 1000 / self._clock_rate) + 500
        self.world.heap.after(wait_us, self._timer, self.life)

    def _timer(self, life: int) -> None:
        core = self.core
        if core is None or life != self.life:
            return
        if self.is_still():
            self.when_running(self._timer, life)
            return
        if self.now_ms() >= core.next_tick_ms:
            self.plan_turn()
        self._plan_timer()

    def _gathered(self, life: int) -> None:
        if life == self.life and self.core is not None:
            self.plan_turn()

    def _turn(self, life: int) -> None:
        if life != self.life:
            return
        self._is_turn_planned = False
        core = self.core
        if core is None:
            return
        if self.is_still():
            self._is_turn_planned = True
            self.when_running(self._turn, life)
            return
        world, disk = self.world, self.disk
        before = disk.operations
        try:
            core.take_back()
            heard = self._receive()
            if heard:
                core.append_ahead(heard[0][1], self.now_ms())
            if core.wake(self.now_ms(), self.wall_ms()):
                world.events += 1
            self._hear(core, heard)
            core.finish()
            if not core.is_left_over:
                core.prepare()
        except Stopped:
            self.power_gone("at an operation of its disk")
            return
        except StartAnew as wish:
            world.count("starts anew: tree" if "tree" in str(wish) else "snapshot fetched")
            self.fail(wish)
            return
        except (LogFailed, LogDamaged, OSError) as error:
            if isinstance(error, LogDamaged) and error.file not in disk.emptied:
                raise
            self.fail(error)
            return
        except Diverged as error:
            raise Violation(f"C14: node {self.node_id} says that its tree is not the others': {error}") from error
        finally:
            world.events += disk.operations - before
        if not core.is_vouching:
            world.after_turn(self)
        if core.is_left_over:
            self.plan_turn()
        elif core.due_ms() < core.next_tick_ms:
            world.heap.after(limits.GATHER_MS * 1000, self._gathered, self.life)
        self._plan_write()

    def _receive(self) -> list[tuple[int, EnsembleMessage]]:
        heard = []
        self.world.events += len(self._messages)
        while self._messages:
            sender, directory, parts = self._messages.popleft()
            try:
                heard.append((sender, decode(parts, sender, directory, knows_askers=True)))
            except WireError as error:
                self._refuse(sender, error)
        return heard

    def _refuse(self, sender: int, error: Exception) -> None:
        self.world.trace.line(f"{self.node_id} refuses a message of {sender}: {error}")
        self.world.count("message refused")

    def _hear(self, core: NodeCore, heard: list[tuple[int, EnsembleMessage]]) -> None:
        said = self._said
        self.world.events += len(said)
        for sender, message in heard:
            try:
                core.on_node_message(sender, message)
            except ProtocolError as error:
                self._refuse(sender, error)
        for node_id in self._lost:
            core.node_lost(node_id)
        self._lost.clear()
        for node_id in self._holes:
            core.node_skipped(node_id)
        self._holes.clear()
        while said:
            worker, kind, count, round_, payload = said.popleft()
            if worker.number in self.workers:
                core.on_worker_message(kind, worker.number, count, round_, payload)

    def _on_applied(self, batch: Range) -> None:
        assert self.core is not None
        self.world.applied(self, batch, self.core.machine)

    def _on_own(self, propose: Callable[[bytes], None], entry: bytes) -> None:
        propose(entry)
        assert self.core is not None
        self.world.adds(self.core.peer.epoch, entry)

    # --- the log thread

    def disk_time_us(self) -> int:
        """Of one step of a thread that works on the disk."""
        return self.slow_us or self.world.disk_time_us()

    def has_synced(self, batch: Range) -> bool:
        """Whether its disk holds a block, also while it is down."""
        log = self.last_log
        if log is None:
            return False
        is_untold = any(block.first_zxid == batch.first_zxid for block in self._appender.untold)
        return is_untold or log.epoch_at(batch.last_index) == batch.epoch

    def _plan_write(self) -> None:
        if not self._is_writing and self._appender.has_work:
            self._is_writing = True
            self.world.heap.after(self.disk_time_us(), self._write, self.life)

    def _write(self, life: int) -> None:
        if life != self.life or self.core is None:
            return
        if self.is_still():
            self.when_running(self._write, life)
            return
        before, synced_index = self.disk.operations, self._appender.synced.last_index
        self._is_writing = False
        try:
            self._appender.step()
        except Stopped:
            self.power_gone("at an operation of its log thread")
            return
        finally:
            self.world.events += self.disk.operations - before
        is_told = self._appender.synced.last_index > synced_index and self._acknowledge(self._appender.synced)
        if (self._appender.is_awaited and not is_told) or self._appender.error is not None:
            self.plan_turn()
        self._plan_write()

    def _acknowledge(self, synced: End) -> bool:
        """The log thread tells another node by itself, if that was prepared, as in transport/_ack_sender.pyx."""
        if self._prepared is None:
            return False
        node_id, reply, is_enough = self._prepared
        if synced.last_index <= reply.index:
            reply = replace(reply, index=synced.last_index)
            self.world.acknowledges(self, node_id, reply, synced.last_zxid >> 32)
        self._told_index = synced.last_index if self.send(node_id, reply) else 0
        return self._told_index > 0 and is_enough

    # --- the core's ports: other nodes

    def send(self, node_id: int, message: EnsembleMessage) -> bool:
        return self._send(node_id, encode(message))

    def send_all(self, message: EnsembleMessage) -> None:
        parts = encode(message)
        for node_id in self._targets:
            self._send(node_id, parts)

    def _send(self, node_id: int, parts: list[bytes]) -> bool:
        if node_id not in self._targets or not self.world.hosts[node_id].is_up:
            return False
        sequence = self._sequences[node_id] = self._sequences.get(node_id, 0) + 1
        envelope = (self.uid, self._history, self._incarnation, sequence, parts)
        self.world.network.send(self.node_id, node_id, envelope)
        return True

    def prepare(self, node_id: int, reply: AppendReply | Synced, is_enough: bool) -> None:
        self._prepared = (node_id, reply, is_enough)

    def knows_synced(self, node_id: int) -> bool:
        return True

    def take_back(self) -> int:
        told_index, self._told_index, self._prepared = self._told_index, 0, None
        return told_index

    def heard(self) -> list[int]:
        now_s = self.world.heap.now_us / 1_000_000
        return [peer for peer, inbound in self._inbound.items() if inbound.uid and now_s - inbound.heard_s < HEARD_S]

    def former(self) -> list[int]:
        return []

    def set_addresses(self, addresses: Mapping[int, Address]) -> None:
        self._targets = [node_id for node_id in addresses if node_id != self.node_id and node_id in self.world.hosts]

    def replace_directory(self, node_id: int, former: int, named: int) -> None:
        self._named[node_id] = named
        self._inbound.get(node_id, Inbound()).replace(former, named)

    def set_history(self, history: int) -> None:
        self._history = history

    def receive(self, sender: int, envelope: Envelope) -> None:
        """A message of another node arrives; the rules are those of transport/peer_links.py."""
        if self.core is None:
            return
        if self._accepts(sender, envelope):
            self.on_message(sender, envelope[4], envelope[0])

    def on_message(self, sender: int, parts: list[bytes], directory: int = 0) -> None:
        """A message is taken in, in the next turn."""
        self._messages.append((sender, directory, parts))
        self.plan_turn()

    def _accepts(self, sender: int, envelope: Envelope) -> bool:
        uid, history, incarnation, sequence, _ = envelope
        if self._history and history and history != self._history:
            self.world.count("other history")
            return False
        inbound = self._inbound.setdefault(sender, Inbound(named=self._named.get(sender, 0)))
        found = inbound.on_message(uid, incarnation, sequence, self.world.heap.now_us / 1_000_000)
        if found is Heard.STRANGER:
            self.world.count("other directory")
        elif found is Heard.BEHIND_A_HOLE:
            self._holes[sender] = None
            self.world.count("hole seen")
        elif found is Heard.ECHO:
            # A world without the links' numbers lets the consensus see what is repeated or late: it must not mind.
            return not self.world.draw.is_numbered and envelope[4][0][0] in RAFT_KINDS
        return found is not Heard.STRANGER

    def link_closed(self, node_id: int) -> None:
        """The other side has closed its link."""
        if self.core is not None:
            self._lost[node_id] = None
            if node_id in self._inbound:
                self._inbound[node_id].close()
            self.plan_turn()

    # --- the core's ports: workers

    def welcome(self, number: int, zxid: int) -> None:
        self.workers[number] = SimWorker(self, number, zxid)

    def send_status(self, number: int, status: NodeStatus, round_: int) -> None:
        self._tell(number, (status, round_))

    def are_patient(self) -> bool:
        # It only says when news may come, so it need not be true here.
        return self.node_id % 2 == 1

    def commit(self, number: int, items: bytes, zxid: int) -> None:
        self._tell(number, (items, zxid))

    def _tell(self, number: int, message: tuple[NodeStatus, int] | tuple[bytes, int]) -> None:
        worker = self.workers.get(number)
        if worker is not None:
            worker.inbox.append(message)
            worker.plan_turn()

    def on_worker_message(self, worker: SimWorker, kind: int, count: int, round_: int, payload: bytes) -> None:
        """A worker says something to the engine."""
        if self.core is not None:
            self._said.append((worker, kind, count, round_, payload))
            self.plan_turn()

    def restart_worker(self) -> None:
        """A worker's process dies; the supervisor starts another."""
        if self.core is None or not self.numbers:
            return
        number = self.numbers.pop(0)
        self.workers.pop(number).end()
        self.core.worker_gone(number)
        self._start_worker()

    # --- the core's ports: who counts

    def began_to_lead(self, now_ms: int) -> None:
        assert self.core is not None
        self.world.leads(self, self.core.peer.epoch)

    def proposed(self, size: int, has_waited: bool) -> None:
        pass

    def synced(self, count: int, last_ns: int) -> None:
        pass

    def on_load(self, sender: int, load: Load) -> None:
        pass


__all__ = ["DATA", "Host"]
