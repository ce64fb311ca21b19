"""The commands about the session itself: who it is, which watches it has, what was typed in it, and another one.

Rule: what only a shell can do is refused elsewhere, with what to do instead."""

import click

from fastzk.cli.connection import Connection, filled, pass_connection, tell_gap
from fastzk.cli.contexts import place_of
from fastzk.cli.places import credential_of
from fastzk.defs import WatcherType
from fastzk.errors import NoWatcherError
from fastzk.version import VERSION
lazy from fastzk.cli.program import run_line  # which knows all commands, this one too

_MODES = {"PERSISTENT": False, "PERSISTENT_RECURSIVE": True}


def _check_shell(connection: Connection, instead: str) -> None:
    if not connection.is_shell:
        raise click.UsageError(f"this is for the shell; {instead}")


@click.command()
@pass_connection
def whoami(connection: Connection) -> None:
    """Who the servers take this client for."""
    found = [f"{each.scheme}:{each.id}" for each in connection.client.whoami()]
    connection.say(found, "\n".join(found))


class _WithSecret(click.Command):
    """Says what is wrong with its words without repeating them."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.UsageError:
            how = "it is `addauth digest USER:PASSWORD`, with a colon; what has a space stands in quotes"
            raise click.UsageError(how, ctx) from None


@click.command(cls=_WithSecret)
@click.argument("scheme")
@click.argument("credential", required=False)
@pass_connection
def addauth(connection: Connection, scheme: str, credential: str | None) -> None:
    """Says who you are, for as long as a shell lasts: addauth digest USER:PASSWORD."""
    _check_shell(connection, "a single command has --auth-file FILE")
    if credential is None:  # as --auth has it
        scheme, credential, _ = credential_of(scheme, "addauth")
    connection.client.add_auth(scheme, credential)


@click.command()
@click.argument("servers")
@pass_connection
def connect(connection: Connection, servers: str) -> None:
    """Ends the session and begins one at SERVERS, which are HOST:PORT,... or the name of a context."""
    _check_shell(connection, "a single command has -s HOST:PORT,... and --context NAME")
    place = place_of(servers, connection)
    place.hosts()  # a mistake is told before anything ends
    connection.close()
    connection.place = place
    connection.say({"server": connection.server}, f"connected to {connection.server}")


@click.command()
@pass_connection
def close(connection: Connection) -> None:
    """Ends the session, and with it its ephemeral znodes and watches; the next command begins another."""
    _check_shell(connection, "a single command ends its session itself")
    connection.close()


@click.command("addWatch")
@click.argument("path", callback=filled)
@click.option("-m", "mode", type=click.Choice(list(_MODES)), default="PERSISTENT_RECURSIVE", show_default=True, help="How far.")
@pass_connection
def add_watch(connection: Connection, path: str, mode: str) -> None:
    """Tells of every change of PATH from now on, while other commands go on."""
    _check_shell(connection, f"`watch -R {path}` prints changes until Ctrl-C")
    connection.client.add_watch(path, connection.tell_event, _MODES[mode])
    connection.client.add_listener(tell_gap)


@click.command("removewatches")
@click.argument("path", callback=filled)
@click.option("-c", "of_children", is_flag=True, help="Those of `ls -w`.")
@click.option("-d", "of_data", is_flag=True, help="Those of `get -w` and `stat -w`.")
@click.option("-a", "of_all", is_flag=True, help="All, as without option.")
@click.option("-l", "is_local", is_flag=True, help="Changes nothing: without a server it is done when there is one.")
@pass_connection
def remove_watches(connection: Connection, path: str, of_children: bool, of_data: bool, of_all: bool, is_local: bool) -> None:
    """Takes this session's watches off PATH."""
    _check_shell(connection, "a single command has no watches but its own")
    named = [kind for kind, is_named in ((WatcherType.CHILDREN, of_children), (WatcherType.DATA, of_data)) if is_named]
    kinds = [WatcherType.ANY] if of_all or not named else named
    missed = []
    for kind in kinds:
        try:
            connection.client.remove_all_watches(path, kind)
        except NoWatcherError as error:
            missed.append(error)
    if len(missed) == len(kinds):
        raise missed[0]


@click.command()
@click.argument("state", type=click.Choice(["on", "off"]), required=False)
@pass_connection
def printwatches(connection: Connection, state: str | None) -> None:
    """Whether events of watches are printed."""
    _check_shell(connection, "a single command prints what it is asked to watch")
    if state is None:
        connection.say({"printwatches": connection.is_telling_events}, f"{'on' if connection.is_telling_events else 'off'}")
    else:
        connection.is_telling_events = state == "on"


@click.command()
@pass_connection
def history(connection: Connection) -> None:
    """What was typed since the shell began, with the numbers that `redo` takes; nothing that may hold a secret."""
    _check_shell(connection, "your own shell has a history, too")
    connection.say(connection.history, "\n".join(f"{number} - {line}" for number, line in enumerate(connection.history)))


@click.command()
@click.argument("number", type=click.IntRange(min=0))
@pass_connection
def redo(connection: Connection, number: int) -> int | None:
    """Does the command with a NUMBER of `history` again."""
    _check_shell(connection, "your own shell has a history, too")
    if number >= len(connection.history):
        raise click.UsageError(f"`history` ends with {len(connection.history) - 1}")
    line = connection.history[number]
    click.echo(line, err=True)
    return run_line(connection, line)


@click.command()
@pass_connection
def version(connection: Connection) -> None:
    """The version of this program."""
    connection.say({"version": VERSION}, f"fastzk {VERSION}")


COMMANDS = [whoami, addauth, connect, close, add_watch, remove_watches, printwatches, history, redo, version]
