"""What any process of a node can tell of it, for the four-letter words and over HTTP.

Rule: it only looks, and at what the node's processes share: the arena, the page of counters, the data directory."""

import contextlib
import os
import resource
import sys
import time
from pathlib import Path

from fastzk._core.memory.arena import Arena
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.processes import open_descriptors
from fastzk.node.engine.housekeeping import config_text

UNKNOWN = "<NA>"  # as ZooKeeper has it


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
        """What the node is like now; its members, its environment and the sizes of its files only for a word that tells them."""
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
            environment=environment() if word == b"envi" else {},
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
    system = os.uname()
    return {
        "host.name": system.nodename,
        "python.version": sys.version.split()[0],
        "zmq.version": _zmq_version(),
        "os.name": system.sysname,
        "os.arch": system.machine,
        "os.version": system.release,
        "user.dir": _working_directory(),
        "python.path": sys.executable,
    }


def _zmq_version() -> str:
    """A node has no other use for the library, which would take megabytes of each worker, and a quarter of its start."""
    try:
        import zmq
    except ImportError, OSError:  # there may be no descriptor left to read it with
        return UNKNOWN
    return zmq.zmq_version()


def _working_directory() -> str:
    try:
        return os.getcwd()
    except OSError:  # it was removed
        return UNKNOWN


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
            except OSError:
                pass  # the log's files come and go, and those of others may be closed to this user
    return total


def monotonic_ms() -> int:
    """The time that the node's processes go by."""
    return time.monotonic_ns() // 1_000_000
