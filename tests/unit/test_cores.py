"""Goal: a node's processes have cores of their own where that does no harm, whatever the host and its containers are.

Method: real processes, whose cores the kernel tells; what it would say in other containers is put in its place: the set of cores,
and the files of control groups."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from fastzk.config import Address, ConfigError, NodeConfig
from fastzk.node.main import parse_arguments
from fastzk.node.process import cores
from fastzk.node.process.child import pin
from fastzk.node.process.cores import Cores, quota
from fastzk.node.process.restart import VARIABLE
from fastzk.testing.ensemble import wait_for

REAL = sorted(os.sched_getaffinity(0))
BUSY = "print(flush=True)\nwhile True: pass"
IDLE = "import signal; print(flush=True); signal.pause()"


def config(*cpus: int, workers: int = 1, is_pinned: bool = True) -> NodeConfig:
    address = Address("127.0.0.1", 1)
    return NodeConfig(1, {}, address, address, Path("data"), workers=workers, cpus=cpus, is_pinned=is_pinned)


@pytest.fixture(autouse=True)
def groups(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The directory of control groups; this process is in the root of version 2, which has no quota."""
    (tmp_path / "of-this").write_text("0::/\n")
    monkeypatch.setattr(cores, "GROUPS", tmp_path)
    monkeypatch.setattr(cores, "GROUPS_OF_THIS", tmp_path / "of-this")
    return tmp_path


def allow(monkeypatch: pytest.MonkeyPatch, *allowed: int) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: set(allowed))


@contextlib.contextmanager
def child(program: str) -> Iterator[int]:
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        try:
            yield process.pid
        finally:
            process.kill()


def test_containers_of_one_host_begin_at_different_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, *range(8, 16))
    nodes = [Cores(config(workers=2), uid) for uid in range(8)]
    assert {node.of("engine")[0] for node in nodes} == set(range(8, 16))
    assert [nodes[7].of(name) for name in ("engine", "worker1", "worker2")] == [[15], [8], [9]]
    assert nodes[7].of("admin") == list(range(8, 16))


def test_named_cores_are_taken_as_they_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, *range(8))
    node = Cores(config(5, 2, 3), 1)
    assert (node.of("engine"), node.of("worker1"), node.of("admin")) == ([5], [2], [5, 2, 3])
    assert str(node) == "engine on core 5, worker1 on core 2"
    few = Cores(config(5, 2, workers=2), 1)
    assert few.of("engine") == [5, 2]
    assert str(few).startswith("engine and 2 worker(s) share cores 5,2: there are fewer cores than processes; ")
    assert str(few).endswith("; the engine's first thread keeps to core 5")


def test_under_a_quota_the_kernel_places(groups: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, *range(4))
    assert len(Cores(config(), 0).of("engine")) == 1
    (groups / "cpu.max").write_text("200000 100000\n")
    assert str(Cores(config(), 0)) == "engine and 1 worker(s) share cores 0,1,2,3: the kernel places them"
    assert Cores(config(3, 2), 0).of("engine") == [3]


def test_without_an_option_a_quota_bounds_the_workers(groups: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, *range(64))
    assert (parse_arguments([]).workers, parse_arguments([]).cpus) == (8, ())
    (groups / "cpu.max").write_text("350000 100000\n")
    assert parse_arguments([]).workers == 2
    assert (parse_arguments(["--cpus", "0-4"]).workers, parse_arguments(["--cpus", "0-4"]).cpus) == (4, (0, 1, 2, 3, 4))


def test_a_node_that_starts_itself_anew_goes_on_with_the_cores_that_are_left(monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, 0, 1)
    with pytest.raises(ConfigError, match="core 2 is not among those"):
        parse_arguments(["--cpus", "1,2"])
    monkeypatch.setenv(VARIABLE, "1")
    assert Cores(parse_arguments(["--cpus", "1,2"]), 0).of("engine") == [1]


