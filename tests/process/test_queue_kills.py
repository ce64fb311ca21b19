"""Goal: no item of a LockingQueue is lost or done twice when takers and servers die.

Method: takers in processes of their own write into one file what they have got and what they have consumed.  Again and again the
last one to get something is killed with SIGKILL, and the leader of three nodes.  In the end the queue is empty, and each item was
consumed once; only of what a dead taker had got last nobody knows whether it was told."""

import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import LockingQueue
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

TAKERS = 3
ITEMS = 150  # put at a time
WORDS_BETWEEN = 40
KILLS = 2
SESSION_S = 4.0
WAIT_S = 60.0

TAKER = f"""
import os, sys
from fastzk import Client
from fastzk.recipes import LockingQueue
from support.told import Teller
tell = Teller(sys.argv[2])
with Client(sys.argv[1], timeout={SESSION_S}) as client:
    queue = LockingQueue(client, "/queue")
    while True:
        item = queue.get().decode()
        tell("got", item, os.getpid())
        word = "done" if queue.consume() else "lost"
        tell(word, item, os.getpid())
"""


def history(told: Path) -> list[tuple[str, str, int]]:
    """What was told: got, done or lost; item; process."""
    return [(word, item, int(pid)) for word, item, pid in map(str.split, told.read_text().splitlines())]


def test_each_item_is_done_once_while_takers_and_leaders_are_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    told = tmp_path / "told"
    told.touch()

    def start() -> subprocess.Popen[bytes]:
        return subprocess.Popen([sys.executable, "-c", TAKER, ensemble.native_hosts, str(told)])

    def put_more() -> None:
        """Returns when takers are at it again, and have more to do."""
        enough = len(history(told)) + WORDS_BETWEEN
        new = [str(number) for number in range(len(items), len(items) + ITEMS)]
        queue.put_all([item.encode() for item in new])
        items.extend(new)
        wait_for(lambda: len(history(told)) >= enough, WAIT_S, f"{WORDS_BETWEEN} more words")

    items: list[str] = []
    dead: set[int] = set()
    with Client(ensemble.native_hosts) as client:
        queue = LockingQueue(client, "/queue")
        running = {process.pid: process for process in (start() for _ in range(TAKERS))}
        try:
            for _ in range(KILLS):
                put_more()
                victim = next(pid for word, _, pid in reversed(history(told)) if word == "got")
                running[victim].kill()
                running.pop(victim).wait()
                dead.add(victim)
                process = start()
                running[process.pid] = process
                leader = ensemble.leader()
                leader.kill9()
                put_more()
                ensemble.restart(leader)
                ensemble.wait_all_serving()
            wait_for(lambda: len(queue) == 0, WAIT_S, "all items to be consumed")
            assert all(process.poll() is None for process in running.values()), "a taker has failed"
        finally:
            for process in running.values():
                process.kill()
                process.wait()
    words = history(told)
    done = Counter(item for word, item, _ in words if word == "done")
    assert set(done.values()) == {1}
    last = {pid: (word, item) for word, item, pid in words}
    untold = {last[pid][1] for pid in [*dead, *running] if last.get(pid, ("", ""))[0] == "got"}
    assert set(items) - set(done) <= untold
