"""The command that takes over from a running ZooKeeper ensemble, with a short pause: take-over.

    who may write         what is done                                            the way back
    ZooKeeper's clients   fastzk follows, until its tree is level                 end the command
    nobody                clients are kept out, and the last writes come          let them in again
    nobody                all servers are stopped; it is looked whether they are  start them, and let the clients in
    nobody                the tree is written, and the nodes' data made of it     the same
    fastzk's clients      the nodes are started, and clients let in               from the first client on: export-zookeeper

Nothing in ZooKeeper's protocol keeps its own leader from taking writes, so people do, and this looks whether they have.

All nodes begin with one directory, written as ZooKeeper's servers write theirs; `import-zookeeper` makes each node's data of it.
*Against* a follower on each machine: their trees would list children in different orders, so they could not found one ensemble.
*Against* one node from which the others fetch: for a while there would be one copy of each write.

Rule: ZooKeeper is not changed.  Rule: what can fail is looked at before clients are kept out, and may be tried again after that."""

import os
import signal
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import click

from fastzk.cli.compare import POLL_S, Teller, find_leader, following, state_of
from fastzk.cli.connection import Connection, pass_connection
lazy from fastzk.zookeeper._snapshot_writer import SnapshotWriter
lazy from fastzk.zookeeper.following import Follower, HeldTree
lazy from fastzk.zookeeper.log_tail import find_logs, read_tail
lazy from fastzk.zookeeper.new_directory import PIECE_BYTES, write_directory
lazy from fastzk.zookeeper.running_servers import look

QUIET_COUNT_MIN = 2
PATIENCE_S = 3.0  # before it is said what is waited for


@click.command("take-over")
@click.argument("members")
@click.argument("target", type=click.Path(file_okay=False))
@click.option("--log-dir", help="The log of a stopped server: dataLogDir in zoo.cfg, or else dataDir.")
@pass_connection
def take_over(connection: Connection, members: str, target: str, log_dir: str | None) -> None:
    """Leads through the move of a running ZooKeeper ensemble to fastzk, with a pause of seconds.  Clients keep their sessions.

    MEMBERS are HOST:PORT,... of its quorum ports, 2888 as a rule; TARGET is a new directory, for what the nodes begin with.  Each
    step waits for you and says how to go back.  Ctrl-C ends it anywhere."""
    _check_target(target)
    if log_dir is not None:
        _look_for_log(log_dir)
    guide = Guide()
    try:
        with following(connection, members, awaits_end=True) as follower, _noting_suspensions() as suspensions:
            _get_level(connection, follower, members)
            suspensions.clear()
            guide.ask(
                "Clients write to ZooKeeper.  Keep them out: close the clients' port of all its servers.", "let them in again"
            )
            begun_s = time.monotonic()
            is_quiet = _wait_quiet(follower)
            quiet_zxid = follower.zxid
            guide.ask(
                f"Nobody writes any more; the last write is {quiet_zxid:#x}.  Stop all servers of ZooKeeper, for good.\n"
                "Do it soon: until then sessions end there, since their clients are not heard."
                if is_quiet
                else "No server answers any more.  See that all are stopped, for good.",
                "start ZooKeeper's servers, and let the clients in",
            )
            _wait_stopped(guide, follower)
        guide.way_on = "  To go on: move by their files, with `fastzk import-zookeeper`."
        doubts = {
            "This command was suspended, and has not heard the servers all the time.": bool(suspensions),
            f"Writes came after all, up to {follower.zxid:#x}: of clients, or sessions have ended.": follower.zxid != quiet_zxid,
            "The servers ended right after a write, or were not heard to their end.": not (is_quiet and follower.was_quiet),
        }
        _complete(follower, log_dir, [text for text, is_so in doubts.items() if is_so])
        target = _write(connection, follower.tree, target)
    except BaseException:
        if guide.way_back:
            click.echo(f"\nfastzk: nothing was taken over.  To go back: {guide.way_back}.{guide.way_on}", err=True)
        raise
    click.echo(
        f"""
Still nobody writes, for {time.monotonic() - begun_s:.0f} s.  Copy {target} to the machine of each node, and there

    fastzk import-zookeeper {target} --no-log NODE_OPTIONS

Start the nodes, and let the clients in there.  To go back before that: {guide.way_back}.
Once a client has come to fastzk, if only to read, the way back is `fastzk export-zookeeper`.""",
        err=True,
    )


