"""Goal: fastzk's own client inside TLS: who it is, what it says when one side does not believe the other, and that it never speaks
in the clear; the command line and `fastzk-bench` as well.

Method: real nodes with certificates made by openssl, whose port is --zk-tls."""

import asyncio
import json
import os
import signal
import socketserver
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from fastzk import AsyncClient, Client
from fastzk.client.hosts import tls_members_in
from fastzk.data import Id
from fastzk.defs import ClientState
from fastzk.errors import ClientTimeoutError, ConfigurationError, SessionClosedRequireSaslError, TlsError
from fastzk.testing.ensemble import Ensemble, Node, free_ports, monitored, wait_for
from support.certificates import Authority, Certificate, has_openssl
from support.command import environment, fastzk
from support.forking import fork
from support.recorder import Recorder

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(
        not has_openssl(), reason="the openssl command is not installed (apt-get install openssl): no TLS is tested"
    ),
]

SECONDS = 20.0
BENCH = str(Path(sys.executable).parent / "fastzk-bench")


@dataclass(frozen=True, slots=True)
class Site:
    """A node behind TLS, and the certificates around it."""

    node: Node
    port: int
    directory: Path
    authority: Authority
    alice: Certificate

    @property
    def hosts(self) -> str:
        return f"localhost:{self.port}"

    def files(self, who: Certificate | None = None) -> dict[str, Any]:
        """What a client is given."""
        who = who or self.alice
        return {"ca": str(self.authority.own.certificate), "certfile": str(who.certificate), "keyfile": str(who.key)}

    def options(self) -> list[str]:
        """The same for a command."""
        files = self.files()
        return ["--tls-ca", files["ca"], "--tls-cert", files["certfile"], "--tls-key", files["keyfile"]]


def secured(authority: Authority, port: int) -> list[str]:
    """Options of a node."""
    server = authority.issue("server", "/CN=localhost")
    files = ["--tls-cert", str(server.certificate), "--tls-key", str(server.key), "--tls-ca", str(authority.own.certificate)]
    return ["--zk-tls", f"127.0.0.1:{port}", *files]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("tls")
    authority = Authority(directory)
    (port,) = free_ports(1)
    with Ensemble(1, directory, [*secured(authority, port), "--workers", "2", "--require-auth", "x509"]) as ensemble:
        yield Site(ensemble.node(1), port, directory, authority, authority.issue("alice", "/CN=alice"))


def test_a_client_is_who_its_certificate_says(site: Site) -> None:
    with Client(site.hosts, **site.files()) as client:
        client.create("/hers", b"1", acl=client.default_acl)
        assert client.get("/hers")[0] == b"1"
        assert set(client.whoami()) == {Id("x509", "CN=alice"), Id("ip", "127.0.0.1")}
        assert client.server_info().port == site.port
        assert monitored(site.node.zk)["zk_tls_connections"] == "1"
        client.delete("/hers")


def test_who_stands_between_sees_neither_paths_nor_data(site: Site) -> None:
    said = [b"/path-of-hers", b"data-of-hers", b"password-of-hers"]

    def seen(address: tuple[str, int], files: dict[str, Any]) -> list[bool]:
        with Recorder(address) as between:
            with Client(f"localhost:{between.address[1]}", follow_members=False, **files) as client:
                client.add_auth("digest", "ann:password-of-hers")
                with suppress(SessionClosedRequireSaslError):
                    client.create("/path-of-hers", b"data-of-hers", ephemeral=True)
            return [each in between.seen for each in said]

    assert seen(("127.0.0.1", site.port), site.files()) == [False] * 3
    assert seen(site.node.native, {}) == [True] * 3, "the recorder works"


def test_large_values_and_many_calls_go_both_ways(site: Site) -> None:
    data = os.urandom(900_000)
    with Client(site.hosts, **site.files()) as client:
        client.create("/large", data)
        results = [client.get_async("/large") for _ in range(30)]
        assert all(result.get(timeout=SECONDS)[0] == data for result in results)
        results = [client.set_async("/large", b"%d" % number) for number in range(3000)]
        assert [result.get(timeout=SECONDS).version for result in results] == list(range(1, 3001))
        client.delete("/large")


