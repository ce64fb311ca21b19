"""Goal: bytes that no client means harm nobody: their connection is closed, and that is all.  Nor does a file that is damaged.

Method: three real nodes.  Each of a node's ports gets some thousand inputs, one connection each, several at a time,
while a control session at that node and one at another keep reading and writing.  Afterwards: no control request
failed, no process of the node was replaced, its memory has not grown, its address space never grew by what a length
announced, and all nodes agree.  Files that people hand over are read in a process with limits on memory and time.
`make fuzz` does the same with a hundred thousand inputs for each port and ten thousand files of each kind."""

import contextlib
import io
import itertools
import random
import socket
import ssl
import struct
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from kazoo.client import KazooClient, KazooState

from fastzk import Client
from fastzk.raft.settings import Limits
from fastzk.testing.ensemble import Address, Ensemble, Node, free_ports
from support.certificates import Authority, has_openssl
from support.clients import kazoo_client
from support.command import fastzk
from support.hostile import (
    VALID_SESSION,
    Input,
    attack,
    ensemble_inputs,
    http_inputs,
    message,
    native_inputs,
    parts,
    records_of_noise,
    shake_hands,
    tls_inputs,
    valid_requests,
    zk_inputs,
)
from support.node_certificates import NodeFiles, Signer

pytestmark = pytest.mark.process

COUNT = 2000
COUNT_LONG = 100_000
FILES = 40
FILES_LONG = 10_000
AT_ONCE = 8
SEED = 20260714
GROWTH_BYTES_MAX = 48 << 20  # of resident memory; a leak of 500 bytes for each long input would be seen
PEAK_BYTES_MAX = 1 << 30  # of address space: less than what a length of 2^31-1 announces

LARGE = bytes(1_000_000)

LINES_MAX = 1000  # of the log: some twenty, and one for each thousandth input

Inputs = Callable[[random.Random], Iterator[Input]]


@dataclass
class Control:
    """A client that does no harm, and notices when any is done to it."""

    client: KazooClient
    path: str
    states: list[str] = field(default_factory=list)
    requests: int = 0
    failure: BaseException | None = None

    def run(self, is_over: threading.Event) -> None:
        try:
            while not is_over.is_set():
                self.requests += 1
                self.client.set(self.path, b"%d" % self.requests)
                assert self.client.get(self.path)[0] == b"%d" % self.requests
        except BaseException as failure:
            self.failure = failure


@pytest.fixture(scope="module")
def shared_ensemble(disk: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ensemble]:
    """Three nodes that answer all that there is."""
    users = tmp_path_factory.mktemp("sasl") / "users"
    users.touch(0o600)
    users.write_text("bob:secret\n")
    nodes = Ensemble(3, disk, ["--4lw-whitelist", "*", "--sasl-users", str(users)])
    nodes.node(1).command += ["--admin", f"127.0.0.1:{free_ports(1)[0]}"]
    with nodes:
        yield nodes


@pytest.fixture
def controls(shared_ensemble: Ensemble) -> Iterator[list[Control]]:
    with controlled(shared_ensemble) as found:
        yield found


@contextlib.contextmanager
def controlled(ensemble: Ensemble) -> Iterator[list[Control]]:
    """One control at node 1, which is attacked, and one at node 2; they must see nothing of the attack."""
    found = []
    for node in ensemble.nodes[:2]:
        client = KazooClient(node.zk_host, timeout=20.0)
        client.start(timeout=20.0)
        path = f"/control-{node.number}"
        client.ensure_path(path)
        found.append(Control(client, path))
        client.add_listener(found[-1].states.append)
    is_over = threading.Event()
    threads = [threading.Thread(target=control.run, args=(is_over,)) for control in found]
    for thread in threads:
        thread.start()
    yield found
    is_over.set()
    for thread in threads:
        thread.join()
    for control in found:
        control.client.stop()
        control.client.close()


