"""The supervisor: opens what a node's processes share, starts them, and watches over them.

    supervisor ─┬ engine     ends → the node ends, or, if it asked for it, starts itself anew (node/process/restart.py)
                ├ worker ×N  ends → is started anew, with a number of its own
                └ admin      (with --admin or --metrics) ends → is started anew

Rules: it decides nothing about data, has no threads (it forks), and opens every shared thing before the first fork: the data
directory's lock, listening sockets, the arena.  Children ask the kernel to die with it, so `kill -9` of it kills the node."""

import contextlib
import errno
import logging
import os
import selectors
import signal
import socket
import sys
import time
from collections.abc import Callable
from functools import partial
from itertools import chain
from types import FrameType

from fastzk import limits
from fastzk.config import Address, ConfigError, NodeConfig
from fastzk.node.admin.counter_page import STATS_BYTES
from fastzk.node.admin.zk_config_text import config_lines, first_members_text
from fastzk.node.engine.divergence import Diverged
from fastzk.node.engine.logged_members import NOWHERE, first_members
from fastzk.node.engine.setup import EngineSetup
from fastzk.node.process import child, log
from fastzk.node.process.cores import LOOK_S, Cores
from fastzk.node.process.memory import memory_of
from fastzk.node.process.restart import RESTARTS_MAX, RESTARTS_WITHIN_S, STATUS_FULL, STATUS_RESTART, Restarts, StartAnew
from fastzk.node.process.restrictions import FILTER_ADVICE, say_restriction
from fastzk.node.process.run_directory import RunDirectory
from fastzk.node.security.secret_files import SecretFile
from fastzk.node.worker.address_counts import tally_bytes
from fastzk.raft.ready import HistoriesDiffer
from fastzk.state.members import Members
from fastzk.storage.data_directory import DataDirectory, IdentityError
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogDamaged, LogFailed
from fastzk.storage.log_directory import rooms
from fastzk.storage.permissions import why_denied
from fastzk.storage.recovery import RecoveryRefused
from fastzk.storage.shm import HUGE_PAGE, create_shared, reopen_read_only
from fastzk.storage.vote import VoteDamaged
from fastzk.transport.listen import listen_all
from fastzk.transport.lookup import Resolver, resolve
from fastzk.transport.rings import SharedRings
lazy from fastzk.node.engine.engine import Engine  # by the engine, once it is forked
lazy from fastzk.node.worker.worker import WorkerConfig, run_worker

# A worker that ends sooner than this after its start is started anew only after the back-off.
STEADY_S = 5.0
BACKOFF_S_MIN, BACKOFF_S_MAX = 0.05, 2.0
# How long children get to end by themselves before they are killed.
WORKER_END_S, ENGINE_END_S = 5.0, 10.0
# How far the admin port's process steps back for those that serve clients: it gets a tenth of a core that they want.
ADMIN_NICENESS = 10
# How long an engine may take to give the lead to another node; it gives up by itself before that.
HANDOVER_S = 3.0
# Of an engine.  One that still reads its files has nothing to hand over, and is ended by the signal itself.
ENDED_AS_TOLD = (0, -signal.SIGTERM, STATUS_RESTART)
# They wait while a node starts itself anew: between two programs nobody handles them.
ENDING_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)

# A node that a full disk has ended looks so often for room, and starts anew when there is so much: a file of the log, and more.
FULL_S = 1.0
START_BYTES = 4 << 20

_WHY_IT_ENDS = "the node ends, since what it cannot store it must not promise"

logger = logging.getLogger("fastzk.supervisor")


class _Place:
    """A child that is started anew when it ends: one of the N workers, or the admin port's."""

    def __init__(self, name: str, place: int = -1) -> None:
        self.name = name
        self.place = place  # of a worker
        self.pid = 0
        self.started_s = 0.0
        self.backoff_s = 0.0
        self.due_s = 0.0  # when to start it, while pid is 0


