"""Goal: a ZooKeeper ensemble under load is followed to the bit, and moves to fastzk without losing an acknowledged write or a
session; each step can be gone back from.

Method: three servers of ZooKeeper 3.9 behind a proxy, clients of kazoo that write, one that holds a lock, and `fastzk take-over`
at a terminal, whose instructions are followed as they come."""

import contextlib
import itertools
import json
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from harness import Figures
from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError
from moving import DONE, Successors, begun, take_over

from fastzk.addresses import parse_hosts
from fastzk.testing.ensemble import wait_for
from fastzk.zookeeper.differences import differences
from fastzk.zookeeper.following import Follower
from support.clients import kazoo_client
from support.command import PROGRAM, environment, fastzk
from support.door import Door
from support.terminal import ended, left
from support.zookeeper_ensemble import ZooKeeperEnsemble

pytestmark = [pytest.mark.process, pytest.mark.long, pytest.mark.timeout(300)]

SESSION_S = 20.0
WAIT_S = 60.0


@pytest.fixture
def zookeeper(java_jars: Callable[[str], str], disk: Path) -> Iterator[ZooKeeperEnsemble]:
    with ZooKeeperEnsemble(java_jars("zookeeper-3.10"), disk) as servers:
        yield servers


@contextlib.contextmanager
def load(hosts: str) -> Iterator[list[str]]:
    """Writes of many kinds, one after the other; gives the paths of what was acknowledged to stay."""
    kept: list[str] = []
    is_over = threading.Event()

    def write(client: KazooClient) -> None:
        for number in itertools.count():
            if is_over.is_set():
                return
            # A connection was lost: it may be done or not.
            with contextlib.suppress(KazooException, KazooTimeoutError):
                kept.append(client.create(f"/load/{number:06}", b"x" * (number % 300), makepath=True))
                together = client.transaction()
                together.create("/load/passing", b"", ephemeral=True)
                together.set_data(kept[-1], b"changed")
                together.delete("/load/passing" if number % 3 else "/load/missing")  # then nothing of it is done
                together.commit()
                if number % 50 == 0:
                    with kazoo_client(hosts, SESSION_S) as other:
                        other.create("/load/theirs", ephemeral=True)

    with kazoo_client(hosts, SESSION_S) as client:
        thread = threading.Thread(target=write, args=[client])
        thread.start()
        try:
            yield kept
        finally:
            is_over.set()
            client.stop()  # what it waits for may never come
            thread.join()


def wait_written(kept: list[str], count: int) -> None:
    """Until so much more was acknowledged."""
    wanted = len(kept) + count
    wait_for(lambda: len(kept) > wanted, WAIT_S, "more writes")


class Holder:
    """Has a lock for as long as its session lives, and hears what becomes of that."""

    def __init__(self, client: KazooClient) -> None:
        self.client = client
        self.session = client.client_id
        self.states: list[str] = []
        client.create("/lock", b"mine", ephemeral=True)
        client.add_listener(self.states.append)

    def check(self) -> None:
        """It still has both."""
        wait_for(lambda: self.client.connected, WAIT_S, "the client to be back")
        assert self.client.client_id == self.session
        assert KazooState.LOST not in self.states
        data, stat = self.client.retry(self.client.get, "/lock")
        assert (data, stat.owner_session_id) == (b"mine", self.session[0])


def test_an_ensemble_moves_under_load_and_each_step_can_be_gone_back_from(
    zookeeper: ZooKeeperEnsemble, disk: Path, tmp_path: Path, figures: Figures
) -> None:
    servers = list(zookeeper.clients.values())
    with Door(servers) as door, kazoo_client(door.host, SESSION_S) as client, load(door.host) as kept:
        holder = Holder(client)
        wait_written(kept, 100)

        terminal = begun(zookeeper, tmp_path)
        assert "nothing was taken over.  To go back: let them in again" in left(terminal)

        terminal = begun(zookeeper, tmp_path)
        door.shut()
        terminal.sendline()
        terminal.expect("Nobody writes any more")
        terminal.expect(DONE)
        assert "To go back: start ZooKeeper's servers, and let the clients in" in left(terminal)
        door.open(servers)
        holder.check()
        wait_written(kept, 100)

        terminal = begun(zookeeper, tmp_path)
        zookeeper.kill(zookeeper.leader())
        zookeeper.leader()
        figures.begin()
        found = take_over(terminal, zookeeper, door)
        figures.done("the tree is written")
        assert found["sessions"] == 2
        with Successors(tmp_path / "moved", disk) as nodes:
            door.open([node.zk for node in nodes.nodes])
            holder.check()
            figures.done("clients are back")
            wait_written(kept, 100)
            client.sync("/")
            assert set(kept) <= {f"/load/{name}" for name in client.get_children("/load")}
            assert client.exists("/load/passing") is None


