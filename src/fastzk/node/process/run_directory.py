"""The directory of the sockets over which a node's processes ask each other.

It is DATA/run; or one among the temporary files, if the file system has no sockets, as some of networks and of virtual machines.

Rule: their address goes through a descriptor that children inherit: the path of a Unix socket is limited to 107 bytes, a data
directory's is not."""

import errno
import os
from pathlib import Path
lazy import shutil  # hardly ever needed, and with a megabyte of its own
lazy import tempfile

from fastzk.config import ConfigError
from fastzk.storage.permissions import why_denied
from fastzk.transport.listen import listen_unix


class RunDirectory:
    """That of the data directory with this uid, open at `fd`.  Raises ConfigError when there can be none."""

    def __init__(self, data_dir: Path, uid: int) -> None:
        path = data_dir / "run"
        self._elsewhere: Path | None = None
        try:
            self.fd = _open_emptied(path)
            if not _has_sockets(self.fd):
                os.close(self.fd)
                path = self._elsewhere = Path(tempfile.gettempdir(), f"fastzk-{uid:016x}")
                self.fd = _open_emptied(path)
                if os.fstat(self.fd).st_uid != os.geteuid():
                    raise PermissionError(errno.EPERM, "belongs to another user")
        except OSError as error:
            why = "" if self._elsewhere else why_denied(OSError(error.errno, "", path))  # a stranger's is not to be taken over
            why = why or "; it must be a directory of this node's own"
            raise ConfigError(f"{path}: {error.strerror or error}{why}") from error

    def leave(self) -> None:
        """The node ends: one among the temporary files is removed."""
        if self._elsewhere:
            shutil.rmtree(self._elsewhere, ignore_errors=True)


def _open_emptied(path: Path) -> int:
    """A directory of the node's own, made if need be.  What a node that was killed has left there goes: the data directory is
    locked, so nobody uses it but a backup, for a moment."""
    path.mkdir(mode=0o700, exist_ok=True)
    for left in path.iterdir():
        if left.is_socket():
            left.unlink(missing_ok=True)
    return os.open(path, os.O_RDONLY | os.O_DIRECTORY)


def _has_sockets(directory_fd: int) -> bool:
    """Whether Unix sockets can be made in a directory."""
    path = f"/proc/self/fd/{directory_fd}/probe"
    try:
        listen_unix(path).close()
        os.unlink(path)
    except OSError:
        return False
    return True
