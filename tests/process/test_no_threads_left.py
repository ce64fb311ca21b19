"""Goal: nodes that serve go on when something else uses up their limit of processes and threads, as zombies do in a container.

Method: real nodes of a user who has nothing else, under a limit; a neighbour of that user takes more than is left, and ends."""

import contextlib
import os
import signal
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.data import make_digest_acl
from fastzk.storage.huge_pages import PIECE
from fastzk.testing.ensemble import Ensemble, Node, free_ports, wait_for

pytestmark = [pytest.mark.process, pytest.mark.skipif(os.geteuid() != 0, reason="it becomes another user")]

WAIT_S = 20
THREADS_MAX = 100
USER = str(2**30 + os.getpid())  # root has no limit
AS_USER = ["setpriv", "--reuid", USER, "--regid", USER, "--clear-groups"]
AS_USER += ["--inh-caps=+dac_override", "--ambient-caps=+dac_override"]  # wherever Python and the sources are
LIMITED = ["prlimit", f"--nproc={THREADS_MAX}", *AS_USER]
MEGABYTE = bytes(1_000_000)

NEIGHBOUR = f"""
import sys, threading
for _ in range({THREADS_MAX}):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
print("taken", flush=True)
sys.stdin.read()
"""


@contextlib.contextmanager
def no_threads_left() -> Iterator[None]:
    command = [*AS_USER, sys.executable, "-c", NEIGHBOUR]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as neighbour:
        assert neighbour.stdout.readline() == "taken\n"
        yield


def limited(size: int, directory: Path, *options: str) -> Ensemble:
    ensemble = Ensemble(size, directory, ["--workers", "1", *options])
    for node in ensemble.nodes:
        node.prefix = LIMITED
        node.environment = {"PYTHONDONTWRITEBYTECODE": "1"}
    return ensemble


def write_until(client: Client, node: Node, said: str) -> None:
    wait_for(lambda: client.set("/", b"") and said in node.log_tail(), WAIT_S, said)


def test_a_snapshot_is_given_up_and_the_next_is_written(disk: Path) -> None:
    with limited(1, disk, "--snapshot-entries", "20") as ensemble, Client(ensemble.native_hosts) as client:
        node = ensemble.node(1)
        engine = node.engine_pid()
        with no_threads_left():
            write_until(client, node, "was given up: no thread can be started for it; see how many")
        write_until(client, node, " bytes in ")
        assert node.engine_pid() == engine
        version = client.get("/")[1].version
        assert node.stop() == 0
        ensemble.restart(node)
        assert client.get("/")[1].version == version


def test_a_tree_grows_and_a_follower_catches_up_from_the_log_and_leads(disk: Path) -> None:
    with limited(3, disk) as ensemble, Client(ensemble.leader().native_host) as client:
        leader, (behind, other) = ensemble.leader(), ensemble.followers()
        engines = [node.engine_pid() for node in ensemble.nodes]
        with no_threads_left():
            os.kill(behind.engine_pid(), signal.SIGSTOP)
            for number in range(5 * PIECE // len(MEGABYTE)):  # more than a leader keeps in memory
                client.create(f"/{number}", MEGABYTE)
            os.kill(behind.engine_pid(), signal.SIGCONT)
            ensemble.digest()
            assert [node.engine_pid() for node in ensemble.nodes] == engines
            leader.kill9()
            with Client(f"{behind.native_host},{other.native_host}") as later:
                later.create("/later")
                assert later.get("/0")[0] == MEGABYTE


@pytest.mark.parametrize("backups_before", [0, 1])
def test_a_backup_is_refused_and_the_next_is_made(disk: Path, backups_before: int) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    request = urllib.request.Request(f"http://{address}/commands/snapshot", headers={"Authorization": "digest ann:secret"})

    def check_backup() -> None:
        with urllib.request.urlopen(request, timeout=WAIT_S) as answer:
            assert len(answer.read()) == int(answer.headers["snapshot_size"])

    with limited(1, disk, "--admin", address) as ensemble, Client(ensemble.native_hosts) as client:
        client.set_acls("/", [make_digest_acl("ann", "secret", all=True)])
        urllib.request.urlopen(f"http://{address}/commands/ruok", timeout=WAIT_S).close()
        for _ in range(backups_before):
            check_backup()
        with no_threads_left(), pytest.raises(urllib.error.HTTPError) as refusal:
            check_backup()
        with refusal.value as answer:
            assert answer.code == 503
            assert b"no process can be started for a backup" in answer.read()
        check_backup()
