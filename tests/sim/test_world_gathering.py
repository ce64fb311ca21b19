"""Goal: clients that wait for their answers share a block; those that do not, or are alone, wait for nobody; nor do very many.

Method: a calm simulated ensemble (calm.py).  Writers give an entry to the engine of their node, and the next one when that has
applied it; blocks are counted, and the time of each write is taken.  And whole worlds with faults, whose clients are that quick."""

import random
from collections.abc import Callable, Iterable
from statistics import mean
from typing import NamedTuple

import pytest
from calm import SESSION, Calm

from fastzk._core.apply.blocks import entries, make_entry
from fastzk._core.apply.machine import Machine
from fastzk.defs import OpCode
from fastzk.limits import GATHER_MS
from fastzk.node.engine.worker_links import WRITES
from fastzk.raft.messages import Range
from support.world.draw import Draw, only
from support.world.node import Host
from support.world.world import Simulation

BEFORE_S = 0.07  # less than the first span, whose blocks do not wait
LEARNING_S = 1.0


class Means(NamedTuple):
    in_block: float
    took_us: float


class Writing(Calm):
    """Writers are numbers, and of the nodes in turns."""

    def __init__(self, change: Callable[[Draw], None] = lambda draw: None) -> None:
        self.think_us = 100
        self.began_us: dict[int, int] = {}
        self.returning: set[int] = set()
        self.took_us: list[int] = []
        self.block_counts: list[int] = []
        super().__init__(change)
        self.chance = random.Random(1)

    def host_of(self, writer: int) -> Host:
        return self.hosts[1 + writer % len(self.hosts)]

    def begin(self, writer: int) -> None:
        host = self.host_of(writer)
        assert host.core is not None
        number, worker = next(iter(host.workers.items()))
        entry = make_entry(OpCode.SYNC, b"\0\0\0\1/", session_id=SESSION, serial=writer + 1, node_id=host.node_id, worker=number)
        self.began_us[writer] = self.heap.now_us
        host.on_worker_message(worker, WRITES, 1, host.core.worker_updates.round, entry)

    def applied(self, host: Host, batch: Range, machine: Machine) -> None:
        super().applied(host, batch, machine)
        writers = [entry.serial - 1 for entry in entries(batch.payload) if entry.session_id == SESSION]
        if host.node_id == 1:
            self.block_counts.append(len(writers))
        for writer in writers:
            if self.host_of(writer) is host:
                self.took_us.append(self.heap.now_us - self.began_us.pop(writer))
                if writer in self.returning:
                    self.heap.after(self.chance.randrange(self.think_us, 2 * self.think_us), self.begin, writer)

    def go_round(self, writers: Iterable[int]) -> None:
        """These write one after the other from now on, and begin within a millisecond."""
        for writer in writers:
            self.returning.add(writer)
            self.heap.after(self.chance.randrange(1000), self.begin, writer)

    def come_by_chance(self, seconds: float, rate: int) -> None:
        """For so long, writers that write once."""
        at_us = 0.0
        while (at_us := at_us + self.chance.expovariate(rate / 1e6)) < seconds * 1e6:
            self.serial += 1
            self.heap.after(int(at_us), self.begin, 1000 + self.serial)

    def measure(self, seconds: float) -> Means:
        """Of the time to come."""
        self.took_us, self.block_counts = [], []
        self.run_for(seconds)
        return Means(mean(self.block_counts), mean(self.took_us))


@pytest.mark.parametrize("count", [4, 12])
def test_those_who_wait_for_their_answers_come_to_share_their_blocks(count: int) -> None:
    world = Writing()
    world.go_round(range(count))
    assert world.measure(BEFORE_S).in_block < count * 0.55, "two groups"
    world.run_for(LEARNING_S)
    assert world.measure(0.5).in_block > count * 0.75


def test_a_few_of_them_are_answered_sooner_by_that() -> None:
    world = Writing()
    world.go_round(range(4))
    before = world.measure(BEFORE_S)
    world.run_for(LEARNING_S)
    assert world.measure(0.5).took_us < 0.9 * before.took_us


def test_those_who_come_by_chance_wait_for_nobody_but_in_rare_trials() -> None:
    world = Writing()
    world.come_by_chance(6, rate=1500)
    before = world.measure(BEFORE_S)
    assert world.measure(0.2).in_block > 1.4 * before.in_block, "it is tried"
    world.run_for(1.8)
    assert world.measure(3.9).took_us < 1.03 * before.took_us


def test_who_is_left_alone_waits_once_or_twice_and_for_a_moment() -> None:
    world = Writing()
    world.go_round([0])
    alone_us = world.measure(0.3).took_us
    world.go_round(range(1, 12))
    world.run_for(LEARNING_S)
    assert world.measure(0.1).in_block > 9
    world.returning = {0}
    world.measure(0.02)
    assert max(world.took_us) < 2 * alone_us + 2 * GATHER_MS * 1000, "not until the next tick"
    assert world.measure(0.3).took_us < 1.1 * alone_us


def test_an_engine_whose_block_waits_is_woken_by_its_workers_and_by_the_time() -> None:
    world = Writing()
    world.go_round(range(12))
    world.run_for(LEARNING_S)
    core, seen = world.leader_host().core, 0
    assert core is not None
    for _ in range(1000):
        world.run_for(0.0001)
        if core.peer.is_settled() and core.proposing.pending:
            seen += 1
            assert not core.is_gathering()
            assert core.due_ms() <= world.leader_host().now_ms() + GATHER_MS
    assert seen > 50


@pytest.mark.parametrize(
    ("counts", "under_way"),
    [((200, 150), 2), ((200, 149), 1), ((1, 256), 2), ((1, 255), 1), ((100, 156), 1), ((300, 300, 300), 2)],
)
def test_a_large_block_does_not_wait_for_one_of_its_size(counts: tuple[int, ...], under_way: int) -> None:
    """But no more than two wait for the leader's disk."""
    world = Calm(lambda draw: setattr(draw, "sync_us", 2000))
    host = world.leader_host()
    assert host.core is not None
    number, worker = next(iter(host.workers.items()))
    entry = make_entry(OpCode.SYNC, b"\0\0\0\1/", session_id=SESSION, serial=1, node_id=host.node_id, worker=number)
    before = host.core.peer.last_index
    for count in counts:
        host.on_worker_message(worker, WRITES, count, host.core.worker_updates.round, entry * count)
        world.run_for(0.0002)
    assert (host.core.peer.committed_index, host.core.peer.last_index) == (before, before + sum(counts[:under_way]))
    world.run_for(0.1)
    assert {each.core.machine.applied_index for each in world.hosts.values()} == {before + sum(counts)}


class Hurried(Simulation):
    """A world with all its judges, in which blocks wait: the clients of those that are drawn are too slow for it."""

    def __init__(self, seed: int) -> None:
        self.waits = 0
        super().__init__(seed, events=20_000, change=only("hurried", seed))

    def after_turn(self, host: Host) -> None:
        super().after_turn(host)
        assert host.core is not None
        self.waits += host.core.is_leader and host.core.peer.is_settled() and bool(host.core.proposing.pending)


def test_nothing_is_lost_or_held_up_when_leaders_end_while_their_blocks_wait() -> None:
    worlds = [Hurried(seed) for seed in range(4)]
    for world in worlds:
        world.run()
        assert world.waits > 500
    assert sum(world.counts["leader"] for world in worlds) > 2 * len(worlds)
