"""Goal: a former version hears where clients come in as it understands that, and nodes of this one never take each other for such.

Method: one simulated ensemble without faults and clients, whose links say of a node that it is of a former version."""

from dataclasses import replace

import pytest
from calm import calm

from fastzk.node.admin.zk_config_text import are_doors
from fastzk.wire.ensemble import PRESENT, Present, decode, encode
from support.world.node import Host
from support.world.world import Simulation


def begun() -> Simulation:
    simulation = Simulation(1, change=calm)
    for host in simulation.hosts.values():
        host.start()
    simulation.heap.run_until(5_500_000)  # between two words of each
    return simulation


def last_told(simulation: Simulation) -> dict[tuple[int, int], Present]:
    """What each has said last to each, within the next three seconds."""
    told = {}
    send = Host._send

    def overhear(host: Host, node_id: int, parts: list[bytes]) -> bool:
        if parts[0][0] == PRESENT:
            told[host.node_id, node_id] = decode(parts, host.node_id)
        return send(host, node_id, parts)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Host, "_send", overhear)
        simulation.heap.run_until(simulation.heap.now_us + 3_000_000)
    return told


def told_one_address(simulation: Simulation) -> set[tuple[int, int]]:
    return {way for way, present in last_told(simulation).items() if not are_doors(present.client_address)}


def test_a_former_version_is_told_one_address_for_as_long_as_it_is_one() -> None:
    simulation = begun()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Host, "former", lambda host: [] if host.node_id == 3 else [3])
        assert told_one_address(simulation) == {(1, 3), (2, 3)}
    assert told_one_address(simulation) == set()


def test_what_was_meant_for_a_node_before_its_upgrade_says_nothing_of_the_sender() -> None:
    """Else each tells the other one address from then on, and /zookeeper/config names no native port of theirs."""
    simulation = begun()
    told = last_told(simulation)
    for sender, node_id in ((1, 2), (2, 1)):
        host = simulation.hosts[node_id]
        known = host.core.leader_duties.clients()[sender]
        host.on_message(sender, encode(replace(told[sender, node_id], client_address="10.0.0.9:2181")))
        simulation.heap.run_until(simulation.heap.now_us + 10_000)
        assert host.core.leader_duties.clients()[sender] == known
    assert told_one_address(simulation) == set()
