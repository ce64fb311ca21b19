"""Power failures of a real file system; to be run as root (test_power_cuts.py):

    python power_cuts.py log|node|copy|commands KIND CUTS DIRECTORY

The writer is killed, the disk stops and loses its cache, and what it holds then is checked and mounted, as at a boot.  Under the
log and the node every other cut finds the cache written out.

Status 0: all that was acknowledged is there; 77: there is no such volume to be had here."""

import fcntl
import multiprocessing
import os
import struct
import subprocess
import sys
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import product
from multiprocessing.connection import Connection
from pathlib import Path
from random import Random

from test_log_direct import Log

from fastzk import Client
from fastzk.storage.disk import RealDisk
from fastzk.storage.segments import scan
from fastzk.testing.ensemble import Ensemble, wait_for
from support.blocks import random_ranges
from support.chaos.volumes import enter_own_mounts, run

CANNOT = 77
VOLUME_BYTES, SEGMENT = 1 << 30, 12 << 20
FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
# How each is made, and mounted.
KINDS = {
    "ext4": ("mkfs.ext4 -q", "loop"),
    "ext4-writeback": ("mkfs.ext4 -q", "loop,data=writeback"),
    "ext4-data-journal": ("mkfs.ext4 -q", "loop,data=journal"),
    "ext4-fast-commit": ("mkfs.ext4 -q -O fast_commit", "loop"),
    # Nor counts of unused inodes: e2fsck believes a stale one, and writes over the files behind it (docs/where-it-runs.md).
    "ext4-no-journal": ("mkfs.ext4 -q -O ^has_journal,^metadata_csum,^uninit_bg", "loop"),
    "xfs": ("mkfs.xfs -q", "loop"),
    "btrfs": ("mkfs.btrfs -q", "loop"),
}
LOSING_KINDS = {"ext4-nobarrier": ("mkfs.ext4 -q", "loop,nobarrier")}
WINDOW, SECONDS = 8, 60.0


def make_image(image: Path, size: int, making: str) -> None:
    with image.open("wb") as file:
        file.truncate(size)
    run(*making.split(), str(image))


def unmount_when_free(root: Path) -> None:
    """Killed processes and loop devices take a moment to let go of it."""
    wait_for(lambda: subprocess.run(["umount", root], capture_output=True, check=False).returncode == 0, SECONDS, f"umount {root}")


class Device:
    """A disk with a cache, as a file: a loop device writes to the kernel's cache of that, and makes an fsync of each flush."""

    def __init__(self, directory: Path) -> None:
        self._image, self._root = directory / "image", directory / "device"
        self.file = self._root / "file"
        self._root.mkdir()
        make_image(self._image, 2 * VOLUME_BYTES, "mkfs.ext4 -q")
        self._mount()

    def _mount(self) -> None:
        run("mount", "-o", "loop,nobarrier", str(self._image), str(self._root))  # what is below never fails

    def stop(self, keeps_cache: bool) -> None:
        """From now on it takes nothing: its file system ends without another write, as by xfstests' godown."""
        with self.file.open("rb") as file:
            if keeps_cache:
                os.fsync(file)
            fcntl.ioctl(file, FS_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))

    def start(self) -> None:
        unmount_when_free(self._root)
        self._mount()

    def remove(self) -> None:
        self._image.unlink()


class Volume:
    """One that is mounted at `root`.  Raises OSError or CalledProcessError where that cannot be."""

    def __init__(self, kind: str, directory: Path) -> None:
        self._make, self._options = (KINDS | LOSING_KINDS)[kind]
        self.device, self.root = Device(directory), directory / "volume"
        self.unsynced_lost = 0
        self.root.mkdir()
        make_image(self.device.file, VOLUME_BYTES, self._make)
        self._mount()

    def _mount(self) -> None:
        run("mount", "-o", self._options, str(self.device.file), str(self.root))

    def cut_power(self, keeps_cache: bool = False) -> None:
        """And mounts what is left.  A file that nobody has synced shows whether anything can be lost."""
        unsynced = self.root / os.urandom(8).hex()
        unsynced.write_bytes(b"unsynced")
        self.device.stop(keeps_cache)
        unmount_when_free(self.root)
        self.device.start()
        if "ext4" in self._make and "fast_commit" not in self._make:  # those e2fsck loses: docs/where-it-runs.md
            checked = subprocess.run(["e2fsck", "-y", self.device.file], capture_output=True, text=True, check=False)
            print(checked.stdout)
            assert checked.returncode in (0, 1), checked.stderr  # 1: all is mended
        self._mount()
        self.unsynced_lost += not unsynced.exists() or unsynced.read_bytes() != b"unsynced"


def write_log(directory: Path, seed: int, acknowledged: Connection) -> None:
    """Until it is killed: small batches and those of full load, in files that grow and that are written over."""
    log, random = Log(directory, SEGMENT), Random(seed)
    load_share = random.choice((0, 0.2, 0.8))
    while True:
        if random.random() < load_share:
            log.load()
        else:
            log.append(*random_ranges(random, log.end, 1, body_max=random.choice((100, 100_000))))
        acknowledged.send(log.end.last_index)
        log.writer.remove_before(log.log.segments[-1])


