"""Goal: `fastzk take-over` goes on only where nothing can be lost, says what is missing, and can be left at each step.

Method: the installed program at a terminal, with a leader that says what real ones have said, and ports that stand for its
servers.  A whole move, with real servers under load, is in tests/systems/test_take_over.py."""

import json
import re
import signal
import socket
import time
from collections.abc import Iterator
from pathlib import Path

import pexpect
import pytest

from fastzk.addresses import Address
from fastzk.testing.ensemble import LOOPBACK, wait_for
from fastzk.zookeeper.following import UNHEARD_S
from fastzk.zookeeper.learner import Packet, PacketType
from support.command import fastzk
from support.learner_conversations import conversations
from support.recorded_leader import RecordedLeader
from support.terminal import ended, left, started

pytestmark = pytest.mark.process

EPOCH = 1 << 32
DONE, LOG = "Enter when it is done", "Where a stopped server has its log"
SECONDS = 20.0
RECORDED = conversations()["first join"].received


def said(*servers: socket.socket) -> bytes:
    """The recorded conversation, with these as the members' ports."""
    members = re.findall(rb"(?:server\.\d=.*\n)+version=0", RECORDED)[-1]  # they are in the tree, too
    ports = [each.getsockname()[1] for each in servers]
    own = "".join(f"server.{number}={LOOPBACK}:{port}:{port}:participant\n" for number, port in enumerate(ports, 1)) + "version=0"
    old, new = (Packet(PacketType.NEWLEADER, EPOCH, each).encode() for each in (members, own.encode()))
    assert old in RECORDED
    return RECORDED.replace(old, new)


@pytest.fixture
def server() -> Iterator[socket.socket]:
    """Another member, which runs until it is closed."""
    with socket.create_server((LOOPBACK, 0)) as listener:
        yield listener


@pytest.fixture
def stopped() -> Iterator[socket.socket]:
    """A member that does not run."""
    with socket.socket() as port:
        port.bind((LOOPBACK, 0))
        yield port


def begun(leader: Address, home: Path, *options: str) -> pexpect.spawn:
    return started(home, "-o", "json", "take-over", str(leader), str(home / "moved"), *options)


def quiet(leader: Address, home: Path) -> pexpect.spawn:
    """At the question that has the servers stopped."""
    terminal = begun(leader, home)
    terminal.expect(DONE)
    terminal.sendline()
    terminal.expect("Nobody writes any more")
    terminal.expect(DONE)
    return terminal


def test_it_goes_on_once_nobody_writes_and_all_servers_have_ended(
    server: socket.socket, stopped: socket.socket, tmp_path: Path
) -> None:
    with RecordedLeader([said(server, stopped, stopped)]) as leader:
        terminal = begun(leader.address, tmp_path)
        terminal.expect("Keep them out")
        terminal.expect(DONE)
        terminal.sendline()
        terminal.expect("Nobody writes any more; the last write is 0x10000000e")
        terminal.expect(DONE)
        leader.end()
        terminal.sendline()
        terminal.expect(r"These still run: server 1\.")
        assert not (tmp_path / "moved").exists()
        server.close()
        terminal.expect(DONE)
        terminal.sendline()
        text = ended(terminal, 0)
    assert "that is right if clients were kept out" in text
    found = json.loads(next(line for line in text.splitlines() if line.startswith("{")))
    assert found == {"directory": str(tmp_path / "moved"), "zxid": EPOCH + 14, "znodes": 6, "sessions": 1}
    (command,) = re.findall(r"fastzk (import-zookeeper \S+ --no-log) NODE_OPTIONS", text)
    checked = json.loads(fastzk(tmp_path, "-o", "json", *command.split(), "--check").stdout)
    assert (checked["zxid"], checked["znodes"], checked["sessions"], checked["ephemerals"]) == (EPOCH + 14, 6, 1, 1)


def test_it_says_when_a_write_may_be_missing(server: socket.socket, tmp_path: Path) -> None:
    """The leader has proposed one more, and ends before it comes."""
    with RecordedLeader([said(server) + Packet(PacketType.PING, EPOCH + 15).encode()]) as leader:
        terminal = begun(leader.address, tmp_path)
        terminal.expect(DONE)
        terminal.sendline()
        terminal.expect("somebody still writes, or sessions end: .* 1 writes")
        server.close()
        leader.end()
        terminal.expect(DONE)
        terminal.sendline()
        terminal.expect("The servers ended right after a write")
        terminal.sendline(str(tmp_path))
        terminal.expect("holds no data of ZooKeeper")
        terminal.expect("Enter goes on without")
        terminal.sendline()
        assert f'"zxid": {EPOCH + 14}' in ended(terminal, 0)


