"""Goal: the shell of `fastzk` outlives what its servers and its user do to it, and knows what it can do.

Method: the installed program at a pseudo-terminal, at one real node that is killed and started again."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pexpect
import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble
from support.command import PROGRAM, environment

pytestmark = pytest.mark.process

PROMPT = r"> "
WAIT_S = 20.0
INTERRUPT, END = "\x03", "\x04"


@pytest.fixture(scope="module")
def node(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


@pytest.fixture(params=["native", "zookeeper"])
def servers(request: pytest.FixtureRequest, node: Ensemble) -> str:
    """The node, by each of its two protocols."""
    return node.native_hosts if request.param == "native" else f"zk://{node.zk_hosts}"


def shell(home: Path, servers: str) -> pexpect.spawn[str]:
    """A shell that waits for the first command."""
    started = pexpect.spawn(PROGRAM, ["-s", servers, "--timeout", "4"], env=environment(home), encoding="utf-8", timeout=WAIT_S)
    started.expect("Tab completes")
    started.expect(PROMPT)
    return started


def ask(terminal: pexpect.spawn[str], command: str, answer: str) -> None:
    """Types a command, and waits for what it says and for the next prompt."""
    terminal.send(f"{command}\r")
    terminal.expect(answer)
    terminal.expect(PROMPT)


def interrupt(terminal: pexpect.spawn[str], answer: str) -> None:
    """Ctrl-C, once."""
    terminal.send(INTERRUPT)
    terminal.expect(answer)


@pytest.mark.parametrize("line", ["watch /a", "addWatch /a"])
def test_who_watches_is_told_of_a_gap(node: Ensemble, tmp_path: Path, line: str) -> None:
    with shell(tmp_path, node.native_hosts) as terminal:
        terminal.send(f"{line}\r")
        terminal.expect("watching /a" if line.startswith("watch") else PROMPT)
        node.node(1).kill9()
        terminal.expect("the connection is lost; no change is told until it is back")
        node.restart(node.node(1))
        terminal.expect("connected again; what changed meanwhile is not told")


def test_a_session_outlives_an_outage_of_its_servers(node: Ensemble, servers: str, tmp_path: Path) -> None:
    terminal = shell(tmp_path, servers)
    ask(terminal, "create -e /mine alive", "/mine")
    node.node(1).kill9()
    ask(terminal, "get /mine", "was lost" if "zk://" in servers else "did not answer any more")  # after as long as a session lives
    terminal.send("get /mine\r")
    interrupt(terminal, r"\(not connected\)> ")  # its user does not wait as long
    node.restart(node.node(1))
    ask(terminal, "get /mine", "alive")
    ask(terminal, "getEphemerals", "/mine")
    terminal.send(END)
    while terminal.expect([pexpect.EOF, pexpect.TIMEOUT], timeout=3):
        terminal.send(END)  # the terminal took it for itself, between two commands
    with Client(node.native_hosts) as client:
        assert client.exists("/mine") is None, "it ended with its shell"


def test_a_command_that_runs_is_ended_and_the_shell_goes_on(node: Ensemble, servers: str, tmp_path: Path) -> None:
    terminal = shell(tmp_path, servers)
    ask(terminal, "create -e /mine", "/mine")
    ask(terminal, "create /plain", "/plain")
    for command, said in (("watch /mine", "watching /mine"), ("mirror /plain /copy", "created"), ("lock /l -- cat", "cat\r\r\n")):
        terminal.send(f"{command}\r")
        terminal.expect(said)
        interrupt(terminal, PROMPT)
    ask(terminal, "getEphemerals", "/mine")
    terminal.send("quit\r")
    terminal.expect(pexpect.EOF)


def test_a_ctrl_c_at_any_moment_ends_what_begins(node: Ensemble, tmp_path: Path) -> None:
    """A command that outlived it would take away what is typed next."""
    terminal = shell(tmp_path, node.native_hosts)
    usual_s = terminal.delaybeforesend
    for wait_ms in range(0, 80, 4):
        terminal.send("lock /begun -- cat\r")
        terminal.expect("cat\r\r\n")  # said by the shell, which now does it
        terminal.delaybeforesend = wait_ms / 1000
        terminal.send(INTERRUPT)
        terminal.expect(PROMPT)
        terminal.delaybeforesend = usual_s
        ask(terminal, "exists /zookeeper", "yes")


INTERRUPTED_AT_THE_END_OF_A_LINE = """
import signal
from prompt_toolkit.output.vt100 import Vt100_Output
from fastzk.cli.main import main

def write_once(self, text, write=Vt100_Output.write):
    write(self, text)
    if text == "\\r\\n":
        Vt100_Output.write = write
        signal.raise_signal(signal.SIGINT)

Vt100_Output.write = write_once
main()
"""


def test_a_ctrl_c_as_the_prompt_ends_leaves_nothing_of_it(node: Ensemble, tmp_path: Path) -> None:
    words = ["-c", INTERRUPTED_AT_THE_END_OF_A_LINE, "-s", node.native_hosts]
    with pexpect.spawn(sys.executable, words, env=environment(tmp_path), encoding="utf-8", timeout=WAIT_S) as terminal:
        terminal.expect(PROMPT)
        ask(terminal, "ls", "")
        ask(terminal, "exists /zookeeper", "exists /zookeeper\r\r\nyes")  # each letter once


def test_commands_are_completed_done_again_and_moved_to_other_servers(node: Ensemble, tmp_path: Path) -> None:
    terminal = shell(tmp_path, node.native_hosts)
    terminal.send("printw\t")
    terminal.expect("s")  # the last letter of what was completed is what a terminal that can do nothing is shown
    ask(terminal, " off", "")
    ask(terminal, "printwatches", "off")
    ask(terminal, "addauth digest me:secret", "")
    ask(terminal, "AddAuth digest me:secret", "")
    ask(terminal, "history", "0 - printwatches off\r\n1 - printwatches\r\n")
    ask(terminal, "redo 1", "off")
    terminal.send("queue push /q\r")
    terminal.expect("up to Ctrl-D")
    ask(terminal, f"typed\r{END}", "typed")
    ask(terminal, "queue ls /q", "  typed\r\n")
    ask(terminal, f"connect zk://{node.zk_hosts}", f"connected to {node.zk_hosts}")
    ask(terminal, "create -e /mine", "/mine")
    ask(terminal, "close", "")
    ask(terminal, "ls", "zookeeper")
    with Client(node.native_hosts) as client:
        assert client.exists("/mine") is None
    terminal.send("Exit()\r")
    terminal.expect(pexpect.EOF)


def test_ctrl_z_at_the_prompt_stops_the_shell_until_fg(node: Ensemble, tmp_path: Path) -> None:
    script = f"set -m; {PROGRAM} -s {node.native_hosts}; echo stopped with $?; fg"
    with pexpect.spawn("bash", ["-c", script], env=environment(tmp_path), encoding="utf-8", timeout=WAIT_S) as terminal:
        terminal.expect(PROMPT)
        terminal.sendcontrol("z")
        terminal.expect("stopped with 148")
        ask(terminal, "ls /", "zookeeper")
