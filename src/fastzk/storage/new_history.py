"""A new history that begins with the tree of an old one: what `fastzk restore` and `fastzk-node recover` make.

    restore_into("DATA", node_id, state, members, now_s)          begin_history() and write_directory()

Clients.  Whoever was connected to the old history comes back with the highest zxid that he has seen, and a server that is behind
it refuses him, for ever.  So the epoch goes on above every one that the old history may have reached (epoch_above).

Sessions.  None goes on.  What a client did after the state was taken is gone, and that it is he can only be told by the end of his
session: one whose session lived on would believe in the lock that he took since.  So its first block closes all, and with them go
their ephemeral znodes.  Clients are told that their session has expired, and begin another.

Old members.  The history's name is that of its first block, so nodes of the old one are strangers (transport/peer_links.py).  Nodes
that are restored from one file for the same members come to the same block, and found the ensemble as empty ones do, each of them
once (state/founding.py); one that is alone makes it unlike any other.

Rule: everything is made beside what is there (DATA/next), then takes its place, the identity last.  Killed anywhere, it has
either not begun, or is ended by the next try; until then no node starts there."""

import errno
import os
import shutil
from contextlib import ExitStack, closing
from itertools import zip_longest

from fastzk import limits
from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk.defs import OpCode
from fastzk.raft.messages import EPOCH_MAX
from fastzk.state.members import NOWHERE, Members
from fastzk.storage.checked import CheckedText
from fastzk.storage.data_directory import (
    FORMER_NAME,
    IDENTITY_NAME,
    LOG_NAME,
    MEMBERS_NAME,
    NEXT_NAME,
    RULES_NAME,
    SNAPSHOTS_NAME,
    STAMPED_FORMAT,
    IdentityError,
    claimed,
    contents,
    new_uid,
    whose,
    write_identity,
    write_rules,
)
from fastzk.storage.disk import Disk, RealDisk
from fastzk.storage.history import HISTORY_NAME, HistoryFile
from fastzk.storage.log_directory import log_files
from fastzk.storage.snapshot_file import read_chunks, read_header
from fastzk.storage.snapshots import SnapshotStore
from fastzk.storage.soundness import SOUNDNESS_NAME, Soundness, SoundnessFile
from fastzk.storage.stored_state import StoredState
from fastzk.storage.vote import VOTE_NAME, VoteFile
from fastzk.wire.blocks import BLOCK_MEMBERS

# No ensemble elects a leader each second for long, and none is older than this, 2026-01-01.  The other is for wrong clocks.
FIRST_S = 1_767_225_600
EPOCHS_SKIPPED = 1 << 16
SEED_BYTES = 16
ANOTHER_WAS_FINISHED = (
    "a command with other data, members or --id was cut short here; that one is done now, and this one is not.  "
    "For this one empty the directory, and run it again"
)

_OLD_NAME = "old"  # in DATA/next: what was there before
_DIVERGED_NAME = "diverged"  # of the old history only
# The identity first: without it no node starts.
_MADE = (IDENTITY_NAME, SOUNDNESS_NAME, VOTE_NAME, MEMBERS_NAME, RULES_NAME, HISTORY_NAME, LOG_NAME, SNAPSHOTS_NAME)


def epoch_above(epoch: int, now_s: float) -> int:
    """One that the history of this epoch has not reached by now, nor any that was restored from it."""
    return min(max(epoch + EPOCHS_SKIPPED, int(now_s) - FIRST_S), EPOCH_MAX - 1)


