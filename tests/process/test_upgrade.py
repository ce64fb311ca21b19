"""Goal: an ensemble of a former version becomes one of this version, and then one that speaks inside TLS, node by node, and can go
back until the last node is upgraded; clients write all the while, and lose neither session nor write.

Method: as test_day.py, with the former version's own program, whose path FASTZK_FORMER_NODE has: `make upgrade` builds it."""

import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.node.engine.agreed_settings import ASK_MS
from fastzk.node.security.secret_files import SUPER_DIGEST_VARIABLE
from fastzk.recipes import Counter
from fastzk.testing.ensemble import Ensemble, Node, node_command, wait_for
from support.chaos.namespaces import NoNamespaces
from support.command import fastzk
from support.day import TLS, VENV, Day, Writer
from support.growing import SUPER, SUPER_DIGEST, GrowingEnsemble
from support.machines import Machines, own_network
from support.runbook import ADMIN

pytestmark = [pytest.mark.process, pytest.mark.long, pytest.mark.timeout(600)]
FORMER = "FASTZK_FORMER_NODE"
HOSTS = [1, 2, 3]
ADMINISTRATOR = "--tls-ca certs/ca.crt --tls-cert certs/client.admin.crt --tls-key certs/client.admin.key"
CLEAR = "--zk 0.0.0.0:2181 --native 0.0.0.0:2281"


@pytest.fixture
def former() -> Path:
    """The environment that has the former version."""
    if FORMER not in os.environ:
        pytest.skip(f"{FORMER} names no fastzk-node of a former version; `make upgrade` builds one")
    return Path(os.environ[FORMER]).absolute().parents[1]


@pytest.fixture
def day(disk: Path) -> Iterator[Day]:
    try:
        with own_network(), Machines(len(HOSTS), disk) as machines:
            yield Day(machines)
    except NoNamespaces as missing:
        pytest.skip(str(missing))


def test_a_former_node_is_backed_up_while_it_runs(former: Path, disk: Path, tmp_path: Path) -> None:
    ensemble = Ensemble(1, disk)
    node = ensemble.node(1)
    node.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
    with ensemble:
        fastzk(tmp_path, "-s", node.native_host, "create", "/kept", "kept")
        assert fastzk(tmp_path, "backup", str(node.data_dir), str(tmp_path / "before")).stderr == ""
    assert fastzk(tmp_path, "--data-dir", str(tmp_path / "before"), "get", "/kept").stdout == "kept"


def test_from_a_former_version_and_back_and_on_to_tls_while_clients_write(day: Day, former: Path) -> None:
    day.version = former
    day.set_up(HOSTS, listens=f"{CLEAR} --insecure-listen")
    with closing(Writer(day.machines, 2181)) as writer:

        def check() -> None:
            writer.go_on()
            assert (writer.lost(), writer.sessions_lost) == ([], 0)

        def is_ended() -> bool:
            return any("hold from now on" in day.machines.services[host].log_path.read_text() for host in HOSTS)

        for host, version in (
            (1, VENV),
            (2, VENV),
            (1, former),
            (2, former),
            (3, VENV),
            (2, VENV),
            (1, VENV),
            (3, former),
            (3, VENV),
        ):
            day.upgrade(host, version)
            check()

        for clear in ("zk,native,peers", "zk,native"):
            for host in HOSTS:
                day.configure(host, HOSTS, f"{CLEAR} --insecure-listen {clear} {TLS}")
                day.type(host, "systemctl restart fastzk")
                day.type(ADMIN, "fastzk status --wait 60")
                check()
        assert not is_ended()
        (command,) = (command for _, command in day.steps("operating.md", "End an upgrade"))
        day.type(ADMIN, command.replace("fastzk", f"fastzk -s zk1:2182,zk2:2182,zk3:2182 {ADMINISTRATOR}"))
        assert is_ended()
        check()


def mixed(former: Path, disk: Path, former_count: int) -> Ensemble:
    """Three nodes, of which the first are of the former version."""
    ensemble = Ensemble(3, disk)
    for node in ensemble.nodes[:former_count]:
        node.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
    return ensemble


def test_a_node_of_a_former_version_has_nothing_to_complain_of_under_a_new_leader(former: Path, disk: Path) -> None:
    with mixed(former, disk, 1) as ensemble, Client(ensemble.node(3).native_host) as client:
        old = ensemble.node(1)
        old.stop()
        client.create("/led")
        said = len(old.log_path.read_text())
        ensemble.restart(old)
        end_s = time.monotonic() + 2 * ASK_MS / 1000
        while time.monotonic() < end_s:
            client.set("/led", b"by a new node")
        assert old.mode() == "follower"
        assert "dropped a message" not in old.log_path.read_text()[said:]


@pytest.mark.parametrize("former_count", [1, 2])
def test_a_counter_counts_at_nodes_of_both_versions(former: Path, disk: Path, former_count: int) -> None:
    with mixed(former, disk, former_count) as ensemble:
        for total, node in enumerate(ensemble.nodes * 2, 1):
            with Client(node.native_host, follow_members=False) as client:
                assert Counter(client, "/counter").add(1) == total
        assert all(node.is_running for node in ensemble.nodes)


