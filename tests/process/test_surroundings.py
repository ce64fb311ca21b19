"""Goal: a node goes on where it is started: with fewer cores than at first, among directories that are removed or renamed, on a
file system without sockets; and it ends in order with its terminal.

Method: real nodes.  The supervisor's set of cores is made smaller, and a worker killed; DATA/run leads to a directory of /proc,
where nothing can be made."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from urllib.request import urlopen

import pytest
import zmq

import fastzk
from fastzk.testing.ensemble import Ensemble, four_letter_word, free_ports, wait_for
from support.certificates import Authority

pytestmark = pytest.mark.process

SECONDS = 20.0


def test_an_engine_that_shares_cores_keeps_to_one_when_it_serves(tmp_path: Path) -> None:
    cores = sorted(os.sched_getaffinity(0))[:2]
    with Ensemble(1, tmp_path, ["--cpus", ",".join(map(str, cores)), "--workers", "2"]) as ensemble:
        engine = ensemble.node(1).engine_pid()
        wait_for(lambda: os.sched_getaffinity(engine) == {cores[0]}, 20.0, "the engine to keep to its core")


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="it takes two cores to share")
def test_processes_that_share_cores_preempt_nobody_while_many_write(tmp_path: Path) -> None:
    """Other tests may keep the cores busy: the node has a /proc/stat of its own, by which they idle all the time."""
    (times := tmp_path / "stat").touch()
    prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/stat && exec "$@"', str(times)]
    if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this user cannot mount a file")
    cores = sorted(os.sched_getaffinity(0))[:2]
    ensemble = Ensemble(1, tmp_path, ["--cpus", ",".join(map(str, cores)), "--workers", "2"])
    (node,) = ensemble.nodes
    node.prefix = prefix

    def policies() -> set[int]:
        with times.open("r+") as file:
            file.writelines(f"cpu{core} 0 0 0 {round(100 * time.monotonic())} 0\n" for core in cores)
        return {os.sched_getscheduler(pid) for pid in (node.engine_pid(), *node.worker_pids())}

    with ensemble:
        assert policies() == {os.SCHED_OTHER}
        bench = Path(sys.executable).with_name("fastzk-bench")
        with subprocess.Popen([bench, node.zk_host, "--op", "set", "--duration-s", "60"]) as load:
            try:
                wait_for(lambda: policies() == {os.SCHED_BATCH}, SECONDS, "engine and workers to let others finish")
            finally:
                load.kill()
        wait_for(lambda: policies() == {os.SCHED_OTHER}, SECONDS, "all to preempt again")


def test_the_directory_that_it_was_started_in_may_be_removed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As that of a release is, when a later one has come."""
    (release := tmp_path / "release").mkdir()
    monkeypatch.chdir(release)
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble:
        node = ensemble.node(1)
        workers = node.worker_pids()
        assert "libzmq" not in Path(f"/proc/{workers[0]}/maps").read_text()
        assert {f"user.dir={release}", f"zmq.version={zmq.zmq_version()}"} < set(four_letter_word(node.zk, "envi").splitlines())
        release.rmdir()
        assert four_letter_word(node.zk, "ruok") == "imok"
        assert "user.dir=<NA>" in four_letter_word(node.zk, "envi").splitlines()
        assert node.worker_pids() == workers
        assert node.stop() == 0
        ensemble.restart(node)


def test_what_is_above_a_relative_data_directory_may_be_renamed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (above := tmp_path / "above").mkdir()
    monkeypatch.chdir(above)
    admin = f"127.0.0.1:{free_ports(1)[0]}"
    with Ensemble(1, tmp_path, ["--workers", "1", "--data-dir", "data", "--admin", admin, "--4lw-whitelist", "*"]) as ensemble:
        urlopen(f"http://{admin}/health/live", timeout=SECONDS).close()
        above.rename(tmp_path / "other")
        with urlopen(f"http://{admin}/metrics", timeout=SECONDS) as answer:
            assert b"fastzk_disk_free_bytes" in answer.read()
        assert "datadir_size: 0" not in four_letter_word(ensemble.node(1).zk, "dirs")


