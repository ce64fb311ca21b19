"""Goal: an item goes to one taker, in order, and a counter loses no change, with any number at it.

Method: clients against a real worker and a whole node, with kazoo's own recipes at the same znodes."""

import contextlib
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client
from fastzk.client.results import AsyncResult
from fastzk.data import ACL, OPEN_ACL_UNSAFE, Id, make_digest_acl
from fastzk.defs import Perms
from fastzk.errors import ConnectionLoss, InvalidPathError, NoAuthError, NodeExistsError
from fastzk.recipes import Counter, LockingQueue, Queue, aio
from fastzk.testing.ensemble import wait_for
from support.cutting import Fate, FrameCutter
from support.engine import TinyEngine

WAIT_S = 20.0

Clients = tuple[Client, Client]
Run = Callable[..., Future[object]]


@pytest.fixture
def kazoo(native_hosts: tuple[str, str]) -> Iterator[KazooClient]:
    client = KazooClient(native_hosts[1])
    client.start()
    yield client
    client.stop()
    client.close()


# ---- queues


def test_items_come_by_priority_and_then_in_order(clients: Clients) -> None:
    queue, same = Queue(clients[0], "/queue"), Queue(clients[1], "/queue")
    assert (queue.get(), len(queue)) == (None, 0)
    queue.put(b"one")
    queue.put(b"two")
    same.put(b"urgent", priority=3)
    clients[0].sync("/")
    assert len(queue) == 3
    assert [queue.get() for _ in range(4)] == [b"urgent", b"one", b"two", None]
    with pytest.raises(ValueError, match="priority 1000"):
        queue.put(b"", priority=1000)
    with pytest.raises(TypeError):
        queue.put("text")  # type: ignore[arg-type]


class Listing(Client):
    """Counts the names that it is told."""

    names = 0

    def get_children_async(self, *args: Any, **options: Any) -> AsyncResult[Any]:
        result = super().get_children_async(*args, **options)
        result.wait()
        self.names += len(result.value or ())
        return result


@pytest.mark.parametrize("kind", [Queue, LockingQueue])
def test_a_queue_is_not_listed_for_each_item(native_hosts: tuple[str, str], kind: type[Queue | LockingQueue]) -> None:
    """It once cost the square of its length.  What is urgent comes soon all the same."""
    items = [b"%d" % number for number in range(600)]
    with Listing(native_hosts[0]) as client:
        queue = kind(client, "/long")
        for item in items:
            queue.put(item)

        def take() -> bytes | None:
            item = queue.get()
            assert isinstance(queue, Queue) or queue.consume()
            return item

        assert [take() for _ in range(300)] == items[:300]
        assert client.names < 120 * 300
        queue.put(b"urgent", priority=1)
        assert b"urgent" in [take() for _ in range(5)]


def test_an_item_has_one_taker(clients: Clients, run: Run) -> None:
    items = [b"%d" % number for number in range(200)]
    LockingQueue(clients[0], "/queue").put_all(items)
    taken: list[bytes] = []

    def take(queue: LockingQueue) -> None:
        while (item := queue.get(timeout=0.1)) is not None:
            assert queue.holds_lock()
            assert queue.consume()
            taken.append(item)

    for done in [run(take, LockingQueue(clients[number % 2], "/queue")) for number in range(6)]:
        done.result(WAIT_S)
    assert sorted(taken) == sorted(items)
    assert len(LockingQueue(clients[0], "/queue")) == 0


def test_threads_share_a_queue(clients: Clients, run: Run) -> None:
    items = [b"%d" % number for number in range(100)]
    queue = LockingQueue(clients[0], "/queue")
    queue.put_all(items)
    taken: list[bytes] = []
    all_have_one = threading.Barrier(4)

    def take() -> None:
        first = queue.get()
        all_have_one.wait(WAIT_S)
        assert queue.get() == first, "the same until it is done"
        while (item := queue.get(timeout=0.1)) is not None:
            assert queue.holds_lock()
            taken.append(item)
            assert queue.consume()
            assert queue.consume() is False, "the others' are not touched"

    for done in [run(take) for _ in range(4)]:
        done.result(WAIT_S)
    assert sorted(taken) == sorted(items)
    assert len(queue) == 0


def test_who_was_given_no_item_says_which_one_is_done(clients: Clients, run: Run) -> None:
    queue = LockingQueue(clients[0], "/queue")
    queue.put_all([b"a", b"b"])
    both_have_one = threading.Barrier(2)

    def take() -> object:
        both_have_one.wait(WAIT_S)
        item = queue.get()
        both_have_one.wait(WAIT_S)
        return item

    assert sorted(done.result(WAIT_S) for done in [run(take), run(take)]) == [b"a", b"b"]  # type: ignore[type-var]
    with pytest.raises(RuntimeError, match="say which item is meant"):
        queue.consume()
    assert queue.consume(b"b")
    assert queue.consume(b"b") is False
    assert queue.release(b"a")
    assert [queue.get(), queue.consume(), queue.get(timeout=0)] == [b"a", True, None]


def test_who_waits_gets_what_comes_and_what_is_given_back(clients: Clients, run: Run) -> None:
    first, second = LockingQueue(clients[0], "/queue"), LockingQueue(clients[1], "/queue")
    asked = run(second.get)
    first.put(b"x")
    assert asked.result(WAIT_S) == b"x"
    assert second.release() is True, "another thread may finish what one has got, while there are no two who get"
    assert first.get() == b"x"
    assert first.get() == b"x", "the same until it is done"
    assert second.get(timeout=0.05) is None
    assert second.consume() is False
    asked = run(second.get)
    assert first.release() is True
    assert asked.result(WAIT_S) == b"x"
    assert first.holds_lock() is False
    assert second.consume() is True


def test_who_lost_an_item_cannot_consume_it(clients: Clients, native_hosts: tuple[str, str]) -> None:
    """The session of the first taker ends, as it does for one who sleeps too long; another takes the item over."""
    first, second = LockingQueue(clients[0], "/queue"), LockingQueue(clients[1], "/queue")
    first.put(b"x")
    assert first.get() == b"x"
    (name,) = clients[1].get_children("/queue/taken")
    clients[1].delete(f"/queue/taken/{name}")  # what the end of a session does
    assert first.holds_lock() is False
    assert second.get(timeout=WAIT_S) == b"x"
    assert first.consume() is False
    assert second.holds_lock() is True
    assert second.consume() is True


@pytest.mark.parametrize("call", ["consume", "release"])
def test_who_has_an_item_of_a_queue_that_was_made_anew_leaves_the_new_one_alone(clients: Clients, call: str) -> None:
    """Names and versions begin again, so the new item looks like the old one."""
    first, second = LockingQueue(clients[0], "/queue"), LockingQueue(clients[1], "/queue")
    first.put(b"old")
    assert first.get() == b"old"
    clients[1].delete("/queue", recursive=True)
    second.put(b"new")
    assert second.get(timeout=WAIT_S) == b"new"
    assert getattr(first, call)() is False
    assert second.consume() is True


def test_so_does_who_gives_his_item_back_without_waiting(clients: Clients, tell: Callable[..., None]) -> None:
    async def story(client: AsyncClient) -> None:
        second = LockingQueue(clients[1], "/queue")
        second.put(b"old")
        async with contextlib.aclosing(aiter(aio.LockingQueue(client, "/queue"))) as items:
            assert await anext(items) == b"old"
            clients[1].delete("/queue", recursive=True)
            second.put(b"new")
            assert second.get(timeout=WAIT_S) == b"new"
        for _ in range(3):  # behind a look, and what may come of it
            await client.set("/queue", b"")
        assert second.consume() is True

    tell(story)


def test_who_lost_an_item_to_kazoo_leaves_it_alone(clients: Clients, kazoo: KazooClient) -> None:
    """kazoo's taker raises no version."""
    ours, theirs = LockingQueue(clients[0], "/queue"), kazoo.LockingQueue("/queue")
    ours.put(b"x")
    assert ours.get() == b"x"
    clients[0].restart()
    assert theirs.get(timeout=WAIT_S) == b"x"
    assert ours.release() is False
    assert theirs.consume() is True


