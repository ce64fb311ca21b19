"""Goal: a lease has one holder until its time is over, whichever client it was obtained with.

Method: clients against a real worker and a whole node, with kazoo's own leases at the same path, and a clock that the test sets."""

from datetime import datetime, timedelta

import pytest
from kazoo.client import KazooClient

from fastzk import AsyncClient, Client
from fastzk.recipes import MultiNonBlockingLease, NonBlockingLease, aio
from fastzk.testing.ensemble import wait_for

HOUR = timedelta(hours=1)
START = datetime(2026, 12, 17, 23, 30)

Clients = tuple[Client, Client]


def test_one_holder_until_its_time_is_over(clients: Clients) -> None:
    now = START

    def ask(client: Client, holder: str) -> bool:
        client.sync("/")
        return bool(NonBlockingLease(client, "/lease", HOUR, holder, utcnow=lambda: now))

    assert ask(clients[0], "a")
    assert not ask(clients[1], "b")
    now += HOUR / 2
    assert ask(clients[1], "a"), "the same holder renews it"
    now += HOUR - timedelta(seconds=1)
    assert not ask(clients[0], "b")
    now += timedelta(seconds=1)
    assert ask(clients[0], "b")
    assert not ask(clients[1], "a")
    clients[0].set("/lease/lease_holder", b'{"version": 2}')
    assert not ask(clients[0], "b"), "what a later version has written is for those who know it"


@pytest.mark.parametrize("seconds", [0.05, 1, 3])
def test_a_lease_lasts_its_whole_duration_whenever_it_begins(clients: Clients, seconds: float) -> None:
    duration, begin = timedelta(seconds=seconds), START + timedelta(seconds=0.9)

    def ask(holder: str, now: datetime) -> bool:
        return bool(NonBlockingLease(clients[0], "/lease", duration, holder, utcnow=lambda: now))

    assert ask("a", begin)
    assert not ask("b", begin + duration - timedelta(microseconds=1))
    assert ask("b", begin + duration + timedelta(seconds=1))


def test_so_many_holders_at_a_time(clients: Clients) -> None:
    obtained = [bool(MultiNonBlockingLease(clients[0], 2, "/leases", HOUR, holder)) for holder in "abcab"]
    assert obtained == [True, True, False, True, True]


@pytest.mark.parametrize("is_ours_first", [True, False])
def test_kazoo_shares_the_lease(clients: Clients, native_hosts: tuple[str, str], is_ours_first: bool) -> None:
    kazoo = KazooClient(native_hosts[1])
    kazoo.start()
    now = START

    def ask(is_ours: bool, holder: str) -> bool:
        clients[0].sync("/")
        kazoo.sync("/")
        if is_ours:
            return bool(NonBlockingLease(clients[0], "/lease", HOUR, holder, lambda: now))
        return bool(kazoo.NonBlockingLease("/lease", HOUR, holder, lambda: now))

    assert ask(is_ours_first, "a")
    assert not ask(not is_ours_first, "b")
    assert ask(not is_ours_first, "a")
    now += HOUR
    assert ask(not is_ours_first, "b")
    assert not ask(is_ours_first, "a")
    kazoo.stop()
    kazoo.close()


def test_a_lease_is_false_once_another_may_have_it(clients: Clients) -> None:
    now = START
    leases = [
        NonBlockingLease(clients[0], "/a", HOUR, "a", lambda: now),
        MultiNonBlockingLease(clients[0], 2, "/b", HOUR, "a", lambda: now),
    ]
    now += HOUR - timedelta(microseconds=1)
    assert all(leases)
    now += timedelta(microseconds=1)
    assert not any(leases)


def test_a_holder_renews_its_own_though_another_is_free(clients: Clients) -> None:
    def ask(holder: str, hours: float) -> bool:
        return bool(MultiNonBlockingLease(clients[0], 2, "/leases", HOUR, holder, lambda: START + hours * HOUR))

    assert [ask("a", 0), ask("b", 0.5), ask("b", 1.2), ask("c", 1.2), ask("d", 1.2)] == [True, True, True, True, False]


@pytest.mark.parametrize("record", [b"", b"no JSON", b"\xff", b"[]", b"{}", b'{"version": 1, "holder": "b", "end": 7}'])
def test_a_record_that_is_none_is_named(clients: Clients, record: bytes) -> None:
    lease = NonBlockingLease(clients[0], "/lease", HOUR, "a")
    clients[0].set("/lease/lease_holder", record)
    with pytest.raises(ValueError, match="/lease/lease_holder holds no record of a lease"):
        NonBlockingLease(clients[0], "/lease", HOUR, "a")
    wait_for(lambda: not lease, 20, "its holder to learn of it")


def test_a_lease_of_asyncio_that_is_taken_for_its_answer_warns() -> None:
    client = AsyncClient()
    for lease in (aio.NonBlockingLease(client, "/lease", HOUR), aio.MultiNonBlockingLease(client, 2, "/leases", HOUR)):
        with pytest.warns(RuntimeWarning, match=r"await lease\.obtain\(\)"):
            bool(lease)


def test_a_record_that_is_none_keeps_nobody_from_an_earlier_lease(clients: Clients) -> None:
    clients[0].create("/leases/1/lease_holder", makepath=True)
    assert MultiNonBlockingLease(clients[0], 2, "/leases", HOUR, "a")


def test_a_lease_that_is_renewed_for_less_ends_sooner(clients: Clients) -> None:
    now = START
    first = NonBlockingLease(clients[0], "/lease", 9 * HOUR, "a", lambda: now)
    assert NonBlockingLease(clients[0], "/lease", HOUR, "a", lambda: now)
    now += 2 * HOUR
    wait_for(lambda: not first, 20, "the first object to learn of it")
