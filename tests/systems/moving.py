"""Servers that move from Apache ZooKeeper to fastzk while their clients stay, as `fastzk take-over` says.

Clients know the address of a proxy only."""

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pexpect
from harness import Servers

from fastzk.testing.ensemble import Ensemble
from support.command import PROGRAM, environment
from support.door import Door
from support.terminal import ended, started
from support.zookeeper_ensemble import ZooKeeperEnsemble

WAIT_S = 60.0
DONE = "Enter when it is done"


class Successors(Ensemble):
    """Three nodes that begin with the directory that take-over has written."""

    def __init__(self, directory: Path, disk: Path) -> None:
        super().__init__(3, disk)
        command = [PROGRAM, "import-zookeeper", str(directory), "--no-log"]
        for each in [subprocess.Popen([*command, *node.command[1:]], env=environment(self.home)) for node in self.nodes]:
            assert each.wait(WAIT_S) == 0


def begun(zookeeper: ZooKeeperEnsemble, home: Path, *options: str) -> pexpect.spawn:
    """The command at a terminal, up to its first question; it writes HOME/moved."""
    terminal = started(home, "-o", "json", "take-over", zookeeper.members, str(home / "moved"), *options)
    terminal.expect(DONE)
    return terminal


def take_over(terminal: pexpect.spawn, zookeeper: ZooKeeperEnsemble, door: Door) -> dict[str, object]:
    """Does what it asks for, to its end; gives what it has found."""
    door.shut()
    terminal.sendline()
    terminal.expect("Nobody writes any more")
    terminal.expect(DONE)
    for number in zookeeper.running:
        zookeeper.kill(number)
    terminal.sendline()
    if terminal.expect(["if clients were kept out", "Enter goes on without"]):
        doubts = [line.partition(",")[0] for line in str(terminal.before).splitlines() if line.endswith(".")]
        assert doubts == ["Writes came after all", "Unless clients were kept out"], "but for a session that ends, it asks nothing"
        terminal.sendline()
    found: dict[str, object] = json.loads(next(line for line in ended(terminal, 0).splitlines() if line.startswith('{"directory"')))
    return found


class MovingServers(Servers):
    """Those of ZooKeeper, until their leader is to be replaced: then all of them are, by fastzk's."""

    def __init__(self, zookeeper: ZooKeeperEnsemble, door: Door, disk: Path, home: Path, until: ExitStack) -> None:
        """until: how long fastzk's are there."""
        super().__init__(door.host, zookeeper)  # tests look whether the servers are theirs
        self._zookeeper, self._door, self._disk, self._home, self._until = zookeeper, door, disk, home, until

    def replace_leader(self) -> bool:
        if isinstance(self.ensemble, Ensemble):
            return super().replace_leader()
        take_over(begun(self._zookeeper, self._home), self._zookeeper, self._door)
        self.ensemble = self._until.enter_context(Successors(self._home / "moved", self._disk))
        self._door.open([node.zk for node in self.ensemble.nodes])
        return True
