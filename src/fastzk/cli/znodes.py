"""The commands about single znodes: zkCli's, with its names and options.

Rule: `-w` in a shell prints the event when it comes; a single command waits for it."""

import base64
import binascii
import os
import queue
import re
import sys
from itertools import chain

import click

from fastzk import paths
from fastzk.cli.connection import Connection, filled, given, pass_connection
from fastzk.cli.copying import batches
from fastzk.cli.data_arguments import WithData
from fastzk.cli.texts import (
    acl_of,
    hex_dump,
    json_of_data,
    json_of_stat,
    text_of_acl,
    text_of_stat,
)
from fastzk.cli.walking import below, listing, tell_closed
from fastzk.client.pages import Pages
from fastzk.client.patience import all_admitted, patiently
from fastzk.client.watches import WatchFunction
from fastzk.data import ACL, WatchedEvent, make_digest_acl_credential
from fastzk.defs import ANY_VERSION
from fastzk.errors import NoNodeError

SORTED_MAX = 100_000  # names of a list: more are not kept in memory
STAT_OPTION = click.option("-s", "with_stat", is_flag=True, help="Tell the Stat, too.")
WATCH_OPTION = click.option("-w", "is_watching", is_flag=True, help="Tell of the next change.")
_DIGEST = re.compile(r"[^:]*:[A-Za-z0-9+/]{27,}={0,2}")  # SHA-1, or what else Apache ZooKeeper was told to take
_VERSION = click.option("-v", "version", type=int, default=ANY_VERSION, help="Only if this is the version.")


class Watch:
    """What `-w` is: nothing, or a function and a wait."""

    def __init__(self, connection: Connection, is_watching: bool) -> None:
        self._connection = connection
        self._events: queue.Queue[WatchedEvent] = queue.Queue()
        self.function: WatchFunction | None = None
        if is_watching:
            self.function = connection.tell_event if connection.is_shell else self._events.put

    def wait(self) -> None:
        """Tells the event, if this is a single command that watches."""
        if self.function is not None and not self._connection.is_shell:
            if sys.stderr.isatty():
                click.echo("(waits for the next change; Ctrl-C ends it)", err=True)
            self._connection.tell_event(self._events.get())


@click.command()
@click.argument("path", callback=filled, default="/")
@STAT_OPTION
@WATCH_OPTION
@click.option("-R", "is_recursive", is_flag=True, help="Everything below, too, with whole paths.")
@pass_connection
def ls(connection: Connection, path: str, with_stat: bool, is_watching: bool, is_recursive: bool) -> int:
    """The children of PATH, a line each; sorted, unless they are more than 100,000."""
    watch = Watch(connection, is_watching)
    closed: list[str] = []
    with listing(connection.client):
        pages = Pages(connection.client, path, watch.function)
        names, stat = list(next(pages)), pages.stat
        assert stat is not None, "it comes with the first page"
        if stat.numChildren > SORTED_MAX and not is_recursive and not connection.is_json:
            for page in chain([names], pages):
                click.echo("\n".join(page))
            names = []
        names += chain.from_iterable(pages)
    if is_recursive:
        names = [path, *below(connection.client, path, closed)]
    lines = sorted(names, key=lambda name: name.replace("/", "\0"))  # parents first, and then what is below them
    if connection.is_json:
        connection.say({"children": lines, "stat": json_of_stat(stat)} if with_stat else lines)
    elif lines or with_stat:
        connection.say(None, "\n".join([*lines, *([text_of_stat(stat)] if with_stat else [])]))
    watch.wait()
    return tell_closed(closed)


@click.command()
@click.argument("path", callback=filled)
@STAT_OPTION
@WATCH_OPTION
@click.option("-b", "is_base64", is_flag=True, help="In base64.")
@click.option("-x", "is_hex", is_flag=True, help="As a dump in hex.")
@pass_connection
def get(connection: Connection, path: str, with_stat: bool, is_watching: bool, is_base64: bool, is_hex: bool) -> None:
    """The data of PATH, byte for byte."""
    watch = Watch(connection, is_watching)
    data, stat = connection.client.get(path, watch=watch.function)
    if connection.is_json:
        connection.say({"path": path, "data": json_of_data(data), **({"stat": json_of_stat(stat)} if with_stat else {})})
    else:
        # A pipe gets what is there and nothing more; a person gets a new line.
        is_for_people = connection.is_shell or with_stat or is_watching or is_base64 or is_hex or sys.stdout.isatty()
        click.echo(base64.b64encode(data) if is_base64 else hex_dump(data) if is_hex else data, nl=is_for_people)
        if with_stat:
            click.echo(text_of_stat(stat))
    watch.wait()