def cut_log(volume: Volume, cuts: int) -> None:
    """The log alone, which takes one block for full load, however slow the machine is."""
    directory = volume.root / "log"
    directory.mkdir()
    run("sync", "-f", str(directory))
    for seed in range(cuts):
        ours, theirs = multiprocessing.Pipe(duplex=False)
        writer = multiprocessing.Process(target=write_log, args=(directory, seed, theirs))
        writer.start()
        theirs.close()
        indexes = [ours.recv() for _ in range(Random(seed).randint(1, 30))]
        writer.kill()
        writer.join()
        with ours, suppress(EOFError):
            while True:
                indexes.append(ours.recv())
        volume.cut_power(keeps_cache=seed % 2 == 1)
        found = scan(RealDisk(), str(directory)).end.last_index
        assert found >= indexes[-1], f"cut {seed}: the log ends at {found}, and {indexes[-1]} was acknowledged"


def lone_node(directory: Path, volume: Volume) -> Ensemble:
    """No other makes up for what it loses.  It takes many snapshots."""
    ensemble = Ensemble(1, directory, ["--snapshot-log-mib", "1", "--snapshots-kept", "2"])
    ensemble.node(1).log_path = volume.root.with_name("said")  # on a disk that keeps it
    return ensemble


@contextmanager
def served(ensemble: Ensemble) -> Iterator[Client]:
    """A client of the node, which is started, finds no damage, and is killed in the end."""
    node = ensemble.node(1)
    with ExitStack() as clients:
        node.start()
        try:
            ensemble.wait_all_serving()
            yield clients.enter_context(Client(node.native_host))
        finally:
            node.kill9()
    assert "set aside" not in node.log_path.read_text(), node.log_tail()


def cut_node(volume: Volume, cuts: int) -> None:
    """Right behind its first write, and then in the middle of many."""
    ensemble, random, version = lone_node(volume.root, volume), Random(cuts), 0
    for cut in range(cuts + 1):
        with served(ensemble) as client:
            found = client.get("/")[1].version
            assert found >= version, f"cut {cut}: version {found}, and {version} was acknowledged"
            under_way = deque()
            for _ in range(WINDOW + (random.randrange(400) if cut else 0)):
                under_way.append(client.set_async("/", random.randbytes(random.choice((100, 50_000)))))
                if len(under_way) == WINDOW:
                    version = under_way.popleft().get(SECONDS).version
        volume.cut_power(keeps_cache=cut % 2 == 1)


def cut_copy(volume: Volume, cuts: int) -> None:
    """A node has just moved onto the volume."""
    ensemble = lone_node(volume.root, volume)
    data_dir, aside = ensemble.node(1).data_dir, volume.root.with_name("aside")
    with served(ensemble) as client:
        made = {client.create(f"/{number}", os.urandom(100_000)) for number in range(35)}
        wait_for(lambda: any(data_dir.glob("snapshots/snapshot." + "?" * 16)), SECONDS, "a snapshot")
    for cut in range(cuts):
        run("mv", str(data_dir), str(aside))
        run("sync", "-f", str(volume.root))
        run("mv", str(aside), str(data_dir))
        with served(ensemble) as client:
            made.add(client.create(f"/moved{cut}"))
        volume.cut_power()
    with served(ensemble) as client:
        assert {f"/{name}" for name in client.get_children("/")} == made | {"/zookeeper"}


def files_in(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file() and path.name != "lock"}


def cut_commands(volume: Volume, cuts: int) -> None:
    """What a command has written is there once it has ended; in a directory that was made just before, too."""
    ensemble = lone_node(volume.root.parent, volume)
    node = ensemble.node(1)
    commands = [
        f"fastzk backup {node.data_dir} backup",
        "fastzk restore backup --id 1 --data-dir re/sto/red",
        "fastzk-node recover --id 1 --data-dir re/sto/red --yes",
        f"fastzk -s {node.native_host} export / export",
        f"fastzk export-zookeeper --restore {node.data_dir} zoo/keeper",
        "fastzk import-zookeeper zoo/keeper --no-log --id 1 --data-dir imported",
        "fastzk cert ca",
    ]
    with served(ensemble) as client:
        client.create("/kept", os.urandom(100_000))
        for cut, command in product(range(cuts), commands):
            place, (program, *words) = volume.root / str(cut), command.split()
            place.mkdir(exist_ok=True)
            before = files_in(place)
            subprocess.run([Path(sys.executable).with_name(program), *words], cwd=place, check=True)
            written = files_in(place)
            assert written != before, f"{command} has written nothing"
            volume.cut_power()
            left = files_in(place)
            lost = [path for path in written if left.get(path) != written[path]]
            assert not lost, f"{command}: {lost}"


def main(what: str, kind: str, cuts: str, directory: str) -> int:
    try:
        enter_own_mounts()
        volume = Volume(kind, Path(directory))
    except (subprocess.CalledProcessError, OSError) as error:
        print(f"no {kind} here: {getattr(error, 'stderr', '') or error}".strip())
        return CANNOT
    {"log": cut_log, "node": cut_node, "copy": cut_copy, "commands": cut_commands}[what](volume, int(cuts))
    assert volume.unsynced_lost, "these cuts lose nothing"
    volume.device.remove()
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
