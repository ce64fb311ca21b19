"""Goal: what ends a thread's work from outside hits that work or nothing: never what comes after it.

Method: a thread sends at a random moment around the end of a short piece of work, hundreds of times."""

import random
import subprocess
import sys
import threading
import time

from fastzk.recipes.interruption import Interrupted, Interruption

ROUNDS = 200
WORK_S = 0.001
PAUSE = threading.Event()  # never set


def work() -> None:
    ends = time.perf_counter() + WORK_S
    while time.perf_counter() < ends:
        PAUSE.wait(WORK_S / 10)  # lets the sender in


def test_it_is_raised_before_its_end_or_never() -> None:
    hits = 0
    turn: list[Interruption] = []
    begins, is_over = threading.Semaphore(0), threading.Semaphore(0)

    def send() -> None:
        for _ in range(ROUNDS):
            begins.acquire()
            PAUSE.wait(random.uniform(0, 3 * WORK_S))
            turn[-1].send()
            turn[-1].send()
            is_over.release()

    sender = threading.Thread(target=send)
    sender.start()
    for _ in range(ROUNDS):
        interruption = Interruption()
        turn.append(interruption)
        try:
            begins.release()
            try:
                work()
            finally:
                interruption.close()
        except Interrupted:
            assert interruption.is_sent
            hits += 1
        is_over.acquire()
        work()
    sender.join()
    assert 0 < hits < ROUNDS, "some were in time, and some were not"


def test_a_profiler_can_be_used_afterwards() -> None:
    """In a process of its own: an interpreter that fails this heeds no signal any more."""
    program = """
import contextlib, cProfile
from fastzk.recipes.interruption import Interrupted, Interruption
interruption = Interruption()
with contextlib.suppress(Interrupted):
    interruption.send()
interruption.close()
cProfile.Profile().runcall(lambda: print("profiled"))
"""
    assert subprocess.run([sys.executable, "-c", program], capture_output=True, timeout=30, check=True).stdout == b"profiled\n"
