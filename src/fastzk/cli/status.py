"""`status` and `top`: how each node is, by what it answers to `srvr`, ZooKeeper's four-letter word.  So they work with that, too.

node             role      zxid         behind  connections  latency ms  znodes
127.0.0.1:2181   leader    0x10000002a       0            3         0.4       7
127.0.0.1:2182   does not answer: Connection refused

Without a quorum nobody tells who the members are: then those are asked that -s names.  A node that stands alone does not say where
its port of ZooKeeper's protocol is; of that one this tells what a client sees.
How far an upgrade is, and whether disks are full, they have from `mntr`; a leader's number from `conf`; why a node does not
serve, from `envi`."""

import socket
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from typing import NamedTuple

import click

from fastzk.addresses import ZOOKEEPER_SCHEMES
from fastzk.cli.connection import Connection, pass_connection
from fastzk.client.hosts import Address, parse_hosts, tls_members_in
from fastzk.defs import NOT_SERVING_KEY, TLS_PORT, ZOOKEEPER_PORT
from fastzk.errors import ClientTimeoutError, ConnectionLoss
lazy from fastzk.cli.member_ports import Ports, clear_ports, tls_ports
lazy from fastzk.client.tls import Tls

ANSWER_S_MAX = 2.0
ANSWER_BYTES_MAX = 65536
EVERY_S = 1.0
READ_ONLY = "read-only"
SERVING = ("leader", "follower", "standalone", "observer", READ_ONLY)
# Of Node.upgrade: a former version can come back; none can; the node is of an older one than another, or of one that knows no end.
OPEN, ENDED, FORMER = "open", "ended", "former"

_NOT_SERVING = "not currently serving"
_NATIVE = "is a native port"
_GREETING = b"\xff"  # how ZeroMQ begins, which the native protocol goes over


class Node(NamedTuple):
    """What one node says of itself; what does not answer has only a fault."""

    node: str
    role: str = ""
    zxid: int = 0
    connections: int | None = 0  # None: nobody says
    latency_ms: float = 0.0
    znodes: int = 0
    fault: str = ""
    is_rejoining: bool = False  # it serves, and does not count for a majority yet
    upgrade: str = ""  # empty: it does not tell, or not know yet
    is_disk_full: bool = False  # its log waits for room
    is_tree_closed: bool = False  # nothing may grow, since disks are nearly full
    is_disk_stalled: bool = False  # it has room, and does not store what it is given
    is_tls_refused: bool = False  # it can make no new connection to some node
    has_unused_files: bool = False  # of TLS: it goes on with those from before, and a restart would not
    leader_id: int = 0  # of one that leads: its own number, if it tells
    is_mntr_off: bool = False  # a node of fastzk that does not answer it: nothing is known of upgrade, disk and TLS
    rules_known: int = 0  # the newest of its version, if it tells


@click.command()
@click.argument("addresses", nargs=-1)
@click.option("--wait", "wait_s", type=click.FloatRange(min=0), default=0.0, metavar="SECONDS", help="At most, until all serve.")
@pass_connection
def status(connection: Connection, addresses: tuple[str, ...], wait_s: float) -> int:
    """How each node is; ADDRESSES are HOST:PORT of ZooKeeper's protocol, and those of all members if there are none.

    Gives 1 when one does not serve or only reads, has a full or stalled disk, or is rejoining: it has lost data, and does
    not count for a majority yet.  And when two lead, one stands alone beside an ensemble, one has missed the end of an upgrade,
    or certificates are refused: by other nodes, or as new files."""
    nodes, are_all = _waited(connection, addresses, wait_s)
    _tell_unless(are_all)
    _tell(connection, nodes)
    if addresses and (native := ",".join(node.node for node in nodes if node.fault.startswith(_NATIVE))):
        click.echo(f"fastzk: `fastzk -s {native} status` finds all members and asks each, while a majority serves", err=True)
    is_whole = _serve(nodes)
    if is_whole and not (addresses or connection.is_json or connection.place.is_zookeeper):
        click.echo(f"\nAll serve, and take requests of up to {connection.client.request_bytes_max} bytes (--max-request-bytes).")
    if is_whole and nodes[0].connections is None:
        unknown = "a full or stalled disk, or certificates that are not in use, would not show"
        click.echo(f"fastzk: at the native port of a node that stands alone {unknown}: `fastzk status HOST:2181` asks", err=True)
    if is_whole and are_all and not addresses:
        _tell_unasked(connection)
    if not addresses and [node.role for node in nodes] == ["standalone"] and len(connection.place.hosts()[0]) > 1:
        others = "if others of them run, they have another tree.  `fastzk status HOST:2181...` asks each"
        click.echo(f"fastzk: {nodes[0].node} stands alone, though several servers were named: {others}", err=True)
    return 0 if is_whole else 1


