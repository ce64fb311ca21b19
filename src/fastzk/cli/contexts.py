"""Contexts: servers under names, and the commands that keep them.  They are in a file beside the shell's history:

    {"current": "prod", "contexts": {"prod": {"servers": "h1:2281,h2:2281/app", "auth_file": "/etc/prod.credentials"}}}

Files of TLS are tls_ca, tls_cert, tls_key, tls_key_password_file and tls_crl.

Rule: no secret is kept there.  Credentials stay in a file of their own, a line SCHEME:CREDENTIAL for each.
Rule: a context's credentials go to its servers only."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import click

from fastzk.cli.connection import Connection, pass_connection
from fastzk.cli.files import replacing
from fastzk.cli.habits import Commands
from fastzk.cli.places import Place, TlsFiles, credentials_in, tls_options
from fastzk.text_files import text_of

DEFAULT = "default"  # the one that is always there


class Context(NamedTuple):
    """As the file has it."""

    servers: str
    auth_file: str | None = None
    tls_ca: str | None = None
    tls_cert: str | None = None
    tls_key: str | None = None
    tls_key_password_file: str | None = None
    tls_crl: str | None = None

    @property
    def fields(self) -> dict[str, str | None]:
        """As the file has them: nothing of TLS where there is none, which versions without it read, too."""
        return {name: value for name, value in self._asdict().items() if value or not name.startswith("tls_")}


class Contexts(NamedTuple):
    """All there are, and the name of the one in use."""

    current: str
    by_name: dict[str, Context]

    def place(self, name: str) -> Place:
        """Where one is, with its credentials read.  Raises click.ClickException."""
        self.check(name)
        servers, auth_file, *tls = self.by_name[name]
        files = TlsFiles(*(each and str(Path(each).expanduser()) for each in tls))
        if auth_file is None:
            return Place(servers, name="" if name == DEFAULT else name, tls=files)
        try:
            return Place(servers, credentials_in(Path(auth_file).expanduser()), name, files)
        except (OSError, ValueError) as error:
            fault = f"{auth_file}: {error.strerror}" if isinstance(error, OSError) else error
            raise click.ClickException(f"the credentials of context {name}: {fault}") from error

    def check(self, name: str) -> None:
        """Raises click.ClickException when there is none of a name."""
        if name not in self.by_name:
            raise click.ClickException(f"there is no context {name!r}, but {', '.join(self.by_name)}; `context add` makes one")


def user_directory() -> Path:
    """What `fastzk` keeps for its user is here, if anything is."""
    return Path(click.get_app_dir("fastzk"))


def read_contexts() -> Contexts:
    """Raises click.ClickException when the file makes no sense."""
    built_in = {DEFAULT: Context("127.0.0.1:2281")}
    try:
        with _path().open("rb") as file:
            text = text_of(file, "it")
        return _parsed(json.loads(text.strip() or "{}"), built_in)
    except FileNotFoundError, NotADirectoryError:
        return Contexts(DEFAULT, built_in)
    except OSError as error:
        raise click.ClickException(f"{_path()} cannot be read ({error.strerror}); -s HOST:PORT does without it") from error
    except (ValueError, RecursionError) as error:
        raise click.ClickException(f"{_path()} makes no sense ({error}); put it right, or remove it") from error


def place_of(text: str, connection: Connection) -> Place:
    """Where somebody means to go who names a context or servers; who he is the connection says, unless the context does.

    Raises click.ClickException."""
    kept = read_contexts()
    place = kept.place(text) if text in kept.by_name else Place(text)
    return place._replace(auth=place.auth or connection.auth, tls=place.tls.over(connection.tls))


@click.group(cls=Commands)
def context() -> None:
    """Keeps servers under names: `fastzk --context NAME` goes there, and after `context use NAME` `fastzk` alone does."""


@context.command()
@click.argument("name")
@click.argument("servers", nargs=-1, required=True)
@click.option("--auth-file", type=click.Path(exists=True, dir_okay=False), help="Who you are there: a line SCHEME:CREDENTIAL each.")
@tls_options()
def add(name: str, servers: tuple[str, ...], auth_file: str | None, **tls: str | None) -> None:
    """Keeps SERVERS, said as for -s, under NAME, instead of what was there."""
    place = Place(",".join(servers), tls=TlsFiles(**tls))
    place.hosts()  # says what is wrong with them
    place.tls_client()  # and with these
    kept = read_contexts()
    added = Context(place.servers, *(None if each is None else str(Path(each).absolute()) for each in (auth_file, *place.tls)))
    _write(Contexts(kept.current, kept.by_name | {name: added}))


@context.command()
@click.argument("name")
def use(name: str) -> None:
    """Has `fastzk` go to NAME when nothing else is said."""
    kept = read_contexts()
    kept.check(name)
    _write(kept._replace(current=name))


@context.command("list")
@pass_connection
def list_(connection: Connection) -> None:
    """All there are; a star is at the one in use."""
    current, found = read_contexts()
    width = max(map(len, found))
    rows = [f"{'*' if name == current else ' '} {name:{width}}  {' '.join(filter(None, each))}" for name, each in found.items()]
    values = [{"name": name, **each.fields, "is_current": name == current} for name, each in found.items()]
    connection.say(values, "\n".join(rows))


@context.command()
@click.argument("name")
def remove(name: str) -> None:
    """Forgets NAME; if it was in use, `default` is."""
    kept = read_contexts()
    kept.check(name)
    others = {other: each for other, each in kept.by_name.items() if other != name}
    _write(Contexts(DEFAULT if kept.current == name else kept.current, others))


COMMANDS: list[click.Command] = [context]


def _parsed(kept: Any, built_in: dict[str, Context]) -> Contexts:
    """What the file says.  Raises ValueError."""
    found = dict(built_in)
    named = _fields(kept, "it", ("contexts", "current")).get("contexts", {})
    for name, each in _fields(named, "contexts", None).items():
        fields = _fields(each, f"context {name!r}", Context._fields)
        if not isinstance(fields.get("servers"), str) or not all(isinstance(each, str | None) for each in fields.values()):
            raise ValueError(f'context {name!r} is not {{"servers": "HOST:PORT,...", "auth_file": "FILE"}}')
        found[name] = Context(**fields)
    current = kept.get("current", DEFAULT)
    if current not in found:
        raise ValueError(f"the current context is {current!r}, which is not among {', '.join(found)}")
    return Contexts(current, found)


def _fields(value: Any, what: str, known: Sequence[str] | None) -> dict[str, Any]:
    """An object of JSON that has none but known fields.  Raises ValueError."""
    if not isinstance(value, dict):
        raise ValueError(f"{what} is no object in braces")
    if known is not None and (unknown := [key for key in value if key not in known]):
        raise ValueError(f"{what} has {unknown[0]!r}, where only {', '.join(known)} can stand")
    return value


def _path() -> Path:
    return user_directory() / "contexts.json"


def _write(kept: Contexts) -> None:
    """In one step: who reads meanwhile sees the file as it was, or as it is."""
    value = {"current": kept.current, "contexts": {name: each.fields for name, each in kept.by_name.items()}}
    try:
        user_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
        with replacing(_path()) as file:
            file.write(json.dumps(value, indent=2, ensure_ascii=False) + "\n")
    except OSError as error:
        raise click.ClickException(f"{_path()} cannot be written ({error.strerror}), so no context is kept") from error
