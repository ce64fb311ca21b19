"""Goal: segments and snapshots that are removed under running nodes cost no write, and a crash right then hides no loss.

Method: calm worlds (calm.py) with small segments; files go from the disks, time passes with or without writes, all nodes crash."""

import pytest
from calm import Calm, applied_index, is_serving

from fastzk.node.engine.snapshots import RENEW_MS, SnapshotPace
from fastzk.storage.snapshots import SnapshotJob
from support.world.draw import Draw
from support.world.hardships import CLEAN_UPS
from support.world.node import Host

pytestmark = pytest.mark.usefixtures("quiet_engine")

REMOVED = {
    "all": lambda segments, snapshots: segments + snapshots,
    "snapshots": lambda segments, snapshots: snapshots,
    "newest snapshot": lambda segments, snapshots: snapshots[-1:],
    "log": lambda segments, snapshots: segments,
    "last segment": lambda segments, snapshots: segments[-1:],
    "last but one": lambda segments, snapshots: segments[-2:-1],
    "all but the oldest": lambda segments, snapshots: segments[1:],
    "oldest segments": lambda segments, snapshots: segments[:2],
}


def used(kept: int = 2) -> Calm:
    """Its logs have lost their beginning, and have several segments behind the newest snapshot."""

    def scale(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=100, kept=kept), 3000

    world = Calm(scale)
    world.write(seconds=5, rate=50)
    world.run_for(1)
    assert all(host.core.log.first_index > 1 for host in world.hosts.values())
    return world


def remove(host: Host, which: str, how: str = "removed") -> None:
    log, store = host.core.log, host.core.snapshots.store
    for path in REMOVED[which]([*map(log.path, log.segments)], [*map(store.path, store.list())]):
        CLEAN_UPS[how](host.disk, path)
    host.disk.sync_dir(log.directory)
    host.disk.sync_dir(store.directory)


def assert_all_start_whole(world: Calm) -> None:
    """None can take anything from another: with a loss it would not vote."""
    index = applied_index(world.leader_host())
    for host in world.hosts.values():
        host.crash("with all others")
    world.run_for(15)
    assert all(is_serving(host) and applied_index(host) > index for host in world.hosts.values())
    assert not [note for host in world.hosts.values() for note in host.core.notes if "has lost" in note]


@pytest.mark.parametrize("rate", [0, 150], ids=["idle", "busy"])
@pytest.mark.parametrize("which", REMOVED)
@pytest.mark.parametrize("how", CLEAN_UPS)
def test_all_nodes_lose_the_same_files_and_nothing_else(how: str, which: str, rate: int) -> None:
    world = used()
    cores = [host.core for host in world.hosts.values()]
    for host in world.hosts.values():
        remove(host, which, how)
    world.write(seconds=2, rate=rate)
    world.run_for(3)
    assert [host.core for host in world.hosts.values()] == cores, "one has ended"
    written = [core.snapshots.written_count for core in cores]
    world.run_for(3)
    assert [core.snapshots.written_count for core in cores] == written, "they go on taking snapshots"
    assert_all_start_whole(world)


def test_writes_behind_a_copy_of_the_log_are_kept_though_too_few_for_a_snapshot() -> None:
    world = used()
    for host in world.hosts.values():
        remove(host, "log", "replaced")
    world.write(seconds=0.1, rate=50)
    world.run_for(3)
    assert_all_start_whole(world)


def test_a_follower_needs_no_writer_however_often_it_happens() -> None:
    world = used()
    for _ in range(3):
        remove(world.followers()[0], "all")
        world.run_for(3)
    assert_all_start_whole(world)


@pytest.mark.parametrize("which", ["all", "snapshots", "oldest segments"])
def test_who_is_behind_gets_level_from_nodes_that_have_lost_files(which: str) -> None:
    world = used()
    behind, other = world.followers()
    for host in (world.leader_host(), other):
        remove(host, which)
    world.run_for(3)
    behind.crash("and loses its disk")
    behind.wipe()
    world.lossy.add(behind.node_id)
    world.run_for(20)
    assert is_serving(behind)


