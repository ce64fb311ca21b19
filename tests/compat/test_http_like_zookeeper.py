"""Goal: a program that asks ZooKeeper's AdminServer, or scrapes it, reads ours.

Method: the same client does the same at a real ZooKeeper 3.9 and at a real node; then each command is asked of both, and the forms
of the answers are compared: members, in whatever order, and the types of their values.  The list of metrics that ours are held
against is held against ZooKeeper's own."""

import json
import re
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from fastzk.testing.ensemble import Ensemble, free_ports, wait_for
from support import maven
from support.zookeeper import ZooKeeper

pytestmark = pytest.mark.process

POM = Path(__file__).parent / "java" / "zookeeper-http" / "pom.xml"
LIST = Path(__file__).parents[1] / "unit" / "zookeeper-metrics.txt"
CONFIG = """admin.enableServer=true
admin.serverAddress=127.0.0.1
admin.serverPort={}
metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
metricsProvider.httpHost=127.0.0.1
metricsProvider.httpPort={}
"""
SECONDS = 20.0
# Where there is a Java, a log of traces, or a restore over HTTP.
DIFFERENT = {"environment", "monitor", "system_properties", "set_trace_mask", "restore"}


def get(port: int, path: str) -> tuple[int, str]:
    """Status and text."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=SECONDS) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


@pytest.fixture(scope="module")
def ports(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[int, int, int]]:
    """Where ZooKeeper has its commands and its metrics, and fastzk both; each with a client that owns a znode and watches it."""
    try:
        jars = maven.classpath(POM)
    except maven.Unavailable as missing:
        pytest.skip(f"there is no ZooKeeper to compare with: {missing}")
    directory = tmp_path_factory.mktemp("http")
    commands, metrics, own = free_ports(3)
    ensemble = Ensemble(1, directory, ["--workers", "1", "--admin", f"127.0.0.1:{own}"])
    with ZooKeeper(jars, directory, config=CONFIG.format(commands, metrics)) as theirs, ensemble:
        clients = [KazooClient(host) for host in (theirs.zk_host, ensemble.zk_hosts)]
        for client in clients:
            client.start(SECONDS)
            client.create("/e", b"xyz", ephemeral=True)
            client.exists("/e", watch=lambda event: None)
            client.set_acls("/", [make_acl("world", "anyone", all=True), make_digest_acl("ann", "secret", all=True)])
        yield commands, metrics, own
        for client in clients:
            client.stop()
            client.close()


def form(value: Any) -> Any:
    """Types in place of values.  What is a key by its value stands for all such keys."""
    if isinstance(value, dict):
        return {"KEY" if re.fullmatch(r"-?\d+|/.*", key) else key: form(each) for key, each in value.items()}
    return [form(value[0])] if isinstance(value, list) and value else type(value).__name__


def test_each_command_answers_in_the_same_form(ports: tuple[int, int, int]) -> None:
    theirs, _, ours = ports
    names = re.findall(r'href="/commands/(\w+)"', get(theirs, "/commands")[1])
    assert len(names) > 25
    assert set(names) - {"restore"} == set(re.findall(r'href="/commands/(\w+)"', get(ours, "/commands")[1]))
    for name in [*(name for name in names if name not in DIFFERENT), "srvr", "stat", "mntr2"]:
        (status, text), (own_status, own_text) = (get(port, f"/commands/{name}") for port in (theirs, ours))
        assert own_status == status, name
        expected, told = json.loads(text), json.loads(own_text)
        if name == "hash":
            assert told.keys() == expected.keys()  # a new ZooKeeper has none yet
            continue
        assert form(told) == form(expected), name
        assert (told["command"], told["error"]) == (expected["command"], expected["error"])


def test_a_snapshot_says_in_its_headers_what_it_is(ports: tuple[int, int, int]) -> None:
    for port in (ports[0], ports[2]):
        url = f"http://127.0.0.1:{port}/commands/snapshot?streaming=true"
        request = urllib.request.Request(url, headers={"Authorization": "digest ann:secret"})
        with urllib.request.urlopen(request, timeout=SECONDS) as answer:
            size = str(len(answer.read()))
        told = answer.headers
        assert (told["Content-Type"], told["Content-Length"], told["snapshot_size"]) == ("application/octet-stream", size, size)
        assert int(told["last_zxid"], 0) > 0


def test_the_list_of_metrics_is_zookeeper_s(ports: tuple[int, int, int]) -> None:
    listed = dict(reversed(line.split()) for line in LIST.read_text().splitlines() if line[0] != "#")

    def told() -> dict[str, str]:
        return dict(re.findall(r"^# TYPE (\w+) (\w+)$", get(ports[1], "/metrics")[1], re.MULTILINE))

    wait_for(lambda: "znode_count" in told(), SECONDS, "ZooKeeper's metrics")
    theirs = {name: kind for name, kind in told().items() if name in listed or not name.startswith(("jvm_", "process_"))}
    assert theirs.items() <= listed.items()
    # What is left members of an ensemble tell, and ZooKeeper 3.10, or who has quotas.
    left = listed.keys() - theirs.keys()
    assert len(left) < 20
    assert not [name for name in left if not re.search("proposal_size|leader|learner|sync|quorum|ttl_node|quota", name)]
