"""Goal: a node that does not serve tells its operator the cause, and no other.

Method: calm worlds (calm.py) in which nodes stand still, end, or are not heard; what their engines log is read."""

import logging

import pytest
from calm import Calm, is_serving

from fastzk.node.engine import fetching
from fastzk.node.engine.snapshots import SnapshotPace
from support.world.draw import Draw
from support.world.node import Host

STOP_S = 4


@pytest.fixture
def log(caplog: pytest.LogCaptureFixture) -> pytest.LogCaptureFixture:
    caplog.set_level(logging.WARNING, "fastzk.engine")
    return caplog


def said_by(host: Host, log: pytest.LogCaptureFixture) -> list[str]:
    return [line for line in log.messages if line.startswith(f"node {host.node_id} ")]


def stop(world: Calm, hosts: list[Host]) -> None:
    for host in hosts:
        host.resumes_us = world.heap.now_us + STOP_S * 1_000_000


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_node_that_stood_still_says_so_and_does_not_blame_the_network(count: int, log: pytest.LogCaptureFixture) -> None:
    world = Calm()
    stopped = [*world.followers(), world.leader_host()][:count]
    stop(world, stopped)
    world.run_for(STOP_S + 5)
    for host in stopped:
        assert is_serving(host)
        (line,) = said_by(host, log)
        assert f"has stood still for {STOP_S}." in line


def test_if_it_is_alone_afterwards_it_says_that_too(log: pytest.LogCaptureFixture) -> None:
    world = Calm()
    stopped, other = world.followers()
    stop(world, [stopped])
    for host in (other, world.leader_host()):
        host.resumes_us = world.heap.now_us + 600_000_000
    world.run_for(STOP_S + 5)
    first, second = said_by(stopped, log)
    assert "has stood still" in first
    assert "waits for a leader" in second


def restart_unheard(world: Calm, unheard_s: float) -> Host:
    """A follower comes back after a while, and its leader reaches it before it reaches its leader."""
    host = world.followers()[0]
    host.ended = "by its operator"
    host.leave()
    world.run_for(10)
    world.block(host.node_id, world.leader_host().node_id, int(unheard_s * 1_000_000))
    host.ended = None
    host.start()
    world.run_for(5)
    return host


def test_the_silence_of_a_node_that_was_down_is_not_blamed_on_the_network(log: pytest.LogCaptureFixture) -> None:
    host = restart_unheard(Calm(), 1.2)
    assert is_serving(host)
    assert said_by(host, log) == []


def test_but_it_is_if_it_lasts(log: pytest.LogCaptureFixture) -> None:
    host = restart_unheard(Calm(), 600)
    assert not is_serving(host)
    (line,) = said_by(host, log)
    assert "is not heard by it" in line


def test_a_leader_that_is_gone_is_not_said_to_be_heard(log: pytest.LogCaptureFixture) -> None:
    world = Calm()
    leader, (mute, other) = world.leader_host(), world.followers()
    for host in (leader, other):
        world.block(mute.node_id, host.node_id, 600_000_000)
    world.run_for(1.3)
    for host in (leader, other):
        host.resumes_us = world.heap.now_us + 600_000_000
    mute.link_closed(leader.node_id)
    world.run_for(5)
    (line,) = said_by(mute, log)
    assert "waits for a leader" in line


def test_a_node_that_falls_behind_since_it_is_not_heard_is_not_called_slow(log: pytest.LogCaptureFixture) -> None:
    world = Calm()
    leader, (mute, other) = world.leader_host(), world.followers()
    for host in (leader, other):
        world.block(mute.node_id, host.node_id, 600_000_000)
    world.write(seconds=30, rate=10)
    first, second = said_by(mute, log)
    assert "is not heard by it" in first
    assert second.endswith("s old; its leader does not hear it")


def test_a_node_that_fetches_a_snapshot_says_so_and_blames_nobody(
    log: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def change(draw: Draw) -> None:
        draw.pace, draw.segment_bytes_max = SnapshotPace(entries=50, kept=1), 3000

    monkeypatch.setattr(fetching, "PIECE_BYTES_MAX", 4)
    world = Calm(change)
    behind = world.followers()[0]
    behind.ended = "by its operator"
    behind.leave()
    world.write(seconds=40, rate=10)
    log.clear()
    behind.ended, behind.slow_us = None, 100_000
    behind.start()
    world.write(seconds=120, rate=1)
    assert is_serving(behind)
    first, second = said_by(behind, log)
    assert "until it has fetched a snapshot" in first
    assert "it fetches a snapshot" in second
