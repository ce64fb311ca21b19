"""How far a disk must be by now: as far as an index was LATE_MS ago."""

from collections import deque

LATE_MS = 5000


class DueIndex:
    """Follows one index."""

    def __init__(self) -> None:
        # When it was looked at, and what it was; the first is the last of those that are LATE_MS old.
        self._looks: deque[tuple[int, int]] = deque([(0, 0)])

    def look(self, index: int, now_ms: int) -> int:
        """Gives what it was then; 0 if it has fallen since, as the end of a log does that is cut."""
        if index < self._looks[-1][1]:
            self._looks = deque([(0, 0)])
        self._looks.append((now_ms, index))
        while self._looks[1][0] <= now_ms - LATE_MS:
            self._looks.popleft()
        return self._looks[0][1]
