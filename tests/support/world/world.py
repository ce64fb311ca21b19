"""Whole nodes in one process and in simulated time, run from one number: the door of this package.

    Simulation(seed).run()      the digest of the run's trace; raises SimulationFailed

Production code: the consensus, the core of the engine, the state machine, the log and its recovery, the workers' Server.
Simulated: the network between nodes, the disks and the log thread, the clocks, the clients' connections, and the clients, who
speak ZooKeeper's protocol.  A run first draws what kind of world it is (draw.py), then has two phases.  Safety: clients ask
while the nemesis does what was drawn (faults.py), until as many events have happened as were asked for.  Liveness: everything is
healed; within a bounded time there must be one leader, equal trees, no request left unanswered, and a fresh write by each node.

Rule: the number and the code fix the run, byte for byte.  Each concern draws from a generator of its own, so that a change in one
does not move the others' chances.
An event is a message taken in by a node, a worker or a client, an operation of a disk, a request, a tick, a fault."""

import struct
from bisect import bisect_right
from collections.abc import Callable
from random import Random

from fastzk import limits
from fastzk._core.apply.blocks import check
from fastzk._core.apply.machine import Machine
from fastzk._core.tree.reads import answer
from fastzk.node.engine import fetching
from fastzk.raft.membership import Membership
from fastzk.raft.messages import AppendReply, Payload, Range, Synced
from fastzk.state.log_clock import STEADY_MS
from support.checkers import ensure
from support.events import EventHeap, Trace
from support.network import SimNetwork
from support.simulation import SimulationFailed
from support.world.admin import Admin
from support.world.clients import Client
from support.world.draw import Draw, draw_world
from support.world.faults import Nemesis
from support.world.frames import EXISTS, GET_CHILDREN2, GET_DATA, SET_DATA, set_data, sorted_names
from support.world.hardships import NOTICED_US
from support.world.judge import CLOSE_SESSION, Judge
from support.world.node import Envelope, Host, address_of
from support.world.quorums import Quorums
from support.world.tough_host import ToughHost
from support.world.vigil import Vigil

EVENTS = 20_000
SAFETY_US_MAX = 120_000_000
# A node with a new directory is listened to when the one it replaces has been silent for ten seconds (transport/peer_links.py).
AGREEMENT_US = 25_000_000
LIVENESS_US = 45_000_000
# How old what a node answers may be: its bound, and what a look at it takes.
AGE_US_MAX = limits.STALE_MS_MAX * 1000 + 500_000
# By how much the log's time may be off, so long after all clocks are right.
TIME_MS_MAX = 2_000
TIME_US = 6_000_000
STEP_US = 50_000
EPOCH_NEARLY_FULL = 8  # zxids: a batch did not fit
REPORT_US = 500_000
RATE_US = 1_250  # of a clock that is a fifth too fast, in thousandths
_OWN = struct.Struct("<8xi4xQQ")  # of an entry: operation, session, attach_zxid


