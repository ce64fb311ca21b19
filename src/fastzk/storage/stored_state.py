"""What a data directory or a backup holds, as of the end of one block, without changing or holding up anything.

    state = read_state("DATA")              a node's directory, whether the node runs or not
    state = read_state("today.backup")      what write_state() has written; it is a snapshot, as nodes write them
    write_state(state, stream)

Of a node that runs it is what was committed when this began: the node writes down every five seconds how far that is (vote.py),
and is waited for.  Up to there nothing changes: a snapshot is whole, and a log is never cut before what is committed.  Of a node
that is down it is its whole log, which it would lead with: an entry at its end may have been acknowledged by others, and nobody was
told that it has failed.

Rule: files are opened for reading only.  Rule: the tree takes as much memory here as in its node."""

import os
import time
from dataclasses import dataclass
from typing import IO

from fastzk import limits
from fastzk._core.apply.blocks import check
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.snapshot.write import SnapshotEncoder
from fastzk._core.tree.namespace import format_tree
from fastzk.raft.messages import Payload
from fastzk.state.members import NOWHERE, Member, Members, MembersError
from fastzk.storage.checked import CheckedText, TextDamaged
from fastzk.storage.data_directory import IDENTITY_NAME, LOG_NAME, MEMBERS_NAME, SNAPSHOTS_NAME, IdentityError, whose
from fastzk.storage.directory_lock import is_in_use
from fastzk.storage.disk import Disk, File, RealDisk, RealFile
from fastzk.storage.history import HistoryFile
from fastzk.storage.log import SegmentLog
from fastzk.storage.log_directory import absent_volume
from fastzk.storage.segments import End, LogDamaged, examine, examine_from, segment_names
from fastzk.storage.shm import create_shared, map_shared
from fastzk.storage.snapshot_file import ChunkWriter, SnapshotDamaged, SnapshotMeta, header_checksum
from fastzk.storage.snapshots import SnapshotFiles, load_snapshot, meta_of
from fastzk.storage.vote import VoteDamaged, VoteFile
from fastzk.wire.blocks import members_of

CHAIN_BYTES = 8
# A node notes what is committed once in FLOOR_TICKS; one that is cut off from the others has nothing new to note.
FLOOR_WAIT_S = 2.2 * limits.FLOOR_TICKS * limits.TICK_MS / 1000
FLOOR_POLL_S = 0.05
LOG_POLL_S = 0.25  # each look reads two segments
# A node may remove the oldest files, or start, while its directory is read; then it is read once more.
TRIES = 5


class StateDamaged(ValueError):  # noqa: N818
    """What is there cannot be read to its end; the text names the file."""


@dataclass(slots=True)
class StoredState:
    """A tree with its sessions, and where in which history it stands."""

    arena: Arena
    machine: Machine
    end: End
    history: int
    members: Members
    # Of a directory only: whose it is (0: no file says), the highest epoch that it knows of, and the last entry known as committed.
    node_id: int = 0
    epoch: int = 0
    committed_index: int = 0
    # Its files that are missing or damaged, and without which no node starts, though they hold no znode.
    lost: tuple[str, ...] = ()
    # What keeps the log from going on behind `end`, though something should be there.
    damage: LogDamaged | None = None
    # What keeps anybody from telling whether the log has lost its end.
    doubt: str = ""
    # What is wrong with newer snapshots, for which an older one and more of the log stand in.
    passed_over: tuple[str, ...] = ()
    # The node runs, and newer writes may be missing: it did not hear in time whether they are committed, or has not stored them.
    is_cut_off: bool = False

    def apply(self, block: Payload) -> bool:
        """Goes on by a block; False if it is not the one that follows."""
        info = check(block)
        if self.end.why_not_next(info) is not None:
            return False
        self.machine.apply(block)
        if info.kind:
            self.members = members_of(block)
        if info.first_index == 1:
            self.history = info.checksum
        self.end = End.after(info)
        self.machine.take_session_changes()  # they are for a leader
        self.machine.take_rejoins()
        return True

    def warnings(self) -> list[str]:
        """For people: what is wrong with its directory, and did not keep it from being read."""
        return [*(f"{each}; it was passed over" for each in self.passed_over), *([self.doubt] if self.doubt else [])]

    def meta(self, encoder: SnapshotEncoder) -> SnapshotMeta:
        """The header of its snapshot."""
        chain = self.machine.digest_chain.to_bytes(CHAIN_BYTES, "little")
        return meta_of(encoder, self.end, history=self.history, membership=self.members.encode(), chain=chain)


