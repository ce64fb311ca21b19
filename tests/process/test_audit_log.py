"""Goal: the audit log has who has changed what, in ZooKeeper's format; what was refused, too, and who left before the answer.

Method: a real node with two workers, a client of ZooKeeper's protocol, and the lines that its file has then."""

import getpass
import os
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import InvalidACLError, NoNodeError, ZookeeperError
from kazoo.security import CREATOR_ALL_ACL, make_acl

from fastzk.defs import OpCode
from fastzk.node.security.credentials import digest_of
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, Node, monitored, wait_for
from fastzk.wire.records import Create, GetChildren, Multi, encode_request
from support.rawclient import RawClient

pytestmark = pytest.mark.process
PREFIX = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} (INFO|ERROR) audit\.Slf4jAuditLogger: (.*)")


def lines_of(path: Path) -> list[tuple[str, str]]:
    """Level and fields of each line, with blanks for tabs; by their times, since each worker writes when it likes."""
    found = [PREFIX.fullmatch(line) for line in sorted(path.read_text().splitlines(), key=lambda line: line.split()[:2])]
    assert all(found)
    return [(each[1], each[2].replace("\t", " ")) for each in found if each]


def gone_in(path: Path) -> list[str]:
    """The znodes that are said to have gone with their session."""
    return re.findall(r"operation=ephemeralZNodeDeletionOnSessionCloseOrExpire\tznode=(\S+)\tresult=success", path.read_text())


def do_all(node: Node) -> str:
    """Each kind of change, by one user with two passwords; gives the session."""
    client = KazooClient(node.zk_host, auth_data=[("digest", f"alice\nroot\t:{password}") for password in ("old", "new")])
    client.start(SERVE_S_MAX)
    session = f"{client.client_id[0]:#x}"
    client.create("/a", b"1")
    client.create("/a/n-", sequence=True, ephemeral=True)
    client.set("/a", b"2")
    client.set_acls("/a", [make_acl("world", "anyone", all=True), make_acl("ip", "10.0.0.1", read=True)])
    with pytest.raises(NoNodeError):
        client.delete("/none")
    done = client.transaction()
    done.create("/b")
    done.check("/b", 0)
    done.set_data("/b", b"x")
    done.delete("/b")
    done.commit()
    refused = client.transaction()
    refused.create("/c")
    refused.delete("/none")
    refused.commit()
    for joining in ("server.2=127.0.0.1:1:2", "finalize"):
        with pytest.raises(ZookeeperError):
            client.reconfig(joining, None, None)
    later_s = time.time() + 0.005  # the end is told by another worker, perhaps, and times have milliseconds
    wait_for(lambda: client.get("/a") and time.time() > later_s, SERVE_S_MAX, "some reads")
    client.stop()
    client.close()
    return session


