"""`mirror`: a copy of a tree that is kept level with it, here or at other servers.

    look at all, and copy what differs  <---------------------------------+
    then what a recursive watch tells of, until there may be a gap:       |  the connection was lost, or the session
                                                                          |  ended, or the copy was changed by others

A sync of the source is answered behind all that the watch tells of before: once that is copied, too, and the question is no second
old, the copy is level.

Rule: every step looks at what there is now and makes the copy so: doing it once more does no harm.
Rule: nothing is deleted unless that is asked for; and when SOURCE itself goes, the copy stays."""

import queue
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, nullcontext, suppress
from itertools import chain

import click

from fastzk import paths
from fastzk.cli.connection import Connection, NoServer, pass_connection, told, wait_connected
from fastzk.cli.contexts import place_of
from fastzk.cli.copying import (
    CHANGES_TOLD_MAX,
    Changes,
    Copied,
    batches,
    copy,
    drop,
    drop_each,
    is_kept_by_servers,
    placed,
    put,
    stats_of,
    tell_numbers,
)
from fastzk.cli.reading import look, read
from fastzk.cli.walking import below
from fastzk.client.client import Client
from fastzk.client.patience import admitted, patiently
from fastzk.client.results import AsyncResult
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState, EventType
from fastzk.errors import (
    ClientTimeoutError,
    ConnectionLoss,
    NoAuthError,
    NoNodeError,
    SessionExpiredError,
    TlsError,
    UnimplementedError,
)

POLL_S = 5.0
LEVEL_S = 1.0  # a copy that is behind by less is level
# Among the paths that changed: others may have, too; and the answer to a sync, behind all that was told before it.
_GAP, _SYNCED = "", "synced"
# The copy is looked at as a whole after these: a write may have been done or not, or somebody else deletes there.
_AGAIN = (ConnectionLoss, SessionExpiredError, NoNodeError)


