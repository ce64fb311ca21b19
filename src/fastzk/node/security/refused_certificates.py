"""Certificates that are refused though their authority is believed, such as that of a stolen key: the file of --tls-crl.

    an authority's list (CRL), as PEM or DER; several may stand in one file of PEM
    serial=4F0C2B...        a line as `openssl x509 -noout -serial` prints it; behind # stand remarks

Rule: a list that names an authority refuses all whom that has signed.  A line does not: numbers are unique only under one issuer,
and an authority often has the same as its first certificate.
Rule: a list that is older than it should be still counts, and whoever is not in it is let in: a forgotten file must not take nodes
from their ensemble.  The log tells of it."""

import io
import logging
import re
import ssl
from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Any

from fastzk.config import ConfigError
from fastzk.node.security.certificate_faults import Fault
from fastzk.node.security.certificates import called_back, from_pem, issuer_and_serial, subject_name
from fastzk.text_files import lines_of, text_of

_LIST = re.compile(r"-----BEGIN X509 CRL-----.*?-----END X509 CRL-----", re.DOTALL)
# What `openssl crl -text` prints before a list.
_DESCRIPTION = re.compile(r"Certificate Revocation List \(CRL\):(?:\n(?!-----|serial\s*=).*)*(?=\n-----BEGIN X509 CRL)")
_SERIAL = re.compile(r"(?:serial\s*=\s*)?(?:0x)?([0-9a-f][0-9a-f:]*)\s*(?:#.*)?", re.IGNORECASE)
WHY_REFUSED = "certificate revoked (--tls-crl)"
_REVOKED = 23  # OpenSSL's X509_V_ERR_CERT_REVOKED


# By the hash of a certificate, issuer and number of the authorities above it, as of its last handshake; the oldest first.
# A session that is resumed does not show them, and a connection that is open is judged by lists that come later.  Not by the
# name of its signer: a stolen authority can make another one of any name.
_above: OrderedDict[bytes, tuple[tuple[bytes, int], ...]] = OrderedDict()
NOTED_MAX = 1 << 16


@lru_cache(256)  # many certificates have the same
def _numbers(authorities: tuple[bytes, ...]) -> tuple[tuple[bytes, int], ...]:
    return tuple(map(issuer_and_serial, authorities))


def _note(certificate: bytes, chain: list[bytes]) -> None:
    """chain: as it was verified, in DER; empty in a session that is resumed.  Raises ValueError."""
    key = sha256(certificate).digest()
    issuer_and_serial(certificate)  # so that has() meets none that it cannot read
    _above[key] = _numbers(tuple(chain[1:])) if chain else _above.get(key, ())
    with suppress(KeyError):  # another thread has dropped it
        _above.move_to_end(key)
    while len(_above) > NOTED_MAX:
        _above.popitem(last=False)


def noting_class(base: type[Any] = ssl.SSLObject) -> type[Any]:
    """What a context is to make for its connections, so that Refused.has() knows the authorities of who has shaken hands."""

    class Noting(base):  # type: ignore[misc]
        """Looks at no list."""

        def do_handshake(self, *how: bool) -> None:
            super().do_handshake(*how)
            certificate = self.getpeercert(binary_form=True)
            if certificate is None:
                return
            if self.session_reused and sha256(certificate).digest() not in _above:
                raise ssl.SSLError(1, "its session is too old to be resumed")
            try:
                _note(certificate, self.get_verified_chain())
            except ValueError as error:
                raise ssl.SSLError(1, f"the certificate makes no sense: {error}") from error

    return Noting