def test_changes_are_written_as_zookeeper_does(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--workers", "2", "--audit-log", str(path)]) as ensemble:
        node = ensemble.node(1)
        session = do_all(node)
        wait_for(lambda: all(each in path.read_text() for each in ("finalize", "ephemeralZNode")), SERVE_S_MAX, "the last lines")
        moved = path.rename(tmp_path / "audit.1")
        node.stop()
    me = getpass.getuser()
    who = f"session={session} user=127.0.0.1,alice?root? ip=127.0.0.1"
    gone = "ephemeralZNodeDeletionOnSessionCloseOrExpire"
    assert lines_of(moved) == [
        ("INFO", f"user={me} operation=serverStart result=success"),
        ("INFO", f"{who} operation=create znode=/a znode_type=persistent result=success"),
        ("INFO", f"{who} operation=create znode=/a/n-0000000000 znode_type=ephemeral_sequential result=success"),
        ("INFO", f"{who} operation=setData znode=/a result=success"),
        ("INFO", f"{who} operation=setAcl znode=/a acl=world:anyone:cdrwaip:10.0.0.1:r result=success"),
        ("ERROR", f"{who} operation=delete znode=/none result=failure"),
        ("INFO", f"{who} operation=create znode=/b znode_type=persistent result=success"),
        ("INFO", f"{who} operation=setData znode=/b result=success"),
        ("INFO", f"{who} operation=delete znode=/b result=success"),
        ("ERROR", f"{who} operation=multiOperation result=failure"),
        ("ERROR", f"{who} operation=reconfig result=failure"),
        ("ERROR", f"{who} operation=finalize result=failure"),
        ("INFO", f"session={session} user={me} operation={gone} znode=/a/n-0000000000 result=success"),
    ]
    assert lines_of(path) == [("INFO", f"user={me} operation=serverStop result=invoked")]


@pytest.mark.parametrize("algorithm", ["SHA1", "SHA-256"])
def test_a_password_in_the_wrong_place_is_not_in_it(disk: Path, tmp_path: Path, algorithm: str) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--audit-log", str(path), "--digest-alg", algorithm]) as ensemble:
        client = KazooClient(ensemble.node(1).zk_host, auth_data=[("digest", "hunter2")])
        client.start(SERVE_S_MAX)
        client.create("/b")
        slips = [(scheme, "alice:hunter2") for scheme in ("auth", "digest", "sasl", "x509", "ip", "world", "user")]
        for scheme, name in (*slips, ("digest", "hunter2"), ("alice:hunter2", "")):
            with suppress(InvalidACLError):
                client.set_acls("/b", [make_acl("world", "anyone", all=True), make_acl(scheme, name, read=True)])
        client.set_acls("/b", [make_acl("digest", digest_of("bob:secret", algorithm), read=True)])
        client.create("/a")
        client.stop()
        client.close()
        wait_for(lambda: "znode=/a" in path.read_text(), SERVE_S_MAX, "the line")
    assert "user=127.0.0.1,digest\t" in path.read_text()
    assert "hunter2" not in path.read_text()
    assert f"acl=digest:{digest_of('bob:secret', algorithm)}:r\t" in path.read_text()


def test_no_way_to_write_a_request_keeps_it_out(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--workers", "1", "--audit-log", str(path)]) as ensemble:
        node = ensemble.node(1)
        client = KazooClient(node.zk_host, auth_data=[("digest", "alice:secret")])
        client.start(SERVE_S_MAX)
        client.create("/null-id", acl=CREATOR_ALL_ACL)
        transaction = client.transaction()
        transaction.create("/in-multi", acl=CREATOR_ALL_ACL)
        transaction.commit()
        client.stop()
        client.close()
        with RawClient(node.zk) as raw:
            raw.connect()
            open_acl, odd_acl = ([make_acl(*who, all=True)] for who in (("world", "anyone"), ("digest", "a:$$")))
            raw.send_raw(1, OpCode.CREATE, encode_request(Create("/longer", b"", open_acl, 0)) + b"more")
            raw.send_raw(2, OpCode.CREATE, encode_request(Create("/no-utf8", b"", odd_acl, 0)).replace(b"$$", b"\xff\xff"))
            assert [raw.receive().err for _ in range(2)] == [0, 0]
        node.stop()
    written = re.findall(r"operation=create\tznode=/(\S+)\tznode_type=persistent\tresult=success", path.read_text())
    assert written == ["null-id", "in-multi", "longer", "no-utf8"]


def test_who_leaves_before_the_answer_is_in_it_too(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--workers", "1", "--audit-log", str(path)]) as ensemble:
        node = ensemble.node(1)
        for number in range(20):
            with RawClient(node.zk) as client:
                client.connect()
                client.send(Create(f"/left{number}", b"", [make_acl("world", "anyone", all=True)], 0))
        with RawClient(node.zk) as client:
            client.connect()
            there = client.call(GetChildren("/", False)).value(OpCode.GET_CHILDREN)
        node.stop()
    written = re.findall(r"operation=create\tznode=/(\w+)\tznode_type=persistent\tresult=success", path.read_text())
    assert len(there) > 2
    assert sorted(written) == sorted(set(there) - {"zookeeper"})


@pytest.mark.parametrize("is_answered", [True, False])
def test_what_is_under_way_when_a_node_is_stopped_is_in_it(disk: Path, tmp_path: Path, is_answered: bool) -> None:
    """The other nodes stand still until the client is let go of, or until the worker has ended."""
    path = tmp_path / "audit.log"
    with Ensemble(3, disk, ["--workers", "1", "--audit-log", str(path)]) as ensemble:
        node = next(each for each in ensemble.nodes if monitored(each.zk)["zk_server_state"] == "follower")
        others = [pid for each in ensemble.nodes if each is not node for pid in each.pids()]
        with RawClient(node.zk) as client, ThreadPoolExecutor(1) as pool:
            client.connect()
            try:
                for pid in others:
                    os.kill(pid, signal.SIGSTOP)
                before = int(monitored(node.zk)["zk_outstanding_requests"])
                last = Create("/last", b"", [make_acl("world", "anyone", all=True)], 0)
                client.send(last, Multi((last._replace(path="/in-multi"),)))
                wait_for(lambda: int(monitored(node.zk)["zk_outstanding_requests"]) > before + 1, SERVE_S_MAX, "both to be taken")
                stopped = pool.submit(node.stop)
                assert client.receive_end() == []
                if not is_answered:
                    stopped.result()
            finally:
                for pid in others:
                    os.kill(pid, signal.SIGCONT)
            assert stopped.result() == 0
    told = re.findall(r"operation=create\tznode=(\S+)\tznode_type=persistent\tresult=(\w+)", path.read_text())
    assert told == [(each, "success" if is_answered else "invoked") for each in ("/last", "/in-multi")]


def test_ephemerals_of_an_expired_session_are_in_it_though_nobody_has_watched_for_seconds(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--workers", "1", "--audit-log", str(path), "--min-session-timeout", "3000"]) as ensemble:
        with RawClient(ensemble.node(1).zk) as client:
            client.connect(timeout_ms=3000)
            client.call(Create("/e", b"", [make_acl("world", "anyone", all=True)], 1)).value(OpCode.CREATE)
        wait_for(lambda: "ephemeralZNode" in path.read_text(), SERVE_S_MAX, "the line of the deletion")
    assert gone_in(path) == ["/e"]


def test_all_ephemerals_of_a_session_that_ends_in_steps_are_in_it_once(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    names = [f"/e{number}" for number in range(10_500)]
    with Ensemble(1, disk, ["--workers", "2", "--audit-log", str(path)]) as ensemble:
        client = KazooClient(ensemble.node(1).zk_host)
        client.start(SERVE_S_MAX)
        many = client.transaction()
        for name in names:
            many.create(name, ephemeral=True)
        assert many.commit() == names
        client.stop()
        client.close()
        ensemble.node(1).stop()
    assert sorted(gone_in(path)) == sorted(names)


def test_ephemerals_of_a_session_whose_node_is_down_are_told_by_the_others_and_not_again_after_a_restart(
    disk: Path, tmp_path: Path
) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(3, disk, ["--workers", "1", "--audit-log", str(path), "--min-session-timeout", "1000"]) as ensemble:
        with RawClient(ensemble.node(1).zk) as client:
            client.connect(timeout_ms=1000)
            client.call(Create("/e", b"", [make_acl("world", "anyone", all=True)], 1)).value(OpCode.CREATE)
            ensemble.node(1).kill9()
        wait_for(lambda: len(gone_in(path)) == 2, SERVE_S_MAX, "a line of each node that runs")
        ensemble.node(2).kill9()
        for number in (1, 2):
            ensemble.node(number).start()
        ensemble.wait_all_serving()
    assert gone_in(path) == ["/e", "/e"]


def test_connections_do_not_take_the_descriptor_that_it_needs(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    ensemble = Ensemble(1, disk, ["--workers", "1", "--max-client-cnxns", "0", "--audit-log", str(path)])
    (node,) = ensemble.nodes
    node.prefix = ["prlimit", "--nofile=100"]
    with ensemble, RawClient(node.zk) as client, ExitStack() as idle:
        client.connect()
        for _ in range(100):
            idle.enter_context(RawClient(node.zk))
        wait_for(lambda: "ulimit -n" in node.log_tail(), SERVE_S_MAX, "connections to be refused")
        client.call(Create("/during", b"", [make_acl("world", "anyone", all=True)], 0)).value(OpCode.CREATE)
        wait_for(lambda: "znode=/during" in path.read_text() or "misses" in node.log_tail(), SERVE_S_MAX, "its line")
        assert "znode=/during" in path.read_text()


def test_a_file_that_cannot_be_written_keeps_the_node_from_starting(disk: Path, tmp_path: Path) -> None:
    node = Ensemble(1, disk, ["--audit-log", str(tmp_path / "none" / "audit.log")]).node(1)
    node.start()
    assert node.wait_end() == 2
    assert "audit.log: No such file or directory" in node.log_tail()
