"""Goal: systems that keep their state in ZooKeeper do not notice that it becomes fastzk.

Method: their own tests, with ZooKeeper's servers; where the leader of these would be killed, the whole ensemble moves instead."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import test_curator_kills
from moving import MovingServers
from test_clickhouse import replicas, test_clickhouse
from test_curator_kills import test_curator
from test_kafka import brokers, test_kafka

from support.door import Door
from support.zookeeper_ensemble import ZooKeeperEnsemble

__all__ = ["brokers", "replicas", "test_clickhouse", "test_curator", "test_kafka"]

pytestmark = [pytest.mark.process, pytest.mark.long, pytest.mark.timeout(900)]


@pytest.fixture
def servers(
    java_jars: Callable[[str], str], disk: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[MovingServers]:
    """In the place of three nodes of fastzk."""
    monkeypatch.setattr(test_curator_kills, "ROUNDS", 1)  # the move is in the first
    with (
        ZooKeeperEnsemble(java_jars("zookeeper-3.10"), disk) as zookeeper,
        Door(list(zookeeper.clients.values())) as door,
        ExitStack() as until,
    ):
        yield MovingServers(zookeeper, door, disk, tmp_path, until)
