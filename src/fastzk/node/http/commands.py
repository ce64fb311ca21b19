"""ZooKeeper's /commands/NAME: what its AdminServer answers, with the names, fields and types of 3.9.

    GET /commands/srvr  ->  { ..., "command" : "server_stats", "error" : null }

Each has its row in the table at the end.  What one look at the node tells is in command_fields.py; what its other processes are
asked for, and is sent as it comes, in command_lists.py; a snapshot is a backup (backup.py).
Rules: the last two members are always there.  As in ZooKeeper a command that nobody knows, or that a node does not answer while
it does not serve, has the status 200, and says why in `error`; but whoever asks for a backup has no such text in its file.  What
changes something, or names sessions and paths, is for who has all permissions on / (authority.py)."""

import json
from collections.abc import AsyncGenerator, Callable, Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from fastzk.node.admin.four_letter_words import NOT_SERVING, NodeFacts
from fastzk.node.http import command_fields, command_lists
from fastzk.node.http.authority import Authority
from fastzk.node.http.backup import CUT_OFF, BackupError, Backups
from fastzk.node.http.command_lists import Lister
from fastzk.node.http.node_view import NodeView
from fastzk.node.http.server import HTML, Answer, Request

JSON = "application/json"

Fields = Mapping[str, Any]


class Command(NamedTuple):
    """What answers a command: one of the first four."""

    fields: Callable[[NodeFacts], Fields] | None = None
    listed: Lister | None = None
    is_backup: bool = False
    advice: str = ""  # it is not carried out here: what to do instead
    aliases: str = ""
    is_always_told: bool = False  # also by a node that does not serve
    is_guarded: bool = False


class Commands:
    """Those of one node, below `url`."""

    def __init__(self, url: str, view: NodeView, authority: Authority, backups: Backups | None) -> None:
        self.url = url
        self._view = view
        self._authority = authority
        self._backups = backups

    def name_in(self, path: str) -> str:
        """The command that a path asks for; empty for another page."""
        return path.removeprefix(f"{self.url}/") if path.startswith(f"{self.url}/") else ""

    async def respond(self, name: str, request: Request) -> Answer:
        """Answers a command."""
        primary = _PRIMARY.get(name)
        if primary is None:
            return _told(name, {}, f"Unknown command: {name}")
        command = COMMANDS[primary]
        if command.advice:
            return _told(primary, {}, command.advice, HTTPStatus.NOT_IMPLEMENTED)
        refusal = await self._authority.refusal(request, has_all=command.is_backup) if command.is_guarded else None
        if refusal is not None:
            return _told(name, {}, refusal.reason, refusal.status)
        facts = await self._view.facts(b"envi" if command.fields is command_fields.environment else b"conf")
        if command.is_backup:
            return await self._back_up(primary, request, facts)
        if not (facts.is_serving or command.is_always_told):
            return _told(primary, {}, NOT_SERVING.strip())
        if command.listed is not None:
            return Answer(HTTPStatus.OK, self._list(primary, command.listed, facts), JSON)
        assert command.fields is not None, f"{primary} tells nothing"
        try:
            return _told(primary, command.fields(facts))
        except command_fields.UnanswerableError as error:
            return _told(primary, {}, str(error))

    def index(self) -> Answer:
        """The commands, for a browser."""
        links = "".join(
            f'<a href="{self.url}/{name}">{name}</a>\n<br/>\n' for name in sorted(COMMANDS) if not COMMANDS[name].advice
        )
        return Answer(HTTPStatus.OK, links.encode(), HTML)

    async def _back_up(self, primary: str, request: Request, facts: NodeFacts) -> Answer:
        try:
            if request.arguments.get("streaming", "").lower() == "false":
                raise BackupError(HTTPStatus.BAD_REQUEST, "a backup is sent, and not kept here: ask without streaming=false")
            if self._backups is None:
                raise BackupError(HTTPStatus.SERVICE_UNAVAILABLE, "this node was started with --no-admin-snapshot")
            if facts.is_read_only or not facts.is_serving:
                raise BackupError(HTTPStatus.SERVICE_UNAVAILABLE, CUT_OFF)
            return await self._backups.answer(facts.zxid)
        except BackupError as error:
            return _told(primary, {}, str(error), error.status)

    async def _list(self, primary: str, listed: Lister, facts: NodeFacts) -> AsyncGenerator[bytes]:
        yield b"{\n"
        error = None
        async with self._view.asking() as gathered:
            try:
                async for text in self._view.steps(listed(facts, gathered), gathered):
                    yield text
            except command_lists.TooManyError as reason:
                error = str(reason)
            if gathered.missing:
                error = f"{', '.join(gathered.missing)} did not answer: what they know is missing"
        yield _text({"command": primary, "error": error}).removeprefix(b"{\n")


