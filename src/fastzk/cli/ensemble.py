"""The commands about the ensemble: who its members are, and how much room a part of the tree has.

A quota is two znodes, as ZooKeeper keeps them: limits, which clients write, and statistics, which the servers do.

    /zookeeper/quota/PATH/zookeeper_limits    count=2,bytes=-1=;byteHardLimit=1000;countHardLimit=-1       -1: no limit
    /zookeeper/quota/PATH/zookeeper_stats     count=2,bytes=14

How many requests may come stands there, too (requestsPerSecond, requestsUnderWay): for a path, or of a client, whose quota is that
of /zookeeper/clients/SCHEME:ID.

Rule: of two quotas one is never within the other: only one of them would count.
Rule: who has a quota of requests himself is slowed down here, and can still raise and remove it."""

import re
import sys
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from functools import partial

import click

from fastzk import paths
from fastzk.cli.connection import WHO_RULES, Connection, filled, pass_connection
from fastzk.cli.copying import make_path
from fastzk.cli.texts import is_valid_id, json_of_stat, text_of_stat
from fastzk.cli.walking import below
from fastzk.cli.znodes import STAT_OPTION, WATCH_OPTION, Watch
from fastzk.client.client import Client
from fastzk.client.hosts import members_in, tls_members_in
from fastzk.client.patience import patiently
from fastzk.client.transaction import TransactionRequest
from fastzk.config import ConfigError
from fastzk.data import Id
from fastzk.errors import (
    BadArgumentsError,
    ConnectionLoss,
    FastzkError,
    NewConfigNoQuorumError,
    NoAuthError,
    NoNodeError,
    ReconfigDisabledError,
    ReconfigInProcessError,
    RolledBackError,
    UnimplementedError,
)
from fastzk.text_files import lines_of
lazy from fastzk._core.apply.machine import RULES
lazy from fastzk.state.members import Members
lazy from fastzk.state.reconfig import FINALIZE, Texts, parse_reconfig, wanted_members

_MEMBER = re.compile(r"server\.(?P<id>\d+)\s*=\s*(?P<where>\S.*)")
_LIMIT = click.IntRange(-1, 2**63 - 1)  # a larger one no server can read
_QUOTAS = "/zookeeper/quota"
_LIMITS, _STATISTICS = "zookeeper_limits", "zookeeper_stats"
# The options of setquota and delquota, and what they mean in the text.
_KEYS = {"count": "count", "bytes_": "bytes", "count_hard": "countHardLimit", "bytes_hard": "byteHardLimit"}
_KEYS |= {"per_second": "requestsPerSecond", "under_way": "requestsUnderWay"}
_CLIENTS = "/zookeeper/clients/"
_HELP = {"-n": "Znodes; more are told of in the log.", "-b": "Bytes; more are told of in the log."}
_HELP |= {"-N": "Znodes; more are refused.", "-B": "Bytes; more are refused."}
_HELP |= {
    "-r": "Requests in a second, to each worker of a node; more are refused.",
    "-u": "Unanswered writes of a client, the same.",
}


@click.group(invoke_without_command=True, subcommand_metavar="")
@click.option("-c", "is_for_clients", is_flag=True, help="Only where clients go, as a connection string of ZooKeeper's clients.")
@STAT_OPTION
@WATCH_OPTION
@pass_connection
@click.pass_context
def config(context: click.Context, connection: Connection, is_for_clients: bool, with_stat: bool, is_watching: bool) -> None:
    """The members of the ensemble; or, with a command, the settings of a node."""
    if context.invoked_subcommand is not None:
        return
    watch = Watch(connection, is_watching)
    data, stat = connection.client.get_config(watch.function)
    text = data.decode(errors="replace")
    if is_for_clients:
        named = [line.partition(";")[2] for line in text.splitlines() if ";" in line]
        found = tls_members_in(text) if connection.place.is_tls else members_in(text, is_native=False)
        text = ",".join(named or map(str, found))
    elif with_stat:
        text += f"\n{text_of_stat(stat)}"
    value = text if is_for_clients else data.decode(errors="replace").splitlines()
    connection.say({"config": value, "stat": json_of_stat(stat)} if with_stat else value, text or "one node that stands alone")
    watch.wait()


