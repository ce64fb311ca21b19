"""What a node takes in of another's link, by the numbers in the head of each message: sans-IO, so a simulation runs it, too.

    uid          of the sender's data directory: while one node of a number is alive, another that calls itself so is not heard,
                 unless the log has put it in that one's place; and the one that the log names waits only for a short pause
    incarnation  random for each process: what comes of an older one is an echo, and dropped
    sequence     1, 2, 3... of one incarnation: a hole is seen, what is repeated or late is dropped

Rule: which of two incarnations is the older one is not known, only which was heard first, and that may have been the newer one:
a node that has just started may hear the new process before the last words of the old.  So a replaced incarnation is heard
again when the one that replaced it has said nothing for HEARD_S; the living goes on, an echo does not."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum

import cython

# So long must a node be silent, or have closed its link, before one with another data directory may take its number.
SUCCESSION_S = 10.0
# The same, for the one that the log names.  Not at once: the log may be old, and the other one the leader that brings the new.
NAMED_S = 0.5
HEARD_S = 2.0
RETIRED_MAX = 64


class Heard(Enum):
    """What a message is."""

    NEXT = "next"
    BEHIND_A_HOLE = "behind a hole"  # new, and something before it was lost
    ECHO = "echo"  # known or of an older process: to be dropped
    STRANGER = "stranger"  # of another node with the same number: to be dropped


NEXT, BEHIND_A_HOLE, ECHO, STRANGER = Heard


@cython.auto_pickle(True)
@cython.cclass
@dataclass
class Inbound:
    """One other node's link to this one."""

    uid: int = 0
    knows_askers: bool = False  # as the head of the last message says that was taken in
    knows_synced: bool = False  # likewise
    heard_s: float = 0.0  # when it last said something
    _successor: int = 0  # the directory that the log has put in the place of `uid`
    _succession: tuple[int, int] = (0, 0)  # the same with the one that it replaced: that may get in once more, after a farewell
    _incarnation: int = 0
    _sequence: int = 0
    _taken_s: float = 0.0  # when something was last taken in
    _retired: list[int] = field(default_factory=list)  # incarnations that were replaced
    named: int = 0  # the directory that the log names; 0: none

    def close(self) -> None:
        """Its process is gone: one with another directory may take its place."""
        self.heard_s = -SUCCESSION_S

    def replace(self, former: int, named: int) -> None:
        """The log names another directory for this node than it did; 0: none.  If it is the one that is listened to whose place is
        taken, the new one need not wait.  A node that is catching up meets changes of long ago, which say nothing of today."""
        self.named = named
        if former == self._succession[1]:
            self._succession = (0, 0)
        if former in (self.uid, self._successor):
            self._successor, self._succession = named, (former, named)

    def pause_s(self, uid: int) -> float:
        """For how long the one that is listened to must be silent before this directory is heard."""
        return NAMED_S if uid and uid == self.named else SUCCESSION_S

    def on_message(self, uid: int, incarnation: int, sequence: int, now_s: float) -> Heard:
        """Judges the head of a message."""
        is_due = False  # the log's own directory takes the place of another, whose process is nobody to give way to
        if self.uid and uid != self.uid:
            is_successor = uid != 0 and (uid == self._successor or (self.uid, uid) == self._succession)
            is_free = is_successor or now_s - self.heard_s >= self.pause_s(uid)
            # Not even at once after a farewell: what is taken in at one time is of one directory (peer_links.py).
            if not is_free or now_s == self._taken_s:
                return STRANGER
            self._successor, is_due = 0, uid != 0 and uid == self.named
        self.uid, self.heard_s = uid, now_s
        is_back = False
        if incarnation != self._incarnation:
            is_back = incarnation in self._retired
            if is_back and not is_due and now_s - self._taken_s < HEARD_S:
                return ECHO
            self._retired = [each for each in self._retired if each != incarnation][1 - RETIRED_MAX :]
            if self._incarnation:
                self._retired.append(self._incarnation)
            self._incarnation, self._sequence = incarnation, sequence - 1
        if sequence <= self._sequence:
            return ECHO
        is_next = sequence == self._sequence + 1 and not is_back
        self._sequence, self._taken_s = sequence, now_s
        return NEXT if is_next else BEHIND_A_HOLE
