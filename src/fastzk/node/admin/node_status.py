"""What any process of a node can tell of it, for the four-letter words and over HTTP.

Rule: it only looks, and at what the node's processes share: the arena, the page of counters, the data directory."""

from __future__ import annotations

import contextlib
import os
import platform
import resource
import socket
import sys
import time
from pathlib import Path

import zmq

from fastzk._core.memory.arena import Arena
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.processes import open_descriptors
from fastzk.node.engine.housekeeping import config_text


class NodeStatus:
    """One node, as this process sees it.  `conf` is what the word conf tells; first_members: as first_members_text()."""

    def __init__(
        self,
        arena: Arena,
        stats: StatsPage,
        *,
        data_dir: str,
        conf: list[tuple[str, object]],
        voter_count: int,
        first_members: str = "",
    ) -> None:
        self._arena = arena
        self._stats = stats
        self._data_dir = data_dir
        self._conf = conf
        self._voter_count = voter_count
        self._first_members = first_members
        self._started_ms = monotonic_ms()
        # The data of /zookeeper/config when it was read last.
        self._members = ""

    def facts(self, word: bytes, mode: str, *, is_serving: bool, is_read_only: bool) -> NodeFacts:
        """What the node is like now; who its members are, and the sizes of its files, only for a word that tells them."""
        arena = self._arena.counters()
        membership = self._members_text() if word in (b"conf", b"envi", b"mntr") else ""
        has_sizes = bool(self._data_dir) and word in (b"conf", b"dirs")
        return NodeFacts(
            is_serving=is_serving or is_read_only,
            is_read_only=is_read_only,
            mode="read-only" if is_read_only else mode,
            zxid=arena["applied_zxid"],
            digest=arena["digest"],
            uptime_ms=monotonic_ms() - self._started_ms,
            now_ms=monotonic_ms(),
            open_descriptors=_own_descriptors(),
            descriptors_max=resource.getrlimit(resource.RLIMIT_NOFILE)[0],
            voter_count=membership.count(":participant") or self._voter_count,
            arena=arena,
            total=self._stats.total(),
            engine=self._stats.engine(),
            environment=environment(),
            conf=self._conf,
            membership=membership,
            data_bytes=_bytes_below(Path(self._data_dir)) if has_sizes else 0,
            log_bytes=_bytes_below(Path(self._data_dir) / "log") if has_sizes else 0,
        )

    def _members_text(self) -> str:
        """An engine that lost its core, or was stopped, in the midst of a write lets nobody read; then it is as it was."""
        with contextlib.suppress(BlockingIOError):
            self._members = config_text(self._arena)
        return self._members or self._first_members


def environment() -> dict[str, str]:
    """What `envi` tells."""
    return {
        "host.name": socket.gethostname(),
        "python.version": platform.python_version(),
        "zmq.version": zmq.zmq_version(),
        "os.name": platform.system(),
        "os.arch": platform.machine(),
        "os.version": platform.release(),
        "user.dir": os.getcwd(),
        "python.path": sys.executable,
    }


def _own_descriptors() -> int:
    """Who has none left to look with has as many as it may."""
    try:
        return open_descriptors(Path("/proc/self"))
    except OSError:
        return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def _bytes_below(directory: Path) -> int:
    """The sizes of all files in a directory and below it."""
    total = 0
    for place, _, names in os.walk(directory):
        for name in names:
            try:
                total += (Path(place) / name).lstat().st_size
            except FileNotFoundError:
                pass  # the log's files come and go
    return total


def monotonic_ms() -> int:
    """The time that the node's processes go by."""
    return time.monotonic_ns() // 1_000_000
