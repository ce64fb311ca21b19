"""Every node a host of its own: network namespaces joined by a router that can lose what it likes, either way alone.

    with Network(3) as network:                      inside a network namespace of the harness's own (enter_own_network)
        network.prefix(1)                            what to put before a node's command
        network.cut([(1, 2), (1, 3)]); network.heal()

        node 1  10.77.1.2 ---- 10.77.1.1  the harness's namespace  10.77.2.1 ---- 10.77.2.2  node 2
                                             forwards, or drops

Rules: it needs root, and leaves the machine as it was: all of it is in namespaces that end with their processes.  No packet leaves
them.  Clients are in the harness's namespace: they reach every node, whatever is cut.

How it works: a cut is a policy rule of the router that sends packets of one pair into a blackhole, so that nothing is refused and
nobody is told: what was sent is lost.  A rule counts for packets of connections that stand, too."""

import ctypes
import os
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

_CLONE_NEWNET = 0x40000000
_SUBNET = "10.77"
Pair = tuple[int, int]


class NoNamespaces(Exception):  # noqa: N818
    """This machine, or this user, cannot have network namespaces; says why."""


def enter_own_network() -> None:
    """Moves this process into a network namespace of its own, with a loopback.  Once, before any thread is started.

    Raises NoNamespaces."""
    if os.geteuid() != 0:
        raise NoNamespaces("partitions need network namespaces, and those need root")
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(_CLONE_NEWNET) != 0:
        raise NoNamespaces(f"no network namespace: {os.strerror(ctypes.get_errno())}")
    try:
        ip("link", "set", "lo", "up")
    except FileNotFoundError as missing:
        raise NoNamespaces("partitions need ip: install iproute2") from missing


class Network:
    """So many nodes, numbered from 1, each in a namespace of its own."""

    def __init__(self, size: int) -> None:
        self.size = size
        self._holders: list[subprocess.Popen[bytes]] = []
        self._cuts: list[Pair] = []
        # Rules besides, as words behind `ip rule add`; and the hosts that have another's address.
        self._rules: list[list[str]] = []
        self._doubles: dict[int, subprocess.Popen[bytes]] = {}

    def address(self, number: int) -> str:
        """A node's address."""
        return f"{_SUBNET}.{number}.2"

    def prefix(self, number: int) -> list[str]:
        """Runs a command in a node's namespace."""
        return _inside(self._holders[number - 1])

    def __enter__(self) -> Self:
        try:
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
            for number in range(1, self.size + 1):
                self._add(number)
        except (OSError, subprocess.CalledProcessError) as error:
            self.__exit__(None, None, None)
            raise NoNamespaces(f"no network of namespaces: {getattr(error, 'stderr', b'').decode() or error}") from error
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        for holder in (*self._holders, *self._doubles.values()):
            _release(holder)
        self._holders.clear()
        self._doubles.clear()

    def _add(self, number: int) -> None:
        holder = _hold()
        self._holders.append(holder)
        self._join(number, f"node{number}", holder)

    def _join(self, number: int, device: str, holder: subprocess.Popen[bytes], *flags: str) -> None:
        """Lays the cable between a namespace and the router."""
        gate = f"{_SUBNET}.{number}.1"
        ip("link", "add", device, "type", "veth", "peer", "name", "eth0", "netns", str(holder.pid))
        ip("addr", "add", f"{gate}/30", "dev", device, *flags)
        ip("link", "set", device, "up")
        inside = _inside(holder)
        ip("addr", "add", f"{self.address(number)}/30", "dev", "eth0", prefix=inside)
        for each in ("lo", "eth0"):
            ip("link", "set", each, "up", prefix=inside)
        ip("route", "add", "default", "via", gate, prefix=inside)

    # ---- faults

    def cut(self, pairs: Iterable[Pair]) -> None:
        """From now on nothing that the first of a pair sends reaches the second."""
        for pair in pairs:
            if pair not in self._cuts:
                self._cuts.append(pair)
                self._rule("add", pair)

    def shut(self, number: int, port: int) -> None:
        """Nobody reaches this port of a node any more; its own calls work, and are answered."""
        self._add_rule("pref", "90", "to", self.address(number), "ipproto", "tcp", "dport", str(port), "blackhole")

    def double(self, number: int, callers: Iterable[int]) -> list[str]:
        """A second host gets a node's address: these nodes reach it in the first one's place.  Gives its prefix."""
        holder = self._doubles[number] = _hold()
        device, table = f"double{number}", str(100 + number)
        self._join(number, device, holder, "noprefixroute")
        ip("route", "add", self.address(number), "dev", device, "table", table)
        for caller in callers:
            self._add_rule("pref", "80", "from", self.address(caller), "to", self.address(number), "lookup", table)
        return _inside(holder)

    def heal(self) -> None:
        """Everything reaches everybody again, and every address is one node's."""
        while self._cuts:
            self._rule("del", self._cuts.pop())
        while self._rules:
            ip("rule", "del", *self._rules.pop())
        for number, holder in self._doubles.items():
            ip("link", "del", f"double{number}")
            _release(holder)
        self._doubles.clear()

    def _add_rule(self, *words: str) -> None:
        if list(words) not in self._rules:
            ip("rule", "add", *words)
            self._rules.append(list(words))

    def _rule(self, verb: str, pair: Pair) -> None:
        sender, receiver = map(self.address, pair)
        ip("rule", verb, "pref", "100", "from", sender, "to", receiver, "blackhole")


def _hold() -> subprocess.Popen[bytes]:
    """A new namespace: cat holds it, and ends when this process does, which has the other end of its pipe."""
    command = ["unshare", "--net", "cat"]
    holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
    assert holder.stdin is not None
    assert holder.stdout is not None
    holder.stdin.write(b"ready\n")
    holder.stdin.flush()
    holder.stdout.readline()
    return holder


def _release(holder: subprocess.Popen[bytes]) -> None:
    """Its namespace ends once nobody else is in it."""
    with holder:  # closes its pipes
        holder.kill()


def _inside(holder: subprocess.Popen[bytes]) -> list[str]:
    """Runs a command in a holder's namespace."""
    return ["nsenter", f"--net=/proc/{holder.pid}/ns/net", "--"]


def ip(*words: str, prefix: Sequence[str] = ()) -> None:
    subprocess.run([*prefix, "ip", *words], check=True, capture_output=True)
