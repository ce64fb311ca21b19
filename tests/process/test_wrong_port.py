"""Goal: who gives his client the wrong port finds out from the node's log, since the client says only that it gets no answer.

Method: a client of ZooKeeper's protocol at the native port of a real node."""

import contextlib
from pathlib import Path

import pytest

from fastzk.testing.ensemble import Ensemble, wait_for
from fastzk.wire.jute import RecordError
from support.rawclient import RawClient

pytestmark = pytest.mark.process

WAIT_S = 10.0


def test_a_client_of_zookeeper_s_protocol_at_the_native_port_is_told_of(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path) as nodes:
        node = nodes.node(1)
        for _ in range(3):
            with pytest.raises((EOFError, OSError, RecordError)), RawClient(node.native, timeout_s=WAIT_S) as client:
                client.connect()
        wait_for(lambda: "that of --zk" in node.log_tail(), WAIT_S, "the node to say so")
        with contextlib.closing(RawClient(node.zk, timeout_s=WAIT_S)) as client:
            assert client.connect().session_id
        assert node.log_tail().count("that of --zk") == 1