@pytest.mark.parametrize("call", ["consume", "release"])
def test_the_reservation_of_an_item_that_was_removed_keeps_no_later_one(clients: Clients, call: str) -> None:
    first, second = LockingQueue(clients[0], "/queue"), LockingQueue(clients[1], "/queue")
    first.put(b"old")
    assert first.get() == b"old"
    clients[1].delete("/queue/entries", recursive=True)
    second.put(b"new")
    assert getattr(first, call)() is False
    assert second.get(timeout=2) == b"new"


@pytest.mark.parametrize("is_session_over", [False, True])
def test_an_item_that_is_known_to_be_lost_is_not_given_again(clients: Clients, is_session_over: bool) -> None:
    first, second = LockingQueue(clients[0], "/queue"), LockingQueue(clients[1], "/queue")
    first.put_all([b"done", b"next"])
    assert first.get() == first.get() == b"done"
    if is_session_over:
        clients[0].restart()
    else:
        clients[1].delete("/queue/taken", recursive=True)
        assert first.holds_lock() is False
    assert second.get(timeout=WAIT_S) == b"done"
    assert second.consume()
    assert first.get(timeout=WAIT_S) == b"next"
    assert first.consume()


def test_who_may_not_remove_an_item_is_told_and_keeps_it(clients: Clients) -> None:
    queue = LockingQueue(clients[0], "/queue")
    queue.put(b"x")
    assert queue.get() == b"x"
    clients[1].set_acls("/queue/entries", [ACL(Perms.ALL & ~Perms.DELETE, Id("world", "anyone"))])
    try:
        with pytest.raises(NoAuthError):
            queue.consume()
    finally:
        clients[1].set_acls("/queue/entries", OPEN_ACL_UNSAFE)
    assert queue.consume()


def test_items_may_come_from_a_generator(clients: Clients) -> None:
    queue = LockingQueue(clients[0], "/queue")
    queue.put_all(word.encode() for word in "ab")
    assert (len(queue), queue.get(timeout=0)) == (2, b"a")


def test_kazoo_shares_the_queues(clients: Clients, kazoo: KazooClient) -> None:
    ours, theirs = Queue(clients[0], "/queue"), kazoo.Queue("/queue")
    theirs.put(b"a")
    ours.put(b"b")
    clients[0].sync("/")
    assert [ours.get(), theirs.get()] == [b"a", b"b"]
    locking, their_locking = LockingQueue(clients[0], "/locking"), kazoo.LockingQueue("/locking")
    their_locking.put(b"a")
    locking.put(b"b")
    assert locking.get(timeout=WAIT_S) == b"a"
    assert their_locking.get(timeout=WAIT_S) == b"b"
    assert locking.consume()
    assert their_locking.consume()
    assert len(locking) == 0


def test_an_item_is_not_kept_by_a_reservation_that_nobody_heard_of(tmp_path: Path) -> None:
    """The reservation is made, and no server can be reached for as long as the client waits for its answer."""
    with TinyEngine(tmp_path, tick_time_ms=500) as engine:
        engine.start_worker()
        with Client(engine.native_host, timeout=1.0) as client:
            queue = LockingQueue(client, "/queue")
            queue.put(b"x")
            assert queue.get(timeout=0) == b"x"
            assert queue.release()
            before = engine.machine.applied_index
            engine.do(lambda: setattr(engine, "is_telling", False))
            with ThreadPoolExecutor(1) as pool:
                asked = pool.submit(queue.get, 0.1)
                wait_for(lambda: engine.machine.applied_index > before, WAIT_S, "the reservation")
                engine._workers[0].kill()
                with pytest.raises(ConnectionLoss):
                    asked.result(WAIT_S)
            with pytest.raises(ConnectionLoss):  # it cannot look whose the item is
                queue.get(timeout=0)
            engine.do(lambda: setattr(engine, "is_telling", True))
            engine.start_worker(2)
            wait_for(lambda: client.connected, WAIT_S, "another server")
            assert queue.get(timeout=WAIT_S) == b"x"
            assert queue.consume()
            assert len(queue) == 0


