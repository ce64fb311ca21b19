"""Goal: a certificate that --tls-crl refuses opens none of a node's ports: one listener without the list would make it worthless.

Method: a real node with all ports that clients reach inside TLS; clients of one authority: one is on the list, one comes on it."""

import socket
import ssl
from contextlib import ExitStack, closing
from http.client import HTTPSConnection
from pathlib import Path

import pytest
from cryptography import x509

from fastzk.testing.ensemble import Address, Ensemble, four_letter_word, free_ports, wait_for
from support.command import fastzk

pytestmark = pytest.mark.process

SECONDS = 20.0


def context_of(certificates: Path, name: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=str(certificates / "ca.crt"))
    context.load_cert_chain(certificates / f"client.{name}.crt", certificates / f"client.{name}.key")
    return context


def is_answered(connection: HTTPSConnection) -> bool:
    """On the connection that it has, once it has one."""
    try:
        connection.request("GET", "/metrics")
        return bool(connection.getresponse().read())
    except ssl.SSLError, ConnectionError:
        return False


def answer(address: Address, certificates: Path, name: str) -> bytes:
    """What somebody with a certificate is told; empty when he is not let in."""
    context = context_of(certificates, name)
    try:
        with (
            socket.create_connection(address, SECONDS) as plain,
            context.wrap_socket(plain, server_hostname="localhost") as stream,
        ):
            stream.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
            return stream.recv(100)
    except ssl.SSLError, ConnectionError:
        return b""


@pytest.mark.parametrize("is_key_broken", [False, True])
def test_a_certificate_on_the_list_opens_no_port(tmp_path: Path, is_key_broken: bool) -> None:
    for words in (["ca"], ["node", "localhost"], ["client", "ann"], ["client", "bob"], ["client", "eve"]):
        fastzk(tmp_path, "cert", *words, "--dir", str(tmp_path))
    bob, eve = (x509.load_pem_x509_certificate((tmp_path / f"client.{name}.crt").read_bytes()) for name in ("bob", "eve"))
    (tmp_path / "refused").write_text(f"serial={eve.serial_number:X}\n")
    ports = dict(zip(("--zk-tls", "--admin", "--metrics"), free_ports(3), strict=True))
    options = [f"--tls-crl={tmp_path}/refused", f"--tls-ca={tmp_path}/ca.crt"]
    options += [f"--tls-cert={tmp_path}/node.localhost.crt", f"--tls-key={tmp_path}/node.localhost.key"]
    options += [f"{name}={'' if name == '--zk-tls' else 'https://'}localhost:{port}" for name, port in ports.items()]
    with Ensemble(1, tmp_path, options) as ensemble, ExitStack() as stack:
        node = ensemble.node(1)
        log = node.log_path
        for name, port in ports.items():
            assert answer(("127.0.0.1", port), tmp_path, "ann").startswith(b"HTTP/1.1 "), name
            assert answer(("127.0.0.1", port), tmp_path, "eve") == b"", name
        told = f"no TLS with a client at 127.0.0.1: certificate revoked (--tls-crl): that of 'CN=eve', serial={eve.serial_number:X}"
        wait_for(lambda: log.read_text().count(told) == len(ports), SECONDS, "the log to say whom each port has refused")
        wait_for(lambda: "zk_tls_failures\t1\n" in four_letter_word(node.zk, "mntr"), SECONDS, "that of --zk-tls to be counted")

        def connected(name: str) -> list[HTTPSConnection]:
            made = (
                HTTPSConnection("localhost", ports[port], context=context_of(tmp_path, name)) for port in ("--admin", "--metrics")
            )
            return [stack.enter_context(closing(each)) for each in made]

        anns, bobs = connected("ann"), connected("bob")
        assert all(map(is_answered, anns + bobs))
        if is_key_broken:
            (tmp_path / "node.localhost.key").write_text("half a renewal")
        (tmp_path / "new").write_text(f"serial={bob.serial_number:X}\n")
        (tmp_path / "new").replace(tmp_path / "refused")
        for each in bobs:
            wait_for(lambda each=each: not is_answered(each), SECONDS, "an open connection to be ended")
        assert all(map(is_answered, anns))
        wait_for(lambda: not answer(("127.0.0.1", ports["--zk-tls"]), tmp_path, "bob"), SECONDS, "the worker to have the new list")
        for name, port in ports.items():
            assert answer(("127.0.0.1", port), tmp_path, "bob") == b"", name
        told = "whom it has now is refused" if is_key_broken else "have changed and are in use"
        assert log.read_text().count(told) == 1, "one process tells of the files"
