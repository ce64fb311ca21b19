"""The commands that a script is built of: lock, elect, queue, watch.

    fastzk lock /jobs/nightly -- backup.sh        one at a time, on all machines
    fastzk elect /app/leader -- serve             another machine's runs when this one's is gone
    fastzk queue push /mails < mail
    fastzk queue pop /mails -- send-mail          gets the item as its input; consumed if it succeeds, else given back

Rule: a command that runs under a lock is told its fencing token (FASTZK_TOKEN), and is ended when the lock is lost,
or may be (running.py)."""

import os
import queue as queues
from collections.abc import Callable, Sequence
from contextlib import suppress

import click

from fastzk.cli.connection import Connection, check_output, filled, given, pass_connection, tell_gap
from fastzk.cli.data_arguments import WithData
from fastzk.cli.habits import Commands
from fastzk.cli.running import run
from fastzk.cli.texts import json_of_data, json_of_event, text_of_event
from fastzk.client.client import Client
from fastzk.data import WatchedEvent
from fastzk.defs import EventType
from fastzk.errors import LockTimeout
lazy from fastzk.recipes import Lock, LockingQueue


def _without_dashes(context: click.Context, parameter: click.Parameter, words: tuple[str, ...]) -> tuple[str, ...]:
    """The `--` before a command is for people: options end at PATH."""
    if words[:1] == ("--",):
        words = words[1:]
    elif words and words[0].startswith("-"):
        raise click.UsageError(f"{words[0]} must stand before PATH, or behind -- if it is the command", context)
    if "" in words[:1] or (parameter.required and not words):
        raise click.MissingParameter(ctx=context, param=parameter)
    return words


_COMMAND = click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED, callback=_without_dashes)
_WAIT = click.option("--wait", "wait_s", type=click.FloatRange(min=0), help="Give up after so many seconds (0: at once).")
_CODE = click.option("-E", "code", type=click.IntRange(0, 255), default=1, help="The exit code if another has it for too long.")
_ANY = {"allow_interspersed_args": False}  # what follows PATH is the command's


@click.command(context_settings=_ANY)
@click.argument("path", callback=filled)
@_WAIT
@_CODE
@_COMMAND
@pass_connection
def lock(connection: Connection, path: str, wait_s: float | None, code: int, command: tuple[str, ...]) -> int:
    """Runs COMMAND while nobody else has the lock PATH, and gives its exit code.

    It is told to end, with all that it has started, and then killed, when the lock is lost, by the end of the session or because
    somebody has removed its znode, or no server answers for as long as the lock is sure."""
    return _run_locked(connection, path, wait_s, code, command)


@click.command(context_settings=_ANY)
@click.argument("path", callback=filled)
@_WAIT
@_CODE
@_COMMAND
@pass_connection
def elect(connection: Connection, path: str, wait_s: float | None, code: int, command: tuple[str, ...]) -> int:
    """Runs COMMAND once this one is elected at PATH, and gives its exit code; when it ends, the next candidate leads."""
    return _run_locked(connection, path, wait_s, code, command)


@click.group(cls=Commands)
def queue() -> None:
    """Puts items into a queue, and takes them out."""


@queue.command(cls=WithData)
@click.argument("path", callback=filled)
@click.argument("items", nargs=-1)
@click.option("--priority", type=click.IntRange(0, 999), default=100, help="Lower numbers come first.")
@pass_connection
def push(connection: Connection, path: str, items: tuple[str, ...], priority: int) -> None:
    """Adds ITEMS to the queue PATH, all or none; without any, standard input is one item."""
    values = [os.fsencode(item) for item in items] or [given()]
    _queue(connection.client, path).put_all(values, priority)


@queue.command(context_settings=_ANY)
@click.argument("path", callback=filled)
@_WAIT
@click.argument("command", nargs=-1, type=click.UNPROCESSED, callback=_without_dashes)
@pass_connection
def pop(connection: Connection, path: str, wait_s: float | None, command: tuple[str, ...]) -> int:
    """Takes the first item of the queue PATH and prints it, or gives it to COMMAND."""
    if not command:
        check_output()
    client = connection.client
    items = _queue(client, path)
    item = items.get(timeout=wait_s)
    if item is None:
        click.echo(f"fastzk: the queue {path} is empty", err=True)
        return 1
    session_id = client.session_id
    if command:

        def listen(end: Callable[[str], object]) -> None:
            if not items.holds_lock():
                end(f"another one has this item of {path}")

        code = run(client, command, listen, {}, item)
        if code:
            items.release()
            return code
    elif connection.is_json:
        connection.say({"data": json_of_data(item)})
    else:
        click.echo(item, nl=connection.is_shell)
    if not items.consume():
        lost = "the session ended meanwhile, so another one gets" if client.session_id != session_id else "somebody has taken away"
        click.echo(f"fastzk: {lost} this item of {path}", err=True)
        return 1
    return 0


@click.command()
@click.argument("path", callback=filled)
@click.option("-R", "is_recursive", is_flag=True, help="Everything below, too.")
@click.option("-n", "count", type=click.IntRange(min=1), help="End after so many events.")
@pass_connection
def watch(connection: Connection, path: str, is_recursive: bool, count: int | None) -> None:
    """Prints every change of PATH, until Ctrl-C.

    What changes while there is no connection is missing: lines on stderr say when.  It goes on after EXPIRED_SESSION, too."""
    events: queues.Queue[WatchedEvent] = queues.Queue()
    client = connection.client
    client.add_watch(path, events.put, is_recursive)
    client.add_listener(tell_gap)
    click.echo(f"watching {path}", err=True)
    told = 0
    try:
        while count is None or told < count:
            event = events.get()
            if event.type is EventType.NONE:  # the session ended, and the watch with it
                client.retry(lambda: connection.client.add_watch(path, events.put, is_recursive))
            connection.say(json_of_event(event), text_of_event(event))
            told += 1
    except KeyboardInterrupt:
        pass
    finally:
        if connection.is_shell:
            client.remove_watch_async(path, events.put)  # nobody waits for it, least of all for a server that is away


COMMANDS: list[click.Command] = [lock, elect, queue, watch]


def _queue(client: Client, path: str) -> LockingQueue:
    return LockingQueue(client, path)


def _run_locked(connection: Connection, path: str, wait_s: float | None, code: int, command: Sequence[str]) -> int:
    client = connection.client
    held = Lock(client, path, os.uname().nodename)
    is_ours = False
    with suppress(LockTimeout):
        is_ours = held.acquire(blocking=wait_s != 0, timeout=wait_s or None)
    if not is_ours:
        taken = click.ClickException(f"{path} is taken by {', '.join(held.contenders()[:1])}")
        taken.exit_code = code  # type: ignore[misc]  # it is the instance that is asked for it
        raise taken

    def listen(end: Callable[[str], object]) -> None:
        held.add_listener(lambda loss: end(str(loss)))
        if (loss := held.loss) is not None:
            end(str(loss))

    try:
        return run(client, command, listen, {"FASTZK_TOKEN": str(held.token)})
    finally:
        if connection.is_shell:  # else the session is closed now, which frees it, and waits less long for a server that hangs
            held.release()
