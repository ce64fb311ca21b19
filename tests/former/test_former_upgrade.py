"""Goal: the way back from an upgrade is open until `fastzk finalize` ends it: so long nodes store what the former version can read.

Method: three nodes begin in directories as that version leaves them, without a word of rules.  Clients make each kind of change,
the nodes are started anew one after the other, and then each entry in their logs is of a kind that the former version has, by its
names beside this file, and each file of its format.  `make upgrade` has that version itself, which takes minutes to build."""

import json
import os
import shutil
import signal
from contextlib import suppress
from pathlib import Path

import pytest

from fastzk._core.apply.blocks import entries
from fastzk.defs import OpCode
from fastzk.node.engine.logged_members import first_members
from fastzk.node.main import parse_arguments
from fastzk.recipes import Counter
from fastzk.state.members import Members
from fastzk.storage.data_directory import RULES_NAME, DataDirectory
from fastzk.testing.ensemble import Ensemble, Node, four_letter_word, wait_for
from former import SESSION_S, SNAPSHOT_ENTRIES, USER, fill
from support.clients import native_client
from support.command import fastzk
from support.growing import SUPER, GrowingEnsemble
from support.run_logs import read_log

FORMER = ("5bc7fca",)
SNAPSHOT_VERSION = b"\2\0\0\0"  # behind the magic
SEGMENT_MIB = 1
IS_OPEN = "An upgrade is open"


def make_former(node: Node) -> None:
    """Its data directory, as made by a version that knows no rules."""
    config = parse_arguments(node.command[node.command.index("--id") :])
    DataDirectory.claim(str(node.data_dir), node.number, config.voters, first_members(config).encode()).close()
    (node.data_dir / RULES_NAME).unlink()


def logged(node: Node) -> set[int]:
    """The kinds of entries in the log of a node that has ended."""
    return {entry.op for block in read_log(node.data_dir) for entry in entries(block)}


def ends_by_naming(node: Node) -> bool:
    """Whether the rules stand behind names of directories in their block: those a former version cannot read."""
    ((first, *_),) = [each for each in map(entries, read_log(node.data_dir)) if OpCode.RULES in {entry.op for entry in each}]
    return first.op == OpCode.MEMBERS and bool(Members.decode(first.body).directories)


def formats(node: Node) -> tuple[int, set[int]]:
    """Of its directory, and of the segments of its log."""
    versions = set()
    for path in (node.data_dir / "log").glob("log.*"):
        with suppress(FileNotFoundError):  # a snapshot covers it
            versions.update(path.read_bytes()[4:5])
    return int((node.data_dir / "identity").read_text().split()[1]), versions


def are_open(nodes: Ensemble) -> set[bool]:
    """What they say of their upgrade."""
    return {"zk_upgrade_open\t1\n" in four_letter_word(node.zk, "mntr") for node in nodes.nodes}


def status_of(home: Path, nodes: Ensemble) -> str:
    return fastzk(home, "status", "--wait", "30", FASTZK_SERVERS=nodes.native_hosts).stdout


def upgrades_of(home: Path, nodes: Ensemble) -> list[str]:
    told = fastzk(home, "-o", "json", "status", "--wait", "30", nodes.zk_hosts).stdout
    return [node["upgrade"] for node in json.loads(told)]


@pytest.mark.process
def test_a_new_ensemble_is_not_said_to_be_in_an_upgrade(tmp_path: Path, disk: Path) -> None:
    """It goes by the first rules for a moment."""
    with Ensemble(3, disk) as nodes:
        assert are_open(nodes) == {False}
        told = status_of(tmp_path, nodes)
        assert "leader" in told
        assert IS_OPEN not in told
        wait_for(lambda: upgrades_of(tmp_path, nodes) == ["ended"] * 3, 30, "all to know")
        assert nodes.node(1).stop() == 0
        assert ends_by_naming(nodes.node(1))


@pytest.mark.process
def test_a_new_disk_among_upgraded_nodes_does_not_hide_the_upgrade(tmp_path: Path, disk: Path) -> None:
    nodes = GrowingEnsemble(3, disk)
    for node in nodes.nodes:
        make_former(node)
    with nodes:
        wait_for(lambda: upgrades_of(tmp_path, nodes) == ["open"] * 3, 30, "all to say so")
        new = nodes.followers()[0]
        new.kill9()
        shutil.rmtree(new.data_dir)
        nodes.restart(new)
        assert "ended" not in upgrades_of(tmp_path, nodes)
        assert IS_OPEN in status_of(tmp_path, nodes)
        wait_for(lambda: are_open(nodes) == {True}, 30, "the new one to find out")


