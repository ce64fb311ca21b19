"""What befalls a simulated ensemble for a moment: crashes, pauses, cut and clogged links, bad disks, clocks that jump.

Each kind of fault comes at the rate that its world has drawn, and has a generator of its own: one that is turned off moves none of
the others.  Nothing happens any more once the world is healed."""

import errno
from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING

from support.world.draw import STAYING
from support.world.hardships import Hardships

if TYPE_CHECKING:
    from support.world.node import Host
    from support.world.tough_host import ToughHost
    from support.world.world import Simulation


class Nemesis:
    """The faults of one world."""

    def __init__(self, world: Simulation) -> None:
        self._world = world
        # Of the fault that happens now.
        self.random = world.fault_chance
        self.is_over = False
        # Until when something is broken that a session's life may depend on.
        self.disturbed_us = 0
        self.hardships = Hardships(world, self)
        draw = world.draw
        kinds: list[tuple[str, float, Callable[[], None]]] = [
            ("crash", draw.crash, self._crash_one),
            ("crash all", draw.crash_all, self._crash_all),
            ("crash at disk", draw.crash_at_disk, self._crash_at_disk),
            ("disk error", draw.disk_error, self._disk_error),
            ("pause", draw.pause, self._pause_one),
            ("partition", draw.partition, self._partition),
            ("clog", draw.clog, self._clog),
            ("hole", draw.hole, self._hole),
            ("reset", draw.reset, self._reset),
            ("worker death", draw.worker_death, self._kill_worker),
            ("client cut", draw.client_cut, self._cut_clients),
            ("wipe", draw.wipe, self._wipe),
            ("bit flip", draw.bit_flip, self._flip),
            ("leave", draw.leave, self._leave),
            ("wall step", draw.wall_step, self._step_wall),
            ("drift", draw.drift, self._drift),
            *self.hardships.kinds(),
        ]
        for name, rate, happens in kinds:
            if rate:
                self._plan(Random(f"{world.seed}/fault/{name}"), rate, happens)

    def _plan(self, random: Random, rate: float, happens: Callable[[], None]) -> None:
        self._world.heap.after(1 + int(random.expovariate(rate) * 1_000_000), self._strike, random, rate, happens)

    def _strike(self, random: Random, rate: float, happens: Callable[[], None]) -> None:
        if self.is_over:
            return
        self._world.events += 1
        self.random = random
        happens()
        self.random = self._world.fault_chance
        self._plan(random, rate, happens)

    def outage_us(self) -> int:
        """How long something lasts; the world is disturbed until then."""
        time_us = self.random.randrange(1_000, self.random.choice((10_000, self._world.draw.outage_us)) + 1)
        self.disturb(time_us)
        return time_us

    def disturb(self, time_us: int) -> None:
        """Something is broken for so long."""
        self.disturbed_us = max(self.disturbed_us, self._world.heap.now_us + time_us)

    def any(self) -> ToughHost:
        """A node."""
        hosts = list(self._world.hosts.values())
        return hosts[self.random.randrange(len(hosts))]

    def say(self, kind: str, text: str) -> None:
        """Notes what is done."""
        self._world.count(kind)
        self._world.trace.line(text)

    # --- nodes

    def _crash_one(self) -> None:
        leader = self._world.leader()
        host = leader if leader is not None and self.random.random() < 0.5 else self.any()
        host.crash("out of the blue")

    def _crash_all(self) -> None:
        self.say("all crash", "all crash")
        for host in self._world.hosts.values():
            host.crash("with all")

    def _crash_at_disk(self) -> None:
        host = self.any()
        operation = self.random.randrange(1, 12)
        self.say("power armed", f"{host.node_id}: the power will go at operation {operation} of its disk")
        host.disk.stop_at(operation)

    def _disk_error(self) -> None:
        host = self.any()
        code = self.random.choice((errno.EIO, errno.ENOSPC))
        operation = self.random.randrange(1, 8)
        self.say("disk error armed", f"{host.node_id}: operation {operation} of its disk will fail: {errno.errorcode[code]}")
        host.disk.fail_at(operation, code)

    def _pause_one(self) -> None:
        self._pause(self.any())

    def _pause(self, host: Host) -> None:
        host.resumes_us = max(host.resumes_us, self._world.heap.now_us + self.outage_us())
        self.say("pause", f"{host.node_id} stands still until {host.resumes_us}")

    def _kill_worker(self) -> None:
        host = self.any()
        if host.is_up and not host.is_still():
            self.say("worker dies", f"{host.node_id}: a worker dies")
            host.restart_worker()

    def new_leader(self, host: Host) -> None:
        """A node has won: what befalls it now leaves a reign half done."""
        if not self.is_over and self.random.random() < self._world.draw.ambush:
            self._world.heap.after(self.random.choice((0, self.random.randrange(30_000))), self._ambush, host)

    def _ambush(self, host: Host) -> None:
        if self.is_over:
            return
        kind = self.random.choice(("crash", "pause", "alone", "with one"))
        self.say("ambush", f"{host.node_id} is ambushed: {kind}")
        if kind == "crash":
            host.crash("in an ambush")
        elif kind == "pause":
            self._pause(host)
        else:
            self._cut_around([host.node_id] if kind == "alone" else sorted({host.node_id, self.any().node_id}))

    def may_lose(self, host: ToughHost) -> bool:
        """Whether a voter may lose something: never more than a minority is without what it had (the atlas), nor a third directory
        for a number that two speak for."""
        world = self._world
        voters = world.draw.voters
        lossy = {*world.lossy, *world.never_sound(), host.node_id}
        is_one = host.node_id not in world.twins
        fewest = min(voters, STAYING) if world.draw.reconfig else voters
        return is_one and host.node_id <= voters and 2 * len(lossy) < fewest and world.leader() is not None

    def _wipe(self) -> None:
        host = self.any()
        if not self.may_lose(host):
            return
        self._world.lossy.add(host.node_id)
        host.crash("and loses its disk")
        self.say("wipe", f"{host.node_id}: its disk is lost")
        host.wipe()

    def _flip(self) -> None:
        host = self.any()
        if not self.may_lose(host):
            return
        host.crash("and its disk rots")
        paths = [path for path in host.disk.paths() if host.disk.content(path)]
        if not paths:
            return
        self._world.lossy.add(host.node_id)
        path = paths[self.random.randrange(len(paths))]
        offset = self.random.randrange(len(host.disk.content(path)))
        self.say("bit flip", f"{host.node_id}: byte {offset} of {path} changes")
        host.disk.flip(path, offset, 1 << self.random.randrange(8))

    def _leave(self) -> None:
        """A rolling restart's step."""
        host = self.any()
        core = host.core
        if core is None or host.is_still():
            return
        hands_over = core.is_leader and core.hand_over()
        self.say("leave", f"{host.node_id} is to end{', and hands over' if hands_over else ''}")
        if hands_over:
            self._world.count("hand-over")
            self.disturb(1_000_000)
            host.plan_turn()
        self._world.heap.after(300_000 if hands_over else 0, host.leave)

    # --- links

    def _partition(self) -> None:
        hosts = self._world.hosts
        kind = self.random.choice(("halves", "one", "bridge"))
        if kind == "one":
            side = [self.any().node_id]
        else:
            side = [node_id for node_id in hosts if self.random.random() < 0.5]
        bridge = self.any().node_id if kind == "bridge" else 0
        self._cut_around([node_id for node_id in side if node_id != bridge], bridge)

    def _cut_around(self, side: list[int], bridge: int = 0) -> None:
        ways = self.random.choice(("both", "both", "out", "in"))
        self.say(f"partition {ways}", f"cut {ways} around {side}, but for {bridge}")
        network = self._world.network
        for inner in side:
            for outer in self._world.hosts:
                if outer not in side and outer != bridge:
                    if ways != "in":
                        network.cut(inner, outer)
                    if ways != "out":
                        network.cut(outer, inner)
        self._world.heap.after(self.outage_us(), network.mend)

    def _clog(self) -> None:
        """Links fall still one after the other, and wake in another order."""
        network, hosts = self._world.network, list(self._world.hosts)
        links = [(one, other) for one in hosts for other in hosts if one != other and self.random.random() < 0.5]
        self.say("clog", f"clogged one after the other: {links}")
        for link in links:
            begin_us = self.random.randrange(100_000)
            self._world.heap.after(begin_us, network.hold, *link, begin_us + self.outage_us())

    def _hole(self) -> None:
        first, second = self.any().node_id, self.any().node_id
        self.say("hole", f"hole from {first} to {second}")
        self.disturb(1_000_000)
        self._world.network.break_link(first, second)

    def _reset(self) -> None:
        first, second = self.any(), self.any()
        if first is second:
            return
        self.say("reset", f"link {first.node_id} - {second.node_id} is closed")
        self.disturb(1_000_000)
        for one, other in ((first, second), (second, first)):
            self._world.network.break_link(one.node_id, other.node_id)
            one.link_closed(other.node_id)

    def _cut_clients(self) -> None:
        host = self.any()
        self.say("clients cut off", f"{host.node_id}: its clients are cut off")
        self._world.cut_clients(host, self.outage_us())

    # --- clocks

    def _step_wall(self) -> None:
        host = self.any()
        step_us = self.random.choice((-3600, -60, 1, 3600)) * 1_000_000
        self.say("wall clock step", f"{host.node_id}: its wall clock jumps by {step_us} us")
        host.step_wall(step_us)

    def _drift(self) -> None:
        host = self.any()
        rate = 1 + self.random.uniform(-1, 1) * self._world.draw.drift
        self.say("drift", f"{host.node_id}: its clock runs at {rate:.3f}")
        host.set_clock(rate)
