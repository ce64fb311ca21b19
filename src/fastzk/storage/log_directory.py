"""DATA/log, which may be a link to another disk, or a mount point.

Rule: what is not the log's is left alone there, such as the lost+found of a new volume.
Rule: a volume that is away is not a log that is lost.  An empty file, DATA/mounted, says that the last start found one."""

import os

from fastzk.storage.broken_links import broken_link
from fastzk.storage.disk import COPY_PREFIX, Disk, RealDisk
from fastzk.storage.mounts import is_volume
from fastzk.storage.segments import FREE_PREFIX, NAME_PREFIX

LOG_NAME = "log"
MOUNTED_NAME = "mounted"
ANEW_NAME = "anew"  # an empty file in it: the log is being begun behind a snapshot, and may have no segment
_OWN = (NAME_PREFIX, FREE_PREFIX, COPY_PREFIX + NAME_PREFIX)


def log_files(disk: Disk, directory: str) -> list[str]:
    """The names of segments, of copies of them, and of what was one; sorted.  Raises OSError."""
    return [name for name in disk.list(directory) if name.startswith(_OWN)]


def rooms(disk: Disk, data_dir: str) -> list[tuple[int, int]]:
    """Free bytes and size of the data directory's file system, and of the log's while that is there.  Raises OSError."""
    try:
        return [disk.room(data_dir), disk.room(f"{data_dir}/{LOG_NAME}")]
    except FileNotFoundError:
        return [disk.room(data_dir)]


def absent_volume(data_dir: str) -> str:
    """A message if log or snapshots are on one that is not mounted; else empty.  Raises OSError."""
    log, note = f"{data_dir}/{LOG_NAME}", f"{data_dir}/{MOUNTED_NAME}"
    if broken := broken_link(log, f"{data_dir}/snapshots"):
        return broken
    if os.path.isdir(log) and RealDisk().exists(note) and not is_volume(log):  # what a mount has covered may be an old log
        return f"{log}: was a mount point, and nothing is mounted there now; mount it, or remove {note} if the log is moved or lost"
    return ""


def note_volume(data_dir: str) -> None:
    """Writes down whether the log is a mount point.  Raises OSError."""
    set_note(RealDisk(), data_dir, MOUNTED_NAME, is_so=is_volume(f"{data_dir}/{LOG_NAME}"))


def set_note(disk: Disk, directory: str, name: str, *, is_so: bool) -> None:
    """Has an empty file be there or not, for certain.  Raises OSError."""
    note = f"{directory}/{name}"
    is_there = disk.exists(note)
    if is_so and not is_there:
        disk.open(note, create=True).close()
    elif is_there and not is_so:
        disk.remove(note)
    if is_so or is_there:
        disk.sync_dir(directory)
