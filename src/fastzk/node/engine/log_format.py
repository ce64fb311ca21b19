"""When a node begins to write its log's files over, which takes segments of version 2 (docs/internals/log-format.md).

Rule: not before the rules that bring them hold: until an upgrade is ended, the version before must be able to come back.  To a
directory that was restored none can.
Rule: not before the directory's identity keeps that version out, which would take them for damaged and set them aside.
Rule: free files that a process before this one has left are removed, beside the turns, and not written over: in a directory
that was copied while its node ran they may hold anything."""

import errno
from contextlib import suppress
from functools import partial

from fastzk.config import NodeConfig
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.ports import World
from fastzk.storage.data_directory import STAMPED_FORMAT, may_hold_stamps, write_identity
from fastzk.storage.log import LogWriter
from fastzk.storage.segments import FREE_PREFIX

RULES_WITH_STAMPS = 4


class LogFormat:
    """One node's."""

    def __init__(self, config: NodeConfig, world: World, writer: LogWriter, files: DiskTasks) -> None:
        directory = str(config.data_dir)
        self._writer = writer
        self._files = files
        self._save = partial(write_identity, world.disk, directory, config.node_id, world.uid, STAMPED_FORMAT)
        self._is_saved = may_hold_stamps(world.disk, directory)  # or being saved
        self._disk, log = world.disk, writer.log.directory
        self._left = [f"{log}/{name}" for name in world.disk.list(log) if name.startswith(FREE_PREFIX)]
        if self._is_saved:
            writer.reuse_files()

    def tend(self, rules: int) -> None:
        """These rules hold by now."""
        if self._left:  # one at a time, and not at the start, whose syncs would wait for them
            self._files.do(partial(self._remove, self._left.pop()))
        if rules >= RULES_WITH_STAMPS and not self._is_saved:
            self._is_saved = True
            self._files.do(self._save, self._saved)

    def _remove(self, path: str) -> None:
        with suppress(FileNotFoundError):  # somebody has made room by hand
            self._disk.remove(path)

    def _saved(self, error: Exception | None) -> None:
        if error is None:
            self._writer.reuse_files()
        elif isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
            self._is_saved = False  # the log goes on as it is until there is room
        else:
            raise error
