"""Goal: a Flag is what threading.Event is, and a thread that is interrupted at it keeps no other from using it."""

import itertools
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from fastzk.client.flag import Flag
from support.interrupting import comes_back, interrupted_in

WAIT_S = 5.0


@pytest.mark.parametrize("timeout_s", [-1, 0, 0.001])
def test_it_is_set_until_cleared(timeout_s: float) -> None:
    flag = Flag()
    assert (flag.is_set(), flag.wait(timeout_s)) == (False, False)
    flag.set()
    flag.set()
    assert (flag.is_set(), flag.wait(timeout_s), flag.wait()) == (True, True, True)
    flag.clear()
    assert (flag.is_set(), flag.wait(timeout_s)) == (False, False)


def test_all_who_wait_are_woken() -> None:
    flag = Flag()
    with ThreadPoolExecutor(8) as threads:
        waits = [threads.submit(flag.wait, WAIT_S) for _ in range(8)]
        assert not flag.wait(0.05)
        flag.set()
        assert all(each.result() for each in waits)


def test_an_interrupted_thread_keeps_nobody_from_it() -> None:
    flag = Flag()

    def use() -> None:
        flag.clear()
        flag.wait(0.001)
        flag.set()

    for moment in itertools.count():
        if not (stack := interrupted_in(use, moment)):
            break
        assert comes_back(use, WAIT_S), stack
        assert flag.is_set()
    assert moment >= 8


SIGNALLED = """
import signal, threading
lock = threading.Lock()
signal.signal(signal.SIGALRM, signal.default_int_handler)
for _ in range(500):
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.0002)
        while True:
            with lock:
                pass
    except KeyboardInterrupt:
        assert not lock.locked()
"""


def test_a_signal_never_comes_between_a_lock_and_its_with() -> None:
    """The client and its recipes count on it.  In Python 3.14 one does."""
    subprocess.run([sys.executable, "-I", "-c", SIGNALLED], check=True, timeout=60)
