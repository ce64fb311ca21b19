"""Goal: under a quota of requests recipes give back and keep up what they promise to, only later.

Method: a real node; the quota is 0 while the step in question is taken, and is raised afterwards."""

import asyncio
import logging
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest

from fastzk import AsyncClient, Client, recipes
from fastzk.errors import LockTimeout, NoNodeError, ThrottledOpError
from fastzk.recipes import ChildrenWatch, Counter, DataWatch, Lock, LockingQueue, Party, Semaphore, TreeCache, aio
from fastzk.recipes.contenders import Place
from fastzk.testing.ensemble import Ensemble, wait_for
from support.command import fastzk

pytestmark = pytest.mark.process

WAIT_S = 20.0
SLOWED = "slowed:secret"


class Site:
    """A node, a client that has a quota, and one that has none."""

    def __init__(self, hosts: str, slowed: Client, free: Client) -> None:
        self.hosts, self.slowed, self.free = hosts, slowed, free
        self._limits = next(path for path in self._below("/zookeeper/quota") if path.endswith("/zookeeper_limits"))

    def _below(self, path: str) -> list[str]:
        return [each for name in self.free.get_children(path) for each in (f"{path}/{name}", *self._below(f"{path}/{name}"))]

    def held(self, top: str) -> dict[str, bytes]:
        """The znodes that mean something: with data, or ephemeral."""
        found = {path: self.free.get(path) for path in self._below(top)}
        return {path: data for path, (data, stat) in found.items() if data or stat.ephemeralOwner}

    def own(self, line: str) -> list[str]:
        """The places that the slowed client has there."""
        found = {name: self.free.exists(f"{line}/{name}") for name in self.free.get_children(line)}
        return [name for name, stat in found.items() if stat and stat.owner_session_id == self.slowed.session_id]

    def allow(self, per_second: int) -> None:
        self.free.set(self._limits, b"count=-1,bytes=-1=;requestsPerSecond=%d" % per_second)

    @contextmanager
    def refusing(self, afterwards: int = 10) -> Iterator[None]:
        self.allow(0)
        yield
        self.allow(afterwards)


@pytest.fixture(scope="module")
def hosts(disk: Path) -> Iterator[str]:
    with Ensemble(1, disk, ["--workers", "1"]) as ensemble:
        fastzk(disk, "-s", ensemble.native_hosts, "setquota", "digest:slowed", "-r", "10000")
        yield ensemble.native_hosts


@pytest.fixture
def site(hosts: str) -> Iterator[Site]:
    with Client(hosts, auth_data=[("digest", SLOWED)]) as slowed, Client(hosts) as free:
        made = Site(hosts, slowed, free)
        made.allow(10_000)
        yield made
        free.delete("/", recursive=True)


def until_refused(caplog: pytest.LogCaptureFixture) -> None:
    wait_for(lambda: "more often than a quota allows" in caplog.text, WAIT_S, "a step to be refused")


