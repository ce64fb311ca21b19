"""Where a worker answers four-letter words: at once where it can, else while it gathers what the node's other processes know.

    word -> offered? -> needs nothing of others: answered now
                     -> a list: its text is made in steps (four_letter_lists.py), and sent as it comes

It answers the questions of other workers, too, likewise in steps.  Rules: one step in each turn of the worker, however many ask,
so that clients wait for none of this.  Who does not read what it has asked for gets no more, and is closed after a while, as one
that says nothing.  An answer that lacks what somebody knows says so.  A slot whose connection has gone may have another one
meanwhile: what it did not ask is not told to it."""

import logging
from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from fastzk.node.admin import four_letter_words
from fastzk.node.admin.four_letter_lists import Texts, missing_text
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.gathering import Gathering
from fastzk.node.admin.queries import Answer, Queries, Question
from fastzk.node.worker.listing import answer_word

logger = logging.getLogger("fastzk.worker")

# Lists that are made at the same time; others wait.  Each may take some memory in every process of the node.
LISTS_MAX = 4
# Unsent bytes of a list beyond which its text is not gone on with.
UNSENT_MAX = 256 << 10
# How soon to look again whether another process has written more, or a client has read.
LOOK_MS = 5


class Server(Protocol):
    """What the desk needs of the compiled Server."""

    def words(self) -> list[tuple[int, bytes]]: ...
    def answer_word(self, slot: int, text: bytes) -> None: ...
    def life(self, slot: int) -> int: ...


@dataclass(eq=False, repr=False)
class _List:
    """A word whose answer is being made."""

    slot: int
    life: int  # of the connection: another one may have its slot by now
    word: bytes
    gathering: Gathering | None = None  # None until it is begun
    texts: Texts = field(default_factory=lambda: iter(()))


class Dispatcher:
    """The words of one worker.  `do` tells what this worker knows, or does what is asked, by the names of queries.py; `tell` sends
    a piece of an answer, and gives what waits to be sent."""

    def __init__(
        self,
        server: Server,
        asks: Queries | None,
        others: Sequence[str],
        offered: Collection[str],
        facts: Callable[[bytes], NodeFacts],
        do: Callable[[str], Iterator[bytes]],
        tell: Callable[[Any, int, bytes, bool], int] = answer_word,
    ) -> None:
        self._server = server
        self._asks = asks
        self._others = list(others)
        self._offered = {word.encode() for word in offered}
        self._facts = facts
        self._do = do
        self._tell = tell
        self._lists: deque[_List] = deque()
        self._answering: deque[Iterator[None]] = deque()
        # The last step had something to do, so the next one is due at once.
        self._is_busy = False

    def take(self, now_ms: int) -> None:
        """Answers the words that have come, or begins to gather for them."""
        for slot, word in self._server.words():
            is_offered = word in self._offered
            text = four_letter_words.answer(word, self._facts(word)) if is_offered else four_letter_words.refusal(word)
            if text is None:
                self._lists.append(_List(slot, self._server.life(slot), word))
            else:
                self._end(slot, text)
        self.expire(now_ms)

    def on_message(self, now_ms: int) -> None:
        """Takes what other processes ask and answer."""
        if self._asks is None:
            return
        for message in self._asks.take():
            match message:
                case Question():
                    self._answering.append(self._asks.answer(message, self._do(message.what)))
                case Answer() if not any(each.gathering is not None and each.gathering.on_message(message) for each in self._lists):
                    message.pieces.close()  # it comes too late
        self.expire(now_ms)

    def expire(self, now_ms: int) -> None:
        """Goes one step on with one of those that can."""
        self._is_busy = self._answer_on() or self._list_on(now_ms)

    @property
    def is_waiting(self) -> bool:
        """True while there is anything to go on with."""
        return bool(self._lists or self._answering)

    def wait_ms(self, now_ms: int, longest_ms: int) -> int:
        """How long the worker may sleep, at most `longest_ms`."""
        if self._is_busy and self.is_waiting:
            return 0
        return min(longest_ms, LOOK_MS) if self.is_waiting else longest_ms

    def _answer_on(self) -> bool:
        if not self._answering:
            return False
        answering = self._answering.popleft()
        if next(answering, self) is not self:
            self._answering.append(answering)
        return True

    def _list_on(self, now_ms: int) -> bool:
        for _ in range(min(LISTS_MAX, len(self._lists))):
            each = self._lists.popleft()
            try:
                is_busy = self._step(each, now_ms)
            except _OverError:
                if each.gathering is not None:
                    each.gathering.close()
                return True
            self._lists.insert(min(LISTS_MAX - 1, len(self._lists)), each)
            if is_busy:
                return True
        return False

    def _step(self, each: _List, now_ms: int) -> bool:
        """Goes on with a list; False when it has to wait.  Raises _OverError."""
        if self._say(each, b"") > UNSENT_MAX:
            return False
        if each.gathering is None:
            each.gathering = Gathering(self._asks, self._others, self._do, now_ms)
            each.texts = four_letter_words.listing(each.word, self._facts(each.word), each.gathering)
        each.gathering.now_ms = now_ms
        try:
            text = next(each.texts)
        except StopIteration:
            self._say(each, missing_text(each.gathering.missing), is_last=True)
            raise _OverError from None
        if text:
            self._say(each, text)
        return text is not None

    def _say(self, each: _List, text: bytes, *, is_last: bool = False) -> int:
        try:
            if self._server.life(each.slot) == each.life:
                return self._tell(self._server, each.slot, text, is_last)
        except ValueError:
            pass
        logger.debug("slot %d no longer waits for the answer to its word", each.slot)
        raise _OverError

    def _end(self, slot: int, text: bytes) -> None:
        try:
            self._server.answer_word(slot, text)
        except ValueError:  # who asked has hung up
            logger.debug("slot %d no longer waits for the answer to its word", slot)


class _OverError(Exception):
    """The list has been told, or nobody waits for it any more."""
