"""Goal: what nodes say to each other is read by nobody else, and taken from nobody else; clients notice nothing of it, nor of how
an ensemble comes to it.

Method: three real nodes with certificates as `fastzk cert` makes them, and a proxy between them that keeps all bytes."""

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.addresses import Address as Place
from fastzk.defs import ClientState
from fastzk.node.security.peer_certificates import PeerCertificates
from fastzk.testing.ensemble import Ensemble, Node, free_ports, monitored, wait_for
from fastzk.transport._waiter import Waiter
from fastzk.transport.peer_links import Links
from support.clients import kazoo_client
from support.command import fastzk
from support.growing import SUPER, GrowingEnsemble
from support.node_certificates import NodeFiles, Signer
from support.recorder import Recorder

pytestmark = pytest.mark.process
SECONDS = 20.0
HOST = "127.0.0.1"
SECRET_PATH, SECRET = "/who-sees-this-path", b"who sees this data"


def with_files(ensemble: Ensemble, signer: Signer) -> list[NodeFiles]:
    """Gives each node a certificate of its own, which counts from its next start on."""
    made = [
        NodeFiles(ensemble.home / f"tls-{node.number}", signer.sign(HOST, name=f"node{node.number}"), [signer])
        for node in ensemble.nodes
    ]
    for node, files in zip(ensemble.nodes, made, strict=True):
        node.command += files.options
    return made


def use(ensemble: Ensemble, recorders: Sequence[Recorder]) -> None:
    """Has each node call the others through these."""
    for node in ensemble.nodes:
        places = [ensemble.peers[n] if n + 1 == node.number else recorder.address for n, recorder in enumerate(recorders)]
        listed = ",".join(f"{number}={host}:{port}" for number, (host, port) in enumerate(places, 1))
        node.command[node.command.index("--peers") + 1] = listed


@pytest.mark.parametrize("is_sealed", [False, True], ids=["in the clear", "inside TLS"])
def test_who_stands_between_two_nodes_reads_neither_paths_nor_data(tmp_path: Path, is_sealed: bool) -> None:
    ensemble = Ensemble(3, tmp_path)
    if is_sealed:
        with_files(ensemble, Signer())
    with contextlib.ExitStack() as held:
        recorders = [held.enter_context(Recorder(address)) for address in ensemble.peers]
        use(ensemble, recorders)
        with ensemble, Client(ensemble.native_hosts, timeout=SECONDS) as client:
            client.create(SECRET_PATH, SECRET * 1000)
            ensemble.wait_all_serving()
            assert ensemble.digest()
        seen = [bytes(recorder.seen) for recorder in recorders]
    assert sum(map(len, seen)) > 1000 * len(SECRET)
    for words in (SECRET_PATH.encode(), SECRET):
        assert any(words in each for each in seen) is not is_sealed


class Writers:
    """Clients that write for as long as they are let, and take no error."""

    def __init__(self, nodes: Sequence[Node], ports: Sequence[int] = (), **files: str) -> None:
        """ports: theirs for clients inside TLS, who have these files."""
        hosts = ",".join(f"{HOST}:{port}" for port in ports) or ",".join(node.native_host for node in nodes)
        # A handshake on a busy machine may take longer than a client waits before it says that it is suspended.
        self._may_wait = bool(ports)
        self.states: list[ClientState] = []
        self._is_enough = threading.Event()
        self._held = contextlib.ExitStack()
        self._pool = self._held.enter_context(ThreadPoolExecutor())
        self.clients = [self._held.enter_context(Client(hosts, timeout=SECONDS, **files)) for _ in nodes]
        for number, client in enumerate(self.clients):
            client.add_listener(self.states.append)
            client.create(f"/{number}")
        self._writing = [self._pool.submit(self._write, client, f"/{number}") for number, client in enumerate(self.clients)]

    def _write(self, client: Client, path: str) -> int:
        for number in itertools.count():
            assert client.set(path, b"", version=number).version == number + 1, "a write is lost or doubled"
            if self._is_enough.is_set():
                return number + 1
        raise AssertionError("numbers do not end")

    def go_on(self, more: int = 100) -> None:
        """Waits for more writes."""
        reader = self.clients[0]
        version = reader.get("/0")[1].version
        wait_for(lambda: reader.get("/0")[1].version > version + more, SECONDS, "more writes")

    def end(self) -> None:
        """Raises what any of them has raised."""
        self._is_enough.set()
        with self._held:
            assert all(each.result() for each in self._writing)
        assert self._may_wait or ClientState.SUSPENDED not in self.states


