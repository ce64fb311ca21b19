"""Goal: what the whole-node simulator once found, told directly; and that its shrinking keeps what it looks for.

Method: one simulated ensemble without faults and clients, brought by hand to the place where it went wrong."""

import struct

import pytest
from calm import calm, is_serving

from fastzk._core.apply.blocks import make_entry
from fastzk.defs import OpCode
from fastzk.raft.messages import Append
from fastzk.raft.settings import Limits
from fastzk.state.expiry import ExpiryTable
from fastzk.state.known_directories import CONFIRMED
from fastzk.wire.ensemble import FORWARD, EnsembleMessage, Forward, Present, encode
from support.world import shrink
from support.world.draw import Draw
from support.world.node import Host
from support.world.world import Simulation, SimulationFailed

SYNC = 9


@pytest.fixture
def led() -> tuple[Simulation, Host]:
    """An ensemble, and its leader."""
    simulation = Simulation(1, change=calm)
    for host in simulation.hosts.values():
        host.start()
    simulation.heap.run_until(5_000_000)
    leader = simulation.leader()
    assert leader is not None
    return simulation, leader


def told(simulation: Simulation, host: Host, *messages: EnsembleMessage) -> list[list[bytes]]:
    """Lets a node take in messages of another in one turn; what it sends until it has thought about them."""
    other = next(other for other in simulation.hosts if other != host.node_id)
    sent: list[list[bytes]] = []
    send = simulation.network.send
    simulation.network.send = lambda sender, receiver, envelope: sent.append(envelope[4])  # type: ignore[method-assign]
    for message in messages:
        host.on_message(other, encode(message))
    simulation.heap.run_until(simulation.heap.now_us + 10_000)
    simulation.network.send = send  # type: ignore[method-assign]
    return sent


def entry_of(host: Host) -> bytes:
    return make_entry(SYNC, b"\0\0\0\1/", session_id=77, attach_zxid=1, serial=1, node_id=host.node_id, worker=1)


def test_a_leader_that_is_deposed_passes_nothing_on(led: tuple[Simulation, Host]) -> None:
    """Writes come again from their nodes; an old copy of a session's create came behind the session's end, and made it anew."""
    simulation, leader = led
    assert leader.core is not None
    epoch = leader.core.peer.epoch
    other = next(other for other in simulation.hosts if other != leader.node_id)
    sent = told(simulation, leader, Forward(1, entry_of(leader), epoch), Append(other, epoch + 1, 0, 0, (), 0, 1))
    assert leader.core.peer.leader_id == other
    assert not [parts for parts in sent if parts[0][0] == FORWARD]


@pytest.mark.parametrize(("behind", "is_taken"), [(0, True), (1, False)])
def test_a_leader_takes_what_was_meant_for_its_epoch_only(led: tuple[Simulation, Host], behind: int, is_taken: bool) -> None:
    """A link may hold a message back for two elections: what it carries was asked again long ago."""
    simulation, leader = led
    assert leader.core is not None
    last_index = leader.core.peer.last_index
    told(simulation, leader, Forward(1, entry_of(leader), leader.core.peer.epoch - behind))
    assert (leader.core.peer.last_index > last_index) is is_taken


def test_a_crash_before_the_first_sync_is_no_loss() -> None:
    """The others have committed the first block, this node has applied it, and its own disk does not hold it yet.

    It once wrote the history down all the same, and took its empty log for a lost one at its next start."""

    def slow(draw: Draw) -> None:
        calm(draw)
        draw.sync_us, draw.crash_modes = 20_000, ("none",)

    simulation = Simulation(1, change=slow)
    for host in simulation.hosts.values():
        host.start()
    ahead: list[Host] = []
    while not ahead:
        assert simulation.heap.now_us < 5_000_000, "no node applied before its own disk had it"
        simulation.heap.run_until(simulation.heap.now_us + 100)
        cores = [(host, host.core) for host in simulation.hosts.values() if host.core is not None]
        ahead = [host for host, core in cores if core.history.checksum and core.peer.synced_index == 0]
    ahead[0].crash()
    ahead[0].start()
    assert ahead[0].core is not None
    assert ahead[0].core.rejoining.is_sound


def test_who_decides_alone_opens_each_epoch_before_it_takes_writes() -> None:
    """It leads again at once when an epoch is full, while writes wait and older blocks are still to be applied."""

    def alone(draw: Draw) -> None:
        calm(draw)
        draw.voters, draw.clients, draw.client_pause_us, draw.client_window, draw.client_burst = 1, 6, 10_000, 12, 3
        draw.sync_us, draw.peer_limits = 5_000, Limits(counter_max=60, apply_bytes_max=1)

    simulation = Simulation(0, events=2_000, change=alone)
    simulation.run()
    assert simulation.counts["epoch full"] > 1