@pytest.mark.parametrize("former_count", [1, 2])
def test_status_names_the_nodes_that_are_still_of_the_former_version(former: Path, disk: Path, former_count: int) -> None:
    with mixed(former, disk, former_count) as ensemble:
        line = "Still of the former version: " + ", ".join(node.zk_host for node in ensemble.nodes[:former_count])
        wait_for(lambda: line in fastzk(disk, "status", ensemble.zk_hosts).stdout.splitlines(), 30, "status to name them")


def test_a_former_leader_tells_clients_of_a_new_node_when_that_has_led_before(former: Path, disk: Path) -> None:
    """Else `fastzk status --wait` waits for it in vain on the way back, and Curator's clients forget it."""
    ensemble = Ensemble(3, disk)
    new, *others = ensemble.nodes  # of those that are level the first is asked to lead
    for node in others:
        node.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
    with ensemble:

        def is_led(*, by_new: bool) -> bool:
            ensemble.wait_all_serving()
            if ((leader := ensemble.leader()) is new) == by_new:
                return True
            leader.stop()
            ensemble.wait_serving([node for node in ensemble.nodes if node is not leader])
            ensemble.restart(leader)
            return False

        def config() -> str:
            return fastzk(disk, "-s", new.native_host, "config").stdout

        wait_for(lambda: is_led(by_new=True), 60, "the new node to lead")
        wait_for(lambda: ";" not in config(), 10, "its own text")
        wait_for(lambda: is_led(by_new=False), 30, "a former one to lead")
        wait_for(lambda: f";{new.zk_host}\n" in config(), 10, "the new node's port")
        assert f"{new.zk_host}  follower" in fastzk(disk, "-s", new.native_host, "status", "--wait", "10").stdout


def test_a_former_version_leaves_a_directory_alone_that_was_just_restored(former: Path, disk: Path, tmp_path: Path) -> None:
    """It would take the directory for damaged, after which no version founds the ensemble with it."""
    with Ensemble(1, disk) as first:
        fastzk(tmp_path, "-s", first.native_hosts, "create", "/kept", "kept")
        fastzk(tmp_path, "backup", str(first.node(1).data_dir), str(tmp_path / "all"))
    ensemble = Ensemble(3, disk)
    for node in ensemble.nodes:
        options = node.command[len(node_command()) :]
        fastzk(tmp_path, "restore", str(tmp_path / "all"), *options)
        ended = subprocess.run([former / "bin" / "fastzk-node", *options], capture_output=True, text=True, timeout=20, check=False)
        assert "holds data of format 3" in ended.stderr
    with ensemble:
        assert fastzk(tmp_path, "-s", ensemble.native_hosts, "get", "/kept").stdout == "kept"


@pytest.mark.parametrize("former_count", [1, 2])
def test_nodes_of_both_versions_found_an_ensemble_and_a_new_one_returns_empty(former: Path, disk: Path, former_count: int) -> None:
    with mixed(former, disk, former_count) as ensemble:
        new = ensemble.node(3)
        with Client(new.native_host) as client:
            client.create("/founded", b"by both")
        ensemble.digest()
        new.kill9()
        shutil.rmtree(new.data_dir)
        ensemble.restart(new)
        with Client(new.native_host) as client:
            assert client.get("/founded")[0] == b"by both"
        ensemble.digest()


def stopped_former(ensemble: GrowingEnsemble, former: Path) -> Node:
    """A node of that version with an empty directory, which is to join once the newest rules hold."""
    wait_for(lambda: "hold from now on" in ensemble.node(1).log_path.read_text(), 20, "the newest rules")
    old = ensemble.add()
    old.kill9()
    shutil.rmtree(old.data_dir, ignore_errors=True)
    old.command = [str(former / "bin" / "fastzk-node"), *old.command[len(node_command()) :]]
    del old.command[(at := old.command.index("--client-address")) : at + 2]
    return old


@pytest.mark.parametrize("role", ["participant", "observer"])
def test_a_former_version_does_not_join_a_single_member_whose_upgrade_is_ended(former: Path, disk: Path, role: str) -> None:
    """As after `recover`.  It would judge writes by its own rules, and have another tree."""
    with GrowingEnsemble(1, disk) as ensemble:
        first, old = ensemble.node(1), stopped_former(ensemble, former)
        old.start()
        wait_for(lambda: "knocks" in first.log_path.read_text(), 20, "it to be heard")
        add = ["-s", first.native_host, "reconfig", "-add", ensemble.spec(old, role)]
        fastzk(disk, *add, code=1, FASTZK_AUTH=f"digest:{SUPER}")
        assert f"must be replaced by this one at node {old.number}" in first.log_path.read_text()
        assert not old.mode()
        fastzk(disk, "-s", first.native_host, "create", "/alone")