def test_servers_that_are_stopped_in_a_quiet_moment_may_have_had_clients(stopped: socket.socket, tmp_path: Path) -> None:
    """At the first question.  Where the log is to be is looked at beforehand, and typed as a shell would take it."""
    (tmp_path / "data" / "version-2").mkdir(parents=True)
    (tmp_path / "data" / "version-2" / "snapshot.0").touch()
    with RecordedLeader([said(stopped)]) as leader:
        terminal = begun(leader.address, tmp_path, "--log-dir", str(tmp_path / "typo"))
        terminal.expect(f"--log-dir: {tmp_path}/typo: No such file.*{DONE}")
        left(terminal)
    with RecordedLeader([said(stopped)]) as leader:
        terminal = begun(leader.address, tmp_path)
        terminal.expect(DONE)
        wait_for(lambda: leader.pings > 2, SECONDS, "it to hear that all is quiet")
        leader.end()
        terminal.sendline()
        terminal.expect("No server answers any more")
        terminal.expect(DONE)
        terminal.sendline()
        terminal.expect(LOG)
        terminal.sendline("~/data ")
        terminal.expect(f"{tmp_path}/data: holds snapshots, and no log: dataLogDir")
        terminal.expect(LOG)
        assert "To go on: move by their files" in left(terminal)


def test_a_majority_that_outlives_the_leader_may_have_taken_writes(server: socket.socket, tmp_path: Path) -> None:
    with RecordedLeader([said(server)]) as leader:
        terminal = quiet(leader.address, tmp_path)
        leader.end()
        server.settimeout(SECONDS)
        server.accept()[0].close()  # it is looked at
        server.close()
        terminal.sendline()
        terminal.expect(LOG)
        terminal.sendline()
        assert "clients have written behind zxid 0x10000000e is missing" in ended(terminal, 0)


def test_who_was_suspended_does_not_know_how_the_servers_ended(stopped: socket.socket, tmp_path: Path) -> None:
    with RecordedLeader([said(stopped)]) as leader:
        terminal = quiet(leader.address, tmp_path)
        terminal.kill(signal.SIGSTOP)
        leader.end()
        terminal.kill(signal.SIGCONT)
        terminal.sendline()
        terminal.expect(f"This command was suspended.*{LOG}")
        left(terminal)


def test_a_leader_that_fell_silent_may_have_been_replaced(stopped: socket.socket, tmp_path: Path) -> None:
    with RecordedLeader([said(stopped)]) as leader:
        terminal = quiet(leader.address, tmp_path)
        leader.again = b""
        ends_s = time.monotonic() + UNHEARD_S + 0.2
        wait_for(lambda: time.monotonic() > ends_s, SECONDS, "it to be silent for long")
        leader.end()
        terminal.sendline()
        terminal.expect(f"were not heard to their end.*{LOG}")
        left(terminal)


def test_each_step_can_be_left(server: socket.socket, tmp_path: Path) -> None:
    with RecordedLeader([said(server)]) as leader:
        terminal = begun(leader.address, tmp_path)
        terminal.expect(DONE)
        assert "nothing was taken over.  To go back: let them in again." in left(terminal)
    with RecordedLeader([said(server)]) as leader:
        terminal = quiet(leader.address, tmp_path)
        assert "To go back: start ZooKeeper's servers, and let the clients in." in left(terminal)
    assert not (tmp_path / "moved").exists()


def test_it_does_not_begin_where_it_could_not_end(server: socket.socket, tmp_path: Path) -> None:
    other = said(server).replace(b"x" * 300, b"y" * 300)
    with RecordedLeader([other]) as leader:
        terminal = begun(leader.address, tmp_path)
        assert "THE TREES DIFFER from the write 0x10000000a on" in ended(terminal, 1)
    (tmp_path / "moved").mkdir()
    (tmp_path / "moved" / "file").touch()
    refused = fastzk(tmp_path, "take-over", "127.0.0.1:1", str(tmp_path / "moved"), code=2)
    assert "is there already, and is to be a new directory" in refused.stderr
    refused = fastzk(tmp_path, "take-over", "127.0.0.1:1", str(tmp_path / "moved" / "file" / "below"), code=2)
    assert "file/below cannot be made: Not a directory" in refused.stderr
    assert "TARGET is empty" in fastzk(tmp_path, "take-over", "127.0.0.1:1", "", code=2).stderr
    refused = fastzk(tmp_path, "--connect-timeout", "0.5", "take-over", "127.0.0.1:1", str(tmp_path / "new"), code=69)
    assert "none of 127.0.0.1:1 leads an ensemble of ZooKeeper: 127.0.0.1:1 Connection refused" in refused.stderr
    assert sorted(each.name for each in tmp_path.iterdir() if not each.name.startswith(".")) == ["moved"]