def _joined(context: click.Context, parameter: click.Parameter, lists: tuple[str, ...]) -> str | None:
    """A list may be said in parts, each behind its option."""
    return ",".join(filter(None, lists)) or None


def _one_file(_context: click.Context, _option: click.Parameter, files: tuple[str, ...]) -> str | None:
    """To take the last one would make the members of the others leave."""
    if len(files) > 1:
        raise click.BadParameter("only one file says who the members will be")
    return files[0] if files else None


_list_option = partial(click.option, multiple=True, callback=_joined)


@click.command()
@_list_option("-add", "joining", metavar="SERVERS", help="These join, as in 4=HOST:PORT;HOST:PORT,...")
@_list_option("-remove", "leaving", metavar="IDS", help="These leave.")
@_list_option("-members", "members", metavar="SERVERS", help="All that there will be, instead of the two others.")
@click.option(
    "-file",
    "file",
    type=click.Path(exists=True, dir_okay=False),
    multiple=True,
    callback=_one_file,
    help="All that there will be: a line server.ID=... each.",
)
@click.option("--yes", "is_sure", is_flag=True, help="With -file: who does not stand there may leave.")
@click.option("-v", "version", type=str, help="Only if this is the version of `config`, in hex.")
@STAT_OPTION
@pass_connection
def reconfig(
    connection: Connection,
    joining: str | None,
    leaving: str | None,
    members: str | None,
    file: str | None,
    is_sure: bool,
    version: str | None,
    with_stat: bool,
) -> None:
    """Changes the members of the ensemble, and tells them; for the super user."""
    if file is not None:
        if members:
            raise click.UsageError("-file and -members both say who the members will be")
        wanted = _members_in(file)
        members = ",".join(wanted.values())
        found = _check_leaving(connection.client, file, set(wanted), is_sure)
        version = version or found  # what was looked at is what is changed
    if not (joining or leaving or members):
        raise click.UsageError("who joins (-add), or leaves (-remove)?")
    try:
        from_config = -1 if version is None else int(version, 16)
    except ValueError:
        raise click.BadParameter(f"{version!r} is no number in hex, as `config` has it behind version=") from None
    asked = (_servers(joining), leaving, _servers(members), from_config)
    strangers = _strangers(connection.client, leaving) if leaving else []
    client = connection.client  # while this connects nothing has been asked for
    try:
        data, stat = client.reconfig(*asked)
    except NoAuthError:
        raise click.ClickException(f"only the super user may change the members: {WHO_RULES}") from None
    except UnimplementedError:
        if connection.place.is_zookeeper:
            raise
        raise click.ClickException(f"{connection.server} stands alone: only a node with --peers can have others") from None
    except BadArgumentsError:
        raise click.ClickException(_why_refused(asked, connection.client.get_config()[0].decode(errors="replace"))) from None
    except NewConfigNoQuorumError:
        raise click.ClickException(
            f"the members stay as they are: {_who_is_missing(connection.client, asked[0] or asked[2])}"
        ) from None
    except ReconfigInProcessError:
        raise click.ClickException(
            "another change of members is under way; when it has ended, `fastzk config` has its result"
        ) from None
    except KeyboardInterrupt, ConnectionLoss:
        click.echo("fastzk: the change is not taken back, and may still be made; `fastzk config` has the members", err=True)
        raise
    text = data.decode(errors="replace")
    connection.say(text.splitlines(), f"{text}\n{text_of_stat(stat)}" if with_stat else text)
    if strangers:
        click.echo(f"fastzk: {', '.join(strangers)} was no member, so nobody left for that", err=True)


