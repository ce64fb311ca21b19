"""Backups over HTTP: what `fastzk backup` writes, made by a process of its own and passed on as it comes.

    admin port --starts--> python -m fastzk.node.http.backup DATA_DIR SERVED_ZXID --pipe--> client

That process says "ZXID SIZE" in a line, and then the backup; what keeps it from that it says on stderr.
Rules: there is one at a time, since each takes as much memory as the node's tree.  It steps back as the admin port does, and where
memory is short it ends, and not the node.  However its client leaves, it ends with him."""

import asyncio
import contextlib
import io
import logging
import os
import subprocess
import sys
from collections.abc import AsyncGenerator
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from pathlib import Path
from typing import IO

from fastzk.node.http.server import Answer
from fastzk.node.process.child import die_with_parent, set_name
from fastzk.storage.stored_state import StateDamaged, read_state, write_state

# For a client to take all of it: so long he keeps others waiting.
BACKUP_S = 3600.0
PIECE_BYTES = 64 << 10
CUT_OFF = "this node does not hear or store what is committed, so the newest writes would be missing; ask another node"

logger = logging.getLogger("fastzk.admin")


class BackupError(Exception):
    """There is none; the text says why."""

    def __init__(self, status: HTTPStatus, reason: str) -> None:
        super().__init__(reason)
        self.status = status


class Backups:
    """Those of one node."""

    def __init__(self, data_dir: str) -> None:
        self._data_dir = data_dir
        self._is_busy = False
        self._reader: ThreadPoolExecutor | None = None

    async def answer(self, served_zxid: int = 0) -> Answer:
        """Makes one that has all up to there and sends it, with ZooKeeper's headers.  Raises BackupError."""
        if self._is_busy:
            raise BackupError(HTTPStatus.TOO_MANY_REQUESTS, "a backup is being made; ask again when it is done")
        pieces = self._pieces(served_zxid)
        zxid, size = (await anext(pieces)).decode().split()  # what has begun ends its process, however it is left
        headers = [("last_zxid", zxid), ("snapshot_size", size), ("Content-Length", size)]
        return Answer(HTTPStatus.OK, pieces, "application/octet-stream", headers, BACKUP_S)

    async def _pieces(self, served_zxid: int) -> AsyncGenerator[bytes]:
        """The line with zxid and size, and then the backup."""
        command = [sys.executable, "-P", "-m", __name__, self._data_dir, str(served_zxid)]
        try:
            reader = self._started_reader()
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        except (OSError, RuntimeError) as error:
            why = f"no process can be started for a backup: {error}; see how many processes, threads and files a node may have"
            raise BackupError(HTTPStatus.SERVICE_UNAVAILABLE, why) from error
        self._is_busy = True
        assert process.stdout is not None
        assert process.stderr is not None
        beside = asyncio.get_running_loop().run_in_executor
        try:
            line = await beside(reader, process.stdout.readline)
            if not line:
                raise _error(await beside(reader, process.stderr.read))
            yield line
            while piece := await beside(reader, process.stdout.read, PIECE_BYTES):
                yield piece
            if await beside(reader, process.wait):
                failure = _error(await beside(reader, process.stderr.read))
                logger.warning("a backup that was asked for by HTTP is not whole: %s", failure)
                raise ConnectionAbortedError(str(failure))
        finally:
            process.kill()
            try:
                await beside(reader, process.communicate)
            finally:
                self._is_busy = False

    def _started_reader(self) -> ThreadPoolExecutor:
        """The one thread that waits for such processes.  Raises RuntimeError where there is none to be had."""
        if self._reader is None:
            reader = ThreadPoolExecutor(1, "backup")
            reader.submit(lambda: None)
            self._reader = reader
        return self._reader


def _error(said: bytes) -> BackupError:
    """By what the process has said last."""
    reason = said.decode(errors="replace").strip().rpartition("\n")[2]
    status = HTTPStatus.SERVICE_UNAVAILABLE if reason == CUT_OFF else HTTPStatus.INTERNAL_SERVER_ERROR
    return BackupError(status, reason or "the process that makes backups was killed, most likely since memory is short")


class _Measure(io.BytesIO):
    """Keeps nothing but the size of what is written."""

    size = 0

    def write(self, piece: bytes, /) -> int:  # type: ignore[override]
        self.size += len(piece)
        return len(piece)


def write_sized_backup(data_dir: str, stream: IO[bytes], served_zxid: int = 0) -> None:
    """Writes the line that says what the backup is, and the backup.  Raises StateDamaged or OSError."""
    state, measure = read_state(data_dir, served_zxid=served_zxid), _Measure()
    if state.is_cut_off:
        raise StateDamaged(CUT_OFF)
    write_state(state, measure)
    stream.write(f"{state.end.last_zxid:#x} {measure.size}\n".encode())
    write_state(state, stream)
    stream.flush()


def _main(data_dir: str, served_zxid: str) -> int:
    """The process that makes one.  Gives its exit status."""
    set_name("fzk-backup")
    die_with_parent(os.getppid())
    with contextlib.suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000")
    try:
        write_sized_backup(data_dir, sys.stdout.buffer, int(served_zxid))
    except (StateDamaged, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(_main(*sys.argv[1:]))
