"""A sync that the kernel itself fails, and what its cache makes of it: a node's directory stands for a while on a thin volume.

    has_thin_volumes()      whether this machine has what it takes: root, loop devices, ext4

How it works: the volume is a file system in a file, on a tmpfs that is then filled up.  So writes succeed, and fail as the kernel
carries them to the disk; their pages stay readable.  When there is room again the node is started, and acknowledges more.  Then its
power goes: the volume is mounted anew, which forgets what never reached it, while who has acknowledged the same is gone."""

import contextlib
import functools
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from fastzk.testing.ensemble import wait_for
from support.chaos.cycles import await_writes, kill_at_once
from support.chaos.nemesis import Fault
from support.chaos.site import ChaosNode
from support.chaos.volumes import THIN_OPTIONS, enter_own_mounts, is_root, make_thin_image, move_back, move_onto, run, unmount

POOL_MB, VOLUME_MB = 120, 100
FULL_S_MAX = 60.0
WRITES = 100


class ThinVolume:
    """A file system whose room is in a pool that others may fill; mounted at a directory."""

    def __init__(self, pool: Path, at: Path) -> None:
        """Raises CalledProcessError, or FileNotFoundError for a missing program."""
        self._pool, self._at = pool, at
        self._image, self._filler = pool / "image", pool / "filler"
        pool.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={POOL_MB}m", "tmpfs", str(pool))
        try:
            make_thin_image(self._image, VOLUME_MB << 20)
            self._mount()
            self.trim()
        except BaseException:
            self.close()
            raise

    def _mount(self) -> None:
        run("mount", "-o", THIN_OPTIONS, str(self._image), str(self._at))
        device = run("findmnt", "-no", "SOURCE", str(self._at)).removeprefix("/dev/")
        # One page in a request: one that fails takes nothing else with it.
        Path(f"/sys/block/{device}/queue/max_sectors_kb").write_text("4")

    def fill(self) -> None:
        """Takes the room that the volume does not have yet, or has given back since the last call."""
        with contextlib.suppress(OSError), self._filler.open("ab", buffering=0) as file:
            while file.write(bytes(1 << 16)):
                pass

    def trim(self) -> None:
        """What is free has no room from now on; the pool has it soon after."""
        run("fstrim", str(self._at))

    def make_room(self) -> None:
        """Gives it back.  Where the file system's own journal found no room nothing can be written until it is mounted again."""
        self._filler.unlink()
        probe = self._at / "probe"
        try:
            probe.touch()
            probe.unlink()
        except OSError:
            self.lose_power()

    def lose_power(self) -> None:
        """What never reached the volume is gone.  Nobody may use it."""
        run("umount", str(self._at))
        self._mount()

    def close(self) -> None:
        """Nothing is left of it."""
        unmount(self._at, self._pool)
        self._pool.rmdir()


@functools.cache
def has_thin_volumes() -> bool:
    """Whether one can be had here.  From the first call on this process has mounts of its own."""
    if not is_root():
        return False
    enter_own_mounts()
    with tempfile.TemporaryDirectory(prefix="fastzk-thin-") as directory:
        at = Path(directory, "at")
        at.mkdir()
        try:
            ThinVolume(Path(directory, "pool"), at).close()
        except subprocess.CalledProcessError, OSError:
            return False
    return True


class FailedSync(Fault):
    """See above."""

    name = "failed-sync"
    is_alone = True

    def begin(self) -> None:
        site, chaos = self.site, self.run
        site.start_all()
        site.wait_all_serving()
        node = self.node = self.any_node()
        gone, present = self.random.sample([each for each in site.nodes if each is not node], 2)
        chaos.fault(self.name, target=node.name, gone=gone.name)
        self.volume = move_onto(node, lambda place: ThinVolume(node.home / "pool", place))
        site.wait_all_serving()
        self.volume.trim()
        process = node.process
        assert process is not None

        def has_ended() -> bool:
            self.volume.fill()
            return process.poll() is not None

        wait_for(has_ended, FULL_S_MAX, f"node {node.number} to end, since a sync has failed")
        assert process.returncode != 0, f"node {node.number} ended as if all were well when a sync had failed"
        self.volume.make_room()
        site.start_all()
        site.wait_all_serving()
        self._stop(present, signal.SIGSTOP)
        await_writes(chaos, WRITES)  # which only these two have
        kill_at_once([node])
        kill_at_once([gone])
        self.volume.lose_power()
        self._stop(present, signal.SIGCONT)
        node.start()
        await_writes(chaos, WRITES)

    def _stop(self, node: ChaosNode, how: signal.Signals) -> None:
        for pid in node.pids():
            os.kill(pid, how)

    def heal(self) -> None:
        """The directory moves back."""
        move_back(self.node, self.volume)

    def check(self) -> None:
        self.site.start_all()
        self.site.wait_all_serving()
