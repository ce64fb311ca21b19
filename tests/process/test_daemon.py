"""Goal: fastzk-node begins, ends and fails as its operator expects: one line that says what and what to do, exit status 2
for the operator's mistakes, 0 for an orderly end, and nothing left behind.

Method: the real command with real files and ports."""

import contextlib
import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.addresses import Address
from fastzk.testing.ensemble import (
    Ensemble,
    Node,
    four_letter_word,
    free_ports,
    monitored,
    node_command,
    process_name,
    processes_of,
    wait_for,
)
from fastzk.transport.spoken import ENSEMBLE, spoken_at

pytestmark = pytest.mark.process
SECONDS = 20
ROOT = Path(__file__).parents[2]


def run(*options: str) -> tuple[int, str]:
    """(exit status, stderr) of a node that is expected to end by itself."""
    done = subprocess.run([*node_command(), *options], capture_output=True, text=True, timeout=SECONDS, check=False)
    return done.returncode, done.stderr


def ports() -> list[str]:
    """Options with free ports."""
    zk, native = free_ports(2)
    return ["--zk", f"127.0.0.1:{zk}", "--native", f"127.0.0.1:{native}"]


def other_workers(node: Node, former: list[int]) -> list[int]:
    """The node's workers, when they are not the former ones."""
    workers = node.worker_pids()
    return workers if workers != former else []


def assert_one_line(status: int, text: str, *names: str) -> None:
    assert status == 2, text
    lines = text.strip().splitlines()
    assert len(lines) == 1, text
    assert lines[0].startswith("fastzk-node: "), text
    for name in names:
        assert name in lines[0], text


