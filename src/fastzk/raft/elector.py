"""A node as one that elects and is elected: epochs, votes, and who leads.

Time is counted in epochs; each has at most one leader, because a node votes once in an epoch and syncs its vote before it says so.
A follower that hears no leader for its (randomised) timeout first asks whether it would be elected, a pre-vote, which disturbs
nobody; a node that hears a live leader says no.  With a quorum's yes it opens the next epoch and asks for votes.  Nobody votes for
a log that is behind its own.

A node that starts may have an older copy of its log, and has forgotten what was committed last.  So until it has had a leader it
sees to it that the longest log within reach wins, and not just one that a quorum accepts: it asks as soon as a shorter log does,
and gives the others a moment to do the same.

Rule: peer.py is what it belongs to, and has its other half: what a leader and its followers say to each other.  What is sent goes
into the outbox that both share."""

from fastzk.raft.follower import Follower
from fastzk.raft.leader import Leader, Outbox
from fastzk.raft.log import RaftLog
from fastzk.raft.messages import EPOCH_MAX, TimeoutNow, Vote, VoteReply
from fastzk.raft.quorum import Quorum, Tally
from fastzk.raft.ready import Chance, Role
from fastzk.raft.settings import Limits


class Elector:
    """The half of a Peer that knows who leads."""

    def __init__(
        self,
        node_id: int,
        log: RaftLog,
        follower: Follower,
        limits: Limits,
        *,
        epoch: int,
        vote: int | None,
        random: Chance,
        is_sound: bool,
        directory: int,
        election_ticks: int,
    ) -> None:
        """epoch and vote are the hard state last persisted, (0, None) for a node that is new."""
        self.node_id = node_id
        self._random = random
        self._election_ticks = election_ticks
        self._limits = limits
        self._log = log
        self._follower = follower
        # Follows what is in force, see _note_membership().
        self.membership_index, self.membership = log.membership
        self.quorum = Quorum(self.membership)
        self._is_voter = self.membership.has_voter(node_id)
        self._directory = directory
        self.is_sound = is_sound
        assert epoch >= log.last_epoch, f"Z1: hard state of epoch {epoch}, log of epoch {log.last_epoch}"
        # Highest epoch this node has heard of, and whom it voted for in it.  Synced before a message leaves (Z2).
        self.epoch = epoch
        # What a node that is not sound has promised is forgotten: its vote counts as given, in every epoch.
        self.vote = vote if is_sound else node_id
        self.role = Role.FOLLOWER
        self.leader_id: int | None = None
        self._leader: Leader | None = None
        # Of each other node a committed entry that its directory is known to have had on its disk.  The caller remembers it over
        # all reigns, so that a directory that was put back from an older copy is found out, and elects nobody without that entry.
        self.confirmed: dict[int, int] = {}
        # Votes of the running election, and whether the leader itself has asked for it.
        self._is_transfer = self._is_new_leader = False
        self._votes: dict[int, bool] = {}
        # Who has voted for this node in this epoch.  It counts while the epoch lasts: where disks are slow, votes come late.
        self._given: dict[int, bool] = {}
        # Ticks since a leader was heard, a vote was given or an election began.
        self._silent_ticks = self._timeout_ticks = 0
        # For so many ticks a pre-candidate minds others that ask at the same time: enough for the first of them to have won.
        self._courtesy_ticks = 1 + election_ticks // 4
        self._is_giving_way = False
        # It has voted for another one, and nothing has happened since: that one may have won.
        self._is_expecting = False
        # It has started with a log, and has had no leader since.
        self._is_restarted = log.last_index > 0
        # For so many ticks a pre-candidate wants the yes of every voter: a longer log may still ask.
        self._unanimous_ticks = 0
        self._outbox: Outbox = []
        self._rest()
        if self._is_restarted:  # who is away does not make the first election later
            self._timeout_ticks -= self._courtesy_ticks
        if self.may_campaign and self.quorum.voters == (node_id,):
            self._campaign()

    @property
    def may_campaign(self) -> bool:
        """Whether this node may lead: sound, and a voter of the membership it knows; or of one before, as long as it does not
        know that a later one is committed: its log may be the only one that can bring that about (Ongaro, 4.2.2)."""
        return self.is_sound and not self.is_replaced and self._log.may_decide(self.node_id) and not self.missing_index

    @property
    def missing_index(self) -> int:
        """A committed entry that another node has said to hold, and that this log ends before; else 0."""
        known = max(self.confirmed.values(), default=0)
        return known if known > self._log.last_index else 0

    @property
    def is_replaced(self) -> bool:
        """Whether the log names another directory than ours for this node: then that one speaks for it, and we do not."""
        return self.membership.directory(self.node_id) not in (0, self._directory)

    def _tick_without_lead(self) -> None:
        """One unit of time has passed, and this node does not lead."""
        self._silent_ticks += 1
        if not self.may_campaign:
            if self._silent_ticks >= self._timeout_ticks:
                self.leader_id = None
        elif self._silent_ticks >= self._timeout_ticks:
            self._pre_campaign()
        elif self.role is not Role.FOLLOWER:
            if self._is_giving_way and self._silent_ticks >= self._courtesy_ticks:
                self._is_giving_way = False
                self._count_votes()
            elif self._silent_ticks == self._unanimous_ticks:
                self._count_votes()
            self._ask_for_votes()

    def _on_vote(self, vote: Vote) -> None:
        # Whoever hears a live leader refuses, so that a node with a bad link, or a removed one, cannot depose it; unless it
        # is that leader who asks or who wants it.
        is_leader_alive = self.leader_id not in (None, vote.sender) and self._silent_ticks < self._election_ticks
        if vote.is_pre:
            self._on_pre_vote(vote, is_leader_alive)
            return
        if is_leader_alive and not vote.is_transfer:
            self._answer(vote, self.epoch, False)
            return
        if vote.epoch > self.epoch:
            self._follow(vote.epoch, None)
        is_free = self.vote is None or self.vote == vote.sender
        is_granted = self.is_sound and vote.epoch == self.epoch and is_free and self._is_up_to_date(vote)
        if is_granted and self.vote is None:  # who asks again has not heard it, and may never: the wait does not begin anew
            self.vote = vote.sender
            self._rest()
            self._is_expecting = True
        elif vote.epoch == self.epoch and self.vote is None and self.leader_id is None and self.role is Role.FOLLOWER:
            # Refused for its log.  A quorum has no leader, and this node may be the only one that can be elected.
            self._ask_within(self._courtesy_ticks)
        self._answer(vote, self.epoch, is_granted)

    def _on_pre_vote(self, vote: Vote, is_leader_alive: bool) -> None:
        is_news = vote.last_epoch >= self.epoch and vote.last_epoch > self._log.last_epoch
        if is_news and self.is_sound and not self._is_stranger(vote.sender):
            # Somebody has won that epoch, perhaps by a vote of this node that an older copy of its directory has forgotten.
            if vote.last_epoch > self.epoch:
                self._follow(vote.last_epoch, None)
                is_leader_alive = False
            if self.vote is None:
                self.vote = self.node_id
        if vote.sender == self.leader_id and vote.epoch > self.epoch:
            # It has led this epoch, and does so no more.
            self._look_for_leader()
        mine = (self._log.last_epoch, self._log.last_index, self.node_id)
        if self._is_restarted and (vote.last_epoch, vote.last_index) > mine[:2]:
            self._unanimous_ticks = 2 * self._courtesy_ticks  # that one may wait, too
        is_rival = self.role is Role.PRE_CANDIDATE and vote.epoch > self.epoch
        if is_rival and self._silent_ticks < self._courtesy_ticks:
            # Two that ask at once would split the votes: the greater one answers later, the lesser one waits a moment.
            if (vote.last_epoch, vote.last_index, vote.sender) < mine:
                if self._votes.get(vote.sender) is False:  # it still heard the leader then, and does so no more
                    self._outbox.append((vote.sender, self._own_vote()))
                return
            self._is_giving_way = True
        # Whom it has just voted for may lead, and not have said so yet.
        is_leader_alive = is_leader_alive or (self._is_expecting and self._silent_ticks < self._courtesy_ticks)
        is_granted = self.is_sound and vote.epoch > self.epoch and not is_leader_alive and self._is_up_to_date(vote)
        self._answer(vote, vote.epoch if is_granted else self.epoch, is_granted)
        is_idle = self.role is Role.FOLLOWER and not is_leader_alive
        if self._is_restarted and is_idle and (vote.last_epoch, vote.last_index) < mine[:2] and self.may_campaign:
            self._pre_campaign()

    def _answer(self, vote: Vote, epoch: int, is_granted: bool) -> None:
        self._outbox.append((vote.sender, VoteReply(self.node_id, epoch, is_granted, vote.is_pre, asker=vote.directory)))

    def _is_up_to_date(self, vote: Vote) -> bool:
        """Whether the candidate's log ends no earlier than ours: it then holds all that is committed (Raft 5.4.1).

        Ours may be an older copy, so it must not end before what others have said to be committed, either."""
        is_longer = (vote.last_epoch, vote.last_index) >= (self._log.last_epoch, self._log.last_index)
        return is_longer and vote.last_index >= max(self.confirmed.values(), default=0)

    def _on_timeout_now(self, message: TimeoutNow) -> None:
        is_mine = message.epoch == self.epoch and message.sender == self.leader_id
        if is_mine and self.role is Role.FOLLOWER and self.may_campaign:
            self._campaign(is_transfer=True)

    def _is_stranger(self, node_id: int) -> bool:
        """Whether this peer leads and the other is not of its ensemble: its epoch does not end this one."""
        return self._leader is not None and node_id not in self.membership.ids

    def _on_vote_reply(self, reply: VoteReply) -> None:
        if self._is_stranger(reply.sender):
            return
        if reply.epoch > self.epoch and not (reply.is_pre and reply.is_granted):
            is_asking = reply.is_pre and self.role is Role.PRE_CANDIDATE
            self._follow(reply.epoch, None)
            if is_asking:  # for an epoch that nobody has won: it asks for the next at once, which disturbs nobody
                self._look_for_leader()
            return
        if self.membership.directory(reply.sender) not in (0, reply.directory):
            return
        if reply.asker not in (None, self._directory):  # another directory of this number has asked, with another log
            return
        if reply.is_pre:
            is_expected = self.role is Role.PRE_CANDIDATE and (not reply.is_granted or reply.epoch == self.epoch + 1)
        else:
            is_expected = self.role is Role.CANDIDATE and reply.epoch == self.epoch
        if is_expected:
            self._votes[reply.sender] = reply.is_granted
            self._count_votes()
            if not reply.is_granted and not reply.is_pre:
                # Another one has that vote.  If they are split nobody wins, so it tries again soon, and not all at once.
                self._ask_within(1 + self._random.randrange(self._courtesy_ticks))
        elif self._given and reply.is_granted and not reply.is_pre and reply.epoch == self.epoch and self.leader_id is None:
            # It has stopped waiting for this vote, and nobody else has won meanwhile.
            self._given[reply.sender] = True
            if self.quorum.tally(self._given) is Tally.WON and not self.missing_index:
                self._lead()

    def _count_votes(self) -> None:
        tally = self.quorum.tally(self._votes)
        if tally is Tally.LOST and self.role is Role.PRE_CANDIDATE:
            return  # who refuses may still hear the leader: it goes on asking
        if tally is Tally.LOST or (tally is Tally.WON and self.missing_index):
            self._follow(self.epoch, None)  # refused, or it has heard meanwhile of what it lacks
        elif tally is Tally.WON and self.role is Role.PRE_CANDIDATE:
            is_unanimous = all(map(self._votes.get, self.quorum.voters))
            if not self._is_giving_way and (is_unanimous or self._silent_ticks >= self._unanimous_ticks):
                self._campaign()
        elif tally is Tally.WON:
            self._lead()

    def _look_for_leader(self) -> None:
        """Nobody leads this node any more, and it knows: it asks at once, if it may."""
        if self.may_campaign:
            self._pre_campaign()
        else:
            self._follow(self.epoch, None)

    def _pre_campaign(self) -> None:
        assert self.epoch < EPOCH_MAX, f"Z1: epoch {self.epoch} is the last there is"
        self._follow(self.epoch, None)
        self.role = Role.PRE_CANDIDATE
        self._is_giving_way = False
        self._unanimous_ticks = self._courtesy_ticks if self._is_restarted else 0
        self._votes = {self.node_id: True}
        self._ask_for_votes()
        self._count_votes()

    def _campaign(self, *, is_transfer: bool = False) -> None:
        assert self.may_campaign, f"node {self.node_id} campaigns and is no voter of {self.membership}, or not sound"
        assert self.epoch < EPOCH_MAX, f"Z1: epoch {self.epoch} is the last there is"
        self._follow(self.epoch + 1, None)
        self.role = Role.CANDIDATE
        self.vote = self.node_id
        self._is_transfer = is_transfer
        self._votes = self._given = {self.node_id: True}
        self._ask_for_votes()
        self._count_votes()

    def _ask_for_votes(self) -> None:
        """Asks whoever has not answered; asked again each tick, for any of it may be lost.

        Who refused a pre-vote is asked again, too: a node that hears of its leader's death a moment later than this one
        refuses once, and if its log is the shorter it cannot lead itself."""
        vote = self._own_vote()
        self._outbox.extend(
            (other, vote)
            for other in self.quorum.voters
            if other != self.node_id and not self._votes.get(other, False) and (vote.is_pre or other not in self._votes)
        )

    def _own_vote(self) -> Vote:
        """What this node asks for."""
        is_pre = self.role is Role.PRE_CANDIDATE
        epoch = self.epoch + 1 if is_pre else self.epoch
        is_transfer = self._is_transfer and not is_pre
        return Vote(self.node_id, epoch, self._log.last_index, self._log.last_epoch, is_pre, is_transfer, self._directory)

    def _lead(self) -> None:
        assert self.vote == self.node_id, f"node {self.node_id} leads epoch {self.epoch} and voted for {self.vote}"
        self.role = Role.LEADER
        self.leader_id = self.node_id
        # Nobody leads an epoch twice.
        self._given = {}
        self._leader = Leader(self.node_id, self.epoch, self._log, self._limits, self.confirmed)
        self._is_new_leader, self._is_restarted = True, False

    def _follow(self, epoch: int, leader_id: int | None) -> None:
        """Becomes a follower, of leader_id if it is known."""
        assert epoch >= self.epoch, f"Z1: epoch {epoch} after {self.epoch}"
        if epoch > self.epoch:
            self.epoch = epoch
            self.vote = None if self.is_sound else self.node_id
            self._given = {}
            self._follower.begin_epoch()
        self.role = Role.FOLLOWER
        self.leader_id = leader_id
        self._is_restarted = self._is_restarted and leader_id is None
        self._leader = None
        self._is_new_leader = False
        self._rest()

    def _rest(self) -> None:
        """Starts a new wait for a leader, of random length so that two nodes seldom wake at once."""
        self._silent_ticks = 0
        self._is_expecting = False
        self._timeout_ticks = self._election_ticks + 1 + self._random.randrange(1 + self._election_ticks // 2)

    def _ask_within(self, ticks: int) -> None:
        """The wait for a leader ends after so many ticks at the latest."""
        self._timeout_ticks = min(self._timeout_ticks, self._silent_ticks + ticks)

    def _note_membership(self) -> None:
        """The log has a new end: another membership may be in force."""
        index, membership = self._log.membership
        if membership is not self.membership:
            self.membership = membership
            self.quorum = Quorum(membership)
            self._is_voter = membership.has_voter(self.node_id)
        self.membership_index = index
