"""The manual's commands, done as they are written: lines `zk1$ COMMAND` of a page, on nodes that play the hosts zk1, zk2... and
`admin$ COMMAND`, on the machine from which the operator works.

`systemctl` starts and stops the node of a host; a question that a command asks is answered with yes.  Names that stand for what is
different here (a host's ensemble address, a path) are replaced, and nothing else."""

import os
import pty
import re
import subprocess
import sys
import textwrap
from pathlib import Path

from fastzk.testing.ensemble import SERVE_S_MAX, Node, wait_for
from support.growing import SUPER, GrowingEnsemble

DOCS = Path(__file__).parents[2] / "docs"
# One that goes over several lines has no other prompt in them.
_COMMAND = re.compile(r"^    (?:zk(\d)|admin)\$ (.*(?:\n    (?!\w+\$ ).*)*)$", re.MULTILINE)
COMMAND_S_MAX = 60
ADMIN = 0


def commands(page: str, heading: str = "") -> list[tuple[int, str]]:
    """The commands of a page, or of one of its parts, in their order, each with its host: ADMIN, or the number behind `zk`."""
    text = (DOCS / page).read_text()
    if heading:
        text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [(int(number or 0), textwrap.dedent(f"    {command}")) for number, command in _COMMAND.findall(text)]


class Hosts:
    """An ensemble whose nodes are the hosts of a page, on loopback and in the clear."""

    def __init__(self, ensemble: GrowingEnsemble, replaced: dict[str, str]) -> None:
        self._nodes = {node.number: node for node in ensemble.nodes}
        places = {f"zk{number}:2881": f"{host}:{port}" for number, (host, port) in ensemble.places.items()}
        self._replaced = places | replaced

    def do(self, number: int, command: str) -> str:
        """Gives what it said.  Raises AssertionError when it fails."""
        if number == ADMIN:
            return self._run(next(iter(self._nodes.values())), command, {"FASTZK_AUTH": f"digest:{SUPER}"})
        node = self._nodes[number]
        if command == "systemctl restart fastzk":
            self.do(number, "systemctl stop fastzk")
            command = "systemctl start fastzk"
        if command == "systemctl stop fastzk":
            if node.is_running:
                node.stop()
            return ""
        if command == "systemctl start fastzk":
            begin = node.log_path.stat().st_size
            node.start()
            wait_for(lambda: b"log up to entry" in node.log_path.read_bytes()[begin:], SERVE_S_MAX, f"node {number} to be there")
            return ""
        options = node.home / "options"
        options.write_text(f'FASTZK_OPTIONS="{" ".join(node.command[1:])}"')
        for name, here in {"/etc/fastzk/options": str(options), "/var/lib/fastzk": str(node.data_dir)}.items():
            command = command.replace(name, here)
        return self._run(node, command, {})

    def _run(self, node: Node, command: str, who: dict[str, str]) -> str:
        for name, here in self._replaced.items():
            command = command.replace(name, here)
        person, terminal = pty.openpty()
        os.write(person, b"yes\n")
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        environment = os.environ | {"PATH": path, "FASTZK_SERVERS": node.native_host} | who
        try:
            done = subprocess.run(
                ["sh", "-c", command], stdin=terminal, capture_output=True, text=True, env=environment, timeout=COMMAND_S_MAX
            )
        finally:
            os.close(terminal)
            os.close(person)
        assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout
