"""Goal: what a slow or failing disk does to an ensemble is what it must do, and no more.

Method: calm worlds (calm.py) in which a test makes disks slow, or fail, and looks at who leads, who serves, and what is there."""

import errno
import logging
from dataclasses import replace
from random import Random

import pytest
from calm import Calm, applied_index, is_serving

import fastzk.node.engine.fetching
from fastzk._core.apply.blocks import block_checksum, make_entry, seal
from fastzk.limits import FETCH_IDLE_MS_MAX, STALE_MS_MAX
from fastzk.node.engine.slow_disk import STUCK_MS
from fastzk.node.engine.snapshots import SnapshotPace
from fastzk.raft.messages import Append
from fastzk.raft.ready import HistoriesDiffer
from fastzk.wire.blocks import range_of
from fastzk.wire.ensemble import encode
from support.world.draw import Draw
from support.world.node import Host

SLOW_US = 2_500_000

pytestmark = pytest.mark.usefixtures("quiet_engine")


def test_slow_disks_make_slow_writes_and_nothing_else() -> None:
    """Syncs of 2.5 s once stopped the engines, which wrote down every five seconds how far they were: no write, and no client."""
    world = Calm()
    led = list(world.led)
    for host in world.hosts.values():
        host.slow_us = SLOW_US
    before = applied_index(world.leader_host())
    for _ in range(60):
        world.write(seconds=1, rate=5)
        assert all(is_serving(host) for host in world.hosts.values())
    assert world.led == led, "an election, though every node ran and was heard"
    assert applied_index(world.leader_host()) > before + 200


@pytest.mark.parametrize("wait", [0.0, 0.3, 0.7])
def test_a_leader_is_replaced_in_the_time_of_a_slow_disk(wait: float) -> None:
    """Each that wanted to lead once waited for its own disk first, and asked anew before the others' disks had answered."""
    world = Calm()
    world.run_for(wait)
    for host in world.hosts.values():
        host.slow_us = SLOW_US
    former = world.leader_host()
    former.crash("on a slow disk")
    world.run_for(3 * SLOW_US / 1_000_000)
    assert world.leader_host() is not former


def test_a_node_whose_log_fails_while_nobody_writes_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its log thread makes zeros ready then, and may fail at that: the node would vote and lead with a log that takes no more."""
    world = Calm()
    failing = world.leader_host()
    ended: list[Exception] = []
    monkeypatch.setattr(failing, "fail", ended.append)
    failing._appender.error = (errno.EIO, "/data/log/log.0000000000000001", 4096, "sync")
    world.run_for(2)
    assert [type(error).__name__ for error in ended][:1] == ["LogFailed"]


def test_no_vote_waits_behind_other_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each change of the members is written down, too: a vote once waited for five of them, and nobody led meanwhile."""
    world = Calm()
    former = world.leader_host()
    for host in world.followers():
        host.slow_us = SLOW_US
        assert host.core is not None
        for _ in range(5):
            host.core.files.do(lambda: None)
    monkeypatch.setattr(former, "start", lambda: None)  # else it may be the next leader, too
    former.crash("while its followers write much")
    world.run_for(3 * SLOW_US / 1_000_000)
    assert world.leader_host() is not former


