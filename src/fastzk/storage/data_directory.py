"""Whose data a directory holds, and that only one process uses it.

    DATA/lock       storage/directory_lock.py
    DATA/log/       storage/log.py
    DATA/vote       storage/vote.py
    DATA/soundness  storage/soundness.py
    DATA/members    who decides until the log says otherwise: made from --peers at first use, under storage/checked.py's line
    DATA/rules      the newest rules (_core/memory/layout.h) that the version knew which made the directory; missing: it knew none
    DATA/identity   one line: fastzk <format version> node <node id> uid <16 hex digits> check <16 hex digits>

The uid is random, made with the directory: two directories that call themselves the same node are told apart by it, and
so are files that were carried from one to the other.

Rule: identity is written last, and synced.  Where it stands everything else must stand; where it does not, nothing was
ever promised from this directory.  Directories are made with mode 0700, files with 0600.

Format 1 named the members in the identity and had neither soundness nor members; such a directory becomes one of format 2 when it
is opened, if --peers names the nodes that it names.  Format 3 is the same, but for segments of version 2 in its log: it keeps out
the versions that would take those for damaged.  A directory that begins another history (storage/new_history.py) is made so."""

import errno
import glob
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from fastzk._core.apply.machine import RULES
from fastzk.storage.checked import NEW_SUFFIX, CheckedText, TextDamaged, checksum, owner_of, read_file, replace_file
from fastzk.storage.directory_lock import LOCK_NAME, lock
from fastzk.storage.disk import Disk, RealDisk
from fastzk.storage.history import HISTORY_NAME, HistoryFile
from fastzk.storage.log_directory import LOG_NAME as LOG_NAME
from fastzk.storage.log_directory import MOUNTED_NAME, absent_volume, note_volume
from fastzk.storage.permissions import DENIED, check_writable, why_denied
from fastzk.storage.segments import sorted_out
from fastzk.storage.soundness import SOUNDNESS_NAME, Soundness, SoundnessFile, SoundState
from fastzk.storage.syncing import sync_files, sync_names
from fastzk.storage.vote import VOTE_NAME, VoteDamaged, VoteFile

FORMAT_VERSION = 2  # of a directory that is made
STAMPED_FORMAT = 3
DATA_NAME = "fastzk"  # of the data directory in a zoo.cfg's dataDir, beside ZooKeeper's own files
IDENTITY_NAME = "identity"
MEMBERS_NAME = "members"
RULES_NAME = "rules"
SNAPSHOTS_NAME = "snapshots"
NEXT_NAME = "next"  # what is made to take the place of all that is there (storage/new_history.py)
FORMER_NAME = re.compile(r"former\.(\d{1,9})")  # what was there then
# What may be in a directory that has no identity yet: our own unfinished beginnings, and what mkfs leaves.
_WRITTEN = (VOTE_NAME, IDENTITY_NAME, SOUNDNESS_NAME, MEMBERS_NAME, RULES_NAME)
_BEGINNINGS = {LOCK_NAME, LOG_NAME, *_WRITTEN, *(name + NEW_SUFFIX for name in _WRITTEN), "lost+found"}
# What is there only after the identity was.
_LATER = {HISTORY_NAME, MOUNTED_NAME, SNAPSHOTS_NAME, "damaged", "diverged", "run", "settings"}
_DATA_FILE = re.compile(r"(log|snapshot)\.[0-9a-f]{16}")
_LINE = re.compile(rb"(fastzk [23] node (\d{1,9}) uid ([0-9a-f]{16})) check ([0-9a-f]{16})\n")
_LINE_1 = re.compile(rb"fastzk 1 node (\d{1,9}) of (\d{1,3}(?:,\d{1,3})*) uid ([0-9a-f]{16})\n")
_VERSION = re.compile(rb"fastzk (\d{1,9}) ")
_LINE_SIZE_MAX = 160
_VERSIONS = re.compile(rb"\nversion \d+\n")  # of members: how often they were changed
_MEMBER_IDS = re.compile(rb"^member (\d+) ", re.MULTILINE)


class IdentityError(Exception):
    """This directory cannot be used by this node; the message is one line that says which and why."""


@dataclass
class Identity:
    """Whose a directory is."""

    uid: int
    # The text of DATA/members.
    members: bytes
    # Lines for people.
    notes: list[str] = field(default_factory=list)