@contextlib.contextmanager
def writing(nodes: Sequence[Node], ports: Sequence[int] = (), **files: str) -> Iterator[Writers]:
    writers = Writers(nodes, ports, **files)
    try:
        yield writers
    finally:
        writers.end()


def restart(ensemble: Ensemble, node: Node, writers: Writers) -> None:
    assert node.stop() == 0
    ensemble.restart(node)
    ensemble.wait_all_serving()
    writers.go_on()


def wait_for_files(ensemble: Ensemble, times: int) -> None:
    """Until each node has so often said that it uses new ones: two changes within a second are one to it."""
    said = "the certificates have changed and are in use"
    wait_for(lambda: all(told(node, said) >= times for node in ensemble.nodes), SECONDS, "new files")


def test_from_the_clear_to_tls_and_to_another_authority_while_clients_write(tmp_path: Path) -> None:
    ensemble = Ensemble(3, tmp_path)
    clear, *_ = [[*node.command] for node in ensemble.nodes]
    older, newer = Signer(), Signer()
    files = with_files(ensemble, older)
    sealed = [[*node.command] for node in ensemble.nodes]
    for node in ensemble.nodes:
        node.command += ["--insecure-listen", "peers"]
    first, *others = ensemble.nodes
    both, first.command = first.command, clear
    with ensemble, writing(ensemble.nodes) as writers:
        writers.go_on()
        first.command = both  # and so it stays, while the others need TLS
        restart(ensemble, first, writers)
        for node in others:
            node.command = sealed[node.number - 1]
            restart(ensemble, node, writers)
        epochs = [monitored(node.zk)["zk_applied_zxid"][:-8] for node in ensemble.nodes]
        for each in files:
            each.believe(older, newer)
        wait_for_files(ensemble, 1)
        for each in files:
            each.show(newer.sign(HOST))
            writers.go_on()
        wait_for_files(ensemble, 2)
        for each in files:
            each.believe(newer)
            writers.go_on()
        wait_for_files(ensemble, 3)
        writers.go_on()
        assert epochs == [monitored(node.zk)["zk_applied_zxid"][:-8] for node in ensemble.nodes], "somebody was taken for dead"


def test_status_says_that_one_has_missed_the_new_authority_while_all_still_serve(tmp_path: Path) -> None:
    ensemble, older, newer = Ensemble(3, tmp_path), Signer(), Signer()
    files = with_files(ensemble, older)
    first, _, late = ensemble.nodes

    def refusals() -> list[str]:
        return [monitored(node.zk)["zk_peer_tls_refusals"] for node in ensemble.nodes]

    with ensemble:
        files[0].show(newer.sign(HOST))  # a step too early
        wait_for(lambda: monitored(first.zk)["zk_tls_files_unused"] == "1", SECONDS, "it to keep what it has")
        assert (
            f"New certificate files are not in use at {first.zk_host}" in fastzk(tmp_path, "status", first.zk_host, code=1).stdout
        )
        files[0].show(older.sign(HOST))
        fastzk(tmp_path, "status", "--wait", str(SECONDS), first.zk_host)
        for each in files[:2]:
            each.believe(older, newer)
        wait_for(lambda: [told(node, "and are in use") for node in ensemble.nodes] == [2, 1, 0], SECONDS, "new files")
        files[0].show(newer.sign(HOST))
        wait_for(lambda: refusals() == ["1", "0", "0"], SECONDS, "one to be refused")
        said = fastzk(tmp_path, "-s", ensemble.native_hosts, "status", code=1).stdout
        assert f"Certificates are refused or missing between {first.zk_host} and other nodes" in said
        assert told(first, "no new connection to node 3") == 1
        files[1].show(newer.sign(HOST))
        wait_for(lambda: refusals() == ["1", "1", "0"], SECONDS, "the other to be refused")
        late.stop()
        late.start()
        wait_for(lambda: "TLS fails with 2 of" in fastzk(tmp_path, "status", late.zk_host, code=1).stdout, SECONDS, "it to say so")
        files[2].believe(older, newer)
        fastzk(tmp_path, "-s", ensemble.native_hosts, "status", "--wait", str(SECONDS))