class Simulation:
    """One run."""

    def __init__(
        self,
        seed: int,
        print_line: Callable[[str], None] | None = None,
        *,
        events: int = EVENTS,
        change: Callable[[Draw], None] | None = None,
    ) -> None:
        self.seed = seed
        self.heap = EventHeap()
        self.trace = Trace(self.heap, print_line)
        self.draw = draw_world(Random(f"{seed}/world"))
        if change is not None:
            change(self.draw)
        self.schedule_chance = Random(f"{seed}/schedule")
        self.disk_chance = Random(f"{seed}/disk")
        self.clock_chance = Random(f"{seed}/clocks")
        self.client_chance = Random(f"{seed}/clients")
        self.fault_chance = Random(f"{seed}/faults")
        self._delay_chance = Random(f"{seed}/delays")
        self.events = 0
        self._events_max = events
        # How often each thing has happened that the swarm is for.
        self.counts: dict[str, int] = {}
        self.judge = Judge()
        self.judge.model.session_piece = self.draw.session_piece
        self.network: SimNetwork = SimNetwork(self.heap, Random(f"{seed}/network"), self.draw.network, self._deliver)
        node_ids = range(1, self.draw.voters + (self.draw.observers if self.draw.voters > 1 else 0) + 1)
        # Voters that have lost something and have not made it good yet.
        self.lossy: set[int] = set()
        self._quorums = Quorums(Membership(tuple(node_ids[: self.draw.voters])))
        # A node that has lost something may not know it before.
        self.unnoticed_us: dict[int, int] = {}
        # When a leader was last the only voter, and when the newest one began.
        self._alone_us = self._led_us = 0
        peers = {node_id: address_of(node_id) for node_id in node_ids}
        self.hosts = {node_id: ToughHost(self, node_id, peers if len(peers) > 1 else {}) for node_id in node_ids}
        # Empty directories that were given the number of a node that lives, and by whom they are reached in its place: (from, to).
        self.twins: dict[int, ToughHost] = {}
        self.routes: dict[tuple[int, int], ToughHost] = {}
        # (directory, node) that does not hear it; and until when nothing passes from a node to another.
        self.deaf_to: set[tuple[int, int]] = set()
        self._blocked: dict[tuple[int, int], int] = {}
        self.parted_us = 0
        # Wall clocks that are wrong by years, and when the last one was put right.
        self.clocks_wrong = self.clocks_right_us = 0
        # When each block was first given to a log, by its checksum: a quorum may have it much later.
        self._made_us: dict[int, int] = {}
        # First zxid of each block, and when it was applied first.
        self._news_zxids: list[int] = []
        self._news_us: list[int] = []
        self.sessions: dict[int, Client] = {}
        # When a leader found that a session's time is over: (its epoch, session, attach_zxid).
        self._ended_us: dict[tuple[int, int, int], int] = {}
        # Who has led each epoch, and the highest that each directory was seen in.
        self._leaders: dict[int, tuple[int, int]] = {}
        self._epochs: dict[int, int] = {}
        # Directories that were sound once.
        self._sound: set[int] = set()
        self._unreachable: dict[int, int] = {}
        self.is_quiet = False
        # Little can happen in it: the safety phase ended by its time, with fewer events than were asked for.
        self.is_out_of_time = False
        self.clients = self._make_clients()
        self.nemesis = Nemesis(self)
        self.vigil = Vigil(self)

    def _make_clients(self) -> list[Client]:
        clients = [Client(self, number) for number in range(1, self.draw.clients + 1)]
        for number in range(self.draw.readers):
            clients.append(Client(self, 200 + number))
            clients[-1].reads = 1.0
        if self.draw.reconfig:
            clients.append(Admin(self, 100))
        return clients

    # --- the run

    def run(self) -> str:
        """Both phases; the digest of the trace.  Raises SimulationFailed."""
        usual = fetching.PIECE_BYTES_MAX  # type: ignore[attr-defined]
        fetching.PIECE_BYTES_MAX = self.draw.piece_bytes  # type: ignore[attr-defined]
        try:
            self.trace.line(f"world {self.draw}")
            for host in self.hosts.values():
                host.start()
            while self.events < self._events_max and self.heap.now_us < SAFETY_US_MAX:
                self.heap.run_until(self.heap.now_us + STEP_US)
                self.vigil.look()
            self.is_out_of_time = self.events < self._events_max
            self._heal()
            self._await_liveness()
            self._compare_trees()
            self._compare_founders()
        except Exception as error:
            tail = "\n".join(self.trace.last_lines)
            replay = f"python tools/sim.py --seed {self.seed} --events {self._events_max} --trace"
            raise SimulationFailed(f"seed {self.seed}: {type(error).__name__}: {error}\n{tail}\nreplay: {replay}") from error
        finally:
            fetching.PIECE_BYTES_MAX = usual  # type: ignore[attr-defined]
        self.trace.line(f"end after {self.events} events, {self.judge.last_index} entries")
        return self.trace.digest()

    def _heal(self) -> None:
        self.trace.line("heal")
        self.nemesis.is_over = True
        self.network.heal()
        self.draw.slow_sync = 0.0
        self.draw.sync_us = 100
        self.draw.is_numbered = True
        self._unreachable.clear()
        self._blocked.clear()
        self.nemesis.hardships.end_twins()
        self.nemesis.disturb(2 * max(host.slow_us for host in self.hosts.values()))  # as when one disk is quick again
        for host in self.hosts.values():
            host.slow_us = 0  # a stop lasts its time: the turns behind it are planned already
            host.disk.stop_at(-host.disk.operations)
            host.disk.fail_at(-host.disk.operations)
            host.set_clock(1.0)
            host.start()
        for client in self.clients:
            client.silent_until_us = 0
        self.is_quiet = True

    def _await_liveness(self) -> None:
        start_us = self.heap.now_us
        self._await(start_us + AGREEMENT_US, "one leader, and equal nodes", self._is_agreed)
        self._await(start_us + LIVENESS_US, "no request unanswered", self._is_answered)
        # A write through each node.
        hosts = self._members()
        probes = [Client(self, 1000 + host.node_id) for host in hosts]
        self.clients += probes
        for probe, host in zip(probes, hosts, strict=True):
            probe.home = host
        self._await(start_us + LIVENESS_US, "sessions at each node", lambda: all(probe.is_open for probe in probes))
        for probe in probes:
            probe.ask(SET_DATA, b"/zookeeper/quota", set_data(b"/zookeeper/quota", b"fresh", -1))
        self._await(
            start_us + LIVENESS_US, "a fresh write through each node", lambda: not any(probe.is_waiting for probe in probes)
        )
        # Both at one time: a leader may have an entry of its own to log meanwhile.
        self._await(start_us + LIVENESS_US, "equal nodes, and every event told", lambda: self._is_agreed() and self._is_told())

    def _await(self, end_us: int, what: str, holds: Callable[[], bool]) -> None:
        while not holds():
            ensure(self.heap.now_us < end_us, "C15", f"not in time after the healing: {what}: {self._standing()}")
            self.heap.run_until(self.heap.now_us + STEP_US)

    def _standing(self) -> str:
        words = []
        for host in self.hosts.values():
            core = host.core
            if core is None:
                words.append(f"{host.node_id} is down: {host.ended}")
            else:
                peer, applied = core.peer, core.machine.applied_index
                words.append(
                    f"{host.node_id} {peer.role.value} of {peer.leader_id} in {peer.epoch}, has {peer.last_index}, synced "
                    f"{peer.synced_index}, committed {peer.committed_index}, applied {applied}, "
                    f"{'sound' if peer.is_sound else 'not sound'}, voters {peer.membership.voters}"
                    + (f" after {peer.membership.old_voters}" if peer.membership.is_joint else "")
                )
        for client in self.clients:
            if not client.is_open or client.is_waiting:
                words.append(f"client {client.number} {'waits for an answer' if client.is_open else 'is not connected'}")
        return "; ".join(words)

    def _is_agreed(self) -> bool:
        leader = self.leader()
        if leader is None or leader.core is None:
            return False
        end = leader.core.peer.last_index
        return not leader.core.peer.membership.is_joint and all(
            host.core is not None
            and host.core.rejoining.is_sound
            and host.core.peer.leader_id == leader.node_id
            and host.core.peer.last_index == host.core.peer.synced_index == host.core.machine.applied_index == end
            for host in self._members()
        )

    def _members(self) -> list[ToughHost]:
        """The nodes that belong to the ensemble, as its leader has it."""
        leader = self.leader()
        ids = () if leader is None or leader.core is None else leader.core.peer.membership.ids
        return [host for node_id, host in self.hosts.items() if node_id in ids]

    def _is_answered(self) -> bool:
        return all(client.is_open and not client.is_waiting for client in self.clients)

    def _is_told(self) -> bool:
        """W5: who is connected has heard every event, and answers show the latest zxid."""
        members = self._members()
        # A request of long ago may remove a node only now, and its last client knows no other.
        clients = [client for client in self.clients if client.home is None or client.home in members]
        return all(client.is_open and client.watching.due(self.judge.last_zxid) is None for client in clients)

    def _compare_trees(self) -> None:
        """At the end each node answers for every path what the model has (C3, C14)."""
        zxid = self.judge.last_zxid
        for host in self._members():
            assert host.core is not None
            self.judge.on_start(host.node_id, host.core.machine)
            arena = next(iter(host.workers.values())).arena
            for path in sorted(self.judge.model.znodes):
                for op in (EXISTS, GET_DATA, GET_CHILDREN2):
                    err, at, body = answer(arena, op, path)
                    ensure(at == zxid, "C14", f"node {host.node_id} is at {at:#x} in the end, not {zxid:#x}")
                    found, expected = (err, sorted_names(op, body)), self.judge.read(op, path, zxid)
                    ensure(found == expected, "C14", f"node {host.node_id}: {path!r} is {found}, in the model {expected}")
            count = host.core.machine.counts["znodes"]
            ensure(count == len(self.judge.model.znodes), "C14", f"node {host.node_id} has {count} znodes")

    def _compare_founders(self) -> None:
        """No member takes another for one of another restore, which would shut it out (C15)."""
        members = {host.node_id: host.core.rejoining for host in self._members() if host.core is not None}
        for node_id, rejoining in members.items():
            foreign = [other for other, each in members.items() if rejoining.is_foreign(each.present("", "", {}))]
            ensure(not foreign, "C15", f"node {node_id} does not listen to nodes {foreign}")

    # --- what the nodes and clients ask of the world

    def count(self, kind: str) -> None:
        """Something has happened that the swarm is for."""
        self.counts[kind] = self.counts.get(kind, 0) + 1

    def leader(self) -> ToughHost | None:
        """The node that leads the highest epoch, if one does."""
        best, best_epoch = None, -1
        for host in self.hosts.values():
            if host.core is not None and host.core.is_leader and host.core.peer.epoch > best_epoch:
                best, best_epoch = host, host.core.peer.epoch
        return best

    def any_host(self) -> Host:
        """Where a client tries next."""
        hosts = self.hosts
        return hosts[self.client_chance.randrange(1, len(hosts) + 1)]

    def reaches(self, host: Host) -> bool:
        """Whether a client's connection gets there."""
        return self._unreachable.get(host.node_id, 0) <= self.heap.now_us

    def cut_clients(self, host: Host, time_us: int) -> None:
        """Clients lose their connections to a node, which does not know it yet, and do not reach it."""
        self._unreachable[host.node_id] = self.heap.now_us + time_us
        for client in self.clients:
            if client.host is host:
                client.break_off()

    def client_delay_us(self) -> int:
        """Of bytes between a client and its server."""
        return int(self._delay_chance.random() * self.draw.client_delay_us)

    def half_open_us(self) -> int:
        """How long a server does not know that a client is gone."""
        return int(self._delay_chance.random() ** 4 * 3_000_000)

    def disk_time_us(self) -> int:
        """Of one step of a log thread."""
        time_us = int(self.draw.sync_us * (0.5 + self.disk_chance.random()))
        if self.draw.slow_sync and self.disk_chance.random() < self.draw.slow_sync:
            self.count("slow disk")
            time_us += self.disk_chance.randrange(10_000, 400_000)
        return time_us

    def block(self, sender: int, receiver: int, time_us: int) -> None:
        """Nothing that one node sends reaches the other for so long, whatever else is cut and mended."""
        link = (sender, receiver)
        self._blocked[link] = max(self._blocked.get(link, 0), self.heap.now_us + time_us)
        self.parted_us = max(self.parted_us, self._blocked[link])

    def is_open(self, sender: int, receiver: int) -> bool:
        """Whether it does."""
        return self._blocked.get((sender, receiver), 0) <= self.heap.now_us

    def _deliver(self, sender: int, receiver: int, envelope: Envelope) -> None:
        if self.is_open(sender, receiver) and (envelope[0], receiver) not in self.deaf_to:
            self.routes.get((sender, receiver), self.hosts[receiver]).receive(sender, envelope)

    # --- what the nodes tell

    def node_down(self, host: Host) -> None:
        """A node is no longer there: others may see their links close; it comes back later."""
        for other in self.hosts.values():
            if other is not host and self.fault_chance.random() < self.draw.notice:
                self.heap.after(self.fault_chance.randrange(50, 2_000), other.link_closed, host.node_id)
        self.heap.after(100 if self.nemesis.is_over else self.nemesis.outage_us(), host.start)

    def refuses(self, host: Host, why: Exception) -> None:
        """A node does not start with what its disk holds: its operator gives it a new directory, if that is within the promise."""
        self.count(f"refuses: {type(why).__name__}")
        ensure(host.node_id in self.lossy, "C15", f"node {host.node_id} refuses to start, and nothing was lost: {why}")
        host.wipe()
        self.heap.after(1_000, host.start)

    def never_sound(self) -> list[int]:
        """Voters whose directories do not count yet.  A founder that is stopped with a block and without its last echo rejoins."""
        return [node_id for node_id, host in self.hosts.items() if node_id <= self.draw.voters and host.uid not in self._sound]

    def starts(self, host: Host) -> None:
        """A node is up again with what its disk had: if it was sound, and its disk has lost nothing, it still is."""
        assert host.core is not None
        has_lost = host.uid in self._sound and not host.core.rejoining.is_sound and host.node_id not in self.lossy
        ensure(not has_lost, "C15", f"node {host.node_id} misses what it had synced: {host.core.rejoining.soundness.reason}")
        if host.core.machine.applied_index:
            self.count("snapshot loaded")
            self.judge.on_start(host.node_id, host.core.machine)

    def is_undecided(self, host: Host) -> bool:
        """Whether a node has voted for another in an epoch that nobody has opened yet."""
        peer = host.core.peer if host.core is not None else None
        return peer is not None and peer.vote not in (None, host.node_id) and peer.epoch not in self._leaders

    def leads(self, host: Host, epoch: int) -> None:
        """A node has won an epoch, and opens it."""
        self._led_us = self.heap.now_us
        first = self._leaders.setdefault(epoch, (host.node_id, host.uid))
        self.trace.line(f"{host.node_id} leads {epoch}")
        self.count("leader")
        is_first = first == (host.node_id, host.uid)
        ensure(is_first, "C1", f"nodes {first[0]} and {host.node_id} both lead epoch {epoch}")
        self.vigil.new_leader(host)
        self.nemesis.new_leader(host)

    def logs(self, block: Payload) -> None:
        """A node gives a block to its log thread."""
        self._made_us.setdefault(check(block).checksum, self.heap.now_us)

    def applied(self, host: Host, batch: Range, machine: Machine) -> None:
        """A node has applied a block."""
        counter = self.judge.last_zxid & 0xFFFFFFFF
        if self.judge.on_applied(host.node_id, batch.payload, machine):
            if batch.first_zxid & 0xFFFFFFFF == 0 and counter + EPOCH_NEARLY_FULL > self.draw.peer_limits.counter_max:
                self.count("epoch full")
            self.trace.line(
                f"{host.node_id} applies {batch.first_index}..{batch.last_index} {batch.first_zxid:#x} {machine.digest:032x}"
            )
            self._news_zxids.append(batch.first_zxid)
            self._news_us.append(self.heap.now_us)
            self._check_time(self._made_us[check(batch.payload).checksum])
            self._check_durable(host, batch)
            if self.judge.expired:
                self._check_expiries()

    def acknowledges(self, host: Host, leader_id: int, reply: AppendReply | Synced, held_epoch: int) -> None:
        """A log thread tells the leader by itself what is on its disk: in the epoch that its node is in, and has written down, and
        only what that leader has, too."""
        assert host.core is not None
        self.count("a follower told by the log thread" if isinstance(reply, Synced) else "acknowledged by the log thread")
        epoch, is_written = host.core.peer.epoch, not host.core.is_vouching
        what = f"node {host.node_id} acknowledges {reply.index} in epoch {reply.epoch}, and has gone on to {epoch}"
        ensure(reply.epoch == epoch and is_written, "Z2", what)
        leader = self.hosts[leader_id].core
        if leader is not None and leader.is_leader and leader.peer.epoch == reply.epoch:
            expected = leader.peer.epoch_at(reply.index)
            what = f"node {host.node_id} acknowledges {reply.index}, of {held_epoch} there, of {expected} on the leader"
            ensure(expected in (held_epoch, None), "Z2", what)

    def adds(self, epoch: int, entry: bytes) -> None:
        """The leader of an epoch has an entry of its own to log."""
        op, session_id, attach_zxid = _OWN.unpack_from(entry)
        if op == CLOSE_SESSION:
            self._ended_us.setdefault((epoch, session_id, attach_zxid), self.heap.now_us)

    def _check_durable(self, host: Host, batch: Range) -> None:
        """What is committed is on the disks of a quorum (Z2)."""
        self._note_membership(host)
        if batch.membership is not None:
            self._quorums.applied(batch.last_index, batch.membership)
        holders = [other.node_id for other in (*self.hosts.values(), *self.twins.values()) if other.has_synced(batch)]
        what = f"node {host.node_id} applies {batch.last_index} of {batch.epoch}, which only the disks of {holders} hold"
        # Who has lost its disk since it acknowledged counts for nothing until it holds all of it again.
        ensure(self._quorums.is_quorum({*holders, *self.lossy}), "Z2", what)

    def _note_membership(self, host: Host) -> None:
        if self.draw.reconfig and host.core is not None and host.core.is_leader:
            self._quorums.led(host.core.peer.membership_index, host.core.peer.membership)

    def _check_time(self, made_us: int) -> None:
        """The log's time is right again soon after the clocks are: the newest block's, as of when it was made."""
        are_right = not (self.clocks_wrong or self.draw.wall_step or self.draw.drift)
        if not are_right or not self.clocks_right_us:
            return
        leader, now_us = self.leader(), self.heap.now_us
        if leader is not None and leader.core is not None and len(leader.core.peer.membership.voters) == 1:
            self._alone_us = now_us
        # Who has nobody to ask believes his own clock once it has gone evenly for long, while he leads.
        due_us = min(max(self.clocks_right_us, self._alone_us), max(self.clocks_right_us, self._led_us) + STEADY_MS * 1000)
        if made_us - due_us > TIME_US:
            off_ms = self.judge.last_time_ms - self.hosts[1].wall_ms() + (now_us - made_us) // 1000
            ensure(off_ms <= TIME_MS_MAX, "C17", f"the log's time is {off_ms} ms ahead, and all clocks have been right for long")

    def check_age(self, host: Host, zxid: int) -> None:
        """A node has answered a read as of this zxid: nothing newer is older than the bound."""
        place = bisect_right(self._news_zxids, zxid)
        now_us = self.heap.now_us
        if place < len(self._news_us) and now_us - host.resumes_us > AGE_US_MAX:
            age_us = now_us - self._news_us[place]
            ensure(
                age_us <= AGE_US_MAX, "C18", f"node {host.node_id} answers a read as of {zxid:#x}, which was over {age_us} us ago"
            )

    def _check_expiries(self) -> None:
        """E2: a session expires only when nothing was heard of its client for its timeout, if nothing disturbed its node's word.

        Its leader finds so before it is in the log, which takes long where disks are slow: who comes back meanwhile is too late.
        What a worker answers while the news of its client is still on its way to the leader counts for nothing."""
        for ended in self.judge.expired:
            _, session_id, _ = ended
            now_us = self._ended_us[ended]
            client = self.sessions.get(session_id)
            if client is None or client.session_id != session_id or not self.draw.is_calm:
                continue
            timeout_us = client.timeout_ms * 1000
            if now_us - self.nemesis.disturbed_us > timeout_us + 2 * limits.SESSION_STEP_MS_MAX * 1000 + 2_000_000:
                silent_us = now_us - max((at for at in client.alive_us if at < now_us - REPORT_US), default=0)
                what = f"session {session_id:#x} of {timeout_us} us expires {silent_us} us after its client was last heard"
                # A twin that the leader knows nothing of may serve for half as long: the other half is left to find another node.
                least_us = timeout_us // 2 - REPORT_US if self.twins else timeout_us
                ensure(silent_us * RATE_US >= least_us * 1000, "C10", what)
                self.count("expiry checked")
        self.judge.expired.clear()

    def after_turn(self, host: Host) -> None:
        """A node's turn is over."""
        assert host.core is not None
        peer = host.core.peer
        known = self._epochs.get(host.uid, 0)
        is_kept = peer.epoch >= known or host.node_id in self.lossy
        ensure(is_kept, "Z1", f"node {host.node_id} falls from epoch {known} to {peer.epoch}")
        self._epochs[host.uid] = peer.epoch
        self._note_membership(host)
        is_known = host.node_id not in self.twins
        if host.node_id in self.unnoticed_us:  # nothing is heard, or said, by who stands still
            if any(each.slow_us for each in self.hosts.values()):  # nor by who saves one vote after the other
                self.unnoticed_us[host.node_id] = max(self.unnoticed_us[host.node_id], self.heap.now_us + NOTICED_US)
            resumed_us = max(each.resumes_us for each in self.hosts.values())
            is_known &= self.heap.now_us >= max(self.unnoticed_us[host.node_id], resumed_us + NOTICED_US)
            is_known &= not host.core.rejoining._anew  # which it is writing down
        if host.core.rejoining.is_sound:
            self._sound.add(host.uid)
        if host.node_id in self.lossy and host.core.rejoining.is_sound and is_known:
            self.lossy.discard(host.node_id)
            self.count("made good")
        is_order = peer.applied_index <= peer.committed_index <= peer.last_index
        ensure(is_order, "Z4", f"node {host.node_id}: {peer.applied_index}, {peer.committed_index}, {peer.last_index}")


__all__ = ["EVENTS", "Simulation", "SimulationFailed"]
