"""What befalls an ensemble for long, one or two things at a time, while all else is well: a fault that lasts shows what many short
ones hide.

    slow disk       syncs take up to seconds, on one node, the leader, or all; none fails
    deaf            a node is heard and hears nobody: a port that is shut, an address that is wrong
    mute            a node hears the others and is not heard: its own calls fail
    flapping        a follower's links fall silent, are closed, and work for a moment, again and again
    heard late      a follower's words take long to its leader, and other followers' disks are slow: it knows of commits first
    moved           a follower's words are held up while its clients go to other nodes: their writes come after they have left
    outlived        a leader is cut off and stands still until there is another one; it goes on, and hears of that only later
    stall           a node stands still beyond its clients' timeouts, with what they asked on its way, and goes on
    failed sync     a sync fails; the node starts again, and later its power goes: what was only in the cache is gone
    wrong year      a wall clock is wrong by years, for a second
    twin            a node's number is given to an empty directory while the old node lives
    old copy        a node's whole directory is put back as it was some time ago
    lagging copy    the same while another node lags and the leader is cut off
    lagging rot     a byte of a node's log changes, likewise
    deposed         a leader is cut off, and goes on taking writes; the others elect another one, and take snapshots soon
    superseded      the same without snapshots: its log is cut, across segments
    overtaking      a node loses its disk, and the others take snapshots sooner than it can fetch one
    written over    logs go on in the files of their old segments all the time, and the power goes while they do
    cleaned up      segments and snapshots are removed under a running node

Rule: they come at the rates that their world has drawn, and the nemesis (faults.py) plans them."""

import errno
from collections.abc import Callable
from functools import partial
from random import Random
from typing import TYPE_CHECKING

from fastzk.storage.data_directory import LOG_NAME
from fastzk.wire.ensemble import Resend, encode
from support.disk import SimulatedDisk
from support.world.tough_host import ToughHost

if TYPE_CHECKING:
    from support.world.faults import Nemesis
    from support.world.world import Simulation

SECOND_US = 1_000_000
YEAR_US = 365 * 86_400 * SECOND_US
LONG_US = (8 * SECOND_US, 30 * SECOND_US)
SLOW_US = (300_000, 1_000_000, 2_500_000)
NOTICED_US = 10 * SECOND_US  # until then a node knows that its directory is old
OUTLIVED_US = (1_100_000, 1_900_000)  # another one is elected, and the node does not yet doubt what it knows
LISTENED_TO_US = (14 * SECOND_US, 17 * SECOND_US)  # a new directory, after the one before (transport/inbound.py)
FLAPS, FLAP_SILENT_US, FLAP_OPEN_US = 20, 1_700_000, 250_000  # the node goes on serving
LATE_US, LATE_STEP_US = 200_000, 20_000
MOVED_US = (600_000, 1_500_000)  # in a third of it clients write; the rest is for finding another node
RESENDS = 10  # and the time in which they are asked for
RESENDS_US = 600_000
CLEAN_UPS = {"removed": SimulatedDisk.remove, "emptied": SimulatedDisk.empty, "replaced": SimulatedDisk.replace_by_copy}


