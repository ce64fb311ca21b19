"""Goal: a list of very many children is the znode's at the zxid of its reply, whatever changes meanwhile, and holds nobody up; and
who reads it in pages misses none.

Method: a Machine with some ten thousand children and a worker's Server over it, moved by hand, page by page; the plain answer, read
in one go, is the judge.  Pages are compared with a dict of the children while some of them come and go."""

import mmap
import random
import struct
from collections.abc import Sequence

import pytest

from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk._core.tree.reads import answer_body
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from fastzk.node.worker.serve import Server
from fastzk.wire import frames, records
from support.items import parse_items
from support.model import packed
from support.serving import connect_request, framed, make_create, make_delete

SESSION, FIRST_ZXID = 1 << 56, 1 << 32
COUNT = 20_000  # more than are read at once
PAGE = 4096
PATH = b"/l"


class Tree:
    """A machine, its worker, and one znode with very many children."""

    def __init__(self, count: int, **limits: int) -> None:
        self.region = mmap.mmap(-1, 32 << 20)
        self.arena = Arena.create(self.region)
        format_tree(self.arena)
        self.machine = Machine(self.arena, 1)
        self.machine.add_worker(0)
        self.serial = 0
        self.server = Server(
            Arena.open(self.region),
            node_id=1,
            worker=0,
            incarnation=7,
            timeout_min_ms=4000,
            timeout_max_ms=40_000,
            connections_max=8,
            start_zxid=0,
            session_seed=1,
            hash_seed=2,
            **limits,
        )
        self.server.add_entropy(bytes(range(256)) * 4)
        self.apply(make_entry(OpCode.CREATE_SESSION, struct.pack(">i", 4000) + bytes(16), SESSION))
        self.write((OpCode.CREATE, make_create(PATH)), *((OpCode.CREATE, make_create(child(n))) for n in range(count)))

    def apply(self, *made: bytes) -> None:
        block = seal(list(made), len(made), self.machine.applied_index + 1, max(FIRST_ZXID, self.machine.applied_zxid + 1), 0, 0)
        self.machine.apply(block)
        items = b"".join(item.pack() for item in parse_items(self.machine.take_items(0)))
        assert self.server.commit_items(items, self.machine.applied_zxid, 1)

    def write(self, *writes: tuple[int, bytes]) -> None:
        entries = []
        for op, body in writes:
            self.serial += 1
            entries.append(make_entry(op, body, SESSION, FIRST_ZXID, self.serial))
        self.apply(*entries)

    def connect(self) -> int:
        slot = self.server.open_slot(0, 1)
        self.server.take_bytes(slot, connect_request(), 1)
        self.apply(self.server.take_writes()[1])
        assert self.server.output(slot)
        self.server.output_sent(slot, len(self.server.output(slot)))
        return slot

    def replies(self, slot: int) -> list[tuple[records.ReplyHeader, bytes]]:
        found = frames.split_message(self.server.output(slot), 1 << 26)
        self.server.output_sent(slot, len(self.server.output(slot)))
        return [(records.decode_reply_header(each), each[records.REPLY_HEADER_SIZE :]) for each in found]


def child(number: int) -> bytes:
    return PATH + b"/%d" % number


def ask(xid: int, op: int, path: bytes = PATH) -> bytes:
    return framed(struct.pack(">ii", xid, op) + packed(path) + b"\0")


def same(op: int, body: bytes, other: bytes) -> bool:
    one, two = records.decode_reply(op, body), records.decode_reply(op, other)
    if op == OpCode.GET_CHILDREN:
        return len(one) == len(two) and set(one) == set(two)
    return same(OpCode.GET_CHILDREN, records.encode_reply(8, one[0]), records.encode_reply(8, two[0])) and one[1] == two[1]


@pytest.fixture(scope="module")
def tree() -> Tree:
    return Tree(COUNT)


