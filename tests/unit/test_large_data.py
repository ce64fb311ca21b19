"""Goal: data that stands in pieces is what it was: read, hashed, kept in snapshots and given back as data in one block is.

Method: one machine is given the same write in parts of any size and as a whole; the digest of one znode was computed by a program
that kept all data in one block."""

import random
import struct

import pytest
from test_full_arena import Log
from test_large_writes import part, whole

from fastzk._core.tree.namespace import digest
from fastzk._core.tree.reads import answer
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from support._arena_fields import znodes
from support.model import packed
from support.serving import make_create, make_delete, make_set

ONE_BLOCK_MAX = 1 << 20
DIGEST = 108521512704818957794107629707048103636


@pytest.fixture
def log() -> Log:
    return Log.with_parts()


def data_of(log: Log, path: bytes) -> bytes:
    err, _, body = answer(log.arena, OpCode.GET_DATA, path)
    assert err == 0
    return body[4:-68]


def in_parts(log: Log, op: int, body: bytes, chance: random.Random) -> int:
    begin = at = chance.choice([30, 100, 60_000])
    while at < len(body):
        size = chance.choice([1, 7, 15, 16, 17, 40_000, 262_144])
        assert log.write(*part(body[at : at + size])) == 0
        at += size
    return log.write(*whole(op, body[:begin]))


def heap(log: Log) -> int:
    counted = log.arena.counters()
    return counted["heap_bytes"] - counted["heap_free_bytes"]


@pytest.mark.parametrize("seed", range(12))
def test_data_in_parts_is_as_data_that_came_whole(log: Log, seed: int) -> None:
    chance = random.Random(seed)
    empty = heap(log)
    data = chance.randbytes(ONE_BLOCK_MAX + chance.choice([1, 2, 15, 16, 17, 100_003]))
    assert in_parts(log, OpCode.CREATE, make_create(b"/a", data), chance) == 0
    in_pieces = log.arena.counters()["digest"]
    assert data_of(log, b"/a") == data
    assert in_pieces == digest(log.arena)
    assert heap(log) < empty + len(data) * 5 // 4 + 10_000, "what the allocator rounds up"
    assert [each[-2] == data for each in znodes(log.arena) if each[0] == b"/a"] == [True], "as tests compare arenas"
    assert log.kept_bytes() == 0
    log.begin_with(log.load())
    assert data_of(log, b"/a") == data
    assert in_pieces == digest(log.arena)
    assert in_parts(log, OpCode.SET_DATA, make_set(b"/a", data[::-1]), chance) == 0
    assert data_of(log, b"/a") == data[::-1]
    assert log.write(OpCode.DELETE, make_delete(b"/a")) == 0
    assert heap(log) < empty + 1000


def test_the_digest_is_that_of_data_in_one_block(log: Log) -> None:
    data = bytes(range(251)) * 4200
    assert in_parts(log, OpCode.CREATE, make_create(b"/a", data), random.Random(1)) == 0
    log.zxid = 2 << 32
    assert log.write(OpCode.SET_DATA, make_set(b"/a", data)) == 0
    assert log.arena.counters()["digest"] == DIGEST


def test_a_large_write_that_fails_leaves_nothing(log: Log) -> None:
    empty = heap(log)
    data = bytes(ONE_BLOCK_MAX + 5)
    chance = random.Random(3)
    assert in_parts(log, OpCode.SET_DATA, make_set(b"/none", data), chance) == ErrorCode.NO_NODE
    assert in_parts(log, OpCode.SET_DATA, packed(b"/") + packed(data) + struct.pack(">i", 7), chance) == ErrorCode.BAD_VERSION
    assert in_parts(log, OpCode.SET_DATA, packed(b"/") + packed(data), chance) == ErrorCode.MARSHALLING_ERROR
    assert in_parts(log, OpCode.SET_DATA, packed(b"/") + packed(data)[:-1], chance) == ErrorCode.MARSHALLING_ERROR
    assert heap(log) < empty + 1000
    assert log.arena.counters()["digest"] == digest(log.arena)


def test_a_quota_of_a_megabyte_is_read_as_a_short_one(log: Log) -> None:
    limits = b"count=-1,bytes=-1=;countHardLimit=1" + b"," * ONE_BLOCK_MAX
    for path in (b"/a", b"/zookeeper/quota/a"):
        assert log.write(OpCode.CREATE, make_create(path)) == 0
    assert log.write(OpCode.CREATE, make_create(b"/zookeeper/quota/a/zookeeper_stats", b"count=1,bytes=0")) == 0
    assert log.write(OpCode.CREATE, make_create(b"/zookeeper/quota/a/zookeeper_limits", limits)) == 0
    assert log.write(OpCode.CREATE, make_create(b"/a/b")) == ErrorCode.QUOTA_EXCEEDED
