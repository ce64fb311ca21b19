"""Goal: a ZooKeeper ensemble of a million znodes moves to fastzk within its clients' sessions.

Method: as test_take_over.py.  The tree is made by fastzk, and exported for ZooKeeper's servers to begin with."""

import shutil
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from harness import Figures
from moving import Successors, begun, take_over

from fastzk.testing.ensemble import Ensemble, wait_for
from support.aged import grow
from support.clients import kazoo_client
from support.command import fastzk
from support.door import Door
from support.zookeeper_ensemble import ZooKeeperEnsemble

pytestmark = [pytest.mark.process, pytest.mark.long, pytest.mark.timeout(900)]

SESSION_S = 30.0
ZNODES = 1_000_000


def test_a_million_znodes_move_within_a_session(
    java_jars: Callable[[str], str], disk: Path, tmp_path: Path, figures: Figures
) -> None:
    exported = disk / "exported"
    with Ensemble(1, disk) as alone:
        node = alone.node(1)
        node.stop()
        grow(node.data_dir, znodes=ZNODES)
        fastzk(tmp_path, "export-zookeeper", str(node.data_dir), str(exported))
    servers = ZooKeeperEnsemble(java_jars("zookeeper-3.10"), disk, ["-Xmx1g"])
    for number in servers.numbers:
        shutil.copytree(exported / "version-2", servers.data(number) / "version-2")
    shutil.rmtree(exported)
    with servers, Door(list(servers.clients.values())) as door, kazoo_client(door.host, SESSION_S) as client:
        client.create("/here", ephemeral=True)
        session = client.client_id
        terminal = begun(servers, tmp_path)
        begun_s = time.monotonic()
        figures.begin()
        take_over(terminal, servers, door)
        figures.done("the tree is written")
        with Successors(tmp_path / "moved", disk) as nodes:
            door.open([node.zk for node in nodes.nodes])
            wait_for(lambda: client.connected and client.exists("/here"), SESSION_S, "the client to be back")
            figures.done("clients are back")
            assert time.monotonic() - begun_s < SESSION_S
            assert client.client_id == session