def read_state(path: str, *, is_salvage: bool = False, served_zxid: int = 0) -> StoredState:
    """Of a data directory, or of a file with a backup.  Raises StateDamaged, or OSError.

    is_salvage: of a damaged log its right beginning will do, and `damage` says what ends it.
    served_zxid: what its node has applied, which the disks of others may have made committed."""
    if absent := absent_volume(path):
        raise StateDamaged(absent)
    if not os.path.isdir(path):
        file = RealFile(path, os.O_RDONLY)
        try:
            return read_backup(file)
        finally:
            file.close()
    for is_last in [*[False] * (TRIES - 1), True]:
        was_running = is_in_use(path)
        try:
            state = read_directory(_Unchanged(), path, is_running=was_running, served_zxid=served_zxid)
            if state.damage is not None and not is_salvage:
                raise state.damage
        except (FileNotFoundError, SnapshotDamaged, LogDamaged, VoteDamaged, TextDamaged, IdentityError, MembersError) as error:
            if is_last or not (was_running or is_in_use(path)):
                raise StateDamaged(str(error)) from error
            continue
        if was_running or not is_in_use(path):
            return state
    raise StateDamaged(f"{path}: its node starts and ends all the time; end it for good, and try again")


def read_backup(file: File) -> StoredState:
    """Of what write_state() has written, or a node's snapshot.  Raises StateDamaged."""
    try:
        return _snapshot_state(file)
    except (SnapshotDamaged, MembersError) as damage:
        is_backup = isinstance(damage, SnapshotDamaged) and damage.offset > 0  # its header is right
        raise StateDamaged(f"{damage}; copy it again, or take another backup" if is_backup else str(damage)) from damage


def write_state(state: StoredState, stream: IO[bytes]) -> None:
    """Writes a backup: the very bytes of the snapshot that any node would take there.

    Raises OSError, or StateDamaged; then what was written is not whole, and whoever reads it is told."""
    state.arena.pin()
    encoder = SnapshotEncoder(state.arena, limits.SNAPSHOT_CHUNK_BYTES)
    try:
        header = state.meta(encoder).encode()
        writer = ChunkWriter(header_checksum(header))
        stream.write(header)
        while (payload := encoder.next_chunk()) is not None:
            stream.write(writer.frame(payload))
            stream.write(payload)
        stream.write(writer.end())
    except RuntimeError as error:  # of the encoder, which looks at all that it meets
        raise StateDamaged(str(error)) from error
    finally:
        state.arena.unpin()
        encoder.close()


class _Unchanged(RealDisk):
    """Files that are somebody else's: they are left as they are."""

    def open(self, path: str, *, create: bool = False) -> RealFile:
        assert not create, f"{path} would be made"
        return RealFile(path, os.O_RDONLY)

    def settle(self, path: str) -> None:
        """What the kernel knows counts, as for the node."""


def read_directory(disk: Disk, path: str, *, is_running: bool, served_zxid: int = 0) -> StoredState:
    """One try.  Raises what the files' readers do; `damage` says what is wrong with the log."""
    node_id, uid, has_identity = whose(disk, path)
    log_path = f"{path}/{LOG_NAME}"
    vote = VoteFile(disk, path, uid)
    is_cut_off = is_running and not _await_floor(disk, log_path, vote, served_zxid)
    doubt = ""
    try:
        epoch, _ = vote.load()
    except VoteDamaged as damage:
        if is_running:
            raise  # it was being written
        epoch = damage.epoch
        doubt = f"{damage}; only that file tells how far the log went, so the newest writes may be missing"
    try:
        history = HistoryFile(disk, path, node_id, uid).load()
    except TextDamaged:
        history = 0  # as at a start: the log or the snapshot tells
    members = _first_members(disk, path, node_id, uid)
    newest, passed_over = _newest_snapshot(disk, path, history)
    state = newest or _empty_state(members or Members((Member(node_id or 1, "voter", NOWHERE),)))
    state.doubt, state.passed_over = doubt, tuple(passed_over)
    state.lost = tuple(name for name, is_right in ((IDENTITY_NAME, has_identity), (MEMBERS_NAME, members)) if not is_right)
    state.history = state.history or history
    state.node_id, state.epoch, state.committed_index = node_id, epoch, vote.committed_index
    state.is_cut_off = is_cut_off
    _apply_log(state, disk, log_path, state.committed_index if is_running else None)
    if state.end.last_index == 0 and (history or vote.committed_index or passed_over or state.damage):
        raise IdentityError(f"{state.damage or f'{path}: holds no entry, though its node has had some'}{_nothing_left(state)}")
    if state.end.last_index == 0:
        raise IdentityError(f"{path}: nothing was ever written here")
    return state


