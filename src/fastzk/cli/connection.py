"""What every command has: a client that connects when it is first needed, and one way to say things.

Rules: answers go to standard output, all else to standard error.  With `-o json` an answer is one line of JSON.
Errors say what happened and what to do (told())."""

import os
import re
import sys
from typing import Any

import click

from fastzk.cli.places import SCHEME, Credentials, Place, TlsFiles, why_refused
from fastzk.cli.texts import IDS, json_line, json_of_event, text_of_event
from fastzk.client.client import Client
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState, KeeperState
from fastzk.errors import (
    AuthFailedError,
    BadArgumentsError,
    BadVersionError,
    ClientTimeoutError,
    ConfigurationError,
    ConnectionLoss,
    FastzkError,
    InvalidACLError,
    InvalidPathError,
    LockTimeout,
    NoAuthError,
    NoChildrenForEphemeralsError,
    NodeExistsError,
    NoNodeError,
    NotEmptyError,
    NoWatcherError,
    SessionClosedRequireSaslError,
    ThrottledOpError,
    TlsError,
    UnimplementedError,
)
from fastzk.transport.spoken import NATIVE, ZOOKEEPER, advice
lazy from fastzk.cli.gateway import Gateway

_CREDENTIAL = re.compile(r"digest:|auth:|sasl:\S*:|\b(?:digest|sasl)\s+\S+:")  # also behind a mistyped command
CONNECT_S_MAX = 5.0  # unless --connect-timeout says otherwise
WHO = "--auth-file FILE says who you are"
WHO_RULES = "--auth-file FILE or --tls-cert FILE says who you are, and --super-user or --super-digest-file at the nodes who that is"


class NoServer(click.ClickException):
    """None answers, or leads, where one is needed."""

    exit_code = os.EX_UNAVAILABLE


class Connection:
    """One run of `fastzk`: a command, or a shell with many."""

    is_stored = False  # it looks at files, not at servers

    def __init__(
        self,
        place: Place,
        timeout_s: float,
        is_json: bool,
        auth: Credentials = (),
        connect_s: float = CONNECT_S_MAX,
        tls: TlsFiles = TlsFiles(),  # noqa: B008 - it never changes
    ) -> None:
        """auth, tls: who its user says he is, for other places that this command goes to."""
        self.place = place
        self.auth = auth
        self.tls = tls
        self.timeout_s = timeout_s
        self.connect_s = connect_s
        self.is_json = is_json
        # A shell goes on, so a watch may tell its event later; a single command has to wait for it.
        self.is_shell = False
        self.is_telling_events = True
        # Of the file that the commands come from, if they do: the one that is done now.
        self.line: int | None = None
        # What was typed in this shell, but for what may hold a secret.
        self.history: list[str] = []
        self._client: Client | None = None
        self._gateway: Gateway | None = None

    def elsewhere(self, place: Place) -> Connection:
        """Another one, of the same user."""
        return Connection(place, self.timeout_s, self.is_json, self.auth, self.connect_s, self.tls)

    @property
    def client(self) -> Client:
        """Started; connected the first time.  Raises ClientTimeoutError, with the servers as its text."""
        if self._client is None:
            self._client = self._make_client()
        if self._client.client_state in (KeeperState.CLOSED, KeeperState.AUTH_FAILED):
            try:
                self._client.start(timeout=self.connect_s)
            except ClientTimeoutError as error:
                if self._gateway is not None and self._gateway.fault:
                    raise TlsError(self._gateway.fault) from error
                raise ClientTimeoutError(self.place.servers) from error
            except AuthFailedError as error:
                raise click.ClickException(why_refused(self.place.auth)) from error
        elif not self._client.connected:
            # The session may live on, so it is not started anew: that would end it, and what it has made with it.
            wait_connected(self._client, self.connect_s)
        return self._client

    def _make_client(self) -> Client:
        hosts, chroot = self.place.hosts()
        servers = self.place.servers
        if self.place.is_zookeeper:
            self._gateway = Gateway(hosts, self.place.tls_client())
            servers = f"127.0.0.1:{self._gateway.port}{chroot}"
        auth = [(each.scheme, each.secret) for each in self.place.auth]
        if self._gateway is not None:  # and through it only: who names ZooKeeper's protocol may not reach another port
            return Client(servers, timeout=self.timeout_s, auth_data=auth, follow_members=False)
        return Client(servers, timeout=self.timeout_s, auth_data=auth, **self.place.tls_options())

    @property
    def is_connected(self) -> bool:
        """True while there is a server that answers."""
        return self._client is not None and self._client.connected

    @property
    def server(self) -> str:
        """The one in use.  Raises ConnectionLoss when there is none now."""
        info = self.client.server_info()
        if self._gateway is not None and self._gateway.server is not None:
            return f"{self._gateway.server.host}:{self._gateway.server.port}"
        return f"{info.host}:{info.port}"

    def close(self) -> None:
        """Ends the session; the next one that asks for a client begins another."""
        if self._client is not None:
            self._client.stop()
        if self._gateway is not None:
            self._gateway.close()
        self._client = self._gateway = None

    def remember(self, line: str) -> None:
        """Keeps a command for `history`, as it was typed."""
        if not may_hold_secret(line):
            self.history.append(line)

    def tell_event(self, event: WatchedEvent) -> None:
        """What a watch of the shell does."""
        if self.is_telling_events and event.state is not KeeperState.CLOSED:  # which its user knows
            self.say(json_of_event(event), text_of_event(event))

    def say(self, value: Any, text: str | None = None) -> None:
        """An answer: its text, or its value as JSON if that was asked for."""
        click.echo(json_line(value) if self.is_json else str(value) if text is None else text)


