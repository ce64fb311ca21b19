"""Goal: a tunnel carries all that is said through TLS, and nothing for anybody else; the other side hears why it was refused, and
gets what was said last.

Method: a Relay in a thread echoes what comes over TLS; the tunnels to it are those of a client."""

import os
import select
import socket
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from fastzk.addresses import Address
from fastzk.client.tls import Tls
from fastzk.client.tunnels import Tunnel, Tunnels
from fastzk.testing.ensemble import wait_for
from fastzk.transport.tls_relay import Pair, Relay
from support.certificates import Authority, has_openssl

pytestmark = pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl)")

SECONDS = 10.0


class Server:
    """What comes over TLS comes out at `clear`, a socket for each connection."""

    def __init__(self, directory: Path) -> None:
        self.authority = Authority(directory)
        made = self.authority.issue("server", "/CN=localhost")
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(made.certificate, made.key)
        self._relay = Relay()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.setblocking(False)
        self.address = Address(*self._listener.getsockname())
        self.clear: list[socket.socket] = []
        self.errors: list[OSError | None] = []
        self._is_over = False
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        self._relay.watch(self._listener, select.EPOLLIN, self._accept)
        while not self._is_over:
            self._relay.turn(0.05)
        self._relay.close()

    def _accept(self, events: int) -> None:
        sock, _ = self._listener.accept()
        sock.setblocking(False)
        near, far = socket.socketpair()
        near.setblocking(False)
        far.settimeout(SECONDS)
        tls = self._context.wrap_socket(sock, server_side=True, do_handshake_on_connect=False)
        pair = Pair(self._relay, tls, SECONDS, on_close=lambda: self.errors.append(pair.error))
        pair.join(near)
        self.clear.append(far)

    def close(self) -> None:
        """Ends it."""
        self._is_over = True
        self._thread.join()
        for each in self.clear:
            each.close()


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    server = Server(tmp_path)
    yield server
    server.close()


@pytest.fixture
def tunnels(server: Server) -> Iterator[Tunnels]:
    tunnels = Tunnels(Tls(str(server.authority.own.certificate)))
    yield tunnels
    tunnels.close()


def way(tunnels: Tunnels, server: Server) -> Tunnel:
    return tunnels.to("localhost", server.address, SECONDS)


def other_end(server: Server, number: int = 1) -> socket.socket:
    """Of a connection, by its number."""
    wait_for(lambda: len(server.clear) >= number, SECONDS, "somebody to come")
    return server.clear[number - 1]


def taken(sock: socket.socket, data: bytes) -> int:
    """How much of it there is room for, while nobody reads."""
    sent = 0
    with suppress(TimeoutError):
        while sent < len(data):
            sent += sock.send(data[sent : sent + 65536])
    return sent


