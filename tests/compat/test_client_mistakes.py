"""Goal: what is typed by habit or by mistake works, or is named at once: nothing is taken for something else without a word.

Method: a real worker and a whole node; each mistake in a tree of its own, which must be as it was."""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Any, cast

import numpy
import pytest

import fastzk
from fastzk import AsyncClient, Client, recipes
from fastzk.data import WatchedEvent
from fastzk.defs import ClientState
from fastzk.errors import BadVersionError, ConfigurationError, InvalidPathError, NodeExistsError, NoNodeError
from fastzk.recipes import ChildrenWatch, Configuration, DataWatch, Election, Lock, Registry, Semaphore, TreeCache, aio
from fastzk.testing.ensemble import wait_for

Clients = tuple[Client, Client]


async def unheard(*arguments: object) -> None:
    """What threads cannot run."""


class Unheard:
    async def __call__(self, *arguments: object) -> None:
        """The same, as an object."""


# ---- paths


@pytest.mark.parametrize("path", ["", "//"])
def test_an_empty_path_deletes_nothing(native_hosts: tuple[str, str], clients: Clients, path: str) -> None:
    """An empty variable was the root: with a chroot all of the application's tree went, and the chroot, too."""
    clients[0].create("/app/a", makepath=True)
    with Client(f"{native_hosts[0]}/app") as below:
        for client in (clients[0], below):
            calls: list[Callable[[], object]] = [
                partial(client.delete, path, recursive=True),
                partial(client.delete, path),
                partial(client.delete_async, path),
                partial(client.transaction().delete, path),
            ]
            for call in calls:
                with pytest.raises(InvalidPathError, match="empty; the root is /"):
                    call()
        assert below.get_children("/") == ["a"]


def test_an_empty_path_is_the_chroot_or_a_mistake(native_hosts: tuple[str, str], clients: Clients) -> None:
    with Client(f"{native_hosts[0]}/app") as below:
        below.ensure_path("")
        below.set("", b"x")
        assert below.get("")[0] == below.get("/")[0] == b"x"
    calls: list[Callable[..., object]] = [clients[0].get, clients[0].exists, clients[0].get_children, clients[0].ensure_path]
    for call in (*calls, partial(clients[0].set, value=b""), partial(clients[0].create, sequence=True)):
        with pytest.raises(InvalidPathError, match="empty; the root is /"):
            call("")


# ---- functions


@pytest.mark.parametrize("function", [unheard, Unheard(), partial(unheard, 1), Unheard().__call__])
def test_an_async_function_is_for_an_async_client(clients: Clients, function: Callable[..., Any]) -> None:
    """They were taken, and never ran."""
    client = clients[0]
    takers: list[Callable[[Callable[..., Any]], object]] = [
        lambda function: client.get("/", watch=function),
        lambda function: client.exists("/", function),
        lambda function: client.get_children_async("/", function),
        lambda function: client.get_config(watch=function),
        lambda function: client.add_watch("/", function),
        client.add_listener,
        DataWatch(client, "/"),
        ChildrenWatch(client, "/"),
        Configuration(client, "/c").watch,
        Configuration(client, "/c").update,
        partial(Registry(client).watch, "web"),
        TreeCache(client, "/").listen,
        Lock(client, "/l").add_listener,
        Semaphore(client, "/s").add_listener,
        Election(client, "/e").run,
    ]
    for take in takers:
        with pytest.raises(TypeError, match="async"):
            take(function)
    assert client.exists("/e") is None, "nobody was elected for nothing"


def test_a_coroutine_that_nobody_awaits_is_named(clients: Clients, caplog: pytest.LogCaptureFixture) -> None:
    told = threading.Event()
    client = clients[0]
    client.get_async("/").rawlink(lambda result: unheard(result))
    client.get_async("/").rawlink(lambda result: told.set())
    assert told.wait(10.0)
    assert "is async, and was not run" in caplog.text


