"""Goal: what one process says over a ring, the other hears, whole and in order, whatever fills up, ends or begins meanwhile.

Method: both ends in this process; where the wait matters, in two threads that sleep by their eventfds alone."""

import contextlib
import os
import random
import select
import threading
from collections.abc import Iterator

import pytest

from fastzk.transport._ring import BYTES, Ring
from fastzk.transport.rings import SharedRings, map_rings

HEAD = b"head8888"


@pytest.fixture
def rings() -> Iterator[SharedRings]:
    rings = SharedRings.create(2)
    yield rings
    rings.close()


def ends(rings: SharedRings, place: int = 0) -> tuple[Ring, Ring]:
    """The writer's and the reader's end of a place's ring to the engine."""
    fds = (rings.memory_fd, rings.engine_fd, rings.worker_fds[place], place)
    return map_rings(*fds)[0], map_rings(*fds)[0]


def test_messages_of_any_size_arrive_in_order(rings: SharedRings) -> None:
    writer, reader = ends(rings)
    chance = random.Random(5)
    sent: list[bytes] = []
    heard: list[bytes] = []
    for number in range(3000):
        body = bytes([number % 251]) * int(chance.choice([0, 1, 7, 100, 5000, 70_000, 3_000_000, 9_000_000]) * chance.random() ** 8)
        sent.append(HEAD + body)
        writer.send(HEAD, body)
        if chance.random() < 0.3:
            heard += reader.receive(chance.choice([1, 1000]))
        writer.tend()
    while writer.flush() or len(heard) < len(sent):
        heard += reader.receive(1000)
    assert heard == sent


def kept_bytes(rings: SharedRings) -> int:
    return os.fstat(rings.memory_fd).st_blocks * 512


def test_the_memory_of_a_burst_is_given_back_once_it_is_over_and_all_is_taken(rings: SharedRings) -> None:
    writer, reader = ends(rings, 1)
    body = b"x" * 1_000_000
    for _ in range(3):
        writer.send(HEAD, body)
    for _ in range(3):
        for _ in range(3):
            writer.tend()
        assert reader.receive(1) == [HEAD + body]
    writer.tend()
    assert kept_bytes(rings) > 3_000_000, "the reader holds the last one"
    assert reader.may_sleep()
    writer.tend()
    assert kept_bytes(rings) <= 128 << 10
    for _ in range(5):
        writer.send(HEAD, body)
        assert reader.receive(2) == [HEAD + body]
        writer.tend()
        assert kept_bytes(rings) > len(body), "it goes on"
    successor = ends(rings, 1)[0]
    successor.tend()
    successor.tend()
    assert kept_bytes(rings) <= 128 << 10


def test_a_ring_that_is_nearly_empty_has_room(rings: SharedRings) -> None:
    """To begin again at the front costs the rest of the ring until the reader has passed it."""
    writer, reader = ends(rings)
    for count in [1, 2, 8] * 50:
        assert [writer.send(HEAD, bytes(60_000)) for _ in range(count)] == [0] * count
        assert len(reader.receive(9)) == count
        reader.may_sleep()