@pytest.mark.parametrize("entries", [20, 1_000_000], ids=["snapshot", "log"])
def test_what_a_follower_lacks_waits_behind_no_other_files(entries: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """A leader that writes down members and removes snapshots more often than its disk can sync once had no time to read."""

    def change(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=entries, kept=1), 1_500
        draw.peer_limits = replace(draw.peer_limits, window_bytes_max=1_000, window_spare_bytes_max=0)

    world = Calm(change)
    leader, behind = world.leader_host(), world.followers()[0]
    with monkeypatch.context() as patch:
        patch.setattr(behind, "start", lambda: None)
        behind.crash("for long")
        world.write(seconds=10, rate=10)
    assert leader.core is not None
    assert (leader.core.log.first_index > 50) == (entries == 20)
    monkeypatch.setattr(leader.core.files._thread, "_plan", lambda: None)  # its next task never ends
    behind.start()
    world.run_for(5)
    assert applied_index(behind) == applied_index(leader) > 100


def test_a_leader_with_a_slow_disk_hands_over_once() -> None:
    world = Calm()
    slow = world.leader_host()
    slow.slow_us = SLOW_US
    world.write(seconds=30, rate=10)
    assert world.leader_host() is not slow
    led = list(world.led)
    assert len(led) == 2
    before = applied_index(world.leader_host())
    world.write(seconds=30, rate=10)
    assert applied_index(world.leader_host()) >= before + 290, "writes go by the quick disks"
    assert world.led == led


@pytest.mark.parametrize(("is_full", "cause"), [(False, "a much slower disk than node"), (True, "a full disk, and node")])
def test_a_leader_that_hands_over_says_what_ails_its_disk(is_full: bool, cause: str, caplog: pytest.LogCaptureFixture) -> None:
    world = Calm()
    former = world.leader_host()
    caplog.set_level(logging.WARNING, "fastzk.engine")
    if is_full:
        former.disk.free_bytes = 0
    else:
        former.slow_us = SLOW_US
    world.write(seconds=15, rate=10)
    assert f"node {former.node_id} has {cause} {world.leader_host().node_id}" in caplog.text


@pytest.mark.parametrize("gone", range(4))
def test_a_leader_whose_disk_hangs_hands_over_to_one_that_is_still_there(gone: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Whichever of the four has the last block first, and ends behind it."""

    def five(draw: Draw) -> None:
        draw.voters = 5

    world = Calm(five)
    stuck, ended = world.leader_host(), world.followers()[gone]
    stuck.slow_us = 600_000_000
    world.write(seconds=1, rate=1)
    monkeypatch.setattr(ended, "start", lambda: None)
    ended.crash("for good")
    world.run_for(3 * STUCK_MS / 1000)
    assert world.leader_host() not in (stuck, ended)


def test_two_slow_disks_do_not_pass_the_lead_to_and_fro() -> None:
    world = Calm()
    led = list(world.led)
    quick = world.followers()[0]
    for host in world.hosts.values():
        if host is not quick:
            host.slow_us = SLOW_US
    world.write(seconds=60, rate=5)
    assert len(world.led) <= len(led) + 1
    assert world.leader_host() in (quick, world.hosts[led[-1][1]])


def test_a_follower_that_falls_behind_serves_nobody_until_it_has_caught_up() -> None:
    """One that was always on its way once served what was minutes old."""

    def scale(draw: Draw) -> None:
        # As much as 16 MiB are to a real load: some ten of its blocks are on their way.
        draw.peer_limits = replace(draw.peer_limits, inflight_bytes_max=10 * 120, append_bytes_max=1200, window_bytes_max=1 << 20)

    world = Calm(scale)
    late = world.followers()[0]
    late.slow_us = 1_000_000
    ages = []
    for _ in range(30):
        world.write(seconds=1, rate=30)
        leader = world.leader_host().core
        assert leader is not None
        assert late.core is not None
        if is_serving(late):
            ages.append(leader.machine.applied_time_ms - late.core.machine.applied_time_ms)
    assert not is_serving(late)
    assert max(ages) <= STALE_MS_MAX + 1500
    late.slow_us = 0
    world.write(seconds=5, rate=30)
    assert is_serving(late)


def fetching_slowly(monkeypatch: pytest.MonkeyPatch) -> tuple[Calm, Host]:
    """A world, and its node that has just lost its disk: several snapshots are taken while it fetches one."""
    monkeypatch.setattr(fastzk.node.engine.fetching, "PIECE_BYTES_MAX", 8)  # of some 2 KB: as many pieces as a large one has

    def scale(draw: Draw) -> None:
        draw.pace = SnapshotPace(entries=60, kept=3)
        draw.segment_bytes_max = 1500
        draw.network.delay_us, draw.network.jitter_us = 20_000, 100

    world = Calm(scale)
    world.write(seconds=10, rate=60)
    behind = world.followers()[0]
    behind.crash("and loses its disk")
    behind.wipe()
    world.lossy.add(behind.node_id)
    return world, behind


def write_until_level(world: Calm, behind: Host) -> None:
    for _ in range(60):
        world.write(seconds=1, rate=60)
        if applied_index(behind) > applied_index(world.leader_host()) - 60:
            return
    pytest.fail("it is not level after a minute")


def test_nodes_whose_snapshots_are_due_by_bytes_start_without_their_old_log_and_fill_an_empty_one() -> None:
    def scale(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(log_bytes=15_000, kept=3), 1500

    world = Calm(scale)
    world.write(seconds=20, rate=30)
    for host in world.hosts.values():
        host.crash("with all others")
    world.write(seconds=10, rate=1)
    for host in world.hosts.values():
        *_, older, newest = host.core.snapshots.store.list()
        assert older + 1 < host.core.log.first_index < newest
    behind, index = world.followers()[0], applied_index(world.leader_host())
    behind.crash("and loses its disk")
    behind.wipe()
    world.lossy.add(behind.node_id)
    world.write(seconds=30, rate=1)
    assert is_serving(behind)
    assert applied_index(behind) > index


def test_a_snapshot_that_a_leader_began_with_and_cannot_read_any_more_is_replaced() -> None:
    """The one before it is of no use to a follower: the leader has not read the log between the two."""

    def scale(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=300, kept=3), 1500

    world = Calm(scale)
    while applied_index(world.leader_host()) < 940:
        world.write(seconds=1, rate=30)
    for host in world.hosts.values():
        host.crash("with all others")
    world.write(seconds=10, rate=1)
    leader, behind = world.leader_host(), world.followers()[0]
    store = leader.core.snapshots.store
    *_, older, newest = store.list()
    assert leader.core.log.first_index > older + 1
    leader.disk.flip(store.path(newest), 500)
    behind.crash("and loses its disk")
    behind.wipe()
    world.lossy.add(behind.node_id)
    world.write(seconds=30, rate=1)
    assert newest < applied_index(behind) < newest + 300
    assert is_serving(behind)


def test_a_leader_s_only_snapshot_is_replaced_whenever_it_rots_but_not_without_a_pause() -> None:
    def scale(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=500, kept=1), 1500

    world = Calm(scale)
    while applied_index(world.leader_host()) < 540:
        world.write(seconds=1, rate=30)
    leader, behind = world.leader_host(), world.followers()[0]
    store = leader.core.snapshots.store
    for is_at_once in (True, False):
        (only,) = store.list()
        leader.disk.flip(store.path(only), 500)
        behind.crash("and loses its disk")
        behind.wipe()
        world.lossy.add(behind.node_id)
        world.write(seconds=20, rate=1)
        assert is_serving(behind) == is_at_once
    world.write(seconds=40, rate=1)
    assert is_serving(behind)
    assert applied_index(behind) < 1000


def overtaken(world: Calm) -> int:
    """Writes until the leader keeps a snapshot only because it is fetched; gives its index."""
    leader = world.leader_host().core
    assert leader is not None
    for _ in range(20):
        before = leader.snapshots.store.list()
        world.write(seconds=1, rate=60)
        now = leader.snapshots.store.list()
        if len(before) > 3 and now[0] == before[0] and before[1] not in now:
            return now[0]
    pytest.fail("none is kept")


def test_a_snapshot_is_fetched_to_its_end_while_newer_ones_are_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that began anew with each newer one once never got level."""
    world, behind = fetching_slowly(monkeypatch)
    write_until_level(world, behind)
    world.write(seconds=3, rate=60)
    leader = world.leader_host().core
    assert leader is not None
    assert len(leader.snapshots.store.list()) <= 5


def test_a_leader_whose_disk_fills_up_keeps_nothing_for_who_fetches(monkeypatch: pytest.MonkeyPatch) -> None:
    """Else one follower that cannot store a snapshot stops the leader, too."""
    world, behind = fetching_slowly(monkeypatch)
    index, leader = overtaken(world), world.leader_host()
    assert leader.core is not None
    room, leader.disk.free_bytes = leader.disk.free_bytes, 0
    world.run_for(1)
    assert index not in leader.core.snapshots.store.list()
    assert leader.core.log.first_index > index + 1
    leader.disk.free_bytes = room
    write_until_level(world, behind)


def test_what_was_kept_for_a_fetch_goes_when_that_is_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    """Without a next snapshot, for which there may be no room until then."""
    world, behind = fetching_slowly(monkeypatch)
    index, leader = overtaken(world), world.leader_host().core
    assert leader is not None
    monkeypatch.setattr(behind, "start", lambda: None)
    behind.crash("for good")
    world.run_for(FETCH_IDLE_MS_MAX / 1000 + 2)
    assert index not in leader.snapshots.store.list()


def test_a_block_that_does_not_follow_is_refused_and_ends_who_has_another_past() -> None:
    """Its leader sends what has the right index and epoch: with a wrong zxid, and then going on from another block."""
    world = Calm()
    world.write(seconds=1, rate=10)
    leader, (other, _) = world.leader_host().core, world.followers()
    assert leader is not None
    core = other.core
    assert core is not None

    def send(previous: int, zxid_step: int) -> int:
        index, epoch = core.peer.last_index, leader.peer.epoch
        block = seal([make_entry(0, b"foreign")], 1, index + 1, core.log.last_zxid + zxid_step, 1, previous)
        other.on_message(
            leader.peer.node_id, encode(Append(leader.peer.node_id, epoch, index, epoch, (range_of(block),), index, 0))
        )
        world.run_for(0.1)
        return index

    world.run_for(1)
    index = send(core.writer.queued_checksum, 9)
    assert (other.is_up, core.peer.last_index, world.counts["message refused"]) == (True, index, 1)
    world.write(seconds=1, rate=10)
    world.run_for(1)
    assert applied_index(other) > index
    index = core.peer.last_index
    with pytest.raises(HistoriesDiffer, match=f"has another entry {index} "):
        send(0xBAD, 1)
    assert core.writer.queued_index == index


@pytest.mark.parametrize("seed", range(8))
def test_what_is_acknowledged_after_a_failed_sync_outlives_a_power_failure(seed: int) -> None:
    """Of a node that decides alone: the world's judge holds what was applied against what is there later."""

    def alone(draw: Draw) -> None:
        draw.voters = 1

    world, random = Calm(alone), Random(seed)
    (host,) = world.hosts.values()
    for _ in range(4):
        host.disk.fail_at(random.randrange(1, 6))
        world.write(seconds=3, rate=20)
        last = host.last_log
        assert last is not None
        assert last.last_index, "nothing was written"
        expected = [block_checksum(entries.payload) for entries in last.ranges(1)]
        if host.is_up:
            world.draw.crash_modes = ("none",)
            host.crash("and loses what was not synced")
        world.run_for(3)
        assert host.last_log is not None
        found = [block_checksum(entries.payload) for entries in host.last_log.ranges(1)]
        assert found[: len(expected)] == expected
