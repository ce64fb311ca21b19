"""A node on a thin volume whose pool runs full; to be run as root in a mount namespace of its own (test_thin_disk.py):

    unshare --mount --propagation private python thin_disk.py DIRECTORY

The volume is a file system in a file, on a tmpfs of too little room.  So the kernel takes each write, and fails as it carries
it to the disk: the node's sync fails, and its pages stay in memory as if they were on the disk.  Then there is room again, the node
is started, acknowledges more, and is killed; mounting the volume anew forgets what never reached it, as a power failure does.

Status 0: all that was acknowledged is there; 1: it is not; 77: there is no such volume to be had here."""

import atexit
import contextlib
import os
import subprocess
import sys
from pathlib import Path

import pytest
from test_log_direct import Log

from fastzk import Client
from fastzk.errors import FastzkError
from fastzk.storage.data_directory import may_hold_stamps
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogFailed, SegmentLog
from fastzk.storage.syncing import sync_files
from fastzk.testing.ensemble import Ensemble, wait_for
from support.blocks import same
from support.chaos.volumes import THIN_OPTIONS, make_thin_image, run

CANNOT = 77
POOL_MB, VOLUME_MB = 120, 100
BIG, BIG_COUNT_MAX = 50_000, 2000
SMALL_COUNT = 300
FIRST_FILES_S_MAX = 30


def prepare(pool: Path, volume: Path) -> Path:
    """Mounts both; gives the image.  Raises CalledProcessError where that cannot be."""
    pool.mkdir()
    volume.mkdir()
    run("mount", "-t", "tmpfs", "-o", f"size={POOL_MB}m", "tmpfs", str(pool))
    image = pool / "image"
    make_thin_image(image, VOLUME_MB << 20)
    run("mount", "-o", THIN_OPTIONS, str(image), str(volume))
    # What the file system needs for itself has its room; what is free has none.
    run("fstrim", str(volume))
    # One page in a request: else what fails may take the file system's own blocks with it, and nothing could be written any more.
    device = run("findmnt", "-no", "SOURCE", str(volume)).removeprefix("/dev/")
    request = Path(f"/sys/block/{device}/queue/max_sectors_kb")
    before = request.read_text()
    request.write_text("4")
    atexit.register(request.write_text, before)
    return image


def fill(pool: Path) -> Path:
    """Takes all its room, with the file that it gives."""
    filler = pool / "filler"
    with contextlib.suppress(OSError), filler.open("wb", buffering=0) as file:
        while file.write(bytes(1 << 16)):
            pass
    return filler


def check_room_set_aside(pool: Path, volume: Path) -> None:
    """Large logs write into such room: what was lost in the middle of it reads as zeros, and what stands around it stays."""
    path, kept, disk = volume / "set-aside", os.urandom(8192), RealDisk()
    with path.open("wb", buffering=0) as file:
        os.posix_fallocate(file.fileno(), 0, 1 << 20)
        for offset in (0, 1 << 20):
            os.pwrite(file.fileno(), kept, offset)
        os.fsync(file.fileno())
        filler = fill(pool)
        os.pwrite(file.fileno(), os.urandom(BIG), 1 << 19)
        with pytest.raises(OSError, match=r"space|Input/output"):
            os.fdatasync(file.fileno())
    filler.unlink()
    disk.settle(str(path))
    assert path.read_bytes() == kept.ljust(1 << 20, b"\0") + kept


def check_direct_write(pool: Path, volume: Path) -> None:
    """Under full load the device refuses the write itself, which begins in a page with acknowledged blocks."""
    (volume / "direct").mkdir()
    log = Log(volume / "direct")
    log.load()
    log.load()
    assert not log.is_last_cached()
    acknowledged = list(log.ranges)
    filler = fill(pool)
    with pytest.raises(LogFailed):  # noqa: PT012
        while True:
            log.load()
            acknowledged = list(log.ranges)
    with pytest.raises(LogFailed):
        log.writer.close()
    log.log.close()
    filler.unlink()
    assert same(SegmentLog.open(RealDisk(), str(log.directory)).ranges(1), acknowledged)


def check_copy(pool: Path, volume: Path) -> None:
    """What another program has written, and the device refuses, is not read from memory any more."""
    filler, path, copied = fill(pool), volume / "copied", os.urandom(20 * BIG)
    path.write_bytes(copied)
    with contextlib.suppress(OSError):  # a start may end by it
        sync_files([str(path)])
    filler.unlink()
    with contextlib.suppress(OSError):  # some kernels refuse what was lost
        assert path.read_bytes() != copied


def write_until_it_fails(client: Client) -> set[str]:
    """Names of the znodes that were acknowledged."""
    acknowledged: set[str] = set()
    for number in range(BIG_COUNT_MAX):
        try:
            client.create_async(f"/big{number}", os.urandom(BIG)).get(2)
        except FastzkError, TimeoutError:
            break
        acknowledged.add(f"big{number}")
    return acknowledged


def main(directory: Path) -> int:
    pool, volume = directory / "pool", directory / "volume"
    try:
        image = prepare(pool, volume)
    except (subprocess.CalledProcessError, FileNotFoundError) as error:
        print(f"no thin volume here: {getattr(error, 'stderr', '') or error}".strip())
        return CANNOT
    ensemble = Ensemble(1, volume)
    node = ensemble.node(1)
    node.log_path = directory / "log"  # on a disk that keeps it
    node.start()
    ensemble.wait_all_serving()
    # A new node writes a few files just after it has begun to serve, this one last; without room for them it would wait, not end.
    wait_for(lambda: may_hold_stamps(RealDisk(), str(node.data_dir)), FIRST_FILES_S_MAX, "the node to have written its first files")
    first = Client(ensemble.native_hosts)
    first.start()
    filler = fill(pool)
    acknowledged = write_until_it_fails(first)
    status = node.wait_end()
    print(f"{len(acknowledged)} writes, then the node ended with {status}")
    assert status == 1
    filler.unlink()
    node.start()
    ensemble.wait_all_serving()
    with Client(ensemble.native_hosts) as client:
        for name, future in [(f"small{n}", client.create_async(f"/small{n}", b"x")) for n in range(SMALL_COUNT)]:
            future.get(20)
            acknowledged.add(name)
    first.stop()
    node.kill9()
    run("umount", str(volume))
    run("mount", "-o", THIN_OPTIONS, str(image), str(volume))
    node.start()
    ensemble.wait_all_serving()
    with Client(ensemble.native_hosts) as client:
        lost = acknowledged - set(client.get_children("/"))
    node.kill9()
    print(f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost")
    run("sync", "-f", str(volume))
    run("fstrim", str(volume))
    check_room_set_aside(pool, volume)
    check_copy(pool, volume)
    check_direct_write(pool, volume)
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
