"""Goal: an answer that is made at the end of a connection's output is the same as any other, and leaves nothing there when it may
not go yet.
Method: one Node in one process (tests/support/serving.py), whose clients check each reply against the tree's history."""

import struct

import pytest

from support.model import packed
from support.serving import EXISTS, GET_DATA, Node, connected, framed, heard, make_create, make_set, move

PATHS = (b"/", b"/a", b"/b")
DATA = bytes(range(256)) * 20


def filled(**limits: int) -> Node:
    node = Node(PATHS, workers=1, **limits)
    writer = connected(node)
    writer.send(writer.request(1, make_create(b"/a", b"small")) + writer.request(1, make_create(b"/b", DATA)))
    move(node)
    heard(writer)
    return node


@pytest.mark.parametrize("left", [1, 20, 60])
def test_output_that_has_left_in_part_may_move(left: int) -> None:
    client = connected(filled())
    client.send(client.read(GET_DATA, b"/a", False) + client.read(EXISTS, b"/a", False))
    gone = client.server.output(client.slot)[:-left]
    client.server.output_sent(client.slot, len(gone))
    client.send(client.read(GET_DATA, b"/b", False))
    client.on_message(gone + client.server.output(client.slot))
    assert not client.asked


def test_an_answer_ahead_of_the_commits_waits_for_them_behind_those_that_do_not() -> None:
    node = filled()
    writer, client = connected(node), connected(node)
    client.send(client.read(GET_DATA, b"/a", False))
    before = client.server.output(client.slot)
    writer.send(writer.request(5, make_set(b"/b", DATA[::-1])))
    node.collect(0)
    node.apply()
    client.send(client.read(GET_DATA, b"/b", False) + client.read(EXISTS, b"/a", False))
    assert client.server.output(client.slot) == before
    node.deliver_all()
    assert DATA[::-1] in heard(client)
    assert not client.asked


def test_a_read_that_loses_against_the_writer_leaves_nothing() -> None:
    node = filled()
    client = connected(node)
    client.send(client.read(EXISTS, b"/a", False))
    before = client.server.output(client.slot)
    node.writer_is_inside(True)
    client.send(client.read(GET_DATA, b"/b", False))
    node.writer_is_inside(False)
    assert client.server.output(client.slot) == before
    move(node)
    assert DATA in heard(client)


def test_data_beyond_the_limit_of_output_is_an_error() -> None:
    node = filled(output_max=2000)
    client = connected(node)
    client.server.take_bytes(client.slot, framed(struct.pack(">ii", 50, GET_DATA) + packed(b"/b") + b"\0"), node.now_ms)
    assert client.server.output(client.slot) == struct.pack(">iiqi", 16, 50, node.machine.applied_zxid, -1)
