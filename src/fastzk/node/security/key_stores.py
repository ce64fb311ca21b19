"""PKCS #12, the form in which Java, Windows and browsers keep keys and certificates, as PEM.

Rule: nobody else waits for the library that reads it, nor needs it."""

import re

from fastzk.config import ConfigError

# A SEQUENCE that begins with the version, 3: no certificate does, nor any key.
_BEGIN = re.compile(rb"\x30(?:\x80|\x81.|\x82..|\x83...|\x84....|[\0-\x7f])\x02\x01\x03", re.DOTALL)


def is_store(data: bytes) -> bool:
    """Whether these bytes are of a PKCS #12 file."""
    return _BEGIN.match(data) is not None


def pem_of_store(data: bytes, password: bytes, where: str) -> str:
    """All certificates, the key's own first, and the key, if there is one.  where: what errors call it.  Raises ConfigError."""
    try:
        from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs12
    except ImportError:
        raise ConfigError(f"{where}: is PKCS #12, and `pip install 'fastzk[tls]'` brings what reads it") from None
    try:
        store = pkcs12.load_pkcs12(data, password or None)
    except ValueError as error:
        what = "does not open it" if password else "is not given"
        raise ConfigError(f"{where}: is PKCS #12, and its password {what}, or it is damaged") from error
    blocks = [each.certificate.public_bytes(Encoding.PEM) for each in (store.cert, *store.additional_certs) if each is not None]
    if store.key is not None:
        blocks.append(store.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return b"".join(blocks).decode()
