"""The commands about whole trees: tree, find, cp, export, import.

An export has one line of JSON for each znode, parents first; its paths are relative to what was exported:

    {"path": "/db/url", "data": "postgres://...", "acl": "world:anyone:cdrwa"}

An import takes any sequence or array of such objects.  What one does not mention stays as it is; for one path the last one counts.
copying.py says what is not copied."""

import fnmatch
import io
import json
import os
import re
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from functools import lru_cache
from itertools import chain
from pathlib import Path
from typing import IO, Any

import click

from fastzk import paths
from fastzk.cli.connection import Connection, check_output, filled, given, pass_connection
from fastzk.cli.copying import Copied, batches, copy, is_open, tell_numbers
from fastzk.cli.files import replacing
from fastzk.cli.reading import read
from fastzk.cli.texts import IDS, acl_of, data_of_json, is_valid_id, json_line, json_of_data, text_encoder, text_of_acl
from fastzk.cli.walking import levels, paths_in, tell_closed
from fastzk.client.client import Client
from fastzk.client.values import checked_path
from fastzk.data import ACL
from fastzk.text_files import text_of

_DECODER = json.JSONDecoder()
_FIELDS = frozenset(Copied._fields)
_SPACE, _IN_ARRAY = re.compile(r"\s*"), re.compile(r"[\s,\[\]]*")


@click.command()
@click.argument("path", callback=filled, default="/")
@click.option("-d", "depth", type=click.IntRange(min=1), help="So many levels only.")
@pass_connection
def tree(connection: Connection, path: str, depth: int | None) -> int:
    """Draws what is below PATH."""
    closed: list[str] = []
    below = levels(connection.client, path, depth, closed)
    if connection.is_json:
        connection.say({parent: names for level in below for parent, names in level})
        return tell_closed(closed)
    children = {parent: names for level in below for parent, names in level if names}
    for lines in batches(chain([path], _drawn(path, children))):
        click.echo("\n".join(lines))
    return tell_closed(closed)


def _drawn(path: str, children: dict[str, Sequence[str]]) -> Iterator[str]:
    """A line for each znode below a path.  Takes the children, which have their order, out of the dict."""
    # Depth first without recursion: a tree may be deeper than Python's stack.
    waiting = [(path.rstrip("/") + "/", "", list(children.pop(path, ()))[::-1])]
    while waiting:
        above, indent, names = waiting[-1]
        if not names:
            waiting.pop()
            continue
        name = names.pop()
        yield f"{indent}{'├── ' if names else '└── '}{name}"
        if lower := children.pop(above + name, None):
            waiting.append((f"{above}{name}/", indent + ("│   " if names else "    "), list(lower)[::-1]))


@click.command()
@click.argument("pattern")
@click.argument("path", callback=filled, default="/")
@pass_connection
def find(connection: Connection, pattern: str, path: str) -> int:
    """The znodes below PATH whose name, or whole path if PATTERN has a slash, is like PATTERN: `*` and `?` stand for anything."""
    if pattern.startswith("/") and not path.startswith("/"):
        pattern, path = path, pattern  # in the order of find(1)
    found: list[str] = []
    closed: list[str] = []
    is_like = re.compile(fnmatch.translate(pattern)).match
    for level in levels(connection.client, path, closed=closed):
        alike = [each for each in paths_in(level) if is_like(each if "/" in pattern else each.rpartition("/")[2])]
        found += alike
        if alike and not connection.is_json:
            click.echo("\n".join(alike))
    if connection.is_json:
        connection.say(found)
    return tell_closed(closed) or (0 if found else 1)


@click.command()
@click.argument("source", callback=filled)
@click.argument("target", callback=filled)
@pass_connection
def cp(connection: Connection, source: str, target: str) -> None:
    """Copies SOURCE with all below it to TARGET; what is there already gets the new data, and an ACL that allows less."""
    if f"{target}/".startswith(f"{source.rstrip('/')}/"):
        raise click.UsageError(f"{target} is within {source}")
    _tell_count(connection, _copy(connection.client, target, read(connection.client, source)))


@click.command("export")
@click.argument("path", callback=filled, default="/")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path), default="-")
@pass_connection
def export(connection: Connection, path: str, file: Path) -> None:
    """Writes PATH and all below it to FILE, a line of JSON for each znode; only you can read it.

    One that is there is replaced once all is written."""
    if str(file) == "-":
        check_output()
    closed = 0
    with nullcontext(sys.stdout) if str(file) == "-" else replacing(file) as target:
        for part in read(connection.client, path):
            closed += sum(not _is_open(tuple(each.acl or ())) for each in part)
            target.write("\n".join(map(line_of, part)) + "\n")
    if closed and str(file) == "-" and _is_open_file(sys.stdout):
        hint = f"`fastzk export {path} FILE` makes one that only you can read"
        click.echo(f"fastzk: every user of this machine can read that file, but not {closed} of the znodes; {hint}", err=True)


