"""A new node leaves its log's first segment, which has no stamps, soon after its start, at no certain write.

A test that counts on one file lets that pass first."""

from contextlib import closing
from pathlib import Path

from fastzk import Client
from fastzk.storage.disk import RealDisk
from fastzk.storage.segments import open_segment
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, Node, wait_for


def last_segment(node: Node) -> Path:
    return max(node.data_dir.glob("log/log.*"))


def _has_stamps(node: Node) -> bool:
    with closing(open_segment(RealDisk(), str(last_segment(node)))) as file:
        return file.stamp != 0


def leave_first_segment(ensemble: Ensemble) -> None:
    """Writes until all nodes have."""

    def have_left() -> bool:
        client.set("/", b"")
        return all(map(_has_stamps, ensemble.nodes))

    with Client(ensemble.native_hosts) as client:
        wait_for(have_left, SERVE_S_MAX, "a second segment")
