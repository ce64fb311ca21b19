"""ZooKeeper's state as the first one of an ensemble of fastzk.

    found_ensemble("DATA", node_id, found, members, now_s)

As `fastzk restore` does (storage/new_history.py), but sessions go on: no server of ZooKeeper serves any more, so nobody has done
anything since that a client would not know of.  Each comes back with its password, and has its whole timeout once a node leads.

Nodes that begin with the same state and members found the ensemble together.  What they begin with is part of their history's name,
so nodes with different states are strangers, and do not serve a mixture."""

import hashlib
import os
import re

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.tree.reads import answer
from fastzk.data import Id
from fastzk.defs import OpCode
from fastzk.state.members import NOWHERE, Members
from fastzk.storage.data_directory import IDENTITY_NAME, NEXT_NAME, IdentityError, claimed, contents
from fastzk.storage.new_history import SEED_BYTES, finish, is_cut_short, is_made_of, write_directory
from fastzk.storage.segments import End
from fastzk.storage.stored_state import StoredState
from fastzk.wire import jute
from fastzk.wire.blocks import BLOCK_MEMBERS
from fastzk.zookeeper.reading import Found

_CONFIG_PATH = b"/zookeeper/config"
_CONFIG_VERSION = re.compile(rb"\nversion=([0-9a-f]{1,15})")
_SUPER = jute.IDS.encode([Id("super", "")])


def found_ensemble(path: str, node_id: int, found: Found, members: Members, now_s: float) -> bool:
    """Makes an empty directory that of a node which founds an ensemble with this state.

    False if it ended another's making instead, which was cut short.  Raises IdentityError, OSError."""
    with claimed(path):
        if finish(path):
            return is_made_of(path, node_id, first_state(found, members))
        check_empty(path)
        write_directory(path, node_id, first_state(found, members), now_s)
        return True


def check_empty(path: str) -> None:
    """Raises IdentityError for a directory that something is in, unless it is what the next try finishes."""
    there = contents(path) if os.path.isdir(path) and not is_cut_short(path) else set()
    if IDENTITY_NAME in there:
        raise IdentityError(f"{path}: holds a node's data, of an earlier move perhaps; move it away first: `mv {path} {path}.old`")
    if used := sorted(there - {NEXT_NAME}):
        raise IdentityError(f"{path}: is not empty, it holds {used[0]!r}; ZooKeeper's data go into an empty --data-dir")


def first_state(found: Found, members: Members) -> StoredState:
    """The state behind the block that begins the history."""
    machine = Machine(found.arena, 0)
    end = End(0, found.zxid, found.arena.applied_time_ms, _name(machine))
    state = StoredState(found.arena, machine, end, 0, members, epoch=found.epoch)
    is_reached = members.members[0].address != NOWHERE
    entries = [
        make_entry(OpCode.MEMBERS, members.encode()),
        make_entry(OpCode.EPOCH, bytes(SEED_BYTES) if len(members.members) > 1 else os.urandom(SEED_BYTES)),
        make_entry(OpCode.CONFIG, members.zookeeper_text({}).encode() if is_reached else b""),
    ]
    first_zxid = ((found.zxid >> 32) + 1) << 32
    is_next = state.apply(seal(entries, len(entries), 1, first_zxid, end.last_time_ms, end.last_checksum, BLOCK_MEMBERS))
    assert is_next, "it was made to follow"
    return state


def config_version(found: Found) -> int:
    """Of the members that ZooKeeper had: its clients pass over what is older."""
    _, _, data = answer(found.arena, OpCode.GET_DATA, _CONFIG_PATH, _SUPER)
    version = _CONFIG_VERSION.search(data)
    return int(version[1], 16) if version else 0


def _name(machine: Machine) -> int:
    """64 bits that stand for the tree and its sessions."""
    whole = hashlib.blake2b(machine.digest.to_bytes(16, "little"), digest_size=8)
    for session_id, _, timeout_ms in sorted(machine.sessions()):
        whole.update(session_id.to_bytes(8, "little") + timeout_ms.to_bytes(4, "little"))
    return int.from_bytes(whole.digest(), "little")