@pytest.mark.parametrize("option", ["--zk", "--native"])
def test_a_port_in_use(tmp_path: Path, option: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        status, text = run("--data-dir", str(tmp_path / "1"), *ports(), option, address)
    assert_one_line(status, text, option, address, "in use", "another port")


def test_an_ensemble_port_in_use(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        status, text = run("--data-dir", str(tmp_path / "1"), *ports(), "--peers", f"1={address}")
    assert_one_line(status, text, "--peers", address, "in use")


def test_an_unreadable_peers_list(tmp_path: Path) -> None:
    status, text = run("--data-dir", str(tmp_path / "1"), *ports(), "--peers", "1=127.0.0.1:2881;2=127.0.0.1:2882")
    assert_one_line(status, text, "--peers")
    assert not (tmp_path / "1").exists(), "a mistake in the options must leave nothing behind"


def test_a_host_that_is_none(tmp_path: Path) -> None:
    status, text = run("--data-dir", str(tmp_path / "1"), *ports(), "--zk", "example..com:2181", "--insecure-listen")
    assert_one_line(status, text, "--zk", "example..com")


def test_the_data_of_a_member_is_not_for_a_node_alone_nor_its_run_directory_a_file(disk: Path) -> None:
    with Ensemble(3, disk) as nodes:
        node = nodes.node(1)
        assert node.stop() == 0
        status, text = run("--id", "1", "--data-dir", str(node.data_dir), *ports())
        assert status == 2, text
        assert "belongs to an ensemble with nodes 2, 3, and was started alone" in text
        shutil.rmtree(node.data_dir / "run")
        (node.data_dir / "run").touch()
        status, text = run(*node.command[node.command.index("--id") :])
        assert_one_line(status, text, str(node.data_dir / "run"), "directory")
        (node.data_dir / "run").unlink()
        nodes.restart(node)


def test_a_node_that_stood_alone_is_no_member_by_an_option(disk: Path) -> None:
    """Somebody forgot --peers at its first start: it has an ensemble of its own, and would serve that beside the real one."""
    with Ensemble(1, disk) as nodes:
        node = nodes.node(1)
        assert node.stop() == 0
        peers = [f"{number}=127.0.0.1:{port}" for number, port in enumerate(free_ports(3), 1)]
        status, text = run("--id", "1", "--data-dir", str(node.data_dir), *ports(), "--peers", ",".join(peers))
        assert status == 2, text
        assert "node 1 stood alone here, and was started with nodes 2, 3; to join them give it an empty --data-dir" in text
        nodes.restart(node)


def test_an_address_that_others_reach(tmp_path: Path) -> None:
    status, text = run("--data-dir", str(tmp_path / "1"), "--zk", "0.0.0.0:2181")
    assert_one_line(status, text, "0.0.0.0:2181", "loopback", "encrypted", "--zk-tls", "--insecure-listen")


@pytest.mark.parametrize("closed", ["zk", "native"])
def test_a_port_that_is_switched_off(disk: Path, closed: str) -> None:
    found = dict(zip(("zk", "native"), free_ports(2), strict=True))
    options = [word for name, port in found.items() for word in (f"--{name}", "none" if name == closed else f"127.0.0.1:{port}")]
    command = [*node_command(), *options, "--data-dir", str(disk / "1"), "--workers", "1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as node:
        try:
            assert node.stdout is not None
            line = node.stdout.readline()
            assert "serving" in line
            assert [str(port) in line for name, port in found.items()] == [name != closed for name in found]
            scheme, port = ("tcp", found["native"]) if closed == "zk" else ("zk", found["zk"])
            done = subprocess.run(
                [Path(sys.executable).with_name("fastzk"), "-s", f"{scheme}://127.0.0.1:{port}", "ls", "/"],
                capture_output=True,
                text=True,
                timeout=SECONDS,
                check=False,
            )
            assert done.stdout == "zookeeper\n", done.stderr
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", found[closed]), SECONDS)
        finally:
            node.terminate()
        assert node.wait(SECONDS) == 0


def test_a_data_directory_of_another_node(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        in_use, in_use_text = run("--data-dir", str(node.data_dir), *ports())
        assert node.stop() == 0
        other, other_text = run("--id", "2", "--data-dir", str(node.data_dir), *ports())
        identity = node.data_dir / "identity"
        identity.write_text("fastzk 9" + identity.read_text()[len("fastzk 9") :])
        version, version_text = run("--data-dir", str(node.data_dir), *ports())
    assert_one_line(in_use, in_use_text, str(node.data_dir))
    assert_one_line(other, other_text, str(node.data_dir), "1", "2")
    assert_one_line(version, version_text, str(node.data_dir), "9")


def test_a_damaged_log_is_named_and_kept(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        assert node.stop() == 0
        segment = min((node.data_dir / "log").iterdir())
        whole = segment.read_bytes()
        damaged = bytearray(whole)
        damaged[150] ^= 1  # in the first block, which a seal behind it proves
        segment.write_bytes(damaged)
        status, text = run("--data-dir", str(node.data_dir), *ports())
        assert status == 2, text
        assert segment.name in text
        assert "offset" in text
        assert segment.read_bytes() == bytes(damaged), "a damaged log is evidence; it stays as it is"
        segment.write_bytes(whole)
        ensemble.restart(node)


def removed(directory: Path) -> bool:
    with contextlib.suppress(OSError):
        shutil.rmtree(directory)
    return not directory.exists()


def test_a_data_directory_removed_under_a_node_ends_it(disk: Path) -> None:
    """It once went on acknowledging, into a file that no directory held."""
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        wait_for(lambda: removed(node.data_dir), 10.0, "the directory to be gone, though the node writes into it")
        # Within a second it looks, and says the same when it wants to write a file before that.
        assert node.wait_end() == 2
        assert "was removed while the node was running" in node.log_tail()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_an_orderly_end(disk: Path, number: signal.Signals) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        pids = node.pids()
        assert len(pids) >= 3, "a supervisor, an engine, a worker"
        assert node.process is not None
        node.process.send_signal(number)
        assert node.wait_end() == 0
        assert not [pid for pid in pids if Path(f"/proc/{pid}").exists()]
        ensemble.restart(node)


@pytest.mark.parametrize("children", [1, 2])
@pytest.mark.parametrize("is_for_all", [False, True], ids=["the node", "all its processes"])
def test_an_end_while_it_starts(disk: Path, children: int, is_for_all: bool) -> None:
    """As soon as the engine is there, or a worker: neither has a handler yet."""
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        with Client(node.native_host) as client:
            for number in range(20):
                client.create(f"/{number}", bytes(1_000_000))
        assert node.process is not None
        command = node.process.args
        assert node.stop() == 0
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, start_new_session=True) as process:
            forked = Path(f"/proc/{process.pid}/task/{process.pid}/children")
            while len(forked.read_text().split()) < children:
                assert process.poll() is None
            (os.killpg if is_for_all else os.kill)(process.pid, signal.SIGTERM)
            log = process.communicate(timeout=SECONDS)[1]
        assert (process.returncode, "does not" in log, "ERROR" in log) == (0, False, False), log
        assert log.count("node 1 ends ") == 1, log
        ensemble.restart(node)
        with Client(node.native_host) as client:
            assert len(client.get_children("/")) == 21


def test_ctrl_c_before_anything_is_begun_ends_it_without_a_word(tmp_path: Path) -> None:
    """While its modules are imported: the first compiled one is there, and most are still to come."""
    command = [*node_command(), "--zk", "none", "--native", f"127.0.0.1:{free_ports(1)[0]}", "--data-dir", str(tmp_path / "data")]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        while "/fastzk/_shared" not in Path(f"/proc/{process.pid}/maps").read_text():
            assert process.poll() is None
        process.send_signal(signal.SIGINT)
        log = process.communicate(timeout=SECONDS)[1]
    assert process.returncode in (-signal.SIGINT, 0)
    assert "Traceback" not in log


def test_a_killed_worker_is_replaced_and_the_node_goes_on(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        engine, workers = node.engine_pid(), node.worker_pids()
        for _ in range(3):
            node.kill_worker()
            workers = wait_for(partial(other_workers, node, workers), SECONDS, "another worker")
            wait_for(lambda: node.mode() == "standalone", SECONDS, "an answer from the new worker")
        assert node.engine_pid() == engine


def test_a_killed_engine_ends_the_node(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        node.kill_engine()
        assert node.wait_end() == 1
        assert "the engine was ended by SIGKILL" in node.log_tail()
        ensemble.restart(node)


def test_a_killed_supervisor_takes_the_node_with_it(disk: Path) -> None:
    with Ensemble(1, disk) as ensemble:
        node = ensemble.node(1)
        assert node.process is not None
        os.kill(node.process.pid, signal.SIGKILL)
        assert node.wait_end() == -signal.SIGKILL
        ensemble.restart(node)


def test_a_stopped_leader_is_replaced_and_follows_when_it_wakes(ensemble: Ensemble) -> None:
    """A paused process must not be believed when it wakes: no split brain, no stale node, equal digests."""
    leader = ensemble.leader()
    pids = leader.pids()
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        others = [node for node in ensemble.nodes if node is not leader]
        wait_for(lambda: any(node.mode() == "leader" for node in others), SECONDS, "a new leader")
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
    wait_for(lambda: leader.mode() == "follower", SECONDS, "the old leader to follow")
    epochs = {monitored(node.zk)["zk_applied_zxid"] for node in ensemble.nodes}
    assert len(epochs) == 1 or ensemble.digest()
    assert [process_name(pid) for pid in pids] == [process_name(pid) for pid in leader.pids()], "no process was replaced"


def test_every_process_may_have_as_many_descriptors_as_the_system_allows(disk: Path) -> None:
    """A shell's soft limit is small, and a log that gets no descriptor ends its node."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(256, hard), hard))
    try:
        nodes = Ensemble(1, disk)
        nodes.__enter__()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    try:
        pids = nodes.node(1).pids()
        assert len(pids) >= 3
        assert {resource.prlimit(pid, resource.RLIMIT_NOFILE) for pid in pids} == {(hard, hard)}
    finally:
        nodes.__exit__(None, None, None)


# ---- make run


def start_three(home: Path, port: int) -> subprocess.Popen[str]:
    command = [sys.executable, "tools/run.py", str(home), str(port)]
    return subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def nodes_of(runner: subprocess.Popen[str]) -> list[int]:
    """The nodes that it has started, once all three are there."""
    children = Path(f"/proc/{runner.pid}/task/{runner.pid}/children")
    wait_for(lambda: len(children.read_text().split()) == 3, SECONDS, "three nodes")
    return [int(pid) for pid in children.read_text().split()]


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGKILL])
def test_make_run_is_alone_in_its_place_and_leaves_no_node_behind(disk: Path, number: signal.Signals) -> None:
    home, (port,) = disk / f"run-{os.getpid()}", free_ports(1)
    try:
        with start_three(home, port) as first:
            nodes = nodes_of(first)
            with start_three(home, port) as second:
                assert (
                    second.communicate(timeout=SECONDS)[0] == f"make run: process {first.pid} runs an ensemble in {home}/ already\n"
                )
                assert second.returncode == 1
            first.send_signal(number)
            assert first.wait(SECONDS) == (0 if number == signal.SIGHUP else -number)
            wait_for(lambda: not any(processes_of(node) for node in nodes), SECONDS, "the nodes to be gone")
    finally:
        shutil.rmtree(home)


def test_make_run_names_a_port_in_use(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with start_three(tmp_path, port) as runner:
            assert f"127.0.0.1:{port}: address already in use" in runner.communicate(timeout=SECONDS)[0]
            assert runner.returncode == 1


# What a name server would say, and the rest of the command as it is.
NAMED = """
import socket, sys
import fastzk.node.main as command
from fastzk.node.process.supervisor import Supervisor

def resolver(host, port):
    if host != "zk.example":
        raise socket.gaierror(-2, "Name or service not known")
    return [(socket.AF_INET, (each, port)) for each in ("127.0.0.2", "127.0.0.3")]

command.Supervisor = lambda config: Supervisor(config, resolver)
sys.exit(command.main())
"""


@contextlib.contextmanager
def named_node(directory: Path, host: str) -> Iterator[tuple[subprocess.Popen[str], list[int]]]:
    """A node whose ports are all said by this name."""
    found = free_ports(3)
    places = [f"{host}:{port}" for port in found]
    options = [
        "--insecure-listen",
        "--zk",
        places[0],
        "--native",
        places[1],
        "--peers",
        f"1={places[2]}",
        "--data-dir",
        str(directory),
    ]
    command = [sys.executable, "-c", NAMED, *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as node:
        try:
            yield node, found
        finally:
            node.kill()


def test_a_node_serves_at_all_addresses_of_its_name(tmp_path: Path) -> None:
    with named_node(tmp_path / "1", "zk.example") as (node, (zk, native, ensemble)):
        assert node.stdout is not None
        line = node.stdout.readline()
        for port in (zk, native):
            assert f"on zk.example:{port} (127.0.0.2 and 127.0.0.3)" in line
        for host in ("127.0.0.2", "127.0.0.3"):
            assert four_letter_word((host, zk), "ruok") == "imok"
            assert spoken_at(Address(host, ensemble)) == ENSEMBLE
            with Client((host, native)) as client:
                assert client.exists("/")
        node.terminate()
        assert node.wait(SECONDS) == 0


def test_a_node_waits_for_its_name_and_ends_when_it_is_told_to(tmp_path: Path) -> None:
    with named_node(tmp_path / "1", "zk-0.zk") as (node, _):
        assert node.stderr is not None
        assert "nobody knows this name, so the node waits until somebody does" in node.stderr.readline()
        node.terminate()
        assert node.wait(SECONDS) == 0
        assert node.stderr.read() == ""
