"""What a leader settles for all: what time it is, and by which rules entries are judged.

    clock   state/log_clock.py says when the log's clock must be set; OpCode.CLOCK says so to all, and the block that it begins
            has the new time
    rules   a version that judges entries otherwise than the one before does so from an OpCode.RULES on (_core/memory/layout.h).
            So nodes of two versions agree, and an old log replays as it did.  No older version can go on behind it: so it is
            due when the operator says so (lacking()) and every member has said since then that it knows these rules.  Where
            no member's data is older than they are there is no way back to be kept open, and nobody is asked

For both the leader asks the others (wire/clock_messages.py) once in ASK_MS, and only while something is to be settled.
Founders tell each other unasked: they have all been heard before anybody leads, and one of them may never be again."""

import logging
from typing import Protocol

from fastzk._core.apply.blocks import make_entry
from fastzk._core.apply.machine import RULES, Machine
from fastzk.defs import OpCode
from fastzk.raft.membership import Membership
from fastzk.state.log_clock import LogClock
from fastzk.wire.clock_messages import Clock

ASK_MS = 1000
HEARD_MS = 3 * ASK_MS  # who has not answered for so long may be of an older version again

logger = logging.getLogger("fastzk.engine")


class Nodes(Protocol):
    """The links to the others."""

    def send(self, node_id: int, message: Clock) -> bool: ...
    def send_all(self, message: Clock) -> None: ...


class AgreedSettings:
    """One node's.  What it gives to propose, batches of one entry, must stand first in the next block, and replaces what it gave
    before and is in no block yet."""

    def __init__(self, node_id: int, machine: Machine, log_time_ms: int, nodes: Nodes, first_rules: int = RULES) -> None:
        """log_time_ms: of the newest block on the disk; first_rules: of this node's data directory."""
        self._node_id = node_id
        self._machine = machine
        self._nodes = nodes
        self.clock = LogClock(log_time_ms)
        self._first_rules = first_rules
        self._heard: dict[int, tuple[Clock, int]] = {}  # node id -> its last answer, and when that came
        self._has_told = False  # that there is something to finalize
        self._asked_ms = -ASK_MS
        self._proposed_ms = -ASK_MS

    def on_message(self, sender: int, message: Clock, now_ms: int, wall_ms: int) -> None:
        """Another node asks, or has answered."""
        if message.wall_ms == 0:
            self._nodes.send(sender, Clock(wall_ms, RULES, self._first_rules))
            return
        self._heard[sender] = message, now_ms
        self.clock.on_message(sender, message.wall_ms, now_ms)

    def introduce(self, wall_ms: int) -> None:
        """This node is new: whoever comes to lead need not ask it."""
        self._nodes.send_all(Clock(wall_ms, RULES, self._first_rules))

    def begin(self, now_ms: int, wall_ms: int, membership: Membership, *, is_first: bool = False) -> list[tuple[int, bytes]]:
        """This node begins to lead.  The log may have rested for long, and what it says of the rules is not applied yet.

        is_first: the log is empty.  Then what the founders have said of the rules counts, however long the election took."""
        if is_first:
            self._heard = {node_id: (message, now_ms) for node_id, (message, _) in self._heard.items()}
        return self._set_clock(now_ms, wall_ms, membership, may_fall=False)

    def tick(self, now_ms: int, wall_ms: int, membership: Membership) -> list[tuple[int, bytes]]:
        """This node leads, and has applied all that was before."""
        is_doubtful = self._machine.rules < RULES or self.clock.is_doubtful(now_ms, wall_ms)
        if is_doubtful and now_ms - self._asked_ms >= ASK_MS:
            self._ask(membership, now_ms)
        if now_ms - self._proposed_ms < ASK_MS:
            return []  # what was proposed may be under way
        # Versions that know no rules take a change for older than its clock when that has fallen.
        return self._set_clock(now_ms, wall_ms, membership, may_fall=self._machine.rules > 0)

    def are_rules_due(self, now_ms: int, membership: Membership) -> bool:
        """Whether the newest are to hold unasked."""
        if self._machine.rules >= RULES or self._lacking(membership, now_ms - HEARD_MS):
            return False
        others = [self._heard[each][0].first_rules for each in membership.ids if each != self._node_id]
        is_due = min([self._first_rules, *others]) >= RULES
        if not (is_due or self._has_told):
            logger.info("all members are of this version; `fastzk finalize` has its rules hold, and ends the way back")
            self._has_told = True
        return is_due

    def _ask(self, membership: Membership, now_ms: int) -> None:
        if membership.ids != (self._node_id,):
            self._asked_ms = now_ms
            self._nodes.send_all(Clock())

    def lacking(self, membership: Membership, now_ms: int, since_ms: int) -> list[int]:
        """The members that have not said since then that they know the newest rules; none once these hold.  They are asked.

        An earlier answer does not count: who gave it may have been stopped since, to go back."""
        if self._machine.rules >= RULES:
            return []
        if self._asked_ms < since_ms:
            self._ask(membership, now_ms)
        return self._lacking(membership, since_ms)

    def _lacking(self, membership: Membership, since_ms: int) -> list[int]:
        others = [each for each in membership.ids if each != self._node_id]
        unheard = (Clock(), 0)
        heard = {each: self._heard.get(each, unheard) for each in others}
        return [each for each in others if heard[each][0].rules < RULES or heard[each][1] < since_ms]

    def _set_clock(self, now_ms: int, wall_ms: int, membership: Membership, *, may_fall: bool) -> list[tuple[int, bytes]]:
        before_ms = self.clock.step(now_ms, wall_ms, self._node_id, membership.voters, may_fall)
        if before_ms is None:
            return []
        self._proposed_ms = now_ms
        step_s = (self.clock.set_stamp(now_ms) - before_ms) / 1000
        logger.info("the log's clock, from which ctime and mtime come, is set by %+.1f s", step_s)
        return [(1, make_entry(OpCode.CLOCK, before_ms.to_bytes(8, "little", signed=True)))]