@click.command()
@click.argument("path", callback=filled)
@click.option("-n", "count", type=_LIMIT, help=_HELP["-n"])
@click.option("-b", "bytes_", type=_LIMIT, help=_HELP["-b"])
@click.option("-N", "count_hard", type=_LIMIT, help=_HELP["-N"])
@click.option("-B", "bytes_hard", type=_LIMIT, help=_HELP["-B"])
@click.option("-r", "per_second", type=_LIMIT, help=_HELP["-r"])
@click.option("-u", "under_way", type=_LIMIT, help=_HELP["-u"])
@pass_connection
def setquota(connection: Connection, /, path: str, **given: int | None) -> None:
    """Limits what PATH and all below it may hold, and how often it is asked; limits that are not named stay as they are.

    Instead of a path, ip:10.0.0.7 or sasl:alice limits what that client asks."""
    changed = {key: value for name, key in _KEYS.items() if (value := given[name]) is not None}
    if not changed:
        raise click.UsageError("how much? -n COUNT, -b BYTES; -N and -B refuse what is more; -r REQUESTS in a second")
    is_client = not path.startswith("/")
    if changed.keys() & ({"count", "bytes", "countHardLimit", "byteHardLimit"} if is_client else {"requestsUnderWay"}):
        raise click.UsageError("-u is for a client, as ip:10.0.0.7, and -n, -b, -N, -B are for a path")
    scheme, colon, name = path.partition(":")
    if is_client and colon and not _is_client(scheme, name):
        raise click.UsageError(
            f"no client is called {path}: it is ip:ADDRESS, digest:USER, sasl:NAME or x509:CN=NAME, as `whoami` says"
        )
    client = _quota_client(connection)
    if not is_client and patiently(client.exists, path) is None:
        raise NoNodeError(path)
    home = _home_of(path)
    if patiently(client.exists, f"{home}/{_LIMITS}") is None:
        _check_alone(client, home.removeprefix(_QUOTAS))
        make_path(client, home)
        patiently(_create_quota, client, home)
    _change_limits(client, home, changed)


@click.command()
@click.argument("path", callback=filled)
@pass_connection
def listquota(connection: Connection, path: str) -> None:
    """The limits of PATH, and what there is."""
    client, home = _quota_client(connection), _home_of(path)
    try:
        limits = _parsed(patiently(client.get, f"{home}/{_LIMITS}")[0])
        there = _parsed(patiently(client.get, f"{home}/{_STATISTICS}")[0])
    except NoNodeError:
        raise click.ClickException(f"{path} has no quota; `setquota` gives it one") from None
    rows = [f"{'':8}{'there':>12}{'soft limit':>12}{'hard limit':>12}"]
    for name, key, hard in (("znodes", "count", "countHardLimit"), ("bytes", "bytes", "byteHardLimit")):
        shown = [str(value) if value >= 0 else "none" for value in (there.get(key, -1), limits.get(key, -1), limits.get(hard, -1))]
        rows.append(f"{name:8}" + "".join(f"{each:>12}" for each in shown))
    for name, key in (("requests in a second", "requestsPerSecond"), ("writes under way", "requestsUnderWay")):
        if limits.get(key, -1) >= 0:
            rows.append(f"{name:32}{limits[key]:>12}")
    connection.say({"path": path, "limits": limits, "there": there}, "\n".join(rows))


@click.command()
@click.argument("path", callback=filled)
@click.option("-n", "count", is_flag=True, help="The soft limit of znodes.")
@click.option("-b", "bytes_", is_flag=True, help="The soft limit of bytes.")
@click.option("-N", "count_hard", is_flag=True, help="The hard limit of znodes.")
@click.option("-B", "bytes_hard", is_flag=True, help="The hard limit of bytes.")
@click.option("-r", "per_second", is_flag=True, help="The limit of requests in a second.")
@click.option("-u", "under_way", is_flag=True, help="The limit of unanswered writes.")
@pass_connection
def delquota(connection: Connection, /, path: str, **named: bool) -> None:
    """Takes the quota of PATH away, or only the limits that are named."""
    client, home = _quota_client(connection), _home_of(path)
    if patiently(client.exists, f"{home}/{_LIMITS}") is None:
        raise click.ClickException(f"{path} has no quota")
    if lifted := {key: -1 for name, key in _KEYS.items() if named[name]}:
        _change_limits(client, home, lifted)
        return
    patiently(_delete_quota, client, home)
    while home != _QUOTAS and not patiently(client.get_children, home):
        patiently(client.delete, home)
        home = paths.parent_of(home)


