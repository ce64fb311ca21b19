"""Whether a leader's next block waits for those whom the last one has answered, and for how many.

Clients that wait for an answer write again right behind it.  A block that leaves at the commit of the last one just misses them, so
they go round in groups, each with a block and syncs of its own; one that waits a moment takes nearly all.  But clients that write
at a pace of their own, or think long, gain nothing by that, and their writes take longer.

Which they are shows when blocks wait: the former then go round together, and few of their writes come while a block is under way;
of the latter as many do as before.  So that is counted over spans of blocks, and now and then one span goes the other way.

Rule: blocks wait only where that was seen to bring the writers together, at no clear cost, or for the one span that tries it.
Rule: it is not tried unless most blocks have writes waiting behind them; and all is forgotten in a pause.
Rule: how long a block waits at most is not said here (proposing.py)."""

from __future__ import annotations

SPAN_BLOCKS = 64
# Spans until the next trial, by how often in a row the verdict was the same as before.
SPANS_BETWEEN = (0, 1, 8, 64, 256)
# Of what a span without waiting has: the writes behind a block, for equal rates, and the rate.
BEHIND_MAX, RATE_MIN = 0.75, 0.9
# With more writes going round a block's own cost matters little, and two groups keep disk and processors busy at the same time.
WRITES_MAX = 256
PAUSE_MS = 100


class Span:
    """What some blocks in a row have had."""

    def __init__(self) -> None:
        self.blocks = self.writes = self.took_ms = 0
        # The writes that have come while one was under way, and the blocks that have had some.
        self.behind = self.crowded = 0

    def rate(self) -> float:
        """Writes in a millisecond."""
        return self.writes / max(self.took_ms, 1)

    def is_as_fast(self, other: Span) -> bool:
        """Or not clearly slower."""
        return self.rate() >= RATE_MIN * other.rate()

    def is_better(self, prompt: Span) -> bool:
        """Whether this one, whose blocks have waited, speaks for it."""
        return self.is_as_fast(prompt) and self.behind / self.rate() < BEHIND_MAX * prompt.behind / prompt.rate()


class Gathering:
    """One leader's."""

    def __init__(self) -> None:
        # Writes that the next block waits for.
        self.wanted = 0
        self._last_count = self._last_ms = 0
        self._forget()

    def _forget(self) -> None:
        self._does_pay = self._is_trial = False
        self._repeats = self._spans_left = 0
        # The one under way; the last ones whose blocks have waited, and have not.
        self._span, self._waiting, self._prompt = Span(), Span(), Span()

    def _waits(self) -> bool:
        return self._does_pay != self._is_trial

    def committed(self, pending_count: int) -> None:
        """All that was proposed is committed, and so many writes have come meanwhile."""
        self._span.behind += pending_count
        self._span.crowded += pending_count > 0
        going_round = self._last_count + pending_count
        if self._waits() and going_round <= WRITES_MAX:
            self.wanted = going_round - going_round // 4  # not everybody comes back, nor with as many

    def is_enough(self, pending_count: int) -> bool:
        """Whether so many writes leave before the last block is committed: many go round, and they are nearly as many as it has."""
        return self._last_count + pending_count > WRITES_MAX and pending_count >= self._last_count - self._last_count // 4

    def proposed(self, count: int, now_ms: int) -> None:
        """A block of so many writes has left."""
        took_ms = now_ms - self._last_ms
        self._last_count, self._last_ms, self.wanted = count, now_ms, 0
        if took_ms >= PAUSE_MS:
            self._forget()
            return
        span = self._span
        span.blocks += 1
        span.writes += count
        span.took_ms += took_ms
        if span.blocks == SPAN_BLOCKS:
            self._span = Span()
            self._judge(span)

    def _judge(self, span: Span) -> None:
        if self._waits():
            self._waiting = span
        else:
            self._prompt = span
        if self._is_trial:
            does_pay = self._waiting.is_better(self._prompt)
            self._repeats = min(self._repeats + 1, len(SPANS_BETWEEN) - 1) if does_pay == self._does_pay else 0
            self._does_pay, self._is_trial, self._spans_left = does_pay, False, SPANS_BETWEEN[self._repeats]
            return
        is_due = self._spans_left == 0
        self._spans_left = max(self._spans_left - 1, 0)
        if self._does_pay:
            self._is_trial = is_due or not span.is_as_fast(self._prompt)
        else:
            self._is_trial = is_due and 2 * span.crowded > span.blocks