class DataDirectory:
    """A node's data directory, claimed for this process until close()."""

    def __init__(self, path: str, node_id: int, identity: Identity, held: ExitStack, *, is_new: bool = False) -> None:
        self.path = path
        self.is_new = is_new
        self.node_id = node_id
        self.uid = identity.uid
        self.members = identity.members
        self.notes = identity.notes
        self._held = held
        self._inode = RealDisk().status(path).inode

    @classmethod
    def claim(cls, path: str, node_id: int, voters: Sequence[int] = (), members: bytes = b"") -> DataDirectory:
        """Locks the directory and sees that it is this node's; on first use makes it so.  Raises IdentityError.

        voters: the ids of --peers, none for a node that stands alone; members: what DATA/members is to hold on first use.

        Whether what it holds can be read is for storage/recovery.py to say."""
        _refuse_absent_volumes(path)
        _refuse_strangers(path)
        try:
            held = lock(path)
        except OSError as e:
            raise _unusable(path, e) from e
        try:
            is_new = not _has_identity(path)
            check_writable(f"{path}/{LOG_NAME}")  # or the node would serve, and end when its segment is full
            _sync_found(path)
            identity = identify(RealDisk(), path, node_id, voters, members, new_uid())
            note_volume(path)
            return cls(path, node_id, identity, held, is_new=is_new)
        except OSError as e:
            held.close()
            raise IdentityError(f"{e.filename or path}: {_explain(e)}") from e
        except BaseException:
            held.close()
            raise

    @property
    def log_path(self) -> str:
        return f"{self.path}/{LOG_NAME}"

    def check(self) -> None:
        """Raises IdentityError when its path no longer leads to it."""
        check_still_there(self.path)
        check_not_replaced(RealDisk(), self.path, self._inode)

    def close(self) -> None:
        """Gives the directory free."""
        self._held.close()


def _sync_found(path: str) -> None:
    """Z2: it may have been copied here a moment ago.  Not what others keep there, nor what is half written.  Raises OSError."""
    files = [f"{path}/{name}" for name in (*_WRITTEN, HISTORY_NAME, MOUNTED_NAME, "diverged", "settings")]
    directories = []
    for directory in (f"{path}/{LOG_NAME}", f"{path}/{SNAPSHOTS_NAME}"):
        with suppress(FileNotFoundError, NotADirectoryError, PermissionError):  # who reads it says so
            files += [f"{directory}/{name}" for name in os.listdir(directory) if _DATA_FILE.fullmatch(name)]
            directories.append(directory)
    sync_files(files)
    sync_names(*directories, path)


@contextmanager
def claimed(path: str) -> Iterator[None]:
    """Keeps nodes out of a directory, which is made if need be.  What is made there is its owner's, though root does it.

    Raises IdentityError."""
    _refuse_absent_volumes(path)
    there = contents(path) if os.path.isdir(path) else set()
    user, group = os.geteuid(), os.getegid()
    try:
        if there and not there & {IDENTITY_NAME, NEXT_NAME} and not _has_segments(RealDisk(), path):
            raise IdentityError(_STRANGE.format(path, min(there)) + one_below(RealDisk(), path))
        if user == 0 and os.path.isdir(path):
            owner = os.stat(path)
            os.setegid(owner.st_gid)
            os.seteuid(owner.st_uid)
        held = lock(path)
    except OSError as error:
        refusal = _unusable(path, error)  # as the user whom it has befallen
        os.seteuid(user)
        os.setegid(group)
        raise refusal from error
    try:
        yield
    finally:
        held.close()
        os.seteuid(user)
        os.setegid(group)


def contents(path: str) -> set[str]:
    """The names in a directory, but those that an empty one may have: a place for the log is one.  Raises OSError."""
    there = set(os.listdir(path)) - {LOCK_NAME, "lost+found"}
    is_place = os.path.isdir(f"{path}/{LOG_NAME}") and IDENTITY_NAME not in there and not _is_used(RealDisk(), path)
    return there - {LOG_NAME} if is_place else there


def new_uid() -> int:
    """Of a directory that is made now."""
    return int.from_bytes(os.urandom(8), "little") or 1


