"""Goal: each item of a set belongs to one member at a time, and to somebody as soon as the members agree.

Method: clients against a real worker and a whole node, with kazoo's own partitioner at the same path.  Each member is served by a
thread as its documentation says; what it has is written down when it gets it and before it lets go."""

import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import pytest
from kazoo.client import KazooClient

from fastzk import Client
from fastzk.recipes import PartitionState, SetPartitioner
from fastzk.testing.ensemble import wait_for

WAIT_S = 20.0
SETTLED_S = 0.1
ITEMS = range(7)

Clients = tuple[Client, Client]
Run = Callable[..., Future[object]]


class Owners:
    """Who has what.  Any member may take part that has the methods of kazoo's."""

    def __init__(self) -> None:
        self.of: dict[int, Any] = {}
        self._lock = threading.Lock()

    def serve(self, member: Any) -> None:
        """Until the member fails."""
        while not member.failed:
            if member.acquired:
                items = list(member)
                with self._lock:
                    assert not self.of.keys() & set(items), f"{items} belong to somebody: {self.of}"
                    self.of |= dict.fromkeys(items, member)
                while member.acquired:
                    member.state_change_event.wait(0.1)
                    member.state_change_event.clear()
                with self._lock:
                    self.of = {item: owner for item, owner in self.of.items() if owner is not member}
            elif member.release:
                member.release_set()
            else:
                member.wait_for_acquire(0.1)

    def shares(self, *members: Any) -> list[int]:
        """How many items each has; nothing while there is one without an owner."""
        owners = list(dict(self.of).values())
        return [owners.count(member) for member in members] if len(owners) == len(ITEMS) else []


def test_items_follow_the_members(clients: Clients, run: Run) -> None:
    owners = Owners()
    first = SetPartitioner(clients[0], "/set", ITEMS, identifier="a", time_boundary=SETTLED_S)
    assert first.state is PartitionState.ALLOCATING
    assert list(first) == []
    served = [run(owners.serve, first)]
    wait_for(lambda: owners.shares(first) == [7], WAIT_S, "the first to have everything")
    second = SetPartitioner(clients[1], "/set", ITEMS, identifier="b", time_boundary=SETTLED_S)
    served.append(run(owners.serve, second))
    wait_for(lambda: owners.shares(first, second) == [4, 3], WAIT_S, "both to have their shares")
    assert sorted(first) == [0, 2, 4, 6]
    clients[0].stop()
    wait_for(lambda: owners.shares(second) == [7], WAIT_S, "the second to have everything")
    assert first.failed
    second.finish()
    assert clients[1].get_children("/set/party") == []
    assert [clients[1].get_children(f"/set/locks/{item}") for item in ITEMS] == [[]] * len(ITEMS)
    for done in served:
        done.result(WAIT_S)
    clients[0].start()


def test_who_waits_for_an_item_hears_of_new_members(clients: Clients) -> None:
    """A member that has not let go yet keeps the second waiting for its lock; the third's coming must not be lost on him."""
    first = SetPartitioner(clients[0], "/set", ITEMS, identifier="a", time_boundary=SETTLED_S)
    assert first.wait_for_acquire(WAIT_S)
    second = SetPartitioner(clients[1], "/set", ITEMS, identifier="b", time_boundary=SETTLED_S)
    wait_for(lambda: len(clients[0].get_children("/set/locks/1")) == 2, WAIT_S, "the second to wait for its first item")
    assert first.release
    assert sorted(first) == list(ITEMS), "until it lets go"
    third = SetPartitioner(clients[1], "/set", ITEMS, identifier="c", time_boundary=SETTLED_S)
    wait_for(lambda: len(clients[0].get_children("/set/locks/2")) == 2, WAIT_S, "the third to wait for its first item")
    first.release_set()
    assert [member.wait_for_acquire(WAIT_S) for member in (first, second, third)] == [True] * 3
    assert [list(member) for member in (first, second, third)] == [[0, 3, 6], [1, 4], [2, 5]]
    for member in (first, second, third):
        member.finish()


def test_kazoos_members_and_these_divide_one_set(clients: Clients, native_hosts: tuple[str, str], run: Run) -> None:
    kazoo = KazooClient(native_hosts[1])
    kazoo.start()
    owners = Owners()
    ours = SetPartitioner(clients[0], "/set", ITEMS, identifier="a", time_boundary=SETTLED_S)
    served = [run(owners.serve, ours)]
    wait_for(lambda: owners.shares(ours) == [7], WAIT_S, "the first to have everything")
    theirs = kazoo.SetPartitioner("/set", ITEMS, identifier="b", time_boundary=SETTLED_S, max_reaction_time=0.1)
    served.append(run(owners.serve, theirs))
    wait_for(lambda: owners.shares(ours, theirs) == [4, 3], WAIT_S, "both to have their shares")
    ours.finish()
    wait_for(lambda: owners.shares(theirs) == [7], WAIT_S, "kazoo's to have everything")
    theirs.finish()
    for done in served:
        done.result(WAIT_S)
    kazoo.stop()
    kazoo.close()


def test_items_may_come_from_iterators(clients: Clients) -> None:
    member = SetPartitioner(clients[0], "/shares", map(str, range(3)), lambda me, members, items: iter(items), time_boundary=0)
    for _ in range(2):
        assert member.wait_for_acquire(WAIT_S)
        assert list(member) == ["0", "1", "2"]
        member.release_set()
    member.finish()


def test_a_member_whose_function_exits_says_why_it_has_failed(clients: Clients, caplog: pytest.LogCaptureFixture) -> None:
    member = SetPartitioner(clients[0], "/shares", ITEMS, lambda *_: sys.exit("no way"), time_boundary=0)
    assert (member.wait_for_acquire(WAIT_S), member.failed) == (False, True)
    member.finish()
    assert "SystemExit: no way" in caplog.text


@pytest.mark.parametrize("items", [["a", "b", "a"], [1, "1"], ["logs", "logs/"]])
def test_an_item_that_is_named_twice_is_refused(clients: Clients, items: list[object]) -> None:
    with pytest.raises(ValueError, match=f"the item '{items[0]}' is in the set twice"):
        SetPartitioner(clients[0], "/shares", items, time_boundary=0)
    assert clients[0].exists("/shares") is None


def test_two_members_of_one_name_are_told(clients: Clients, caplog: pytest.LogCaptureFixture) -> None:
    members = [SetPartitioner(client, "/shares", ITEMS, time_boundary=0) for client in clients]
    wait_for(lambda: "some items get no owner" in caplog.text, WAIT_S, "the warning")
    for member in members:
        member.finish()
