"""What a node knows of the others' data directories, from what they say of themselves each second (PRESENT, wire/ensemble.py).

Two things come of it.  A leader writes down in the log which directory speaks for which member (state/members.py).  And a node
whose directory was put back from an older copy learns that it once had more: the others remember it.

Rule: what is remembered of a node belongs to one directory, and is forgotten with it.
Rule: what one node says of itself no other passes on, so that no error outlives who made it.

    facts   256      the last entry that the sender has on its disk, and knows to be committed
            256 + n  the leader's: an entry that node n has had, and had not when it came back
            512 + n  the leader's: for so many milliseconds it has not heard node n, which may hear it
            1024     of a new one: the last entry of the backup that it begins with (state/founding.py)
            1025     how large a tree it has memory for, and 1026 whether its disk is full (node/engine/agreed_room.py)
            1027     the version of the last members that it knows to be committed, unless that is 0
            1028     1, while it writes a snapshot and its turn for that lasts (node/engine/snapshots.py)"""

from collections.abc import Mapping

from fastzk.state.founding import SoundState
from fastzk.state.members import Members

CONFIRMED = LACKS = 256
UNHEARD = 512
BASE = 1024
MEMBERS_VERSION = 1027
WRITES_SNAPSHOT = 1028


class _Other:
    """One other node, as it was heard last."""

    def __init__(self, uid: int, state: SoundState) -> None:
        self.uid = uid
        self.state = state


class KnownDirectories:
    """One node's knowledge of the others, and of itself."""

    def __init__(self, node_id: int, uid: int, founding: Mapping[int, int]) -> None:
        self._node_id = node_id
        self._uid = uid
        # The directories that the ensemble was founded with, if this node was there.
        self.founding = founding
        self._others: dict[int, _Other] = {}
        # Of each other node the last entry that its directory has had on its disk, and that was committed.
        self.confirmed: dict[int, int] = {}

    def on_message(self, sender: int, uid: int, state: SoundState, facts: Mapping[int, int]) -> None:
        """Another node says what it is."""
        known = self._others.get(sender)
        if known is None or known.uid != uid:
            known = self._others[sender] = _Other(uid, state)
            self.confirmed[sender] = 0
        known.state = state
        self.confirmed[sender] = max(self.confirmed[sender], facts.get(CONFIRMED, 0))

    def rejoined(self, node_id: int) -> None:
        """The log has let a directory speak for this number, perhaps another one than was heard last: it is to be heard again."""
        known = self._others.get(node_id)
        if known is not None:
            known.state = SoundState.REJOINING

    def forget(self) -> None:
        """Those that were heard may be of another ensemble; who is of ours speaks again within a second."""
        self._others.clear()
        self.confirmed.clear()

    def unsound(self) -> set[int]:
        """Those that did not count when they were heard last."""
        return {node_id for node_id, known in self._others.items() if known.state is not SoundState.SOUND}

    def facts(self, confirmed_index: int, lacking: Mapping[int, int], unheard: Mapping[int, int]) -> dict[int, int]:
        """What the others are told: of this node, and, by a leader, of those that have come back with less than they had, or are
        not heard."""
        told = {LACKS + node_id: index for node_id, index in lacking.items()}
        told |= {UNHEARD + node_id: silent_ms for node_id, silent_ms in unheard.items()}
        return {CONFIRMED: confirmed_index, **told}

    def named(self, members: Members, in_force: Members) -> Members:
        """The members with the directories that speak for them, as far as they are known; this node's always is.

        Who has one keeps it: another takes its place only by rejoining()."""
        names = in_force.directories
        for each in members.members:
            known = self._others.get(each.node_id)
            if each.node_id == self._node_id:
                names.setdefault(each.node_id, self._uid)
            elif known is not None and self._speaks(each.node_id, known):
                names.setdefault(each.node_id, known.uid)
        return members if names == members.directories else members.with_directories(names)

    def rejoining(self, members: Members, node_id: int, directory: int) -> Members | None:
        """The members once the directory that asks to rejoin speaks for its number; None where that is no member's.

        It need not be the one that has said last what it is: its asking may be the first that is heard of it."""
        named = self.named(members, members)
        if named.get(node_id) is None:
            return None
        return named.with_directories({node_id: directory})

    def _speaks(self, node_id: int, known: _Other) -> bool:
        """Whether a directory does for its number, where the log names none: one that founds the ensemble need not know it yet."""
        is_founder = known.state is SoundState.NEW and self.founding.get(node_id) == known.uid
        return known.state is SoundState.SOUND or is_founder
