"""`fastzk cert`: keys and certificates for TLS, in a directory:

    ca.crt            the authority's certificate: goes to every node and client
    ca.key            its key: whoever has it can be everybody, unless it has a password; no node needs it
    node.NAME.crt     and .key: a node's
    client.NAME.crt   and .key: a client's
    *.earlier         the numbers of the certificates that a key had before, for --tls-crl

Rules: a key is its owner's alone (mode 0600) and is never replaced.  --renew makes a new certificate for the key that is there, in
one step, so a running node finds a pair that fits at any time."""

import os
import sys
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple
lazy from types import ModuleType

import click
lazy from cryptography import x509

from fastzk.cli.connection import Connection, pass_connection
from fastzk.cli.files import replacing
from fastzk.node.security.certificates import subject_name
from fastzk.storage.disk import RealDisk
from fastzk.storage.syncing import sync
from fastzk.text_files import password_bytes_of
lazy from fastzk.cli.authority import Key

AUTHORITY_DAYS = 3650
DAYS = 365


class Wanted(NamedTuple):
    """What the options ask for."""

    directory: Path
    days: int
    is_rsa: bool
    is_renewed: bool
    password_file: Path | None  # of ca.key


def _options[F: Callable[..., Any]](days: int) -> Callable[[F], F]:
    """What all three have; `days` is how long a certificate is good unless --days says otherwise."""
    where = click.Path(file_okay=False, path_type=Path)
    options = [
        click.option("--dir", "directory", type=where, default="certs", show_default=True, help="Where the files are."),
        click.option("--days", type=click.IntRange(1, 36500), default=days, show_default=True, help="How long it is good."),
        click.option("--rsa", "is_rsa", is_flag=True, help="A new key is of RSA, for what knows no elliptic curves."),
        click.option("--renew", "is_renewed", is_flag=True, help="A new certificate for the key that is there."),
        click.option(
            "--password-file",
            type=click.Path(path_type=Path),
            help="Holds the password of ca.key, if it has one or is to get one; else it is asked for at the terminal.",
        ),
    ]

    def add(function: F) -> F:
        for option in reversed(options):
            option(function)
        return function

    return add


@click.group()
def cert() -> None:
    """Makes keys and certificates for TLS: of an authority, and of the nodes and clients that it vouches for."""


@cert.command()
@_options(AUTHORITY_DAYS)
@pass_connection
def ca(connection: Connection, /, **options: Any) -> None:
    """Makes an authority, whose certificate tells nodes and clients whom to believe."""
    library, wanted = _library(), Wanted(**options)
    pair = _Pair(library, wanted, "ca")
    made = library.authority_certificate(pair.key, _now(), wanted.days, pair.chain[0] if pair.chain else None)
    pair.write(connection, made, [], "the authority's")


@cert.command()
@click.argument("names", nargs=-1, required=True)
@_options(DAYS)
@pass_connection
def node(connection: Connection, /, names: tuple[str, ...], **options: Any) -> None:
    """Makes a node's certificate.  NAMES are all host names and addresses that others reach it by, and its files have the first
    one's.  With --renew the names that it has stay, and NAMES are added."""
    library = _library()
    hosts = [library.general_name(name) for name in names]
    _sign(connection, library, Wanted(**options), "node", str(hosts[0].value), hosts)


@cert.command()
@click.argument("name")
@_options(DAYS)
@pass_connection
def client(connection: Connection, /, name: str, **options: Any) -> None:
    """Makes the certificate of a client called NAME, whom ACLs know as x509:CN=NAME."""
    library = _library()
    if not name.isprintable() or "/" in name or not 0 < len(name) <= library.COMMON_NAME_MAX:
        raise click.UsageError(f"{name!r}: a client's name has 1 to {library.COMMON_NAME_MAX} printable characters, and no slash")
    _sign(connection, library, Wanted(**options), "client", name, [])


COMMANDS: list[click.Command] = [cert]


def _sign(
    connection: Connection, library: ModuleType, wanted: Wanted, kind: str, name: str, hosts: Sequence[x509.GeneralName]
) -> None:
    """Makes what the authority in the directory signs."""
    directory = wanted.directory
    if not _is_there(directory / "ca.key"):
        raise click.ClickException(f"{directory / 'ca.key'} is not there; `fastzk cert ca --dir {directory}` makes an authority")
    authority = _Pair(library, wanted._replace(is_renewed=True), "ca")
    if not authority.chain:
        raise click.ClickException(f"{authority.path('crt')} is not there; `fastzk cert ca --renew --dir {directory}` makes it")
    pair = _Pair(library, wanted, f"{kind}.{name.replace('*', '_')}")
    if hosts and pair.chain:
        hosts = list(dict.fromkeys([*hosts, *library.hosts_of(pair.chain[0])]))
    try:
        made = library.signed_certificate(pair.key, name, hosts, _now(), wanted.days, authority.chain[0], authority.key)
    except ValueError as error:
        raise click.ClickException(f"{authority.path('crt')}: {error}") from error
    who = ", ".join(str(host.value) for host in hosts) or f"x509:{subject_name(library.der(made))}"
    pair.write(connection, made, authority.chain, f"for {who}")


