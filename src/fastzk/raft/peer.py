"""One node as the consensus sees it: the door of this package.

Rule: no clock, no random of its own, no socket, no disk.  The caller brings ticks, messages and the reports of its log
thread; after each turn it takes a Ready and does what it says, in this order:

    1. hard_state      write it and sync it, before anything else of this Ready leaves the node (Z2)
    2. truncate_after  hand it to the log thread, then `append`, in order; generation goes with both, and comes back
                       in synced()
    3. messages        send them; they may be lost
    4. committed       apply them; then applied()

Theory of operation.  How a leader is elected is in elector.py.  One that hears no quorum for an election timeout steps down.  The
rest of leading is in leader.py, the receiving side in follower.py.  Committed ranges may be applied before this node's own disk has
them: a quorum's disks do (Z4).

Who the voters are stands in the log itself (membership.py): a range that brings a membership puts it in force when it is
appended.  So a node may know an old membership, or none that names it: it judges what it hears by epochs and logs alone,
and asks for votes only if what it knows makes it a voter.  A node that is not sound has lost what it promised: it
takes the log like an observer, and neither votes nor campaigns until become_sound().
"""

from fastzk.raft.elector import Elector
from fastzk.raft.follower import Follower
from fastzk.raft.leader import Leader
from fastzk.raft.log import IsAtHand, LogReader, RaftLog
from fastzk.raft.making import make_ready
from fastzk.raft.membership import Membership
from fastzk.raft.messages import (
    COUNTER_BITS,
    COUNTER_MAX,
    Append,
    AppendReply,
    Message,
    Payload,
    ProtocolError,
    Range,
    Synced,
    TimeoutNow,
    Vote,
    VoteReply,
    check_message,
)
from fastzk.raft.progress import Progress
from fastzk.raft.ready import Busy, Chance, ChangePending, EpochFull, HistoriesDiffer, NotLeader, Ready, Role, SoftState
from fastzk.raft.settings import Limits

__all__ = ["COUNTER_BITS", "COUNTER_MAX", "Append", "AppendReply", "Busy", "Chance", "ChangePending", "EpochFull"]
__all__ += ["HistoriesDiffer", "Limits", "LogReader", "Membership", "Message", "NotLeader", "Peer", "ProtocolError", "Range"]
__all__ += ["Ready", "Role", "SoftState", "Synced", "TimeoutNow", "Vote", "VoteReply"]


