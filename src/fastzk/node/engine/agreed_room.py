"""How much the tree may count, the same on all nodes: what the member with the least memory can bear, and nothing more while the
disks are full.

Each node tells the others once a second, with what else it says of itself (PRESENT), for how large a tree it has memory, and
whether its disk has less free than its reserve.  The leader puts into the log what follows from it, as an OpCode.ROOM; from there
on each write is judged by that, wherever it is applied (_core/memory/capacity.pxd).

    bytes       the least of all members.  It falls at once, and rises when all of them have been heard: one that is away comes back
                with the memory it had
    is_closed   so many voters are full, or away, that the others are no majority: writes that need room would soon stop them all

Rule: nobody speaks of it, and nothing is proposed, before the rules that know it hold (layout.h)."""

import logging
from collections.abc import Mapping
from typing import NamedTuple

from fastzk._core.apply.blocks import make_entry
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk.defs import OpCode
from fastzk.limits import DISK_RESERVE_BYTES_MAX, DISK_RESERVE_PARTS, THRIFTY_LOG_BYTES
from fastzk.raft.membership import Membership
from fastzk.storage.disk import Disk
from fastzk.storage.log import LogWriter

RULES_WITH_ROOM = 3
HEARD_MS = 3000
ASK_MS = 1000
# From one look at the disk that finds it full until nothing grows any more there are at most so many looks.
LOOKS_AHEAD = 4
# Besides path and data: what the next snapshot takes must find room, or the log behind the last one never goes.
SNAPSHOT_BYTES_OF_ZNODE = 40
# What a node says in a PRESENT, beside the facts of state/known_directories.py.
TREE_BYTES, IS_FULL = 1025, 1026

logger = logging.getLogger("fastzk.engine")


class _Node:
    """What one node can bear."""

    def __init__(self, tree_bytes: int, is_full: bool, heard_ms: int) -> None:
        self.tree_bytes = tree_bytes  # 0: any
        self.is_full = is_full
        self.heard_ms = heard_ms


class DiskRoom(NamedTuple):
    """What the next snapshot is to know of the disk."""

    log_bytes: int  # it is due after so much; 0: there is room for any
    snapshot_bytes: int
    is_urgent: bool  # there is just room for it
    is_news: bool  # the disk is full now, or has room again: the others are to know at once


class _Volume(NamedTuple):
    """Bytes of one file system."""

    room: int  # that are free, or may be
    reserve: int  # that must be
    left: int  # free behind the next snapshot
    spare: int


def snapshot_bytes(arena: Arena) -> int:
    """How many a snapshot would have now, about; the parts of large writes under way are in it."""
    counts = arena.counters()
    return counts["data_bytes"] + counts["gathered_bytes"] + counts["znode_count"] * SNAPSHOT_BYTES_OF_ZNODE


