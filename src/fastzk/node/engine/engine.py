"""The engine: the one process of a node that decides.  It owns the consensus, the log and the arena (Z7).

One loop.  A turn takes in what has arrived (workers, other nodes, the log thread, the clock) and lets the core decide
(core.py); here are only the sockets, the clock and the signals."""

from __future__ import annotations

import gc
import logging
import os
import random
import signal
import time
from collections.abc import Mapping
from functools import partial
from types import FrameType
from typing import TYPE_CHECKING

from fastzk import limits
from fastzk._core.memory.arena import Arena
from fastzk.config import Address
from fastzk.node.admin.engine_status import EngineStatus
from fastzk.node.admin.upgrade import Upgrade, is_upgraded
from fastzk.node.engine.core import NodeCore
from fastzk.node.engine.first_start import FirstStart
from fastzk.node.engine.ports import World
from fastzk.node.engine.setup import EngineSetup
from fastzk.node.engine.snapshots import SnapshotPace
from fastzk.node.engine.worker_links import MODES, WorkerLinks
from fastzk.node.process.memory import memory_of
from fastzk.node.process.preemption import Preemption
from fastzk.node.process.restart import StartAnew
from fastzk.raft.messages import AppendReply, ProtocolError, Synced
from fastzk.raft.settings import Limits
from fastzk.storage._pages import keep_freed, keep_one_heap
from fastzk.storage.data_directory import check_not_replaced, check_still_there, is_unfounded, touch
from fastzk.storage.disk import RealDisk
from fastzk.storage.empty_pages import EmptyPages
from fastzk.storage.huge_pages import HugePages
from fastzk.storage.log import LogDamaged, LogFailed
from fastzk.storage.segments import segment_name
from fastzk.storage.shm import map_aligned
from fastzk.storage.snapshots import snapshot_name
from fastzk.storage.soundness import SoundnessFile
from fastzk.transport._ack_sender import AckSender
from fastzk.transport._waiter import Waiter
from fastzk.transport.peer_links import Links
from fastzk.wire.clock_messages import Clock
from fastzk.wire.ensemble import REPLY_INDEX_AT, EnsembleMessage, Present, WireError, decode, encode

if TYPE_CHECKING:
    from fastzk.node.security.peer_certificates import PeerCertificates

logger = logging.getLogger("fastzk.engine")


class LinkedNodes:
    """The other nodes over the links; there are none for a node that stands alone."""

    def __init__(self, setup: EngineSetup, incarnation: int, waiter: Waiter) -> None:
        config = setup.config
        self.links: Links | None = None
        self._certificates: PeerCertificates | None = None
        if config.peer_tls is not None:
            from fastzk.node.security.peer_certificates import PeerCertificates  # with ssl: only who uses TLS waits for it

            self._certificates = PeerCertificates(config)
            self._certificates.follow()
        if config.peers:
            fds, tls = setup.ensemble_fds, self._certificates
            self.links = Links(config.node_id, config.peers, fds, incarnation, waiter, uid=setup.uid, tls=tls)

    def tls_counters(self) -> dict[str, int]:
        """Of TLS between nodes, by the names that node/admin/counters.py explains; all 0 without it."""
        certificates = self._certificates
        return {
            "peer_certificate_days": certificates.days_left + 1 if certificates is not None else 0,
            "peer_files_unused": int(certificates is not None and certificates.has_unused),
            "peer_tls_refusals": self.links.refusals() if self.links is not None else 0,
        }

    def send(self, node_id: int, message: EnsembleMessage) -> bool:
        return self.links is not None and self.links.send(node_id, encode(message))

    def send_all(self, message: EnsembleMessage) -> None:
        if self.links is not None:
            self.links.send_all(encode(message), is_later=isinstance(message, Clock))

    @property
    def acks(self) -> AckSender | None:
        """What the log thread acknowledges by."""
        return self.links.acks if self.links is not None else None

    def prepare(self, node_id: int, reply: AppendReply | Synced, is_enough: bool) -> None:
        if self.links is not None:
            self.links.prepare(node_id, encode(reply)[0], REPLY_INDEX_AT, is_enough)

    def take_back(self) -> int:
        return self.links.take_back() if self.links is not None else 0

    def knows_synced(self, node_id: int) -> bool:
        return self.links is not None and self.links.knows_synced(node_id)

    def heard(self) -> list[int]:
        return self.links.heard() if self.links is not None else []

    def former(self) -> list[int]:
        return self.links.former() if self.links is not None else []

    def foreign(self) -> list[int]:
        """The nodes that speak, and are of another ensemble."""
        return self.links.foreign() if self.links is not None else []

    def set_addresses(self, addresses: Mapping[int, Address]) -> None:
        if self.links is not None:
            self.links.set_addresses(addresses)

    def replace_directory(self, node_id: int, former: int, named: int) -> None:
        if self.links is not None:
            self.links.replace_directory(node_id, former, named)

    def set_history(self, history: int) -> None:
        if self.links is not None:
            self.links.history = history


