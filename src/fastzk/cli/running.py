"""Runs a command for as long as it has the right to: while this client's session lives, and nobody takes the lock away.

Without a connection nobody tells when the session ends, so the clock does, counted from when the servers were last heard:

    last heard                            TERM_AT                 1     of the session's timeout
        |---- other servers are tried -------|---- time to end ----|  from here on somebody else may have the lock
                                          SIGTERM               SIGKILL

Rule: a command that lost its right never ends well: its exit code is not 0.
Rule: it does not outlive this process, however that ends; nor, unless it ends by itself, does what it has started
(process_guard.py)."""

import os
import queue
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial

import click

from fastzk.cli import process_guard
from fastzk.client.client import Client
from fastzk.defs import ClientState
from fastzk.node.process._prctl import adopt_orphans
from fastzk.node.process.child import die_with_parent

# A client knows after two thirds that a server is silent, and needs some time to find another.
TERM_AT = 5 / 6

Listen = Callable[[Callable[[str], object]], object]


def run(
    client: Client,
    command: Sequence[str],
    listen: Listen,
    variables: dict[str, str],
    item: bytes | None = None,
) -> int:
    """Runs a command until it ends, or its right does; gives its exit code, as a shell tells it.

    listen: has a function called with the reason when the right ends, at once if it has.  item: its input."""
    adopt_orphans()  # of a warden that was killed
    process: subprocess.Popen[bytes] | None = None
    early: list[int] = []  # signals that came before there was a process to tell

    def on_signal(number: int, frame: object) -> None:
        if process is None:
            early.append(number)
        elif number not in process_guard.OF_TERMINALS:  # what a terminal says it has heard itself
            process.send_signal(number)

    # Who ends us means the command; we end when it has.  What was ignored stays so, for the command too.
    numbers = (signal.SIGTERM, signal.SIGHUP, *process_guard.OF_TERMINALS)
    before = {number: signal.signal(number, on_signal) for number in numbers if signal.getsignal(number) is not signal.SIG_IGN}
    try:
        process = _start(command, variables, is_fed=item is not None)
        for number in early:
            process.send_signal(number)
        right = _Right(client, process, command[0])
        try:
            right.begin(listen)  # which may fail for want of a server
            process.communicate(item)
        finally:
            if process.returncode is None or process.returncode < 0:
                process_guard.kill_all()
            right.end()
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
    code = process.returncode if process.returncode >= 0 else 128 - process.returncode
    return code or int(right.is_lost)


def _start(command: Sequence[str], variables: dict[str, str], is_fed: bool) -> subprocess.Popen[bytes]:
    """A warden, which starts the command unless the terminal has said meanwhile that it should not."""
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, process_guard.OF_TERMINALS)  # the new process begins with it
    try:
        return subprocess.Popen(
            [sys.executable, "-P", "-m", process_guard.__name__, *command],
            env=os.environ | variables,
            stdin=subprocess.PIPE if is_fed else None,
            close_fds=False,  # what a shell has opened for it, as with <(...); none of ours is inherited
            preexec_fn=partial(die_with_parent, os.getpid()),
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


class _Right:
    """What a thread of its own watches over, from begin() to end()."""

    def __init__(self, client: Client, process: subprocess.Popen[bytes], name: str) -> None:
        self.is_lost = False
        self._client = client
        self._process = process
        self._name = name
        self._margin_s = client.session_timeout * (1 - TERM_AT)
        # Why the right has ended; empty when the command has.
        self._news: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._watch, name="fastzk-right", daemon=True)

    def begin(self, listen: Listen) -> None:
        self._client.add_listener(self._on_state)
        listen(self._news.put)
        self._thread.start()

    def end(self) -> None:
        """The command has ended."""
        self._client.remove_listener(self._on_state)
        self._news.put("")
        if self._thread.ident is not None:
            self._thread.join()

    def _on_state(self, state: ClientState) -> None:
        if state is ClientState.LOST:
            self._news.put("the session has ended")

    def _watch(self) -> None:
        reason = self._next_news()
        if not reason:
            return
        self.is_lost = True
        click.echo(f"fastzk: {reason}, and with it the right to run {self._name}: it is told to end", err=True)
        self._process.terminate()
        try:
            while self._news.get(timeout=self._margin_s):
                pass
        except queue.Empty:
            click.echo(f"fastzk: {self._name} did not end in time: it is killed", err=True)
            self._process.send_signal(process_guard.KILL_ALL)

    def _next_news(self) -> str:
        while (left_s := self._client.session_kept_until - self._margin_s - time.monotonic()) > 0:
            try:
                return self._news.get(timeout=left_s)
            except queue.Empty:
                continue  # servers were heard meanwhile, or not
        return "no server was heard for so long that the session may end now"