@click.command("import")
@click.argument("path", callback=filled)
@click.argument("file", type=click.Path(exists=True, dir_okay=False, allow_dash=True), default="-")
@pass_connection
def import_(connection: Connection, path: str, file: str) -> None:
    """Makes at PATH what `export` has written to FILE; what is there already gets the new data, and an ACL that allows less."""
    with io.BytesIO(given()) if file == "-" else open(file, "rb") as source:
        name = "standard input" if file == "-" else file
        text = text_of(source, name)
    if not text.strip():
        click.echo(f"fastzk: there is nothing in {name}; has the export failed?", err=True)
    znodes = _parsed(text, name, _acl_of if connection.place.is_zookeeper else _valid_acl_of)
    count = len(znodes)
    for each in list(znodes):
        while (each := paths.parent_of(each)) not in znodes:
            znodes[each] = Copied(each)
    _copy(connection.client, path, batches(znodes[each] for each in sorted(znodes)))  # parents first
    _tell_count(connection, count)


COMMANDS = [tree, find, cp, export, import_]


def line_of(znode: Copied) -> str:
    """One line of an export."""
    data = json_of_data(znode.data or b"")
    quoted = text_encoder()
    told = quoted(data) if isinstance(data, str) else json_line(data)
    return f'{{"path": {quoted(znode.path)}, "data": {told}, "acl": {quoted(_text_of_acl(tuple(znode.acl or ())))}}}'


# Most znodes of a tree have one of a few ACLs.
_text_of_acl = lru_cache(text_of_acl)
_acl_of = lru_cache(acl_of)
_is_open = lru_cache(is_open)
_ReadAcl = Callable[[str], list[ACL]]


@lru_cache
def _valid_acl_of(text: str) -> list[ACL]:
    """One that fastzk's nodes take; ZooKeeper's servers may know further schemes.  Raises ValueError, click.BadParameter."""
    entries = acl_of(text)
    for entry in entries:
        if entry.id.scheme != "auth" and not is_valid_id(entry.id):
            raise ValueError(f"{entry.id.scheme}:{entry.id.id.partition(':')[0]} names nobody: {IDS}")
    return entries


def _tell_count(connection: Connection, count: int) -> None:
    connection.say({"znodes": count}, f"{count} znodes")


def _copy(client: Client, path: str, parts: Iterable[Sequence[Copied]]) -> int:
    """Puts them below a path; gives their number."""
    count = 0

    def counted() -> Iterator[Sequence[Copied]]:
        nonlocal count
        for part in parts:
            count += len(part)
            yield part

    tell_numbers(client, copy(client, path, counted()))
    return count


def _is_open_file(file: IO[str]) -> bool:
    """True for a file that all can read; not for a pipe or a terminal."""
    mode = os.fstat(file.fileno()).st_mode
    return stat.S_ISREG(mode) and bool(mode & stat.S_IROTH)


def _parsed(text: str, name: str, read_acl: _ReadAcl = _acl_of) -> dict[str, Copied]:
    """What an export says, by path.  Raises click.ClickException, naming the line that is wrong."""
    found: dict[str, Copied] = {}
    is_array = text.lstrip().startswith("[")
    between = _IN_ARRAY if is_array else _SPACE
    at = begin = 0
    try:
        if is_array:
            json.loads(text)  # or its end may be missing
        while (begin := between.match(text, at).end()) < len(text):  # type: ignore[union-attr]  # it always matches
            entry, at = _DECODER.raw_decode(text, begin)
            new = _znode(entry, read_acl)
            if (old := found.get(new.path)) is not None:
                new = Copied(new.path, old.data if new.data is None else new.data, old.acl if new.acl is None else new.acl)
            found[new.path] = new
    except (ValueError, RecursionError, click.BadParameter) as error:
        number = 1 + text.count("\n", 0, begin)
        if isinstance(error, json.JSONDecodeError):
            number, error = error.lineno, ValueError(f"{error.msg} at character {error.colno}")
        raise click.ClickException(f"line {number} of {name}: {error}; nothing was taken") from error
    return found


def _znode(entry: Any, read_acl: _ReadAcl) -> Copied:
    """Raises ValueError, click.BadParameter."""
    if not isinstance(entry, dict) or not isinstance(entry.get("path"), str) or not entry["path"].startswith("/"):
        raise ValueError('a znode is {"path": "/...", "data": ..., "acl": ...}')
    if not entry.keys() <= _FIELDS:
        raise ValueError(f"{next(key for key in entry if key not in _FIELDS)!r} is not among path, data and acl")
    if (acl := entry.get("acl")) is not None and not (acl and isinstance(acl, str)):
        raise ValueError(f"acl is text, as in world:anyone:cdrwa, not {json.dumps(acl):.60}")
    data = data_of_json(entry["data"]) if "data" in entry else None
    return Copied(checked_path(entry["path"]), data, read_acl(acl) if acl else None)
