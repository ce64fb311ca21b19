"""What a peer does with what its leader sends: it takes ranges whose predecessor it holds, cuts what conflicts with them, and
acknowledges what its disk holds, never more (Z2).

Rule: only peer.py calls this.  Rule: what is committed is never cut, be it known from this life or from the one before: a
leader that wants it cut has another history, and who is right is for people to say.
Rule: it commits by itself only what its own disk and its leader's hold, and of that leader's epoch (Raft 5.4.2)."""

from fastzk.raft.log import RaftLog
from fastzk.raft.making import make_reply
from fastzk.raft.messages import Append, AppendReply
from fastzk.raft.ready import HistoriesDiffer


class Follower:
    """How far one node's log is its leader's."""

    def __init__(self, node_id: int, log: RaftLog, committed_index: int) -> None:
        """committed_index was known to be committed before this start, 0 = nothing."""
        self._node_id = node_id
        self._log = log
        self._floor_index = min(committed_index, log.last_index)
        # Of the leader of this epoch: how far our log is known to equal its log, and its highest probe.
        self._matched_index = 0
        self._heard_probe = 0
        # So far that leader's disk has its log, and lacks only ours for a quorum.
        self._offered_index = 0
        self.is_reply_due = False

    def begin_epoch(self) -> None:
        """There will be another leader, whose log may be another one."""
        self._matched_index = 0
        self._heard_probe = 0
        self._offered_index = 0
        self.is_reply_due = False

    def on_message(self, message: Append, is_sound: bool) -> AppendReply | None:
        """Takes what the leader of this epoch sends; a refusal if our log does not hold what goes before.

        Raises HistoriesDiffer, before anything is cut."""
        if not self._holds(message, message.previous_index, message.previous_epoch):
            return self._refusal(message, is_sound)
        self._heard_probe = max(self._heard_probe, message.probe)
        # What is new is acknowledged when it is synced; what is known, or a heartbeat, at once; the news of a commit never.
        self.is_reply_due |= not self._take(message) and message.probe != 0
        matched_index = message.previous_index
        if message.ranges:
            last = message.ranges[-1]
            matched_index = last.last_index
        # What both know to be committed they share: behind a snapshot the leader goes on from there.  What only this node knows
        # to be may be of another history, and the leader would commit its own by our word.
        self._matched_index = max(self._matched_index, matched_index, min(message.committed_index, self._log.committed_index))
        self._log.commit(min(message.committed_index, matched_index))
        return None

    def on_synced(self, index: int, epoch: int) -> None:
        """The leader of this epoch has its log on its disk up to index, and ours counts."""
        self._offered_index = max(self._offered_index, index)
        self.maybe_commit(epoch)

    def maybe_commit(self, epoch: int) -> None:
        """Commits what both disks have."""
        index = min(self._offered_index, self._matched_index, self._log.synced_index)
        if index > self._log.committed_index and self._log.epoch_at(index) == epoch:
            self._log.commit(index)

    def is_sync_awaited(self) -> bool:
        """Whether a commit waits for this node's disk alone."""
        return self._offered_index > self._log.committed_index

    def reply(self, epoch: int, is_sound: bool, is_patient: bool) -> AppendReply:
        """The acknowledgement that is due."""
        index = min(self._matched_index, self._log.synced_index)
        return make_reply(self._node_id, epoch, False, index, 0, 0, self._heard_probe, is_sound, is_patient, 0)

    def reply_ahead(self, epoch: int, is_sound: bool, is_patient: bool) -> AppendReply:
        """The same for when the disk has more: its index is how far that may go, and the disk says how far it goes."""
        return make_reply(self._node_id, epoch, False, self._matched_index, 0, 0, self._heard_probe, is_sound, is_patient, 0)

    def _refusal(self, message: Append, is_sound: bool) -> AppendReply:
        """Says where the two logs may still agree."""
        index, probe = message.previous_index, message.probe
        hint_index, hint_epoch = self._log.last_not_above(index, message.previous_epoch)
        return AppendReply(self._node_id, message.epoch, True, index, hint_index, hint_epoch, probe, is_sound)

    def _holds(self, message: Append, index: int, epoch: int) -> bool:
        """Whether our log equals the leader's up to index.  What is committed does by proof, so it had better."""
        found = self._log.epoch_at(index)
        if index > self._log.committed_index:
            return found == epoch
        if found is None:
            # A snapshot has replaced it.  Only the last epoch of that is known, and none before is higher (Z1).
            if epoch > (self._log.epoch_at(self._log.first_index - 1) or 0):
                raise self._difference(message, index, epoch)
        elif found != epoch:
            raise self._difference(message, index, epoch)
        return True

    def _take(self, message: Append) -> bool:
        """Appends what is missing, after cutting what conflicts.  False if nothing was missing."""
        is_taken = False
        for entries in message.ranges:
            if entries.last_index <= self._log.committed_index:
                self._holds(message, entries.last_index, entries.epoch)
                continue
            if not is_taken:
                if self._log.epoch_at(entries.last_index) == entries.epoch:
                    continue
                if entries.first_index <= max(self._floor_index, self._log.committed_index):
                    raise self._difference(message, entries.first_index, entries.epoch)
                self._log.truncate(entries.first_index - 1)
            self._log.append(entries)
            is_taken = True
        return is_taken

    def _difference(self, message: Append, index: int, epoch: int) -> HistoriesDiffer:
        """The leader has something else where this log is committed.  This may be the last copy of it."""
        committed_index = max(self._floor_index, self._log.committed_index)
        found = self._log.epoch_at(index)
        own = "an earlier one" if found is None else f"epoch {found:#x}"
        return HistoriesDiffer(
            f"node {message.sender}, which leads epoch {message.epoch:#x}, has entry {index} of epoch {epoch:#x}. On this node it "
            f"is of {own}, and the log is committed up to entry {committed_index} and ends at {self._log.last_index}"
        )
