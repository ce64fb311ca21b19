"""The commands that keep all that a node holds, and begin another ensemble with it: backup, restore.

Both work on files, without a server: from another machine it is `ssh HOST fastzk backup DATA_DIR > FILE`.
Rule: no other command waits for what these need."""

import os
import stat
import sys
import tempfile
import time
from collections import deque
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from datetime import UTC, datetime
from io import BufferedWriter, FileIO
from pathlib import Path

import click

from fastzk.cli.connection import Connection, check_input, check_output, pass_connection
from fastzk.cli.files import replacing
from fastzk.cli.new_directory import making_directory
lazy from fastzk.node.admin.outside_query import read_newest
lazy from fastzk.node.engine.logged_members import first_members
lazy from fastzk.node.main import parse_arguments
lazy from fastzk.storage.directory_lock import is_in_use
lazy from fastzk.storage.disk import RealFile
lazy from fastzk.storage.new_history import ANOTHER_WAS_FINISHED, restore_into
lazy from fastzk.storage.snapshot_file import SnapshotDamaged, read_chunks, read_header
lazy from fastzk.storage.steady_file import SteadyFile
lazy from fastzk.storage.stored_state import StoredState, read_backup, read_state, write_state

COPY_BYTES = 1 << 20
CUT_OFF = "fastzk: the node does not hear or store what is committed, so the newest writes may be missing; ask another node"


def _named_file(context: click.Context, parameter: click.Parameter, text: str) -> Path:
    if text.endswith("/"):
        raise click.BadParameter(f"{text!r} names a directory; say how the file in it is to be called")
    return Path(text)


@click.command()
@click.argument("data_dir", type=click.Path(exists=True, file_okay=False))
@click.argument("file", type=click.Path(dir_okay=False), default="-", callback=_named_file)
@pass_connection
def backup(connection: Connection, data_dir: str, file: Path) -> int:
    """Writes all that the node of DATA_DIR holds to FILE, whether it runs or not; only you can read that.

    One that is there is replaced once all is written; but a newer backup stays, if the node is down or cut off: that gives 1.

    Gives 1 when the node runs and is cut off, its disk lags, or its file `vote` is lost: FILE has what it had last."""
    # Meanwhile the tree is in memory twice.  Where that is too much, this is to end, and not the node.
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000")
    is_stream = str(file) == "-"
    if is_stream:
        check_output()
        if sys.stdout.isatty():
            raise click.UsageError("a backup is nothing to look at: name a FILE, or send it on")
        write_state(state := read_newest(data_dir), sys.stdout.buffer)
        sys.stdout.buffer.flush()
    else:
        with replacing(file) as whole:
            is_regular = stat.S_ISREG(os.fstat(whole.fileno()).st_mode)
            writer = SteadyFile if is_regular else BufferedWriter
            with writer(FileIO(whole.fileno(), "w", closefd=False)) as target:
                state = read_newest(data_dir)
                if is_regular and (state.is_cut_off or not is_in_use(data_dir)):
                    _spare_newer(file, state)
                write_state(state, target)
    znodes, zxid, time_ms = state.machine.counts["znodes"], state.end.last_zxid, state.end.last_time_ms
    text = f"{znodes} znodes as of zxid {zxid:#x}, last written to {_time(time_ms)}"
    if is_stream:
        click.echo(f"fastzk: {text}", err=True)
    else:
        connection.say({"file": str(file), "znodes": znodes, "zxid": zxid, "time_ms": time_ms}, f"{file}: {text}")
    return tell_faults(state)


def _spare_newer(file: Path, state: StoredState) -> None:
    """Raises click.ClickException if the file is a whole backup of the same ensemble, with writes that this state lacks.

    Raises OSError for one that cannot be read: it may be that."""
    try:
        with closing(RealFile(str(file), os.O_RDONLY)) as there:
            meta, header = read_header(there)
            if meta.history != state.history or meta.end.last_zxid <= state.end.last_zxid:
                return
            deque(read_chunks(there, header), maxlen=0)
    except FileNotFoundError, SnapshotDamaged:
        return  # nothing is there that could be restored
    tell_faults(state)
    newer = f"it is as of zxid {meta.end.last_zxid:#x}, and this directory only of {state.end.last_zxid:#x}"
    raise click.ClickException(f"{file}: is a newer backup, and stays: {newer}")


def tell_faults(state: StoredState) -> int:
    """Says what was wrong with a directory that was read all the same; gives 1 when writes may be missing by that, else 0."""
    for warning in state.warnings():
        click.echo(f"fastzk: {warning}", err=True)
    if state.is_cut_off:
        click.echo(CUT_OFF, err=True)
    return 1 if state.is_cut_off or state.doubt else 0


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("file", type=click.Path(exists=True, dir_okay=False, allow_dash=True))
@click.argument("node_options", nargs=-1, type=click.UNPROCESSED)
@pass_connection
def restore(connection: Connection, file: str, node_options: Sequence[str]) -> None:
    """Makes the data directory of a node that begins with the backup in FILE (- is standard input).

    NODE_OPTIONS are those that its fastzk-node is started with.  Each node of the new ensemble needs it before its first start."""
    config = parse_arguments([*node_options, "--insecure-listen"])  # nothing listens here
    path = str(config.data_dir)
    with making_directory(path):
        state = _given_state() if file == "-" else read_state(file)
        tell_faults(state)
        members = replace(first_members(config), version=state.members.version + 1)
        znodes, time_ms = state.machine.counts["znodes"], state.end.last_time_ms
        if not restore_into(path, config.node_id, state, members, time.time()):
            raise click.ClickException(f"{path}: {ANOTHER_WAS_FINISHED}")
    text = f"{path}: node {config.node_id} begins with {znodes} znodes, last written to {_time(time_ms)}"
    connection.say({"data_dir": path, "node": config.node_id, "znodes": znodes, "time_ms": time_ms}, text)


COMMANDS = [backup, restore]


def _given_state() -> StoredState:
    """From standard input, by way of a file: its pieces are not read in their order."""
    check_input()
    with tempfile.TemporaryFile() as copy:
        while piece := sys.stdin.buffer.read(COPY_BYTES):
            copy.write(piece)
        copy.flush()
        file = RealFile(f"/proc/self/fd/{copy.fileno()}", os.O_RDONLY)
        file.path = "standard input"
        try:
            return read_backup(file)
        finally:
            file.close()


def _time(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms / 1000, UTC).isoformat(sep=" ", timespec="seconds")
