"""The command that makes a data directory of Apache ZooKeeper's: export-zookeeper.

It works on files, as `backup` does, and waits for no server.  Rule: what a server of ZooKeeper's would do wrong with the directory
is told here, with the setting that it needs."""

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import click

from fastzk.cli.backup import tell_faults
from fastzk.cli.connection import Connection, pass_connection
lazy from fastzk.node.admin.outside_query import read_newest
lazy from fastzk.storage.data_directory import IDENTITY_NAME
lazy from fastzk.storage.directory_lock import is_in_use
lazy from fastzk.storage.new_history import begin_history, epoch_above
lazy from fastzk.zookeeper._snapshot_writer import ROOT_QUOTA, Contents, SnapshotWriter
lazy from fastzk.zookeeper.new_directory import PIECE_BYTES, check_target, write_directory

# ZooKeeper's jute.maxbuffer, unless it is set.  One that is has room for a request with the data, and is rounded up.
JUTE_BYTES_MAX = 0xFFFFF
REQUEST_BYTES = 8192
JUTE_BYTES_STEP = 1 << 20


@click.command("export-zookeeper")
@click.argument("data", metavar="SOURCE", type=click.Path(exists=True))
@click.argument("directory", metavar="TARGET", type=click.Path(file_okay=False))
@click.option("--restore", is_flag=True, help="Clients have gone on since: end all sessions, as `fastzk restore` does.")
@pass_connection
def export_zookeeper(connection: Connection, data: str, directory: str, restore: bool) -> int:
    """Makes TARGET a data directory with which Apache ZooKeeper starts, 3.5 or later.

    SOURCE is the data directory of a node, whether it runs or not, or a backup.  From another machine:
    `ssh HOST fastzk backup DATA_DIR > FILE`, then export FILE.

    Give each server of the new ensemble a copy of TARGET before the first one starts.

    Gives 1 when the node runs and is cut off, its disk lags, or its file `vote` is lost: TARGET has what it had last."""
    _check_names(data, directory)
    check_target(directory)  # before all is read
    if not os.path.exists(f"{data}/{IDENTITY_NAME}") and os.path.exists(f"{data}/fastzk/{IDENTITY_NAME}"):
        data += "/fastzk"  # the dataDir of a zoo.cfg was meant
    with suppress(OSError):  # where memory is short this is to end, and not the node
        Path("/proc/self/oom_score_adj").write_text("1000")
    state = read_newest(data)
    zxid, time_ms = state.end.last_zxid, state.end.last_time_ms
    if restore:
        begin_history(state, state.members)
        zxid = epoch_above(max(state.epoch, state.end.last_zxid >> 32), time.time()) << 32
    writer = SnapshotWriter(state.arena, PIECE_BYTES)
    write_directory(directory, writer, zxid)
    contents = writer.contents
    when = datetime.fromtimestamp(time_ms / 1000, UTC).isoformat(sep=" ", timespec="seconds")
    found = {"directory": directory, "zxid": zxid, "time_ms": time_ms, "digest": writer.digest} | contents._asdict()
    connection.say(
        found, f"{directory}: {contents.znodes} znodes, {contents.sessions} sessions, zxid {zxid:#x}, last written to {when}"
    )
    for text in _hints(contents):
        click.echo(f"fastzk: {text}", err=True)
    if not restore and Path(data).is_dir() and is_in_use(data):
        click.echo(
            "fastzk: the node runs, and what clients write from now on is not in it: to move, end all nodes first; for a backup "
            "that servers can begin with later there is --restore",
            err=True,
        )
    return tell_faults(state)


def _check_names(data: str, directory: str) -> None:
    """Raises click.UsageError for a TARGET that cannot be meant."""
    target = Path(os.path.realpath(directory))
    if directory in ("", "-"):
        raise click.UsageError("TARGET is a directory that is to be made: give it a name")
    if target.name == "version-2":
        raise click.UsageError(f"{directory}: version-2 is made within TARGET; name the directory above it, ZooKeeper's dataDir")
    if os.path.exists(target / IDENTITY_NAME):
        raise click.UsageError(f"{directory}: is the data directory of a node; SOURCE comes first, then TARGET")
    if os.path.exists(f"{data}/{IDENTITY_NAME}") and target.is_relative_to(os.path.realpath(data)):
        raise click.UsageError(f"{directory}: is within the node's data directory; name one beside it")


def _hints(contents: Contents) -> Iterator[str]:
    """What ZooKeeper would do with the directory that its owner might not expect, a line each."""
    if contents.lost_sessions:
        yield (
            f"{contents.lost_sessions} sessions began with fastzk, and ZooKeeper does not know their passwords: their clients "
            f"begin anew, and their {contents.lost_ephemerals} ephemeral znodes go within "
            f"{contents.lost_timeout_ms / 1000:g} s after the start"
        )
    if contents.ttl_znodes:
        yield (
            f"{contents.ttl_znodes} znodes have a time to live: ZooKeeper deletes them as it starts, unless its zoo.cfg has "
            "extendedTypesEnabled=true"
        )
    if contents.hard_quotas:
        yield f"quotas have hard limits ({contents.hard_quotas} of them): ZooKeeper heeds them from 3.7 on, with enforceQuota=true"
    if contents.request_limits:
        yield f"quotas limit requests ({contents.request_limits} of them), which ZooKeeper does not do"
    if contents.has_root_quota:
        yield f"{ROOT_QUOTA} is left out: ZooKeeper does not start with it"
    if contents.largest_bytes > JUTE_BYTES_MAX:
        needed = -(-(contents.largest_bytes + REQUEST_BYTES) // JUTE_BYTES_STEP) * JUTE_BYTES_STEP
        yield (
            f"{contents.largest_path} has {contents.largest_bytes} bytes: servers and clients of ZooKeeper need "
            f"-Djute.maxbuffer={needed}"
        )


COMMANDS = [export_zookeeper]
