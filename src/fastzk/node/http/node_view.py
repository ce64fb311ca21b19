"""What the process of the admin port sees of its node.

    page of counters, arena   looked at whenever somebody asks: that costs the other processes nothing
    worker1, worker2 ...      asked whether they serve, at most every FRESH_S
    all of them               asked for lists, as a worker asks them for a four-letter word (admin/gathering.py)

Rules: it waits for nobody longer than a word does.  HTTP_LISTS_MAX lists are made at a time, each after a pause, so that what
workers do for them is a small part of their time, however often somebody asks."""

import asyncio
import contextlib
import json
import os
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from dataclasses import replace
from itertools import chain

from fastzk._core.memory.arena import Arena
from fastzk.config import NodeConfig
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.four_letter_lists import Texts
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.gathering import Gathering
from fastzk.node.admin.node_status import NodeStatus, monotonic_ms
from fastzk.node.admin.processes import Usage, usages
from fastzk.node.admin.queries import SERVING, Answer, Queries
from fastzk.node.admin.zk_config_text import config_lines, first_members_text
from fastzk.node.engine.worker_links import MODES

FRESH_S = 0.2
HTTP_LISTS_MAX = 2
PAUSE_S = 0.1
# How soon to look again whether another process has written more.
POLL_S = 0.002
# How often the engine is looked at.
LOOK_S = 1.0


class NodeView:
    """One node, from inside.  Raises OSError when its socket cannot be made."""

    def __init__(self, config: NodeConfig, arena: Arena, *, stats_fd: int, run_fd: int) -> None:
        self.node_id = config.node_id
        self.data_dir = str(config.data_dir)  # as the engine names it: what is above a relative one may be renamed
        self._stats = StatsPage(stats_fd)
        self._status = NodeStatus(
            arena,
            self._stats,
            data_dir=self.data_dir,
            conf=config_lines(config),
            voter_count=len(config.voters),
            first_members=first_members_text(config),
        )
        self._asks = Queries(run_fd, "admin")
        self._workers = [f"worker{place + 1}" for place in range(config.workers)]
        self._gatherings: list[Gathering] = []
        self._lists = asyncio.Semaphore(HTTP_LISTS_MAX)
        # When workers were asked last, and what each has said: whether it serves, and whether only those who read.
        self.looked_s = -FRESH_S
        self._said: list[tuple[bool, bool]] = []
        # What the node's processes had taken then.
        self.usages: dict[str, Usage] = {}
        self._asking = asyncio.Lock()
        # The engine's ticks at the last look, and for how many seconds they have been the same, as far as this process ran.
        self._ticks = 0
        self.still_s = 0

    async def watch(self) -> None:
        """Hears what other processes answer, and looks at the engine, for ever."""
        asyncio.get_running_loop().add_reader(self._asks, self._hear)
        while True:
            ticks = self._stats.engine_ticks()
            self.still_s = self.still_s + 1 if ticks == self._ticks != 0 else 0
            self._ticks = ticks
            await asyncio.sleep(LOOK_S)

    async def facts(self, word: bytes = b"mntr") -> NodeFacts:
        """What the node is like now, with what the answer to a word would tell."""
        async with self._asking:
            if time.monotonic() - self.looked_s >= FRESH_S:
                self._said = await self._ask_workers()
                self.usages = usages(os.getppid())
                self.looked_s = time.monotonic()
        mode = MODES.get(self._stats.engine()["role"], "looking")
        is_serving, is_read_only = (any(said) for said in zip(*self._said, strict=True)) if self._said else (False, False)
        facts = self._status.facts(word, mode, is_serving=is_serving, is_read_only=is_read_only)
        descriptors = max((usage.descriptors for usage in self.usages.values()), default=facts.open_descriptors)
        return replace(facts, open_descriptors=descriptors)

    async def _ask_workers(self) -> list[tuple[bool, bool]]:
        said = []
        with self._gathering() as gathered:
            for text in chain(*gathered.sources(SERVING)):
                if text is None:
                    await asyncio.sleep(POLL_S)
                    gathered.now_ms = monotonic_ms()
                else:
                    said.append(json.loads(text)[:2])
        return said

    @property
    def answering_count(self) -> int:
        """Workers that have said something when they were asked last."""
        return len(self._said)

    @contextlib.asynccontextmanager
    async def asking(self) -> AsyncIterator[Gathering]:
        """For a list."""
        async with self._lists:
            await asyncio.sleep(PAUSE_S)
            with self._gathering() as gathered:
                yield gathered

    async def steps(self, texts: Texts, gathered: Gathering) -> AsyncGenerator[bytes]:
        """Has a text made, and gives its pieces."""
        for text in texts:
            if text:
                yield text
            await asyncio.sleep(POLL_S if text is None else 0)
            gathered.now_ms = monotonic_ms()

    @contextlib.contextmanager
    def _gathering(self) -> Iterator[Gathering]:
        gathered = Gathering(self._asks, self._workers, lambda what: iter(()), monotonic_ms())
        self._gatherings.append(gathered)
        try:
            yield gathered
        finally:
            self._gatherings.remove(gathered)
            gathered.close()

    def _hear(self) -> None:
        for message in self._asks.take():
            if isinstance(message, Answer) and not any(each.on_message(message) for each in self._gatherings):
                message.pieces.close()  # it comes too late
