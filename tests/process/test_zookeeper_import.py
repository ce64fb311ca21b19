"""Goal: nodes that are given the same files of ZooKeeper's found one ensemble, where an old client goes on with its session and
lock; and a command that cannot be done leaves nothing behind.

Method: a recorded directory, real nodes, and a client of ZooKeeper's protocol that only knows its session's id and password."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from kazoo.client import KazooClient, KazooState

from fastzk.testing.ensemble import Ensemble, node_command
from support.command import fastzk
from support.zookeeper_files import unpacked

pytestmark = [pytest.mark.process, pytest.mark.timeout(120)]

OWNER = 0x100000298DA0000
PASSWORD = bytes.fromhex("f47718ec717cb57bf24d4018a2e42266")
OWNED = ("/app/eph-a", "/app/eph-a2")


def test_three_nodes_go_on_where_zookeeper_ended(disk: Path, tmp_path: Path) -> None:
    *_, summary = unpacked("3.9.4", tmp_path)
    ensemble = Ensemble(3, disk)
    for node in ensemble.nodes:
        options = node.command[len(node_command()) :]
        said = json.loads(fastzk(tmp_path, "import-zookeeper", str(tmp_path), *options, "-o", "json").stdout)
        assert (said["node"], said["znodes"], said["digest"]) == (node.number, summary["znodes"], summary["digest"])
    with ensemble:
        client = KazooClient(ensemble.zk_hosts, timeout=10, client_id=(OWNER, PASSWORD))
        states: list[str] = []
        client.add_listener(states.append)
        client.start()
        assert client.client_id[0] == OWNER
        assert [client.exists(path).ephemeralOwner for path in OWNED] == [OWNER, OWNER]
        before = client.exists("/app")
        assert client.create("/app/seq-", sequence=True) == f"/app/seq-{(before.cversion + before.numChildren) // 2:010}"
        assert client.exists("/app").pzxid >> 32 > 0
        ensemble.leader().kill9()
        assert client.retry(client.get, "/app/eph-a")[1].ephemeralOwner == OWNER
        assert KazooState.LOST not in states
        client.stop()
        client.close()


def test_an_import_that_was_cut_short_is_done_by_the_same_again_and_by_no_other(tmp_path: Path) -> None:
    unpacked("3.9.4", tmp_path)
    target = tmp_path / "new"
    asked = ("import-zookeeper", str(tmp_path), "--data-dir", str(target))
    fastzk(tmp_path, *asked)
    for more, code in (((), 0), (("--id", "2"), 1)):
        (target / "next").mkdir()
        (target / "identity").rename(target / "next" / "identity")
        assert ("cut short" in fastzk(tmp_path, *asked, *more, code=code).stderr) == bool(code)
        assert (target / "identity").exists()


def test_what_cannot_be_done_leaves_nothing_behind(tmp_path: Path) -> None:
    unpacked("3.9.4", tmp_path)
    log, target = tmp_path / "version-2/log.24", tmp_path / "new"
    whole = log.read_bytes()
    log.write_bytes(whole[:60] + b"?" + whole[61:])
    done = fastzk(tmp_path, "import-zookeeper", str(tmp_path), "--data-dir", str(target), code=1)
    assert f"{log}: offset 16: a record whose checksum is wrong" in done.stderr
    assert not target.exists()
    log.write_bytes(whole)
    target.mkdir()
    (target / "mine").write_text("kept")
    done = fastzk(tmp_path, "import-zookeeper", str(tmp_path), "--data-dir", str(target), code=1)
    assert "mine" in done.stderr
    assert [each.name for each in target.iterdir()] == ["mine"]


def test_a_node_that_is_started_where_zookeeper_was_says_what_to_do(tmp_path: Path) -> None:
    unpacked("3.9.4", tmp_path)
    (tmp_path / "zoo.cfg").write_text(f"dataDir={tmp_path}\nclientPort=1\n")
    for options in (["--data-dir", str(tmp_path)], [str(tmp_path / "zoo.cfg")]):
        done = subprocess.run([*node_command(), *options], capture_output=True, text=True, timeout=60)
        assert done.returncode == 2
        said = re.search(r"`fastzk (import-zookeeper .*?)`", done.stderr)
        assert said is not None, done.stderr
        fastzk(tmp_path, *said[1].replace("NEW", f"{tmp_path}/new").split())
    assert (tmp_path / "new/identity").exists()
    assert (tmp_path / "fastzk/identity").exists()


def test_the_log_is_where_the_server_s_zoo_cfg_says(tmp_path: Path) -> None:
    """Not so for a copy of another server's files, beside which that log would be wrong."""
    data, logs, file = tmp_path / "data", tmp_path / "logs", tmp_path / "zoo.cfg"
    for path in (data, logs / "version-2"):
        path.mkdir(parents=True)
    *_, summary = unpacked("3.9.4", data)
    for log in (data / "version-2").glob("log.*"):
        log.rename(logs / "version-2" / log.name)
    file.write_text(f"dataDir={data}\ndataLogDir={logs}\nclientPort=2181\n")
    for words in (["--check"], []):
        said = json.loads(fastzk(tmp_path, "import-zookeeper", str(data), str(file), *words, "-o", "json").stdout)
        assert (said["znodes"], said["digest"]) == (summary["znodes"], summary["digest"])
    shutil.copytree(data / "version-2", tmp_path / "copy" / "version-2")
    done = fastzk(tmp_path, "import-zookeeper", str(tmp_path / "copy"), str(file), "--check", code=1)
    assert "no log is beside it" in done.stderr
