"""`python -m fastzk.bench.quorum_echo DIRECTORY`: three echo servers of ZooKeeper's protocol that log each write on three disks.

They print their addresses, `host:port host:port host:port`, the leader's first, and answer until they are killed.  A write is
answered when two of three files in the directory have it: what a machine allows a write at most (_quorum_echo.pyx).

    with logging(directory) as addresses: ...       the same from Python, gone when the `with` ends

Rule: all sockets and memory are made before the first fork; each process ends with its parent.
Rule: they preempt nobody, as nodes do not under many writes (node/process/preemption.py): a floor has what those gain by it."""

import argparse
import contextlib
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from fastzk.bench._quorum_echo import Member, QuorumEcho
from fastzk.bench.echo import BACKLOG, Address
from fastzk.node.process._prctl import set_death_signal
from fastzk.transport.rings import SharedRings, map_rings

MEMBERS = 3
LOG_BYTES = 64 << 20  # of each file; from its end the log goes on at the beginning


@contextlib.contextmanager
def logging(directory: Path) -> Iterator[list[Address]]:
    """All in processes of their own.  Raises RuntimeError when they do not start."""
    command = [sys.executable, "-m", "fastzk.bench.quorum_echo", str(directory)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as servers:
        try:
            assert servers.stdout is not None, "it is a pipe"
            places = [place.rpartition(":") for place in servers.stdout.readline().split()]
            if len(places) != MEMBERS:
                raise RuntimeError(f"the servers ended with status {servers.wait()}: {' '.join(command)}")
            yield [(host, int(port)) for host, _, port in places]
        finally:
            servers.kill()


def connected() -> tuple[socket.socket, socket.socket]:
    """Both ends of a connection of TCP."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        one = socket.create_connection(listener.getsockname())
        two, _ = listener.accept()
    for end in (one, two):
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return one, two


def log_file(directory: Path) -> int:
    """A file without a name that was written once, so that a sync has nothing but the bytes to see to.  Raises OSError."""
    with tempfile.TemporaryFile(dir=directory) as file:
        for _ in range(LOG_BYTES >> 20):
            file.write(bytes(1 << 20))
        file.flush()
        os.fsync(file.fileno())
        return os.dup(file.fileno())


def start(serve: Callable[[], object]) -> None:
    """Has a process of its own do it, which ends with this one."""
    parent = os.getpid()
    if os.fork():
        return
    try:
        set_death_signal(signal.SIGKILL)
        if os.getppid() == parent:
            serve()
    finally:
        os._exit(1)


def serve_all(directory: Path) -> None:
    """Starts all and waits until one has ended.  Raises OSError when the directory takes no files."""
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    listeners = [socket.create_server(("127.0.0.1", 0), backlog=BACKLOG) for _ in range(MEMBERS)]
    files = [log_file(directory) for _ in range(MEMBERS)]
    rings = [SharedRings.create(1) for _ in range(MEMBERS)]
    links = [[-1] * MEMBERS for _ in range(MEMBERS)]
    acks = [[-1] * MEMBERS for _ in range(MEMBERS)]
    for follower in range(1, MEMBERS):
        for table in (links, acks):
            one, two = connected()
            table[0][follower], table[follower][0] = one.detach(), two.detach()

    def work(me: int) -> None:
        listeners[me].setblocking(False)
        up, down = map_rings(rings[me].memory_fd, rings[me].engine_fd, rings[me].worker_fds[0], 0)
        QuorumEcho(listeners[me].fileno(), up, down, rings[me].worker_fds[0]).serve()

    def log(me: int) -> None:
        up, down = map_rings(rings[me].memory_fd, rings[me].engine_fd, rings[me].worker_fds[0], 0)
        member = Member(me, up, down, links[me], acks[me], files[me], LOG_BYTES, rings[me].engine_fd)
        threading.Thread(target=member.write_log, daemon=True).start()
        member.serve()

    for me in range(MEMBERS):
        start(lambda me=me: work(me))  # type: ignore[misc]
        start(lambda me=me: log(me))  # type: ignore[misc]
    print(*["{}:{}".format(*listener.getsockname()) for listener in listeners], flush=True)
    os.wait()


def main() -> int:
    """The command line; exit status 1: a process has ended."""
    parser = argparse.ArgumentParser(prog="python -m fastzk.bench.quorum_echo", description="three echo servers that log writes")
    parser.add_argument("directory", type=Path, help="where the logs are written; nothing is left there")
    serve_all(parser.parse_args().directory)
    print("a server has ended", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
