"""Goal: a process stops preempting others only under many writes, on shared cores of which each idles now and then.

Method: this process's own threads, whose policy the kernel tells.  Time and writes are said by the test, and so are the cores'
times, but for one test that has a real program beside it."""

import errno
import os
import select
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk.node.process import preemption
from fastzk.node.process.child import pin
from fastzk.node.process.preemption import CORES_MAX, WRITES_MIN, Preemption

ALLOWED = os.sched_getaffinity(0)
CORES = set(sorted(ALLOWED)[:2])
LOOK_MS = 200  # twenty of the kernel's ticks
USUAL, BATCH = os.SCHED_OTHER, os.SCHED_BATCH

pytestmark = pytest.mark.skipif(len(CORES) < 2, reason="it takes two cores to share")


class Node:
    """Looks as an engine does, and writes what the kernel would say of its cores."""

    def __init__(self, times: Path) -> None:
        self.times = times
        self.index, self.now_ms = 10**9, 10**6
        self.ticks = dict.fromkeys(CORES, 10**7)
        self.preemption = Preemption()

    def after(self, rate: int, idle_ticks: int = 2, *, has_long_work: bool = False) -> int:
        """The policy after a look's time with so many writes a second, in which the last core has idled so long."""
        self.index += rate * LOOK_MS // 1000
        self.now_ms += LOOK_MS
        for core in self.ticks:
            self.ticks[core] += idle_ticks if core == max(CORES) else 15
        rows = [f"cpu{core} 5 0 5 {ticks // 2} {ticks - ticks // 2} 0 0 0 0 0" for core, ticks in self.ticks.items()]
        self.times.write_text(
            "\n".join(["cpu  9 0 9 9 9 0 0 0 0 0", *rows, "cpu9999 9 0 9 0 0 0 0 0 0 0", "intr 7 0", "ctxt 9", ""])
        )
        self.preemption.look(self.index, self.now_ms, has_long_work=has_long_work)
        return os.sched_getscheduler(0)


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    """One that has seen many writes for one look's time; what was applied before its first look is no load."""
    made = Node(tmp_path / "stat")
    monkeypatch.setattr(preemption, "CORE_TIMES", made.times)
    assert [made.after(WRITES_MIN) for _ in range(2)] == [USUAL, USUAL]
    return made


def threads() -> list[int]:
    return [int(name) for name in os.listdir("/proc/self/task")]


@pytest.fixture(autouse=True)
def other() -> Iterator[int]:
    """A second thread; all have two cores, and are left as they were found."""
    is_over = threading.Event()
    thread = threading.Thread(target=is_over.wait)
    thread.start()
    pin(sorted(CORES))
    yield thread.native_id
    pin(sorted(ALLOWED))
    for each in threads():
        if os.sched_getscheduler(each) == BATCH:
            os.sched_setscheduler(each, USUAL, os.sched_param(0))
    is_over.set()
    thread.join()


def test_it_begins_with_many_writes_and_ends_with_half_as_many(node: Node, other: int) -> None:
    few, half = WRITES_MIN - 10, WRITES_MIN // 2
    steps = [(WRITES_MIN, BATCH), (half, BATCH), (half - 10, USUAL), (few, USUAL), (few, USUAL), (WRITES_MIN, USUAL)]
    for rate, policy in steps * 2:
        assert (node.after(rate), os.sched_getscheduler(other)) == (policy, policy), rate


def test_the_busiest_core_must_idle_now_and_then(node: Node) -> None:
    assert [node.after(WRITES_MIN, ticks) for ticks in (0, 1, 2, 1, 0, 1, 2)] == [USUAL, USUAL, BATCH, BATCH, USUAL, USUAL, BATCH]


def test_nobody_waits_for_long_work_of_the_own_process(node: Node) -> None:
    assert [node.after(WRITES_MIN, has_long_work=has) for has in (True, False, True, False)] == [USUAL, BATCH, USUAL, BATCH]


def test_a_thread_that_began_meanwhile_goes_back_too(node: Node) -> None:
    assert node.after(WRITES_MIN) == BATCH
    is_over = threading.Event()
    late = threading.Thread(target=is_over.wait)
    late.start()
    try:
        assert os.sched_getscheduler(late.native_id) == BATCH
        node.after(0)
        assert os.sched_getscheduler(late.native_id) == USUAL
    finally:
        is_over.set()
        late.join()


def test_a_program_that_never_sleeps_is_noticed(tmp_path: Path) -> None:
    node = Node(tmp_path / "unread")
    with subprocess.Popen([sys.executable, "-c", "print(flush=True)\nwhile True: pass"], stdout=subprocess.PIPE) as busy:
        try:
            os.sched_setaffinity(busy.pid, [max(CORES)])
            busy.stdout.readline()
            for _ in range(4):
                assert node.after(WRITES_MIN) == USUAL
                select.select([], [], [], LOOK_MS / 1000)
        finally:
            busy.kill()


def test_a_core_of_its_own_is_not_shared(node: Node) -> None:
    os.sched_setaffinity(0, [min(CORES)])
    assert node.after(WRITES_MIN) == BATCH, "the first thread alone keeps to it"
    pin([min(CORES)])
    assert node.after(WRITES_MIN) == USUAL


@pytest.mark.parametrize(("count", "policy"), [(CORES_MAX, BATCH), (CORES_MAX + 1, USUAL)])
def test_many_cores_are_no_reason(node: Node, monkeypatch: pytest.MonkeyPatch, count: int, policy: int) -> None:
    node.ticks = dict.fromkeys(range(count), 0)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _thread: set(node.ticks))
    assert [node.after(WRITES_MIN) for _ in range(2)][-1] == policy


def test_what_an_operator_has_set_stays(node: Node, other: int) -> None:
    os.sched_setscheduler(other, os.SCHED_IDLE, os.sched_param(0))
    for rate, policy in ((WRITES_MIN, BATCH), (0, USUAL)):
        assert (node.after(rate), os.sched_getscheduler(other)) == (policy, os.SCHED_IDLE)
    os.sched_setscheduler(0, BATCH, os.sched_param(0))
    assert [node.after(rate) for rate in (WRITES_MIN, WRITES_MIN, 0)] == [BATCH] * 3


def test_a_niceness_stays(node: Node, other: int) -> None:
    os.setpriority(os.PRIO_PROCESS, other, 19)
    for rate, policy in ((WRITES_MIN, BATCH), (0, USUAL)):
        node.after(rate)
        assert (os.sched_getscheduler(other), os.getpriority(os.PRIO_PROCESS, other)) == (policy, 19)


def test_a_core_of_which_the_kernel_does_not_tell_counts_as_busy(node: Node) -> None:
    """As in a container whose /proc numbers the cores anew."""
    del node.ticks[min(CORES)]
    assert [node.after(WRITES_MIN) for _ in range(2)] == [USUAL, USUAL]


def refusing(code: int) -> object:
    def refuse(*_arguments: object) -> None:
        raise OSError(code, os.strerror(code))

    return refuse


def test_a_filter_or_a_proc_of_processes_alone_ends_nothing(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(os, "sched_setscheduler", refusing(errno.EPERM))
        assert node.after(WRITES_MIN) == USUAL
    monkeypatch.setattr(preemption, "CORE_TIMES", node.times.with_name("none"))
    assert node.after(WRITES_MIN) == USUAL


def test_it_goes_back_once_there_is_a_descriptor_again(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    assert node.after(WRITES_MIN) == BATCH
    with monkeypatch.context() as patch:
        patch.setattr(os, "listdir", refusing(errno.EMFILE))
        node.after(0)
    assert node.after(0) == USUAL
