"""Goal: whatever becomes of one who asks for a backup over HTTP, the next one gets his, or hears why there is none.

Method: backups of a data directory on a real disk, asked for as the admin port does, by a process of their own each."""

import asyncio
import io
from pathlib import Path

import pytest

from fastzk.node.http.backup import CUT_OFF, BackupError, Backups, write_sized_backup
from fastzk.storage import stored_state
from fastzk.storage.data_directory import DataDirectory
from fastzk.storage.stored_state import StateDamaged, read_state, write_state
from support.stored import MEMBERS, NODE_ID, make_directory

SECONDS = 30.0


async def taken(backups: Backups) -> bytes:
    """All that is sent."""
    answer = await backups.answer()
    assert not isinstance(answer.content, bytes)
    return b"".join([piece async for piece in answer.content])


def test_who_leaves_at_any_time_keeps_nobody_from_the_next_one(tmp_path: Path) -> None:
    path = make_directory(tmp_path / "data", committed_index=3)
    expected = io.BytesIO()
    write_state(read_state(str(path)), expected)

    async def story() -> None:
        backups = Backups(str(path))
        for wait_s in (0.0, 0.02, 0.1, 1.0):
            asked = asyncio.create_task(backups.answer())
            await asyncio.sleep(wait_s)
            with pytest.raises(BackupError, match="a backup is being made"):
                await backups.answer()
            asked.cancel()
            await asyncio.gather(asked, return_exceptions=True)
            if not asked.cancelled():  # it was ready before: the server closes what it has been given
                await asked.result().content.aclose()
        answer = await backups.answer()
        assert not isinstance(answer.content, bytes)
        await answer.content.aclose()  # as the server does when the client has not even taken the headers
        assert await taken(backups) == expected.getvalue()

    asyncio.run(asyncio.wait_for(story(), SECONDS))


def test_what_is_damaged_is_named(tmp_path: Path) -> None:
    path = make_directory(tmp_path / "data", committed_index=3)
    (segment,) = (path / "log").iterdir()
    segment.write_bytes(segment.read_bytes()[:100])
    with pytest.raises(BackupError, match=str(path)) as damaged:
        asyncio.run(asyncio.wait_for(taken(Backups(str(path))), SECONDS))
    assert damaged.value.status == 500


def test_a_node_that_does_not_hear_what_is_committed_gives_none(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stored_state, "FLOOR_WAIT_S", 0.2)
    path = make_directory(tmp_path / "data", committed_index=3)
    claim = DataDirectory.claim(str(path), NODE_ID, (1, 2, 3), MEMBERS.encode())
    stream = io.BytesIO()
    with pytest.raises(StateDamaged, match=CUT_OFF):
        write_sized_backup(str(path), stream)
    assert not stream.getvalue()
    claim.close()
