"""Goal: a worker without a watch is told no changes, and the first watch that it gets misses none.

Method: a node in this process (tests/support/serving.py) with two workers, moved by hand; each client is a twin that knows which
events are due."""

from collections.abc import Callable

import pytest

from support.serving import GET_CHILDREN, GET_DATA, ClientTwin, Node, connected, heard, make_create, make_set, move
from support.twin import ADD_WATCH

CHANGE, CREATE, SET_DATA = 2, 1, 5
WATCHES: dict[str, Callable[[ClientTwin], bytes]] = {
    "getData": lambda client: client.read(GET_DATA, b"/a", True),
    "addWatch": lambda client: client.watch(ADD_WATCH, b"/a", 0),
    "setWatches": lambda client: client.rewatch(client.node.machine.applied_zxid + 9, ((b"/a",), (), ())),
    "between writes": lambda client: (
        client.request(SET_DATA, make_set(b"/", b""))
        + client.read(GET_DATA, b"/a", True)
        + client.request(SET_DATA, make_set(b"/", b""))
    ),
}


class Two:
    """A client of worker 0, and one of worker 1 that writes."""

    def __init__(self) -> None:
        self.node = Node((b"/", b"/a"))
        self.client, self.writer = connected(self.node, 0), connected(self.node, 1)
        self.write(CREATE, make_create(b"/a"))

    def sweep(self, times: int) -> None:
        for _ in range(times):
            self.client.server.sweep_at(self.node.now_ms)

    def apply(self, op: int = SET_DATA, body: bytes = make_set(b"/a", b"x")) -> list[bytes]:
        """Has a write applied, and no worker hear of it yet; gives the paths that worker 0 will be told of."""
        before = len(self.node.streams[0])
        self.writer.send(self.writer.request(op, body))
        self.node.collect(1)
        self.node.apply()
        return [item.body for item in [*self.node.streams[0]][before:] if item.kind == CHANGE]

    def write(self, op: int = SET_DATA, body: bytes = make_set(b"/a", b"x")) -> list[bytes]:
        """The same, with all heard before and afterwards."""
        move(self.node)
        told = self.apply(op, body)
        self.node.deliver_all()
        return told

    def has_event(self) -> bool:
        """Whether the client's watch, which is answered, fires now."""
        heard(self.client)
        assert not self.client.asked
        self.write()
        return b"/a" in heard(self.client)


def test_changes_end_with_a_sweep_and_only_for_that_worker() -> None:
    two = Two()
    assert two.write() == [b"/a"]
    two.sweep(1)
    assert two.write() == []
    assert two.apply() == []
    assert [item.kind for item in two.node.streams[1]].count(CHANGE) == 1


def test_reads_without_a_watch_do_not_wait() -> None:
    two = Two()
    two.sweep(1)
    two.client.send(two.client.read(GET_DATA, b"/a", False) + two.client.read(GET_CHILDREN, b"/", False))
    heard(two.client)
    assert not two.client.asked
    assert two.write() == []


@pytest.mark.parametrize("has_engine_heard", [False, True])
@pytest.mark.parametrize("kind", WATCHES)
def test_the_first_watch_waits_for_changes_and_misses_none(kind: str, has_engine_heard: bool) -> None:
    two = Two()
    two.sweep(1)
    if has_engine_heard:
        move(two.node)
    two.client.send(WATCHES[kind](two.client))
    two.apply()
    two.node.deliver_all()
    assert not heard(two.client)
    two.sweep(3)
    move(two.node)
    move(two.node)
    assert two.has_event()


def test_changes_go_on_while_there_is_a_watch_and_for_a_sweep_more() -> None:
    two = Two()
    two.client.send(WATCHES["getData"](two.client))
    two.sweep(3)
    assert two.has_event()
    two.sweep(1)
    assert two.write() == [b"/a"]
    two.sweep(1)
    assert two.write() == []


def test_changes_go_on_while_the_engine_has_a_read_that_will_watch() -> None:
    two = Two()
    two.client.send(WATCHES["between writes"](two.client))
    two.node.collect(0)
    two.sweep(3)
    move(two.node)
    assert two.has_event()


def test_limits_of_quotas_are_told_to_every_worker() -> None:
    two = Two()
    two.sweep(1)
    limits = b"/zookeeper/quota/a/zookeeper_limits"
    assert two.write(CREATE, make_create(b"/zookeeper/quota/a")) == []
    assert two.write(CREATE, make_create(limits)) == [limits, b"/zookeeper/quota/a"]
    assert two.write(SET_DATA, make_set(limits, b"count=5")) == [limits]
