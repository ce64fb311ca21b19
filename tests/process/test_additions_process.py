"""Goal: a counter's change is one write that the nodes do themselves, and is done once; what they cannot do is done all the same,
and is not kept waiting by those for whom they do it.

Method: clients of a real node.  Its zxid tells how many writes a change has taken."""

import itertools
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.cli.gateway import Gateway
from fastzk.client.holder import HolderClient
from fastzk.client.hosts import parse_hosts
from fastzk.data import make_acl
from fastzk.errors import NoAuthError
from fastzk.recipes import Counter, Lock, LockLostError
from fastzk.testing.ensemble import Ensemble, four_letter_word, wait_for
from support.cutting import Fate, FrameCutter, Sender

pytestmark = pytest.mark.process
WAIT_S = 30.0


def wait_until_they_add(nodes: Ensemble) -> None:
    wait_for(lambda: "zk_upgrade_ended\t1\n" in four_letter_word(nodes.node(1).zk, "mntr"), WAIT_S, "the newest rules")


@pytest.fixture(scope="module")
def nodes(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        wait_until_they_add(nodes)
        yield nodes


@pytest.fixture
def client(nodes: Ensemble, request: pytest.FixtureRequest) -> Iterator[Client]:
    """Below a chroot of its own, with /n at 0."""
    with Client(f"{nodes.native_hosts}/{request.node.name}") as client:
        client.create("/n", b"0", makepath=True)
        yield client


def test_a_change_is_one_write_however_many_are_at_it(client: Client) -> None:
    before = client.get("/n")[1].mzxid
    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(lambda _: Counter(client, "/n").add(1), range(200))) == [*range(1, 201)]
    data, stat = client.get("/n")
    assert (data, stat.version) == (b"200", 200)
    assert stat.mzxid - before < 210, "the leader has some entries of its own"
    assert client.get_children("/") == ["n"]


def test_who_begin_a_counter_together_leave_nothing_beside_it(client: Client) -> None:
    with ThreadPoolExecutor(8) as pool:
        for path in "abcde":
            assert sorted(pool.map(lambda counter: counter.add(1), [Counter(client, f"/{path}") for _ in range(8)])) == [
                *range(1, 9)
            ]
    assert sorted(client.get_children("/")) == [*"abcden"]


def test_nodes_are_not_asked_again_for_a_number_that_is_too_long_for_them(client: Client) -> None:
    counter = Counter(client, "/n")
    counter += 10**18
    before = client.last_zxid
    assert [counter.add(1) for _ in range(20)][-1] == 10**18 + 20
    assert client.last_zxid - before < 30


def test_what_nodes_do_not_add_is_added_all_the_same(client: Client) -> None:
    counter = Counter(client, "/n", default=5)
    for data, amount, total in ((b"", 1, 6), (b" 7\n", 1, 8), (b"1", 10**30, 10**30 + 1), (b"9" * 18, 1, 10**18), (b"3", -4, -1)):
        client.set("/n", data)
        assert (counter.add(amount), counter.pre_value, client.get("/n")[0]) == (total, total - amount, b"%d" % total)
    client.delete("/n")
    assert counter.add(1) == 6
    client.set("/n", b"what")
    with pytest.raises(ValueError, match="/n is no counter: it holds b'what'"):
        counter += 1
    client.set("/n", b"1234")  # also a number of Curator's
    assert Counter(client, "/n", support_curator=True).add(1) == 0x31323335
    client.set_acls("/n", [make_acl("world", "anyone", read=True)])
    with pytest.raises(NoAuthError, match="/n"):
        counter += 1


def test_who_has_lost_his_lock_adds_nothing(client: Client) -> None:
    lock = Lock(client, "/lock")
    with lock:
        counter = Counter(HolderClient(client, lock.znode, lambda: False, lambda: LockLostError("/lock", "unheard")), "/n")
        assert counter.add(1) == 1
    with pytest.raises(LockLostError):
        counter.add(1)
    assert counter.value == 1


def test_who_waits_in_the_line_is_not_overtaken_for_ever(client: Client) -> None:
    counter = Counter(client, "/n")
    counter += 1
    slip = client.create("/n-__line__/slow__add__", b"+1000", ephemeral=True, sequence=True, makepath=True)
    assert [counter.add(1) for _ in range(17)] == [*range(2, 18), 1018]
    assert client.get(slip)[0] == b"=17"


def test_who_writes_his_own_changes_gets_on_beside_many_for_whom_the_nodes_add(nodes: Ensemble, client: Client) -> None:
    """As one does who comes by ZooKeeper's protocol."""
    is_over = threading.Event()

    def count() -> int:
        counter = Counter(client, "/n")
        return sum(bool(counter.add(1)) for _ in iter(is_over.is_set, True))

    with (
        closing(Gateway(parse_hosts(nodes.zk_hosts)[0])) as gateway,
        Client(f"127.0.0.1:{gateway.port}{client.chroot}") as slow,
        ThreadPoolExecutor(9) as pool,
    ):
        counter = Counter(slow, "/n")
        others = [pool.submit(count) for _ in range(8)]
        try:
            pool.submit(lambda: [counter.add(1) for _ in range(20)]).result(WAIT_S)
        finally:
            is_over.set()
        assert sum(each.result(WAIT_S) for each in others) + 20 == counter.value


def test_it_is_a_set_data_in_the_audit_log(disk: Path, tmp_path: Path) -> None:
    path = tmp_path / "audit.log"
    with Ensemble(1, disk, ["--audit-log", str(path)]) as nodes, Client(nodes.native_hosts) as client:
        wait_until_they_add(nodes)
        client.create("/n", b"0")
        assert Counter(client, "/n").add(1) == 1
        wait_for(lambda: "operation=setData\tznode=/n\tresult=success" in path.read_text(), WAIT_S, "its line")


@pytest.mark.parametrize("sender", Sender, ids=lambda sender: sender.name)
def test_each_is_done_once_wherever_the_connection_breaks(nodes: Ensemble, client: Client, sender: Sender) -> None:
    host, _, port = nodes.node(1).native_host.rpartition(":")
    frames = itertools.count(1)

    def fate(whose: Sender, _: int) -> Fate:
        return Fate.LOST if whose is sender and next(frames) % 23 == 0 else Fate.PASSES

    with (
        FrameCutter([(host, int(port))], fate) as proxy,
        Client("{}:{}".format(*proxy.address) + client.chroot, follow_members=False) as cut,
    ):
        counter = Counter(cut, "/n")
        assert [counter.add(1) for _ in range(100)] == [*range(1, 101)]
    assert next(frames) > 100
    assert client.get("/n")[0] == b"100"
