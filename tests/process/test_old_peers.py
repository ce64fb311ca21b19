"""Goal: nodes that have lost their disks found no second ensemble, though their --peers names none of those who came later.

Method: real nodes; the ensemble grows, and all of its founders come back empty with the options of their first day."""

import shutil
from pathlib import Path

import pytest

from fastzk import Client, limits
from fastzk.addresses import Address
from fastzk.node.engine.first_start import listen_s
from fastzk.testing.ensemble import SERVE_S_MAX, Node, wait_for
from fastzk.transport.inbound import HEARD_S
from support.command import fastzk
from support.growing import SUPER, GrowingEnsemble

pytestmark = pytest.mark.process

REFUSAL = "begins no second ensemble since it is called by node"


def grow_and_lose_founders(grown: GrowingEnsemble, home: Path) -> tuple[list[Node], list[Node]]:
    """The founders, empty and started again, and two later members."""
    founders, later = list(grown.nodes), [grown.add(), grown.add()]
    me = {"FASTZK_SERVERS": founders[0].native_host, "FASTZK_AUTH": f"digest:{SUPER}"}
    fastzk(home, "create", "/kept", **me)
    fastzk(home, "reconfig", "-add", ",".join(map(grown.spec, later)), **me)
    for node in founders:
        node.kill9()
        shutil.rmtree(node.data_dir)
    for node in founders:
        node.start()
    return founders, later


def test_the_first_node_ends_and_comes_back_with_today_s_members(disk: Path, tmp_path: Path) -> None:
    with GrowingEnsemble(1, disk) as grown:
        (first,), _ = grow_and_lose_founders(grown, tmp_path)
        wait_for(lambda: not first.is_running or first.mode(), SERVE_S_MAX, "it to end")
        assert (first.is_running, REFUSAL in first.log_tail()) == (False, True)
        first.command[first.command.index("--peers") + 1] = grown._listed()
        first.start()
        with Client(first.native_host) as client:
            assert client.exists("/kept", linearizable=True)


def test_several_wait_until_they_are_started_anew_without_the_others(disk: Path, tmp_path: Path) -> None:
    with GrowingEnsemble(3, disk) as grown:
        founders, later = grow_and_lose_founders(grown, tmp_path)
        wait_for(lambda: all(REFUSAL in node.log_tail() or node.mode() for node in founders), SERVE_S_MAX, "them to say so")
        assert not any(node.mode() for node in founders)

        def is_told() -> bool:
            return "which --peers does not name" in fastzk(tmp_path, "status", founders[0].zk_host, code=1).stdout

        wait_for(is_told, SERVE_S_MAX, "status to say why")  # an engine tells of itself five times a second
        for node in later:
            grown.leave(node)  # as for a recovery, which is to keep their data
        with pytest.raises(TimeoutError):
            wait_for(founders[0].mode, HEARD_S + 2, "what must not come")
        assert is_told()
        for node in founders:
            node.stop()
            node.start()
        with Client(founders[0].native_host) as client:
            assert client.get_children("/") == ["zookeeper"]


def test_beyond_loopback_a_node_listens_until_a_call_that_was_lost_is_made_anew() -> None:
    assert listen_s(Address("127.0.0.1", 2881)) < 0.5 < limits.LINK_CONNECT_MS_MAX / 1000 < listen_s(Address("zk1", 2881)) < 2
