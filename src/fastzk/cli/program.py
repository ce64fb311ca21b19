"""`fastzk`: looks at a tree and changes it, one command at a time or in a shell.

    fastzk -s h1:2281,h2:2281 ls /        one command
    fastzk                                a shell, with history and completion of live paths
    fastzk < commands                     one command a line, until one fails

Exit codes, besides those of a command that `lock`, `elect` and `queue pop` run:

    0     done
    1     the answer is no: there is no such znode, it exists already, another has the lock, the ACL does not allow it, ...
    2     it was asked for in the wrong way; or `exists` could not find out
    69    no server answers, or did not to the end (EX_UNAVAILABLE)
    130   Ctrl-C; 143 and 129 are SIGTERM and SIGHUP"""

import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from fastzk.cli import (
    backup,
    certificates,
    compare,
    completion,
    contexts,
    coordination,
    ensemble,
    export_zookeeper,
    import_zookeeper,
    mirror,
    queues,
    session,
    settings,
    status,
    take_over,
    trees,
    znodes,
)
from fastzk.cli.connection import CONNECT_S_MAX, Connection, check_input, told
from fastzk.cli.contexts import read_contexts
from fastzk.cli.habits import Commands, explain
from fastzk.cli.interrupts import INTERRUPTED, end_on_signals
from fastzk.cli.places import (
    AUTH_VARIABLE,
    SCHEME,
    Credentials,
    Place,
    TlsFiles,
    credential_of,
    credentials_in,
    credentials_set,
    tls_options,
)
from fastzk.cli.texts import json_line
from fastzk.cli.tokenizer import words_of
from fastzk.errors import ClientTimeoutError, ConnectionLoss, FastzkError, LockTimeout, TlsError
from fastzk.storage.permissions import mode_advice
from fastzk.text_files import lines_of
from fastzk.version import VERSION
lazy from fastzk.cli.shell import run_shell
lazy from fastzk.cli.stored import StoredConnection

NO_SERVER = os.EX_UNAVAILABLE
ENDS = ("quit", "exit")
_WITHOUT_SERVERS = (
    "backup",
    "cert",
    "compare",
    "completion",
    "context",
    "export-zookeeper",
    "help",
    "import-zookeeper",
    "restore",
    "take-over",
)

_HELP_OPTIONS = {"help_option_names": ["-h", "--help"]}

HELP = """Looks at a tree of znodes and changes it.

Without a COMMAND it is a shell.  `fastzk COMMAND --help` tells more of one.

Where the servers are is said by the first of these that is there: -s or --context; FASTZK_SERVERS; the context in use
(`fastzk context`); else it is 127.0.0.1:2281.

Exit codes: 0 done; 1 the answer is no, as when there is no such znode; 2 it was asked for wrongly; 69 no server answers."""


def _output(context: click.Context, parameter: click.Parameter, value: str | None) -> None:
    """-o behind a command's name."""
    connection = context.find_object(Connection)
    if value is not None and connection is not None:
        connection.is_json = value == "json"


def output_option[F: Callable[..., Any] | click.Command](**more: Any) -> Callable[[F], F]:
    return click.option("-o", "--output", type=click.Choice(["text", "json"]), help="How answers are printed.", **more)


