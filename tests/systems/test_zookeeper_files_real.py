"""Goal: what an Apache ZooKeeper has stored when it is killed in the midst of writes comes over whole: fastzk holds, number by
number, what that server itself shows after its next start, and its clients come back with their sessions.

Method: random writes of several clients, while the server takes a snapshot every hundred records, so that many of these hold part
of what came later.  Each version of ZooKeeper, with the compressions that it knows."""

import contextlib
import random
import re
import subprocess
import threading
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.retry import KazooRetry
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl

from fastzk.testing.ensemble import LOOPBACK, Node, four_letter_word, free_ports, wait_for
from fastzk.zookeeper.files import find_files
from fastzk.zookeeper.first_state import config_version
from fastzk.zookeeper.reading import Found, read_files
from support.command import fastzk
from support.zookeeper import START_S_MAX, ZooKeeper
from support.zookeeper_files import lines

pytestmark = [pytest.mark.long, pytest.mark.timeout(400)]

WRITE_S_MAX = 120.0
SNAPSHOTS = 12
SESSION_S = 40.0
BIG = 1_500_000
OPTIONS = (
    "-Xmx128m",
    "-Dzookeeper.snapCount=200",
    "-Dzookeeper.preAllocSize=1024",
    "-Djute.maxbuffer=4000000",
    "-Dzookeeper.extendedTypesEnabled=true",
    "-Dzookeeper.jmx.log4j.disable=true",
)
# What zoo.cfg or Java is told, by the version of ZooKeeper.
VERSIONS = {
    "3.4": (),
    "3.5": (),
    "3.6": ("-Dzookeeper.snapshot.compression.method=gz",),
    "3.8": ("-Dzookeeper.snapshot.compression.method=snappy",),
    "3.9": (),
    "3.10": (),
}
ACLS = (
    OPEN_ACL_UNSAFE,
    [make_digest_acl("u", "p", all=True), *OPEN_ACL_UNSAFE],
    [*OPEN_ACL_UNSAFE, make_digest_acl("v", "q", read=True)],
)


@contextlib.contextmanager
def client_of(host: str, tries: int = 1, **more: Any) -> Iterator[KazooClient]:
    client = KazooClient(host, timeout=SESSION_S, connection_retry=KazooRetry(max_tries=tries, delay=0.1, backoff=1), **more)
    try:
        client.start()
        yield client
    finally:
        client.stop()
        client.close()


def write(host: str, seed: int, is_over: threading.Event) -> None:
    """Until the server is gone; now and then with another session."""
    chance = random.Random(seed)
    while not is_over.is_set():
        with contextlib.suppress(KazooException, KazooTimeoutError), client_of(host) as client:
            client.ensure_path("/load")
            while client.connected and chance.random() > 0.01:
                with contextlib.suppress(KazooException):
                    one(client, chance)


def one(client: KazooClient, chance: random.Random) -> None:
    path, data = f"/load/{chance.randrange(12)}", chance.randbytes(chance.randrange(200))
    if chance.random() < 0.6:
        path += f"/{chance.randrange(12)}"
    match chance.randrange(9):
        case 0 | 1 | 2:
            client.create(path, data, chance.choice(ACLS), ephemeral=path.count("/") == 3 and chance.random() < 0.4)
        case 3:
            client.create(f"{path}/n-", data, sequence=True)
        case 4:
            client.set(path, data)
        case 5:
            client.set_acls(path, chance.choice(ACLS))
        case 6:
            client.delete(path, recursive=chance.random() < 0.3)
        case _:
            with client.transaction() as several:
                several.create(f"{path}/m{chance.randrange(5)}", data)
                several.set_data("/load", data)
                if chance.random() < 0.5:
                    several.check("/load", chance.randrange(5))