COMMANDS: Sequence[click.Command] = [take_over]


class Guide:
    """Says what is to be done, waits until it is, and knows the way back."""

    def __init__(self) -> None:
        self.way_back = ""  # nothing was done
        self.way_on = ""  # without this command

    def ask(self, what: str, way_back: str) -> None:
        """Raises click.Abort."""
        self.way_back = way_back  # from here on: it may have been begun
        click.echo(f"\n{what}\nTo go back: {way_back}.", err=True)
        click.prompt("Enter when it is done", default="", show_default=False, err=True)


@contextmanager
def _noting_suspensions() -> Iterator[list[int]]:
    """Gives a list that grows whenever this process goes on after Ctrl-Z."""
    signals: list[int] = []
    before = signal.signal(signal.SIGCONT, lambda number, _: signals.append(number))
    try:
        yield signals
    finally:
        signal.signal(signal.SIGCONT, before)


def _check_target(target: str) -> None:
    """Whether it is new and can be written, which leaves no trace.  Raises click.UsageError."""
    if not target:
        raise click.UsageError("TARGET is empty: is a variable not set?")
    there = os.path.abspath(target)
    while not os.path.lexists(there):
        there = os.path.dirname(there)
    try:
        if os.path.lexists(target) and (not os.path.isdir(target) or os.listdir(target)):
            raise click.UsageError(f"{target} is there already, and is to be a new directory")
        with tempfile.TemporaryFile(dir=there, buffering=0) as file:
            file.write(b"\0")  # a full disk may let a file be made
    except OSError as error:
        raise click.UsageError(f"{target} cannot be made: {error.strerror}") from error


def _get_level(connection: Connection, follower: Follower, members: str) -> None:
    find_leader(follower, members, connection.connect_s)
    teller = Teller(connection, follower)
    while not follower.is_level:
        _check(follower)
        teller.tell()
        follower.wait(POLL_S)
    teller.tell(is_last=True)


def _check(follower: Follower) -> None:
    """Raises click.ClickException."""
    if follower.differs_at:
        raise click.ClickException(f"{state_of(follower)}: fastzk must not take over; `fastzk compare` shows what differs")


def _wait_quiet(follower: Follower) -> bool:
    """Until the leader has said twice in a row that it has nothing but what is in the tree; False: there is no server any more."""
    before, told_s, zxid = follower.quiet_count, time.monotonic(), follower.zxid
    while follower.quiet_count - before < QUIET_COUNT_MIN:
        _check(follower)
        follower.wait(POLL_S)
        before = min(before, follower.quiet_count)
        if time.monotonic() - told_s > PATIENCE_S:
            told_s = time.monotonic()
            if follower.leader is None and not any(_look(follower).values()):
                return False
            is_written = follower.zxid != zxid or follower.behind_count > 0
            what = "somebody still writes, or sessions end" if is_written else "no leader has said yet that nobody writes"
            click.echo(f"{what}: {state_of(follower)}", err=True)
    return True


def _wait_stopped(guide: Guide, follower: Follower) -> None:
    """Until no server can be reached by the others.  Raises click.Abort."""
    begun_s, found = time.monotonic(), _look(follower)
    while running := [name for name, is_running in found.items() if is_running]:
        if time.monotonic() - begun_s > PATIENCE_S:
            guide.ask(f"These still run: {', '.join(running)}.  Stop them, too.", guide.way_back)
            begun_s = time.monotonic()
        follower.wait(POLL_S)
        found = _look(follower)
    if unseen := ", ".join(name for name, is_running in found.items() if is_running is None):
        click.confirm(f"\nIt cannot be seen from here whether these have ended: {unseen}.  Have they?", abort=True, err=True)


