"""Goal: a copy of a tree comes to be what the servers have, whatever they went through.

Method: the server of a client that keeps a copy is killed, the second time for longer than the session lives.  Half of the tree is
changed meanwhile, and never again; the other half all the time, so that changes meet the reading of everything.  After each time
the copy is the tree, and so is what its listener has put together from the events."""

import contextlib
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from fastzk import Client
from fastzk.errors import FastzkError
from fastzk.recipes import TreeCache, TreeEvent, TreeEventType
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

SESSION_S = 4.0
WAIT_S = 60.0
MEANWHILE, ALWAYS = ([f"/tree/{a}{b}" for a in half for b in ("", "/x", "/y", "/x/z")] for half in ("abc", "def"))
PATHS = ["/tree", *MEANWHILE, *ALWAYS]


def change(client: Client, paths: list[str], chance: random.Random) -> None:
    """One znode comes, changes or goes, with all below it."""
    path = chance.choice(paths)
    try:
        match chance.randrange(3):
            case 0:
                client.create(path, b"new", makepath=True)
            case 1:
                client.set(path, b"%d" % chance.randrange(10**9))
            case 2:
                client.delete(path, recursive=True)
    except FastzkError:
        pass  # it is there, or not, or nobody knows


def read(client: Client) -> dict[str, bytes]:
    """The tree as it is, while nobody changes it."""
    client.sync("/")
    return {path: client.get(path)[0] for path in PATHS if client.exists(path)}


def half_of(tree: dict[str, bytes]) -> dict[str, bytes]:
    """What is changed only while there is no server."""
    return {path: data for path, data in dict(tree).items() if path in MEANWHILE}


@contextlib.contextmanager
def always_changing(client: Client) -> Iterator[None]:
    """Half of the tree."""
    is_over = threading.Event()

    def work() -> None:
        chance = random.Random(8)
        while not is_over.is_set():
            change(client, ALWAYS, chance)

    working = threading.Thread(target=work)
    working.start()
    try:
        yield
    finally:
        is_over.set()
        working.join()


def test_a_copy_is_right_after_all(ensemble: Ensemble) -> None:
    heard: dict[str, bytes] = {}
    used, *others = ensemble.nodes
    chance = random.Random(7)

    def on_event(event: TreeEvent) -> None:
        data = event.event_data
        if data is None:
            return
        if event.event_type is TreeEventType.NODE_REMOVED:
            del heard[data.path]
        else:
            assert (data.path in heard) is (event.event_type is TreeEventType.NODE_UPDATED)
            heard[data.path] = data.data

    with Client([node.native_host for node in others]) as writer, Client(used.native_host, timeout=SESSION_S) as client:
        tree = TreeCache(client, "/tree")
        tree.listen(on_event)
        tree.start()
        for is_expiring in (False, True):
            client.create(f"/session-{is_expiring}", ephemeral=True)
            session_id = client.session_id
            for path in MEANWHILE:
                writer.ensure_path(path)
            wait_for(lambda: half_of(heard).keys() == set(MEANWHILE), WAIT_S, "the copy to have what will be changed")
            used.kill9()
            for _ in range(100):
                change(writer, MEANWHILE, chance)
            if is_expiring:
                wait_for(lambda: writer.exists("/session-True") is None, WAIT_S, "the session to expire")
            missed = read(writer)
            assert 0 < len(half_of(missed)) < len(MEANWHILE), "some are to be gone, and some to be there"
            with always_changing(writer):
                ensemble.restart(used)
                wait_for(lambda: client.connected, WAIT_S, "the client to be back")
                wait_for(lambda missed=missed: half_of(heard) == half_of(missed), WAIT_S, "what was missed")
            assert not is_expiring or client.session_id != session_id
            real = read(writer)
            assert len(real) > 1, "a tree that is empty shows nothing"
            wait_for(lambda real=real: heard == real, WAIT_S, "the copy to be right")
            assert {path: data.data for path in PATHS if (data := tree.get_data(path))} == real


def test_a_copy_is_right_after_its_node_has_sent_it_on(ensemble: Ensemble) -> None:
    """As in a rolling restart.  Each znode is made once, so nothing tells later of one that came while the client moved."""
    used, *others = ensemble.followers()
    hosts = [used.native_host, *(node.native_host for node in others)]
    with Client(ensemble.leader().native_host) as writer, Client(hosts, randomize_hosts=False) as client:
        writer.create("/tree")
        with TreeCache(client, "/tree") as tree, ThreadPoolExecutor(1) as thread:
            port = client.server_info().port
            stopping = thread.submit(used.stop)
            while not stopping.done():
                for made in [writer.create_async("/tree/n-", sequence=True) for _ in range(3)]:
                    made.get()
            assert client.exists("/tree")
            assert client.server_info().port != port
            real = set(writer.get_children("/tree"))
            wait_for(lambda: tree.get_children("/tree") == real, WAIT_S, "the copy to be right")