def begin_history(state: StoredState, members: Members) -> None:
    """Ends the state's history with the block that begins another one: these members, and no session."""
    is_shared = len(members.members) > 1
    is_reached = members.members[0].address != NOWHERE
    entries = [
        make_entry(OpCode.MEMBERS, members.encode()),
        make_entry(OpCode.EPOCH, bytes(SEED_BYTES) if is_shared else os.urandom(SEED_BYTES)),
        make_entry(OpCode.CONFIG, members.zookeeper_text({}).encode() if is_reached else b""),
        *(
            make_entry(OpCode.CLOSE_SESSION, session_id=each, attach_zxid=zxid)
            for each, zxid, _ in state.machine.sessions()
            for _ in range(1 + state.machine.ephemerals_of(each) // state.machine.session_piece)
        ),
    ]
    end = state.end
    first_zxid = ((end.last_zxid >> 32) + 1) << 32
    block = seal(entries, len(entries), end.last_index + 1, first_zxid, end.last_time_ms, end.last_checksum, BLOCK_MEMBERS)
    is_next = state.apply(block)
    assert is_next, "it was made to follow"
    assert not state.machine.sessions(), "a session goes on into another history"
    state.history = state.end.last_checksum


def restore_into(path: str, node_id: int, state: StoredState, members: Members, now_s: float) -> bool:
    """Makes an empty directory that of a node which founds an ensemble with this state.

    False if it ended another's making instead, which was cut short.  Raises IdentityError, OSError."""
    with claimed(path):
        if finish(path):
            begin_history(state, members)
            return is_made_of(path, node_id, state)
        if there := sorted(contents(path) - {NEXT_NAME}):
            raise IdentityError(f"{path}: is not empty, it holds {there[0]!r}; a backup is restored into an empty --data-dir")
        begin_history(state, members)
        write_directory(path, node_id, state, now_s)
        return True


def write_directory(path: str, node_id: int, state: StoredState, now_s: float) -> str:
    """Makes a claimed directory that of a node which begins with this state.

    Gives where the files are that were there, "" if there were none.  Raises OSError."""
    disk, made = RealDisk(), f"{path}/{NEXT_NAME}"
    shutil.rmtree(made, ignore_errors=True)
    disk.make_dir(made)
    try:
        _write_files(disk, made, node_id, state, epoch_above(max(state.epoch, state.end.last_zxid >> 32), now_s))
    except OSError:
        shutil.rmtree(made, ignore_errors=True)  # of a full disk nothing should be taken for good
        raise
    return _put_in_place(disk, path)


def _write_files(disk: Disk, made: str, node_id: int, state: StoredState, epoch: int) -> None:
    uid, index = new_uid(), state.end.last_index
    _write_snapshot(SnapshotStore(disk, f"{made}/{SNAPSHOTS_NAME}"), state)
    disk.make_dir(f"{made}/{LOG_NAME}")
    vote = VoteFile(disk, made, uid)
    vote.create()
    vote.load()
    vote.save(epoch, 0, index)
    HistoryFile(disk, made, node_id, uid).save(state.history)
    CheckedText(disk, made, MEMBERS_NAME, node_id, uid).save(state.members.encode())
    write_rules(disk, made, node_id, uid)
    SoundnessFile(disk, made, node_id, uid).save(Soundness.new(index))
    write_identity(disk, made, node_id, uid, STAMPED_FORMAT)  # older versions would take its soundness for damaged


def finish(path: str) -> bool:
    """Ends what write_directory() was killed in.  True if no node could have started before that.  Raises OSError."""
    disk, is_cut = RealDisk(), is_cut_short(path)
    made = f"{path}/{NEXT_NAME}"
    if is_cut or (disk.exists(f"{made}/{_OLD_NAME}") and not disk.exists(f"{made}/{IDENTITY_NAME}")):
        _put_in_place(disk, path)
    return is_cut


def is_cut_short(path: str) -> bool:
    """Whether write_directory() has made all, and was killed before the directory had its identity.  Raises OSError."""
    disk = RealDisk()
    return disk.exists(f"{path}/{NEXT_NAME}/{IDENTITY_NAME}") and not disk.exists(f"{path}/{IDENTITY_NAME}")


def is_made_of(path: str, node_id: int, state: StoredState) -> bool:
    """Whether a directory in which no node has run yet is this node's, with this tree, these sessions and these members.

    Raises OSError."""
    disk = RealDisk()
    store = SnapshotStore(disk, f"{path}/{SNAPSHOTS_NAME}")
    made, _ = store.newest_right()
    wanted = (node_id, state.end.last_index, state.members.encode())
    if made is None or (whose(disk, path)[0], made.index, made.membership) != wanted:
        return False
    with ExitStack() as stack:
        file = stack.enter_context(closing(disk.open(store.path(made.index))))
        state.arena.pin()
        stack.callback(state.arena.unpin)
        encoder = stack.enter_context(closing(SnapshotEncoder(state.arena, limits.SNAPSHOT_CHUNK_BYTES)))
        written = (chunk for _, chunk in read_chunks(file, read_header(file)[1]))
        return all(one == other for one, other in zip_longest(written, iter(encoder.next_chunk, None)))


def _write_snapshot(store: SnapshotStore, state: StoredState) -> None:
    state.arena.pin()
    encoder = SnapshotEncoder(state.arena, limits.SNAPSHOT_CHUNK_BYTES)
    job = store.begin(state.meta(encoder), encoder)
    try:
        while job.step():
            pass
    finally:
        job.release()


def _put_in_place(disk: Disk, path: str) -> str:
    """What stands in DATA/next goes where it belongs, and what was there to DATA/former.N.  May be done again after each step."""
    made = f"{path}/{NEXT_NAME}"
    old = f"{made}/{_OLD_NAME}"
    if not disk.exists(old):
        disk.make_dir(old)
    for name in (*_MADE, _DIVERGED_NAME):
        # One that is not in DATA/next any more has its place already.
        if disk.exists(f"{path}/{name}") and (name == _DIVERGED_NAME or disk.exists(f"{made}/{name}")):
            if name == LOG_NAME:
                _put_log_aside(disk, path)
            else:
                disk.rename(f"{path}/{name}", f"{old}/{name}")
            disk.sync_dir(path)
    disk.sync_dir(old)
    for name in reversed(_MADE):
        if disk.exists(f"{made}/{name}"):
            disk.sync_dir(path)
            disk.rename(f"{made}/{name}", f"{path}/{name}")
    disk.sync_dir(path)
    former = ""
    if disk.list(old):
        former = _next_former(disk, path)
        disk.rename(old, former)
        disk.sync_dir(path)
    shutil.rmtree(made)
    return former


def _next_former(disk: Disk, directory: str) -> str:
    numbers = [int(match[1]) for name in disk.list(directory) if (match := FORMER_NAME.fullmatch(name))]
    return f"{directory}/former.{max(numbers, default=0) + 1}"


def _put_log_aside(disk: Disk, path: str) -> None:
    """A link or a mount point stays, for the new log; the old one goes to a former.N in there, and a link to that is kept."""
    log, made = f"{path}/{LOG_NAME}", f"{path}/{NEXT_NAME}"
    old = f"{made}/{_OLD_NAME}"
    kept, names = f"{old}/{LOG_NAME}", log_files(disk, log) if os.path.isdir(log) else []
    if names or disk.list(old):
        if not disk.exists(kept):
            if _rename_unless_apart(disk, log, kept):
                return
            former = _next_former(disk, os.path.realpath(log))
            disk.make_dir(former)
            disk.sync_dir(log)
            os.symlink(former, kept)
        disk.sync_dir(old)
        for name in names:
            disk.rename(f"{log}/{name}", f"{kept}/{name}")
        disk.sync_dir(kept)
        disk.sync_dir(log)
    os.rmdir(f"{made}/{LOG_NAME}")  # a new log is empty
    disk.sync_dir(made)


def _rename_unless_apart(disk: Disk, log: str, kept: str) -> bool:
    if os.path.islink(log):
        return False
    try:
        disk.rename(log, kept)
    except OSError as error:
        if error.errno != errno.EBUSY:  # by which alone a bind mount is told
            raise
        return False
    return True