@click.command()
@pass_connection
def finalize(connection: Connection) -> None:
    """Ends an upgrade: the new version's rules hold, and no node can go back to the old one; for the super user."""
    try:
        connection.client.reconfig(f"{FINALIZE} {RULES}", None, None)
    except NoAuthError:
        raise click.ClickException(f"only the super user may do that: {WHO_RULES}") from None
    except BadArgumentsError, ReconfigDisabledError, UnimplementedError:  # it takes this for a change of members
        advice = "upgrade every node first, or end an upgrade to their version with its own `fastzk`"
        raise click.ClickException(f"nothing is changed: the leader is of an older version than this command; {advice}") from None
    except ReconfigInProcessError:
        raise click.ClickException(
            "nothing is changed: a change of members is under way; say it again when that has ended"
        ) from None
    except NewConfigNoQuorumError:
        text = "a member does not answer, or is of an older version; `fastzk status` shows which, as does the leader's log"
        raise click.ClickException(f"nothing is changed: {text}") from None
    connection.say({"finalized": True}, "this version's rules hold, and no upgrade is open")


COMMANDS = [config, reconfig, finalize, setquota, listquota, delquota]


def _members_in(file: str) -> dict[str, str]:
    """The lines of a file of members, as `config` prints it, by id.  Raises ConfigError."""
    found: dict[str, str] = {}
    with open(file, "rb") as source:
        for number, line in lines_of(source, file):
            member = _MEMBER.fullmatch(line)
            if member is None and not re.match(r"version\s*=", line):
                raise ConfigError(f"{file}, line {number}: {line!r} is not server.ID=HOST:PORT:PORT:ROLE;HOST:PORT")
            if member is not None:
                if member["id"] in found:
                    raise ConfigError(f"{file}, line {number}: server.{member['id']} stands there twice")
                found[member["id"]] = f"server.{member['id']}={member['where']}"
    if not found:
        raise ConfigError(f"{file}: there is no member in it; each line is server.ID=HOST:PORT:PORT:ROLE;HOST:PORT")
    return found


def _check_leaving(client: Client, file: str, staying: AbstractSet[str], is_sure: bool) -> str | None:
    """Asks whether those may leave whom a file does not name; gives the version of the members that this is about."""
    now = client.get_config()[0].decode(errors="replace").splitlines()
    leaving = [line for line in now if (member := _MEMBER.fullmatch(line)) and member["id"] not in staying]
    if leaving and not is_sure:
        text = f"{file} does not name {' and '.join(leaving)}"
        if not sys.stdin.isatty():
            raise click.UsageError(f"{text}, which would leave the ensemble; --yes says that it may")
        if not click.confirm(f"{text}.  Shall that leave the ensemble?", err=True):
            raise click.ClickException("nothing is changed")
    return next((line.partition("=")[2].strip() for line in now if line.startswith("version=")), None)


def _strangers(client: Client, leaving: str) -> list[str]:
    """Of those who are to leave, who is no member: servers take such a number without a word."""
    members = _ids(client)
    return [each for each in map(str.strip, leaving.split(",")) if each not in members]


def _ids(client: Client) -> set[str]:
    """Those of the members."""
    now = client.get_config()[0].decode(errors="replace").splitlines()
    return {member["id"] for line in now if (member := _MEMBER.fullmatch(line))}


def _who_is_missing(client: Client, wanted: str | None) -> str:
    """Servers answer a number only; what they wait for are the voters that are new."""
    there = _ids(client)
    new = [each for each in (wanted or "").split(",") if (member := _MEMBER.fullmatch(each)) and member["id"] not in there]
    if not new:
        return "too few of the voters that there would be answer, or one is of a former version: `fastzk status` has which"
    return (
        f"{' and '.join(new)} did not come, did not get all data, or came in a former version; the leader's log says which.  Does "
        "it run, with some of the members in its --peers and no other ensemble's data?  Do they reach each other at these "
        "addresses, and believe each other's certificates?"
    )