def test_any_object_that_can_be_called_may_watch(clients: Clients) -> None:
    """One without a hash ended the client's own thread."""

    @dataclass
    class Handler:
        heard: list[WatchedEvent]

        def __call__(self, event: WatchedEvent) -> None:
            self.heard.append(event)

    client = clients[0]
    with pytest.raises(TypeError, match="unhashable"):
        client.exists("/a", watch=Handler([]))
    client.create("/a")


# ---- recipes


def test_who_one_is_may_be_left_out(clients: Clients) -> None:
    client = clients[0]
    makers: list[Callable[[Any], Any]] = [
        lambda identifier: Lock(client, "/l", identifier),
        lambda identifier: Semaphore(client, "/s", identifier),
        lambda identifier: Election(client, "/e", identifier),
        lambda identifier: recipes.DoubleBarrier(client, "/d", 1, identifier),
        lambda identifier: recipes.Party(client, "/p", identifier),
    ]
    for make in makers:
        for identifier in (None, b"me", "me"):
            with make(identifier):
                pass
        with pytest.raises(TypeError, match="'identifier'"):
            make(2)
    with Lock(client, "/l", None), Semaphore(client, "/s", b"me"):
        assert Lock(client, "/l").contenders() == [""]
        assert Semaphore(client, "/s").lease_holders() == ["me"]


@pytest.mark.parametrize("kind", [Lock, Semaphore])
def test_a_path_is_a_string(clients: Clients, kind: Any) -> None:
    for arguments in ((clients[0], None), (clients[0], b"/l"), ("/l", clients[0])):
        with pytest.raises(TypeError, match="'path'"):
            kind(*arguments)


def test_an_argument_of_another_type_is_named(clients: Clients) -> None:
    client: Any = clients[0]
    for name, call in (
        ("max_leases", lambda: Semaphore(client, "/s", max_leases=cast(int, "2"))),
        ("num_clients", lambda: recipes.DoubleBarrier(client, "/d", cast(int, "2"))),
        ("priority", lambda: recipes.LockingQueue(client, "/q").put(b"x", cast(int, "high"))),
        ("duration", lambda: recipes.NonBlockingLease(client, "/lease", cast(timedelta, 70))),
        ("default", lambda: recipes.Counter(client, "/n", cast(int, "0"))),
    ):
        with pytest.raises(TypeError, match=f"'{name}'"):
            call()


def test_a_whole_number_stays_one(clients: Clients) -> None:
    """Half a one more, and nobody else could read it."""
    counter = recipes.Counter(clients[0], "/n")
    counter += 1
    with pytest.raises(TypeError, match=r"'amount' \(int expected, not 0\.5\)"):
        counter += 0.5
    assert recipes.Counter(clients[0], "/n").value == 1
    assert recipes.Counter(clients[0], "/f", default=0.5).add(1) == 1.5
    counter += cast(int, numpy.int64(2))
    assert recipes.Counter(clients[0], "/n").value == 3
    counter -= numpy.uint8(5)
    assert counter.value == -2


@pytest.mark.parametrize("kind", [aio.Lock, aio.Counter, aio.DataWatch])
def test_a_recipe_for_asyncio_says_whom_it_serves(clients: Clients, kind: Any) -> None:
    with pytest.raises(TypeError, match=r"needs an AsyncClient.*fastzk\.recipes"):
        kind(clients[0], "/l")


def test_a_configuration_is_changed_as_a_dict_is(clients: Clients) -> None:
    """A mapping that the function returned was dropped, and nothing written."""
    config = Configuration(clients[0], "/c")
    assert config.update(host="db1", port=1).values == {"host": "db1", "port": 1}
    assert config.update({"port": 2}, name="x").values == {"host": "db1", "port": 2, "name": "x"}
    assert config.update(lambda values: {**values, "port": 3}).values == {"host": "db1", "port": 3, "name": "x"}
    assert config.update(lambda values: values.pop("name")).values == {"host": "db1", "port": 3}
    version = config.read().version
    assert config.update().version == config.update(lambda values: None).version == version
    with pytest.raises(TypeError, match="not both"):
        config.update(lambda values: None, port=4)