@pytest.mark.parametrize("hears", [True, False])
def test_a_session_expires_by_what_was_heard_when_its_leader_found_so(monkeypatch: pytest.MonkeyPatch, hears: bool) -> None:
    """Where a sync takes a second, clients come back before the end of their session is in the log.

    A leader that does not listen to them is found out all the same."""

    def slow(draw: Draw) -> None:
        calm(draw)
        draw.voters, draw.clients, draw.client_pause_us, draw.client_silence, draw.sync_us = 1, 8, 100_000, 0.01, 700_000

    simulation = Simulation(0, events=4_000, change=slow)
    if hears:
        simulation.run()
        assert simulation.counts["expiry checked"] > 1
    else:
        monkeypatch.setattr(ExpiryTable, "touch", lambda *arguments: None)
        with pytest.raises(SimulationFailed, match=r"C10: session .* expires"):
            simulation.run()


def test_what_a_node_of_another_ensemble_has_is_no_entry_that_is_missing(led: tuple[Simulation, Host]) -> None:
    """A new node listens to everybody in its --peers until it knows its history; it could then never vote or lead again."""
    simulation, leader = led
    host = next(host for host in simulation.hosts.values() if host is not leader)
    host.crash("and loses its disk")
    host.wipe()
    simulation.lossy.add(host.node_id)
    host.start()
    host.on_message(9, encode(Present(uid=9, uids=((CONFIRMED, 1_000_000),))))
    simulation.heap.run_until(simulation.heap.now_us + 20_000_000)
    assert host.core is not None
    assert host.core.rejoining.is_sound
    assert host.core.peer.may_campaign


def test_a_node_that_is_not_heard_sends_its_clients_to_others_in_time(led: tuple[Simulation, Host]) -> None:
    """It heard all that was committed and went on serving, while its clients' sessions ended: nobody heard of them."""
    simulation, leader = led
    mute, heard = (host for host in simulation.hosts.values() if host is not leader)
    for other in (leader, heard):
        simulation.block(mute.node_id, other.node_id, 10_000_000)
    found = []
    for seconds in (1.5, 1.0, 8.0):
        simulation.heap.run_until(simulation.heap.now_us + int(seconds * 1_000_000))
        found.append((is_serving(mute), is_serving(heard)))
    assert found == [(True, True), (False, True), (True, True)], "after 1.5 s, as an election may take; 2.5 s; and when it is heard"


def test_a_world_is_shrunk_to_what_breaks_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every fault that the failure does not need is turned off, and the run is cut short."""

    def failure_of(seed: int, events: int, hardship: str, settings: dict[str, object]) -> str:
        crashes = settings.get("crash") != 0.0
        return f"seed {seed}: Violation: C1: broken\n--events {events} {settings}" if crashes and events >= 3_000 else ""

    monkeypatch.setattr(shrink, "failure_of", failure_of)
    seed = next(seed for seed in range(100) if Simulation(seed).draw.crash and Simulation(seed).draw.partition)
    found = shrink.shrink(seed, 20_000, "", {}, lambda line: None)
    assert "'partition': 0.0" in found
    assert "'crash'" not in found
    assert "--events" in found
    assert 3_000 <= int(found.split("--events ")[1].split()[0]) <= 3_600


def test_a_start_tells_its_workers_nothing_of_the_log_it_applies(led: tuple[Simulation, Host]) -> None:
    """Their items took as long to make and to hand over as the entries to apply, and piled up in the engine meanwhile."""
    simulation, leader = led
    assert leader.core is not None
    host = next(host for host in simulation.hosts.values() if host is not leader)
    sizes: list[int] = []
    commit = host.commit
    host.commit = lambda number, items, zxid: (sizes.append(len(items)), commit(number, items, zxid))

    def ask_for_a_session(session_id: int) -> None:
        """In the name of its first worker, which has that number after each start."""
        asked = struct.pack(">i", 40_000) + bytes(16)
        entry = make_entry(OpCode.CREATE_SESSION, asked, session_id=session_id, serial=1, node_id=host.node_id, worker=1)
        leader.on_message(host.node_id, encode(Forward(1, entry, leader.core.peer.epoch)))
        simulation.heap.run_until(simulation.heap.now_us + 1_000_000)

    host.crash()
    ask_for_a_session(77)
    host.start()
    simulation.heap.run_until(simulation.heap.now_us + 3_000_000)
    assert is_serving(host)
    assert set(sizes) == {0}
    ask_for_a_session(78)
    assert max(sizes) > 0


def test_additions_are_as_the_model_has_them_whatever_befalls_the_nodes() -> None:
    worlds = [Simulation(seed, events=10_000, change=lambda draw: setattr(draw, "adds", 0.6)) for seed in (2, 14, 35, 36)]
    for world in worlds:
        world.run()
    assert sum(world.judge.counts.get("additions", 0) for world in worlds) > 100
