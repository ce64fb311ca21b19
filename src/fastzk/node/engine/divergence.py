"""Whether a node's tree is the others', and what it remembers of having had another one: DATA/diverged, while that is not over.

A first difference may be an accident of this machine's memory, and an older snapshot with the log applied again heals it.  The
same again is none: the node ends, with all that it holds, for people to look at."""

import logging
from collections.abc import Callable

from fastzk._core.apply.machine import Machine
from fastzk.config import NodeConfig
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.ports import World
from fastzk.node.engine.snapshots import Snapshots
from fastzk.node.process.restart import StartAnew
from fastzk.state.tree_comparison import TreeComparison
from fastzk.storage.checked import CheckedText, TextDamaged
from fastzk.storage.disk import Disk
from fastzk.wire.maintenance_messages import Sample

DIVERGED_NAME = "diverged"

logger = logging.getLogger("fastzk.engine")


class Diverged(Exception):  # noqa: N818
    """This node's tree is not the others', and a fresh one was not either.  Nothing was removed."""


class DivergenceFile:
    """One node's."""

    def __init__(self, disk: Disk, directory: str, node_id: int, uid: int) -> None:
        self._disk = disk
        self._directory = directory
        self._file = CheckedText(disk, directory, DIVERGED_NAME, node_id, uid)
        try:
            text = self._file.load()
        except TextDamaged:
            text = b"1"  # that it was there is what counts: whatever the index, agreeing with the others ends it
        self._differed_index = int(text) if text else 0

    def agreed(self, index: int, do: Callable[[Callable[[], None]], None]) -> None:
        """Our tree was like the others' at that entry: what was is over, if that is later, and `do` has it forgotten."""
        if self._differed_index and index >= self._differed_index:
            self._differed_index = 0
            do(self._remove)

    def _remove(self) -> None:
        self._disk.remove(self._file.path)
        self._disk.sync_dir(self._directory)

    def note(self, agreed_index: int, differed_index: int) -> None:
        """Our tree is another one.  Raises Diverged when it was so before, from the same entries."""
        if self._differed_index:
            raise Diverged(
                f"the tree differs from the other nodes' at entry {differed_index}, after it did so at {self._differed_index} and "
                f"was made anew; it agreed up to {agreed_index}. Keep the data directory for whoever is to find out why, remove "
                f"{self._file.path} to try again, or give the node a new --data-dir"
            )
        self._differed_index = differed_index
        self._file.save(str(differed_index).encode())


class Trees:
    """Tells the others of our tree, and hears of theirs."""

    def __init__(self, config: NodeConfig, world: World, machine: Machine, snapshots: Snapshots, files: DiskTasks) -> None:
        self._node_id = config.node_id
        self._machine = machine
        self._nodes = world.nodes
        self._file = DivergenceFile(world.disk, str(config.data_dir), config.node_id, world.uid)
        self._snapshots = snapshots
        self._files = files
        self._comparison = TreeComparison(config.node_id, machine.sample_at)
        # Index of the sample that the others were told last.
        self._told_index = 0

    def on_message(self, sender: int, sample: Sample) -> None:
        """Another node tells of its tree."""
        self._comparison.on_message(sender, sample.index, (sample.digest, sample.chain))

    def compare(self, voters: tuple[int, ...], now_ms: int) -> None:
        """Tells the newest, and sees whether ours is as theirs.  Raises StartAnew or Diverged when it is not."""
        newest = self._machine.newest_sample
        if newest != self._told_index:
            self._told_index = newest
            found = self._machine.sample_at(newest)
            assert found is not None, f"no sample at {newest}"
            self._nodes.send_all(Sample(newest, *found))
        comparison = self._comparison
        comparison.advance()
        self._file.agreed(comparison.agreed_index, self._files.do)
        if not comparison.is_wrong(voters, now_ms):
            return
        what = f"its tree at entry {comparison.differed_index} is not the others'; they agreed at {comparison.agreed_index}"
        logger.error("node %d: %s", self._node_id, what)
        # From here on the node ends, and may wait for its disk.
        self._files.close()
        self._file.note(comparison.agreed_index, comparison.differed_index)
        self._snapshots.close()
        store = self._snapshots.store
        store.remove(*(index for index in store.list() if index > comparison.agreed_index))
        raise StartAnew(what)
