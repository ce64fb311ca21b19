"""Goal: a ZooKeeper directory gives the tree that its server had, or a message that names file and place; never another tree.

Method: a recorded directory whose log goes back to the first record, so that whatever is damaged of its snapshot must make no
difference.  Files are cut at many places, and many bytes are changed, one at a time."""

import gzip
import os
import struct
import subprocess
import zlib
from collections.abc import Callable
from pathlib import Path

import pytest

from fastzk.zookeeper._snappy import uncompressed
from fastzk.zookeeper.files import FileDamaged, check_ended, find_files
from fastzk.zookeeper.reading import Found, Missing, read_files
from support.zookeeper_files import FILE_HEADER, lines, payloads, unpacked

RECORD_HEAD = 12


@pytest.fixture
def recorded(tmp_path: Path) -> Path:
    unpacked("3.9.4", tmp_path)
    return tmp_path


def read(directory: Path, log_dir: Path | None = None, *, has_log: bool = True) -> Found:
    return read_files(find_files(str(directory), log_dir and str(log_dir)), lambda path, done, size: None, has_log=has_log)


def ends_of(log: Path, data: bytes) -> list[int]:
    """Where the header ends, and each record."""
    log.write_bytes(data)
    ends = [FILE_HEADER]
    for payload in payloads(log):
        ends.append(ends[-1] + RECORD_HEAD + len(payload) + 1)
    return ends


def test_people_name_the_directory_as_they_know_it(recorded: Path) -> None:
    whole = read(recorded)
    assert (whole.zxid, whole.records, whole.notes) == (0x2B, 8, [])
    assert lines(read(recorded / "version-2").arena) == lines(whole.arena)
    logs = recorded / "logs/version-2"
    logs.mkdir(parents=True)
    (recorded / "empty").mkdir()
    for log in (recorded / "version-2").glob("log.*"):
        log.rename(logs / log.name)
    with pytest.raises(Missing, match="--log-dir"):
        read(recorded)
    assert read(recorded, recorded / "logs").digest == whole.digest
    (recorded / "version-2/log.1").write_bytes(b"")
    with pytest.raises(ValueError, match=r"version-2/log\.1: the log is to be in"):
        read(recorded, recorded / "logs")
    with pytest.raises(FileNotFoundError, match=r"zoo\.cfg"):
        read(recorded / "empty")


def test_the_log_of_a_server_that_runs_is_not_read(recorded: Path) -> None:
    files = find_files(str(recorded))
    with (recorded / "version-2" / "log.24").open("rb"):
        check_ended(files)
    with (
        (recorded / "version-2" / "log.24").open("r+b"),
        pytest.raises(ValueError, match=rf"process {os.getpid()} writes to .*log\.24"),
    ):
        check_ended(files)


