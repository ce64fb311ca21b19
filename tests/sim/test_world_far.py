"""Goal: where nodes are far apart, a follower's client waits for two ways between them, as the leader's does, and not for four.

Method: a calm simulated ensemble (calm.py) whose messages take 20 ms; one write is given to a follower's engine, and the time taken
until it has applied it."""

import pytest
from calm import SESSION, Calm, applied_index

from fastzk._core.apply.blocks import make_entry
from fastzk.defs import OpCode
from fastzk.node.engine.worker_links import WRITES
from support.network import NetworkFaults
from support.world.draw import Draw
from support.world.node import Host

WAY_US = 20_000


def far_world(voters: int = 3) -> Calm:
    def change(draw: Draw) -> None:
        draw.voters, draw.network = voters, NetworkFaults(delay_us=WAY_US, jitter_us=0)

    return Calm(change)


def write(host: Host) -> None:
    assert host.core is not None
    number, worker = next(iter(host.workers.items()))
    entry = make_entry(OpCode.SYNC, b"\0\0\0\1/", session_id=SESSION, serial=1, node_id=host.node_id, worker=number)
    host.on_worker_message(worker, WRITES, 1, host.core.worker_updates.round, entry)


def ways_of_a_write(world: Calm, host: Host) -> int:
    """How many of them pass until a node has applied a write of its own."""
    before, began_us = applied_index(host), world.heap.now_us
    write(host)
    while applied_index(host) == before and world.heap.now_us < began_us + 10 * WAY_US:
        world.run_for(0.001)
    ways = (world.heap.now_us - began_us) // WAY_US
    world.run_for(0.5)
    return ways


def test_each_of_three_nodes_takes_two() -> None:
    world = far_world()
    assert [ways_of_a_write(world, host) for host in world.hosts.values()] == [2, 2, 2]


def test_so_do_both_followers_while_they_write_all_the_time() -> None:
    world = far_world()
    followers, before = world.followers(), applied_index(world.leader_host())
    count = 200
    for _ in range(count):
        for host in followers:
            write(host)
        world.run_for(0.001)
    for host in followers:
        behind_us = (count - (applied_index(host) - before) // len(followers)) * 1000
        assert behind_us // WAY_US == 2


def test_a_follower_of_five_takes_four() -> None:
    world = far_world(5)
    assert ways_of_a_write(world, world.followers()[0]) == 4


def test_so_does_one_of_an_earlier_version(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Host, "knows_synced", lambda host, node_id: False)
    world = far_world()
    assert ways_of_a_write(world, world.followers()[0]) == 4


@pytest.mark.parametrize("is_leaders", [True, False], ids=["the leader's", "its own"])
def test_a_follower_does_not_wait_for_a_slow_disk_where_two_others_have_the_write(is_leaders: bool) -> None:
    world = far_world()
    follower = world.followers()[0]
    (world.leader_host() if is_leaders else follower).slow_us = 15 * WAY_US
    assert ways_of_a_write(world, follower) == 4
