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
WITHOUT_ONE_THREAD = """
import os, sys, threading
from fastzk import Client
from fastzk.testing.ensemble import wait_for
def start(thread, start=threading.Thread.start):
    threading.stack_size(2**60 if thread.name == sys.argv[2] else 0)
    start(thread)
threading.Thread.start = start
try:
    Client(sys.argv[1]).start()
except RuntimeError as error:
    print(error)
    wait_for(lambda: len(os.listdir("/proc/self/task")) == 1, 10, "threads to end")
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


@pytest.mark.parametrize(
    ("line", "scheme", "said"),
    [
        ("SystemCallFilter=~@resources", "", "a client needs the system call sched_setscheduler"),
        ("SystemCallFilter=~eventfd2", "", "a client needs the system call eventfd2"),
        ("RestrictAddressFamilies=AF_INET AF_INET6", "tls://", "a client with TLS needs sockets of AF_UNIX"),
    ],
)
def test_a_client_names_what_a_filter_keeps_from_it(node: Ensemble, line: str, scheme: str, said: str) -> None:
    done = run(*confined(line, FAILING), sys.executable, "-c", OUTLIVING, scheme + node.native_hosts)
    assert done.returncode == 1
    assert said in done.stderr.splitlines()[-1]


@pytest.mark.parametrize("name", ["fastzk-tls", "fastzk-callbacks", "fastzk-io"])
def test_a_client_whose_thread_was_taken_meanwhile_leaves_none_behind(node: Ensemble, name: str) -> None:
    done = run(sys.executable, "-c", WITHOUT_ONE_THREAD, f"tls://{node.native_hosts}", name)
    assert (done.returncode, done.stdout) == (0, "can't start new thread\n"), done.stderr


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


def ended_under(prefix: list[str], directory: Path) -> tuple[int, str]:
    """Status and log of a node that cannot start."""
    (node,) = Ensemble(1, directory).nodes
    node.prefix = prefix
    node.start()
    try:
        status = node.wait_end()
    finally:
        node.kill9()
    assert "Traceback" not in node.log_tail()
    return status, node.log_tail()


@pytest.mark.parametrize(
    ("prefix", "said"),
    [
        (["prlimit", f"--as={4 << 30}"], "ulimit -v"),
        (["prlimit", "--nofile=12"], "ulimit -n"),
        (["prlimit", "--nofile=24"], "ulimit -n"),
        (confined("SystemCallFilter=~clone", "SystemCallErrorNumber=EAGAIN"), "ulimit -u"),
        (["prlimit", f"--stack={1 << 50}"], "ulimit -u"),  # no thread gets so much
    ],
)
def test_a_node_that_a_limit_ends_names_it(tmp_path: Path, prefix: list[str], said: str) -> None:
    status, log = ended_under(prefix, tmp_path)
    assert status == 1
    assert said in log


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (["SystemCallFilter=~mincore"], "the engine was ended by SIGSYS"),
        (["SystemCallFilter=~mincore", FAILING], "cannot ask which pages are in memory"),
        (["SystemCallFilter=~memfd_create", FAILING], "cannot make a file in memory"),
        (["RestrictAddressFamilies=AF_INET AF_INET6"], "Address family not supported"),
    ],
)
def test_a_node_that_a_filter_ends_says_what_it_needs(tmp_path: Path, lines: list[str], said: str) -> None:
    status, log = ended_under(confined(*lines), tmp_path)
    assert status == 2, "another start would meet it again"
    assert said in log
    needs = [line for line in UNIT.splitlines() if line.startswith(("SystemCallFilter=", "RestrictAddressFamilies="))]
    assert [line in log for line in needs] == [True, True]