class AgreedRoom:
    """One node's word on it, and a leader's proposals."""

    def __init__(
        self,
        node_id: int,
        machine: Machine,
        arena: Arena,
        tree_bytes: int,
        disk: Disk,
        writer: LogWriter,
        snapshots: str = "",
    ) -> None:
        """tree_bytes: what this node has memory for; 0: as much as the arena takes.  snapshots: their directory."""
        self._node_id = node_id
        self._machine = machine
        self._arena = arena
        self._disk = disk
        # Directories by their file system: the last has the snapshots.
        by_device: dict[int, list[str]] = {}
        for each in filter(None, (writer.log.directory, snapshots)):
            by_device.setdefault(disk.status(each).inode[0], []).append(each)
        self._volumes = list(by_device.values())
        self._writer = writer
        self._own = _Node(tree_bytes, is_full=False, heard_ms=0)
        self._others: dict[int, _Node] = {}
        self._is_waiting = False  # the log, for room
        self._snapshot_bytes = snapshot_bytes(arena)  # when the disk was looked at last
        self._proposed, self._proposed_ms = (0, False), -ASK_MS

    @property
    def is_full(self) -> bool:
        """Whether this node's disk is."""
        return self._own.is_full

    @property
    def agreed(self) -> tuple[int, bool]:
        """What holds here: bytes, 0 where the log does not say; and whether nothing may grow."""
        return self._arena.agreed_room

    def look(self, needed: int | None = None) -> DiskRoom:
        """Sees how full the disk is; needed: bytes that are to stay free for the snapshot under way.

        There must be room for two: the next one is whole before the last one goes, and the log behind it; and for what comes until
        all have agreed that nothing may grow."""
        snapshot = snapshot_bytes(self._arena)
        growth = max(snapshot - self._snapshot_bytes, 0)
        volumes = [self._volume(each, 0, 0) for each in self._volumes[:-1]]
        volumes.append(
            self._volume(self._volumes[-1], 2 * (snapshot + LOOKS_AHEAD * growth), snapshot if needed is None else needed)
        )
        self._snapshot_bytes = snapshot
        room, reserve, _, _ = min(volumes, key=lambda each: each.room - each.reserve)
        was_full, is_full = self._own.is_full, self._writer.lacks_room or room < reserve
        if self._writer.lacks_room and not self._is_waiting:
            logger.warning("the disk is full: the log waits for room, and with it writes and new clients; reads go on for now")
        elif is_full and not was_full:
            logger.warning("the disk is nearly full: %s", _of_what(room, reserve))
        elif was_full and not is_full:
            logger.info("the disk has room again: %s", _of_what(room, reserve))
        self._own.is_full, self._is_waiting = is_full, self._writer.lacks_room
        log_bytes = min((min(each.spare // 4, THRIFTY_LOG_BYTES) for each in volumes if each.left < 2 * each.spare), default=0)
        is_urgent = any(each.left < each.spare // 2 for each in volumes)
        return DiskRoom(log_bytes, snapshot, is_urgent, is_news=is_full != was_full)

    def _volume(self, directories: list[str], for_snapshots: int, for_next: int) -> _Volume:
        free, size = self._disk.room(directories[0])
        spare = min(size // DISK_RESERVE_PARTS, DISK_RESERVE_BYTES_MAX)
        reserve = for_snapshots + spare
        if self._own.is_full:
            reserve += reserve // 4  # what was made free must be worth it
        room = free if free >= reserve else free + sum(map(self._disk.taken, directories))
        return _Volume(room, reserve, free - for_next, spare)

    def facts(self) -> dict[int, int]:
        """What the others are told."""
        if self._machine.rules < RULES_WITH_ROOM:
            return {}
        return {TREE_BYTES: self._own.tree_bytes, IS_FULL: int(self._own.is_full)}

    def on_message(self, sender: int, facts: Mapping[int, int], now_ms: int) -> None:
        """Another node says what it can bear."""
        if TREE_BYTES in facts:
            self._others[sender] = _Node(facts[TREE_BYTES], bool(facts.get(IS_FULL)), now_ms)

    def due(self, now_ms: int, membership: Membership) -> list[bytes]:
        """The entry that a leader proposes now, if there is one; it has applied all that was before its epoch."""
        if self._machine.rules < RULES_WITH_ROOM:
            return []
        self._own.heard_ms = now_ms
        known = {**self._others, self._node_id: self._own}
        heard = {each: known[each] for each in membership.ids if each in known and now_ms - known[each].heard_ms <= HEARD_MS}
        before, was_closed = self.agreed
        tree_bytes = min((each.tree_bytes for each in heard.values() if each.tree_bytes), default=0)
        if len(heard) < len(membership.ids):
            tree_bytes = min(filter(None, (tree_bytes, before)), default=0)
        with_room = [each for each in membership.voters if each in heard and not heard[each].is_full]
        is_doubtful = was_closed or any(each.is_full for each in heard.values())
        is_closed = is_doubtful and 2 * len(with_room) <= len(membership.voters)
        wanted = tree_bytes, is_closed
        if wanted == (before, was_closed) or (wanted == self._proposed and now_ms - self._proposed_ms < ASK_MS):
            return []
        is_news = wanted != self._proposed  # a log that waits for room is asked again and again
        self._proposed, self._proposed_ms = wanted, now_ms
        if is_news and tree_bytes != before:
            logger.info("the tree may count %d MiB from now on: the least that a member has memory for", tree_bytes >> 20)
        if is_news and is_closed != was_closed:
            full = ", ".join(str(each) for each in sorted(heard) if heard[each].is_full)
            logger.warning("nothing may grow: the disks of nodes %s are nearly full", full) if is_closed else logger.info(
                "the tree may grow again: there is room on the disks"
            )
        return [make_entry(OpCode.ROOM, tree_bytes.to_bytes(8, "little") + int(is_closed).to_bytes(8, "little"))]


def _of_what(room: int, reserve: int) -> str:
    """What there is, and what there must be."""
    return f"{room >> 20} MiB are free or may be, and the log and the next snapshots need {(reserve >> 20) + 1}"
