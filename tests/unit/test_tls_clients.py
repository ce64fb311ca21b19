"""Goal: who comes inside TLS is served like everybody else, by the same loop, however its bytes are cut; others are told why not.

Method: as test_worker_loop.py.  The client is Python's ssl over memory, and between its steps the loop turns."""

import contextlib
import dataclasses
import hmac
import socket
import ssl
import struct
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from one_loop import GREETING, READ_ONLY, READY, Bench, message

from fastzk.config import Address, TlsConfig
from fastzk.node.security.tls_door import TlsDoor
from fastzk.node.worker import io_loop
from fastzk.wire import frames
from support.hostile import client_hello
from support.node_certificates import NodeFiles, Signer

PIECE = 1 << 20


@dataclasses.dataclass(frozen=True)
class Site:
    """A loop behind TLS."""

    bench: Bench
    door: TlsDoor
    signer: Signer
    files: NodeFiles


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    signer = Signer()
    files = NodeFiles(tmp_path / "node", signer.sign("localhost"), [signer])
    tls = TlsConfig(Address("127.0.0.1", 1), files.certificate, files.key, files.authorities, refused=files.refused)
    door = TlsDoor(tls, tells=True)
    bench = Bench(20, door=door)
    bench.server.is_serving, bench.server.is_read_only = False, True
    bench.loop.listen(True)
    yield Site(bench, door, signer, files)
    bench.close()


class Inside:
    """A client inside TLS."""

    def __init__(self, site: Site, files: NodeFiles | None, cut: int = PIECE) -> None:
        self.turns = site.bench.turns
        self.socket = site.bench.call(site.bench.tls)
        self.socket.setblocking(False)
        context = ssl.create_default_context(cafile=str(site.files.authorities))
        if files is not None:
            context.load_cert_chain(files.certificate, files.key)
        self._cut = cut
        self.heard = b""
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.session = context.wrap_bio(self._incoming, self._outgoing, server_hostname="localhost")
        self._until(self._shake_hands)

    def _shake_hands(self) -> None:
        self.session.do_handshake()
        self.last_words()

    def last_words(self) -> None:
        """What is done before the last of the handshake leaves."""

    def _until(self, step: Callable[[], bytes | None]) -> bytes | None:
        """Does a step as often as it takes.  Raises ssl.SSLError."""
        for _ in range(200):
            try:
                return step()
            except ssl.SSLWantReadError:
                self._carry()
            finally:
                if self._outgoing.pending:
                    self._carry()
        raise AssertionError("nothing comes")

    def _carry(self) -> None:
        said = self._outgoing.read()
        for at in range(0, len(said), self._cut):
            self.socket.sendall(said[at : at + self._cut])
            self.turns(1)
        self.turns(1)
        try:
            if heard := self.socket.recv(PIECE):
                self.heard += heard
                self._incoming.write(heard)
            else:
                self._incoming.write_eof()
        except BlockingIOError:
            pass

    def say(self, data: bytes) -> None:
        self.session.write(data)
        self._carry()

    def hear(self) -> bytes:
        """What comes next; b"" is the end."""
        return self._until(lambda: self.session.read(PIECE)) or b""


def client_of(site: Site, name: str, signer: Signer | None = None) -> NodeFiles:
    return NodeFiles(site.files.certificate.parent / f"{name}-files", (signer or site.signer).sign(name=name), [site.signer])


@pytest.mark.parametrize("cut", [1, 100, PIECE])
def test_a_client_is_served_and_known_by_its_certificate(site: Site, cut: int) -> None:
    client = Inside(site, client_of(site, "alice"), cut)
    client.say(b"ru")
    client.say(b"ok")
    ((slot, word),) = site.bench.server.words()
    assert word == b"ruok"
    (facts,) = site.bench.server.describe()
    assert (facts["address"], facts["port"], facts["wire"], facts["is_secure"]) == (*client.socket.getsockname(), 0, True)
    assert b"CN=alice" in site.bench.server.identities(slot)
    assert (site.bench.stat("tls_connections"), site.bench.stat("tls_handshakes")) == (1, 0)
    site.bench.server.answer_word(slot, b"imok")
    assert (client.hear(), client.hear()) == (b"imok", b""), "and the end, as TLS says it"
    client.socket.close()
    site.bench.turns()
    assert (site.bench.loop.connection_count, site.bench.stat("tls_connections")) == (0, 0)