class Mirror:
    """One source and its copy."""

    def __init__(self, source: Client, source_path: str, target: Client, target_path: str, is_deleting: bool) -> None:
        self._source, self._top = source, source_path
        self._target, self._copy = target, target_path
        self._is_deleting = is_deleting
        self._news: queue.SimpleQueue[str] = queue.SimpleQueue()
        # The source has no watches that stay.
        self._is_polling = False
        # What is copied is by less than LEVEL_S behind.  False until that is known.
        self.is_level = False
        # The newest question for it, and when it was asked.
        self._sync: AsyncResult[str] | None = None
        self._asked_at = 0.0
        self._has_told_numbers = self._has_told_kept = False

    def level(self) -> Changes:
        """Looks at everything.  Raises click.ClickException when the source is not there."""
        self.is_level, self._sync = False, None
        if patiently(self._source.exists, self._top) is None:
            raise self._gone()
        patiently(self._target.sync, "/")  # its session may be new, and at a server that lags
        seen: set[str] = set()
        changes = copy(self._target, self._copy, self._read(seen), is_mirror=True)
        if self._is_deleting:
            if patiently(self._source.exists, self._top) is None:
                raise self._gone()  # meanwhile, so what was read may be a part of it
            there = reversed(below(self._target, self._copy))
            changes.add(drop_each(self._target, (path for path in there if not (path in seen or is_kept_by_servers(path)))))
        if self._is_polling:
            self.is_level = not changes.count
        return self._warned(changes)

    def _warned(self, changes: Changes) -> Changes:
        """Of sequence numbers, once."""
        self._has_told_numbers = self._has_told_numbers or tell_numbers(self._target, changes)
        return changes

    def _read(self, seen: set[str]) -> Iterator[Sequence[Copied]]:
        """All that is to be copied.  seen: takes the paths of the copies, if others are to be deleted."""
        count = 0
        for part in read(self._source, self._top):
            yield part
            count += len(part)
            if self._is_deleting:
                seen.update(placed(self._copy, each.path) for each in part)
            if sys.stderr.isatty():
                click.echo(f"\r{count} znodes", nl=False, err=True)
        if sys.stderr.isatty():
            click.echo("\r\033[K", nl=False, err=True)
        if not count:
            raise self._gone()

    def wait_connected(self) -> None:
        """Until both sides have a server, or for some seconds."""
        wait_connected(self._source)
        if self._target is not self._source and not self._target.connected:
            self._target.stop()  # servers that have begun anew, or with a backup, let in nobody who has seen more
        wait_connected(self._target)

    def watch(self) -> None:
        """Has changes told from now on; servers before ZooKeeper 3.6 do not know how, and are looked at again and again."""
        self._source.add_listener(self._on_state)
        self._target.add_listener(self._on_state)
        if not self._is_polling:
            try:
                patiently(self._source.add_watch, self._top, self._on_event, recursive=True)
            except UnimplementedError:
                self._is_polling = True

    def unwatch(self) -> None:
        """Ends that, without waiting for a server that may be away."""
        self._source.remove_listener(self._on_state)
        self._target.remove_listener(self._on_state)
        self._source.remove_watch_async(self._top, self._on_event)

    def follow(self) -> Changes | None:
        """Waits for changes and copies them; None when there may be a gap.  Raises as level()."""
        if not (self.is_level or self._is_polling or self._sync):
            self._asked_at = time.monotonic()
            self._sync = admitted(self._source.sync_async(self._top), self._source.sync_async, self._top)
            self._sync.rawlink(self._on_synced)
        try:
            changed = {self._news.get(timeout=POLL_S if self._is_polling else None)}
        except queue.Empty:
            return None
        while not self._news.empty():
            changed.add(self._news.get())
        if _GAP in changed:
            self.is_level = False
            return None
        if self._top in changed and patiently(self._source.exists, self._top) is None:
            raise self._gone()
        began = time.monotonic()
        is_synced = _SYNCED in changed
        changes = Changes()
        gone: set[str] = set()
        for part in batches(sorted(path for path in changed - {_SYNCED} if not is_kept_by_servers(path))):
            found = look(self._source, self._top, part)
            changes.add(put(self._target, self._copy, found, is_mirror=True))
            gone |= set(part) - {placed(self._top, each.path) for each in found}
        above = len(self._top.rstrip("/"))
        tops = [placed(self._copy, path[above:]) for path in sorted(gone) if paths.parent_of(path) not in gone]
        if self._is_deleting:
            changes.add(drop(self._target, tops))
        elif not self._has_told_kept:
            self._tell_kept(tops)
        self._judge(time.monotonic() - (self._asked_at if is_synced else began), is_synced)
        return self._warned(changes)

    def _tell_kept(self, copies: Sequence[str]) -> None:
        """Warns of the first of these that is there, though its source has gone."""
        for path, asked in chain.from_iterable(stats_of(self._target, part) for part in batches(copies)):
            with suppress(NoAuthError):  # then it is there
                if asked.get() is None:
                    continue
            click.echo(f"fastzk: {path} stays, as does all that is deleted at the source, unless --delete is given", err=True)
            self._has_told_kept = True
            return

    def _judge(self, behind_s: float, is_synced: bool) -> None:
        """What was written to the source so long ago is copied: all of it if a sync says so."""
        if behind_s >= LEVEL_S:
            self.is_level = False
        elif is_synced:
            self.is_level = True
        if is_synced:
            self._sync = None

    def _gone(self) -> click.ClickException:
        return click.ClickException(f"there is no znode {self._top} that could be copied; what was copied stays")

    def _on_event(self, event: WatchedEvent) -> None:
        is_change = event.type in (EventType.CREATED, EventType.CHANGED, EventType.DELETED)
        self._news.put(event.path if is_change else _GAP)

    def _on_synced(self, answer: AsyncResult[str]) -> None:
        """All changes that were made before the question were told."""
        if answer is self._sync and answer.exception is None:
            self._news.put(_SYNCED)

    def _on_state(self, state: ClientState) -> None:
        """Of either side.  ZooKeeper does not tell a persistent watch what it has missed, and a target may come back with less."""
        self._news.put(_GAP)