def _nothing_left(state: StoredState) -> str:
    """The end of a message."""
    causes = "".join(f"; {each}" for each in state.passed_over)
    return f"{causes}; so nothing here can be used: restore a backup, unless another node has the data"


def _await_floor(disk: Disk, log_path: str, vote: VoteFile, served_zxid: int) -> bool:
    """Waits until the node has logged what it serves, and noted as committed what its log holds then; False if not in time."""
    ends_s = time.monotonic() + FLOOR_WAIT_S
    # The last segment may be in the making, and say nothing yet.
    while (end := examine(disk, log_path, segment_names(disk, log_path)[-2:]).end).last_zxid < served_zxid:
        if time.monotonic() >= ends_s:
            return False
        time.sleep(LOG_POLL_S)
    ends_s = time.monotonic() + FLOOR_WAIT_S
    while time.monotonic() < ends_s:
        vote.load()
        if vote.committed_index >= end.last_index:
            return True
        time.sleep(FLOOR_POLL_S)
    return False


def _newest_snapshot(disk: Disk, path: str, history: int) -> tuple[StoredState | None, list[str]]:
    """What the newest right one of this history holds, if there is one; and what is wrong with newer ones."""
    damages: list[str] = []
    if not disk.exists(f"{path}/{SNAPSHOTS_NAME}"):
        return None, damages
    files = SnapshotFiles(disk, f"{path}/{SNAPSHOTS_NAME}")
    for index in reversed(files.list()):
        file = disk.open(files.path(index))
        try:
            state = _snapshot_state(file)
            if history in (0, state.history):
                return state, damages
        except SnapshotDamaged as damage:
            damages.append(str(damage))  # as a start does: an older one, and more of the log
        finally:
            file.close()
    return None, damages


def _snapshot_state(file: File) -> StoredState:
    arena = _new_arena()
    meta = load_snapshot(file, arena)
    machine = Machine(arena, 0)
    machine.begin_chain(int.from_bytes(meta.chain, "little"))
    return StoredState(arena, machine, meta.end, meta.history, Members.decode(meta.membership))


def _first_members(disk: Disk, path: str, node_id: int, uid: int) -> Members | None:
    """Those before the log.  A log tells its own soon after it begins, so their file may be lost."""
    try:
        stored = CheckedText(disk, path, MEMBERS_NAME, node_id, uid).load()
    except TextDamaged:
        return None
    return Members.decode(stored) if stored else None


def _empty_state(members: Members) -> StoredState:
    arena = _new_arena()
    format_tree(arena)
    return StoredState(arena, Machine(arena, 0), End(), 0, members)


def _new_arena() -> Arena:
    fd = create_shared("fastzk-stored", limits.ARENA_BYTES)
    try:
        return Arena.create(map_shared(fd, limits.ARENA_BYTES, is_writable=True))
    finally:
        os.close(fd)


def _apply_log(state: StoredState, disk: Disk, log_path: str, reach: int | None) -> None:
    """Applies what the log holds behind the state, as far as `reach` or all."""
    if not disk.exists(log_path):
        state.damage = LogDamaged(log_path, 0, "missing, though this node has been in use")
        return
    names, following = segment_names(disk, log_path), state.end.last_index + 1
    found = examine_from(disk, log_path, names, following)
    if not found.segments and not state.doubt:
        state.doubt = f"{log_path}: is empty, so if a node has run here the writes behind its newest snapshot are missing"
    start = found.start.last_index
    if start >= following:
        reason = f"the log begins behind entry {start}, and no right snapshot holds what is before"
        state.damage = LogDamaged(f"{log_path}/{names[0]}", 0, reason)
        if reach is not None:
            raise state.damage  # its node has removed files meanwhile
        return
    log = SegmentLog(disk, log_path, found)
    for entries in log.ranges(following):
        if reach is not None and entries.last_index > reach:
            break
        if not state.apply(entries.payload):
            break  # entries that another leader's replaced: a start drops them, too
    log.close()
    last, committed = state.end.last_index, state.committed_index
    if reach is None or last < committed:
        state.damage = found.damage
    if last < committed and state.damage is None:
        state.damage = LogDamaged(log_path, 0, f"ends at entry {last}, though entry {committed} was committed and stored here")
