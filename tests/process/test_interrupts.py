"""Goal: a Ctrl-C is heard whenever it comes, also where Python would drop it.

Method: a program of its own, which says KeyboardInterrupt while an object goes, and then waits for longer than this test does."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process

PROGRAM = """
import threading
from fastzk.cli.interrupts import keep_interrupts

class Interrupted:
    def __del__(self):
        raise KeyboardInterrupt

keep_interrupts()
made = Interrupted()
try:
    del made
    print("goes on", flush=True)
    threading.Event().wait(60)
except KeyboardInterrupt:
    print("heard")
"""


def test_an_interrupt_while_an_object_goes_is_heard_a_moment_later() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=30, check=True)
    assert done.stdout.split("\n") == ["goes on", "heard", ""]
    assert done.stderr == ""


WHILE_IT_IMPORTS = """
import signal, sys
from fastzk.cli.main import main

sys.addaudithook(lambda event, what: event == "import" and what[0] == "click" and signal.raise_signal(signal.SIGINT))
sys.exit(main())
"""


def test_a_ctrl_c_while_the_command_is_imported_ends_it_as_any_other() -> None:
    ended = subprocess.run([sys.executable, "-c", WHILE_IT_IMPORTS, "--help"], capture_output=True, timeout=30, check=False)
    assert (ended.returncode, ended.stdout, ended.stderr) == (130, b"", b"")
