"""Every command that looks, on a data directory or a backup instead of servers: `fastzk --data-dir DIR ls /`

The tree is read once, into this process, and answers as a server does when its super user asks.  Nobody else can ask, and nothing
can be changed."""

from typing import Any

import click

from fastzk._core.tree.reads import answer_body
from fastzk.cli.connection import Connection
from fastzk.cli.places import Place
from fastzk.client import values
from fastzk.client.call import Call
from fastzk.client.client import Client
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchFunction, WatchKind
from fastzk.data import Id
from fastzk.defs import READ_OPS, WatcherType
from fastzk.errors import error_for
from fastzk.storage.stored_state import read_state
from fastzk.wire import jute, records

# Whoever may read the files may read all of them.
_SUPER = jute.IDS.encode([Id("super", "")])


class StoredClient(Client):
    """A client whose server is a tree in this process."""

    def __init__(self, path: str) -> None:
        """Raises StateDamaged, OSError."""
        super().__init__()
        self.where = path
        self._state = read_state(path, is_salvage=True)
        for warning in self._state.warnings():
            click.echo(f"fastzk: {warning}", err=True)
        if self._state.damage is not None:
            click.echo(f"fastzk: {self._state.damage}; you see what stands before it", err=True)

    def _ask(
        self,
        op: int,
        body: bytes,
        path: str | None,
        finish: values.Finish[Any] | None = None,
        watch: WatchKind | None = None,
        function: WatchFunction | None = None,
        removes: WatcherType | None = None,
        before: Call | None = None,
    ) -> AsyncResult[Any]:
        if op not in READ_OPS or function is not None:
            raise click.ClickException(f"{self.where} can only be looked at; -s HOST:PORT,... is for servers")
        result: AsyncResult[Any] = self._result(path, finish)
        code, zxid, reply = answer_body(self._state.arena, op, body, _SUPER)
        if code:
            result.complete(None, error_for(code, path), zxid)
        else:
            result.complete(records.decode_reply(op, reply), None, zxid)
        return result


class StoredConnection(Connection):
    """One run of `fastzk` with --data-dir."""

    is_stored = True

    def __init__(self, path: str, servers: Connection) -> None:
        """servers: those that would be looked at; their user may go to others with what is found here."""
        super().__init__(
            Place("nowhere", name=path), servers.timeout_s, servers.is_json, servers.auth, servers.connect_s, servers.tls
        )
        self._path = path
        self._stored: StoredClient | None = None

    @property
    def is_connected(self) -> bool:
        """True once it was read."""
        return self._stored is not None

    @property
    def server(self) -> str:
        """What is read instead."""
        return self.client.where

    @property
    def client(self) -> StoredClient:
        """Reads the tree the first time.  Raises StateDamaged, OSError."""
        if self._stored is None:
            self._stored = StoredClient(self._path)
        return self._stored
