"""Memory that is needed no more, given back to the system: what deletes have left in the arena, between znodes and above them, and
what messages have left in the process's own heap.

Rule: the arena's writer does it, between two writes, some milliseconds at a time: nothing is allocated there meanwhile."""

import logging
import os
lazy from collections.abc import Buffer

from fastzk._core.memory.allocator import take_empty
from fastzk._core.memory.arena import Arena
from fastzk.storage._pages import give_back, trim_heap

PAGE = 4096
# Of what is above the heap, at a time.
PIECE = 16 << 20

logger = logging.getLogger("fastzk.engine")


class EmptyPages:
    """Those of one arena."""

    def __init__(self, region: Buffer, arena: Arena) -> None:
        self._region = region
        self._arena = arena
        # Up to here the heap was seen to reach, and has memory.
        self._top = arena.used
        # What was applied when nothing was found: until there is more, nobody need look.
        self._looked_index = -1
        self._is_trimmed = False
        # The kernel does not do it.
        self.is_refused = False

    def tend(self, ready: int = 0) -> None:
        """Gives something back, if there is something; the arena's writer calls it now and then.

        ready: up to here memory is about to be used."""
        arena = self._arena
        wanted = max(arena.used, ready)
        self._top = max(self._top, wanted)
        if arena.applied_index == self._looked_index:
            if not self._is_trimmed:
                self._is_trimmed = True
                trim_heap()  # of what messages and blocks have left, now that there are no more for a while
            return
        if self.is_refused or arena.is_pinned:
            return
        self._is_trimmed = False
        ranges = take_empty(arena)
        for begin, end in ranges or ():
            self._give_back(begin, end)
        first, last = -(-wanted // PAGE) * PAGE, -(-self._top // PAGE) * PAGE
        if first < last:
            self._top = max(first, last - PIECE)
            self._give_back(self._top, last)
        elif ranges is None and not ready:
            self._looked_index = arena.applied_index

    def _give_back(self, begin: int, end: int) -> None:
        error = give_back(self._region, begin, end)
        if error:
            self.is_refused = True
            logger.warning("the system does not take the tree's free memory back: %s", os.strerror(error))
