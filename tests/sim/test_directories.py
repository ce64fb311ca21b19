"""Goal: a node is its data directory, not its number: a second one of the same number, or one that was put back from an older copy,
never makes a majority that decides apart, and ends nobody but itself.

Method: whole nodes in simulated time, without faults and clients; the test chooses only who reaches whom, and swaps directories."""

import copy
import struct
from collections.abc import Iterable

import pytest
from calm import calm

from fastzk._core.apply.blocks import make_entry
from fastzk.defs import OpCode
from fastzk.node.engine.rejoin import Rejoining
from fastzk.raft.messages import Append
from fastzk.raft.ready import HistoriesDiffer
from fastzk.state.founding import SoundState
from fastzk.state.known_directories import CONFIRMED, MEMBERS_VERSION
from fastzk.state.members import Members
from fastzk.wire.ensemble import Present
from support.world.node import Envelope, Host
from support.world.tough_host import ToughHost
from support.world.world import Simulation

SECOND_US = 1_000_000
NEW_THREE = 30  # what the test calls the second node 3


class Divided(Simulation):
    """An ensemble in which somebody else may be node 3, too."""

    def __init__(self) -> None:
        super().__init__(1, change=calm)
        self.nodes = dict(self.hosts)
        # Pairs that reach each other.
        self.ways = {frozenset(pair) for pair in ((1, 2), (1, 3), (2, 3))}
        for host in self.nodes.values():
            host.start()
        self.pass_s(5)

    def pass_s(self, seconds: float) -> None:
        self.heap.run_until(self.heap.now_us + int(seconds * SECOND_US))

    def reach(self, *pairs: tuple[int, int]) -> None:
        self.ways = {frozenset(pair) for pair in pairs}

    def lead(self, node_id: int) -> Host:
        """Makes that node the leader."""
        leader = self.leader()
        assert leader is not None
        if leader.node_id != node_id:
            assert leader.core is not None
            assert leader.core.peer.transfer(node_id)
            leader.plan_turn()
            self.pass_s(1)
        assert self.leading() == [node_id]
        return self.nodes[node_id]

    def leading(self) -> list[int]:
        return [name for name, host in self.nodes.items() if host.core is not None and host.core.is_leader]

    def write(self, host: Host, numbers: Iterable[int]) -> None:
        """Entries that mean nothing to anybody, one after the other."""
        for number in numbers:
            assert host.core is not None
            host.core.proposing.add(make_entry(OpCode.REJOIN, struct.pack("<HQ", 99, number)), 1)
            host.plan_turn()
            self.pass_s(0.05)

    def _deliver(self, sender: int, receiver: int, envelope: Envelope) -> None:
        name = next(name for name, host in self.nodes.items() if host.uid == envelope[0])
        for to, host in self.nodes.items():
            if host.node_id == receiver and frozenset((name, to)) in self.ways:
                host.receive(sender, envelope)

    # The judge knows nodes by their numbers.

    def applied(self, *arguments: object) -> None: ...
    def after_turn(self, host: Host) -> None: ...
    def leads(self, host: Host, epoch: int) -> None: ...
    def starts(self, host: Host) -> None: ...


def state(host: Host) -> SoundState:
    assert host.core is not None
    return host.core.rejoining.soundness.state


def committed(host: Host) -> int:
    assert host.core is not None
    return host.core.peer.committed_index


def test_a_number_given_to_a_new_directory_while_the_old_node_lives() -> None:
    """Both once voted and acknowledged as node 3: two majorities, each with a leader that answered writes."""
    world = Divided()
    leader = world.lead(2)
    world.reach((1, 2), (1, 3), (2, NEW_THREE))
    new = world.nodes[NEW_THREE] = world.twins[3] = ToughHost(world, 3, world.nodes[1].config.peers)
    new.start()
    world.pass_s(25)
    assert state(new) is SoundState.SOUND
    assert state(world.nodes[3]) is SoundState.SOUND, "nobody could tell it"

    world.reach((1, 3), (2, NEW_THREE))
    world.pass_s(6)
    before = committed(world.nodes[1])
    world.write(leader, range(5))
    assert world.leading() == [2]
    assert committed(leader) >= before + 5
    assert committed(world.nodes[1]) == before

    world.reach((1, 2), (2, 3))
    failed: list[str] = []
    world.nodes[3].fail = lambda error: failed.append(f"{type(error).__name__}: {error}")  # type: ignore[method-assign]
    world.pass_s(15)
    assert failed[0].startswith("IdentityError: the number 3 was given to another data directory")
    assert world.nodes[3].ended == "replaced"


