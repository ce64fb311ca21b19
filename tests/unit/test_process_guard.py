"""Goal: the warden hears a Ctrl-C however shortly before its command that comes, unless it is ignored, and misses no process.

Method: a real warden, which raises the signal itself as it forks."""

import os
import subprocess
import sys

import pytest

from fastzk.cli.process_guard import descendants
from fastzk.testing.ensemble import process_name, processes_of, wait_for

WARDEN = """
import os, signal, sys
from fastzk.cli.process_guard import ProcessGuard

signal.signal(signal.SIGINT, signal.{handler})
os.register_at_fork(before=lambda: signal.raise_signal(signal.SIGINT))
sys.exit(ProcessGuard().run(["echo", "begun"]))
"""


@pytest.mark.parametrize(("handler", "outcome"), [("SIG_DFL", (130, "")), ("SIG_IGN", (0, "begun\n"))])
def test_a_ctrl_c_in_the_last_moment(handler: str, outcome: tuple[int, str]) -> None:
    ended = subprocess.run([sys.executable, "-c", WARDEN.format(handler=handler)], capture_output=True, text=True, timeout=30)
    assert (ended.returncode, ended.stdout) == outcome, ended.stderr


def test_a_process_whose_first_thread_has_ended_still_counts() -> None:
    """/proc calls it a zombie, while its other threads run and hold its sockets."""
    script = "import ctypes, sys, threading; threading.Thread(target=sys.stdin.read).start(); ctypes.CDLL(None).pthread_exit(0)"
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, start_new_session=True) as child:
        wait_for(lambda: not process_name(child.pid), 10, "its first thread to end")
        assert (child.pid in descendants(os.getpid()), processes_of(child.pid)) == (True, [child.pid])
        child.kill()
        wait_for(lambda: not processes_of(child.pid), 10, "all of it to end")
        assert child.pid not in descendants(os.getpid())
