"""Goal: people, probes and programs learn over HTTP how a node is, and can do its clients no harm by asking.

Method: real nodes; the probes of a chart as they are written there; nodes are killed, and the one that is left says who is missing;
a thousand connections that do not read what they have asked for, beside a client that writes."""

import contextlib
import io
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from email.message import Message
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from fastzk import Client
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.defs import OpCode
from fastzk.node.security.certificates import subject_name
from fastzk.storage.snapshots import TEMPORARY, snapshot_name
from fastzk.storage.stored_state import read_state, write_state
from fastzk.testing.ensemble import Ensemble, Node, free_ports, memory_bytes, process_name, wait_for
from fastzk.wire import records
from support.certificates import Authority, has_openssl
from support.rawclient import RawClient

pytestmark = pytest.mark.process

SECONDS = 20.0


@dataclass(frozen=True, slots=True)
class Site:
    """Nodes, and where each speaks HTTP."""

    ensemble: Ensemble
    ports: Sequence[int]

    def get(self, number: int, path: str, authorization: str = "") -> tuple[int, str]:
        """Status and text of what a node answers."""
        status, content, _ = self.fetch(number, path, authorization)
        return status, content.decode()

    def fetch(self, number: int, path: str, authorization: str = "", body: bytes | None = None) -> tuple[int, bytes, Message]:
        """Status, content and headers.  body: of a POST."""
        headers = {"Authorization": authorization} if authorization else {}
        request = urllib.request.Request(f"http://127.0.0.1:{self.ports[number - 1]}{path}", body, headers)
        try:
            with urllib.request.urlopen(request, timeout=SECONDS) as answer:
                return answer.status, answer.read(), answer.headers
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read(), error.headers

    def command(self, number: int, name: str) -> dict[str, object]:
        """What a command tells."""
        status, text = self.get(number, f"/commands/{name}")
        assert status == 200
        return json.loads(text)

    def metrics(self, number: int) -> dict[str, float]:
        """The samples of a node, by names and labels."""
        lines = self.get(number, "/metrics")[1].splitlines()
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


@contextlib.contextmanager
def site(directory: Path, size: int, *options: str) -> Iterator[Site]:
    ensemble, ports = Ensemble(size, directory, ["--workers", "2", *options]), free_ports(size)
    for node, port in zip(ensemble.nodes, ports, strict=True):
        node.command += ["--admin", f"127.0.0.1:{port}"]
    with ensemble:
        yield Site(ensemble, ports)


@pytest.fixture(scope="module")
def alone(disk: Path) -> Iterator[Site]:
    """One node, to be left as it was found."""
    with site(disk, 1) as found:
        yield found


@contextlib.contextmanager
def connected(node: Node) -> Iterator[KazooClient]:
    client = KazooClient(node.zk_host)
    client.start(SECONDS)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def admin_pid(node: Node) -> int:
    return next(pid for pid in node.pids() if process_name(pid).endswith("-admin"))


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed (apt-get install curl): its probes are not tried")
def test_the_probes_of_a_chart_are_content(alone: Site) -> None:
    """Liveness and readiness of Bitnami's chart with useAdmin, but for the port."""
    ask = f"curl -s -m 2 http://localhost:{alone.ports[0]}/commands/ruok"
    for probe in (f"{ask} | grep ruok", f"{ask} | grep error | grep null"):
        assert subprocess.run(["bash", "-o", "pipefail", "-ec", probe], capture_output=True, timeout=SECONDS).returncode == 0, probe


def test_the_line_that_a_node_serves_says_what_its_http_port_is_for(alone: Site) -> None:
    said = f"admin by HTTP on 127.0.0.1:{alone.ports[0]}"
    wait_for(lambda: said in alone.ensemble.node(1).log_path.read_text(), SECONDS, "the line")


