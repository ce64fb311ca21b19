"""How often a node has looked for a leader and found one, and for how long: from looks at how it stands, several in a second.

Rule: an election that begins and ends between two looks is known by its epoch, and took no time."""

import logging

logger = logging.getLogger("fastzk.engine")


class ElectionCounts:
    """Those of one engine, since it began."""

    def __init__(self) -> None:
        self.searches = 0
        self.elections = 0
        self.elections_ms = 0
        # The leader that is known or was last, its epoch, and since when none is; 0: one is.
        self._leader_id = 0
        self._epoch = 0
        self._alone_since_ms = 0

    def look(self, leader_id: int | None, epoch: int, now_ms: int, *, is_own: bool = False) -> None:
        """How the node stands now.  is_own: it leads itself, and has said so."""
        if not leader_id:
            if not self._alone_since_ms:
                self.searches += 1
                self._alone_since_ms = now_ms
        elif epoch != self._epoch:
            if not is_own:
                instead = f" instead of node {self._leader_id}" if self._leader_id not in (0, leader_id) else ""
                logger.info("node %d leads%s, epoch %#x; this node follows it", leader_id, instead, epoch)
            self._leader_id, self._epoch = leader_id, epoch
            self.elections += 1
            self.elections_ms += now_ms - self._alone_since_ms if self._alone_since_ms else 0
            self._alone_since_ms = 0
        else:
            self._alone_since_ms = 0  # it was heard again