@click.command()
@click.argument("addresses", nargs=-1)
@pass_connection
def top(connection: Connection, addresses: tuple[str, ...]) -> None:
    """As `status`, each second anew until Ctrl-C."""
    asked, are_all = _asked(connection, addresses)
    _tell_unless(are_all)
    try:
        while True:
            nodes = _look(connection, asked)
            if not connection.is_json:
                click.clear()
            _tell(connection, nodes)
            time.sleep(EVERY_S)
    except KeyboardInterrupt:
        return


COMMANDS = [status, top]


class _NotToldYet(click.ClickException):
    """Members that have just begun say a moment later where their clients come in."""


class _SilenceError(TimeoutError):
    """The connection was made, and nothing comes."""


def _tell_unasked(connection: Connection) -> None:
    """Of those that have no row: observers, by ZooKeeper's protocol voters, too, and servers that are no members."""
    ports = _ports(connection)
    if 0 < len(ports) < (named := len(set(connection.place.hosts()[0]))):
        others = "if the others run, they may have another tree.  `fastzk status HOST:2181...` asks each"
        click.echo(f"fastzk: {named} servers were named, and this ensemble has only {len(ports)}: {others}", err=True)
    if any(ports.values()) and (unasked := [str(member.node_id) for member, port in ports.items() if port is None]):
        why = "name no such port for clients, as before their first start"
        click.echo(f"fastzk: not all were asked, since some {why}: node {', '.join(unasked)}", err=True)


def unknown_voters(ports: Ports, *, is_tls: bool) -> list[Node]:
    """Rows for those that cannot be asked, and so must not be counted on."""
    if is_tls:
        fault = "names no port inside TLS, so it cannot be asked: name all by `fastzk status HOST:PORT...`"
    else:
        fault = "names no port for clients that others reach: is it down?  If not, ask all by `fastzk status HOST:PORT...`"
    return [Node(f"node {member.node_id}", fault=fault) for member, port in ports.items() if not (port or member.is_observer)]


def _ports(connection: Connection) -> Ports:
    config, place = connection.client.get_config()[0].decode(), connection.place
    return tls_ports(config, place.hosts()[0]) if place.is_tls else clear_ports(config)


def _serve(nodes: Sequence[Node]) -> bool:
    """Whether all take writes, and count, in one ensemble."""
    troubled = any(node.is_rejoining or node.is_disk_full or node.is_disk_stalled for node in nodes)
    troubled |= any(node.is_tls_refused or node.has_unused_files for node in nodes)
    troubled |= bool(_rivals(nodes) or _apart(nodes) or _left_behind(nodes))
    return not troubled and all(node.role in SERVING and node.role != READ_ONLY for node in nodes)


def _left_behind(nodes: Sequence[Node]) -> list[str]:
    """Those of a former version, where the upgrade is ended: they serve old data for some seconds, and then stop."""
    is_ended = any(node.upgrade == ENDED for node in nodes) and not _rivals(nodes)  # else perhaps that of another ensemble
    return [node.node for node in nodes if is_ended and node.upgrade == FORMER]


def _rivals(nodes: Sequence[Node]) -> list[str]:
    """Those that lead, if they are several; by their numbers and epochs, since one may have been named twice."""
    leaders = {(node.leader_id, node.zxid >> 32): node.node for node in nodes if node.role == "leader"}
    return list(leaders.values()) if len(leaders) > 1 else []


def _apart(nodes: Sequence[Node]) -> list[str]:
    """Those that stand alone, if others are of an ensemble."""
    has_ensemble = any(node.role in ("leader", "follower", "observer") for node in nodes)
    return [node.node for node in nodes if has_ensemble and node.role == "standalone"]