def tell_gap(state: ClientState) -> None:
    """The listener of a client that has asked for a persistent watch."""
    if state is ClientState.CONNECTED:
        click.echo("fastzk: connected again; what changed meanwhile is not told", err=True)
    elif state is ClientState.SUSPENDED:
        click.echo("fastzk: the connection is lost; no change is told until it is back", err=True)


def wait_connected(client: Client, seconds: float = CONNECT_S_MAX) -> None:
    """Gives a started client some time to find a server again; without one its calls fail at once when it was away for long."""
    client.start_async().wait(seconds)


def may_hold_secret(line: str) -> bool:
    """True for what no history should have."""
    line = line.lstrip().lower()
    return line.startswith("addauth") or _CREDENTIAL.search(line) is not None


def check_input() -> None:
    """Raises click.UsageError where there is no standard input, as when a service starts this."""
    if sys.stdin is None:
        raise click.UsageError("standard input is closed, and would be read")


def check_output() -> None:
    """Raises click.UsageError where there is no standard output, for who would say "done" of data that have gone nowhere."""
    if sys.__stdout__ is None:
        raise click.UsageError("standard output is closed, and the data would be lost")


def given() -> bytes:
    """All of standard input.  Raises click.UsageError where commands come from there."""
    connection = click.get_current_context().find_object(Connection)
    if connection is not None and connection.line is not None:
        raise click.UsageError("standard input is where these commands come from, so none of them can read it")
    check_input()
    if sys.stdin.isatty():
        click.echo("fastzk: standard input is read, up to Ctrl-D in a line of its own", err=True)
    return sys.stdin.buffer.read()


pass_connection = click.make_pass_decorator(Connection)


def filled(context: click.Context, parameter: click.Parameter, path: str) -> str:
    """A path that is there: an empty one was meant to come from a variable, and would be the root."""
    if not path:
        raise click.BadParameter("it is empty; the root is /", context, parameter)
    return path


def told(error: FastzkError, place: Place) -> str:
    """What an error means to who typed the command.  place: where he went."""
    where, servers = str(error), place.servers
    match error:
        case ConfigurationError() | InvalidPathError() | LockTimeout():
            return where
        case BadArgumentsError() if where and not where.startswith("/"):
            return where
        case BadArgumentsError() if re.fullmatch("/zookeeper/quota/.+/zookeeper_(limits|stats)", where):
            return f"{where} takes only names with whole numbers, as in count=10,bytes=1000; `setquota` writes them"
        case NoNodeError() if where == "/" and (chroot := place.hosts()[1]):
            return f"there is no znode {chroot}, which {servers} makes the root"
        case NoNodeError():
            return f"there is no znode {where}"
        case NodeExistsError():
            return f"{where} exists already"
        case NoChildrenForEphemeralsError():
            return f"{where} cannot be made: its parent is ephemeral, and has no children"
        case NotEmptyError():
            return f"{where} has children; `deleteall {where}` deletes them, too"
        case BadVersionError():
            return f"{where} has another version by now; `stat {where}` tells which"
        case NoAuthError():
            return f"the ACL of {where}, or of its parent, does not allow it; {WHO}, and `addauth` in the shell"
        case AuthFailedError():
            return why_refused(place.auth)
        case SessionClosedRequireSaslError():
            return f"{servers} answers only those who have shown who they are (--require-auth): {WHO}, or --tls-cert FILE does"
        case TlsError() if "revoked" in where or "expired" in where:
            return where
        case TlsError():
            return f"{where}; --tls-ca FILE says whom you believe there, --tls-cert FILE who you are"
        case InvalidACLError():
            return f"the servers do not take that ACL for {where}: {IDS}; auth::PERMS needs somebody who has logged in"
        case ThrottledOpError() if not place.is_zookeeper:
            way = "`listquota` tells it, `setquota -r` raises it, and none holds for the super user"
            where = where or "a znode"
            return f"{where} was asked for more often than a quota allows, of a znode at or above it or of this client; {way}"
        case UnimplementedError():
            return f"{servers} is of a version that does not know how to do this"
        case NoWatcherError():
            return f"nothing of this session watches {where}"
        case ClientTimeoutError():
            hint = f"-s HOST:PORT,... says where; to ZooKeeper's own port it is -s {SCHEME}HOST:PORT"
            if found := advice(place.hosts()[0], is_native=not place.is_zookeeper, is_tls=place.is_tls):
                other = servers.partition("://")[2] if place.is_zookeeper else SCHEME + servers
                is_other = not place.is_tls and (NATIVE if place.is_zookeeper else ZOOKEEPER) in found
                return f"no server answers at {where}: {found}{f'; or say {other}' if is_other else ''}"
            # The client says why; of a gateway it knows no server.
            why = "" if place.is_zookeeper else str(error.__cause__ or "").partition(" s: ")[2]
            where += why and f" ({why})"
            asked = "is one running there, with room on its disk, and enough for a quorum? `fastzk status` looks"
            return f"no server answers at {where}; {asked} ({hint})"
        case ConnectionLoss():
            # Over ZooKeeper's protocol one lost connection is enough: the next server would do a write again.
            what = f"the connection to {servers} was lost" if place.is_zookeeper else f"{servers} did not answer any more"
            return f"{what}; a change may have been made or not, so look before you repeat it"
    return f"{where or type(error).__name__} ({type(error).__doc__})"