@click.command()
@click.argument("path", callback=filled)
@WATCH_OPTION
@pass_connection
def stat(connection: Connection, path: str, is_watching: bool) -> None:
    """The Stat of PATH."""
    watch = Watch(connection, is_watching)
    found = connection.client.exists(path, watch=watch.function)
    if found is None:
        raise NoNodeError(path)
    connection.say(json_of_stat(found), text_of_stat(found))
    watch.wait()


@click.command()
@click.argument("path", callback=filled)
@pass_connection
def exists(connection: Connection, path: str) -> int:
    """Whether PATH is there, by the exit code: 0 for yes, 1 for no, another when it cannot be found out."""
    is_there = connection.client.exists(path) is not None
    if connection.is_json or connection.is_shell or sys.stdout.isatty():
        connection.say({"path": path, "exists": is_there}, "yes" if is_there else "no")
    return 0 if is_there else 1


@click.command(cls=WithData)
@click.argument("path", callback=filled)
@click.argument("data", default="")
@click.argument("acl", required=False)
@click.option("-s", "is_sequential", is_flag=True, help="A number is appended.")
@click.option("-e", "is_ephemeral", is_flag=True, help="It goes with the session.")
@click.option("-c", "is_container", is_flag=True, help="It goes some time after its last child.")
@click.option("-t", "ttl_ms", type=int, help="It goes when it was without child and change for so many ms.")
@click.option("-p", "with_parents", is_flag=True, help="Missing parents are made.")
@pass_connection
def create(
    connection: Connection,
    path: str,
    data: str,
    acl: str | None,
    is_sequential: bool,
    is_ephemeral: bool,
    is_container: bool,
    ttl_ms: int | None,
    with_parents: bool,
) -> None:
    """Makes PATH with DATA (- reads it from standard input) and ACL, as in world:anyone:cdrwa."""
    if is_ephemeral and not connection.is_shell:
        raise click.UsageError("an ephemeral znode would go with this command; make it in the shell, or see `lock` and `elect`")
    if acl == "":
        raise click.BadParameter("the ACL is empty, as of a variable that is not set; without one the znode is open to all")
    try:
        entries = None if acl is None else _typed_acl(acl)
    except click.BadParameter as error:
        raise click.BadParameter(f"{error.message}; DATA with a space in it stands in quotes") from None
    try:
        made = connection.client.create(
            path,
            _data(data),
            entries,
            is_ephemeral,
            is_sequential,
            with_parents,
            container=is_container,
            ttl=None if ttl_ms is None else ttl_ms / 1000,
        )
    except NoNodeError:
        parent = paths.parent_of(path)
        missing = connection.place.hosts()[1] if parent == "/" else parent  # the root itself may be what is missing
        raise click.ClickException(f"there is no znode {missing}; -p makes parents") from None
    connection.say({"path": made}, made)


@click.command("set", cls=WithData)
@click.argument("path", callback=filled)
@click.argument("data")
@STAT_OPTION
@_VERSION
@click.option("-b", "is_base64", is_flag=True, help="DATA is base64.")
@pass_connection
def set_(connection: Connection, path: str, data: str, with_stat: bool, version: int, is_base64: bool) -> None:
    """Changes the data of PATH to DATA (- reads it from standard input)."""
    value = _data(data)
    if is_base64:
        try:
            value = base64.b64decode(b"".join(value.split()), validate=True)  # tools fold it into lines, and end the last one
        except binascii.Error as error:
            raise click.UsageError(f"DATA is no base64: {error}") from error
    found = connection.client.set(path, value, version)
    if with_stat or connection.is_json:
        connection.say(json_of_stat(found), text_of_stat(found))


