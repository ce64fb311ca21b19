"""The sessions' time, which only the leader keeps: who was heard of, and whose time is over.

Rule: it begins anew with each epoch this node leads, when the entry that opens it is applied (state/expiry.py says why).
Rule: a node that stops answering, or is removed, may go on serving for a while, and its clients take each answer for a sign that
their sessions live.  So all sessions count as heard of until that while is over.
Rule: no more ephemerals go in a tick than one entry deletes, so that others' writes go between.
Rule: session time is monotonic, but a stretch in which this process did not run counts as SESSION_STEP_MS_MAX at most: a leader
that was stopped did not hear its clients."""

from __future__ import annotations

import logging
from array import array
from collections.abc import Iterable

from fastzk import limits
from fastzk._core.apply.machine import Machine
from fastzk.limits import SESSION_STEP_MS_MAX
from fastzk.state.expiry import ExpiryTable

logger = logging.getLogger("fastzk.engine")


class SessionClock:
    """The expiry table of an engine, and the clock that it goes by."""

    def __init__(self, tick_time_ms: int, now_ms: int, leaderless_ms: int = limits.LEADERLESS_MS_MIN, leave_ticks: int = 0) -> None:
        """leaderless_ms: for how long a node serves without a leader, and TOUCH_GRACE_MS more.  leave_ticks: for how long a leader
        leads a removed one at most."""
        self.table = ExpiryTable(tick_time_ms // 4, limits.TOUCH_GRACE_MS)
        # Those whose end, or the next step of it, is to be proposed, with their attachments; in the order in which that was due.
        self._over: dict[int, int] = {}
        # The epoch that the table was begun in; it counts only in this one.
        self._epoch = -1
        self._now_ms = now_ms
        self.session_ms = 0
        # The nodes that do not answer; and for how long one may serve once that is seen.  A former leader may lead on at first.
        self._missed: set[int] = set()
        self._unheard_ms = leaderless_ms + (limits.ELECTION_TICKS - limits.SILENT_TICKS) * limits.TICK_MS
        self._in_touch: set[int] = set()
        # Until when another leader may lead a removed node, which the next one does not.
        self._leave_ms = leave_ticks * limits.TICK_MS
        self._led_ms = -self._unheard_ms

    def advance(self, now_ms: int) -> None:
        """The clock shows now_ms."""
        self.session_ms += min(now_ms - self._now_ms, SESSION_STEP_MS_MAX)
        self._now_ms = now_ms

    def is_kept_in(self, epoch: int) -> bool:
        """Whether this node keeps the sessions' time in that epoch."""
        return self._epoch == epoch

    def end(self) -> None:
        """This node no longer leads."""
        self._epoch = -1

    def applied(self, epoch: int, changes: Iterable[tuple[str, int, int, int]], batch_epoch: int, machine: Machine) -> None:
        """The leader of `epoch` has applied a batch of `batch_epoch`, with these changes of sessions."""
        if self._epoch == epoch:
            for kind, session_id, attach_zxid, timeout_ms in changes:
                self._over.pop(session_id, None)
                if kind == "closed":
                    self.table.remove(session_id)
                else:
                    self.table.put(session_id, attach_zxid, timeout_ms, self.session_ms)
                if kind == "ending":
                    self._over[session_id] = attach_zxid
        elif batch_epoch == epoch:
            self._over.clear()
            self._missed.clear()
            self.table.begin(machine.sessions(), self.session_ms)
            self.table.lose(min(self.session_ms, self._led_ms) + self._unheard_ms)
            self._epoch = epoch

    def touch(self, session_ids: bytes) -> None:
        """These sessions (u64 ids) were heard of just now; none: who would have told of some has died."""
        if session_ids:
            self.table.touch(array("Q", session_ids), self.session_ms)
        else:
            self.lose()

    def lose(self) -> None:
        """What a process or a node has heard of until now may never have been told."""
        self.table.lose(self.session_ms)

    def miss(self, node_ids: set[int], is_one_silent: bool = False) -> None:
        """These nodes have not answered for SILENT_TICKS.  is_one_silent: one has just ceased to say anything at all, and counts
        its time from that, though it may have been deaf before."""
        if is_one_silent or not node_ids <= self._missed:
            self.table.lose(self.session_ms + self._unheard_ms)
        self._missed = node_ids

    def keep_in_touch(self, node_ids: set[int]) -> None:
        """These are the members, and the removed nodes that this one still leads.  Who is no longer among them may not know it,
        and nobody misses its answers.  A follower minds that, too: it may lead before that node has stopped serving."""
        if not self._in_touch <= node_ids:
            self.table.lose(self.session_ms + self._unheard_ms)
            self._led_ms = self.session_ms + self._leave_ms
        self._in_touch = node_ids

    def due(self, machine: Machine) -> list[tuple[int, int]]:
        """(session_id, attach_zxid) of those to end now, because their time is over or their end has begun."""
        expired = self.table.due(self.session_ms)
        if expired:
            logger.info("%d session(s) expire, the first of them %#x", len(expired), expired[0][0])
        for session_id, attach_zxid in expired:
            self._over.setdefault(session_id, attach_zxid)
        chosen: list[tuple[int, int]] = []
        count = 0
        for session_id, attach_zxid in self._over.items():
            count += 1 + machine.ephemerals_of(session_id)
            if chosen and count > machine.session_piece:
                break
            chosen.append((session_id, attach_zxid))
        for session_id, _ in chosen:
            del self._over[session_id]
        return chosen
