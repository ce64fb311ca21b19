"""Goal: where every sync takes seconds, and works, writes are slow and nothing else: no election, no client that loses its link.
A disk that hangs is told of.

Method: three real nodes under the shim of support.chaos, which makes each sync wait; one client of each node."""

import time
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, wait_for
from support.chaos.lossy import LossyDisk, ShimUnavailable
from support.command import fastzk

pytestmark = [pytest.mark.process, pytest.mark.timeout(180)]
SYNC_US, HANG_US = 1_500_000, 15_000_000
SECONDS = 7  # how far its log is a node writes down every five


def disks_of(ensemble: Ensemble) -> list[LossyDisk]:
    """Of nodes that are not started yet."""
    lossy = []
    for node in ensemble.nodes:
        try:
            lossy.append(LossyDisk(node.data_dir, node.home / "notes"))
        except ShimUnavailable as why:
            pytest.skip(str(why))
        node.environment |= lossy[-1].environment
    return lossy


def test_a_follower_whose_disk_hangs_says_so_and_status_keeps_other_nodes_from_being_ended(disk: Path, tmp_path: Path) -> None:
    ensemble = Ensemble(3, disk)
    lossy = disks_of(ensemble)
    with ensemble:
        leader, node = ensemble.leader(), ensemble.followers()[0]
        status = ("status", *(each.zk_host for each in ensemble.nodes))
        lossy[node.number - 1].control.set("sync_delay_us", HANG_US)
        fastzk(tmp_path, "-s", leader.native_host, "create", "/late")
        wait_for(lambda: "the disk has not stored what it was given 5 s ago" in node.log_tail(), SERVE_S_MAX, "it to say so")
        assert f"The disk is stalled at {node.zk_host}: " in fastzk(tmp_path, *status, code=1).stdout
        lossy[node.number - 1].control.set("sync_delay_us", 0)
        wait_for(lambda: "the disk keeps up again" in node.log_tail(), SERVE_S_MAX, "it to say that it is over")
        assert "stalled" not in fastzk(tmp_path, *status).stdout


def test_slow_disks_cost_nobody_his_connection(disk: Path) -> None:
    ensemble = Ensemble(3, disk)
    lossy = disks_of(ensemble)
    with ensemble:
        leader = ensemble.leader()
        clients = [KazooClient(node.zk_host, timeout=10) for node in ensemble.nodes]
        changes: list[str] = []
        for client in clients:
            client.start()
            client.add_listener(changes.append)
        clients[0].create("/slow", b"")
        try:
            for each in lossy:
                each.control.set("sync_delay_us", SYNC_US)
            begin_s, written = time.monotonic(), 0
            while time.monotonic() < begin_s + SECONDS:
                clients[written % 3].set("/slow", b"x")
                written += 1
                read_s = time.monotonic()
                assert clients[written % 3].get("/slow")
                assert time.monotonic() - read_s < 1.0, "a read waits for nobody's disk"
        finally:
            for each in lossy:
                each.control.set("sync_delay_us", 0)
        assert written >= SECONDS // 5
        assert changes == []
        assert ensemble.leader() is leader
        for client in clients:
            client.stop()
            client.close()
