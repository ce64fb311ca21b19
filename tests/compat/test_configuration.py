"""Goal: values are changed together or not at all, no change is lost, and an earlier version comes back.

Method: clients against a real worker and a whole node.  Processes are killed in tests/process/test_configuration_kills.py."""

import json
import queue
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import pytest

from fastzk import Client
from fastzk.data import ACL, ANYONE_ID_UNSAFE, Id, make_digest_acl
from fastzk.defs import Perms
from fastzk.errors import BadVersionError, NoAuthError, NoNodeError
from fastzk.recipes import Configuration, Lock, LockLostError, Settings

WAIT_S = 20.0

Clients = tuple[Client, Client]
Values = dict[str, Any]


def test_values_keep_their_types_and_change_together(clients: Clients) -> None:
    ours, theirs = (Configuration(client, "/app/config") for client in clients)
    assert ours.read() == Settings(0, {}, 0.0)
    told: queue.Queue[Settings] = queue.Queue()
    watch = theirs.watch(told.put)
    assert told.get(timeout=0) == Settings(0, {}, 0.0)
    values = {"host": "db1", "port": 5432, "ratio": 0.5, "is_on": True, "none": None, "list": [1, {"a": "ü"}]}
    first = ours.write(values, 0)
    assert (first.version, first.values) == (1, values)
    assert first.written_at == clients[0].get("/app/config")[1].last_modified
    assert told.get(timeout=WAIT_S) == first == ours.read()
    assert json.loads(clients[0].get("/app/config")[0]) == values, "any program can read them"
    with pytest.raises(BadVersionError, match="/app/config has changed since version 0 was read"):
        theirs.write({}, 0)
    with pytest.raises(TypeError):
        ours.write({"a": object()}, 1)
    assert ours.read() == first
    assert ours.update(lambda values: None) == first
    watch.stop()


def test_a_znode_that_has_no_values_yet_is_no_change(clients: Clients) -> None:
    config = Configuration(clients[0], "/config")
    told: queue.Queue[Settings] = queue.Queue()
    config.watch(told.put)
    for _ in range(2):
        assert told.get(timeout=WAIT_S) == Settings(0, {}, 0.0)
        clients[0].create("/config")
        with pytest.raises(queue.Empty):
            told.get(timeout=0.1)
        assert config.update(port=1) == told.get(timeout=WAIT_S)
        clients[0].delete("/config", recursive=True)


def test_of_changes_at_the_same_time_none_is_lost(clients: Clients, run: Callable[..., Future[object]]) -> None:
    def add(values: Values) -> None:
        values["count"] = values.get("count", 0) + 1

    def work(config: Configuration) -> None:
        for _ in range(25):
            config.update(add)

    for done in [run(work, Configuration(clients[number % 2], "/config")) for number in range(4)]:
        done.result(WAIT_S)
    clients[0].sync("/")
    settings = Configuration(clients[0], "/config").read()
    assert (settings.version, settings.values) == (100, {"count": 100})


def test_an_earlier_version_comes_back(clients: Clients) -> None:
    config = Configuration(clients[0], "/config", versions_kept=3)
    for number in range(5):
        config.write({"number": number}, number)
    assert [(entry.version, entry.values["number"]) for entry in config.history()] == [(3, 2), (4, 3), (5, 4)]
    assert config.history()[-1].values == config.read().values
    back = config.rollback(3)
    assert (back.version, back.values) == (6, {"number": 2})
    assert [entry.version for entry in config.history()] == [4, 5, 6]
    with pytest.raises(NoNodeError, match="version 3 of /config is not kept"):
        config.rollback(3)
    with pytest.raises(ValueError, match="cannot have the newest one"):
        Configuration(clients[0], "/config", versions_kept=0)


def test_what_is_no_configuration_is_told(clients: Clients) -> None:
    clients[0].create("/config", b"")
    for data in (b"[1]", b"[" * 100_000):
        clients[0].set("/config", data)
        with pytest.raises(ValueError, match="/config holds no configuration"):
            Configuration(clients[0], "/config").read()


def logged_in(hosts: str, name: str, **options: Any) -> Client:
    return Client(hosts, auth_data=[("digest", f"{name}:secret")], linearizable=True, **options)


def may_read(client: Client, path: str) -> bool:
    client.sync(path)
    try:
        client.get(path)
    except NoAuthError:
        return False
    return True


def test_the_history_is_read_and_changed_by_no_more_than_the_values_are(native_hosts: tuple[str, str], clients: Clients) -> None:
    acl = [make_digest_acl("owner", "secret", all=True), make_digest_acl("reader", "secret", read=True)]
    with logged_in(native_hosts[0], "owner") as owner, logged_in(native_hosts[0], "reader") as reader:
        owner.create("/config", acl=acl)
        Configuration(owner, "/config").update(password="first")
        assert not may_read(clients[0], "/config/0000000001")
        assert [each.values for each in Configuration(reader, "/config").history()] == [{"password": "first"}]
        with pytest.raises(NoAuthError):
            reader.set("/config/0000000001", b'{"password": "for the next rollback"}')
        owner.delete("/config", recursive=True)


