"""`make run`: an ensemble of three nodes on loopback, in the foreground, on ZooKeeper's usual ports.

Ctrl-C ends the nodes; their data stays in data/ and is there again the next time.  A node that is killed is started again.
`tools/run.py DIRECTORY PORT` runs one elsewhere, beside it.

Rule: no node outlives this process, however it ends."""

import contextlib
import fcntl
import os
import signal
import socket
import sys
import time
from pathlib import Path
from typing import IO

from fastzk.testing.ensemble import LOOPBACK, SERVE_S_MAX, Address, Node, wait_for

SIZE = 3
ZK_PORT, TO_NATIVE, TO_PEER = 2181, 100, 700
# All clients of loopback have one address, so their number says nothing.
OPTIONS = ["--cpus", "any", "--max-client-cnxns", "0"]
# What a node's process does first: it asks the kernel to die with this one.
LEASH = """import os, sys
from fastzk.node.process.child import die_with_parent
die_with_parent(int(sys.argv[1]))
os.execv(sys.argv[2], sys.argv[2:])"""
BRIEF_S = 1.0  # a node that serves no longer than this, so often in a row, is not started again
BRIEF_MAX = 3


def main(home: Path, port: int) -> int:
    """Starts the nodes and stays until Ctrl-C, SIGTERM, SIGHUP, or until one of them cannot be started again."""
    places = [[(LOOPBACK, port + apart + n) for n in range(SIZE)] for apart in (0, TO_NATIVE, TO_PEER)]
    home.mkdir(parents=True, exist_ok=True)
    with (home / "pid").open("a+") as claim:
        why = claim_fault(claim, home) or ports_fault([address for kind in places for address in kind])
        if why:
            print(f"make run: {why}", file=sys.stderr)
            return 1
        peers = ",".join(f"{n}={host}:{port}" for n, (host, port) in enumerate(places[2], 1))
        nodes = [Node(n + 1, places[0][n], places[1][n], peers, home / str(n + 1), OPTIONS) for n in range(SIZE)]
        for node in nodes:
            node.prefix = [sys.executable, "-c", LEASH, str(os.getpid())]
        return run(nodes)


def run(nodes: list[Node]) -> int:
    """From the first start to the end of all."""

    def has_ended() -> bool:
        return not all(node.is_running for node in nodes)

    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # nohup
            signal.signal(number, signal.default_int_handler)
    try:
        for node in nodes:
            node.start()
        wait_for(lambda: has_ended() or all(node.mode() for node in nodes), SERVE_S_MAX, "the nodes to serve")
        if not has_ended():
            tell(nodes)
            keep_alive(nodes)
        print("\n".join(node.log_tail() for node in nodes if not node.is_running), file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)  # make says it once more
        with contextlib.suppress(OSError):  # the terminal may be gone
            print("\nending the nodes", flush=True)
        return 0
    finally:
        for node in nodes:
            if node.is_running:
                node.stop()


def claim_fault(claim: IO[str], home: Path) -> str:
    """Claims the directory for this process, for as long as the file is open; else says who has it."""
    try:
        fcntl.flock(claim, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        claim.seek(0)
        return f"process {claim.read().strip()} runs an ensemble in {home}/ already"
    claim.truncate(0)
    claim.write(str(os.getpid()))
    claim.flush()
    return ""


def ports_fault(addresses: list[Address]) -> str:
    """Says which address somebody else listens on."""
    for host, port in addresses:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((host, port))
            except OSError as error:
                return f"{host}:{port}: {(error.strerror or str(error)).lower()}; `ss -ltnp` shows by whom"
    return ""


def why_ended(node: Node) -> str:
    """Who was killed could not write down why."""
    status = node.process.returncode if node.process is not None else 0
    return f"was killed by signal {-status}" if status < 0 else f"has ended, its log says why: {node.log_path}"


def keep_alive(nodes: list[Node]) -> None:
    """Starts again what somebody has killed, to see what happens; returns when that fails, or is in vain."""
    since, brief = dict.fromkeys(nodes, time.monotonic()), dict.fromkeys(nodes, 0)
    while True:
        wait_for(lambda: not all(node.is_running for node in nodes), float("inf"), "the end of a node")
        for node in nodes:
            if node.is_running:
                continue
            brief[node] = brief[node] + 1 if time.monotonic() - since[node] < BRIEF_S else 0
            if brief[node] == BRIEF_MAX:
                print(f"node {node.number} ends again and again", flush=True)
                return
            print(f"node {node.number} {why_ended(node)}", flush=True)
            print("the others go on, and it is started again", flush=True)
            node.start()
            wait_for(lambda node=node: node.mode() or not node.is_running, SERVE_S_MAX, f"node {node.number} to serve")
            if not node.is_running:
                return
            since[node] = time.monotonic()
            print(f"node {node.number} serves again", flush=True)


def tell(nodes: list[Node]) -> None:
    """How to connect."""
    zk, native = ",".join(node.zk_host for node in nodes), ",".join(node.native_host for node in nodes)
    print(f"three nodes serve; their logs and data are in {nodes[0].home.parent}/")
    for node in nodes:
        print(f"  node {node.number}: {node.mode():8}  ZooKeeper {node.zk_host}  native {node.native_host}")
    print("connect with any ZooKeeper client:")
    print(f'  kazoo:  KazooClient("{zk}")')
    print(f"  C:      cli_mt {nodes[0].zk_host}")
    print(f"or with fastzk's own:  .venv/bin/fastzk -s {native}")
    print(f'  from fastzk import Client; client = Client("{native}"); client.start()')
    print("Ctrl-C ends them", flush=True)


if __name__ == "__main__":
    place, first_port = sys.argv[1:] or ("data/run", ZK_PORT)
    sys.exit(main(Path(place), int(first_port)))