def test_what_is_given_back_goes_once_the_quota_allows_it(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    lock, leases, party = Lock(site.slowed, "/lock"), Semaphore(site.slowed, "/leases"), Party(site.slowed, "/party")
    items = LockingQueue(site.slowed, "/queue")
    items.put(b"x")
    party.join()
    assert (lock.acquire(), leases.acquire(), items.get(WAIT_S)) == (True, True, b"x")
    with site.refusing():
        assert (lock.release(), leases.release(), party.leave(), items.release()) == (True,) * 4
        until_refused(caplog)
    for path in ("/lock", "/leases", "/party", "/queue/taken"):
        wait_for(lambda path=path: not site.free.get_children(path), WAIT_S, f"{path} to be free")
    assert [record.levelno for record in caplog.records] == [logging.WARNING]


@pytest.mark.parametrize(("kind", "line"), [(Lock, "/lock"), (Semaphore, "/lock-__lock__")])
def test_who_is_refused_while_he_waits_keeps_his_place(
    site: Site, caplog: pytest.LogCaptureFixture, kind: Callable, line: str
) -> None:
    first, slowed = kind(site.free, "/lock"), kind(site.slowed, "/lock")
    first.acquire()
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(slowed.acquire, timeout=WAIT_S)
        wait_for(lambda: site.own(line), WAIT_S, "him to line up")
        places = site.own(line)
        with site.refusing():
            first.release()
            until_refused(caplog)
            assert site.own(line) == places
        assert waiting.result()


def test_who_gives_up_under_a_quota_takes_no_other_place_before_he_has_left(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    first, slowed = Lock(site.free, "/lock"), Lock(site.slowed, "/lock")
    first.acquire()
    for _ in range(5):
        site.allow(10_000)
        site.allow(1)  # for a place, and nothing else
        with pytest.raises(LockTimeout):
            slowed.acquire(timeout=0.1)
        until_refused(caplog)
        assert len(site.own("/lock")) <= 1
    site.allow(10)
    first.release()
    assert slowed.acquire(timeout=WAIT_S)


def test_nobody_waits_for_a_quota_in_a_function_that_the_client_calls(site: Site) -> None:
    raised = []

    def acquire(_: object) -> None:
        with pytest.raises(ThrottledOpError) as error:
            Lock(site.slowed, "/lock").acquire()
        raised.append(error)

    site.slowed.exists("/news", watch=acquire)
    with site.refusing():
        site.free.create("/news")
        wait_for(lambda: raised, WAIT_S, "the function to be refused")


async def drain(site: Site) -> bytes:
    async with AsyncClient(site.hosts, auth_data=[("digest", SLOWED)]) as client:
        async for item in aio.LockingQueue(client, "/waited"):
            return item


def meet(client: Client) -> bool:
    barrier = recipes.DoubleBarrier(client, "/met", 1)
    return barrier.enter(WAIT_S) and barrier.leave(WAIT_S)


WAITS = {
    "barrier": lambda site: recipes.Barrier(site.slowed, "/none").wait(WAIT_S),
    "double barrier": lambda site: meet(site.slowed),
    "taker": lambda site: LockingQueue(site.slowed, "/waited").get(WAIT_S),
    "loop": lambda site: asyncio.run(drain(site)),
    "candidate": lambda site: recipes.Election(site.slowed, "/elected").run(int) is None,
    "semaphore": lambda site: Semaphore(site.slowed, "/leases").acquire(timeout=WAIT_S),
}


@pytest.mark.parametrize("name", WAITS)
def test_who_waits_for_others_waits_for_a_quota(site: Site, caplog: pytest.LogCaptureFixture, name: str) -> None:
    LockingQueue(site.free, "/waited").put(b"x")
    with ThreadPoolExecutor() as threads:
        with site.refusing(afterwards=20):
            waiting = threads.submit(WAITS[name], site)
            wait_for(lambda: waiting.done() or "more often than a quota allows" in caplog.text, WAIT_S, "a refusal")
        assert waiting.result()


def test_a_barrier_opens_for_more_members_than_a_quota_allows_requests(site: Site) -> None:
    for number in range(30):
        site.free.create(f"/met/{number}", ephemeral=True, makepath=True)
    site.allow(20)
    assert recipes.DoubleBarrier(site.slowed, "/met", 31).enter(WAIT_S)


def test_a_loop_over_a_queue_waits_to_consume(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    async def first_two() -> list[bytes]:
        async with AsyncClient(site.hosts, auth_data=[("digest", SLOWED)]) as client:
            items = aiter(aio.LockingQueue(client, "/waited"))
            first = await anext(items)
            with site.refusing():
                second = asyncio.ensure_future(anext(items))
                await asyncio.to_thread(wait_for, lambda: second.done() or caplog.text, WAIT_S, "a refusal")
            return [first, await second]

    LockingQueue(site.free, "/waited").put_all([b"1", b"2"])
    assert asyncio.run(first_two()) == [b"1", b"2"]


@pytest.mark.parametrize("is_finished", [False, True])
def test_a_partitioner_goes_on(site: Site, caplog: pytest.LogCaptureFixture, is_finished: bool) -> None:
    share = recipes.SetPartitioner(site.slowed, "/shared", {1, 2}, time_boundary=0)
    assert share.wait_for_acquire(WAIT_S)
    with site.refusing():
        share.release_set()
        until_refused(caplog)
        assert (share.wait_for_acquire(0.2), share.allocating) == (False, True)
        if is_finished:
            share.finish()
    assert share.wait_for_acquire(WAIT_S) != is_finished
    share.finish()


def test_a_lock_is_not_lost_by_a_refusal_and_its_loss_is_still_heard(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    lock = Lock(site.slowed, "/lock")
    lock.acquire()
    with site.refusing():
        site.free.set(lock.znode, b"touched")  # its holder looks again
        until_refused(caplog)
        assert lock.is_acquired
    site.free.delete(lock.znode)
    wait_for(lambda: not lock.is_acquired, WAIT_S, "its loss to be heard")


def test_a_member_that_was_removed_comes_back(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    party = Party(site.slowed, "/party")
    party.join()
    with site.refusing():
        site.free.delete("/party", recursive=True)
        until_refused(caplog)
    wait_for(lambda: len(Party(site.free, "/party")) == 1, WAIT_S, "the member to be back")
    assert party.participating


@pytest.mark.parametrize(("watch", "expected"), [(DataWatch, b"new"), (ChildrenWatch, ["child"])])
def test_a_watch_goes_on(site: Site, caplog: pytest.LogCaptureFixture, watch: Callable, expected: object) -> None:
    told = []
    site.free.create("/watched")
    watch(site.slowed, "/watched", lambda state, *_: told.append(state))
    with site.refusing(afterwards=2):
        site.free.set("/watched", b"new")
        site.free.create("/watched/child")
        until_refused(caplog)
    wait_for(lambda: told[-1] == expected, WAIT_S, "the change to be told")


def test_a_watch_of_asyncio_goes_on(site: Site) -> None:
    async def first_state() -> bytes | None:
        async with AsyncClient(site.hosts, auth_data=[("digest", SLOWED)]) as client:
            with site.refusing(afterwards=2):
                told = asyncio.ensure_future(anext(aiter(aio.DataWatch(client, "/watched"))))
                assert not (await asyncio.wait([told], timeout=0.2))[0]
            return (await asyncio.wait_for(told, WAIT_S))[0]

    site.free.create("/watched", b"there")
    assert asyncio.run(first_state()) == b"there"


def test_a_copy_of_a_tree_becomes_whole_and_a_busy_znode_keeps_no_other_from_it(site: Site) -> None:
    for number in range(60):
        site.free.create(f"/tree/{number // 20}/{number}", b"old", makepath=True)
    site.allow(40)
    with TreeCache(site.slowed, "/tree") as tree:
        assert [len(tree.get_children(f"/tree/{number}")) for number in range(3)] == [20] * 3
        with site.refusing(afterwards=2):
            for result in [site.free.set_async("/tree/0/0", b"busy") for _ in range(500)]:
                result.get()
            site.free.set("/tree/2/59", b"new")
            site.free.delete("/tree/2/58")

        def is_level() -> bool:
            site.free.set("/tree/0/0", b"busy")
            return (tree.get_data("/tree/2/59").data, tree.get_data("/tree/2/58")) == (b"new", None)

        wait_for(is_level, WAIT_S, "the copy to be level")


@pytest.mark.parametrize("is_made_meanwhile", [False, True])
def test_a_change_of_a_counter_that_is_refused_is_not_made(
    site: Site, monkeypatch: pytest.MonkeyPatch, is_made_meanwhile: bool
) -> None:
    """The quota ends when the change stands in the line, where another one may make it."""
    slowed, free = (Counter(client, "/count", 0.0) for client in (site.slowed, site.free))
    free.add(1.0)
    enter = Place.enter

    def enter_and_be_refused(place: Place, timeout_s: float | None) -> str | None:
        monkeypatch.setattr(Place, "enter", enter)
        ahead = enter(place, timeout_s)
        if is_made_meanwhile:
            free._is_awaited = True
            free.add(10.0)
        site.allow(1)
        site.slowed.exists("/")
        return ahead

    monkeypatch.setattr(Place, "enter", enter_and_be_refused)
    slowed._is_awaited = True
    if is_made_meanwhile:
        assert (slowed.add(100.0), free.value) == (101, 111)
    else:
        with pytest.raises(ThrottledOpError):
            slowed.add(100.0)
        free._is_awaited = True
        assert free.add(10.0) == 11


def filled(queue: recipes.Queue | LockingQueue) -> recipes.Queue | LockingQueue:
    queue.put(b"x")
    return queue


def reserved(queue: LockingQueue) -> LockingQueue:
    filled(queue).get(WAIT_S)
    return queue


def used(semaphore: Semaphore) -> Semaphore:
    """The first who comes writes down how many leases there are, whether he gets one or not."""
    with semaphore:
        return semaphore


def in_time(call: Callable[[float], bool]) -> None:
    if not call(0):
        raise ThrottledOpError


def written(configuration: recipes.Configuration) -> recipes.Configuration:
    for number in range(2):
        configuration.update(number=number)
    return configuration


CALLS = {
    "lock": lambda client, path: partial(Lock(client, path).acquire, blocking=False),
    "read lock": lambda client, path: partial(recipes.ReadLock(client, path).acquire, blocking=False),
    "semaphore": lambda client, path: partial(used(Semaphore(client, path)).acquire, blocking=False),
    "party": lambda client, path: Party(client, path).join,
    "register": lambda client, path: partial(recipes.Registry(client, path).register, "web", "host", 80),
    "put": lambda client, path: partial(recipes.Queue(client, path).put, b"x"),
    "get": lambda client, path: filled(recipes.Queue(client, path)).get,
    "reserve": lambda client, path: partial(filled(LockingQueue(client, path)).get, 0),
    "consume": lambda client, path: reserved(LockingQueue(client, path)).consume,
    "double barrier": lambda client, path: partial(in_time, recipes.DoubleBarrier(client, path, 1).enter),
    "first values": lambda client, path: partial(recipes.Configuration(client, path).update, a=1),
    "update": lambda client, path: partial(written(recipes.Configuration(client, path)).update, a=1),
    "count": lambda client, path: partial(Counter(client, path).add, 1),
    "count floats": lambda client, path: partial(Counter(client, path, 0.0).add, 1.0),
    "partitioner": lambda client, path: partial(recipes.SetPartitioner, client, path, {1}),
}


@pytest.mark.parametrize("name", CALLS)
def test_a_call_that_is_refused_at_any_of_its_requests_leaves_nothing(site: Site, name: str) -> None:
    """One more request is allowed each time, until the call succeeds."""
    before = {}
    for allowed in range(40):
        top = f"/{allowed}"
        site.free.create(top)
        call = CALLS[name](site.slowed, f"{top}/recipe")
        held = site.held(top)
        site.allow(allowed)
        try:
            call()
            break
        except ThrottledOpError:
            before[top] = held
        finally:
            site.allow(10_000)

    def is_as_before() -> bool:
        with suppress(NoNodeError):
            return before == {top: site.held(top) for top in before}
        return False

    assert 0 < len(before) < 40
    wait_for(is_as_before, WAIT_S, "all to be taken back")


def test_a_lease_whose_watch_was_refused_still_hears_of_its_loss(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    release = Lock.release

    def release_and_be_refused(lock: Lock) -> bool:
        is_released = release(lock)
        site.allow(0)
        return is_released

    monkeypatch.setattr(Lock, "release", release_and_be_refused)
    lease = recipes.NonBlockingLease(site.slowed, "/lease", timedelta(hours=1))
    site.free.delete("/lease/lease_holder")
    assert lease
    site.allow(10)
    wait_for(lambda: not lease, WAIT_S, "its loss to be heard")
