"""Goal: a certificate that was called back is refused by its number or by its authority's list, and by nothing else.

Method: lists as openssl and the library make them, and the contexts of a node's ports."""

import logging
import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from fastzk.cli import authority
from fastzk.config import Address, ConfigError, TlsConfig
from fastzk.node.security.certificate_faults import why_no_tls
from fastzk.node.security.refused_certificates import read_refused
from fastzk.node.security.tls_context import CertificateFiles

NOW = datetime.now(UTC).replace(microsecond=0)
KEY = authority.new_key(False)

CA = authority.authority_certificate(KEY, NOW, 100, None)
ONE, OTHER = (
    authority.signed_certificate(KEY, name, [authority.general_name("h1")], NOW, 10, CA, KEY) for name in ("one", "other")
)


def list_of(*certificates: x509.Certificate, until: datetime = NOW + timedelta(days=1)) -> x509.CertificateRevocationList:
    """Their authority's."""
    builder = x509.CertificateRevocationListBuilder().issuer_name(CA.subject).last_update(NOW).next_update(until)
    for each in certificates:
        called_back = x509.RevokedCertificateBuilder().serial_number(each.serial_number).revocation_date(NOW).build()
        builder = builder.add_revoked_certificate(called_back)
    return builder.sign(KEY, hashes.SHA256())


def refused_by(path: Path, data: bytes) -> list[bool]:
    """Whether a file with these bytes refuses each of the two."""
    path.write_bytes(data)
    found = read_refused(path)
    return [found.has(authority.der(each)) for each in (ONE, OTHER)]


def test_lists_and_numbers_refuse_whom_they_name(tmp_path: Path) -> None:
    path = tmp_path / "crl"
    number = f"{ONE.serial_number:X}"
    pem, der = (list_of(ONE).public_bytes(each) for each in (serialization.Encoding.PEM, serialization.Encoding.DER))
    colons = ":".join(number[at : at + 2] for at in range(0, len(number), 2)) if len(number) % 2 == 0 else number
    for data in (
        pem,
        der,
        b"serial=" + number.encode(),
        f"# lost\n{colons.lower()}  # h1\r\n".encode(),
        b"\n\n" + pem + b"serial=1\n",
    ):
        assert refused_by(path, data) == [True, False]
    for data in (b"", b"serial=2", list_of().public_bytes(serialization.Encoding.PEM)):
        assert refused_by(path, data) == [False, False]
    assert not read_refused(None).has(authority.der(ONE))


def test_a_file_that_cannot_be_understood_is_named_with_its_line(tmp_path: Path) -> None:
    path = tmp_path / "crl"
    pem = list_of(ONE).public_bytes(serialization.Encoding.PEM)
    for data, says in (
        (b"serial=1\nserial=h1\n", "line 2: is neither"),
        (b"serial=::\n", "line 1: is neither"),
        (pem + b"h1\n", f"line {len(pem.splitlines()) + 1}: is neither"),
        (pem.replace(b"\nMI", b"\nAA"), "a list in it is damaged"),
        (b"\x30\x03\x02\x01\x01", "a list in it is damaged"),
        (b"-----BEGIN X509 CRL-----\nMIG6M\n-----END X509 CRL-----\n", "a list in it is damaged"),
        (b"-----BEGIN X509 CRL-----\n-----END X509 CRL-----\n", "a list in it is damaged"),
    ):
        path.write_bytes(data)
        with pytest.raises(ConfigError, match=f"--tls-crl {path}.*{says}"):
            read_refused(path)
    with pytest.raises(ConfigError, match="No such file"):
        read_refused(tmp_path / "none")


def test_an_old_list_still_counts_and_is_told(tmp_path: Path) -> None:
    path = tmp_path / "crl"
    assert refused_by(path, list_of(ONE).public_bytes(serialization.Encoding.PEM)) == [True, False]
    found = read_refused(path)
    assert found.fault(NOW) is None
    fault = found.fault(NOW + timedelta(days=2))
    assert fault is not None
    assert (fault.level, "there should be a newer list" in fault.text) == (logging.WARNING, True)


def test_a_port_for_clients_lets_nobody_in_whom_the_list_names(tmp_path: Path) -> None:
    path, believed, own = (tmp_path / name for name in ("crl", "ca", "own"))
    path.write_text(f"serial={ONE.serial_number:X}")
    believed.write_text(authority.chain_text(CA, []))
    own.touch(mode=0o600)
    for certificate, is_refused in ((ONE, True), (OTHER, False)):
        own.write_text(authority.chain_text(certificate, []) + authority.key_text(KEY))
        server = CertificateFiles(TlsConfig(Address("127.0.0.1", 1), own, own, believed, refused=path)).context
        client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        client.check_hostname = False
        client.load_cert_chain(own)
        client.load_verify_locations(believed)
        whose = f"that of {certificate.subject.rfc4514_string()!r}, serial={certificate.serial_number:X}"
        assert why_no_tls(client, server, is_mutual=True) == (f"certificate revoked (--tls-crl): {whose}" if is_refused else "")