@pytest.mark.parametrize(
    ("of_this", "files", "expected"),
    [
        ("0::/", {}, float("inf")),
        ("0::/", {"cpu.max": "max 100000"}, float("inf")),
        ("0::/", {"cpu.max": "150000 100000"}, 1.5),
        ("0::/a/b", {"a/b/cpu.max": "max 100000", "a/cpu.max": "50000 100000"}, 0.5),
        ("0::/seen/by/the/host", {"cpu.max": "200000 100000"}, 2.0),
        ("3:cpu,cpuacct:/\n0::/", {"cpu,cpuacct/cpu.cfs_quota_us": "-1", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, float("inf")),
        ("3:cpu,cpuacct:/x\n0::/", {"cpu,cpuacct/cpu.cfs_quota_us": "300000", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 3.0),
        ("3:cpuset:/", {"cpuset/cpu.max": "1 1"}, float("inf")),
    ],
)
def test_a_quota_is_read_from_either_version(groups: Path, of_this: str, files: dict[str, str], expected: float) -> None:
    (groups / "of-this").write_text(of_this + "\n")
    for name, text in files.items():
        (groups / name).parent.mkdir(parents=True, exist_ok=True)
        (groups / name).write_text(text + "\n")
    assert quota() == expected


def test_a_set_that_shrinks_is_followed(monkeypatch: pytest.MonkeyPatch) -> None:
    affinity_of = os.sched_getaffinity
    with child(IDLE) as engine:
        pin([REAL[-1]], engine)
        node = Cores(config(REAL[-1], REAL[0]), 0)
        allow(monkeypatch, REAL[0])
        node.look({"engine": engine})
        assert affinity_of(engine) == {REAL[0]}
        assert node.of("worker1") == [REAL[0]]


def test_a_core_that_has_just_gone_ends_no_process() -> None:
    before = os.sched_getaffinity(0)
    pin([100_000])
    assert os.sched_getaffinity(0) == before


def test_who_waits_for_its_core_is_let_go(monkeypatch: pytest.MonkeyPatch) -> None:
    affinity_of = os.sched_getaffinity
    allow(monkeypatch, REAL[0], 1000)
    monkeypatch.setattr(cores, "LOOK_S", 0.01)
    node = Cores(config(), 0)
    with child(BUSY) as engine, child(IDLE) as worker, child(BUSY) as stranger:
        for pid in (engine, worker, stranger):
            pin([REAL[0]], pid)
        for _ in range(2):
            node.look({"worker1": worker})
            assert node.of("engine") == [REAL[0]]

        def is_let_go() -> bool:
            node.look({"engine": engine, "worker1": worker})
            return node.of("engine") == node.of("worker1") == [REAL[0], 1000]

        wait_for(is_let_go, 20.0, "the engine to be let go, which shares its core with a stranger")
        assert affinity_of(engine) == {REAL[0]}


def test_a_busy_moment_at_the_start_takes_nobodys_core(monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, 4, 6)
    monkeypatch.setattr(cores, "pin", lambda *arguments: None)
    waited_ns = iter((0, 50_000_000))
    monkeypatch.setattr(cores, "_waited_ns", lambda pid: next(waited_ns))
    node = Cores(config(), 0)
    for _ in range(2):
        node.look({"engine": 10})
    assert node.of("engine") == [4]


@pytest.mark.parametrize("is_pinned", [False, True])
def test_where_processes_share_cores_nodes_have_their_engines_apart(is_pinned: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, 4, 6)
    placed: list[tuple[list[int], int, int | None]] = []
    monkeypatch.setattr(cores, "pin", lambda cpus, pid, first=None: placed.append((cpus, pid, first)))
    waited = dict.fromkeys((10, 11), 0)
    monkeypatch.setattr(cores, "_waited_ns", waited.__getitem__)
    nodes = [Cores(replace(config(workers=2, is_pinned=is_pinned), node_id=number), 7) for number in (1, 2, 3)]
    nodes[0].look({"engine": 10, "worker1": 11})
    assert not placed, "it starts, or catches up, on whatever core is free"
    for node in nodes:
        node.has_served = True
        node.look({"engine": 10, "worker1": 11})
    assert placed == [([4, 6], 10, 4), ([4, 6], 10, 6), ([4, 6], 10, 4)]
    waited[10] = 1 << 60
    nodes[0].look({"engine": 10, "worker1": 11})
    assert placed[3:] == [([4, 6], 10, None)], "it waits for somebody all the time"
    nodes[0].look({"engine": 10, "worker1": 11})
    assert len(placed) == 4


def test_the_cores_beside_the_engine_are_the_nodes_own_and_not_its(monkeypatch: pytest.MonkeyPatch) -> None:
    allow(monkeypatch, *range(8))
    assert Cores(config(2, 3, 5), 0).beside_engine() == [3, 5]
    assert Cores(config(2), 0).beside_engine() == []
    assert Cores(config(2, 3, workers=4), 0).beside_engine() == [3], "node 1's first thread keeps to the first"
