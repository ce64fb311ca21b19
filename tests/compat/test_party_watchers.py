"""Goal: members are seen while they live, and functions are told of every state, through the end of a session, too.

Method: clients against a real worker and a whole node.  A session is ended by a second client that speaks for it and closes it."""

import queue
import socket
import sys
from contextlib import suppress
from typing import Any

import pytest
from kazoo.client import KazooClient

from fastzk import Client
from fastzk.data import ACL, ANYONE_ID_UNSAFE, OPEN_ACL_UNSAFE, WatchedEvent
from fastzk.defs import ClientState, EventType, Perms
from fastzk.errors import NotEmptyError
from fastzk.recipes import ChildrenWatch, DataWatch, Lock, Party, TreeCache
from fastzk.testing.ensemble import wait_for

WAIT_S = 20.0

Clients = tuple[Client, Client]


def end_session(client: Client, hosts: str) -> None:
    """Returns when the client knows, and has a new session."""
    states: queue.Queue[ClientState] = queue.Queue()
    client.add_listener(states.put)
    with Client(hosts, client_id=client.client_id):
        pass
    while states.get(timeout=WAIT_S) is not ClientState.LOST:
        pass
    assert states.get(timeout=WAIT_S) is ClientState.CONNECTED
    client.remove_listener(states.put)


def test_members_are_seen_while_they_are_there(clients: Clients, native_hosts: tuple[str, str]) -> None:
    looker = Party(clients[0], "/members")
    assert (list(looker), len(looker)) == ([], 0)
    third = Client(native_hosts[0])
    third.start()
    with Party(clients[0], "/members", "a"), Party(clients[1], "/members", "b") as second:
        Party(third, "/members", "c").join()
        second.join()
        clients[0].sync("/")
        assert sorted(looker) == ["a", "b", "c"]
        third.stop()
        wait_for(lambda: sorted(looker) == ["a", "b"], WAIT_S, "the end of the third")
        assert second.leave() is True
        assert second.leave() is False
        wait_for(lambda: list(looker) == ["a"], WAIT_S, "the second to be gone")
    wait_for(lambda: len(looker) == 0, WAIT_S, "nobody to be left")


def test_a_member_remains_one_after_its_session(clients: Clients, native_hosts: tuple[str, str]) -> None:
    looker = Party(clients[1], "/members")
    with Party(clients[0], "/members", "a") as party:
        for _ in range(2):
            end_session(clients[0], native_hosts[0])
            wait_for(lambda: list(looker) == ["a"], WAIT_S, "the member to be back")
        (name,) = clients[1].get_children("/members")
        clients[1].delete(f"/members/{name}")
        wait_for(lambda: list(looker) == ["a"], WAIT_S, "the member to be back")
        party.leave()
        wait_for(lambda: len(looker) == 0, WAIT_S, "the member to be gone")
        end_session(clients[0], native_hosts[0])
        assert list(looker) == []


def test_kazoo_sees_the_same_members(clients: Clients, native_hosts: tuple[str, str]) -> None:
    kazoo = KazooClient(native_hosts[1])
    kazoo.start()
    theirs = kazoo.Party("/members", "kazoo")
    with Party(clients[0], "/members", "fastzk") as ours:
        theirs.join()
        clients[0].sync("/")
        assert sorted(ours) == sorted(theirs) == ["fastzk", "kazoo"]
        theirs.leave()
    kazoo.stop()
    kazoo.close()


def test_data_is_told_from_before_it_is_there_to_after_it_is_gone(clients: Clients, native_hosts: tuple[str, str]) -> None:
    told: queue.Queue[bytes | None] = queue.Queue()
    watch = DataWatch(clients[0], "/config", lambda data, stat: told.put(data))
    assert told.get(timeout=0) is None, "the first call is over when it is registered"
    clients[1].create("/config", b"1")
    assert told.get(timeout=WAIT_S) == b"1"
    clients[1].set("/config", b"2")
    assert told.get(timeout=WAIT_S) == b"2"
    end_session(clients[0], native_hosts[0])
    clients[1].set("/config", b"3")
    assert told.get(timeout=WAIT_S) == b"3", "what has not changed is not told again"
    clients[1].delete("/config")
    assert told.get(timeout=WAIT_S) is None
    watch.stop()
    clients[1].create("/config", b"4")
    clients[0].sync("/")
    clients[0].exists("/config")
    assert told.empty()


