"""Goal: quotas of requests hold for whom they are set, for no one else, and never keep a session from living or ending.

Method: a node in this process (tests/support/serving.py) whose clock the test sets; the quotas are znodes that a client writes."""

import struct

import pytest

from support.model import packed
from support.serving import EXISTS, PING, ClientTwin, Node, connected, framed, make_create, make_set, move

THROTTLED = -127
CLOSE, SET_WATCHES = -11, 101


@pytest.fixture
def node() -> Node:
    return Node((b"/", b"/a"), workers=1)


def answers(client: ClientTwin) -> list[int]:
    """The errors of what the connection is sent."""
    data = client.server.output(client.slot)
    client.server.output_sent(client.slot, len(data))
    found = []
    while data:
        found.append(struct.unpack_from(">i", data, 16)[0])
        data = data[4 + struct.unpack_from(">i", data)[0] :]
    return found


def say(client: ClientTwin, op: int, body: bytes = b"", count: int = 1) -> None:
    client.server.take_bytes(client.slot, framed(struct.pack(">ii", 7, op) + body) * count, client.node.now_ms)


def ask(client: ClientTwin, op: int, body: bytes = b"", count: int = 1) -> list[int]:
    say(client, op, body, count)
    move(client.node)
    return answers(client)


def set_quota(client: ClientTwin, name: bytes, text: bytes) -> None:
    """Makes the znodes that are not there."""
    at = b"/zookeeper/quota"
    for part in name[1:].split(b"/"):
        at += b"/" + part
        say(client, 1, make_create(at))
    say(client, 1, make_create(at + b"/zookeeper_limits"))
    say(client, 5, make_set(at + b"/zookeeper_limits", text))
    move(client.node)
    assert answers(client)[-1] == 0


def see(path: bytes) -> bytes:
    return packed(path) + b"\0"


def test_a_part_of_the_tree_is_asked_so_often_in_a_second(node: Node) -> None:
    owner, client = connected(node), connected(node)
    assert ask(owner, 1, make_create(b"/a")) == [0]
    set_quota(owner, b"/a", b"count=-1,bytes=-1=;requestsPerSecond=5")
    assert ask(client, EXISTS, see(b"/a"), 7) == [0] * 5 + [THROTTLED] * 2
    assert ask(client, EXISTS, see(b"/a/b")) == [THROTTLED]
    assert ask(client, 5, make_set(b"/a", b"")) == [THROTTLED]
    assert ask(client, EXISTS, see(b"/ab")) == [-101], "another part"
    assert ask(client, EXISTS, see(b"/"), 100) == [0] * 100
    assert ask(client, PING) == ask(client, SET_WATCHES, struct.pack(">qiii", 0, 0, 0, 0)) == [0]
    node.now_ms += 200
    assert ask(client, EXISTS, see(b"/a"), 2) == [0, THROTTLED]
    node.now_ms += 10_000
    assert ask(client, EXISTS, see(b"/a"), 7) == [0] * 5 + [THROTTLED] * 2
    set_quota(owner, b"/a", b"count=-1,bytes=-1")
    assert ask(client, EXISTS, see(b"/a"), 100) == [0] * 100
    assert ask(client, CLOSE) == [0]


@pytest.mark.parametrize("name", [b"ip:10.0.0.7", b"digest:bob", b"digest:bob:hash"])
def test_a_client_has_a_limit_over_all_its_connections(node: Node, name: bytes) -> None:
    owner = connected(node)
    first, second, other = (connected_from(node, address) for address in (b"10.0.0.7", b"10.0.0.7", b"10.0.0.77"))
    if name.startswith(b"digest"):
        for client in (first, second):
            say(client, 100, struct.pack(">i", 0) + packed(b"digest") + packed(b"bob:x"))
            ((slot, *_),) = client.server.asked()
            client.server.admit(slot, 0, [("digest", "bob:hash")])
            move(node)
            assert answers(client) == [0]
    set_quota(owner, b"/zookeeper/clients/" + name, b"count=-1,bytes=-1=;requestsPerSecond=5;requestsUnderWay=3")
    assert ask(first, EXISTS, see(b"/"), 3) == [0] * 3
    assert ask(second, EXISTS, see(b"/"), 3) == [0, 0, THROTTLED]
    assert ask(other, EXISTS, see(b"/"), 10) == [0] * 10
    node.now_ms += 1000
    say(first, 5, make_set(b"/none", b""), 3)
    say(second, 5, make_set(b"/none", b""))
    assert answers(second) == [THROTTLED], "three are under way"
    move(node)
    assert answers(first) == [-101] * 3
    assert ask(second, 5, make_set(b"/none", b"")) == [-101]
    say(second, 5, make_set(b"/none", b""))
    second.server.close_slot(second.slot)
    node.now_ms += 1000
    say(first, 5, make_set(b"/none", b""), 4)
    assert first.server.counters()["outstanding"] == 3, "what the other had under way went with it"


def connected_from(node: Node, address: bytes) -> ClientTwin:
    """A client from there."""
    client = connected(node)
    client.server.close_slot(client.slot)
    client.slot = client.server.open_slot(0, node.now_ms, address)
    client.server.take_bytes(client.slot, framed(struct.pack(">iqiQ", 0, 0, 10_000, 0) + packed(bytes(16)) + b"\0"), node.now_ms)
    move(node)
    assert client.server.output(client.slot)
    client.server.output_sent(client.slot, len(client.server.output(client.slot)))
    return client


def test_none_holds_for_the_super_user(node: Node) -> None:
    owner, client = connected(node), connected_from(node, b"10.0.0.7")
    assert ask(owner, 1, make_create(b"/a")) == [0]
    for name in (b"/a", b"/zookeeper/clients/ip:10.0.0.7"):
        set_quota(owner, name, b"count=-1,bytes=-1=;requestsPerSecond=2")
    assert ask(client, EXISTS, see(b"/a"), 3) == [0, 0, THROTTLED]
    say(client, 100, struct.pack(">i", 0) + packed(b"digest") + packed(b"super:x"))
    ((slot, *_),) = client.server.asked()
    client.server.admit(slot, 0, [("digest", "super:hash"), ("super", "")])
    move(node)
    assert answers(client) == [0]
    node.now_ms += 1000
    assert ask(client, EXISTS, see(b"/a"), 10) == [0] * 10
    assert ask(owner, EXISTS, see(b"/a"), 3) == [0, 0, THROTTLED], "he takes nothing from the others, and gives them nothing"
