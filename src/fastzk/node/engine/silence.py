"""Whom a leader does not hear, though they may hear it: it tells them, since nobody knows then that their clients live.

Rule: it tells at once, not with the next word that is due: who falls deaf meanwhile would never know."""

from __future__ import annotations

from collections.abc import Iterable

from fastzk.limits import SILENT_TICKS, TICK_MS


class Silence:
    """One node's knowledge of when the others spoke last."""

    def __init__(self) -> None:
        self._heard: dict[int, int] = {}  # in ticks
        # For how many milliseconds each of those was silent that have been told so.
        self.told: dict[int, int] = {}

    def heard(self, sender: int, now: int) -> bool:
        """Another node has spoken.  True when it was told that it is not heard, and is to be told better."""
        self._heard[sender] = now
        return bool(self.told) and self.told.pop(sender, 0) > 0

    def look(self, others: Iterable[int], now: int) -> bool:
        """Looks who is silent now; who never spoke begins now.  True when somebody is who was not before."""
        before = self.told
        ticks = {each: now - self._heard.setdefault(each, now) for each in others}
        self.told = {each: count * TICK_MS for each, count in ticks.items() if count > SILENT_TICKS}
        return not self.told.keys() <= before.keys()
