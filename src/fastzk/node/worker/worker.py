"""A worker: the process that serves clients.  Everything about a request is done by compiled code (the Loop moves bytes, the
Server decides); what stands here runs once per turn or per second.

Life: HELLO to the engine -> WELCOME: the zxid to start at -> the first STATUS: connections are let in -> turns until SIGTERM,
or until the engine can no longer be followed, which ends the process; the supervisor starts another one.

Rules: what this process knows comes from its engine and the arena, which it maps read-only (Z7).  A worker whose stream of
commits has a hole must end: its clients may have missed an event."""

import contextlib
import logging
import os
import resource
import select
import signal
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import field
from types import FrameType

from fastzk import defs, limits
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.reads import answer
from fastzk.config import ConfigError, TlsConfig
from fastzk.data import Id
from fastzk.defs import OpCode
from fastzk.frozen import frozen
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.dispatcher import Dispatcher
from fastzk.node.admin.node_status import NodeStatus
from fastzk.node.admin.queries import Queries
from fastzk.node.admin.worker_status import WorkerStatus
from fastzk.node.engine.worker_links import HELLO, LINK, READ_ONLY, SERVING, TOUCH, WELCOME
from fastzk.node.process.child import raise_descriptor_limit
from fastzk.node.process.preemption import Preemption
from fastzk.node.security.credentials import Credentials
from fastzk.node.worker import io_loop
from fastzk.node.worker.address_counts import tally_bytes
from fastzk.node.worker.client_balancer import ClientBalancer
from fastzk.node.worker.engine_link import EngineLink, LinkError
from fastzk.node.worker.listing import local_sessions
from fastzk.node.worker.serve import Server
from fastzk.node.worker.zmtp_client import stranger_count
from fastzk.storage.shm import map_aligned, map_shared
from fastzk.transport.rings import map_rings
from fastzk.wire.jute import IDS, STRINGS, decode_fields
lazy from fastzk.node.security.tls_door import TlsDoor
lazy from fastzk.node.worker.audit_log import AuditLog, Auditor

# Random bytes for session ids' passwords: a thousand connections in one turn take a third of it.
ENTROPY_BYTES = 64 << 10
# How often in a row, once a second, nothing may have been heard of what is applied already.
LAG_CHECKS_MAX = 5
# So often in a row the engine may have stood still before reads wait until it has heard from the others; as often as PAUSED_MS of
# the loop's own stops (io_loop.pxd).
DOUBT_CHECKS = 1000 // limits.TOUCH_MS
# How long clients get to take their last bytes when the worker ends.
END_MS = 500
# The log tells so often of connections that were refused.
REFUSED_MS = 60_000

_SUPER = IDS.encode([Id("super", "")])

logger = logging.getLogger("fastzk.worker")


@frozen
class WorkerConfig:
    """What the supervisor hands to a worker; descriptors are inherited."""

    node_id: int
    worker: int  # its number, never used before in this life of the engine
    tcp_fds: Sequence[int]  # listening, non-blocking, shared by all workers of the node; for ZooKeeper's protocol
    native_fds: Sequence[int]  # the same for native clients
    ring_fd: int  # what it and its engine write to each other (transport/rings.py)
    engine_waker_fd: int
    waker_fd: int
    arena_fd: int  # may be read only
    arena_size: int
    stats_fd: int
    stats_slot: int  # its place among the node's workers
    tick_time_ms: int
    timeout_min_ms: int
    timeout_max_ms: int
    stale_ms_max: int  # how long it serves while its engine stands still
    places: int = 1  # of workers on this node
    run_fd: int = -1  # DATA/run, where the node's processes ask each other; -1: nobody is asked
    data_dir: str = ""
    words: Sequence[str] = tuple(defs.WORDS)
    conf: Sequence[Sequence[object]] = ()  # what the word conf tells, in its order
    voter_count: int = 1
    first_members: str = ""  # as /zookeeper/config has them, until it does
    tls_fds: Sequence[int] = ()  # as tcp_fds, for clients of both protocols inside TLS
    tls: TlsConfig | None = None
    connections_per_address_max: int = 0
    request_bytes_max: int = limits.FRAME_BYTES_MAX
    untaken_bytes_max: int = 1 << 40  # what all its clients together may leave of their answers
    tally_fd: int = -1  # where workers tell each other how many connections an address has; -1: this one is alone
    has_local_sessions: bool = False
    upgrades_sessions: bool = True
    balance: str = "off"  # whether clients are sent to nodes that have fewer, as --balance has it
    super_digest: str | Mapping[str, str] = field(default="", repr=False)
    sasl_users: Mapping[str, str] = field(default_factory=dict, repr=False)
    digest_algorithm: str = "SHA1"
    super_users: Sequence[str] = ()  # `sasl:NAME` and `x509:NAME`
    demanded_schemes: Sequence[str] = ()  # as --require-auth has them
    audit_log: str = ""  # a file for who has changed what; empty: nobody writes it down


