"""`fastzk-node recover`: one node begins anew when a majority of its ensemble is gone for good.  docs/recovery.md is the runbook.

Rule: it says what may be lost before it changes anything, and wants a yes.  Rule: what it changes is kept."""

import os
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime

from fastzk._core.apply.machine import RULES
from fastzk.state.members import NOWHERE, Member, Members
from fastzk.storage.checked import TextDamaged
from fastzk.storage.data_directory import LOG_NAME, SNAPSHOTS_NAME, IdentityError, claimed
from fastzk.storage.disk import RealDisk
from fastzk.storage.mounts import is_mount_point
from fastzk.storage.new_history import begin_history, finish, write_directory
from fastzk.storage.permissions import check_writable, why_denied
from fastzk.storage.segments import LogDamaged
from fastzk.storage.stored_state import StoredState, read_directory
lazy from fastzk.node.main import parse_arguments  # which knows this command

YES = "--yes"

_WARNING = """\
What the other members have acknowledged behind the last entry is lost.  If several nodes are left, look at each of them, and
go on with the one whose last zxid is the highest.  Go on only if a majority of the members is gone for good: together they would
go on with the old history, beside the new one."""


def main(arguments: Sequence[str]) -> int:
    """The words behind `recover`: --yes, and options of fastzk-node, of which the data directory counts; and --id, where no
    file says it any more.

    Gives the exit status.  Raises ConfigError, IdentityError."""
    config = parse_arguments([*(each for each in arguments if each != YES), "--insecure-listen"])  # nothing listens here
    path = str(config.data_dir)
    with ExitStack() as stack:
        try:
            stack.enter_context(claimed(path))
            return _recover(path, config.node_id, is_sure=YES in arguments)
        except OSError as error:  # told while root still acts as the directory's owner
            raise IdentityError(f"{error.filename or path}: {error.strerror}{why_denied(error)}") from error


def _recover(path: str, node_id: int, *, is_sure: bool) -> int:
    if finish(path):
        print(f"{path}: what was cut short before is done now")
        return 0
    try:
        state = read_directory(RealDisk(), path, is_running=False)
    except (LogDamaged, TextDamaged, ValueError) as damage:
        raise IdentityError(f"{damage}; nothing was changed") from damage
    state.node_id = state.node_id or node_id
    print(_told(path, state), flush=True)
    if len(state.members.members) > 1:
        print(f"\n{_WARNING}", flush=True)
    _check_movable(path)
    if not is_sure and not _is_confirmed():
        print("Nothing was changed.")
        return 1
    own = state.members.get(state.node_id) or Member(state.node_id, "voter", NOWHERE)
    begin_history(state, Members((replace(own, role="voter", directory=0),), version=state.members.version + 1))
    try:
        former = write_directory(path, state.node_id, state, time.time())
    except KeyboardInterrupt:
        print("\nInterrupted, and perhaps not done: run it again before the node is started.", file=sys.stderr)
        raise
    print(f"\nNode {state.node_id} is an ensemble of its own now.  What was there is kept in {former}")
    return 0


def _check_movable(path: str) -> None:
    """Raises IdentityError or OSError where it would end half done: to move a directory is to write its `..`."""
    snapshots = f"{path}/{SNAPSHOTS_NAME}"
    check_writable(f"{path}/{LOG_NAME}")
    if is_mount_point(snapshots):
        raise IdentityError(f"{snapshots}: is a mount point, and cannot be set aside; put a copy in its place. Nothing was changed")
    if not os.path.islink(snapshots):
        check_writable(snapshots)


def _told(path: str, state: StoredState) -> str:
    """What there is."""
    end, counts = state.end, state.machine.counts
    others = ", ".join(str(each.node_id) for each in state.members.members if each.node_id != state.node_id)
    written = datetime.fromtimestamp(end.last_time_ms / 1000, UTC).isoformat(sep=" ", timespec="seconds")
    committed = f"{state.committed_index} for certain; what is behind it is kept, acknowledged or not"
    if not state.committed_index:
        committed = "not noted; all entries are kept, acknowledged or not"
    elif state.committed_index > end.last_index:
        committed = f"{state.committed_index}, so at least {state.committed_index - end.last_index} committed entries are lost"
    lines = [
        f"{path}: node {state.node_id}; the other members are {others or 'none'}",
        f"    last entry    {end.last_index}, zxid {end.last_zxid:#x}, written {written}",
        f"    committed     {committed}",
        f"    epoch         {max(state.epoch, end.last_zxid >> 32):#x}",
        f"    znodes        {counts['znodes']}, of which {counts['ephemerals']} are ephemeral and go",
        f"    sessions      {counts['sessions']}, which all expire",
    ]
    if os.path.islink(log := f"{path}/{LOG_NAME}"):
        lines.append(f"    log           in {os.path.realpath(log)}, and set aside there: also for any copy with the same link")
    if state.machine.rules < RULES:
        lines.append("    upgrade       open, and this ends it: no former version can use the directory afterwards, or join")
    if state.lost:
        lines.append(f"    LOST          {' and '.join(state.lost)}: missing or damaged, and made anew; such files hold no znodes")
    lines += [f"    WARNING       {each}" for each in state.warnings()]
    if state.damage is not None:
        lines.append(f"    DAMAGED       {state.damage}: what was behind the last entry is lost")
    return "\n".join(lines)


def _is_confirmed() -> bool:
    if not sys.stdin.isatty():
        raise IdentityError(f"nobody is there to say yes, so nothing was changed; {YES} says it")
    return input("\nBegin anew with this node alone?  Type yes: ").strip().lower() == "yes"
