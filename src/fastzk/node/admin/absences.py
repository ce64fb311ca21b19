"""Tells the log of a member that has fallen silent, and when it is back: one that hangs closes no connection.

Rule: looks are counted, not seconds: a node that has stood still itself blames nobody.
Rule: who was never heard is not missed here: that it cannot be reached is told by who calls it (transport/dialer.py)."""

import logging
from collections.abc import Collection

SILENT_LOOKS = 15  # three seconds behind the two for which a node counts as heard: a usual restart is over by then

logger = logging.getLogger("fastzk.engine")


class Absences:
    """Those that one engine has seen."""

    def __init__(self) -> None:
        self._silent_looks: dict[int, int] = {}  # in a row, of each member that was heard once

    def look(self, members: Collection[int], heard: Collection[int]) -> None:
        """Who the members are now, and who was heard of late."""
        before, self._silent_looks = self._silent_looks, {}
        for node_id in members:
            if node_id in heard:
                self._silent_looks[node_id] = 0
                if before.get(node_id, 0) >= SILENT_LOOKS:
                    logger.info("node %d is heard again", node_id)
            elif node_id in before:
                self._silent_looks[node_id] = before[node_id] + 1
                if self._silent_looks[node_id] == SILENT_LOOKS:
                    logger.warning("node %d has not been heard for seconds: has it ended, does it hang, or is it cut off?", node_id)
