"""Goal: a snapshot gets to a follower though its disk or its leader's fails meanwhile; nobody ends of it or leaves a file open, and
it costs the leader's turns no read of the disk.

Method: the two sides of a transfer over simulated disks, moved by hand, one offer after the other."""

import errno
import logging
import threading
from collections import Counter, deque

import pytest

from fastzk import limits
from fastzk._core.tree.namespace import format_tree
from fastzk.node.engine import sharing
from fastzk.node.engine.disk_tasks import DiskTasks
from fastzk.node.engine.fetching import SAID_MS, Fetching
from fastzk.node.engine.sharing import BEGIN_MS, OFFER_MS, RETRY_MS, Sharing
from fastzk.storage import snapshot_transfer
from fastzk.storage.disk_thread import DiskThread
from fastzk.storage.snapshots import PARTIAL, SnapshotStore
from fastzk.wire.maintenance_messages import Ask, CareMessage, Offer, Piece
from support import _tree as tree
from support.disk import SimulatedDisk, SimulatedFile
from support.snapshots import new_arena, write

LEADER, FOLLOWER, OTHER, EPOCH = 1, 2, 3, 1
OLDER, NEWER = 1, 2
MESSAGES_MAX = 20  # behind one offer
OPERATIONS = 5  # of the follower's disk in a transfer of one piece
ZNODES, CHUNK_BYTES = 100, 500
OPEN = b"\0\0\0\1\0\0\0\x1f\0\0\0\5world\0\0\0\6anyone"


class Source(SimulatedDisk):
    """The leader's disk: counts the bytes that each thread reads, and may refuse to open a file."""

    def __init__(self) -> None:
        super().__init__()
        self.read_by: Counter[threading.Thread] = Counter()
        self.refusals: dict[str, int] = {}

    def open(self, path: str, *, create: bool = False) -> SimulatedFile:
        if path in self.refusals:
            raise OSError(self.refusals[path], "simulated", path)
        file = super().open(path, create=create)
        read = file.read

        def counted(offset: int, size: int) -> bytes:
            data = read(offset, size)
            self.read_by[threading.current_thread()] += len(data)
            return data

        file.read = counted
        return file


class Two:
    """A leader with two snapshots, and a follower with none."""

    def __init__(self) -> None:
        self.source, self.disk = Source(), SimulatedDisk()
        self.offered, self.store = SnapshotStore(self.source, "/data/snapshots"), SnapshotStore(self.disk, "/data/snapshots")
        arena = new_arena()
        format_tree(arena)
        for number in range(ZNODES):
            assert tree.create(arena, b"/%d" % number, bytes(200), OPEN, 0, 0, 1, 1)[0] == 0
        for index in (OLDER, NEWER):
            tree.write_begin(arena)
            tree.write_end(arena, index, index, index)
            write(self.offered, arena, CHUNK_BYTES)
        self.on_way: deque[CareMessage] = deque()
        self.thread = DiskThread()
        self.tasks = DiskTasks(self.thread)
        self.sharing = Sharing(self.offered, self.send, self.tasks)
        self.fetching = Fetching(self.store, self.send, self.tasks)
        self.now_ms = 0

    def send(self, node_id: int, message: CareMessage) -> bool:
        self.on_way.append(message)
        return True

    def wait_for_disks(self) -> None:
        while self.tasks.is_busy:
            self.thread.close()
            self.tasks.take_done()

    def offer(self, messages: int = MESSAGES_MAX, after_ms: int = BEGIN_MS) -> bool:
        """The leader offers one, and so many messages go to and fro; gives whether one has arrived."""
        self.now_ms += after_ms
        self.sharing.tick(self.now_ms, [FOLLOWER])
        self.wait_for_disks()
        return self.go_on(messages)

    def go_on(self, messages: int = MESSAGES_MAX) -> bool:
        while self.on_way and messages:
            message, messages = self.on_way.popleft(), messages - 1
            if isinstance(message, Offer):
                self.fetching.offered(LEADER, EPOCH, message, 0, self.now_ms)
            elif isinstance(message, Ask):
                self.sharing.on_message(FOLLOWER, message)
            else:
                self.fetching.on_message(LEADER, message, self.now_ms)
            self.wait_for_disks()
        return self.fetching.has_arrived

    def content(self, index: int) -> bytes:
        return self.source.content(self.offered.path(index))

    def piece(self, index: int, offset: int) -> Piece:
        return Piece(index, offset, self.content(index)[offset : offset + CHUNK_BYTES])