@pytest.mark.parametrize(("call", "given"), [("consume", False), ("release", False), ("holds_lock", False), ("get", b"x")])
def test_the_first_call_after_the_end_of_a_session(native_hosts: tuple[str, str], clients: Clients, call: str, given: Any) -> None:
    """The client learns of the end while the call waits, as one whose process has stood still does."""
    host, _, port = native_hosts[0].rpartition(":")
    is_cut = threading.Event()
    with (
        FrameCutter([(host, int(port))], lambda sender, number: Fate.LOST if is_cut.is_set() else Fate.PASSES) as proxy,
        Client("{}:{}".format(*proxy.address), follow_members=False) as client,
        ThreadPoolExecutor(1) as pool,
    ):
        queue = LockingQueue(client, "/queue")
        queue.put(b"x")
        if call != "get":
            assert queue.get() == b"x"
        client_id = client.client_id
        is_cut.set()
        asked = pool.submit(getattr(queue, call))
        wait_for(lambda: not client.connected, WAIT_S, "the call to be lost")
        with Client(native_hosts[0], client_id=client_id):
            pass  # ends the session
        is_cut.clear()
        assert asked.result(WAIT_S) == given
        assert pool.submit(queue.get, 0).result(WAIT_S) == b"x"


# ---- counters


def test_no_change_of_a_counter_is_lost(clients: Clients, run: Run) -> None:
    sums: list[int | None] = []

    def count(counter: Counter[int]) -> None:
        for _ in range(25):
            counter += 2
            assert counter.pre_value is not None
            assert counter.post_value == counter.pre_value + 2
            sums.append(counter.post_value)

    for done in [run(count, Counter(clients[number % 2], "/counter")) for number in range(8)]:
        done.result(WAIT_S)
    clients[0].sync("/")
    assert Counter(clients[0], "/counter").value == 400
    assert sorted(filter(None, sums)) == list(range(2, 402, 2)), "each has its own"


def test_one_writes_the_changes_of_all_who_are_in_the_line(clients: Clients) -> None:
    """Also in a function that the client calls, and of one who sleeps when it is his turn.  No node adds to this form."""
    counter = Counter(clients[0], "/counter", support_curator=True)
    counter += 1
    clients[1].ensure_path("/counter-__line__")
    sleeps = clients[1].create("/counter-__line__/sleeps__add__", b"+5", ephemeral=True, sequence=True)
    clients[0].sync("/")
    assert counter.add(1) == 2
    assert counter.add(1) == 8
    assert clients[1].get(sleeps)[0] == b"=2"
    assert counter.add(-4) == 4

    sums: queue.Queue[int] = queue.Queue()
    clients[1].create("/counter-__line__/sleeps__add__", b"+5", ephemeral=True, sequence=True)
    clients[0].exists("/go", watch=lambda event: sums.put(max(counter.add(1), counter.add(1))))
    clients[1].create("/go")
    assert sums.get(timeout=WAIT_S) == 11


def test_a_counter_is_right_where_one_may_not_touch_what_others_have_made(native_hosts: tuple[str, str], run: Run) -> None:
    """Others may read the znodes beside the counter, or make their own there as well, but not change them."""
    with contextlib.ExitStack() as stack:
        for perms in (Perms.READ, Perms.READ | Perms.CREATE):
            path = f"/counter-{perms.value}"
            counters = []
            for name in ("one", "two", "three"):
                acl = [ACL(int(perms), Id("world", "anyone")), make_digest_acl(name, "secret", all=True)]
                client = Client(native_hosts[0], default_acl=acl, auth_data=[("digest", f"{name}:secret")])
                counters.append(Counter(stack.enter_context(client), path))
            counters[0].client.create(path, acl=OPEN_ACL_UNSAFE)

            def count(counter: Counter[int]) -> None:
                for _ in range(20):
                    counter += 1

            for done in [run(count, counter) for counter in counters]:
                done.result(WAIT_S)
            counters[0].client.sync("/")
            assert counters[0].value == 60
            counters[0].client.delete(path)


