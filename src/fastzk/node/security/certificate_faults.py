"""What is wrong with the certificates of --zk-tls, in words that an operator can act on, before clients find out.

Rules: nothing here keeps a node from starting, since it may serve others than TLS clients, and its ensemble needs its vote.  What
depends on the time has the number of days in its text, so who logs each new text does so once a day."""

import ipaddress
import logging
import socket
import ssl
import stat
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from fastzk.config import ConfigError, TlsConfig
from fastzk.node.security.certificates import host_names, subject_name, validity

DAYS_LEFT_MIN = 14  # fewer are worth a warning
RENEWED = "a new one in the file is used without a restart"

_CERT_NOT_YET_VALID, _CERT_HAS_EXPIRED = 9, 10  # OpenSSL's X509_V_ERR_*


class Fault(NamedTuple):
    """One, and how bad it is."""

    level: int
    text: str


class Dated(NamedTuple):
    """A certificate of a file, and when it is valid."""

    where: str  # the option and its file
    is_authority: bool  # that clients' certificates are checked with
    der: bytes
    subject: str
    hosts: list[str]
    begin: datetime
    end: datetime

    @classmethod
    def read(cls, where: str, is_authority: bool, der: bytes) -> Dated:
        """Raises ValueError when the bytes are no certificate."""
        return cls(where, is_authority, der, subject_name(der), host_names(der), *validity(der))

    def days_left(self, now: datetime) -> int:
        """Whole days; below 0 when it has expired."""
        return (self.end - now) // timedelta(days=1)

    def is_valid(self, now: datetime) -> bool:
        """Whether others accept it at a time."""
        return self.begin <= now < self.end

    def fault(self, now: datetime) -> Fault | None:
        """What is wrong with it at a time."""
        what, days = f"{self.where}: the certificate of {self.subject}", self.days_left(now)
        begin, end = (f"{each:%Y-%m-%d %H:%M} UTC" for each in (self.begin, self.end))
        if now < self.begin:
            return Fault(
                logging.ERROR, f"{what} is not valid before {begin}, and refused until then: is this machine's clock right?"
            )
        if days < 0 and self.is_authority:
            # Bundles are full of them, so it is said once.
            return _warning(f"{what} expired at {end}: whoever it has signed is refused; take it out when nobody needs it")
        if days < 0:
            return Fault(
                logging.ERROR,
                f"{what} expired at {end} (days since then: {(now - self.end).days}), and clients refuse it: {RENEWED}",
            )
        if days < DAYS_LEFT_MIN:
            return _warning(f"{what} expires at {end} (days left: {days}): {RENEWED}")
        return None


def key_faults(tls: TlsConfig) -> list[Fault]:
    """Of who can read what is secret.  Raises ConfigError when a file has just gone."""
    faults = []
    for option, path in ((f"{tls.options}-key", tls.key), (f"{tls.options}-key-password-file", tls.key_password)):
        try:
            mode = stat.S_IMODE(path.stat().st_mode) if path is not None else 0
        except OSError as error:
            raise ConfigError(f"{option} {path}: {error.strerror or error}") from error
        if mode & 0o006:
            text = f"{option} {path}: every user of this machine can read or write it (mode {mode:o})"
            faults.append(_warning(f"{text}; `chmod o= {path}` closes it, or a mode of 0440 where it is mounted"))
    return faults


def lasting_faults(tls: TlsConfig, own: Dated, unbelieved: str) -> Iterator[Fault]:
    """Those that no time mends.  unbelieved: what why_refused() says with the authorities of --tls-ca."""
    yield from key_faults(tls)
    if not own.hosts:
        yield _warning(f"{own.where}: names no host (subjectAltName), and most clients refuse it for that")
    elif not is_for_this_machine(own.hosts, tls.address.host):
        yield _warning(
            f"{own.where}: is for {', '.join(own.hosts)}, and not for this machine, {socket.gethostname()}: "
            "clients refuse it unless they connect to one of these names"
        )
    if unbelieved:
        yield _warning(
            f"{own.where}: who believes {tls.options}-ca {tls.authorities} alone refuses it ({unbelieved}). Behind the node's own "
            "certificate must stand those between it and an authority that clients know"
        )


def is_for_this_machine(names: Sequence[str], host: str) -> bool:
    """Whether one of a certificate's names can be that of this machine, which listens on a host; on loopback all can."""
    if _is_loopback(host):
        return True
    own = {socket.gethostname().lower().partition(".")[0], "*"}
    return any(name == host or name.lower().partition(".")[0] in own or _is_own_address(name) for name in names)


def why_refused(context: ssl.SSLContext, authorities: bytes) -> str:
    """Why a client that believes these authorities alone refuses a server; empty when it does not, or for the time only."""
    client_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client_context.check_hostname = False
    client_context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    client_context.load_verify_locations(cadata=authorities)
    return why_no_tls(client_context, context, is_mutual=False)


def why_no_tls(client_context: ssl.SSLContext, context: ssl.SSLContext, *, is_mutual: bool) -> str:
    """Why a client refuses a server, or, if it is mutual, one of them the other; empty when nobody does, or for the time only.

    They shake hands in memory: OpenSSL knows better than any list of rules."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    client, server = client_context.wrap_bio(down, up), context.wrap_bio(up, down, server_side=True)
    for side in (client, server, client, *([server] if is_mutual else [])):
        try:
            side.do_handshake()
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLCertVerificationError as error:
            return "" if error.verify_code in (_CERT_NOT_YET_VALID, _CERT_HAS_EXPIRED) else error.verify_message
        except ssl.SSLError as error:
            return error.reason or str(error)
    return ""


def _warning(text: str) -> Fault:
    return Fault(logging.WARNING, text)


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _is_own_address(name: str) -> bool:
    """Whether it is an address of this machine that others reach."""
    try:
        address = ipaddress.ip_address(name)
    except ValueError:
        return False
    with socket.socket(socket.AF_INET6 if address.version == 6 else socket.AF_INET, socket.SOCK_DGRAM) as own:
        try:
            own.bind((name, 0))
        except OSError:
            return False
    return not address.is_loopback