def whose(disk: Disk, path: str) -> tuple[int, int, bool]:
    """The node whose data a directory holds, the directory's uid, and whether its identity says so.  Where that is lost its other
    files do; both are 0 if only its data are left.  For who reads it: no node starts by them.  Raises IdentityError or OSError."""
    file = f"{path}/{IDENTITY_NAME}"
    is_there = disk.exists(file)
    try:
        line = read_file(disk, file) if is_there else b""
    except TextDamaged:
        line = b""
    match = _LINE.fullmatch(line)
    if match and checksum(match[1], b"") == match[4]:
        return int(match[2]), int(match[3], 16), True
    _refuse_newer(path, line)
    if _LINE_1.fullmatch(line):
        raise IdentityError(f"{path}: is of format 1; a start of its node makes it one that this command reads")
    is_replaced = not is_there and disk.exists(f"{path}/{NEXT_NAME}/{IDENTITY_NAME}")  # its files may be of two directories
    if not is_replaced and _has_segments(disk, path):
        names = (SOUNDNESS_NAME, MEMBERS_NAME, RULES_NAME, HISTORY_NAME)
        owners = {owner for name in names if (owner := owner_of(disk, f"{path}/{name}"))}
        if len(owners) > 1:
            raise IdentityError(f"{path}: has files of two data directories, and no {IDENTITY_NAME}; put back a copy of all of it")
        node_id, uid = owners.pop() if owners else (0, 0)
        return node_id, uid, False
    if disk.exists(f"{path}/{NEXT_NAME}"):
        raise IdentityError(_CUT_SHORT.format(path))
    raise IdentityError(
        f"{path}: is no data directory of fastzk: it has no right {IDENTITY_NAME}, and no log{one_below(disk, path)}"
    )


def one_below(disk: Disk, path: str) -> str:
    """The end of a message, for who has named a zoo.cfg's dataDir in the place of the data directory in it; else empty."""
    with suppress(OSError):
        if disk.exists(f"{path}/{DATA_NAME}/{IDENTITY_NAME}"):
            return f"; {path}/{DATA_NAME} is a node's data directory"
    return ""


def _has_segments(disk: Disk, path: str) -> bool:
    """Whether there is a log of ours; others have a directory of that name, too."""
    with suppress(FileNotFoundError, NotADirectoryError):
        return bool(sorted_out(disk.list(f"{path}/{LOG_NAME}"))[0])
    return False


def _refuse_newer(path: str, identity: bytes) -> None:
    version = _VERSION.match(identity)
    if version and int(version[1]) > STAMPED_FORMAT:
        raise IdentityError(
            f"{path}: holds data of format {int(version[1])}, and this version is too old for that; start the one that wrote it"
        )


def identify(disk: Disk, path: str, node_id: int, voters: Sequence[int], members: bytes, new_uid: int) -> Identity:
    """Sees that a directory, which exists, is this node's, on first use makes it so.  Raises IdentityError or OSError."""
    file = f"{path}/{IDENTITY_NAME}"
    try:
        line = read_file(disk, file) if disk.exists(file) else b""
    except TextDamaged as damaged:
        raise IdentityError(str(damaged)) from damaged
    is_unfinished = not line.endswith(b"\n") and len(line) < _LINE_SIZE_MAX and not line.startswith((b"fastzk 2", b"fastzk 3"))
    if is_unfinished and not _is_used(disk, path):
        _found(disk, path, node_id, members, new_uid)
        return Identity(new_uid, members)
    _refuse_newer(path, line)
    former = _LINE_1.fullmatch(line)
    match = _LINE.fullmatch(line)
    if former is None and (match is None or checksum(match[1], b"") != match[4]):
        raise IdentityError(f"{file}: is not right, though the directory has been in use: {line[:40]!r}; {_MEMBERS_ADVICE}")
    found_id, uid = (int(former[1]), former[3]) if former else (int(match[2]), match[3]) if match else (0, b"")
    if found_id != node_id:
        is_empty = not _is_used(disk, path) and is_unfounded(SoundnessFile(disk, path, found_id, int(uid, 16)))
        unused = "; nothing is stored there yet: if that number was a mistake, empty it" if is_empty else ""
        raise IdentityError(f"{path}: holds the data of node {found_id}, not of node {node_id}{unused}")
    identity = Identity(int(uid, 16), members)
    if former is not None:
        _upgrade(disk, path, node_id, former[2].decode(), voters, identity)
    else:
        _load_members(disk, path, node_id, identity, len(voters) > 1)
    return identity


def _load_members(disk: Disk, path: str, node_id: int, identity: Identity, has_others: bool) -> None:
    """The members that count, in the place of those given; unless nothing has come of the first ones, and others are given."""
    file = CheckedText(disk, path, MEMBERS_NAME, node_id, identity.uid)
    try:
        stored = file.load()
    except TextDamaged as damaged:
        raise IdentityError(f"{damaged}; {_MEMBERS_ADVICE}") from damaged
    if stored is None:
        raise IdentityError(f"{file.path}: missing, though node {node_id} has been in use; {_MEMBERS_ADVICE}")
    # Behind them the log may have written whose directories they are.
    given, identity.members = identity.members, stored
    if _VERSIONS.sub(b"", stored.partition(b"directory ")[0]) == _VERSIONS.sub(b"", given):
        return
    if _MEMBER_IDS.findall(stored) == _MEMBER_IDS.findall(given) == [b"%d" % node_id]:
        return  # a node that is alone logs its new address by itself
    if has_others and is_unfounded(SoundnessFile(disk, path, node_id, identity.uid)):
        file.save(given)
        identity.members = given
        identity.notes.append(f"{path}: no ensemble was founded yet, so --peers is taken as it is now")
    else:
        identity.notes.append(
            f"{path}: has been in use, so --peers, which counts only at the first use, is passed over where it differs from "
            f"{file.path}; members change by reconfig"
        )


