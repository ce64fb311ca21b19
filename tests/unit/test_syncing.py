"""Goal: a file whose sync has failed takes no other's place; a file system that has no sync at all keeps no command from its work.

Method: the kernel's answer is given in its stead."""

import errno
import os
from pathlib import Path
from unittest.mock import patch

import pytest

from fastzk.cli.files import replacing


def replace(path: Path, code: int) -> None:
    path.write_text("old")
    with patch("os.fsync", side_effect=OSError(code, os.strerror(code))), replacing(path) as file:
        file.write("new")


@pytest.mark.parametrize("code", [errno.EIO, errno.ENOSPC, errno.EROFS])
def test_a_failed_sync_is_told_and_leaves_the_old_file(tmp_path: Path, code: int) -> None:
    with pytest.raises(OSError, match=os.strerror(code)):
        replace(tmp_path / "file", code)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["old"]


def test_a_file_system_without_sync_takes_the_file(tmp_path: Path) -> None:
    replace(tmp_path / "file", errno.EINVAL)
    assert (tmp_path / "file").read_text() == "new"
