"""Three nodes on small disks that are filled; to be run as root in a mount namespace of its own (test_small_disks.py):

    unshare --mount --propagation private python small_disks.py DIRECTORY all|log|snapshots

Each has an ext4 in a file, and a part of it is taken by a file that is nobody's.  A client creates znodes until it is refused;
reads, and writes that make nothing larger, must go on, for more than the disks hold.  Then that file is removed, and znodes can be
created again, by the same processes.  The last word says what the small disk holds; with only the log on it nobody is refused.

Status 0: so it was; 77: there are no such disks to be had here."""

import contextlib
import subprocess
import sys
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import SystemZookeeperError

from fastzk.testing.ensemble import Ensemble, wait_for

CANNOT = 77
DISK_MB, TAKEN_MB = 60, 20
SIZE = 50_000
ZNODES = 900
SECONDS = 60


def run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True, text=True)


def mount(image: Path, place: Path) -> None:
    """A small disk, a part of which is taken.  Raises CalledProcessError where that cannot be."""
    with image.open("wb") as file:
        file.truncate(DISK_MB << 20)
    run("mkfs.ext4", "-q", "-m", "0", "-J", "size=4", str(image))
    place.mkdir(parents=True)
    run("mount", "-o", "loop", str(image), str(place))
    (place / "taken").write_bytes(b"x" * (TAKEN_MB << 20))


def create(client: KazooClient, number: int) -> bool:
    """False: it is refused."""
    try:
        client.create(f"/z{number}", bytes([number % 256]) * SIZE)
    except SystemZookeeperError:
        return False
    return True


def check(ensemble: Ensemble, places: list[Path], holds: str) -> None:
    processes = [node.process.pid for node in ensemble.nodes if node.process is not None]
    client = KazooClient(ensemble.zk_hosts, timeout=20)
    client.start(SECONDS)
    count = next((number for number in range(ZNODES) if not create(client, number)), ZNODES)
    print(f"{count} znodes of {SIZE} bytes on disks of {DISK_MB - TAKEN_MB} MB")
    assert count == ZNODES if holds == "log" else 50 < count < 600
    for turn in range(DISK_MB * 1_000_000 // SIZE):
        client.set(f"/z{turn % count}", bytes([turn % 256]) * SIZE)
        assert client.get(f"/z{(turn + 1) % count}")[1].dataLength == SIZE
    for place in places:
        (place / "taken").unlink()
    wait_for(lambda: create(client, count), SECONDS, "room for another znode")
    assert [node.process.pid for node in ensemble.nodes if node.process is not None] == processes
    assert all(node.is_running for node in ensemble.nodes)
    ensemble.digest()
    client.stop()
    client.close()


def main(directory: Path, holds: str) -> int:
    places = [directory / "disks" / str(number) for number in (1, 2, 3)]
    try:
        for number, place in enumerate(places, 1):
            mount(directory / f"image{number}", place)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"{error}: {getattr(error, 'stderr', '')}")
        return CANNOT
    try:
        ensemble = Ensemble(3, directory)
        for node, place in zip(ensemble.nodes, places, strict=True):
            at = node.command.index("--data-dir") + 1
            data, log = (node.data_dir, place / "log") if holds == "log" else (place / "data", node.home / "apart")
            node.command[at] = str(data)
            if holds != "all":
                data.mkdir(parents=True)
                log.mkdir(parents=True)
                (data / "log").symlink_to(log)
        with ensemble:
            check(ensemble, places, holds)
    finally:
        for place in places:
            with contextlib.suppress(subprocess.CalledProcessError):
                run("umount", str(place))
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2]))
