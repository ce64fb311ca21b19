"""An authority of X.509 and what it signs for nodes and clients.  The library `cryptography` makes and reads all of it.

Rules: keys are of P-256 unless RSA is asked for, and stored as PKCS #8, which Java, OpenSSL and Python read alike.  A certificate
has all that RFC 5280 asks for, since Python's clients believe no other, and never outlives its signer's."""

import ipaddress
import re
from collections.abc import Sequence
from datetime import datetime, timedelta

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey

RSA_BITS = 3072
COMMON_NAME_MAX = 64  # X.520
# Clocks differ, and a certificate is to be good at once.
EARLIER = timedelta(hours=1)

_HOST = re.compile(
    r"(?:\*\.)?[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)*", re.IGNORECASE | re.ASCII
)


def new_key(is_rsa: bool) -> Key:
    """A key that nobody else has."""
    return rsa.generate_private_key(65537, RSA_BITS) if is_rsa else ec.generate_private_key(ec.SECP256R1())


def key_text(key: Key, password: bytes | None = None) -> str:
    """PEM."""
    how = serialization.BestAvailableEncryption(password) if password else serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, how).decode()


def has_password(data: bytes) -> bool:
    """Whether a key of PEM cannot be read without a password."""
    return b"ENCRYPTED" in data  # in PKCS #8 as in older formats


def read_key(data: bytes, password: bytes | None = None) -> Key:
    """A key from PEM.  Raises ValueError."""
    try:
        key = serialization.load_pem_private_key(data, password if has_password(data) else None)
    except TypeError as error:
        raise ValueError(
            "the key has a password: of ca.key --password-file FILE says it; `openssl pkey -in FILE` takes it off any"
        ) from error
    except UnsupportedAlgorithm as error:
        raise ValueError(str(error)) from error
    except ValueError as error:
        raise ValueError("that is not the password of the key, or the key is damaged" if password else str(error)) from error
    if not isinstance(key, Key):
        raise ValueError("the key is neither of an elliptic curve nor of RSA")
    return key


def read_chain(data: bytes) -> list[x509.Certificate]:
    """The certificates of PEM, one at least, of which the first has a key that can be used.  Raises ValueError."""
    try:
        chain = x509.load_pem_x509_certificates(data)
        chain[0].public_key()
        hosts_of(chain[0])  # what its extensions say is looked at here, and not where nobody expects an error
    except (UnsupportedAlgorithm, x509.InvalidVersion, x509.DuplicateExtension, x509.UnsupportedGeneralNameType) as error:
        raise ValueError(str(error)) from error
    return chain


def chain_text(made: x509.Certificate, signers: Sequence[x509.Certificate]) -> str:
    """PEM of a certificate, and of all that stands between it and an authority that others know."""
    between = [each for each in signers if each.issuer != each.subject]
    return "".join(each.public_bytes(serialization.Encoding.PEM).decode() for each in (made, *between))


def der(certificate: x509.Certificate) -> bytes:
    """The certificate itself."""
    return certificate.public_bytes(serialization.Encoding.DER)


def general_name(text: str) -> x509.GeneralName:
    """A host's name or address, as certificates have it.  Raises ValueError."""
    try:
        return x509.IPAddress(ipaddress.ip_address(text.removeprefix("[").removesuffix("]")))
    except ValueError:
        host = text.removesuffix(".").lower()
    if len(host) > 253 or not _HOST.fullmatch(host) or host.replace(".", "").isdigit():
        raise ValueError(f"{text!r} is neither a host's name nor an address (a port does not belong to it)")
    return x509.DNSName(host)


def hosts_of(certificate: x509.Certificate) -> list[x509.GeneralName]:
    """The hosts that a certificate is for."""
    try:
        return list(certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    except x509.ExtensionNotFound:
        return []


def authority_certificate(key: Key, now: datetime, days: int, before: x509.Certificate | None) -> x509.Certificate:
    """An authority's own.  before: the one that it renews: what that has signed stays good, since name and key are the same."""
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    # Two authorities in one file of PEM are told apart by their names.
    subject = _name(f"fastzk CA {identifier.digest.hex()[:8]}") if before is None else before.subject
    builder = _builder(subject, subject, key, now, now + timedelta(days=days)).add_extension(
        x509.BasicConstraints(True, None), True
    )
    return builder.add_extension(_usage("key_cert_sign", "crl_sign"), True).sign(key, hashes.SHA256())


def signed_certificate(
    key: Key,
    name: str,
    hosts: Sequence[x509.GeneralName],
    now: datetime,
    days: int,
    authority: x509.Certificate,
    authority_key: Key,
) -> x509.Certificate:
    """A node's, which is for hosts and speaks to other nodes, too, or without hosts a client's.  Raises ValueError."""
    if not authority.not_valid_before_utc <= now < authority.not_valid_after_utc:
        raise ValueError(
            f"the authority's certificate is good from {authority.not_valid_before_utc} to {authority.not_valid_after_utc} only; "
            "`fastzk cert ca --renew` makes a new one"
        )
    end = min(now + timedelta(days=days), authority.not_valid_after_utc)
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH] * bool(hosts) + [ExtendedKeyUsageOID.CLIENT_AUTH]
    usages = ["digital_signature", "key_encipherment"] if isinstance(key, rsa.RSAPrivateKey) else ["digital_signature"]
    builder = (
        _builder(_name(name), authority.subject, key, now, end)
        .add_extension(x509.BasicConstraints(False, None), True)
        .add_extension(_usage(*usages), True)
        .add_extension(x509.ExtendedKeyUsage(purposes), False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(authority_key.public_key()), False)
    )
    if hosts:
        builder = builder.add_extension(x509.SubjectAlternativeName(hosts), False)
    return builder.sign(authority_key, hashes.SHA256())


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text[:COMMON_NAME_MAX])])


def _builder(subject: x509.Name, issuer: x509.Name, key: Key, now: datetime, end: datetime) -> x509.CertificateBuilder:
    """What all certificates have."""
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - EARLIER)
        .not_valid_after(end)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
    )


def _usage(*names: str) -> x509.KeyUsage:
    known = (
        *("digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement"),
        *("key_cert_sign", "crl_sign", "encipher_only", "decipher_only"),
    )
    return x509.KeyUsage(**{name: name in names for name in known})