def test_an_async_client_speaks_it_too(site: Site) -> None:
    async def talk() -> list[Id]:
        async with AsyncClient(f"tls://{site.hosts}", **site.files()) as client:
            return await client.whoami()

    assert Id("x509", "CN=alice") in asyncio.run(talk())


def test_who_does_not_believe_whom_is_said_at_once(site: Site) -> None:
    (site.directory / "other").mkdir()
    other = Authority(site.directory / "other")
    late = site.authority.issue("late", "/CN=late", days=0)
    mine = site.files()
    faults = {
        "has a certificate that nobody in": mine | {"ca": str(other.own.certificate)},
        "wants a certificate of this client, which has none": {"ca": mine["ca"]},
        "does not know who has signed this client's certificate": site.files(other.issue("stranger", "/CN=stranger")),
        "refuses this client's certificate: it has expired": site.files(late),
    }
    for said, files in faults.items():
        begun = time.monotonic()
        with pytest.raises(TlsError, match=said):
            Client(site.hosts, **files).start()
        assert time.monotonic() - begun < 5, "it does not wait for what time will not mend"

    async def start() -> None:
        await AsyncClient(site.hosts, ca=mine["ca"]).start()

    with pytest.raises(TlsError, match="wants a certificate"):
        asyncio.run(start())


