"""The command that follows a running ZooKeeper ensemble: compare.  And how it is told, which take-over does, too."""

import shutil
import sys
import time
from collections.abc import Sequence
from itertools import islice

import click

from fastzk.addresses import TLS_SCHEMES, parse_hosts
from fastzk.cli.connection import Connection, NoServer, pass_connection
from fastzk.cli.places import Place
lazy from fastzk.zookeeper.differences import Difference, differences
lazy from fastzk.zookeeper.following import QUORUM_PORT, Follower

POLL_S = 0.2
TOLD_EVERY_S = 60.0  # where nobody looks on
DIFFERENCES_MAX = 20


@click.command()
@click.argument("members")
@click.option("--once", is_flag=True, help="End as soon as it is level.")
@pass_connection
def compare(connection: Connection, members: str, once: bool) -> int:
    """Follows a running ZooKeeper ensemble, and tells whether fastzk makes the same tree of it, write by write.

    MEMBERS are HOST:PORT,... of its quorum ports, 2888 as a rule.  Nothing is changed there.  It ends with Ctrl-C, and with 1 when
    the trees differ."""
    with following(connection, members) as follower:
        teller = Teller(connection, follower)
        try:
            find_leader(follower, members, connection.connect_s)
            while not follower.differs_at and not (once and follower.is_level):
                teller.tell()
                follower.wait(POLL_S)
        except KeyboardInterrupt:
            pass
        teller.tell(is_last=True)
    if not follower.differs_at:
        return 0
    with following(connection, members) as other:
        while not other.is_whole:
            other.wait(POLL_S)
    _tell_differences(connection, follower, other)
    return 1


COMMANDS: Sequence[click.Command] = [compare]


def following(connection: Connection, members: str, *, awaits_end: bool = False) -> Follower:
    """Raises AddressError, ConfigurationError, OSError."""
    tls = Place(members, tls=connection.tls).tls_client()
    return Follower(parse_hosts(members, QUORUM_PORT, TLS_SCHEMES)[0], tls, awaits_end=awaits_end)


def find_leader(follower: Follower, members: str, seconds: float) -> None:
    """Raises NoServer when there is none for so long, as where the wrong port was named."""
    ends_s = time.monotonic() + seconds
    while follower.leader is None and not follower.differs_at:
        if time.monotonic() > ends_s:
            raise NoServer(
                f"none of {members} leads an ensemble of ZooKeeper: {_faults(follower)}; name all members by their quorum ports, "
                "the first port of each server.N=HOST:PORT:PORT in zoo.cfg"
            )
        follower.wait(POLL_S)


class Teller:
    """Says how it goes: at a terminal in one line, elsewhere when something happens, and each minute."""

    def __init__(self, connection: Connection, follower: Follower) -> None:
        self._connection = connection
        self._follower = follower
        self._is_watched = sys.stdout.isatty() and not connection.is_json
        self._news: object = None
        self._told: dict[str, object] = {}
        self._told_s = 0.0

    def tell(self, is_last: bool = False) -> None:
        """If it is time to."""
        follower, now_s = self._follower, time.monotonic()
        if self._is_watched:
            click.echo(f"\r\033[K{state_of(follower)[: shutil.get_terminal_size().columns - 1]}", nl=is_last)
            return
        news, found = (follower.leader, follower.is_level, follower.differs_at), _json_of(follower)
        if news != self._news or now_s - self._told_s >= TOLD_EVERY_S or (is_last and found != self._told):
            self._news, self._told, self._told_s = news, found, now_s
            self._connection.say(found, state_of(follower))


def state_of(follower: Follower) -> str:
    """In one line."""
    znodes = follower.tree.arena.counters()["znode_count"]
    if follower.differs_at:
        return f"THE TREES DIFFER from the write {follower.differs_at:#x} on, one of {follower.compared_count} that were compared"
    if follower.leader is None:
        return f"no leader is found: {_faults(follower)}"
    if not follower.leader_zxid:
        return f"{follower.leader} leads; {znodes} znodes have come"
    compared = f"the trees were alike after each of {follower.compared_count} writes"
    if not follower.compared_count:
        compared = "no write has brought ZooKeeper's digest yet, which it has from 3.6 on"
    return (
        f"{follower.leader} leads; {znodes} znodes, {follower.behind_count} writes and {follower.behind_s:.1f} s behind; {compared}"
    )


def _faults(follower: Follower) -> str:
    return ", ".join(f"{address} {fault}" for address, fault in dict(follower.faults).items())


def _json_of(follower: Follower) -> dict[str, object]:
    return {
        "leader": None if follower.leader is None else str(follower.leader),
        "zxid": follower.zxid,
        "znodes": follower.tree.arena.counters()["znode_count"],
        "is_level": follower.is_level,
        "behind": follower.behind_count,
        "behind_s": round(follower.behind_s, 3),
        "compared": follower.compared_count,
        "differs_at": follower.differs_at or None,
        "faults": {str(address): fault for address, fault in dict(follower.faults).items()},
    }


def _tell_differences(connection: Connection, follower: Follower, other: Follower) -> None:
    found = list(islice(differences(follower.tree.arena, other.tree.arena), DIFFERENCES_MAX + 1))
    for each in found[:DIFFERENCES_MAX]:
        connection.say(
            {**each._asdict(), "fields": {name: list(map(str, both)) for name, both in each.fields.items()}}, _text_of(each)
        )
    if len(found) > DIFFERENCES_MAX:
        click.echo("fastzk: and there are more", err=True)


def _text_of(difference: Difference) -> str:
    if not difference.is_in_other:
        return f"{difference.path}: fastzk has it, ZooKeeper does not"
    if not difference.is_in_one:
        return f"{difference.path}: ZooKeeper has it, fastzk does not"
    fields = ", ".join(f"{name} {here!r:.40} here, {there!r:.40} there" for name, (here, there) in difference.fields.items())
    return f"{difference.path}: {fields}"
