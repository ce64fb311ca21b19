"""What a ZooKeeper server would serve after a start, read from its files: the newest snapshot that is whole, and the log behind it.

    found = read_files(find_files("DATADIR"), tell)      found.arena holds the tree and the sessions

What ZooKeeper does not look at is looked at here: whether records are missing between two others, and whether the tree has the
digest that the last record names (3.6 and later).  So a tree that is given is the one that ZooKeeper had.

Rule: files are opened for reading only."""

import os
from collections.abc import Iterator
from dataclasses import dataclass, field

from fastzk import limits
from fastzk._core.memory.arena import Arena
from fastzk.storage.shm import create_shared, map_shared
from fastzk.zookeeper._replay import Replay, ReplayError
from fastzk.zookeeper.files import FileDamaged, Files
from fastzk.zookeeper.log_reader import records
from fastzk.zookeeper.snapshot_reader import CannotKeep, Tell, ToldDigest, read_snapshot

_ERROR = (-1).to_bytes(4, "big", signed=True)
_TELL_BYTES = 1 << 20


class Missing(ValueError):  # noqa: N818
    """The files are right, and some of them are not there."""


@dataclass(slots=True)
class Found:
    """ZooKeeper's state, as it would be served."""

    arena: Arena
    zxid: int
    epoch: int
    digest: int
    records: int  # of the log, behind the snapshot
    ephemerals_removed: int  # whose session is over
    quotas: int
    notes: list[str] = field(default_factory=list)  # lines for people


def read_files(files: Files, tell: Tell, *, has_log: bool = True) -> Found:
    """has_log: else only a snapshot counts, which must be exact.

    Raises FileDamaged, Missing, CannotKeep, MemoryError, OSError; each says which file, and what is wrong."""
    notes = list(files.notes)
    if has_log and not files.logs:
        raise Missing(
            f"{files.snapshots[0][1]}: no log is beside it, which may hold newer writes: `--log-dir DIR` names the dataLogDir of "
            "zoo.cfg, and `--no-log` says that there is none"
        )
    replay, arena, told = _begin(files, tell, notes)
    if not has_log and told is not None and told.zxid != replay.zxid:
        raise Missing(f"{files.snapshots[0][1]}: was written while clients wrote, so it is nothing without the log behind it")
    count = _replay_log(replay, files, told, tell) if has_log else 0
    try:
        removed, quotas = replay.settle()
    except ReplayError as error:
        raise CannotKeep(str(error)) from error
    counts = arena.counters()
    if counts["room_taken"] > counts["room"]:
        raise CannotKeep(f"the tree takes {counts['room_taken'] >> 20} MiB, and fastzk lets one grow to {counts['room'] >> 20} MiB")
    epoch = max(files.epoch, replay.zxid >> 32)
    return Found(arena, replay.zxid, epoch, replay.digest, count, removed, quotas, notes)


def new_arena() -> Arena:
    fd = create_shared("fastzk-zookeeper", limits.ARENA_BYTES)
    try:
        return Arena.create(map_shared(fd, limits.ARENA_BYTES, is_writable=True))
    finally:
        os.close(fd)


def _begin(files: Files, tell: Tell, notes: list[str]) -> tuple[Replay, Arena, ToldDigest | None]:
    """The newest snapshot that is whole; or an empty tree, if the log is there from its first record on."""
    for zxid, path in files.snapshots:
        arena = new_arena()
        try:
            replay, told = read_snapshot(path, zxid, arena, tell)
        except FileDamaged as damage:
            notes.append(f"{damage}; it is passed over, as ZooKeeper does")
            continue
        if told is not None and told.zxid == zxid and told.digest != replay.digest:
            raise FileDamaged(path, 0, f"its tree has the digest {replay.digest:#x}, and the file says {told.digest:#x}")
        return replay, arena, told
    arena = new_arena()
    if not files.logs or files.logs[0][0] != 1:
        raise Missing("; ".join([*notes, "no snapshot is left that is whole, and the log does not go back to the first record"]))
    notes.append("no snapshot is whole; the log holds everything from the first record on")
    return Replay(arena), arena, None


def _replay_log(replay: Replay, files: Files, told: ToldDigest | None, tell: Tell) -> int:
    """Applies all records behind the snapshot; gives how many.  Raises what read_files() does."""
    begin = last = replay.zxid
    path, at, count, digest = "", 0, 0, None
    for path, at, payload in _payloads(files.logs_from(begin + 1), tell):
        zxid = int.from_bytes(payload[12:20], "big")
        if zxid <= begin:
            continue
        is_next = zxid == last + 1 or (zxid >> 32 > last >> 32 and zxid & 0xFFFFFFFF == 1)
        if not is_next and zxid > last:
            raise FileDamaged(path, at, f"zxid {last:#x} is followed by {zxid:#x}: a file is missing, or was cut; {_OTHERS}")
        try:
            last = replay.apply(payload)
        except ReplayError as error:
            raise CannotKeep(f"{path}: offset {at}: zxid {zxid:#x}: {error}") from error
        count += 1
        if payload[28:32] != _ERROR:
            digest = replay.record_digest
        if told is not None and zxid == told.zxid and replay.digest != told.digest:
            raise FileDamaged(path, at, _differs(replay, told.digest))
    if last < replay.zxid or (told is not None and last < told.zxid):
        wanted = max(replay.zxid, told.zxid if told is not None else 0)
        raise FileDamaged(
            path or files.logs[-1][1], at, f"the log ends with zxid {last:#x}, and went on to {wanted:#x} once; {_OTHERS}"
        )
    if digest is not None and digest != replay.digest:
        raise FileDamaged(path, at, _differs(replay, digest))
    return count


_OTHERS = "take the files of another server"


def _differs(replay: Replay, digest: int) -> str:
    return (
        f"the tree at zxid {replay.zxid:#x} has the digest {replay.digest:#x}, and ZooKeeper's had {digest:#x}: files of several "
        f"servers are mixed, or one was changed; {_OTHERS}, or let this one start and end once more, which writes a new snapshot"
    )


def _payloads(logs: list[tuple[int, str]], tell: Tell) -> Iterator[tuple[str, int, bytes]]:
    """All records of these files.  Raises FileDamaged, OSError."""
    for _, path in logs:
        size, told = os.path.getsize(path), -_TELL_BYTES
        for at, payload in records(path, is_last=path == logs[-1][1]):
            if at - told >= _TELL_BYTES:
                tell(path, at, size)
                told = at
            yield path, at, payload