def test_an_observer_of_a_former_version_that_is_started_after_it_was_added_stops_serving(former: Path, disk: Path) -> None:
    with GrowingEnsemble(1, disk) as ensemble:
        first, old = ensemble.node(1), stopped_former(ensemble, former)
        fastzk(disk, "-s", first.native_host, "reconfig", "-add", ensemble.spec(old, "observer"), FASTZK_AUTH=f"digest:{SUPER}")
        old.start()
        wait_for(lambda: "dropped a message" in old.log_path.read_text(), 20, "it to refuse the log")
        wait_for(lambda: not old.mode(), 20, "it to stop serving")


@pytest.mark.parametrize(("size", "options"), [(1, []), (3, []), (3, ["--no-reconfig"])])
def test_a_former_leader_is_not_said_to_have_ended_an_upgrade(former: Path, disk: Path, size: int, options: list[str]) -> None:
    ensemble = Ensemble(size, disk, options)
    for node in ensemble.nodes:
        node.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
        node.environment[SUPER_DIGEST_VARIABLE] = SUPER_DIGEST
    with ensemble:
        refused = fastzk(disk, "-s", ensemble.native_hosts, "finalize", code=1, FASTZK_AUTH=f"digest:{SUPER}")
        assert "nothing is changed: the leader is of an older version" in refused.stderr


@pytest.mark.parametrize("size", [1, 3])
def test_a_former_version_does_not_serve_after_all_were_killed_just_as_the_upgrade_ended(
    former: Path, disk: Path, size: int
) -> None:
    """No directory says yet that it is of a newer format.  It would take writes that this version refuses when it is back."""
    ensemble = Ensemble(size, disk)
    for node in ensemble.nodes:
        node.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
        node.environment[SUPER_DIGEST_VARIABLE] = SUPER_DIGEST
    with ensemble:
        olds = [list(node.command) for node in ensemble.nodes]
        for node in ensemble.nodes:
            node.stop()
            node.command = [*node_command(), *node.command[1:]]
            ensemble.restart(node)
        ensemble.wait_all_serving()
        news = [node.command for node in ensemble.nodes]
        identities = [(node.data_dir / "identity").read_bytes() for node in ensemble.nodes]
        fastzk(disk, "-s", ensemble.native_hosts, "finalize", FASTZK_AUTH=f"digest:{SUPER}")
        fastzk(disk, "-s", ensemble.native_hosts, "create", "/kept", "kept")
        ensemble.digest()
        for node, identity, command in zip(ensemble.nodes, identities, olds, strict=True):
            node.kill9()
            (node.data_dir / "identity").write_bytes(identity)
            ended = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
            assert "members have a line 'directory" in ended.stderr
        for node, command in zip(ensemble.nodes, news, strict=True):
            node.command = command
            node.start()
        ensemble.wait_all_serving()
        assert fastzk(disk, "-s", ensemble.native_hosts, "get", "/kept").stdout == "kept"


def test_a_former_version_with_an_empty_directory_is_given_no_snapshot(former: Path, disk: Path) -> None:
    """It would take it for damaged, and fetch it again as fast as it can."""
    options = ["--snapshot-log-mib", "1"]
    with Ensemble(3, disk, options) as ensemble, Client(ensemble.native_hosts) as client:
        wait_for(lambda: "hold from now on" in ensemble.leader().log_path.read_text(), 20, "the newest rules")
        leader, old = ensemble.leader(), ensemble.followers()[0]
        old.kill9()
        shutil.rmtree(old.data_dir)
        client.create("/long")

        def is_log_cut() -> bool:
            client.set("/long", bytes(200_000))
            return not any(path.name.endswith("0" * 15 + "1") for path in (leader.data_dir / "log").glob("log.*"))

        wait_for(is_log_cut, 60, "the log's beginning to go")
        old.command[: len(node_command())] = [str(former / "bin" / "fastzk-node")]
        old.start()
        wait_for(lambda: "does not get what is committed" in old.log_path.read_text(), 30, "it to have tried for some seconds")
        assert "it came damaged" not in old.log_path.read_text()
        assert "a former version must be replaced" in leader.log_path.read_text()


def test_a_former_version_leaves_a_log_alone_whose_files_are_written_over(former: Path, disk: Path) -> None:
    """It would take the segments for damaged, and a whole ensemble that went back would set them all aside."""
    with Ensemble(3, disk, ["--snapshot-log-mib", "1"]) as ensemble, Client(ensemble.native_hosts) as client:
        node = ensemble.node(1)
        client.create("/long")
        wait_for(lambda: (node.data_dir / "identity").read_text().startswith("fastzk 3"), 20, "the newest format")
        for _ in range(10):
            client.set("/long", bytes(200_000))
        ensemble.digest()
        node.stop()
        before = {path: path.read_bytes() for path in (node.data_dir / "log").iterdir()}
        command = [str(former / "bin" / "fastzk-node"), *node.command[len(node_command()) :]]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert ended.returncode != 0
        assert "holds data of format 3" in ended.stderr
        assert before == {path: path.read_bytes() for path in (node.data_dir / "log").iterdir()}
        ensemble.restart(node)
        ensemble.digest()
