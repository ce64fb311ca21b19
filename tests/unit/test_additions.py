"""Goal: an add is a setData of the sum, for who may read and write the znode; whatever is no such number stays as it is.

Method: short stories with the bytes spelled out, for a state machine and for a worker."""

import struct

import pytest
from test_operations import CREATE, OPEN, SET_DATA, STATS, Story, create, multi, quota, set_data

from fastzk._core.apply.blocks import make_entry
from fastzk._core.tree.namespace import digest
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from fastzk.wire.frames import split_message
from fastzk.wire.records import ConnectRequest, ConnectResponse, decode_reply_header
from support.items import CHANGE
from support.model import packed
from support.serving import Node, connected, framed, make_set, move, opened

ADD = 200
MOST = 10**18 - 1
TCP, NATIVE = 0, 1


def add(path: bytes, amount: int) -> bytes:
    return packed(path) + struct.pack(">q", amount)


def rules(number: int) -> bytes:
    return struct.pack("<I", number)


@pytest.fixture
def story() -> Story:
    story = Story()
    story.own(OpCode.RULES, rules(5))
    return story


@pytest.mark.parametrize(
    ("data", "amount", "total"),
    [
        (b"0", 0, 0),
        (b"9", 1, 10),
        (b"10", -1, 9),
        (b"-1", 1, 0),
        (b"-0", -7, -7),
        (b"007", 1, 8),
        (b"%d" % MOST, -MOST, 0),
        (b"0", MOST, MOST),
        (b"%d" % (1 - MOST), -1, -MOST),
    ],
)
def test_the_sum_is_stored_and_told(story: Story, data: bytes, amount: int, total: int) -> None:
    story.write(CREATE, create(b"/n", data))
    change, result = story.told(ADD, add(b"/n", amount))
    assert (change.kind, change.event, change.body) == (CHANGE, 3, b"/n")
    assert (result.err, result.body) == (0, struct.pack(">q", total))
    assert story.data(b"/n") == b"%d" % total
    assert (story.stat(b"/n")["version"], story.stat(b"/n")["mzxid"]) == (1, result.zxid)
    assert story.machine.digest == digest(story.arena)


@pytest.mark.parametrize(
    ("data", "amount"),
    [
        *((data, 1) for data in (None, b"", b"-", b"--1", b"+1", b" 1", b"1\n", b"1.0", b"/", b":", b"\xb1", b"0" * 19)),
        (b"%d" % MOST, 1),
        (b"%d" % -MOST, -1),
        (b"-1", MOST + 1),
        (b"1", 2**63 - 1),
        (b"-1", -(2**63)),
        pytest.param(b"1" * (2 << 20), 1, id="in pieces"),
    ],
)
def test_what_is_no_such_number_stays(data: bytes | None, amount: int) -> None:
    story = Story(32 << 20)
    story.own(OpCode.RULES, rules(5))
    assert story.write(CREATE, packed(b"/n") + packed(data) + OPEN + bytes(4)).err == 0
    before = story.machine.digest
    assert [item.err for item in story.told(ADD, add(b"/n", amount))] == [ErrorCode.BAD_ARGUMENTS]
    assert story.machine.digest == before


@pytest.mark.parametrize(
    ("perms", "data", "err"),
    [(1, b"1", ErrorCode.NO_AUTH), (2, b"1", ErrorCode.NO_AUTH), (2, b"secret", ErrorCode.NO_AUTH), (3, b"1", 0)],
)
def test_it_takes_the_right_to_read_and_to_write(story: Story, perms: int, data: bytes, err: int) -> None:
    story.write(CREATE, create(b"/n", data, struct.pack(">ii", 1, perms) + packed(b"world") + packed(b"anyone")))
    assert story.write(ADD, add(b"/n", 1)).err == err


def test_what_else_is_refused(story: Story) -> None:
    story.write(CREATE, create(b"/n", b"1"))
    assert story.write(ADD, add(b"/none", 1)).err == ErrorCode.NO_NODE
    assert story.write(ADD, add(b"n", 1)).err == ErrorCode.BAD_ARGUMENTS
    assert story.write(ADD, add(b"/n", 1)[:-1]).err == ErrorCode.MARSHALLING_ERROR
    assert story.write(OpCode.MULTI, multi((ADD, add(b"/n", 1)))).err == ErrorCode.MARSHALLING_ERROR
    assert story.data(b"/n") == b"1"


def test_its_digits_count_for_a_quota(story: Story) -> None:
    quota(story, b"count=-1,bytes=-1=;byteHardLimit=9")
    assert story.write(ADD, add(b"/q/x", 1000)).err == 0
    assert story.data(STATS) == b"count=2,bytes=9"
    assert story.write(ADD, add(b"/q/x", 10_000)).err == ErrorCode.QUOTA_EXCEEDED
    assert story.data(b"/q/x") == b"1123"


def test_earlier_rules_know_none() -> None:
    story = Story()
    story.own(OpCode.RULES, rules(4))
    story.write(SET_DATA, set_data(b"/", b"1"))
    assert story.write(ADD, add(b"/", 1)).err == ErrorCode.UNIMPLEMENTED


def test_a_worker_passes_none_on_before_its_rules_hold_and_keeps_the_connection() -> None:
    node = Node((b"/",))
    client = connected(node)

    def errors(number: int) -> list[int]:
        node.propose(make_entry(OpCode.RULES, rules(number)))
        move(node)
        before = node.machine.applied_index
        client.send(
            framed(struct.pack(">ii", 1, SET_DATA) + make_set(b"/", b"1")) + framed(struct.pack(">ii", 2, ADD) + add(b"/", 1))
        )
        move(node)
        said = client.server.output(client.slot)
        client.server.output_sent(client.slot, len(said))
        return [node.machine.applied_index - before, *(decode_reply_header(each).err for each in split_message(said, 1000))]

    assert errors(4) == [1, 0, ErrorCode.UNIMPLEMENTED]
    assert errors(5) == [2, 0, 0]


@pytest.mark.parametrize(("wire", "asked", "told"), [(NATIVE, 16, 16), (NATIVE, 17, 17), (NATIVE, 1, 1), (TCP, 16, 0)])
def test_only_a_native_client_that_asks_is_told_of_it(wire: int, asked: int, told: int) -> None:
    """Earlier clients take any number but 0 to say that results are remembered."""
    node = Node((b"/",))
    client = opened(node, wire=wire)
    client.send(framed(ConnectRequest(0, 10_000, 0, bytes(16), protocol_version=asked).encode()))
    move(node)
    (said,) = split_message(client.server.output(client.slot), 1000)
    assert ConnectResponse.decode(said).protocol_version == told