def _told(command: str, fields: Fields, error: str | None = None, status: int = HTTPStatus.OK) -> Answer:
    return Answer(status, _text({**fields, "command": command, "error": error}), JSON)


def _text(fields: Fields) -> bytes:
    """As ZooKeeper writes it: probes look for `"error" : null`."""
    return f"{json.dumps(fields, indent=2, separators=(',', ' : '))}\n".encode()


COMMANDS: Mapping[str, Command] = {
    "configuration": Command(command_fields.configuration, aliases="conf config"),
    "connections": Command(listed=command_lists.connections, aliases="cons", is_guarded=True),
    "connection_stat_reset": Command(listed=command_lists.reset_connection_stats, aliases="crst", is_guarded=True),
    "dirs": Command(command_fields.directories),
    "dump": Command(listed=command_lists.dump, is_guarded=True),
    "environment": Command(command_fields.environment, aliases="env envi", is_always_told=True),
    "get_trace_mask": Command(command_fields.trace_mask, aliases="gtmk", is_always_told=True),
    "hash": Command(command_fields.digests),
    "initial_configuration": Command(command_fields.initial_configuration, aliases="icfg"),
    "is_read_only": Command(command_fields.read_only, aliases="isro"),
    "last_snapshot": Command(command_fields.last_snapshot, aliases="lsnp"),
    "leader": Command(command_fields.leader, aliases="lead"),
    "monitor": Command(command_fields.monitor, aliases="mntr"),
    "observer_connection_stat_reset": Command(command_fields.nothing, aliases="orst", is_guarded=True),
    "observers": Command(command_fields.observers, aliases="obsr"),
    "restore": Command(
        advice="nothing is restored over HTTP: `fastzk restore FILE NODE_OPTIONS` makes the data directory of each node of a new "
        "ensemble, and `fastzk --data-dir FILE mirror PATH PATH --once --to HOST:PORT` brings back a part while clients go on",
        aliases="rest",
    ),
    "ruok": Command(command_fields.nothing, is_always_told=True),
    "server_stats": Command(command_fields.server_stats, aliases="srvr"),
    "set_trace_mask": Command(command_fields.trace_mask, aliases="stmk", is_always_told=True),
    "shed_connections": Command(advice="nodes spread their clients by themselves, as --balance says", aliases="shed"),
    "snapshot": Command(is_backup=True, aliases="snap", is_guarded=True),
    "stat_reset": Command(listed=command_lists.reset_stats, aliases="srst", is_guarded=True),
    "stats": Command(listed=command_lists.stats, aliases="stat"),
    "system_properties": Command(command_fields.environment, aliases="sysp", is_always_told=True),
    "voting_view": Command(command_fields.voting_view),
    "watch_summary": Command(listed=command_lists.watch_summary, aliases="wchs"),
    "watches": Command(listed=command_lists.watches_by_session, aliases="wchc", is_guarded=True),
    "watches_by_path": Command(listed=command_lists.watches_by_path, aliases="wchp", is_guarded=True),
    "zabstate": Command(command_fields.zab_state, is_always_told=True),
}
_PRIMARY = {name: primary for primary, command in COMMANDS.items() for name in (primary, *command.aliases.split())}
