"""Goal: whole nodes keep their promises while the members change and something else goes wrong, too.

Method: worlds in which the operator is busy, with lost disks or one thing that lasts; and what those have found, told directly."""

from itertools import product

import pytest
from calm import Calm, Line, is_serving

from fastzk.raft.membership import Membership
from fastzk.raft.settings import Limits
from support.serving import connect_request
from support.world import frames
from support.world.draw import Draw, changed
from support.world.quorums import Quorums
from support.world.world import Simulation

EVENTS = 5_000
BUSY = {"reconfig": 0.4, "voters": 3, "observers": 2}
LITTLE = Limits(append_bytes_max=300, probe_bytes_max=300, inflight_bytes_max=500)  # is on its way, as behind many writes
COUNTED_AS = {
    "mute": "mute",
    "deaf": "deaf",
    "outlived": "outlived",
    "heard_late": "heard late",
    "twin": "number used twice",
    "old_copy": "old copy",
    "slow_disk": "disk slow for long",
}

pytestmark = pytest.mark.usefixtures("quiet_engine")


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.thorough) for seed in range(2, 6))])
def test_disks_are_lost_while_members_change(seed: int) -> None:
    simulation = Simulation(seed, events=EVENTS, change=changed(seed, "overtaking", {**BUSY, "wipe": 0.3, "bit_flip": 0.4}))
    simulation.run()
    assert simulation.judge.counts["members changed"] > 0
    assert simulation.counts["made good"] > 0


@pytest.mark.thorough
@pytest.mark.parametrize("hardship", COUNTED_AS)
def test_something_lasts_while_members_change(hardship: str) -> None:
    simulation = Simulation(0, events=EVENTS, change=changed(0, hardship, {**BUSY, hardship: 0.3}))
    simulation.run()
    assert simulation.judge.counts["members changed"] > 0
    assert simulation.counts[COUNTED_AS[hardship]] > 0


@pytest.mark.parametrize("seed", [60, 204, 371])
def test_a_change_that_is_asked_for_twice_is_not_refused_because_of_itself(seed: int) -> None:
    """About one such world in a hundred has both copies wait before the first is begun."""
    simulation = Simulation(seed, events=EVENTS, change=changed(seed, "", {"reconfig": 0.6}))
    simulation.run()
    assert simulation.judge.counts["members changed"] > 0


def started(**drawn: object) -> Simulation:
    """A world without faults after five seconds; its last client is an operator who does nothing by himself."""
    calm = Draw(reconfig=1e-9, **drawn)
    world = Simulation(1, change=changed(1, "", {name: getattr(calm, name) for name in Draw.__slots__}))
    for host in world.hosts.values():
        host.start()
    world.heap.run_until(5_000_000)
    return world


def test_who_have_not_heard_that_a_change_is_over_are_not_held_to_elect_without_the_old_voters() -> None:
    """Two of three are cut off just before; they had been four."""
    world = started(voters=4, clients=1)
    leader = world.leader()
    removed, *two = (host for host in world.hosts.values() if host is not leader)
    world.clients[-1].ask(frames.RECONFIG, b"", frames.reconfig(None, b"%d" % removed.node_id, -1))
    while removed.node_id in leader.core.peer.membership.ids and world.heap.now_us < 6_000_000:
        world.heap.run_until(world.heap.now_us + 10)
    for one, other in product(two, (leader, removed)):
        world.block(one.node_id, other.node_id, 60_000_000)
        world.block(other.node_id, one.node_id, 60_000_000)
    for _ in range(500):
        world.heap.run_until(world.heap.now_us + 10_000)
        world.vigil.look()
    assert [host.core.peer.membership.is_joint for host in (leader, *two)] == [False, True, True]
    assert world.leader() is None