@pytest.mark.parametrize("cut", [1, 3, 64, 100])
def test_a_native_client_is_known_by_its_first_byte(site: Site, cut: int) -> None:
    client = Inside(site, client_of(site, "alice"))
    said = GREETING + READY + message(READ_ONLY)
    for part in (said[:cut], said[cut:]):
        client.say(part)
    answered = b""
    while len(answered) <= 64 + 43:
        answered += client.hear()
    assert (answered[:64], answered[66:72]) == (GREETING, b"\x05READY")
    assert site.bench.stat("native_connections") == 1


def test_a_large_answer_waits_for_the_client(site: Site) -> None:
    client = Inside(site, client_of(site, "alice"))
    client.say(b"cons")
    ((slot, _),) = site.bench.server.words()
    answer = bytes(range(256)) * (60 << 10)
    site.bench.server.answer_word(slot, answer)
    site.bench.turns(50)
    heard = bytearray()
    while part := client.hear():
        heard += part
    assert heard == answer


def test_who_takes_nothing_of_its_last_answer_is_let_go_of(site: Site) -> None:
    client = Inside(site, client_of(site, "alice"))
    client.say(b"cons")
    ((slot, _),) = site.bench.server.words()
    site.bench.server.answer_word(slot, bytes(20 << 20))
    site.bench.turns(50)
    assert site.bench.loop.connection_count == 1
    site.bench.server.sweep_at(time.monotonic_ns() // 1_000_000 + 11_000)
    site.bench.loop.hurry()
    site.bench.turns()
    assert site.bench.loop.connection_count == 0


def test_the_end_may_come_with_the_first_words(site: Site) -> None:
    class Brief(Inside):
        def last_words(self) -> None:
            self.session.write(READ_ONLY)
            with contextlib.suppress(ssl.SSLWantReadError):
                self.session.unwrap()

    client = Brief(site, client_of(site, "alice"))
    assert len(client.hear()) == len(READ_ONLY) - 8, "a ConnectResponse"
    site.bench.turns()
    assert site.bench.loop.connection_count == 0
    with pytest.raises(ssl.SSLZeroReturnError):  # the end, as TLS says it
        client.hear()


def test_who_has_said_the_end_gets_all_that_it_has_asked_for(site: Site) -> None:
    site.bench.tls.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)  # the kernel never takes all at once
    client, count = Inside(site, client_of(site, "alice")), 40_000
    client.say(READ_ONLY)
    size = len(client.hear())
    client.say(frames.frame(struct.pack(">ii", -2, 11)) * count)
    client.socket.shutdown(socket.SHUT_WR)
    heard = bytearray()
    with contextlib.suppress(OSError):
        while part := client.hear():
            heard += part
    assert (size, len(heard)) == (len(READ_ONLY) - 8, 20 * count)


def test_whose_handshake_is_under_way_need_not_wait_for_newcomers(site: Site) -> None:
    class Last(Inside):
        def last_words(self) -> None:
            for newcomer in newcomers:
                newcomer.sendall(hello)

    hello, newcomers = client_hello(), [site.bench.call(site.bench.tls) for _ in range(18)]
    Last(site, client_of(site, "alice"))
    assert (site.bench.stat("tls_connections"), site.bench.stat("tls_handshakes")) == (1, 18)


@pytest.mark.parametrize(
    ("who", "reason"),
    [("nobody", "CERTIFICATE_REQUIRED"), ("stranger", "UNKNOWN_CA"), ("refused", "the node's own word")],
)
def test_who_is_not_let_in_is_told_why(site: Site, who: str, reason: str, caplog: pytest.LogCaptureFixture) -> None:
    files = None if who == "nobody" else client_of(site, who, Signer() if who == "stranger" else None)
    if who == "refused":
        assert files is not None
        certificate = site.signer.sign(name=who)
        files.show(certificate)
        site.files.refuse(certificate)
        assert site.door.look()
        client = Inside(site, files)
        client.say(GREETING)
        assert client.hear().endswith(b"\x05ERROR\x03400")
        assert client.hear() == b""
        assert "certificate revoked" in caplog.text
    else:
        client = Inside(site, files)  # TLS 1.3: the client has shaken hands before the node has seen its certificate
        with pytest.raises(ssl.SSLError, match=reason):
            client.hear()
    assert "no TLS with a client at 127.0.0.1: " in caplog.text
    client.socket.close()
    site.bench.turns()
    assert site.bench.loop.connection_count == 0