def _waited(connection: Connection, addresses: Sequence[str], wait_s: float) -> tuple[list[Node], bool]:
    """How they are once all serve, or so much later; and what _asked() says of them.  A look that has begun is finished."""
    ends, was_alone = time.monotonic() + wait_s, False
    while True:
        try:
            asked, are_all = _asked(connection, addresses)
            nodes = _look(connection, asked)
            if asked and _serve(nodes) and not (addresses or connection.place.is_zookeeper):
                nodes += unknown_voters(_ports(connection), is_tls=connection.place.is_tls)
            is_misnamed = bool(addresses) and any(node.fault.startswith(_NATIVE) for node in nodes)  # no wait mends that
            # Members that have just begun do not say yet that there are others.
            if is_misnamed or time.monotonic() >= ends or (_serve(nodes) and (asked or was_alone)):
                return nodes, are_all
            was_alone = not asked
        except _NotToldYet, ClientTimeoutError, ConnectionLoss:  # the server in use may be the one that is restarted
            if time.monotonic() >= ends:
                raise
        time.sleep(max(0.0, min(EVERY_S, ends - time.monotonic())))


def _look(connection: Connection, asked: Sequence[Address]) -> list[Node]:
    return _ask(connection, asked) if asked else [_alone(connection)]


def _asked(connection: Connection, named: Sequence[str]) -> tuple[Sequence[Address], bool]:
    """Those to ask; none when the one in use stands alone and does not say where.  And False if no server would name them."""
    if named:
        return parse_hosts(named, TLS_PORT if connection.place.is_tls else ZOOKEEPER_PORT, ZOOKEEPER_SCHEMES)[0], True
    place = connection.place
    if place.is_zookeeper and not any(node.role in SERVING for node in _ask(connection, place.hosts()[0])):
        return place.hosts()[0], True
    try:
        return _members(connection), True
    except ClientTimeoutError, ConnectionLoss:
        return place.hosts()[0], False


def _tell_unless(are_all: bool) -> None:
    if not are_all:
        click.echo("fastzk: no server tells who the members are, so only those that were named are asked", err=True)


def _members(connection: Connection) -> Sequence[Address]:
    """Where ZooKeeper's clients reach the members.

    Raises click.ClickException when there are others, and they are not reached as this one is: what this one says of itself is
    not how they are."""
    ports, place = _ports(connection), connection.place
    found = list(dict.fromkeys(port for port in ports.values() if port))
    if not found and (place.is_zookeeper or (place.is_tls and len(ports) < 2)):  # one that stands alone does not say
        return place.hosts()[0]
    if not found and len(ports) > 1:
        inside = ",".join(map(str, tls_members_in(connection.client.get_config()[0].decode())))
        if inside:
            raise click.ClickException(
                f"the members are reached inside TLS alone: `fastzk -s {inside} --tls-ca FILE --tls-cert FILE --tls-key FILE`, "
                "or a context"
            )
        raise _NotToldYet(
            "no member says where others reach its port of ZooKeeper's protocol: name them, as in `fastzk status HOST:2181...`"
        )
    return found


def _alone(connection: Connection) -> Node:
    """What a client sees of the server that it has, by the native protocol."""
    try:
        client, server = connection.client, connection.server
        begun = time.monotonic()
        count = client.get_all_children_number("/")
        latency_ms = (time.monotonic() - begun) * 1000
        return Node(server, "standalone", client.last_zxid, None, latency_ms, count + 1)
    except ClientTimeoutError, ConnectionLoss:
        return Node(connection.place.servers, fault="does not answer")


def _ask(connection: Connection, addresses: Sequence[Address]) -> list[Node]:
    tls = connection.place.tls_client()
    with ThreadPoolExecutor(len(addresses)) as pool:
        nodes = list(pool.map(partial(_ask_one, tls), addresses))
    newest = max(node.rules_known for node in nodes)
    # What such a one says of an upgrade is of that to its own version.
    return [node._replace(upgrade=FORMER) if node.upgrade and node.rules_known < newest else node for node in nodes]


