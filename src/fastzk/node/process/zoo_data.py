"""What the directories of a zoo.cfg hold already, and where they lie, as far as it speaks against a start or is to be told.

Rule: our data stands in a directory of its own in dataDir, since the rest of that is ZooKeeper's.  Where that has no data and
dataDir has, ZooKeeper's or ours, the node does not start: clients would find an empty tree.
Rule: what cannot be read may be data.  Beside data of ours that is only told: it may have been locked away after the move."""

import os
from contextlib import suppress
from pathlib import Path
from stat import S_ISREG

from fastzk.node.process.zoo_result import Fate, Remark, ZooCfg
from fastzk.storage.broken_links import broken_link
from fastzk.storage.data_directory import IDENTITY_NAME
from fastzk.storage.mounts import durability_warnings, mount_of


def left_by_fastzk(found: ZooCfg) -> list[Remark]:
    """By a node whose --data-dir was what is dataDir now."""
    own = Path(found.data_dir)
    try:
        is_left = not os.path.isfile(own / IDENTITY_NAME) and S_ISREG(os.stat(own.parent / IDENTITY_NAME).st_mode)
    except FileNotFoundError, NotADirectoryError, PermissionError, ValueError:  # none, or who opens the directory says why
        return []
    except OSError as error:
        return [Remark(Fate.REFUSED, f"{error.filename}: cannot be looked up ({error.strerror}), so data may be there")]
    if is_left:
        text = f"{own.parent}: is a data directory of fastzk itself, and by this file a new one would begin in {own}"
        return [Remark(Fate.REFUSED, f"{text}. Add --data-dir {own.parent} to go on with it, or move all but myid there")]
    return []


def left_by_zookeeper(found: ZooCfg, path: str, if_new: Fate) -> list[Remark]:
    """Where ZooKeeper has written what fastzk has not, clients would miss it.  if_new: what becomes of a node without data."""
    own = Path(found.data_dir)
    if broken := broken_link(own, own / "log", own / "snapshots"):
        return [Remark(Fate.REFUSED, broken)]
    try:
        ours = _times(own, "vote") + _times(own / "log", "log.") + _times(own / "snapshots", "snapshot.")
    except OSError:  # who opens the directory says why, and what to do
        return []
    takes_over = (
        f"`fastzk import-zookeeper {own.parent} {path}` takes it over, once all of ZooKeeper's servers have ended (in an ensemble "
        "each node imports a copy of the same server's files, of the one that --check shows ahead)"
    )
    without = f"To begin empty, or to take the tree from an ensemble that has moved already, start it once with --data-dir {own}"
    warnings = []
    for left in dict.fromkeys(Path(each, "version-2") for each in (own.parent, found.log_dir) if each):
        try:
            theirs, unread = _times(left, "snapshot.", "log."), broken_link(left)
        except OSError as error:
            theirs, unread = [], error.strerror or str(error)
        holds = f"{left}: cannot be read ({unread}) and may hold" if unread else f"{left}: holds"
        if (theirs or unread) and not ours:
            text = f"{holds} ZooKeeper's data, and there is none of fastzk's yet: clients would find an empty tree"
            return [Remark(if_new, f"{text}. Unless {own} only lacks its volume, {takes_over}. {without}")]
        if unread:
            warnings.append(Remark(Fate.MISSING, f"{holds} newer data than {own}; move it away if it does not"))
        if theirs and 0 < max(ours) < max(theirs):
            text = f"{left}: ZooKeeper has written there after fastzk, whose tree in {own} is older"
            other = f"or move {left} away, to go on with fastzk's: clients that ZooKeeper has served must be restarted then"
            return [Remark(Fate.REFUSED, f"{text}. Move {own} away, and {takes_over}; {other}")]
    return warnings


def unused_log_disk(found: ZooCfg) -> list[Remark]:
    """Where ZooKeeper's log had a disk of its own and ours has none.  One that may lose what is synced is not recommended."""
    if not os.path.isdir(found.log_dir):
        return []
    own = Path(found.data_dir)
    try:
        theirs, data, log = (mount_of(each) for each in (found.log_dir, own, own / "log"))
    except OSError, ValueError:  # /proc is hidden, or who opens the directory says why
        return []
    if log.device != data.device or theirs.device == data.device:
        return []
    if theirs.kind == "overlay" or durability_warnings(Path(found.log_dir)):  # the first ends with its container
        return []
    text = f"{found.log_dir}: dataLogDir is on another disk than the log, which shares that of {own}, so writes may be slower"
    return [Remark(Fate.MISSING, f"{text}. While the node is stopped, move {own}/log there and leave a link (docs/operating.md)")]


def _times(directory: Path, *beginnings: str) -> list[float]:
    """When the files were written whose names begin so.  Raises OSError, where glob() would find nothing."""
    times = []
    with suppress(FileNotFoundError, NotADirectoryError, ValueError):  # the last: a NUL in its name
        for name in os.listdir(directory):
            if name.startswith(beginnings):
                with suppress(FileNotFoundError):  # it goes as we look
                    times.append((directory / name).stat().st_mtime)
    return times
