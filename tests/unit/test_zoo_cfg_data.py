"""Goal: a node that begins with a zoo.cfg does not show clients an empty or older tree beside data that is in its dataDir.

Method: directories as ZooKeeper and fastzk leave them, and the options that come of the file.  No node is started."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from fastzk.config import ConfigError
from fastzk.node.main import parse_arguments
from fastzk.node.process.zoo_cfg import load
from fastzk.node.process.zoo_result import Fate
from fastzk.zookeeper.files import find_files
from support.faults import ORDINARY
from support.stored import make_directory


def test_data_that_zookeeper_has_left_is_not_passed_over(tmp_path: Path) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\n")
    (tmp_path / "version-2").mkdir()
    parse_arguments([str(file)])
    (tmp_path / "version-2" / "snapshot.0").touch()
    with pytest.raises(ConfigError, match=r"version-2: holds ZooKeeper's data"):
        parse_arguments([str(file)])
    assert parse_arguments([str(file)], is_import=True).data_dir == tmp_path / "fastzk"
    parse_arguments([str(file), "--data-dir", str(tmp_path / "other")])
    make_directory(tmp_path / "fastzk")
    parse_arguments([str(file)])


def left_by_zookeeper(directory: Path, lines: str = "") -> str:
    """Gives its zoo.cfg."""
    (directory / "version-2").mkdir()
    (directory / "version-2" / "snapshot.0").touch()
    (directory / "myid").write_text("1\n")
    (directory / "zoo.cfg").write_text(f"dataDir={directory}\nclientPort=2181\n{lines}")
    return str(directory / "zoo.cfg")


@pytest.mark.parametrize("made", ["fastzk", "fastzk/lost+found", "fastzk/log", "fastzk/log/lost+found"])
def test_a_directory_that_is_made_beforehand_is_no_data(tmp_path: Path, made: str) -> None:
    (tmp_path / made).mkdir(parents=True)
    with pytest.raises(ConfigError, match="version-2: holds ZooKeeper's data"):
        parse_arguments([left_by_zookeeper(tmp_path)])


def test_a_member_that_is_emptied_is_told_how_to_take_the_tree_from_the_others(tmp_path: Path) -> None:
    file = left_by_zookeeper(tmp_path, "".join(f"server.{n}=127.0.0.1:288{n}:388{n}\n" for n in (1, 2, 3)))
    own = tmp_path / "fastzk"
    own.mkdir()
    with pytest.raises(ConfigError, match=f"has moved already, start it once with --data-dir {own}$"):
        parse_arguments([file])
    assert parse_arguments([file, "--data-dir", str(own)]).data_dir == own


@pytest.mark.parametrize("name", ["version-2", "logs", "logs/version-2", "fastzk"])
def test_a_volume_that_is_not_mounted_may_hold_data(tmp_path: Path, name: str) -> None:
    file, link = tmp_path / "zoo.cfg", tmp_path / name
    file.write_text(f"dataDir={tmp_path}\ndataLogDir={tmp_path}/logs\nclientPort=2181\n")
    link.parent.mkdir(exist_ok=True)
    link.symlink_to("volume")
    said = f"{link}: is a link to volume, which is not there"
    with pytest.raises(ConfigError, match=said):
        parse_arguments([str(file)])
    if name != "fastzk":
        with pytest.raises(FileNotFoundError, match=said):
            find_files(str(tmp_path), f"{tmp_path}/logs")
        make_directory(tmp_path / "fastzk")
        assert [each.fate for each in load(str(file)).remarks if "may hold newer data" in each.text] == [Fate.MISSING]


@pytest.mark.parametrize("mode", [0o000, 0o644])
def test_what_this_user_may_not_read_may_be_data(tmp_path: Path, mode: int) -> None:
    program = f"from fastzk.node.main import parse_arguments; parse_arguments([{left_by_zookeeper(tmp_path)!r}])"
    command = [*ORDINARY, sys.executable, "-c", program]
    (tmp_path / "version-2").chmod(mode)
    said = subprocess.run(command, capture_output=True, text=True, check=False).stderr
    assert "version-2: cannot be read (Permission denied) and may hold ZooKeeper's data" in said
    make_directory(tmp_path / "fastzk")
    subprocess.run(command, check=True)


@pytest.mark.parametrize("logs", ["", "logs"])
def test_what_zookeeper_has_written_since_is_not_passed_over_either(tmp_path: Path, logs: str) -> None:
    """After a move and the way back fastzk's tree is the older one."""
    file, theirs, own = tmp_path / "zoo.cfg", tmp_path / logs / "version-2" / "log.1", tmp_path / "fastzk" / "log" / "log.1"
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\n" + (logs and f"dataLogDir={tmp_path / logs}\n"))
    for path, written_s in ((theirs, 1000), (own, 2000)):
        path.parent.mkdir(parents=True)
        path.touch()
        os.utime(path, (written_s, written_s))
    parse_arguments([str(file)])
    os.utime(theirs, (3000, 3000))
    with pytest.raises(ConfigError, match=r"version-2: ZooKeeper has written there after fastzk"):
        parse_arguments([str(file)])


@pytest.mark.parametrize("is_made", [False, True])
def test_nor_is_the_data_of_a_node_that_ran_there_by_options(tmp_path: Path, is_made: bool) -> None:
    file, own = tmp_path / "zoo.cfg", make_directory(tmp_path / "data")
    if is_made:  # by somebody who has yet to move anything there
        (own / "fastzk").mkdir()
    file.write_text(f"dataDir={own}\nclientPort=2181\n")
    with pytest.raises(ConfigError, match=f"{own}: is a data directory of fastzk itself"):
        parse_arguments([str(file)])
    assert parse_arguments([str(file), "--data-dir", str(own)]).data_dir == own


def test_a_name_that_no_directory_can_have_holds_nothing(tmp_path: Path) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}\ndataLogDir=a\\u0000\nclientPort=2181\n")
    assert parse_arguments([str(file)]).data_dir == tmp_path / "fastzk"
    file.write_text("dataDir=a\\u0000\nclientPort=2181\n")
    with pytest.raises(ConfigError, match="without control characters"):
        parse_arguments([str(file), "--id", "1"])
