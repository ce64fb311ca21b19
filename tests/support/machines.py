"""Machines as the manual has them, played on this one: each with a network, a name, files and a service of its own, so that the
commands of a page are typed there as they are written.

    with Machines(5, directory) as machines:         inside a network of its own: own_network()
        machines.do(0, "fastzk cert ca")              machine 0 is `admin`, the others `zk1`, `zk2`...

Rules: it needs root.  What a machine writes is below `directory`, and goes with it; the machine below is read, and stays as it is.
What is not there is played by a few lines: systemctl by a Node that follows the unit's file, ssh and scp by the way into another
machine.

How it works: the root of each is an overlay above this machine's, in a mount namespace."""

import contextlib
import ctypes
import os
import pty
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

from fastzk.testing.ensemble import Node
from support.chaos.namespaces import Network, NoNamespaces, enter_own_network
from support.sandbox import confined, has_sandbox

COMMAND_S_MAX = 90
HOME = "/srv/admin"  # where nothing is of who runs the tests
UNIT = "etc/systemd/system/fastzk.service"
_CLONE_NEWNET = 0x40000000
_ETH_P_ALL = 3
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Then it has its root, as long as the harness holds the other end of its pipe.
_ROOT = """
mount -t overlay overlay -o lowerdir=/,upperdir=$1/upper,workdir=$1/work $1/root && hostname $2 && cd $1/root || exit
for each in proc dev sys; do mount --rbind /$each $each || exit; done
mkdir -p backup && mount --bind $1/../backup backup || exit
exec chroot . cat
"""
_SSH = """#!/bin/sh
host=$1; shift
exec nsenter --target $(cat /etc/machines/$host) --net --mount --uts --root -- env -C $HOME sh -c "$*"
"""
_SCP = """#!/bin/sh
for last; do :; done
host=${last%%:*}; path=${last#*:}
case $path in /*) ;; *) path=$HOME/$path;; esac
files=; for each; do [ "$each" = "$last" ] || files="$files $each"; done
exec cp -r $files /proc/$(cat /etc/machines/$host)/root$path
"""


@contextlib.contextmanager
def own_network() -> Iterator[None]:
    """What this thread starts meanwhile, threads too, is in a network that leads nowhere.  Raises NoNamespaces."""
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        enter_own_network()
        try:
            yield
        finally:
            back = ctypes.CDLL(None, use_errno=True).setns(before, _CLONE_NEWNET)
            assert back == 0, os.strerror(ctypes.get_errno())
    finally:
        os.close(before)


