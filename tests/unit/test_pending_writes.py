"""Goal: what waits for a block goes into it in order, and one worker's flood does not keep another's writes out of it.

Method: batches of entries, as workers send them, of known sizes."""

from fastzk._core.apply.blocks import make_entry
from fastzk.limits import BLOCK_BYTES_MAX
from fastzk.node.engine.pending_writes import Pending

SET_DATA = 5


def batch(worker: int, number: int, size: int = 100) -> bytes:
    return make_entry(SET_DATA, number.to_bytes(8, "big") + bytes(size), 1, 1, number, 1, worker)


def test_what_fits_into_a_block_keeps_its_order() -> None:
    pending = Pending()
    batches = [batch(number % 3, number) for number in range(20)]
    for each in batches:
        assert pending.add(each, 1)
    assert pending.take_block() == [(1, each) for each in batches]
    assert not pending


def test_each_worker_has_its_turn_when_more_waits_than_a_block_holds() -> None:
    pending = Pending()
    flood = [batch(1, number, 1 << 20) for number in range(10)]
    few = [batch(2, number) for number in range(3)]
    for each in (*flood, *few):
        assert pending.add(each, 1)
    block = [entries for _, entries in pending.take_block()]
    assert sum(map(len, block)) <= BLOCK_BYTES_MAX
    assert [each for each in block if each in few] == few
    while pending:
        block += [entries for _, entries in pending.take_block()]
    assert [each for each in block if each in flood] == flood, "in the order of their worker"
    assert len(block) == len(flood) + len(few)


def test_what_leaves_for_a_leader_is_one_batch_as_large_as_a_block() -> None:
    pending = Pending()
    batches = [batch(number % 3, number, 1 << 20) for number in range(5)]
    for each in batches:
        assert pending.add(each, 2)
    assert pending.take_joined() == (6, b"".join(batches[:3]))
    assert pending.take_joined() == (4, b"".join(batches[3:]))
    assert not pending


def test_it_knows_how_many_entries_wait() -> None:
    pending = Pending(6 << 20)
    added = [pending.add(batch(1, number, 1 << 20), 2) for number in range(6)]
    assert pending.count == 2 * sum(added) == 10
    taken = pending.take_block()
    assert pending.count == 4
    pending.put_back(taken)
    pending.add(batch(2, 1), 1, is_own=True)
    assert pending.count == 11
    pending.drop(SET_DATA)
    assert pending.count == 10
    pending.take_all()
    assert pending.count == 0
