"""Goal: a holder whose node is cut off from the others, and still answers it, believes in its lock no longer than it has it.

Method: three real nodes; all begin to refuse the certificate of one, which is the only one that the holder knows."""

import time
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import Lock
from fastzk.testing.ensemble import Ensemble
from support.node_certificates import NodeFiles, Signer

pytestmark = pytest.mark.process
SESSION_S, WAIT_S = 4.0, 30.0


@pytest.mark.parametrize("is_at_leader", [True, False], ids=["leader", "follower"])
def test_the_next_holder_comes_when_the_former_is_not_sure_any_more(disk: Path, is_at_leader: bool) -> None:
    ensemble, signer = Ensemble(3, disk, ["--workers", "1"]), Signer()
    certificates = [signer.sign("127.0.0.1", name=f"node{node.number}") for node in ensemble.nodes]
    files = [NodeFiles(ensemble.home / f"tls-{number}", each, [signer]) for number, each in enumerate(certificates)]
    for node, own in zip(ensemble.nodes, files, strict=True):
        node.command += own.options
    with ensemble:
        cut = ensemble.leader() if is_at_leader else ensemble.followers()[0]
        others = [node.native_host for node in ensemble.nodes if node is not cut]
        with Client(cut.native_host, SESSION_S, follow_members=False) as former, Client(others, follow_members=False) as later:
            held = Lock(former, "/lock")
            held.acquire()
            for each in files:
                each.refuse(certificates[cut.number - 1])
            assert Lock(later, "/lock").acquire(timeout=WAIT_S)
            assert former.session_kept_until < time.monotonic()
            assert not held.is_acquired