def _why_refused(asked: tuple[str | None, str | None, str | None, int], config: str) -> str:
    """Servers answer a number only, so their rules are asked here once more.  config: as they have it."""
    example = "a server is ID=HOST:PORT;HOST:PORT, the second for its clients, as in 4=10.0.0.4:2881;10.0.0.4:2181"
    try:
        wanted = parse_reconfig(Texts(*asked))
    except ValueError as error:
        return f"{error}; {example}"
    try:
        wanted_members(wanted, Members(parse_reconfig(Texts(None, None, config, -1)).new or ()))
    except ValueError as error:
        return str(error)
    return f"the servers refuse these members; {example}"


def _servers(text: str | None) -> str | None:
    """zkCli leaves out the `server.` that the request has."""
    if text is None:
        return None
    named = [each.strip() for each in text.split(",") if each.strip()]
    return ",".join(each if each.startswith("server.") else f"server.{each}" for each in named)


def _quota_client(connection: Connection) -> Client:
    if connection.place.hosts()[1]:
        raise click.UsageError("quotas are kept outside the /path behind the servers; leave it out, and say the whole path here")
    return connection.client


def _home_of(path: str) -> str:
    if not path.startswith("/"):
        if ":" not in path or "/" in path:
            raise click.UsageError(f"{path} is neither a /path nor a client, as ip:10.0.0.7 or sasl:alice")
        return _QUOTAS + _CLIENTS + path
    path = paths.normalise(path)
    if path == "/" or f"{path}/".startswith("/zookeeper/"):
        raise click.UsageError(f"{path} cannot have a quota")
    return _QUOTAS + path


def _is_client(scheme: str, name: str) -> bool:
    return scheme in ("ip", "digest", "sasl", "x509") and bool(name) and (scheme != "ip" or is_valid_id(Id(scheme, name)))


def _check_alone(client: Client, path: str) -> None:
    above = path
    while (above := paths.parent_of(above)) != "/":
        if patiently(client.exists, f"{_QUOTAS}{above}/{_LIMITS}") is not None:
            raise click.ClickException(f"{above} has a quota, which holds for {path}, too")
    try:
        lower = [paths.parent_of(each) for each in below(client, _QUOTAS + path) if each.endswith(f"/{_LIMITS}")]
    except NoNodeError:
        return
    if lower:
        raise click.ClickException(f"{lower[0].removeprefix(_QUOTAS)} has a quota; `delquota` takes it away")


def _commit(transaction: TransactionRequest) -> None:
    """Raises what kept it from being done."""
    for result in transaction.commit():
        if isinstance(result, FastzkError) and not isinstance(result, RolledBackError):
            raise result


def _create_quota(client: Client, home: str) -> None:
    transaction = client.transaction()
    transaction.create(f"{home}/{_LIMITS}", _text_of({}))
    transaction.create(f"{home}/{_STATISTICS}", b"count=0,bytes=0")
    _commit(transaction)


def _delete_quota(client: Client, home: str) -> None:
    transaction = client.transaction()
    transaction.delete(f"{home}/{_LIMITS}")
    transaction.delete(f"{home}/{_STATISTICS}")
    _commit(transaction)


def _change_limits(client: Client, home: str, changed: dict[str, int]) -> None:
    data, stat = patiently(client.get, f"{home}/{_LIMITS}")
    patiently(client.set, f"{home}/{_LIMITS}", _text_of(_parsed(data) | changed), stat.version)


def _parsed(data: bytes) -> dict[str, int]:
    return {key: int(value) for key, value in re.findall(r"(\w+)=(-?\d+)", data.decode(errors="replace"))}


def _text_of(limits: Mapping[str, int]) -> bytes:
    """In the order in which ZooKeeper writes them."""
    count, bytes_, bytes_hard, count_hard = (limits.get(key, -1) for key in ("count", "bytes", "byteHardLimit", "countHardLimit"))
    text = f"count={count},bytes={bytes_}=;byteHardLimit={bytes_hard};countHardLimit={count_hard}"
    return "".join(
        [text, *(f";{key}={limits[key]}" for key in ("requestsPerSecond", "requestsUnderWay") if key in limits)]
    ).encode()