@click.command()
@click.argument("source")
@click.argument("target")
@click.option("--to", "to", metavar="SERVERS", help="Where TARGET is, if not at the same servers: as for -s, or a context's name.")
@click.option("--once", is_flag=True, help="Copy what there is, and end.")
@click.option("--delete", "is_deleting", is_flag=True, help="Delete at TARGET what SOURCE does not have.")
@pass_connection
def mirror(connection: Connection, source: str, target: str, to: str | None, once: bool, is_deleting: bool) -> None:
    """Copies SOURCE with all below it to TARGET, and keeps the copy level until Ctrl-C.

    The servers tell of data, not of ACLs: one that changes alone is copied when the command is started again.  Containers and
    znodes with a time to live become ordinary ones."""
    source, target = paths.normalise(source), paths.normalise(target)
    if to is None and connection.is_stored:
        raise click.UsageError("--data-dir can only be looked at; --to HOST:PORT,... says where TARGET is")
    other = None if to is None else connection.elsewhere(place_of(to, connection))
    with nullcontext() if other is None else closing(other):
        there = connection.client if other is None else _client_at(other)
        whole = placed(connection.client.chroot, source), placed(there.chroot, target)
        if _are_within(*whole) and (other is None or _are_one(connection, other)):
            raise click.UsageError(f"of {whole[0]} and {whole[1]} one is within the other")
        work = Mirror(connection.client, source, there, target, is_deleting)
        if once:
            _tell(connection, work.level())
            return
        try:
            _run(connection, work)
        except KeyboardInterrupt:
            if not work.is_level:
                click.echo("fastzk: the copy is not known to be level", err=True)
        finally:
            if connection.is_shell:
                work.unwatch()


COMMANDS: Sequence[click.Command] = [mirror]


def _client_at(other: Connection) -> Client:
    """Raises NoServer, which tells of that place and not of the source's."""
    try:
        return other.client
    except (ClientTimeoutError, TlsError) as error:
        raise NoServer(f"--to: {told(error, other.place)}") from error


def _run(connection: Connection, work: Mirror) -> None:
    """Until there is no source any more, or Ctrl-C."""
    is_told = is_level = False
    while True:
        try:
            work.watch()
            changes: Changes | None = work.level()
            while changes is not None:
                if changes.count or not is_told:
                    _tell(connection, changes, with_paths=is_told)
                    is_told = True
                if work.is_level and not is_level:
                    click.echo("fastzk: the copy is level", err=True)
                is_level = work.is_level
                changes = work.follow()
        except _AGAIN as error:
            click.echo(f"fastzk: {type(error).__name__} {error}; looking at everything again", err=True)
            is_level = work.is_level = False
            work.wait_connected()


def _tell(connection: Connection, changes: Changes, with_paths: bool = False) -> None:
    """How many; with_paths a line for each instead, unless they are many."""
    counts = changes.counts
    if with_paths and changes.count <= CHANGES_TOLD_MAX:
        text = "\n".join(f"{name} {path}" for name, path in changes.first)
    else:
        text = ", ".join(f"{count} {name}" for name, count in counts.items())
    connection.say(counts, text)


def _are_within(one: str, other: str) -> bool:
    first, second = f"{one.rstrip('/')}/", f"{other.rstrip('/')}/"
    return first.startswith(second) or second.startswith(first)


def _are_one(one: Connection, other: Connection) -> bool:
    """True when both are to the same servers: they see a znode that was made at the same zxid and time."""
    if one.is_stored:
        return False  # what is stored in a file (stored.py) is no server's, though it was
    with ExitStack() as stack:
        source, target = (_without_chroot(each, stack).client for each in (one, other))
        patiently(target.sync, "/")
        for name in patiently(source.get_children, "/"):
            here, there = patiently(source.exists, f"/{name}"), patiently(target.exists, f"/{name}")
            if here is not None and here.ctime:
                return there is not None and (here.czxid, here.ctime) == (there.czxid, there.ctime)
    return False


def _without_chroot(connection: Connection, stack: ExitStack) -> Connection:
    place = connection.place
    if not place.hosts()[1]:
        return connection
    scheme, between, rest = place.servers.rpartition("://")
    return stack.enter_context(closing(connection.elsewhere(place._replace(servers=scheme + between + rest.partition("/")[0]))))
