"""Goal: a zoo.cfg is all that a node needs, and starts it again, too.

Method: a real node from a file with its myid, as the official image writes it; a client of ZooKeeper's protocol writes and, after
a restart, finds what it wrote.  Three nodes from one file and one dynamic file, as configuration management lays them down."""

import re
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from fastzk.testing.ensemble import STOP_S_MAX, Node, four_letter_word, free_ports, node_command, wait_for
from support.certificates import has_openssl
from support.node_certificates import NodeFiles, Signer

pytestmark = pytest.mark.process


def test_a_node_lives_by_its_zoo_cfg(tmp_path: Path) -> None:
    port, native, admin, metrics = free_ports(4)
    data = tmp_path / "data"
    data.mkdir()
    (data / "myid").write_text("3\n")
    file = tmp_path / "zoo.cfg"
    file.write_text(
        f"dataDir={data}\ntickTime=2500\nsyncLimit=2\nclientPortAddress=127.0.0.1\nclientPort={port}\nadmin.enableServer=true\n"
        f"admin.serverPort={admin}\nadmin.serverAddress=127.0.0.1\nmetricsProvider.httpPort={metrics}\nmetricsProvider.httpHost=127.0.0.1\n"
        "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"
        f"4lw.commands.whitelist=conf,mntr,srvr\nserver.3=localhost:2888:3888\naudit.enable=true\n"
    )
    node = Node(3, ("127.0.0.1", port), ("127.0.0.1", native), "", tmp_path / "home", ())
    node.command = [*node_command(), str(file), "--workers", "1"]
    try:
        for start in range(2):
            node.start()
            wait_for(lambda: node.mode() == "standalone", 30.0, "a node that serves")
            settings = four_letter_word(node.zk, "conf").splitlines()
            assert {"tickTime=2500", f"clientPort={port}"} <= set(settings)
            assert "not in the whitelist" in four_letter_word(node.zk, "ruok")
            for page, told in ((f"{admin}/commands/ruok", b'"error" : null'), (f"{metrics}/metrics", b"\nznode_count ")):
                with urllib.request.urlopen(f"http://127.0.0.1:{page}", timeout=STOP_S_MAX) as answer:
                    assert told in answer.read()
            client = KazooClient(node.zk_host)
            client.start(STOP_S_MAX)
            try:
                if start == 0:
                    client.create("/kept", b"here")
                assert client.get("/kept")[0] == b"here"
            finally:
                client.stop()
                client.close()
            assert node.stop() == 0
    finally:
        if node.is_running:
            node.kill9()
    log = node.log_path.read_text()
    assert "node 3 serves clients" in log
    assert "line 3: syncLimit: not needed" in log
    assert sorted(path.name for path in data.iterdir()) == ["fastzk", "myid", "zookeeper_audit.log"]
    assert "operation=create\tznode=/kept" in (data / "zookeeper_audit.log").read_text()


def stores(home: Path) -> str:
    """Lines that have nodes speak inside TLS, with key and authorities in stores as Java makes them."""
    signer = Signer()
    files = NodeFiles(home, signer.sign("localhost"), [signer])
    for name, options in (
        ("keys", ["-inkey", files.key, "-in", files.certificate]),
        ("trust", ["-nokeys", "-in", files.authorities]),
    ):
        command = ["openssl", "pkcs12", "-export", *options, "-passout", "pass:hush", "-out", home / f"{name}.p12"]
        subprocess.run(command, check=True)
    (home / "password").write_text("hush")
    lines = [f"ssl.quorum.{store}Store.passwordPath={home}/password" for store in ("key", "trust")]
    lines += [f"ssl.quorum.keyStore.location={home}/keys.p12", f"ssl.quorum.trustStore.location={home}/trust.p12"]
    return "\n".join(["sslQuorum=true", *lines, ""])


def come_back_empty(node: Node, data: Path) -> None:
    """A member has lost its directory, and ZooKeeper's old one is still there: its operator does what he is told."""
    assert node.stop() == 0
    shutil.rmtree(data / "fastzk")
    (data / "version-2").mkdir()
    (data / "version-2" / "snapshot.1").touch()
    node.start()
    assert node.wait_end() == 2
    (told,) = re.findall(r"start it once with (--data-dir) (\S+)", node.log_tail())
    for command in ([*node.command, *told], node.command):
        assert not node.is_running or node.stop() == 0
        node.command = command
        node.start()
        wait_for(lambda: node.mode() == "follower", 30.0, "the member to serve again")


@pytest.mark.parametrize("has_tls", [False, True])
def test_three_nodes_find_each_other_by_their_server_lines(tmp_path: Path, has_tls: bool) -> None:
    if has_tls and not has_openssl():
        pytest.skip("the openssl command is not installed (apt-get install openssl): nobody makes stores")
    more = stores(tmp_path / "tls") if has_tls else ""
    ports = free_ports(9)
    clients = dict(enumerate(ports[:3], 1))
    dynamic = tmp_path / "zoo.cfg.dynamic.100000000"
    lines = (f"server.{n}=localhost:{ports[n + 2]}:{ports[n + 5]}:participant;127.0.0.1:{port}\n" for n, port in clients.items())
    dynamic.write_text("".join(lines))
    nodes = []
    for number, port in clients.items():
        home = tmp_path / str(number)
        home.mkdir()
        (home / "myid").write_text(f"{number}\r\n")
        (home / "zoo.cfg").write_text(f"dataDir={home}\ninitLimit=10\nsyncLimit=5\ndynamicConfigFile={dynamic}\n{more}")
        node = Node(number, ("127.0.0.1", port), ("127.0.0.1", port), "", home / "log", ())
        node.command = [*node_command(), "--config", str(home / "zoo.cfg"), "--workers", "1"]
        nodes.append(node)
    try:
        for node in nodes:
            node.start()
        wait_for(
            lambda: sorted(node.mode() for node in nodes) == ["follower", "follower", "leader"], 30.0, "a leader and two followers"
        )
        client = KazooClient(nodes[0].zk_host)
        client.start(STOP_S_MAX)
        try:

            def are_told() -> bool:
                text = client.get("/zookeeper/config")[0].decode()
                told = re.findall(r"server\.(\d)=localhost:(\d+):.*;127\.0\.0\.1:(\d+)", text)
                return told == [(str(n), str(ports[n + 2]), str(port)) for n, port in clients.items()]

            wait_for(are_told, 10.0, "/zookeeper/config with the members, and where their clients go")
        finally:
            client.stop()
            client.close()
        if has_tls:
            shown = ssl.get_server_certificate(("localhost", ports[3]), timeout=STOP_S_MAX)
            assert shown in (tmp_path / "tls" / "node.crt").read_text()
        else:
            come_back_empty(nodes[2], tmp_path / "3")
        assert [node.stop() for node in nodes] == [0, 0, 0]
    finally:
        for node in nodes:
            if node.is_running:
                node.kill9()