def test_clients_inside_tls_go_over_to_another_authority_while_they_write(tmp_path: Path) -> None:
    ensemble, ports = Ensemble(3, tmp_path), free_ports(3)
    older, newer = Signer(), Signer()
    files = with_files(ensemble, older)
    for node, port in zip(ensemble.nodes, ports, strict=True):
        node.command += ["--zk-tls", f"{HOST}:{port}"]
    own = NodeFiles(tmp_path / "alice", older.sign(name="alice"), [older])
    named = {"ca": str(own.authorities), "certfile": str(own.certificate), "keyfile": str(own.key)}
    with ensemble, writing(ensemble.nodes, ports, **named) as writers:
        for each in (own, *files):
            each.believe(older, newer)
        wait_for_files(ensemble, 1)
        own.show(newer.sign(name="alice"))
        for each in files:
            each.show(newer.sign(HOST))
        wait_for_files(ensemble, 2)
        for each in (own, *files):
            each.believe(newer)
        wait_for_files(ensemble, 3)
        writers.go_on()
        for node in ensemble.nodes:  # so that each client comes in anew
            restart(ensemble, node, writers)


def told(node: Node, text: str) -> int:
    """How often a node's log has it."""
    return node.log_path.read_text().count(text)


def test_a_new_node_joins_with_a_certificate_of_its_own(tmp_path: Path) -> None:
    signer = Signer()
    files = NodeFiles(tmp_path / "tls", signer.sign(HOST), [signer])
    with GrowingEnsemble(1, tmp_path, files.options) as ensemble:
        with kazoo_client(ensemble.zk_hosts, SECONDS) as admin:
            admin.add_auth("digest", SUPER)
            admin.create("/before", b"1")
            second = ensemble.add()
            admin.reconfig(ensemble.spec(second), None, None)
        ensemble.wait_all_serving()
        assert ensemble.digest()


@contextlib.contextmanager
def impostor(ensemble: Ensemble, number: int, files: NodeFiles | None) -> Iterator[Callable[[], bool]]:
    """Somebody who calls himself one of the nodes; each call of what this gives says something to the others."""
    peers = dict(enumerate(itertools.starmap(Place, ensemble.peers), 1))
    tls = PeerCertificates(files.config(number, peers)) if files else None
    links = Links(number, peers, [], 5, Waiter(), uid=99, tls=tls)

    def speak() -> bool:
        links.send_all([b"believe me"])
        assert links.receive(links.waiter.wait(5)) == []
        return False

    yield speak
    links.close()


def test_who_is_not_the_node_is_not_heard_and_the_others_go_on(tmp_path: Path) -> None:
    """Somebody with a member's number calls the others; then a member's own key is called back."""
    signer = Signer()
    ensemble = Ensemble(3, tmp_path)
    files = with_files(ensemble, signer)
    with ensemble, contextlib.ExitStack() as held:
        wrong = ensemble.followers()[0]
        others = [node for node in ensemble.nodes if node is not wrong]
        writers = held.enter_context(writing(others))
        for certificate, says in (
            (signer.sign("h9"), f"node {wrong.number} is at {HOST}, and it shows the certificate of CN=h9, which is for h9"),
            (signer.sign(HOST, seconds=-10), "no TLS: certificate has expired"),
            (Signer().sign(HOST), "no TLS: unable to get local issuer certificate"),
            (signer.sign(name="alice"), "a client's, and no node's"),
            (None, "nodes speak inside TLS here"),
        ):
            made = certificate and NodeFiles(ensemble.home / "impostor", certificate, [signer])
            with impostor(ensemble, wrong.number, made) as speak:
                wait_for(lambda speak=speak, says=says: speak() or told(others[0], says), SECONDS, f"{says!r} in a log")
            assert told(others[0], says) == 1
        writers.go_on()
        stolen = signer.sign(HOST, name="stolen")
        files[wrong.number - 1].show(stolen)
        wait_for(lambda: told(wrong, "the certificates have changed and are in use"), SECONDS, "the key to be in use")
        for node in others:
            files[node.number - 1].refuse(stolen)
            wait_for(lambda node=node: told(node, "certificate revoked (--tls-crl)"), SECONDS, "it to be refused")
        wait_for(lambda: wrong.mode() == "", SECONDS, "it to serve nobody")
        writers.go_on()
        files[wrong.number - 1].show(signer.sign(HOST))
        ensemble.wait_all_serving()
        writers.go_on()
