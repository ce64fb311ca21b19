"""Goal: what comes late is known as late, and a wrong clock does bounded harm: by whole nodes, over an election too.

Method: a simulated ensemble of three without faults.  A few clients connect to chosen workers; what a worker has said to its engine
is kept, and said once more when the test wants it, as by a node that stood still.  Wall clocks are set by hand."""

import struct
from typing import NamedTuple

import pytest
from calm import Calm, Line, calm

from fastzk._core.apply.blocks import make_entry
from fastzk._core.apply.machine import RULES
from fastzk._core.tree.reads import answer
from fastzk.node.engine.worker_links import TOUCH, WRITES
from support.model import packed
from support.serving import OPEN_ACL, connect_request
from support.world.node import Host
from support.world.world import Simulation

CREATE_SESSION, ATTACH_SESSION, CREATE_TTL, GET_CHILDREN = -10, -12, 21, 8
TIMEOUT_MS = 4000
SECOND, DAY = 1_000_000, 86_400_000_000
YEARS = 50 * 365 * DAY


class Said(NamedTuple):
    """An entry that a worker has said to its engine."""

    op: int
    host: Host
    entry: bytes


class World:
    """Three nodes, one of which leads."""

    def __init__(self) -> None:
        self.simulation = Simulation(1, change=calm)
        self.said: list[Said] = []
        for host in self.simulation.hosts.values():
            self._listen(host)
            host.start()
        self.run(5)

    def _listen(self, host: Host) -> None:
        hear = host.on_worker_message

        def listen(worker: object, kind: int, count: int, round_: int, payload: bytes) -> None:
            if kind == WRITES and count == 1:
                self.said.append(Said(struct.unpack_from("<i", payload, 8)[0], host, payload))
            hear(worker, kind, count, round_, payload)  # type: ignore[arg-type]

        host.on_worker_message = listen  # type: ignore[method-assign]

    def run(self, seconds: float) -> None:
        self.simulation.heap.run_until(self.simulation.heap.now_us + int(seconds * SECOND))

    @property
    def leader(self) -> Host:
        host = self.simulation.leader()
        assert host is not None
        return host

    @property
    def followers(self) -> list[Host]:
        return [host for host in self.simulation.hosts.values() if host is not self.leader]

    def connect(self, host: Host, session: tuple[int, bytes] = (0, bytes(16))) -> Line:
        line, worker = Line(), next(iter(host.workers.values()))
        assert worker.open(line)  # type: ignore[arg-type]
        line.on_way.append(connect_request(*session, timeout_ms=TIMEOUT_MS))
        worker.take(line)  # type: ignore[arg-type]
        self.run(0.2)
        return line

    def repeat(self, op: int) -> None:
        """What was said first of this kind comes once more, in the round that holds now."""
        said = next(said for said in self.said if said.op == op)
        core = said.host.core
        assert core is not None
        said.host.on_worker_message(next(iter(said.host.workers.values())), WRITES, 1, core.worker_updates.round, said.entry)
        self.run(0.2)

    def sessions(self) -> dict[int, int]:
        """What each session speaks through, alike on all nodes."""
        found = []
        for host in self.simulation.hosts.values():
            assert host.core is not None
            found.append({session_id: attach_zxid for session_id, attach_zxid, _ in host.core.machine.sessions()})
        assert found[0] == found[1] == found[2]
        return found[0]

    def year(self) -> int:
        """By the log's clock, counted from when the world began."""
        core = self.leader.core
        assert core is not None
        return int((core.machine.applied_time_ms - 1_700_000_000_000) * 1000 // (365 * DAY))


@pytest.fixture
def world() -> World:
    return World()


@pytest.mark.parametrize("has_new_leader", [False, True])
def test_a_session_that_has_expired_is_not_made_again_by_a_late_create(world: World, has_new_leader: bool) -> None:
    session_id, _ = world.connect(world.followers[0]).session
    assert session_id in world.sessions()
    world.run(8)
    assert world.sessions() == {}, "nothing was heard of its client"
    if has_new_leader:
        world.leader.leave()
        world.run(5)
    world.repeat(CREATE_SESSION)
    assert world.sessions() == {}


def test_a_late_attach_does_not_take_the_session_from_the_connection_that_has_it(world: World) -> None:
    first, second = world.followers
    session = world.connect(first).session
    moved = world.connect(first, session)
    newest = world.connect(second, session)
    (attach_zxid,) = world.sessions().values()
    assert (moved.is_over, newest.is_over) == (True, False)
    world.repeat(ATTACH_SESSION)
    assert list(world.sessions().values()) == [attach_zxid]
    assert not newest.is_over


def test_a_new_leaders_own_clients_need_not_wait_for_another_round(world: World) -> None:
    """The others' votes are there before its own is on its disk, and its workers repeat what is unanswered before it may lead."""
    gone, survivors = world.leader, world.followers
    elected = max(survivors, key=lambda host: host.node_id)
    elected.slow_us = 30_000
    lines = [(next(iter(host.workers.values())), Line()) for host in survivors]
    gone.crash()
    for worker, line in lines:
        assert worker.open(line)  # type: ignore[arg-type]
        line.on_way.append(connect_request(0, bytes(16), timeout_ms=TIMEOUT_MS))
        worker.take(line)  # type: ignore[arg-type]
    world.run(1)
    assert world.leader is elected
    assert [len(line.received) > 20 for _, line in lines] == [True, True]


# --- clocks


class Owner:
    """A session of the leader's, kept alive by hand, that makes TTL znodes."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._session_id, _ = world.connect(world.leader).session
        self._attach_zxid = world.sessions()[self._session_id]
        self._serial = 0

    def make(self, path: bytes, ttl_ms: int) -> None:
        self._serial += 1
        body = packed(path) + packed(b"") + OPEN_ACL + struct.pack(">iq", 5, ttl_ms)
        host = self._world.leader
        worker = next(iter(host.workers.values()))
        entry = make_entry(
            CREATE_TTL, body, self._session_id, self._attach_zxid, self._serial, host.node_id, worker.number, cxid=self._serial
        )
        self._world.simulation.judge.asked(self._session_id, self._serial, body)
        assert host.core is not None
        host.on_worker_message(worker, WRITES, 1, host.core.worker_updates.round, entry)
        self._world.run(0.2)

    def wait(self, seconds: int) -> None:
        for _ in range(seconds):
            host = self._world.leader
            host.on_worker_message(next(iter(host.workers.values())), TOUCH, 1, 0, struct.pack("<Q", self._session_id))
            self._world.run(1)

    def names(self) -> list[str]:
        """Of the znodes that it has made and are there."""
        err, _, body = answer(next(iter(self._world.leader.workers.values())).arena, GET_CHILDREN, b"/")
        assert err == 0
        return [name for name in ("day", "short", "late") if packed(name.encode()) in body]


def test_a_leaders_clock_that_is_wrong_for_a_second_is_not_believed(world: World) -> None:
    owner = Owner(world)
    owner.make(b"/day", 86_400_000)
    owner.make(b"/short", 20_000)
    for step_us in (YEARS, -YEARS):
        world.leader.step_wall(step_us)
        owner.wait(1)
        assert world.year() == 0
        world.leader.step_wall(-step_us)
    owner.wait(10)
    assert owner.names() == ["day", "short"]
    owner.wait(15)
    assert owner.names() == ["day"]


def test_a_clock_that_was_wrong_for_all_is_put_right_and_ttls_count_the_time_that_has_passed(world: World) -> None:
    owner = Owner(world)
    owner.make(b"/day", 86_400_000)
    owner.make(b"/short", 20_000)
    for host in world.simulation.hosts.values():
        host.step_wall(YEARS)
    owner.wait(5)
    owner.make(b"/late", 30_000)
    assert world.year() == 50
    for host in world.simulation.hosts.values():
        host.step_wall(-YEARS)
    owner.wait(5)
    assert world.year() == 0
    assert owner.names() == ["day", "short", "late"]
    owner.wait(15)
    assert owner.names() == ["day", "late"]
    owner.wait(20)
    assert owner.names() == ["day"]


class FounderFallsSilent(Calm):
    """One that does not lead stands still for good, from the first election on."""

    def leads(self, host: Host, epoch: int) -> None:
        super().leads(host, epoch)
        next(other for other in self.hosts.values() if other is not host).resumes_us = DAY


def test_a_new_ensemble_knows_what_is_late_though_a_founder_never_answers_its_leader() -> None:
    """Its leader once waited to hear of that one's version, and a late create brought an ended session back meanwhile."""
    core = FounderFallsSilent().leader_host().core
    assert core is not None
    assert core.machine.rules == RULES
