"""Fixtures for the tests of those who use fastzk; pytest finds them by itself once fastzk is installed.

    def test_mine(fastzk_client):                 an empty tree of its own, at a real node
        fastzk_client.create("/a")

    def test_failover(fastzk_ensemble):           three nodes of its own, to be hurt
        client = Client(fastzk_ensemble.native_hosts)
        fastzk_ensemble.leader().kill9()

    fastzk_node        one node for all tests: `native_hosts` for fastzk's client, `zk_hosts` for ZooKeeper's
    fastzk_client      a started Client; its root is a znode that goes with the test
    fastzk_ensemble    three nodes for one test, with leader(), followers(), node(1).kill9(), restart(node) (ensemble.py)

Real processes with real files in pytest's temporary folder, on free ports; all is gone afterwards."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from fastzk import Client
    from fastzk.testing.ensemble import Ensemble

# Every run of pytest loads this file, so it imports nothing until a fixture is used.


@pytest.fixture(scope="session")
def fastzk_node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ensemble]:
    """One real node, for all tests."""
    from fastzk.testing.ensemble import Ensemble

    with Ensemble(1, tmp_path_factory.mktemp("fastzk")) as node:
        yield node


@pytest.fixture
def fastzk_client(fastzk_node: Ensemble) -> Iterator[Client]:
    """A started client with an empty tree of its own."""
    from fastzk import Client

    with Client(fastzk_node.native_hosts) as outside:
        root = outside.create("/test-", sequence=True)
        with Client(fastzk_node.native_hosts + root) as client:
            yield client
        outside.delete(root, recursive=True)


@pytest.fixture
def fastzk_ensemble(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ensemble]:
    """Three real nodes, for one test."""
    from fastzk.testing.ensemble import Ensemble

    with Ensemble(3, tmp_path_factory.mktemp("fastzk")) as nodes:
        yield nodes