@pytest.mark.parametrize("op", [OpCode.GET_CHILDREN, OpCode.GET_CHILDREN2])
def test_others_are_answered_before_a_long_list_is(tree: Tree, op: OpCode) -> None:
    slow, other, quick = tree.connect(), tree.connect(), tree.connect()
    tree.server.take_bytes(slow, ask(1, op) + ask(2, OpCode.EXISTS), 1)
    tree.server.take_bytes(other, ask(1, op), 1)
    turns = 0
    while tree.server.read_lists():
        turns += 1
        if turns == 2:
            tree.server.take_bytes(quick, ask(1, OpCode.GET_DATA, child(7)), 1)
            assert tree.replies(quick)
            assert not tree.server.output(slow)
    assert turns >= 2 * (COUNT // PAGE)
    (listed, body), (behind, _) = tree.replies(slow)
    assert [(listed.xid, listed.err), (behind.xid, behind.err)] == [(1, 0), (2, 0)]
    _, zxid, right = answer_body(tree.arena, op, packed(PATH) + b"\0")
    assert listed.zxid == zxid
    assert same(op, body, right)
    ((_, body),) = tree.replies(other)
    assert same(op, body, right)
    for slot in (slow, other, quick):
        tree.server.close_slot(slot)


@pytest.mark.parametrize("is_restless", [False, True])
def test_a_list_that_changes_meanwhile_is_that_of_its_zxid(tree: Tree, is_restless: bool) -> None:
    slot = tree.connect()
    tree.server.take_bytes(slot, ask(1, OpCode.GET_CHILDREN2), 1)
    turns = 0
    while tree.server.read_lists():
        turns += 1
        if is_restless or turns == 2:
            tree.write((OpCode.DELETE, make_delete(child(turns))), (OpCode.CREATE, make_create(PATH + b"/new%d" % tree.serial)))
    ((header, body),) = tree.replies(slot)
    _, zxid, right = answer_body(tree.arena, OpCode.GET_CHILDREN2, packed(PATH) + b"\0")
    assert (header.err, header.zxid) == (0, zxid)
    assert same(OpCode.GET_CHILDREN2, body, right)
    tree.server.close_slot(slot)


def test_who_leaves_or_loses_his_znode_keeps_nobody_waiting() -> None:
    tree = Tree(COUNT)
    gone, left, other = tree.connect(), tree.connect(), tree.connect()
    for slot in (gone, left, other):
        tree.server.take_bytes(slot, ask(1, OpCode.GET_CHILDREN), 1)
    assert tree.server.read_lists()
    tree.server.close_slot(gone)
    for _ in range(3):
        assert tree.server.read_lists()
    tree.write(*((OpCode.DELETE, make_delete(child(number))) for number in range(COUNT)), (OpCode.DELETE, make_delete(PATH)))
    while tree.server.read_lists():
        pass
    for slot in (left, other):
        ((header, _),) = tree.replies(slot)
        assert header.err == ErrorCode.NO_NODE


def test_a_list_beyond_the_limit_is_an_error_and_nothing_else() -> None:
    tree = Tree(COUNT, output_max=100_000)
    slot = tree.connect()
    tree.server.take_bytes(slot, ask(1, OpCode.GET_CHILDREN) + ask(2, OpCode.EXISTS), 1)
    while tree.server.read_lists():
        pass
    assert [(header.xid, header.err) for header, _ in tree.replies(slot)] == [(1, ErrorCode.SYSTEM_ERROR), (2, 0)]


# ---- pages


def page(tree: Tree, before: int, most: int) -> tuple[Sequence[str], int]:
    err, _, body = answer_body(tree.arena, OpCode.GET_CHILDREN2, packed(PATH) + b"\0" + struct.pack(">ii", before, most))
    assert err == 0
    names, stat, rest = records.decode_reply(OpCode.GET_CHILDREN2, body)
    assert 0 < len(names) <= (most if 0 < most < PAGE else PAGE)
    assert stat.numChildren >= len(names)
    return names, rest


@pytest.mark.parametrize("most", [0, 1, 7, 100, 5000])
def test_pages_miss_none_and_tell_again_only_the_last_ones(most: int) -> None:
    count, seed = 600, random.Random(most)
    tree = Tree(count)
    there = dict.fromkeys(map(str, range(count)))
    steady = set(there)
    found: list[str] = []
    gone = 0
    names, before = page(tree, -1, most)
    found += names
    while before:
        for _ in range(seed.randrange(4)):
            if seed.random() < 0.5:
                name = seed.choice(list(there))
                del there[name]
                steady.discard(name)
                gone += 1
                tree.write((OpCode.DELETE, make_delete(PATH + b"/" + name.encode())))
            else:
                there[f"new{tree.serial}"] = None
                tree.write((OpCode.CREATE, make_create(PATH + b"/new%d" % (tree.serial))))
        names, before = page(tree, before, most)
        found += names
    assert steady <= set(found)
    again = {name for name in found if found.count(name) > 1}
    assert again <= set(found[: gone + (most or PAGE)])


def test_a_request_with_something_else_behind_it_is_the_plain_one(tree: Tree) -> None:
    for behind in (b"", b"1234", b"123456789"):
        err, _, body = answer_body(tree.arena, OpCode.GET_CHILDREN2, packed(PATH) + b"\0" + behind)
        assert (err, len(records.decode_reply(OpCode.GET_CHILDREN2, body))) == (0, 2)


def test_changes_are_not_given_up_while_a_list_that_is_to_be_watched_waits() -> None:
    tree = Tree(COUNT)
    slot = tree.connect()
    tree.server.take_bytes(slot, ask(1, OpCode.GET_CHILDREN)[:-1] + b"\1", 1)
    for _ in range(3):
        tree.server.sweep_at(1)
    assert tree.server.take_reads() == (0, b"")
    while tree.server.read_lists():
        pass
    tree.write((OpCode.CREATE, make_create(child(COUNT))))
    assert [head.xid for head, _ in tree.replies(slot)] == [1, -1]
