"""Makes a data directory with which Apache ZooKeeper starts, from a tree of fastzk's.

    writer = SnapshotWriter(arena, PIECE_BYTES)
    write_directory("TARGET", writer, zxid)

    TARGET/version-2/snapshot.<zxid>     all of it; there is no log, so this is the state that servers begin with
    TARGET/version-2/currentEpoch        the zxid's, in decimal: a server does not start with a lower one,
    TARGET/version-2/acceptedEpoch       nor with one here that is below the other

The snapshot, all big-endian.  Each part ends with a seal: long Adler-32 of everything before it, string "/".  Servers older than a
part ignore it.

    header       int "ZKSN", int 2, long -1
    records      of _snapshot_writer.pyx                                          seal
    digest       long zxid, int 2, long digest of the tree           3.6 on       seal
    last zxid    long                                                3.9 on       seal

Rule: it is all there or not at all: it gets its name, version-2, once it is on the disk.
Rule: nothing else is there.  A server replays every log that it finds on top, and takes the snapshot with the highest zxid."""

import os
import shutil
import struct
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from io import FileIO
from typing import IO

from fastzk.storage.disk import RealDisk
from fastzk.storage.steady_file import SteadyFile
from fastzk.storage.syncing import sync_names
from fastzk.zookeeper._snapshot_writer import SnapshotWriter

PIECE_BYTES = 1 << 20

_HEADER = struct.pack(">4siq", b"ZKSN", 2, -1)
_DIGEST = struct.Struct(">qiQ")
_DIGEST_VERSION = 2
_ZXID = struct.Struct(">q")
_SEAL = struct.Struct(">qi1s")
_NAME = "version-2"
_MADE = "version-2.new"
# What a server wants or leaves beside version-2, and replays nothing of.
_HARMLESS = frozenset(("myid", "initialize", "lost+found"))


class TargetInUse(ValueError):  # noqa: N818
    """There is something in the directory already; the text names it."""


def check_target(path: str) -> None:
    """Whether it is a new directory, or as good as one.  Raises TargetInUse, OSError."""
    if _is_there(path) and (there := sorted(set(os.listdir(path)) - _HARMLESS)):
        raise TargetInUse(
            f"{path}: is not empty, it holds {there[0]!r}; ZooKeeper would replay old logs on top, so name a new directory"
        )


def write_directory(path: str, writer: SnapshotWriter, zxid: int) -> None:
    """Makes the directory, or fills it.  zxid: the last one that any client has seen, or a higher one.

    Raises TargetInUse, OSError."""
    check_target(path)
    is_new = not _is_there(path)
    os.makedirs(path, exist_ok=True)
    made = f"{path}/{_MADE}"
    os.mkdir(made, 0o700)
    try:
        _write_files(made, writer, zxid)
        os.rename(made, f"{path}/{_NAME}")
    except BaseException:
        shutil.rmtree(path if is_new else made)
        raise
    sync_names(path)


def _is_there(path: str) -> bool:
    """Raises OSError when that cannot be told: what is taken for new is removed after a failure."""
    return RealDisk().exists(path) or os.path.islink(path)


def _write_files(made: str, writer: SnapshotWriter, zxid: int) -> None:
    with _new_file(f"{made}/snapshot.{zxid:x}") as file:
        _write_snapshot(_Sealed(file), writer, zxid)
    for name in ("currentEpoch", "acceptedEpoch"):
        with _new_file(f"{made}/{name}") as file:
            file.write(b"%d" % (zxid >> 32))
    RealDisk().sync_dir(made)


def _write_snapshot(sealed: _Sealed, writer: SnapshotWriter, zxid: int) -> None:
    sealed.write(_HEADER)
    while (piece := writer.next_piece()) is not None:
        sealed.write(piece)
    sealed.seal()
    sealed.write(_DIGEST.pack(zxid, _DIGEST_VERSION, writer.digest))
    sealed.seal()
    sealed.write(_ZXID.pack(zxid))
    sealed.seal()


class _Sealed:
    """A file with checksums of all that stands before them."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._checksum = zlib.adler32(b"")

    def write(self, piece: bytes) -> None:
        self._file.write(piece)
        self._checksum = zlib.adler32(piece, self._checksum)

    def seal(self) -> None:
        self.write(_SEAL.pack(self._checksum, 1, b"/"))


@contextmanager
def _new_file(path: str) -> Iterator[IO[bytes]]:
    """One to write, for its owner alone, since it holds what ACLs hide; on the disk when this ends."""
    with SteadyFile(FileIO(path, "x", opener=lambda name, flags: os.open(name, flags, 0o600))) as file:
        yield file
        file.flush()
        os.fsync(file.fileno())
