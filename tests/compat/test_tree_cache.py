"""Goal: a copy of a tree is what the servers have, and says what became of it.

Method: clients against a real worker and a whole node.  What listeners were told is put together again, and must be the tree, too.
Cut connections and killed servers are in tests/process/test_tree_cache_kills.py."""

import queue

import pytest

from fastzk import Client
from fastzk.errors import CacheLimitError, ConnectionClosedError
from fastzk.recipes import TreeCache, TreeEvent, TreeEventType
from fastzk.testing.ensemble import wait_for

WAIT_S = 20.0

Clients = tuple[Client, Client]
Told = tuple[TreeEventType, str, bytes]


def listen(tree: TreeCache) -> queue.Queue[Told]:
    told: queue.Queue[Told] = queue.Queue()

    @tree.listen
    def on_event(event: TreeEvent) -> None:
        data = event.event_data
        told.put((event.event_type, data.path if data else "", data.data if data else b""))

    return told


def next_of(told: queue.Queue[Told], count: int) -> list[Told]:
    return [told.get(timeout=WAIT_S) for _ in range(count)]


def test_all_that_is_there_and_each_change_is_told(clients: Clients) -> None:
    for path in ("/app/a/b", "/apple"):
        clients[0].create(path, path.encode(), makepath=True)
    tree = TreeCache(clients[0], "/app")
    told = listen(tree)
    with tree:
        added, updated, removed = TreeEventType.NODE_ADDED, TreeEventType.NODE_UPDATED, TreeEventType.NODE_REMOVED
        first = [told.get(timeout=0) for _ in range(4)]
        assert first == [
            (added, "/app", b""),
            (added, "/app/a", b""),
            (added, "/app/a/b", b"/app/a/b"),
            (TreeEventType.INITIALIZED, "", b""),
        ]
        assert tree.get_children("/app") == {"a"}
        data = tree.get_data("/app/a/b")
        assert data is not None
        assert (data.data, data.stat.version) == (b"/app/a/b", 0)
        clients[1].create("/app/c", b"1")
        assert next_of(told, 1) == [(added, "/app/c", b"1")]
        clients[1].set("/app/c", b"2")
        assert next_of(told, 1) == [(updated, "/app/c", b"2")]
        clients[1].delete("/app", recursive=True)
        gone = [("/app", b""), ("/app/a", b""), ("/app/a/b", b"/app/a/b"), ("/app/c", b"2")]
        assert sorted(next_of(told, 4)) == [(removed, path, data) for path, data in gone]
        assert tree.get_data("/app") is None
        assert tree.get_children("/app") is None
        clients[1].create("/app/a", b"again", makepath=True)
        assert next_of(told, 2) == [(added, "/app", b""), (added, "/app/a", b"again")]
    with pytest.raises(ConnectionClosedError, match="was closed"):
        tree.get_data("/app")
    with pytest.raises(ConnectionClosedError, match="was closed"):
        tree.start()


def test_the_end_of_a_session_loses_nothing(clients: Clients, native_hosts: tuple[str, str]) -> None:
    for name in "abc":
        clients[0].create(f"/app/{name}/x", makepath=True)
    with TreeCache(clients[0], "/app") as tree:
        for number in range(3):
            with Client(native_hosts[0], client_id=clients[0].client_id):
                pass
            clients[1].delete(f"/app/{'abc'[number]}", recursive=True)
            clients[1].create(f"/app/{number}")
            names = {*"abc"[number + 1 :], *map(str, range(number + 1))}
            wait_for(lambda names=names: tree.get_children("/app") == names, WAIT_S, "the copy to be right")
            clients[1].create(f"/app/{number}/y")
            wait_for(lambda number=number: tree.get_children(f"/app/{number}") == {"y"}, WAIT_S, "the copy to follow")


def test_a_listener_that_fails_harms_nobody(clients: Clients) -> None:
    clients[0].create("/app/a/b", makepath=True)
    tree = TreeCache(clients[0], "/")
    tree.listen(lambda event: 1 / 0)
    told = listen(tree)
    with tree:
        assert tree.get_children("/app/a") == {"b"}
        assert "/app/a/b" in [path for _, path, _ in next_of(told, told.qsize())]


def test_a_copy_has_the_limits_that_it_was_given(clients: Clients) -> None:
    clients[0].create("/app/a/b/c", makepath=True)
    with TreeCache(clients[0], "/app", max_depth=1) as tree:
        assert tree.get_children("/app") == {"a"}
        assert tree.get_children("/app/a") == set()
        clients[1].create("/app/a/d")
        clients[1].create("/app/e")
        wait_for(lambda: tree.get_children("/app") == {"a", "e"}, WAIT_S, "the copy to follow")
        assert tree.get_children("/app/a") == set()
        for path in ("/app/a/b", "/", "/apple"):
            with pytest.raises(ValueError, match="is not in the copy of /app, to a depth of 1"):
                tree.get_data(path)
    with pytest.raises(CacheLimitError, match="the tree /app has more than 5 znodes"):
        TreeCache(clients[0], "/app", max_znodes=5).start()
    tree = TreeCache(clients[0], "/app", max_znodes=6)
    told = listen(tree)
    with tree:
        next_of(told, 7)
        clients[1].create("/app/f")
        assert next_of(told, 1) == [(TreeEventType.ENDED, "", b"")]
        with pytest.raises(CacheLimitError):
            tree.get_children("/app")


def test_a_copy_ends_with_its_client(clients: Clients, native_hosts: tuple[str, str]) -> None:
    with Client(native_hosts[0]) as third:
        tree = TreeCache(third, "/")
        told = listen(tree)
        tree.start()
        while not told.empty():
            told.get()
    assert next_of(told, 1) == [(TreeEventType.ENDED, "", b"")]
    with pytest.raises(ConnectionClosedError, match="the client was stopped"):
        tree.get_data("/")
    with pytest.raises(ConnectionClosedError, match="not started"):
        TreeCache(third, "/").start()
