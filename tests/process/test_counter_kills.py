"""Goal: a counter that many change at a time counts each change once when those who change it die, and when the servers do.

Method: processes with several clients each raise one counter, and write into one file each sum that they are given.  Again and
again one of them is killed with SIGKILL, and then the leader of three nodes.  No sum may be told twice; what the counter has beyond
those that were told is at most the last change of each client that was killed."""

import subprocess
import sys
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import Counter
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

PROCESSES = 3
CLIENTS = 4  # of each
KILLS = 2
CHANGES_BETWEEN = 200
WAIT_S = 60.0

CONTENDER = f"""
import os, sys, threading
from fastzk import Client
from fastzk.recipes import Counter
from support.told import Teller
tell = Teller(sys.argv[2])
def count():
    with Client(sys.argv[1], timeout=4.0) as client:
        counter = Counter(client, "/counter", support_curator=sys.argv[3] == "True")
        while not os.path.exists(sys.argv[2] + ".end"):
            tell(counter.add(1))
threads = [threading.Thread(target=count) for _ in range({CLIENTS})]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
"""


@pytest.mark.parametrize("is_curators", [False, True], ids=["added by the nodes", "written by the clients"])
def test_each_change_counts_once_while_contenders_and_leaders_are_killed(
    ensemble: Ensemble, tmp_path: Path, is_curators: bool
) -> None:
    told = tmp_path / "told"
    told.touch()

    def start() -> subprocess.Popen[bytes]:
        return subprocess.Popen([sys.executable, "-c", CONTENDER, ensemble.native_hosts, str(told), str(is_curators)])

    def sums() -> list[int]:
        return [int(line) for line in told.read_text().splitlines()]

    def wait_more() -> None:
        enough = len(sums()) + CHANGES_BETWEEN
        wait_for(lambda: len(sums()) >= enough, WAIT_S, f"{CHANGES_BETWEEN} more changes")

    running = [start() for _ in range(PROCESSES)]
    try:
        for _ in range(KILLS):
            wait_more()
            victim = running.pop(0)
            victim.kill()
            victim.wait()
            running.append(start())
            wait_more()
            leader = ensemble.leader()
            leader.kill9()
            wait_more()
            ensemble.restart(leader)
            ensemble.wait_all_serving()
        (tmp_path / "told.end").touch()
        assert [process.wait(WAIT_S) for process in running] == [0] * PROCESSES
    finally:
        for process in running:
            process.kill()
            process.wait()
    found = sums()
    assert len(set(found)) == len(found), "a sum was told twice"
    with Client(ensemble.native_hosts) as client:
        client.sync("/")
        assert 0 <= Counter(client, "/counter", support_curator=is_curators).value - len(found) <= KILLS * CLIENTS
