"""Goal: Apache ZooKeeper goes on where fastzk stopped: every znode's data, Stat and ACL as clients saw them, the digest accepted,
sessions, quotas, containers and times to live alive, and zxids above all that were seen.

Method: a node of fastzk gets 100,000 random writes of every kind, and its directory is exported while it runs.  ZooKeeper 3.9 and
3.5 start with nothing else, alone and on three servers, and kazoo reads the whole tree from both."""

import contextlib
import random
import re
import shutil
import struct
import tempfile
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooState
from kazoo.exceptions import QuotaExceededError
from kazoo.security import make_digest_acl

from fastzk import Client
from fastzk.data import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id
from fastzk.errors import FastzkError
from fastzk.testing.ensemble import Ensemble, free_ports, monitored, wait_for
from fastzk.zookeeper.files import find_files
from fastzk.zookeeper.reading import read_files
from support.clients import kazoo_client, native_client
from support.command import fastzk
from support.zookeeper import ZooKeeper
from support.zookeeper_snapshot import shown_by

pytestmark = [pytest.mark.process, pytest.mark.long, pytest.mark.timeout(900)]

WRITES = 100_000
ON_THEIR_WAY = 500
SESSION_S = 600.0  # nothing expires while it is read
USER = "ann:secret"
HOLDER_S = 8.0
CONFIG = "/zookeeper/config"
TTL = "extendedTypesEnabled=true\n"
SEAL_BYTES = 13
DIGEST_BYTES = 20 + SEAL_BYTES + 8 + SEAL_BYTES  # and what stands behind it in a snapshot
HEAP = ("-Xmx128m", "-Dzookeeper.extendedTypesEnabled=false", "-Dznode.container.checkIntervalMs=600000")


class Writer:
    """Random writes of one client, many at a time."""

    def __init__(self, client: Client, chance: random.Random) -> None:
        self.client, self.chance = client, chance
        ann = make_digest_acl(*USER.split(":"), all=True)
        guarded = ACL(ann.perms, Id(ann.id.scheme, ann.id.id))
        self.acls = [OPEN_ACL_UNSAFE, [guarded], [*READ_ACL_UNSAFE, guarded], [*OPEN_ACL_UNSAFE, guarded]]
        self.done = 0

    def path(self) -> str:
        depth = self.chance.choice((1, 2, 2, 3, 3, 3, 3, 4))
        return "".join(f"/{self.chance.choice('abcdefgö')}" for _ in range(depth))

    def data(self) -> bytes | None:
        return self.chance.choice((None, b"", self.chance.randbytes(self.chance.randrange(200))))

    def write(self) -> Any:
        kind, path, data = self.chance.random(), self.path(), self.data()
        if kind < 0.4:
            sort = self.chance.choice(({}, {}, {}, {"ephemeral": True}, {"container": True}, {"ttl": 3600.0}))
            if kind < 0.01:
                sort = {"sequence": True}
            return self.client.create_async(path, data, self.chance.choice([None, None, *self.acls]), **sort)
        if kind < 0.7:
            return self.client.set_async(path, data)
        if kind < 0.9:
            return self.client.delete_async(path)
        if kind < 0.95:
            return self.client.set_acls_async(path, self.chance.choice(self.acls))
        together = self.client.transaction()
        for _ in range(3):
            together.create(self.path(), data)
            together.set_data(path, data)
        return together.commit_async()

    def run(self, count: int) -> None:
        """Writes so much, and what is refused besides."""
        while self.done < count:
            for result in [self.write() for _ in range(ON_THEIR_WAY)]:
                with contextlib.suppress(FastzkError):
                    result.get()
                    self.done += 1


Tree = Mapping[str, tuple[Any, Any, Any]]


def tree_of(hosts: str) -> Tree:
    """Every znode's data, Stat and ACL, by kazoo."""
    with kazoo_client(hosts, 40.0) as client:
        client.add_auth("digest", USER)
        found: dict[str, tuple[Any, Any, Any]] = {}
        level = ["/"]
        while level:
            asked = [(path, client.get_async(path), client.get_acls_async(path), client.get_children_async(path)) for path in level]
            level = []
            for path, data, acls, children in asked:
                found[path] = (*data.get(), tuple(acls.get()[0]))
                level += [f"{path.rstrip('/')}/{name}" for name in children.get()]
        return found


@dataclass
class Exported:
    """What was there before, and the directory that was made of it."""

    tree: Tree
    directory: Path
    last_zxid: int


