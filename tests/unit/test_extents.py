"""Goal: nothing that is on the disk is ever called unwritten, since a start may put zeros in its place.

Method: a real file whose every second piece is written and synced; it has more extents than one answer holds."""

import os
from pathlib import Path

from fastzk.storage._pages import memory_file
from fastzk.storage.extents import unwritten
from fastzk.testing.ensemble import file_system_of

PIECE, COUNT = 64 << 10, 300


def test_only_room_that_was_set_aside_and_not_used_is_unwritten(tmp_path: Path) -> None:
    with (tmp_path / "file").open("wb") as file:
        for number in range(0, COUNT, 2):
            os.pwrite(file.fileno(), b"x" * PIECE, number * PIECE)
        os.fsync(file.fileno())
        os.posix_fallocate(file.fileno(), 0, COUNT * PIECE)
        found = {at // PIECE for begin, end in unwritten(file.fileno(), COUNT * PIECE) for at in range(begin, end, 512)}
    unused = set(range(1, COUNT, 2))
    assert found == unused if file_system_of(tmp_path) == "ext4" else found <= unused


def test_a_file_system_that_does_not_tell_has_nothing_unwritten() -> None:
    with open(memory_file(b"file"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, PIECE)
        assert list(unwritten(file.fileno(), PIECE)) == []