class Hardships:
    """Those of one world."""

    def __init__(self, world: Simulation, nemesis: Nemesis) -> None:
        self._world = world
        self._nemesis = nemesis
        # Of what happens while no fault of the nemesis does.
        self._chance = Random(f"{world.seed}/hardships")
        # The old node of a number that is used twice had yet to rejoin, too: either of the two may be let in last, and stay.
        self._are_both_empty = False

    def kinds(self) -> list[tuple[str, float, Callable[[], None]]]:
        """Name, rate, and what happens."""
        draw = self._world.draw
        return [
            ("slow disk", draw.slow_disk, self._slow),
            ("deaf", draw.deaf, partial(self._deafen, is_deaf=True)),
            ("mute", draw.mute, partial(self._deafen, is_deaf=False)),
            ("flapping", draw.flapping, self._flap),
            ("outlived", draw.outlived, self._outlive),
            ("stall", draw.stall, self._stall),
            ("failed sync", draw.failed_sync, self._fail_sync),
            ("wrong year", draw.wrong_year, self._forget_the_year),
            ("twin", draw.twin, self._begin_twin),
            ("old copy", draw.old_copy, self._copy),
            ("lagging copy", draw.lagging_copy, partial(self._while_one_lags, self._copy_now)),
            ("lagging rot", draw.lagging_rot, partial(self._while_one_lags, lambda host: partial(self._rot, host))),
            ("overtaking", draw.overtaking, self._overtake),
            ("deposed", draw.deposed, self._depose),
            ("superseded", draw.superseded, self._depose),
            ("heard late", draw.heard_late, self._hear_late),
            ("moved", draw.moved, self._move),
            ("written over", draw.written_over, self._tear),
            ("cleaned up", draw.cleaned_up, self._clean_up),
        ]

    @property
    def _random(self) -> Random:
        return self._nemesis.random

    def _any(self) -> ToughHost:
        """A node; as often as not the leader."""
        leader = self._world.leader()
        return leader if leader is not None and self._random.random() < 0.4 else self._nemesis.any()

    def _after(self, time_us: int, handler: Callable[..., None], *arguments: object) -> None:
        self._world.heap.after(time_us, self._unless_over, handler, arguments)

    def _unless_over(self, handler: Callable[..., None], arguments: tuple[object, ...]) -> None:
        if not self._nemesis.is_over:
            handler(*arguments)

    # --- disks

    def _slow(self) -> None:
        every, leader = list(self._world.hosts.values()), self._world.leader()
        if leader is None or any(host.slow_us for host in every):
            return
        followers = [host for host in every if host is not leader]
        hosts = self._random.choice((every, [leader], [self._random.choice(followers)]))
        slow_us = self._random.choice(SLOW_US)
        self._nemesis.say("disk slow for long", f"syncs of {[host.node_id for host in hosts]} take {slow_us} us more")
        for host in hosts:
            host.slow_us = slow_us
            self._after(self._random.randrange(*LONG_US), self._hasten, host)

    def _hasten(self, host: ToughHost) -> None:
        self._nemesis.disturb(2 * host.slow_us)  # what its disk is at, and what was held up by it, is as late as before
        host.slow_us = 0

    def _fail_sync(self) -> None:
        host = self._any()
        if not host.is_up:
            return
        operation = self._random.randrange(1, 4)
        self._nemesis.say("sync to fail", f"{host.node_id}: operation {operation} of its disk fails, and later its power")
        host.disk.fail_at(operation, errno.EIO)
        self._after(self._random.randrange(SECOND_US // 4, 6 * SECOND_US), host.crash, "some time after a failed sync")

    def _tear(self) -> None:
        """Also in the file that a start has gone on in: what that has made of a torn tail shows only at the next."""
        host = self._any()
        if host.is_up and (host._appender.reused or host._appender.is_writing_over):
            operation = self._random.randrange(1, 8)
            self._nemesis.say("power armed in a file written over", f"{host.node_id}: it will go at operation {operation}")
            host.disk.stop_at(operation)

    def _copy(self) -> None:
        """Somebody copies a directory, of a node that runs or not, and puts it back later."""
        put_back = self._copy_now(self._any())
        self._after(self._random.randrange(SECOND_US, 8 * SECOND_US), put_back)

    def _copy_now(self, host: ToughHost) -> Callable[[], None]:
        return partial(self._put_back, host, host.uid, {path: host.disk.content(path) for path in host.disk.paths()})

    def _while_one_lags(self, prepare: Callable[[ToughHost], Callable[[], None]]) -> None:
        """Something befalls a node while another lags, and whoever has all is out of reach then: the two must wait for it.

        Where neither has ever heard of an entry nothing can keep them from losing it: so this is for bugs that are planted."""
        host, leader = self._nemesis.any(), self._world.leader()
        others = [other for other in self._world.hosts if leader is not None and other not in (host.node_id, leader.node_id)]
        if leader is None or leader is host or not others:
            return
        befall = prepare(host)
        time_us = self._random.randrange(SECOND_US, 8 * SECOND_US)
        self._part_two_ways(leader.node_id, [self._random.choice(others)], time_us)
        self._after(time_us, befall)
        self._after(time_us, self._part_two_ways, leader.node_id, [*others, host.node_id], self._random.randrange(*LONG_US))

    def _part_two_ways(self, one: int, others: list[int], time_us: int) -> None:
        for other in others:
            self._world.block(one, other, time_us)
            self._world.block(other, one, time_us)
        self._put_off_notices(time_us)

    def _put_back(self, host: ToughHost, uid: int, files: dict[str, bytes]) -> None:
        if self._world.hosts[host.node_id] is not host or not self._nemesis.may_lose(host):
            return
        if host.uid != uid:
            return  # the number has another directory by now, and ends the former one for good: see _begin_twin()
        if self._world.is_undecided(host):
            return  # the copy would vote again, and nobody could know: consensus.md, Older copies
        host.crash("and an old copy of its directory is put back")
        self._nemesis.say("old copy", f"{host.node_id}: has an old copy of its directory")
        self._world.lossy.add(host.node_id)
        # It may be deaf already, and nobody able to tell it.
        self._world.unnoticed_us[host.node_id] = max(self._world.heap.now_us, self._world.parted_us) + NOTICED_US
        host.wipe()
        for path, content in files.items():
            host.disk.put(path, content)

    def _rot(self, host: ToughHost) -> None:
        """In the first half of the last segment: behind it there are entries that were synced."""
        path = max(path for path in host.disk.paths() if f"/{LOG_NAME}/" in path)
        middle = len(host.disk.content(path).rstrip(b"\0")) // 2
        if self._world.hosts[host.node_id] is not host or not self._nemesis.may_lose(host) or not middle:
            return
        host.crash("and its log rots")
        offset = self._random.randrange(middle)
        self._nemesis.say("rot", f"{host.node_id}: byte {offset} of {path} changes")
        self._world.lossy.add(host.node_id)
        host.disk.flip(path, offset)

    def _clean_up(self) -> None:
        """Until it has stored all anew the node is like one with an old copy."""
        world, host = self._world, self._nemesis.any()
        if host.core is None or not self._nemesis.may_lose(host):
            return
        world.lossy.add(host.node_id)
        world.unnoticed_us[host.node_id] = max(world.heap.now_us, world.parted_us) + NOTICED_US
        for path in host.disk.paths():
            if path.rpartition("/")[2].startswith(("log.", "snapshot.")) and (drawn := 2 * self._random.random()) < 1:
                how = list(CLEAN_UPS)[int(drawn * len(CLEAN_UPS))]
                self._nemesis.say("cleaned up", f"{host.node_id}: {path} is {how}")
                CLEAN_UPS[how](host.disk, path)

    def _depose(self) -> None:
        leader = self._world.leader()
        if leader is not None:
            others = [other for other in self._world.hosts if other != leader.node_id]
            self._part_two_ways(leader.node_id, others, self._random.randrange(SECOND_US, 4 * SECOND_US))

    def _overtake(self) -> None:
        host = self._nemesis.any()
        if host is not self._world.leader() and self._nemesis.may_lose(host):
            self._world.lossy.add(host.node_id)
            host.crash("and loses its disk")
            self._nemesis.say("overtaking", f"{host.node_id} has to fetch a snapshot that is soon old")
            host.wipe()

    # --- nodes that are not reached, or stand still

    def _deafen(self, is_deaf: bool) -> None:
        host, world = self._any(), self._world
        time_us = self._random.randrange(*LONG_US)
        self._nemesis.say("deaf" if is_deaf else "mute", f"{host.node_id} is {'deaf' if is_deaf else 'mute'} for {time_us} us")
        for other in world.hosts:
            if other != host.node_id:
                world.block(*((other, host.node_id) if is_deaf else (host.node_id, other)), time_us)
        self._put_off_notices(time_us)

    def _flap(self) -> None:
        world, host = self._world, self._nemesis.any()
        if host is world.leader() or world.heap.now_us < world.parted_us:
            return
        self._nemesis.say("flapping", f"the links of {host.node_id} break {FLAPS} times")
        others = [other for other in world.hosts if other != host.node_id]
        world.parted_us = world.heap.now_us + FLAPS * (FLAP_SILENT_US + FLAP_OPEN_US)
        for at_us in range(0, FLAPS * (FLAP_SILENT_US + FLAP_OPEN_US), FLAP_SILENT_US + FLAP_OPEN_US):
            self._after(at_us, self._part_two_ways, host.node_id, others, FLAP_SILENT_US)
            for other in others:
                self._after(at_us + FLAP_SILENT_US, host.link_closed, other)
                self._after(at_us + FLAP_SILENT_US, world.hosts[other].link_closed, host.node_id)

    def _put_off_notices(self, time_us: int) -> None:
        """Links are cut for so long: that a directory is old may be known to nobody who is heard, or told to its node in vain."""
        world = self._world
        for old in world.unnoticed_us:
            world.unnoticed_us[old] = max(world.unnoticed_us[old], world.heap.now_us + time_us + NOTICED_US)

    def _outlive(self) -> None:
        leader = self._world.leader()
        if leader is None or leader.is_still():
            return
        time_us = self._random.randrange(*OUTLIVED_US)
        self._nemesis.say("outlived", f"{leader.node_id}, which leads, is cut off and stands still for {time_us} us")
        leader.resumes_us = self._world.heap.now_us + time_us
        others = [other for other in self._world.hosts if other != leader.node_id]
        self._part_two_ways(leader.node_id, others, time_us + self._random.randrange(SECOND_US // 4, 2 * SECOND_US))
        self._nemesis.disturb(time_us)

    def _hear_late(self) -> None:
        every, leader = list(self._world.hosts.values()), self._world.leader()
        if leader is None or any(host.slow_us for host in every):
            return
        followers = [host for host in every if host is not leader]
        late, time_us = self._random.choice(followers), self._random.randrange(*LONG_US)
        self._nemesis.say("heard late", f"{late.node_id} by {leader.node_id}, for {time_us} us")
        for at_us in range(0, time_us, LATE_STEP_US):
            self._after(at_us, self._world.network.hold, late.node_id, leader.node_id, LATE_US)
        for host in followers:
            if host is not late:
                host.slow_us = SLOW_US[0]
                self._after(time_us, self._hasten, host)

    def _move(self) -> None:
        leader, host = self._world.leader(), self._nemesis.any()
        if leader is None or leader is host:
            return
        time_us = self._random.randrange(*MOVED_US)
        self._nemesis.say("moved", f"what {host.node_id} says to {leader.node_id} is held for {time_us} us, and its clients leave")
        self._world.network.hold(host.node_id, leader.node_id, time_us)
        self._nemesis.disturb(time_us)
        self._after(time_us // 3, self._send_away, host)

    def _send_away(self, host: ToughHost) -> None:
        for client in self._world.clients:
            if client.host is host:
                client.break_off()

    def _stall(self) -> None:
        """Clients lose their connections and come back; something that a node passed on is missed, so its workers say again what is
        unanswered.  Just then it stands still, for longer than sessions wait."""
        world, host, leader = self._world, self._nemesis.any(), self._world.leader()
        if not host.is_up or host.is_still() or leader is None or leader is host:
            return
        for client in world.clients:
            if self._random.random() < 0.7:
                client.break_off()
        host.on_repeat = partial(self._stand_still, host)
        for _ in range(RESENDS):
            self._after(self._random.randrange(RESENDS_US), host.on_message, leader.node_id, encode(Resend()))

    def _stand_still(self, host: ToughHost) -> None:
        host.on_repeat = None
        longest_us = 1000 * max(self._world.draw.timeouts_ms)
        time_us = self._chance.randrange(longest_us, 3 * longest_us)
        host.resumes_us = max(host.resumes_us, self._world.heap.now_us + time_us)
        self._nemesis.disturb(time_us)
        self._nemesis.say("stall", f"{host.node_id} stands still for {time_us} us, and what it says again is on its way")

    # --- clocks

    def _forget_the_year(self) -> None:
        host = self._any()
        step_us = self._random.choice((-50, -1, 1, 50)) * YEAR_US
        self._nemesis.say("wrong year", f"{host.node_id}: its wall clock is off by {step_us // YEAR_US} years")
        host.step_wall(step_us)
        self._world.clocks_wrong += 1
        self._world.heap.after(self._random.randrange(SECOND_US // 2, 3 * SECOND_US), self._know_the_year, host, -step_us)

    def _know_the_year(self, host: ToughHost, step_us: int) -> None:
        host.step_wall(step_us)
        self._world.clocks_wrong -= 1
        self._world.clocks_right_us = self._world.heap.now_us

    # --- a number used twice

    def _begin_twin(self) -> None:
        world, host, leader = self._world, self._nemesis.any(), self._world.leader()
        if world.twins or not host.is_up or leader is None or host is leader or not self._nemesis.may_lose(host):
            return
        twin = ToughHost(world, host.node_id, dict(host.config.peers))
        twin.life = host.life + 1000  # what is random of its directory is its own
        self._are_both_empty = host.node_id in world.lossy
        world.lossy.add(host.node_id)
        world.twins[host.node_id] = twin
        twin.start()
        # The leader and some others, but no majority without the number.
        others = [node_id for node_id in range(1, world.draw.voters + 1) if node_id not in (host.node_id, leader.node_id)]
        reached = [leader.node_id, *self._random.sample(others, world.draw.voters // 2 - 1)]
        self._nemesis.say("number used twice", f"{host.node_id} is an empty directory, too, which {reached} reach")
        for node_id in reached:
            world.routes[node_id, host.node_id] = twin
            world.deaf_to.add((host.uid, node_id))
        # The others part as soon as the new directory is listened to: each half has one that says the number's yes.
        self._after(self._random.randrange(*LISTENED_TO_US), self._part, reached)
        self._after(self._random.randrange(22 * SECOND_US, 40 * SECOND_US), self.end_twins)

    def _part(self, side: list[int]) -> None:
        world = self._world
        time_us = self._chance.randrange(4 * SECOND_US, 8 * SECOND_US)
        self._nemesis.say("others part", f"{side} and the others part for {time_us} us")
        for one in side:
            for other in world.hosts:
                if other not in side and other not in world.twins:
                    world.block(one, other, time_us)
                    world.block(other, one, time_us)

    def _is_passed_over(self, twin: ToughHost) -> bool:
        """It was let in, and then a leader that heard only the old one has named that: it ends and says so, or has done that."""
        peers = [host.core.peer for host in self._world.hosts.values() if host.core is not None]
        newest = max(peers, key=lambda peer: peer.applied_index, default=None)
        was_let_in = twin.ended == "replaced" or (twin.core is not None and twin.core.rejoining.is_sound)
        if newest is None or not was_let_in:
            return False
        return newest.membership.directory(twin.node_id) not in (0, twin.uid)

    def end_twins(self) -> None:
        """The old node is ended for good: the number is the new one's."""
        world = self._world
        for node_id, twin in world.twins.items():
            old, world.hosts[node_id] = world.hosts[node_id], twin
            old.ended = "replaced"
            old.crash("for good, since its number is another's")
            world.trace.line(f"{node_id} is the new directory alone")
            if self._are_both_empty or self._is_passed_over(twin):
                has_ended, twin.ended = twin.ended is not None, None
                twin.crash("and begins with nothing, since the number may be the other one's")
                twin.wipe()
                if has_ended:
                    world.heap.after(0, twin.start)
        world.twins.clear()
        world.routes.clear()
        world.deaf_to.clear()
