"""Goal: what the operator allows clients is what they get: session timeouts, connections per address, local sessions.

Method: real nodes started with the options, and plain connections."""

import contextlib
import socket
import threading
from pathlib import Path

import pytest
from kazoo.security import make_acl

from fastzk import Client
from fastzk.cli.mirror import Mirror
from fastzk.client import many
from fastzk.client.patience import patiently
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.errors import ClientTimeoutError, ConnectionLoss, ThrottledOpError
from fastzk.limits import CONNECTIONS_PER_ADDRESS_MAX
from fastzk.recipes import Lock
from fastzk.testing.ensemble import Ensemble, four_letter_word, free_ports, monitored, wait_for
from fastzk.wire.records import Create, Exists
from support.command import fastzk
from support.cutting import Fate, FrameCutter, Sender
from support.rawclient import RawClient

pytestmark = pytest.mark.process

SECONDS = 20.0
OPEN = list(OPEN_ACL_UNSAFE)


def test_session_timeouts_are_the_operators(tmp_path: Path) -> None:
    options = ["--tick-time", "1000", "--min-session-timeout", "3000", "--max-session-timeout", "7000", "--workers", "1"]
    with Ensemble(1, tmp_path, options) as ensemble:
        for asked, granted in ((1, 3000), (5000, 5000), (100_000, 7000)):
            with RawClient(ensemble.node(1).zk) as client:
                assert client.connect(asked).timeout_ms == granted
                client.close_session()
        assert "minSessionTimeout=3000\nmaxSessionTimeout=7000\n" in four_letter_word(ensemble.node(1).zk, "conf")


def test_the_log_tells_of_a_client_that_has_seen_more(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path) as ensemble, RawClient(ensemble.node(1).zk) as client:
        with pytest.raises(EOFError):
            client.connect(last_zxid=0x7700000001)
        wait_for(lambda: "sent away that has seen zxid 0x7700000001" in ensemble.node(1).log_tail(), SECONDS, "the line")


@pytest.mark.parametrize("workers", [1, 3])
def test_one_address_gets_so_many_connections(tmp_path: Path, workers: int) -> None:
    """Over both ports, and however many workers there are."""
    with Ensemble(1, tmp_path, ["--max-client-cnxns", "3", "--workers", str(workers)]) as ensemble, contextlib.ExitStack() as held:
        address = ensemble.node(1).zk
        for _ in range(2):
            held.enter_context(RawClient(address)).connect(10_000)
        native = held.enter_context(socket.create_connection(ensemble.node(1).native, SECONDS))
        assert native.recv(1) == b"\xff"
        for port in (address, ensemble.node(1).native):
            with pytest.raises((EOFError, ConnectionError)), RawClient(port) as one_more:
                one_more.connect(10_000)
        why = "connections: 127.0.0.1 has 3, and no address may have more (--max-client-cnxns)"
        wait_for(lambda: why in ensemble.node(1).log_tail(), SECONDS, "a word of it in the log")
        held.close()

        def is_room() -> bool:
            with contextlib.suppress(EOFError, ConnectionError), RawClient(address) as client:
                return bool(client.connect(10_000).session_id)
            return False

        wait_for(is_room, SECONDS, "room for another connection")


def test_many_clients_behind_one_address_are_served_where_they_may(tmp_path: Path) -> None:
    """As behind a NAT gateway: more than an address may have by default, all at once."""
    with Ensemble(1, tmp_path, ["--max-client-cnxns", "0", "--workers", "2"]) as ensemble, contextlib.ExitStack() as held:
        address = ensemble.node(1).zk
        clients = [held.enter_context(RawClient(address)) for _ in range(2 * CONNECTIONS_PER_ADDRESS_MAX)]
        assert len({client.connect(10_000).session_id for client in clients}) == len(clients)
        assert all(client.call(Exists("/", False)).err == 0 for client in clients)


