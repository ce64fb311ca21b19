"""Goal: data that a former version wrote opens, and holds every znode, session and digest as it was told then.

Method: the directories beside this file, as a kill -9 of that version left them, go through a start's own steps, as they are and
with the zeros cut off that the log writes ahead; and a real node goes on from them, with a session that was open at the kill."""

import mmap
import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from fastzk import Client
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.reads import answer
from fastzk.data import ACL, Id, ZnodeStat, make_digest_acl_credential
from fastzk.defs import OpCode
from fastzk.node.process.recover import main as recover_command
from fastzk.state.members import Members
from fastzk.storage.data_directory import DataDirectory, IdentityError
from fastzk.storage.disk import RealDisk
from fastzk.storage.recovery import recover
from fastzk.storage.segments import examine
from fastzk.storage.snapshots import SnapshotStore
from fastzk.storage.stored_state import read_state
from fastzk.testing.ensemble import Ensemble
from fastzk.wire import jute, records
from former import USER, expected, tree_of, unpack
from support.clients import native_client

FORMER = ("5bc7fca",)
WHO = jute.IDS.encode([Id("digest", make_digest_acl_credential(*USER))])
ARENA_BYTES = 8 << 20


class ArenaReader:
    """Answers as a node does."""

    def __init__(self, arena: Arena) -> None:
        self.arena = arena

    def _read(self, op: int, path: str) -> Any:
        err, _, body = answer(self.arena, op, path.encode(), WHO)
        assert err == 0, path
        return records.decode_reply(op, body)

    def get(self, path: str) -> tuple[bytes | None, ZnodeStat]:
        data, stat = self._read(OpCode.GET_DATA, path)
        return data, stat

    def get_acls(self, path: str) -> tuple[list[ACL], ZnodeStat]:
        acl, stat = self._read(OpCode.GET_ACL, path)
        return acl, stat

    def get_children(self, path: str) -> list[str]:
        children, _ = self._read(OpCode.GET_CHILDREN2, path)
        return list(children)


def cut_zeros(directory: Path) -> None:
    """Cuts off what the log has written ahead."""
    (segment,) = directory.glob("log/log.*")
    end = examine(RealDisk(), str(segment.parent), [segment.name]).offset
    assert 0 < end < segment.stat().st_size, "there is something"
    os.truncate(segment, end)


@pytest.mark.parametrize("name", FORMER)
@pytest.mark.parametrize(("ensemble", "node_id"), [("alone", 1), ("three", 1), ("three", 2), ("three", 3)])
@pytest.mark.parametrize("is_cut", [False, True])
def test_a_start_finds_all_that_a_former_version_wrote(
    tmp_path: Path, name: str, ensemble: str, node_id: int, is_cut: bool
) -> None:
    unpack(name, tmp_path)
    path, told = tmp_path / ensemble / str(node_id), expected(name)[ensemble]
    if is_cut:
        cut_zeros(path)
    directory = DataDirectory.claim(str(path), node_id)
    disk, has_others = RealDisk(), ensemble == "three"
    assert Members.decode(directory.members).membership.ids == ((1, 2, 3) if has_others else (1,))
    store = SnapshotStore(disk, f"{path}/snapshots")
    found = recover(disk, str(path), node_id=node_id, uid=directory.uid, nonce=1, has_others=has_others, snapshots=store)
    assert found.soundness.is_sound, found.notes
    assert 0 < found.snapshot < found.log.last_index, "a snapshot and log behind it"

    arena = Arena.create(mmap.mmap(-1, ARENA_BYTES))
    store.load(found.snapshot, arena)
    machine = Machine(arena, node_id)
    for entries in found.log.ranges(found.snapshot + 1):
        machine.apply(entries.payload)
    found.log.close()
    directory.close()
    assert machine.applied_zxid == int(told["zxid"], 0)
    assert machine.digest == int(told["digest"], 16)
    assert {session_id for session_id, *_ in machine.sessions()} == {session_id for session_id, _ in told["sessions"]}
    assert tree_of(ArenaReader(arena)) == told["tree"]


@pytest.mark.parametrize("name", FORMER)
@pytest.mark.parametrize(("ensemble", "node_id"), [("alone", 1), ("three", 2)])
def test_what_a_former_version_wrote_is_read_without_a_start(tmp_path: Path, name: str, ensemble: str, node_id: int) -> None:
    unpack(name, tmp_path)
    state, told = read_state(str(tmp_path / ensemble / str(node_id))), expected(name)[ensemble]
    assert (state.end.last_zxid, state.machine.digest) == (int(told["zxid"], 0), int(told["digest"], 16))
    assert tree_of(ArenaReader(state.arena)) == told["tree"]


@pytest.mark.parametrize("name", FORMER)
def test_recover_says_beforehand_that_it_ends_the_way_back(tmp_path: Path, name: str, capsys: pytest.CaptureFixture[str]) -> None:
    unpack(name, tmp_path)
    path = str(tmp_path / "three" / "2")
    with pytest.raises(IdentityError, match="nothing was changed"):
        recover_command(["--data-dir", path])
    assert "no former version can use" in capsys.readouterr().out


@pytest.mark.process
@pytest.mark.parametrize("name", FORMER)
def test_a_node_goes_on_from_what_a_former_version_wrote(tmp_path: Path, disk: Path, name: str) -> None:
    unpack(name, tmp_path)
    told = expected(name)["alone"]
    nodes = Ensemble(1, disk, ["--workers", "1"])
    node = nodes.nodes[0]
    shutil.copytree(tmp_path / "alone" / "1", node.data_dir)
    (session_id, password), *_ = told["sessions"]
    with nodes, native_client(node.native_host, 10) as other:
        with Client(node.native_host, client_id=(session_id, bytes.fromhex(password))) as client:
            assert client.session_id == session_id
            client.add_auth("digest", ":".join(USER))
            assert tree_of(client) == told["tree"]
            client.create("/app/live-", b"", ephemeral=True, sequence=True)
        left = [name for name in sorted(other.get_children("/app")) if name.startswith("live-")]
        assert left == ["live-0000000008", "live-0000000009"], "of the sessions that nobody has closed"