def test_a_node_that_is_not_heard_sends_its_clients_away_in_time_though_it_is_removed() -> None:
    """It never gets as far as its removal, so its leader goes on speaking to it; and nobody hears that its clients live."""
    world = started(clients=1, peer_limits=LITTLE)
    leader, admin = world.leader(), world.clients[-1]
    mute = next(host for host in world.hosts.values() if host not in (leader, admin.host))
    for other in world.hosts:
        world.block(mute.node_id, other, 60_000_000)
    world.heap.run_until(5_300_000)
    admin.ask(frames.RECONFIG, b"", frames.reconfig(None, b"%d" % mute.node_id, -1))
    world.heap.run_until(6_000_000)
    assert mute.node_id not in leader.core.peer.membership.ids
    assert is_serving(mute)
    world.heap.run_until(7_700_000)
    assert not is_serving(mute), "a member that is not heard ends after 2.5 s; this one did after 5"


@pytest.mark.parametrize("has_died", [False, True])
@pytest.mark.parametrize("led_us", [300_000, 2_500_000, 4_500_000])
def test_a_session_outlives_the_answers_of_a_slow_removed_node_though_another_leads(led_us: int, has_died: bool) -> None:
    """That node is far behind, so it is led on for a while.  The next leader does not lead it, and would never miss it."""
    world = started(voters=4, clients=6, peer_limits=LITTLE)
    leader, admin = world.leader(), world.clients[-1]
    slow = next(host for host in world.hosts.values() if host not in (leader, admin.host))
    line, worker = Line(), next(iter(slow.workers.values()))
    assert worker.open(line)

    def say(frame: bytes) -> None:
        line.on_way.append(frame)
        worker.take(line)
        world.heap.run_until(world.heap.now_us + 100_000)

    def ping_until(end_us: int) -> None:
        while world.heap.now_us < end_us and not line.is_over:
            say(frames.PING_FRAME)

    say(connect_request(0, bytes(16), timeout_ms=4000))
    slow.slow_us = 350_000
    ping_until(9_000_000)
    admin.ask(frames.RECONFIG, b"", frames.reconfig(None, b"%d" % slow.node_id, -1))
    ping_until(9_000_000 + led_us)
    assert slow.node_id in leader.core.peer.matched().keys() - leader.core.peer.membership.ids
    if has_died:
        leader.crash("for a moment")
    else:
        assert leader.core.hand_over()
    ping_until(20_000_000)
    assert line.is_over
    closed_us = world.heap.now_us
    for passed_us, is_alive in ((4_000_000, True), (6_000_000, False)):
        world.heap.run_until(closed_us + passed_us)
        assert (line.session[0] in [each[0] for each in world.leader().core.machine.sessions()]) == is_alive


def test_a_block_must_be_held_by_a_quorum_that_may_have_committed_it() -> None:
    quorums = Quorums(Membership((1, 2, 3)))
    assert [quorums.is_quorum(holders) for holders in ({1, 2}, {1, 4, 5})] == [True, False]
    joint = Membership((3, 4, 5), old_voters=(1, 2, 3))
    quorums.led(7, joint)
    assert quorums.is_quorum({1, 2}), "a block before the change"
    quorums.applied(7, joint)
    assert [quorums.is_quorum(holders) for holders in ({1, 2}, {4, 5}, {1, 3, 4})] == [False, False, True]
    quorums.led(0, Membership((1, 2, 3)))
    assert not quorums.is_quorum({1, 2}), "by a leader that has been outlived"
    quorums.led(8, Membership((3, 4, 5)))
    assert quorums.is_quorum({4, 5})


def test_a_node_that_hears_a_former_directory_first_follows_its_leader_soon() -> None:
    world = Calm()
    world.write(seconds=5, rate=5)
    leader, host = world.leader_host(), world.followers()[0]
    host.crash("for a moment")
    host.start()
    assert host._accepts(leader.node_id, (leader.uid ^ 1, 0, 5, 1, []))
    world.run_for(2)
    assert is_serving(host)
