"""Goal: an authority between counts as its certificates do: called back, it opens nothing; forgotten, it shuts nobody out.

Method: a root, an authority between and what that has signed, by openssl; handshakes in memory."""

import codecs
import logging
import ssl
import subprocess
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from fastzk.client.tls import Tls
from fastzk.config import Address, TlsConfig
from fastzk.errors import ConfigurationError
from fastzk.node.security import refused_certificates
from fastzk.node.security.certificate_faults import why_no_tls
from fastzk.node.security.refused_certificates import WHY_REFUSED, read_refused
from fastzk.node.security.tls_context import load
from fastzk.node.security.tls_door import TlsDoor
from support.certificates import Authority, Certificate, has_openssl

pytestmark = pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl)")


class Company:
    """The files of a node and of a client."""

    def __init__(self, directory: Path) -> None:
        self.root = Authority(directory, "root")
        self.between = self.root.between("between")
        self.server, self.alice = (self.issue(name, self.between) for name in ("server", "alice"))
        self.crl = directory / "crl"
        self.crl.touch()
        files = self.server.certificate, self.server.key, self.root.own.certificate
        self.tls = TlsConfig(Address("127.0.0.1", 1), *files, refused=self.crl)

    def issue(self, name: str, signer: Authority) -> Certificate:
        made = signer.issue(name, f"/CN={name}")
        made.certificate.write_text(made.certificate.read_text() + signer.own.certificate.read_text())
        return made

    def client(self, who: Certificate, **more: Any) -> ssl.SSLContext:
        context = Tls(str(self.root.own.certificate), str(who.certificate), str(who.key), **more).context()
        context.check_hostname = False
        return context

    def call_back_between(self) -> None:
        now, key = datetime.now(UTC), serialization.load_pem_private_key(self.root.own.key.read_bytes(), None)
        between = x509.load_pem_x509_certificate(self.between.own.certificate.read_bytes())
        entry = x509.RevokedCertificateBuilder().serial_number(between.serial_number).revocation_date(now).build()
        builder = x509.CertificateRevocationListBuilder(between.issuer, now, now + timedelta(days=1), [], [entry])
        self.crl.write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


@pytest.fixture
def company(tmp_path: Path) -> Company:
    return Company(tmp_path)


