"""Stops an engine at a moment from which its workers still answer reads.

A worker holds a read back while the tree is ahead of what the engine has told it, since an event may be due first.  So a stop in
the middle of a turn may stop reads too, and an engine writes by itself now and then: soon after a start, or when a session ends."""

import os
import signal
from pathlib import Path

from fastzk.testing.ensemble import wait_for

WAIT_S = 10.0


def stop_between_turns(engine: int) -> None:
    """SIGSTOP, as often as it takes to meet the engine where it waits for its descriptors."""

    def try_once() -> bool:
        os.kill(engine, signal.SIGSTOP)
        if _is_in_epoll(engine, wait_for(lambda: _stopped_at(engine), WAIT_S, "the engine to stop")):
            return True
        os.kill(engine, signal.SIGCONT)
        return False

    wait_for(try_once, WAIT_S, "the engine to be between two turns")


def _stopped_at(pid: int) -> list[str]:
    """The number of its system call, -1 for none, and the arguments (proc_pid_syscall(5)); nothing while it is not stopped."""
    state = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    call = Path(f"/proc/{pid}/syscall").read_text().split() if state == "T" else []
    return [] if call == ["running"] else call


def _is_in_epoll(pid: int, call: list[str]) -> bool:
    """By the call's first argument: its number is another on each kind of processor."""
    descriptor = Path(f"/proc/{pid}/fd/{int(call[1], 16)}")
    return call[0] != "-1" and descriptor.is_symlink() and str(descriptor.readlink()) == "anon_inode:[eventpoll]"