def test_whose_certificate_is_refused_meanwhile_stays_no_longer(site: Site) -> None:
    files, certificate = client_of(site, "alice"), site.signer.sign(name="alice")
    files.show(certificate)
    other, client = Inside(site, client_of(site, "bob")), Inside(site, files)
    site.files.refuse(certificate)
    assert site.door.look()
    site.bench.loop.end_refused(site.door.is_refused)
    assert site.bench.loop.connection_count == 1
    other.say(b"ruok")
    assert site.bench.turns() & io_loop.WORDS or site.bench.server.words()
    with pytest.raises((ssl.SSLError, ConnectionResetError)):
        client.hear()


class OldHello:
    """Records of TLS 1.2 that ask for another handshake, which ssl's own clients do not write: RFC 5246 and 5288."""

    def __init__(self, secrets: str, server_random: bytes, sent: int) -> None:
        """secrets: a line of a key log.  sent: how many records the client has sent since it encrypts."""
        _, client_random, master = secrets.split()
        seed, keys = b"key expansion" + server_random + bytes.fromhex(client_random), b""
        step = seed
        while len(keys) < 40:
            step = hmac.digest(bytes.fromhex(master), step, "sha256")
            keys += hmac.digest(bytes.fromhex(master), step + seed, "sha256")
        self._cipher, self._salt, self._sent = AESGCM(keys[:16]), keys[32:36], sent

    def next(self) -> bytes:
        number, hello = struct.pack(">Q", self._sent), b"\1\0\0\0"
        self._sent += 1
        sealed = self._cipher.encrypt(self._salt + number, hello, number + b"\x16\3\3" + struct.pack(">H", len(hello)))
        return b"\x16\3\3" + struct.pack(">H", 8 + len(sealed)) + number + sealed


def test_who_asks_for_new_handshakes_and_hears_no_answer_is_let_go_of(
    site: Site, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    log = site.files.certificate.parent / "secrets"
    monkeypatch.setenv("SSLKEYLOGFILE", str(log))
    site.door.context.maximum_version = ssl.TLSVersion.TLSv1_2
    site.door.context.set_ciphers("ECDHE-ECDSA-AES128-GCM-SHA256")
    client = Inside(site, client_of(site, "alice"))
    client.say(READ_ONLY)
    assert client.hear()
    secrets = next(line for line in log.read_text().splitlines() if line.startswith("CLIENT_RANDOM"))
    hello = OldHello(secrets, client.heard[11:43], sent=2)  # the end of the handshake, and the request
    client.socket.sendall(hello.next())
    site.bench.turns()
    assert site.bench.loop.connection_count == 1, "once is no harm"
    client.socket.sendall(b"".join(hello.next() for _ in range(1000)))
    site.bench.turns()
    assert "asks for handshakes" in caplog.text


def test_who_speaks_no_tls_is_let_go_of(site: Site) -> None:
    with socket.create_connection(site.bench.tls.getsockname(), 5) as client:
        client.sendall(b"ruok" * 100)
        site.bench.turns()
        client.setblocking(False)
        while client.recv(1000):
            pass
    site.bench.turns()
    assert site.bench.loop.connection_count == 0


def test_who_hangs_in_the_handshake_takes_limited_room(site: Site) -> None:
    bench = Bench(600, door=site.door)
    bench.loop.listen(True)
    for number in range(520):
        source = (f"127.0.1.{1 + number // 50}", 0)  # so many has no address
        bench.clients.append(socket.create_connection(bench.tls.getsockname(), 5, source))
        bench.turns(1)
    bench.turns()
    assert (bench.stat("tls_handshakes"), bench.stat("tls_refused")) == (512, 8)
    bench.close()
