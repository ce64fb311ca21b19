"""Goal: a start does not read old segments that its snapshot covers; they still serve an older snapshot, and go in their time.

Method: a data directory on the simulated disk, with two snapshots and several segments between them."""

from dataclasses import replace
from random import Random

import pytest

from fastzk.storage.log import LogWriter
from fastzk.storage.segments import segment_name
from support.appender import SimulatedAppender
from support.blocks import same
from support.directory import LOG, Made, make_directory, put_snapshot, with_snapshots
from support.disk import CRASH_MODES, CrashMode, Stopped

OLDER, NEWER = 3, 20  # the ranges that they end with


def directory() -> Made:
    return with_snapshots(make_directory([3] * 10), OLDER, NEWER)


def segments(made: Made) -> list[int]:
    return [int(name[4:], 16) for name in made.disk.list(LOG)]


def path(segment: int) -> str:
    return f"{LOG}/{segment_name(segment)}"


def started(made: Made) -> LogWriter:
    log = made.recover(overlap=0).log
    assert len(log.unread) > 2
    return LogWriter(log, appender=SimulatedAppender.after(log))


def test_the_log_is_read_from_the_segment_with_the_first_entry_that_is_wanted() -> None:
    index = directory().ends[NEWER].last_index
    for overlap in range(index + 2):
        made = directory()
        before = segments(made)
        first = max((segment for segment in before if segment <= index - overlap), default=1)
        for segment in before[: before.index(first)]:
            made.disk.spoil(path(segment))
        found = made.recover(has_others=False, overlap=overlap)
        assert made.is_whole(found)
        assert (found.log.first_index, found.notes, segments(made)) == (first, [], before)


def test_large_entries_before_the_snapshot_are_read_only_up_to_so_many_bytes() -> None:
    made = directory()
    index = made.ends[NEWER].last_index
    *older, last = [segment for segment in segments(made) if segment <= index]
    one, two = (made.disk.status(path(segment)).size for segment in (older[-1], older[-2]))
    firsts = {1: older[-1], one: older[-1], one + 1: older[-2], one + two: older[-2], one + two + 1: older[-3], 1 << 30: 1}
    for size, first in firsts.items():
        made = directory()
        for segment in older[: older.index(first)]:
            made.disk.spoil(path(segment))
        found = made.recover(has_others=False, overlap=index, overlap_bytes=size)
        assert made.is_whole(found)
        assert (found.log.first_index, found.notes) == (first, [])
        assert directory().recover(overlap=0, overlap_bytes=size).log.first_index == last


def test_a_segment_that_stays_unread_is_not_looked_up_either(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its disk may refuse that, too."""
    made, asked = directory(), []
    status = made.disk.status
    monkeypatch.setattr(made.disk, "status", lambda path: asked.append(path) or status(path))
    log = made.recover(overlap=0, overlap_bytes=1 << 30).log
    assert log.unread
    assert not set(asked) & set(map(path, log.unread))


def test_what_was_left_unread_serves_when_the_snapshot_is_damaged() -> None:
    made = directory()
    started(made).close()
    made.disk.flip(made.snapshots.path(made.ends[NEWER].last_index), 30)
    found = made.recover(has_others=False, overlap=0)
    assert found.snapshot == made.ends[OLDER].last_index
    assert made.is_whole(found)


@pytest.mark.parametrize("fault", ["damaged", "ends early", "other entries"])
def test_a_log_that_is_not_right_is_judged_as_a_whole(fault: str) -> None:
    outcomes = []
    for overlap in (0, None):
        made = directory()
        made.disk.flip(path(1), 200)
        if fault == "damaged":
            made.disk.flip(path(segments(made)[-2]), 200)
        elif fault == "ends early":
            for segment in segments(made)[3:]:
                made.disk.remove(path(segment))
        else:
            put_snapshot(made.snapshots, replace(made.ends[NEWER], last_checksum=5), made.history)
        found = made.recover(overlap=overlap)
        outcomes.append((found.notes, found.soundness, found.log.end, made.disk.paths()))
    assert outcomes[0] == outcomes[1]


def test_unread_segments_are_removed_as_others_are() -> None:
    before = segments(directory())
    for place, index in enumerate(before):
        made = directory()
        writer = started(made)
        first = max(writer.log.first_index, index)
        writer.remove_before(index - 1)
        writer.remove_before(index)
        writer.close()
        assert segments(made) == before[place:]
        assert writer.log.first_index == first
        assert same(writer.log.ranges(first), [entries for entries in made.ranges if entries.first_index >= first])


@pytest.mark.parametrize("mode", CRASH_MODES)
def test_a_log_that_begins_anew_leaves_none_of_them_whenever_it_crashes(mode: CrashMode) -> None:
    operation, is_stopped = 0, True
    while is_stopped:
        operation, is_stopped = operation + 1, False
        made = directory()
        writer, last = started(made), made.ends[-1]
        end = replace(last, last_index=last.last_index + 9, last_zxid=last.last_zxid + 9)
        put_snapshot(made.snapshots, end, made.history)
        made.disk.stop_at(operation)
        try:
            writer.restart(end)
            writer.remove_before(end.last_index + 1)
            writer.close()
            assert segments(made) == [end.last_index + 1]
        except Stopped:
            is_stopped = True
        made.disk.crash(Random(operation), mode)
        assert made.recover(has_others=False, overlap=0).log.end == end
        assert segments(made) == [end.last_index + 1]
    assert operation > 10