class Machines:
    """`admin`, and so many hosts."""

    def __init__(self, hosts: int, directory: Path) -> None:
        self._home = Path(tempfile.mkdtemp(prefix="machines-", dir=directory)).resolve()
        (self._home / "backup").mkdir()  # a share that all of them mount
        self._network = Network(hosts + 1)
        self._holders: list[subprocess.Popen[bytes]] = []
        self.names = ["admin", *(f"zk{number}" for number in range(1, hosts + 1))]
        self.services = [self._service(number) for number in range(hosts + 1)]

    def __enter__(self) -> Self:
        self._network.__enter__()
        try:
            for number in range(len(self.names)):
                self._begin(number)
            known = "".join(f"{self.address(number)} {name}\n" for number, name in enumerate(self.names))
            for number in range(len(self.names)):
                self._furnish(number, known)
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        for service in self.services:
            if service.process is not None:
                service.kill9()
        if error is not None:
            error.add_note("\n".join(service.log_tail() for service in self.services[1:]))
        for holder in self._holders:
            with holder:  # closes its pipes
                holder.kill()
        self._network.__exit__(None, None, None)
        shutil.rmtree(self._home)

    def address(self, number: int) -> str:
        """Where all others reach it."""
        return self._network.address(number + 1)

    def file(self, number: int, path: str) -> Path:
        """A file of a machine, seen from outside."""
        return Path(f"/proc/{self._holders[number].pid}/root", path.lstrip("/"))

    def do(self, number: int, command: str) -> str:
        """Types a command as root; a question is answered with yes.  Gives what it said.  Raises AssertionError when it fails."""
        if (
            asked := re.fullmatch(r"(?:(.*) && )?systemctl (start|stop|restart|enable --now|disable --now) fastzk", command)
        ) is not None:
            before, verb = asked.groups()
            said = self.do(number, before) if before else ""
            self._systemctl(number, verb)
            return said
        person, terminal = pty.openpty()
        os.write(person, b"yes\n")
        try:
            done = subprocess.run(
                [*self._inside(number), "sh", "-c", command],
                stdin=terminal,
                capture_output=True,
                text=True,
                timeout=COMMAND_S_MAX,
            )
        finally:
            os.close(terminal)
            os.close(person)
        assert done.returncode == 0, f"{self.names[number]}$ {command}: {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def _inside(self, number: int) -> list[str]:
        """Runs a command in a machine."""
        entered = ["nsenter", f"--target={self._holders[number].pid}", "--net", "--mount", "--uts", "--root"]
        return [*entered, "env", "-i", "-C", HOME, f"PATH={_PATH}", f"HOME={HOME}", "LANG=C.UTF-8"]

    def _begin(self, number: int) -> None:
        home = self._home / self.names[number]
        for each in ("upper", "work", "root"):
            (home / each).mkdir(parents=True)
        command = ["unshare", "--mount", "--uts", "sh", "-c", _ROOT, "sh", str(home), self.names[number]]
        holder = subprocess.Popen(
            [*self._network.prefix(number + 1), *command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        )
        self._holders.append(holder)
        assert holder.stdin is not None
        assert holder.stdout is not None
        assert holder.stderr is not None
        holder.stdin.write(b"ready\n")
        holder.stdin.flush()
        if not holder.stdout.readline():
            raise NoNamespaces(f"no machine of its own: {holder.stderr.read().decode().strip()}")

    def _furnish(self, number: int, known: str) -> None:
        """Gives it what a machine has: the others' names, the way to them, an interpreter that every user may start."""
        self.file(number, "etc/hosts").write_text(f"127.0.0.1 localhost\n{known}")
        self.file(number, "etc/machines").mkdir()
        self.file(number, HOME).mkdir(parents=True)
        for name, holder in zip(self.names, self._holders, strict=True):
            self.file(number, f"etc/machines/{name}").write_text(str(holder.pid))
        for name, text in (("ssh", _SSH), ("scp", _SCP)):
            program = self.file(number, f"usr/local/bin/{name}")
            program.write_text(text)
            program.chmod(0o755)
        for program in (Path(sys.executable), Path(sys.base_prefix), Path(sys.executable).resolve()):  # each may be a link
            for parent in program.parents:
                inside = self.file(number, str(parent))
                inside.chmod(inside.stat().st_mode | 0o055)

    # ---- systemd, as far as the unit asks for it

    def _service(self, number: int) -> Node:
        nowhere = ("", 0)
        return Node(number, nowhere, nowhere, "", self._home / f"service-{number}", [])

    def _systemctl(self, number: int, verb: str) -> None:
        service = self.services[number]
        is_to_end = verb in ("stop", "disable --now")
        if (is_to_end or verb == "restart") and service.is_running:
            assert service.stop() == 0, service.log_tail()
        if not is_to_end and not service.is_running:
            service.command = [*self._inside(number), "sh", "-ec", self._started(number)]
            service.start()

    def _started(self, number: int) -> str:
        """What systemd does with the unit, as a script."""
        lines = self.file(number, UNIT).read_text().splitlines()
        unit = dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
        user, state = unit["User"], f"/var/lib/{unit['StateDirectory']}"
        filters = shlex.join(confined(*lines)) if has_sandbox() else ""
        return f"""
            [ -d {state} ] && [ $(stat -c %U {state}) = {user} ] || {{ mkdir -p {state}; chown -R {user}: {state}; }}
            chmod {unit["StateDirectoryMode"]} {state}; umask {unit["UMask"]}; cd /
            set -a; . {unit["EnvironmentFile"]}; set +a
            exec {filters} setpriv --reuid {user} --regid {user} --clear-groups --bounding-set=-all --no-new-privs \\
                {unit["ExecStart"]} {" ".join(self.options)}"""

    # All hosts share the cores of one machine.
    options: Sequence[str] = ("--cpus", "any", "--workers", "1")


class Wire:
    """Keeps all that machines say to each other while its `with` lasts."""

    def __init__(self) -> None:
        self.seen = bytearray()
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETH_P_ALL))
        self._socket.settimeout(0.1)
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._keep, name="wire")

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self._is_over.set()
        self._thread.join()
        self._socket.close()

    def _keep(self) -> None:
        while not self._is_over.is_set():
            with contextlib.suppress(TimeoutError):
                self.seen += self._socket.recv(1 << 17)
