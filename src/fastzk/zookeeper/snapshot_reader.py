"""ZooKeeper's snapshot files: from bytes, perhaps compressed, to the pieces that a Replay takes.

    int magic ZKSN, int version 2, long | sessions, ACL table, znodes, end mark | seal | parts of later versions, each with a seal

    seal      long Adler-32 of all before it, string "/"
    parts     3.6: digest (long zxid, int version, long digest); 3.9: long last zxid.  Told apart by how many bytes there are

A snapshot is written under its final name, so a crash leaves one that is not whole: then ZooKeeper takes the one before, and so do
we.  The last seal stands for the whole file; what is right by it and cannot be taken all the same is no damage."""

import gzip
import os
import struct
import zlib
from collections.abc import Callable, Iterator
from typing import IO, NamedTuple

from fastzk._core.memory.arena import Arena
from fastzk.zookeeper._replay import Replay, ReplayError
from fastzk.zookeeper._snappy import uncompressed
from fastzk.zookeeper.files import FileDamaged

# Is told how far a file is read: its path, bytes, its size.
Tell = Callable[[str, int, int], None]

PIECE_BYTES = 1 << 20
MAGIC = b"ZKSN"
VERSION = 2
DIGEST_VERSION = 2
_HEADER = struct.Struct(">4siq")
_SEAL = struct.Struct(">qi1s")
_DIGEST = struct.Struct(">qiQ")
_LAST_ZXID_SIZE = 8
# What may stand behind the znodes: whether there is a digest, by the size of it all.
_ENDINGS = {
    _SEAL.size: False,
    _SEAL.size + _DIGEST.size + _SEAL.size: True,
    _SEAL.size + _DIGEST.size + _SEAL.size + _LAST_ZXID_SIZE + _SEAL.size: True,
    _SEAL.size + _LAST_ZXID_SIZE + _SEAL.size: False,
}
_SNAPPY_HEADER = b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1)


class ToldDigest(NamedTuple):
    """ZooKeeper's digest of the tree, as of a zxid; that may be later than the snapshot's."""

    zxid: int
    digest: int


class CannotKeep(ValueError):  # noqa: N818
    """What ZooKeeper holds is right, and more than fastzk can hold; the text says what."""


def read_snapshot(path: str, zxid: int, arena: Arena, tell: Tell) -> tuple[Replay, ToldDigest | None]:
    """Makes what a snapshot holds in a new arena.

    Raises FileDamaged when it is not whole, CannotKeep, MemoryError, OSError."""
    body = _Body(path, Replay(arena, zxid))
    size, taken, checksum, kept = os.path.getsize(path), 0, 1, b""
    try:
        with open(path, "rb") as file:
            for piece in _pieces(path, file):
                tell(path, file.tell(), size)
                body.take(piece, is_first=not taken)
                taken += len(piece)
                piece = kept + piece
                checksum = zlib.adler32(memoryview(piece)[: -_SEAL.size], checksum)
                kept = piece[-_SEAL.size :]
    except (EOFError, zlib.error, gzip.BadGzipFile) as error:
        raise FileDamaged(path, taken, f"is not whole: {error}") from error
    if kept != _SEAL.pack(checksum, 1, b"/"):
        raise FileDamaged(path, taken, "is not whole, or was changed: its checksum is wrong")
    if body.refusal:
        raise CannotKeep(f"{path}: {body.refusal}")
    if len(body.ending) not in _ENDINGS:
        raise FileDamaged(path, taken, "ends in a way that no version of ZooKeeper is known to write")
    if not _ENDINGS[len(body.ending)]:
        return body.replay, None
    at, version, digest = _DIGEST.unpack_from(body.ending, _SEAL.size)
    return body.replay, ToldDigest(at, digest) if at and version == DIGEST_VERSION else None


class _Body:
    """What stands between the header and the seals, on its way into the arena."""

    def __init__(self, path: str, replay: Replay) -> None:
        self.replay = replay
        self.refusal = ""  # why the rest is not looked at; whether that is damage, the seal says
        self.ending = b""  # the seals and later parts, or more than these can be
        self._path = path
        self._is_whole = False

    def take(self, piece: bytes, *, is_first: bool) -> None:
        """Raises FileDamaged for what is no snapshot at all."""
        if is_first:
            if len(piece) < _HEADER.size or not piece.startswith(MAGIC):
                raise FileDamaged(self._path, 0, "is no snapshot of ZooKeeper, or not whole")
            if (version := _HEADER.unpack_from(piece)[1]) != VERSION:
                self.refusal = f"is of version {version}, and this version of fastzk knows version {VERSION}"
            piece = piece[_HEADER.size :]
        if self._is_whole:
            self.ending += piece[: 1 + max(_ENDINGS) - len(self.ending)]
        elif not self.refusal:
            try:
                behind = self.replay.feed(piece)
            except ReplayError as error:
                self.refusal = f"offset {error.offset + _HEADER.size}: {error}"
                return
            if behind is not None:
                self._is_whole = True
                self.ending = piece[len(piece) - behind :]


def _pieces(path: str, file: IO[bytes]) -> Iterator[bytes]:
    """The file's bytes as they were before they were compressed.  Raises EOFError, zlib.error, gzip.BadGzipFile."""
    if path.endswith(".snappy"):
        if file.read(len(_SNAPPY_HEADER)) != _SNAPPY_HEADER:
            raise EOFError("it has no right header")
        while size := file.read(4):
            yield uncompressed(file.read(int.from_bytes(size, "big")))
        return
    stream: IO[bytes] = gzip.GzipFile(fileobj=file) if path.endswith(".gz") else file  # type: ignore[assignment]
    while piece := stream.read(PIECE_BYTES):
        yield piece
