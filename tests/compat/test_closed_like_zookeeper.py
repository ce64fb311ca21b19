"""Goal: a server that wants to know its clients answers strangers, and closes, exactly as ZooKeeper does with enforce.auth.

Method: the same bytes to a real ZooKeeper and to a node, each asked for one scheme; every reply and the end are compared."""

import struct
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fastzk.testing.ensemble import Address, Ensemble
from support.command import fastzk
from support.model import packed
from support.rawclient import RawClient
from support.zookeeper import ZooKeeper

pytestmark = pytest.mark.process
PING, CLOSE, AUTH, SASL, EXISTS, CREATE, WHO_AM_I, UNKNOWN = 11, -11, 100, 102, 3, 1, 107, 99
OPEN_ACL = struct.pack(">ii", 1, 31) + packed(b"world") + packed(b"anyone")
ROOT = packed(b"/") + b"\0"


def auth(scheme: bytes, secret: bytes) -> bytes:
    return struct.pack(">i", 0) + packed(scheme) + packed(secret)


# Each is what one client says at once: (xid, operation, body).
TALKS = {
    "a read": [(1, EXISTS, ROOT), (2, EXISTS, ROOT)],
    "a write": [(1, CREATE, packed(b"/a") + packed(b"") + OPEN_ACL + bytes(4))],
    "a heartbeat": [(-2, PING, b"")],
    "an end": [(1, CLOSE, b"")],
    "who am I": [(1, WHO_AM_I, b"")],
    "an unknown operation": [(1, UNKNOWN, b"")],
    "a digest first": [(-4, AUTH, auth(b"digest", b"bob:any")), (1, EXISTS, ROOT)],
    "an address first": [(-4, AUTH, auth(b"ip", b"")), (1, EXISTS, ROOT)],
    "an unknown scheme": [(-4, AUTH, auth(b"nope", b"bob:any")), (1, EXISTS, ROOT)],
    "a wrong answer to SASL": [(1, SASL, packed(b"")), (2, SASL, packed(b"nonsense")), (3, EXISTS, ROOT)],
}


@pytest.fixture(scope="module", params=["digest", "sasl"])
def both(request: pytest.FixtureRequest, java_jars: Callable[[str], str], disk: Path) -> Iterator[tuple[Address, Address]]:
    """A ZooKeeper and a node that want this scheme."""
    jars, scheme = java_jars("zookeeper-3.10"), request.param
    jaas, users = disk / "jaas", disk / "users"
    jaas.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="bob-secret"; };\n')
    users.write_text("bob:bob-secret\n")
    users.chmod(0o600)
    options = [f"-Djava.security.auth.login.config={jaas}", "-Dzookeeper.fips-mode=false"]
    options += ["-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"]
    if scheme == "sasl":
        options += ["-Dzookeeper.sessionRequireClientSASLAuth=true"]
    else:
        options += ["-Dzookeeper.enforce.auth.enabled=true", f"-Dzookeeper.enforce.auth.schemes={scheme}"]
    mine = ["--sasl-users", str(users), "--require-auth", scheme]
    with ZooKeeper(jars, disk, options) as reference, Ensemble(1, disk / "node", mine) as node:
        yield reference.address, node.node(1).zk


def said(address: Address, talk: list[tuple[int, int, bytes]]) -> list[tuple[int, ...]]:
    """What a server answers: (xid,) of what it does, all of a refusal, () when it closes."""
    with RawClient(address) as client:
        client.connect()
        for xid, op, body in talk:
            client.send_raw(xid, op, body)
        found: list[tuple[int, ...]] = []
        while len(found) < len(talk) or len(found[-1]) > 1:
            try:
                reply = client.receive()
            except EOFError, ConnectionResetError:
                return [*found, ()]
            found.append((reply.xid, reply.zxid, reply.err, *reply.body) if reply.err else (reply.xid,))
        return found


@pytest.mark.parametrize("talk", TALKS)
def test_strangers_are_answered_as_by_zookeeper(both: tuple[Address, Address], talk: str) -> None:
    expected, found = (said(address, TALKS[talk]) for address in both)
    assert found == expected


def test_our_own_client_shows_itself_to_both(both: tuple[Address, Address], tmp_path: Path) -> None:
    """By SASL, to Java's server too."""
    who = tmp_path / "who"
    who.write_text("sasl:bob:bob-secret\ndigest:bob:any\n")
    who.chmod(0o600)
    for host, port in both:
        found = fastzk(tmp_path, "-s", f"zk://{host}:{port}", "--auth-file", str(who), "whoami").stdout
        assert "sasl:bob\n" in found
        assert "digest:bob" in found
