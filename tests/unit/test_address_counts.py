"""Goal: the workers of a node agree on how many connections an address has, whoever of them dies.

Method: several workers' tallies over the same memory."""

import mmap

import pytest

from fastzk.node.worker.address_counts import Tally, tally_bytes
from fastzk.storage._pages import resident


def shared(places: int) -> tuple[memoryview, list[Tally]]:
    memory = memoryview(bytearray(tally_bytes(places))).cast("Q")
    memory[0] = 0x1234567890ABCDEF
    tallies = [Tally() for _ in range(places)]
    for place, tally in enumerate(tallies):
        tally.share(memory, place)
    return memory, tallies


def test_alone_a_worker_counts_its_own() -> None:
    assert Tally().total(b"10.0.0.1", 7) == 7


def test_each_sees_all() -> None:
    memory, (one, two, three) = shared(3)
    assert one.total(b"10.0.0.1", 2) == 2
    assert two.total(b"10.0.0.1", 3) == 5
    assert three.total(b"10.0.0.2", 1) == 1
    assert three.total(b"10.0.0.1", 0) == 5
    assert one.total(b"10.0.0.1", 1) == 4
    assert one.total(b"10.0.0.1", 0) == two.total(b"10.0.0.1", 3) == 3
    again = Tally()  # of a worker that was started anew at the second place
    again.share(memory, 1)
    assert one.total(b"10.0.0.1", 1) == 1
    with pytest.raises(ValueError, match="no place 3 of 3"):
        again.share(memory, 3)


def test_ten_thousand_addresses_are_apart_and_leave_nothing() -> None:
    memory, (one, two) = shared(2)
    addresses = [f"10.0.{number >> 8}.{number & 255}".encode() for number in range(10_000)]
    for number, address in enumerate(addresses):
        one.total(address, 1 + number % 60)
    assert sum(two.total(address, 0) != 1 + number % 60 for number, address in enumerate(addresses)) < 100, "whose set is full"
    for address in addresses:
        one.total(address, 0)
    assert not any(memory[1:-2])


def test_a_new_place_takes_no_memory() -> None:
    region = mmap.mmap(-1, tally_bytes(2))
    region.madvise(mmap.MADV_NOHUGEPAGE)
    Tally().share(memoryview(region).cast("Q"), 1)
    assert resident(region) <= 2
