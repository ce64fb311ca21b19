"""Goal: an ensemble's members change while it serves, and nothing that was acknowledged is lost over it: an operator can grow one
node to three, shrink it back, replace what is dead, promote an observer and remove the leader.

Method: real nodes on a real disk, told by reconfig over both protocols.  Where there is load, writers note what they were
promised, and the tree is held against it (tests/support/ledger.py)."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import kazoo.exceptions
import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import BadArgumentsError, BadVersionError, NewConfigNoQuorumError, NoAuthError, UnimplementedError

from fastzk import Client, errors
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, Node, four_letter_word, free_ports, wait_for
from support.clients import kazoo_client, native_client
from support.command import fastzk
from support.growing import CONFIG_PATH, SUPER, GrowingEnsemble
from support.ledger import Writer, progress

pytestmark = [pytest.mark.process, pytest.mark.timeout(180)]

SESSION_S = 20.0
LOST = (
    *(kazoo.exceptions.ConnectionLoss, kazoo.exceptions.OperationTimeoutError, kazoo.exceptions.SessionExpiredError),
    *(errors.ConnectionLoss, errors.OperationTimeoutError, errors.SessionExpiredError),
)


@contextlib.contextmanager
def super_client(*nodes: Node) -> Iterator[KazooClient]:
    with kazoo_client(",".join(node.zk_host for node in nodes), SESSION_S) as client:
        client.add_auth("digest", SUPER)
        yield client


def servers(config: bytes) -> list[str]:
    """The members that a configuration names, without remarks and version."""
    return [line for line in config.decode().splitlines() if line.startswith("server.")]


def version_of(config: bytes) -> int:
    return int(config.decode().rpartition("version=")[2], 16)


def write_on(writers: list[Writer], more: int = 50) -> None:
    for writer in writers:
        writer.allow(1000)
    wait_for(progress(writers, more), 60.0, f"{more} writes of each writer")


def test_one_node_grows_to_three_and_shrinks_to_another_under_load(disk: Path) -> None:
    with contextlib.ExitStack() as stack:
        ensemble = stack.enter_context(GrowingEnsemble(1, disk))
        (first,) = ensemble.nodes
        admin = stack.enter_context(super_client(first))
        admin.create("/ledger")
        second, third = ensemble.add(), ensemble.add()
        hosts = ",".join(node.zk_host for node in ensemble.nodes)
        writers = [
            Writer("kazoo", stack.enter_context(kazoo_client(hosts, SESSION_S)), "/ledger", LOST),
            Writer("native", stack.enter_context(native_client(ensemble.native_hosts, SESSION_S)), "/ledger", LOST),
        ]
        for writer in writers:
            writer.prepare()
            writer.start()
        write_on(writers)
        data, stat = admin.reconfig(f"{ensemble.spec(second)},{ensemble.spec(third)}", None, None)
        assert servers(data) == [ensemble.spec(first), ensemble.spec(second), ensemble.spec(third)]
        assert admin.get(CONFIG_PATH) == (data, stat)
        write_on(writers)
        ensemble.wait_all_serving()
        first.kill9()
        write_on(writers)
        first.start()
        write_on(writers)
        with super_client(third) as other:
            other.reconfig(None, "1", None)
            ensemble.leave(first)
            write_on(writers)
            data, _ = other.reconfig(None, "2", None)
        assert (servers(data), version_of(data)) == ([ensemble.spec(third)], 3)
        ensemble.leave(second)
        write_on(writers)
        for writer in writers:
            writer.stop()
        with kazoo_client(third.zk_host, SESSION_S) as reader:
            for writer in writers:
                assert writer.complaints(reader) == []
        third.kill9()
        ensemble.restart(third)
        assert third.mode() == "leader"


def test_a_dead_node_is_replaced_and_its_place_may_be_taken_again(disk: Path) -> None:
    with GrowingEnsemble(3, disk) as ensemble:
        lost = ensemble.followers()[0]
        with super_client(*ensemble.nodes) as admin:
            admin.create("/kept", b"kept")
            ensemble.leave(lost)
            fourth = ensemble.add(4)
            data, _ = admin.reconfig(ensemble.spec(fourth), str(lost.number), None)
            assert sorted(servers(data)) == sorted(ensemble.spec(node) for node in ensemble.nodes)
            ensemble.wait_all_serving()
            again = ensemble.add(lost.number)
            admin.reconfig(ensemble.spec(again), None, None)
        ensemble.wait_all_serving()
        for node in ensemble.nodes:
            with kazoo_client(node.zk_host, SESSION_S) as reader:
                reader.sync("/")
                assert reader.get("/kept")[0] == b"kept"
        assert ensemble.digest()


def test_an_observer_serves_is_promoted_and_goes_back(disk: Path) -> None:
    with GrowingEnsemble(2, disk) as ensemble, super_client(ensemble.nodes[0]) as admin:
        watcher = ensemble.add()
        command = "fastzk reconfig -add 3={}:{}\n".format(*ensemble.places[3])
        wait_for(lambda: command in watcher.log_path.read_text(), SERVE_S_MAX, "it to say how it is added")
        wait_for(lambda: command.strip() in fastzk(disk, "status", watcher.zk_host, code=1).stdout, SERVE_S_MAX, "status to say so")
        data, _ = admin.reconfig(ensemble.spec(watcher, "observer"), None, None)
        assert ensemble.spec(watcher, "observer") in data.decode()
        wait_for(lambda: watcher.mode() == "observer", SERVE_S_MAX, "the observer to serve")
        assert "peerType=1\n" in four_letter_word(watcher.zk, "conf")
        assert "zk_peer_state\tobserving - broadcast\n" in four_letter_word(watcher.zk, "mntr")
        assert "zk_quorum_size\t2\n" in four_letter_word(watcher.zk, "mntr")
        wait_for(lambda: "zk_synced_observers\t1\n" in four_letter_word(ensemble.leader().zk, "mntr"), 10.0, "it to be counted")
        with kazoo_client(watcher.zk_host, SESSION_S) as client:
            client.create("/through-an-observer", b"1", ephemeral=True)
            assert client.exists("/through-an-observer") is not None
        admin.reconfig(ensemble.spec(watcher), None, None)
        ensemble.wait_all_serving()
        ensemble.leader().kill9()
        with super_client(watcher) as again:
            again.create("/by-two-of-three", b"1")
            assert version_of(again.get(CONFIG_PATH)[0]) == 2
            others = [node for node in ensemble.nodes if node.is_running]
            with pytest.raises(NewConfigNoQuorumError):
                again.reconfig(ensemble.spec(others[0], "observer"), None, None)
            dead = next(node for node in ensemble.nodes if not node.is_running)
            again.reconfig(None, str(dead.number), None)
            ensemble.leave(dead)
            data, _ = again.reconfig(ensemble.spec(watcher, "observer"), None, None)
            assert ensemble.spec(watcher, "observer") in data.decode()
            wait_for(lambda: watcher.mode() == "observer", SERVE_S_MAX, "it to be an observer again")


def test_the_leader_is_removed_and_another_takes_over(disk: Path) -> None:
    with GrowingEnsemble(3, disk) as ensemble:
        leader = ensemble.leader()
        others = [node for node in ensemble.nodes if node is not leader]
        with super_client(*others) as admin:
            admin.create("/before", b"1")
            data, _ = admin.reconfig(None, str(leader.number), None)
            assert sorted(servers(data)) == sorted(ensemble.spec(node) for node in others)
            admin.create("/after", b"2")
        wait_for(lambda: leader.mode() == "", SERVE_S_MAX, "the removed node to serve no more")
        assert leader.is_running, "it waits for who started it to end it"
        ensemble.leave(leader)
        ensemble.wait_all_serving()


def test_what_is_refused(disk: Path) -> None:
    with GrowingEnsemble(3, disk) as ensemble, super_client(*ensemble.nodes) as admin:
        joining = ensemble.spec(ensemble.nodes[0]).replace("server.1", "server.9")
        ensemble.wait_members([ensemble.spec(node) for node in ensemble.nodes], ensemble.nodes)
        config, _ = admin.get(CONFIG_PATH)
        with kazoo_client(ensemble.nodes[0].zk_host, SESSION_S) as nobody, pytest.raises(NoAuthError):
            nobody.reconfig("server.9=127.0.0.1:9:7:observer;9", None, None)
        with pytest.raises(BadVersionError):
            admin.reconfig("server.9=127.0.0.1:9:7:observer;9", None, None, from_config=version_of(config) + 1)
        deaf = ensemble.spec(ensemble.nodes[0]).rpartition(":")[0] + ":9"  # nobody listens there for clients
        for text, leaving in ((joining, None), (deaf, None), ("some thing", None), (None, "1,2,3"), ("server.999=h:1:2", None)):
            with pytest.raises(BadArgumentsError):
                admin.reconfig(text, leaving, None)
        waiting = admin.reconfig_async("server.9=127.0.0.1:9:0;127.0.0.1:9", None, None, -1)
        behind = admin.create_async("/behind", b"1")
        with kazoo_client(ensemble.nodes[1].zk_host, SESSION_S) as second:
            second.add_auth("digest", SUPER)
            with pytest.raises(kazoo.exceptions.ReconfigInProcessError):
                second.reconfig(None, "3", None)
            second.create("/meanwhile", b"1")
        assert not waiting.ready()
        with pytest.raises(NewConfigNoQuorumError):
            waiting.get(timeout=60)
        assert behind.get(timeout=60) == "/behind", "a session's writes keep their order"
        assert admin.get(CONFIG_PATH)[0] == config
        ensemble.followers()[0].kill9()  # that may be the admin's node
        with super_client(ensemble.leader()) as other, pytest.raises(NewConfigNoQuorumError):
            other.reconfig(None, str(next(node.number for node in ensemble.nodes if node.is_running)), None)


def test_all_clients_that_watch_the_configuration_hear_of_it(disk: Path) -> None:
    with contextlib.ExitStack() as stack:
        ensemble = stack.enter_context(GrowingEnsemble(3, disk))
        ensemble.wait_members([ensemble.spec(node) for node in ensemble.nodes], ensemble.nodes)
        heard: list[str] = []
        for node in ensemble.nodes:
            client = stack.enter_context(kazoo_client(node.zk_host, SESSION_S))
            client.get(CONFIG_PATH, watch=lambda event, n=node.number: heard.append(f"kazoo {n} {event.path}"))
            native = stack.enter_context(Client(f"{node.native_host}/somewhere", timeout=SESSION_S))
            native.get_config(watch=lambda event, n=node.number: heard.append(f"native {n} {event.path}"))
        leader = ensemble.leader()
        with Client(leader.native_host, auth_data=[("digest", SUPER)]) as admin:
            data, _ = admin.reconfig(joining="server.9=127.0.0.1:9:7:observer;127.0.0.1:9", from_config=0)
            assert "server.9=127.0.0.1:9:7:observer;127.0.0.1:9" in servers(data)
            assert admin.get_config()[0] == data
            expected = sorted(f"{kind} {n} {CONFIG_PATH}" for kind in ("kazoo", "native") for n in (1, 2, 3))
            wait_for(lambda: sorted(heard) == expected, 10.0, f"{expected}, not {heard}")
            with pytest.raises(errors.BadVersionError):
                admin.reconfig(leaving="9", from_config=0)


@pytest.mark.parametrize("chroot", ["", "/below"])
def test_a_native_client_finds_the_members_that_came_after_it(disk: Path, chroot: str) -> None:
    """It was started with the first node alone, which is gone in the end."""
    with contextlib.ExitStack() as stack:
        ensemble = stack.enter_context(GrowingEnsemble(1, disk))
        (first,) = ensemble.nodes
        with super_client(first) as admin:
            admin.create("/below")
            client = stack.enter_context(Client(first.native_host + chroot, timeout=SESSION_S))
            session_id = client.session_id
            client.create("/mine", b"1", ephemeral=True)
            second = ensemble.add()
            admin.reconfig(ensemble.spec(second), None, None)
            ensemble.wait_all_serving()
            wait_for(
                lambda: f"#clients.2={second.zk_host} {second.native_host}".encode() in client.get_config()[0], 10.0, "its address"
            )
            # What it hears of is asked for at once; it had a second's time before.
            wait_for(lambda: len(client._session.hosts) == 2, 10.0, "the client to know it")
            admin.reconfig(None, "1", None)
        ensemble.leave(first)
        assert client.get("/mine")[0] == b"1"
        assert (client.session_id, client.server_info().port) == (session_id, second.native[1])


def test_a_change_survives_a_restart_of_everybody(disk: Path) -> None:
    with GrowingEnsemble(1, disk) as ensemble:
        with super_client(ensemble.nodes[0]) as admin:
            second = ensemble.add()
            admin.reconfig(ensemble.spec(second), None, None)
        for node in ensemble.nodes:
            node.kill9()
        ensemble.nodes[0].start()
        wait_for(lambda: b"waits for a leader" in ensemble.nodes[0].log_path.read_bytes(), SERVE_S_MAX, "it to miss the other")
        assert ensemble.nodes[0].mode() == "", "though its --peers names nobody else"
        second.start()
        ensemble.wait_all_serving()


def test_it_can_be_switched_off_and_a_node_without_peers_cannot(disk: Path) -> None:
    with GrowingEnsemble(1, disk, ["--no-reconfig"]) as ensemble, super_client(ensemble.nodes[0]) as admin:
        with pytest.raises(kazoo.exceptions.ZookeeperError) as refused:
            admin.reconfig(None, "9", None)
        assert refused.value.code == -123
    with Ensemble(1, disk) as alone, kazoo_client(alone.nodes[0].zk_host, SESSION_S) as client, pytest.raises(UnimplementedError):
        client.reconfig(None, "9", None)


def test_an_ensemble_may_be_founded_with_an_observer(disk: Path) -> None:
    with GrowingEnsemble(3, disk, observers=[2]) as ensemble:
        first, second, third = ensemble.nodes
        wait_for(lambda: second.mode() == "observer", SERVE_S_MAX, "the observer to serve")
        ensemble.wait_members([ensemble.spec(first), ensemble.spec(second, "observer"), ensemble.spec(third)], ensemble.nodes)
        with super_client(second) as admin:
            data, _ = admin.reconfig(ensemble.spec(second), None, None)
            assert ensemble.spec(second) in data.decode()
        first.kill9()
        with super_client(second, third) as admin:
            admin.create("/by-the-promoted", b"1")


def test_a_node_that_stood_alone_is_given_an_address_and_grows(disk: Path) -> None:
    ensemble = GrowingEnsemble(1, disk)
    (first,) = ensemble.nodes
    at = first.command.index("--peers")
    peers = first.command[at : at + 2]
    del first.command[at : at + 2]
    with ensemble:
        assert first.mode() == "standalone"
        with super_client(first) as admin:
            admin.create("/kept", b"kept")
        assert first.stop() == 0
        first.command += peers
        ensemble.restart(first)
        second = ensemble.add()
        with super_client(first) as admin:
            admin.reconfig(ensemble.spec(second), None, None)
        ensemble.wait_all_serving()
        with kazoo_client(second.zk_host, SESSION_S) as reader:
            reader.sync("/")
            assert reader.get("/kept")[0] == b"kept"


def test_a_node_that_had_others_grows_again_at_another_address(disk: Path) -> None:
    """Who joins meets its own number in the log, and beside it the leader's address of then."""
    with GrowingEnsemble(1, disk) as ensemble:
        (first,) = ensemble.nodes
        second = ensemble.add()
        with super_client(first) as admin:
            admin.reconfig(ensemble.spec(second), None, None)
            for number in range(5):  # so that the two memberships do not come in one message
                admin.create(f"/large{number}", bytes(1_000_000))
            admin.reconfig(None, "2", None)
        ensemble.leave(second)
        shutil.rmtree(second.home)
        assert first.stop() == 0
        ensemble.places[1] = host, port = first.zk[0], free_ports(1)[0]
        first.command[first.command.index("--peers") + 1] = f"1={host}:{port}"
        ensemble.restart(first)
        assert "passed over" not in first.log_tail()
        second = ensemble.add()
        with super_client(first) as admin:
            admin.reconfig(ensemble.spec(second), None, None)
        ensemble.wait_all_serving()