def test_a_server_that_closes_in_the_handshake_is_tried_again(site: Site) -> None:
    """So does one that is restarted, and a proxy before one: that is no refusal."""

    class Closing(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(4096)

    with socketserver.TCPServer(("127.0.0.1", 0), Closing) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            with pytest.raises(ClientTimeoutError, match="ended the connection instead of speaking TLS"):
                Client(f"127.0.0.1:{server.server_address[1]}", **site.files()).start(1.0)
        finally:
            server.shutdown()


def test_ports_that_are_mixed_up_are_named(site: Site) -> None:
    with pytest.raises(ClientTimeoutError, match=r"speaks TLS \(--zk-tls.*\), for which a client needs `ca`"):
        Client(site.hosts).start(0.5)
    with pytest.raises(TlsError, match=r"speaks fastzk's native protocol, in the clear; the TLS port is another one, usually 2182"):
        Client(site.node.native_host, **site.files()).start()
    with pytest.raises(ClientTimeoutError, match="speaks ZooKeeper's protocol, in the clear; the TLS port is another one"):
        Client(site.node.zk_host, **site.files()).start(0.5)


def test_files_that_cannot_be_used_are_named(site: Site, tmp_path: Path) -> None:
    mine = site.files()
    (tmp_path / "empty").write_text("")
    (tmp_path / "ca.der").write_bytes(ssl.PEM_cert_to_DER_cert(site.authority.own.certificate.read_text()))
    both = tmp_path / "both.pem"  # as `cat` joins files without a line's end
    both.write_text(site.authority.own.certificate.read_text().strip() * 2)
    locked = tmp_path / "locked.key"
    subprocess.run(
        ["openssl", "pkey", "-in", mine["keyfile"], "-aes256", "-passout", "pass:hidden", "-out", str(locked)], check=True
    )
    for said, files in {
        "No such file": mine | {"ca": str(tmp_path / "none")},
        "there is no certificate in it": mine | {"ca": str(tmp_path / "empty")},
        "is DER, and PEM or PKCS #12 is needed": mine | {"ca": str(tmp_path / "ca.der")},
        "the key is that of another certificate": mine | {"keyfile": str(site.authority.own.key)},
        "the key has a password": mine | {"keyfile": str(locked)},
        "that is not the password": mine | {"keyfile": str(locked), "keyfile_password": "wrong"},
        "there is no certfile": {"keyfile": mine["keyfile"]},
    }.items():
        with pytest.raises(ConfigurationError, match=said):
            Client(site.hosts, **files)
    with Client(site.hosts, **mine | {"ca": str(both), "keyfile": str(locked), "keyfile_password": "hidden"}) as client:
        assert client.exists("/") is not None


def test_it_goes_from_one_port_with_tls_to_the_next(tmp_path: Path) -> None:
    """A node that ends sends it on, and nobody notices; one that is killed leaves its writes to be done once by the others."""
    authority = Authority(tmp_path)
    ensemble = Ensemble(3, tmp_path)
    ports = free_ports(3)
    for node, port in zip(ensemble.nodes, ports, strict=True):
        node.command += secured(authority, port)
    alice = authority.issue("alice", "/CN=alice")
    files = {"ca": str(authority.own.certificate), "certfile": str(alice.certificate), "keyfile": str(alice.key)}
    states: list[ClientState] = []
    with ensemble, Client(f"localhost:{ports[0]}", **files) as client:
        client.create("/count", b"")
        client.add_listener(states.append)
        wait_for(lambda: len(tls_members_in(client.get_config()[0].decode())) == 3, SECONDS, "all to say where they are")
        assert client._session is not None
        session = client._session
        wait_for(lambda: len(session.hosts) == 4, SECONDS, "the client to know them")
        # They do every second, and until then nobody is sent on.
        told_s = time.monotonic() + 2.0
        wait_for(lambda: time.monotonic() > told_s, SECONDS, "nodes to tell each other that they serve")
        for number in range(2):
            used = ensemble.nodes[ports.index(client.server_info().port)]
            written = [client.set_async("/count", b"") for _ in range(200)]
            if number:
                used.kill9()
            else:
                assert used.stop() == 0
                ensemble.restart(used)
            assert [result.get(timeout=SECONDS).version for result in written] == list(range(200 * number + 1, 200 * number + 201))
            assert client.exists("/count", timeout=SECONDS) is not None
            assert number or not states, "it was sent on"
        assert client.server_info().port in ports


def test_a_certificate_that_was_called_back_is_refused_at_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    authority = Authority(tmp_path)
    (port,) = free_ports(1)
    alice, bob = (authority.issue(name, f"/CN={name}") for name in ("alice", "bob"))
    called_back = tmp_path / "refused"
    called_back.touch()
    with Ensemble(1, tmp_path, [*secured(authority, port), "--tls-crl", str(called_back)]) as ensemble:
        site = Site(ensemble.node(1), port, tmp_path, authority, alice)
        with Client(site.hosts, **site.files()) as client, Client(site.hosts, **site.files(bob)) as other:
            number = subprocess.run(
                ["openssl", "x509", "-noout", "-serial", "-in", str(alice.certificate)], capture_output=True, check=True
            ).stdout
            called_back.write_bytes(number)
            wait_for(lambda: not client.connected, SECONDS, "the client to be let go of")
            assert other.connected
            assert other.exists("/") is not None
            wait_for(lambda: "it was revoked; the client keeps trying" in caplog.text, SECONDS, "its log to say why")
            with pytest.raises(TlsError, match="refuses this client's certificate: it was revoked"):
                Client(site.hosts, **site.files()).start()
            assert "no TLS with a client at 127.0.0.1: certificate revoked (--tls-crl)" in site.node.log_tail()
            assert caplog.text.count("keeps trying") == 1


def test_a_forked_process_does_not_keep_it_open(site: Site) -> None:
    client = Client(site.hosts, **site.files())
    client.start()
    threads = threading.active_count()
    child = fork()
    if not child:
        signal.pause()
        os._exit(0)
    try:
        begun = time.monotonic()
        client.stop()
        assert time.monotonic() - begun < 3
        assert threading.active_count() < threads - 1, "the thread beside libzmq has ended, too"
        wait_for(lambda: monitored(site.node.zk)["zk_tls_connections"] == "0", SECONDS, "the node to see the end")
    finally:
        os.kill(child, 9)
        os.waitpid(child, 0)


def test_a_stopped_node_and_a_lost_worker_are_survived(tmp_path: Path) -> None:
    authority = Authority(tmp_path)
    (port,) = free_ports(1)
    alice = authority.issue("alice", "/CN=alice")
    with Ensemble(1, tmp_path, secured(authority, port)) as ensemble:
        site = Site(ensemble.node(1), port, tmp_path, authority, alice)
        states: list[ClientState] = []
        with Client(site.hosts, **site.files()) as client:
            client.add_listener(states.append)
            client.create("/here", ephemeral=True)
            site.node.kill_worker()
            wait_for(lambda: ClientState.SUSPENDED in states, SECONDS, "the client to see it")
            assert client.exists("/here", timeout=SECONDS) is not None, "the session lives on"


# ---- commands


def test_the_command_line_takes_files_from_options_the_environment_and_contexts(site: Site, tmp_path: Path) -> None:
    assert "x509:CN=alice" in fastzk(tmp_path, "-s", site.hosts, *site.options(), "whoami").stdout.replace('"', "")
    files = site.files()
    said = {"FASTZK_TLS_CA": files["ca"], "FASTZK_TLS_CERT": files["certfile"], "FASTZK_TLS_KEY": files["keyfile"]}
    assert "CN=alice" in fastzk(tmp_path, "-s", site.hosts, "whoami", **said).stdout
    fastzk(tmp_path, "context", "add", "prod", site.hosts, *site.options())
    assert "CN=alice" in fastzk(tmp_path, "--context", "prod", "whoami").stdout
    assert "CN=alice" in fastzk(tmp_path, "-s", f"zk://{site.hosts}", *site.options(), "whoami").stdout
    status = json.loads(fastzk(tmp_path, "-s", site.hosts, *site.options(), "-o", "json", "status", site.hosts).stdout)
    assert status[0]["role"] == "standalone"


def test_status_asks_a_lone_node_at_its_tls_port_how_it_is(site: Site, tmp_path: Path) -> None:
    (node,) = json.loads(fastzk(tmp_path, "-s", site.hosts, *site.options(), "-o", "json", "status").stdout)
    assert node["rules_known"] > 0, "it is of `mntr`, as are disk and certificates"


def test_the_command_line_says_what_is_wrong(site: Site, tmp_path: Path) -> None:
    key = tmp_path / "alice.key"
    key.write_bytes(site.alice.key.read_bytes())
    key.chmod(0o644)
    done = fastzk(tmp_path, "-s", site.hosts, *site.options(), "--tls-key", str(key), "exists", "/")
    assert f"every user of this machine can read {key}" in done.stderr
    done = fastzk(tmp_path, "-s", site.hosts, *site.options(), "--tls-key", str(tmp_path / "none"), "exists", "/", code=2)
    assert f"{tmp_path / 'none'}: No such file" in done.stderr
    for scheme in ("", "zk://"):
        done = fastzk(tmp_path, "-s", f"{scheme}{site.hosts}", "--tls-ca", site.files()["ca"], "ls", "/", code=69)
        assert "wants a certificate of this client" in done.stderr
    done = fastzk(tmp_path, "-s", site.hosts, "--connect-timeout", "0.5", "ls", "/", code=69)
    assert "speaks TLS (--zk-tls" in done.stderr


@pytest.mark.parametrize("protocol", ["zookeeper", "native"])
def test_the_load_generator_speaks_it(site: Site, tmp_path: Path, protocol: str) -> None:
    command = [BENCH, site.hosts, "--protocol", protocol, "--duration-s", "0.3", "--warm-up-s", "0", "--connections", "5"]
    done = subprocess.run(
        [*command, "--mix", "get=1,set=1", "--clean", "--json", "-", *site.options()],
        capture_output=True, text=True, timeout=60, env=environment(tmp_path), check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["is_clean"]
    assert monitored(site.node.zk)["zk_tls_connections"] == "0"
