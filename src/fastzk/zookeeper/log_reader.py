"""The records of ZooKeeper's log files.

    file      header: int magic ZKLG, int version 2, long | record... | zeros, since a file grows by 64 MiB at a time
    record    long Adler-32 of the payload | int length | payload | 'B'

A crash leaves a record that is not whole, with nothing behind it; ZooKeeper ends reading there, and goes on with the next file.  It
does so as well where a changed byte only looks like that, and loses all that follows in the file: here that is damage."""

import mmap
import os
import struct
import zlib
from collections.abc import Iterator

from fastzk.zookeeper.files import FileDamaged

MAGIC = b"ZKLG"
VERSION = 2
_HEADER = struct.Struct(">4siq")
_RECORD = struct.Struct(">qi")
_END = b"B"
_LOOK_BYTES = 1 << 20
ADVICE = "take the files of another server, or cut this one there (`truncate -s {} FILE`), which loses all that follows in it"


def records(path: str, *, is_last: bool) -> Iterator[tuple[int, bytes]]:
    """The offset and payload of each record.  is_last: no file follows.  Raises FileDamaged, OSError."""
    with open(path, "rb") as file:
        size = os.fstat(file.fileno()).st_size
        if size == 0 and is_last:
            return  # made by a server that ended before its first record
        if size < _HEADER.size:
            raise FileDamaged(path, 0, "is no log of ZooKeeper: it is empty or has no header")
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
            magic, version, _ = _HEADER.unpack_from(data)
            if magic != MAGIC or version != VERSION:
                raise FileDamaged(path, 0, f"begins with {magic!r} and version {version}, not with {MAGIC!r} and {VERSION}")
            at = _HEADER.size
            while at + _RECORD.size < size:
                checksum, length = _RECORD.unpack_from(data, at)
                begin = at + _RECORD.size
                end = begin + length
                if length <= 0 or end >= size or data[end] != _END[0]:
                    break
                payload = data[begin:end]
                if zlib.adler32(payload) != checksum:
                    raise FileDamaged(path, at, f"a record whose checksum is wrong; {ADVICE.format(at)}")
                yield at, payload
                at = end + 1
            if not _is_end(data, at):
                raise FileDamaged(path, at, f"no record is whole here, though the log goes on; {ADVICE.format(at)}")


def _is_end(data: mmap.mmap, at: int) -> bool:
    """Whether nothing stands here but what a crash leaves of one record."""
    written = _written_end(data, at)
    if written <= at + _RECORD.size:
        return True
    checksum, length = _RECORD.unpack_from(data, at)
    begin = at + _RECORD.size
    if length < 0 or written > begin + length:
        return False
    # The length itself may have changed: then the checksum fits what stands before another end mark.
    found, place = 1, data.find(_END, begin, written)
    while place >= 0:
        found = zlib.adler32(data[begin:place], found)
        if found == checksum:
            return False
        begin, place = place, data.find(_END, place + 1, written)
    return True


def _written_end(data: mmap.mmap, at: int) -> int:
    """Where the zeros begin that reach to the end of the file; `at` if all from there on are zeros."""
    end = len(data)
    while end > at:
        begin = max(at, end - _LOOK_BYTES)
        if kept := data[begin:end].rstrip(b"\0"):
            return begin + len(kept)
        end = begin
    return at
