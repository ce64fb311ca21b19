"""Goal: a Ctrl-C, SIGTERM or SIGHUP is heard whenever it comes, also where Python would drop it or sleep through it.

Method: a program of its own, which says KeyboardInterrupt while an object goes, and then waits for longer than this test does."""

import signal
import socket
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


UNHEARD = """
import signal, sys, threading
from fastzk.cli.interrupts import end_on_signals, keep_interrupts

class Going:
    def __del__(self):
        signal.raise_signal(number)

number = int(sys.argv[1])
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)
keep_interrupts()
end_on_signals()
try:
    {when}
    threading.Event().wait(60)
except KeyboardInterrupt:
    sys.exit(130)
"""
# The same comes of one that the main thread gets just before it waits, but that moment cannot be hit at will.
TO_ANOTHER_THREAD = "threading.Timer(0.05, signal.raise_signal, [number]).start()"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
@pytest.mark.parametrize("when", ["Going()", TO_ANOTHER_THREAD], ids=["while an object goes", "to another thread"])
def test_a_signal_ends_a_wait_wherever_it_has_come(when: str, number: int) -> None:
    program = UNHEARD.format(when=when)
    done = subprocess.run([sys.executable, "-c", program, str(int(number))], capture_output=True, timeout=10, check=False)
    assert (done.returncode, done.stderr) == (128 + number, b"")


WHILE_IT_IMPORTS = """
import signal, sys
from fastzk.cli.main import main

sys.addaudithook(lambda event, what: event == "import" and what[0] == "click" and signal.raise_signal(signal.SIGINT))
sys.exit(main())
"""


def test_a_ctrl_c_while_the_command_is_imported_ends_it_as_any_other() -> None:
    ended = subprocess.run([sys.executable, "-c", WHILE_IT_IMPORTS, "--help"], capture_output=True, timeout=30, check=False)
    assert (ended.returncode, ended.stdout, ended.stderr) == (130, b"", b"")


AT_A_THREADS_START = """
import signal, sys, threading
from fastzk.cli.main import main

name, is_started, start = sys.argv.pop(1), sys.argv.pop(1) == "after", threading.Thread.start

def interrupted(thread):
    if is_started or thread.name != name:
        start(thread)
    if thread.name == name:
        signal.default_int_handler(signal.SIGINT, None)

threading.Thread.start = interrupted
sys.exit(main())
"""


@pytest.mark.parametrize(
    ("name", "when"), [("fastzk-signals", "after"), ("fastzk-callbacks", "after"), ("fastzk-io", "before"), ("fastzk-io", "after")]
)
def test_a_ctrl_c_while_a_thread_is_started_ends_the_command_as_any_other(name: str, when: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        words = [name, when, "-s", f"127.0.0.1:{silent.getsockname()[1]}", "ls", "/"]
        ended = subprocess.run([sys.executable, "-c", AT_A_THREADS_START, *words], capture_output=True, timeout=30, check=False)
    assert (ended.returncode, ended.stderr.strip()) == (130, b"")


WHEN_IT_IS_DONE = """
import atexit, signal, sys
from fastzk.cli.main import main

signal.signal(signal.SIGINT, signal.default_int_handler)
atexit.register(signal.raise_signal, int(sys.argv.pop(1)))
sys.exit(main())
"""


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_to_a_command_that_is_done_ends_its_process(number: int) -> None:
    command = [sys.executable, "-c", WHEN_IT_IS_DONE, str(int(number)), "--version"]
    ended = subprocess.run(command, capture_output=True, timeout=30, check=False)
    assert (ended.returncode, ended.stderr) == (-number, b"")