def shake_hands(client: ssl.SSLContext, door: TlsDoor, session: ssl.SSLSession | None = None) -> tuple[ssl.SSLObject, bytes]:
    """The client's side, and the certificate that the door has seen."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ours, theirs = client.wrap_bio(down, up, session=session), door.context.wrap_bio(up, down, server_side=True)
    for step in (*[ours.do_handshake, theirs.do_handshake] * 2, ours.read):  # the last one takes tickets
        with suppress(ssl.SSLWantReadError):
            step()
    return ours, theirs.getpeercert(True)


def test_whom_an_authority_has_signed_that_is_called_back_is_refused(company: Company) -> None:
    door, client = TlsDoor(company.tls, tells=False), company.client(company.alice)
    _, connected = shake_hands(client, door)
    assert door.let_in(connected)
    company.call_back_between()
    assert door.look()
    assert door.is_refused(connected)
    first, shown = shake_hands(client, door)
    assert door.let_in(shown) is None

    successor = company.root.between("between", serial=8)  # of the same name, with another key
    assert door.let_in(shake_hands(company.client(company.issue("bob", successor)), door)[1])
    again, shown = shake_hands(client, door, first.session)
    assert again.session_reused
    assert door.let_in(shown) is None


def test_a_stolen_authority_gains_nothing_by_the_name_and_key_number_of_another(company: Company, tmp_path: Path) -> None:
    good = company.root.between("good", serial=8)
    bob = company.issue("bob", good)
    copied = x509.load_pem_x509_certificate(good.own.certificate.read_bytes())
    number = copied.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value.digest.hex(":")
    (tmp_path / "thief").mkdir()
    forged, extensions = Authority(tmp_path / "thief", "good"), tmp_path / "forged.ext"
    extensions.write_text(f"basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign\nsubjectKeyIdentifier={number}\n")
    own, stolen = forged.own.certificate, company.between.own
    signed_by = ["-CA", stolen.certificate, "-CAkey", stolen.key, "-set_serial", "9", "-days", "2"]
    subprocess.run(["openssl", "x509", "-in", own, "-out", own, "-clrext", "-extfile", extensions, *signed_by], check=True)
    eve = company.issue("eve", forged)
    eve.certificate.write_text(eve.certificate.read_text() + stolen.certificate.read_text())
    company.call_back_between()
    door, client = TlsDoor(company.tls, tells=False), company.client(eve)
    first, _ = shake_hands(client, door)
    _, bobs = shake_hands(company.client(bob), door)
    again, shown = shake_hands(client, door, first.session)
    assert again.session_reused
    assert door.let_in(shown) is None
    shake_hands(client, door)
    assert not door.is_refused(bobs)


def test_a_session_whose_authorities_are_forgotten_is_not_resumed(company: Company, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(refused_certificates, "NOTED_MAX", 1)
    door, client = TlsDoor(company.tls, tells=False), company.client(company.alice)
    first, _ = shake_hands(client, door)
    shake_hands(company.client(company.issue("bob", company.between)), door)
    with pytest.raises(ssl.SSLError, match="too old to be resumed"):
        shake_hands(client, door, first.session)
    assert door.let_in(shake_hands(client, door)[1])


def test_so_it_is_at_other_ports_and_by_a_client(company: Company) -> None:
    server = load(company.tls).context
    company.call_back_between()
    assert why_no_tls(company.client(company.alice), load(company.tls).context, is_mutual=True).startswith(
        f"{WHY_REFUSED}: an authority above 'CN=alice', serial="
    )
    assert why_no_tls(company.client(company.alice, crl=str(company.crl)), server, is_mutual=True).startswith(WHY_REFUSED)


def test_a_line_with_the_number_of_an_authority_refuses_nobody_else(company: Company) -> None:
    between = x509.load_pem_x509_certificate(company.between.own.certificate.read_bytes())
    company.crl.write_text(f"serial={between.serial_number:X}")
    assert why_no_tls(company.client(company.alice), load(company.tls).context, is_mutual=True) == ""


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_a_list_may_have_its_description_before_it(company: Company, line_end: str) -> None:
    company.call_back_between()
    signed = read_refused(company.crl).signed
    text = subprocess.run(["openssl", "crl", "-text", "-in", company.crl], capture_output=True, text=True, check=True).stdout
    company.crl.write_text(f"serial=1\n{text}serial=2\n{text}", newline=line_end)
    found = read_refused(company.crl)
    assert (found.signed, found.serials) == (signed, {1, 2})


def test_a_renewal_without_its_signer_is_not_used(company: Company, caplog: pytest.LogCaptureFixture) -> None:
    door, client = TlsDoor(company.tls, tells=True), company.client(company.alice)
    company.between.issue("server", "/CN=server")
    assert not door.look()
    assert door.has_unused
    assert why_no_tls(client, door.context, is_mutual=True) == ""
    assert ["must stand that of who has signed it" in each.message for each in caplog.records if each.levelno == logging.ERROR] == [
        True
    ]
    company.issue("server", company.between)
    assert door.look()
    Authority(company.crl.parent, "public").issue("server", "/CN=server")  # clients may know others than --tls-ca has
    assert door.look()


def test_a_client_takes_its_certificate_as_a_node_does(company: Company, tmp_path: Path) -> None:
    alice, server, store = company.alice, load(company.tls).context, tmp_path / "alice.p12"
    files = ["-inkey", alice.key, "-in", alice.certificate, "-out", store]
    subprocess.run(["openssl", "pkcs12", "-export", *files, "-passout", "pass:two words"], check=True)
    assert why_no_tls(company.client(Certificate(store, store), keyfile_password="two words"), server, is_mutual=True) == ""
    with pytest.raises(ConfigurationError, match=f"certfile {store}: is PKCS #12, and its password is not given"):
        Tls(certfile=str(store))
    for path in (alice.certificate, alice.key):
        path.write_bytes(codecs.BOM_UTF16_LE + path.read_text().encode("utf-16-le"))
    assert why_no_tls(company.client(alice), server, is_mutual=True) == ""
