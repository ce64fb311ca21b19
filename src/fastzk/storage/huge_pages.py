"""Huge pages for the arena: a read of a large tree looks at places all over it, and the processor must find the page of each first.

What is filled is joined into pages of 2 MiB, by a thread, while the tree is in use; and a snapshot is loaded into such pages.
Those that a tree will fill next are made ready while it grows fast: else the processor stops at each small page that is new, which
took a tenth of the nodes' time under a load of creates, in a virtual machine.
The kernel does that for whoever asks (MADV_COLLAPSE, Linux 6.1), where its own automatic for shared memory is off, as it is by
default.

Rule: pages are joined a few at each look, however many wait: the thread has the engine's core.
Rule: it is a matter of speed only.  A kernel that refuses is not asked again.
Rule: a page of which more than half was given back (empty_pages.py) is not joined: that would take its memory again."""

import contextlib
import logging
import mmap
import os
import threading
import time
from collections.abc import Callable, Collection, Iterator
from errno import EAGAIN, EBUSY, EINVAL, ENOMEM
lazy from collections.abc import Buffer

from fastzk._core.memory.arena import Arena
from fastzk.storage._pages import join, make_huge, resident
from fastzk.storage.shm import HUGE_PAGE

# Only whole pieces are joined.  Trees that are smaller are found without: a processor knows the places of some 2,000 pages.
PIECE = 16 << 20
# A tree that has grown so much since the last look grows fast: some 5 MB a second.
FAST = 1 << 20
# After so much processor time no further page is joined until the next look.  One takes 0.8 ms, and 6 where a host must first find
# the memory; one at each look is still twice what a tree needs that does not grow fast.
HOLD_S = 0.002

logger = logging.getLogger("fastzk.engine")


def _page_from(at: int) -> int:
    """Where the first huge page begins that has nothing before this place."""
    return -(-at // HUGE_PAGE) * HUGE_PAGE


def prepare(region: Buffer, begin: int, end: int) -> None:
    """Gives [begin, end) of an arena, all zeros still and about to be filled, huge pages at once: each spares 512 faults."""
    begin, end = _page_from(begin), end // HUGE_PAGE * HUGE_PAGE
    if begin < end:
        make_huge(region, begin, end)


@contextlib.contextmanager
def preparing(region: Buffer, begin: int, end: int, spare_cores: Collection[int]) -> Iterator[None]:
    """The same for who fills it from its beginning meanwhile: a thread goes ahead on the spare cores, if there are any.

    Clearing the pages is a quarter of loading a snapshot, so who fills them does not catch up."""
    lead = min(end, (begin + PIECE) // HUGE_PAGE * HUGE_PAGE) if spare_cores else end
    prepare(region, begin, lead)
    if lead == end:
        yield
        return
    thread = threading.Thread(target=_prepare_on, args=(spare_cores, region, lead, end), name="huge-pages", daemon=True)
    thread.start()
    try:
        yield
    finally:
        thread.join()


def _prepare_on(cores: Collection[int], region: Buffer, begin: int, end: int) -> None:
    with contextlib.suppress(OSError):  # just taken from the container: the thread stays where it is
        os.sched_setaffinity(0, cores)
    prepare(region, begin, end)


class HugePages:
    """Those of one arena, which lies at `region` (storage/shm.py: map_aligned).

    cpu_s: the processor time of the thread that calls it."""

    def __init__(self, region: memoryview, arena: Arena, cpu_s: Callable[[], float] = time.thread_time) -> None:
        self._cpu_s = cpu_s
        self._region = region
        self._arena = arena
        # Up to where each part of the arena has been joined.
        self._joined = [_page_from(begin) for begin, _ in arena.filled()]
        self._thread: threading.Thread | None = None
        # Where the heap ended at the last look; up to where pages are ready, 0 when none are wanted.
        self._seen = arena.used
        self._is_fast = False
        self.ready = 0
        # The kernel does not do it; it has done it.
        self.is_refused = self._has_made = False

    @property
    def is_busy(self) -> bool:
        """Pages are being joined."""
        return self._thread is not None and self._thread.is_alive()

    def tend(self) -> None:
        """Sees whether there is something to join; the arena's writer calls it now and then."""
        if self.is_refused or self.is_busy:
            return
        end = self._arena.used
        was_fast, self._is_fast, self._seen = self._is_fast, end - self._seen >= FAST, end
        if self._is_fast:
            begin = max(self.ready, _page_from(end))
            ready = min(end + PIECE, len(self._region)) // HUGE_PAGE * HUGE_PAGE
            if begin < ready:
                self._begin(self._make_ready, begin, ready)
            return
        if was_fast:
            return  # who gives memory back is to hear how much is ready
        self.ready = 0
        for part, (first, last) in enumerate(self._arena.filled()):
            begin, end = self._joined[part], last - (last - _page_from(first)) % PIECE
            if begin < end:
                self._begin(self._join, part, begin, end)
                return

    def _begin(self, work: Callable[..., None], *arguments: int) -> None:
        self._thread = threading.Thread(target=work, args=arguments, name="huge-pages", daemon=True)
        with contextlib.suppress(RuntimeError):  # no thread is left: small pages do as well, until the next look
            self._thread.start()

    def _make_ready(self, begin: int, end: int) -> None:
        error = make_huge(self._region, begin, end)
        self.ready = 0 if error else end  # where memory is short the tree goes on page by page
        self._hear(error)

    def _hear(self, error: int) -> None:
        """What the kernel has answered.  Short of free pages it is asked again later.  One that makes none says EINVAL, but so
        does any of a place whose memory was given back just then."""
        self._has_made |= error == 0
        if error not in (0, EAGAIN, EBUSY, ENOMEM) and not (error == EINVAL and self._has_made):
            self.is_refused = True
            logger.info(
                "the kernel makes no huge pages of the arena (%s): no fault, but large trees are a little slower",
                os.strerror(error),
            )

    def _join(self, part: int, begin: int, end: int) -> None:
        until_s = self._cpu_s() + HOLD_S
        for at in range(begin, end, HUGE_PAGE):
            if resident(self._region[at : at + HUGE_PAGE]) * mmap.PAGESIZE >= HUGE_PAGE // 2:
                error = join(self._region, at, at + HUGE_PAGE)
                self._hear(error)
                if error:
                    return
            self._joined[part] = at + HUGE_PAGE
            if self._cpu_s() > until_s:
                return