@dataclass(frozen=True, slots=True)
class Refused:
    """Those of one file."""

    serials: frozenset[int] = frozenset()  # whoever has signed them
    signed: frozenset[tuple[bytes, int]] = frozenset()  # by issuer
    where: str = ""  # the option and its file
    stale_after: datetime | None = None  # when there should be a newer list

    def has(self, certificate: bytes) -> bool:
        """Whether a certificate in DER is one of them, or signed by one.  Raises ValueError when it makes no sense."""
        if not self.serials and not self.signed:
            return False
        issuer, serial = issuer_and_serial(certificate)
        above = _above.get(sha256(certificate).digest(), ())
        return serial in self.serials or not self.signed.isdisjoint([(issuer, serial), *above])

    def joined(self, other: Refused) -> Refused:
        """These, and those of an earlier state of the file."""
        return replace(self, serials=self.serials | other.serials, signed=self.signed | other.signed)

    def refusal(self, certificate: bytes) -> ssl.SSLCertVerificationError:
        """What to raise for one that it has: that says whose it is.  Raises ValueError when it makes no sense."""
        issuer, serial = issuer_and_serial(certificate)
        is_named = serial in self.serials or (issuer, serial) in self.signed
        whose = f"{'that of' if is_named else 'an authority above'} {subject_name(certificate)!r}, serial={serial:X}"
        error = ssl.SSLCertVerificationError(1, f"{WHY_REFUSED}: {whose}")
        error.verify_code, error.verify_message = _REVOKED, f"{WHY_REFUSED}: {whose}"
        return error

    def fault(self, now: datetime) -> Fault | None:
        """What is wrong with it at a time."""
        if self.stale_after is None or now <= self.stale_after:
            return None
        since = f"{self.stale_after:%Y-%m-%d %H:%M} UTC"
        return Fault(logging.WARNING, f"{self.where}: there should be a newer list since {since}; whom it would refuse is let in")

    def session_class(self, base: type[Any] = ssl.SSLObject) -> type[Any]:
        """What a context is to make for its connections, so that these are refused when hands are shaken.

        base: ssl.SSLObject, or ssl.SSLSocket."""
        refused = self

        class Session(noting_class(base)):  # type: ignore[misc]
            """OpenSSL's own way would refuse everybody whose authority has no list, or an old one."""

            def do_handshake(self, *how: bool) -> None:
                super().do_handshake(*how)
                certificate = self.getpeercert(binary_form=True)
                try:
                    refusal = refused.refusal(certificate) if certificate is not None and refused.has(certificate) else None
                except ValueError as error:
                    raise ssl.SSLError(1, f"the certificate makes no sense: {error}") from error
                if refusal is not None:
                    raise refusal

        return Session


def read_refused(path: Path | None) -> Refused:
    """What a file refuses; nothing without one.  Raises ConfigError."""
    if path is None:
        return Refused()
    where = f"--tls-crl {path}"
    try:
        data = path.read_bytes()
    except OSError as error:
        hint = "; an empty file refuses nobody" if isinstance(error, FileNotFoundError) else ""
        raise ConfigError(f"{where}: {error.strerror or error}{hint}") from error
    is_der = data[:1] == b"\x30"  # a SEQUENCE
    text = "" if is_der else text_of(io.BytesIO(data), where)
    try:
        found = [called_back(each) for each in ([data] if is_der else map(from_pem, _LIST.findall(text)))]
    except ValueError as error:
        raise ConfigError(f"{where}: a list in it is damaged ({error})") from error
    serials = set()
    for number, line in lines_of(io.BytesIO(_LIST.sub(_emptied, _DESCRIPTION.sub(_emptied, text)).encode()), where):
        serial = _SERIAL.fullmatch(line)
        if serial is None:
            raise ConfigError(
                f"{where}, line {number}: is neither serial=NUMBER, as `openssl x509 -noout -serial` prints, nor a CRL"
            )
        serials.add(int(serial[1].replace(":", ""), 16))
    signed = frozenset((issuer, serial) for issuer, numbers, _ in found for serial in numbers)
    return Refused(frozenset(serials), signed, where, min((until for *_, until in found if until is not None), default=None))


def _emptied(block: re.Match[str]) -> str:
    """As many lines, so that those behind keep their numbers."""
    return "\n" * block[0].count("\n")