def test_so_they_may_all_begin_with_tls_at_once(tmp_path: Path) -> None:
    """As after a failover: nobody is sent away while the others shake hands."""
    for words in (["ca"], ["node", "localhost"]):
        fastzk(tmp_path, "cert", *words, "--dir", str(tmp_path))
    (port,) = free_ports(1)
    options = [f"--zk-tls=127.0.0.1:{port}", "--tls-client-auth=none", "--max-client-cnxns=0", "--workers=1"]
    options += [f"--tls-cert={tmp_path}/node.localhost.crt", f"--tls-key={tmp_path}/node.localhost.key"]
    with Ensemble(1, tmp_path, options) as ensemble, contextlib.ExitStack() as held:
        count, address = 3 * CONNECTIONS_PER_ADDRESS_MAX, ensemble.node(1).zk
        for _ in range(count):
            held.enter_context(socket.create_connection(("127.0.0.1", port), SECONDS))
        wait_for(lambda: monitored(address)["zk_outstanding_tls_handshake"] == str(count), SECONDS, "all to be let in")


def test_local_sessions_are_known_to_their_worker_only_until_they_own_something(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--local-sessions", "--workers", "1"]) as ensemble:
        address = ensemble.node(1).zk
        with RawClient(address) as client:
            client.connect(10_000)
            assert client.call(Exists("/", False)).err == 0
            wait_for(lambda: monitored(address)["zk_local_sessions"] == "1", SECONDS, "the local session to be counted")
            assert monitored(address)["zk_global_sessions"] == "0"
            assert client.call(Create("/mine", b"", OPEN, 1)).err == 0
            wait_for(lambda: monitored(address)["zk_global_sessions"] == "1", SECONDS, "the session to be everybody's")
            wait_for(lambda: monitored(address)["zk_local_sessions"] == "0", SECONDS, "it to be local no more")
            client.close_session()


def test_without_upgrades_a_local_session_owns_nothing(tmp_path: Path) -> None:
    options = ["--local-sessions", "--no-session-upgrade", "--workers", "1"]
    with Ensemble(1, tmp_path, options) as ensemble, RawClient(ensemble.node(1).zk) as client:
        client.connect(10_000)
        assert client.call(Create("/mine", b"", OPEN, 1)).err == -120
        client.close_session()


def test_a_quota_of_requests_holds_at_a_worker_that_begins_later(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble:
        node = ensemble.node(1)
        server = f"{node.native[0]}:{node.native[1]}"

        def errors() -> set[int]:
            """Of ten questions in a row."""
            with RawClient(node.zk) as client:
                client.connect(10_000)
                return {client.call(Exists("/a", False)).err for _ in range(10)}

        fastzk(tmp_path, "-s", server, "create", "/a")
        fastzk(tmp_path, "-s", server, "setquota", "/a", "-r", "3", "-N", "100")
        wait_for(lambda: errors() == {0, -127}, SECONDS, "ThrottledOp")
        assert "requests in a second" in fastzk(tmp_path, "-s", server, "listquota", "/a").stdout
        assert "more often than a quota allows" in fastzk(tmp_path, "-s", server, given="get /a\n" * 100, code=1).stderr
        node.kill_worker()
        wait_for(lambda: monitored(node.zk), SECONDS, "another worker")
        assert -127 in errors()
        fastzk(tmp_path, "-s", server, "delquota", "/a", "-r", "-N")
        assert "100" not in fastzk(tmp_path, "-s", server, "listquota", "/a").stdout
        wait_for(lambda: errors() == {0}, SECONDS, "no ThrottledOp")
        fastzk(tmp_path, "-s", server, "setquota", "ip:10.0.0.7", "-r", "3", "-u", "2")
        assert errors() == {0}, "it is another client"
        assert fastzk(tmp_path, "-s", server, "listquota", "ip:10.0.0.7").stdout.splitlines()[-1].split()[-1] == "2"
        fastzk(tmp_path, "-s", server, "delquota", "ip:10.0.0.7")
        assert "/path" in fastzk(tmp_path, "-s", server, "setquota", "alice", "-r", "3", code=2).stderr


def test_a_quota_of_requests_slows_down_who_reads_a_whole_tree(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        server = ensemble.node(1).native_host
        for number in range(80):
            client.create(f"/a/{number // 10}/{number}", b"%d" % number, makepath=True)
        listed, exported = (fastzk(tmp_path, "-s", server, *words, "/a").stdout for words in (["ls", "-R"], ["export"]))
        fastzk(tmp_path, "-s", server, "setquota", "/a", "-r", "80")
        assert fastzk(tmp_path, "-s", server, "export", "/a").stdout == exported
        assert fastzk(tmp_path, "-s", server, "ls", "-R", "/a").stdout == listed
        fastzk(tmp_path, "-s", server, "cp", "/a", "/b")
        assert client.get("/b/7/79")[0] == b"79"


def test_a_quota_of_requests_slows_down_who_changes_or_deletes_a_whole_tree(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        server = ensemble.node(1).native_host
        for number in range(70):
            client.create(f"/a/{number // 10}/{number}", makepath=True)
        fastzk(tmp_path, "-s", server, "setquota", "/a", "-r", "50")
        fastzk(tmp_path, "-s", server, "setAcl", "-R", "/a", "world:anyone:rda")
        assert fastzk(tmp_path, "-s", server, "export", "/a").stdout.count("world:anyone:dra") == 78
        fastzk(tmp_path, "-s", server, "deleteall", "/a")
        assert client.get_children("/") == ["zookeeper"]


def test_a_quota_of_requests_leaves_no_copy_half_done(tmp_path: Path) -> None:
    closed = [make_acl("ip", "127.0.0.1", all=True), make_acl("digest", "bo:hash", read=True)]
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        at = (tmp_path, "-s", ensemble.node(1).native_host)
        for number in range(20):
            client.create(f"/a/{number}", b"new", closed, makepath=True)
            client.create(f"/b/c/{number + 5}", b"old", makepath=True)
        client.set_acls("/a", OPEN)
        fastzk(*at, "setquota", "ip:127.0.0.1", "-r", "40")
        fastzk(*at, "mirror", "/a", "/b/c", "--once", "--delete")
        fastzk(*at, "setquota", "ip:127.0.0.1", "-r", "3")
        fastzk(*at, "cp", "/a/0", "/b/d/e/f/g")
        fastzk(*at, "delquota", "ip:127.0.0.1")
        assert fastzk(*at, "export", "/b/c").stdout == fastzk(*at, "export", "/a").stdout
        assert client.get("/b/d/e/f/g")[0] == b"new"


def test_groups_and_pages_that_a_quota_of_requests_refuses_are_asked_for_again(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        client.create("/a")
        fastzk(tmp_path, "-s", ensemble.node(1).native_host, "setquota", "/a", "-r", "20")
        wanted = [path for upper in range(5) for path in (f"/a/{upper}", *(f"/a/{upper}/{lower}" for lower in range(99)))]
        assert list(many.create(client, [(path, b"", OPEN) for path in wanted])) == wanted
        use_up(client, "/a")
        client.delete("/a", recursive=True)
        assert client.get_children("/") == ["zookeeper"]


def use_up(client: Client, path: str) -> None:
    """Its quota of requests, for the moment."""
    for result in [client.exists_async(path) for _ in range(50)]:
        result.wait()
    assert isinstance(result.exception, ThrottledOpError)


def test_the_holder_of_a_lock_and_a_running_mirror_wait_for_a_quota_of_requests(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        for number in range(20):
            client.create(f"/a/{number // 5}/{number}", makepath=True)
        mirror, lock = Mirror(client, "/a", client, "/b", is_deleting=False), Lock(client, "/lock")
        mirror.level()
        with lock:
            fastzk(tmp_path, "-s", ensemble.node(1).native_host, "setquota", "ip:127.0.0.1", "-r", "20")
            use_up(client, "/a")
            threading.Thread(target=mirror.follow, daemon=True).start()
            wait_for(lambda: mirror.is_level, 10, "the mirror to know that it is level")
            lock.as_holder().delete("/a", recursive=True)
            fastzk(tmp_path, "-s", ensemble.node(1).native_host, "delquota", "ip:127.0.0.1")
        assert client.exists("/a") is None


def test_no_write_that_was_done_is_said_to_be_refused(tmp_path: Path) -> None:
    """It uses the quota up, and its answer is lost."""
    is_lost = []

    def fate(sender: Sender, _: int) -> Fate:
        return Fate.LOST if sender is Sender.SERVER and is_lost and is_lost.pop() else Fate.PASSES

    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, FrameCutter([ensemble.node(1).native], fate) as proxy:
        with Client("{}:{}".format(*proxy.address), 60, follow_members=False) as client:
            client.create("/a")
            fastzk(tmp_path, "-s", ensemble.native_hosts, "setquota", "/a", "-r", "1")
            is_lost.append(True)
            with contextlib.suppress(ConnectionLoss):  # or a second has passed, and its result is told
                client.set("/a", b"done")
        with Client(ensemble.native_hosts) as client:
            assert (proxy.cuts, patiently(client.get, "/a")[1].version) == (1, 1)


def test_a_client_learns_the_members_once_a_quota_allows_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fastzk.client.following.FOLLOW_S", 0.01)
    with Ensemble(3, tmp_path) as ensemble, Client(ensemble.node(1).native_host, follow_members=False) as free:
        fastzk(tmp_path, "-s", ensemble.node(1).native_host, "setquota", "digest:ann", "-r", "0")
        with Client(ensemble.node(1).native_host, auth_data=[("digest", "ann:secret")]) as client:
            driver = client._driver
            wait_for(lambda: driver._following._asked_at, 10, "it to ask")
            with pytest.raises(ThrottledOpError):
                client.get("/")
            free.delete("/zookeeper/quota/" + free.get_children("/zookeeper/quota")[0], recursive=True)
            wait_for(lambda: len(driver._session.hosts) == 3, 10, "it to know all")


def test_who_has_limited_himself_can_see_raise_and_lift_it(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble:
        at = (tmp_path, "-s", ensemble.node(1).native_host)
        for limit in ("1", "2"):
            fastzk(*at, "setquota", "ip:127.0.0.1", "-r", limit)
        fastzk(*at, "setquota", "ip:127.0.0.2", "-r", "9")
        assert fastzk(*at, "listquota", "ip:127.0.0.1").stdout.split()[-1] == "2"
        fastzk(*at, "delquota", "ip:127.0.0.1")
        assert "has no quota" in fastzk(*at, "listquota", "ip:127.0.0.1", code=1).stderr


def test_a_quota_that_allows_no_request_ends_the_waiting(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client(ensemble.node(1).native_host) as client:
        client.create("/a/b/c", makepath=True)
        fastzk(tmp_path, "-s", ensemble.node(1).native_host, "setquota", "/a/b", "-r", "0")
        assert "than a quota allows" in fastzk(tmp_path, "-s", ensemble.node(1).native_host, "deleteall", "/a", code=1).stderr
        for version in (-1, 0):
            with pytest.raises(ClientTimeoutError):
                client.delete("/a/b", version, recursive=True, timeout=0.1)


def test_a_quota_of_requests_holds_at_a_node_that_hears_of_it_before_it_serves(tmp_path: Path) -> None:
    """Its worker is there by then, and is told of no change."""
    with Ensemble(3, tmp_path, ["--workers", "1"]) as ensemble:
        late, *others = [*ensemble.followers(), ensemble.leader()]
        late.kill9()
        fastzk(tmp_path, "-s", others[0].native_host, "create", "/a")
        fastzk(tmp_path, "-s", others[0].native_host, "setquota", "/a", "-r", "3", "-N", "100")
        for node in others:
            node.kill9()
        late.start()
        wait_for(lambda: late.log_tail().count("follows its engine") == 2, SECONDS, "its new worker")
        ensemble.restart(others[0])
        ensemble.wait_serving([late])
        with RawClient(late.zk) as client:
            client.connect(10_000)
            assert -127 in {client.call(Exists("/a", False)).err for _ in range(10)}


def test_a_limit_of_requests_without_room_is_told_of_and_heeded_once_there_is(tmp_path: Path) -> None:
    with Ensemble(1, tmp_path, ["--workers", "1"]) as ensemble, Client("{}:{}".format(*ensemble.node(1).native)) as owner:
        node = ensemble.node(1)

        def is_limited(path: str) -> bool:
            with RawClient(node.zk) as client:
                client.connect(10_000)
                return -127 in {client.call(Exists(path, False)).err for _ in range(50)}

        for number in range(1, 66):
            owner.create(f"/t{number}")
            owner.ensure_path(f"/zookeeper/quota/t{number}")
            owner.create(f"/zookeeper/quota/t{number}/zookeeper_limits", b"count=-1,bytes=-1=;requestsPerSecond=3")
        told = "1 of them, such as '/zookeeper/quota/t65/zookeeper_limits'"
        wait_for(lambda: told in node.log_path.read_text(), SECONDS, "a warning")
        assert is_limited("/t64")
        assert not is_limited("/t65")
        owner.delete("/zookeeper/quota/t1/zookeeper_limits")
        wait_for(lambda: is_limited("/t65"), SECONDS, "the room to be used")
        assert is_limited("/t64")
        assert not is_limited("/t1")
        assert node.log_path.read_text().count(told) == 1
