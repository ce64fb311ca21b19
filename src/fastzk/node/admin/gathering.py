"""What the processes of a node tell for one four-letter word, piece by piece.

    own pieces    made when they are asked for
    the others'   read from the files that they write meanwhile (queries.py)

Rule: nobody is waited for who has said nothing for WORD_WAIT_MS_MAX; whoever is given up stands in `missing`."""

import logging
from collections.abc import Callable, Iterator, Sequence

from fastzk import limits
from fastzk.node.admin.queries import ENGINE, Answer, Pieces, Queries

# None: nothing new is there yet.
Source = Iterator[bytes | None]

logger = logging.getLogger("fastzk.worker")


class Gathering:
    """For one word.  `do` tells what this worker knows, by the names of queries.py."""

    def __init__(self, asks: Queries | None, others: Sequence[str], do: Callable[[str], Iterator[bytes]], now_ms: int) -> None:
        self._asks = asks
        self._others = others
        self._do = do
        self.now_ms = now_ms
        # Who has not answered, or not to the end.
        self.missing: list[str] = []
        # By question and who was asked.
        self._awaited: dict[tuple[int, str], None] = {}
        self._heard: dict[tuple[int, str], Pieces] = {}

    def sources(self, what: str) -> list[Source]:
        """What each worker tells, this one first."""
        return [self._do(what), *self._ask(self._others, what)]

    def engine(self, what: str) -> Source:
        """What the engine tells."""
        return next(iter(self._ask([ENGINE], what)), iter(()))

    def on_message(self, answer: Answer) -> bool:
        """Takes an answer; False when it is to another's question."""
        key = answer.number, answer.sender
        if key not in self._awaited:
            return False
        self._heard[key] = answer.pieces
        return True

    def close(self) -> None:
        """Lets go of what was heard."""
        for pieces in self._heard.values():
            pieces.close()
        self._heard.clear()
        self._awaited.clear()

    def _ask(self, names: Sequence[str], what: str) -> list[Source]:
        if self._asks is None:
            return []
        present = [name for name in names if name not in self.missing]
        number, asked = self._asks.ask(present, what)
        self.missing += [name for name in present if name not in asked]
        self._awaited |= dict.fromkeys((number, name) for name in asked)
        return [self._read(number, name, self.now_ms + limits.WORD_WAIT_MS_MAX) for name in asked]

    def _read(self, number: int, name: str, until_ms: int) -> Source:
        while True:
            pieces = self._heard.get((number, name))
            try:
                piece = pieces.take() if pieces is not None else None
            except ValueError as error:
                logger.warning("what %s tells makes no sense: %s", name, error)
                self.missing.append(name)
                return
            if piece is None and self.now_ms >= until_ms:
                self.missing.append(name)
                return
            if piece == b"":
                return
            if piece is not None:
                until_ms = self.now_ms + limits.WORD_WAIT_MS_MAX
            yield piece
