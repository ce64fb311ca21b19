"""Goal: of changes to a configuration that many make at a time none is lost, and none is half done, whoever dies.

Method: processes count in the configuration, each under its own name and all in the sum, and write into one file how far they have
come.  One is killed with SIGKILL, and the leader of three nodes.  In the end the sum is that of all counts, in each version that is
kept; and nobody was told more than is there."""

import subprocess
import sys
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import Configuration
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

WRITERS = 3
CHANGES = 60
SESSION_S = 4.0
WAIT_S = 60.0

WRITER = f"""
import os, sys
from fastzk import Client
from fastzk.recipes import Configuration
from support.told import Teller
tell = Teller(sys.argv[2])
name = str(os.getpid())
def count(values):
    for key in (name, "sum"):
        values[key] = values.get(key, 0) + 1
with Client(sys.argv[1], timeout={SESSION_S}) as client:
    config = Configuration(client, "/config")
    while True:
        tell(name, config.update(count).values[name])
"""


def test_no_change_is_lost_while_writers_and_leaders_are_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    told = tmp_path / "told"
    told.touch()

    def lines() -> list[str]:
        return told.read_text().splitlines()

    def wait_more() -> None:
        enough = len(lines()) + CHANGES
        wait_for(lambda: len(lines()) >= enough, WAIT_S, f"{CHANGES} more changes")

    command = [sys.executable, "-c", WRITER, ensemble.native_hosts, str(told)]
    writers = [subprocess.Popen(command) for _ in range(WRITERS)]
    try:
        wait_more()
        writers[0].kill()
        wait_more()
        ensemble.leader().kill9()
        wait_more()
        assert all(writer.poll() is None for writer in writers[1:]), "a writer has failed"
    finally:
        for writer in writers:
            writer.kill()
            writer.wait()
    with Client(ensemble.native_hosts) as client:
        client.sync("/")
        config = Configuration(client, "/config")
        settings, history = config.read(), config.history()
    assert history[-1].values == settings.values
    assert [entry.version for entry in history] == list(range(settings.version - len(history) + 1, settings.version + 1))
    for entry in history:
        counts = dict(entry.values)
        assert counts.pop("sum") == sum(counts.values()) == entry.version, "each change is one version"
    last = {name: int(count) for name, count in map(str.split, lines())}
    assert all(count <= settings.values[name] <= count + 1 for name, count in last.items()), (last, settings)
