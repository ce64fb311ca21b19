"""What a peer does while it leads: seals zxids, streams its log, counts acknowledgements, watches its quorum.

Rule: lives for one epoch; peer.py makes one when it wins and drops it when it steps down.
Rule: it counts its own log like any other: only what its own log thread has reported (Z2).
Rule: it counts others by the membership in force, and of them only what the directory that it names said while it was sound.
Rule: it commits by counting only ranges of its own epoch, and with them all before (Raft 5.4.2): an older range that a
quorum holds may still be overwritten by a leader that never saw it.
Rule: it says what is committed only once a quorum has answered what was sent after the question, and something of its own epoch is
committed: before that another may lead, or have committed what this one does not know to be.
Rule: nor does it say so while a follower may have committed more by itself (synced_ahead).
Rule: it waits for no disk: who lacks what is not at hand gets heartbeats until it is.
"""

from collections.abc import Mapping

from fastzk.raft.log import RaftLog
from fastzk.raft.making import make_append, make_range, make_synced
from fastzk.raft.membership import Membership
from fastzk.raft.messages import COUNTER_BITS, AppendReply, Message, Payload, ProtocolError, Range, Synced, TimeoutNow
from fastzk.raft.progress import Progress
from fastzk.raft.quorum import Quorum
from fastzk.raft.settings import Limits

Outbox = list[tuple[int, Message]]