def is_unfounded(file: SoundnessFile) -> bool:
    """Whether a directory is known to have no past, neither of an ensemble nor of a backup."""
    try:
        soundness = file.load()
    except TextDamaged:
        return False  # recovery says what it is
    return soundness is not None and soundness.state is SoundState.NEW and not soundness.base_index


_MEMBERS_ADVICE = (
    "a member of an ensemble may be given a new --data-dir, and takes everything from the other nodes; for a node that stands "
    "alone put back a copy of the file, or keep its data by `fastzk-node recover`"
)


def _upgrade(disk: Disk, path: str, node_id: int, of: str, voters: Sequence[int], identity: Identity) -> None:
    """From format 1 to format 2.  The identity is written last: after a crash it is done again."""
    given = ",".join(map(str, sorted(voters) or [node_id]))
    if of != given:
        raise IdentityError(
            f"{path}: holds what {_told(of)} agreed on, and the node was started as {_told(given)}; "
            "give the --peers that it was made with, or another --data-dir"
        )
    history = HistoryFile(disk, path, node_id, identity.uid)
    try:
        is_begun = _is_used(disk, path) or VoteFile(disk, path).load() != (0, 0)
        if known := history.load():
            history.save(known)
    except VoteDamaged, TextDamaged:
        is_begun = True  # recovery says what it is
    soundness = Soundness.sound() if is_begun else Soundness.new()
    SoundnessFile(disk, path, node_id, identity.uid).save(soundness)
    CheckedText(disk, path, MEMBERS_NAME, node_id, identity.uid).save(identity.members)
    write_identity(disk, path, node_id, identity.uid)
    identity.notes.append(f"{path}: was of format 1 and is of format {FORMAT_VERSION} now")


def _is_used(disk: Disk, path: str) -> bool:
    """Whether a log has been begun here, ours or another program's."""
    names = disk.list(f"{path}/{LOG_NAME}") if disk.exists(f"{path}/{LOG_NAME}") else []
    return any(name not in ("lost+found", "damaged") and not FORMER_NAME.fullmatch(name) for name in names)


def _found(disk: Disk, path: str, node_id: int, members: bytes, uid: int) -> None:
    """First use.  Before the identity stands, all that it vouches for must."""
    if not disk.exists(f"{path}/{LOG_NAME}"):
        disk.make_dir(f"{path}/{LOG_NAME}")
    VoteFile(disk, path, uid).create()
    SoundnessFile(disk, path, node_id, uid).save(Soundness.new())
    CheckedText(disk, path, MEMBERS_NAME, node_id, uid).save(members)
    write_rules(disk, path, node_id, uid)
    write_identity(disk, path, node_id, uid)
    disk.sync_dir(path.rpartition("/")[0] or ("/" if path.startswith("/") else "."))


def write_identity(disk: Disk, path: str, node_id: int, uid: int, version: int = FORMAT_VERSION) -> None:
    """The last file of a directory: all that it vouches for stands."""
    head = f"fastzk {version} node {node_id} uid {uid:016x}".encode()
    replace_file(disk, path, IDENTITY_NAME, head + b" check " + checksum(head, b"") + b"\n")


def may_hold_stamps(disk: Disk, path: str) -> bool:
    """Whether a directory is of the format whose log may have segments of version 2."""
    return read_file(disk, f"{path}/{IDENTITY_NAME}").startswith(b"fastzk %d " % STAMPED_FORMAT)


def write_rules(disk: Disk, path: str, node_id: int, uid: int) -> None:
    """Of a directory that is made now."""
    CheckedText(disk, path, RULES_NAME, node_id, uid).save(b"%d\n" % RULES)


def first_rules(disk: Disk, path: str, node_id: int, uid: int) -> int:
    """The newest that the version knew which made a directory.  0: it knew none, or the file does not say."""
    try:
        return int(CheckedText(disk, path, RULES_NAME, node_id, uid).load() or 0)
    except TextDamaged:
        return 0