def test_sockets_that_are_cleaned_away_are_made_anew(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble:
        node = ensemble.node(1)
        run = node.data_dir / "run"
        shutil.rmtree(run)
        (run / "lost+found").mkdir(parents=True)
        wait_for(lambda: (run / "ask-worker1").exists() and node.mode(), SECONDS, "it to serve again")
        assert "the sockets were removed" in node.log_tail()


@pytest.mark.parametrize("prefix", [[], ["nohup"]], ids=["plain", "nohup"])
def test_a_terminal_that_is_closed_ends_it_in_order_but_under_nohup(tmp_path: Path, prefix: list[str]) -> None:
    ensemble = Ensemble(1, tmp_path, ["--workers", "1"])
    node = ensemble.node(1)
    node.prefix = prefix
    with ensemble:
        pids = node.pids()
        os.killpg(pids[0], signal.SIGHUP)
        if prefix:
            assert (node.mode(), node.pids()) == ("standalone", pids)
            ignored = Path(f"/proc/{pids[0]}/status").read_text().partition("SigIgn:")[2].split()[0]
            assert int(ignored, 16) >> (signal.SIGHUP - 1) & 1
        else:
            assert node.wait_end() == 0
            assert "node 1 ends at zxid" in node.log_tail()


def test_cores_that_are_taken_away_are_left(tmp_path: Path) -> None:
    allowed = sorted(os.sched_getaffinity(0))
    cores = allowed[:2]
    with Ensemble(1, tmp_path, ["--cpus", ",".join(map(str, cores)), "--workers", "1"]) as ensemble:
        node = ensemble.node(1)
        os.sched_setaffinity(node.pids()[0], cores[-1:])
        node.kill_worker()

        def have_followed() -> bool:
            pids = [node.engine_pid(), *node.worker_pids()]
            return len(pids) == 2 and all(os.sched_getaffinity(pid) == set(cores[-1:]) for pid in pids)

        wait_for(have_followed, SECONDS, "engine and worker on the core that is left")
        ensemble.wait_all_serving()


def test_a_new_worker_is_of_the_running_version_though_another_was_installed(tmp_path: Path) -> None:
    """The package is found by a link, which then leads nowhere."""
    (link := tmp_path / "fastzk").symlink_to(Path(fastzk.__file__).parent)
    authority = Authority(tmp_path)
    server = authority.issue("server", "/CN=localhost")
    options = ["--workers", "1", "--audit-log", tmp_path / "audit", "--zk-tls", f"127.0.0.1:{free_ports(1)[0]}"]
    options += ["--tls-cert", server.certificate, "--tls-key", server.key, "--tls-ca", authority.own.certificate]
    ensemble = Ensemble(1, tmp_path, list(map(str, options)))
    (node,) = ensemble.nodes
    node.environment["PYTHONPATH"] = str(tmp_path)
    with ensemble:
        link.unlink()
        node.kill_worker()
        wait_for(lambda: "worker 2 serves clients" in node.log_tail(), SECONDS, "another worker")
        with fastzk.Client(node.native_host) as client:
            assert client.create("/made") == "/made"
        wait_for(lambda: "znode=/made" in (tmp_path / "audit").read_text(), SECONDS, "its line in the audit log")


def test_a_file_system_without_sockets_will_do(tmp_path: Path) -> None:
    """The workers ask each other and the engine over them: `cons` needs all."""
    with Ensemble(1, tmp_path, ["--workers", "2", "--4lw-whitelist", "*"]) as ensemble:
        node = ensemble.node(1)
        assert node.stop() == 0
        run = next(tmp_path.rglob("run"))
        for left in run.iterdir():
            left.unlink()
        run.rmdir()
        run.symlink_to("/proc/tty/ldisc")
        temporary = tmp_path / "temporary"
        temporary.mkdir()
        node.environment["TMPDIR"] = str(temporary)
        node.start()
        ensemble.wait_serving([node])
        assert "127.0.0.1" in four_letter_word(node.zk, "cons")
        assert len(list(temporary.glob("fastzk-*/ask-engine"))) == 1
        assert node.stop() == 0
        assert not list(temporary.iterdir())
