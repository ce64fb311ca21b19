"""Goal: voters that were writing snapshots at the same time take turns from then on, and none has more log to apply for that;
nor for one that took so long that the next was skipped.

Method: a calm simulated ensemble (calm.py) with a steady writer, whose snapshots take as long as a large tree's do.  After each
write a look at who is writing one."""

import logging
from collections import Counter
from dataclasses import replace
from itertools import pairwise

import pytest
from calm import Calm, applied_index

import support.world.node
import support.world.world
from fastzk.addresses import Address
from fastzk.config import NodeConfig
from fastzk.limits import SNAPSHOT_RETRY_MS
from fastzk.node.engine.snapshots import SnapshotPace
from fastzk.raft.membership import Membership
from support.world.draw import Draw

RATE = 4  # writes a second, a block each
PACE_S = 30  # from one snapshot to the next
PACE = PACE_S * RATE
BLOCK_BYTES = 120
BY_ENTRIES = SnapshotPace(entries=PACE)


class Turns(Calm):
    def __init__(self, took_s: float = 3, pace: SnapshotPace = BY_ENTRIES, voters: int = 3, observers: int = 0) -> None:
        def change(draw: Draw) -> None:
            draw.long_snapshots, draw.pace, draw.segment_bytes_max = took_s, pace, 3000
            draw.voters, draw.observers = voters, observers

        super().__init__(change)
        self.indexes: dict[int, list[int]] = {node_id: [0] for node_id in self.hosts}

    def go_on(self, paces: int) -> Counter[tuple[int, ...]]:
        """Gives how often which nodes were writing a snapshot."""
        seen: Counter[tuple[int, ...]] = Counter()
        for _ in range(paces * PACE):
            self.write(1 / RATE, RATE)
            up = {node_id: host.core.snapshots for node_id, host in self.hosts.items() if host.core is not None}
            seen[tuple(node_id for node_id, snapshots in up.items() if snapshots.is_writing)] += 1
            for node_id, snapshots in up.items():
                if snapshots.newest_index > self.indexes[node_id][-1]:
                    self.indexes[node_id].append(snapshots.newest_index)
        return seen

    def between(self, node_id: int) -> list[int]:
        """Entries from each of its snapshots to the next."""
        return [later - earlier for earlier, later in pairwise(self.indexes[node_id])]


def alone(*node_ids: int) -> set[tuple[int, ...]]:
    return {(), *((node_id,) for node_id in node_ids)}


@pytest.mark.parametrize(
    "pace",
    [
        pytest.param(BY_ENTRIES, id="entries", marks=pytest.mark.thorough),
        pytest.param(SnapshotPace(blocks=PACE), id="blocks"),
        pytest.param(SnapshotPace(log_bytes=PACE * BLOCK_BYTES), id="bytes", marks=pytest.mark.thorough),
    ],
)
def test_who_have_met_once_take_turns_and_write_no_more_than_before(pace: SnapshotPace) -> None:
    world = Turns(pace=pace)
    world.go_on(1)
    assert world.go_on(1)[1, 2, 3]
    assert set(world.go_on(2)) == alone(1, 2, 3)
    assert [world.between(node_id)[1:3] for node_id in (1, 2, 3)] == [[120, 120], [80, 120], [40, 120]]


@pytest.mark.thorough
def test_five_do_too_and_an_observer_gives_way_to_nobody() -> None:
    world = Turns(voters=5, observers=1)
    world.go_on(2)
    assert set(world.go_on(1)) == {*alone(2, 3, 4, 5), (1, 6)}


def test_nobody_gives_way_to_an_observer(monkeypatch: pytest.MonkeyPatch) -> None:
    def first_observes(*arguments: object, **options: object) -> NodeConfig:
        return replace(NodeConfig(*arguments, **options), observers=frozenset({1}))

    monkeypatch.setattr(support.world.node, "NodeConfig", first_observes)
    monkeypatch.setattr(support.world.world, "Membership", lambda voters: Membership(voters[1:]))
    world = Turns(voters=4)
    world.go_on(2)
    assert set(world.go_on(1)) == {*alone(3, 4), (1, 2)}


@pytest.mark.thorough
def test_turns_outlast_a_restart_and_who_has_fetched_another_s_snapshot_finds_one() -> None:
    world = Turns(pace=SnapshotPace(entries=PACE, kept=1))
    world.go_on(3)
    for host in world.hosts.values():
        host.crash("with all others")
    world.run_for(10)
    assert set(world.go_on(1)) == alone(1, 2, 3)
    leader, behind = world.leader_host(), world.followers()[0]
    behind.crash("and loses its disk")
    behind.wipe()
    world.lossy.add(behind.node_id)
    assert world.go_on(4)[tuple(sorted((leader.node_id, behind.node_id)))]
    assert applied_index(behind) == applied_index(leader)
    assert set(world.go_on(1)) == alone(1, 2, 3)


@pytest.mark.parametrize(("took_s", "paces"), [(12, 1), (33, 2)], ids=["longer than a turn", "longer than all turns"])
def test_snapshots_that_would_meet_anyway_come_no_sooner(took_s: float, paces: int) -> None:
    world = Turns(took_s)
    world.go_on(5)
    assert world.between(3)[1] == paces * PACE


@pytest.mark.parametrize(("took_s", "is_made_up_for"), [(3, False), (33, True)], ids=["none was skipped", "one was"])
def test_one_that_was_due_beside_the_last_is_made_up_for_when_the_writes_end(took_s: float, is_made_up_for: bool) -> None:
    world = Turns(took_s, voters=1)
    world.go_on(2)
    world.write(1 / RATE, RATE)
    host = world.hosts[1]
    before = host.core.snapshots.written_count + host.core.snapshots.is_writing
    world.run_for(SNAPSHOT_RETRY_MS / 1000)
    assert (host.core.snapshots.written_count, host.core.snapshots.is_writing) == (before, False)
    world.run_for(4 * SNAPSHOT_RETRY_MS / 1000)
    assert host.core.snapshots.written_count == before + is_made_up_for
    assert (host.core.snapshots.newest_index == applied_index(host)) == is_made_up_for


def test_one_whose_snapshot_never_ends_is_given_way_to_once() -> None:
    world = Turns()
    world.hosts[1].snapshot_us = 1_000_000_000
    world.go_on(4)
    assert [world.between(node_id)[1:4] for node_id in (2, 3)] == [[80, 120, 120], [40, 120, 120]]


def test_who_moves_says_so_and_one_whose_disk_is_short_of_room_does_not_move(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "fastzk.snapshots")
    world = Turns()
    world.hosts[3].disk.free_bytes = 400_000_000
    world.go_on(3)
    assert [world.between(node_id)[1] for node_id in (2, 3)] == [80, 120]
    said = [line for line in caplog.messages if "take turns" in line]
    assert said == ["voters take turns at snapshots: this one has met that of node 1, so the next comes 1/3 of the way sooner"]


def test_two_voters_stay_together() -> None:
    world = Turns(voters=2)
    world.go_on(3)
    assert world.between(1) == world.between(2) == [PACE, PACE]


def test_so_do_those_on_one_host(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts = {1: "One.example", 2: "ONE.example.", 3: "other.example"}
    for module in (support.world.node, support.world.world):
        monkeypatch.setattr(module, "address_of", lambda node_id: Address(hosts[node_id], 2880 + node_id))
    world = Turns()
    world.go_on(2)
    assert set(world.go_on(1)) == {(), (1, 2), (3,)}