@contextlib.contextmanager
def load(host: str) -> Iterator[None]:
    is_over = threading.Event()
    threads = [threading.Thread(target=write, args=(host, seed, is_over)) for seed in range(4)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


def prepare(host: str, version: str, home: Path) -> None:
    """What is not made at random."""
    with client_of(host) as client:
        client.create("/big", b"x" * BIG)
        client.create("/quota/below", b"12345", makepath=True)
        client.create("/zookeeper/quota/quota", b"")
        for name in ("limits", "stats"):
            client.create(f"/zookeeper/quota/quota/zookeeper_{name}", b"count=100,bytes=1000")
        client.create("/empty", b"")
    if version != "3.4":
        fastzk(home, "-s", f"zk://{host}", given="create -c /container\ncreate /container/x\ncreate -t 3000000 /ttl data\n")


def kill(server: ZooKeeper) -> None:
    assert server.process is not None
    server.process.kill()
    server.process.wait()


def restart(server: ZooKeeper) -> None:
    with server.log_path.open("ab") as log:
        server.process = subprocess.Popen(server.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    wait_for(server.is_serving, START_S_MAX, "ZooKeeper to serve again")


def read(directory: Path) -> Found:
    return read_files(find_files(str(directory)), lambda path, done, size: None)


def shown(client: KazooClient, path: str = "/") -> Iterator[dict[str, Any]]:
    """A path and all below it, as a client sees them."""
    data, stat = client.get(path)
    yield {
        "znode": path,
        "crc32": zlib.crc32(data or b""),
        "acl": [[each.perms, each.id.scheme, each.id.id] for each in client.get_acls(path)[0]],
        **{name: getattr(stat, name) for name in stat._fields},
    }
    for name in client.get_children(path):
        yield from shown(client, f"{path.rstrip('/')}/{name}")


def compare(found: Found, server: ZooKeeper) -> None:
    ours = {line["znode"]: line for line in lines(found.arena) if "znode" in line}
    with client_of(server.zk_host, auth_data=[("digest", "u:p"), ("digest", "v:q")]) as client:
        theirs = {line["znode"]: line for line in shown(client)}
        own = client.client_id[0]
    if "/zookeeper/config" not in theirs:  # 3.4 did not know it
        del theirs["/zookeeper"], ours["/zookeeper"], ours["/zookeeper/config"]
    assert ours.keys() == theirs.keys()
    for path, znode in theirs.items():
        kept = {name: ours[path][name] for name in znode if name in ours[path]}
        assert len(kept) == 14
        if path == "/zookeeper/config":  # written by every start of a member, without a record
            del kept["mtime"]
        assert kept == {name: znode[name] for name in kept}, path
    sessions = {int(each, 16) for each in re.findall(r"0x[0-9a-f]{10,}", four_letter_word(server.address, "dump"))}
    assert sessions - {own} == {line["session"] for line in lines(found.arena) if "session" in line}


def come_back(owner: KazooClient, node: Node, states: list[str]) -> None:
    """A client that was at ZooKeeper's goes on at fastzk's: with its session and its lock."""
    node.start()
    try:
        owner.set_hosts(node.zk_host)
        wait_for(lambda: owner.connected, SESSION_S, "the client to be back")
        assert KazooState.LOST not in states
        assert owner.exists("/lock").ephemeralOwner == owner.client_id[0]
        assert owner.create("/lock-", sequence=True) > "/lock-"
        owner.stop()
        with client_of(node.zk_host) as other:
            assert other.exists("/lock") is None
            assert other.get("/big")[0] == b"x" * BIG
    finally:
        node.kill9()


@pytest.mark.parametrize("version", VERSIONS)
def test_a_killed_server_and_its_files_hold_the_same(
    java_jars: Callable[[str], str], disk: Path, tmp_path: Path, version: str
) -> None:
    zk, native = ((LOOPBACK, port) for port in free_ports(2))
    node = Node(1, zk, native, "", tmp_path / "node", ())
    states: list[str] = []
    with contextlib.ExitStack() as all_of_it:
        server = all_of_it.enter_context(ZooKeeper(java_jars(f"zookeeper-{version}"), disk, (*OPTIONS, *VERSIONS[version])))
        prepare(server.zk_host, version, tmp_path)
        owner = all_of_it.enter_context(client_of(server.zk_host, tries=-1))
        owner.add_listener(states.append)
        owner.create("/lock", b"mine", ephemeral=True)
        with load(server.zk_host):
            snapshots = server.home / "data/version-2"
            wait_for(lambda: len([*snapshots.glob("snapshot.*")]) > SNAPSHOTS, WRITE_S_MAX, "some snapshots")
            kill(server)
        copy = tmp_path / "data"
        subprocess.run(["cp", "-r", "--sparse=always", str(server.home / "data"), str(copy)], check=True)
        fastzk(tmp_path, "import-zookeeper", str(copy), "--data-dir", str(node.data_dir))
        come_back(owner, node, states)
        found = read(copy)
        assert found.zxid > 500
        restart(server)
        compare(found, server)
        with client_of(server.zk_host) as client:
            client.create("/later")
        kill(server)
        found = read(server.home / "data")
        restart(server)
        compare(found, server)


def test_a_member_with_its_log_elsewhere_and_its_ensemble_changed(
    java_jars: Callable[[str], str], disk: Path, tmp_path: Path
) -> None:
    """Its zxids begin with an epoch, and /zookeeper/config was written to."""
    ports = free_ports(5)
    data, logs = tmp_path / "data", tmp_path / "logs"
    data.mkdir()
    (data / "myid").write_text("1")
    config = (
        f"dataDir={data}\ndataLogDir={logs}\nserver.1={LOOPBACK}:{ports[0]}:{ports[1]}\n"
        "initLimit=10\nsyncLimit=5\nstandaloneEnabled=false\nreconfigEnabled=true\nskipACL=yes\n"
    )
    with ZooKeeper(java_jars("zookeeper-3.10"), disk, OPTIONS, config) as server:
        prepare(server.zk_host, "3.10", tmp_path)
        with client_of(server.zk_host) as client:
            joining = f"server.7={LOOPBACK}:{ports[2]}:{ports[3]}:observer;{ports[4]}"
            changed, _ = client.reconfig(joining=joining, leaving=None, new_members=None)
        kill(server)
        found = read_files(find_files(str(data), str(logs)), lambda path, done, size: None)
        assert found.epoch == found.zxid >> 32 == 1
        version = config_version(found)
        assert f"version={version:x}" in changed.decode()
        restart(server)
        compare(found, server)