@pytest.mark.parametrize("pause_ms", [0, 250, 500, 750])
def test_the_directory_that_asks_to_rejoin_is_the_one_that_is_named(pause_ms: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its asking may be the first that the leader hears of it.  The one before it was named then, which it took for its own end."""
    named: list[int] = []
    with_rejoining = Rejoining.with_rejoining

    def noting(rejoining: Rejoining, members: Members, node_id: int, directory: int) -> Members | None:
        made = with_rejoining(rejoining, members, node_id, directory)
        assert made is not None
        named.append(made.directories[node_id])
        return made

    monkeypatch.setattr(Rejoining, "with_rejoining", noting)
    world = Divided()
    world.lead(1)
    world.reach((1, 2))
    world.pass_s(pause_ms / 1000)
    new = world.nodes[NEW_THREE] = ToughHost(world, 3, dict(world.nodes[3].config.peers))
    new.life = 1000
    new.start()
    world.reach((1, 2), (1, NEW_THREE), (2, NEW_THREE))
    world.pass_s(14)
    assert set(named) == {new.uid}


def test_who_is_left_with_a_node_that_has_no_vote_says_so(caplog: pytest.LogCaptureFixture) -> None:
    world = Divided()
    world.lead(1)
    new = world.nodes[NEW_THREE] = ToughHost(world, 3, dict(world.nodes[3].config.peers))
    new.life = 1000
    new.start()
    world.reach((1, 2), (2, NEW_THREE))
    world.pass_s(14)
    world.reach((2, NEW_THREE))
    world.pass_s(5)
    assert world.nodes[2].core.peer.leader_id is None
    (line,) = [line for line in caplog.messages if line.startswith("node 2 has no vote")]
    assert "from node 3, which is new or has lost data" in line


def test_a_directory_that_was_put_back_from_an_older_copy_rejoins() -> None:
    world = Divided()
    leader = world.lead(1)
    third = world.nodes[3]
    third.leave()
    older = copy.deepcopy(third.disk)
    world.pass_s(2)
    world.write(leader, range(20))
    world.pass_s(2)
    third.leave()
    third.disk = older
    states: list[SoundState] = []
    for _ in range(240):
        world.pass_s(0.05)
        if third.core is not None:
            states.append(state(third))
    assert SoundState.REJOINING in states
    assert states[-1] is SoundState.SOUND
    assert committed(third) == committed(leader)


@pytest.mark.parametrize("healed_ms", [0, 12, 25, 37])
@pytest.mark.parametrize("is_holder_restarted", [False, True])
def test_who_holds_what_a_candidate_lacks_says_so_before_it_is_elected(healed_ms: int, is_holder_restarted: bool) -> None:
    """One lags and one has an older copy; neither has heard the holder since its start.  When the network is whole they ask at
    once, whoever's tick comes first, and were done before the holder said what it has."""
    world = Divided()
    world.lead(2)
    lagging, third = world.nodes[1], world.nodes[3]
    world.reach((2, 3))
    third.leave()
    older = copy.deepcopy(third.disk)
    world.pass_s(5)
    holder = world.lead(2)
    world.write(holder, range(20))
    last = committed(holder)
    world.reach()
    third.leave()
    third.disk = older
    lagging.leave()
    if is_holder_restarted:  # without a leader it applies nothing then
        holder.leave()
    world.pass_s(5 + healed_ms / 1000)
    world.reach((1, 2), (1, 3), (2, 3))
    world.pass_s(5)
    assert world.leading() == [2]
    assert committed(lagging) == committed(third) == committed(holder) > last


@pytest.mark.parametrize("late_ms", [0, 400, 750])
@pytest.mark.parametrize("roles", [(1, 2, 3), (2, 3, 1), (3, 1, 2)], ids=str)
def test_after_a_power_failure_the_longest_log_wins_though_nobody_knows_it_to_be_committed(
    roles: tuple[int, int, int], late_ms: int
) -> None:
    """One has lagged and one comes back with an older copy: they would do for a quorum.  The third may start later than they."""
    world = Divided()
    holder, lagging, copied = (world.nodes[each] for each in roles)
    world.lead(holder.node_id)
    older = copy.deepcopy(copied.disk)
    world.reach((holder.node_id, copied.node_id))
    world.write(holder, range(5))
    last = committed(holder)
    for host in world.nodes.values():
        host.crash()
    copied.disk = older
    world.reach((lagging.node_id, copied.node_id))
    lagging.start()
    copied.start()
    world.pass_s(late_ms / 1000)
    holder.crash()  # it may have come back by itself
    holder.start()
    assert holder.core is not None
    assert holder.core.rejoining.confirmed_index <= last - 5
    world.reach((1, 2), (1, 3), (2, 3))
    world.pass_s(6)
    assert world.leading() == [holder.node_id]
    assert committed(lagging) == committed(copied) == committed(holder) > last


def test_the_last_copy_of_what_was_committed_is_not_cut() -> None:
    """Two of three are put back and go on; the third once cut its log for them, with one line about it."""
    world = Divided()
    leader = world.lead(3)
    others = [world.nodes[1], world.nodes[2]]
    for host in others:
        host.leave()
    older = [copy.deepcopy(host.disk) for host in others]
    world.pass_s(2)
    leader = world.lead(3)
    world.write(leader, range(50))
    last = committed(leader)
    world.pass_s(6)
    world.reach((1, 2))
    world.pass_s(2)
    for host, disk in zip(others, older, strict=True):
        host.crash("its disk is replaced")
        host.disk = disk
    world.pass_s(5)
    assert world.leading() in ([1], [2])
    world.nodes[3].leave()
    world.reach((1, 2), (1, 3), (2, 3))
    with pytest.raises(HistoriesDiffer, match="Nothing was cut"):
        world.pass_s(10)
    log = world.nodes[3].last_log
    assert log is not None
    assert log.last_index >= last


def test_a_node_from_its_days_alone_does_not_lead_alone() -> None:
    world = Divided()
    alone = Host(world, 1, {1: world.nodes[1].config.peers[1]})
    alone.start()
    world.pass_s(0.01)
    alone.leave()
    known = Host(world, 1, world.nodes[1].config.peers)
    known.disk = alone.disk
    refused: list[str] = []
    world.refuses = lambda host, why: refused.append(str(why))  # type: ignore[method-assign]
    known.start()
    assert known.core is None
    assert "decides alone, and --peers names 2, 3, too" in refused[0]
    assert "--peers 1=127.0.0.1:2881" in refused[0]


@pytest.mark.parametrize("later", [0, 1])
def test_an_old_copy_from_its_days_alone_meets_the_leader_of_those_who_joined(later: int) -> None:
    """It begins an epoch at its start, and is still writing that down.  Beside one of the same number it must not go on."""
    world = Divided()
    world.reach()
    alone = Host(world, 1, {1: world.nodes[1].config.peers[1]})
    world.leads = lambda host, epoch: None  # type: ignore[method-assign]
    alone.start()
    assert alone.core is not None
    core = alone.core
    core.wake(alone.now_ms(), alone.wall_ms())
    core.finish()
    assert core.is_vouching
    heartbeat = Append(2, core.peer.epoch + later, 0, 0, (), 0, 1)
    if not later:
        with pytest.raises(HistoriesDiffer, match="which decides alone"):
            core.on_node_message(2, heartbeat)
        return
    core.on_node_message(2, heartbeat)
    world.pass_s(0.1)
    assert (alone.core, core.is_vouching, core.peer.leader_id) == (core, False, 2)


def test_a_node_that_decides_alone_ends_when_it_hears_of_later_members() -> None:
    world = Divided()
    world.reach()
    alone = Host(world, 1, {1: world.nodes[1].config.peers[1]})
    alone.start()
    world.pass_s(1)
    assert alone.core is not None
    alone.core.on_node_message(2, Present("", "", 7, SoundState.SOUND, ((CONFIRMED, 1),)))  # as one that has failed to join
    with pytest.raises(HistoriesDiffer, match="is a copy from before"):
        alone.core.on_node_message(2, Present("", "", 7, SoundState.SOUND, ((CONFIRMED, 1), (MEMBERS_VERSION, 1))))


def test_entries_of_one_index_and_epoch_that_are_not_the_same_are_told_apart() -> None:
    """As before, but the two that were put back are in the very epoch that the third has led: Raft's own check says all is well."""
    world = Divided()
    world.lead(3)
    others = [world.nodes[1], world.nodes[2]]
    older = [copy.deepcopy(host.disk) for host in others]
    world.write(world.nodes[3], range(5))
    world.reach((1, 2))
    for host, disk in zip(others, older, strict=True):
        host.crash("its disk is replaced")
        host.disk = disk
    world.pass_s(5)
    (name,) = [each for each in world.leading() if each != 3]
    world.write(world.nodes[name], range(100, 130))
    world.reach((1, 2), (1, 3), (2, 3))
    with pytest.raises(HistoriesDiffer, match="Nothing was cut"):
        world.pass_s(10)