def _ask_one(tls: Tls | None, address: Address) -> Node:
    text = str(address)
    try:
        answer = _answer(tls, address, b"srvr")
        if not answer:
            causes = "it may be no port of ZooKeeper's protocol, want TLS, or have too many connections from here"
            return Node(text, fault=f"is there, but hangs up: {causes}")
        if answer.startswith(_GREETING):
            example = f"fastzk status {Address(address.host, ZOOKEEPER_PORT)}"
            remedy = f"only a port of ZooKeeper's protocol tells how it is: the node's --zk, usually as in `{example}`"
            return Node(text, fault=f"{_NATIVE}, but {remedy}")
        node = _parsed(text, answer.decode(errors="replace"))
        if _NOT_SERVING in node.fault:
            return _with_reason(node, tls, address)
        if node.role == "leader":
            number = _said(tls, address, b"conf", "=").get("serverId", "")
            node = node._replace(leader_id=int(number) if number.isdecimal() else 0)
        return _with_counters(node, tls, address) if node.role and b"-fastzk-" in answer else node
    except _SilenceError:
        causes = "it may still read its snapshot, as its log would say, or be stopped"
        return Node(text, fault=f"does not answer within {ANSWER_S_MAX:g} s, though its port is open: {causes}")
    except OSError as error:
        if tls is not None and tls.is_refused(error):
            return Node(text, fault=tls.explain(error))
        return Node(text, fault=f"does not answer: {error.strerror or error}")


def _with_reason(node: Node, tls: Tls | None, address: Address) -> Node:
    """Of one that does not serve; ZooKeeper does not tell why, nor a node that is not to answer `envi`."""
    reason = _said(tls, address, b"envi", "=").get(NOT_SERVING_KEY)
    return node._replace(fault=f"{node.fault}: {reason}") if reason else node


def _with_counters(node: Node, tls: Tls | None, address: Address) -> Node:
    """Of a node of fastzk; one that is not to answer `mntr` does not tell."""
    said = _said(tls, address, b"mntr", "\t")
    rules = said.get("zk_rules_known", "")
    return node._replace(
        is_mntr_off=not said,
        upgrade=_upgrade_of(said),
        is_disk_full=said.get("zk_disk_full") == "1",
        is_tree_closed=said.get("zk_tree_closed") == "1",
        is_disk_stalled=said.get("zk_disk_stalled") == "1",
        is_tls_refused=said.get("zk_peer_tls_refusals", "0") != "0",
        has_unused_files=said.get("zk_tls_files_unused") == "1",
        rules_known=int(rules) if rules.isdecimal() else 0,
    )


def _upgrade_of(said: Mapping[str, str]) -> str:
    if "zk_upgrade_open" not in said:
        return FORMER if said else ""
    if said["zk_upgrade_open"] == "1":
        return OPEN
    return ENDED if said.get("zk_upgrade_ended") == "1" else ""


def _said(tls: Tls | None, address: Address, word: bytes, between: str) -> dict[str, str]:
    """The names and values that a further word brings; none from a node that has gone since it said how it is."""
    try:
        lines = _answer(tls, address, word).decode(errors="replace").splitlines()
    except OSError:
        return {}
    return dict(line.split(between, 1) for line in lines if between in line)


def _answer(tls: Tls | None, address: Address, word: bytes) -> bytes:
    answer = b""
    with ExitStack() as opened:
        stream = opened.enter_context(socket.create_connection(address, timeout=ANSWER_S_MAX))
        try:
            if tls is not None:
                stream = opened.enter_context(tls.context().wrap_socket(stream, server_hostname=address.host))
            stream.sendall(word)
            while len(answer) < ANSWER_BYTES_MAX and not answer.startswith(_GREETING) and (part := stream.recv(4096)):
                answer += part
        except TimeoutError as late:
            raise _SilenceError from late
    return answer


def _parsed(text: str, answer: str) -> Node:
    said = dict(line.split(": ", 1) for line in answer.splitlines() if ": " in line)
    if "Mode" not in said:
        return Node(text, fault=answer.strip())
    try:
        _, latency_ms, _ = said.get("Latency min/avg/max", "0/0/0").split("/")
        return Node(
            text,
            said["Mode"],
            int(said.get("Zxid", "0x0"), 16),
            int(said.get("Connections", 0)),
            float(latency_ms),
            int(said.get("Node count", 0)),
            is_rejoining="Rejoining" in said,
        )
    except ValueError:
        return Node(text, fault="answers `srvr`, but not as ZooKeeper does: is it another program?")


