"""Goal: `fastzk status` gives a row for a server whose answers it cannot read, and still tells how the others are; of one
that says nothing, what it may be.

Method: servers on loopback that answer four-letter words with what they are given."""

import json
import socketserver
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

import pytest
from click.testing import CliRunner

from fastzk.cli.program import cli
from fastzk.defs import NOT_SERVING_KEY

SRVR = "Zookeeper version: 3.9.5\nLatency min/avg/max: 0/0.5/3\nConnections: 2\nZxid: 0x10000002a\nMode: {mode}\nNode count: 7\n"


@contextmanager
def answering(answers: Mapping[str, str]) -> Iterator[str]:
    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            self.wfile.write(answers.get(self.rfile.read(4).decode(), "").encode())

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def status(answers: Mapping[str, str]) -> tuple[int, dict[str, object]]:
    """Of a server with these answers, beside one that is well."""
    with answering(answers) as odd, answering({"srvr": SRVR.format(mode="follower")}) as well:
        ended = CliRunner().invoke(cli, ["--json", "status", odd, well], catch_exceptions=False, standalone_mode=False)
    first, second = json.loads(ended.stdout)
    assert (second["role"], second["zxid"], second["znodes"]) == ("follower", 0x10000002A, 7)
    return ended.return_value, first


@pytest.mark.parametrize(("usual", "odd"), [("0/0.5/3", "none"), ("0.5", "0,5"), ("0x10000002a", "?"), ("count: 7", "count: 7k")])
def test_a_figure_that_is_no_number_is_that_servers_fault(usual: str, odd: str) -> None:
    code, row = status({"srvr": SRVR.format(mode="leader").replace(usual, odd)})
    assert (code, row["fault"]) == (1, "answers `srvr`, but not as ZooKeeper does: is it another program?")


def test_who_hangs_up_is_not_said_to_be_asked_at_the_wrong_port() -> None:
    """It may be the usual one, whose limit of connections is reached."""
    code, row = status({})
    assert (code, "hangs up" in row["fault"], "fastzk status" in row["fault"]) == (1, True, False)


@pytest.mark.parametrize(("other", "code"), [("leader", 1), ("follower", 1), ("standalone", 0)])
def test_a_node_that_stands_alone_beside_an_ensemble_is_not_well(other: str, code: int) -> None:
    with answering({"srvr": SRVR.format(mode="standalone")}) as alone, answering({"srvr": SRVR.format(mode=other)}) as second:
        ended = CliRunner().invoke(cli, ["status", alone, second], catch_exceptions=False, standalone_mode=False)
    assert (ended.return_value, f"At {alone} a node stands alone" in ended.stdout) == (code, code)


def test_a_leader_need_not_have_a_number() -> None:
    code, row = status({"srvr": SRVR.format(mode="leader"), "conf": "serverId=first\n"})
    assert (code, row["role"], row["leader_id"]) == (0, "leader", 0)


@pytest.mark.parametrize(
    ("envi", "is_ended", "is_suspect"), [("", 1, True), ("", 0, False), (f"{NOT_SERVING_KEY}=its disk is full\n", 1, False)]
)
def test_who_neither_serves_nor_says_why_after_an_upgrade_may_be_too_old(envi: str, is_ended: int, is_suspect: bool) -> None:
    idle = {"srvr": "This ZooKeeper instance is not currently serving requests\n", "envi": envi}
    mntr = f"zk_upgrade_open\t{1 - is_ended}\nzk_upgrade_ended\t{is_ended}\n"
    leading = {"srvr": SRVR.format(mode="leader").replace("3.9.5", "3.9.5-fastzk-0.1.0"), "mntr": mntr}
    with answering(idle) as old, answering(leading) as new:
        said = CliRunner().invoke(cli, ["status", old, new], catch_exceptions=False, standalone_mode=False).stdout
    assert (f"No reason is given by {old}: is it of a former version?" in said) == is_suspect


@pytest.mark.parametrize(
    ("version", "mntr", "is_said"),
    [
        ("3.9.5-fastzk-0.1.0", "mntr is not executed because it is not in the whitelist.\n", True),
        ("3.9.5-fastzk-0.1.0", "zk_upgrade_open\t0\n", False),
        ("3.9.5", "", False),
    ],
)
def test_it_is_said_when_a_node_may_not_tell_its_troubles(version: str, mntr: str, is_said: bool) -> None:
    with answering({"srvr": SRVR.format(mode="leader").replace("3.9.5", version), "mntr": mntr}) as node:
        ended = CliRunner().invoke(cli, ["status", node], catch_exceptions=False, standalone_mode=False)
    assert (ended.return_value, f"`mntr` is not answered by {node}" in ended.stderr) == (0, is_said)


@pytest.mark.parametrize("rules", ["", "zk_rules_known\t5\n"])
def test_a_former_leader_whose_own_upgrade_is_ended_does_not_hide_the_next(rules: str) -> None:
    srvr = SRVR.replace("3.9.5", "3.9.5-fastzk-0.1.0")
    leading = {"srvr": srvr.format(mode="leader"), "mntr": f"zk_upgrade_open\t0\nzk_upgrade_ended\t1\n{rules}"}
    following = {"srvr": srvr.format(mode="follower"), "mntr": "zk_upgrade_open\t1\nzk_upgrade_ended\t0\nzk_rules_known\t6\n"}
    with answering(leading) as old, answering(following) as new:
        mixed = CliRunner().invoke(cli, ["status", old, new], catch_exceptions=False, standalone_mode=False)
        alone = CliRunner().invoke(cli, ["status", old], catch_exceptions=False, standalone_mode=False)
    assert (mixed.return_value, alone.return_value) == (0, 0)
    assert f"Still of the former version: {old}\n" in mixed.stdout
    assert "former" not in alone.stdout


@pytest.mark.parametrize("is_ended", [0, 1])
def test_a_former_version_that_serves_is_well_only_while_the_upgrade_is_open(is_ended: int) -> None:
    srvr = SRVR.replace("3.9.5", "3.9.5-fastzk-0.1.0")
    following = {"srvr": srvr.format(mode="follower"), "mntr": "zk_znode_count\t7\n"}
    leading = {"srvr": srvr.format(mode="leader"), "mntr": f"zk_upgrade_open\t{1 - is_ended}\nzk_upgrade_ended\t{is_ended}\n"}
    with answering(following) as old, answering(leading) as new:
        ended = CliRunner().invoke(cli, ["status", old, new], catch_exceptions=False, standalone_mode=False)
    assert ended.return_value == is_ended
    assert (f"a former version runs at {old}" in ended.stdout) == is_ended


def test_the_upgrade_that_another_ensemble_has_ended_leaves_nobody_behind() -> None:
    srvr = SRVR.format(mode="leader").replace("3.9.5", "3.9.5-fastzk-0.1.0")
    former = {"srvr": srvr, "mntr": "zk_znode_count\t7\n", "conf": "serverId=2\n"}
    stray = {"srvr": srvr, "mntr": "zk_upgrade_open\t0\nzk_upgrade_ended\t1\n", "conf": "serverId=1\n"}
    with answering(former) as old, answering(stray) as new:
        ended = CliRunner().invoke(cli, ["status", old, new], catch_exceptions=False, standalone_mode=False)
    assert (ended.return_value, "Several lead" in ended.stdout, "a former version runs" in ended.stdout) == (1, True, False)