@click.group(cls=Commands, invoke_without_command=True, help=HELP, context_settings=_HELP_OPTIONS)
@click.option(
    "-s", "--servers", "-server", envvar="FASTZK_SERVERS", show_envvar=True,
    help=f"HOST:PORT,... of the native protocol, or {SCHEME}HOST:PORT,... of ZooKeeper's; a /path behind them becomes the root.",
)  # fmt: skip
@click.option("--context", "name", help="The servers that `fastzk context` keeps under a name.")
@click.option("--data-dir", type=click.Path(exists=True), help="A node's data directory, or a backup, to look into instead.")
@output_option(default="text")
@click.option("--json", "is_json", is_flag=True, hidden=True)
@click.option(
    "--auth-file", type=click.Path(path_type=Path), envvar="FASTZK_AUTH_FILE", show_envvar=True,
    help=f"Holds who you are: a line SCHEME:CREDENTIAL each, as in digest:USER:PASSWORD.  {AUTH_VARIABLE} can say it, too.",
)  # fmt: skip
@click.option("--auth", multiple=True, help="SCHEME:CREDENTIAL itself, which others may see in the list of processes.")
@tls_options(has_variables=True)
@click.option("--timeout", type=click.FloatRange(min=0.1), default=10.0, show_default=True, help="Of the session, in seconds.")
@click.option(
    "--connect-timeout", "connect_s", type=click.FloatRange(min=0.1), default=CONNECT_S_MAX, show_default=True,
    help="How long to look for a server that answers, in seconds.",
)  # fmt: skip
@click.version_option(VERSION, prog_name="fastzk")
@click.pass_context
def cli(
    context: click.Context,
    /,
    servers: str | None,
    name: str | None,
    data_dir: str | None,
    output: str,
    is_json: bool,
    auth_file: Path | None,
    auth: tuple[str, ...],
    timeout: float,
    connect_s: float,
    **tls: str | None,
) -> int:
    if name is not None and context.get_parameter_source("servers") is ParameterSource.COMMANDLINE:
        raise click.UsageError("-s and --context both say where the servers are")
    who = _who(auth, auth_file, context.get_parameter_source("auth_file") is ParameterSource.COMMANDLINE)
    place = Place(servers or "")
    if name is not None or (servers is None and context.invoked_subcommand not in _WITHOUT_SERVERS):
        kept = read_contexts()
        place = kept.place(kept.current if name is None else name)
    files = TlsFiles(**tls)
    place = place._replace(auth=who or place.auth, tls=files.over(place.tls))
    connection = Connection(place, timeout, is_json or output == "json", who, connect_s, files)
    if data_dir is not None:
        connection = StoredConnection(data_dir, connection)
    context.obj = connection
    context.call_on_close(connection.close)
    if context.invoked_subcommand is not None:
        return 0
    if sys.stdin is not None and sys.stdin.isatty():
        run_shell(connection)
        return 0
    return _run_file(connection)


def _who(said: Sequence[str], file: Path | None, is_file_said: bool) -> Credentials:
    """Who the user says he is: on the command line, or else in the environment."""
    from_file = credentials_in(file) if file is not None and (is_file_said or not said) else ()
    if said or is_file_said:
        return (*from_file, *(credential_of(each, "--auth") for each in said))
    return (*from_file, *credentials_set(os.environ))


def _adopt(command: click.Command) -> None:
    """What all commands have."""
    command.context_settings = {**_HELP_OPTIONS, **command.context_settings}  # in a shell they have no program above them
    if isinstance(command, click.Group):
        for each in command.commands.values():
            _adopt(each)
        if not command.invoke_without_command:
            return
    output_option(expose_value=False, callback=_output, hidden=True)(command)
    click.option("--json", "json_", flag_value="json", expose_value=False, callback=_output, hidden=True)(command)
    for parameter in command.params:
        if isinstance(parameter, click.Argument) and parameter.name in ("path", "source", "target"):
            parameter.type = completion.ZNODE


@click.command("help")
@click.argument("words", metavar="[COMMAND]", nargs=-1)
@click.pass_context
def help_(context: click.Context, words: tuple[str, ...]) -> None:
    """What a COMMAND does and takes; without one, what commands there are."""
    shown: click.Command = cli
    for at, word in enumerate(words):
        if not isinstance(shown, click.Group):
            raise click.UsageError(f"`{' '.join(words[:at])}` has no commands of its own")
        _, found, _ = shown.resolve_command(context, [word])
        assert found is not None, "else it has raised"
        shown = found
    if words:
        click.echo(shown.get_help(click.Context(shown, info_name=" ".join(words), **shown.context_settings)))
        return
    for name, command in sorted(cli.commands.items()):
        click.echo(f"  {name:22}{command.get_short_help_str(90)}")


for command in queues.COMMANDS:
    coordination.queue.add_command(command)
for command in settings.COMMANDS:
    ensemble.config.add_command(command)
for part in (
    znodes,
    trees,
    mirror,
    coordination,
    ensemble,
    status,
    backup,
    export_zookeeper,
    import_zookeeper,
    compare,
    take_over,
    session,
    contexts,
    certificates,
    completion,
):
    for command in part.COMMANDS:
        _adopt(command)
        cli.add_command(command)
_adopt(help_)
cli.add_command(help_)