def run_worker(config: WorkerConfig) -> None:
    """Serves clients until SIGTERM.  Raises LinkError when the engine can no longer be followed."""
    Worker(config).run()


class Worker:
    """One worker process."""

    def __init__(self, config: WorkerConfig) -> None:
        self._config = config
        self._is_ending = False
        self._wake, self._wake_write = socket.socketpair()
        self._wake.setblocking(False)
        self._wake_write.setblocking(False)
        self._stats = StatsPage(config.stats_fd)
        self._incarnation = int.from_bytes(os.urandom(8), "little")
        rings = map_rings(config.ring_fd, config.engine_waker_fd, config.waker_fd, config.stats_slot)
        self._to_engine, self._from_engine = rings
        # Ids of sessions heard of that the engine has not been told of yet.
        self._touched = b""
        # Where the stream of commits stood at the last check, and how often it has stood there though more was applied.
        self._checked_zxid = 0
        self._lag_checks = 0
        # Connections refused when that was logged last, how many of them for want of a descriptor; and when it may be logged again.
        self._refused = self._exhausted = self._refused_ms = 0
        self._strangers = self._strangers_ms = self._ahead_ms = 0
        # The engine's ticks at the last look, how often they were the same, and whether that is too often to serve anybody.
        self._ticks = self._still_checks = 0
        self._is_engine_still = False
        self._has_served = self._is_listening = False
        # As the engine has said last.
        self._status: tuple[int, int, int, int, int] | None = None
        self._asks: Queries | None = None
        self._placing: ClientBalancer | None = None
        self._audit: AuditLog | None = None
        # What ends the loop's wait besides its own sockets: signals, and questions of other processes.
        self._wakers = select.epoll()
        self._wakers.register(self._wake, select.EPOLLIN)
        self._door: TlsDoor | None = None
        self._door_fault = ""
        self._desk: Dispatcher
        self._server: Server
        self._link: EngineLink
        self._loop: io_loop.Loop

    def run(self) -> None:
        """Runs until SIGTERM.  Raises LinkError."""
        raise_descriptor_limit()
        signal.set_wakeup_fd(self._wake_write.fileno(), warn_on_full_buffer=False)
        signal.signal(signal.SIGTERM, self._on_sigterm)
        try:
            start_zxid = self._greet_engine()
            if start_zxid is not None:
                self._open(*start_zxid)
                self._serve()
        except LinkError as error:
            logger.error("worker %d ends: %s", self._config.worker, error)
            raise
        finally:
            signal.set_wakeup_fd(-1)
            self._close()

    def _on_sigterm(self, number: int, frame: FrameType | None) -> None:
        self._is_ending = True

    # --- beginning

    def _greet_engine(self) -> tuple[int, int] | None:
        """Says HELLO and waits for WELCOME: the engine's incarnation and the zxid to start at; None at SIGTERM."""
        self._from_engine.discard()
        self._to_engine.send(LINK.pack(HELLO, self._config.worker, 0, self._incarnation, 1, 0, 0), b"")
        poller = select.poll()
        poller.register(self._config.waker_fd, select.POLLIN)
        poller.register(self._wake, select.POLLIN)
        while not self._is_ending:
            for message in self._from_engine.receive(1):
                if len(message) != LINK.size:
                    continue  # it was meant for the one that had this place
                kind, worker, _, incarnation, sequence, zxid, _ = LINK.unpack(message)
                if kind == WELCOME and worker == self._config.worker:
                    if sequence != 1:
                        raise LinkError(f"the engine's first message is number {sequence}")
                    return incarnation, zxid
            if self._from_engine.may_sleep():
                poller.poll()
                with contextlib.suppress(BlockingIOError):
                    os.eventfd_read(self._config.waker_fd)
        return None

    def _open(self, engine_incarnation: int, start_zxid: int) -> None:
        """Makes what serves, once the engine has made the arena."""
        config = self._config
        self._arena = Arena.open(map_aligned(config.arena_fd, config.arena_size, is_writable=False))
        self._server = Server(
            self._arena,
            node_id=config.node_id,
            worker=config.worker,
            incarnation=self._incarnation,
            timeout_min_ms=config.timeout_min_ms,
            timeout_max_ms=config.timeout_max_ms,
            connections_max=limits.CONNECTIONS_MAX,
            start_zxid=start_zxid,
            session_seed=int.from_bytes(os.urandom(5), "little"),
            hash_seed=int.from_bytes(os.urandom(8), "little"),
            frame_max=config.request_bytes_max,
            output_max=limits.OUTPUT_BYTES_MAX,
            weight_max=config.untaken_bytes_max,
            connections_per_address_max=config.connections_per_address_max,
            local_sessions=config.has_local_sessions,
            upgrade_sessions=config.upgrades_sessions,
        )
        self._credentials = Credentials(
            config.super_digest,
            config.sasl_users,
            os.urandom,
            config.digest_algorithm,
            config.super_users,
            config.demanded_schemes,
        )
        self._server.set_super_users(config.super_users)
        self._server.set_demanded_schemes(config.demanded_schemes)
        self._server.is_serving = False
        self._server.add_entropy(os.urandom(ENTROPY_BYTES))
        self._link = EngineLink(
            self._server,
            self._to_engine,
            self._from_engine,
            worker=config.worker,
            incarnation=self._incarnation,
            engine_incarnation=engine_incarnation,
            sent_sequence=1,
            heard_sequence=1,
        )
        self._stats.claim(config.stats_slot)
        if config.tally_fd >= 0:
            memory = memoryview(map_shared(config.tally_fd, tally_bytes(config.places), is_writable=True)).cast("Q")
            self._server.tally.share(memory, config.stats_slot)
        if config.balance != "off":
            is_closing = config.balance == "all"
            self._placing = ClientBalancer(self._server, self._arena, self._stats, config.stats_slot, is_closing=is_closing)
        if config.audit_log:
            self._open_audit_log()
        self._open_desk()
        self._loop = io_loop.Loop(
            self._server,
            self._link,
            listen_fds=config.tcp_fds,
            wake_fd=self._wakers.fileno(),
            native_fds=config.native_fds,
            stats=self._stats.counters,
            place=config.stats_slot,
        )
        self._look_at_certificates()

    def _look_at_certificates(self) -> None:
        if self._door is not None:
            if self._door.look():
                self._loop.end_refused(self._door.is_refused)
            self._stats.count(self._config.stats_slot, "tls_certificate_days", self._door.days_left + 1)
            self._stats.count(self._config.stats_slot, "client_files_unused", int(self._door.has_unused))
            self._stats.count(self._config.stats_slot, "tls_failures", self._door.refusals.count)
        elif self._config.tls is not None:
            self._open_door(self._config.tls)

    def _open_door(self, tls: TlsConfig) -> None:
        """Lets in clients inside TLS.  The node has begun with certificates that can be used, but this worker may be newer: the
        others are served meanwhile."""
        try:
            self._door = TlsDoor(tls, tells=self._config.stats_slot == 0)
        except ConfigError as error:
            if str(error) != self._door_fault:
                logger.error("worker %d lets nobody in inside TLS, the certificates cannot be used: %s", self._config.worker, error)
            self._door_fault = str(error)
            self._stats.count(self._config.stats_slot, "tls_certificate_days", 1)  # 0 are left, which alarms look for
            for fd in self._config.tls_fds:
                _send_away(fd)
        else:
            self._loop.open_tls(self._config.tls_fds, self._door)

    def _open_audit_log(self) -> None:
        auditor = Auditor(tells_ends=self._config.stats_slot == 0, digest_algorithm=self._config.digest_algorithm)
        self._link.begin_overhearing()
        self._audit = AuditLog(self._config.audit_log, auditor, self._link.take_overheard)

    def _open_desk(self) -> None:
        """Makes what answers four-letter words."""
        config = self._config
        if config.run_fd >= 0:
            self._asks = Queries(config.run_fd, _name(config.stats_slot))
            self._wakers.register(self._asks, select.EPOLLIN)
        node = NodeStatus(
            self._arena,
            self._stats,
            data_dir=config.data_dir,
            conf=[(str(key), value) for key, value in config.conf],
            voter_count=config.voter_count,
            first_members=config.first_members,
        )
        facts = WorkerStatus(
            self._server,
            node,
            role=lambda: self._status[3] if self._status else 0,
            is_read_only=lambda: self._server.is_read_only,
            is_engine_still=lambda: self._is_engine_still,
        )
        others = [_name(place) for place in range(config.places) if place != config.stats_slot]
        self._desk = Dispatcher(self._server, self._asks, others, config.words, facts.facts, facts.do)

    # --- serving

    def _serve(self) -> None:
        logger.info("worker %d follows its engine from zxid %#x", self._config.worker, self._server.handled_zxid)
        loop, server, preemption = self._loop, self._server, Preemption()
        second_ms = touch_ms = _monotonic_ms() + 1000
        while not self._is_ending:
            now_ms = _monotonic_ms()
            wait_ms = self._desk.wait_ms(now_ms, max(0, min(second_ms, touch_ms) - now_ms))
            flags = loop.run(wait_ms, entropy_min=ENTROPY_BYTES // 2)
            if server.entropy_left < ENTROPY_BYTES // 2:
                server.add_entropy(os.urandom(ENTROPY_BYTES - server.entropy_left))
                loop.hurry()
            if flags & io_loop.STATUS:
                self._take_status()
            if flags & io_loop.CREDENTIALS:
                self._judge()
            if flags & io_loop.WOKEN:
                self._take_wakes()
            if flags & io_loop.WORDS:
                self._desk.take(_monotonic_ms())
                loop.hurry()
            elif self._desk.is_waiting:
                self._desk.expire(_monotonic_ms())
                loop.hurry()
            if _monotonic_ms() >= touch_ms:
                touch_ms = _monotonic_ms() + limits.TOUCH_MS
                self._touch()
                self._check_engine()
                preemption.look(self._arena.applied_index, _monotonic_ms())
                if self._audit is not None:
                    self._audit.write()
                if self._placing is not None and self._placing.look():
                    loop.hurry()
            if _monotonic_ms() >= second_ms:
                second_ms = _monotonic_ms() + 1000
                self._listen()
                self._count_local_sessions()
                self._check_lag()
                if self._server.wants_all_limits:
                    self._take_limits()
                self._tell_refused()
                self._tell_strangers()
                self._tell_ahead()
                self._look_at_certificates()
                self._to_engine.tend()
                loop.second()
        self._end()

    def _take_status(self) -> None:
        status = self._link.engine_status()
        assert status is not None, "a status has come"
        self._status = status
        self._serve_as_told()
        # The only voter serves in a moment, and its clients have no other node to go to: they wait for that, a second at most.
        if self._has_served or self._config.voter_count > 1:
            self._listen()

    def _listen(self) -> None:
        """Not before the engine has said how things are: who came earlier waits in the kernel's queue and is not turned away."""
        if self._status is not None and not self._is_listening:
            self._is_listening = True
            self._loop.listen(True)
            self._loop.hurry()

    def _serve_as_told(self) -> None:
        """Serves whom the engine has said last; nobody while it stands still."""
        told = self._status[4] if self._status and not self._is_engine_still else 0
        self._serve_clients(is_serving=told == SERVING, is_read_only=told == READ_ONLY)

    def _serve_clients(self, *, is_serving: bool, is_read_only: bool) -> None:
        """Serves all clients, or those that only want to read, or none; the sessions of those it no longer serves are let go of."""
        server = self._server
        was_serving, was_read_only = server.is_serving, server.is_read_only
        server.is_serving, server.is_read_only = is_serving, is_read_only
        if (is_serving, is_read_only) == (was_serving, was_read_only):
            return
        what = "serves clients" if is_serving else "serves clients that only read" if is_read_only else "closes its clients"
        logger.info("worker %d %s", self._config.worker, what)
        if was_serving or was_read_only:
            server.close_all()
        if not self._has_served:
            self._has_served = True
            self._take_limits()  # not before: it is told of no change until then
        self._loop.hurry()

    def _judge(self) -> None:
        """Judges the credentials that clients have sent."""
        for slot, op, _, body in self._server.asked():
            # By connection, for slots are used again: an exchange that another one began is not its to end.
            verdict = self._credentials.judge(self._server.life(slot), op, body)
            self._server.admit(slot, verdict.err, verdict.identities, verdict.token)
        self._stats.count(self._config.stats_slot, "auth_failed", self._credentials.failed_count)
        self._loop.hurry()

    def _touch(self) -> None:
        """Tells the engine which sessions have been heard of."""
        self._loop.hear_slow()
        self._touched += self._server.take_touched()
        if self._touched and self._link.tell(TOUCH, len(self._touched) // 8, self._touched):
            self._touched = b""

    def _check_engine(self) -> None:
        """Lets go of all clients while the engine is stopped: what this worker knows gets old, and it cannot tell how old; nor does
        anybody hear that the sessions live.  Checks are counted, not time: a worker that was stopped too has to look again."""
        ticks = self._stats.engine_ticks()
        is_still = ticks == self._ticks != 0
        self._ticks, self._still_checks = ticks, self._still_checks + 1 if is_still else 0
        if self._still_checks == DOUBT_CHECKS:
            self._server.doubt_all(_monotonic_ms())
        is_engine_still = self._still_checks * limits.TOUCH_MS >= self._config.stale_ms_max
        if is_engine_still != self._is_engine_still:
            self._is_engine_still = is_engine_still
            what = f"stands still for {self._config.stale_ms_max} ms" if is_engine_still else "goes on"
            logger.warning("worker %d: the engine %s", self._config.worker, what)
            self._serve_as_told()

    def _count_local_sessions(self) -> None:
        """For mntr.  Where there are none, nobody looks through the connections for them."""
        if self._config.has_local_sessions or self._server.is_read_only:
            self._stats.count(self._config.stats_slot, "local_sessions", local_sessions(self._server))

    def _take_limits(self) -> None:
        """Takes up the limits of requests of all quotas, and logs when there are too many: who set them was told nothing."""
        left_out = self._server.take_all_limits(_limits_there(self._arena))
        if left_out:
            logger.warning(
                "worker %d has no room for all limits of requests, and does not heed %d of them, such as %r: "
                "remove some (fastzk delquota), or have one for a parent in the place of many",
                self._config.worker,
                len(left_out),
                left_out[0].decode(errors="replace"),
            )

    def _tell_refused(self) -> None:
        """Logs that there was no room for connections, once in REFUSED_MS: their clients are told nothing."""
        refused, now_ms = self._stats.worker(self._config.stats_slot)["refused"], _monotonic_ms()
        if refused == self._refused or now_ms < self._refused_ms:
            return
        crowded, exhausted = self._server.take_crowded(), self._loop.exhausted_count
        if exhausted != self._exhausted:
            descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
            why = f"of its {descriptors} file descriptors none is left for clients (ulimit -n, or LimitNOFILE of systemd)"
        elif crowded:
            most = self._config.connections_per_address_max
            shared = "clients behind one NAT gateway or proxy share an address"
            why = f"{crowded} has {most}, and no address may have more (--max-client-cnxns); {shared}"
        else:
            why = "there were too many"
        logger.warning("worker %d has refused %d connections: %s", self._config.worker, refused - self._refused, why)
        self._refused, self._exhausted, self._refused_ms = refused, exhausted, now_ms + REFUSED_MS

    def _tell_strangers(self) -> None:
        """Logs that clients came to the wrong port, once in REFUSED_MS: they are told nothing that they would understand."""
        strangers, now_ms = stranger_count(), _monotonic_ms()
        if strangers != self._strangers and now_ms >= self._strangers_ms:
            logger.warning(
                "a client of ZooKeeper's protocol came to the port of fastzk's own (--native) and was sent away: its port is "
                "that of --zk (%d of them so far)",
                strangers,
            )
            self._strangers, self._strangers_ms = strangers, now_ms + REFUSED_MS

    def _tell_ahead(self) -> None:
        """Logs that a client has seen more than this node, and not just for a moment, once in REFUSED_MS: it is told nothing."""
        zxids, now_ms = self._server.take_ahead(), _monotonic_ms()
        if zxids is not None and self._server.is_serving and now_ms >= self._ahead_ms:
            logger.warning(
                "a client was sent away that has seen zxid %#x, and this node is at %#x: unless the node lags, the client comes "
                "from servers with newer data, and gets in when it is restarted",
                *zxids,
            )
            self._ahead_ms = now_ms + REFUSED_MS

    def _check_lag(self) -> None:
        """Raises LinkError when the engine has given this worker up: nothing comes any more, so no hole would be seen.

        Checks are counted, not time: a worker that was stopped has yet to hear what came meanwhile."""
        handled = self._server.handled_zxid
        is_behind = self._arena.applied_zxid > handled
        self._lag_checks = self._lag_checks + 1 if is_behind and handled == self._checked_zxid else 0
        self._checked_zxid = handled
        if self._lag_checks >= LAG_CHECKS_MAX:
            raise LinkError(f"the engine applied {self._arena.applied_zxid:#x} and has said nothing since {handled:#x}")

    def _end(self) -> None:
        """Lets go of all clients, who find another worker or node."""
        self._loop.listen(False)
        self._server.is_serving = False
        if self._placing is not None:
            self._placing.leave(self._loop)
        self._server.close_all()
        end_ms = _monotonic_ms() + END_MS
        self._loop.hurry()
        self._loop.turn(0)
        while self._loop.connection_count and _monotonic_ms() < end_ms:
            self._loop.turn(10)
        if self._audit is not None:
            self._audit.end(lambda: self._loop.turn(10))
        logger.info("worker %d ends", self._config.worker)

    def _close(self) -> None:
        if self._asks is not None:
            self._asks.close()
        self._wakers.close()
        self._wake.close()
        self._wake_write.close()

    # --- four-letter words

    def _take_wakes(self) -> None:
        """Takes in what signals and other processes have written."""
        with contextlib.suppress(BlockingIOError):
            while self._wake.recv(4096):
                pass
        self._desk.on_message(_monotonic_ms())
        self._loop.hurry()


def _limits_there(arena: Arena) -> Iterator[bytes]:
    """Where the limits of all quotas stand."""
    ahead = [b"/zookeeper/quota"]
    while ahead:
        home = ahead.pop()
        while True:
            with contextlib.suppress(BlockingIOError):  # the engine goes on writing
                err, _, names = answer(arena, OpCode.GET_CHILDREN, home, _SUPER)
                break
        below = [] if err else [home + b"/" + name.encode() for name in decode_fields([STRINGS], names)[0][0]]
        yield from (path for path in below if path.endswith(b"/zookeeper_limits"))
        ahead += [path for path in below if not path.endswith((b"/zookeeper_limits", b"/zookeeper_stats"))]


def _send_away(listen_fd: int) -> None:
    """Closes the connections that no other worker has taken from a listener, so that their clients look for another node."""
    # It ends when none is left, or no descriptor: the next second tries again.
    with contextlib.suppress(OSError), socket.socket(fileno=os.dup(listen_fd)) as listener:
        listener.setblocking(False)
        for _ in range(socket.SOMAXCONN):
            listener.accept()[0].close()


def _name(place: int) -> str:
    """What a worker is called by those who ask it."""
    return f"worker{place + 1}"


def _monotonic_ms() -> int:
    return time.monotonic_ns() // 1_000_000
