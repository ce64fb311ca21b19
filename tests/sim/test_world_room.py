"""Goal: nodes with different memory and full disks agree on how much the tree may count, and none of them ends or falls silent; and
large writes in parts are as one, whatever happens between them.

Method: calm worlds (calm.py) in which a test fills disks; and whole worlds with their faults, whose trees may hardly grow and whose
writes mostly go in parts, under the judge of every simulated world."""

from dataclasses import replace

import pytest
from calm import Calm, applied_index, is_serving

from fastzk.node.engine.snapshots import SnapshotPace
from fastzk.raft.settings import Limits
from support.model_room import SYSTEM_ERROR
from support.world.draw import Draw
from support.world.node import Host
from support.world.world import Simulation

MIB = 1 << 20

pytestmark = pytest.mark.usefixtures("quiet_engine")


def agreed(world: Calm) -> list[tuple[int, bool]]:
    """What each node has applied."""
    cores = [host.core for host in world.hosts.values()]
    return [core.agreed_room.agreed for core in cores if core is not None]


def fill(hosts: list[Host], free_bytes: int) -> None:
    for host in hosts:
        host.disk.free_bytes = free_bytes


def test_all_nodes_go_by_the_one_with_least_memory() -> None:
    def differ(draw: Draw) -> None:
        draw.tree_bytes = (300_000, 100_000, 200_000)

    world = Calm(differ)
    assert agreed(world) == [(100_000, False)] * 3
    least = world.hosts[1]
    least.crash("and comes back")
    world.run_for(10)
    assert agreed(world) == [(100_000, False)] * 3


def test_disks_that_fill_close_the_tree_and_open_it_again() -> None:
    world = Calm()
    hosts = list(world.hosts.values())
    for count, is_closed in [(1, False), (2, True), (3, True), (1, False), (0, False)]:
        fill(hosts, 1 << 39)
        fill(hosts[:count], 100 * MIB)
        world.run_for(4)
        assert agreed(world) == [(0, is_closed)] * 3, f"{count} disks are nearly full"


def test_nodes_whose_disks_are_all_full_serve_and_go_on_by_themselves() -> None:
    world = Calm()
    world.write(seconds=1, rate=10)
    led, hosts = list(world.led), list(world.hosts.values())
    fill(hosts, 0)
    world.write(seconds=1, rate=10)
    before = applied_index(world.leader_host())
    for _ in range(30):
        world.run_for(1)
        assert all(is_serving(host) for host in hosts)
    assert applied_index(world.leader_host()) == before
    fill(hosts, 1 << 39)
    world.run_for(2)
    assert applied_index(world.leader_host()) > before
    world.write(seconds=1, rate=10)
    assert len({applied_index(host) for host in hosts}) == 1
    assert world.led == led, "a full disk is no reason for an election"


def test_a_leader_whose_disk_alone_is_full_lets_another_lead() -> None:
    world = Calm()
    full = world.leader_host()
    fill([full], 0)
    world.write(seconds=10, rate=10)
    before = applied_index(world.leader_host())
    assert world.leader_host() is not full
    world.write(seconds=2, rate=10)
    assert applied_index(world.leader_host()) >= before + 19
    assert full.is_up
    fill([full], 1 << 39)
    world.write(seconds=5, rate=10)
    assert is_serving(full)


def test_worlds_of_large_writes_and_little_room() -> None:
    """With still less, the half of the room that sessions may take is too small for a world's clients."""

    def narrow(draw: Draw) -> None:
        draw.entry_max, draw.big_data, draw.reads, draw.readers = 120, 2_000, 0.1, 0
        draw.tree_bytes = (8_000, 6_000, 0)
        # Else requests that are refused use up epochs, and no session expires to make room: each leader counts its time anew.
        draw.peer_limits = replace(draw.peer_limits, counter_max=Limits().counter_max)

    refused = 0
    for seed in range(1, 9):
        world = Simulation(seed, events=8_000, change=narrow)
        world.run()
        refused += sum(result.err == SYSTEM_ERROR for result in world.judge.results.values())
    assert refused, "no write has met the end of the room"


def test_room_is_not_made_for_a_snapshot_that_only_has_its_name() -> None:
    """As one has that was just fetched, or whose directory is not synced yet: a start may need the one before, and its log."""

    def often(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=20), 1000

    world = Calm(often)
    world.write(seconds=3, rate=25)
    world.run_for(2)
    host = world.followers()[0]
    store = host.core.snapshots.store
    own, named = store.list()[-1], applied_index(host) + 100
    host.disk.open(store.path(named), create=True).close()
    fill([host], 100 * MIB)
    world.run_for(4)
    assert store.list() == [own, named]
    assert 1 < host.core.log.first_index <= own + 1


def test_free_files_go_after_a_crash_and_when_the_disk_is_short_of_room() -> None:
    def often(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=20, kept=1), 1000

    def free(host: Host) -> list[str]:
        return [path for path in host.disk.paths() if "/free." in path]

    world = Calm(often)
    world.write(seconds=3, rate=25)
    world.run_for(2)
    crashed, filled = world.followers()
    assert free(crashed)
    left = {*free(crashed)}
    crashed.crash("and comes back")
    fill([filled], 100 * MIB)
    world.run_for(10)
    world.write(seconds=1, rate=2)
    assert not left & {*free(crashed)}
    assert not free(filled)
    assert free(world.leader_host())
