"""Goal: a start rests on what the disk holds, and not on what the kernel remembers of a sync that failed.

Method: the simulated disk, which loses pages at such a sync as Linux does; and real files, whose pages are looked for in memory."""

import contextlib
import errno
import mmap
import os
import threading
from pathlib import Path
from random import Random
from typing import Self

import pytest

from fastzk.storage._pages import is_memory, resident
from fastzk.storage.disk import COPY_PREFIX, FETCH_BYTES, RealDisk
from fastzk.storage.log import LogFailed, LogWriter, SegmentLog
from fastzk.testing.ensemble import wait_for
from support.appender import SimulatedAppender
from support.blocks import random_ranges, same
from support.disk import PAGE, SimulatedDisk

DIRECTORY = "log"


def writer_of(log: SegmentLog) -> tuple[LogWriter, SimulatedAppender]:
    appender = SimulatedAppender.after(log)
    appender.zeros_ahead = 8192
    return LogWriter(log, appender=appender), appender


def needs_a_disk(directory: Path) -> None:
    with (directory / "probe").open("w") as probe:
        if is_memory(probe.fileno()):
            pytest.skip(f"{directory} is in memory, where there is no disk to read from: give pytest another --basetemp")
    (directory / "probe").unlink()


@pytest.mark.parametrize("seed", range(40))
def test_what_is_acknowledged_after_a_failed_sync_is_on_the_disk(seed: int) -> None:
    """The node ends when a sync fails, is started again, acknowledges more, and the power goes."""
    disk, random = SimulatedDisk(), Random(seed)
    log = SegmentLog.open(disk, DIRECTORY)
    writer, appender = writer_of(log)
    end = log.end.copy()
    acknowledged = random_ranges(random, end, 5)
    writer.append(acknowledged)
    while appender.step():
        pass
    writer.take_done()
    writer.append(random_ranges(random, end, random.randint(1, 8)))
    disk.fail_at(2)
    appender.step()
    with pytest.raises(LogFailed, match="sync failed"):
        writer.take_done()

    log = SegmentLog.open(disk, DIRECTORY)
    writer, appender = writer_of(log)
    found = list(log.ranges(1))
    assert same(found[:5], acknowledged)
    more = random_ranges(random, log.end.copy(), 20)
    writer.append(more)
    while appender.step():
        pass
    assert writer.take_done() is not None
    disk.crash(random, "none")
    assert same(SegmentLog.open(disk, DIRECTORY).ranges(1), [*found, *more])


def test_the_simulated_disk_loses_pages_for_good() -> None:
    """Otherwise the test above says nothing."""
    disk = SimulatedDisk()
    file = disk.open("a", create=True)
    disk.sync_dir("")
    file.write(0, b"1" * PAGE)
    file.sync()
    lost = 0
    for _ in range(8):
        file.write(0, b"2" * PAGE)
        disk.fail_at(1)
        with pytest.raises(OSError, match="simulated"):
            file.sync()
        file.write(0, b"2" * PAGE)
        file.sync()
        assert file.read(0, 1) == b"2"
        disk.settle("a")
        lost += file.read(0, 1) == b"1"
    assert lost
    file.write(0, b"3")
    file.sync()
    disk.crash(Random(0), "none")
    assert disk.open("a").read(0, 1) == b"3"


def test_a_settled_file_is_read_from_the_disk(tmp_path: Path) -> None:
    needs_a_disk(tmp_path)
    path, data = tmp_path / "file", os.urandom(3 << 20)
    path.write_bytes(data)
    inode = path.stat().st_ino
    disk = RealDisk()
    disk.settle(str(path))
    file = disk.open(str(path))
    assert not file.is_cached()
    assert file.read(0, len(data)) == data
    assert file.is_cached()
    assert path.stat().st_ino == inode


def test_a_spare_core_fetches_all_files_whole(tmp_path: Path) -> None:
    needs_a_disk(tmp_path)
    sizes = {str(tmp_path / "first"): 2 * FETCH_BYTES + 5, str(tmp_path / "empty"): 0, str(tmp_path / "last"): 3 << 20}
    disk = RealDisk(os.sched_getaffinity(0))
    for path, size in sizes.items():
        Path(path).write_bytes(os.urandom(size))
        disk.settle(path)
    assert [pages_missing(path) * mmap.PAGESIZE >= size for path, size in sizes.items() if size] == [True, True]
    disk.fetch(list(sizes))
    wait_for(lambda: not any(pages_missing(path) for path, size in sizes.items() if size), 20, "all of them in memory")


def refuse_to_send(*_: int) -> int:
    """As a file system does that cannot (sendfile(2))."""
    raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))


