"""DATA/log, which may be a link to another disk, or a mount point.

Rule: what is not the log's is left alone there, such as the lost+found of a new volume."""

from fastzk.storage.disk import COPY_PREFIX, Disk
from fastzk.storage.segments import FREE_PREFIX, NAME_PREFIX

LOG_NAME = "log"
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