def _is_there(path: Path) -> bool:
    """Raises OSError when that cannot be told, where Path.exists() says no."""
    return RealDisk().exists(str(path))


class _Pair:
    """A key, which is there or is new, and the certificate that it has, with those behind it.

    Raises click.ClickException when what is there makes no sense, or would have to be replaced."""

    def __init__(self, library: ModuleType, wanted: Wanted, name: str) -> None:
        self._library = library
        self._stem = wanted.directory / name
        self._password_file = wanted.password_file if name == "ca" else None
        self._is_new = not wanted.is_renewed
        self.chain: list[x509.Certificate] = []
        if self._is_new:
            for path in (self.path("key"), self.path("crt")):
                if _is_there(path):
                    text = "--renew makes a new certificate for its key; if that was stolen, refuse it, and remove its files first"
                    raise click.ClickException(f"{path} is there, and stays as it is; {text}")
            self.key: Key = library.new_key(wanted.is_rsa)
            return
        if not _is_there(self.path("key")):
            raise click.ClickException(f"{self.path('key')} is not there, so there is nothing to renew; without --renew it is made")
        self.key = self._read("key", self._read_key)
        if _is_there(self.path("crt")):
            self.chain = self._read("crt", library.read_chain)
            if self.chain[0].public_key() != self.key.public_key():
                raise click.ClickException(f"{self.path('crt')} is the certificate of another key than {self.path('key')}")

    def path(self, kind: str) -> Path:
        """Of the key, the certificate, or the numbers of earlier ones."""
        return self._stem.with_name(f"{self._stem.name}.{kind}")

    def write(self, connection: Connection, made: x509.Certificate, signers: Sequence[x509.Certificate], what: str) -> None:
        """Writes the certificate, and a key that is new, and tells of them."""
        key, certificate = self.path("key"), self.path("crt")
        if self._is_new:
            key.parent.mkdir(parents=True, exist_ok=True)
            descriptor = os.open(key, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            try:
                with open(descriptor, "w", encoding="ascii") as file:
                    file.write(self._library.key_text(self.key, self._password()))
                    file.flush()
                    sync(descriptor)  # its name is synced with the certificate's
            except BaseException:
                key.unlink()  # half a key would have to be removed by hand
                raise
        if self.chain and signers:  # it stays good, also for who steals the key
            with self.path("earlier").open("a", encoding="ascii") as file:
                file.write(f"serial={self.chain[0].serial_number:X}  # good until {self.chain[0].not_valid_after_utc:%Y-%m-%d}\n")
                file.flush()
                sync(file.fileno())
        with replacing(certificate) as file:
            file.write(self._library.chain_text(made, signers))
            os.fchmod(file.fileno(), 0o644)
        end = made.not_valid_after_utc
        value = {"certificate": str(certificate), "key": str(key), "ends": end.isoformat()}
        connection.say(value, f"{certificate}: {what}, good until {end:%Y-%m-%d}; its key is {key}")

    def _read_key(self, data: bytes) -> Key:
        """Raises ValueError."""
        password = self._password()
        if password is None and self._library.has_password(data) and sys.stdin is not None and sys.stdin.isatty():
            password = click.prompt(f"Password of {self.path('key')}", hide_input=True, err=True).encode()
        key: Key = self._library.read_key(data, password)
        return key

    def _password(self) -> bytes | None:
        """What was said of it.  Raises click.ClickException, ConfigError."""
        if self._password_file is None:
            return None
        try:
            password = password_bytes_of(self._password_file.read_bytes(), str(self._password_file))
        except OSError as error:
            raise click.ClickException(f"{self._password_file}: {error.strerror}") from error
        if not password:
            raise click.ClickException(f"{self._password_file}: it is empty, and would hold a password")
        return password

    def _read(self, kind: str, read: Callable[[bytes], Any]) -> Any:
        try:
            return read(self.path(kind).read_bytes())
        except ValueError as error:
            raise click.ClickException(f"{self.path(kind)}: {error}") from error


def _library() -> ModuleType:
    """What makes keys and certificates.  Raises click.ClickException when it is not installed."""
    try:
        from fastzk.cli import authority
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] != "cryptography":
            raise
        raise click.ClickException(
            "certificates are made with the library cryptography, which is not installed: `pip install cryptography`, "
            "or fastzk with its extra `tls`"
        ) from error
    return authority


def _now() -> datetime:
    return datetime.now(UTC).replace(microsecond=0)
