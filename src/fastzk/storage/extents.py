"""Which parts of a file have never reached the disk, as its file system says (FIEMAP, linux/fiemap.h)."""

import errno
import fcntl
import struct
from collections.abc import Iterator

_FS_IOC_FIEMAP = 0xC020660B
_DELALLOC, _UNWRITTEN = 0x4, 0x800  # it has no place there yet; it has one, and nothing was written to it
_REQUEST = struct.Struct("=QQ4xII4x")  # start, length, extents found, room for extents
_EXTENT = struct.Struct("=Q8xQ16xI12x")  # offset in the file, length, flags
_EXTENTS_MAX = 256  # of one answer


def unwritten(fd: int, size: int) -> Iterator[tuple[int, int]]:
    """Begin and end of each such part of the first `size` bytes; none where the file system does not tell.  Raises OSError."""
    start = 0
    while start < size:
        answer = bytearray(_REQUEST.pack(start, size - start, 0, _EXTENTS_MAX) + bytes(_EXTENTS_MAX * _EXTENT.size))
        try:
            fcntl.ioctl(fd, _FS_IOC_FIEMAP, answer)
        except OSError as error:
            if error.errno in (errno.EOPNOTSUPP, errno.ENOTTY, errno.ENOSYS, errno.EINVAL, errno.EPERM, errno.EACCES):
                return
            raise
        _, _, count, _ = _REQUEST.unpack_from(answer)
        for offset, length, flags in _EXTENT.iter_unpack(answer[_REQUEST.size :][: count * _EXTENT.size]):
            start = min(offset + length, size)
            if flags & (_DELALLOC | _UNWRITTEN) and offset < start:
                yield offset, start
        if count < _EXTENTS_MAX:
            return