class Engine:
    """The engine of one node."""

    def __init__(self, setup: EngineSetup) -> None:
        config = setup.config
        self._config = config
        self._ready_fd = setup.ready_fd
        self._is_leaving = self._is_ending = False
        # Until when another node may take over the lead of one that is to end; 0 before that was asked for.
        self._handover_until_ms = 0
        self._has_said_handed_over = False
        self._has_said_serving = False
        self._has_said_sound = True
        incarnation = int.from_bytes(os.urandom(8), "little")
        memory = memory_of(config)
        self._workers = WorkerLinks(
            setup.rings, incarnation, min(limits.WORKER_LAG_BYTES_MAX, max(memory.on_way, 2 * limits.OUTPUT_BYTES_MAX))
        )
        keep_one_heap()  # before there are threads, whose work is not to allocate
        self._waiter = Waiter()
        self._nodes = LinkedNodes(setup, incarnation, self._waiter)
        self._first_start = FirstStart(config)
        if self._nodes.links is not None and len(config.peers) == 1 and _is_unfounded(setup):
            self._first_start.listen_alone(self._nodes.links, self._waiter)
        region = map_aligned(setup.arena_fd, limits.ARENA_BYTES, is_writable=True)
        arena = Arena.create(region)
        self._tells = EngineStatus(setup, arena)
        chance = random.Random(int.from_bytes(os.urandom(32), "little"))
        pace = SnapshotPace(config.snapshot_entries, config.snapshot_log_bytes, kept=config.snapshots_kept)
        usual = Limits()
        # A node that stands alone keeps no recent log for others.
        window_bytes = usual.window_bytes_max if config.peers else limits.ALONE_WINDOW_BYTES
        lag = Limits(
            window_bytes_max=min(window_bytes, memory.on_way),
            uncommitted_bytes_max=min(usual.uncommitted_bytes_max, memory.on_way),
        )
        world = World(
            RealDisk(setup.spare_cores),
            self._nodes,
            self._workers,
            self._tells,
            chance,
            uid=setup.uid,
            members=setup.members,
            pace=pace,
            peer_limits=lag,
            pending_bytes_max=min(limits.PENDING_BYTES_MAX, memory.on_way),
            tree_bytes=memory.tree,
            spare_cores=setup.spare_cores,
        )
        logger.info("node %d reads its snapshot and its log", config.node_id)
        self._core = NodeCore(config, arena, world, _monotonic_ms())
        if config.peers:
            keep_freed(lag.window_bytes_max)
        self._upgrade = Upgrade(is_open=is_upgraded(world.disk, str(config.data_dir), config.node_id, setup.uid))
        self._huge_pages = HugePages(region, arena)
        self._empty_pages = EmptyPages(region, arena)
        self._preemption = Preemption()
        self._ticks = self._touch_ms = 0
        self._waiter.add(self._tells.fd, self._tells)
        for waker in (self._workers.waker, self._core.writer.fd, self._core.promises.fd, self._core.reads.fd, self._core.files.fd):
            self._waiter.add_waker(waker)

    def run(self) -> None:
        """Turns until SIGTERM.  Raises LogFailed when the disk refuses, IdentityError when the data directory is gone; when the
        disk gives back something else StartAnew, since a start knows what to do about it, or LogDamaged if this node decides
        alone."""
        signal.signal(signal.SIGTERM, self._on_sigterm)
        core, node_id, data_dir = self._core, self._config.node_id, str(self._config.data_dir)
        inode = core.log.disk.status(data_dir).inode
        for note in core.notes:
            logger.warning("%s", note)
        logger.info(
            "node %d: log up to entry %d, last zxid %#x, epoch %#x; begins with %s and %s",
            node_id,
            core.log.last_index,
            core.log.last_zxid,
            core.peer.epoch,
            snapshot_name(core.snapshots.newest_index) if core.snapshots.newest_index else "no snapshot",
            f"the log from {segment_name(core.log.segments[0])} on" if core.log.last_index and core.log.segments else "no log",
        )
        self._publish()  # before any worker serves: they see by these numbers that it stands still, once there are any
        gc.freeze()  # what is there by now stays: a full collection that went through it would stop all writes for milliseconds
        core.worker_updates.begin(_monotonic_ms())
        try:
            while not (self._is_ending and core.may_end()):
                self._turn()
        except (LogFailed, OSError):  # fmt: skip
            # The reason may be that there is no directory any more, or another; then that is what to say.
            check_still_there(data_dir)
            check_not_replaced(core.log.disk, data_dir, inode)
            raise
        except LogDamaged as damage:
            if core.peer.membership.ids == (node_id,):
                raise
            raise StartAnew(f"{damage}; the others have what is lost") from damage
        is_ahead = core.log.last_zxid > core.machine.applied_zxid
        more = f"; its log goes on to {core.log.last_zxid:#x}, which a start applies as a leader confirms it" if is_ahead else ""
        logger.info("node %d ends at zxid %#x%s", node_id, core.machine.applied_zxid, more)
        core.close()
        if self._nodes.links is not None:
            self._nodes.links.close()
        self._tells.close()

    def _on_sigterm(self, signum: int, frame: FrameType | None) -> None:
        # The first asks for what others depend on to be given away, the second comes when no client is served any more.
        self._is_ending = self._is_leaving
        self._is_leaving = True

    def _turn(self) -> None:
        core = self._core
        # Workers wake it only when it has a use for what they say.
        may_sleep = not core.is_left_over and (core.is_gathering() or self._workers.may_sleep())
        if may_sleep:
            core.prepare()
        ready = self._waiter.wait_until(core.due_ms() if may_sleep else 0)
        core.take_back()
        links = self._nodes.links
        heard = [] if links is None else self._receive(links, ready)
        if heard:
            core.append_ahead(heard[0][1], self._waiter.now_ms)
        has_ticked = core.wake(self._waiter.now_ms, self._waiter.wall_ms)
        if links is not None:
            self._hear_nodes(links, heard)
        self._hear_workers()
        core.finish()
        if has_ticked:
            # Not before: a worker that sees it go on has been told how things are.
            self._on_tick()
        if core.peer.is_sound != self._has_said_sound:  # at once: operators go on with the next node by it
            self._publish()
        if not self._has_said_serving:
            self._say_serving()
        if self._is_leaving and not self._has_said_handed_over:
            self._hand_over(_monotonic_ms())
        for source in ready:
            if source is self._tells:
                self._tells.on_message(core.is_leader, core.session_clock.table, core.session_clock.session_ms)

    def _on_tick(self) -> None:
        if self._waiter.now_ms >= self._touch_ms:
            self._touch_ms = self._waiter.now_ms + limits.FILE_TIMES_MS
            self._core.files.do(partial(touch, str(self._config.data_dir), self._config.outside_data_dir), _on_touched)
        self._ticks += 1
        if self._upgrade.look(self._core.machine.rules, self._waiter.now_ms, is_serving=self._is_serving()):
            self._publish()  # who has ended it may look at once
        if self._ticks % limits.TEND_TICKS == 0:
            self._publish()
            self._huge_pages.tend()
            has_long_work = self._core.snapshots.is_writing or self._huge_pages.is_busy
            self._preemption.look(self._core.machine.applied_index, self._waiter.now_ms, has_long_work=has_long_work)
            self._empty_pages.tend(self._huge_pages.ready)
            self._tell_load()
        if self._ticks % limits.PRESENT_TICKS == 0:
            check_still_there(str(self._config.data_dir))
            if self._tells.is_out_of_reach():
                raise StartAnew(f"{self._config.data_dir}/run: the sockets were removed by which its processes ask each other")
            self._workers.tend()

    def _publish(self) -> None:
        core, heard = self._core, self._nodes.heard()
        unsound = core.rejoining.unsound()
        self._tells.publish(
            core.peer,
            heard,
            _monotonic_ms(),
            self._upgrade,
            self._nodes.tls_counters() | core.snapshots.counters() | core.worker_updates.lag_counters(),
            core.writer.lacks_room,
            unsound,
            foreign=[*self._nodes.foreign(), *self._first_start.callers, *core.rejoining.unrestored(heard)],
            is_founding=core.rejoining.is_new,
            is_unheard=core.worker_updates.is_unheard,
        )
        self._has_said_sound = core.peer.is_sound

    def _is_serving(self) -> bool:
        status = self._core.worker_updates.status
        return status is not None and status.is_serving

    def _tell_load(self) -> None:
        """Tells the other nodes how many clients are here, and that no more are wanted when this one is to end."""
        load = self._tells.loads.look(self._nodes.heard(), is_serving=self._is_serving() and not self._is_leaving)
        if load is not None:
            self._nodes.send_all(load)

    def _receive(self, links: Links, ready: list[object]) -> list[tuple[int, EnsembleMessage]]:
        """What the other nodes of this ensemble have said."""
        heard: list[tuple[int, EnsembleMessage]] = []
        foreign: tuple[int, ...] = ()
        for sender, parts in links.receive(ready):
            try:
                message = decode(parts, sender, links.directory(sender), links.knows_askers(sender))
            except WireError as error:
                links.complain(f"node {sender}", error)
                continue
            if type(message) is Present:
                if self._first_start.holds_back(message, self._core.rejoining.soundness, links):
                    continue
                if self._core.rejoining.is_foreign(message):
                    links.shut_out(sender)
                    foreign += (sender,)
            heard.append((sender, message))
        return [each for each in heard if each[0] not in foreign] if foreign else heard

    def _hear_nodes(self, links: Links, heard: list[tuple[int, EnsembleMessage]]) -> None:
        for sender, message in heard:
            try:
                self._core.on_node_message(sender, message)
            except ProtocolError as error:
                links.complain(f"node {sender}", error)
        if links.has_lost:
            for node_id in links.take_lost():
                self._core.node_lost(node_id)
            for node_id in links.take_holes():
                self._core.node_skipped(node_id)
        if links.found:
            for node_id in links.take_found():
                self._core.node_found(node_id)

    def _hear_workers(self) -> None:
        for kind, number, count, round_, payload in self._workers.receive():
            self._core.on_worker_message(kind, number, count, round_, payload)
        if self._workers.has_hole:
            self._workers.has_hole = False
            self._core.worker_updates.lose()
        if self._workers.has_changes():
            for number, is_here in self._workers.take_changes():
                if is_here:
                    self._core.worker_updates.came(number)
                else:
                    self._core.worker_gone(number)

    def _hand_over(self, now_ms: int) -> None:
        """Lets another node lead before this one ends, so that nobody has to wait for an election; then says so."""
        if not self._handover_until_ms:
            self._tell_load()
            self._handover_until_ms = now_ms + limits.HANDOVER_MS_MAX if self._core.hand_over() else now_ms
        if now_ms >= self._handover_until_ms or (not self._core.is_leader and self._core.peer.leader_id):
            self._has_said_handed_over = True
            os.write(self._ready_fd, b"handed over\n")

    def _say_serving(self) -> None:
        """Tells the supervisor, once, that clients are served."""
        status = self._core.worker_updates.status
        if status is None or not status.is_serving:
            return
        if len(self._workers.numbers) < self._config.workers:
            return
        self._has_said_serving = True
        self._publish()  # who has waited for this looks at once
        self._tell_load()
        mode = MODES.get(status.role, "looking")
        zxid = self._core.machine.applied_zxid
        os.write(self._ready_fd, f"{mode}, epoch {self._core.peer.epoch:#x}, zxid {zxid:#x}\n".encode())


def _is_unfounded(setup: EngineSetup) -> bool:
    return is_unfounded(SoundnessFile(RealDisk(), str(setup.config.data_dir), setup.config.node_id, setup.uid))


def _on_touched(error: Exception | None) -> None:
    if error is not None:
        logger.warning("a file's time cannot be set (%s): keep jobs that remove old files out of the data directory", error)


def _monotonic_ms() -> int:
    return time.monotonic_ns() // 1_000_000
