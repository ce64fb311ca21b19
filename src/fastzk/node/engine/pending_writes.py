"""Writes that are in no block yet: on the leader until they are sealed, on a follower until the end of the turn.

Rule: they may be dropped at any time; their workers keep them, and send all that are unanswered again in a new round.
Rule: what one worker has sent keeps its order; of several workers' each has its turn when more waits than a block holds."""

from __future__ import annotations

from fastzk._core.apply.blocks import first_op
from fastzk.limits import BLOCK_BYTES_MAX, PENDING_BYTES_MAX

_WORKER = slice(40, 44)  # node and number of the worker that it is of


class Pending:
    """Batches of entries, in the order in which they came."""

    def __init__(self, bytes_max: int = PENDING_BYTES_MAX) -> None:
        self._bytes_max = bytes_max
        self._batches: list[tuple[int, bytes]] = []  # (count, entries)
        self._bytes = 0
        self.count = 0  # of entries

    def __bool__(self) -> bool:
        return bool(self._batches)

    def add(self, entries: bytes, count: int, is_own: bool = False) -> bool:
        """Takes a batch; False when there is no room for it.  For a leader's own entries there is: nobody would send them again."""
        if not is_own and self._bytes + len(entries) > self._bytes_max:
            return False
        self._batches.append((count, entries))
        self._bytes += len(entries)
        self.count += count
        return True

    def take_block(self) -> list[tuple[int, bytes]]:
        """Takes what one block holds: as many of the batches that wait as fit, in order, at least one."""
        if self._bytes <= BLOCK_BYTES_MAX:
            return self.take_all()
        self._batches = self._in_turns()
        number, size = 1, len(self._batches[0][1])
        while number < len(self._batches) and size + len(self._batches[number][1]) <= BLOCK_BYTES_MAX:
            size += len(self._batches[number][1])
            number += 1
        taken, self._batches = self._batches[:number], self._batches[number:]
        self._bytes -= size
        self.count -= sum([count for count, _ in taken])
        return taken

    def take_joined(self) -> tuple[int, bytes]:
        """The same as one batch: another node is sent one message, in whatever pieces they came."""
        taken = self.take_block()
        if len(taken) == 1:
            return taken[0]
        return sum([count for count, _ in taken]), b"".join([entries for _, entries in taken])

    def _in_turns(self) -> list[tuple[int, bytes]]:
        """The first batch of each worker, then the second of each..."""
        counts: dict[bytes, int] = {}
        turns: list[int] = []
        for _, entries in self._batches:
            worker = entries[_WORKER]
            turns.append(counts.setdefault(worker, 0))
            counts[worker] += 1
        return [self._batches[place] for place in sorted(range(len(turns)), key=turns.__getitem__)]

    def put_back(self, taken: list[tuple[int, bytes]]) -> None:
        """Gives back what could not be proposed; it is first in line again."""
        self._batches[:0] = taken
        self._bytes += sum(len(entries) for _, entries in taken)
        self.count += sum(count for count, _ in taken)

    def drop(self, op: int) -> None:
        """Drops what the leader itself added of an operation, each a batch of its own."""
        kept = [batch for batch in self._batches if batch[0] > 1 or first_op(batch[1]) != op]
        self.take_all()
        self.put_back(kept)

    def take_all(self) -> list[tuple[int, bytes]]:
        """Takes everything."""
        taken, self._batches, self._bytes, self.count = self._batches, [], 0, 0
        return taken
