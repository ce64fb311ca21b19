"""Goal: the warden hears a Ctrl-C however shortly before its command that comes, unless it is ignored.

Method: a real warden, which raises the signal itself as it forks."""

import subprocess
import sys

import pytest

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
