"""Goal: Apache ZooKeeper does a holder's writes, and refuses them, as fastzk does; and its holders hear of their losses.

Method: the same story at both, over ZooKeeper's protocol."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.cli.gateway import Gateway
from fastzk.client.holder import HolderClient
from fastzk.client.hosts import parse_hosts
from fastzk.errors import NodeExistsError
from fastzk.recipes import Lock, LockLostError
from fastzk.testing.ensemble import Ensemble, wait_for
from support.zookeeper import ZooKeeper

# The first time, Maven fetches the jars.
pytestmark = [pytest.mark.process, pytest.mark.timeout(600)]

WAIT_S = 20.0


@pytest.fixture(params=["fastzk", "zookeeper"])
def client(request: pytest.FixtureRequest, disk: Path) -> Iterator[Client]:
    """At one of the two."""

    def at(hosts: str) -> Iterator[Client]:
        with closing(Gateway(parse_hosts(hosts)[0])) as gateway, Client(f"127.0.0.1:{gateway.port}") as client:
            yield client

    if request.param == "fastzk":
        with Ensemble(1, disk) as nodes:
            yield from at(nodes.zk_hosts)
    else:
        java_jars: Callable[[str], str] = request.getfixturevalue("java_jars")
        with ZooKeeper(java_jars("zookeeper-3.10"), disk) as server:
            yield from at(server.zk_host)


def test_a_holder_writes_until_his_znode_is_removed(client: Client) -> None:
    lock = Lock(client, "/lock")
    with lock:
        holder = lock.as_holder()
        assert holder.create("/a/b", b"1", makepath=True) == "/a/b"
        assert holder.create("/a/n-", sequence=True, include_data=True)[0] == "/a/n-0000000001"
        assert holder.create("/a/passing", ttl=100.0) == "/a/passing"
        assert holder.create("/a/container", container=True) == "/a/container"
        assert holder.set("/a/b", b"2").version == 1
        with pytest.raises(NodeExistsError):
            holder.create("/a/b")
        assert holder.delete("/a", recursive=True)
        deaf = HolderClient(client, lock.znode, lambda: False, lambda: LockLostError("/lock", "without a word"))
        assert lock.is_acquired
        client.delete(lock.znode)
        with pytest.raises(LockLostError, match="without a word"):
            deaf.create("/a")
        wait_for(lambda: not lock.is_acquired, WAIT_S, "the holder to learn of it")
        with pytest.raises(LockLostError):
            holder.create("/a")
