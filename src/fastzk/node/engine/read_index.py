"""What answers the syncs of this node's clients without a disk: the leader says what was committed when it was asked, once a
majority has told it that it still leads; when that is applied here, the syncs are answered (docs/internals/consensus.md, "Syncs").

    this node    question n, for all syncs that have come since n-1, to the leader (ask); again if nobody has answered
    the leader   passes it to the consensus, and the answer back (tell)
    this node    has the machine answer them when it is level with what the leader has said (tell)

The question is an entry, a sync of no session and no worker, in a FORWARD of its own.  An earlier version that leads takes it for a
write and logs it; where that is applied, all is that was committed before it was asked: an answer, too, which costs a disk."""

from __future__ import annotations

import struct

from fastzk._core.apply.blocks import first_op, make_entry
from fastzk._core.apply.machine import Machine
from fastzk.defs import OpCode
from fastzk.node.engine.ports import World
from fastzk.raft.peer import Peer
from fastzk.wire.ensemble import Committed, Forward

ASK_AGAIN_MS = 500  # a question or its answer was lost on the way

_SYNC = OpCode.SYNC
_ENTRY = struct.Struct("<16xQ8xQ2xH")  # entry_t: session_id, serial, worker


def question_of(message: Forward) -> int:
    """The number of the question that another node forwards; 0: they are writes."""
    if message.count != 1 or first_op(message.entries) != _SYNC:
        return 0
    session_id, serial, worker = _ENTRY.unpack_from(message.entries)
    return serial if session_id == worker == 0 else 0


class ReadIndex:
    """One node's."""

    def __init__(self, node_id: int, peer: Peer, machine: Machine, world: World) -> None:
        self._node_id = node_id
        self._peer = peer
        self._machine = machine
        self._world = world
        # From a random number on: an answer that the process before this one has asked for is not taken.
        self._life = world.random.getrandbits(63)
        machine.begin_questions(self._life)
        # The newest question, when and in which epoch it was asked last, and up to which one all are answered.
        self._asked = self._answered = self._life
        self._asked_ms = self._asked_epoch = 0
        # (question, index): what the leader has said, and is not applied here.
        self._due: list[tuple[int, int]] = []

    def ask(self, now_ms: int) -> None:
        """Asks for the syncs that have come, if there is a leader."""
        leader_id = self._peer.leader_id
        if not leader_id:
            return
        number = self._machine.ask()
        if not number:
            if self._asked == self._answered:
                return
            if self._peer.epoch == self._asked_epoch and now_ms - self._asked_ms < ASK_AGAIN_MS:
                return
            number = self._asked
        self._asked, self._asked_ms, self._asked_epoch = number, now_ms, self._peer.epoch
        if self._peer.is_leading():
            self._peer.ask(self._node_id, number)
            return
        entry = make_entry(OpCode.SYNC, attach_zxid=self._life, serial=number, node_id=self._node_id)
        self._world.nodes.send(leader_id, Forward(1, entry, self._peer.epoch))

    def on_question(self, sender: int, message: Forward) -> bool:
        """Another node has sent this to its leader, which we are.  False: they are writes."""
        question = question_of(message)
        if question:
            self._peer.ask(sender, question)
        return question != 0

    def on_answer(self, number: int, index: int) -> None:
        """The leader has answered: all that was committed when it was asked stands up to this index."""
        if self._answered < number <= self._asked:
            self._due.append((number, index))

    def tell(self) -> None:
        """Tells other nodes what is confirmed for them, and has those syncs answered for which enough is applied."""
        if self._peer.is_asked():
            for node_id, number, index in self._peer.take_answers():
                if node_id == self._node_id:
                    self.on_answer(number, index)
                else:
                    self._world.nodes.send(node_id, Committed(number, index))
        if self._asked == self._answered:
            return
        applied_index = self._machine.applied_index
        done = max([number for number, index in self._due if index <= applied_index], default=0)
        done = max(done, self._machine.logged_question)
        if done > self._answered:
            self._answered = done
            self._due = [(number, index) for number, index in self._due if number > done]
            self._machine.confirm(done)