def test_writes_that_are_in_the_servers_logs_alone_are_not_lost(zookeeper: ZooKeeperEnsemble, disk: Path, tmp_path: Path) -> None:
    """Nobody is kept out: all servers are killed while clients write."""
    with Door(list(zookeeper.clients.values())) as door, load(door.host) as kept:
        wait_written(kept, 100)
        terminal = begun(zookeeper, tmp_path)
        for number in zookeeper.running:
            zookeeper.kill(number)
        door.shut()
        acknowledged = list(kept)
        terminal.sendline()
        terminal.expect(DONE)
        terminal.sendline()
        terminal.expect("Where a stopped server has its log")
        terminal.sendline(str(tmp_path))
        terminal.expect("holds no data of ZooKeeper.*Where a stopped server has its log")

        def reach(number: int) -> tuple[int, int]:
            said = json.loads(fastzk(tmp_path, "-o", "json", "import-zookeeper", "--check", str(zookeeper.data(number))).stdout)
            return said["epoch"], said["zxid"]

        terminal.sendline(str(zookeeper.data(max(zookeeper.numbers, key=reach))))
        if terminal.expect(["writes more", "adds nothing"]):
            terminal.sendline()
        ended(terminal, 0)
        with Successors(tmp_path / "moved", disk) as nodes, kazoo_client(nodes.zk_hosts, SESSION_S) as client:
            assert set(acknowledged) <= {f"/load/{name}" for name in client.get_children("/load")}


def test_a_client_that_was_not_kept_out_has_it_ask_until_a_log_has_more(
    zookeeper: ZooKeeperEnsemble, disk: Path, tmp_path: Path
) -> None:
    """One write that it hears of, when all was quiet; and one in a later epoch, while it is suspended."""
    with kazoo_client(zookeeper.hosts, SESSION_S) as client:
        terminal = begun(zookeeper, tmp_path)
        terminal.sendline()
        terminal.expect("Nobody writes any more")
        terminal.expect(DONE)
        client.create("/heard")
        fastzk(tmp_path, "compare", "--once", zookeeper.members)  # by then the other guest has it, too
        terminal.kill(signal.SIGSTOP)
        former = zookeeper.leader()
        zookeeper.kill(former)
        ahead = zookeeper.leader()
        client.retry(client.ensure_path, "/unheard")
        for number in zookeeper.running:
            zookeeper.kill(number)
    terminal.kill(signal.SIGCONT)
    terminal.sendline()
    terminal.expect("was suspended.*Writes came after all.*Where a stopped server has its log")
    terminal.sendline(str(zookeeper.data(former)))
    terminal.expect("adds nothing.*Where a stopped server has its log")
    terminal.sendline(str(zookeeper.data(ahead)))
    assert "writes more" in ended(terminal, 0)
    with Successors(tmp_path / "moved", disk) as nodes, kazoo_client(nodes.zk_hosts, SESSION_S) as client:
        assert {"heard", "unheard"} <= set(client.get_children("/"))


def test_the_tree_stays_the_ensemble_s_through_load_and_changes_of_leader(zookeeper: ZooKeeperEnsemble) -> None:
    with load(zookeeper.hosts) as kept, Follower(parse_hosts(zookeeper.members, 2888)[0]) as follower:
        for _ in range(3):
            wait_for(lambda: follower.is_level, WAIT_S, "the follower to be level")
            wait_written(kept, 200)
            leader = zookeeper.leader()
            zookeeper.kill(leader)
            wait_for(lambda: follower.leader is None, WAIT_S, "the follower to hear it")
            zookeeper.start(leader)
            zookeeper.wait_serving()
        wait_for(lambda: follower.is_level, WAIT_S, "the follower to be level")
        follower.wait(0)
        assert follower.differs_at == 0
        assert follower.compared_count > 600


