"""Whether this node counts: its soundness, how it comes by it, and how it helps others to theirs (state/founding.py).

    NEW          it tells the others each tick what it has seen, until all have seen the same, or somebody knows better
    REJOINING    it asks the leader, once in ASK_TICKS, for an entry with its nonce; when that is applied here it is sound again
    SOUND        as a leader it proposes such entries for others, and with each says whose directory it lets speak for the number

A sound node is so no more when another one remembers that it had more of the log than it has: its directory was put back from an
older copy, and what it promised since is forgotten.  And it ends when the log gives its number to another directory.

Rule: it is written down before it is acted on.  Why an entry proves a node level: docs/internals/consensus.md."""

import logging
import os
import struct
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType

from fastzk._core.apply.blocks import make_entry
from fastzk.defs import OpCode
from fastzk.node.process.restart import StartAnew
from fastzk.raft.peer import Peer
from fastzk.state.founding import Founding, SoundState, is_of_another_restore
from fastzk.state.known_directories import BASE, LACKS, KnownDirectories
from fastzk.state.members import Members
from fastzk.storage.data_directory import IdentityError
from fastzk.storage.soundness import Soundness, SoundnessFile
from fastzk.wire.ensemble import Present

ASK_TICKS = 10
# A node that asks again is proposed for again only after so many ticks.
PROPOSE_TICKS = 20

_BODY = struct.Struct("<HQ")

logger = logging.getLogger("fastzk.engine")


