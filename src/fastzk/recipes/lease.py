"""Leases by the clock: whoever has one keeps it for so long, whether it runs or not.

    if NonBlockingLease(client, "/leases/cleanup", timedelta(minutes=70), "host-7"):
        clean_up()

It is for jobs that start every now and then on several machines and are to stay on one of them.  The same holder renews it by
asking again; who does not get it goes home.

    /leases/cleanup/lease_holder     {"version": 1, "holder": "host-7", "end": "2026-12-17T13:10:00"}
                    ...__lock__...   held for as long as it takes to look and write

The znodes are kazoo's, so that its leases and these can be shared.  **What is promised:** one holder until the time that is written
down, which is rounded up to a second, whatever dies; as far as the clocks of the machines agree, for it is they who read it.  When
somebody removes the record, or another holder stands in it, the lease is False from then on, for as long as its client listens.
A Lock needs no clocks, and ends with its process."""

import json
import socket
import weakref
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from fastzk import paths
from fastzk.client.client import Client
from fastzk.data import ZnodeStat
from fastzk.defs import ANY_VERSION
from fastzk.errors import NoAuthError, NoNodeError, ThrottledOpError
from fastzk.recipes.away import again_after
from fastzk.recipes.lock import Lock
from fastzk.recipes.watchers import DataWatch
from fastzk.recipes.znodes import Identifier, check_type, data_of

_VERSION = 1
_RECORD = "lease_holder"
# To the second, and such that the later one is the greater text.
_TIME = "%Y-%m-%dT%H:%M:%S"
_ROUNDING = timedelta(microseconds=999_999)  # up: nobody else gets a lease before its duration is over

Clock = Callable[[], datetime]


def _utcnow() -> datetime:
    return datetime.now(UTC)


class NonBlockingLease:
    """True when the lease was obtained, or renewed, until its time is over (kazoo: NonBlockingLease)."""

    def __init__(
        self, client: Client, path: str, duration: timedelta, identifier: Identifier = None, utcnow: Clock = _utcnow
    ) -> None:
        """Asks for the lease, once.  identifier: of the holder, the host's name if there is none; utcnow: the clock, for tests.

        Raises what Lock.acquire() does; ValueError when the record is none of a lease; and ConnectionLoss when nobody knows whether
        it was obtained: ask again."""
        check_type("duration", duration, timedelta)
        self.holder = _holder(identifier)
        self._znode = paths.join(path, _RECORD)
        self._utcnow = utcnow
        self.obtained = False
        lock = Lock(client, path, self.holder)
        with lock:
            now = utcnow()
            self._end = (now + duration + _ROUNDING).strftime(_TIME)
            record = {"version": _VERSION, "holder": self.holder, "end": self._end}
            found = _read(client, self._znode)
            # A later version is for those who know it.
            if found and (found["version"] != _VERSION or (found["holder"] != self.holder and now.strftime(_TIME) < found["end"])):
                return
            transaction = client.transaction()
            transaction.check(lock.znode, ANY_VERSION)  # or another one may have written since
            write = transaction.set_data if found else transaction.create
            write(self._znode, json.dumps(record).encode())
            try:
                transaction.commit(check=True)
            except NoNodeError:
                return
        self.obtained = True
        watch = DataWatch(client, self._znode)
        try:
            watch(partial(_look, weakref.ref(self)))
        except ThrottledOpError as error:  # it is written, and nobody else gets it
            again_after(error, client, watch._look)

    def __bool__(self) -> bool:
        return self.obtained and self._utcnow().strftime(_TIME) < self._end


class MultiNonBlockingLease:
    """True when one of several leases was obtained: so many holders at a time (kazoo: MultiNonBlockingLease)."""

    def __init__(
        self,
        client: Client,
        count: int,
        path: str,
        duration: timedelta,
        identifier: Identifier = None,
        utcnow: Clock = _utcnow,
    ) -> None:
        """As NonBlockingLease, with one after the other of the leases path/0 to path/count-1; first the holder's own."""
        places = [paths.join(path, str(number)) for number in range(count)]
        client.sync(path)  # or his own may not be seen
        places.sort(key=lambda place: _holder_at(client, place) != _holder(identifier))
        leases = (NonBlockingLease(client, place, duration, identifier, utcnow) for place in places)
        self._lease = next(filter(None, leases), None)

    @property
    def obtained(self) -> bool:
        """True for as long as the lease is."""
        return bool(self._lease)

    def __bool__(self) -> bool:
        return self.obtained


def _holder(identifier: Identifier) -> str:
    return data_of(identifier).decode() or socket.gethostname()


def _record(data: bytes | None) -> dict[str, Any]:
    """What is written of a holder; nothing if it is something else."""
    try:
        found = json.loads(data or b"")
    except ValueError:
        return {}
    if not isinstance(found, dict) or "version" not in found:
        return {}
    return found if found["version"] != _VERSION or ("holder" in found and isinstance(found.get("end"), str)) else {}


def _holder_at(client: Client, path: str) -> object:
    """Who has had a lease last, if that can be known."""
    try:
        return _record(client.get(paths.join(path, _RECORD))[0]).get("holder")
    except NoNodeError, NoAuthError:
        return None


def _read(client: Client, znode: str) -> dict[str, Any]:
    """The record; nothing if there is none.  Raises ValueError."""
    try:
        found = _record(client.get(znode)[0])
    except NoNodeError:
        return {}
    if not found:
        raise ValueError(f"{znode} holds no record of a lease; delete it once nobody has that")
    return found


def _look(watching: weakref.ref[NonBlockingLease], data: bytes | None, stat: ZnodeStat | None) -> bool:
    """The record is this now; False when that is of no use to anybody any more."""
    lease = watching()
    if lease is None:
        return False
    record = _record(data)
    lease.obtained = record.get("holder") == lease.holder
    lease._end = min(lease._end, str(record.get("end")))  # its holder may have renewed it for less
    return lease.obtained
