"""Whether an upgrade is open, as far as one node knows: from looks at the rules that hold (node/engine/agreed_settings.py).

Rule: older rules alone do not say so.  A new ensemble goes by them until its first leader has settled them, and so does a node
with a new directory until it has caught up.  Such a node believes it once it has served by them for SETTLE_MS."""

from fastzk._core.apply.machine import RULES
from fastzk.storage.data_directory import first_rules, may_hold_stamps
from fastzk.storage.disk import Disk

SETTLE_MS = 10_000  # well above the seconds that a new ensemble takes on a busy machine


def is_upgraded(disk: Disk, path: str, node_id: int, uid: int) -> bool:
    """Whether a former version made this data directory, and may still open it."""
    return first_rules(disk, path, node_id, uid) < RULES and not may_hold_stamps(disk, path)


class Upgrade:
    """One engine's view of it."""

    def __init__(self, *, is_open: bool) -> None:
        """is_open: what its data directory says."""
        self.is_open = is_open
        self.is_ended = False  # or there was none; while neither holds the node does not know
        self._serving_since_ms: int | None = None

    def look(self, rules: int, now_ms: int, *, is_serving: bool) -> bool:
        """These rules hold now.  Whether that is news."""
        before = self.is_open, self.is_ended
        self.is_ended = rules >= RULES
        if self.is_ended:
            self.is_open = False
        elif not is_serving:
            self._serving_since_ms = None
        elif self._serving_since_ms is None:
            self._serving_since_ms = now_ms
        elif now_ms - self._serving_since_ms >= SETTLE_MS:
            self.is_open = True
        return (self.is_open, self.is_ended) != before