def _look(follower: Follower) -> dict[str, bool | None]:
    """Whether each server runs; None where that cannot be told."""
    found = {f"server {server.number}": server.is_running for server in look(follower.members)}
    if follower.leader is not None:
        found[f"the leader, {follower.leader}"] = True
    return found or {"all servers": None}


def _look_for_log(log_dir: str) -> None:
    """Says so if there is none; it may be copied there once the servers are stopped."""
    try:
        find_logs(log_dir)
    except (ValueError, OSError) as error:
        click.echo(f"fastzk: --log-dir: {_plainly(error)}.  It is read once the servers have ended", err=True)


def _complete(follower: Follower, log_dir: str | None, doubts: Sequence[str]) -> None:
    """Adds what is in a stopped server's log alone.  doubts: why there may be some.  Raises click.Abort, ReplayError."""
    if log_dir is None and not doubts:
        click.echo("\nNo server's log was read: that is right if clients were kept out.", err=True)
        return
    if log_dir is None:
        ahead = "`fastzk import-zookeeper --check` tells which server is ahead"
        click.echo("\n".join(["", *doubts, f"Unless clients were kept out, writes may be in logs alone: {ahead}."]), err=True)
    replay = follower.tree.replay
    log_dir, tail = _find_tail(log_dir, replay.zxid)
    for payload in tail:
        replay.apply(payload)
    if not log_dir:
        click.echo(f"Whatever clients have written behind zxid {replay.zxid:#x} is missing.", err=True)
    elif tail and replay.record_digest not in (None, replay.digest):
        raise click.ClickException(f"{log_dir}: the tree at zxid {replay.zxid:#x} is not the one that this server had")
    elif tail:
        click.echo(f"{log_dir}: {len(tail)} writes more, up to zxid {replay.zxid:#x}; no other server must be further", err=True)


def _find_tail(named: str | None, zxid: int) -> tuple[str, list[bytes]]:
    """A log, and its records behind that one; it asks until there are some, or nothing is typed.  Raises click.Abort.

    named: beforehand.  That is the answer if it can be read."""
    while log_dir := named or _ask_path("Where a stopped server has its log (Enter goes on without)", default=""):
        try:
            tail = read_tail(log_dir, zxid)
        except (ValueError, OSError) as error:
            click.echo(f"fastzk: {_plainly(error)}; name another place, or that of another server", err=True)
        else:
            if not tail:
                click.echo(f"{log_dir}: ends with zxid {zxid:#x}, and adds nothing; another server may be further", err=True)
            if tail or named:
                return log_dir, tail
        named = None
    return "", []


def _ask_path(question: str, default: str | None = None) -> str:
    """As a shell would take it: completion and pasting leave a blank at its end.  Raises click.Abort."""
    typed: str = click.prompt(question, default=default, show_default=False, err=True)
    return typed if os.path.lexists(typed) else os.path.expanduser(typed.strip())


def _plainly(error: Exception) -> str:
    return f"{error.filename}: {error.strerror}" if isinstance(error, OSError) and error.filename else str(error)


def _write(connection: Connection, tree: HeldTree, target: str) -> str:
    """Gives where it is.  Raises click.Abort, ReplayError."""
    tree.replay.settle()
    while True:
        writer = SnapshotWriter(tree.arena, PIECE_BYTES)
        try:
            write_directory(target, writer, tree.replay.zxid)
            break
        except (ValueError, OSError) as error:
            click.echo(f"fastzk: {error}", err=True)
            target = _ask_path("Another new directory")
    found = {"directory": target, "zxid": tree.replay.zxid, "znodes": writer.contents.znodes, "sessions": writer.contents.sessions}
    connection.say(found, "{directory}: {znodes} znodes and {sessions} sessions, as of zxid {zxid:#x}".format_map(found))
    return target