@pytest.mark.parametrize("kind", [{}, {"default": 0.0}, {"support_curator": True}], ids=str)
def test_a_counter_that_was_made_again_loses_no_change(clients: Clients, kind: dict[str, Any]) -> None:
    """Its znode has the version again that the old one had."""
    counter = Counter(clients[0], "/counter", **kind)
    counter += 5
    clients[0].delete("/counter")
    Counter(clients[0], "/counter", **kind).add(1000)
    assert counter.add(1) == 1001


def test_who_may_not_write_a_counter_has_no_change_made_by_those_who_may(
    native_hosts: tuple[str, str], clients: Clients, run: Run
) -> None:
    with Client(native_hosts[0], auth_data=[("digest", "owner:secret")]) as owner:
        owner.create("/counter", acl=[ACL(int(Perms.READ), Id("world", "anyone")), make_digest_acl("owner", "secret", all=True)])
        clients[0].create("/counter-__line__/stranger__add__", b"+1000", sequence=True, makepath=True)
        owner.sync("/")

        def count(counter: Counter[float]) -> None:
            for _ in range(10):
                counter += 1

        for done in [run(count, Counter(owner, "/counter", 0.0)) for _ in range(4)]:
            done.result(WAIT_S)
        assert Counter(owner, "/counter", 0.0).value == 40


def test_a_counter_whose_path_leaves_no_room_for_a_line_is_refused_unchanged(clients: Clients) -> None:
    path = clients[0].create("/" + "n" * 4090, b"1")
    for default in (0, 0.0):
        with pytest.raises(InvalidPathError):
            Counter(clients[0], path, default).add(1)
    assert clients[0].get(path)[0] == b"1"


def test_a_counter_has_a_type_and_a_default(clients: Clients) -> None:
    counter = Counter(clients[0], "/deep/counter", default=1.5)
    assert counter.value == 1.5
    counter -= 0.5
    assert clients[0].get("/deep/counter")[0] == b"1.0"
    clients[0].set("/deep/counter", b"what")
    with pytest.raises(ValueError, match="/deep/counter is no counter: it holds b'what'"):
        counter += 1.0
    with pytest.raises(TypeError):
        Counter(clients[0], "/c", default=1.5, support_curator=True)


@pytest.mark.parametrize("amount", [float("nan"), float("-inf"), 1.5e308])
def test_a_sum_that_no_later_change_would_alter_is_refused(clients: Clients, amount: float) -> None:
    counter = Counter(clients[0], "/counter", 0.0)
    counter += 1e308
    with pytest.raises(ValueError, match=r"/counter would become (nan|-?inf)"):
        counter += amount
    assert (counter.value, counter.post_value) == (1e308, 1e308)


def test_who_stands_in_line_with_no_number_spoils_nobody_s_change(clients: Clients, run: Run) -> None:
    def count(client: Client) -> None:
        counter = Counter(client, "/counter", 0.0)
        for _ in range(20):
            counter += 1.0
            with pytest.raises(ValueError, match="would become nan"):
                counter += float("nan")

    for done in [run(count, client) for client in clients * 2]:
        done.result(WAIT_S)
    assert Counter(clients[0], "/counter", 0.0).value == 80


def test_kazoo_and_curator_share_the_counters(clients: Clients, kazoo: KazooClient) -> None:
    for is_curators in (False, True):
        path = f"/counter-{is_curators}"
        ours, theirs = Counter(clients[0], path, support_curator=is_curators), kazoo.Counter(path, support_curator=is_curators)
        ours += 5
        theirs += 2
        ours -= 1
        assert (ours.post_value, theirs.value) == (6, 6)
    with pytest.raises(ValueError, match="does not fit"):
        ours += 2**31


def test_an_item_that_cannot_be_put_says_why(clients: Clients) -> None:
    clients[0].create("/e", ephemeral=True)
    with pytest.raises(Exception, match="/e") as caught:
        Queue(clients[0], "/e").put(b"x")
    assert not isinstance(caught.value, NodeExistsError | TimeoutError)
    assert threading.active_count() < 50