def test_children_are_told_and_who_has_enough_says_so(clients: Clients) -> None:
    told: queue.Queue[tuple[list[str], EventType | None]] = queue.Queue()

    @ChildrenWatch(clients[0], "/parent")
    def on_children(names: list[str], event: WatchedEvent | None) -> bool:
        told.put((sorted(names), event and event.type))
        return len(names) < 2

    assert told.get(timeout=0) == ([], None)
    clients[1].create("/parent/a", makepath=True)
    heard: Any = told.get(timeout=WAIT_S)
    while heard[0] != ["a"]:  # the parent alone may have been seen first
        heard = told.get(timeout=WAIT_S)
    clients[1].set("/parent", b"not their business")
    clients[1].create("/parent/b")
    names, event = told.get(timeout=WAIT_S)
    assert names == ["a", "b"]
    assert event in (EventType.CHILD, EventType.CHANGED), "the first of the two events may find both changes"
    clients[1].create("/parent/c")
    clients[0].sync("/")
    assert clients[0].exists("/parent/c") is not None
    assert told.empty()


def test_many_changes_end_with_the_last(clients: Clients) -> None:
    clients[0].create("/config", b"0")
    told: list[int] = []
    DataWatch(clients[0], "/config", lambda data, stat: told.append(int(data)))
    for result in [clients[1].set_async("/config", b"%d" % number) for number in range(1, 301)]:
        result.get()
    wait_for(lambda: told[-1] == 300, WAIT_S, "the last value")
    assert told == sorted(set(told))


def test_a_watch_has_one_function(clients: Clients) -> None:
    watch = DataWatch(clients[0], "/", lambda data, stat: None)
    with pytest.raises(RuntimeError, match="has its function already"):
        watch(print)


def watches_at(hosts: str) -> int:
    """How many a node's clients have."""
    host, _, port = hosts.rpartition(":")
    with socket.create_connection((host, int(port)), timeout=WAIT_S) as stream, stream.makefile() as answer:
        stream.sendall(b"wchs")
        return int(answer.read().rpartition("Total watches:")[2])


def test_a_stopped_watch_leaves_nothing_at_the_server(clients: Clients, native_hosts: tuple[str, str]) -> None:
    clients[0].create("/parent")
    told: queue.Queue[object] = queue.Queue()
    watches = [
        DataWatch(clients[0], "/parent", lambda data, _: told.put(data)),
        DataWatch(clients[0], "/missing", lambda data, _: told.put(data)),
        ChildrenWatch(clients[0], "/parent", told.put),
    ]
    assert watches_at(native_hosts[1]) == 2, "one for each path"
    for watch in watches:
        watch.stop()
    wait_for(lambda: watches_at(native_hosts[1]) == 0, WAIT_S, "no watch to be left")
    DataWatch(clients[0], "/parent", lambda data, _: False)
    wait_for(lambda: watches_at(native_hosts[1]) == 0, WAIT_S, "none of who has enough, either")
    assert told.qsize() == 3, "a function hears nothing of its end"


def test_a_membership_ends_with_its_client_s_life_and_can_begin_again(clients: Clients) -> None:
    party = Party(clients[0], "/members", "a")
    party.join()
    clients[0].restart()
    assert (party.participating, list(party)) == (False, [])
    party.join()
    assert (party.participating, list(party)) == (True, ["a"])


def test_a_function_that_exits_takes_no_other_one_s_turn(clients: Clients, caplog: pytest.LogCaptureFixture) -> None:
    """SystemExit is no Exception, and would end the thread without a word."""
    client = clients[0]
    told: queue.Queue[Any] = queue.Queue()
    lock, tree = Lock(client, "/lock"), TreeCache(client, "/tree")
    for listen in (lock.add_listener, tree.listen):
        listen(sys.exit)
        listen(told.put)
    client.exists("/tree", watch=sys.exit)
    client.create("/tree")
    client.exists("/later", watch=told.put)
    client.create("/later")
    assert told.get(timeout=WAIT_S).path == "/later"
    assert "SystemExit" in caplog.text
    with lock:
        client.delete(lock.znode)
        assert told.get(timeout=WAIT_S).path == "/lock"
    with tree:
        assert told.get(timeout=WAIT_S).event_data.path == "/tree"


def test_a_member_who_may_not_come_again_knows_it(clients: Clients, caplog: pytest.LogCaptureFixture) -> None:
    party = Party(clients[0], "/members", "a")
    party.join()
    clients[0].set_acls("/members", [ACL(Perms.ALL & ~Perms.CREATE, ANYONE_ID_UNSAFE)])
    clients[0].delete("/members/" + clients[0].get_children("/members")[0])
    wait_for(lambda: not party.participating, 5, "it to be refused")
    assert "cannot be made again" in caplog.text
    clients[0].set_acls("/members", OPEN_ACL_UNSAFE)
    with party:
        assert list(party) == ["a"]


def test_a_member_comes_again_though_its_parents_are_removed_while_it_makes_them(clients: Clients) -> None:
    path = "/a/b/c/d/members"
    with Party(clients[0], path, "a") as party:
        for _ in range(200):
            with suppress(NotEmptyError):
                clients[1].delete("/a", recursive=True)
        clients[0].sync("/")
        wait_for(lambda: list(party) == ["a"], 5, "it to come again")