@pytest.fixture(scope="module")
def exported(disk: Path, tmp_path_factory: pytest.TempPathFactory) -> Exported:
    """100,000 random writes, and the node's export while it runs."""
    home = tmp_path_factory.mktemp("way-back")
    with Ensemble(1, disk, ["--max-session-timeout", "600000"]) as nodes, contextlib.ExitStack() as clients:
        writers = []
        for seed in range(3):
            client = Client(nodes.native_hosts, timeout=SESSION_S, auth_data=[("digest", USER)])
            client.start()
            writers.append(Writer(client, random.Random(seed)))
            clients.callback(client.close)
            clients.callback(client.stop)
        first = writers[0].client
        first.create("/a")
        fastzk(home, "-s", nodes.native_hosts, "setquota", "-n", "1000000", "-b", "100000000", "/a")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda writer: writer.run(WRITES // len(writers)), writers))
        writers.pop().client.stop()  # its ephemerals go
        first.create("/last")
        before, after = None, tree_of(nodes.zk_hosts)
        while before != after:  # an empty container may go meanwhile
            before = after
            shutil.rmtree(home / "exported", ignore_errors=True)
            done = fastzk(home, "export-zookeeper", str(nodes.node(1).data_dir), str(home / "exported"))
            after = tree_of(nodes.zk_hosts)
        last_zxid = int(re.search(r"zxid (0x\w+)", done.stdout)[1], 16)  # type: ignore[index]
        return Exported(after, home / "exported", last_zxid)


@contextlib.contextmanager
def servers(
    jars: str, directory: Path, size: int, disk: Path, options: Sequence[str] = (), config: str = ""
) -> Iterator[list[ZooKeeper]]:
    """So many servers, each of which begins with a copy of the directory."""
    home = Path(tempfile.mkdtemp(prefix="servers-", dir=disk)).resolve()
    ports = iter(free_ports(2 * size))
    members = "".join(f"server.{number}=127.0.0.1:{next(ports)}:{next(ports)}\n" for number in range(1, size + 1))
    started = []
    for number in range(1, size + 1):
        shutil.copytree(directory, home / str(number))
        (home / str(number) / "myid").write_text(f"{number}\n")
        lines = f"dataDir={home / str(number)}\ninitLimit=10\nsyncLimit=5\n{config}{members if size > 1 else ''}"
        started.append(ZooKeeper(jars, disk, [*HEAP, *options], lines))
    with contextlib.ExitStack() as running:
        running.callback(shutil.rmtree, home)
        with ThreadPoolExecutor() as pool:  # each waits for the others
            starting = [pool.submit(running.enter_context, server) for server in started]
        for each in starting:
            each.result()
        yield started


def directory_of(server: ZooKeeper) -> Path:
    """Where its data are."""
    return Path(re.findall(r"dataDir=(.*)", (server.home / "zoo.cfg").read_text())[-1])


def unchanged(tree: Tree) -> Tree:
    """Without what servers write themselves, and what is written below."""
    return {path: znode for path, znode in tree.items() if path not in ("/last", CONFIG)}


@pytest.mark.parametrize(("version", "size"), [("3.10", 1), ("3.10", 3), ("3.9", 1), ("3.5", 1)])
def test_all_is_there_again(exported: Exported, java_jars: Callable[[str], str], disk: Path, version: str, size: int) -> None:
    with servers(java_jars(f"zookeeper-{version}"), exported.directory, size, disk, config=TTL) as running:
        one = running[-1]
        assert unchanged(tree_of(one.zk_host)) == unchanged(exported.tree)
        with kazoo_client(one.zk_host, 40.0) as client:
            assert client.set("/last", b"").mzxid > exported.last_zxid
        assert mismatches(one) == 0
        back = shown_by(read_files(find_files(str(directory_of(one))), lambda *_: None).arena)
        assert unchanged(back) == unchanged(exported.tree), "there and back"


def mismatches(server: ZooKeeper) -> int:
    """Of digests, as the server counts them; 3.5 knows none."""
    return int(monitored(server.address).get("zk_digest_mismatches_count", "0"))


def test_life_goes_on(java_jars: Callable[[str], str], disk: Path, tmp_path: Path) -> None:
    """A session's client that cannot come back loses its lock when the session's time is over, and not before."""
    jars, home = java_jars("zookeeper-3.10"), tmp_path / "exported"
    with Ensemble(1, disk) as nodes, native_client(nodes.native_hosts, HOLDER_S) as client:
        client.create("/lock", b"held", ephemeral=True)
        client.create("/box/thing", makepath=True)
        client.create("/full-box", container=True)
        client.create("/full-box/thing")
        client.create("/brief", ttl=10.0)
        fastzk(tmp_path, "-s", nodes.native_hosts, "setquota", "-N", "3", "/box")
        nodes.node(1).stop()
        said = fastzk(tmp_path, "export-zookeeper", str(nodes.node(1).data_dir), str(home)).stderr
    assert "1 sessions began with fastzk" in said
    assert "extendedTypesEnabled=true" in said
    options = ("-Dznode.container.checkIntervalMs=500", "-Dzookeeper.enforceQuota=true")
    with servers(jars, home, 1, disk, options, TTL) as (server,), kazoo_client(server.zk_host, 40.0) as client:
        assert client.exists("/lock"), "somebody may still believe that he has it"
        client.delete("/full-box/thing")
        client.create("/box/another")
        with pytest.raises(QuotaExceededError):
            client.create("/box/one-too-many")
        for path in ("/brief", "/full-box", "/lock"):
            wait_for(lambda path=path: client.exists(path) is None, 3 * HOLDER_S, f"{path} to go")
        assert client.exists("/box/thing")
    with servers(jars, home, 1, disk) as (server,), kazoo_client(server.zk_host, 40.0) as client:
        assert client.exists("/brief") is None, "which is what the command has warned of"
        assert client.exists("/box/thing")
        assert mismatches(server) == 0


def test_a_client_goes_there_and_back_with_its_session(java_jars: Callable[[str], str], disk: Path, tmp_path: Path) -> None:
    """From ZooKeeper to fastzk and back to ZooKeeper, each at an address of its own."""
    jars, states = java_jars("zookeeper-3.10"), []
    first, last = (ZooKeeper(jars, disk, HEAP, f"dataDir={tmp_path / name}\n") for name in ("first", "last"))
    nodes = Ensemble(1, disk)
    node = nodes.node(1)
    with contextlib.ExitStack() as clients:
        with first:
            client = clients.enter_context(kazoo_client(f"{first.zk_host},{nodes.zk_hosts},{last.zk_host}", 40.0))
            client.add_listener(states.append)
            client.create("/lock", b"held", ephemeral=True)
            session = client.client_id
        fastzk(tmp_path, "import-zookeeper", str(tmp_path / "first"), *node.command[1:])
        with nodes:
            client.retry(client.create, "/by-fastzk")
            assert client.client_id == session
            node.stop()
            said = fastzk(tmp_path, "export-zookeeper", str(node.data_dir), str(tmp_path / "last")).stderr
        assert said == "", "ZooKeeper knows the password of its own session"
        with last:
            client.retry(client.create, "/by-zookeeper")
            assert client.client_id == session
            assert client.exists("/lock").owner_session_id == session[0]
            assert client.exists("/by-fastzk")
            assert KazooState.LOST not in states
            clients.close()


def test_clients_that_have_seen_newer_writes_are_let_in_after_a_restore(
    java_jars: Callable[[str], str], disk: Path, tmp_path: Path
) -> None:
    jars, states = java_jars("zookeeper-3.10"), []
    options = (*HEAP, "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server=info")
    exact, restored = (ZooKeeper(jars, disk, options, f"dataDir={tmp_path / name}\n") for name in ("exact", "restored"))
    with contextlib.ExitStack() as clients:
        with Ensemble(1, disk) as nodes:
            client = clients.enter_context(kazoo_client(f"{nodes.zk_hosts},{exact.zk_host},{restored.zk_host}", 40.0))
            client.add_listener(states.append)
            client.create("/lock", b"held", ephemeral=True)
            data = str(nodes.node(1).data_dir)
            assert "the node runs" in fastzk(tmp_path, "export-zookeeper", data, str(tmp_path / "exact")).stderr
            assert fastzk(tmp_path, "export-zookeeper", "--restore", data, str(tmp_path / "restored")).stderr == ""
            client.create("/later")
        with exact:
            wait_for(lambda: "Refusing session" in exact.log_path.read_text(), 60.0, "a client that has seen more to be refused")
        with restored:
            wait_for(lambda: KazooState.LOST in states and client.connected, 60.0, "the client to know that its lock is gone")
            client.retry(client.create, "/lock", b"taken anew", ephemeral=True)
            assert client.exists("/later") is None
            clients.close()


def test_a_wrong_digest_would_be_noticed(exported: Exported, java_jars: Callable[[str], str], disk: Path, tmp_path: Path) -> None:
    shutil.copytree(exported.directory, tmp_path / "wrong")
    (snapshot,) = (tmp_path / "wrong").glob("*/snapshot.*")
    whole = snapshot.read_bytes()
    assert len(whole[-DIGEST_BYTES:]) == DIGEST_BYTES
    changed = whole[: -DIGEST_BYTES + 19] + bytes([whole[-DIGEST_BYTES + 19] ^ 1])
    for part in (b"", whole[-SEAL_BYTES - 8 : -SEAL_BYTES]):
        changed += part
        changed += struct.pack(">qi", zlib.adler32(changed), 1) + b"/"
    snapshot.write_bytes(changed)
    with servers(java_jars("zookeeper-3.10"), tmp_path / "wrong", 1, disk, config=TTL) as (server,):
        assert mismatches(server) == 1
