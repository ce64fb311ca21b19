"""Where the servers are, and who we are there.

    HOST:PORT,.../chroot          servers of fastzk, by their native port
    zk://HOST:PORT,.../chroot     any that speak ZooKeeper's protocol, Apache ZooKeeper's among them (gateway.py)
    tls://HOST:PORT,.../chroot    the first inside TLS; so are both with files for TLS

Rule: a credential is not repeated in a message."""

import functools
import os
import re
import stat
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import click

from fastzk.addresses import NATIVE_SCHEMES, TLS_SCHEMES, ZOOKEEPER_SCHEMES, scheme_of
from fastzk.client.hosts import Address, parse_hosts
from fastzk.defs import NATIVE_PORT, TLS_PORT, ZOOKEEPER_PORT
from fastzk.text_files import lines_of, password_of
lazy from fastzk.client.tls import Tls

SCHEME = "zk://"

AUTH_VARIABLE = "FASTZK_AUTH"

_SCHEME = re.compile(r"\w[\w.-]*")
_HOW_TO = "a credential is SCHEME:CREDENTIAL, as in digest:USER:PASSWORD"


class Credential(NamedTuple):
    """One way to say who we are."""

    scheme: str
    secret: str
    where: str  # it was said, as errors call it


Credentials = tuple[Credential, ...]


class TlsFiles(NamedTuple):
    """Files of PEM that say whom we believe, and who we are, inside TLS; None where none was said."""

    ca: str | None = None
    cert: str | None = None
    key: str | None = None
    key_password_file: str | None = None
    crl: str | None = None

    def over(self, others: TlsFiles) -> TlsFiles:
        """These, and of others what is not said here."""
        return TlsFiles(*(own or other for own, other in zip(self, others, strict=True)))


class Place(NamedTuple):
    """Where a client goes, and as whom."""

    servers: str
    auth: Credentials = ()
    name: str = ""  # of its context
    tls: TlsFiles = TlsFiles()

    @property
    def is_zookeeper(self) -> bool:
        """True when ZooKeeper's protocol is spoken there."""
        return scheme_of(self.servers) == "zk"

    @property
    def is_tls(self) -> bool:
        """True when it is spoken inside TLS."""
        return any(self.tls) or scheme_of(self.servers) in TLS_SCHEMES[:2]

    def hosts(self) -> tuple[tuple[Address, ...], str]:
        """The servers, and the chroot.  Raises ConfigurationError, InvalidPathError."""
        if self.is_zookeeper:
            return parse_hosts(self.servers, TLS_PORT if self.is_tls else ZOOKEEPER_PORT, ZOOKEEPER_SCHEMES)
        port, schemes = (TLS_PORT, TLS_SCHEMES) if self.is_tls else (NATIVE_PORT, NATIVE_SCHEMES)
        return parse_hosts(self.servers, port, schemes)

    def tls_options(self) -> dict[str, Any]:
        """What a Client is told of TLS.  Raises ConfigError, OSError."""
        if not self.is_tls:
            return {}
        ca, cert, key, password_file, crl = self.tls
        for secret in filter(None, (key, password_file)):
            _warn_of_readers(Path(secret))
        password = password_of(Path(password_file).read_bytes(), password_file) if password_file else None
        return {"use_ssl": True, "ca": ca, "certfile": cert, "keyfile": key, "keyfile_password": password, "crl": crl}

    def tls_client(self) -> Tls | None:
        """The same for who speaks it himself; None in the clear.  Raises ConfigurationError, OSError."""
        if not self.is_tls:
            return None
        options = self.tls_options()
        del options["use_ssl"]
        return Tls(**options)


def tls_options[F: Callable[..., Any]](*, has_variables: bool = False) -> Callable[[F], F]:
    """Options of a command that are the fields of a TlsFiles.  has_variables: they can come from the environment, too."""
    texts = {
        "ca": "Inside TLS: the authorities that servers are believed by; without it, those of this system.",
        "cert": "Shows them who you are: a certificate, and those behind it.",
        "key": "Its key, if that is in another file.",
        "key-password-file": "Holds the password of that key, if it has one.",
        "crl": "Certificates of servers that are refused all the same, as the nodes have them.",
    }

    def add(function: F) -> F:
        for name, text in reversed(texts.items()):
            field = name.replace("-", "_")
            variable = f"FASTZK_TLS_{field.upper()}" if has_variables else None
            click.option(f"--tls-{name}", field, metavar="FILE", envvar=variable, show_envvar=has_variables, help=text)(function)
        return function

    return add


def credential_of(text: str, where: str) -> Credential:
    """From SCHEME:CREDENTIAL.  Raises click.ClickException."""
    scheme, colon, secret = text.partition(":")
    if not colon or not _SCHEME.fullmatch(scheme):
        raise click.ClickException(f"{where}: {_HOW_TO}")
    return Credential(scheme, secret, where)


def credentials_in(path: Path) -> Credentials:
    """Those in a file, a line each.  Raises click.ClickException, ConfigError, OSError."""
    with path.open("rb") as file:
        _warn_of_readers(path)
        credentials = tuple(credential_of(line.text, f"{path}, line {line.number}") for line in lines_of(file, str(path)))
    if not credentials:
        click.echo(f"fastzk: {path} says nobody; in each line {_HOW_TO}", err=True)
    return credentials


@functools.cache  # once is enough
def _warn_of_readers(path: Path) -> None:
    """Tells of a secret that every user of this machine can read.  Raises OSError."""
    found = path.stat()
    # What is mounted for us, as Docker mounts secrets, has a mode that we cannot change.
    is_ours = stat.S_ISREG(found.st_mode) and found.st_uid == os.geteuid() and found.st_mode & stat.S_IWUSR
    if is_ours and found.st_mode & stat.S_IROTH:
        click.echo(f"fastzk: every user of this machine can read {path}; `chmod 600 {path}` changes that", err=True)


def credentials_set(environment: Mapping[str, str]) -> Credentials:
    """Those of FASTZK_AUTH, a line each; on one line the next one begins with a scheme that the first has, or everybody knows."""
    text = environment.get(AUTH_VARIABLE, "").strip()
    known = f"digest|ip|sasl|x509|{re.escape(text.partition(':')[0])}"
    return tuple(credential_of(each, AUTH_VARIABLE) for each in re.split(rf"\s*\n\s*|\s+(?=(?:{known}):)", text) if each)


def why_refused(auth: Credentials) -> str:
    """What to look at when the servers accept none of these: the first of a scheme that is unusual, as when it was left out."""
    odd = next((each for each in auth if each.scheme != "digest"), None)
    where = odd.where if odd else " or ".join(dict.fromkeys(each.where for each in auth)) or "addauth"
    return f"the servers do not accept the credential of {where}; {_HOW_TO}"
