"""The disk as storage sees it: a small Protocol, and the real one.  The simulated twin is tests/support/disk.py.

Rules every Disk keeps:
  * Nothing written is on the disk before sync() of its file returned; no file exists, or is gone, for certain before
    sync_dir() of its directory returned.
  * write() writes all or raises; what was not yet written reads as zeros.
  * A failure is an OSError that names the file, and what was done with it where.  Whoever sees one from write, truncate or
    sync ends the process: what a failed sync left behind is unknown, and asking again would hide it.
  * What a process before this one wrote may stand in the kernel's memory and never have reached the disk.  A file is settled
    before anything rests on what is read of it, unless its name proves it: a file that is written under another name and
    renamed once its sync has succeeded.  Of a copy a name proves nothing, so who claims a directory syncs all (syncing.py).
"""

import contextlib
import errno
import mmap
import os
import threading
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple, Protocol

from fastzk.storage._pages import is_memory, resident
from fastzk.storage.extents import unwritten

FILE_MODE = 0o600
DIRECTORY_MODE = 0o700
COPY_PREFIX = "copy-of-"  # of a file that is to take another's place; one that is left over means nothing
COPY_BYTES = 1 << 20
FETCH_BYTES = 8 << 20  # read in a row by who fetches; less is read too soon for a thread to help
BLOCK_BYTES = 512  # of st_blocks, whatever the file system has (stat(2))

HAS_NO_SYNC = (errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP)  # not EROFS, which ext4 answers once its disk has failed
_UNSYNCED = (
    "the file system syncs no directories, so that a power failure could take whole files of acknowledged writes; "
    "keep the data on another one, such as ext4 on a disk of this machine"
)


class Status(NamedTuple):
    """Of what a path stands for; all 0 where that is nothing."""

    inode: tuple[int, int] = (0, 0)  # with its device: no other has it while somebody has this one open
    size: int = 0
    taken: int = 0  # bytes of the disk


class File(Protocol):
    """An open file."""

    path: str

    def size(self) -> int:
        """Bytes."""
        ...

    def read(self, offset: int, size: int) -> bytes:
        """Up to `size` bytes from offset on; fewer only at the end of the file."""
        ...

    def read_into(self, offset: int, buffer: bytearray) -> int:
        """Fills the buffer from offset on; gives with how many bytes, which are fewer only at the end of the file."""
        ...

    def fetch(self, offset: int, size: int) -> None:
        """Returns when a read() of that would wait for no disk."""
        ...

    def write(self, offset: int, data: bytes) -> None:
        """Writes all of data at offset, past the end if need be."""
        ...

    def truncate(self, size: int) -> None:
        """Cuts the file, or fills it up with zeros, to `size` bytes."""
        ...

    def sync(self) -> None:
        """Returns when everything written so far is on the disk, with all that is needed to read it back."""
        ...

    def close(self) -> None: ...


class Disk(Protocol):
    """Files by path."""

    def open(self, path: str, *, create: bool = False) -> File:
        """Opens for reading and writing.  With create it makes a new file; FileExistsError if there is one."""
        ...

    def list(self, directory: str) -> list[str]:
        """The names in a directory, sorted."""
        ...

    def remove(self, path: str) -> None: ...

    def rename(self, old: str, new: str) -> None:
        """Gives a file another name, in one step; a file that had that name is gone.  Certain once sync_dir() of the
        new name's directory returned, and then of the old one's."""
        ...

    def sync_dir(self, directory: str) -> None:
        """Returns when every file made in, renamed into or removed from the directory is so on the disk."""
        ...

    def settle(self, path: str) -> None:
        """Makes what is read of a file what the disk holds of it: what waits to be written is synced, and what a failed
        sync has left in memory is forgotten.  Nobody may have it open for writing."""
        ...

    def fetch(self, paths: Sequence[str]) -> None:
        """Says that these files are about to be read, from the first to the last.  A matter of speed only: it raises nothing."""
        ...

    def exists(self, path: str) -> bool:
        """Raises OSError when that cannot be told: who hears that a file is missing may give up good data."""
        ...

    def status(self, path: str) -> Status:
        """All zeros for what is not there.  Raises OSError as exists() does."""
        ...

    def room(self, directory: str) -> tuple[int, int]:
        """Bytes that are free for what is in a directory, and the size of its file system."""
        ...

    def taken(self, directory: str) -> int:
        """Bytes that the files in a directory have."""
        ...

    def make_dir(self, directory: str) -> None:
        """Makes a directory; none above it."""
        ...


