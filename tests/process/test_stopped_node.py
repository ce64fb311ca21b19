"""Goal: a node that was stopped as a whole, as a virtual machine that moves, and cannot reach the others when it wakes up, tells
nobody what was true before; and one that can is soon as good as before.

Method: three real nodes.  A client reads at one that is stopped while a znode changes; then the others are stopped, and it goes
on."""

import contextlib
import os
import signal
import time
from pathlib import Path

import pytest

from fastzk import limits
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.testing.ensemble import Ensemble, Node, wait_for
from fastzk.wire.records import Create, GetData, SetData, Sync
from support.command import fastzk
from support.rawclient import RawClient

pytestmark = pytest.mark.process

STOP_S = 1.5
SESSION_MS = 30_000


def tell(nodes: list[Node], number: signal.Signals) -> None:
    """Stops all processes of nodes, or has them go on."""
    for node in nodes:
        assert node.process is not None
        for pid in (node.process.pid, node.engine_pid(), *node.worker_pids()):
            os.kill(pid, number)


@pytest.mark.parametrize("is_cut_off", [True, False])
def test_what_a_stopped_node_knew_is_not_told_when_it_wakes_up(disk: Path, is_cut_off: bool) -> None:
    with Ensemble(3, disk, ["--workers", "1"]) as ensemble, contextlib.ExitStack() as stack:
        stopped = ensemble.followers()[0]
        others = [node for node in ensemble.nodes if node is not stopped]
        writer, reader = (stack.enter_context(RawClient(node.zk)) for node in (ensemble.leader(), stopped))
        writer.connect(SESSION_MS)
        reader.connect(SESSION_MS)
        assert writer.call(Create("/told", b"before", list(OPEN_ACL_UNSAFE), 0)).err == 0
        assert reader.call(Sync("/told")).err == 0
        assert reader.call(GetData("/told", False)).value(4)[0] == b"before"
        tell([stopped], signal.SIGSTOP)
        try:
            assert writer.call(SetData("/told", b"after", -1)).err == 0
            stopped_s = time.monotonic()
            wait_for(lambda: time.monotonic() > stopped_s + STOP_S, 2 * STOP_S, "what it knows to be old")
            if is_cut_off:
                tell(others, signal.SIGSTOP)
        finally:
            tell([stopped], signal.SIGCONT)
        try:
            began_s = time.monotonic()
            if is_cut_off:
                with pytest.raises(EOFError):
                    reader.call(GetData("/told", False))
                assert time.monotonic() - began_s < limits.LEADERLESS_MS_MIN / 1000 + 4, "its client may look for another node"
            else:
                assert reader.call(GetData("/told", False)).value(4)[0] == b"after"
        finally:
            if is_cut_off:
                tell(others, signal.SIGCONT)


def test_status_names_an_engine_that_stands_still(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path) as one:
        node = one.node(1)
        os.kill(node.engine_pid(), signal.SIGSTOP)
        try:
            wait_for(lambda: node.mode() == "", 30, "its worker to see it")
            assert "its engine stands still" in fastzk(tmp_path, "status", node.zk_host, code=1).stdout
        finally:
            os.kill(node.engine_pid(), signal.SIGCONT)