def test_a_part_that_a_function_returns_is_not_the_whole(clients: Clients) -> None:
    config = Configuration(clients[0], "/c")
    config.update(db={"host": "db1"}, more=[{"a": 1}])
    assert config.update(lambda values: values["db"]).values == {"db": {"host": "db1"}, "more": [{"a": 1}]}
    assert config.update(lambda values: values["more"][0]).values == {"db": {"host": "db1"}, "more": [{"a": 1}]}
    assert config.update(lambda values: values.setdefault("new", {})).values["db"] == {"host": "db1"}
    assert config.update(lambda values: values.pop("db")).values == {"new": {}, "more": [{"a": 1}]}


def test_nor_is_a_default_for_a_part_that_is_missing(clients: Clients) -> None:
    config = Configuration(clients[0], "/c")
    before = config.update(db="db1", jobs={"a": {}})
    for change in (
        lambda values: values.pop("gone", {}),
        lambda values: values.pop("gone", {"port": 1}),
        lambda values: values["jobs"].pop("gone", None) or {},
        lambda values: values.get("gone", {}).setdefault("gone", {}),
        lambda values: values.get("gone", {}).pop("gone", {}),
    ):
        with pytest.warns(RuntimeWarning, match="lacks some of the names"):
            assert config.update(change) == before
    empty = config.update(lambda values: values.clear())
    assert (empty.values, config.update(db="db2").values, config.rollback(empty.version).values) == ({}, {"db": "db2"}, {})


def test_what_is_changed_in_place_counts_whatever_is_returned(clients: Clients) -> None:
    def count(values: dict[str, Any]) -> dict[str, int]:
        values["n"] += 1
        return {"n": values["n"]}

    config = Configuration(clients[0], "/c")
    config.update(n=1, db="db1")
    with pytest.warns(RuntimeWarning, match="lacks some of the names"):
        assert config.update(count).values == {"n": 2, "db": "db1"}
    assert config.update(lambda values: (dict(values), values.update(n=3))[0]).values == {"n": 3, "db": "db1"}
    assert config.update(lambda values: {**values, "host": values.pop("db")}).values == {"n": 3, "host": "db1"}


def test_no_name_is_lost_by_what_a_function_returns(clients: Clients) -> None:
    def in_a_shallow_copy(values: dict[str, Any]) -> dict[str, Any]:
        new = dict(values)
        new["db"]["port"], new["host"] = 7, "b"
        return new

    config = Configuration(clients[0], "/c")
    before = config.update(host="a", db={"host": "d"})
    for change in (lambda values: values.pop("gone", {"host": ""}), lambda values: values["db"] | {"port": 2}):
        with pytest.warns(RuntimeWarning, match="lacks some of the names"):
            assert config.update(change) == before
    assert config.update(in_a_shallow_copy).values == {"host": "b", "db": {"host": "d", "port": 7}}


def test_a_timeout_may_be_infinite(clients: Clients, run: Callable[..., Any]) -> None:
    first, second = Lock(clients[0], "/lock"), Lock(clients[1], "/lock")
    assert first.acquire(timeout=float("inf"))
    asked = run(lambda: second.acquire(timeout=float("inf")) and second.release())
    wait_for(lambda: len(first.contenders()) == 2, 20, "the second one to wait")
    first.release()
    assert asked.result(20)
    assert clients[0].create("/a/b/c/d", makepath=True, timeout=float("inf")) == "/a/b/c/d"


def test_a_znode_that_holds_something_else_is_named(clients: Clients) -> None:
    clients[0].create("/text", b"no JSON")
    with pytest.raises(ValueError, match="/text holds no configuration"):
        Configuration(clients[0], "/text").read()


def test_a_port_is_a_number_for_who_finds_it(clients: Clients) -> None:
    registry = Registry(clients[0])
    registry.register("web", "h", cast(int, "80"))
    assert [each.port for each in registry.discover("web")] == [80]


@pytest.mark.parametrize(
    "make", [Lock, Semaphore, Election, Configuration, recipes.Counter, recipes.Barrier, recipes.Party, TreeCache]
)
def test_a_recipe_for_threads_says_whom_it_serves(make: Any) -> None:
    """Coroutines were taken for answers: Barrier.wait() gave False at once."""
    for client in (AsyncClient("127.0.0.1:1"), "127.0.0.1:1"):
        with pytest.raises(TypeError, match=r"needs a Client.*fastzk\.recipes\.aio"):
            make(client, "/a")


