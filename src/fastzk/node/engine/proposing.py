"""A leader's next blocks: the writes that are in none yet, and how blocks are made of them.

    workers' and other nodes' writes, its own entries -> pending -> block, sealed -> Peer.propose

Rule: while a block is on its way the next one gathers more: a block costs all nodes nearly the same, however many writes it holds.
Where that pays it goes on behind the commit (gathering.py).  It does so for a moment only, since other nodes may be far away, and
who is waited for may not come; and not once it is large.
Rule: nothing is proposed while what makes this node lead is not on its disk yet."""

from __future__ import annotations

from fastzk._core.apply.blocks import Entry, first_op, seal, take_reconfigs
from fastzk.defs import OpCode
from fastzk.limits import GATHER_MS
from fastzk.node.engine.gathering import Gathering
from fastzk.node.engine.pending_writes import Pending
from fastzk.node.engine.ports import Tells
from fastzk.raft.peer import Busy, EpochFull, NotLeader, Peer
from fastzk.state.log_clock import LogClock
from fastzk.storage.log import LogWriter

_CLOCK = OpCode.CLOCK


class Proposing:
    """One node's; on a follower only `pending` is of use."""

    def __init__(self, peer: Peer, writer: LogWriter, clock: LogClock, tells: Tells, pending_bytes_max: int, now_ms: int) -> None:
        self._peer = peer
        self._writer = writer
        self._clock = clock
        self._tells = tells
        self.pending = Pending(pending_bytes_max)  # on a follower they leave at the end of the turn
        self.is_held = False  # what makes this node lead is not on its disk yet
        self._gathering = Gathering()
        self._has_waited = False  # the next block, for writers
        self._now_ms, self._wall_ms, self._gathers_until_ms = now_ms, 0, 0

    def advance(self, now_ms: int, wall_ms: int) -> None:
        """The clocks show these times."""
        self._now_ms, self._wall_ms = now_ms, wall_ms

    def may_propose(self) -> bool:
        """Whether the next block is to be made now."""
        if self.is_held or self._writer.is_full():
            return False
        if self._now_ms >= self._gathers_until_ms:
            return True
        return not self._is_short() if self._peer.is_settled() else self._gathering.is_enough(self.pending.count)

    def _is_short(self) -> bool:
        return self.pending.count < self._gathering.wanted

    def on_commit(self) -> bool:
        """More is committed.  Gives whether the next block is to be made now."""
        if self._peer.is_settled():
            self._gathering.committed(self.pending.count)
            if self._is_short():
                self._gathers_until_ms = self._now_ms + GATHER_MS
                self._has_waited = True
        return self.pending.count > 0 and self.may_propose()

    def is_gathering(self) -> bool:
        """Whether the workers may go on collecting writes, since no block could be made of them now, however many they are."""
        return self._peer.is_leading() and not self.may_propose() and not self._is_short()

    def due_ms(self) -> int:
        """When the gathering ends; 0: there is none, or something else will end it."""
        is_due = self.pending.count > 0 if self._is_short() else self.is_gathering()
        return self._gathers_until_ms if is_due and self._now_ms < self._gathers_until_ms else 0

    def propose(self) -> tuple[bool, list[Entry]]:
        """Makes a block of what waits, or of a part.  Gives whether it could, and the requests for other members, which are logged
        with their answer, when there is one."""
        taken = self.pending.take_block()
        entries, count, reconfigs = [], 0, []
        for batch_count, batch in taken:
            rest, rest_count, found = take_reconfigs(batch, batch_count)
            reconfigs += found
            if rest_count:
                entries.append(rest)
                count += rest_count
        try:
            if count:
                self.propose_block(entries, count)
        except Busy:
            self.pending.put_back(taken)
            return False, []
        except (NotLeader, EpochFull):  # fmt: skip
            self.pending.take_all()
            return False, []
        return True, reconfigs

    def propose_block(self, entries: list[bytes], count: int) -> None:
        """Proposes these before all that waits.  Raises Busy, NotLeader, EpochFull."""
        block = self.seal(entries, count)
        self._peer.propose(count, block)
        self._gathers_until_ms = self._now_ms + GATHER_MS
        self._gathering.proposed(count, self._now_ms)
        self._tells.proposed(len(block), self._has_waited)
        self._has_waited = False

    def seal(self, entries: list[bytes], count: int, kind: int = 0) -> bytes:
        """The next block.  Raises NotLeader."""
        if self.is_held:
            raise NotLeader("what makes this node lead is not on its disk yet")
        peer = self._peer
        time_ms = self._clock.stamp(self._now_ms, self._wall_ms, first_op(entries[0]) == _CLOCK)
        return seal(entries, count, peer.next_index, peer.next_zxid, time_ms, self._writer.queued_end.last_checksum, kind)

    # --- a leader's own entries (leader_duties.py)

    def add(self, entries: bytes, count: int) -> None:
        """Takes them for one of the next blocks."""
        self.pending.add(entries, count, is_own=True)

    def drop(self, op: int) -> None:
        """Takes those of an operation back, as far as they are in no block."""
        self.pending.drop(op)

    @property
    def is_idle(self) -> bool:
        """Whether all that was added is in the log."""
        return not self.pending
