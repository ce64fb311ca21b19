"""C16: an ensemble that can have a leader has one, and one that works.

Where a majority of voters run, are sound, and reach each other both ways, nobody waits longer than LEADERLESS_US for a leader that
commits, whoever else is heard or not.  The time counts from the last moment at which something changed: who runs, who reaches whom.
A leader that could go on is not replaced.
Slow disks give as much longer as an election has syncs.  Worlds whose networks lose messages are not judged."""

from itertools import combinations, permutations
from typing import TYPE_CHECKING

from support.checkers import ensure

if TYPE_CHECKING:
    from fastzk.raft.peer import Peer
    from support.world.node import Host
    from support.world.tough_host import ToughHost
    from support.world.world import Simulation

LEADERLESS_US = 2_000_000
# One after the other until a new leader commits: votes, its own, the first entry on the slower disks, and what each was at before.
SYNCS = 6
# A leader that brings others level, so that it can commit, gets something to them so often at least.
LEVELLING_US = 500_000
# After a change an election may come late.
CALM_US = 4_000_000
# With an election timeout of fewer ticks a slow clock leaves a calm leader, which ticks two at a time, no room for a heartbeat.
STEADY_TICKS = 10
# A node with a new directory is listened to after ten seconds (transport/peer_links.py), then needs a snapshot and the log behind.
LEVEL_US = 20_000_000


