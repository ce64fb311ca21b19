"""A large file that is written beside a node's log.

It is synced as it grows: a flood of dirty pages would delay the log's next sync."""

import os
from io import BufferedWriter
lazy from collections.abc import Buffer

from fastzk import limits


class SteadyFile(BufferedWriter):
    """A regular file to write, over a FileIO."""

    _unsynced_bytes = 0

    def write(self, piece: Buffer, /) -> int:
        written = super().write(piece)
        self._unsynced_bytes += written
        if self._unsynced_bytes >= limits.COPY_SYNC_BYTES:
            self.flush()
            os.fdatasync(self.fileno())
            self._unsynced_bytes = 0
        return written
