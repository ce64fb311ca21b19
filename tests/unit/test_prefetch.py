"""Goal: reads that a worker prepares for in a large tree are answered as any others, and nothing that a client sends harms it; a
write changes the znode that it names, whichever was fetched for it.

Method: a tree above the size at which it begins to look ahead; the same requests one by one, where there is nothing to look ahead
to, and together; then frames of chance.  Writes come in one block, to a small tree."""

import random
import struct

import pytest

import counted
from support.items import RESULT, parse_items

LEVEL_MIN_ZNODES = 1 << 16
DELETE, NO_NODE, ANY_VERSION = 2, -101, struct.pack(">i", -1)


@pytest.fixture(scope="module")
def bench() -> counted.Bench:
    return counted.Bench(LEVEL_MIN_ZNODES + 1000)


def asked(bench: counted.Bench, frames: bytes) -> bytes:
    slot = bench.slots[counted.WIRE_TCP]
    bench.take(slot, frames)()
    return bench.drained(slot)


def test_many_reads_are_answered_as_one_by_one(bench: counted.Bench) -> None:
    rng = random.Random(1)
    bodies = [counted.path(rng.randrange(LEVEL_MIN_ZNODES + 2000)) + b"\0" for _ in range(200)]
    frames = [bench.frames(counted.GET_DATA, [body]) for body in bodies]
    together = asked(bench, b"".join(frames))
    assert together == b"".join(asked(bench, frame) for frame in frames)
    assert len(together) > 190 * len(counted.VALUE), "most of them are there"


@pytest.mark.parametrize("count", [1, 4, 5, 63, 64, 65, 129])
def test_frames_that_name_no_znode_may_stand_anywhere_among_them(bench: counted.Bench, count: int) -> None:
    """A ping is shorter than what is looked at of a frame."""
    rng, ping = random.Random(count), counted.text(struct.pack(">ii", -2, 11))
    reads = [bench.frames(counted.GET_DATA, [counted.path(number) + b"\0"]) for number in range(count)]
    frames = [ping if rng.random() < 0.3 else read for read in reads] + [ping]
    answers = [asked(bench, frame) for frame in frames]
    assert all(answers)
    assert asked(bench, b"".join(frames)) == b"".join(answers)


def test_frames_of_chance_do_no_harm(bench: counted.Bench) -> None:
    """Paths of any announced length, of any operation, up to the last byte."""
    rng = random.Random(2)
    for _ in range(300):
        pieces = []
        for _ in range(rng.randrange(1, 30)):
            path = rng.randbytes(rng.randrange(20))
            told = rng.choice([len(path), 0, -1, 1 << 30, len(path) + 1])
            pieces.append(counted.text(struct.pack(">iii", 7, rng.choice([3, 4, 6, 8, 12, 11]), told) + path))
        slot = bench.server.open_slot(counted.WIRE_TCP, counted.NOW_MS)
        bench.server.close_slot(slot)
        asked(bench, b"".join(pieces))
    assert asked(bench, bench.frames(counted.GET_DATA, [counted.path(5) + b"\0"])), "the connection is served"


def errors_of(writes: list[tuple[int, bytes]]) -> list[int]:
    """Where only the znode of number 0 is."""
    bench = counted.Bench(1)
    bench.machine.apply(bench.sealed([entry for op, body in writes for entry in bench.entries(op, [body])]))
    return [item.err for item in parse_items(bench.machine.take_items(counted.WRITING)) if item.kind == RESULT]


def change(number: int) -> tuple[int, bytes]:
    return counted.SET_DATA, counted.path(number) + counted.text(b"new") + ANY_VERSION


def test_a_znode_that_was_fetched_may_be_gone_when_its_write_comes() -> None:
    delete = DELETE, counted.path(0) + ANY_VERSION
    create = counted.CREATE, counted.path(0) + counted.text(b"") + counted.OPEN_ACL + bytes(4)
    assert errors_of([change(0), delete, change(0), create, change(0)]) == [0, 0, NO_NODE, 0, 0]


def test_a_znode_that_was_fetched_may_be_another_one() -> None:
    """Names that count up have one tag, and in a small index some of them one bucket, too."""
    assert errors_of([change(number) for number in range(100)]) == [0] + [NO_NODE] * 99
