"""The process between `fastzk lock` and its command, which ends the command together with all that it has started.

    fastzk lock ---- warden ---- command ---- what it runs, and what that runs, in the background, too

    SIGTERM, SIGHUP   all below are told the same, and the warden stays until they have ended
    KILL_ALL          all below are killed; also when `fastzk lock` is gone, however that came

    Ctrl-C            the terminal tells the command; if that ends of it, what it had in the background is told to end

Else it ends when the command does, with its exit code as a shell tells it, and leaves alone what that has left in the background.

Rule: orphans become the warden's children, so that nothing escapes it by the end of what had started it.
Rule: signals are blocked, and asked for: a handler does not run for one that comes just as a wait begins.
Rule: a signal that was ignored when all this began (nohup) stays so."""

import contextlib
import os
import signal
import sys
from collections.abc import Iterable
from typing import NoReturn

from fastzk.node.process._prctl import adopt_orphans, set_death_signal
from fastzk.node.process.child import die_with_parent, set_name

KILL_ALL = signal.SIGUSR2
ORDERS = (signal.SIGTERM, signal.SIGHUP, KILL_ALL)
OF_TERMINALS = (signal.SIGINT, signal.SIGQUIT)  # which tells the command, too
BLOCKED = (*ORDERS, *OF_TERMINALS, signal.SIGCHLD)
IGNORED_BY_PYTHON = (signal.SIGPIPE, signal.SIGXFSZ)
NOT_FOUND, NOT_STARTED = 127, 126  # as shells have it


class ProcessGuard:
    """A command, and what comes of it."""

    def __init__(self) -> None:
        self._is_ending = False
        self._ignored = [number for number in (*ORDERS, *OF_TERMINALS) if signal.getsignal(number) is signal.SIG_IGN]
        self._orders = {KILL_ALL, *(number for number in ORDERS if number not in self._ignored)}

    def run(self, command: list[str]) -> int:
        """Runs it, and gives its exit code.  A Ctrl-C that comes before it is there keeps it from beginning."""
        signal.pthread_sigmask(signal.SIG_BLOCK, BLOCKED)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # none comes where it is ignored
        adopt_orphans()
        set_death_signal(KILL_ALL)
        own, (waiting_fd, holding_fd) = os.getpid(), os.pipe()
        pid = os.fork()
        if pid == 0:
            os.close(holding_fd)
            os.read(waiting_fd, 1)
            _become(command, own, self._ignored)
        if early := self._interrupt():  # behind the fork: from there on the terminal tells both
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
            return 128 + early
        os.close(holding_fd)
        return self._wait(pid)

    def _wait(self, pid: int) -> int:
        code = 0
        while True:
            try:
                ended, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return code
            if not ended or self._orders & signal.sigpending():
                number = signal.sigwait({*self._orders, signal.SIGCHLD})
                if number != signal.SIGCHLD:
                    self._on_order(number)
            if ended == pid:
                code = os.waitstatus_to_exitcode(status)
                code = code if code >= 0 else 128 - code
                if self._interrupt() and code > 128 and not self._is_ending:
                    self._on_order(signal.SIGTERM)
                if not self._is_ending:
                    return code

    def _interrupt(self) -> int:
        """What the terminal has said so far, or 0."""
        return min(signal.sigpending().intersection(OF_TERMINALS).difference(self._ignored), default=0)

    def _on_order(self, number: int) -> None:
        self._is_ending = True
        if number == KILL_ALL:
            kill_all()
        else:
            # Once: what they start now is for their own end.  Parents first: who waits for a child that has ended, ends well.
            found = descendants(os.getpid())
            _tell(found, number)
            _tell(found, signal.SIGCONT)  # who is stopped cannot end


def kill_all() -> None:
    """Kills all that descends from this process, and what that starts meanwhile."""
    told: set[int] = set()
    while fresh := set(descendants(os.getpid())) - told:
        _tell(fresh, signal.SIGKILL)
        told |= fresh


def descendants(root: int) -> list[int]:
    """The processes that come from this one and have not ended, each before its own."""
    children: dict[int, list[int]] = {}
    for name in os.listdir("/proc"):
        if name.isdigit():
            with contextlib.suppress(OSError), open(f"/proc/{name}/stat", "rb") as file:
                # Number, name in parentheses, which may hold anything, its first thread's state, parent...
                state, parent, *_, threads = file.read().rpartition(b")")[2].split()[:18]
                if state not in (b"Z", b"X") or int(threads) > 1:
                    children.setdefault(int(parent), []).append(int(name))
    found: list[int] = []
    waiting = [root]
    while waiting:
        more = children.get(waiting.pop(), [])
        found += more
        waiting += more
    return found


def _tell(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass
        except PermissionError:
            print(f"fastzk: process {pid} belongs to another user and cannot be ended", file=sys.stderr, flush=True)


def _become(command: list[str], parent: int, ignored: list[signal.Signals]) -> NoReturn:
    """In the new process."""
    for number in (*ORDERS, *OF_TERMINALS, *IGNORED_BY_PYTHON):
        signal.signal(number, signal.SIG_IGN if number in ignored else signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, BLOCKED)
    die_with_parent(parent)
    try:
        os.execvp(command[0], command)
    except OSError as error:
        hint = "; a line of a shell is `sh -c LINE`" if " " in command[0] else ""
        os.write(2, f"fastzk: {command[0]}: {error.strerror}{hint}\n".encode(errors="surrogateescape"))
        os._exit(NOT_FOUND if isinstance(error, FileNotFoundError) else NOT_STARTED)


if __name__ == "__main__":
    set_name("fastzk-warden")
    sys.exit(ProcessGuard().run(sys.argv[1:]))