def test_a_copy_from_before_others_joined_ends_when_they_come_back(disk: Path) -> None:
    """Its log is the longer one by then, so they elect nobody, and no leader could tell it."""
    with GrowingEnsemble(1, disk) as ensemble:
        (first,) = ensemble.nodes
        assert first.stop() == 0
        older = shutil.copytree(first.data_dir, first.home / "older", ignore=shutil.ignore_patterns("run"))
        ensemble.restart(first)
        others = [ensemble.add(), ensemble.add()]
        with super_client(first) as admin:
            admin.reconfig(",".join(map(ensemble.spec, others)), None, None)
            admin.create("/of-all")
        ensemble.wait_members([ensemble.spec(node) for node in ensemble.nodes], ensemble.nodes)
        assert [node.stop() for node in (*others, first)] == [0, 0, 0]
        shutil.rmtree(first.data_dir)
        older.rename(first.data_dir)
        ensemble.restart(first)
        with super_client(first) as admin:
            for number in range(100):
                admin.create(f"/alone{number}")
        for node in others:
            node.start()
        assert first.wait_end() == 2
        assert "this data directory is a copy from before it" in first.log_tail()
        shutil.rmtree(first.data_dir)
        first.command[first.command.index("--peers") + 1] = others[1].command[others[1].command.index("--peers") + 1]
        first.start()
        ensemble.wait_all_serving()
        with super_client(first) as reader:
            assert sorted(reader.get_children("/")) == ["of-all", "zookeeper"]