def test_a_node_that_has_said_that_it_serves_tells_its_role_at_once(disk: Path) -> None:
    with site(disk, 3) as found:
        first, second, _ = nodes = found.ensemble.nodes
        for node in nodes:
            node.kill9()
        before = first.log_path.read_text()
        first.start()

        def is_live() -> bool:
            with contextlib.suppress(urllib.error.URLError):
                return found.get(1, "/health/live")[0] == 200
            return False

        wait_for(is_live, SECONDS, "its port")
        second.start()
        said = wait_for(
            lambda: re.search(r"HTTP on \S+ \((\w+), epoch", first.log_path.read_text()[len(before) :]), SECONDS, "it to serve"
        )
        role = {"leader": "leader", "follower": "follower of node 2"}[said[1]]

        def once_ready() -> str:
            status, text = found.get(1, "/health/ready")
            return text if status == 200 else ""

        assert wait_for(once_ready, SECONDS, "its workers") == f"ready: {role}\n"


def test_a_new_node_that_waits_for_the_others_is_not_in_an_upgrade(tmp_path: Path) -> None:
    ensemble, ports = Ensemble(3, tmp_path), free_ports(1)
    node, waiting = ensemble.node(1), Site(ensemble, ports)
    node.command += ["--admin", f"127.0.0.1:{ports[0]}"]

    def once_told() -> dict[str, float]:
        try:
            metrics = waiting.metrics(1)
        except urllib.error.URLError:
            return {}
        return metrics if metrics.get("fastzk_rejoining") else {}

    node.start()
    try:
        assert wait_for(once_told, SECONDS, "its engine to tell how it is")["fastzk_upgrade_open"] == 0
    finally:
        node.kill9()


def test_each_page_leads_on_and_one_that_is_not_there_says_what_is(alone: Site) -> None:
    assert alone.get(1, "/health/live") == (200, "live\n")
    ready = 200, "ready: standalone\n"
    wait_for(lambda: alone.get(1, "/health/ready") == ready, SECONDS, "the port to know that the node serves")
    for page in ("/", "/commands"):
        links = [part.split('"')[0] for part in alone.get(1, page)[1].split('href="')[1:]]
        assert len(links) > 3
        for link in links:
            assert alone.get(1, link)[0] == (401 if link == "/commands/snapshot" else 200), link
    assert alone.get(1, "/metric") == (404, "there is no such page, only /health/live, /health/ready, /metrics, /commands\n")
    assert json.loads(alone.get(1, "/commands/nosuch")[1]) == {"command": "nosuch", "error": "Unknown command: nosuch"}


def test_clients_stand_in_the_lists_with_what_they_do(alone: Site) -> None:
    with connected(alone.ensemble.node(1)) as client:
        client.create('/said "so"', ephemeral=True)
        client.exists('/said "so"', watch=lambda event: None)
        session_id, _ = client.client_id
        sessions = [each["session_id"] for each in alone.command(1, "cons")["connections"]]  # type: ignore[attr-defined]
        assert sessions == [session_id]
        dump = alone.command(1, "dump")
        assert dump["session_id_to_ephemeral_paths"] == {str(session_id): ['/said "so"']}
        assert [session_id] in dump["expiry_time_to_session_ids"].values()  # type: ignore[attr-defined]
        assert alone.command(1, "wchp")["path_to_session_ids"] == {'/said "so"': [session_id]}
        assert alone.command(1, "wchs")["num_total_watches"] == 1
        told = alone.metrics(1)
        assert (told["num_alive_connections"], told["ephemerals_count"], told["watch_count"]) == (1, 1, 1)
        assert alone.command(1, "srst")["error"] is None
        wait_for(lambda: alone.metrics(1)["updatelatency_count"] == 0, SECONDS, "metrics that begin anew")


