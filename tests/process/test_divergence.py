"""Goal: a node whose tree is not the others' notices soon after writes, makes its tree anew and agrees again; the others go on.

Method: three real nodes; in one follower's memory a byte of a znode's data is changed, as a broken memory would, through the
file descriptor of its arena.  The next write to that znode takes the changed data's hash out of the digest, and so the digests
part.  What a node does that differs a second time is told by the file that it remembers the first by."""

import os
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from fastzk.node.engine.divergence import Diverged, DivergenceFile
from fastzk.storage.disk import RealDisk
from fastzk.testing.ensemble import Ensemble, Node, wait_for
from support.descriptors import descriptor_of

PATTERN = b"a pattern that stands in no other place"
SECONDS = 30


def change_a_byte(node: Node) -> None:
    """In the znode's data, in the memory that the node's processes share."""
    with open(descriptor_of(node.engine_pid(), "fastzk-arena"), "r+b", buffering=0) as memory:
        place, end = -1, 0
        while place < 0:  # seeking raises OSError behind the last page that was touched; to read the others would take long
            begin = memory.seek(end, os.SEEK_DATA)
            end = memory.seek(begin, os.SEEK_HOLE)
            place = os.pread(memory.fileno(), end - begin, begin).find(PATTERN)
        os.pwrite(memory.fileno(), bytes([PATTERN[0] ^ 1]), begin + place)


def write_on(client: KazooClient) -> None:
    """Enough for the nodes to compare themselves twice."""
    for answer in [client.set_async("/x", b"%d" % number) for number in range(300)]:
        answer.get(timeout=SECONDS)


@pytest.mark.process
def test_a_node_with_another_tree_makes_it_anew_and_agrees_again(tmp_path: Path) -> None:
    with Ensemble(3, tmp_path) as ensemble:
        odd = ensemble.followers()[0]
        others = [node for node in ensemble.nodes if node is not odd]
        client = KazooClient(hosts=",".join(node.zk_host for node in others))
        client.start()
        client.create("/x", PATTERN)
        client.sync("/x")
        assert ensemble.digest()
        change_a_byte(odd)
        write_on(client)
        wait_for(lambda: "its tree at entry" in odd.log_tail(), SECONDS, "the node to notice")
        wait_for(lambda: "starts itself anew" in odd.log_tail(), SECONDS, "the node to begin again")
        ensemble.wait_serving([odd])
        write_on(client)
        assert ensemble.digest(), "all three agree again"
        # It is told of the others' digests by their next messages.
        wait_for(lambda: not (odd.data_dir / "diverged").exists(), SECONDS, "the node to have agreed beyond where it differed")
        for node in others:
            assert "its tree at entry" not in node.log_tail()
        client.stop()
        client.close()


def test_the_same_again_ends_the_node_and_agreeing_ends_the_memory_of_it(tmp_path: Path) -> None:
    def begun() -> DivergenceFile:
        return DivergenceFile(RealDisk(), str(tmp_path), 1, 77)

    begun().note(128, 256)
    again = begun()
    again.agreed(128, lambda task: task())
    with pytest.raises(Diverged, match=r"at entry 384.*at 256.*diverged to try again"):
        again.note(256, 384)
    again.agreed(256, lambda task: task())
    begun().note(512, 640)
    (tmp_path / "diverged").write_bytes(b"what somebody wrote there")
    with pytest.raises(Diverged):
        begun().note(768, 896)
