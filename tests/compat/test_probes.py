"""Goal: the probes that people have for ZooKeeper find a node well without a change of theirs, and one that is away ill.

Method: each as it is written in images, charts and scripts, but for ports and files, at a node that clients reach in the clear and
inside TLS; then at the same ports, when it has ended."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fastzk.testing.ensemble import Ensemble, free_ports
from support.certificates import Authority, has_openssl

pytestmark = pytest.mark.process

ZKSERVER = Path(__file__).parents[2] / "deploy" / "docker" / "zkServer.sh"
SECONDS = 30.0
PROBES = {
    "the official image's users": "echo ruok | nc localhost {zk} | grep imok",
    "Bitnami's chart": 'echo "ruok" | timeout 2 nc -w 2 localhost {zk} | grep imok',
    "Bitnami's image": 'echo "ruok" | timeout 5 nc -w 5 -q 1 localhost {zk} | grep imok',
    "Bitnami's image, inside TLS": 'echo "ruok" | timeout 5 openssl s_client -quiet -crlf -connect localhost:{tls} '
    "-cert {files}/probe.pem -key {files}/probe.key | grep imok",
    "Bitnami's chart with useAdmin, live": "curl -s -m 2 http://localhost:{admin}/commands/ruok | grep ruok",
    "Bitnami's chart with useAdmin, ready": "curl -s -m 2 http://localhost:{admin}/commands/ruok | grep error | grep null",
    "zkServer.sh status in our image": "ZOO_PORT_NUMBER={zk} {zkserver} status | grep Mode",
    "zkServer.sh status": "java -cp {jars} org.apache.zookeeper.client.FourLetterWordMain localhost {zk} srvr false | grep Mode",
}


@pytest.fixture(scope="module")
def places(disk: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[dict[str, object], dict[str, object]]]:
    """What stands for the words in braces: at a node that serves, and where there is none."""
    if not has_openssl():
        pytest.skip("the openssl command is not installed (apt-get install openssl): there are no certificates")
    files = tmp_path_factory.mktemp("probes")
    authority = Authority(files)
    node, _ = authority.issue("node", "/CN=localhost"), authority.issue("probe", "/CN=probe")
    tls, admin, *away = free_ports(5)
    options = ["--workers", "1", "--zk-tls", f"localhost:{tls}", "--admin", f"127.0.0.1:{admin}"]
    options += ["--tls-cert", str(node.certificate), "--tls-key", str(node.key), "--tls-ca", str(authority.own.certificate)]
    with Ensemble(1, disk, options) as ensemble:
        here: dict[str, object] = {"zk": ensemble.node(1).zk[1], "tls": tls, "admin": admin, "files": files, "zkserver": ZKSERVER}
        yield here, here | dict(zip(("zk", "tls", "admin"), away, strict=True))


@pytest.mark.parametrize("name", PROBES)
def test_a_probe_tells_a_node_that_serves_from_one_that_is_away(
    places: tuple[dict[str, object], dict[str, object]], name: str, request: pytest.FixtureRequest
) -> None:
    probe = PROBES[name]
    for program in ("nc", "curl"):
        if f"{program} " in probe.replace("{zkserver}", "nc") and shutil.which(program) is None:
            pytest.skip(f"{program} is not installed (apt-get install netcat-openbsd curl)")
    java_jars: Callable[[str], str] | None = request.getfixturevalue("java_jars") if "{jars}" in probe else None
    jars = java_jars("zookeeper-3.10") if java_jars else ""

    def status(place: dict[str, object]) -> int:
        command = ["bash", "-o", "pipefail", "-ec", probe.format(jars=jars, **place)]
        return subprocess.run(command, capture_output=True, timeout=SECONDS).returncode

    here, away = places
    assert status(here) == 0
    assert status(away) != 0