class Leader:
    """The reign of one leader over one epoch."""

    def __init__(self, node_id: int, epoch: int, log: RaftLog, limits: Limits, confirmed: Mapping[int, int]) -> None:
        self._node_id = node_id
        self._log = log
        self._limits = limits
        # Of each other node a committed entry that its directory has had: what it has said, in whatever reign.
        self._confirmed = confirmed
        self.epoch = epoch
        # Of the next entry.  0 belongs to the entry that opens the epoch.
        self.counter = 0
        # Ticks of this reign.
        self._tick = 0
        self._probe = 0
        self._uncommitted_bytes = 0
        # The ranges proposed in this reign and not committed, oldest first.
        self._uncommitted: list[Range] = []
        self.progress: dict[int, Progress] = {}
        self._matched: dict[int, int] = {}  # maybe_commit() fills it
        # Who shall lead next, from which tick on nobody waits for it any more, and whether it must be told (again).
        self.transfer_to: int | None = None
        self._transfer_end_tick = 0
        self._is_transfer_due = False
        # The entry that opens the epoch: with it all that earlier leaders have committed is.
        self._opening_index = log.last_index + 1
        # Who asks what is committed, oldest first: (node, its number for it, what is, the probe from which on an answer counts,
        # what followers may have committed).
        self._questions: list[tuple[int, int, int, int, int]] = []
        # The voters that are a quorum with this one alone.
        self._partners: set[int] = set()
        self._membership_index, self._membership = log.membership
        self._quorum = Quorum(self._membership)
        self._adopt()

    @property
    def next_zxid(self) -> int:
        return self.epoch << COUNTER_BITS | self.counter

    @property
    def is_busy(self) -> bool:
        """Whether too much is proposed and not committed."""
        return self._uncommitted_bytes >= self._limits.uncommitted_bytes_max

    def propose(self, count: int, payload: Payload, membership: Membership | None = None) -> Range:
        """Appends one range to the log; pump() sends it.  A membership that it brings is in force at once."""
        assert count == 1 or self.counter > 0, f"epoch {self.epoch} opens with one entry, not {count}"
        first_index = self._log.last_index + 1
        entries = make_range(first_index, first_index + count - 1, self.epoch, self.next_zxid, payload, membership)
        self._log.append(entries)
        self.counter += count
        self._uncommitted.append(entries)
        self._uncommitted_bytes += len(payload)
        if membership is not None:
            self._membership_index, self._membership = self._log.membership
            self._quorum = Quorum(membership)
            self._adopt()
        return entries

    def _adopt(self) -> None:
        """Whoever the membership in force names is sent the log; whoever it no longer names, until it knows."""
        ids = self._membership.ids
        self._partners = {other for other in ids if self._quorum.reached({self._node_id: 1, other: 1})}
        for other in ids:
            if other != self._node_id and (other not in self.progress or self.progress[other].leaving is not None):
                self.progress[other] = Progress(self._log.last_index + 1, self._tick)
        for other, progress in self.progress.items():
            if other not in ids and progress.leaving is None:
                progress.leaving = (self._membership_index, self._tick + self._limits.leave_ticks)
            directory = self._membership.directory(other)
            if progress.directory not in (0, directory):
                progress.lost_index = 0
            progress.directory = directory
            progress.had(self._confirmed.get(other, 0), self._probe)

    def tick(self, election_ticks: int, heartbeat_ticks: int) -> bool:
        """One unit of time.  False when no quorum was heard within an election timeout: the reign is over."""
        self._tick += 1
        self._is_transfer_due = self.transfer_to is not None
        if self._tick >= self._transfer_end_tick:
            self.transfer_to = None
        for other, progress in [*self.progress.items()]:
            if progress.leaving is not None and (progress.is_told() or self._tick > progress.leaving[1]):
                del self.progress[other]
        if self._tick % heartbeat_ticks == 0:
            for progress in self.progress.values():
                progress.is_heartbeat_due = True
        for progress in self.progress.values():
            if not progress.is_probing and self._tick - progress.heard_tick > election_ticks:
                progress.probe(progress.match_index + 1)
        heard = {other: progress.counted_tick for other, progress in self.progress.items()}
        heard[self._node_id] = self._tick
        return self._tick - self._quorum.reached(heard) <= election_ticks

    def lost(self, other: int) -> None:
        """The link to another node was closed: what was on its way there is gone."""
        progress = self.progress.get(other)
        if progress is not None:
            progress.probe(progress.match_index + 1)

    def on_reply(self, reply: AppendReply) -> None:
        """An acknowledgement or a refusal.  Raises ProtocolError if it speaks of what was never sent."""
        progress = self.progress.get(reply.sender)
        if progress is None:
            # It was removed meanwhile.
            return
        if reply.index > self._log.last_index or reply.probe > self._probe:
            raise ProtocolError(f"node {reply.sender} answers {reply}, which was never asked")
        # What another directory of that number has or lacks says nothing of the one that counts.
        is_named = progress.directory in (0, reply.directory)
        if is_named and not reply.is_sound:
            progress.lost_index = 0
        is_counted = is_named and reply.is_sound and not progress.lost_index
        progress.heard(self._tick, reply.probe, is_counted)
        if not reply.is_rejected:
            if progress.accepted(reply.index, reply.probe, is_counted) and reply.index > self._log.committed_index:
                self.maybe_commit()
            progress.had(progress.counted_index, self._probe)
            return
        if progress.is_refusal_stale(reply.index, reply.probe):
            return
        if is_named and reply.is_sound and reply.probe > progress.had_probe:
            had_index = min(progress.had_index, self._log.committed_index)
            if reply.hint_index < min(reply.index, had_index):
                progress.lost_index = had_index
        if reply.index <= progress.match_index:
            progress.forget()
        self._back_off(progress, reply)

    def is_sync_awaited(self) -> bool:
        """Whether this node's own disk may be what a commit waits for: not before another one has spoken, unless it is alone."""
        committed_index = self._log.committed_index
        for progress in self.progress.values():
            if progress.counted_index > committed_index:
                return True
        return len(self._quorum.voters) == 1

    def maybe_commit(self) -> None:
        """Counts who has synced what, and commits what a quorum has."""
        matched = self._matched
        for other, progress in self.progress.items():
            matched[other] = progress.counted_index
        matched[self._node_id] = self._log.synced_index
        index = self._quorum.reached(matched)
        if index <= self._log.committed_index or self._log.epoch_at(index) != self.epoch:
            return
        self._log.commit(index)
        while self._uncommitted:
            entries = self._uncommitted[0]
            if entries.last_index > index:
                break
            self._uncommitted_bytes -= len(entries.payload)
            del self._uncommitted[0]

    def least_matched(self) -> int:
        """Up to where every other node is known to have the log."""
        least = self._log.last_index
        for progress in self.progress.values():
            least = min(least, progress.match_index)
        return least

    def synced_ahead(self, other: int) -> Synced | None:
        """What lets another node commit by itself once this node's disk has the log; None: its disk would not be enough."""
        progress, last_index = self.progress.get(other), self._log.last_index
        if progress is None or other not in self._partners or not self._membership_index <= self._log.committed_index < last_index:
            return None
        if not progress.is_sound or progress.lost_index or progress.is_probing or progress.next_index <= last_index:
            return None
        progress.offered_index = last_index
        return make_synced(self._node_id, self.epoch, last_index, progress.directory)

    def ask(self, node_id: int, number: int) -> None:
        """A node asks what is committed now; this one may, too."""
        offered_index = 0
        for progress in self.progress.values():
            progress.is_question_due = True
            offered_index = max(offered_index, progress.offered_index)
        index = max(self._log.committed_index, self._opening_index)
        self._questions.append((node_id, number, index, self._probe + 1, offered_index))

    def is_asked(self) -> bool:
        """Whether a question waits for its answer."""
        return bool(self._questions)

    def take_answers(self) -> list[tuple[int, int, int]]:
        """Takes (node, its number, index) of each question that is answered: up to there all was committed when it came."""
        if not self._questions:
            return []
        heard = {other: progress.counted_probe for other, progress in self.progress.items()}
        heard[self._node_id] = self._probe + 1  # it leads now
        probe, committed_index = self._quorum.reached(heard), self._log.committed_index
        answers = []
        for node_id, number, index, first_probe, offered_index in self._questions:
            if first_probe > probe or index > committed_index:
                break
            if offered_index > committed_index and self._may_know_less(first_probe):
                break
            answers.append((node_id, number, max(index, min(offered_index, committed_index))))
        del self._questions[: len(answers)]
        return answers

    def _may_know_less(self, probe: int) -> bool:
        """Whether a follower may have committed more than this node has, before it got this probe."""
        return any(progress.may_have_committed(self._log.committed_index, probe) for progress in self.progress.values())

    def pump(self, outbox: Outbox) -> None:
        """Sends every peer what it lacks, as far as its limits allow, the news of a commit, and due heartbeats."""
        for other, progress in self.progress.items():
            is_sent = False
            while self._may_send(progress):
                bytes_max = self._limits.probe_bytes_max if progress.is_probing else self._limits.append_bytes_max
                if self._log.would_wait(other, progress.next_index, bytes_max):
                    break
                ranges = tuple(self._log.read(progress.next_index, bytes_max))
                if not ranges or self._log.epoch_at(progress.next_index - 1) is None:
                    self._fall_behind(progress)
                    break
                first = ranges[0]
                if first.first_index != progress.next_index:
                    # What it has acknowledged ends inside a range: it is of another history.  It finds that out by the range.
                    progress.forget()
                    progress.probe(first.first_index)
                    continue
                self._send(other, progress, ranges, outbox)
                is_sent = True
            is_news = not progress.is_probing and progress.sent_committed_index < self._log.committed_index
            if progress.is_heartbeat_due or progress.is_question_due or (is_news and not is_sent):
                self._send(other, progress, (), outbox)
        if self._is_transfer_due and self.transfer_to is not None:
            self._hand_over(self.transfer_to, outbox)

    def transfer(self, to: int | None, ticks: int) -> bool:
        """Begins to make `to` the next leader, or the most advanced voter; gives up after so many ticks."""
        able = self._successors(ticks)
        if to is None and able:
            to = able[0]
        if to not in able or self.transfer_to is not None:
            return False
        self.transfer_to, self._transfer_end_tick = to, self._tick + ticks
        self._is_transfer_due = True
        return True

    def unanswering(self, ticks: int) -> set[int]:
        """The nodes that have not answered for more than so many ticks."""
        return {other for other, progress in self.progress.items() if self._tick - progress.heard_tick > ticks}

    def _successors(self, ticks: int) -> list[int]:
        """The sound voters that were heard of within so many ticks, the most advanced first."""
        able = {
            other: progress.match_index
            for other, progress in self.progress.items()
            if other in self._membership.voters and progress.is_sound and self._tick - progress.heard_tick <= ticks
        }
        return sorted(able, key=able.__getitem__, reverse=True)

    def _hand_over(self, to: int, outbox: Outbox) -> None:
        """Tells the next leader, if its log is level, that its time has come; again each tick, for it may be lost."""
        progress = self.progress.get(to)
        if progress is not None and progress.match_index == self._log.last_index:
            outbox.append((to, TimeoutNow(self._node_id, self.epoch)))
            self._is_transfer_due = False

    def resign(self, ticks: int, outbox: Outbox) -> None:
        """The last word of a leader that is no voter any more: the most advanced voter is to ask for votes without waiting.

        Under load nobody is level.  If another one has got more by then, that one refuses, and soon asks itself."""
        able = self._successors(ticks)
        if able:
            outbox.append((able[0], TimeoutNow(self._node_id, self.epoch)))

    def _may_send(self, progress: Progress) -> bool:
        if progress.next_index > self._log.last_index or progress.is_behind or progress.is_paused:
            return False
        is_room = progress.inflight_bytes < self._limits.inflight_bytes_max
        return is_room and progress.inflight_count < self._limits.inflight_count_max

    def _send(self, other: int, progress: Progress, ranges: tuple[Range, ...], outbox: Outbox) -> None:
        previous_index = progress.next_index - 1
        previous_epoch = self._log.epoch_at(previous_index)
        if previous_epoch is None:
            # Compacted meanwhile.  Asking at the edge of the log keeps the follower quiet, and finds when it is back.
            self._fall_behind(progress)
            previous_index = progress.next_index - 1
            previous_epoch = self._log.epoch_at(previous_index)
            assert previous_epoch is not None, f"no epoch at {previous_index}, just before the log"
        last_index, size = previous_index, 0
        for entries in ranges:
            assert entries.first_index == last_index + 1, f"{last_index + 1} is inside a range"
            last_index = entries.last_index
            size += len(entries.payload)
        probe = 0
        if ranges or progress.is_heartbeat_due or progress.is_question_due:
            self._probe += 1
            probe = self._probe
        progress.is_heartbeat_due = False
        progress.is_question_due &= len(ranges) > 0
        progress.sent_committed_index = self._log.committed_index
        committed_index = self._log.committed_index
        append = make_append(self._node_id, self.epoch, previous_index, previous_epoch, ranges, committed_index, probe)
        outbox.append((other, append))
        if ranges:
            progress.sent(last_index, size, len(ranges))

    def _back_off(self, progress: Progress, refusal: AppendReply) -> None:
        """Goes back to the last place where the two logs may still agree, at once and not index by index."""
        if refusal.index < self._log.first_index:
            self._fall_behind(progress)
            return
        agreed, _ = self._log.last_not_above(refusal.hint_index, refusal.hint_epoch)
        start = self._log.range_start(agreed + 1)
        assert start is not None, f"{agreed + 1} is not held, the log begins at {self._log.first_index}"
        progress.is_behind = False
        progress.probe(start)

    def _fall_behind(self, progress: Progress) -> None:
        progress.probe(self._log.first_index)
        progress.is_behind = True
