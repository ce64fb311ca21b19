"""Goal: the short way of setData and create does what the general one would, and goes by nothing that it has found earlier and that
is gone.

Method: blocks of hundreds of writes, in rows below one parent and of one session, as pipelining clients make them.  Names are
plain, or miss that by one byte; parents differ in one byte, and are deleted and made again in the middle of a block; sessions end;
some writes come in parts, some find no room.  The plain model says what each worker is told, and what the tree is."""

import struct
from collections import Counter
from collections.abc import Iterator
from random import Random

import pytest
from machine_commands import (
    ACLS,
    CLOSE_SESSION,
    CREATE,
    CREATE2,
    CREATE_SESSION,
    DELETE,
    IDENTITIES,
    MULTI,
    NODE_ID,
    OPEN,
    OTHER_NODE_ID,
    PART,
    ROOM,
    RULES,
    RULES_MAX,
    SET_ACL,
    SET_DATA,
    TIME_MS,
    WHOLE,
)
from test_machine import compare_state, expected_items, new_machine

from fastzk._core.apply.blocks import entries, make_entry, seal
from support.items import RESULT, parse_items
from support.model import Model, packed
from support.twin import MULTI_END

WORKER = 1
NO_NODE = -101
EPHEMERAL, SEQUENTIAL = 1, 2
ANY = struct.pack(">i", -1)
ODD_BYTES = b"/.\x00\x1f\x20\x7e\x7f\x80\xff"
Write = tuple[int, bytes]


def create(path: bytes, data: bytes | None = b"", flags: int = 0, acl: bytes = OPEN, op: int = CREATE) -> Write:
    return op, packed(path) + packed(data) + acl + struct.pack(">i", flags)


def changed(path: bytes, place: int, byte: int) -> bytes:
    return path[:place] + bytes([byte]) + path[place + 1 :]


def some_data(random: Random) -> bytes | None:
    return random.choice([None, b"", *(random.randbytes(size) for size in (3, 20, 20, 20, 20))])


def children(random: Random, parent: bytes) -> Iterator[Write]:
    """Most are made; a few have a byte changed, in their name or before it, or something else that is not usual."""
    for _ in range(random.randint(1, 8)):
        path = parent.rstrip(b"/") + b"/" + random.choice([b"", b".", b"..", *[(b"%020d" % random.randrange(30))] * 9])
        path = path[: len(parent) + random.randint(1, 21)]
        if random.random() < 0.3:
            path = changed(path, random.randrange(len(path)), random.choice(ODD_BYTES))
        flags = random.choice([0] * 8 + [EPHEMERAL, SEQUENTIAL, EPHEMERAL | SEQUENTIAL, 4, 5, -1, 256])
        acl = OPEN if random.random() < 0.9 else random.choice(ACLS)
        yield create(path, some_data(random), flags, acl, random.choice([CREATE, CREATE2]))


def row(random: Random, model: Model) -> Iterator[Write]:
    """Writes that belong together."""
    there = random.choice(sorted(model.znodes))
    new = b"/" + b"p" * random.choice([1, 6, 7, 8, 15, 16, 30, 63, 64, 4080])
    new = changed(new, random.randrange(1, len(new)), random.choice(b"pq"))
    kind = random.randrange(8)
    if kind == 0:  # what was the parent just now is gone, and its memory another's
        yield from (create(new), create(new + b"/x"), (DELETE, packed(new + b"/x") + ANY), (DELETE, packed(new) + ANY))
        yield from (create(new + b"/y"), (SET_DATA, packed(new) + packed(b"z") + ANY))
    elif kind == 1:  # it never came to be
        parts = (create(new), create(new + b"/x"), create(new))
        yield MULTI, b"".join(struct.pack(">i?i", op, False, -1) + body for op, body in parts) + MULTI_END
        yield from children(random, new)
    elif kind == 2:
        yield create(new)
        for parent in (new, changed(new, random.randrange(1, len(new)), ord("r")), new + b"p", new):
            yield from children(random, parent)
    elif kind == 3:
        yield from children(random, there)
    elif kind == 4 and there != b"/":
        yield from (create(there + b"/x"), (SET_ACL, packed(there) + random.choice(ACLS[:5]) + ANY), create(there + b"/y"))
    elif kind == 5:
        yield from ((DELETE, packed(there) + ANY), (SET_DATA, packed(there) + packed(b"late") + ANY))
    else:
        for _ in range(random.randint(1, 8)):
            path = random.choice([there, there, there[:-1] + b"%d" % random.randrange(10)])
            yield SET_DATA, packed(path) + packed(some_data(random)) + struct.pack(">i", random.choice([-1, -1, -2, 0, 1]))