def _tell(connection: Connection, nodes: Sequence[Node]) -> None:
    if connection.is_json:
        connection.say([node._asdict() for node in nodes])
        return
    newest = max(node.zxid for node in nodes)
    width = max(len(node.node) for node in nodes)
    zxid_width = max(12, *(len(f"{node.zxid:#x}") for node in nodes))
    click.echo(f"{'node':{width}}  role        {'zxid':{zxid_width}}  behind  connections  latency ms  znodes")
    for node in nodes:
        if node.fault:
            click.echo(f"{node.node:{width}}  {click.style(node.fault, fg='red')}")
            continue
        # Zxids of different epochs have no distance.
        behind = str(newest - node.zxid) if newest >> 32 == node.zxid >> 32 else "epoch"
        role = click.style(f"{'rejoining' if node.is_rejoining else node.role:10}", bold=node.role == "leader")
        connections = "-" if node.connections is None else node.connections
        row = f"{node.zxid:<#{zxid_width}x}  {behind:>6}  {connections:>11}  {node.latency_ms:>10.1f}  {node.znodes:>6}"
        click.echo(f"{node.node:{width}}  {role}  {row}")
    _tell_troubles(nodes)


def _tell_troubles(nodes: Sequence[Node]) -> None:
    if mute := ", ".join(node.node for node in nodes if node.is_mntr_off):
        unknown = "a full or stalled disk, refused certificates or an open upgrade would not show"
        click.echo(
            f"fastzk: `mntr` is not answered by {mute}, so {unknown}: add it to 4lw.commands.whitelist or --4lw-whitelist", err=True
        )
    if rivals := _rivals(nodes):
        click.echo(f"\nSeveral lead: {', '.join(rivals)}.  If that lasts they are not of one ensemble, and have different data.")
    if apart := ", ".join(_apart(nodes)):
        advice = "if it is to be a member, end it, and start it with an empty --data-dir and the members' --peers"
        click.echo(f"\nAt {apart} a node stands alone, and takes writes that the others never see: {advice}.")
    if refused := ", ".join(node.node for node in nodes if node.is_tls_refused):
        advice = "mend that before any member is ended.  A node that is no member may just be ended"
        fault = f"Certificates are refused or missing between {refused} and other nodes"
        click.echo(f"\n{fault}, which the logs there name: {advice}.")
    if unused := ", ".join(node.node for node in nodes if node.has_unused_files):
        click.echo(f"\nNew certificate files are not in use at {unused}, and its log says why: mend them before it is ended.")
    if stalled := [node.node for node in nodes if node.is_disk_stalled]:
        click.echo(f"\nThe disk is stalled at {', '.join(stalled)}: no write can count on it, so end no other node.")
    if full := [node.node for node in nodes if node.is_disk_full]:
        click.echo(f"\nThe disk is full at {', '.join(full)}: no write is stored there until it has room.")
    elif any(node.is_tree_closed for node in nodes):
        click.echo("\nDisks are nearly full: what makes the tree larger is refused, until there is room or something is deleted.")
    silent = [node.node for node in nodes if node.fault.endswith(f"{_NOT_SERVING} requests")]
    if silent and any(node.upgrade == ENDED for node in nodes):
        click.echo(f"\nNo reason is given by {', '.join(silent)}: is it of a former version?  Then it must be upgraded.")
    if left := ", ".join(_left_behind(nodes)):
        click.echo(f"\nThe upgrade is ended, and a former version runs at {left}: it gets no more writes until it is upgraded.")
    if _is_upgrade_open(nodes):
        back = "each node whose data directory is of the former version can go back to that"
        click.echo(f"\nAn upgrade is open: {back}, until `fastzk finalize` ends it.")
        if former := [node.node for node in nodes if node.upgrade == FORMER]:
            click.echo(f"Still of the former version: {', '.join(former)}")


def _is_upgrade_open(nodes: Sequence[Node]) -> bool:
    """A follower may not have heard yet that it was ended."""
    told = [node for node in nodes if node.upgrade in (OPEN, ENDED)]
    return any(node.upgrade == OPEN for node in [node for node in told if node.role == "leader"] or told)