def test_a_node_that_crashes_meanwhile_has_all_or_says_that_it_has_not() -> None:
    outcomes = set()
    for tenths in range(0, 24, 2):
        world = used()
        world.run_for(5)  # the vote's file has how far the log was
        host = world.followers()[0]
        remove(host, "all")
        world.lossy.add(host.node_id)
        world.write(seconds=tenths / 10, rate=20)
        promised = host.core.log.last_index
        host.crash("meanwhile")
        while host.core is None:
            world.run_for(0.001)
        has_lost = any("has lost" in note for note in host.core.notes)
        assert has_lost or host.core.log.last_index >= promised
        outcomes.add(has_lost)
    assert outcomes == {True, False}


def test_a_snapshot_that_fails_is_tried_again_after_a_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    world, tries = used(), []

    def refuse(job: SnapshotJob, file: object, data: bytes) -> None:
        tries.append(job)
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(SnapshotJob, "_write", refuse)
        remove(world.leader_host(), "snapshots")
        world.run_for(RENEW_MS / 1000)
    assert len(tries) == 1
    world.run_for(RENEW_MS / 1000)
    assert_all_start_whole(world)


def part(world: Calm, host: Host, seconds: float) -> None:
    for other in world.hosts.keys() - {host.node_id}:
        world.block(host.node_id, other, int(seconds * 1_000_000))
        world.block(other, host.node_id, int(seconds * 1_000_000))


def test_a_node_without_a_leader_stores_all_anew() -> None:
    world = used()
    host = world.followers()[0]
    part(world, host, 4)
    remove(host, "all")
    world.run_for(3)
    assert_all_start_whole(world)


def test_a_log_is_cut_in_a_segment_that_is_gone() -> None:
    world = used()
    host = world.leader_host()
    core = host.core
    part(world, host, 4)
    world.write(seconds=0.1, rate=50)
    remove(host, "all")
    world.run_for(10)
    assert (host.core, world.counts["log cut"]) == (core, 2), "once to leave the segment, once for the new leader"
    assert_all_start_whole(world)


@pytest.mark.parametrize("how", CLEAN_UPS)
def test_a_full_disk_gets_the_room_of_what_is_removed(how: str) -> None:
    world = used()
    host = world.leader_host()
    log, free_bytes = host.core.log, host.disk.free_bytes
    host.disk.free_bytes = 0
    remove(host, "all", how)
    world.run_for(2)
    assert not any(map(log.files.has, log.segments))
    host.disk.free_bytes = free_bytes
    world.run_for(2 + RENEW_MS / 1000)
    assert_all_start_whole(world)


def test_a_node_that_has_applied_nothing_since_its_start_writes_the_same_snapshot_again() -> None:
    world = used()
    host = world.followers()[0]
    remove(host, "snapshots")
    world.run_for(2)
    path = host.core.snapshots.store.path(applied_index(host))
    before = host.disk.content(path)
    host.crash("behind a snapshot")
    world.run_for(3)
    assert not host.core.machine.applied_checksum
    remove(host, "all")
    world.run_for(3)
    assert host.disk.content(path) == before


def test_what_is_gone_can_still_be_read() -> None:
    host = used().leader_host()
    remove(host, "log")
    log = host.core.log
    assert [*log.ranges(log.first_index)][-1].last_index == log.last_index


@pytest.mark.parametrize("is_at_the_end", [False, True], ids=["by a later one", "in its place"])
def test_an_only_snapshot_that_has_rotted_is_replaced_though_nobody_writes(is_at_the_end: bool) -> None:
    world = used(kept=1)
    leader, behind = world.leader_host(), world.followers()[0]
    part(world, behind, 7)
    behind.crash("and stays behind")
    world.write(seconds=4, rate=50)
    if is_at_the_end:
        remove(leader, "snapshots")
    world.run_for(2)
    store, index = leader.core.snapshots.store, applied_index(leader)
    (only,) = store.list()
    assert (only == index) == is_at_the_end
    leader.disk.flip(store.path(only), 500)
    world.run_for(15)
    assert store.list() == [applied_index(behind)] == [index]
