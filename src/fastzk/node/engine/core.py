"""All that an engine decides: the one place of a node where writes are ordered, logged and applied (Z7).  Without a socket,
a clock or a thread of its own; engine.py runs it in a process, tests/support/world runs it in simulated time.

A turn: wake() with the time, on_...() for all that has arrived, finish() decides and sends what came of it.

Life of a batch here:
    workers' WRITES -> pending -> [leader: sealed into a block -> Peer.propose | follower: FORWARD to the leader | none: dropped]
    Peer.ready(): hard state to disk -> ranges to the log thread -> messages to other nodes -> committed ranges to the machine
    Machine.apply(block) -> items -> COMMIT to each worker

Rules:
  * Nothing leaves before what it promises is on disk (Z2): what a vote or a new epoch brings is held back until that is saved; the
    consensus itself acknowledges only what the log thread has reported synced.
  * No turn waits for a write to the disk (disk_tasks.py): a node whose syncs take seconds hears, ticks and serves meanwhile.
  * Writes may be dropped at any point before they are in a block.  Their workers keep them, and send all that are unanswered
    again when a new round begins: with a new leader, or when something was lost on the way.  A repeat is harmless (Z10).
  * A failed write or sync of the log ends the process: it is never tried again, and nothing is acknowledged after it.
  * Python runs here per turn and per batch; entries are looked at by compiled code only."""

from __future__ import annotations

import logging
from functools import partial

from fastzk import limits
from fastzk._core.apply.blocks import count_entries, make_entry
from fastzk._core.memory.arena import Arena
from fastzk.config import NodeConfig
from fastzk.defs import OpCode
from fastzk.node.engine.agreed_room import AgreedRoom
from fastzk.node.engine.commit_notices import CommitNotices
from fastzk.node.engine.disk_tasks import DiskTasks, SoundnessBeside
from fastzk.node.engine.divergence import Diverged
from fastzk.node.engine.housekeeping import Housekeeping
from fastzk.node.engine.leader_duties import LeaderDuties
from fastzk.node.engine.log_history import LogHistory
from fastzk.node.engine.log_matching import LogMatching
from fastzk.node.engine.logged_members import LoggedMembers
from fastzk.node.engine.peer_addresses import PeerAddresses
from fastzk.node.engine.ports import World
from fastzk.node.engine.presence import Presence
from fastzk.node.engine.proposing import Proposing
from fastzk.node.engine.read_index import ReadIndex
from fastzk.node.engine.session_clock import SessionClock
from fastzk.node.engine.silence import Silence
from fastzk.node.engine.slow_disk import SlowDisk
from fastzk.node.engine.snapshots import Snapshots
from fastzk.node.engine.startup import agreed_settings_of, loaded, members_file, peer_of, recovered, rejoining_of, writer_of
from fastzk.node.engine.touches import Touches
from fastzk.node.engine.upkeep import Upkeep
from fastzk.node.engine.worker_links import READ, TOUCH, WRITES
from fastzk.node.engine.worker_updates import WorkerUpdates
from fastzk.raft.messages import Append, AppendReply, ProtocolError, Range, Synced, TimeoutNow, Vote, VoteReply
from fastzk.raft.ready import Ready
from fastzk.storage.disk_thread import Task
from fastzk.storage.snapshots import SnapshotStore
from fastzk.wire.clock_messages import Clock
from fastzk.wire.ensemble import Committed, EnsembleMessage, Forward, Present, Resend, Touch, make_forward
from fastzk.wire.maintenance_messages import Ask, Load, Offer, Piece, Rejoin, Sample

logger = logging.getLogger("fastzk.engine")