# ---- what kazoo's and redis' users type


def test_an_error_says_how_it_is_typed_here(clients: Clients) -> None:
    client: Any = clients[0]
    with pytest.raises(AttributeError, match=r"recipes are in fastzk\.recipes: Lock\(client, \.\.\.\)"):
        client.Lock("/l")
    with pytest.raises(AttributeError, match=r"has no attribute 'hset'$"):
        client.hset("/a", "b")
    with pytest.raises(TypeError, match=r"text\.encode\(\) gives, not str"):
        client.create("/a", "text")
    with pytest.raises(NoNodeError) as caught:
        client.create("/none/below")
    assert caught.value.__notes__ == ["It is the parent that is missing: makepath=True makes it."]
    for name in ("timeout", "connect_timeout"):
        with pytest.raises(ConfigurationError, match=f"^{name} '10' is no time in seconds"):
            Client("127.0.0.1:1", **{name: cast(float, "10")})


# ---- transactions


def test_a_transaction_can_raise(clients: Clients) -> None:
    client = clients[0]
    client.create("/a")

    def make_both() -> None:
        with client.transaction(check=True) as transaction:
            transaction.create("/b")
            transaction.create("/a")

    with pytest.raises(NodeExistsError):
        make_both()
    transaction = client.transaction()
    transaction.create("/b")
    transaction.check("/a", 7)
    with pytest.raises(BadVersionError):
        transaction.commit(check=True)
    with client.transaction() as transaction:
        transaction.create("/a")
    reads = client.multi_read()
    reads.get("/none")
    with pytest.raises(NoNodeError):
        reads.commit(check=True)
    assert client.exists("/b") is None


# ---- what an object says of itself


def test_a_client_says_where_it_is_connected(native_hosts: tuple[str, str]) -> None:
    address = native_hosts[0]
    client = Client(f"{address}/app")
    assert repr(client) == f"<Client {address}/app: not started>"
    with client:
        assert repr(client) == f"<Client {address}/app: CONNECTED to {address}, session {client.session_id:#x}>"
    assert repr(client) == f"<Client {address}/app: not started>"
    assert client.state is ClientState.LOST
    assert repr(AsyncClient(address)) == f"<AsyncClient {address}: not started>"


def test_the_package_has_a_version() -> None:
    assert fastzk.__version__.count(".") == 2


@pytest.mark.parametrize("path", ["app/x", "/app//x", "/app/x/"])
def test_recipes_put_slashes_right_as_calls_do(clients: Clients, path: str) -> None:
    client = clients[0]
    with Semaphore(client, path), TreeCache(client, path) as tree:
        assert Semaphore(clients[1], "/app/x").acquire(blocking=False) is False
        client.create("/app/x/new", b"1")
        wait_for(lambda: "new" in (tree.get_children(path) or ()), 5, "the copy to follow")
        assert tree.get_data(f"{path}/new") == tree.get_data("/app/x/new") is not None
    told: list[list[recipes.Instance]] = []
    registry = Registry(client, path)
    with registry.watch("web", told.append):
        instance = registry.register("web", "10.0.0.1")
        wait_for(lambda: told[-1] == [instance], 5, "the watcher to be told")
        registry.unregister(instance)


def test_credentials_may_come_from_an_iterator(native_hosts: tuple[str, str]) -> None:
    with Client(native_hosts[0], auth_data=zip(["digest"], ["ada:secret"], strict=True)) as client:
        assert "digest" in [each.scheme for each in client.whoami()]


def test_a_tree_of_another_version_is_not_deleted(clients: Clients) -> None:
    client = clients[0]
    client.create("/app/a", makepath=True)
    with pytest.raises(BadVersionError):
        client.delete("/app", 9, recursive=True)
    assert client.exists("/app/a")
    assert client.delete("/app", 0, recursive=True)
    assert client.delete("/app", 0, recursive=True), "what is missing is no fault there"
