"""The process behind --admin and --metrics: HTTP for people, probes and Prometheus.

    page of counters, arena (read-only) --> NodeView --> Site --> HttpServer <-- clients
    workers, engine   <- asked as for a four-letter word

Rule: it steps back for the others (the supervisor makes it nice), changes nothing of theirs, and whatever ends it, they go on."""

import asyncio
import logging
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from fastzk import limits
from fastzk._core.memory.arena import Arena
from fastzk.config import ConfigError, NodeConfig, TlsConfig
from fastzk.node.http.authority import Authority
from fastzk.node.http.backup import Backups
from fastzk.node.http.commands import Commands
from fastzk.node.http.node_view import NodeView
from fastzk.node.http.server import HttpServer
from fastzk.node.http.site import admin_site, metrics_site
from fastzk.node.security.tls_context import CertificateFiles
from fastzk.storage.shm import map_aligned

# How soon to look again whether the engine has made the arena, and how often for other certificates.
ARENA_S, RELOAD_S = 0.01, 1.0

logger = logging.getLogger("fastzk.admin")


@dataclass(frozen=True, slots=True)
class HttpConfig:
    """What the supervisor hands over; descriptors are inherited."""

    node: NodeConfig
    admin_fds: Sequence[int]
    metrics_fds: Sequence[int]
    arena_fd: int
    stats_fd: int
    run_fd: int


def run_http(config: HttpConfig) -> None:
    """Serves until it is killed: it has nothing to end in order."""
    asyncio.run(_serve(config))


async def _serve(config: HttpConfig) -> None:
    node = config.node
    arena = await _arena(config.arena_fd)
    view = NodeView(node, arena, stats_fd=config.stats_fd, run_fd=config.run_fd)
    backups = Backups(view.data_dir) if node.gives_backups else None
    commands = Commands(node.admin_commands, view, Authority(node, arena), backups)
    async with asyncio.TaskGroup() as group:
        group.create_task(view.watch())
        secured = []
        for port, fds, site in (
            (node.admin, config.admin_fds, admin_site(view, commands)),
            (node.metrics, config.metrics_fds, metrics_site(view)),
        ):
            listeners = [socket.socket(fileno=fd) for fd in fds]
            if port is not None and port.is_secure:
                secured.append((listeners, site.respond))
            else:
                group.create_task(HttpServer(listeners, site.respond, None).serve())
        if node.http_tls:
            # Where a worker or the engine has the same files, that one tells the log of them.
            is_shared = any(tls is not None and tls.options == node.http_tls.options for tls in (node.tls, node.peer_tls))
            files = await _certificates(node.http_tls, tells=not is_shared)
            servers = [HttpServer(listeners, respond, lambda: files.context) for listeners, respond in secured]
            group.create_task(_reload(files, servers))
            for server in servers:
                group.create_task(server.serve())


async def _arena(fd: int) -> Arena:
    """The node's, once the engine has made it."""
    region = map_aligned(fd, limits.ARENA_BYTES, is_writable=False)
    while True:
        try:
            return Arena.open(region)
        except ValueError:
            await asyncio.sleep(ARENA_S)


async def _certificates(tls: TlsConfig, *, tells: bool) -> CertificateFiles:
    """Those of the node.  It has begun with some that can be used, but this process may be newer than those on disk."""
    told = ""
    while True:
        try:
            return CertificateFiles(tls, tells=tells)
        except ConfigError as error:
            if str(error) != told:
                logger.error("no HTTP inside TLS, the certificates cannot be used: %s", error)
            told = str(error)
        await asyncio.sleep(RELOAD_S)


async def _reload(files: CertificateFiles, servers: list[HttpServer]) -> None:
    """Has other certificates used when there are some, for new connections; what is refused counts for open ones, too."""
    while True:
        files.look(datetime.now(UTC))
        for server in servers:
            server.refusals.on_second()
            server.end_refused(files.used.refused.has)
        await asyncio.sleep(RELOAD_S)