def test_the_places_do_not_meet(rings: SharedRings) -> None:
    (first, first_reader), (second, second_reader) = ends(rings, 0), ends(rings, 1)
    first.send(HEAD, b"1" * (BYTES // 2))
    second.send(HEAD, b"2" * (BYTES // 2))
    first.send(HEAD, b"3" * (BYTES // 2))
    assert second_reader.receive(9) == [HEAD + b"2" * (BYTES // 2)]
    assert first_reader.receive(1) == [HEAD + b"1" * (BYTES // 2)]


def test_two_sides_that_sleep_wake_each_other(rings: SharedRings) -> None:
    """A wake-up that is missed would leave both asleep for ever: here for ten seconds, which is an error."""
    writer, reader = ends(rings)
    count = 30_000

    def write() -> None:
        for number in range(count):
            left = writer.send(number.to_bytes(8, "little"), bytes(number % 2000))
            while left > 4 << 20:
                assert select.select([rings.worker_fds[0]], [], [], 10)[0], f"nobody made room after {number}"
                os.eventfd_read(rings.worker_fds[0])
                left = writer.flush()
        while writer.flush():
            assert select.select([rings.worker_fds[0]], [], [], 10)[0], "nobody made room at the end"
            os.eventfd_read(rings.worker_fds[0])

    thread = threading.Thread(target=write)
    thread.start()
    heard = 0
    while heard < count:
        for message in reader.receive(100):
            assert int.from_bytes(message[:8], "little") == heard
            assert len(message) == 8 + heard % 2000
            heard += 1
        if heard < count and reader.may_sleep():
            assert select.select([rings.engine_fd], [], [], 10)[0], f"nobody woke the reader after {heard}"
            os.eventfd_read(rings.engine_fd)
            reader.wake_up()
    thread.join()


def test_who_is_awake_is_not_woken(rings: SharedRings) -> None:
    writer, reader = ends(rings)
    writer.send(HEAD, b"")
    assert not select.select([rings.engine_fd], [], [], 0)[0]
    assert not reader.may_sleep()
    reader.receive(1)
    assert reader.may_sleep()
    writer.send(HEAD, b"")
    assert select.select([rings.engine_fd], [], [], 0)[0]


def test_a_new_reader_hears_only_what_is_said_to_it(rings: SharedRings) -> None:
    writer, _ = ends(rings)
    writer.send(HEAD, b"old")
    assert writer.send(HEAD, bytes(3 * BYTES)) > 0  # a part of it finds no room
    reader = ends(rings)[1]
    reader.discard()
    assert writer.flush() == 0 or reader.receive(9) == []
    writer.forget()
    writer.send(HEAD, b"new")
    heard: list[bytes] = []
    while not heard:
        heard = reader.receive(9)
    assert heard == [HEAD + b"new"]


def test_a_writer_that_ended_within_a_message_is_forgotten(rings: SharedRings) -> None:
    writer, reader = ends(rings)
    assert writer.send(HEAD, bytes(3 * BYTES)) > 0
    assert reader.receive(9) == []
    successor = ends(rings)[0]
    successor.send(HEAD, b"whole")
    assert reader.receive(9) == [HEAD + b"whole"]


def test_memory_that_is_too_small_is_refused(rings: SharedRings) -> None:
    with pytest.raises(ValueError, match="a ring needs"):
        Ring(memoryview(bytearray(BYTES - 64)).cast("c"), reader_fd=0, writer_fd=0)


def test_a_patient_reader_is_woken_for_what_cannot_wait(rings: SharedRings) -> None:
    def is_woken() -> bool:
        return bool(select.select([rings.engine_fd], [], [], 0)[0]) and bool(os.eventfd_read(rings.engine_fd))

    writer, reader = ends(rings)
    assert reader.may_sleep(True)
    writer.send(HEAD, b"a change", can_wait=True)
    assert not is_woken()
    writer.send(HEAD, b"an answer")
    assert is_woken()
    assert reader.receive(9) == [HEAD + b"a change", HEAD + b"an answer"]
    assert reader.may_sleep()
    writer.send(HEAD, b"a change", can_wait=True)
    assert is_woken()


def test_a_patient_reader_is_woken_before_there_is_no_room(rings: SharedRings) -> None:
    """Wherever in the ring it fell asleep: the writer may begin again at the ring's start, and that costs the room behind."""
    writer, reader = ends(rings)
    for size in (10_000, 50_000, 60_000, 200_000, 300_000, 1_000_000, 10):
        writer.send(HEAD, bytes(size))
        reader.receive(9)
        assert reader.may_sleep(True)
        with contextlib.suppress(BlockingIOError):
            os.eventfd_read(rings.engine_fd)
        sent = 0
        while not select.select([rings.engine_fd], [], [], 0)[0]:
            assert writer.send(HEAD, bytes(1000), can_wait=True) == 0, f"no room after {sent} messages, and nobody was woken"
            sent += 1
        assert len(reader.receive(1000)) == sent