@pytest.mark.process
@pytest.mark.parametrize("name", FORMER)
def test_until_an_upgrade_is_ended_nothing_is_stored_that_the_former_version_does_not_know(
    tmp_path: Path, disk: Path, name: str
) -> None:
    offered = json.loads((Path(__file__).parent / f"names-{name}.json").read_text())
    # What is no session's it passes over, such as a step of the clock.
    known = {OpCode.CLOCK, *(OpCode[each.rpartition(".")[2]] for each in offered if each.startswith("fastzk.defs.OpCode."))}
    nodes = GrowingEnsemble(3, disk, ["--snapshot-entries", str(SNAPSHOT_ENTRIES), "--snapshot-log-mib", str(SEGMENT_MIB)])
    for node in nodes.nodes:
        make_former(node)
    with nodes, native_client(nodes.native_hosts, SESSION_S) as client:
        client.add_auth("digest", ":".join(USER))
        fill(client)
        assert [Counter(client, "/counter").add(1) for _ in range(2)] == [1, 2]

        def fill_a_segment() -> None:
            for _ in range(3):
                client.set("/open", bytes(SEGMENT_MIB << 19))

        for node in nodes.nodes:
            fill_a_segment()
            for version in range(SNAPSHOT_ENTRIES):
                client.set("/open", b"%d" % version)
            assert node.stop() == 0
            assert logged(node) <= known
            assert formats(node) == (2, {1})
            snapshots = list((node.data_dir / "snapshots").glob("snapshot.*"))
            assert snapshots
            assert {path.read_bytes()[8:12] for path in snapshots} == {SNAPSHOT_VERSION}
            nodes.restart(node)
            nodes.wait_all_serving()
        wait_for(lambda: are_open(nodes) == {True}, 30, "all nodes to say that the way back is open")
        assert IS_OPEN in status_of(tmp_path, nodes)
        fastzk(tmp_path, "finalize", FASTZK_SERVERS=nodes.native_hosts, FASTZK_AUTH=f"digest:{SUPER}")
        assert IS_OPEN not in status_of(tmp_path, nodes)
        wait_for(lambda: are_open(nodes) == {False}, 30, "all nodes to say that the upgrade is ended")
        assert Counter(client, "/counter").add(1) == 3
        with native_client(nodes.nodes[0].native_host, SESSION_S) as witness:
            assert Counter(witness, "/counter").value == 3
        assert nodes.nodes[0].stop() == 0
        assert {OpCode.RULES, OpCode.ADD} <= logged(nodes.nodes[0]) - known
        assert ends_by_naming(nodes.nodes[0])
        nodes.restart(nodes.nodes[0])

        def have_stamps() -> bool:
            fill_a_segment()
            return all(formats(node)[0] == 3 and 2 in formats(node)[1] for node in nodes.nodes)

        wait_for(have_stamps, 30, "segments of version 2 on all nodes")


@pytest.mark.process
@pytest.mark.parametrize("ending", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "hanging"])
def test_an_upgrade_is_not_ended_right_after_a_member_has_gone(tmp_path: Path, disk: Path, ending: int) -> None:
    """It may be on its way back to the former version, whatever it has said a moment ago."""
    nodes = GrowingEnsemble(3, disk)
    for node in nodes.nodes:
        make_former(node)
    with nodes:
        leader, (gone, other) = nodes.leader(), nodes.followers()
        wait_for(lambda: "all members are of this version" in leader.log_tail(), 30, "the leader to hear all")
        os.kill(gone.engine_pid(), ending)
        refused = fastzk(tmp_path, "finalize", code=1, FASTZK_SERVERS=leader.native_host, FASTZK_AUTH=f"digest:{SUPER}")
        assert "nothing is changed: a member does not answer" in refused.stderr
        assert f"`fastzk finalize` finds members {gone.number} of an older version, or silent" in leader.log_tail()
        # Of a follower alone, and beside one that does not answer.
        assert IS_OPEN in fastzk(tmp_path, "status", *["{}:{}".format(*node.zk) for node in (gone, other)], code=1).stdout
        gone.kill9()


@pytest.mark.process
def test_a_node_that_is_not_to_answer_mntr_is_not_taken_for_a_former_one(tmp_path: Path, disk: Path) -> None:
    with Ensemble(1, disk, ["--4lw-whitelist", "srvr"]) as node:
        assert "not in the whitelist" in four_letter_word(node.node(1).zk, "mntr")
        assert upgrades_of(tmp_path, node) == [""]
