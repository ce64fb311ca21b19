"""Goal: `fastzk -s zk://HOST:PORT` does at Apache ZooKeeper what it does at fastzk, and zkCli understands what it leaves there.

Method: the installed program, over ZooKeeper's protocol, at a real ZooKeeper 3.9 and at a node of fastzk: they answer alike."""

import json
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from zkshell import batch

from fastzk import Client
from fastzk.cli.gateway import Gateway
from fastzk.client.hosts import parse_hosts
from fastzk.client.values import value_of
from fastzk.errors import UnimplementedError
from fastzk.testing.ensemble import Ensemble, free_ports
from support.command import PROGRAM, environment, fastzk
from support.zookeeper import ZooKeeper

# The first time, Maven fetches the jars.
pytestmark = [pytest.mark.process, pytest.mark.timeout(600)]

UNKNOWN = 199  # an operation that no server has


@pytest.fixture(scope="module", params=["fastzk", "zookeeper"])
def hosts(request: pytest.FixtureRequest, disk: Path) -> Iterator[str]:
    """Where one of the two is."""
    if request.param == "fastzk":
        with Ensemble(1, disk) as nodes:
            yield nodes.zk_hosts
    else:
        java_jars: Callable[[str], str] = request.getfixturevalue("java_jars")
        with ZooKeeper(java_jars("zookeeper-3.10"), disk) as server:
            yield server.zk_host


def test_commands_answer_alike(hosts: str, tmp_path: Path) -> None:
    # A server that is not there, and a root that is made as it is needed.
    servers = f"zk://127.0.0.1:{free_ports(1)[0]},{hosts}/root"
    fastzk(tmp_path, "-s", f"zk://{hosts}", "create", "/root")

    def run(*words: str, given: str = "", code: int = 0) -> str:
        done = fastzk(tmp_path, "-s", servers, *words, given=given, code=code)
        return done.stderr if code else done.stdout

    script = "create /a one\naddWatch /a\nset /a two\nremovewatches /a\ncreate -e /a/mine\ngetEphemerals\nget /a\n"
    lines = run(given=script).splitlines()
    assert [line.split()[-2:] for line in lines if line.startswith("20")] == [
        ["CHANGED", "/a"],
        ["PERSISTENT_WATCH_REMOVED", "/a"],
    ]
    assert [line for line in lines if not line.startswith("20")] == ["/a", "/a/mine", "/a/mine", "two"]
    both = run(given="get -w /a\nls -w /a\nremovewatches /a -c -d\nexists /a\n")
    assert ("CHILD_WATCH_REMOVED" in both, "DATA_WATCH_REMOVED" in both) == (True, True)
    assert "DATA_WATCH_REMOVED" in run(given="get -w /a\nremovewatches /a -c -d\nexists /a\n")
    run(given="removewatches /a -c -d\n", code=1)
    assert run("ls", "/a") == "", "what was ephemeral has gone with its session"
    run("create", "-t", "100000", "/a/late")
    run("create", "-c", "/a/box")
    assert run("getAllChildrenNumber", "/").strip() == "3"
    assert "ip:127.0.0.1" in run("whoami")
    assert "`deleteall /a`" in run("delete", "/a", code=1)
    assert "`stat /a` tells which" in run("set", "-v", "7", "/a", "x", code=1)
    assert run("lock", "/l", "--", "echo", "held") == "held\n"
    run("queue", "push", "/q", "item")
    assert run("queue", "pop", "/q") == "item"
    assert run("mirror", "--once", "/a", "/b") == "3 created, 0 changed, 0 deleted\n"
    (node,) = json.loads(fastzk(tmp_path, "-s", f"zk://{hosts}", "-o", "json", "status").stdout)
    assert (node["node"], node["role"]) == (hosts, "standalone")


def test_quotas_are_those_of_zkcli(hosts: str, tmp_path: Path, java_jars: Callable[[str], str]) -> None:
    jars = java_jars("zookeeper-3.10")

    def run(*words: str, code: int = 0) -> str:
        done = fastzk(tmp_path, "-s", f"zk://{hosts}", "-o", "json", *words, code=code)
        return done.stderr if code else done.stdout

    run("create", "-p", "/limited/part", "12345")
    run("setquota", "-n", "5", "-B", "100", "/limited")
    assert {
        "Output quota for /limited count=5,bytes=-1=;byteHardLimit=100;countHardLimit=-1",
        "Output stat for /limited count=2,bytes=5",
    } <= set(batch(jars, hosts, "listquota", "/limited")[1])
    assert "/limited has a quota, which holds for /limited/part" in run("setquota", "-n", "1", "/limited/part", code=1)
    assert "/limited/part" not in run("ls", "-R", "/zookeeper/quota")
    assert batch(jars, hosts, "setquota", "-b", "50", "/limited")[0] == 0
    listed = json.loads(run("listquota", "/limited"))
    assert listed["limits"] == {"count": 5, "bytes": 50, "byteHardLimit": 100, "countHardLimit": -1}
    run("delquota", "-n", "/limited")
    assert json.loads(run("listquota", "/limited"))["limits"]["count"] == -1
    run("delquota", "/limited")
    assert "quota for /limited does not exist." in batch(jars, hosts, "listquota", "/limited")[1]
    assert json.loads(run("ls", "-R", "/zookeeper/quota")) == ["/zookeeper/quota"]


def test_what_a_server_does_not_know_is_told_and_harms_nothing(hosts: str) -> None:
    gateway = Gateway(parse_hosts(hosts)[0])
    with closing(gateway), Client(f"127.0.0.1:{gateway.port}") as client:
        client.create("/before")
        with pytest.raises(UnimplementedError):
            client._ask(UNKNOWN, b"", "/before", value_of).get()
        assert client.exists("/before")


def test_an_old_server_is_told_of_and_mirrored_all_the_same(disk: Path, tmp_path: Path, java_jars: Callable[[str], str]) -> None:
    with ZooKeeper(java_jars("zookeeper-3.5"), disk) as server:
        servers = f"zk://{server.zk_host}"
        fastzk(tmp_path, "-s", servers, "create", "/a", "old")
        assert f"{servers} is of a version that does not know" in fastzk(tmp_path, "-s", servers, "watch", "/a", code=1).stderr
        command = [PROGRAM, "-s", servers, "mirror", "/a", "/b"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment(tmp_path)) as mirroring:
            assert mirroring.stdout is not None
            try:
                assert mirroring.stdout.readline() == "1 created, 0 changed, 0 deleted\n"
                fastzk(tmp_path, "-s", servers, "set", "/a", "new")
                assert mirroring.stdout.readline() == "changed /b\n"
            finally:
                mirroring.kill()
        assert fastzk(tmp_path, "-s", servers, "get", "/b").stdout == "new"
