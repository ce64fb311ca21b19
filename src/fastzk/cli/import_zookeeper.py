"""The command that begins an ensemble with the files of ZooKeeper's: import-zookeeper.

It works on files, without a server.  Rule: no other command waits for what this needs."""

import sys
import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace

import click

from fastzk.cli.connection import Connection, pass_connection
from fastzk.cli.new_directory import making_directory
lazy from fastzk.node.engine.logged_members import first_members
lazy from fastzk.node.main import parse_arguments, zookeeper_log_dir
lazy from fastzk.storage.new_history import ANOTHER_WAS_FINISHED
lazy from fastzk.zookeeper.files import check_ended, find_files
lazy from fastzk.zookeeper.first_state import check_empty, config_version, found_ensemble
lazy from fastzk.zookeeper.reading import Found, read_files
lazy from fastzk.zookeeper.snapshot_reader import Tell

TELL_S = 0.2


@click.command("import-zookeeper", context_settings={"ignore_unknown_options": True})
@click.argument("data_dir", metavar="DATADIR", type=click.Path(exists=True, file_okay=False))
@click.argument("node_options", nargs=-1, type=click.UNPROCESSED)
@click.option(
    "--log-dir", type=click.Path(exists=True, file_okay=False), help="The dataLogDir, where no zoo.cfg of DATADIR says it."
)
@click.option("--no-log", is_flag=True, help="There is only a snapshot, of a server at which nobody wrote.")
@click.option("--check", is_flag=True, help="Only read it, and say what it holds.")
@pass_connection
def import_zookeeper(
    connection: Connection, data_dir: str, node_options: Sequence[str], log_dir: str | None, no_log: bool, check: bool
) -> None:
    """Makes the data directory of a node that begins with the state of a ZooKeeper server, whose dataDir is DATADIR.

    Its clients come back with their sessions.  All servers of ZooKeeper must have ended; of their files those with the highest
    epoch and zxid count, which --check tells.  NODE_OPTIONS are those that the node's fastzk-node is started with.  Each node of
    the new ensemble needs the same files, before its first start."""
    if no_log and log_dir:
        raise click.UsageError("--log-dir and --no-log say different things")
    config = parse_arguments([*([] if check else node_options), "--insecure-listen"], is_import=True)  # nothing listens here
    path = str(config.data_dir)
    with nullcontext() if check else making_directory(path):
        if not check:
            check_empty(path)  # before all is read
        files = find_files(data_dir, log_dir or (None if no_log else zookeeper_log_dir(node_options, data_dir)))
        check_ended(files)
        found = read_files(files, _progress(), has_log=not no_log)
        _tell_notes(found.notes)
        if check:
            connection.say(_facts(found), f"{data_dir}: {_told(found)}")
            return
        facts = {"data_dir": path, "node": config.node_id, **_facts(found)}
        members = replace(first_members(config), version=config_version(found) + 1)
        if not found_ensemble(path, config.node_id, found, members, time.time()):
            raise click.ClickException(f"{path}: {ANOTHER_WAS_FINISHED}")
    connection.say(facts, f"{path}: node {config.node_id} begins with {_told(found)}")
    if len(config.peers) > 1:
        click.echo("fastzk: each other node imports a copy of these same files, and not those of its own server", err=True)


COMMANDS = [import_zookeeper]


def _tell_notes(notes: Sequence[str]) -> None:
    if sys.stderr.isatty():
        click.echo("\r\033[K", nl=False, err=True)  # where the progress stood
    for note in notes:
        click.echo(f"fastzk: {note}", err=True)


def _facts(found: Found) -> dict[str, int]:
    counts = found.arena.counters()
    return {
        "epoch": found.epoch,
        "zxid": found.zxid,
        "znodes": counts["znode_count"],
        "sessions": counts["session_count"],
        "ephemerals": counts["ephemeral_count"],
        "ephemerals_removed": found.ephemerals_removed,
        "digest": found.digest,
    }


def _told(found: Found) -> str:
    facts = _facts(found)
    text = "{znodes} znodes and {sessions} sessions, as of epoch {epoch}, zxid {zxid:#x}".format_map(facts)
    if found.ephemerals_removed:
        text += f"; {found.ephemerals_removed} ephemeral znodes had no session any more"
    return text


def _progress() -> Tell:
    """Says on a terminal how far a file is read."""
    told_s = time.monotonic()
    is_shown = sys.stderr.isatty()

    def tell(path: str, done: int, size: int) -> None:
        nonlocal told_s
        if is_shown and time.monotonic() - told_s >= TELL_S:
            told_s = time.monotonic()
            click.echo(f"\r\033[K{path}: {100 * done // max(size, 1)}%", nl=False, err=True)

    return tell
