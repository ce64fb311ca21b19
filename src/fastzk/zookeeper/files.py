"""Which files of a ZooKeeper server hold its state, and in which order they count.

    DATADIR/version-2/snapshot.<zxid in hex>[.gz|.snappy]        the newest that is whole
    LOGDIR/version-2/log.<zxid of its first record in hex>       with all records behind it; LOGDIR is DATADIR unless zoo.cfg says
    DATADIR/version-2/currentEpoch                               text; not of servers that stand alone

Rule: what is named otherwise is left out, and told: ZooKeeper would read copies like log.1.bak, too, and go back with them."""

import glob
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

from fastzk.storage.broken_links import broken_link
from fastzk.storage.disk import RealDisk

VERSION_NAME = "version-2"
_KINDS = {"snapshot": re.compile(r"snapshot\.([0-9a-f]{1,16})(\.gz|\.snappy)?"), "log": re.compile(r"log\.([0-9a-f]{1,16})")}
_EPOCH_NAME = "currentEpoch"


class FileDamaged(ValueError):  # noqa: N818
    """A file of ZooKeeper's is not what a server, or its crash, leaves.  The text names it, the place, and what is wrong."""

    def __init__(self, path: str, offset: int, reason: str) -> None:
        super().__init__(f"{path}: offset {offset}: {reason}")


@dataclass(slots=True)
class Files:
    """Those of one server, by the zxid in their names."""

    snapshots: list[tuple[int, str]]  # newest first
    logs: list[tuple[int, str]]  # oldest first
    epoch: int = 0  # of the last leader that the server was level with; 0 if it stood alone
    notes: list[str] = field(default_factory=list)  # lines for people

    def logs_from(self, zxid: int) -> list[tuple[int, str]]:
        """The files that hold all records from this one on: a snapshot's zxid need not be the border of two files."""
        first = max((at for at, (begin, _) in enumerate(self.logs) if begin <= zxid), default=0)
        return self.logs[first:]


def find_files(data_dir: str, log_dir: str | None = None) -> Files:
    """The files of a dataDir and dataLogDir; both may also be named with their version-2.

    Raises FileNotFoundError when there are none, and ValueError when it is not clear which count."""
    place = _version_dir(data_dir)
    files = Files(_named(place, "snapshot"), [])
    log_place = _version_dir(log_dir) if log_dir is not None else place
    files.logs = _named(log_place, "log")
    files.snapshots.reverse()
    if log_place != place and (strays := _named(place, "log")):
        raise ValueError(f"{strays[0][1]}: the log is to be in {log_place}, and here is some, too; move away what does not count")
    if not files.snapshots and not files.logs:
        raise FileNotFoundError(
            f"{place}: holds no data of ZooKeeper: neither snapshot.* nor log.*; dataDir in zoo.cfg names the place"
        )
    files.epoch = _epoch(place / _EPOCH_NAME)
    for where in dict.fromkeys((place, log_place)):
        for name in sorted(os.listdir(where)):
            kind = _KINDS.get(name.partition(".")[0])
            if kind is not None and not kind.fullmatch(name):
                files.notes.append(f"{where / name}: is left out: a copy, or something that was never finished")
    return files


def check_ended(files: Files) -> None:
    """Raises ValueError when a process writes to the log, as far as this user sees that: what was read would soon be old."""
    logs = {os.path.realpath(path) for _, path in files.logs}
    for link in map(Path, glob.iglob("/proc/[0-9]*/fd/*")):  # Path.glob() raises where a process ends meanwhile
        try:
            if logs and os.readlink(link) in logs and _is_written(link):
                text = f"process {link.parts[2]} writes to {os.readlink(link)}: stop all of ZooKeeper's servers first"
                raise ValueError(f"{text}; to try it out take a copy of its files (`cp -r --sparse=always`)")
        except OSError:
            continue  # it has ended, or is another user's


def _is_written(link: Path) -> bool:
    """Whether a descriptor is open for writing."""
    flags = re.search(r"^flags:\s*([0-7]+)", (link.parents[1] / "fdinfo" / link.name).read_text(), re.MULTILINE)
    return flags is not None and int(flags[1], 8) & os.O_ACCMODE != os.O_RDONLY


def _version_dir(path: str) -> Path:
    if broken := broken_link(Path(path, VERSION_NAME)):
        raise FileNotFoundError(broken)
    below = Path(path, VERSION_NAME)
    return below if RealDisk().exists(str(below)) and below.is_dir() else Path(path)  # is_dir() hides why it cannot be told


def _named(place: Path, kind: str) -> list[tuple[int, str]]:
    """Raises OSError."""
    found = [(match, name) for name in os.listdir(place) if (match := _KINDS[kind].fullmatch(name))]
    return sorted((int(match[1], 16), str(place / name)) for match, name in found)


def _epoch(path: Path) -> int:
    """0 if there is none.  Raises FileDamaged."""
    try:
        text = path.read_text(errors="replace").strip()
    except FileNotFoundError:
        return 0
    if not re.fullmatch("[0-9]{1,10}", text):
        raise FileDamaged(str(path), 0, f"{text[:40]!r} is no epoch; the file may be removed, if the log is whole")
    return int(text)