class NodeCore:
    """One node's decisions.  Raises RecoveryRefused when what is stored cannot be gone on from."""

    def __init__(self, config: NodeConfig, arena: Arena, world: World, now_ms: int) -> None:
        self._config = config
        self._world = world
        self._nodes, self._workers, self._tells = world.nodes, world.workers, world.tells
        store = SnapshotStore(world.disk, f"{config.data_dir}/snapshots")
        found = recovered(config, world, store)
        self.log = found.log
        self.notes = found.notes  # what was found and done at the start, a line each, for people
        # For the files that promises rest on, for what is read for followers, and for all else, behind which neither is to wait.
        self.promises, self.reads, self.files = [DiskTasks(world.make_task_thread()) for _ in range(3)]
        self._vouching = 0  # saves under way that promises rest on: until they are done the consensus gives out nothing
        self._held: Ready | None = None
        self._vote = found.vote_file
        self.history = LogHistory(found.history, found.history_file, self.files, world.nodes)
        self.writer = writer_of(config, world, self.log)
        self.machine, base = loaded(config, world, arena, store, found.snapshot)
        self._logged_members = LoggedMembers(base, self.log)
        self._members_file = members_file(config, world)
        self.peer = peer_of(config, world, found, base, self.machine.applied_index, self.reads)
        self._log_matching = LogMatching(self.peer, self.writer)
        self.rejoining = rejoining_of(config, world, found, base, SoundnessBeside(found.soundness_file, self._vouch))
        self.snapshots = Snapshots(store, arena, self.machine, self.writer, world.pace, world.start_snapshot, self.files)
        self._slow_disk = SlowDisk(self.peer)
        # Prepared: an acknowledgement, for the log thread, which has told it up to an index.  Open: what only a leader does is not
        # ended yet.  Left: what the log thread has done is not taken in this turn yet.
        self._has_prepared = self._was_leader = self._is_desk_open = self._is_log_left = False
        self._commit_notices = CommitNotices(world.nodes)
        # Which of the consensus's cuts of the log the log thread knows of; goes back with each report.
        self._generation = 0
        self.session_clock = SessionClock(config.tick_time_ms, now_ms, config.leaderless_ms_max, world.peer_limits.leave_ticks)
        self._touches = Touches(self.peer, world.nodes, self.session_clock, config.leaderless_ms_max)
        self._ticks, self._ticks_due = 0, 1  # so many does the next one count for
        self._silence = Silence()
        self._floor_index = self._told_index = 0  # floor: what the vote file says is committed and on our disk
        self.is_left_over = False  # committed ranges wait to be applied: the next turn is to begin at once
        self._now_ms, self._wall_ms = now_ms, 0
        self._agreed_settings = agreed_settings_of(config, world, self.machine, self.writer)
        self._clock = self._agreed_settings.clock
        self.proposing = Proposing(self.peer, self.writer, self._clock, world.tells, world.pending_bytes_max, now_ms)
        self._pending = self.proposing.pending
        self.agreed_room = AgreedRoom(
            config.node_id, self.machine, arena, world.tree_bytes, world.disk, self.writer, store.directory
        )
        self._upkeep = Upkeep(
            config, world, self.peer, self.machine, self.writer, store, self.snapshots, self.agreed_room, self.files, self.reads
        )
        self.worker_updates = WorkerUpdates(
            config, self.peer, self.machine, self.rejoining, self._upkeep.fetching, self.writer, world.workers, now_ms
        )
        self._read_index = ReadIndex(config.node_id, self.peer, self.machine, world)
        self.next_tick_ms = now_ms + limits.TICK_MS
        self._peer_addresses = PeerAddresses(config, self._logged_members, world.nodes)
        self._take_up_duties(Housekeeping(config, self.machine, arena))

    def _take_up_duties(self, housekeeping: Housekeeping) -> None:
        """The parts that work with most of the others."""
        self._presence = Presence(
            self._config,
            self._world,
            self.peer,
            self.rejoining,
            self._silence,
            self.agreed_room,
            housekeeping,
            self.worker_updates,
            self._peer_addresses,
            self._logged_members,
            self.history,
            self.snapshots,
        )
        self.leader_duties = LeaderDuties(
            self._config,
            self._nodes,
            self.proposing,
            self.ask_again,
            self.peer,
            self.machine,
            self.session_clock,
            self._peer_addresses,
            housekeeping,
            self.rejoining,
            self._agreed_settings,
            self.agreed_room,
        )
        self._reconfig = self.leader_duties.reconfig
        self._is_reconfiguring = False  # time, or an entry that is applied, may move it on

    @property
    def is_vouching(self) -> bool:
        """Whether what the consensus has promised is not on the disk yet, and nothing of it has left."""
        return self._vouching > 0

    @property
    def is_leader(self) -> bool:
        return self.peer.is_leading()

    def _is_reigning(self) -> bool:
        """Whether this node leads, and the entry that opens its epoch is applied."""
        return self.peer.is_leading() and self.session_clock.is_kept_in(self.peer.epoch)

    # --- what comes in

    def take_back(self) -> None:
        """The engine has waited, and now acts again: the first call of a turn, before anything is done with the links."""
        self._told_index = self._nodes.take_back() if self._has_prepared else 0
        if self._told_index and self._was_leader:
            self._commit_notices.told(self._told_index)
            self._told_index = 0

    def append_ahead(self, message: EnsembleMessage, now_ms: int) -> None:
        """Before wake(), at the same time: what another node has said first.  If that can only be the log's next block, the disk
        begins with it; then it goes its usual way."""
        if isinstance(message, Append) and now_ms < self.next_tick_ms and not self._vouching:
            self._log_matching.append_ahead(message)

    def wake(self, now_ms: int, wall_ms: int) -> bool:
        """A turn begins at this monotonic time, and at this time of the wall clock.  True when a tick has passed.

        Raises LogFailed when the disk refuses: the process must end."""
        self.is_left_over = False
        self.session_clock.advance(now_ms)
        self._now_ms, self._wall_ms = now_ms, wall_ms
        self.proposing.advance(now_ms, wall_ms)
        if self.promises.is_busy:
            self.promises.take_done()
        if self.reads.is_busy:
            self.reads.take_done()
        if self.files.is_busy:
            self.files.take_done()
        has_ticked = now_ms >= self.next_tick_ms
        if has_ticked:
            # Who did not run for a while (stopped, starved) must first hear what has arrived meanwhile: it ticks once, not once for
            # each tick it missed.  And who still writes down how it voted gives the others' disks the same time.
            for _ in range(0 if self._vouching else self._ticks_due):
                self.peer.tick()
            self._ticks += self._ticks_due
            self._tick()
            # Who has nothing to do wakes up half as often.
            self._ticks_due = 2 if self._ticks % 2 == 0 and self._is_calm() else 1
            self.next_tick_ms = max(self.next_tick_ms + self._ticks_due * limits.TICK_MS, now_ms + limits.TICK_MS // 2)
        self._is_log_left = True
        if not self._was_leader and self._told_index != self.writer.queued_end.last_index and self._hear_log():
            # First the acknowledgement, which a leader waits for.
            self._do_ready()
        return has_ticked

    def _hear_log(self) -> bool:
        """Takes what the log thread has done, if that is anything."""
        if self._log_matching.ahead is not None:
            return False
        self._is_log_left = False
        if (done := self.writer.take_done()) is None:
            return False
        if done.last_index > self._told_index and not self.peer.is_leading():  # it is to be acknowledged
            self.peer.is_patient = self._workers.are_patient()
        self.peer.synced(done.last_index, done.epoch, self._generation, done.last_index <= self._told_index)
        self._tells.synced(done.syncs, done.sync_ns)
        if self.history.is_due:
            self.history.save(self.peer.synced_index)
        return True

    def _tick(self) -> None:
        self._upkeep.raise_if_fetched()
        led = self._led()
        is_one_silent = self._silence.look(led, self._ticks)
        self.session_clock.keep_in_touch({*self.peer.membership.ids, *led})
        if self.is_leader:
            self.session_clock.miss(self.peer.unanswering(limits.SILENT_TICKS), is_one_silent)
        if self.rejoining.is_new:
            self._agreed_settings.introduce(self._wall_ms)
        if is_one_silent or self.rejoining.is_new or self._ticks % limits.PRESENT_TICKS == 0:
            self._presence.tell_all()
        self.worker_updates.tick()
        self._touches.tick(self._now_ms)
        if self.rejoining.tick(self.peer, is_saving=bool(self._vouching)) and self.peer.leader_id:
            self._nodes.send(self.peer.leader_id, Rejoin(self.rejoining.soundness.nonce))
        self._upkeep.tick(self._now_ms)
        if self._ticks % limits.TEND_TICKS == 0:
            self._tend()
        is_floor_due = self._ticks % limits.FLOOR_TICKS == 0 and not self.promises.is_busy
        if is_floor_due and min(self.machine.applied_index, self.log.last_index) > self._floor_index:
            self.promises.do(self._vote_task(self.peer.epoch, self.peer.vote))
        if self._is_reigning():
            self.leader_duties.tick(self._now_ms, self._agreed_settings.clock.stamp(self._now_ms, self._wall_ms))
            self._is_reconfiguring = not self._reconfig.is_idle
            own = self._agreed_settings.tick(self._now_ms, self._wall_ms, self.peer.membership)
            if own:
                self._pending.drop(OpCode.CLOCK)
                self._pending.put_back(own)
        self._slow_disk.tick(self._now_ms, self.writer.lacks_room)

    def _is_calm(self) -> bool:
        """Whether this node has a leader and nothing under way."""
        return self.peer.leader_id is not None and self.writer.in_flight_count == 0 and not self.rejoining.is_new

    def _tend(self) -> None:
        """What is in no hurry.  Raises LogFailed if the log thread has failed at what it does while nobody writes."""
        self.writer.raise_failure()
        if self._upkeep.look_at_disk():
            self._presence.tell_all()
        self._upkeep.tend_snapshots(self._now_ms)
        self.snapshots.begin_if_due(self.history.checksum, self._logged_members.applied)
        self._peer_addresses.tick(self._now_ms)

    def _led(self) -> list[int]:
        """The nodes that this one leads; a removed one, too, while it is sent heartbeats, by which it would go on serving."""
        return list(self.peer.matched()) if self.is_leader else []

    def on_node_message(self, sender: int, message: EnsembleMessage) -> None:
        """Another node said something.  Raises ProtocolError, and changes nothing, if no correct node says it."""
        if self._silence.heard(sender, self._ticks):
            self._presence.tell(sender)
        if isinstance(message, AppendReply):
            self._hear_reply(sender, message)
        elif isinstance(message, Append):
            self._hear_append(sender, message)
        elif isinstance(message, Forward):
            self._hear_forward(sender, message)
        elif isinstance(message, Synced):
            self.peer.step(message)
        else:
            self._hear_other(sender, message)

    def _hear_reply(self, sender: int, message: AppendReply) -> None:
        self.peer.step(message)
        self._commit_notices.on_message(sender, message)
        self.worker_updates.on_follower(self._now_ms)

    def _hear_append(self, sender: int, message: Append) -> None:
        if message.ranges and not self._log_matching.check(message):
            return
        self.peer.step(message)
        if message.ranges:
            self._log_matching.heard(message)
        self.worker_updates.on_committed(message.committed_index, self._now_ms, sender == self.peer.leader_id)

    def _hear_forward(self, sender: int, message: Forward) -> None:
        # What was meant for another epoch's leader is on its way again in a newer round: an old copy must not come last.
        if self.peer.is_leading() and message.epoch == self.peer.epoch:
            self._commit_notices.passed_on(sender, self._now_ms)
            if not self._read_index.on_question(sender, message):
                self._add(message.entries, message.count)

    def _hear_other(self, sender: int, message: EnsembleMessage) -> None:
        match message:
            case Committed():
                self._read_index.on_answer(message.question, message.index)
            case Touch():
                self._touches.add(message.session_ids, self._now_ms)
            case Resend():
                self._touches.lose(self._now_ms)
                self.worker_updates.lose()
            case Present():
                self.leader_duties.refuse_too_old(sender)
                self._presence.on_message(sender, message, self._now_ms)
            case Sample() | Offer() | Piece():
                self._upkeep.on_message(sender, message, self._now_ms)
            case Load():
                self._tells.on_load(sender, message)
            case Rejoin():
                entry = self.rejoining.entry_for(sender, message.nonce) if self.is_leader else None
                if entry is not None:
                    self.leader_duties.let_rejoin(sender, message.directory, entry)
            case Ask():
                self.leader_duties.refuse_too_old(sender)
                self._upkeep.on_message(sender, message, self._now_ms)
            case Clock():
                self._agreed_settings.on_message(sender, message, self._now_ms, self._wall_ms)
            case Vote() | VoteReply() | TimeoutNow():
                if isinstance(message, Vote) and self.rejoining.holds_more(message.last_index):
                    self._presence.tell(sender)  # else it might win with the vote of an older copy
                self.peer.step(message)

    def node_lost(self, node_id: int) -> None:
        """Another node has closed its link."""
        if node_id == self.peer.leader_id:
            self.worker_updates.lose()
        elif self.is_leader:
            self.session_clock.lose()
        self.peer.peer_lost(node_id)

    def node_found(self, node_id: int) -> None:
        """A link to another node was made: it need not wait to hear who is there, and who leads."""
        self._presence.tell(node_id)
        self.peer.peer_found(node_id)
        if node_id == self.peer.leader_id:
            self._touches.lose(self._now_ms)

    def node_skipped(self, node_id: int) -> None:
        """Something that another node sent has not arrived."""
        if self.is_leader:
            self._nodes.send(node_id, Resend())

    def on_worker_message(self, kind: int, number: int, count: int, round_: int, payload: bytes) -> None:
        """A worker said something."""
        if kind == WRITES:
            assert count_entries(payload, self.peer.node_id, number) == count, f"worker {number} miscounts"
            if round_ == self.worker_updates.round:
                self._add(payload, count)
        elif kind == TOUCH:
            self._touches.add(payload, self._now_ms)
        elif kind == READ:
            self.machine.read(payload)
        else:
            logger.error("worker %d sent a message of unknown kind %d", number, kind)

    def worker_gone(self, number: int) -> None:
        """A worker is no longer there, nor what it has heard and not told yet."""
        self.worker_updates.gone(number)
        self._touches.add(b"", self._now_ms)

    def _add(self, entries: bytes, count: int) -> None:
        if not self._pending.add(entries, count):
            self.worker_updates.lose()

    # --- what comes of it

    def finish(self) -> None:
        """Ends the turn.  Raises OSError when the vote cannot be saved: the process must end."""
        is_leading = self.peer.is_leading()
        if self._was_leader != is_leading:
            # Writes, which come again in the round that begins now, and its own proposals, which are only a leader's.
            self._pending.take_all()
            self._commit_notices.clear()
        self._was_leader = is_leading
        self._read_index.ask(self._now_ms)
        if is_leading and (self.peer.is_sync_awaited() or self.writer.is_full()):
            self._hear_log()
        self._do_ready()
        if self._is_reconfiguring and self._is_reigning():
            self._reconfig.step(self._now_ms)
            self._is_reconfiguring = not self._reconfig.is_idle
            self._do_ready()  # the next block's place is known once the log thread has been given those before it
        self.worker_updates.send_status(self._now_ms)
        if self._pending:
            self._pass_on()
            self._do_ready()
        self._log_matching.take_back()
        if self._is_log_left and self._hear_log():  # nobody has waited for it
            self._do_ready()
        self._read_index.tell()
        self.machine.send_commits(self._workers)
        if self._ticks_due > 1 and self.peer.leader_id is None:
            # An election has begun, which goes by ticks.
            self._ticks_due = 1
            self.next_tick_ms -= limits.TICK_MS
        self._tell_commits()
        self.writer.set_awaited(self.peer.is_sync_awaited() or self.writer.is_full())

    def _tell_commits(self) -> None:
        if self._commit_notices.has_news:
            self._commit_notices.tell(self._now_ms, self.peer.membership.ids)

    def prepare(self) -> None:
        """The engine is about to wait: until wake() the log thread may tell by itself what it syncs."""
        self._has_prepared = self.writer.is_appending() and not self._vouching
        if self._was_leader:
            if self._has_prepared or self.peer.is_synced():
                self._has_prepared = self._commit_notices.prepare(self.peer, not self._has_prepared, self._now_ms)
        elif self._has_prepared:
            self.peer.is_patient = self._workers.are_patient()
            if (reply := self.peer.reply_ahead()) is not None and self.peer.leader_id:
                self._nodes.prepare(self.peer.leader_id, reply, not self.peer.is_commit_due())

    def may_end(self) -> bool:
        """Between turns.  False: it takes more of them to store anew what somebody has removed."""
        return not self._upkeep.look_for_files(self._now_ms)

    def close(self) -> None:
        """Ends in order: what was queued for the log is on the disk afterwards.  Raises LogFailed."""
        self._upkeep.close()
        self.promises.close()
        self.writer.close()
        self._vote_task(self.peer.epoch, self.peer.vote)()

    def hand_over(self) -> bool:
        """Begins to make another node the leader, since this one is to end; False if there is nothing to hand over."""
        return self.peer.transfer()

    def _pass_on(self) -> None:
        if self.peer.is_leading():
            while self._pending and self.proposing.may_propose() and self._propose():
                self._do_ready()
            return
        leader_id = self.peer.leader_id
        while self._pending:
            count, entries = self._pending.take_joined()
            # Without a leader they are dropped: the round that the next one begins brings them back.
            if leader_id and not self._nodes.send(leader_id, make_forward(count, entries, self.peer.epoch)):
                self.worker_updates.lose()

    def is_gathering(self) -> bool:
        """Whether the workers may go on collecting writes, since no block could be made of them now."""
        return self.proposing.is_gathering()

    def due_ms(self) -> int:
        """When the next turn is to begin at the latest."""
        due_ms = self.next_tick_ms
        return min(due_ms, self.proposing.due_ms() or due_ms, self._commit_notices.due_ms or due_ms)

    def _propose(self) -> bool:
        is_done, reconfigs = self.proposing.propose()
        self._commit_notices.proposed()
        if reconfigs:
            self._reconfig.take(reconfigs, self.peer.last_index)
            self._is_reconfiguring = True
        return is_done

    def ask_again(self, node_id: int) -> bool:
        """Has a node's workers send again what is unanswered; False when it could not be told."""
        if node_id == self._config.node_id:
            self.worker_updates.lose()
            return True
        return self._nodes.send(node_id, Resend())

    def _do_ready(self) -> None:
        while not self._vouching and (ready := self.peer.ready()) is not None:
            if ready.is_new_leader:
                # A node that decides alone leads again at once: nothing may come before the entry that opens its epoch.
                self._close_desk()
            if ready.hard_state is not None:
                # Z2: nothing of it leaves, or goes into the log, before that is on the disk.  But who asks for votes promises
                # nothing, and the others' disks work at the same time.
                for node_id, message in ready.messages:
                    if isinstance(message, Vote):
                        self._nodes.send(node_id, message)
                self._held = ready
                self._vouch(self._vote_task(*ready.hard_state))
            elif not self._carry_out(ready):
                break
        if not self.peer.is_leading():
            self._close_desk()

    def _close_desk(self) -> None:
        """Ends what only a leader does, if that is not done yet."""
        if self._is_desk_open:
            self._is_desk_open = False
            self.leader_duties.end()

    def _vouch(self, save: Task) -> None:
        """Has something saved that promises rest on."""
        self._vouching += 1
        self.proposing.is_held = True
        self.promises.do(save, self._vouched)

    def _vouched(self, error: Exception | None) -> None:
        if error is not None:
            raise error
        self._vouching -= 1
        self.proposing.is_held = self._vouching > 0
        if not self._vouching:
            held, self._held = self._held, None
            if held is None or self._carry_out(held):
                self._do_ready()

    def _carry_out(self, ready: Ready) -> bool:
        """Does what the consensus says.  False: there is more to apply, in the next turn."""
        self._hand_out(ready)
        is_last = bool(ready.committed) and not ready.is_more_committed
        if is_last and self._is_desk_open and self.proposing.on_commit():
            # Other disks can begin with the next block while this node applies the last one.
            following = self.peer.ready() if self._propose() else None
            if following is not None:
                assert not following.committed, "what was committed is in the first"
                assert following.hard_state is None, "a leader votes for nobody"
                self._hand_out(following)
        if ready.committed:
            # Whose clients wait there applies it while this node does.
            self._tell_commits()
            for batch in ready.committed:
                self._apply(batch)
                self.peer.applied(batch.last_index)
            self.machine.send_commits(self._workers)
        # While its vote was saved a node that took itself for alone may have heard of a later epoch.
        if ready.is_new_leader and (ready.hard_state is None or ready.hard_state[0] == self.peer.epoch):
            self._begin_epoch()
        # A long log after a restart: between its pieces the other nodes must be heard and answered.
        self.is_left_over = ready.is_more_committed
        return not self.is_left_over

    def _hand_out(self, ready: Ready) -> None:
        """To the disk and to other nodes what is theirs."""
        is_log_changed = bool(ready.append) or ready.truncate_after is not None
        if is_log_changed:  # first: waking the log thread takes less time than a message
            self._log_matching.hand_over(ready)
        for node_id, message in ready.messages:
            if ready.hard_state is None or not isinstance(message, Vote):
                self._commit_notices.send(node_id, message)
        if is_log_changed:
            self._follow_log(ready)

    def _vote_task(self, epoch: int, vote: int | None) -> Task:
        """Writes down the vote, and with it what is both committed and on our disk: a log that ends before that was shortened."""
        self._floor_index = min(self.machine.applied_index, self.log.last_index)
        return partial(self._vote.save, epoch, vote or 0, self._floor_index)

    def _follow_log(self, ready: Ready) -> None:
        """The log thread has been given this: follows the time and the members that it brings."""
        self._generation = ready.generation
        self._clock.follow(self.writer.queued_end.last_time_ms, self._now_ms)
        members = tuple([batch for batch in ready.append if batch.membership is not None])
        if members or ready.truncate_after is not None:
            self._peer_addresses.log_changed(ready.truncate_after, members, self._now_ms)

    def _begin_epoch(self) -> None:
        logger.info("node %d leads epoch %#x", self._config.node_id, self.peer.epoch)
        self._is_desk_open = True
        is_first = self.peer.last_index == 0
        self._pending.put_back(self._agreed_settings.begin(self._now_ms, self._wall_ms, self.peer.membership, is_first=is_first))
        # Random, so that no block of one history is ever equal to one of another.
        self.proposing.propose_block([make_entry(OpCode.EPOCH, self._world.random.randbytes(16))], 1)
        self._tells.began_to_lead(self._now_ms)

    def _apply(self, batch: Range) -> None:
        if not self.history.checksum:
            self.history.learn(batch, self.peer.synced_index)
            self.rejoining.learn_history(self.peer)
        machine = self.machine
        machine.apply(batch.payload)
        if batch.membership is not None and self._logged_members.apply(batch):
            self.files.do(partial(self._members_file.save, self._logged_members.applied.encode()))
        if rejoins := machine.take_rejoins():
            self.rejoining.applied(rejoins, batch.last_index, batch.epoch)
        if self.snapshots.is_due_after(batch):
            self.snapshots.begin(batch, self.history.checksum, self._logged_members.applied)
        changes = machine.take_session_changes()
        if self.peer.is_leading():
            self.session_clock.applied(self.peer.epoch, changes, batch.epoch, self.machine)


__all__ = ["Diverged", "NodeCore", "ProtocolError"]
