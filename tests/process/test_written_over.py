"""Goal: nodes whose logs are in the files of their old segments lose nothing that was acknowledged when the power goes at all of
them, and none takes what it finds for damage.

Method: three nodes with small segments on the lossy disk.  Clients write values of all sizes, many of which end in zeros, each
write for the version that the one before has made.  As soon as all logs are in files that are written over, all nodes are killed
between a write and its sync.  The clients of `make kills` write too little for that; and for direct writes, which full load
beside these clients brings."""

import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, nullcontext, suppress
from pathlib import Path
from random import Random

import pytest

from fastzk import Client
from fastzk.storage.disk import RealDisk
from fastzk.storage.segments import open_segment
from fastzk.testing.ensemble import wait_for
from support.chaos.cycles import await_unsynced, kill_at_once
from support.chaos.site import ChaosNode, Site
from support.clients import native_client

pytestmark = [pytest.mark.process, pytest.mark.timeout(3600)]

WRITERS = 3
SESSION_S = 40.0


def write(client: Client, path: str, ending: threading.Event) -> int:
    """Raises BadVersionError when a write is lost or doubled; gives how many there were."""
    random, version = Random(path), 0
    client.create(path)
    while not ending.is_set():
        size = random.choice((100, 3_000, 100_000))
        client.set(path, random.randbytes(random.randrange(size)) + bytes(random.randrange(size)), version)
        version += 1
    return version


def last_segment(node: ChaosNode) -> Path | None:
    return max((node.data_dir / "log").glob("log.*"), default=None)


def writes_over(node: ChaosNode, before: Path | None) -> bool:
    """Whether its last segment is another one than before, and in the file of a former one."""
    last = last_segment(node)
    with suppress(FileNotFoundError), closing(open_segment(RealDisk(), str(last))) as file:
        return last != before and file.former_stamp != 0
    return False


@contextmanager
def full_load(site: Site) -> Iterator[None]:
    """Small writes, as many as the nodes take."""
    site.wait_all_serving()
    hosts = ",".join("{}:{}".format(*node.zk) for node in site.nodes)
    command = [sys.executable, "-m", "fastzk.bench", hosts, "--op", "set", "--duration-s", "600"]
    with subprocess.Popen(command) as program:
        try:
            yield
        finally:
            program.kill()


@pytest.mark.parametrize(
    ("kills", "is_loaded"),
    [
        pytest.param(5, False, marks=pytest.mark.thorough),
        pytest.param(5, True, marks=pytest.mark.thorough),
        pytest.param(300, False, marks=pytest.mark.long),
        pytest.param(100, True, marks=pytest.mark.long),
    ],
)
def test_the_power_goes_at_all_nodes_while_they_write_files_over(disk: Path, kills: int, is_loaded: bool) -> None:
    ending = threading.Event()
    with (
        Site(3, disk, Random(kills), options=("--snapshot-log-mib", "32" if is_loaded else "1", "--snapshots-kept", "2")) as site,
        native_client(site.native_hosts, SESSION_S) as client,
        ThreadPoolExecutor(WRITERS) as pool,
    ):
        writers = {path: pool.submit(write, client, path, ending) for path in (f"/{number}" for number in range(WRITERS))}
        before = dict.fromkeys(site.nodes)

        def are_due() -> bool:
            for writer in writers.values():
                assert not writer.done(), writer.exception()
            return all(writes_over(node, before[node]) for node in site.nodes)

        try:
            for _ in range(kills):
                with full_load(site) if is_loaded else nullcontext():
                    wait_for(are_due, 60, "all logs to be in files that are written over")
                    await_unsynced(site.nodes)
                    kill_at_once(site.nodes)
                before = {node: last_segment(node) for node in site.nodes}
                site.start_all()
        finally:
            ending.set()
        written = {path: writer.result() for path, writer in writers.items()}
        site.wait_all_serving()
        site.digest()
        assert {path: client.get(path)[1].version for path in written} == written
        said = "".join(node.log_path.read_text() for node in site.nodes)
        assert "has lost" not in said
        assert "set aside" not in said
        assert not [line for node in site.nodes for line in node.confessions()]
        lost = sum(node.lost.writes for node in site.nodes)
        assert lost >= kills, "the power did not go in the middle of something"
        print(f"{sum(written.values())} writes, {lost} not synced were lost, {said.count('torn tail')} torn tails")