def test_an_ensemble_is_told_by_each_node_and_who_is_left_alone_says_who_is_missing(disk: Path) -> None:
    with site(disk, 3) as found:
        ensemble = found.ensemble
        leader = ensemble.leader()

        def is_told() -> bool:
            """Engines say some times in a second how things are."""
            told = [found.metrics(node.number) for node in ensemble.nodes]
            return [(each["fastzk_leader_id"], each.get("synced_followers", 2)) for each in told] == 3 * [(leader.number, 2)]

        wait_for(is_told, SECONDS, "each node to tell of its leader, and that of its followers")
        for node in ensemble.nodes:
            told = found.metrics(node.number)
            assert told["quorum_size"] == 3
            assert told["election_time_count"] >= 1
            assert ("synced_followers" in told) == (node is leader)
            assert found.command(node.number, "leader")["leader_id"] == leader.number
        assert found.command(leader.number, "voting_view")["current_config"].keys() == {"1", "2", "3"}  # type: ignore[attr-defined]
        left, *others = ensemble.followers()
        assert found.get(left.number, "/health/ready") == (200, f"ready: follower of node {leader.number}\n")
        for node in (leader, *others):
            node.kill9()

        def says_who_is_missing() -> bool:
            status, text = found.get(left.number, "/health/ready")
            return status == 503 and all(f"node {node.number} at " in text for node in (leader, *others))

        wait_for(says_who_is_missing, SECONDS, "the last node to name the others")
        assert found.get(left.number, "/health/live")[0] == 200
        assert found.command(left.number, "srvr")["error"] == "This ZooKeeper instance is not currently serving requests"
        assert found.command(left.number, "ruok")["error"] is None
        assert found.metrics(left.number)["fastzk_is_serving"] == 0
        leader.start()
        wait_for(lambda: found.get(left.number, "/health/ready")[0] == 200, SECONDS, "two nodes to serve")
        leader.kill9()
        shutil.rmtree(leader.data_dir)
        leader.start()
        told = "no vote comes from 1 of those that are heard"
        wait_for(lambda: told in found.get(left.number, "/health/ready")[1], SECONDS, "an empty directory to be no help")


def test_what_names_sessions_is_for_who_has_all_permissions_on_the_root(disk: Path) -> None:
    with site(disk, 1) as found:
        with connected(found.ensemble.node(1)) as client:
            client.set_acls("/", [make_digest_acl("ann", "secret", all=True), make_digest_acl("bob", "hush", read=True)])
        for name in ("connections", "dump", "watches", "stat_reset"):
            status, text = found.get(1, f"/commands/{name}")
            assert (status, json.loads(text)["error"]) == (401, "Auth info is missing for the command")
        assert found.get(1, "/commands/dump", "digest bob:hush")[0] == 403
        assert found.get(1, "/commands/dump", "ip")[0] == 403
        assert found.get(1, "/commands/dump", "kerberos x")[0] == 401
        assert found.get(1, "/commands/dump", "digest ann:secret")[0] == 200
        assert found.get(1, "/commands/srvr")[0] == 200


def test_a_backup_is_what_the_command_writes_and_for_who_is_named(disk: Path) -> None:
    ann = "digest ann:secret"
    with site(disk, 1) as found:
        node = found.ensemble.node(1)
        with connected(node) as client:
            client.create("/hidden", b"secret", [make_digest_acl("bob", "hush", all=True)])
            assert [found.get(1, "/commands/snapshot", who)[0] for who in ("", "ip", ann)] == [401, 403, 403]
            client.set_acls("/", [make_acl("world", "anyone", all=True), make_digest_acl("ann", "secret", all=True)])
        status, taken, headers = found.fetch(1, "/commands/snapshot?streaming=true", ann)
        written = io.BytesIO()
        write_state(state := read_state(str(node.data_dir)), written)
        assert (status, taken) == (200, written.getvalue())
        assert (headers["last_zxid"], headers["snapshot_size"]) == (f"{state.end.last_zxid:#x}", str(len(taken)))
        assert found.get(1, "/commands/snapshot?streaming=false", ann)[0] == 400

        def is_second_refused() -> bool:
            with socket.create_connection(("127.0.0.1", found.ports[0]), SECONDS) as hasty:
                hasty.sendall(f"GET /commands/snap HTTP/1.1\r\nHost: x\r\nAuthorization: {ann}\r\n\r\n".encode())
                return found.fetch(1, "/commands/snap", ann)[0] == 429

        wait_for(is_second_refused, SECONDS, "one of two to be refused")
        wait_for(
            lambda: found.fetch(1, "/commands/snap", ann)[0] == 200, SECONDS, "the first one's end, though its client has left"
        )