@contextlib.contextmanager
def _told(path: str, what: str) -> Iterator[None]:
    """Calls on a descriptor fail without a name."""
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, f"{what} failed: {error.strerror}", path) from error


class RealFile:
    """A file of the operating system."""

    def __init__(self, path: str, flags: int) -> None:
        self.path = path
        self._fd = os.open(path, flags | os.O_CLOEXEC, FILE_MODE)

    def size(self) -> int:
        return os.fstat(self._fd).st_size

    def read(self, offset: int, size: int) -> bytes:
        pieces: list[bytes] = []
        while size > 0:
            with _told(self.path, f"read at offset {offset}"):
                piece = os.pread(self._fd, size, offset)
            if not piece:
                break
            pieces.append(piece)
            offset += len(piece)
            size -= len(piece)
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def read_into(self, offset: int, buffer: bytearray) -> int:
        filled = 0
        while filled < len(buffer):
            with _told(self.path, f"read at offset {offset + filled}"), memoryview(buffer) as view:
                size = os.preadv(self._fd, [view[filled:]], offset + filled)
            if not size:
                break
            filled += size
        return filled

    def fetch(self, offset: int, size: int) -> None:
        """What is sent to /dev/null is read, but not copied.  POSIX_FADV_WILLNEED would bring only a first piece, and not wait."""
        end = offset + size
        try:
            with open(os.devnull, "r+b", buffering=0) as nowhere:
                while offset < end and (sent := os.sendfile(nowhere.fileno(), self._fd, offset, end - offset)):
                    offset += sent
        except OSError:  # not every file system or sandbox lets it be done so; a disk that fails says so again
            for place in range(offset, end, COPY_BYTES):
                self.read(place, min(COPY_BYTES, end - place))

    def write(self, offset: int, data: bytes) -> None:
        with _told(self.path, f"write at offset {offset}"):
            written = os.pwrite(self._fd, data, offset)
            if written != len(data):
                # The kernel stops early when the disk is full or the file may not grow; the next write would say so.
                raise OSError(errno.ENOSPC, f"only {written} of {len(data)} bytes were written: {os.strerror(errno.ENOSPC)}")

    def truncate(self, size: int) -> None:
        with _told(self.path, f"truncate at offset {size}"):
            os.ftruncate(self._fd, size)

    def sync(self) -> None:
        with _told(self.path, "sync"):
            os.fdatasync(self._fd)

    def settle(self) -> None:
        """Syncs what waits, and has the kernel forget what it remembers of the file."""
        try:
            os.fdatasync(self._fd)
        except OSError:
            # A failure that no process was there to hear of is told once; what it has lost is forgotten below.  A disk that still
            # refuses says so again.
            self.sync()
        os.posix_fadvise(self._fd, 0, 0, os.POSIX_FADV_DONTNEED)

    def lost_parts(self) -> list[tuple[int, int]]:
        """Of a file that is settled: begin and end of what never reached the disk, and is refused for that reason.

        Some kernels answer EIO there until the file system is mounted anew, and zeros from then on; others zeros at once.  What
        was written and cannot be read is not among them."""
        with _told(self.path, "look at its extents"):
            parts = list(unwritten(self._fd, self.size()))
        return [(begin, end) for begin, end in parts if not self._is_readable(begin, end)]

    def _is_readable(self, begin: int, end: int) -> bool:
        try:
            for offset in range(begin, end, COPY_BYTES):
                self.read(offset, min(COPY_BYTES, end - offset))
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return False
        return True

    def is_cached(self) -> bool:
        """Whether the kernel may still answer a read out of memory that is not the disk itself.

        POSIX_FADV_DONTNEED is an advice: a page that another program has mapped stays."""
        if not self.size() or is_memory(self._fd):
            return False
        # Some file systems of networks and virtual machines refuse shared mappings.
        with mmap.mmap(self._fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as region:
            return resident(region) > 0

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


def _fetch(paths: Sequence[str], cores: Collection[int]) -> None:
    """Reads files, so that they are in the kernel's memory: from their end, towards who reads them from their beginning.

    What fails here fails again for who needs the file, and is told there."""
    with contextlib.suppress(OSError):
        os.sched_setaffinity(0, cores)
        for path in reversed(paths):
            with contextlib.closing(RealFile(path, os.O_RDONLY)) as file:
                for begin in reversed(range(0, file.size(), FETCH_BYTES)):
                    file.fetch(begin, FETCH_BYTES)


class RealDisk:
    """The operating system's files."""

    def __init__(self, spare_cores: Collection[int] = ()) -> None:
        """spare_cores: where a thread may fetch files from the disk, beside their reader."""
        self._spare_cores = spare_cores
        self._fetching: threading.Thread | None = None

    def open(self, path: str, *, create: bool = False) -> RealFile:
        return RealFile(path, os.O_RDWR | (os.O_CREAT | os.O_EXCL if create else 0))

    def list(self, directory: str) -> list[str]:
        return sorted(os.listdir(directory))

    def remove(self, path: str) -> None:
        os.unlink(path)

    def rename(self, old: str, new: str) -> None:
        os.rename(old, new)

    def sync_dir(self, directory: str) -> None:
        fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            with _told(directory, "sync of the directory"):
                try:
                    os.fsync(fd)
                except OSError as error:
                    if error.errno in HAS_NO_SYNC:
                        raise OSError(error.errno, _UNSYNCED) from error
                    raise
        finally:
            os.close(fd)

    def settle(self, path: str) -> None:
        if self._fetching is not None:
            self._fetching.join()  # what it brings would look like pages that the kernel does not forget
        file = self.open(path)
        try:
            file.settle()
            is_cached = file.is_cached()  # before anything is read
            lost = file.lost_parts()
        finally:
            file.close()
        if is_cached or lost:
            self._renew(path, lost)

    def fetch(self, paths: Sequence[str]) -> None:
        with contextlib.suppress(OSError):  # who reads them is told
            if self._spare_cores and sum(map(os.path.getsize, paths)) > FETCH_BYTES:
                self._fetching = threading.Thread(target=_fetch, args=(paths, self._spare_cores), name="fetch", daemon=True)
                self._fetching.start()

    def _renew(self, path: str, lost: Sequence[tuple[int, int]]) -> None:
        """Puts a copy in a file's place, with zeros for what is lost: it has no past, so a sync that succeeds proves all of it."""
        directory, _, name = path.rpartition("/")
        copy = f"{directory}/{COPY_PREFIX}{name}"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(copy)
        old, new = self.open(path), self.open(copy, create=True)
        try:
            start, size = 0, old.size()
            for stop, following in [*lost, (size, size)]:
                for offset in range(start, stop, COPY_BYTES):
                    new.write(offset, old.read(offset, min(COPY_BYTES, stop - offset)))
                start = following
            new.truncate(size)
            new.sync()
        finally:
            old.close()
            new.close()
        os.rename(copy, path)
        self.sync_dir(directory)

    def exists(self, path: str) -> bool:
        try:
            os.lstat(path)
        except FileNotFoundError, NotADirectoryError:
            return False
        return True

    def status(self, path: str) -> Status:
        try:
            found = os.stat(path)
        except FileNotFoundError, NotADirectoryError:
            return Status()
        return Status((found.st_dev, found.st_ino), found.st_size, found.st_blocks * BLOCK_BYTES)

    def room(self, directory: str) -> tuple[int, int]:
        found = os.statvfs(directory)
        return found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize

    def taken(self, directory: str) -> int:
        size = 0
        with os.scandir(directory) as entries:
            for entry in entries:
                with contextlib.suppress(FileNotFoundError):  # it goes as we look
                    size += entry.stat(follow_symlinks=False).st_blocks * BLOCK_BYTES
        return size

    def make_dir(self, directory: str) -> None:
        Path(directory).mkdir(mode=DIRECTORY_MODE)