def touch(path: str, outside: Sequence[Path] = ()) -> None:
    """Gives the present time to what a node cannot make again, lest a job that removes old files take it.  Raises OSError.

    Segments and snapshots keep theirs, which operators go by; so do strangers' files.  outside: what else a start needs."""
    for each in (*map(str, outside), path, f"{path}/{LOG_NAME}", f"{path}/{SNAPSHOTS_NAME}"):  # an operator's, or links
        for follows in (False, True):
            with suppress(OSError):  # these may well be another user's, or mounted for reading
                os.utime(each, follow_symlinks=follows)
    refused = None
    for name in (".", LOCK_NAME, LOG_NAME, *_WRITTEN, *sorted(_LATER - {"damaged"}), *glob.glob("run/*", root_dir=path)):
        try:
            os.utime(f"{path}/{name}")
        except FileNotFoundError:
            continue  # not every directory has them all
        except OSError as error:
            refused = OSError(error.errno, error.strerror, f"{path}/{name}")
    if refused is not None:
        raise refused


def _has_identity(path: str) -> bool:
    """Raises IdentityError when that cannot be told."""
    try:
        return RealDisk().exists(f"{path}/{IDENTITY_NAME}")
    except PermissionError as error:
        raise IdentityError(f"{path}: cannot be entered for lack of permission{why_denied(error)}") from error
    except OSError as error:
        raise IdentityError(f"{path}: {_explain(error)}") from error


def check_still_there(path: str) -> None:
    """Raises IdentityError when the directory was removed under a running node: what it wrote on would be in no file."""
    if not _has_identity(path):
        raise IdentityError(f"{path}: was removed while the node was running; the node ends, since it can store nothing")


def check_not_replaced(disk: Disk, path: str, inode: tuple[int, int]) -> None:
    """Raises IdentityError when another directory has the path, as after a mount or by a changed link: a copy is behind."""
    if disk.status(path).inode != inode and disk.exists(f"{path}/{IDENTITY_NAME}"):
        raise IdentityError(
            f"{path}: is another directory than the one that the node has written to, and may lack its last writes; "
            "the node ends. Start it with the former one, if that is still there: else only other nodes can have them"
        )


def _told(voters: str) -> str:
    return f"nodes {voters}" if "," in voters else f"node {voters} alone"


_STRANGE = "{}: is neither empty nor a data directory of fastzk: it holds {!r}"
_CUT_SHORT = "{}: `restore`, `recover` or an import was cut short here; do it again, and it goes on"


def _refuse_absent_volumes(path: str) -> None:
    try:
        if absent := absent_volume(path):
            raise IdentityError(absent)
    except OSError as error:
        raise _unusable(path, error) from error


def _refuse_strangers(path: str) -> None:
    """Somebody else's directory is left as it is, without even a lock."""
    if _has_identity(path) or not os.path.isdir(path):
        return
    try:
        there = contents(path)
        if os.path.isdir(f"{path}/{SNAPSHOTS_NAME}") and set(os.listdir(f"{path}/{SNAPSHOTS_NAME}")) <= {"lost+found"}:
            there.discard(SNAPSHOTS_NAME)  # a place that somebody has prepared
    except OSError as e:
        raise _unusable(path, e) from e
    if there == {LOG_NAME} and os.path.isdir(f"{path}/{LOG_NAME}"):
        text = f"{path}/{LOG_NAME}: holds a log or other files, and the rest of the data directory is empty"
        raise IdentityError(f"{text}; bring that back, or move the files away to begin without them")
    strange = sorted(there - _BEGINNINGS)
    if NEXT_NAME in strange:
        raise IdentityError(_CUT_SHORT.format(path))
    if strange and {name for name in strange if not FORMER_NAME.fullmatch(name)} <= _LATER:
        raise IdentityError(f"{path}/{IDENTITY_NAME}: missing, though the directory has been in use; {_MEMBERS_ADVICE}")
    if "version-2" in strange:
        text = f"{path}: holds ZooKeeper's data; `fastzk import-zookeeper {path} --data-dir NEW` makes a data directory of it"
        raise IdentityError(text)
    if strange:
        raise IdentityError(_STRANGE.format(path, strange[0]) + one_below(RealDisk(), path))


def _unusable(path: str, error: OSError) -> IdentityError:
    log = f"{path}/{LOG_NAME}"
    return IdentityError(f"{log if error.filename == log else path}: {_explain(error)}")


def _explain(error: OSError) -> str:
    if error.errno in (errno.EWOULDBLOCK, errno.EAGAIN):
        return "in use by another process"
    if error.errno == errno.ENOTDIR:
        return "not a directory"
    if error.errno in DENIED:
        return "not writable" + (": it is mounted read-only" if error.errno == errno.EROFS else why_denied(error))
    return (error.strerror or str(error)).lower()
