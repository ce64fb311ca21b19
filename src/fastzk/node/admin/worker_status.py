"""What a worker can tell of its node and of its own connections, for the four-letter words and for other workers that ask.

Rule: it only looks.  It is made of what the process has anyway: what all see (node_status.py), and the Server's own lists."""

import json
import time
from collections.abc import Callable, Iterator
from dataclasses import replace

from fastzk.defs import NOT_SERVING_KEY
from fastzk.node.admin import queries
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.node_status import NodeStatus, monotonic_ms
from fastzk.node.admin.not_serving import ENGINE_STILL, why_not_serving
from fastzk.node.engine.worker_links import MODES
from fastzk.node.worker.listing import connections_listed, paths_packed, watches_packed
from fastzk.node.worker.serve import Server


class WorkerStatus:
    """The facts of one worker.  `role` gives the node's role, as the engine has told last."""

    def __init__(
        self,
        server: Server,
        node: NodeStatus,
        *,
        role: Callable[[], int],
        is_read_only: Callable[[], bool],
        is_engine_still: Callable[[], bool],
    ) -> None:
        self._server = server
        self._node = node
        self._role = role
        self._is_read_only = is_read_only
        self._is_engine_still = is_engine_still

    def facts(self, word: bytes) -> NodeFacts:
        """What the node is like now, as far as the answer to a word tells it."""
        mode = MODES.get(self._role(), "looking")
        facts = self._node.facts(word, mode, is_serving=self._server.is_serving, is_read_only=self._is_read_only())
        if word != b"envi" or facts.is_serving:
            return facts
        reason = ENGINE_STILL if self._is_engine_still() else why_not_serving(facts)
        # What srvr answers then must stay ZooKeeper's one line, which tools look for.
        return replace(facts, environment={**facts.environment, NOT_SERVING_KEY: reason})

    def do(self, what: str) -> Iterator[bytes]:
        """Tells, or does, what another worker or a word asks for (queries.py), piece by piece; nothing for others."""
        match what:
            case queries.SERVING:
                yield json.dumps([self._server.is_serving, self._is_read_only(), self._server.handled_zxid]).encode()
            case queries.CONNECTIONS:
                yield from self._connections()
            case queries.WATCH_COUNTS:
                yield json.dumps(self._server.watches_summary()).encode()
            case queries.WATCHES:
                yield from self._packed(watches_packed)
            case queries.WATCHED_PATHS:
                yield from self._packed(paths_packed)
            case queries.RESET:
                self._server.reset_counters()
            case queries.RESET_CONNECTIONS:
                self._server.reset_connections()

    def _packed(self, pack: Callable[[Server, int], tuple[int, bytes]]) -> Iterator[bytes]:
        first = -1
        while first:
            first, piece = pack(self._server, max(first, 0))
            yield piece

    def _connections(self) -> Iterator[bytes]:
        first = -1
        while first:
            first, listed = connections_listed(self._server, max(first, 0))
            now_ms, wall_ms = monotonic_ms(), time.time_ns() // 1_000_000
            for each in listed:
                heard_ms, timeout_ms = each["heard_ms"], each["timeout_ms"] or 10_000
                each["zxid"] = self._server.handled_zxid
                each["established_ms"] = wall_ms - (now_ms - each.pop("since_ms"))
                each["ends_ms"] = wall_ms - (now_ms - heard_ms) + timeout_ms
            yield json.dumps(listed).encode()