@pytest.mark.parametrize("lack", ["", "sendfile", "/dev/null"])
def test_a_part_of_a_file_that_was_fetched_is_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lack: str) -> None:
    needs_a_disk(tmp_path)
    if lack == "sendfile":
        monkeypatch.setattr(os, "sendfile", refuse_to_send)
    elif lack:
        monkeypatch.setattr(os, "devnull", str(tmp_path / "null"))
    disk, path, size, offset = RealDisk(), tmp_path / "file", 3 * FETCH_BYTES + 5, 2 * FETCH_BYTES
    path.write_bytes(os.urandom(size))
    disk.settle(str(path))
    with contextlib.closing(disk.open(str(path))) as file:
        file.fetch(offset + 7, size)  # more than there is
    assert os.listdir(tmp_path) == ["file"]
    assert pages_missing(str(path), offset) == 0
    assert pages_missing(str(path)) * mmap.PAGESIZE > FETCH_BYTES


def pages_missing(path: str, offset: int = 0) -> int:
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ, offset=offset) as region:
        return -(-len(region) // mmap.PAGESIZE) - resident(region)


def test_a_file_that_is_being_fetched_may_be_settled_at_once(tmp_path: Path) -> None:
    """What is being fetched must not be taken for what the kernel does not forget: the file would be copied."""
    needs_a_disk(tmp_path)
    path = tmp_path / "file"
    path.write_bytes(os.urandom(4 * FETCH_BYTES))
    disk = RealDisk(os.sched_getaffinity(0))
    with path.open("rb") as first:
        disk.settle(str(path))
        disk.fetch([str(path)])
        fetching = [thread for thread in threading.enumerate() if thread.name == "fetch"]
        disk.settle(str(path))
        assert not [thread for thread in fetching if thread.is_alive()]
        assert os.fstat(first.fileno()).st_nlink == 1


def test_what_cannot_be_fetched_is_left_to_its_reader_to_tell(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(bytes(2 * FETCH_BYTES))
    disk = RealDisk(os.sched_getaffinity(0))
    for unreadable in (tmp_path / "gone", tmp_path):
        disk.fetch([str(path), str(unreadable)])
        disk.settle(str(path))
        with pytest.raises(OSError, match=unreadable.name):
            disk.open(str(unreadable))


def test_what_another_program_keeps_in_memory_gets_a_new_file(tmp_path: Path) -> None:
    """The kernel drops no page that is mapped, and says nothing of it."""
    needs_a_disk(tmp_path)
    path, data = tmp_path / "file", os.urandom((2 << 20) + 5)
    path.write_bytes(data)
    (tmp_path / f"{COPY_PREFIX}file").write_bytes(b"left over")
    inode = path.stat().st_ino
    with path.open("rb") as reader, mmap.mmap(reader.fileno(), 0, prot=mmap.PROT_READ) as region:
        assert region[PAGE] == data[PAGE]
        RealDisk().settle(str(path))
        assert path.stat().st_ino != inode
    assert path.read_bytes() == data
    assert [each.name for each in tmp_path.iterdir()] == ["file"]


def test_file_systems_without_shared_mappings_will_do(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As FUSE with direct I/O and 9p have none; here the kernel's answer is put in its place."""

    class PrivateOnly(mmap.mmap):
        def __new__(cls, fd: int, size: int, flags: int = mmap.MAP_SHARED, prot: int = 0) -> Self:
            if flags & mmap.MAP_SHARED:
                raise OSError(errno.ENODEV, os.strerror(errno.ENODEV))
            return super().__new__(cls, fd, size, flags, prot)

    needs_a_disk(tmp_path)
    path = tmp_path / "file"
    path.write_bytes(b"data")
    monkeypatch.setattr(mmap, "mmap", PrivateOnly)
    disk = RealDisk()
    disk.settle(str(path))
    file = disk.open(str(path))
    assert not file.is_cached()
    assert file.read(0, 4) == b"data"
    assert file.is_cached()


def test_a_file_system_that_syncs_no_directories_is_refused() -> None:
    """/proc is one."""
    with pytest.raises(OSError, match=r"syncs no directories, .* keep the data on another one") as raised:
        RealDisk().sync_dir("/proc/tty")
    assert raised.value.filename == "/proc/tty"


def test_a_disk_that_is_memory_is_left_alone() -> None:
    if not os.path.isdir("/dev/shm"):
        pytest.skip("there is no /dev/shm, the file system in memory that this is about")
    fd = os.open("/dev/shm", os.O_RDWR | os.O_TMPFILE)
    os.write(fd, b"data")
    path = f"/proc/self/fd/{fd}"
    disk = RealDisk()
    disk.settle(path)
    assert disk.open(path).read(0, 10) == b"data"
    os.close(fd)