@pytest.mark.parametrize("has_default", [False, True])
def test_a_writer_who_is_not_told_the_whole_acl_shows_the_history_to_no_stranger(
    native_hosts: tuple[str, str], clients: Clients, has_default: bool
) -> None:
    """Only who may change an ACL sees its digests."""
    acl = [
        make_digest_acl("owner", "secret", all=True),
        make_digest_acl("writer", "secret", read=True, write=True, create=True, delete=True),
    ]
    hosts, entry = native_hosts[0], "/config/0000000003"
    with logged_in(hosts, "owner") as owner, logged_in(hosts, "writer", default_acl=acl if has_default else None) as writer:
        owner.create("/config", acl=acl)
        config = Configuration(writer, "/config", versions_kept=2)
        for number in range(3):
            config.update(number=number)
        assert [may_read(each, entry) for each in (clients[0], writer, owner)] == [False, True, has_default]
        assert config.rollback(2).values == {"number": 1}
        for name in owner.get_children("/config"):
            owner.delete(f"/config/{name}")
        owner.delete("/config")


def test_a_writer_without_a_name_keeps_a_history_where_others_have_names(native_hosts: tuple[str, str], clients: Clients) -> None:
    here = ACL(int(Perms.ALL & ~Perms.ADMIN), Id("ip", "127.0.0.1"))
    with logged_in(native_hosts[0], "owner") as owner:
        clients[0].create("/config", acl=[here, make_digest_acl("owner", "secret", all=True)])
        Configuration(clients[0], "/config").update(number=1)
        assert owner.get_acls("/config/0000000001")[0] == [here]


def test_the_history_of_an_open_znode_has_the_default_acl(native_hosts: tuple[str, str], clients: Clients) -> None:
    acl = [ACL(int(Perms.READ), ANYONE_ID_UNSAFE)]
    clients[0].create("/config")
    with Client(native_hosts[0], default_acl=acl, linearizable=True) as client:
        Configuration(client, "/config").update(number=1)
        assert client.get_acls("/config/0000000001")[0] == acl


def test_a_rollback_undoes_what_somebody_has_spoiled_by_hand(clients: Clients) -> None:
    config = Configuration(clients[0], "/config")
    config.update(port=1)
    clients[0].set("/config", b"{port: 2")
    assert config.rollback(1)[:2] == (3, {"port": 1})


def test_values_that_are_written_over_any_version_have_their_own_in_the_history(clients: Clients) -> None:
    config = Configuration(clients[0], "/config")
    assert [config.write({"port": port}, -1).version for port in (7, 8)] == [1, 2]
    assert [settings[:2] for settings in config.history()] == [(1, {"port": 7}), (2, {"port": 8})]


def test_the_holder_of_a_lock_changes_values_only_while_he_has_it(clients: Clients) -> None:
    lock = Lock(clients[0], "/lock")
    with lock:
        config = Configuration(lock.as_holder(), "/config")
        assert config.update(port=1).values == {"port": 1}
        clients[1].delete(lock.znode)
        with pytest.raises(LockLostError):
            config.update(port=2)
    assert config.read().values == {"port": 1}


@pytest.mark.parametrize("is_there", [False, True])
def test_a_change_is_not_made_over_other_values_of_the_same_version(clients: Clients, is_there: bool) -> None:
    config = Configuration(clients[0], "/config")
    if is_there:
        config.update(host="old")

    def change(values: Values) -> None:
        if values.get("host") != "new":
            clients[0].delete("/config", recursive=True)
            clients[0].create("/config", b'{"host": "new"}')
            if is_there:
                clients[0].set("/config", b'{"host": "new"}')
        values["port"] = 1

    assert config.update(change).values == {"host": "new", "port": 1}


def test_a_copy_whose_versions_begin_again_can_be_changed(clients: Clients) -> None:
    clients[0].create("/copy", b'{"port": 2}')
    for version in (1, 2):
        clients[0].create(f"/copy/{version:010d}", b'{"port": %d}' % version)
    clients[0].create("/copy/8080", b"somebody else's")
    config = Configuration(clients[0], "/copy")
    config.update(port=3)
    assert clients[0].exists("/copy/8080")
    assert [settings[:2] for settings in config.history()] == [(1, {"port": 3})]


def test_true_is_another_value_than_one(clients: Clients) -> None:
    config = Configuration(clients[0], "/config")
    config.update(is_on=1)
    assert config.update(is_on=True).values["is_on"] is True
