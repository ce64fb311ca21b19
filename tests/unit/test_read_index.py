"""Goal: a node's syncs are answered by what its leader says to it, and to no process before it.

Method: a node that follows, driven by hand; the disk, the links and the other nodes are the test's.
"""

import itertools
from random import Random
from types import SimpleNamespace
from typing import cast

from fastzk._core.apply.blocks import make_entry
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.defs import OpCode
from fastzk.node.engine.ports import World
from fastzk.node.engine.read_index import ReadIndex, question_of
from fastzk.raft.messages import Append
from fastzk.raft.peer import Membership, Peer
from fastzk.wire.ensemble import Forward
from support.items import parse_items
from support.range_disk import RangeDisk

LEADER, WORKER = 2, 1


class Node:
    """What answers syncs, of one process of node 1, which follows node 2."""

    def __init__(self, seed: int) -> None:
        arena = Arena.create(bytearray(1 << 20))
        format_tree(arena)
        self.machine = Machine(arena, 1)
        self.machine.add_worker(WORKER)
        peer = Peer(1, Membership((1, 2, 3)), log=RangeDisk(), epoch=1, vote=None, random=Random(1))
        peer.step(Append(LEADER, 1, 0, 0, (), 0, 1))
        self._sent: list[Forward] = []
        nodes = SimpleNamespace(send=lambda _, message: self._sent.append(message))
        self.read_index = ReadIndex(1, peer, self.machine, cast(World, SimpleNamespace(nodes=nodes, random=Random(seed))))
        self._serials = itertools.count(1)

    def sync(self) -> int:
        """A client's sync comes; the number of the question that follows."""
        self.machine.read(make_entry(OpCode.SYNC, b"\0\0\0\1/", session_id=7, serial=next(self._serials), node_id=1, worker=WORKER))
        self.read_index.ask(0)
        return question_of(self._sent[-1])

    def answer(self, question: int) -> bytes:
        """The leader says that nothing is committed; what the worker is told then."""
        self.read_index.on_answer(question, 0)
        self.read_index.tell()
        return self.machine.take_items(WORKER)


def test_a_question_is_answered_for_the_process_that_has_asked() -> None:
    former, present = Node(seed=1), Node(seed=2)
    questions = [former.sync() for _ in range(3)]
    asked = [present.sync() for _ in range(3)]
    assert not any(present.answer(question) for question in questions)
    assert present.answer(asked[-1]).count(b"\0\0\0\1/") == 3


def test_each_of_many_sessions_has_its_reads_answered_up_to_its_next_sync() -> None:
    machine, sessions = Node(seed=1).machine, range(1, 700)  # more than there are buckets, and queues to spare
    asked = ((OpCode.SYNC, b"\0\0\0\1/"), (OpCode.EXISTS, b"\0\0\0\1/\0"))
    serials = itertools.count(1)

    def ask() -> tuple[int, list[int]]:
        own = [next(serials) for _ in asked]
        for (op, body), serial in zip(asked, own, strict=True):
            machine.read(b"".join(make_entry(op, body, session, serial=serial, node_id=1, worker=WORKER) for session in sessions))
        return machine.ask(), own

    for _ in range(2):
        for question, own in [ask() for _ in range(3)]:
            machine.confirm(question)
            answered = [(item.session_id, item.serial) for item in parse_items(machine.take_items(WORKER))]
            assert answered == list(itertools.product(sessions, own))