class Peer(Elector):
    """The state machine of one node's part in the agreement."""

    def __init__(
        self,
        node_id: int,
        membership: Membership,
        *,
        log: LogReader,
        epoch: int,
        vote: int | None,
        random: Chance,
        is_sound: bool = True,
        applied_index: int = 0,
        committed_index: int = 0,
        directory: int = 0,
        election_ticks: int = 10,
        heartbeat_ticks: int = 1,
        limits: Limits | None = None,
        is_at_hand: IsAtHand | None = None,
    ) -> None:
        """epoch and vote are the hard state last persisted, (0, None) for a node that is new.

        membership is the one in force where the log begins; what the log holds follows it.  A node that is not sound, and
        does not know its epoch any more, brings that of its log's end.  applied_index is the end of the snapshot that was
        loaded, if one was; committed_index is known to be committed, and no leader may have it cut.  directory is the uid of the
        one that all this comes from.  Once is_at_hand has said no, the caller calls brought() when it is to be asked again."""
        assert 0 < heartbeat_ticks < election_ticks, f"heartbeat {heartbeat_ticks}, election {election_ticks}"
        self._heartbeat_ticks = heartbeat_ticks
        limits = limits or Limits()
        own_log = RaftLog(log, membership, limits.window_bytes_max, applied_index)
        own_log.is_at_hand = is_at_hand
        follower = Follower(node_id, own_log, committed_index if is_sound else 0)
        super().__init__(
            node_id,
            own_log,
            follower,
            limits,
            epoch=epoch,
            vote=vote,
            random=random,
            is_sound=is_sound,
            directory=directory,
            election_ticks=election_ticks,
        )
        self._saved_epoch, self._saved_vote = epoch, vote  # as they were last given out
        self._soft = SoftState(Role.FOLLOWER, None, epoch)
        # Something was brought since the last ready(), or that has left something over.
        self._is_stirred = True
        # The caller's word for its acknowledgements: whether nobody here waits for the news of a commit.
        self.is_patient = False
        # Highest applied index the caller has reported.  Z4: applied <= committed.
        self.applied_index = self._log.delivered_index

    # What the caller may look at.

    def is_leading(self) -> bool:
        """Whether this node leads."""
        return self._leader is not None

    @property
    def committed_membership(self) -> Membership:
        """The newest membership that is committed."""
        return self._log.committed_membership[1]

    @property
    def is_transferring(self) -> bool:
        """Whether this leader is making another one the leader."""
        return self._leader is not None and self._leader.transfer_to is not None

    def is_settled(self) -> bool:
        """Whether all that its log holds is committed."""
        return self._log.committed_index == self._log.last_index

    def is_synced(self) -> bool:
        """Whether all that its log holds is on its disk."""
        return self._log.synced_index == self._log.last_index

    def is_commit_late(self) -> bool:
        """Whether a range is on its disk and not committed, though there is another behind it."""
        return self._log.committed_index < self._log.synced_index < self._log.last_index

    @property
    def committed_index(self) -> int:
        return self._log.committed_index

    @property
    def synced_index(self) -> int:
        return self._log.synced_index

    @property
    def last_index(self) -> int:
        return self._log.last_index

    @property
    def last_epoch(self) -> int:
        """The epoch of last_index."""
        return self._log.last_epoch

    def ends_with(self, entries: Range) -> bool:
        """Whether this is the last range of its log."""
        return self._log.last_index == entries.last_index and self._log.last_epoch == entries.epoch

    def epoch_at(self, index: int) -> int | None:
        """The epoch of an index of this peer's log, durable or not; None where it ends or was compacted."""
        return self._log.epoch_at(index)

    @property
    def next_index(self) -> int:
        """First index of the next range to propose."""
        return self._log.last_index + 1

    @property
    def next_zxid(self) -> int:
        """First zxid of the next range to propose.  Raises NotLeader."""
        return self._leading().next_zxid

    @property
    def is_busy(self) -> bool:
        """Whether propose() would raise Busy."""
        return self._leader is not None and (self._leader.is_busy or self.is_transferring)

    def _progress(self) -> dict[int, Progress]:
        """What is known of the other nodes' logs; nothing unless this peer leads."""
        return self._leader.progress if self._leader is not None else {}

    def matched(self) -> dict[int, int]:
        """Of each other node the highest index that is known to be on its disk; empty unless this peer leads."""
        return {other: progress.match_index for other, progress in self._progress().items()}

    def unanswering(self, ticks: int) -> set[int]:
        """The nodes that have not answered for more than so many ticks; none unless this peer leads."""
        return set() if self._leader is None else self._leader.unanswering(ticks)

    def counted(self) -> dict[int, int]:
        """The same of those that are sound: of each, what it said while it was; this counts for a commit."""
        return {other: progress.counted_index for other, progress in self._progress().items() if progress.is_sound}

    def lacking(self) -> dict[int, int]:
        """The nodes that call themselves sound and have come back with less than they had: for each an entry that it had."""
        return {other: progress.lost_index for other, progress in self._progress().items() if progress.lost_index}

    def behind(self) -> tuple[int, ...]:
        """The peers that need what the leader's log no longer holds: each waits for a snapshot.

        Only who has answered in this epoch, and so has it in its hard state: a snapshot may not come before that."""
        return tuple(other for other, each in self._progress().items() if each.is_behind and each.has_answered)

    def streaming(self) -> tuple[int, ...]:
        """The peers that the leader sends ahead to, since their logs are known to be like its own."""
        return tuple(other for other, progress in self._progress().items() if not progress.is_probing)

    # What the caller brings.

    def tick(self) -> None:
        """One unit of time has passed."""
        self._is_stirred = True
        self._forget_spare(self._limits.window_spare_bytes_max if len(self.membership.ids) > 1 else 0)
        if self._leader is not None:
            if not self._leader.tick(self._election_ticks, self._heartbeat_ticks):
                # Who still hears it learns from its asking that it leads no more.
                self._look_for_leader()
            return
        self._tick_without_lead()

    def _forget_spare(self, bytes_max: int) -> None:
        """Only a leader keeps more than that in memory: what another node lacks."""
        self._log.forget_spare(bytes_max, self._log.last_index if self._leader is None else self._leader.least_matched())

    def step(self, message: Message) -> None:
        """Takes a message of another node.  Raises ProtocolError, and changes nothing, if no correct node sends it."""
        self._is_stirred = True
        check_message(message, self.node_id)
        if type(message) is Append:
            self._on_append(message)
        elif type(message) is AppendReply:
            self._on_append_reply(message)
        elif type(message) is Synced:
            self._on_synced(message)
        elif isinstance(message, Vote):
            self._on_vote(message)
        elif isinstance(message, VoteReply):
            self._on_vote_reply(message)
        elif isinstance(message, TimeoutNow):
            self._on_timeout_now(message)

    def is_next(self, message: Append) -> bool:
        """Whether this peer, if it is brought nothing else before, takes these ranges as they are, behind all that it has."""
        if self._is_stirred or self._leader is not None or message.sender != self.leader_id or message.epoch != self.epoch:
            return False
        return self._log.is_end(message.previous_index, message.previous_epoch)

    def peer_lost(self, node_id: int) -> None:
        """The other side closed the link to node_id: what was on its way is gone, and its process may be."""
        self._is_stirred = True
        if self._leader is not None:
            self._leader.lost(node_id)
        elif self.leader_id == node_id:
            self._look_for_leader()

    def peer_found(self, node_id: int) -> None:
        """A link to node_id was made: a leader's next heartbeat to it is due now."""
        if (progress := self._progress().get(node_id)) is not None:
            self._is_stirred = progress.is_heartbeat_due = True

    def propose(self, count: int, payload: Payload) -> Range:
        """Appends one range of count entries, from next_index and next_zxid on.

        Raises NotLeader, Busy, or EpochFull; in each case nothing was proposed."""
        return self._proposing(count).propose(count, payload)

    def propose_membership(self, payload: Payload, count: int, membership: Membership) -> Range:
        """Appends a range whose payload brings a membership, which must be a legal step from the one in force.

        Raises ChangePending, or what propose() raises; in each case nothing was proposed."""
        leader = self._proposing(count)
        if self.membership_index > self.committed_index:
            raise ChangePending(f"the membership at {self.membership_index} is not committed")
        if self._log.epoch_at(self.committed_index) != self.epoch:
            raise ChangePending(f"nothing of epoch {self.epoch} is committed")
        assert self.membership.is_step(membership), f"{membership} cannot follow {self.membership}"
        entries = leader.propose(count, payload, membership)
        self._note_membership()
        return entries

    def transfer(self, to: int | None = None) -> bool:
        """Begins to make another voter the leader, the most advanced one unless it is named.

        False if this peer does not lead yet, is at it already, or that voter is not sound or not heard.  Until the other
        has taken over, or an election timeout has passed, this leader is busy."""
        self._is_stirred = True
        if self._leader is None or self._leader.counter == 0:
            return False
        return self._leader.transfer(to, self._election_ticks)

    def become_sound(self, index: int, epoch: int) -> None:
        """This node has applied the entry of its rejoining, at index and of that epoch, and has written down that it is sound.

        Its own disk must hold that entry before that is written: what is only applied dies with the process, and a node that
        calls itself sound would be back without it.  It votes in later epochs only: in this one its vote counts as given."""
        self._is_stirred = True
        assert index <= min(self.applied_index, self.synced_index), f"Z2: {index} is not applied, or not on this disk"
        assert epoch <= self.epoch, f"Z1: an entry of epoch {epoch}, this is epoch {self.epoch}"
        self.is_sound = True

    def ask(self, node_id: int, number: int) -> None:
        """A node, or this one itself, asks what is committed now; take_answers() has the answer, unless this peer leads no more."""
        if self._leader is not None:
            self._is_stirred = True
            self._leader.ask(node_id, number)

    def is_asked(self) -> bool:
        """Whether a question waits for its answer."""
        return self._leader is not None and self._leader.is_asked()

    def take_answers(self) -> list[tuple[int, int, int]]:
        """Takes (node, its number, index) of what ask() has brought and a quorum has confirmed."""
        return self._leader.take_answers() if self._leader is not None else []

    def brought(self) -> None:
        """Some of the log is at hand that was not."""
        self._is_stirred = True

    def purged(self) -> None:
        """The log that the caller reads begins later now; a snapshot covers what was before."""
        self._is_stirred = True
        self._log.purged()

    def _proposing(self, count: int) -> Leader:
        """The leader that can propose so many entries.  Raises NotLeader, Busy or EpochFull."""
        self._is_stirred = True
        assert count > 0, f"a range of {count} entries"
        leader = self._leading()
        if leader.transfer_to is not None:
            raise Busy(f"node {leader.transfer_to} is to lead")
        if leader.is_busy:
            raise Busy(f"more than {self._limits.uncommitted_bytes_max} bytes are proposed and not committed")
        if leader.counter + count - 1 > self._limits.counter_max:
            # It steps down, and asks for the next epoch if it may.
            self._campaign() if self.may_campaign else self._follow(self.epoch, None)
            raise EpochFull(f"epoch {leader.epoch} ends at counter {leader.counter:#x}")
        return leader

    def synced(self, last_index: int, epoch: int, generation: int, is_told: bool = False) -> None:
        """The log thread's report: everything up to the range that ends at last_index, of epoch, is on the disk.

        generation is the one of the Ready that handed the range out.  is_told: the leader knows it, by a reply_ahead()."""
        self._is_stirred = True
        if not self._log.synced(last_index, epoch, generation):
            return
        self._forget_spare(self._limits.window_spare_bytes_max)
        if self._leader is None:
            self._follower.is_reply_due |= not is_told
            self._follower.maybe_commit(self.epoch)
        elif last_index > self._log.committed_index:
            self._leader.maybe_commit()

    def reply_ahead(self) -> AppendReply | None:
        """What the leader is to hear as soon as this node's disk has more, if nothing else happens before; None: nobody is to.

        Whoever sends it puts in what is on the disk, if that is less than its index.  It holds until this peer is brought anything,
        and only while nothing is being cut from the log."""
        if self._is_stirred or self.leader_id is None or self._leader is not None:
            return None
        return self._follower.reply_ahead(self.epoch, self.is_sound, self.is_patient)

    def synced_ahead(self, node_id: int) -> Synced | None:
        """The same of a leader: what lets that node commit without waiting for the news; None: nothing would."""
        return None if self._is_stirred or self._leader is None else self._leader.synced_ahead(node_id)

    def is_commit_due(self) -> bool:
        """Whether this follower commits something as soon as its disk has it."""
        return self._follower.is_sync_awaited()

    def is_sync_awaited(self) -> bool:
        """Whether the next report may change anything: the leader's own disk is not what a commit waits for first."""
        return self._leader is None or self._leader.is_sync_awaited()

    def applied(self, index: int) -> None:
        """Everything up to index is applied."""
        assert index <= self._log.delivered_index, f"Z4: applied {index}, delivered {self._log.delivered_index}"
        assert index >= self.applied_index, f"applied {index} after {self.applied_index}"
        self.applied_index = index

    # What the caller takes.

    def ready(self) -> Ready | None:
        """Everything this turn must do, or None.  Nothing is given twice."""
        if not self._is_stirred:
            return None
        self._is_stirred = False
        if self._leader is not None:
            self._leader.pump(self._outbox)
            self._resign_if_removed(self._leader)
        self._reply_if_due()
        is_saved = self.epoch == self._saved_epoch and self.vote == self._saved_vote
        soft = self._soft
        if soft.role is not self.role or soft.leader_id != self.leader_id or soft.epoch != self.epoch:
            soft = SoftState(self.role, self.leader_id, self.epoch)
        generation = self._log.generation
        truncate_after, append = self._log.take_unhanded()
        committed = self._log.take_committed(self._limits.apply_bytes_max)
        is_idle = truncate_after is None and not append and not self._outbox and not committed
        if is_idle and is_saved and soft is self._soft:
            return None
        is_more = False
        if committed:
            last = committed[-1]
            is_more = last.last_index < self._log.committed_index
        ready = make_ready(
            None if is_saved else (self.epoch, self.vote),
            truncate_after,
            append,
            generation,
            tuple(self._outbox),
            committed,
            is_more,
            None if soft is self._soft else soft,
            self._is_new_leader,
        )
        self._is_stirred = is_more
        assert self.epoch >= self._saved_epoch, f"Z1: epoch {self.epoch} after {self._saved_epoch}"
        self._saved_epoch, self._saved_vote, self._soft, self._is_new_leader = self.epoch, self.vote, soft, False
        if self._outbox:
            self._outbox = []
        return ready

    def _resign_if_removed(self, leader: Leader) -> None:
        """A leader that its own ensemble no longer names as a voter leads until that is committed."""
        if not self._is_voter and self.membership_index <= self.committed_index:
            leader.resign(self._election_ticks, self._outbox)
            self._follow(self.epoch, None)

    def _leading(self) -> Leader:
        # Before the caller has learned that it leads, it cannot have opened the epoch: nothing may come first.
        if self._leader is None or self._is_new_leader:
            raise NotLeader(f"node {self.node_id} is {self.role.value}, the leader is {self.leader_id}")
        return self._leader

    # Replication, the receiving side.

    def _on_append(self, message: Append) -> None:
        if message.epoch < self.epoch:
            # The sender led an epoch that is over; our epoch tells it.
            self._outbox.append((message.sender, AppendReply(self.node_id, self.epoch, True, 0, 0, 0, 0, self.is_sound)))
            return
        if message.epoch == self.epoch and self.leader_id is not None:
            if self.leader_id == self.node_id and self.membership.voters == (self.node_id,):
                # No election could ever settle it.
                raise HistoriesDiffer(f"node {message.sender} leads epoch {self.epoch:#x}, as does this one, which decides alone")
            if self.leader_id != message.sender:
                raise ProtocolError(f"nodes {self.leader_id} and {message.sender} both lead epoch {self.epoch}")
            self._silent_ticks = 0
        else:
            self._follow(message.epoch, message.sender)
        refusal = self._follower.on_message(message, self.is_sound)
        if refusal is not None:
            self._outbox.append((message.sender, refusal))
        elif message.ranges:
            self._note_membership()

    def _on_synced(self, message: Synced) -> None:
        is_ours = message.epoch == self.epoch and message.sender == self.leader_id
        if is_ours and self.is_sound and message.directory in (0, self._directory):
            self._follower.on_synced(message.index, self.epoch)

    def _reply_if_due(self) -> None:
        if not self._follower.is_reply_due:
            return
        self._follower.is_reply_due = False
        if self.leader_id is not None and self._leader is None:
            self._outbox.append((self.leader_id, self._follower.reply(self.epoch, self.is_sound, self.is_patient)))

    def _on_append_reply(self, reply: AppendReply) -> None:
        if reply.epoch > self.epoch:
            if not self._is_stranger(reply.sender):
                self._follow(reply.epoch, None)
        elif reply.epoch == self.epoch and self._leader is not None:
            self._leader.on_reply(reply)
