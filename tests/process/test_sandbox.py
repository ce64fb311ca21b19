"""Goal: clients and nodes work where a hardened service is forbidden much, or say what they lack; libzmq ends no process for it.

Method: real processes under the filters of a systemd unit (support/sandbox.py), a limit of threads, a /proc of processes alone."""

import os
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.testing.ensemble import Ensemble, free_ports
from support.sandbox import confined, has_sandbox

pytestmark = [pytest.mark.process, pytest.mark.skipif(not has_sandbox(), reason="no systemd-analyze: apt-get install systemd")]

UNIT = (Path(__file__).parents[2] / "deploy/systemd/fastzk.service").read_text()
FAILING = "SystemCallErrorNumber=EPERM"
WAIT_S = 20

OUTLIVING = """
import sys
from fastzk import Client
with Client(sys.argv[1]) as client:
    own = client.create("/own-", ephemeral=True, sequence=True)
    print("connected", flush=True)
    sys.stdin.readline()
    assert client.exists(own)
"""
WITH_FEW_THREADS = """
import os, resource, sys
from fastzk import Client
from fastzk.testing.ensemble import wait_for
client = Client(sys.argv[1])
with client:  # all is imported
    os.setuid(2**30 + os.getpid())  # root has no limit, and this user has nothing else that counts
for left in (0, 1, 2, 3, *[4] * 30):
    wait_for(lambda: len(os.listdir("/proc/self/task")) == 1, 20, "threads to end")
    resource.setrlimit(resource.RLIMIT_NPROC, (1 + left, 100))
    try:
        with client:
            print(client.exists("/none"))
    except OSError as error:
        print(error.strerror.partition(" (")[0])
"""


@pytest.fixture(scope="module")
def node(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


def run(*command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, input="\n", capture_output=True, text=True, timeout=WAIT_S, check=False)


@pytest.mark.parametrize("lines", [UNIT, "RestrictAddressFamilies=AF_INET"], ids=["the unit", "IPv4 alone"])
def test_a_client_without_netlink_outlives_its_node(node: Ensemble, lines: str) -> None:
    command = [*confined(lines), sys.executable, "-c", OUTLIVING, node.native_hosts]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdout.readline() == "connected\n"
        node.node(1).kill9()
        node.restart(node.node(1))
        program.communicate("\n")
    assert program.returncode == 0


def test_a_client_names_the_call_that_libzmq_needs(node: Ensemble) -> None:
    done = run(*confined("SystemCallFilter=~@resources", FAILING), sys.executable, "-c", OUTLIVING, node.native_hosts)
    assert done.returncode == 1
    assert "PermissionError: [Errno 1] a client needs the system call sched_setscheduler" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="it becomes another user")
def test_a_client_says_that_there_are_no_threads(node: Ensemble) -> None:
    done = run(sys.executable, "-c", WITH_FEW_THREADS, node.native_hosts)
    refusals = [f"a client needs 4 threads, and {left} can be started" for left in range(4)]
    assert done.stdout.splitlines() == [*refusals, *["None"] * 30], done.stderr


def served_under(prefix: list[str], directory: Path) -> dict[str, float]:
    """The metrics of a node that has taken a write, and was killed and started again."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    ensemble = Ensemble(1, directory, ["--metrics", address])
    (node,) = ensemble.nodes
    node.prefix = prefix
    with ensemble, Client(ensemble.native_hosts) as client:
        client.create("/a", b"1")
        node.kill9()
        ensemble.restart(node)
        assert client.get("/a")[0] == b"1"
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=WAIT_S) as answer:
            rows = [line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if not line.startswith("#")]
    return {name: float(value) for name, value in rows}


@pytest.mark.parametrize("lines", [UNIT, f"SystemCallFilter=~@resources @privileged\n{FAILING}"], ids=["the unit", "no resources"])
def test_a_node_serves_under_a_filter(disk: Path, lines: str) -> None:
    assert served_under(confined(lines), disk)["process_open_fds"] > 0


def test_a_node_tells_of_its_processes_where_proc_has_nothing_else(disk: Path) -> None:
    """As under ProcSubset=pid."""
    prefix = ["unshare", "--mount", "sh", "-c", 'mount -t proc -o subset=pid proc /proc && exec "$@"', "sh"]
    if run(*prefix, "true").returncode:
        pytest.skip("this user cannot mount a /proc")
    began = time.time()
    assert began - 2 <= served_under(prefix, disk)["process_start_time_seconds"] <= time.time()


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (["SystemCallFilter=~mincore"], "the engine was ended by SIGSYS"),
        (["SystemCallFilter=~mincore", FAILING], "cannot ask which pages are in memory"),
        (["SystemCallFilter=~memfd_create", FAILING], "cannot make a file in memory"),
        (["RestrictAddressFamilies=AF_INET AF_INET6"], "Address family not supported"),
    ],
)
def test_a_node_that_a_filter_ends_says_what_it_needs(disk: Path, lines: list[str], said: str) -> None:
    (node,) = Ensemble(1, disk).nodes
    node.prefix = confined(*lines)
    node.start()
    try:
        assert node.wait_end() == 2, "another start would meet it again"
    finally:
        node.kill9()
    log = node.log_tail()
    assert said in log
    assert "Traceback" not in log
    needs = [line for line in UNIT.splitlines() if line.startswith(("SystemCallFilter=", "RestrictAddressFamilies="))]
    assert [line in log for line in needs] == [True, True]