def received(sock: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size and (part := sock.recv(1 << 20)):
        data += part
    return data


def test_who_does_not_read_is_waited_for_and_gets_all_of_it(server: Server, tunnels: Tunnels) -> None:
    data = os.urandom(20_000_000)
    with way(tunnels, server).connected(SECONDS) as near:
        near.sendall(b"here")
        far = other_end(server)
        assert received(far, 4) == b"here"
        for source, target in ((near, far), (far, near)):
            source.settimeout(0.3)
            sent = taken(source, data)
            assert sent < len(data) / 2, "it is kept nowhere"
            source.settimeout(SECONDS)
            rest = threading.Thread(target=source.sendall, args=(data[sent:],))
            rest.start()
            assert received(target, len(data)) == data
            rest.join()


def test_what_was_said_last_arrives_and_so_does_the_end(server: Server, tunnels: Tunnels) -> None:
    near = way(tunnels, server).connected(SECONDS)
    near.sendall(b"first")
    far = other_end(server)
    received(far, 5)
    near.sendall(b"last" * 10_000)
    near.close()
    assert received(far, 1 << 30) == b"last" * 10_000
    near = way(tunnels, server).connected(SECONDS)
    near.sendall(b"again")
    far = other_end(server, 2)
    received(far, 5)
    far.sendall(b"bye")
    far.close()
    assert received(near, 100) == b"bye"
    near.close()


def test_another_process_is_not_let_in(server: Server, tunnels: Tunnels) -> None:
    tunnel = way(tunnels, server)
    program = f"import socket; s = socket.socket(socket.AF_UNIX); s.connect(chr(0) + {tunnel.name!r}); print(s.recv(9))"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.stdout == "b''\n" or "reset" in done.stderr, done
    assert not server.clear
    with tunnel.connected(SECONDS) as near:
        near.sendall(b"own")
        assert received(other_end(server), 3) == b"own"


def test_a_certificate_is_for_one_host(server: Server, tunnels: Tunnels) -> None:
    tunnel = tunnels.to("elsewhere", server.address, SECONDS)
    with tunnel.connected(SECONDS) as near, suppress(ConnectionResetError):
        assert near.recv(1) == b""
    assert "Hostname mismatch, certificate is not valid for 'elsewhere'" in tunnel.fault
    assert tunnel.is_refused


def test_a_server_s_certificate_can_be_called_back(server: Server, tmp_path: Path) -> None:
    refused = tmp_path / "refused"
    refused.write_text("serial=1\n")
    tunnels = Tunnels(Tls(str(server.authority.own.certificate), crl=str(refused)))
    with way(tunnels, server).connected(SECONDS) as near:
        near.sendall(b"here")
        assert received(other_end(server), 4) == b"here"
    command = ["openssl", "x509", "-noout", "-serial", "-in", str(tmp_path / "server.pem")]
    refused.write_bytes(subprocess.run(command, capture_output=True, check=True).stdout)
    tunnel = way(tunnels, server)
    with tunnel.connected(SECONDS) as near, suppress(ConnectionResetError):
        assert near.recv(1) == b""
    assert "has a certificate that is refused: certificate revoked" in tunnel.fault
    assert tunnel.is_refused
    tunnels.close()


def test_a_server_that_was_killed_is_not_taken_for_one_without_tls() -> None:
    error = ssl.SSLError(ssl.SSL_ERROR_SYSCALL, "unexpected eof while reading")  # as Python gives it after a broken pipe
    error.reason = "UNEXPECTED_EOF_WHILE_READING"
    assert not Tls.is_refused(error)
    assert Tls().explain(error) == "ended the connection instead of speaking TLS"


def test_new_files_are_for_the_next_connection(server: Server, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    (tmp_path / "other").mkdir()
    known, other = server.authority.own.certificate.read_text(), Authority(tmp_path / "other").own.certificate.read_text()
    file = tmp_path / "believed.pem"
    file.write_text(known)
    tunnels = Tunnels(Tls(str(file)))
    for number, (text, is_believed) in enumerate(((known, True), (other, False), ("damaged", False), (known, True)), 1):
        file.write_text(text)
        tunnel = way(tunnels, server)
        with tunnel.connected(SECONDS) as near, suppress(ConnectionResetError, BrokenPipeError):
            near.sendall(b"here")
            if is_believed:
                assert received(other_end(server, number), 4)
            else:
                assert near.recv(1) == b""
        assert tunnel.is_refused is not is_believed
    tunnels.close()
    assert "what was read before stays in use" in caplog.text


def test_a_server_that_says_nothing_is_given_up(server: Server) -> None:
    tunnels = Tunnels(Tls(str(server.authority.own.certificate)))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        tunnel = tunnels.to("localhost", Address(*silent.getsockname()), 0.2)
        with tunnel.connected(SECONDS) as near:
            assert near.recv(1) == b""
        assert "no handshake in time" in tunnel.fault
        assert not tunnel.is_refused, "it may come back"
    tunnels.close()


def test_who_ends_the_thread_may_be_slow_to_wake_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """It may be awake for another reason, do as it is asked, and be gone."""
    others, write = threading.enumerate(), os.eventfd_write
    tunnels = Tunnels(Tls(None))
    (thread,) = set(threading.enumerate()).difference(others)

    def slowly(descriptor: int, value: int) -> None:
        write(descriptor, value)
        thread.join(0.2)
        write(descriptor, value)

    monkeypatch.setattr(os, "eventfd_write", slowly)
    tunnels.close()