@pytest.mark.parametrize("version", ["3.4", "3.5", "3.6", "3.8", "3.9"])
def test_older_servers_are_followed_too(java_jars: Callable[[str], str], disk: Path, version: str) -> None:
    """Before 3.6 writes bring no digest: what was followed is compared with what comes at once."""
    with ZooKeeperEnsemble(java_jars(f"zookeeper-{version}"), disk) as zookeeper:
        addresses = parse_hosts(zookeeper.members, 2888)[0]
        with Follower(addresses) as follower:
            with load(zookeeper.hosts) as kept:
                wait_written(kept, 100)
                zookeeper.kill(zookeeper.leader())
                wait_written(kept, 100)
            with Follower(addresses) as other:
                wait_for(lambda: min(follower.quiet_count, other.quiet_count) > 1, WAIT_S, "both to be level")
        assert follower.zxid == other.zxid
        assert list(differences(follower.tree.arena, other.tree.arena)) == []
        assert (follower.compared_count > 200) == (version >= "3.6")


def test_who_compares_and_sleeps_is_level_again(zookeeper: ZooKeeperEnsemble, tmp_path: Path) -> None:
    """The leader drops a guest that does not answer."""
    words = [PROGRAM, "-o", "json", "compare", zookeeper.members]
    with (
        load(zookeeper.hosts) as kept,
        subprocess.Popen(words, stdout=subprocess.PIPE, text=True, env=environment(tmp_path)) as process,
    ):
        assert process.stdout is not None
        said = map(json.loads, process.stdout)
        next(each for each in said if each["is_level"])
        process.send_signal(19)
        wait_for(lambda: "GOODBYE" in zookeeper.log(zookeeper.leader()), WAIT_S, "the leader to drop it")
        process.send_signal(18)
        next(each for each in said if not each["is_level"])
        next(each for each in said if each["is_level"])
        wait_written(kept, 100)
        fastzk(tmp_path, "compare", "--once", zookeeper.members)
        process.send_signal(2)
        last = json.loads(process.communicate(timeout=WAIT_S)[0].splitlines()[-1])
        assert process.returncode == 0
        assert last["is_level"]
        assert last["differs_at"] is None
        assert last["compared"] > 300


def test_servers_that_speak_tls_among_themselves_are_followed(java_jars: Callable[[str], str], disk: Path, tmp_path: Path) -> None:
    fastzk(tmp_path, "cert", "ca", "--dir", str(tmp_path))
    fastzk(tmp_path, "cert", "node", "127.0.0.1", "localhost", "--dir", str(tmp_path))
    fastzk(tmp_path, "cert", "client", "guest", "--dir", str(tmp_path))
    fastzk(tmp_path, "cert", "node", "admin", "127.0.0.1", "--dir", str(tmp_path))
    (tmp_path / "server.pem").write_text("".join((tmp_path / f"node.127.0.0.1.{each}").read_text() for each in ("key", "crt")))
    config = f"""sslQuorum=true
ssl.quorum.keyStore.location={tmp_path}/server.pem
ssl.quorum.trustStore.location={tmp_path}/ca.crt
ssl.quorum.trustStore.type=PEM
"""
    with ZooKeeperEnsemble(java_jars("zookeeper-3.10"), disk, config=config) as zookeeper:
        words = ("--connect-timeout", "3", "--tls-ca", f"{tmp_path}/ca.crt")
        me = ("--tls-cert", f"{tmp_path}/node.admin.crt", "--tls-key", f"{tmp_path}/node.admin.key")
        of_no_host = ("--tls-cert", f"{tmp_path}/client.guest.crt", "--tls-key", f"{tmp_path}/client.guest.key")
        said = fastzk(tmp_path, "-o", "json", *words, *me, "compare", "--once", zookeeper.members).stdout.splitlines()[-1]
        assert json.loads(said)["is_level"]
        for shown, why in (((), "has no certificate"), (of_no_host, "refuses this client's certificate")):
            refused = fastzk(tmp_path, *words, *shown, "compare", "--once", zookeeper.members, code=69).stderr
            assert why in refused
        refused = fastzk(tmp_path, "--connect-timeout", "3", "compare", "--once", zookeeper.members, code=69).stderr
        assert "has closed the connection" in refused