def check_tls_files(config: NodeConfig) -> None:
    """Opens them all, as the node's processes will.  Raises ConfigError for what cannot be used."""
    for tls in filter(None, (config.tls, config.http_tls)):
        from fastzk.node.security.tls_context import CertificateFiles  # with ssl: only who uses TLS waits for it

        CertificateFiles(tls)
    if config.peer_tls:
        from fastzk.node.security.peer_certificates import PeerCertificates

        PeerCertificates(config)


class Supervisor:
    """One node's processes.  Raises ConfigError or IdentityError when it cannot begin."""

    def __init__(self, config: NodeConfig, resolver: Resolver = resolve) -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, ENDING_SIGNALS)
        self._config = config
        self._resolver = resolver
        self._pid = os.getpid()
        members = first_members(config).encode()
        self._directory = DataDirectory.claim(str(config.data_dir), config.node_id, config.voters, members)
        for note in self._directory.notes:
            logger.warning("%s", note)
        self._check_company()
        self._listeners: dict[str, list[socket.socket]] = {}
        try:
            if config.zk:
                self._listen("zk", config.zk, "--zk")
            if config.native:
                self._listen("native", config.native, "--native")
            if config.peers:
                self._listen("ensemble", config.peers[config.node_id], f"--peers: node {config.node_id}:")
            check_tls_files(config)
            if config.tls:
                self._listen("tls", config.tls.address, "--zk-tls")
            if config.admin:
                self._listen("admin", config.admin.address, "--admin")
            if config.metrics:
                self._listen("metrics", config.metrics.address, "--metrics")
        except ConfigError:
            self._close_listeners()
            self._directory.close()
            raise
        self._arena_fd = create_shared("fastzk-arena", limits.ARENA_BYTES + HUGE_PAGE)
        self._arena_fd_read_only = reopen_read_only(self._arena_fd)
        self._stats_fd = create_shared("fastzk-stats", STATS_BYTES)
        self._tally_fd = create_shared("fastzk-tally", tally_bytes(config.workers))
        os.pwrite(self._tally_fd, os.urandom(8), 0)  # what keeps strangers from choosing addresses that count as one
        self._rings = SharedRings.create(config.workers)
        self._run_directory = RunDirectory(config.data_dir, self._directory.uid)
        self._ready_fd, self._engine_ready_fd = os.pipe()
        self._cores = Cores(config, self._directory.uid)
        self._engine_pid = 0
        self._workers = [_Place(f"worker{place + 1}", place) for place in range(config.workers)]
        if config.admin or config.metrics:
            self._workers.append(_Place("admin"))
        self._last_worker_number = 0
        self._is_ending = False
        self._status: int | None = None
        self._restarts = Restarts(os.environ)
        self._restart_s: float | None = None  # when to start anew, once the engine has asked for it
        self._look_s = 0.0  # when to look at the cores
        # Readable after each signal.
        self._wakeup, self._wakeup_write = socket.socketpair()

    def _check_company(self) -> None:
        """A member does not begin alone, nor one that stood alone as a member.  Raises IdentityError."""
        config, known = self._config, Members.decode(self._directory.members).addresses
        others = ", ".join(str(each) for each in sorted({*known, *config.peers} - {config.node_id}))
        if len(known) > 1 and not config.peers:
            advice = "give it --peers with its own address (the others are known), or another --data-dir"
            reason = f"belongs to an ensemble with nodes {others}, and was started alone; {advice}"
        elif list(known.values()) == [NOWHERE] and len(config.peers) > 1:
            advice = "to join them give it an empty --data-dir; to let them join it, --peers with its own address and reconfig"
            reason = f"node {config.node_id} stood alone here, and was started with nodes {others}; {advice}"
        else:
            return
        self._directory.close()
        raise IdentityError(f"{config.data_dir}: {reason}")

    def run(self) -> int:
        """Runs until one of ENDING_SIGNALS or the engine's end.  Gives the exit status.

        Does not return when the engine asked to be started anew: then this process begins again."""
        child.raise_descriptor_limit()
        self._open_audit_log()
        if self._directory.is_new:
            logger.info("%s: is new, and holds no data", self._config.data_dir.absolute())
        logger.info("%s", self._cores)
        with selectors.DefaultSelector() as selector:
            self._wakeup.setblocking(False)
            self._wakeup_write.setblocking(False)
            signal.set_wakeup_fd(self._wakeup_write.fileno(), warn_on_full_buffer=False)
            for number in (signal.SIGCHLD, *ENDING_SIGNALS):
                if number != signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:  # by nohup
                    signal.signal(number, self._on_signal)
            selector.register(self._wakeup, selectors.EVENT_READ)
            selector.register(self._ready_fd, selectors.EVENT_READ)
            self._engine_pid = self._fork("engine", self._run_engine)
            child.share("fastzk.node.worker.worker")  # while the engine imports its own, on another core
            if self._config.tls:
                child.share("fastzk.node.security.tls_door")
            while self._status is None:
                self._start_workers()
                for key, _ in selector.select(self._seconds_to_wait()):
                    if key.fd == self._ready_fd:
                        self._say_serving(selector)
                    else:
                        self._wakeup.recv(4096)
                self._reap()
                if self._is_ending:
                    self._end_children()
                elif self._restart_s is not None and time.monotonic() >= self._restart_s:
                    if self._has_room():
                        self._status = STATUS_RESTART
                    else:
                        self._restart_s = time.monotonic() + FULL_S
                elif time.monotonic() >= self._look_s:
                    self._look_at_cores()
                    self._look_at_secrets()
            signal.set_wakeup_fd(-1)
            self._wakeup.close()
            self._wakeup_write.close()
        self._close_listeners()
        self._run_directory.leave()
        self._directory.close()
        if self._status == STATUS_RESTART:
            signal.pthread_sigmask(signal.SIG_BLOCK, ENDING_SIGNALS)
            if not self._is_ending:
                self._restarts.execute()
            self._status = 0
        if self._config.audit_log:
            from fastzk.node.worker.audit_log import AuditFile, server_line

            AuditFile(self._config.audit_log).try_write([server_line("serverStop", "invoked")])
        return self._status

    def _open_audit_log(self) -> None:
        """Raises ConfigError when there can be none."""
        if self._config.audit_log:
            from fastzk.node.worker.audit_log import AuditFile, server_line  # only who has one waits for it

            try:
                AuditFile(self._config.audit_log).write([server_line("serverStart", "success")])
            except OSError as error:
                raise ConfigError(f"--audit-log {self._config.audit_log}: {error.strerror}") from error

    # --- opening what is shared

    def _listen(self, name: str, address: Address, option: str) -> None:
        self._listeners[name] = listen_all(address, option, self._resolver)

    def _fds(self, name: str) -> list[int]:
        return [listener.fileno() for listener in self._listeners.get(name, [])]

    def _close_listeners(self) -> None:
        for listener in chain(*self._listeners.values()):
            listener.close()

    # --- children

    def _fork(self, name: str, body: Callable[[], None]) -> int:
        pid = child.fork()
        if pid:
            return pid
        status = 1
        try:
            child.die_with_parent(self._pid)
            child.set_name(f"fzk{self._config.node_id}-{name}")
            child.pin(self._cores.of(name))
            body()
            status = 0
        except (LogDamaged, VoteDamaged, RecoveryRefused, Diverged, HistoriesDiffer, IdentityError, ConfigError) as error:
            log.say_end(error)
            status = 2
        except StartAnew as asked:
            logger.warning("the engine is to be started anew: %s", asked)
            status = STATUS_RESTART
        except LogFailed as error:
            why = why_denied(OSError(error.code, "", error.file))
            status = _say_what_failed(f"{error}{why}", 0 if error.is_overdrawn else error.code)
        except BaseException as error:
            status = say_restriction(error) or _say_error(error)
        finally:
            os._exit(status)

    def _run_engine(self) -> None:
        setup = EngineSetup(
            config=self._config,
            arena_fd=self._arena_fd,
            ensemble_fds=self._fds("ensemble"),
            rings=self._rings,
            ready_fd=self._engine_ready_fd,
            uid=self._directory.uid,
            members=self._directory.members,
            stats_fd=self._stats_fd,
            run_fd=self._run_directory.fd,
            spare_cores=self._cores.beside_engine(),
        )
        Engine(setup).run()

    def _run_worker(self, place: int, number: int) -> None:
        os.close(self._arena_fd)
        config = self._config
        run_worker(
            WorkerConfig(
                node_id=config.node_id,
                worker=number,
                tcp_fds=self._fds("zk"),
                native_fds=self._fds("native"),
                ring_fd=self._rings.memory_fd,
                engine_waker_fd=self._rings.engine_fd,
                waker_fd=self._rings.worker_fds[place],
                arena_fd=self._arena_fd_read_only,
                arena_size=limits.ARENA_BYTES,
                stats_fd=self._stats_fd,
                stats_slot=place,
                tick_time_ms=config.tick_time_ms,
                timeout_min_ms=config.session_timeout_ms_min,
                stale_ms_max=config.leaderless_ms_max,
                timeout_max_ms=config.session_timeout_ms_max,
                places=config.workers,
                run_fd=self._run_directory.fd,
                data_dir=str(config.data_dir),
                words=sorted(config.words),
                conf=config_lines(config),
                voter_count=len(config.voters),
                first_members=first_members_text(config),
                tls_fds=self._fds("tls"),
                tls=config.tls,
                connections_per_address_max=config.connections_per_address_max,
                request_bytes_max=config.request_bytes_max,
                untaken_bytes_max=memory_of(config).untaken,
                tally_fd=self._tally_fd,
                has_local_sessions=config.has_local_sessions,
                upgrades_sessions=config.upgrades_sessions,
                balance=config.balance,
                super_digest=config.super_digest,
                sasl_users=config.sasl_users,
                digest_algorithm=config.digest_algorithm,
                super_users=sorted(config.super_users),
                demanded_schemes=sorted(config.demanded_schemes),
                audit_log=config.audit_log,
            )
        )

    def _run_admin(self) -> None:
        with contextlib.suppress(OSError):  # forbidden by a filter: it serves all the same
            os.nice(ADMIN_NICENESS)
        from fastzk.node.http.process import HttpConfig, run_http  # with asyncio and h11

        os.close(self._arena_fd)
        fds = self._fds("admin"), self._fds("metrics")
        run_fd = self._run_directory.fd
        run_http(HttpConfig(self._config, *fds, arena_fd=self._arena_fd_read_only, stats_fd=self._stats_fd, run_fd=run_fd))

    def _start_workers(self) -> None:
        now_s = time.monotonic()
        for slot in self._workers:
            if slot.pid or self._is_ending or self._restart_s is not None or now_s < slot.due_s:
                continue
            slot.started_s = now_s
            if slot.place < 0:
                slot.pid = self._fork(slot.name, self._run_admin)
                continue
            self._last_worker_number += 1
            if self._last_worker_number != slot.place + 1:
                logger.info("%s is called worker %d from here on", slot.name, self._last_worker_number)
            body = partial(self._run_worker, slot.place, self._last_worker_number)
            slot.pid = self._fork(slot.name, body)

    def _reap(self) -> None:
        while True:
            try:
                pid, wait_status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not pid:
                return
            status = os.waitstatus_to_exitcode(wait_status)
            if pid == self._engine_pid:
                self._engine_ended(status)
                return
            for slot in self._workers:
                if slot.pid == pid:
                    self._worker_ended(slot, status)

    def _engine_ended(self, status: int) -> None:
        self._engine_pid = 0
        self._kill_workers(signal.SIGKILL, WORKER_END_S)
        self._close_listeners()  # a new start may be long in coming: who calls meanwhile is to go on to another node at once
        if self._is_ending and status in ENDED_AS_TOLD:
            self._end_as_told(status)
            return
        if status == STATUS_RESTART or (status == STATUS_FULL and self._has_room()):
            self._restart_later()
            return
        if status == STATUS_FULL:
            logger.warning("node %d starts itself anew when there is room", self._config.node_id)
            self._restart_s = time.monotonic() + FULL_S
            return
        self._status = 2 if status in (2, -signal.SIGSYS) else 1
        logger.error("the engine %s; the node ends", _describe(status))

    def _has_room(self) -> bool:
        """Whether a start would find some on the disk.  Raises IdentityError when it would not find this node's data."""
        self._directory.check()
        return all(free >= START_BYTES for free, _ in rooms(RealDisk(), self._directory.path))

    def _restart_later(self) -> None:
        pause_s = self._restarts.ask(time.monotonic())
        if pause_s is None:
            what = "asked to be started anew more than %d times within %.0f s; the node ends"
            logger.error(f"the engine {what}", RESTARTS_MAX, RESTARTS_WITHIN_S)
            self._status = 1
            return
        logger.info("node %d starts itself anew in %.1f s", self._config.node_id, pause_s)
        self._restart_s = time.monotonic() + pause_s

    def _worker_ended(self, slot: _Place, status: int) -> None:
        slot.pid = 0
        if self._is_ending:
            return
        now_s = time.monotonic()
        if now_s - slot.started_s > STEADY_S:
            slot.backoff_s = 0.0
        slot.due_s = now_s + slot.backoff_s
        logger.warning("%s %s; it is started anew in %.2f s", slot.name, _describe(status), slot.backoff_s)
        slot.backoff_s = min(max(BACKOFF_S_MIN, 2 * slot.backoff_s), BACKOFF_S_MAX)

    def _end_children(self) -> None:
        """First another node takes the lead, while clients are still served; then the workers, so that clients are let go of;
        then the engine."""
        self._hand_over()
        self._kill_workers(signal.SIGTERM, WORKER_END_S)
        self._kill_workers(signal.SIGKILL, WORKER_END_S)
        if self._engine_pid:
            os.kill(self._engine_pid, signal.SIGTERM)
            status = self._wait_for(self._engine_pid, ENGINE_END_S)
            if status is None:
                logger.error("the engine does not end after %.0f s and is killed", ENGINE_END_S)
                os.kill(self._engine_pid, signal.SIGKILL)
                self._wait_for(self._engine_pid, ENGINE_END_S)
                status = 1
            self._engine_pid = 0
            if status in ENDED_AS_TOLD:
                self._end_as_told(status)
            else:
                self._status = 2 if status == 2 else 1
        elif self._restart_s is not None:
            self._end_as_told(STATUS_RESTART)

    def _end_as_told(self, engine_status: int) -> None:
        """An engine that has ended in order has said so itself."""
        self._status = 0
        if engine_status:
            logger.info("node %d ends as it was told to, amid a start", self._config.node_id)

    def _hand_over(self) -> None:
        """Returns when the engine leads no more, or when that is not to be waited for."""
        if not self._engine_pid:
            return
        os.kill(self._engine_pid, signal.SIGTERM)
        deadline_s = time.monotonic() + HANDOVER_S
        with selectors.DefaultSelector() as selector:
            selector.register(self._wakeup, selectors.EVENT_READ)
            selector.register(self._ready_fd, selectors.EVENT_READ)
            while (left_s := deadline_s - time.monotonic()) > 0:
                if os.waitid(os.P_PID, self._engine_pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                    return
                for key, _ in selector.select(left_s):
                    if key.fd != self._ready_fd:
                        self._wakeup.recv(4096)
                    elif b"handed over" in os.read(self._ready_fd, 4096):  # it may say first that it serves
                        return
        logger.warning("the engine does not say within %.0f s that it leads no more; the node ends all the same", HANDOVER_S)

    def _kill_workers(self, number: signal.Signals, seconds: float) -> None:
        running = [slot for slot in self._workers if slot.pid]
        for slot in running:
            os.kill(slot.pid, number)
        deadline_s = time.monotonic() + seconds
        for slot in running:
            if self._wait_for(slot.pid, max(0.0, deadline_s - time.monotonic())) is not None:
                slot.pid = 0

    def _wait_for(self, pid: int, seconds: float) -> int | None:
        """The exit code of a child that ends within `seconds`, else None."""
        deadline_s = time.monotonic() + seconds
        with selectors.DefaultSelector() as selector:
            selector.register(self._wakeup, selectors.EVENT_READ)
            while not (ended := os.waitpid(pid, os.WNOHANG))[0]:
                left_s = deadline_s - time.monotonic()
                if left_s <= 0:
                    return None
                if selector.select(left_s):
                    self._wakeup.recv(4096)
        return os.waitstatus_to_exitcode(ended[1])

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        if number != signal.SIGCHLD:
            self._is_ending = True

    def _seconds_to_wait(self) -> float:
        waiting = [slot.due_s for slot in self._workers if not slot.pid] if self._restart_s is None else [self._restart_s]
        return max(0.0, min([self._look_s, *waiting]) - time.monotonic())

    def _look_at_cores(self) -> None:
        # The admin port's process steps back for everybody: that it waits says nothing about others.
        children = {"engine": self._engine_pid, **{slot.name: slot.pid for slot in self._workers if slot.name != "admin"}}
        self._cores.look({name: pid for name, pid in children.items() if pid})
        self._look_s = time.monotonic() + LOOK_S

    def _look_at_secrets(self) -> None:
        """Tells the log of files that have changed, and has them ready for workers that are started anew."""
        for secrets in (self._config.super_digest, self._config.sasl_users):
            if isinstance(secrets, SecretFile):
                secrets.look()

    # --- what people are told

    def _say_serving(self, selector: selectors.BaseSelector) -> None:
        self._cores.has_served = True
        self._look_at_cores()
        line = os.read(self._ready_fd, 4096).decode().strip()
        selector.unregister(self._ready_fd)
        config = self._config
        where = [f"ZooKeeper's protocol on {self._told('zk', config.zk)}"] if config.zk else []
        where += [f"the native protocol on {self._told('native', config.native)}"] if config.native else []
        where += [f"both inside TLS on {self._told('tls', config.tls.address)}"] if config.tls else []
        for name, port in (("admin", config.admin), ("metrics", config.metrics)):
            where += [f"{name} by {'HTTPS' if port.is_secure else 'HTTP'} on {self._told(name, port.address)}"] if port else []
        text = f"fastzk-node {config.node_id}: serving {' and '.join(where)} ({line})"
        if config.log_format == "json":
            logger.info("%s", text)
        else:
            log.put(sys.stdout, f"{text}\n")

    def _told(self, name: str, address: Address) -> str:
        """Where it listens; for a name its addresses, too."""
        hosts = [str(listener.getsockname()[0]) for listener in self._listeners[name]]
        return str(address) if hosts == [address.host] else f"{address} ({' and '.join(hosts)})"


def _say_error(error: BaseException) -> int:
    """Of the one that is being handled; gives the status that its process ends with."""
    if not isinstance(error, OSError) or error.filename is None:
        log.say_fault()
        return 1
    if isinstance(error, PermissionError):
        log.say_end(f"{error.filename}: cannot be read or written by this user{why_denied(error)}")
        return 2
    return _say_what_failed(f"{error.filename}: {error.strerror}", error.errno or 0)


def _say_what_failed(text: str, code: int) -> int:
    """Of what the disk has refused; gives the status that its process ends with."""
    is_full = code in (errno.ENOSPC, errno.EDQUOT)
    log.say_end(f"{text}; {'the node waits for room' if is_full else _WHY_IT_ENDS}")
    return STATUS_FULL if is_full else 1


def _describe(status: int) -> str:
    if status == -signal.SIGSYS:
        return f"was ended by SIGSYS: {FILTER_ADVICE}"
    if status < 0:
        return f"was ended by {signal.Signals(-status).name}"
    return f"ended with status {status}"
