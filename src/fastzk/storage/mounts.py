"""Which mount holds a directory, and whether it is known to lose what was synced."""

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

_IN_MEMORY = ("tmpfs", "ramfs")
_VOLATILE = {"volatile", "fsync=volatile"}  # as older and newer kernels say it
_FAST_COMMITS = re.compile(r"^[1-9]\d* (commits|ineligible)$", re.MULTILINE)


class Mount(NamedTuple):
    """A line of /proc/self/mountinfo; empty where the kernel does not tell."""

    device: str = ""  # major:minor
    point: str = ""
    kind: str = ""
    options: frozenset[str] = frozenset()
    root: str = ""  # the directory of its file system that is seen at `point`


def mount_of(path: str | Path) -> Mount:
    """The one that holds it, or would if it were made.  Raises OSError."""
    place = Path(os.path.realpath(path))
    fd = os.open(next(filter(os.path.exists, (place, *place.parents))), os.O_PATH)
    try:
        numbers = re.findall(rb"^mnt_id:\s*(\d+)", Path(f"/proc/self/fdinfo/{fd}").read_bytes(), re.MULTILINE)
    finally:
        os.close(fd)
    for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n"):
        if line.partition(b" ")[0] in numbers:
            where, _, what = os.fsdecode(line).partition(" - ")
            (_, _, device, root, point, *_), (kind, *_, options) = where.split(" "), what.split(" ")
            return Mount(device, _unescaped(point), kind, frozenset(map(_unescaped, options.split(","))), _unescaped(root))
    return Mount()


def is_mount_point(path: str | Path) -> bool:
    """os.path.ismount() goes by devices, and misses a volume that is bound from the same one.  A link to one is none."""
    with suppress(OSError):  # /proc is hidden
        if not os.path.islink(path) and mount_of(path).point == os.path.realpath(path):
            return True
    return os.path.ismount(path)


def is_volume(path: str | Path) -> bool:
    """Whether it leads to a mount that covers another directory.  A unit's ReadWritePaths mounts one on itself."""
    place = Path(os.path.realpath(path))
    if os.path.ismount(place):
        return True
    if not is_mount_point(place):
        return False
    below = mount_of(place.parent)
    return Path(mount_of(place).root) != Path(below.root, os.path.relpath(place, below.point or "/"))


def _unescaped(field: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), field)


def _written_to(mount: Mount) -> Mount:
    """For an overlay that of its upper directory, if that can be seen: from within a container it cannot."""
    if mount.kind == "overlay" and not mount.options & _VOLATILE:
        for name, _, upper in (option.partition("=") for option in mount.options):
            if name == "upperdir" and os.path.isabs(upper) and os.path.isdir(upper):
                return mount_of(upper)
    return mount


def _ext4_says(mount: Mount, name: str, below: str = "/proc") -> str:
    """Empty for another file system, and where a unit hides it."""
    try:
        return Path(below, "fs/ext4", Path("/sys/dev/block", mount.device).readlink().name, name).read_text(errors="replace")
    except OSError:
        return ""


def _danger(mount: Mount) -> str:
    where = f"{mount.kind} at {mount.point!r}"
    if mount.kind in _IN_MEMORY:
        return f"is on {where}, in memory: a reboot loses all of it; to keep it, move it to a disk"
    if mount.kind == "overlay" and mount.options & _VOLATILE:
        return f"is on a volatile {where}, which ignores syncs: a power failure loses writes; to keep them, move it to a volume"
    if "nobarrier" in (*mount.options, *_ext4_says(mount, "options").split()):  # mountinfo leaves out what tune2fs has set
        return (
            f"is on {where} with nobarrier, so a sync ends in the disk's cache: unless that outlasts a power failure, "
            "acknowledged writes are lost at one; mount it with `barrier`"
        )
    if _FAST_COMMITS.search(_ext4_says(mount, "fc_info")):  # the feature itself shows only to who may read the device
        return f"is on {where} with fast_commit, which a power failure may damage; unmount it, and `tune2fs -O ^fast_commit DEVICE`"
    if _ext4_says(mount, "journal_task", "/sys").strip() == "<none>":
        return f"is on {where} without a journal, which a power failure may damage; unmount it, and `tune2fs -j DEVICE`"
    return ""


def durability_warnings(*directories: Path) -> list[str]:
    """Lines for people, one for a mount.  fast_commit is seen only if something was synced there since it was mounted."""
    places: dict[Mount, Path] = {}
    for place in directories:
        with suppress(OSError):  # /proc is hidden: no reason not to start
            places.setdefault(_written_to(mount_of(place)), place)
    return [f"{place}: {danger}" for mount, place in places.items() if (danger := _danger(mount))]