class Vigil:
    """Of one world."""

    def __init__(self, world: Simulation) -> None:
        self._world = world
        self._is_kept = world.draw.is_calm and world.draw.voters > 1
        # What must stand still for time to count, and since when it does.
        self._serving_state: tuple[object, ...] = ()
        self._since_us = 0
        self._changed_us = 0
        self._committed_index = 0  # as far as any node ever knew: one that starts has forgotten it
        # Who leads, and in which of its lives.
        self._leader: ToughHost | None = None
        self._leader_life = 0
        # How much of its log the leader has brought to all together, and since when it is that much.
        self._brought = (0, 0)
        # What each node is to apply, since when, and from whom.
        self._goals: dict[int, tuple[int, int, ToughHost | None]] = {}
        # The data directory with which each of them began to.
        self._uids: dict[int, int] = {}

    def look(self) -> None:
        """Called every few simulated milliseconds while the nemesis is at work."""
        if not self._is_kept:
            return
        world, now_us = self._world, self._world.heap.now_us
        voters = self._voters()
        able = [host for host in world.hosts.values() if host.node_id in voters and self._is_able(host)]
        size = len(voters) // 2 + 1
        circle = self._circle(able, size)
        reached = tuple(self._world.is_open(one, other) for one, other in permutations(voters, 2))
        standing = (voters, circle, reached, *(host.life for host in able))
        if standing != self._serving_state or now_us < world.nemesis.disturbed_us:
            self._changed_us = now_us
        self._leader = self._leading(able, size)
        self._leader_life = self._leader.life if self._leader else 0
        self._look_who_lags()
        if standing != self._serving_state or now_us < world.nemesis.disturbed_us or not circle or self._leader is not None:
            self._serving_state, self._since_us = standing, now_us
            return
        slow_us = max(host.slow_us for host in able)
        waited_us, most_us = now_us - self._since_us, LEADERLESS_US + SYNCS * slow_us
        what = f"nodes {circle} of {voters} run and reach each other, and have had no leader that commits for {waited_us} us"
        ensure(waited_us * (1 - world.draw.drift) <= most_us, "C16", what)

    def _look_who_lags(self) -> None:
        """A node that the leader reaches, and that reaches it, gets what is committed within LEVEL_US."""
        world, leader = self._world, self._leader
        now_us = world.heap.now_us
        for node_id, host in world.hosts.items():
            applied = host.core.machine.applied_index if host.core is not None else 0
            index, since_us, whose = self._goals.get(node_id, (0, 0, None))
            is_anew = host.uid != self._uids.get(node_id)
            self._uids[node_id] = host.uid
            is_hindered = is_anew or now_us < world.nemesis.disturbed_us or host.is_still() or host.slow_us or bool(world.twins)
            if leader is None or leader.core is None or whose is not leader or is_hindered or applied >= index:
                goal = leader.core.machine.applied_index if leader is not None and leader.core is not None else 0
                self._goals[node_id] = (goal, now_us, leader)
            elif self._is_mutual(node_id, leader.node_id) and node_id in leader.core.peer.membership.ids:
                what = f"node {node_id} has applied {applied}, and could have had {index} for {now_us - since_us} us"
                ensure(now_us - since_us <= LEVEL_US, "C16", what)
            else:
                self._goals[node_id] = (index, now_us, leader)

    def new_leader(self, host: Host) -> None:
        """A node has won an election: not against one that led, and could.  One on a slower disk than others' may hand over."""
        world, old = self._world, self._leader
        if not self._is_kept or old is None or world.draw.reconfig or len({each.slow_us for each in world.hosts.values()}) > 1:
            return
        if world.draw.election_ticks < STEADY_TICKS:
            return
        if host is old or not self._is_able(old) or old.life != self._leader_life:
            return  # its epoch was full, or it has ended since it was looked at
        calm_us = world.heap.now_us - max(self._changed_us, world.nemesis.disturbed_us)
        what = f"node {host.node_id} takes the lead of node {old.node_id}, which runs and reaches a majority"
        ensure(calm_us < CALM_US, "C16", f"{what}; nothing changed for {calm_us} us")

    def _voters(self) -> tuple[int, ...]:
        """Those of the newest membership that is in force anywhere; none while it changes."""
        peers = [host.core.peer for host in self._world.hosts.values() if host.core is not None]
        known = self._committed_index = max([self._committed_index, *(peer.committed_index for peer in peers)])
        newest = max(peers, key=lambda peer: (min(peer.last_index, known), peer.committed_index, peer.last_epoch), default=None)
        if newest is None or newest.membership.is_joint:
            return ()
        return tuple(newest.membership.voters)

    def _is_able(self, host: ToughHost) -> bool:
        is_one = host.node_id not in self._world.twins
        return (
            host.core is not None
            and not host.is_still()
            and host.core.rejoining.is_sound
            and is_one
            and not host.core.peer.missing_index
        )

    def _circle(self, able: list[ToughHost], size: int) -> tuple[int, ...]:
        """As many nodes as decide, all of which reach each other; empty if there are none.

        One of them must know that the last change is over: until then it needs a majority of the old voters, too."""
        joint = {host.node_id for host in able if host.core is not None and host.core.peer.membership.is_joint}
        for circle in combinations([host.node_id for host in able], size):
            if not joint.issuperset(circle) and all(self._is_mutual(one, other) for one, other in combinations(circle, 2)):
                return circle
        return ()

    def _is_mutual(self, one: int, other: int) -> bool:
        return self._world.is_open(one, other) and self._world.is_open(other, one)

    def _leading(self, able: list[ToughHost], size: int) -> ToughHost | None:
        """The node that leads as many as decide, reaches them both ways, and has committed something as a leader, or will have once
        it has brought them level."""
        world = self._world
        every = (*world.hosts.values(), *world.twins.values())
        for host in every:
            core = host.core
            if core is None or not core.is_leader or host.is_still():
                continue
            if core.machine.applied_zxid >> 32 != core.peer.epoch and not self._is_levelling(core.peer):
                continue
            whose = (host.node_id, core.peer.epoch)
            led = sum(each.core is not None and (each.core.peer.leader_id, each.core.peer.epoch) == whose for each in every)
            reached = sum(self._is_mutual(host.node_id, other.node_id) for other in able)
            if led >= size and (reached >= size or host.node_id in world.twins):
                return host
        return None

    def _is_levelling(self, peer: Peer) -> bool:
        """How long a snapshot may take is judged with those who lag."""
        brought = sum(peer.matched().values())
        if brought != self._brought[0]:
            self._brought = (brought, self._world.heap.now_us)
        return bool(peer.behind()) or self._world.heap.now_us - self._brought[1] < LEVELLING_US