def in_parts(write: Write) -> list[Write]:
    op, body = write
    return [(PART, body[4:]), (WHOLE, struct.pack("<i", op) + body[:4])]


def rows(random: Random, model: Model) -> Iterator[bytes]:
    """Entries without end; each is to be applied to the model before the next is taken."""
    yield make_entry(RULES, struct.pack("<I", RULES_MAX))
    while True:
        if random.random() < 0.1:  # any room, less than is taken, or the disks are full
            yield make_entry(ROOM, struct.pack("<QQ", *random.choice([(0, 0)] * 8 + [(5000, 0), (0, 1)])))
        # The lower half of an id is zeros, as the link is that a free block may get there.
        session_id = random.choice([*model.sessions, *[model.last_zxid << 32] * 3][:3])
        node_id = random.choice([NODE_ID, OTHER_NODE_ID])
        if session_id not in model.sessions:
            body = struct.pack(">i", 4000) + bytes(16) + random.choice(IDENTITIES[:4])
            yield make_entry(CREATE_SESSION, body, session_id, node_id=node_id, worker=WORKER)
        session = model.sessions[session_id]
        writes = [each for write in row(random, model) for each in (in_parts(write) if random.random() < 0.05 else [write])]
        if random.random() < 0.03:
            writes.insert(random.randrange(len(writes)), (CLOSE_SESSION, b""))
        for op, whole in writes:
            body = whole if op == CLOSE_SESSION or random.random() < 0.97 else random.choice([whole[:-1], whole[:6], whole + b"x"])
            yield make_entry(op, body, session_id, session.attach_zxid, session.last_serial + 1, node_id, WORKER)


@pytest.mark.parametrize("seed", range(4))
def test_rows_of_writes_against_the_model(seed: int) -> None:
    random, model = Random(seed), Model()
    arena, machine = new_machine(NODE_ID, model.session_piece, 16 << 20)
    machine.add_worker(WORKER)
    made, index, done = rows(random, model), 1, Counter()
    while index < 2500:
        block, expected, first = [], [], index
        for index in range(first, first + random.randint(1, 400)):
            block.append(next(made))
            (entry,) = entries(seal(block[-1:], 1, index, index, 0, 0))
            outcome = model.apply(entry, index, TIME_MS + first)
            expected += expected_items(entry, outcome, index, WORKER)
            done[entry.op] += outcome.err == 0
        index += 1
        machine.apply(seal(block, len(block), first, first, TIME_MS + first, 0))
        assert parse_items(machine.take_items(WORKER)) == expected
    compare_state(arena, machine, model)
    assert min(done[op] for op in (CREATE, CREATE2, SET_DATA, WHOLE)) > 20, done


def errors_of(*blocks: list[Write]) -> list[int]:
    """Of the writes of the last block; all are one session's."""
    _, machine = new_machine(NODE_ID, 1)
    machine.add_worker(WORKER)
    machine.apply(seal([make_entry(CREATE_SESSION, struct.pack(">i", 4000) + bytes(16), 1)], 1, 1, 1, TIME_MS, 0))
    for writes in blocks:
        machine.take_items(WORKER)
        first = machine.applied_index + 1
        made = [make_entry(op, body, 1, 1, serial, NODE_ID, WORKER) for serial, (op, body) in enumerate(writes, first - 1)]
        machine.apply(seal(made, len(made), first, first, TIME_MS, 0))
    return [item.err for item in parse_items(machine.take_items(WORKER)) if item.kind == RESULT]


def test_a_parent_that_is_deleted_is_gone_at_every_place_of_a_block() -> None:
    writes = [create(b"/p"), create(b"/p/x"), (DELETE, packed(b"/p/x") + ANY), (DELETE, packed(b"/p") + ANY), create(b"/p/y")]
    for count in range(70):  # more than are looked at ahead
        assert errors_of([(SET_DATA, packed(b"/") + packed(b"") + ANY)] * count + writes)[count:] == [0, 0, 0, 0, NO_NODE]


def test_a_znode_is_not_taken_for_one_with_its_tag_and_its_bucket() -> None:
    """Names that count up have one tag, and in a small index few buckets."""
    writes = [(SET_DATA, packed(b"/k%02d" % number) + packed(b"") + ANY) for number in range(100)]
    assert errors_of([create(b"/k00")], writes) == [0] + [NO_NODE] * 99