@pytest.mark.parametrize("code", [errno.ENOSPC, errno.EIO])
@pytest.mark.parametrize("operation", range(1, OPERATIONS + 1))
def test_a_follower_whose_disk_refuses_keeps_no_file_open_and_takes_the_next_offer(operation: int, code: int) -> None:
    """A full disk once cost a descriptor a second."""
    two = Two()
    two.disk.fail_at(operation, code)
    assert not two.offer()
    assert two.disk.open_count == 0
    assert two.offer()
    assert two.store.verify(NEWER)


def test_a_follower_without_room_says_what_to_do_and_not_at_each_offer(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    two = Two()
    for _ in range(5):
        two.disk.fail_at(1, errno.ENOSPC)
        assert not two.offer()
    assert caplog.text.count("fetching the snapshot") == caplog.text.count("cannot be stored") == 1
    assert f"make room for its {len(two.content(NEWER))} bytes; or, while the others serve, replace" in caplog.text
    two.disk.fail_at(1, errno.ENOSPC)
    assert not two.offer(after_ms=SAID_MS)
    assert caplog.text.count("cannot be stored") == 2


def test_the_leader_says_once_who_fetches_what(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    two = Two()
    for _ in range(3):
        two.disk.fail_at(4, errno.EIO)
        assert not two.offer()
    assert two.offer()
    assert caplog.text.count(f"node {FOLLOWER} is too far behind for the log, and fetches the snapshot at entry {NEWER}") == 1


def test_what_was_fetched_and_cannot_be_read_is_fetched_anew() -> None:
    two = Two()
    part = two.store.path(NEWER, PARTIAL)
    two.disk.spoil(part)
    assert not two.offer(messages=3)
    two.fetching.close()
    two.on_way.clear()
    assert two.disk.open_count == 0
    assert two.disk.open(part).size() == 0
    two.disk.mend(part)
    assert two.offer()


@pytest.mark.parametrize("is_offered", [False, True])
def test_a_leader_that_cannot_read_its_newest_snapshot_offers_the_one_before(
    is_offered: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    two = Two()
    monkeypatch.setattr(sharing, "AHEAD_BYTES", len(two.content(NEWER)) - 1)  # else all of it is read for the offer
    if is_offered:
        two.offer(messages=1)
    two.source.spoil(two.offered.path(NEWER))
    assert not (two.go_on() if is_offered else two.offer())
    assert two.offer()
    assert two.store.list() == [OLDER]
    two.sharing.close()
    two.wait_for_disks()
    assert two.source.open_count == 0


def test_what_rots_after_it_was_checked_is_not_fetched_for_ever() -> None:
    two = Two()
    two.sharing.on_message(OTHER, Ask(NEWER, 0, len(two.content(NEWER))))
    two.wait_for_disks()
    two.on_way.clear()
    two.source.flip(two.offered.path(NEWER), 3 * CHUNK_BYTES)
    assert not two.offer()
    assert two.offer()
    assert two.store.list() == [OLDER]


@pytest.mark.parametrize("code", [errno.EACCES, errno.EMFILE, errno.EIO])
def test_a_leader_that_cannot_open_its_newest_snapshot_offers_the_one_before(code: int, caplog: pytest.LogCaptureFixture) -> None:
    two = Two()
    two.source.refusals[two.offered.path(NEWER)] = code
    assert not two.offer()
    assert two.offered.path(NEWER) in caplog.text
    assert two.offer()
    assert two.store.list() == [OLDER]


def test_a_snapshot_that_could_not_be_opened_is_tried_again() -> None:
    two = Two()
    two.source.refusals = dict.fromkeys(map(two.offered.path, (OLDER, NEWER)), errno.EMFILE)
    assert not any(two.offer() for _ in range(4))
    two.source.refusals.clear()
    assert two.offer(after_ms=RETRY_MS)
    assert two.store.list() == [NEWER]


def test_the_leader_s_turns_read_nothing() -> None:
    two = Two()
    assert two.offer()
    assert two.source.read_by.total() > len(two.content(NEWER))
    assert threading.current_thread() not in two.source.read_by


def test_two_that_fetch_different_snapshots_cost_no_more_than_each_alone() -> None:
    """Each piece once had its file checked from the beginning."""
    two = Two()
    size = len(two.content(NEWER))
    for offset in range(0, size, CHUNK_BYTES):
        for sender, index in ((FOLLOWER, OLDER), (OTHER, NEWER)):
            two.sharing.on_message(sender, Ask(index, offset, CHUNK_BYTES))
            two.wait_for_disks()
            assert two.on_way.pop() == two.piece(index, offset)
    assert two.source.read_by.total() < 2 * 2.1 * size  # checked once, and read once


@pytest.mark.parametrize("pieces", [1, 2.5, 4])
def test_what_was_read_ahead_and_an_offer_that_is_repeated_wait_for_no_disk(pieces: float, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "AHEAD_BYTES", int(pieces * CHUNK_BYTES))
    two = Two()
    for number, offset in enumerate(range(0, len(two.content(NEWER)) - CHUNK_BYTES, CHUNK_BYTES)):
        two.sharing.on_message(FOLLOWER, Ask(NEWER, offset, CHUNK_BYTES))
        assert two.tasks.is_busy == (number % int(pieces) == 0)
        two.wait_for_disks()
        assert two.on_way.pop() == two.piece(NEWER, offset)
        two.sharing.tick(number * OFFER_MS, [FOLLOWER])
        offer = two.on_way.pop()
        assert (offer.index, offer.size) == (NEWER, len(two.content(NEWER)))


def test_the_first_piece_and_further_offers_wait_for_no_disk_behind_an_offer() -> None:
    two = Two()
    two.offer(messages=0)
    offer = two.on_way.pop()
    two.sharing.tick(two.now_ms + OFFER_MS - 1, [FOLLOWER, OTHER])
    two.sharing.on_message(FOLLOWER, Ask(NEWER, 0, CHUNK_BYTES))
    assert not two.tasks.is_busy
    assert list(two.on_way) == [offer, two.piece(NEWER, 0)]


@pytest.mark.parametrize(("after_ms", "behind"), [(0, []), (OFFER_MS, [FOLLOWER])], ids=["level", "silent"])
def test_what_was_read_for_an_offer_is_not_held_for_who_does_not_ask(after_ms: int, behind: list[int]) -> None:
    two = Two()
    two.offer(messages=0)
    two.sharing.tick(two.now_ms + after_ms, behind)
    two.wait_for_disks()
    two.sharing.on_message(FOLLOWER, Ask(NEWER, 0, CHUNK_BYTES))
    assert two.tasks.is_busy
    two.wait_for_disks()


def test_a_snapshot_whose_first_pieces_are_damaged_is_not_offered() -> None:
    two = Two()
    two.source.flip(two.offered.path(NEWER), 3 * CHUNK_BYTES)
    two.offer(messages=0)
    assert not two.on_way
    assert two.offer()
    assert two.store.list() == [OLDER]


def test_damage_that_was_read_for_an_offer_is_not_given_to_the_next_who_asks() -> None:
    two = Two()
    size = len(two.content(NEWER))
    two.sharing.on_message(OTHER, Ask(NEWER, 0, size))
    two.wait_for_disks()
    two.source.flip(two.offered.path(NEWER), 3 * CHUNK_BYTES)
    two.offer(messages=0)
    two.sharing.on_message(OTHER, Ask(NEWER, 0, size))
    two.wait_for_disks()
    two.sharing.on_message(FOLLOWER, Ask(NEWER, 0, size))
    two.wait_for_disks()
    assert len(two.on_way.pop().data) <= 3 * CHUNK_BYTES


@pytest.mark.parametrize("back", [1, CHUNK_BYTES, 3 * CHUNK_BYTES])
def test_who_goes_back_before_what_was_read_ahead_gets_what_stands_there(back: int) -> None:
    two = Two()
    for offset in (4 * CHUNK_BYTES, 4 * CHUNK_BYTES - back):
        two.sharing.on_message(FOLLOWER, Ask(NEWER, offset, CHUNK_BYTES))
        two.wait_for_disks()
        assert two.on_way.pop() == two.piece(NEWER, offset)


def test_what_was_read_ahead_is_sent_no_faster_than_the_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "SHARE_BYTES", 2 * CHUNK_BYTES)
    two = Two()
    for number in range(3):
        two.sharing.on_message(FOLLOWER, Ask(NEWER, number * CHUNK_BYTES, CHUNK_BYTES))
        two.wait_for_disks()
    assert len(two.on_way) == 2
    two.sharing.tick(1, [])
    assert two.on_way.pop() == two.piece(NEWER, 2 * CHUNK_BYTES)


def test_who_goes_on_far_into_a_snapshot_keeps_nobody_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    """All before that place is checked first; and he is answered once, however often he asks meanwhile."""
    monkeypatch.setattr(snapshot_transfer, "CHECKED_BYTES", 4 * CHUNK_BYTES)
    two = Two()
    far = len(two.content(NEWER)) - CHUNK_BYTES
    for sender, offset in ((FOLLOWER, far), (OTHER, 0), (FOLLOWER, far)):
        two.sharing.on_message(sender, Ask(NEWER, offset, CHUNK_BYTES))
    two.wait_for_disks()
    assert list(two.on_way) == [two.piece(NEWER, 0), two.piece(NEWER, far)]


def test_a_leader_lets_go_of_a_snapshot_that_nobody_fetches_any_more() -> None:
    """An open file keeps its room on the disk, though it is removed."""
    two = Two()
    assert two.offer()
    assert two.sharing.fetched() == [NEWER]
    two.sharing.tick(two.now_ms + limits.FETCH_IDLE_MS_MAX + 1, [])
    two.wait_for_disks()
    assert two.sharing.fetched() == []
    assert two.source.open_count == 0


def test_what_is_offered_is_kept_until_it_could_have_been_asked_for() -> None:
    """However long the leader's disk takes for the offer; a newer one would have it removed meanwhile."""
    two = Two()
    two.source.rename(two.offered.path(NEWER), "/data/later")
    two.sharing.tick(0, [FOLLOWER])
    two.source.rename("/data/later", two.offered.path(NEWER))
    two.sharing.tick(3 * OFFER_MS, [FOLLOWER])
    assert two.sharing.fetched() == [OLDER]
    two.wait_for_disks()
    two.sharing.tick(4 * OFFER_MS - 1, [FOLLOWER])
    assert two.sharing.fetched() == [OLDER]
    assert two.go_on()
    assert two.store.list() == [OLDER]


def test_who_asks_for_no_offer_has_only_the_newest_kept_and_none_once_he_is_not_behind() -> None:
    two = Two()
    two.source.rename(two.offered.path(NEWER), "/data/later")
    two.offer(messages=0)
    two.source.rename("/data/later", two.offered.path(NEWER))
    two.offer(messages=0, after_ms=OFFER_MS)
    assert (two.sharing.fetched(), two.source.open_count) == ([NEWER], 1)
    two.sharing.tick(two.now_ms, [])
    two.wait_for_disks()
    assert (two.sharing.fetched(), two.source.open_count) == ([], 0)


def test_a_leader_lets_go_of_a_snapshot_that_was_offered_and_is_removed() -> None:
    two = Two()
    two.offer(messages=0)
    two.offered.remove(NEWER)
    two.sharing.tick(two.now_ms, [FOLLOWER], {NEWER})
    two.wait_for_disks()
    assert (two.sharing.fetched(), two.source.open_count) == ([], 0)


def test_a_leader_lets_go_of_a_snapshot_that_was_removed_while_it_is_fetched() -> None:
    two = Two()
    assert not two.offer(messages=2)
    assert two.source.open_count == 1
    two.offered.remove(NEWER)
    two.sharing.tick(two.now_ms, [], {NEWER})
    two.wait_for_disks()
    assert (two.sharing.fetched(), two.source.open_count) == ([], 0)


@pytest.mark.parametrize("ask", [Ask(NEWER, (1 << 64) - 1, CHUNK_BYTES), Ask(NEWER, 0, 0), Ask(77, 0, CHUNK_BYTES)])
def test_who_asks_for_what_is_not_there_gets_an_empty_piece(ask: Ask) -> None:
    two = Two()
    two.sharing.on_message(OTHER, ask)
    two.wait_for_disks()
    assert two.on_way.pop() == Piece(ask.index, ask.offset, b"")
    assert two.offer()
    assert two.store.list() == [NEWER]
