"""Goal: with --log-format json all that a node says is JSON, from its first line to why it ends; and it serves whether or not
anybody takes what it says.

Method: real nodes; a second one finds its data directory taken, others have a full pipe, a full device or nothing to write to."""

import json
import os
from pathlib import Path

import pytest

from fastzk.testing.ensemble import Ensemble, Node, free_ports, wait_for

pytestmark = pytest.mark.process


def said(node: Node) -> list[dict[str, str]]:
    return [json.loads(line) for line in node.log_path.read_text().splitlines()]


def test_all_that_a_node_says_is_json(disk: Path) -> None:
    options = ["--log-format", "json", "--log-level", "info,supervisor=error"]
    with Ensemble(1, disk, options) as ensemble:
        node = ensemble.node(1)
        zk, native = (("127.0.0.1", port) for port in free_ports(2))
        second = Node(1, zk, native, "", ensemble.home / "second", options)
        second.command[second.command.index(str(second.data_dir))] = str(node.data_dir)
        second.start()
        assert second.wait_end() == 2
        (why,) = said(second)
        assert (why["level"], "in use by another process" in why["message"]) == ("error", True)
        node.kill_engine()
        assert node.wait_end() == 1
        lines = said(node)
        assert any(line["message"] == "node 1 serves clients" for line in lines)
        assert [line["level"] for line in lines if line["area"] == "supervisor"] == ["error"]


@pytest.mark.parametrize("to", [">/dev/full 2>&1", ">&- 2>&-"])
def test_it_serves_though_nothing_can_be_said(disk: Path, to: str) -> None:
    ensemble = Ensemble(1, disk, ["--workers", "1"])
    node = ensemble.node(1)
    node.prefix = ["sh", "-c", f'exec "$@" {to}', "sh"]
    with ensemble:
        assert os.readlink(f"/proc/{node.engine_pid()}/fd/2").startswith("/dev/")
        assert node.stop() == 0


def test_a_reader_that_has_stopped_is_not_waited_for_and_is_told_what_it_has_missed(disk: Path, tmp_path: Path) -> None:
    os.mkfifo(pipe := tmp_path / "pipe")
    ensemble = Ensemble(1, disk, ["--workers", "1"])
    node = ensemble.node(1)
    node.prefix = ["sh", "-c", f'exec "$@" >{pipe} 2>&1', "sh"]
    with open(os.open(pipe, os.O_RDWR | os.O_NONBLOCK), "r+b", buffering=0) as reader:
        while reader.write(b"\n" * 4096):
            pass
        with ensemble:
            worker = node.worker_pids()
            node.kill_worker()
            wait_for(lambda: node.worker_pids() not in ([], worker) and node.mode(), 20, "another worker to serve")
            reader.read()
            assert node.stop() == 0
        text = reader.read().decode()
    assert "are missing before this one: stderr did not take them" in text
    assert "node 1 ends at zxid" in text