def test_a_name_in_an_acl_that_is_no_utf_8_is_in_nobodys_way(disk: Path) -> None:
    """As a program in C writes it where text is Latin-1."""
    acl = [*OPEN_ACL_UNSAFE, make_digest_acl("ann", "secret", all=True), make_acl("digest", "j?rgen:hash", read=True)]
    body = records.encode_request(records.SetAcl("/", acl, -1)).replace(b"j?rgen", "jürgen".encode("latin-1"))
    with site(disk, 1) as found, RawClient((node := found.ensemble.node(1)).zk) as raw, Client(node.native_host) as client:
        raw.connect()
        raw.send_raw(1, OpCode.SET_ACL, body)
        assert raw.receive().err == 0
        assert found.fetch(1, "/commands/snapshot", "digest ann:secret")[0] == 200
        assert client.get_acls("/")[0][2].id.id == "j\ufffdrgen:hash"
        assert raw.call(records.GetAcl("/")).value(OpCode.GET_ACL)[0][2].id.id == "j\ufffdrgen:hash"


def test_snapshots_are_counted_and_one_that_is_given_up_is_told_until_the_next(disk: Path) -> None:
    with site(disk, 1, "--snapshot-entries", "20") as found, connected(node := found.ensemble.node(1)) as client:

        def told_after_writes(failed: int) -> dict[str, float]:
            for _ in range(20):
                client.set("/", bytes(500_000))
            wait_for(lambda: found.metrics(1)["fastzk_snapshot_failed"] == failed, SECONDS, "a snapshot to end")
            return found.metrics(1)

        assert found.metrics(1)["fastzk_snapshot_failed"] == 0
        for index in range(20, 40):
            (node.data_dir / "snapshots" / snapshot_name(index, TEMPORARY)).mkdir()
        assert told_after_writes(failed=1)["snapshottime_count"] == 0
        told = told_after_writes(failed=0)
        (duration_ms,) = map(int, re.findall(r"snapshot at entry \d+: \d+ bytes in (\d+) ms", node.log_tail()))
        assert (told["snapshottime_count"], told["snapshottime_sum"]) == (1, duration_ms)
        assert duration_ms > 0


def test_who_would_restore_over_http_is_told_what_to_do(alone: Site) -> None:
    status, content, _ = alone.fetch(1, "/commands/restore", body=bytes(4 << 20))
    assert status == 501
    assert "`fastzk restore FILE NODE_OPTIONS`" in json.loads(content)["error"]


@pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl): no TLS is tested")
def test_inside_tls_a_certificate_is_asked_for_and_counts(tmp_path: Path, disk: Path) -> None:
    authority = Authority(tmp_path)
    server, client = authority.issue("server", "/CN=localhost"), authority.issue("client", "/CN=ann")
    ensemble, (admin, metrics) = Ensemble(1, disk, ["--workers", "1"]), free_ports(2)
    tls = ["--tls-cert", str(server.certificate), "--tls-key", str(server.key), "--tls-ca", str(authority.own.certificate)]
    ensemble.node(1).command += ["--admin", f"https://localhost:{admin}", "--metrics", f"127.0.0.1:{metrics}", *tls]
    context = ssl.create_default_context(cafile=str(authority.own.certificate))
    with ensemble:
        with urllib.request.urlopen(f"http://127.0.0.1:{metrics}/metrics", timeout=SECONDS) as answer:
            assert b"znode_count" in answer.read()
        with pytest.raises(urllib.error.HTTPError, match="404") as refused:
            urllib.request.urlopen(f"http://127.0.0.1:{metrics}/commands/ruok", timeout=SECONDS)
        refused.value.close()
        with pytest.raises((urllib.error.URLError, OSError)):
            urllib.request.urlopen(f"https://localhost:{admin}/", timeout=SECONDS, context=context)
        context.load_cert_chain(client.certificate, client.key)
        with connected(ensemble.node(1)) as kazoo:
            kazoo.set_acls("/", [make_acl("x509", "CN=ann", all=True)])
        with urllib.request.urlopen(f"https://localhost:{admin}/commands/dump", timeout=SECONDS, context=context) as answer:
            assert json.loads(answer.read())["error"] is None
        authority.issue("server", "/CN=renewed")  # over the files that are in use

        def shown() -> str:
            with (
                socket.create_connection(("127.0.0.1", admin), SECONDS) as plain,
                context.wrap_socket(plain, server_hostname="localhost") as stream,
            ):
                return subject_name(stream.getpeercert(binary_form=True) or b"")

        wait_for(lambda: shown() == "CN=renewed", SECONDS, "the new certificate to be in use")
        good = server.certificate.read_bytes()
        server.certificate.write_text("this is no certificate\n")
        os.kill(admin_pid(ensemble.node(1)), 9)
        wait_for(lambda: "no HTTP inside TLS" in ensemble.node(1).log_tail(), SECONDS, "the next process to say what is wrong")
        with urllib.request.urlopen(f"http://127.0.0.1:{metrics}/metrics", timeout=SECONDS) as answer:
            assert b"znode_count" in answer.read(), "the port in the clear needs no certificate"
        server.certificate.write_bytes(good)
        assert shown() == "CN=renewed"


@pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl): no TLS is tested")
def test_connections_inside_tls_stand_apart(tmp_path: Path, disk: Path) -> None:
    authority = Authority(tmp_path)
    server, (secure,) = authority.issue("server", "/CN=localhost"), free_ports(1)
    tls = ["--tls-cert", str(server.certificate), "--tls-key", str(server.key), "--tls-client-auth", "none"]
    with site(disk, 1, "--zk-tls", f"localhost:{secure}", *tls) as found, connected(found.ensemble.node(1)) as plain:
        client = KazooClient(f"localhost:{secure}", use_ssl=True, ca=str(authority.own.certificate))
        client.start(SECONDS)
        try:
            told = found.command(1, "cons")
            for name, each in (("connections", plain), ("secure_connections", client)):
                assert [listed["session_id"] for listed in told[name]] == [each.client_id[0]]  # type: ignore[attr-defined]
        finally:
            client.stop()
            client.close()


def test_a_crowd_at_the_port_does_a_client_of_the_node_no_harm(disk: Path) -> None:
    """A thousand connections that hold on to their answers, as many as one process may have, while a client writes."""
    with site(disk, 1) as found, connected(found.ensemble.node(1)) as client, contextlib.ExitStack() as crowd:
        node = found.ensemble.node(1)
        client.create("/busy")
        for number in range(500):
            client.exists(f"/{number:03000}", watch=lambda event: None)  # so that there are long lists
        before = memory_bytes(admin_pid(node))[0]
        workers = node.worker_pids()
        for number in range(1000):
            greedy = crowd.enter_context(socket.create_connection(("127.0.0.1", found.ports[0])))
            greedy.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            greedy.sendall(
                (f"GET /{['commands/watches', 'metrics', 'commands/cons'][number % 3]} HTTP/1.1\r\nHost: x\r\n\r\n" * 4).encode()
            )
            if number % 10 == 0:
                begun_s = time.monotonic()
                client.set("/busy", b"x")
                assert time.monotonic() - begun_s < 2.0
        assert found.get(1, "/health/ready")[0] == 200, "a newcomer is answered"
        assert memory_bytes(admin_pid(node))[0] - before < 64 << 20
        assert node.worker_pids() == workers


def test_the_process_may_be_killed_and_comes_back(alone: Site) -> None:
    node = alone.ensemble.node(1)
    workers, pid = node.worker_pids(), admin_pid(node)
    before = alone.metrics(1)
    os.kill(pid, 9)

    def answers() -> bool:
        with contextlib.suppress(OSError):
            return alone.get(1, "/health/ready")[0] == 200
        return False

    wait_for(answers, SECONDS, "another process to answer")
    assert admin_pid(node) != pid
    assert node.worker_pids() == workers
    after = alone.metrics(1)
    assert after["process_start_time_seconds"] == before["process_start_time_seconds"], "the node was not started anew"
    assert after["process_cpu_seconds_total"] >= before["process_cpu_seconds_total"], "nor has it forgotten what it took"


def test_a_port_that_is_taken_is_one_clear_error(alone: Site, tmp_path: Path) -> None:
    zk, native = free_ports(2)
    command = [*alone.ensemble.node(1).command[:1], "--data-dir", str(tmp_path / "data"), "--zk", f"127.0.0.1:{zk}"]
    command += ["--native", f"127.0.0.1:{native}", "--admin", f"127.0.0.1:{alone.ports[0]}"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == 2
    assert f"--admin 127.0.0.1:{alone.ports[0]}" in done.stderr
    assert done.stderr.count("\n") == 1