class Rejoining:
    """One node's."""

    def __init__(
        self, node_id: int, uid: int, voters: Sequence[int], file: SoundnessFile, now: Soundness, kept_index: int = 0
    ) -> None:
        """kept_index: the log holds it, and it was known to be committed before this start."""
        self._node_id = node_id
        self._uid = uid
        self._file = file
        self.soundness = now
        self._formation = Founding(node_id, uid, voters, now.base_index) if now.state is SoundState.NEW else None
        # Index and epoch of the batch that holds our entry: applied, but perhaps not on our own disk yet.
        self._proof: tuple[int, int] | None = None
        self._others = KnownDirectories(node_id, uid, now.founding)
        # The last entry that is committed and on our disk: a node that has started applies none of its log before it has a leader.
        self._confirmed_index = self._kept_index = kept_index if now.is_sound else 0
        # Whom we lead that has come back with less than it had, and what that was.
        self._lacking: dict[int, int] = {}
        # Why this node starts anew, as soon as that is written down: the next start must find it.
        self._anew = ""
        # When a rejoin of each node was proposed last, in ticks.
        self._proposed: dict[int, int] = {}
        self._ticks = 0

    @property
    def is_sound(self) -> bool:
        return self.soundness.is_sound

    @property
    def confirmed_index(self) -> int:
        """The last entry that is committed and on our disk."""
        return self._confirmed_index

    def is_taking_over(self, members: Members) -> bool:
        """Whether this directory came empty and is not level yet: a member of its number that its log names is another one."""
        return not self.is_sound and members.directories.get(self._node_id) != self._uid

    def present(
        self, client_address: str, address: str, unheard: Mapping[int, int], more: Mapping[int, int] = MappingProxyType({})
    ) -> Present:
        """What the others are told of us, with `more` facts, and by a leader for how long it has not heard them."""
        if self._formation is not None:
            uids = self._formation.seen | ({BASE: self.soundness.base_index} if self.soundness.base_index else {})
        else:
            # An earlier version took a leader's facts for founders, too, and wrote them down.
            founding = _directories(self.soundness.founding)
            uids = {**founding, **self._others.facts(self._confirmed_index, self._lacking, unheard), **more}
        return Present(client_address, address, self._uid, self.soundness.state, tuple(sorted(uids.items())))

    def holds_more(self, last_index: int) -> bool:
        """Whether present() names a committed entry that a log which ends there lacks."""
        return last_index < self._confirmed_index

    def is_foreign(self, present: Present) -> bool:
        """Whether who says this is of another restore of the same backup."""
        if present.state is SoundState.NEW:
            return False
        own = self.soundness
        return is_of_another_restore(self._node_id, self._uid, own.base_index, own.founding, _directories(dict(present.uids)))

    def on_message(self, sender: int, present: Present, nonce: int, peer: Peer) -> None:
        """Another node tells what it is.  `nonce` is random, for the case that we have to rejoin.  Raises OSError, or StartAnew."""
        facts = dict(present.uids)
        self._others.on_message(sender, present.uid, present.state, facts)
        formation = self._formation
        peer.confirmed.update(self._others.confirmed)
        if formation is None:
            if self.is_sound and not self._anew and sender == peer.leader_id:
                if LACKS + self._node_id in facts:
                    self._has_less(facts[LACKS + self._node_id], nonce)
                elif not self.soundness.founding and present.state is SoundState.SOUND:
                    self._learn_founders(_directories(facts))
            return
        formation.on_message(sender, present.uid, present.state, _directories(facts), facts.get(BASE, 0))
        if formation.is_forgotten:
            raise IdentityError(
                f"node {sender} begins with a backup, and this node with nothing: empty {os.path.dirname(self._file.path)}, "
                "`fastzk restore` the same file here, too, or `fastzk import-zookeeper` the same files, and start again"
            )
        if formation.state is SoundState.SOUND:
            logger.info("node %d is one of those that found the ensemble: %s", self._node_id, sorted(formation.seen))
            self._become_sound(Soundness.sound(formation.seen), 0, peer.epoch, peer)
        elif formation.state is SoundState.REJOINING:
            logger.info("node %d is new to an ensemble that has been in use: it decides nothing until it is level", self._node_id)
            self._formation = None
            self.soundness = self.soundness.rejoining("its data directory was new, and the ensemble was not", nonce)
            self._file.save(self.soundness)

    def learn_history(self, peer: Peer) -> None:
        """This node knows from here on which ensemble is its own: until then it has listened to others, too."""
        self._others.forget()
        peer.confirmed.clear()

    def _learn_founders(self, founders: Mapping[int, int]) -> None:
        """This node has come later, and has them from its leader: by them it is told from one of another restore."""
        if founders:
            self.soundness = Soundness.sound(founders)
            self._file.save(self.soundness)

    def _has_less(self, index: int, nonce: int) -> None:
        """The leader remembers more of us than we brought."""
        reason = (
            f"the data directory was put back from an older copy: it has had entry {index}, which is committed, and came without"
        )
        self._file.save(self.soundness.rejoining(reason, nonce))
        self._anew = f"node {self._node_id} does not vote until it is level again: {reason}"

    def _note(self, peer: Peer) -> None:
        """Remembers what is on whose disk, and sees whether this directory still speaks for its number.  Raises IdentityError."""
        self._confirmed_index = max(self._kept_index, min(peer.synced_index, peer.applied_index))
        self._lacking = peer.lacking()
        if self.is_sound and peer.is_replaced and peer.membership_index <= peer.applied_index:
            uid = peer.membership.directory(self._node_id)
            raise IdentityError(
                f"the number {self._node_id} was given to another data directory (uid {uid:016x}) while this one (uid "
                f"{self._uid:016x}) was not heard, and its votes count no more: it may return under a number of its own, with an "
                "empty --data-dir"
            )

    def tick(self, peer: Peer, *, is_saving: bool = False) -> bool:
        """One unit of time has passed.  True when the leader is to be asked for a rejoin now.  is_saving: what this node has
        written down may not be on its disk yet.  Raises OSError, StartAnew or IdentityError."""
        self._ticks += 1
        if self._anew and not is_saving:
            raise StartAnew(self._anew)
        self._note(peer)
        if self._proof is not None and peer.is_replaced:
            self._proof = None  # it was meant for another directory of our number
        if self._proof is not None and self._proof[0] <= min(peer.synced_index, peer.applied_index):
            logger.info("node %d is level: it counts again", self._node_id)
            self._become_sound(self.soundness.proven(), *self._proof, peer)
            self._proof = None
        return self.soundness.state is SoundState.REJOINING and self._ticks % ASK_TICKS == 0

    @property
    def is_new(self) -> bool:
        """Whether the others are to be told of us each tick."""
        return self._formation is not None

    def missing(self) -> list[int]:
        """The nodes that must be heard before a new ensemble can begin."""
        return self._formation.missing() if self._formation is not None else []

    def unrestored(self, heard: Iterable[int]) -> list[int]:
        """Of these, the voters that do not begin with the backup that this node waits to begin with."""
        return [each for each in heard if each in self.missing()] if self.soundness.base_index else []

    def unsound(self) -> set[int]:
        """The other nodes that did not count when they were heard last."""
        return self._others.unsound()

    def entry_for(self, node_id: int, nonce: int) -> bytes | None:
        """The leader's: the entry that another node asks for; None when one was proposed just now."""
        if self._ticks - self._proposed.get(node_id, -PROPOSE_TICKS) < PROPOSE_TICKS:
            return None
        self._proposed[node_id] = self._ticks
        return make_entry(OpCode.REJOIN, _BODY.pack(node_id, nonce))

    def named(self, members: Members, in_force: Members) -> Members:
        """The leader's: members with the directories that are known to speak for them."""
        return self._others.named(members, in_force)

    def with_rejoining(self, members: Members, node_id: int, directory: int) -> Members | None:
        """The leader's: the members with the directory for which another node asks; None where that is no member."""
        return self._others.rejoining(members, node_id, directory)

    def applied(self, rejoins: Iterable[tuple[int, int]], index: int, epoch: int) -> None:
        """Entries of this kind were applied, in the batch that ends at `index`, of that epoch."""
        for node_id, nonce in rejoins:
            self._others.rejoined(node_id)
            is_ours = node_id == self._node_id and self.soundness.state is SoundState.REJOINING
            if is_ours and nonce == self.soundness.nonce:
                self._proof = (index, epoch)

    def _become_sound(self, soundness: Soundness, index: int, epoch: int, peer: Peer) -> None:
        self._file.save(soundness)
        self.soundness = soundness
        self._others.founding = soundness.founding
        self._formation = None
        peer.become_sound(index, epoch)


def _directories(facts: Mapping[int, int]) -> dict[int, int]:
    """Those of a node's facts that are uids, by node."""
    return {each: uid for each, uid in facts.items() if 0 < each < LACKS}
