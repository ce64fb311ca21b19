"""Goal: an operator is told what a node uses and where each value comes from, and what a zoo.cfg would come to.

Method: `fastzk config show` beside a real node that was started with a file, options and a variable; `fastzk config check` with
right files and wrong ones."""

import json
import subprocess
from pathlib import Path

import pytest

from fastzk.node.security.secret_files import SUPER_DIGEST_VARIABLE
from fastzk.testing.ensemble import Ensemble
from support.command import PROGRAM
from support.growing import SUPER_DIGEST

pytestmark = pytest.mark.process


def config(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PROGRAM, "config", *map(str, words)], capture_output=True, text=True, timeout=60)


def test_a_node_s_settings_are_told_with_their_origin(disk: Path, tmp_path: Path) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\n# the unit\ntickTime=3000\nmaxClientCnxns=7\n")
    ensemble = Ensemble(1, disk, ["--config", str(file), "--max-client-cnxns", "9", "--cpus", "any"])
    node = ensemble.node(1)
    node.environment[SUPER_DIGEST_VARIABLE] = SUPER_DIGEST
    with ensemble:
        done = config("show", node.data_dir, "-o", "json")
        assert done.returncode == 0, done.stderr
        found = {each["option"]: (each["value"], each["origin"]) for each in json.loads(done.stdout)}
        assert found["--tick-time"] == ("3000", f"{file}, line 4: tickTime")
        assert found["--max-client-cnxns"] == ("9", "command line")
        assert found["--zk"] == (node.zk_host, "command line")
        assert found["--min-session-timeout"] == ("6000", "default")
        assert found["--reconfig"] == ("off", "what a zoo.cfg leaves out")
        assert found["--super-digest-file"] == ("set", SUPER_DIGEST_VARIABLE)
        assert SUPER_DIGEST not in done.stdout
        lines = config("show", node.data_dir).stdout.splitlines()
        assert [line.split() for line in lines if line.startswith("--max-client")] == [
            ["--max-client-cnxns", "9", "command", "line"]
        ]
    done = config("show", tmp_path)
    assert (done.returncode, "no node has been started here" in done.stderr) == (1, True)


def test_a_zoo_cfg_is_checked_without_a_start(tmp_path: Path) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}/data\nclientPort=2181\ntickTme=2000\n")
    done = config("check", file)
    assert done.returncode == 0, done.stderr
    assert "tickTme: no such setting; did you mean tickTime?" in done.stdout
    assert "did you mean" in config("check", file, "--id", "3").stdout
    file.write_text(f"dataDir={tmp_path}/data\nclientPort=2181\ngroup.1=1:2:3\n")
    done = config("check", file)
    assert (done.returncode, "group.1" in done.stderr) == (1, True)
    assert not (tmp_path / "data").exists()
