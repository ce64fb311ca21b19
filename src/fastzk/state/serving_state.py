"""Whether a node may serve its clients: not after it has been out of date, for all it knows, for longer than a bound.

It begins to serve when it has applied an entry of the epoch it is in, and all that was committed when it heard of that first: who
comes without a disk, or was cut off, gets the epoch's first entries long before the last ones.  It goes on through an election.  It
ends when

    alone    for `bound_ms` and TOUCH_GRACE_MS no leader has spoken to it, or one that does not hear it, and says so; or it has
             known of something committed and got nothing
    late     it has heard of a commit STALE_MS_MAX ago, and has not applied it: what it would serve is older than that
    unsure   it did not run for longer than the bound, and has heard nobody since: what it takes for the present is the past

Its clients must then look for another node.
Rule: time is the caller's monotonic milliseconds."""

from __future__ import annotations

from fastzk.limits import STALE_MS_MAX, TOUCH_GRACE_MS

# Of the commits that are heard of in so long a time the first is remembered: none is taken for younger than it is.
MARK_MS = 250
MARKS_MAX = 1000
# What was in the sockets when a node wakes is heard first, and is as old as its sleep.
ECHO_MS = 100


class ServingState:
    """How one node stands to the ensemble."""

    def __init__(self, bound_ms: int, now_ms: int) -> None:
        self._bound_ms = bound_ms
        # When its leader spoke last; and the same of one that heard it, while it was not stuck.
        self._led_ms = self._current_ms = now_ms
        # Highest committed index that anyone has named.
        self.heard_committed_index = 0
        # (index, from when on commits behind it were heard of), as far as they are not applied, oldest first; and when the next is
        # to be remembered.
        self._marks: list[tuple[int, int]] = []
        self._next_mark_ms = 0
        # What was applied last, and when that moved or was all there is.
        self._applied_index = 0
        self._progress_ms = now_ms
        self._updated_ms = now_ms
        # From when on a word of the ensemble counts; 0: it is sure of itself.
        self._woken_ms = 0
        # For how long it did not run the last time, and when that ended; 0: it always has.
        self.stood_ms = self.resumed_ms = 0
        self.is_serving = False
        # What it must have applied before it serves; 0 while it does, and until it hears of something committed.
        self._wanted_index = 0
        # Its leader does not hear it, nor what it tells of its clients: their sessions are about to end.
        self.is_unheard = False
        # It knows of something committed, and has got nothing for too long.
        self.is_stuck = False
        # It has been without a leader, or stuck, for too long.
        self.is_alone = False
        # What it has applied is too old.
        self.is_late = False

    def on_committed(self, index: int, now_ms: int) -> None:
        """A leader has named its committed index."""
        if self._woken_ms:
            self.on_message(now_ms)
        if not self.is_serving and not self._wanted_index:
            self._wanted_index = index
        if index > self.heard_committed_index:
            if not self._marks or (now_ms >= self._next_mark_ms and len(self._marks) < MARKS_MAX):
                self._next_mark_ms = now_ms + MARK_MS
                self._marks.append((self.heard_committed_index, now_ms))
            self.heard_committed_index = index

    def on_leader(self, now_ms: int) -> None:
        """The leader has spoken, or this node leads."""
        self._led_ms = now_ms

    def on_message(self, now_ms: int) -> None:
        """The ensemble was heard: by a follower its leader, by a leader another node."""
        if now_ms >= self._woken_ms:
            self._woken_ms = 0

    def hear_silence(self, silent_ms: int, now_ms: int) -> None:
        """The leader says for how long it has not heard this node; 0: it hears it."""
        self.is_unheard = silent_ms > 0
        if self.is_unheard:
            self._current_ms = min(self._current_ms, now_ms - silent_ms)

    def age_ms(self, now_ms: int) -> int:
        """How long ago it heard of the first commit that it has not applied; 0: it has all."""
        return now_ms - self._marks[0][1] if self._marks else 0

    def update(self, now_ms: int, has_leader: bool, applied_index: int, is_epoch_applied: bool) -> None:
        """Looks at how things are now."""
        if applied_index != self._applied_index or applied_index >= self.heard_committed_index:
            self._applied_index, self._progress_ms = applied_index, now_ms
        while len(self._marks) > 1 and self._marks[1][0] <= applied_index:
            self._marks.pop(0)
        if self._marks and applied_index >= self.heard_committed_index:
            self._marks.clear()
        if now_ms - self._updated_ms > self._bound_ms:
            self._woken_ms = now_ms + ECHO_MS
            self.stood_ms, self.resumed_ms = now_ms - self._updated_ms, now_ms
        self._updated_ms = now_ms
        self.is_stuck = now_ms - self._progress_ms > self._bound_ms
        if has_leader and not self.is_unheard and not self.is_stuck and not self._woken_ms:
            self._current_ms = self._led_ms
        # A living leader has counted the sessions' time since then, and waits so much longer for the news of who was heard.
        self.is_alone = now_ms - self._current_ms > self._bound_ms + TOUCH_GRACE_MS
        # Who was late is not served for a moment and then sent away again.
        self.is_late = self.age_ms(now_ms) > (self._bound_ms if self.is_late else STALE_MS_MAX)
        if self.is_alone or self.is_late:
            self.is_serving = False
        elif has_leader and is_epoch_applied and applied_index >= self._wanted_index:
            self.is_serving, self._wanted_index = True, 0
