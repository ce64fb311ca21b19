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