def throw(address: Address, inputs: Iterator[Input], count: int) -> None:
    """So many inputs, several at a time."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for _ in pool.map(lambda each: attack(address, each), itertools.islice(inputs, count)):
            pass


def port_of(node: Node, ensemble: Ensemble, port: str) -> Address:
    if port == "http":
        return "127.0.0.1", int(node.command[-1].rpartition(":")[2])
    return {"zk": node.zk, "native": node.native, "ensemble": ensemble.peers[node.number - 1]}[port]


def fill_log_window(node: Node) -> None:
    """A member keeps the newest entries for the others, up to so many bytes: in a long run it comes to that, whatever they are."""
    with kazoo_client(node.zk_host, 20.0) as client:
        client.create("/large", ephemeral=True)
        for _ in range(Limits().window_spare_bytes_max // len(LARGE) + 1):
            client.set("/large", LARGE)


def withstand(ensemble: Ensemble, controls: list[Control], port: str, inputs: Inputs, count: int) -> None:
    node, generator = ensemble.node(1), random.Random(SEED)
    address, stream = port_of(node, ensemble, port), inputs(generator)
    if port == "http":
        count //= 10  # who is refused there has a second to take the reason
    # What is allocated once and kept is allocated now.
    if count == COUNT_LONG:
        fill_log_window(node)
    throw(address, stream, count // 4)
    pids, rss_bytes, peak_bytes = node.pids(), node.rss_bytes(), node.peak_bytes()
    before = [control.requests for control in controls]
    throw(address, stream, count - count // 4)
    throw(address, inputs(generator), count // 4)  # the first ones again: they announce the lengths
    for control, requests in zip(controls, before, strict=True):
        assert control.failure is None, f"{control.path}: {control.failure!r}"
        assert KazooState.SUSPENDED not in control.states
        assert control.requests > requests
    assert node.pids() == pids, "a process did not survive"
    assert node.rss_bytes() - rss_bytes < GROWTH_BYTES_MAX
    assert node.peak_bytes() - peak_bytes < PEAK_BYTES_MAX
    assert ensemble.node(2).is_running


def replies(node: Node, port: str) -> Iterator[tuple[int, int]]:
    """(xid, err) of each answer to the session whose truncations are sent."""
    end, found = struct.pack(">ii", 16, len(valid_requests()) - 1), b""  # the goodbye's: a header alone
    with socket.create_connection(getattr(node, port), timeout=20.0) as stream:
        if port == "native":
            shake_hands(stream)
        stream.sendall(message(VALID_SESSION) if port == "native" else VALID_SESSION)
        while end not in found:
            more = stream.recv(65536)
            assert more, f"closed after {found!r}"
            found += more
    frames = io.BytesIO(b"".join(parts(found)) if port == "native" else found)
    while head := frames.read(4):
        yield struct.unpack_from(">i8xi", frames.read(*struct.unpack(">i", head)))


@pytest.mark.parametrize("port", ["zk", "native"])
def test_what_is_cut_short_is_right_when_whole(shared_ensemble: Ensemble, port: str) -> None:
    """Else its truncations would be refused at the first byte, and would show nothing."""
    _, *answers = replies(shared_ensemble.node(1), port)
    reconfig = next(xid for xid, request in enumerate(valid_requests()) if request[8:12] == struct.pack(">i", 16))
    assert {xid: err for xid, err in answers if err} == {reconfig: -102}
    assert [xid for xid, _ in answers if xid > 0] == list(range(1, len(valid_requests())))


PORTS = [("zk", zk_inputs), ("native", native_inputs), ("ensemble", ensemble_inputs), ("http", http_inputs)]


@pytest.mark.parametrize(("port", "inputs"), PORTS, ids=[port for port, _ in PORTS])
def test_hostile_bytes(shared_ensemble: Ensemble, controls: list[Control], port: str, inputs: Inputs) -> None:
    withstand(shared_ensemble, controls, port, inputs, COUNT)


@pytest.fixture(scope="module")
def gated(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Node, Address, ssl.SSLContext]]:
    """A node with TLS that lets everybody in."""
    directory = tmp_path_factory.mktemp("gated")
    authority, (port,) = Authority(directory), free_ports(1)
    server = authority.issue("server", "/CN=localhost")
    options = ["--zk-tls", f"127.0.0.1:{port}", "--tls-client-auth", "none"]
    options += ["--tls-cert", str(server.certificate), "--tls-key", str(server.key)]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(authority.own.certificate)
    with Ensemble(1, directory, options) as ensemble:
        yield ensemble.node(1), ("127.0.0.1", port), context


def withstand_tls(gated: tuple[Node, Address, ssl.SSLContext], inputs: Inputs, count: int, *, is_inside: bool) -> None:
    node, address, context = gated
    stream = inputs(random.Random(SEED))
    with (
        Client(f"127.0.0.1:{address[1]}", use_ssl=True, verify_certs=False) as client,
        ThreadPoolExecutor(AT_ONCE) as pool,
    ):
        client.create("/control", ephemeral=True)
        for part in (count // 4, count):
            pids, rss_bytes = node.pids(), node.rss_bytes()
            for _ in pool.map(lambda each: attack(address, each, context, is_inside=is_inside), itertools.islice(stream, part)):
                pass
            assert client.exists("/control", timeout=20.0) is not None
        assert node.pids() == pids, "a process did not survive"
        assert node.rss_bytes() - rss_bytes < GROWTH_BYTES_MAX


GATED = [
    ("with", tls_inputs, False),
    ("behind", records_of_noise, False),
    ("zk", zk_inputs, True),
    ("native", native_inputs, True),
]


@pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl)")
@pytest.mark.parametrize(("name", "inputs", "is_inside"), GATED, ids=[name for name, _, _ in GATED])
def test_hostile_bytes_with_tls_and_inside_it(
    gated: tuple[Node, Address, ssl.SSLContext], name: str, inputs: Inputs, is_inside: bool
) -> None:
    withstand_tls(gated, inputs, COUNT // 8, is_inside=is_inside)


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("name", "inputs", "is_inside"), GATED, ids=[name for name, _, _ in GATED])
def test_many_hostile_bytes_with_tls_and_inside_it(
    gated: tuple[Node, Address, ssl.SSLContext], name: str, inputs: Inputs, is_inside: bool
) -> None:
    withstand_tls(gated, inputs, COUNT_LONG // 10, is_inside=is_inside)  # a handshake takes milliseconds


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize(("port", "inputs"), PORTS, ids=[port for port, _ in PORTS])
def test_many_hostile_bytes(shared_ensemble: Ensemble, controls: list[Control], port: str, inputs: Inputs) -> None:
    withstand(shared_ensemble, controls, port, inputs, COUNT_LONG)


@pytest.mark.parametrize(
    "count", [COUNT // 2, pytest.param(COUNT_LONG, marks=[pytest.mark.long, pytest.mark.timeout(1200)])], ids=["some", "many"]
)
def test_hostile_bytes_where_nodes_speak_inside_tls(tmp_path: Path, count: int) -> None:
    signer = Signer()
    files = NodeFiles(tmp_path / "tls", signer.sign("127.0.0.1"), [signer])
    with Ensemble(3, tmp_path, files.options) as ensemble, controlled(ensemble) as controls:
        withstand(ensemble, controls, "ensemble", tls_inputs, count)


def test_all_nodes_agree_afterwards(shared_ensemble: Ensemble) -> None:
    shared_ensemble.wait_all_serving()
    assert shared_ensemble.digest()


def test_the_log_is_not_full_of_it(shared_ensemble: Ensemble) -> None:
    assert shared_ensemble.node(1).log_path.read_bytes().count(b"\n") < LINES_MAX


@pytest.mark.parametrize(
    "count", [FILES, pytest.param(FILES_LONG, marks=[pytest.mark.long, pytest.mark.timeout(1200)])], ids=["some", "many"]
)
def test_damaged_files(tmp_path: Path, count: int) -> None:
    """A zoo.cfg, an export, certificates and lists of users: each is read, or refused in the words that are meant for it."""
    for words in (["ca"], ["node", "localhost"]):
        fastzk(tmp_path, "cert", *words, "--dir", str(tmp_path))
    command = [sys.executable, "-m", "support.hostile_files", str(SEED), str(count), str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