def run_line(connection: Connection, line: str) -> int | None:
    """One command of many over a connection; gives its exit code, or None when it ends them.  Errors are told, not raised."""
    is_json = connection.is_json  # -o of one command is not that of the next
    command = None
    try:
        words = words_of(line)
        if not words:
            return 0
        if words[0].lower().rstrip("();") in ENDS:
            return None
        if words[0] not in ("history", "redo"):
            connection.remember(line)
        command = _found(words[0])
        result = command.main(words[1:], prog_name=words[0], standalone_mode=False, obj=connection)
    except BrokenPipeError:
        raise  # nobody reads any more: run() ends
    except (click.ClickException, click.Abort, FastzkError, ValueError, OSError, KeyboardInterrupt) as error:
        return tell(error, connection, command=command.name if command else None)
    finally:
        connection.is_json = is_json
    return result if isinstance(result, int) else 0


def _found(name: str) -> click.Command:
    """Raises click.UsageError."""
    try:
        _, command, _ = cli.resolve_command(click.Context(cli), [name])
    except click.UsageError as error:
        raise click.UsageError(f"{error.format_message()}  `help` lists them.") from None
    assert command is not None, "else it has raised"
    return command


def tell(error: BaseException, connection: Connection | None, is_json: bool = False, command: str | None = None) -> int:
    """Tells an error, to people or to a program; gives the exit code.  is_json: what was asked for before there is a connection;
    command: the name of the one that has failed."""
    if isinstance(error, click.Abort | KeyboardInterrupt):
        click.echo(err=True)
        return INTERRUPTED
    code = 1
    if isinstance(error, click.UsageError):
        explain(error, cli)
    match error:
        case click.ClickException():
            code, text = error.exit_code, error.format_message()
        case FastzkError():
            is_alone = isinstance(error, ClientTimeoutError | ConnectionLoss | TlsError) and not isinstance(error, LockTimeout)
            code = NO_SERVER if is_alone else 1
            text = told(error, connection.place if connection is not None else Place(""))
        case OSError(strerror=str(reason)):
            text = f"{error.filename}: {reason}{mode_advice(error)}" if error.filename else reason
        case _:
            text = str(error)
    if code == 1 and command == "exists":  # which is its answer "no"
        code = 2
    if is_json or (connection is not None and connection.is_json):
        where = {} if connection is None or connection.line is None else {"line": connection.line}
        click.echo(json_line({"error": text, "type": type(error).__name__, "code": code} | where), err=True)
    elif isinstance(error, click.UsageError):
        error.show()
    else:
        click.echo(f"fastzk: {text}", err=True)
    return code


def _run_file(connection: Connection) -> int:
    """Commands from standard input, a line each, until one fails."""
    check_input()
    connection.is_shell = True
    with os.fdopen(os.dup(0), "rb") as file:
        # What a command runs must not read the commands behind it.
        nothing = os.open(os.devnull, os.O_RDONLY)
        os.dup2(nothing, 0)
        os.close(nothing)
        for connection.line, line in lines_of(file, "standard input"):
            code = run_line(connection, line)
            if code is None:
                return 0
            if code:
                if not connection.is_json:
                    click.echo(f"fastzk: that was line {connection.line}; those behind it are not done", err=True)
                return code
    return 0


def run() -> int:
    """All that the command does.  Returns the exit code."""
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:  # closed from the begin: what is said there goes nowhere, and not into the other one
            setattr(sys, name, open(os.devnull, "w", encoding="utf-8"))  # noqa: SIM115  # to the end
    end_on_signals()
    code = completion.answer(cli) if completion.VARIABLE in os.environ else _run_command()
    try:
        sys.stdout.flush()
    except OSError:
        # Who read us has seen enough, or the disk is full, which was told.  Nothing may be written at the end any more.
        sys.stdout = None
        return code or 1
    return code


def _run_command() -> int:
    context = None
    try:
        with cli.make_context("fastzk", sys.argv[1:]) as context:
            result = cli.invoke(context)
            return result if isinstance(result, int) else 0
    except click.exceptions.Exit as end:
        return end.exit_code
    except BrokenPipeError:
        return 1
    except (click.ClickException, click.Abort, FastzkError, ValueError, OSError, KeyboardInterrupt) as error:
        if context is None:  # whether JSON was asked for stands in what was understood
            context = cli.make_context("fastzk", sys.argv[1:], resilient_parsing=True)
        is_json = context.params.get("is_json") or context.params.get("output") == "json"
        return tell(error, context.obj, is_json, context.invoked_subcommand)