@click.command()
@click.argument("path", callback=filled)
@_VERSION
@pass_connection
def delete(connection: Connection, path: str, version: int) -> None:
    """Deletes PATH, which must have no children."""
    connection.client.delete(path, version)


@click.command()
@click.argument("path", callback=filled)
@click.option("-b", "batch", type=click.IntRange(min=1), help="Changes nothing: as many as possible are under way at a time.")
@pass_connection
def deleteall(connection: Connection, path: str, batch: int | None) -> None:
    """Deletes PATH and all below it."""
    if patiently(connection.client.exists, path) is None:
        raise NoNodeError(path)
    with listing(connection.client):
        connection.client.delete(path, recursive=True)
    if paths.normalise(path) == "/" and not connection.place.hosts()[1]:
        click.echo("fastzk: / and /zookeeper stay, which are the servers' own", err=True)


@click.command("getAcl")
@click.argument("path", callback=filled)
@STAT_OPTION
@pass_connection
def get_acl(connection: Connection, path: str, with_stat: bool) -> None:
    """The ACL of PATH, as `setAcl` takes it."""
    acls, found = connection.client.get_acls(path)
    text = text_of_acl(acls)
    connection.say({"acl": text, "stat": json_of_stat(found)}, f"{text}\n{text_of_stat(found)}" if with_stat else text)


@click.command("setAcl")
@click.argument("path", callback=filled)
@click.argument("acl")
@STAT_OPTION
@_VERSION
@click.option("-R", "is_recursive", is_flag=True, help="Of everything below, too.")
@pass_connection
def set_acl(connection: Connection, path: str, acl: str, with_stat: bool, version: int, is_recursive: bool) -> None:
    """Changes the ACL of PATH to ACL, as in world:anyone:r,digest:USER:HASH:cdrwa."""
    entries = _typed_acl(acl)
    lower = below(connection.client, path) if is_recursive else []
    found = patiently(connection.client.set_acls, path, entries, version)
    for part in batches(lower):
        for changed in all_admitted(connection.client.set_acls_async, [(each, entries) for each in part]):
            changed.get()
    if with_stat or connection.is_json:
        connection.say(json_of_stat(found), text_of_stat(found))


@click.command()
@click.argument("path", callback=filled, default="/")
@pass_connection
def sync(connection: Connection, path: str) -> None:
    """Waits until the server in use has all that was written before."""
    connection.client.sync(path)


@click.command("getEphemerals")
@click.argument("path", callback=filled, default="/")
@pass_connection
def get_ephemerals(connection: Connection, path: str) -> None:
    """The ephemeral znodes of this session that begin with PATH."""
    found = sorted(connection.client.get_ephemerals(path))
    if found or connection.is_json:
        connection.say(found, "\n".join(found))


@click.command("getAllChildrenNumber")
@click.argument("path", callback=filled, default="/")
@pass_connection
def get_all_children_number(connection: Connection, path: str) -> None:
    """How many znodes there are below PATH."""
    connection.say(connection.client.get_all_children_number(path))


COMMANDS = [ls, get, stat, exists, create, set_, delete, deleteall, get_acl, set_acl, sync, get_ephemerals, get_all_children_number]


def _typed_acl(text: str) -> list[ACL]:
    """What somebody types.  Raises click.BadParameter, also when nobody could use the znode: a password is not its hash."""
    entries = acl_of(text)
    plain = [each.id.id for each in entries if each.id.scheme == "digest" and not _DIGEST.fullmatch(each.id.id)]
    if plain:
        user, _, password = plain[0].partition(":")
        right = f"digest:{make_digest_acl_credential(user, password)} (SHA1; with another --digest-alg log in, and say auth::cdrwa)"
        # As servers show it to who may not change the ACL.
        hint = "the servers have hidden the hash" if password == "x" else f"for the password that stands there it is {right}"
        told = f"behind digest:{user}: must stand the hash of user and password, or it is nobody; {hint}"
        if len(plain) == len(entries):
            raise click.BadParameter(told)
        click.echo(f"fastzk: {told}", err=True)
    return entries


def _data(text: str) -> bytes:
    return given() if text == "-" else os.fsencode(text)
