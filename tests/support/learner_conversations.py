"""What leaders of Apache ZooKeeper 3.9 have sent to a guest, recorded: learner_conversations.json.

    python -m support.learner_conversations        records them anew, from three real servers

Each entry has the last zxid that the guest named, and all bytes that came."""

import base64
import json
import socket
import struct
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

from fastzk.testing.ensemble import LOOPBACK
from fastzk.zookeeper.learner import Event, Learner, Level, Piece
from support import maven
from support.zookeeper_ensemble import ZooKeeperEnsemble

FILE = Path(__file__).with_suffix(".json")
POM = Path(__file__).parents[2] / "bench" / "zookeeper" / "pom.xml"
QUIET_S = 0.6  # more than a tick: what was written has come, and a PING behind it
STAT_AND_ACL_BYTES = 68
_INT = struct.Struct("!i")


class Conversation(NamedTuple):
    """One connection."""

    held_zxid: int
    received: bytes


def conversations() -> dict[str, Conversation]:
    """All, by what they show."""
    return {
        name: Conversation(each["held_zxid"], base64.b64decode(each["received"]))
        for name, each in json.loads(FILE.read_text()).items()
    }


def end_of_tree(data: bytes) -> int | None:
    """Where the tree ends that a SNAP brings; None if it goes on."""
    try:
        at: int = _INT.size + 12 * _INT.unpack_from(data)[0]  # sessions
        (acls,) = _INT.unpack_from(data, at)
        at += _INT.size
        for _ in range(acls):
            (entries,) = _INT.unpack_from(data, at + 8)
            at += 12
            for _ in range(entries):
                at += _INT.size
                for _ in ("scheme", "id"):
                    at += _INT.size + _INT.unpack_from(data, at)[0]
        while True:
            begin = at + _INT.size
            at = begin + int(_INT.unpack_from(data, at)[0])
            if at == begin + 1 <= len(data) and data[begin:at] == b"/":
                return at
            at += _INT.size + max(_INT.unpack_from(data, at)[0], 0) + STAT_AND_ACL_BYTES
    except struct.error:
        return None


class Listener:
    """Takes what a leader says, and finds the tree's end."""

    def __init__(self, held_zxid: int = 0) -> None:
        self.learner = Learner(held_zxid)
        self.tree = b""
        self.events: list[Event] = []

    def receive(self, data: bytes) -> None:
        self.learner.receive(data)
        while (event := self.learner.next_event()) is not None:
            if not isinstance(event, Piece):
                self.events.append(event)
                continue
            self.tree += event.data
            if (end := end_of_tree(self.tree)) is not None:
                self.learner.end_tree(len(self.tree) - end)
                self.tree = self.tree[:end]


def _recorded(port: int, held_zxid: int, meanwhile: Callable[[], object] = lambda: None) -> tuple[Conversation, int]:
    """Joins, has something done, and listens until it is quiet; gives the last zxid, too."""
    listener, received, is_joined = Listener(held_zxid), b"", False
    with socket.create_connection((LOOPBACK, port)) as link:
        link.settimeout(0.1)
        ends = time.monotonic() + QUIET_S
        while time.monotonic() < ends:
            link.sendall(listener.learner.take_sent())
            try:
                data = link.recv(1 << 16)
            except TimeoutError:
                continue
            received += data
            listener.receive(data)
            if not is_joined and any(isinstance(event, Level) for event in listener.events):
                is_joined = True
                meanwhile()
                ends = time.monotonic() + QUIET_S
    return Conversation(held_zxid, received), listener.learner.held_zxid


def record(servers: ZooKeeperEnsemble) -> dict[str, Conversation]:
    """A first join with everything that is written, a second one, one with too much, one to the next leader."""
    found = {}
    leader = servers.leader()
    client = KazooClient(servers.hosts)
    client.start()
    client.create("/app", b"data")
    client.create("/app/null")
    client.create("/app/closed", b"secret", acl=[make_digest_acl("user", "password", all=True)])
    client.create("/app/here", b"", ephemeral=True)
    client.delete("/app/null")

    def write() -> None:
        other = KazooClient(servers.hosts)
        other.start()
        other.create("/app/there-", b"1", ephemeral=True, sequence=True)
        for data in (b"", b"x" * 300):
            client.set("/app", data)
        client.set_acls("/app/here", [make_digest_acl("user", "password", all=True)])
        for gone in ("/app/closed", "/app/missing"):
            transaction = client.transaction()
            transaction.create("/app/one", b"1")
            transaction.delete("/app/one")
            transaction.delete(gone)
            transaction.commit()
        other.stop()  # and with it its ephemeral
        other.close()

    found["first join"], held = _recorded(servers.quorum_ports[leader], 0, write)
    found["second join"], _ = _recorded(servers.quorum_ports[leader], held - 4)
    found["too much"], _ = _recorded(servers.quorum_ports[leader], held + 4)
    servers.kill(leader)
    found["next leader"], _ = _recorded(
        servers.quorum_ports[servers.leader()], held, lambda: client.retry(client.set, "/app", b"3")
    )
    client.stop()
    client.close()
    return found


if __name__ == "__main__":
    with ZooKeeperEnsemble(maven.classpath(POM), Path("build/nodes")) as ensemble:
        entries = {
            name: {"held_zxid": each.held_zxid, "received": base64.b64encode(each.received).decode()}
            for name, each in record(ensemble).items()
        }
    FILE.write_text(json.dumps(entries, indent=1) + "\n")
