"""Goal: who names the wrong directory, or the wrong number for one, is told what would be right, and never to remove data.

Method: real directories, as first starts leave them."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from fastzk.cli.program import cli
from fastzk.storage.data_directory import DataDirectory, IdentityError, claimed, whose
from fastzk.storage.disk import RealDisk
from fastzk.storage.soundness import Soundness, SoundnessFile


@pytest.mark.parametrize(("soundness", "may_go"), [(Soundness.new(), True), (Soundness.new(7), False), (Soundness.sound(), False)])
def test_only_what_holds_nothing_is_to_be_emptied(tmp_path: Path, soundness: Soundness, may_go: bool) -> None:
    """What was restored or recovered has no log either."""
    first = DataDirectory.claim(str(tmp_path), 2)
    SoundnessFile(RealDisk(), str(tmp_path), 2, first.uid).save(soundness)
    first.close()
    with pytest.raises(IdentityError, match="holds the data of node 2, not of node 3") as refusal:
        DataDirectory.claim(str(tmp_path), 3)
    assert ("empty it" in str(refusal.value)) == may_go


def test_who_names_the_data_dir_of_a_zoo_cfg_is_told_of_the_one_in_it(tmp_path: Path) -> None:
    DataDirectory.claim(str(tmp_path / "fastzk"), 1).close()
    hint = f"; {tmp_path}/fastzk is a node's data directory"
    for use in (
        lambda path: whose(RealDisk(), path),
        lambda path: DataDirectory.claim(path, 1),
        lambda path: claimed(path).__enter__(),
    ):
        with pytest.raises(IdentityError) as refusal:
            use(str(tmp_path))
        assert str(refusal.value).endswith(hint)
    assert hint in CliRunner().invoke(cli, ["config", "show", str(tmp_path)]).output
