"""Goal: a real leader tries blocks that wait where clients wait for their answers, never for one alone, and says so.

Method: three nodes under fastzk's own load; the leader's `mntr`."""

from pathlib import Path

import pytest

from fastzk.bench.load import Workload, run
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, Node, four_letter_word, wait_for

pytestmark = pytest.mark.process


def waited(node: Node) -> int:
    return int(dict(line.split("\t") for line in four_letter_word(node.zk, "mntr").splitlines())["zk_proposals_waited"])


def test_blocks_wait_for_many_writers_and_not_for_one(disk: Path) -> None:
    with Ensemble(3, disk) as ensemble:
        leader, hosts = ensemble.leader(), [node.zk for node in ensemble.nodes]

        def write(connections: int) -> int:
            assert run(hosts, Workload(connections, window=1, get_percent=0, keys=1, warm_up_s=0, duration_s=0.5)).is_clean
            return waited(leader)

        assert write(1) == 0
        wait_for(lambda: write(30), SERVE_S_MAX, "a block that has waited")