def test_a_process_that_ends_while_writers_are_looked_for_is_none(recorded: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scandir = os.scandir
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:

        def scandir_too_late(path):
            if str(path).rstrip("/") == f"/proc/{other.pid}/fd":
                other.communicate()
            return scandir(path)

        monkeypatch.setattr(os, "scandir", scandir_too_late)
        check_ended(find_files(str(recorded)))
        assert other.returncode == 0, "it has ended just then"


def test_copies_that_people_left_are_left_out(recorded: Path) -> None:
    for name, copy in (("log.1", "log.1.bak"), ("snapshot.23", "snapshot.ff.old"), ("log.24", "log.24.gz")):
        (recorded / "version-2" / copy).write_bytes((recorded / "version-2" / name).read_bytes())
    found = read(recorded)
    assert found.zxid == 0x2B
    assert [note.partition(": ")[0].rpartition("/")[2] for note in found.notes] == ["log.1.bak", "log.24.gz", "snapshot.ff.old"]


def snappy(data: bytes) -> bytes:
    """As snappy-java writes it, in literals."""
    blocks = []
    for at in range(0, len(data), 1000):
        part = data[at : at + 1000]
        size = bytes([len(part) & 127 | 128, len(part) >> 7])
        block = size + bytes([61 << 2]) + (len(part) - 1).to_bytes(2, "little") + part
        blocks.append(len(block).to_bytes(4, "big") + block)
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + b"".join(blocks)


@pytest.mark.parametrize(("suffix", "pack"), [(".gz", gzip.compress), (".snappy", snappy)])
def test_a_compressed_snapshot_is_read_and_judged_as_a_plain_one(
    recorded: Path, suffix: str, pack: Callable[[bytes], bytes]
) -> None:
    plain = recorded / "version-2/snapshot.23"
    whole, packed = read(recorded), pack(plain.read_bytes())
    plain.unlink()
    (recorded / f"version-2/snapshot.23{suffix}").write_bytes(packed)
    found = read(recorded)
    assert (found.records, found.notes) == (8, [])
    assert lines(found.arena) == lines(whole.arena)
    for size in (0, 5, 17, len(packed) // 2, len(packed) - 1):
        (recorded / f"version-2/snapshot.23{suffix}").write_bytes(packed[:size])
        found = read(recorded)
        assert found.records == 0x2B, size
        assert "passed over" in found.notes[0]


def test_snappy_copies_what_it_has_just_written() -> None:
    assert uncompressed(bytes([12, 2 << 2]) + b"abc" + bytes([5 << 2 | 1, 3])) == b"abcabcabcabc"
    assert uncompressed(bytes([8, 0]) + b"x" + bytes([6 << 2 | 2, 1, 0])) == b"x" * 8
    for damaged in (b"", bytes([200]), bytes([8, 0]) + b"x", bytes([8, 0]) + b"x" + bytes([6 << 2 | 2, 2, 0]), bytes([4, 240])):
        if damaged:
            with pytest.raises(EOFError):
                uncompressed(damaged)


def sealed(body: bytes) -> bytes:
    return body + zlib.adler32(body).to_bytes(8, "big") + b"\0\0\0\1/"


def test_snapshots_of_older_versions_end_sooner(recorded: Path) -> None:
    path = recorded / "version-2/snapshot.23"
    whole, expected = path.read_bytes(), lines(read(recorded).arena)
    for size in (21, 21 + 33):  # the last zxid of 3.9, the digest of 3.6
        path.write_bytes(whole[:-size])
        found = read(recorded)
        assert (found.records, lines(found.arena)) == (8, expected)
    at = whole.index(b"\0\0\0\x11/zookeeper/config")
    end = at + 21 + 4 + int.from_bytes(whole[at + 21 : at + 25], "big") + 68
    path.write_bytes(sealed(whole[:at] + whole[end : -(21 + 33 + 13)]))  # 3.4 did not know this znode
    found = read(recorded)
    assert found.records == 8
    without = {"czxid": 0, "mzxid": 0, "pzxid": 0, "ctime": 0, "mtime": 0, "version": 0, "dataLength": 0, "crc32": 0}
    # Who may write to it may change the members.
    assert lines(found.arena) == [line | without if line.get("znode") == "/zookeeper/config" else line for line in expected]


def test_a_damaged_snapshot_makes_no_difference(recorded: Path) -> None:
    path = recorded / "version-2/snapshot.23"
    whole, expected = path.read_bytes(), lines(read(recorded).arena)
    changed = [whole[:at] + bytes([whole[at] ^ 0x10]) + whole[at + 1 :] for at in range(0, len(whole), 23)]
    for data in [whole[:size] for size in range(0, len(whole), 29)] + changed:
        path.write_bytes(data)
        found = read(recorded)
        assert lines(found.arena) == expected
        assert found.records == 8 or "passed over" in found.notes[0]


def test_every_changed_byte_of_the_log_is_told_or_makes_no_difference(recorded: Path) -> None:
    path = recorded / "version-2/log.24"
    whole, digest = path.read_bytes(), read(recorded).digest
    unseen, told = [], []
    for at in range(len(whole)):
        path.write_bytes(whole[:at] + bytes([whole[at] ^ 0x10]) + whole[at + 1 :])
        try:
            assert read(recorded).digest == digest
            unseen.append(at)
        except FileDamaged as damage:
            told.append(str(damage))
    assert all(text.startswith(f"{path}: offset ") for text in told)
    end = ends_of(path, whole)[-1]
    header = range(8, 16)  # what is there besides magic and version nobody looks at
    assert unseen == [*header, *range(end, end + RECORD_HEAD)], "behind the log's end it looks like the begin of a record"


def test_what_a_crash_leaves_at_the_end_of_a_log_is_passed_over(recorded: Path) -> None:
    path = recorded / "version-2/log.24"
    whole = path.read_bytes()
    ends = ends_of(path, whole)
    for size in range(16, ends[-1], 7):
        for padding in (b"", bytes(5000)):
            path.write_bytes(whole[:size] + padding)
            assert read(recorded).zxid == 0x23 + sum(end <= size for end in ends[1:]), size
    path.write_bytes(b"")
    assert read(recorded).zxid == 0x23


def test_records_that_are_missing_are_told(recorded: Path) -> None:
    path = recorded / "version-2/log.24"
    whole = path.read_bytes()
    second_end = ends_of(path, whole)[2]
    later = recorded / "version-2/log.26"
    later.write_bytes(whole[:16] + whole[second_end:])
    path.write_bytes(whole[: second_end - 3])
    with pytest.raises(FileDamaged, match=r"log\.26: offset 16: zxid 0x24 is followed by 0x26"):
        read(recorded)
    path.write_bytes(whole[:second_end])
    assert read(recorded).zxid == 0x2B
    path.write_bytes(b"")
    with pytest.raises(FileDamaged, match=r"log\.24: offset 0: .*empty"):
        read(recorded)


def test_a_tree_with_another_digest_than_zookeepers_is_refused(recorded: Path) -> None:
    path = recorded / "version-2/log.24"
    whole = bytearray(path.read_bytes())
    size = int.from_bytes(whole[24:28], "big")
    whole[28 + size - 1] ^= 1  # of the digest in the first record
    whole[16:24] = zlib.adler32(whole[28 : 28 + size]).to_bytes(8, "big")
    path.write_bytes(whole[: 28 + size + 1])
    with pytest.raises(FileDamaged, match=r"log\.24: offset 16: the tree at zxid 0x24 has the digest"):
        read(recorded)
